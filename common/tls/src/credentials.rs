//! Turns the files of a node or a client into the configurations of its connections.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, SystemTime},
};

use rustls::{
    ClientConfig, RootCertStore, ServerConfig,
    client::Resumption,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime},
    server::{NoServerSessionStorage, WebPkiClientVerifier, danger::ClientCertVerifier},
    version::TLS13,
};
use zeroize::Zeroizing;

use crate::{
    Certificate, ClusterName, Dialing, Identity, PROVIDER, TlsError,
    certificate::{read_certificates, read_key},
    format_time,
    verifier::{Expected, NodeVerifier, own_problem},
};

/// The content of a node's `tls.crt`, `tls.key` and `ca.crt`.
#[derive(Clone, Copy)]
pub struct NodeFiles<'a> {
    pub certificate: &'a [u8],
    pub key: &'a [u8],
    pub authorities: &'a [u8],
}

/// What a node needs to accept and to open connections.
#[derive(Debug)]
pub struct NodeCredentials {
    /// The node's own certificate.
    pub certificate: Certificate,
    /// The authorities that it trusts.
    pub authorities: Vec<Certificate>,
    /// For gRPC. Callers may present a certificate.
    pub grpc: Arc<ServerConfig>,
    /// For HTTP. Callers are not asked for a certificate, because kubelets have none and may stop at the question.
    pub http: Arc<ServerConfig>,
    /// For connections to other nodes.
    pub client: Arc<ClientConfig>,
    callers: Arc<dyn ClientCertVerifier>,
}

impl NodeCredentials {
    /// Checks that the files belong together and make a node of this cluster. A certificate that has expired is
    /// accepted: a node that was down for a long time must be able to start, and to receive a new one.
    pub fn new(cluster: &ClusterName, files: NodeFiles<'_>) -> Result<Self, TlsError> {
        let (roots, authorities) = authorities("ca.crt", files.authorities)?;
        let chain = read_certificates("tls.crt", files.certificate)?;
        let key = read_key("tls.key", files.key)?;
        let certificate = own_certificate("tls.crt", &chain)?;
        let expected = Identity::node(cluster.clone());
        if certificate.identity().as_ref() != Some(&expected) {
            let named = if certificate.uris.is_empty() { "no URI".to_owned() } else { certificate.uris.join(", ") };
            let problem = format!("must name {expected} and no other URI; it names {named}");
            return Err(TlsError::invalid("tls.crt", problem));
        }
        let callers = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&PROVIDER))
            .allow_unauthenticated()
            .build()
            .map_err(|error| TlsError::invalid("ca.crt", format!("cannot be used: {error}")))?;
        let while_valid = SystemTime::now().clamp(certificate.not_before, certificate.not_after);
        // Other nodes check it as a client's and as a server's.
        let [own, intermediates @ ..] = &*chain else { unreachable!("a file without certificates was refused") };
        callers
            .verify_client_cert(own, intermediates, unix(while_valid))
            .map_err(|error| TlsError::invalid("tls.crt", own_problem(&error)))?;
        let grpc = server_config(Arc::clone(&callers), &chain, &key, b"h2")?;
        let http = server_config(WebPkiClientVerifier::no_client_auth(), &chain, &key, b"http/1.1")?;
        let verifier = NodeVerifier { roots, expected: Expected::Node(cluster.clone()) };
        let client = client_config(verifier, Some((chain, key)), "tls.key")?;
        Ok(Self { certificate, authorities, grpc, http, client, callers })
    }

    /// Whether a caller's certificates, which were valid `at` that time, are still those of a trusted authority.
    pub fn trusts(&self, chain: &[CertificateDer<'_>], at: SystemTime) -> bool {
        let Some((own, intermediates)) = chain.split_first() else { return false };
        self.callers.verify_client_cert(own, intermediates, unix(at)).is_ok()
    }
}

