//! Turns the files of a node or a client into the configurations of its connections.

use std::{
    net::IpAddr,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::SystemTime,
};

use rustls::{
    ClientConfig, ServerConfig,
    client::Resumption,
    pki_types::{CertificateDer, ServerName},
    server::{
        ClientHello, NoServerSessionStorage, ResolvesServerCert, WebPkiClientVerifier, danger::ClientCertVerifier,
    },
    sign::{CertifiedKey, SingleCertAndKey},
    version::TLS13,
};
use silhouette_text::SizeLimit;
use zeroize::Zeroizing;

use crate::{
    CLIENT_PROVIDER, Certificate, Chain, Credential, Dialing, NodeNames, PROVIDER, Revocations, TlsError,
    authorities::{Authorities, Usage},
    pem::read_revocation_lists,
    verifier::{Expected, NodeVerifier},
};

/// Offered beside `h2` by callers that recognise nodes by their cluster, so that they are shown `tls.crt` at the client
/// address, too. It is never chosen.
pub(crate) const EXPECTS_NODE: &[u8] = b"silhouette-node";

/// The content of a node's `tls.crt`, `tls.key` and `ca.crt`.
#[derive(Clone, Copy)]
pub struct NodeFiles<'a> {
    pub certificate: &'a [u8],
    pub key: &'a [u8],
    pub authorities: &'a [u8],
}

/// The content of the files that a node may have besides.
#[derive(Clone, Default)]
pub struct OptionalFiles<'a> {
    /// `clients.crt` and `clients.key`, which clients are shown instead of `tls.crt`, unless only that has
    /// the host which they ask for.
    pub for_clients: Option<(&'a [u8], &'a [u8])>,
    /// Certificate revocation lists, each with the name of its file.
    pub revocation_lists: Vec<(&'a str, &'a [u8])>,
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
    shown: Arc<ShownCertificates>,
    trusted: Arc<Authorities>,
    listed: Revocations,
}

impl NodeCredentials {
    /// Checks that the files belong together and make a node of this cluster. A certificate that has expired is
    /// accepted: a node that was down for a long time must be able to start, and to receive a new one.
    pub fn new(names: impl Into<NodeNames>, files: NodeFiles<'_>) -> Result<Self, TlsError> {
        Self::with_optional_files(names.into(), files, &OptionalFiles::default())
    }

    /// As [`Self::new`].
    pub fn with_optional_files(
        names: NodeNames,
        files: NodeFiles<'_>,
        optional: &OptionalFiles<'_>,
    ) -> Result<Self, TlsError> {
        let trusted = Authorities::read("ca.crt", files.authorities)?;
        let mut own = Chain::read(("tls.crt", files.certificate), ("tls.key", files.key))?;
        if !names.include(own.own()) {
            let (expected, named) = (names.identity(), own.own().names());
            let problem = format!(
                "must name {expected} and no other URI, or fit an entry of `nodes` in access.yaml; it names {named}"
            );
            return Err(TlsError::invalid("tls.crt", problem));
        }
        own.anchor(&trusted, &[Usage::Client, Usage::Server])?;
        Self::assemble(names, own, trusted, optional)
    }

    /// The credentials of a mirror. Its certificate may come from any authority; it is presented to nodes only if they
    /// would trust it.
    pub fn of_mirror(names: NodeNames, files: NodeFiles<'_>, optional: &OptionalFiles<'_>) -> Result<Self, TlsError> {
        let trusted = Authorities::read("ca.crt", files.authorities)?;
        let mut own = Chain::read(("tls.crt", files.certificate), ("tls.key", files.key))?;
        if !own.own().allows_servers() {
            return Err(TlsError::invalid("tls.crt", "must allow server authentication"));
        }
        own.anchor(&trusted, &[Usage::Client, Usage::Server]).ok();
        Self::assemble(names, own, trusted, optional)
    }

