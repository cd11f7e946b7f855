//! Connections between real sockets, with certificates that are right in all but one respect.

use std::{
    io,
    ops::Range,
    sync::Arc,
    time::{Duration, SystemTime},
};

use http::Uri;
use rustls::{
    ClientConfig, HandshakeKind, NamedGroup, RootCertStore, SupportedProtocolVersion,
    crypto::{SupportedKxGroup, aws_lc_rs::kx_group},
    pki_types::{PrivatePkcs8KeyDer, pem::PemObject as _},
    version::{TLS12, TLS13},
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
};
use tokio_rustls::server::TlsStream;
use tower::Service as _;

use super::*;

const HOUR: Duration = Duration::from_hours(1);

fn cluster() -> ClusterName {
    "blue".parse().expect("a name")
}

fn authority() -> (Authority, String) {
    let Issued { certificate, key } = Authority::create(&cluster(), 10 * HOUR).expect("created");
    (Authority::read(&certificate, &key).expect("it reads back"), certificate)
}

fn valid() -> Range<SystemTime> {
    Authority::valid_for(HOUR)
}

fn hosts() -> Vec<String> {
    vec!["localhost".to_owned(), "127.0.0.1".to_owned()]
}

/// The credentials of a node of this cluster, whose files come from two authorities.
fn node(issuer: &Authority, name: &ClusterName, trusted: &str, valid: &Range<SystemTime>) -> NodeCredentials {
    let issued = issuer.issue(&Identity::node(name.clone()), &hosts(), valid).expect("issued");
    credentials(name, &issued, trusted).expect("they fit")
}

fn credentials(name: &ClusterName, issued: &Issued, trusted: &str) -> Result<NodeCredentials, TlsError> {
    let files = NodeFiles {
        certificate: issued.certificate.as_bytes(),
        key: issued.key.as_bytes(),
        authorities: trusted.as_bytes(),
    };
    NodeCredentials::new(name, files)
}

/// Accepts one connection, and greets the other end once it is accepted, as HTTP/2 servers do.
async fn serve(config: Arc<rustls::ServerConfig>) -> (Uri, JoinHandle<io::Result<TlsStream<BufReader<TcpStream>>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let uri = format!("http://{}", listener.local_addr().expect("it is bound")).parse().expect("an address");
    let accepting = tokio::spawn(async move {
        let (stream, _) = listener.accept().await?;
        let mut stream = accept(config, stream).await?;
        stream.write_all(b"settings").await?;
        Ok(stream)
    });
    (uri, accepting)
}

async fn dial(uri: &Uri, dialing: Dialing) -> Result<Stream, String> {
    let mut connector = Connector::new(move || Ok(dialing.clone()));
    connector.call(uri.clone()).await.map(hyper_util::rt::TokioIo::into_inner).map_err(|error| error.to_string())
}

/// A client that trusts these authorities, with or without a certificate.
fn client(trusted: &str, own: Option<&Issued>, server_name: Option<&str>) -> Dialing {
    let folder = tempfile::tempdir().expect("a folder");
    let write = |name: &str, content: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, content).expect("written");
        path
    };
    let own = own.map(|issued| (write("tls.crt", &issued.certificate), write("tls.key", &issued.key)));
    let server_name = server_name.map(|name| name.to_owned().try_into().expect("a host name"));
    ClientFiles { authorities: write("ca.crt", trusted), own, server_name }.read().expect("the files fit")
}

/// The error of a client that dials a node with such a certificate.
async fn complaint(issuer: &Authority, trusted: &str, valid: Range<SystemTime>, server_name: Option<&str>) -> String {
    let node = node(issuer, &cluster(), trusted, &valid);
    let (uri, _node) = serve(node.grpc).await;
    dial(&uri, client(trusted, None, server_name)).await.err().unwrap_or_default()
}

