//! A network in memory: members hand messages to each other, unless they are cut off.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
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
    peer_service,
    state::ChunkKey,
};

/// A member's messages on their way, in order.
type Queue = mpsc::UnboundedSender<Message>;

/// A member's receiver for reports of lost messages.
type Report = Arc<dyn Fn(MemberId) + Send + Sync>;

/// What happens to a member at a certain moment.
type Interruption = Box<dyn FnOnce(Consensus) -> BoxFuture<'static, ()> + Send>;

/// A member that can be reached. Appended entries have a way of their own, as in the real network.
struct Reached {
    consensus: Consensus,
    appends: Queue,
    others: Queue,
}

/// The members that can be reached.
#[derive(Default)]
pub(crate) struct InMemory {
    members: Mutex<BTreeMap<MemberId, Reached>>,
    cut_off: Mutex<BTreeSet<MemberId>>,
    /// The next message of this type is lost.
    loses: Mutex<Option<MessageType>>,
    /// Whether the next snapshot with chunks is altered on its way.
    alters_snapshot: AtomicBool,
    /// The fault for the next member that is asked for a snapshot.
    before_snapshot: Mutex<Option<Interruption>>,
    /// Snapshots that were handed out.
    given: Mutex<BTreeMap<MemberId, usize>>,
    /// Whether snapshots stop before their next chunk.
    paused: watch::Sender<bool>,
    /// After how many chunks a snapshot breaks off.
    breaks_off_after: Mutex<Option<usize>>,
    /// Chunks whose pairs were sent.
    sent: Mutex<Vec<ChunkKey>>,
    held_back: Mutex<HeldBack>,
}

/// What a member acknowledges after an index, and the messages that do.
#[derive(Default)]
struct HeldBack {
    after: Option<(MemberId, LogIndex)>,
    messages: Vec<Message>,
}

/// The network as one member sees it.
struct Port {
    network: Arc<InMemory>,
    member: MemberId,
    unreachable: Mutex<Option<Report>>,
}

impl InMemory {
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
        self.members.lock().insert(member, Reached { consensus, appends, others });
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
        *self.loses.lock() = Some(kind);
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
    pub(super) fn snapshots_given_by(&self, member: MemberId) -> usize {
        self.given.lock().get(&member).copied().unwrap_or_default()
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
        self.sent.lock().clone()
    }

    /// Delays the member's acknowledgements of entries after this index.
    pub(super) fn hold_back_acknowledgements(&self, member: MemberId, after: LogIndex) {
        self.held_back.lock().after = Some((member, after));
    }

    /// Delivers the delayed acknowledgements through this index.
    pub(super) fn let_acknowledge(&self, through: LogIndex) {
        let (member, released) = {
            let mut held = self.held_back.lock();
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
        if self.loses.lock().take_if(|kind| *kind == message.msg_type()).is_some() {
            return true;
        }
        {
            let mut held = self.held_back.lock();
            let is_held = held.after.is_some_and(|(member, after)| from == member && message.index > after.0);
            if is_held && message.msg_type() == MessageType::MsgAppendResponse {
                held.messages.push(message);
                return true;
            }
        }
        let to = MemberId(message.to);
        let members = self.members.lock();
        let Some(reached) = members.get(&to).filter(|_| self.connected(from, to)) else { return false };
        let queue = if message.msg_type() == MessageType::MsgAppend { &reached.appends } else { &reached.others };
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

    fn set_peers(&self, _peers: BTreeMap<MemberId, String>) {}

    fn on_unreachable(&self, report: Report) {
        *self.unreachable.lock() = Some(report);
    }

    fn fetch_snapshot(
        &self,
        leader: MemberId,
        request: FetchSnapshotRequest,
    ) -> BoxFuture<'static, Result<SnapshotParts, Status>> {
        let source = self.network.members.lock().get(&leader).map(|reached| reached.consensus.clone());
        let connected = self.network.connected(self.member, leader);
        let (network, member) = (Arc::clone(&self.network), self.member);
        Box::pin(async move {
            let source = source.filter(|_| connected).ok_or_else(|| Status::unavailable("cut off"))?;
            let interruption = network.before_snapshot.lock().take();
            if let Some(interrupt) = interruption {
                interrupt(source.clone()).await;
            }
            let parts = peer_service::send_snapshot(source, member, &request)?;
            *network.given.lock().entry(leader).or_default() += 1;
            let carry = move |part: Result<FetchSnapshotResponse, Status>| {
                let network = Arc::clone(&network);
                async move {
                    match part?.part {
                        Some(Part::Chunk(chunk)) => network.carry(chunk).await.map(Part::Chunk).map(Some),
                        other => Ok(other),
                    }
                    .map(|part| FetchSnapshotResponse { part })
                }
            };
            Ok(parts.then(carry).boxed())
        })
    }
}

impl InMemory {
    /// The fault for a chunk in transit.
    async fn carry(&self, chunk: SnapshotChunk) -> Result<SnapshotChunk, Status> {
        self.paused.subscribe().wait_for(|paused| !paused).await.ok();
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
        let key = chunk.key[..].try_into().expect("a chunk's key");
        self.sent.lock().push(ChunkKey::from_bytes(key));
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
