//! A connection to one node, which calls share, and what has arrived on it.

use std::{
    io,
    pin::Pin,
    sync::{Arc, atomic::AtomicBool},
    task::{Context, Poll},
    time::Duration,
};

use hyper_util::{client::legacy::connect::HttpConnector, rt::TokioIo};
use parking_lot::Mutex;
use silhouette_tls::{Stream, TlsError};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::{OnceCell, watch},
    time::{Instant, sleep_until, timeout},
};
use tonic::transport::Endpoint;
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};
use tower::ServiceExt as _;

use super::{Address, Failure};
use crate::{
    request::{AddMetadata, Connection},
    settings::Settings,
};

/// Flow-control window of a stream, so that a hint arrives at more than 64 KiB per round trip. A connection has twice as much.
const WINDOW_BYTES: u32 = 2 << 20;
/// The window of a download in the background. Lookups queue behind that much, which takes 0.1 s at 20 Mbit/s.
const BACKGROUND_WINDOW_BYTES: u32 = 256 << 10;
/// A node writes each frame with a system call of its own, and by default a frame has only 16 KiB.
const FRAME_BYTES: u32 = 512 << 10;
/// How long a ping may go unanswered before the connection is closed: longer than any call should take to upload.
const LONGEST_PING: Duration = Duration::from_mins(2);

/// A connection to a node. It exists before it is open, so that concurrent calls open it only once.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) address: Address,
    window_bytes: u32,
    connection: OnceCell<Result<Connection, Failure>>,
    received: Arc<Mutex<Received>>,
    /// For each unanswered call with queries, the time by which the node should have received it.
    uploads: Mutex<Vec<Instant>>,
    /// When the latest call began that has been answered.
    answered: Mutex<Option<Instant>>,
    /// Whether a task is finding out if the node is silent.
    pub(super) is_examined: AtomicBool,
    /// Becomes true if it is. The link is not used again.
    pub(super) is_silent: watch::Sender<bool>,
}

/// What has arrived on a connection, including frames that belong to no call.
#[derive(Debug, Clone, Copy)]
struct Received {
    bytes: u64,
    at: Instant,
}

/// An unanswered call with queries, during which the node may have nothing to send.
pub(super) struct Upload<'a> {
    link: &'a Link,
    end: Instant,
}

impl Link {
    /// A link for calls of any kind.
    pub(super) fn new(address: Address) -> Arc<Self> {
        Self::with_window(address, WINDOW_BYTES)
    }

    /// A link for one download that must not delay lookups.
    pub(super) fn in_background(address: Address) -> Arc<Self> {
        Self::with_window(address, BACKGROUND_WINDOW_BYTES)
    }

    fn with_window(address: Address, window_bytes: u32) -> Arc<Self> {
        Arc::new(Self {
            address,
            window_bytes,
            connection: OnceCell::new(),
            received: Arc::new(Mutex::new(Received { bytes: 0, at: Instant::now() })),
            uploads: Mutex::default(),
            answered: Mutex::default(),
            is_examined: AtomicBool::new(false),
            is_silent: watch::Sender::new(false),
        })
    }

    /// Returns the connection, and opens it if this is the first call.
    pub(super) async fn connect(&self, settings: &Settings) -> Result<Connection, Failure> {
        // Boxed, or every call would carry and copy the space that opening takes.
        self.connection.get_or_init(|| Box::pin(self.open(settings))).await.clone()
    }

    /// Whether an earlier call has opened it.
    pub(super) fn is_open(&self) -> bool {
        self.connection.get().is_some_and(Result::is_ok)
    }

    /// Whether it could not be opened.
    pub(super) fn has_failed(&self) -> bool {
        self.connection.get().is_some_and(Result::is_err)
    }

