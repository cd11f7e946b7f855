//! Opens TLS connections to nodes.

use std::{
    convert::identity,
    fmt, io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::{Duration, SystemTime},
};

use http::Uri;
use hyper_util::rt::TokioIo;
use rustls::{
    AlertDescription, ClientConfig, Error, InvalidMessage, PeerIncompatible, ServerConfig,
    pki_types::{CertificateDer, ServerName},
};
use tokio::{
    io::{AsyncBufRead, AsyncBufReadExt as _, AsyncRead, AsyncWrite, BufReader, ReadBuf},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream, server};
use tonic::transport::{Channel, Endpoint};
use tower::Service;

use crate::{Certificate, Dialer, TlsError, credentials::EXPECTS_NODE};

/// How the next connection is made.
#[derive(Debug, Clone)]
pub struct Dialing {
    pub config: Arc<ClientConfig>,
    /// The certificate that is presented to the other end.
    pub certificate: Option<Certificate>,
    /// The name to expect, if it is not the host that is dialled.
    pub server_name: Option<ServerName<'static>>,
    /// Whether to continue in plaintext with a node that does not speak TLS.
    pub plaintext: bool,
}

type Settings = Arc<dyn Fn() -> Result<Dialing, TlsError> + Send + Sync>;

/// Given the address and the certificates of a node that was dialled, says for how long it may be sent anything.
type NodeCheck = Arc<dyn Fn(&str, &[CertificateDer<'static>]) -> WriteCheck + Send + Sync>;

/// Is asked before each write to a connection, and fails once the other end may no longer be sent anything.
pub struct WriteCheck(pub Box<dyn Fn() -> Result<(), TlsError> + Send + Sync>);

impl fmt::Debug for WriteCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WriteCheck(..)")
    }
}

/// Connects gRPC channels. The URIs must be `http://HOST:PORT`.
#[derive(Clone)]
pub struct Connector {
    settings: Settings,
    check: Option<NodeCheck>,
    dialer: Dialer,
}

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connector").finish_non_exhaustive()
    }
}

impl Connector {
    /// Asks `settings` before each connection.
    pub fn new(settings: impl Fn() -> Result<Dialing, TlsError> + Send + Sync + 'static) -> Self {
        Self { settings: Arc::new(settings), check: None, dialer: Dialer::default() }
    }

    /// Calls `check` after each handshake, with the address and the certificates of the other end.
    #[must_use]
    pub fn checking(
        self,
        check: impl Fn(&str, &[CertificateDer<'static>]) -> WriteCheck + Send + Sync + 'static,
    ) -> Self {
        Self { check: Some(Arc::new(check)), ..self }
    }

    /// A channel to `endpoint`, which connects when it is first used.
    // Not inlined: it instantiates the whole HTTP/2 client, which would be compiled again for each caller, and without
    // optimisation for the harness that the benchmarks use.
    #[inline(never)]
    pub fn channel(self, endpoint: &Endpoint) -> Channel {
        endpoint.connect_with_connector_lazy(self)
    }

    /// Opens one connection. TLS runs on what `wrap` makes of the socket, so that the caller can observe the encrypted bytes.
    pub async fn connect<S: AsyncRead + AsyncWrite + Unpin>(
        self,
        uri: Uri,
        wrap: impl Fn(TcpStream) -> S,
    ) -> Result<Stream<S>, TlsError> {
        let Self { settings, check, dialer } = self;
        let dialing = settings()?;
        let address = uri.authority().map_or_default(ToString::to_string);
        let name = dialing.server_name.clone().map_or_else(|| host_name(&uri), Ok)?;
        let stream = wrap(open(&dialer, &address).await?);
        let secured = TlsConnector::from(Arc::clone(&dialing.config)).connect(name, buffered(stream)).await;
        match secured {
            Ok(mut stream) => {
                if dialing.certificate.is_some() {
                    wait_until_accepted(&mut stream).await.map_err(|error| problem(&error, &address, &dialing))?;
                }
                let Some(check) = check else { return Ok(Stream::Tls(Box::new(stream.into()))) };
                let check = check(&address, stream.get_ref().1.peer_certificates().unwrap_or_default());
                check.0()?;
                Ok(Stream::Checked(Box::new(stream.into()), check))
            }
            Err(error) if dialing.plaintext && answers_in_plaintext(&error) => {
                open(&dialer, &address).await.map(wrap).map(Stream::Plain)
            }
            Err(error) => Err(problem(&error, &address, &dialing)),
        }
    }
}

type Connecting = Pin<Box<dyn Future<Output = Result<TokioIo<Stream>, TlsError>> + Send>>;

impl Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = TlsError;
    type Future = Connecting;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), TlsError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Connecting {
        let connector = self.clone();
        Box::pin(async move { connector.connect(uri, identity).await.map(TokioIo::new) })
    }
}

/// The name that the certificate of the server at this URI must have.
pub(crate) fn host_name(uri: &Uri) -> Result<ServerName<'static>, TlsError> {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    ServerName::try_from(host.to_owned()).map_err(|_| TlsError::Refused(format!("{host} is not a host name")))
}

async fn open(dialer: &Dialer, address: &str) -> Result<TcpStream, TlsError> {
    dialer.dial(address, None).await.map_err(|error| TlsError::Unreachable(error.to_string()))
}

/// A node sends its HTTP/2 settings as soon as it has accepted a caller. A proxy may wait for the caller to begin.
const ACCEPTANCE_TIMEOUT: Duration = Duration::from_secs(1);

