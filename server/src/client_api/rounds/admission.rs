//! Whether a worker may publish, and where it continues.

use silhouette_okvs::ValueLayout;

use crate::{
    access::Caller,
    client_api::validate::Header,
    error::{ApiError, RoundName},
    ids::{UploadId, WorkerName},
    node::Member,
    state::{Limits, Phase, Round, State},
};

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
    pub(super) mode: UploadMode,
    /// The first chunk that is not stored.
    pub(crate) next_sequence: u64,
    /// The lengths that values may have.
    pub(super) values: ValueLayout,
    /// The round's limits, for all other lengths.
    pub(super) limits: Limits,
    /// Whether a commit needs its content digest.
    pub(super) keeps_receipts: bool,
}

/// Checks whether the caller may publish this, and how far it has come.
pub(super) async fn begin(member: &Member, caller: &Caller, header: &Header) -> Result<UploadTarget, ApiError> {
    let decide = |state: &State| {
        caller.check_publisher(state, header.uid, &header.worker)?;
        admit(state, header)
    };
    member.decide_write(decide, |target| target.mode == UploadMode::Publishing).await
}

/// Lets a worker publish, unless the round does not accept publications from it.
///
/// The state machine decides again when entries are applied. This check keeps pairs out of the log that would be
/// rejected anyway, above all those of a round whose key was destroyed.
pub(super) fn admit(state: &State, header: &Header) -> Result<UploadTarget, ApiError> {
    let round = super::find_round(state, &RoundName::Uid(header.uid))?;
    round.check_note(&header.note)?;
    let mode = match (round.phase(), upload_of(round, &header.worker)) {
        (_, Some(_)) => UploadMode::Published,
        (Phase::Open, None) => UploadMode::Publishing,
        (phase, None) => return Err(ApiError::closed(round.id(), phase.name())),
    };
    Ok(UploadTarget {
        mode,
        next_sequence: round.next_sequence(&header.worker, header.upload).unwrap_or(0),
        values: round.spec().accepted_values(state.limits_of(round)),
        keeps_receipts: round.spec().keeps_receipts(),
        limits: state.limits_of(round).clone(),
    })
}

/// The upload with which a worker has published. `None` if the round has failed, because its publications are gone.
pub(super) fn upload_of(round: &Round, worker: &WorkerName) -> Option<UploadId> {
    let stays = matches!(round.phase(), Phase::Open | Phase::Sealed(_) | Phase::Ready(_));
    round.record.published.get(worker).copied().filter(|_| stays)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        client_api::scenario::{Scenario, worker},
        error::Reason,
        ids::RoundUid,
        state::Command,
    };

    const FIRST: UploadId = UploadId([1; 16]);
    const LATER: UploadId = UploadId([2; 16]);

    fn mode(scenario: &Scenario, uid: RoundUid, upload: UploadId) -> Result<UploadMode, Reason> {
        let target = admit(&scenario.state, &Header { uid, worker: worker(), upload, note: bytes::Bytes::new() });
        target.map(|target| target.mode).map_err(|error| error.reason())
    }

    #[test]
    fn a_worker_publishes_while_the_round_is_open() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        assert_eq!(mode(&scenario, uid, FIRST), Ok(UploadMode::Publishing));
        assert_eq!(mode(&scenario, RoundUid([9; 16]), FIRST), Err(Reason::RoundNotFound));
        scenario.seal(uid);
        assert_eq!(mode(&scenario, uid, FIRST), Err(Reason::RoundClosed));
    }

    #[test]
    fn a_worker_that_has_published_may_repeat_that_until_the_round_ends() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        scenario.publish(uid, FIRST);
        assert_eq!(mode(&scenario, uid, LATER), Ok(UploadMode::Published));
        scenario.ready(uid);
        assert_eq!(mode(&scenario, uid, LATER), Ok(UploadMode::Published));
        scenario.apply(Command::Shred { uid });
        for upload in [FIRST, LATER] {
            assert_eq!(mode(&scenario, uid, upload), Ok(UploadMode::Published));
        }
        scenario.apply(Command::DeleteRound { uid });
        assert_eq!(mode(&scenario, uid, FIRST), Err(Reason::RoundNotFound));
    }

    #[test]
    fn a_failed_round_accepts_no_publication() {
        let mut scenario = Scenario::new();
        let uid = scenario.failed(1, FIRST, "its deadline passed");
        assert_eq!(mode(&scenario, uid, FIRST), Err(Reason::RoundClosed));
    }
}