fn provider_of(kx_groups: &[&'static dyn SupportedKxGroup]) -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider { kx_groups: kx_groups.to_vec(), ..aws_lc_rs::default_provider() })
}

/// Starts a proxy with a certificate on P-384. Returns its address, and the certificate of its CA.
async fn proxy(version: &'static SupportedProtocolVersion, groups: &[&'static dyn SupportedKxGroup]) -> (Uri, String) {
    let new_key = || rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).expect("a key");
    let mut of_ca = rcgen::CertificateParams::default();
    of_ca.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    of_ca.distinguished_name.push(rcgen::DnType::CommonName, "the proxy's CA");
    let (ca, key) = (rcgen::CertifiedIssuer::self_signed(of_ca, new_key()).expect("a CA"), new_key());
    let certificate = rcgen::CertificateParams::new(hosts()).and_then(|own| own.signed_by(&key, &ca)).expect("issued");
    let mut config = rustls::ServerConfig::builder_with_provider(provider_of(groups))
        .with_protocol_versions(&[version])
        .expect("the version is supported")
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], PrivatePkcs8KeyDer::from(key.serialize_der()).into())
        .expect("the key fits");
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    (serve(Arc::new(config)).await.0, ca.pem())
}

#[tokio::test]
async fn a_reader_passes_a_proxy_that_needs_p384() {
    for version in [&TLS13, &TLS12] {
        let (uri, trusted) = proxy(version, &[kx_group::SECP384R1]).await;
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, trusted).expect("written");
        let tls = WebTls::trusting(Some(file.path().to_owned())).expect("it has a CA");
        let stream = TcpStream::connect(uri.authority().expect("an address").as_str()).await.expect("connected");
        let secured = tls.secure(stream, &uri, None).await.expect("secured");
        assert_eq!(secured.get_ref().1.protocol_version(), Some(version.version));
    }
}

#[tokio::test]
async fn a_grpc_client_passes_a_proxy_that_needs_p384() {
    let (uri, trusted) = proxy(&TLS13, &[kx_group::SECP384R1]).await;
    assert_eq!(dial(&uri, client(&trusted, None, None)).await.err(), None);
}

#[tokio::test]
async fn a_node_keeps_its_groups_for_key_exchange() {
    let (ours, trusted) = authority();
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(trusted.as_bytes()).expect("a certificate")).expect("a CA");
    for (offered, agreed) in [
        (&CLIENT_PROVIDER.kx_groups[..], Some(NamedGroup::X25519MLKEM768)),
        (&[kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1], Some(NamedGroup::X25519)),
        (&[kx_group::SECP384R1], None),
    ] {
        let (uri, _node) = serve(node(&ours, &cluster(), &trusted, &valid()).grpc).await;
        let config = ClientConfig::builder_with_provider(provider_of(offered))
            .with_protocol_versions(&[&TLS13])
            .expect("the version is supported")
            .with_root_certificates(roots.clone())
            .with_no_client_auth();
        let stream = TcpStream::connect(uri.authority().expect("an address").as_str()).await.expect("connected");
        let name = "localhost".try_into().expect("a host name");
        let secured = tokio_rustls::TlsConnector::from(Arc::new(config)).connect(name, stream).await.ok();
        let handshake = secured.as_ref().map(|stream| stream.get_ref().1).and_then(|connection| {
            Some((connection.negotiated_key_exchange_group()?.name(), connection.handshake_kind()?))
        });
        // `Full` is a handshake without a second round trip.
        assert_eq!(handshake, agreed.map(|group| (group, HandshakeKind::Full)));
    }
}

#[test]
fn a_chain_names_its_ca_as_released_programs_expect() {
    let (ours, trusted) = authority();
    let node = node(&ours, &cluster(), &trusted, &valid());
    let names: Vec<_> = node.for_peers().links().map(|(name, _)| name).collect();
    assert!(matches!(&names[..], [own, ca] if own == "tls.crt" && ca.starts_with("the authority ")), "{names:?}");
}