    async fn open(&self, settings: &Settings) -> Result<Connection, Failure> {
        let (address, time_limit) = (&self.address, settings.connect_timeout);
        let not_sent = |error: &(dyn std::error::Error + 'static)| match TlsError::find(error) {
            Some(TlsError::Unreachable(cause)) => Failure::NotSent(format!("{address}: {cause}")),
            Some(refused) => Failure::NotSecured(refused.to_string()),
            None => Failure::NotSent(format!("{address}: {}", innermost(error))),
        };
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .map_err(|error| not_sent(&error))?
            .connect_timeout(time_limit)
            .max_frame_size(FRAME_BYTES)
            .initial_stream_window_size(self.window_bytes)
            .initial_connection_window_size(2 * self.window_bytes)
            // Pings make a healthy node send something during a long call. They can queue behind an upload on a slow link,
            // so it is left to each call to decide when silence has lasted too long.
            .http2_keep_alive_interval(settings.attempt_timeout / 2)
            .keep_alive_timeout(LONGEST_PING);
        let received = Arc::clone(&self.received);
        let metered = move |stream| TokioIo::new(Metered { stream, received });
        let connecting = async {
            if let Some(tls) = settings.tls.clone() {
                let connector = tls.map_response(move |stream: TokioIo<Stream>| metered(stream.into_inner()));
                return endpoint.connect_with_connector(connector).await;
            }
            let mut tcp = HttpConnector::new();
            tcp.set_nodelay(true);
            // Divided among the addresses of a host, so that one which does not answer leaves time for the others.
            tcp.set_connect_timeout(Some(time_limit));
            let connector = tcp.map_response(move |stream: TokioIo<_>| metered(Stream::Plain(stream.into_inner())));
            endpoint.connect_with_connector(connector).await
        };
        let connected = timeout(time_limit, connecting).await.map_err(|_| {
            let time_limit = humantime::format_duration(time_limit);
            Failure::NotSent(format!("{address}: no connection within {time_limit}"))
        })?;
        // Tokens are secrets.
        let token = settings.token.clone().filter(|_| settings.tls.is_some() || address.is_loopback());
        Ok(AddMetadata::wrap(connected.map_err(|error| not_sent(&error))?, token))
    }

    /// Sends a health check, which a server answers without queueing it. Any answer counts, even a refusal.
    pub(super) async fn probe(&self, settings: &Settings) -> Result<(), Failure> {
        let answer = HealthClient::new(self.connect(settings).await?).check(HealthCheckRequest::default()).await;
        match answer.map_err(|status| Failure::from_status(&status)) {
            Ok(_) | Err(Failure::Refused(_) | Failure::Foreign { .. }) => Ok(()),
            Err(failure) => Err(failure),
        }
    }

    /// The number of bytes that have arrived.
    pub(super) fn bytes_received(&self) -> u64 {
        self.received.lock().bytes
    }

    /// Returns once nothing has arrived for this long, counted from now at the earliest.
    pub(crate) async fn quiet_for(&self, duration: Duration) {
        let mut since = Instant::now();
        loop {
            // A duration that is too long for the clock never ends.
            let Some(end) = since.checked_add(duration) else { return std::future::pending().await };
            sleep_until(end).await;
            let last = self.received.lock().at;
            if last <= since {
                return;
            }
            since = last;
        }
    }

    /// Records the answer to a call that began at this time.
    pub(super) fn note_answer(&self, begun: Instant) {
        let mut answered = self.answered.lock();
        *answered = (*answered).max(Some(begun));
    }

    /// Whether a call that began after this time has been answered.
    pub(super) fn has_answered_since(&self, time: Instant) -> bool {
        *self.answered.lock() > Some(time)
    }

    /// Records a call that may take this long to reach the node, until the result is dropped.
    pub(super) fn begin_upload(&self, duration: Duration) -> Upload<'_> {
        let end = Instant::now() + duration;
        self.uploads.lock().push(end);
        Upload { link: self, end }
    }

    /// The time by which the node should have received all calls that were sent so far.
    pub(super) fn uploads_end(&self) -> Instant {
        self.uploads.lock().iter().copied().fold(Instant::now(), Instant::max)
    }
}

impl Drop for Upload<'_> {
    fn drop(&mut self) {
        let mut uploads = self.link.uploads.lock();
        if let Some(index) = uploads.iter().position(|end| *end == self.end) {
            uploads.swap_remove(index);
        }
    }
}

/// The innermost cause of an error, which is the most informative one.
fn innermost(error: &dyn std::error::Error) -> String {
    let mut innermost = error;
    while let Some(source) = innermost.source() {
        innermost = source;
    }
    innermost.to_string()
}

/// A stream that records what arrives. On a slow link, a single message or frame can take many seconds.
struct Metered {
    stream: Stream,
    received: Arc<Mutex<Received>>,
}

impl AsyncRead for Metered {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let outcome = Pin::new(&mut self.stream).poll_read(context, buffer);
        let bytes = (buffer.filled().len() - before) as u64;
        if bytes > 0 {
            let mut received = self.received.lock();
            *received = Received { bytes: received.bytes + bytes, at: Instant::now() };
        }
        outcome
    }
}

impl AsyncWrite for Metered {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
