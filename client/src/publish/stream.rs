//! Uploads a publication over streams, and resumes it when one breaks.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use silhouette_proto::v1::{
    self, PublishHeader, PublishValuesRequest, PublishValuesResponse, publish_values_request::Part,
    publish_values_response::Event,
};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::Chunks;
use crate::{
    Error, Progress, Reason, RoundUid,
    compute::compute,
    network::{Address, Connection, Failure, Network, RetryingCall, rounds},
};

/// Number of messages in a stream besides its chunks: the header and the commit.
const FRAME_MESSAGES: usize = 2;

/// A publication of one chunk up to this size is sent right behind its header, which saves a round trip. If the node
/// does not need it, little is wasted.
const EAGER_BYTES: u64 = 16 << 10;

/// One worker's upload. Its id stays the same when the stream breaks, so that the upload can be resumed.
pub(super) struct Upload {
    network: Arc<Network>,
    round: RoundUid,
    worker: String,
    note: Bytes,
    id: [u8; 16],
    chunks: Arc<Chunks>,
    /// The number of chunks that are known to be durable.
    durable: u64,
    /// The most that ever were. A node drops the chunks of an upload that it has refused.
    most_durable: u64,
    /// Addresses that this client could not connect to.
    unreachable: BTreeSet<Address>,
}

/// How a stream ended, if the whole upload has not failed.
enum End {
    Published(v1::Published),
    Lost(Failure),
}

impl Upload {
    pub(super) fn new(
        network: Arc<Network>,
        round: RoundUid,
        worker: String,
        note: Bytes,
        id: [u8; 16],
        chunks: Chunks,
    ) -> Self {
        Self {
            network,
            round,
            worker,
            note,
            id,
            chunks: Arc::new(chunks),
            durable: 0,
            most_durable: 0,
            unreachable: BTreeSet::new(),
        }
    }

    pub(super) async fn run(
        mut self,
        mut attempts: RetryingCall,
        mut observe: impl FnMut(Progress) + Send,
    ) -> Result<v1::Published, Error> {
        loop {
            self.network.refresh_if_due();
            let (address, connection) = self.connect(&mut attempts).await?;
            let mut failure = match self.stream(&mut attempts, &connection, false, &mut observe).await? {
                End::Published(published) => return Ok(published),
                End::Lost(failure) => failure,
            };
            if self.names_unreachable_leader(&failure) {
                match self.stream(&mut attempts, &connection, true, &mut observe).await? {
                    End::Published(published) => return Ok(published),
                    End::Lost(relayed) => {
                        // The failure is the leader's. It may have lost its disk; another will be elected.
                        attempts.begin_again();
                        failure = relayed;
                    }
                }
            }
            // A chunk never arrived or was dropped with an abandoned upload. The next stream says what to send.
            if matches!(&failure, Failure::Refused(refusal) if refusal.is(Reason::ChunkGap)) {
                attempts.begin_again();
            } else {
                attempts.fail(&address, failure)?;
            }
        }
    }

    /// Connects to the next node, and remembers nodes that cannot be reached.
    async fn connect(&mut self, attempts: &mut RetryingCall) -> Result<(Address, Connection), Error> {
        loop {
            let address = attempts.next_address().await?;
            match self.network.connect(&address).await {
                Ok(connection) => {
                    self.unreachable.remove(&address);
                    return Ok((address, connection));
                }
                Err(failure) => {
                    self.unreachable.insert(address.clone());
                    attempts.fail(&address, failure)?;
                }
            }
        }
    }

    /// Whether a node refers the client to a leader that the client could not connect to, or may not use.
    fn names_unreachable_leader(&self, failure: &Failure) -> bool {
        let Failure::Refused(refusal) = failure else { return false };
        let leader = refusal.metadata("leader").and_then(|leader| leader.parse().ok());
        refusal.is(Reason::NotLeader)
            && leader.is_some_and(|leader| self.unreachable.contains(&leader) || !self.network.may_use(&leader))
    }

