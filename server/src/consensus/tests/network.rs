//! A network in memory: members hand messages to each other, unless they are cut off.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use bytes::Bytes;
use futures::{FutureExt as _, StreamExt as _, future::BoxFuture};
use parking_lot::Mutex;
use raft::prelude::{Message, MessageType};
use silhouette_proto::v1::{FetchSnapshotRequest, FetchSnapshotResponse, SnapshotChunk, fetch_snapshot_response::Part};
use tokio::{
    runtime,
    sync::{mpsc, watch},
};
use tonic::Status;

use crate::{
    consensus::{Consensus, Network, SnapshotParts},
    ids::{LogIndex, MemberId},
    peer_api,
    state::ChunkKey,
    transport::Roster,
};

/// A member's messages on their way, in order.
type Queue = mpsc::UnboundedSender<Message>;

/// A member's receiver for reports of lost messages.
type Report = Arc<dyn Fn(MemberId) + Send + Sync>;

/// A fault that is injected into a member.
type Interruption = Box<dyn FnOnce(Consensus) -> BoxFuture<'static, ()> + Send>;

/// A member that can be reached. Appends have a queue of their own, as in the real network.
struct Connection {
    consensus: Consensus,
    appends: Queue,
    others: Queue,
}

/// The members that can be reached.
#[derive(Default)]
pub(crate) struct MemoryNetwork {
    members: Mutex<BTreeMap<MemberId, Connection>>,
    cut_off: Mutex<BTreeSet<MemberId>>,
    /// The next message of this type is lost.
    lost_type: Mutex<Option<MessageType>>,
    /// Whether the next snapshot with chunks is altered on its way.
    alters_snapshot: AtomicBool,
    /// The fault for the next member that is asked for a snapshot.
    before_snapshot: Mutex<Option<Interruption>>,
    /// Snapshots that were handed out.
    snapshots_sent: Mutex<BTreeMap<MemberId, usize>>,
    /// Whether snapshots stop before their next chunk.
    paused: watch::Sender<bool>,
    /// After how many chunks a snapshot breaks off.
    breaks_off_after: Mutex<Option<usize>>,
    /// Chunks whose pairs were sent.
    chunks_sent: Mutex<Vec<ChunkKey>>,
    /// Chunks that the leader has read, whether or not it has sent their pairs.
    chunks_read: Mutex<BTreeSet<ChunkKey>>,
    delayed: Mutex<DelayedAcknowledgements>,
    /// The greatest number of entries that a message has had.
    pub(super) longest_append: AtomicUsize,
    /// The number of messages with entries, including those that were lost.
    pub(super) appends: AtomicUsize,
    pub(super) heartbeats: AtomicUsize,
}

/// A member's acknowledgements of entries after an index, which are delivered later.
#[derive(Default)]
struct DelayedAcknowledgements {
    after: Option<(MemberId, LogIndex)>,
    messages: Vec<Message>,
}

/// The network as one member sees it.
struct Port {
    network: Arc<MemoryNetwork>,
    member: MemberId,
    unreachable: Mutex<Option<Report>>,
}

impl MemoryNetwork {
    pub(super) fn of(self: &Arc<Self>, member: MemberId) -> Arc<dyn Network> {
        Arc::new(Port { network: Arc::clone(self), member, unreachable: Mutex::new(None) })
    }

    /// From now on, messages reach the member, in order.
    pub(super) fn attach(&self, member: MemberId, consensus: Consensus) {
        let queue = || {
            let (sender, mut queue) = mpsc::unbounded_channel();
            let receiver = consensus.clone();
            runtime::Handle::current().spawn(async move {
                while let Some(message) = queue.recv().await {
                    receiver.receive(vec![message]).await;
                }
            });
            sender
        };
        let (appends, others) = (queue(), queue());
        self.members.lock().insert(member, Connection { consensus, appends, others });
    }

    pub(super) fn detach(&self, member: MemberId) {
        self.members.lock().remove(&member);
    }

    /// Loses every message from and to the member.
    pub(super) fn cut_off(&self, member: MemberId) {
        self.cut_off.lock().insert(member);
    }

    pub(super) fn reconnect(&self, member: MemberId) {
        self.cut_off.lock().remove(&member);
    }

    pub(super) fn lose_next(&self, kind: MessageType) {
        *self.lost_type.lock() = Some(kind);
    }

    /// Flips a bit of a chunk in the next snapshot that has one.
    pub(super) fn alter_next_snapshot(&self) {
        self.alters_snapshot.store(true, Ordering::SeqCst);
    }

    /// Whether a snapshot is still to be altered.
    pub(super) fn will_alter(&self) -> bool {
        self.alters_snapshot.load(Ordering::SeqCst)
    }

    /// Does this to the member that is asked for a snapshot next, just before it answers.
    pub(super) fn before_next_snapshot<F>(&self, interrupt: impl FnOnce(Consensus) -> F + Send + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        *self.before_snapshot.lock() = Some(Box::new(|member| interrupt(member).boxed()));
    }

    /// How many snapshots a member has handed out.
    pub(super) fn snapshots_sent_by(&self, member: MemberId) -> usize {
        self.snapshots_sent.lock().get(&member).copied().unwrap_or_default()
    }

    /// Pauses snapshots before their next chunk, or resumes them.
    pub(super) fn pause_snapshots(&self, paused: bool) {
        self.paused.send_replace(paused);
    }

    /// Interrupts a snapshot once, after this many more chunks.
    pub(super) fn break_off_next_snapshot_after(&self, chunks: usize) {
        *self.breaks_off_after.lock() = Some(chunks);
    }

