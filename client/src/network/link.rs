//! A connection to one node, which calls share, and what has arrived on it.

use std::{
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use parking_lot::Mutex;
use silhouette_tls::TlsError;
use tokio::{
    sync::{OnceCell, watch},
    time::{Instant, timeout},
};
use tonic::transport::{Channel, Endpoint};
use tower::{ServiceExt as _, service_fn};

use super::{
    Address, Connection, Failure, Settings, connection::Transport, failure::innermost, metered::Meter, web::WebChannel,
};

/// Flow-control window of a stream, so that a hint arrives at more than 64 KiB per round trip. A connection has twice as much.
const WINDOW_BYTES: u32 = 2 << 20;
/// The window of a download in the background. Lookups queue behind that much, which takes 0.1 s at 20 Mbit/s.
const BACKGROUND_WINDOW_BYTES: u32 = 256 << 10;
/// A node writes each frame with a system call of its own, and by default a frame has only 16 KiB.
const FRAME_BYTES: u32 = 512 << 10;
/// How long a ping may go unanswered before the connection is closed: longer than any call should take to upload.
const LONGEST_PING: Duration = Duration::from_mins(2);
/// If at least this much arrives while a call waits, a slow link is still delivering answers. Pings take far less.
const FLOWING_BYTES: u64 = 4 << 10;

/// A connection to a node. It exists before it is open, so that concurrent calls open it only once. At a URL, it is a pool
/// of connections, since HTTP/1.1 carries one call at a time.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) address: Address,
    window_bytes: u32,
    connection: OnceCell<Result<Connection, Failure>>,
    meter: Meter,
    /// For each unanswered call with queries, the time by which the node should have received it.
    uploads: Mutex<Vec<Instant>>,
    /// When the latest call began that has been answered.
    answered: Mutex<Option<Instant>>,
    /// Whether a task is finding out if the node is silent.
    pub(super) is_examined: AtomicBool,
    /// Becomes true if it is. The link is not used again.
    pub(super) is_silent: watch::Sender<bool>,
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
            meter: Meter::new(),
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
        let (address, meter) = (&self.address, self.meter.clone());
        let transport = match settings.web.as_ref().filter(|_| address.is_url()) {
            Some(web) => Transport::Web(Arc::new(WebChannel::new(Arc::clone(web), address.clone(), meter))),
            None => Transport::Grpc(self.open_channel(settings).await?, meter),
        };
        let token = settings.token.clone().filter(|_| settings.keeps_secrets(address));
        Ok(Connection::new(address.clone(), transport, token))
    }

    async fn open_channel(&self, settings: &Settings) -> Result<Channel, Failure> {
        let (address, time_limit) = (&self.address, settings.connect_timeout);
        let not_sent = |error: &(dyn std::error::Error + 'static)| {
            TlsError::find(error).map_or_else(|| Failure::NotSent(innermost(error)), Failure::from)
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
        let meter = self.meter.clone();
        let connecting = async {
            if let Some(tls) = settings.tls.clone() {
                let connector = service_fn(move |uri| {
                    let (tls, meter) = (tls.clone(), meter.clone());
                    async move {
                        let secured = tls.connect(uri, |socket| meter.clone().watch_socket(socket)).await;
                        secured.map(|stream| meter.attach(stream))
                    }
                });
                return endpoint.connect_with_connector(connector).await;
            }
            let (dialer, address) = (settings.dialer.clone(), address.clone());
            let dial = service_fn(move |_| {
                let (dialer, address) = (dialer.clone(), address.clone());
                async move { dialer.dial(address.as_str(), None).await }
            });
            endpoint.connect_with_connector(dial.map_response(move |stream| meter.attach(stream))).await
        };
        let connected = timeout(time_limit, connecting).await.map_err(|_| Failure::no_connection(time_limit))?;
        connected.map_err(|error| not_sent(&error))
    }

    /// Sends a health check, which a server answers without queueing it.
    pub(super) async fn probe(&self, settings: &Settings) -> Result<(), Failure> {
        self.connect(settings).await?.probe().await
    }

    /// The number of bytes that have arrived.
    pub(super) fn bytes_received(&self) -> u64 {
        self.meter.read().bytes()
    }

    /// When something last arrived, even a part of a TLS record.
    pub(super) fn last_arrival(&self) -> Instant {
        self.meter.read().at
    }

    /// Returns once nothing has arrived for this long, counted from now at the earliest.
    pub(crate) async fn quiet_for(&self, duration: Duration) {
        self.meter.quiet_for(duration).await;
    }

    /// Whether the link explains why a call that was `begun` then has no answer: data has been flowing since the count of bytes was
    /// `before`, and no later call has overtaken it.
    pub(super) fn is_slow(&self, before: u64, begun: Instant) -> bool {
        self.bytes_received() - before >= FLOWING_BYTES && !self.has_answered_since(begun)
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