/// Waits until the other end has accepted this end's certificate. In TLS 1.3 the handshake ends before that, and the
/// reason for a refusal would be lost together with the first request.
async fn wait_until_accepted(stream: &mut (impl AsyncBufRead + Unpin)) -> io::Result<()> {
    match timeout(ACCEPTANCE_TIMEOUT, stream.fill_buf()).await {
        Ok(Ok([])) => Err(io::ErrorKind::UnexpectedEof.into()),
        Ok(Err(error)) => Err(error),
        Ok(Ok(_)) | Err(_) => Ok(()),
    }
}

pub(crate) fn cause(error: &io::Error) -> Option<&Error> {
    error.get_ref()?.downcast_ref()
}

/// Whether the other end began with something other than TLS: an HTTP/2 server sends its settings at once.
pub(crate) fn answers_in_plaintext(error: &io::Error) -> bool {
    matches!(cause(error), Some(Error::InvalidMessage(InvalidMessage::InvalidContentType)))
}

/// Why a connection could not be secured.
fn problem(error: &io::Error, address: &str, dialing: &Dialing) -> TlsError {
    let is_node =
        dialing.certificate.is_some() && dialing.config.alpn_protocols.iter().any(|protocol| protocol == EXPECTS_NODE);
    let own = if is_node { "this node's certificate" } else { "this client's certificate" };
    let as_url = || format!("if it is a web address, readers can use https://{address}/");
    let sentence = match cause(error) {
        _ if answers_in_plaintext(error) && is_node => {
            format!("{address} does not speak TLS; start it with --tls-dir, or accept plaintext in access.yaml")
        }
        _ if answers_in_plaintext(error) => {
            format!(
                "{address} does not speak TLS; leave out --cacert (`ca_certificate` in Rust and Python), or \
                 start the node with --tls-dir"
            )
        }
        Some(Error::AlertReceived(AlertDescription::NoApplicationProtocol)) => {
            format!("it does not offer HTTP/2, which gRPC needs; {}", as_url())
        }
        Some(
            Error::AlertReceived(AlertDescription::ProtocolVersion)
            | Error::PeerIncompatible(PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig),
        ) => format!("it does not offer TLS 1.3; {}", as_url()),
        Some(Error::AlertReceived(alert))
            if dialing.certificate.is_some() && *alert != AlertDescription::HandshakeFailure =>
        {
            own_problem(own, dialing.certificate.as_ref()).unwrap_or_else(|| match alert {
                AlertDescription::UnknownCA | AlertDescription::DecryptError => {
                    format!("the node does not trust the CA that issued {own}")
                }
                AlertDescription::CertificateExpired => {
                    format!("the node says that {own} is not valid now; compare the clocks")
                }
                alert => format!("the node refused {own} ({alert:?})"),
            })
        }
        _ => return handshake_problem(error),
    };
    TlsError::Refused(sentence)
}

/// Why a handshake has failed, if this end's certificate is not the cause.
pub(crate) fn handshake_problem(error: &io::Error) -> TlsError {
    TlsError::Refused(match cause(error) {
        Some(Error::InvalidCertificate(rustls::CertificateError::Other(rustls::OtherError(problem)))) => {
            problem.to_string()
        }
        Some(Error::AlertReceived(alert)) => format!("the server refused the TLS handshake ({alert:?})"),
        Some(error) => format!("the connection cannot be secured: {error}"),
        None => return TlsError::Unreachable(format!("the connection broke before it was secured: {error}")),
    })
}

/// Whether this end's certificate is outside its validity period, which is the most frequent reason to be refused.
fn own_problem(own: &str, certificate: Option<&Certificate>) -> Option<String> {
    Some(format!("{own} {}", certificate?.life().problem_at(SystemTime::now())?))
}

/// What TLS reads from. By itself, rustls asks the system for at most 4 KiB at a time, and a query is several times as long.
pub(crate) fn buffered<S: AsyncRead>(stream: S) -> BufReader<S> {
    /// Two full records.
    const BYTES: usize = 33 << 10;
    BufReader::with_capacity(BYTES, stream)
}

/// Completes the handshake that a caller has begun.
pub async fn accept(
    config: Arc<ServerConfig>,
    stream: TcpStream,
) -> io::Result<server::TlsStream<BufReader<TcpStream>>> {
    TlsAcceptor::from(config).accept(buffered(stream)).await
}

/// A connection to a node, at either end.
#[derive(Debug)]
pub enum Stream<S = TcpStream> {
    Plain(S),
    Tls(Box<TlsStream<BufReader<S>>>),
    /// TLS to a node that may be revoked while the connection is open.
    Checked(Box<TlsStream<BufReader<S>>>, WriteCheck),
}

impl<S> Stream<S> {
    fn check(&self) -> io::Result<()> {
        match self {
            Self::Checked(_, check) => check.0().map_err(io::Error::other),
            Self::Plain(_) | Self::Tls(_) => Ok(()),
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Stream<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_read(context, buffer),
            Self::Tls(stream) | Self::Checked(stream, _) => Pin::new(stream).poll_read(context, buffer),
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Stream<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.check()?;
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write(context, bytes),
            Self::Tls(stream) | Self::Checked(stream, _) => Pin::new(stream).poll_write(context, bytes),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write_vectored(context, slices),
            Self::Tls(stream) | Self::Checked(stream, _) => Pin::new(stream).poll_write_vectored(context, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Self::Plain(stream) => stream.is_write_vectored(),
            Self::Tls(stream) | Self::Checked(stream, _) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_flush(context),
            Self::Tls(stream) | Self::Checked(stream, _) => Pin::new(stream).poll_flush(context),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_shutdown(context),
            Self::Tls(stream) | Self::Checked(stream, _) => Pin::new(stream).poll_shutdown(context),
        }
    }
}
