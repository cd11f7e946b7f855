//! A stream of Raft messages to a peer: a bounded queue, and a task that sends its content in batches.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use parking_lot::RwLock;
use raft::prelude::Message;
use silhouette_proto::{
    connect_error,
    v1::{ExchangeRequest, PeerHeader, raft_client::RaftClient},
};
use tokio::{
    sync::{mpsc, watch},
    task::AbortHandle,
    time::{sleep, timeout},
};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Status, transport::Channel};
use tonic_types::StatusExt;

use super::messages::{encode_message, message_bytes};
use crate::{error::Reason, ids::MemberId};

/// Approximate size of the messages in one request, in bytes, unless a single message is longer. The receiver processes
/// them without a sync in between, so this is how much a sync may exceed its share.
const BATCH_BYTES: usize = 1 << 20;
/// Maximum number of queued messages: a few thousand heartbeats or answers.
const QUEUE_MESSAGES: usize = 4096;
/// Maximum size of queued messages, in bytes: twice what Raft has in flight to a peer (16 appends of 1 MiB).
const QUEUE_BYTES: usize = 32 << 20;

/// A process closes its connections and its listener at about the same time. So after a stream has failed, the peer is
/// asked this many times ...
const PROBES: u32 = 3;
/// ... with this pause, whether it is still there.
const PROBE_PAUSE: Duration = Duration::from_millis(5);

/// Called with a member that something has happened to.
pub(crate) type Report = Arc<dyn Fn(MemberId) + Send + Sync>;

/// Receives the streams' errors.
pub(super) struct Observer {
    unreachable: RwLock<Option<Report>>,
    pub(super) refused: OnceLock<Report>,
    removed: watch::Sender<bool>,
    /// Cancelled once a peer has reported that this member's cluster was given up.
    pub(super) given_up: CancellationToken,
    /// The bytes that this member's disk can take before it is nearly full, as reported in its requests.
    pub(super) disk_spare_bytes: OnceLock<Arc<AtomicU64>>,
}

impl Observer {
    pub(super) fn new() -> Self {
        Self {
            unreachable: RwLock::new(None),
            refused: OnceLock::new(),
            removed: watch::Sender::new(false),
            given_up: CancellationToken::new(),
            disk_spare_bytes: OnceLock::new(),
        }
    }

    /// Calls `report` from now on.
    pub(super) fn on_unreachable(&self, report: Report) {
        *self.unreachable.write() = Some(report);
    }

    /// Whether a peer has reported that this member was removed.
    pub(super) fn removed(&self) -> watch::Receiver<bool> {
        self.removed.subscribe()
    }

    /// Reports that messages to `member` were dropped.
    pub(super) fn unreachable(&self, member: MemberId) {
        // Cloned, so that no lock is held while the callback runs.
        let report = self.unreachable.read().clone();
        if let Some(report) = report {
            report(member);
        }
    }

    /// Handles a stream that a peer rejected or broke off.
    fn failed(&self, member: MemberId, status: &Status) {
        if says(status, Reason::GivenUp) {
            self.given_up.cancel();
        }
        if says(status, Reason::Removed) && !self.removed.send_replace(true) {
            tracing::warn!(peer = %member, "a peer reports that this member was removed from the cluster");
        }
        self.unreachable(member);
    }
}

/// Whether a peer rejects a request for this reason.
pub(super) fn says(status: &Status, reason: Reason) -> bool {
    status.code() == reason.code() && status.get_details_error_info().is_some_and(|info| info.reason == reason.as_str())
}

/// Reports a peer that accepts no connections. If a stream that worked has just ended with `status`, tries to
/// connect again to find that out.
async fn probe(
    mut client: RaftClient<Channel>,
    status: Status,
    has_worked: bool,
    observer: Arc<Observer>,
    peer: MemberId,
) {
    let mut is_gone = connect_error(&status).is_some();
    for _ in (0..PROBES).filter(|_| has_worked) {
        if is_gone {
            break;
        }
        sleep(PROBE_PAUSE).await;
        is_gone = client.exchange(futures::stream::empty()).await.is_err_and(|status| connect_error(&status).is_some());
    }
    if is_gone && let Some(report) = observer.refused.get() {
        report(peer);
    }
}

/// The queue of a stream. Dropping it ends the stream.
pub(super) struct Lane {
    queue: mpsc::Sender<Message>,
    queued_bytes: Arc<AtomicUsize>,
    task: AbortHandle,
}