#[tokio::test]
async fn a_client_says_what_is_wrong_with_a_nodes_certificate() {
    let (ours, trusted) = authority();
    let now = SystemTime::now();
    assert_eq!(complaint(&ours, &trusted, valid(), None).await, "");
    assert_eq!(complaint(&ours, &trusted, valid(), Some("localhost")).await, "");
    let name = complaint(&ours, &trusted, valid(), Some("a.example")).await;
    assert!(name.starts_with("the node's certificate is for localhost, 127.0.0.1, not for a.example"), "{name}");
    let expired = complaint(&ours, &trusted, now - 2 * HOUR..now - HOUR, None).await;
    assert!(expired.contains("expired at") && expired.contains("this machine's clock says"), "{expired}");
    let early = complaint(&ours, &trusted, now + HOUR..now + 2 * HOUR, None).await;
    assert!(early.contains("is valid from") && early.contains("this machine's clock says"), "{early}");
    let (_, other) = authority();
    let node = node(&ours, &cluster(), &trusted, &valid());
    let (uri, _node) = serve(node.grpc).await;
    let unknown = dial(&uri, client(&other, None, None)).await.expect_err("it is not trusted");
    assert!(unknown.contains("was not issued by a CA"), "{unknown}");
}

#[tokio::test]
async fn a_client_says_why_its_own_certificate_is_refused() {
    let (ours, trusted) = authority();
    let (theirs, _) = authority();
    let now = SystemTime::now();
    let identity = Identity::from_uri("spiffe://silhouette/blue/worker/w0").expect("an identity");
    for (issuer, valid, complaint) in [
        (&ours, valid(), None),
        (&ours, now - 2 * HOUR..now - HOUR, Some("this client's certificate expired at")),
        (&ours, now + HOUR..now + 2 * HOUR, Some("this client's certificate is valid from")),
        (&theirs, self::valid(), Some("does not trust the CA that issued this client's certificate")),
    ] {
        let node = node(&ours, &cluster(), &trusted, &self::valid());
        let (uri, served) = serve(node.grpc).await;
        let own = issuer.issue(&identity, &[], &valid).expect("issued");
        let dialled = dial(&uri, client(&trusted, Some(&own), None)).await;
        match complaint {
            None => {
                let mut stream = dialled.expect("it is accepted");
                let mut greeting = [0; 8];
                stream.read_exact(&mut greeting).await.expect("nothing is lost while it waits for the verdict");
                assert_eq!(&greeting, b"settings");
                let accepted = served.await.expect("no panic").expect("accepted");
                assert_eq!(accepted.get_ref().1.peer_certificates().map(<[_]>::len), Some(1));
            }
            Some(complaint) => {
                let problem = dialled.expect_err(complaint);
                assert!(problem.contains(complaint), "{problem}");
            }
        }
    }
}

#[tokio::test]
async fn nodes_talk_to_nodes_of_their_own_cluster_only() {
    let (issuer, trusted) = authority();
    let green: ClusterName = "green".parse().expect("a name");
    let dialing = |node: &NodeCredentials| Dialing {
        config: Arc::clone(&node.client),
        certificate: Some(node.certificate.clone()),
        server_name: None,
        plaintext: false,
    };
    let ours = node(&issuer, &cluster(), &trusted, &valid());
    for (other, complaint) in [(cluster(), None), (green, Some("names spiffe://silhouette/green/node"))] {
        let (uri, _other) = serve(node(&issuer, &other, &trusted, &valid()).grpc).await;
        let problem = dial(&uri, dialing(&ours)).await.err();
        match complaint {
            None => assert_eq!(problem, None),
            Some(complaint) => {
                assert!(problem.as_ref().is_some_and(|problem| problem.contains(complaint)), "{problem:?}");
            }
        }
    }
}

#[tokio::test]
async fn a_caller_without_a_certificate_finds_nodes_by_their_cluster_alone() {
    let (issuer, trusted) = authority();
    let (_, other) = authority();
    let dialing = Dialing::to_nodes_of(&cluster(), format!("{other}{trusted}").as_bytes()).expect("they are valid");
    let green: ClusterName = "green".parse().expect("a name");
    for (name, is_ours) in [(cluster(), true), (green, false)] {
        let (uri, _node) = serve(node(&issuer, &name, &trusted, &valid()).grpc).await;
        assert_eq!(dial(&uri, dialing.clone()).await.is_ok(), is_ours, "{name}");
    }
}