fn server_config(
    callers: Arc<dyn ClientCertVerifier>,
    chain: &[CertificateDer<'static>],
    key: &PrivateKeyDer<'static>,
    protocol: &[u8],
) -> Result<Arc<ServerConfig>, TlsError> {
    let mut config = ServerConfig::builder_with_provider(Arc::clone(&PROVIDER))
        .with_protocol_versions(&[&TLS13])
        .and_then(|config| config.with_client_cert_verifier(callers).with_single_cert(chain.to_vec(), key.clone_key()))
        .map_err(|error| unusable_key("tls.key", &error))?;
    config.alpn_protocols = vec![protocol.to_vec()];
    // A resumed connection would take over the caller of the first one, without verifying it.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

fn client_config(
    verifier: NodeVerifier,
    own: Option<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>)>,
    key_file: &str,
) -> Result<Arc<ClientConfig>, TlsError> {
    let config = ClientConfig::builder_with_provider(Arc::clone(&PROVIDER))
        .with_protocol_versions(&[&TLS13])
        .map_err(|error| TlsError::Refused(error.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match own {
        Some((chain, key)) => {
            config.with_client_auth_cert(chain, key).map_err(|error| unusable_key(key_file, &error))?
        }
        None => config.with_no_client_auth(),
    };
    config.alpn_protocols = vec![b"h2".to_vec()];
    config.resumption = Resumption::disabled();
    Ok(Arc::new(config))
}

fn unusable_key(file: &str, error: &rustls::Error) -> TlsError {
    match error {
        rustls::Error::InconsistentKeys(_) => TlsError::invalid(file, "is not the key of the certificate beside it"),
        error => TlsError::invalid(file, format!("cannot be used: {error}")),
    }
}

/// The authorities of a file. Expired ones are left out: nothing else would notice that they have expired.
fn authorities(file: &str, pem: &[u8]) -> Result<(Arc<RootCertStore>, Vec<Certificate>), TlsError> {
    let (mut roots, mut authorities) = (RootCertStore::empty(), Vec::new());
    let now = SystemTime::now();
    let mut expired = None;
    for der in read_certificates(file, pem)? {
        let certificate = Certificate::parse(&der)
            .ok_or_else(|| TlsError::invalid(file, "contains a certificate that cannot be parsed"))?;
        if certificate.not_after < now {
            expired = Some(certificate.not_after);
            continue;
        }
        roots.add(der).map_err(|error| TlsError::invalid(file, format!("cannot be used: {error}")))?;
        authorities.push(certificate);
    }
    match expired {
        Some(at) if authorities.is_empty() => {
            Err(TlsError::invalid(file, format!("contains only authorities that have expired, at {}", format_time(at))))
        }
        _ => Ok((Arc::new(roots), authorities)),
    }
}

fn own_certificate(file: &str, chain: &[CertificateDer<'_>]) -> Result<Certificate, TlsError> {
    let certificate = chain.first().and_then(Certificate::parse);
    certificate.ok_or_else(|| TlsError::invalid(file, "contains a certificate that cannot be parsed"))
}

fn unix(time: SystemTime) -> UnixTime {
    UnixTime::since_unix_epoch(time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or(Duration::ZERO))
}

/// The files with which a client secures its connections. They are read for each new connection, so that renewed ones
/// take effect at once.
#[derive(Debug, Clone)]
pub struct ClientFiles {
    /// The authorities that issue the nodes' certificates.
    pub authorities: PathBuf,
    /// The client's own certificate and its key.
    pub own: Option<(PathBuf, PathBuf)>,
    /// The name to expect in the nodes' certificates, instead of the host that is dialled.
    pub server_name: Option<ServerName<'static>>,
}

impl ClientFiles {
    /// Returns what [`Connector::new`](crate::Connector::new) asks for. While files are being replaced, they may not fit
    /// together; then the previous ones are used.
    pub fn watched(self) -> impl Fn() -> Result<Dialing, TlsError> + Send + Sync + 'static {
        let last = Mutex::new(None::<Dialing>);
        move || {
            let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
            match (self.read(), &*last) {
                (Err(_), Some(last)) => Ok(last.clone()),
                (Err(error), None) => Err(error),
                (Ok(dialing), _) => Ok(last.insert(dialing).clone()),
            }
        }
    }

    /// Reads the files.
    pub fn read(&self) -> Result<Dialing, TlsError> {
        let ca = self.authorities.display().to_string();
        let (roots, _) = authorities(&ca, &read(&self.authorities)?)?;
        let verifier = NodeVerifier { roots, expected: Expected::Host };
        let (own, certificate, key_file) = match &self.own {
            None => (None, None, String::new()),
            Some((certificate, key)) => {
                let (file, key_file) = (certificate.display().to_string(), key.display().to_string());
                let chain = read_certificates(&file, &read(certificate)?)?;
                let own = own_certificate(&file, &chain)?;
                (Some((chain, read_key(&key_file, &read(key)?)?)), Some(own), key_file)
            }
        };
        let config = client_config(verifier, own, &key_file)?;
        Ok(Dialing { config, certificate, server_name: self.server_name.clone(), plaintext: false })
    }
}

impl Dialing {
    /// Connects to nodes of this cluster, whatever their addresses, for callers that have no certificate. `authorities` is
    /// the content of the nodes' `ca.crt`.
    pub fn to_nodes_of(cluster: &ClusterName, authorities: &[u8]) -> Result<Self, TlsError> {
        let (roots, _) = self::authorities("ca.crt", authorities)?;
        let verifier = NodeVerifier { roots, expected: Expected::Node(cluster.clone()) };
        let config = client_config(verifier, None, "")?;
        Ok(Self { config, certificate: None, server_name: None, plaintext: false })
    }
}

fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, TlsError> {
    let content = fs::read(path).map(Zeroizing::new);
    content.map_err(|source| TlsError::Unreadable { file: path.display().to_string(), source })
}