    /// Sends the chunks that are not durable yet over one stream.
    async fn stream(
        &mut self,
        attempts: &mut RetryingCall,
        connection: &Connection,
        relay: bool,
        observe: &mut (impl FnMut(Progress) + Send),
    ) -> Result<End, Error> {
        let window = self.network.settings().chunks_in_flight as u64;
        let total = self.chunks.bytes();
        // Enough room for everything that may be in flight, so that sending never blocks.
        let (outgoing, messages) = mpsc::channel(window as usize + FRAME_MESSAGES);
        send(&outgoing, Part::Header(self.header(relay)));
        let is_eager = self.chunks.len() <= 1 && total <= EAGER_BYTES;
        if is_eager {
            self.chunks.encoded(0).into_iter().for_each(|chunk| send(&outgoing, Part::EncodedChunk(chunk)));
            send(&outgoing, Part::Commit(self.chunks.commit()));
        }
        let mut service = rounds(connection.clone());
        let opening = service.publish_values(ReceiverStream::new(messages));
        let time_limit = attempts.attempt_timeout();
        let mut events = match timeout(time_limit, opening).await {
            Ok(Ok(response)) => response.into_inner(),
            Ok(Err(status)) => return Ok(End::Lost(Failure::from_status(&status))),
            Err(_) => return Ok(End::Lost(Failure::silent(time_limit))),
        };
        let mut next = match self.event(&mut events).await {
            Ok(Event::Resume(resume)) => resume.next_sequence,
            Ok(_) => {
                return Err(Error::inconsistent(
                    "the publication's stream",
                    "it does not begin with the position to resume from",
                ));
            }
            Err(failure) => return Ok(End::Lost(failure)),
        };
        // If the cluster has dropped the upload as abandoned, it starts again from the first chunk.
        self.durable = Self::checked(next, 0, self.chunks.len())?;
        let mut committed = is_eager;
        if is_eager {
            next = self.chunks.len();
        }
        loop {
            while next < self.durable + window
                && let Some(chunk) = self.chunks.encoded(next)
            {
                send(&outgoing, Part::EncodedChunk(chunk));
                next += 1;
            }
            if next == self.chunks.len() && !committed {
                let chunks = Arc::clone(&self.chunks);
                send(&outgoing, Part::Commit(compute(move || chunks.commit()).await?));
                committed = true;
            }
            match self.event(&mut events).await {
                Ok(Event::Durable(durable)) => {
                    let reached = Self::checked(durable.next_sequence, self.durable, next)?;
                    // If nothing new is durable, the cluster is processing earlier uploads, which counts as progress too. Sending the
                    // same chunks again does not, or a refusal that looks temporary would be retried for ever.
                    if reached == self.durable || reached > self.most_durable {
                        attempts.progressed();
                    }
                    self.most_durable = self.most_durable.max(reached);
                    if reached > self.durable {
                        self.durable = reached;
                        observe(Progress { done: self.chunks.bytes_before(reached), total });
                    }
                }
                Ok(Event::Published(published)) if committed => return Ok(End::Published(published)),
                Ok(Event::Published(_)) => {
                    return Err(Error::inconsistent(
                        "the publication's stream",
                        "it was acknowledged before its commit",
                    ));
                }
                Ok(Event::Resume(_)) => {
                    return Err(Error::inconsistent(
                        "the publication's stream",
                        "it contains a second position to resume from",
                    ));
                }
                Err(failure) => return Ok(End::Lost(failure)),
            }
        }
    }

    /// Waits for the next event of a stream, at most for the timeout of an attempt.
    async fn event(&self, events: &mut Streaming<PublishValuesResponse>) -> Result<Event, Failure> {
        let time_limit = self.network.settings().attempt_timeout;
        match timeout(time_limit, events.message()).await {
            Ok(Ok(Some(PublishValuesResponse { event: Some(event) }))) => Ok(event),
            Ok(Ok(Some(_))) => Err(Failure::Broken("an event of an unknown kind".to_owned())),
            Ok(Ok(None)) => Err(Failure::Broken("the stream ended before the publication was acknowledged".to_owned())),
            Ok(Err(status)) => Err(Failure::from_status(&status)),
            Err(_) => Err(Failure::silent(time_limit)),
        }
    }

    /// Checks a sequence number from a server: it must lie between the previous one and the last chunk that was sent.
    fn checked(sequence: u64, min: u64, max: u64) -> Result<u64, Error> {
        if (min..=max).contains(&sequence) {
            return Ok(sequence);
        }
        let problem = format!("chunk {sequence} is not between {min} and {max}");
        Err(Error::inconsistent("the publication's stream", problem))
    }

    fn header(&self, relay: bool) -> PublishHeader {
        PublishHeader {
            round_uid: self.round.to_string(),
            worker: self.worker.clone(),
            upload_id: self.id.to_vec().into(),
            relay,
            note: self.note.clone(),
        }
    }
}

/// Queues a message. If the stream has ended, the message is dropped, and the next event reports the end.
fn send(outgoing: &mpsc::Sender<PublishValuesRequest>, part: Part) {
    let sent = outgoing.try_send(PublishValuesRequest { part: Some(part) });
    debug_assert!(!matches!(sent, Err(mpsc::error::TrySendError::Full(_))), "there is room for everything in flight");
}