impl Lane {
    /// Starts the stream to the receiver in `header`. Must be called within a tokio runtime.
    pub(super) fn start(
        client: RaftClient<Channel>,
        header: PeerHeader,
        retry_pause: Duration,
        observer: Arc<Observer>,
    ) -> Self {
        let (queue, waiting) = mpsc::channel(QUEUE_MESSAGES);
        let queued_bytes = Arc::new(AtomicUsize::new(0));
        let queued = Arc::clone(&queued_bytes);
        let sender = Sender { waiting, queued_bytes: queued, client, header, retry_pause, observer, failing: false };
        Self { queue, queued_bytes, task: tokio::spawn(sender.run()).abort_handle() }
    }

    /// Queues a message; `false` if the queue is full and the message was dropped. Never blocks.
    pub(super) fn push(&self, message: Message) -> bool {
        let bytes = message_bytes(&message);
        if self.queued_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes <= QUEUE_BYTES
            && self.queue.try_send(message).is_ok()
        {
            return true;
        }
        self.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
        false
    }
}

impl Drop for Lane {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The task that sends the queued messages.
struct Sender {
    waiting: mpsc::Receiver<Message>,
    queued_bytes: Arc<AtomicUsize>,
    client: RaftClient<Channel>,
    header: PeerHeader,
    retry_pause: Duration,
    observer: Arc<Observer>,
    /// Whether the last stream failed. Used to log an outage only once.
    failing: bool,
}

impl Sender {
    async fn run(mut self) {
        let peer = MemberId(self.header.to_member);
        while let Some(first) = self.next().await {
            let Some(status) = self.exchange(first).await else { return };
            // The whole status is long, and would be logged many times during an outage.
            let (code, why) = (status.code(), status.message());
            if self.failing {
                tracing::debug!(%peer, ?code, why, "still cannot connect the stream to a peer");
            } else {
                tracing::warn!(%peer, ?code, why, "the stream to a peer failed");
            }
            self.observer.failed(peer, &status);
            let probing = probe(self.client.clone(), status, !self.failing, Arc::clone(&self.observer), peer);
            self.failing = true;
            let (_, has_dropped) = tokio::join!(timeout(self.retry_pause, probing), self.discard_during_pause());
            if has_dropped {
                self.observer.unreachable(peer);
            }
        }
    }

    /// Streams what is queued until the stream fails; `None` if the queue was closed.
    async fn exchange(&mut self, first: Message) -> Option<Status> {
        let (batches, stream) = mpsc::channel(1);
        let mut client = self.client.clone();
        let call = client.exchange(ReceiverStream::new(stream));
        let feed = async {
            let mut next = Some(first);
            let mut sent = 0_u64;
            while let Some(message) = next {
                let batch = self.batch(&message);
                if batches.send(batch).await.is_err() {
                    // The call has ended, and its result says why.
                    return futures::future::pending().await;
                }
                sent += 1;
                // The second batch is accepted only once the first was sent, so there is a connection.
                if sent == 2 && self.failing {
                    self.failing = false;
                    tracing::info!(peer = self.header.to_member, "the stream to a peer is working again");
                }
                next = self.next().await;
            }
        };
        tokio::select! {
            outcome = call => Some(outcome.err().unwrap_or_else(|| Status::unavailable("the peer ended the stream"))),
            () = feed => None,
        }
    }

    /// Builds a request from `first` and other queued messages.
    fn batch(&mut self, first: &Message) -> ExchangeRequest {
        let first = encode_message(first);
        let mut bytes = first.len();
        let mut messages: Vec<Bytes> = vec![first];
        while bytes < BATCH_BYTES
            && let Ok(message) = self.waiting.try_recv()
        {
            self.count_dequeued(&message);
            let message = encode_message(&message);
            bytes += message.len();
            messages.push(message);
        }
        let disk_spare_bytes = self.observer.disk_spare_bytes.get().map(|bytes| bytes.load(Ordering::Relaxed));
        let disk_nearly_full = disk_spare_bytes == Some(0);
        ExchangeRequest {
            header: Some(PeerHeader { disk_nearly_full, disk_spare_bytes, ..self.header.clone() }),
            messages,
        }
    }

    /// The next message; `None` once the queue is closed.
    async fn next(&mut self) -> Option<Message> {
        let message = self.waiting.recv().await?;
        self.count_dequeued(&message);
        Some(message)
    }

    fn count_dequeued(&self, message: &Message) {
        self.queued_bytes.fetch_sub(message_bytes(message), Ordering::Relaxed);
    }

    /// Waits before the next attempt, and drops the messages that are queued in the meantime: Raft repeats what is
    /// still needed, and outdated messages would only delay it. Returns whether any were dropped.
    async fn discard_during_pause(&mut self) -> bool {
        let (mut dropped, pause) = (false, self.retry_pause);
        let discard = async {
            while self.next().await.is_some() {
                dropped = true;
            }
        };
        timeout(pause, discard).await.ok();
        dropped
    }
}