#[test]
fn authorities_of_one_file_can_be_told_apart() {
    let ((_, first), (_, second)) = (authority(), authority());
    // As files are joined by hand: with comments, and without a line end between them.
    let joined = format!("# old\n{}{second}", first.trim_end());
    let parts = Certificate::split_all("ca.crt", joined.as_bytes()).expect("both are valid");
    for ((certificate, text), whole) in parts.iter().zip([&first, &second]) {
        assert_eq!(text.trim_end(), whole.trim_end().replace("\r\n", "\n"));
        let alone = Certificate::read_all("ca.crt", text.as_bytes()).expect("it reads back");
        assert_eq!(alone, std::slice::from_ref(certificate));
    }
    assert_eq!(parts.len(), 2);
}

#[tokio::test]
async fn no_connection_is_resumed() {
    let (issuer, trusted) = authority();
    let node = node(&issuer, &cluster(), &trusted, &valid());
    // A client that would resume, unlike ours.
    let mut config = ClientConfig::clone(&client(&trusted, None, None).config);
    config.resumption = rustls::client::Resumption::in_memory_sessions(8);
    let config = Arc::new(config);
    for _ in 0..2 {
        let (uri, served) = serve(Arc::clone(&node.grpc)).await;
        let dialing = Dialing { config: Arc::clone(&config), ..client(&trusted, None, None) };
        let mut stream = dial(&uri, dialing).await.expect("connected");
        stream.read_exact(&mut [0; 8]).await.expect("greeted");
        let accepted = served.await.expect("no panic").expect("accepted");
        assert_eq!(accepted.get_ref().1.handshake_kind(), Some(HandshakeKind::Full));
    }
}

#[tokio::test]
async fn a_node_falls_back_to_plaintext_only_if_that_is_allowed() {
    let (issuer, trusted) = authority();
    let node = node(&issuer, &cluster(), &trusted, &valid());
    for plaintext in [false, true] {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let uri = format!("http://{}", listener.local_addr().expect("it is bound")).parse().expect("an address");
        // Answers as a released node does, or an attacker who pretends to be one.
        let received = tokio::spawn(async move {
            let mut all = Vec::new();
            while let Ok(Ok((mut stream, _))) = tokio::time::timeout(Duration::from_secs(1), listener.accept()).await {
                stream.write_all(b"\0\0\0\x04\0\0\0\0\0").await.expect("written");
                let mut message = Vec::new();
                stream.read_to_end(&mut message).await.ok();
                all.push(message);
            }
            all
        });
        let dialing = Dialing {
            config: Arc::clone(&node.client),
            certificate: Some(node.certificate.clone()),
            server_name: None,
            plaintext,
        };
        match dial(&uri, dialing).await {
            Ok(mut stream) => {
                assert!(plaintext, "a strict node must not continue");
                stream.write_all(b"PRI").await.expect("written");
                drop(stream);
                assert_eq!(received.await.expect("no panic").last().map(Vec::as_slice), Some(&b"PRI"[..]));
            }
            Err(problem) => {
                assert!(!plaintext && problem.contains("does not speak TLS"), "{problem}");
                let [hello] = &received.await.expect("no panic")[..] else { panic!("it was dialled once") };
                assert!(hello.first().is_none_or(|byte| *byte == 0x16), "nothing but a handshake was sent");
            }
        }
    }
}

