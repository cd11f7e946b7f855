//! Accepts connections to a node's addresses, up to their limits, and serves each in a task of its own.

use std::{
    io::{self, IoSlice},
    net::{IpAddr, SocketAddr},
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, ready},
    time::{Duration, Instant},
};

use http::Extensions;
use prometheus_client::metrics::gauge::Gauge;
use silhouette_tls::Stream;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::{TcpListener, TcpStream},
    select,
    task::JoinSet,
    time::{Sleep, sleep, timeout},
};
use tokio_util::sync::{CancellationToken, DropGuard, WaitForCancellationFutureOwned};
use tonic::transport::server::Connected;

use super::{
    ConcurrencyLimit,
    shared::{Share, SharedLimit},
};
use crate::{
    access::{Access, Facts, Protection},
    audit::AuditLog,
    config::{LimitsSection, RESERVED_CONNECTIONS},
    error::{NodeLimit, Reason},
    process::random_fraction,
    telemetry::{Metrics, Port},
};

/// Pause after a connection could not be accepted, for example because too many files are open. An immediate retry
/// would fail again.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A connection may have this many times as many watches as other calls. By default, that is one for each open round.
const WATCHES_PER_CALL: u32 = 4;

/// Minimum time between log lines about failed accepts, which can be very frequent.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// Accepts the connections to one address.
#[derive(Debug)]
pub(crate) struct Acceptor<'a> {
    listener: TcpListener,
    port: Port,
    limit: Arc<SharedLimit>,
    /// Extra connections; only the client address has them.
    extra: Option<Arc<SharedLimit>>,
    /// The limits for each connection, if it is a client's.
    client_limits: Option<&'a LimitsSection>,
    /// Time limit for a connection to begin HTTP/2. For HTTP/1, the HTTP server enforces it.
    handshake: Option<Duration>,
    metrics: &'a Metrics,
}

impl<'a> Acceptor<'a> {
    /// Accepts connections to the client address.
    pub(crate) fn for_clients(listener: TcpListener, section: &'a LimitsSection, metrics: &'a Metrics) -> Self {
        let connections = metrics.limits().connections(Port::Client);
        let extra = SharedLimit::new(NodeLimit::Connections, RESERVED_CONNECTIONS, connections);
        let acceptor = Self::new(listener, Port::Client, section.connections.get(), metrics);
        Self {
            extra: Some(extra),
            client_limits: Some(section),
            handshake: Some(section.handshake_timeout),
            ..acceptor
        }
    }

    /// Accepts connections to the peer address.
    pub(crate) fn for_peers(listener: TcpListener, section: &LimitsSection, metrics: &'a Metrics) -> Self {
        let acceptor = Self::new(listener, Port::Peer, section.peer_connections.get(), metrics);
        Self { handshake: Some(section.handshake_timeout), ..acceptor }
    }

    /// Accepts connections to the HTTP address.
    pub(crate) fn for_http(listener: TcpListener, section: &LimitsSection, metrics: &'a Metrics) -> Self {
        Self::new(listener, Port::Http, section.http_connections.get(), metrics)
    }

    /// Accepts connections to the address for browsers.
    pub(crate) fn for_browsers(listener: TcpListener, section: &'a LimitsSection, metrics: &'a Metrics) -> Self {
        let acceptor = Self::new(listener, Port::Web, section.web_connections.get(), metrics);
        Self { client_limits: Some(section), ..acceptor }
    }

    fn new(listener: TcpListener, port: Port, limit: u32, metrics: &'a Metrics) -> Self {
        let limit = SharedLimit::new(NodeLimit::Connections, limit, metrics.limits().connections(port));
        Self { listener, port, limit, extra: None, client_limits: None, handshake: None, metrics }
    }

