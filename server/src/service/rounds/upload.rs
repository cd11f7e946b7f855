//! The protocol of a publication stream: what may come next, and which chunks are durable. Pure.

use silhouette_proto::v1;

use crate::{
    access::Caller,
    error::{ApiError, RoundName},
    ids::{Digest, UploadId, WorkerName},
    node::Member,
    service::validate::{Commit, Header},
    state::{Limits, Phase, Publication, Rejection, Round, RoundSpec, State},
};

/// The state of one stream after its header.
#[derive(Debug)]
pub(crate) struct UploadState {
    /// The next expected chunk.
    next: u64,
    /// All chunks before this one are applied.
    durable: u64,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    /// Chunks and the commit may come.
    Open,
    /// Nothing more is read; this is left to do once all chunks are applied.
    StreamEnd(StreamEnd),
    Over,
}

/// How a stream ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum StreamEnd {
    /// With a commit that has to be carried out.
    Commit(Commit),
    CutShort,
    /// Nothing is left to do.
    Over,
}

/// How a chunk relates to those that came before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Arrival {
    /// It is the next expected chunk.
    Next,
    /// It was sent before and is applied.
    Durable,
    /// It was sent before and is about to be applied, which will be reported then.
    InFlight,
}

impl UploadState {
    /// A stream that continues at chunk `next`.
    pub(crate) const fn resume(next: u64) -> Self {
        Self { next, durable: next, stage: Stage::Open }
    }

    /// The next expected chunk.
    pub(crate) const fn next(&self) -> u64 {
        self.next
    }

    /// All chunks before this one are applied.
    pub(crate) const fn durable(&self) -> u64 {
        self.durable
    }

    /// Whether to read more.
    pub(crate) const fn is_open(&self) -> bool {
        matches!(self.stage, Stage::Open)
    }

    /// Accepts a chunk, unless an earlier one is missing.
    pub(crate) fn chunk(&mut self, sequence: u64) -> Result<Arrival, ApiError> {
        match sequence {
            _ if sequence < self.durable => Ok(Arrival::Durable),
            _ if sequence < self.next => Ok(Arrival::InFlight),
            _ if sequence > self.next => Err(Rejection::ChunkGap { next_sequence: self.next }.into()),
            _ => {
                self.next = self.next.saturating_add(1);
                Ok(Arrival::Next)
            }
        }
    }

    /// Records that all chunks before `next_sequence` are applied. Returns whether that is news.
    pub(crate) fn applied(&mut self, next_sequence: u64) -> bool {
        let news = next_sequence > self.durable;
        self.durable = self.durable.max(next_sequence);
        self.next = self.next.max(self.durable);
        news
    }

    /// Ends the stream with a commit.
    pub(crate) fn commit(&mut self, commit: Commit) {
        self.stage = Stage::StreamEnd(StreamEnd::Commit(commit));
    }

    /// Ends the stream without a commit.
    pub(crate) fn cut_short(&mut self) {
        self.stage = Stage::StreamEnd(StreamEnd::CutShort);
    }

    /// What is left to do at the end. Returned only once.
    pub(crate) fn take_ending(&mut self) -> Option<StreamEnd> {
        match std::mem::replace(&mut self.stage, Stage::Over) {
            Stage::StreamEnd(ending) => Some(ending),
            Stage::Over => Some(StreamEnd::Over),
            Stage::Open => {
                self.stage = Stage::Open;
                None
            }
        }
    }
}

// Whether a worker may publish, where it continues, and the result of a commit by a worker that has already published.
// Pure.

/// How a worker's chunks and commit are handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UploadMode {
    /// The worker has not published yet: chunks are staged, and the commit publishes them.
    Publishing,
    /// The worker has published: nothing is staged, and the commit is compared with the publication, if that still
    /// exists.
    Published,
}

/// What a publication needs to know about its round.
#[derive(Debug, Clone)]
pub(super) struct UploadTarget {
    /// How chunks and the commit are handled.
    pub(super) standing: UploadMode,
    /// The first chunk that is not stored.
    pub(crate) next_sequence: u64,
    /// The round's spec, for the lengths of values.
    pub(crate) spec: RoundSpec,
    /// The cluster's limits, for all other lengths.
    pub(super) limits: Limits,
}