#[test]
fn files_that_do_not_belong_together_are_refused() {
    let (ours, trusted) = authority();
    let (_, other) = authority();
    let issue =
        |uri: &str| ours.issue(&Identity::from_uri(uri).expect("an identity"), &hosts(), &valid()).expect("issued");
    let node = "spiffe://silhouette/blue/node";
    let (first, second) = (issue(node), issue(node));
    let mixed = Issued { certificate: first.certificate.clone(), key: second.key };
    let cut = Issued { certificate: first.certificate[..200].to_owned(), key: first.key.clone() };
    for (issued, trusted, complaint) in [
        (&mixed, &trusted, "tls.key does not belong to its certificate"),
        (&cut, &trusted, "tls.crt"),
        (&first, &other, "tls.crt was not issued by a CA in ca.crt"),
        (&first, &String::new(), "ca.crt contains no certificate"),
        (&issue("spiffe://silhouette/green/node"), &trusted, "must name spiffe://silhouette/blue/node"),
        (&issue("spiffe://silhouette/blue/administrator"), &trusted, "must name spiffe://silhouette/blue/node"),
    ] {
        let problem = credentials(&cluster(), issued, trusted).expect_err(complaint).to_string();
        assert!(problem.contains(complaint), "{problem}");
    }
    assert!(credentials(&cluster(), &first, &trusted).is_ok());
}

#[test]
fn every_new_key_is_on_the_curve_p256() {
    let root = Authority::create(&cluster(), HOUR).expect("created");
    let issued = authority().0.issue(&Identity::node(cluster()), &hosts(), &valid()).expect("issued");
    for key in [root.key, issued.key, TokenKey::create().expect("created")] {
        assert_eq!(rcgen::KeyPair::from_pem(&key).expect("a key").algorithm(), &rcgen::PKCS_ECDSA_P256_SHA256);
    }
}

#[test]
fn a_certificate_for_servers_only_is_refused() {
    let key = rcgen::KeyPair::generate().expect("a key");
    let (_, ca) = authority();
    let Issued { certificate, key: ca_key } = Authority::create(&cluster(), HOUR).expect("created");
    let issuer = rcgen::Issuer::from_ca_cert_pem(&certificate, rcgen::KeyPair::from_pem(&ca_key).expect("a key"));
    let mut params = rcgen::CertificateParams::default();
    params.subject_alt_names = vec![rcgen::SanType::URI("spiffe://silhouette/blue/node".try_into().expect("a URI"))];
    params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ServerAuth];
    let signed = params.signed_by(&key, &issuer.expect("an issuer")).expect("signed");
    let issued = Issued { certificate: signed.pem(), key: key.serialize_pem().into() };
    let problem = credentials(&cluster(), &issued, &format!("{ca}{certificate}")).expect_err("it is not a client's");
    assert!(problem.to_string().contains("both server and client authentication"), "{problem}");
}

#[test]
fn a_revoked_certificate_cannot_be_disguised_by_its_other_signature() {
    use x509_parser::prelude::{FromDer as _, X509Certificate};
    let (ours, trusted) = authority();
    let node = node(&ours, &cluster(), &trusted, &valid());
    // Often enough for both lengths of each number.
    for _ in 0..16 {
        let issued = ours.issue(&Identity::node(cluster()), &hosts(), &valid()).expect("issued");
        let der = pem::read_certificates("tls.crt", issued.certificate.as_bytes()).expect("PEM").swap_remove(0);
        let twin = certificate::twin(&der, &X509Certificate::from_der(&der).expect("DER").1).expect("it is ECDSA");
        let (revoked, twin) = (Fingerprint::of(&der), CertificateDer::from(twin));
        assert_ne!(Fingerprint::of(&twin), revoked);
        let credential = node.credential(&[twin], SystemTime::now()).expect("the other signature is valid, too");
        assert!(Revocations::from_iter([Revocation::Id(revoked.to_string())]).covers(&credential));
    }
}

#[test]
fn a_binary_certificate_is_recognised() {
    let (_, trusted) = authority();
    let der = pem::read_certificates("ca.crt", trusted.as_bytes()).expect("PEM").swap_remove(0);
    let problem = Certificate::read_all("ca.crt", &der).expect_err("it is not PEM").to_string();
    assert!(problem.starts_with("ca.crt is in a binary format (DER"), "{problem}");
}
