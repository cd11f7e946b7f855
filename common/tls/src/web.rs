//! Secures a reader's connections to web servers and proxies.

use std::{fmt, path::PathBuf, sync::Arc};

use http::Uri;
use rustls::{AlertDescription, ClientConfig, Error, client::Resumption, pki_types::ServerName};
use tokio::io::{AsyncRead, AsyncWrite, BufReader};
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::{
    CLIENT_PROVIDER, TlsError,
    authorities::Authorities,
    connector::{answers_in_plaintext, buffered, cause, handshake_problem, host_name},
    credentials::{keeping_last, read_authorities},
    verifier::{Expected, NodeVerifier},
};

/// TLS for HTTP/1.1. It presents no certificate and resumes no session, since either would let a server recognise the reader.
pub struct WebTls(Box<dyn Fn() -> Result<Arc<Authorities>, TlsError> + Send + Sync>);

impl WebTls {
    /// Trusts the CAs in a file, which is read for each new connection, or else those of the operating system.
    pub fn trusting(file: Option<PathBuf>) -> Result<Self, TlsError> {
        let Some(file) = file else {
            let authorities = Arc::new(Authorities::of_system()?);
            return Ok(Self(Box::new(move || Ok(Arc::clone(&authorities)))));
        };
        let read = keeping_last(move || read_authorities(&file));
        read()?;
        Ok(Self(Box::new(read)))
    }

    /// Makes the handshake with the server at `uri`. Its certificate must have `server_name`, or else the URI's host.
    pub async fn secure<S: AsyncRead + AsyncWrite + Unpin>(
        &self,
        stream: S,
        uri: &Uri,
        server_name: Option<ServerName<'static>>,
    ) -> Result<TlsStream<BufReader<S>>, TlsError> {
        let verifier = NodeVerifier { authorities: self.0()?, expected: Expected::Host };
        let mut config = ClientConfig::builder_with_provider(Arc::clone(&CLIENT_PROVIDER))
            .with_safe_default_protocol_versions()
            .map_err(|error| TlsError::Refused(error.to_string()))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_no_client_auth();
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        config.resumption = Resumption::disabled();
        let name = server_name.map_or_else(|| host_name(uri), Ok)?;
        TlsConnector::from(Arc::new(config)).connect(name, buffered(stream)).await.map_err(|error| {
            let problem = match cause(&error) {
                _ if answers_in_plaintext(&error) => "it does not speak TLS; check the scheme and the port of its URL",
                Some(Error::AlertReceived(AlertDescription::NoApplicationProtocol)) => {
                    "it does not offer HTTP/1.1; if it is a client address, write it as HOST:PORT"
                }
                _ => return handshake_problem(&error),
            };
            TlsError::Refused(problem.to_owned())
        })
    }
}

impl fmt::Debug for WebTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WebTls").finish_non_exhaustive()
    }
}