/// Checks whether the caller may publish this, and how far it has come.
pub(super) async fn begin(member: &Member, caller: &Caller, header: &Header) -> Result<UploadTarget, ApiError> {
    caller.check_worker(&header.worker)?;
    member.settle().await?;
    let state = member.consensus.state();
    caller.check_round(&state, &RoundName::Uid(header.uid))?;
    admit(&state, header)
}

/// Lets a worker publish, unless the round does not accept publications from it.
///
/// The state machine decides again when entries are applied. This check keeps pairs out of the log that would be
/// rejected anyway, above all those of a round whose key was destroyed.
pub(super) fn admit(state: &State, header: &Header) -> Result<UploadTarget, ApiError> {
    let round = super::find(state, &RoundName::Uid(header.uid))?;
    let standing = match (round.phase(), upload_of(round, &header.worker)) {
        (_, Some(_)) => UploadMode::Published,
        (Phase::Open, None) => UploadMode::Publishing,
        (phase, None) => return Err(ApiError::closed(round.id(), phase.name())),
    };
    Ok(UploadTarget {
        standing,
        next_sequence: round.next_sequence(&header.worker, header.upload).unwrap_or(0),
        spec: round.spec().clone(),
        limits: state.limits().clone(),
    })
}

/// The upload with which a worker has published. `None` if the round has failed, because its publications are gone.
fn upload_of(round: &Round, worker: &WorkerName) -> Option<UploadId> {
    let stays = matches!(round.phase(), Phase::Open | Phase::Sealed(_) | Phase::Ready(_));
    round.record.published.get(worker).copied().filter(|_| stays)
}

/// How a commit succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Success {
    New,
    /// The worker had already published exactly this content.
    Already,
    /// The worker had already published, but the round's pairs are destroyed, so the contents cannot be compared.
    Unchecked,
}

impl From<Success> for v1::Published {
    fn from(success: Success) -> Self {
        Self { already: success != Success::New, unchecked: success == Success::Unchecked }
    }
}

