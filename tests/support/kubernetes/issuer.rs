//! An issuer of tokens on loopback, which publishes keys over HTTPS as those of cloud providers do.

use std::{future::pending, path::Path, sync::Arc};

use anyhow::Result;
use parking_lot::Mutex;
use serde_json::{Value, json};
use silhouette_harness::addresses::own_host;
use tempfile::NamedTempFile;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
    task::JoinSet,
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        ServerConfig,
        crypto::aws_lc_rs,
        pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    },
};

use super::certificates::{Authority, write};

/// What the issuer answers when it is asked for its keys.
#[derive(Debug, Clone)]
pub enum Answer {
    /// A JSON Web Key Set with these keys.
    Keys(Vec<Value>),
    /// This status, such as `503 Service Unavailable`.
    Status(&'static str),
    /// Nothing, while the connection stays open.
    Silence,
    /// The discovery document names an address without TLS for them.
    Plaintext,
}

#[derive(Debug)]
struct State {
    url: String,
    answer: Mutex<Answer>,
    requests: Mutex<Vec<String>>,
}

/// It serves until it is dropped.
#[derive(Debug)]
pub struct Issuer {
    state: Arc<State>,
    authority: NamedTempFile,
    _serving: JoinSet<()>,
}

impl Issuer {
    /// Starts one that has no keys yet.
    pub async fn start() -> Result<Self> {
        let listener = TcpListener::bind((own_host(), 0)).await?;
        let (address, authority, file) = (listener.local_addr()?, Authority::new()?, NamedTempFile::new()?);
        write(file.path(), &authority.certificate())?;
        let own = authority.server(address.ip())?;
        let chain = vec![CertificateDer::from_pem_slice(own.certificate.as_bytes())?];
        let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain, PrivateKeyDer::from_pem_slice(own.key.as_bytes())?)?;
        let (url, answer) = (format!("https://{address}/id/7"), Mutex::new(Answer::Keys(Vec::new())));
        let state = Arc::new(State { url, answer, requests: Mutex::default() });
        let (acceptor, shared, mut serving) = (TlsAcceptor::from(Arc::new(config)), Arc::clone(&state), JoinSet::new());
        serving.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(serve(acceptor.clone(), stream, Arc::clone(&shared)));
            }
        });
        Ok(Self { state, authority: file, _serving: serving })
    }

    /// Its name in tokens. The keys are at `/keys` below it.
    pub fn url(&self) -> &str {
        &self.state.url
    }

    /// The file with the authority of its certificate.
    pub fn authority(&self) -> &Path {
        self.authority.path()
    }

    pub fn answer(&self, answer: Answer) {
        *self.state.answer.lock() = answer;
    }

    /// The heads of all requests so far.
    pub fn requests(&self) -> Vec<String> {
        self.state.requests.lock().clone()
    }
}

/// Answers one request.
async fn serve(acceptor: TlsAcceptor, stream: TcpStream, state: Arc<State>) -> Result<()> {
    let mut stream = BufReader::new(acceptor.accept(stream).await?);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") && stream.read_line(&mut head).await? > 0 {}
    state.requests.lock().push(head.clone());
    let (url, answer) = (&state.url, state.answer.lock().clone());
    let discovery = |keys_at: &str| ("200 OK", json!({ "issuer": url, "jwks_uri": format!("{keys_at}/keys") }));
    let (status, body) = match (head.split(' ').nth(1), answer) {
        (Some("/id/7/.well-known/openid-configuration"), Answer::Plaintext) => discovery(&url.replace("https", "http")),
        (Some("/id/7/.well-known/openid-configuration"), _) => discovery(url),
        (Some("/id/7/keys"), Answer::Keys(keys)) => ("200 OK", json!({ "keys": keys })),
        (Some("/id/7/keys"), Answer::Status(status)) => (status, json!({})),
        (Some("/id/7/keys"), Answer::Silence) => pending().await,
        _ => ("404 Not Found", json!({})),
    };
    let body = body.to_string();
    let response = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}", body.len());
    stream.write_all(response.as_bytes()).await?;
    Ok(stream.shutdown().await?)
}