    fn assemble(
        names: NodeNames,
        for_peers: Chain,
        trusted: Authorities,
        optional: &OptionalFiles<'_>,
    ) -> Result<Self, TlsError> {
        let (certificate, trusted) = (for_peers.own().clone(), Arc::new(trusted));
        let for_clients = optional.for_clients.map(|files| chain_for_clients(files, &trusted)).transpose()?;
        let mut listed = trusted.revoked.clone();
        for (file, content) in &optional.revocation_lists {
            let lists = read_revocation_lists(file, content)?;
            listed
                .extend(lists.ok_or_else(|| TlsError::invalid(file, "contains no revocation list (BEGIN X509 CRL)"))?);
        }
        let shown = Arc::new(ShownCertificates { for_peers, for_clients });
        let verifier = NodeVerifier { authorities: Arc::clone(&trusted), expected: Expected::Node(names) };
        Ok(Self {
            certificate,
            authorities: trusted.certificates().cloned().collect(),
            grpc: server_config(Arc::clone(&trusted.all.callers), Arc::clone(&shown), b"h2")?,
            http: server_config(WebPkiClientVerifier::no_client_auth(), Arc::clone(&shown), b"http/1.1")?,
            client: client_config(verifier, Some(&shown.for_peers).filter(|own| own.is_anchored()))?,
            shown,
            trusted,
            listed,
        })
    }

    /// The chain in `tls.crt`.
    pub fn for_peers(&self) -> &Chain {
        &self.shown.for_peers
    }

    /// The chain in `clients.crt`, or else that in `tls.crt`.
    pub fn for_clients(&self) -> &Chain {
        self.shown.for_clients.as_ref().unwrap_or(self.for_peers())
    }

    /// The chain that a client is shown if it asks for this host.
    pub fn for_host(&self, host: &str) -> &Chain {
        // TLS has no way to name an IP address.
        self.shown.for_host(host.parse::<IpAddr>().is_err().then_some(host))
    }

    /// The one or two chains that the node presents.
    pub fn chains(&self) -> impl Iterator<Item = &Chain> {
        [self.for_peers()].into_iter().chain(&self.shown.for_clients)
    }

    /// The certificate that ends first, of all that the node presents and their issuers.
    pub fn first_to_end(&self) -> &Certificate {
        let all = self.chains().flat_map(Chain::links).map(|(_, link)| link);
        all.min_by_key(|link| link.not_after).unwrap_or(&self.certificate)
    }

    /// What the node's certificate revocation lists revoke.
    pub const fn listed(&self) -> &Revocations {
        &self.listed
    }

    /// What the certificates of a caller or another node can be revoked by. The certificates were valid `at` that time;
    /// `None` if they are no longer those of a trusted authority.
    pub fn credential(&self, chain: &[CertificateDer<'_>], at: SystemTime) -> Option<Credential> {
        self.trusted.credential(chain, Usage::Client, at)
    }
}

/// Reads `clients.crt`. Its authority need not be in `ca.crt`, where it could also vouch for callers.
fn chain_for_clients((certificate, key): (&[u8], &[u8]), trusted: &Authorities) -> Result<Chain, TlsError> {
    let mut chain = Chain::read(("clients.crt", certificate), ("clients.key", key))?;
    if !chain.own().allows_servers() {
        return Err(TlsError::invalid("clients.crt", "must allow server authentication"));
    }
    chain.anchor(trusted, &[Usage::Server]).ok();
    Ok(chain)
}

/// Chooses the certificate that a caller is shown.
#[derive(Debug)]
struct ShownCertificates {
    for_peers: Chain,
    for_clients: Option<Chain>,
}

impl ShownCertificates {
    /// `clients.crt`, unless only `tls.crt` has the host. A client that dials an IP address names no host.
    fn for_host(&self, host: Option<&str>) -> &Chain {
        let lacks_host = |chain: &Chain| host.is_some_and(|host| !chain.is_for(host) && self.for_peers.is_for(host));
        self.for_clients.as_ref().filter(|chain| !lacks_host(chain)).unwrap_or(&self.for_peers)
    }
}

impl ResolvesServerCert for ShownCertificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let expects_node = hello.alpn().into_iter().flatten().any(|protocol| protocol == EXPECTS_NODE);
        let chain = if expects_node { &self.for_peers } else { self.for_host(hello.server_name()) };
        Some(Arc::clone(&chain.signer))
    }
}