    /// The chunks whose pairs were sent in snapshots, each as often as it was.
    pub(super) fn chunks_sent(&self) -> Vec<ChunkKey> {
        self.chunks_sent.lock().clone()
    }

    /// The chunks that a leader has read for snapshots.
    pub(super) fn chunks_read(&self) -> BTreeSet<ChunkKey> {
        self.chunks_read.lock().clone()
    }

    /// Delays the member's acknowledgements of entries after this index.
    pub(super) fn delay_acknowledgements(&self, member: MemberId, after: LogIndex) {
        self.delayed.lock().after = Some((member, after));
    }

    /// Delivers the delayed acknowledgements through this index.
    pub(super) fn release_acknowledgements(&self, through: LogIndex) {
        let (member, released) = {
            let mut held = self.delayed.lock();
            let Some((member, after)) = &mut held.after else { return };
            *after = through;
            let member = *member;
            (member, held.messages.extract_if(.., |message| message.index <= through.0).collect::<Vec<_>>())
        };
        for message in released {
            self.deliver(member, message);
        }
    }

    fn connected(&self, from: MemberId, to: MemberId) -> bool {
        let cut_off = self.cut_off.lock();
        !cut_off.contains(&from) && !cut_off.contains(&to)
    }

    fn deliver(&self, from: MemberId, message: Message) -> bool {
        self.longest_append.fetch_max(message.entries.len(), Ordering::SeqCst);
        self.appends.fetch_add(usize::from(!message.entries.is_empty()), Ordering::SeqCst);
        self.heartbeats.fetch_add(usize::from(message.msg_type() == MessageType::MsgHeartbeat), Ordering::Relaxed);
        if self.lost_type.lock().take_if(|kind| *kind == message.msg_type()).is_some() {
            return true;
        }
        {
            let mut held = self.delayed.lock();
            let is_held = held.after.is_some_and(|(member, after)| from == member && message.index > after.0);
            if is_held && message.msg_type() == MessageType::MsgAppendResponse {
                held.messages.push(message);
                return true;
            }
        }
        let to = MemberId(message.to);
        let members = self.members.lock();
        let Some(connection) = members.get(&to).filter(|_| self.connected(from, to)) else { return false };
        let queue = if message.msg_type() == MessageType::MsgAppend { &connection.appends } else { &connection.others };
        queue.send(message).is_ok()
    }
}

impl Network for Port {
    fn send(&self, messages: Vec<Message>) {
        for message in messages {
            let to = MemberId(message.to);
            let report = self.unreachable.lock().clone();
            if !self.network.deliver(self.member, message)
                && let Some(report) = report
            {
                report(to);
            }
        }
    }

    fn set_peers(&self, _roster: Roster) {}

    fn on_unreachable(&self, report: Report) {
        *self.unreachable.lock() = Some(report);
    }

    // Its members only ever fall silent.
    fn on_refused(&self, _report: Report) {}

    fn fetch_snapshot(
        &self,
        leader: MemberId,
        request: FetchSnapshotRequest,
    ) -> BoxFuture<'static, Result<SnapshotParts, Status>> {
        let source = self.network.members.lock().get(&leader).map(|connection| connection.consensus.clone());
        let connected = self.network.connected(self.member, leader);
        let (network, member) = (Arc::clone(&self.network), self.member);
        Box::pin(async move {
            let source = source.filter(|_| connected).ok_or_else(|| Status::unavailable("cut off"))?;
            let interruption = network.before_snapshot.lock().take();
            if let Some(interrupt) = interruption {
                interrupt(source.clone()).await;
            }
            let parts = peer_api::send_snapshot(source, member, &request)?;
            *network.snapshots_sent.lock().entry(leader).or_default() += 1;
            let deliver_chunk = move |part: Result<FetchSnapshotResponse, Status>| {
                let network = Arc::clone(&network);
                async move {
                    match part?.part {
                        Some(Part::Chunk(chunk)) => network.deliver_chunk(chunk).await.map(Part::Chunk).map(Some),
                        other => Ok(other),
                    }
                    .map(|part| FetchSnapshotResponse { part })
                }
            };
            Ok(parts.then(deliver_chunk).boxed())
        })
    }
}

impl MemoryNetwork {
    /// Passes a chunk on, with the faults that the test has asked for.
    async fn deliver_chunk(&self, chunk: SnapshotChunk) -> Result<SnapshotChunk, Status> {
        self.paused.subscribe().wait_for(|paused| !paused).await.ok();
        let key = ChunkKey::from_bytes(chunk.key[..].try_into().expect("a chunk's key"));
        self.chunks_read.lock().extend((!chunk.unread).then_some(key));
        if chunk.held {
            return Ok(chunk);
        }
        {
            let mut left = self.breaks_off_after.lock();
            if *left == Some(0) {
                *left = None;
                return Err(Status::unavailable("broken off"));
            }
            *left = left.map(|left| left - 1);
        }
        self.chunks_sent.lock().push(key);
        let altered = self.alters_snapshot.swap(false, Ordering::SeqCst);
        Ok(if altered { SnapshotChunk { pairs: with_last_bit_flipped(&chunk.pairs), ..chunk } } else { chunk })
    }
}

fn with_last_bit_flipped(bytes: &[u8]) -> Bytes {
    let mut altered = bytes.to_vec();
    if let Some(last) = altered.last_mut() {
        *last ^= 1;
    }
    altered.into()
}
