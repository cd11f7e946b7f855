//! `PublishValues`: a resumable upload of one worker's pairs, handled by the leader.
//!
//! ```text
//! header ──> Resume(next)      the staged chunks decide where the worker continues
//! chunk  ──> AppendChunk       proposed in sequence, with a window of them in flight
//!        <── Durable(next)     as they are applied, and every second while the worker waits
//! commit ──> CommitPublication right behind the last chunk, so that both can share a sync
//!        <── Published
//! ```
//!
//! If a stream breaks, the staged chunks stay, so that the next stream can resume.

use std::{slice, time::Duration};

use futures::{
    FutureExt, StreamExt,
    future::{BoxFuture, OptionFuture, ready},
    stream,
    stream::FuturesOrdered,
};
use prost::Message;
use silhouette_proto::{
    chunk_pairs,
    v1::{
        self, EncodedChunk, PublishChunk, PublishHeader, PublishValuesRequest, PublishValuesResponse,
        publish_values_request::Part, publish_values_response::Event,
    },
};
use tokio::time::sleep;
use tonic::{Status, Streaming};

use super::{
    ResponseStream,
    admission::{UploadMode, UploadTarget, admit, begin},
    comparison::{CommitOutcome, compare},
    index_turns::STREAM_WAIT,
    room::{ChunkSize, check_charge},
    start::Starts,
    upload::{Arrival, StreamEnd, UploadState},
};
use crate::{
    access::Caller,
    client_api::{
        unexpected,
        validate::{Commit, Header},
    },
    consensus::{ProposeError, Submission},
    error::ApiError,
    ids::{Digest, LogIndex},
    node::Member,
    sealing::draw_seeds,
    state::{Command, Rejection, Reply, Seeds, State, check_pairs},
};

/// Maximum time without a message to a worker that waits for its turn. The client library treats 5 s of silence as a
/// failed node, and would start over.
const SILENCE: Duration = Duration::from_secs(1);

/// How much of a stream a node processes at a time.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    /// Maximum number of chunks that wait to become durable.
    pub(super) window: usize,
    /// Maximum size of a message.
    pub(super) message_bytes: u32,
}

/// Reads the header, with which every stream must begin.
pub(super) async fn header(
    parts: &mut Streaming<PublishValuesRequest>,
    bounds: Bounds,
) -> Result<PublishHeader, Status> {
    let first = parts.message().await.map_err(|status| sender_error(&status, bounds).unwrap_or(status))?;
    match first.and_then(|message| message.part) {
        Some(Part::Header(header)) => Ok(header),
        _ => Err(ApiError::StreamMalformed { why: "it does not begin with a header" }.into()),
    }
}

/// The error to report for a broken stream: only the sender's own mistakes.
fn sender_error(status: &Status, bounds: Bounds) -> Option<Status> {
    crate::client_api::is_unreadable(status).then(|| crate::client_api::unreadable(status, bounds.message_bytes))
}

/// Processes the rest of a stream.
pub(super) async fn publish(
    member: Member,
    caller: &Caller,
    starts: Starts,
    header: &PublishHeader,
    parts: Streaming<PublishValuesRequest>,
    bounds: Bounds,
) -> Result<ResponseStream<PublishValuesResponse>, ApiError> {
    let header = Header::read(header)?;
    let target = begin(&member, caller, &header).await?;
    let upload_state = UploadState::resume(target.next_sequence);
    let upload = PublishStream {
        member,
        starts,
        header,
        target,
        upload_state,
        parts,
        bounds,
        submitting: None,
        in_flight: FuturesOrdered::new(),
        sizes: Vec::new(),
        committing: None,
        resume_sent: false,
        applied: LogIndex(0),
    };
    Ok(stream::try_unfold(upload, |mut upload| async move {
        let event = upload.next_event().await?;
        Ok(event.map(|event| (PublishValuesResponse { event: Some(event) }, upload)))
    })
    .boxed())
}

/// The outcome of a chunk that has been proposed.
type Outcome = BoxFuture<'static, Result<Reply, ApiError>>;

/// One stream of one upload.
struct PublishStream {
    member: Member,
    starts: Starts,
    header: Header,
    target: UploadTarget,
    upload_state: UploadState,
    parts: Streaming<PublishValuesRequest>,
    bounds: Bounds,
    /// A chunk that is being submitted. Only one at a time: proposals that are polled together
    /// may reach the log in any order.
    submitting: Option<BoxFuture<'static, Result<Outcome, ApiError>>>,
    /// Chunks that have been proposed.
    in_flight: FuturesOrdered<Outcome>,
    /// The sizes of the chunks that are not known to be durable yet.
    sizes: Vec<ChunkSize>,
    /// The commit, once it has been proposed. The state rejects it if one of the chunks before it was rejected.
    committing: Option<Result<Submission, ProposeError>>,
    resume_sent: bool,
    /// The applied index when the worker was last told that it is waiting.
    applied: LogIndex,
}

