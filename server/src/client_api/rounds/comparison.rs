//! The result of a commit by a worker that has already published.
//!
//! It is read from the state instead of a log entry: the entry would have to be encrypted with the round's key, which may be
//! about to be destroyed.

use silhouette_proto::{content_digest_of_chunks, v1};
use tokio::task::spawn_blocking;

use super::admission::upload_of;
use crate::{
    client_api::validate::Header,
    error::{ApiError, RoundName},
    ids::Digest,
    node::Member,
    state::{ChunkKey, CommittedUpload, Rejection, State},
};

/// How a commit succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CommitOutcome {
    New,
    /// The worker had already published exactly this content.
    Already,
    /// The worker had already published, but the round's pairs are destroyed, so the contents cannot be compared.
    Unchecked,
}

impl From<CommitOutcome> for v1::Published {
    fn from(outcome: CommitOutcome) -> Self {
        Self { already: outcome != CommitOutcome::New, unchecked: outcome == CommitOutcome::Unchecked }
    }
}

/// Compares a commit with what its worker has published. The `content` digest is asked for only if the digest of the
/// `chunks` does not settle that.
pub(super) async fn compare(
    member: &Member,
    header: &Header,
    chunks: Option<Digest>,
    content: impl FnOnce() -> Option<Digest>,
) -> Result<CommitOutcome, ApiError> {
    let before = earlier(&member.consensus.state(), header)?;
    if let Earlier::Committed(published) = &before
        && published.has_content(None, chunks) == Some(true)
    {
        return Ok(CommitOutcome::Already);
    }
    // The worker's next stream is told to send the digest.
    let content = || content().ok_or(Rejection::ChunkGap { next_sequence: 0 });
    let (content, stored) = match before {
        Earlier::Unknown(outcome) => return Ok(outcome),
        Earlier::Receipt(digest) => (content()?, Some(digest)),
        Earlier::Committed(published) if !published.digests_chunks => (content()?, Some(published.digest)),
        Earlier::Committed(published) => (content()?, stored_digest(member, header, &published).await),
    };
    match stored {
        Some(stored) if stored == content => Ok(CommitOutcome::Already),
        Some(_) => Err(ApiError::differs(&header.worker)),
        // The pairs have been destroyed just now, or are not written yet.
        None => match earlier(&member.consensus.state(), header)? {
            Earlier::Unknown(outcome) => Ok(outcome),
            Earlier::Committed(_) | Earlier::Receipt(_) => Err(ApiError::Busy),
        },
    }
}

/// What is left of a worker's publication.
enum Earlier {
    Committed(CommittedUpload),
    /// The pairs are destroyed, and this was their content digest.
    Receipt(Digest),
    /// The pairs are destroyed without a receipt, so a commit has this outcome whatever its content.
    Unknown(CommitOutcome),
}

fn earlier(state: &State, header: &Header) -> Result<Earlier, ApiError> {
    let round = super::find_round(state, &RoundName::Uid(header.uid))?;
    let upload = upload_of(round, &header.worker).ok_or_else(|| ApiError::closed(round.id(), round.phase().name()))?;
    if round.has_other_note(&header.worker, &header.note) {
        return Err(ApiError::differs(&header.worker));
    }
    Ok(match (round.committed(&header.worker), round.secret.receipts.get(&header.worker)) {
        (Some(published), _) => Earlier::Committed(published.clone()),
        (None, Some(digest)) => Earlier::Receipt(*digest),
        // An upload always has the same content.
        (None, None) if upload == header.upload => Earlier::Unknown(CommitOutcome::Already),
        (None, None) => Earlier::Unknown(CommitOutcome::Unchecked),
    })
}

/// Computes the content digest of a publication from its stored chunks; `None` if they cannot be read.
async fn stored_digest(member: &Member, header: &Header, published: &CommittedUpload) -> Option<Digest> {
    let keys = ChunkKey::all(header.uid, &header.worker, published.upload, published.chunks).collect();
    let consensus = member.consensus.clone();
    let digesting = spawn_blocking(move || {
        let mut is_whole = true;
        let chunks = consensus.chunks(keys).map_while(|chunk| chunk.inspect_err(|_| is_whole = false).ok());
        let digest = Digest(content_digest_of_chunks(chunks.map(|(_, chunk)| chunk)));
        is_whole.then_some(digest)
    });
    digesting.await.ok()?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        client_api::scenario::{Scenario, worker},
        error::Reason,
        ids::{RoundUid, UploadId},
        state::Command,
    };

    const FIRST: UploadId = UploadId([1; 16]);
    const LATER: UploadId = UploadId([2; 16]);

    /// The outcome of committing an upload again; `None` if it depends on the content.
    fn outcome(scenario: &Scenario, uid: RoundUid, upload: UploadId) -> Result<Option<CommitOutcome>, Reason> {
        earlier(&scenario.state, &Header { uid, worker: worker(), upload, note: bytes::Bytes::new() })
            .map(|earlier| if let Earlier::Unknown(outcome) = earlier { Some(outcome) } else { None })
            .map_err(|error| error.reason())
    }

    #[test]
    fn a_repeated_commit_is_compared_until_the_pairs_are_destroyed() {
        let mut scenario = Scenario::new();
        let uid = scenario.open(1);
        scenario.publish(uid, FIRST);
        scenario.ready(uid);
        assert_eq!(outcome(&scenario, uid, LATER), Ok(None));
        scenario.apply(Command::Shred { uid });
        assert_eq!(outcome(&scenario, uid, FIRST), Ok(Some(CommitOutcome::Already)));
        assert_eq!(outcome(&scenario, uid, LATER), Ok(Some(CommitOutcome::Unchecked)));
        scenario.apply(Command::DeleteRound { uid });
        assert_eq!(outcome(&scenario, uid, FIRST), Err(Reason::RoundNotFound));
    }

    #[test]
    fn a_failed_round_has_nothing_to_compare_with() {
        let mut scenario = Scenario::new();
        let uid = scenario.failed(1, FIRST, "its deadline passed");
        assert_eq!(outcome(&scenario, uid, FIRST), Err(Reason::RoundClosed));
    }
}