    /// Serves each connection in a task of its own until `stop` completes. Then it accepts no more connections and
    /// waits for the open ones to end. If this future is dropped, they are cut off.
    pub(crate) async fn serve<F>(self, stop: impl Future<Output = ()>, serve: impl Fn(Connection) -> F)
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let mut stop = pin!(stop);
        let mut connections = JoinSet::new();
        let mut warned = None;
        loop {
            let connection = select! {
                () = &mut stop => break,
                connection = self.next(&mut warned) => connection,
                Some(_) = connections.join_next() => continue,
            };
            connections.spawn(serve(connection));
        }
        // Frees the address.
        drop(self);
        while connections.join_next().await.is_some() {}
    }

    /// Waits for the next connection within the limits. Cancel safe. `warned` is the time of the last logged error.
    async fn next(&self, warned: &mut Option<Instant>) -> Connection {
        loop {
            match self.listener.accept().await {
                Ok((stream, address)) => {
                    if let Some(connection) = self.admit(stream, address) {
                        return connection;
                    }
                    self.metrics.limits().count_refused_connection(self.port);
                }
                Err(error) => {
                    if warned.is_none_or(|warned| warned.elapsed() >= WARNING_INTERVAL) {
                        tracing::warn!(%error, port = ?self.port, "cannot accept connections; retrying");
                        *warned = Some(Instant::now());
                    }
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// Returns `None` to close the connection.
    fn admit(&self, stream: TcpStream, address: SocketAddr) -> Option<Connection> {
        let (permit, is_extra) = self.take_permit(address.ip())?;
        // Responses are small and frequent, so Nagle's algorithm would only delay them. If it cannot be turned off, the
        // node still works.
        stream.set_nodelay(true).ok();
        let client = self.client_limits.map(|section| Client::new(address, section, is_extra));
        let connection = Connection::new(stream, client, permit);
        Some(match self.handshake {
            Some(time) => connection.with_preface_timeout(time),
            None => connection,
        })
    }

    /// A permit, and whether it is one of the extra connections.
    fn take_permit(&self, address: IpAddr) -> Option<(Share, bool)> {
        match self.limit.take_connection(address) {
            Some(permit) => Some((permit, false)),
            None => Some((self.extra.as_ref()?.take(address, 1).ok()?, true)),
        }
    }
}

/// Length of the preface with which every HTTP/2 connection begins.
const PREFACE_BYTES: usize = 24;

/// The client at the other end of a connection.
#[derive(Debug, Clone)]
pub(super) struct Client {
    pub(super) address: SocketAddr,
    /// The limit on calls over its connection.
    pub(super) calls: ConcurrencyLimit,
    /// Its watches are counted apart. Otherwise they could shut out the publications that they are waiting for.
    pub(super) watches: ConcurrencyLimit,
    /// Whether this is an extra connection, beyond the limit, which serves only calls that must always be answered.
    pub(super) is_extra: bool,
}

impl Client {
    pub(super) fn new(address: SocketAddr, section: &LimitsSection, is_extra: bool) -> Self {
        // These gauges are not exported, since the number of calls per connection would distinguish clients.
        let limit = |limit, size| ConcurrencyLimit::new(limit, size, Gauge::default());
        let calls = section.calls_per_connection.get();
        Self {
            address,
            calls: limit(NodeLimit::CallsOfConnection, calls),
            watches: limit(NodeLimit::WatchesOfConnection, calls.saturating_mul(WATCHES_PER_CALL)),
            is_extra,
        }
    }
}

/// An accepted connection. It is cut off if the client sends nothing for too long at the beginning, which HTTP/2 itself
/// would notice only later, or if the client stops reading a download without credentials.
#[derive(Debug)]
pub(crate) struct Connection {
    stream: Stream,
    protection: Protection,
    address: Option<SocketAddr>,
    client: Option<Client>,
    /// Set until the preface has been read.
    preface: Option<Preface>,
    ended: CancellationToken,
    distrusted: CancellationToken,
    stalled: CancellationToken,
    until_stalled: Pin<Box<WaitForCancellationFutureOwned>>,
    _end: DropGuard,
    _permit: Share,
}

#[derive(Debug)]
struct Preface {
    missing: usize,
    deadline: Pin<Box<Sleep>>,
}

impl Connection {
    /// Wraps a stream, together with its permit among the connections to its address.
    pub(super) fn new(stream: TcpStream, client: Option<Client>, permit: Share) -> Self {
        let (ended, stalled) = (CancellationToken::new(), CancellationToken::new());
        Self {
            address: stream.peer_addr().ok(),
            stream: Stream::Plain(stream),
            protection: Protection::Plaintext,
            client,
            preface: None,
            _end: ended.clone().drop_guard(),
            ended,
            distrusted: CancellationToken::new(),
            until_stalled: Box::pin(stalled.clone().cancelled_owned()),
            stalled,
            _permit: permit,
        }
    }

    /// Cuts the connection off if it does not begin HTTP/2 within this time.
    #[must_use]
    pub(super) fn with_preface_timeout(mut self, time: Duration) -> Self {
        self.preface = Some(Preface { missing: PREFACE_BYTES, deadline: Box::pin(sleep(time)) });
        self
    }

    /// Completes the TLS handshake if the client begins one within this time.
    pub(crate) async fn secured(
        mut self,
        access: Access,
        audit: Arc<AuditLog>,
        port: Port,
        limit: Duration,
    ) -> io::Result<Self> {
        if let Stream::Plain(stream) = self.stream {
            // A browser that is asked for a certificate may show a dialog.
            let asks_for_certificate = matches!(port, Port::Client | Port::Peer);
            let secured = timeout(limit, access.secure(stream, asks_for_certificate, self.distrusted.clone())).await;
            let secured = secured.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
            (self.stream, self.protection) = secured.inspect_err(|error| {
                tracing::debug!(%error, ?port, "a connection was not secured");
                // Other errors mean that the other end has gone away or fallen silent.
                if error.kind() == io::ErrorKind::InvalidData {
                    let facts = Facts::from_address(self.address);
                    facts.detail(error);
                    audit.refuse("Handshake", &facts, Reason::NotSecured);
                }
            })?;
        }
        Ok(self)
    }

    /// Whether this is an extra connection, beyond the limit, which serves only calls that must always be answered.
    pub(crate) fn is_extra(&self) -> bool {
        self.client.as_ref().is_some_and(|client| client.is_extra)
    }

    /// Cancelled once the client's certificate is no longer accepted.
    pub(crate) fn distrusted(&self) -> CancellationToken {
        self.distrusted.clone()
    }

    /// Cancelled once the connection has ended.
    pub(crate) fn ended(&self) -> CancellationToken {
        self.ended.clone()
    }

    /// Fails an operation that has to wait, once a download on this connection has stalled. The HTTP servers have no other
    /// way to drop what they could not send.
    fn unless_stalled<T>(&mut self, polled: Poll<io::Result<T>>, context: &mut Context<'_>) -> Poll<io::Result<T>> {
        if polled.is_ready() {
            return polled;
        }
        self.until_stalled.as_mut().poll(context).map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl Connected for Connection {
    type ConnectInfo = CallerInfo;

    fn connect_info(&self) -> CallerInfo {
        CallerInfo {
            client: self.client.clone(),
            protection: self.protection.clone(),
            address: self.address,
            stalled: self.stalled.clone(),
        }
    }
}

/// Information on the connection that is attached to each request.
#[derive(Debug, Clone)]
pub(crate) struct CallerInfo {
    /// `None` for other members.
    pub(super) client: Option<Client>,
    pub(crate) protection: Protection,
    /// Of the other end.
    pub(crate) address: Option<SocketAddr>,
    /// Cancelling it cuts the connection off.
    pub(super) stalled: CancellationToken,
}

impl CallerInfo {
    /// The address and port from which a request comes. Connections that were closed before this could be read share one.
    pub(crate) fn address_in(extensions: &Extensions) -> SocketAddr {
        extensions.get::<Self>().and_then(|info| info.address).unwrap_or_else(|| ([0, 0, 0, 0], 0).into())
    }
}

impl AsyncRead for Connection {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buffer.filled().len();
        match Pin::new(&mut this.stream).poll_read(context, buffer) {
            Poll::Ready(read) => {
                read?;
                let bytes = buffer.filled().len() - before;
                if let Some(preface) = &mut this.preface {
                    preface.missing = preface.missing.saturating_sub(bytes);
                    if preface.missing == 0 {
                        this.preface = None;
                    }
                }
                Poll::Ready(Ok(()))
            }
            Poll::Pending => {
                if let Some(preface) = &mut this.preface {
                    ready!(preface.deadline.as_mut().poll(context));
                    return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
                }
                this.unless_stalled(Poll::Pending, context)
            }
        }
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.unless_stalled(polled, context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let polled = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.unless_stalled(polled, context)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let polled = Pin::new(&mut self.stream).poll_flush(context);
        self.unless_stalled(polled, context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

/// Maximum age of an extra connection: enough to check on the node, after which others get their turn.
const MAX_EXTRA_AGE: Duration = Duration::from_secs(10);

/// How long a connection is served.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Lifetime {
    /// After this time the connection is closed gracefully.
    pub(crate) age: Duration,
    /// Time for calls in flight to finish after that.
    pub(crate) grace: Duration,
}

impl Lifetime {
    /// Chooses the lifetime of a new connection: the configured age with random jitter, so that connections made
    /// together do not end together.
    pub(crate) fn draw(section: &LimitsSection, is_extra: bool) -> Self {
        let share = f64::from(section.connection_age_jitter_percent) / 100.0;
        let factor = 1.0 + share * (2.0 * random_fraction() - 1.0);
        let (age, grace) = (section.connection_age.mul_f64(factor), section.connection_grace);
        if is_extra {
            return Self { age: age.min(MAX_EXTRA_AGE), grace: grace.min(MAX_EXTRA_AGE) };
        }
        Self { age, grace }
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::metrics::gauge::Gauge;
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
        time::timeout,
    };

    use super::*;
    use crate::error::NodeLimit;

    /// Far longer than anything here takes.
    const TIME_LIMIT: Duration = Duration::from_secs(30);

    /// Both ends of a connection; the client must begin HTTP/2 almost immediately.
    async fn connection() -> (TcpStream, Connection) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let address = listener.local_addr().expect("it is bound");
        let (theirs, ours) = tokio::join!(TcpStream::connect(address), listener.accept());
        let permit =
            SharedLimit::new(NodeLimit::Connections, 1, Gauge::default()).take(address.ip(), 1).expect("it is free");
        let ours = Connection::new(ours.expect("accepted").0, None, permit);
        (theirs.expect("connected"), ours.with_preface_timeout(Duration::from_millis(20)))
    }

    #[tokio::test]
    async fn a_client_without_a_complete_preface_is_cut_off() {
        for first_bytes in [&b""[..], b"PRI * HTTP/2.0"] {
            let (mut theirs, mut ours) = connection().await;
            theirs.write_all(first_bytes).await.expect("it is read");
            let mut read = Vec::new();
            let end = timeout(TIME_LIMIT, ours.read_to_end(&mut read)).await.expect("it is not waited for");
            let end = end.expect_err("their end stays open");
            assert_eq!(end.kind(), io::ErrorKind::TimedOut);
            assert_eq!(read, first_bytes);
        }
    }

    #[tokio::test]
    async fn a_client_may_be_silent_after_its_preface() {
        let (mut theirs, mut ours) = connection().await;
        theirs.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.expect("it is read");
        let mut preface = [0; PREFACE_BYTES];
        ours.read_exact(&mut preface).await.expect("it has begun");
        // Longer than the time limit for an incomplete preface.
        tokio::time::sleep(Duration::from_millis(60)).await;
        theirs.write_all(b"!").await.expect("it is read");
        assert_eq!(ours.read_u8().await.expect("it stays open"), b'!');
    }

    #[tokio::test]
    async fn a_closed_connection_is_reported() {
        let (_theirs, ours) = connection().await;
        let ended = ours.ended();
        assert!(!ended.is_cancelled());
        drop(ours);
        ended.cancelled().await;
    }

    #[test]
    fn ages_differ_by_at_most_the_jitter_either_way() {
        let section = LimitsSection {
            connection_age: Duration::from_secs(100),
            connection_age_jitter_percent: 20,
            ..LimitsSection::default()
        };
        let ages: Vec<_> = (0..200).map(|_| Lifetime::draw(&section, false).age.as_secs_f64()).collect();
        assert!(ages.iter().all(|age| (79.99..=120.01).contains(age)), "{ages:?}");
        assert!(ages.iter().any(|age| *age < 95.0) && ages.iter().any(|age| *age > 105.0), "{ages:?}");
        let exact = LimitsSection { connection_age_jitter_percent: 0, ..section };
        assert_eq!(Lifetime::draw(&exact, false).age, Duration::from_secs(100));
        assert_eq!(Lifetime::draw(&exact, true).age, MAX_EXTRA_AGE);
    }
}