impl PublishStream {
    /// Waits for the next event; `None` once the stream has ended.
    async fn next_event(&mut self) -> Result<Option<Event>, Status> {
        if !self.resume_sent {
            self.resume_sent = true;
            return Ok(Some(Event::Resume(v1::Resume {
                next_sequence: self.upload_state.next(),
                accepts_encoded_chunks: true,
                accepts_empty_digest: self.target.mode == UploadMode::Publishing && !self.target.keeps_receipts,
            })));
        }
        loop {
            // A chunk may wait for room, and the commit must not overtake it.
            if self.committing.is_none()
                && self.submitting.is_none()
                && self.target.mode == UploadMode::Publishing
                && let Some(commit) = self.upload_state.pending_commit()
            {
                let command = commit_command(&self.member, &self.header, commit)?;
                self.committing = Some(self.member.consensus.submit(command).await);
            }
            let idle = self.submitting.is_none() && self.in_flight.is_empty();
            if idle && let Some(end) = self.upload_state.take_end() {
                return self.end(end).await;
            }
            let reads =
                self.upload_state.is_open() && self.submitting.is_none() && self.in_flight.len() < self.bounds.window;
            tokio::select! {
                Some(submitted) = OptionFuture::from(self.submitting.as_mut()) => {
                    self.submitting = None;
                    self.in_flight.push_back(submitted?);
                }
                Some(outcome) = self.in_flight.next() => {
                    let next_sequence = self.handle_outcome(outcome).await?;
                    if self.upload_state.applied(next_sequence) {
                        return Ok(Some(self.durable()));
                    }
                }
                part = self.parts.next(), if reads => match part {
                    Some(Ok(message)) => {
                        if let Some(event) = self.handle_message(message)? {
                            return Ok(Some(event));
                        }
                    }
                    // The worker is gone, or has sent an invalid message.
                    Some(Err(status)) => return sender_error(&status, self.bounds).map_or(Ok(None), Err),
                    None => self.upload_state.cut_short(),
                },
                () = sleep(SILENCE), if !idle => {
                    // If the member makes no progress, stay silent, so that the worker notices.
                    let applied = self.member.consensus.applied_index();
                    if std::mem::replace(&mut self.applied, applied) != applied {
                        return Ok(Some(self.durable()));
                    }
                }
            }
        }
    }

    fn durable(&self) -> Event {
        Event::Durable(v1::Durable { next_sequence: self.upload_state.durable() })
    }

    /// Processes a message of the stream.
    fn handle_message(&mut self, message: PublishValuesRequest) -> Result<Option<Event>, ApiError> {
        match message.part {
            Some(Part::Chunk(chunk)) => self.handle_chunk(encoded(&chunk)),
            Some(Part::EncodedChunk(chunk)) => self.handle_chunk(chunk),
            Some(Part::Commit(commit)) => {
                let commit = Commit::read(&commit)?;
                if commit.digest.is_none() && self.target.keeps_receipts {
                    return Err(ApiError::field(
                        "digest",
                        "this round needs the content digest; see accepts_empty_digest",
                    ));
                }
                // If the state lacks part of an upload that was sent completely, that is a gap, which the worker fills.
                // If the stream itself lacks part of it, that is an error.
                if self.target.mode == UploadMode::Publishing && commit.chunks != self.upload_state.next() {
                    return Err(Rejection::PublicationIncomplete { worker: self.header.worker.clone() }.into());
                }
                self.upload_state.commit(commit);
                Ok(None)
            }
            Some(Part::Header(_)) => Err(ApiError::StreamMalformed { why: "it has a second header" }),
            None => Err(ApiError::StreamMalformed { why: "it has a part of an unknown kind" }),
        }
    }

    fn handle_chunk(&mut self, chunk: EncodedChunk) -> Result<Option<Event>, ApiError> {
        self.upload_state.check_length(chunk.chunk.len())?;
        match self.upload_state.chunk(chunk.sequence)? {
            Arrival::Next if self.target.mode == UploadMode::Publishing => {
                let size =
                    ChunkSize::new(chunk.sequence, slice::from_ref(&chunk.chunk), check_chunk(&self.target, &chunk)?);
                self.sizes.retain(|size| size.sequence >= self.upload_state.durable());
                self.sizes.push(size);
                self.submitting = Some(self.submit(append_command(&self.header, chunk)));
                Ok(None)
            }
            // The worker has published already, so only its commit is compared.
            Arrival::Next => {
                self.upload_state.applied(self.upload_state.next());
                Ok(Some(self.durable()))
            }
            Arrival::Durable => Ok(Some(self.durable())),
            Arrival::InFlight => Ok(None),
        }
    }