/// The result of a commit by a worker that has already published.
///
/// This reads the state instead of logging an entry: the entry would have to be sealed with the round's key, which may
/// be about to be destroyed.
pub(crate) fn compare(state: &State, header: &Header, content: Digest) -> Result<Success, ApiError> {
    let round = super::find(state, &RoundName::Uid(header.uid))?;
    let closed = || ApiError::closed(round.id(), round.phase().name());
    let upload = upload_of(round, &header.worker).ok_or_else(closed)?;
    match round.secret.publications.get(&header.worker) {
        Some(Publication::Published(published)) if published.digest != content => {
            Err(ApiError::differs(&header.worker))
        }
        Some(_) => Ok(Success::Already),
        // An upload always has the same content.
        None if upload == header.upload => Ok(Success::Already),
        None => Ok(Success::Unchecked),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        error::Reason,
        ids::{Digest, RoundUid, UploadId},
        service::scenario::{Scenario, worker},
        state::Command,
    };

    fn commit() -> Commit {
        Commit { chunks: 2, pairs: 3, digest: Digest([1; 32]) }
    }

    #[test]
    fn chunks_come_in_sequence_and_become_durable() {
        let mut upload_state = UploadState::resume(0);
        assert_eq!(upload_state.chunk(0), Ok(Arrival::Next));
        assert_eq!(upload_state.chunk(1), Ok(Arrival::Next));
        assert_eq!((upload_state.next(), upload_state.durable()), (2, 0));
        assert!(upload_state.applied(1));
        assert!(upload_state.applied(2));
        assert_eq!((upload_state.next(), upload_state.durable()), (2, 2));
    }

    #[test]
    fn a_chunk_sent_twice_is_acknowledged_and_not_taken_again() {
        let mut upload_state = UploadState::resume(3);
        assert_eq!(upload_state.chunk(0), Ok(Arrival::Durable));
        assert_eq!(upload_state.chunk(3), Ok(Arrival::Next));
        assert_eq!(upload_state.chunk(3), Ok(Arrival::InFlight));
        upload_state.applied(4);
        assert_eq!(upload_state.chunk(3), Ok(Arrival::Durable));
        assert_eq!(upload_state.next(), 4);
    }

    #[test]
    fn a_missing_chunk_is_named() {
        let mut upload_state = UploadState::resume(3);
        let gap = |next_sequence| Err(Rejection::ChunkGap { next_sequence }.into());
        assert_eq!(upload_state.chunk(5), gap(3));
        assert_eq!(upload_state.chunk(u64::MAX), gap(3));
        assert_eq!(upload_state.chunk(3), Ok(Arrival::Next), "it can still come");
    }

    #[test]
    fn another_stream_of_the_same_upload_may_be_ahead() {
        let mut upload_state = UploadState::resume(0);
        assert_eq!(upload_state.chunk(0), Ok(Arrival::Next));
        assert!(upload_state.applied(5));
        assert_eq!((upload_state.next(), upload_state.durable()), (5, 5));
        assert_eq!(upload_state.chunk(1), Ok(Arrival::Durable));
        assert!(!upload_state.applied(2));
        assert_eq!(upload_state.durable(), 5);
    }

    #[test]
    fn a_stream_ends_once() {
        let mut upload_state = UploadState::resume(0);
        assert_eq!(upload_state.take_ending(), None);
        assert!(upload_state.is_open());
        upload_state.commit(commit());
        assert!(!upload_state.is_open(), "nothing is read after a commit");
        assert_eq!(upload_state.take_ending(), Some(StreamEnd::Commit(commit())));
        assert_eq!(upload_state.take_ending(), Some(StreamEnd::Over));
    }

    #[test]
    fn a_stream_that_ends_before_its_commit_is_cut_short() {
        let mut upload_state = UploadState::resume(0);
        upload_state.cut_short();
        assert_eq!(upload_state.take_ending(), Some(StreamEnd::CutShort));
        assert_eq!(upload_state.take_ending(), Some(StreamEnd::Over));
    }

    const FIRST: UploadId = UploadId([1; 16]);
    const LATER: UploadId = UploadId([2; 16]);

    fn standing(scenario: &Scenario, uid: RoundUid, upload: UploadId) -> Result<UploadMode, Reason> {
        let admitted = admit(&scenario.state, &Header { uid, worker: worker(), upload });
        admitted.map(|admitted| admitted.standing).map_err(|refusal| refusal.reason())
    }

    /// What the commit of an upload of these pairs comes to.
    fn compared(
        scenario: &Scenario,
        uid: RoundUid,
        upload: UploadId,
        pairs: &mut [[u8; 32]],
    ) -> Result<Success, Reason> {
        let header = Header { uid, worker: worker(), upload };
        let content = Digest(silhouette_proto::content_digest(pairs));
        compare(&scenario.state, &header, content).map_err(|refusal| refusal.reason())
    }

    #[test]
    fn a_worker_publishes_while_the_round_is_open() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        assert_eq!(standing(&scenario, uid, FIRST), Ok(UploadMode::Publishing));
        assert_eq!(standing(&scenario, RoundUid([9; 16]), FIRST), Err(Reason::RoundNotFound));
        scenario.seal(uid);
        assert_eq!(standing(&scenario, uid, FIRST), Err(Reason::RoundClosed));
    }

    #[test]
    fn what_is_published_is_compared_until_it_is_destroyed_and_stays_published() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        scenario.publish(uid, FIRST);
        assert_eq!(standing(&scenario, uid, LATER), Ok(UploadMode::Published));
        scenario.ready(uid);
        assert_eq!(standing(&scenario, uid, LATER), Ok(UploadMode::Published));
        assert_eq!(compared(&scenario, uid, LATER, &mut []), Ok(Success::Already));
        assert_eq!(compared(&scenario, uid, LATER, &mut [[1; 32]]), Err(Reason::PublicationDiffers));
        scenario.apply(Command::Shred { uid });
        for upload in [FIRST, LATER] {
            assert_eq!(standing(&scenario, uid, upload), Ok(UploadMode::Published));
        }
        assert_eq!(compared(&scenario, uid, FIRST, &mut []), Ok(Success::Already));
        assert_eq!(compared(&scenario, uid, LATER, &mut []), Ok(Success::Unchecked));
        scenario.apply(Command::DeleteRound { uid });
        assert_eq!(standing(&scenario, uid, FIRST), Err(Reason::RoundNotFound));
        assert_eq!(compared(&scenario, uid, FIRST, &mut []), Err(Reason::RoundNotFound));
    }

    #[test]
    fn a_failed_round_takes_nothing() {
        let mut scenario = Scenario::new();
        let uid = scenario.failed(1, FIRST, "its deadline passed");
        assert_eq!(standing(&scenario, uid, FIRST), Err(Reason::RoundClosed));
        assert_eq!(compared(&scenario, uid, FIRST, &mut []), Err(Reason::RoundClosed));
    }
}