fn server_config(
    callers: Arc<dyn ClientCertVerifier>,
    shown: Arc<ShownCertificates>,
    protocol: &[u8],
) -> Result<Arc<ServerConfig>, TlsError> {
    let mut config = ServerConfig::builder_with_provider(Arc::clone(&PROVIDER))
        .with_protocol_versions(&[&TLS13])
        .map_err(|error| TlsError::Refused(error.to_string()))?
        .with_client_cert_verifier(callers)
        .with_cert_resolver(shown);
    config.alpn_protocols = vec![protocol.to_vec()];
    // A resumed connection would take over the caller of the first one, without verifying it.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

fn client_config(verifier: NodeVerifier, own: Option<&Chain>) -> Result<Arc<ClientConfig>, TlsError> {
    let expects_node = matches!(verifier.expected, Expected::Node(_));
    let config = ClientConfig::builder_with_provider(Arc::clone(&CLIENT_PROVIDER))
        .with_protocol_versions(&[&TLS13])
        .map_err(|error| TlsError::Refused(error.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match own {
        Some(own) => config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(Arc::clone(&own.signer)))),
        None => config.with_no_client_auth(),
    };
    config.alpn_protocols =
        [&b"h2"[..]].into_iter().chain(expects_node.then_some(EXPECTS_NODE)).map(Vec::from).collect();
    config.resumption = Resumption::disabled();
    Ok(Arc::new(config))
}

/// The files with which a client secures its connections. They are read for each new connection, so that renewed ones
/// take effect at once.
#[derive(Debug, Clone)]
pub struct ClientFiles {
    /// The authorities that issue the nodes' certificates, and their revocation lists, if any.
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
        keeping_last(move || self.read())
    }

    /// Reads the files.
    pub fn read(&self) -> Result<Dialing, TlsError> {
        dialing(read_authorities(&self.authorities)?, self.own.as_ref(), self.server_name.clone())
    }

    /// Like [`Self::watched`], with the operating system's authorities in place of a file. These are read only once.
    pub fn watched_with_system_authorities(
        own: Option<(PathBuf, PathBuf)>,
        server_name: Option<ServerName<'static>>,
    ) -> Result<impl Fn() -> Result<Dialing, TlsError> + Send + Sync + 'static, TlsError> {
        let authorities = Arc::new(Authorities::of_system()?);
        Ok(keeping_last(move || dialing(Arc::clone(&authorities), own.as_ref(), server_name.clone())))
    }
}

/// Calls `read` each time, and falls back on its last result.
pub(crate) fn keeping_last<T: Clone>(read: impl Fn() -> Result<T, TlsError>) -> impl Fn() -> Result<T, TlsError> {
    let last = Mutex::new(None::<T>);
    move || {
        let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
        match (read(), &*last) {
            (Err(_), Some(last)) => Ok(last.clone()),
            (Err(error), None) => Err(error),
            (Ok(current), _) => Ok(last.insert(current).clone()),
        }
    }
}

/// How a client connects, with the files of its own certificate and key, if it has any.
fn dialing(
    authorities: Arc<Authorities>,
    own: Option<&(PathBuf, PathBuf)>,
    server_name: Option<ServerName<'static>>,
) -> Result<Dialing, TlsError> {
    let name = |path: &Path| path.display().to_string();
    let own =
        own.map(|(certificate, key)| Chain::read((&name(certificate), &read(certificate)?), (&name(key), &read(key)?)));
    let own = own.transpose()?;
    Ok(Dialing {
        config: client_config(NodeVerifier { authorities, expected: Expected::Host }, own.as_ref())?,
        certificate: own.map(|chain| chain.own().clone()),
        server_name,
        plaintext: false,
    })
}

impl Dialing {
    /// Connects to nodes of this cluster, whatever their addresses, for callers that have no certificate. `authorities` is
    /// the content of the nodes' `ca.crt`.
    pub fn to_nodes_of(names: impl Into<NodeNames>, authorities: &[u8]) -> Result<Self, TlsError> {
        let authorities = Arc::new(Authorities::read("ca.crt", authorities)?);
        let config = client_config(NodeVerifier { authorities, expected: Expected::Node(names.into()) }, None)?;
        Ok(Self { config, certificate: None, server_name: None, plaintext: false })
    }
}

pub(crate) fn read_authorities(path: &Path) -> Result<Arc<Authorities>, TlsError> {
    Authorities::read(&path.display().to_string(), &read(path)?).map(Arc::new)
}

fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, TlsError> {
    let content = SizeLimit::SMALL_FILE.read_file(path).map(Zeroizing::new);
    content.map_err(|source| TlsError::Unreadable { file: path.display().to_string(), source })
}