    /// Submits a chunk, once there is room for it.
    fn submit(&self, append: Command) -> BoxFuture<'static, Result<Outcome, ApiError>> {
        let (member, starts, header) = (self.member.clone(), self.starts.clone(), self.header.clone());
        let sizes = self.sizes.clone();
        async move {
            let turn = starts.index_turns.wait(&member, header.uid, STREAM_WAIT).await;
            check_charge(&member, &header, &sizes).await?;
            let may_grow = |state: &State| state.live_round(header.uid).is_some_and(|round| state.may_grow(round));
            if may_grow(&member.consensus.state()) {
                // This waits for the outcome, so that nothing follows a chunk that has to be proposed again.
                return Ok(ready(starts.propose_pairs(&member, header.uid, append).await).boxed());
            }
            let submitted = member.consensus.submit(append).await.map_err(|error| member.api_error(error))?;
            let outcome = async move {
                let _turn = turn;
                submitted.outcome().await.map_err(|error| member.api_error(error))
            };
            Ok(outcome.boxed())
        }
        .boxed()
    }

    /// Handles the outcome of a proposed chunk. Returns the number of the next chunk to send.
    async fn handle_outcome(&mut self, outcome: Result<Reply, ApiError>) -> Result<u64, ApiError> {
        match outcome {
            Ok(Reply::Chunk { next_sequence }) => Ok(next_sequence),
            Ok(other) => Err(unexpected(&other)),
            Err(error) => {
                check_published_meanwhile(&self.member, &self.header, error).await?;
                self.target.mode = UploadMode::Published;
                Ok(self.upload_state.next())
            }
        }
    }

    /// Ends the stream once nothing is in flight.
    async fn end(&mut self, end: StreamEnd) -> Result<Option<Event>, Status> {
        match end {
            StreamEnd::Commit(commit) => {
                let submitted = self.committing.take().filter(|_| self.target.mode == UploadMode::Publishing);
                let applied = OptionFuture::from(submitted.map(|submitted| outcome_of(&self.member, submitted))).await;
                let outcome =
                    finish_commit(&self.member, &self.header, applied, commit.chunks_digest, || commit.digest).await?;
                Ok(Some(Event::Published(outcome.into())))
            }
            StreamEnd::CutShort => Err(ApiError::StreamMalformed { why: "it ended before its commit" }.into()),
            StreamEnd::Over => Ok(None),
        }
    }
}

pub(super) fn encoded(chunk: &PublishChunk) -> EncodedChunk {
    EncodedChunk { sequence: chunk.sequence, chunk: chunk.encode_to_vec().into() }
}

/// Checks a chunk's pairs, and returns their number.
pub(super) fn check_chunk(target: &UploadTarget, chunk: &EncodedChunk) -> Result<u64, ApiError> {
    let EncodedChunk { sequence, chunk } = chunk;
    let (mut malformed, mut count) = (None, 0);
    let pairs = chunk_pairs(chunk).map_while(|pair| pair.map_err(|error| malformed = Some(error)).ok());
    check_pairs(pairs.inspect(|_| count += 1), chunk.len(), *sequence, target.values, &target.limits)?;
    malformed.map_or(Ok(count), |error| Err(ApiError::field("chunk", format!("chunk {sequence} is {error}"))))
}

/// The command that stages a checked chunk.
pub(super) fn append_command(header: &Header, chunk: EncodedChunk) -> Command {
    let Header { uid, worker, upload, .. } = header.clone();
    Command::AppendChunk { uid, worker, upload, sequence: chunk.sequence, pairs: chunk.chunk }
}

/// Seeds for an entry that may complete its round, and then seals it.
pub(super) fn seeds(member: &Member) -> Result<Seeds, ApiError> {
    draw_seeds().map_err(|error| member.sealing_error(error.into()))
}

/// The command that publishes the staged chunks.
pub(super) fn commit_command(member: &Member, header: &Header, commit: &Commit) -> Result<Command, ApiError> {
    let Header { uid, worker, upload, note } = header.clone();
    let Commit { chunks, pairs, digest, chunks_digest } = *commit;
    let seeds = Some(seeds(member)?);
    Ok(Command::CommitPublication { uid, worker, upload, chunks, pairs, digest, chunks_digest, seeds, note })
}

/// Returns the error of a chunk or commit, unless the worker has published over another stream in the meantime and the
/// round was closed since.
pub(super) async fn check_published_meanwhile(
    member: &Member,
    header: &Header,
    error: ApiError,
) -> Result<(), ApiError> {
    if matches!(error, ApiError::Rejected(Rejection::RoundClosed { .. })) {
        // The leader says this without an entry if the round's key is being destroyed.
        member.read_index().await?;
        if admit(&member.consensus.state(), header)?.mode == UploadMode::Published {
            return Ok(());
        }
    }
    Err(error)
}

async fn outcome_of(member: &Member, submitted: Result<Submission, ProposeError>) -> Result<Reply, ApiError> {
    async { submitted?.outcome().await }.await.map_err(|error| member.api_error(error))
}

/// Answers a commit by the result of its entry. If it has none, or that does not settle it, [compares](compare) it with what is
/// already published.
pub(super) async fn finish_commit(
    member: &Member,
    header: &Header,
    applied: Option<Result<Reply, ApiError>>,
    chunks: Option<Digest>,
    content: impl FnOnce() -> Option<Digest>,
) -> Result<CommitOutcome, ApiError> {
    if let Some(applied) = applied {
        match applied {
            Ok(Reply::Published { already: false }) => return Ok(CommitOutcome::New),
            Ok(Reply::Published { already: true }) => return Ok(CommitOutcome::Already),
            Ok(Reply::Uncompared) => {}
            Ok(other) => return Err(unexpected(&other)),
            Err(error) => check_published_meanwhile(member, header, error).await?,
        }
    }
    compare(member, header, chunks, content).await
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{
        consensus::tests::{
            Node,
            cluster::stop,
            commands::{append, commit, start, uid},
            settings,
        },
        encoding::{Encodings, fixture},
        ids::UploadId,
        sealing,
    };

    /// The only member of a cluster, whose round 1 is Ready with what two workers have published.
    async fn member_with_a_ready_round() -> (Node, Member) {
        let node = Node::bootstrap(&Arc::default(), 1, settings());
        node.wait_to_lead().await;
        let consensus = node.consensus().clone();
        consensus.propose(start(1)).await.expect("started");
        for worker in ["ann", "bob"] {
            consensus.propose(append(1, worker, 8)).await.expect("staged");
            consensus.propose(commit(1, worker, 8)).await.expect("published");
        }
        let encodings = Encodings::start(consensus.clone(), fixture::settings()).expect("started");
        sealing::seal(&consensus, uid(1), 0).await.expect("sealed");
        let stored_at = || consensus.state().round(uid(1))?.ready()?.stored_at();
        node.wait("for the round to be stored", |_| stored_at().is_some()).await;
        (node, Member { consensus, encodings })
    }

    #[tokio::test]
    async fn a_commit_is_recognised_while_the_key_of_its_round_is_being_destroyed() {
        let (node, member) = member_with_a_ready_round().await;
        let Command::CommitPublication { uid, worker, upload, chunks, pairs, digest, .. } = commit(1, "ann", 8) else {
            unreachable!()
        };
        let publish = async |upload, mode| {
            let header = Header { uid, worker: worker.clone(), upload, note: bytes::Bytes::new() };
            let worker = worker.clone();
            let command = Command::CommitPublication {
                uid,
                worker,
                upload,
                chunks,
                pairs,
                digest,
                chunks_digest: None,
                seeds: None,
                note: bytes::Bytes::new(),
            };
            let submitting = (mode == UploadMode::Publishing).then(|| member.propose(command));
            finish_commit(&member, &header, OptionFuture::from(submitting).await, None, || digest).await
        };
        // Once it has proposed the shred, the leader refuses every entry that the key would encrypt.
        let shred = member.consensus.submit(Command::Shred { uid }).await.expect("proposed");
        for upload in [upload, UploadId([9; 16])] {
            for mode in [UploadMode::Published, UploadMode::Publishing] {
                let outcome = publish(upload, mode).await;
                assert!(matches!(outcome, Ok(CommitOutcome::Already | CommitOutcome::Unchecked)), "{outcome:?}");
            }
        }
        shred.outcome().await.expect("shredded");
        assert_eq!(publish(upload, UploadMode::Publishing).await, Ok(CommitOutcome::Already));
        assert_eq!(publish(UploadId([9; 16]), UploadMode::Publishing).await, Ok(CommitOutcome::Unchecked));
        let Member { consensus, encodings } = member;
        encodings.stop().await;
        drop(consensus);
        stop(vec![node]).await;
    }
}
