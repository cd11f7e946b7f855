//! Makes stored encodings unreadable once their rounds have ended: the files of each round are encrypted with a
//! separate key, which is then destroyed.
//!
//! In a cluster without [`Feature::EncryptedEncodings`], members write files in plaintext. Once the version is
//! raised, they encrypt their existing files.

use std::{sync::Arc, time::Duration};

use tokio::{
    task::{JoinError, spawn_blocking},
    time::{Instant, sleep},
};

use super::{attention::FileDigests, files::EncodingFiles};
use crate::{
    consensus::Consensus,
    ids::{MemberId, RoundUid},
    state::{Feature, Round, State},
    storage::StorageError,
};

/// Pause before a failed encryption is tried again. Shorter pauses are of no use while the disk is full.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// Whether the members of this cluster may encrypt files.
pub(super) fn allows_encryption(state: &State) -> bool {
    state.supports(Feature::EncryptedEncodings)
}

/// Waits until the cluster's version allows encryption, then encrypts all files that are stored in plaintext.
pub(super) async fn encrypt_stored(consensus: Consensus, files: Arc<EncodingFiles>) {
    let mut applied = consensus.applied();
    while !allows_encryption(&consensus.state()) {
        if applied.changed().await.is_err() {
            return;
        }
    }
    // The call fails only if the runtime is shutting down.
    while let Ok(remaining) = encrypt_once(&consensus, &files).await {
        match remaining {
            Ok(false) => return,
            // What is left are files of an encoding that is not yet reported, or the disk was full.
            Ok(true) => {}
            Err(error) => tracing::warn!(%error, "could not look for unencrypted encodings; trying again"),
        }
        sleep(RETRY_PAUSE).await;
    }
}

/// Encrypts the files that the state names; returns whether any are left in plaintext.
async fn encrypt_once(
    consensus: &Consensus,
    files: &Arc<EncodingFiles>,
) -> Result<Result<bool, StorageError>, JoinError> {
    let writing = Arc::clone(files);
    spawn_blocking(move || writing.start_encrypting()).await?;
    let rounds = stored_rounds(&consensus.state(), consensus.member_id());
    for (uid, stored) in rounds {
        let (begun, files) = (Instant::now(), Arc::clone(files));
        if let Err(error) = spawn_blocking(move || files.encrypt(uid, stored)).await? {
            tracing::warn!(%uid, %error, "could not encrypt the files of an encoding; trying again");
        }
        // Leave the disk to raft's log for at least half of the time.
        sleep(begun.elapsed()).await;
    }
    let files = Arc::clone(files);
    spawn_blocking(move || files.has_plaintext()).await
}

/// Returns the files of live rounds that `member` may have stored, as far as the state names them.
fn stored_rounds(state: &State, member: MemberId) -> Vec<(RoundUid, FileDigests)> {
    let files = |round: &Round| {
        let agreed = round.ready().map(|agreed| FileDigests { encoding: agreed.encoding, hint: agreed.hint });
        let own = round.record.reports.get(&member).copied().and_then(FileDigests::of);
        agreed.into_iter().chain(own).map(|files| (round.uid(), files)).collect::<Vec<_>>()
    };
    state.live_rounds().flat_map(files).collect()
}

/// Destroys the encoding keys of those of these rounds that have ended, so that leftovers of their files become
/// unreadable.
pub(super) async fn destroy_ended_keys(consensus: &Consensus, rounds: Vec<RoundUid>) {
    let (keys, mut ended) = (Arc::clone(consensus.store().encoding_keys()), rounds);
    {
        let state = consensus.state();
        ended.retain(|uid| keys.get(*uid).is_some() && state.live_round(*uid).and_then(Round::parameters).is_none());
    }
    if ended.is_empty() {
        return;
    }
    // Otherwise a power cut could bring a round back without its key, and its files would look damaged.
    if let Err(error) = consensus.sync_state().await {
        tracing::warn!(%error, "could not sync the end of a round; the key of its encoding is kept for now");
        return;
    }
    // A late encoder may create such a key again. It is then destroyed here once the encoder has finished.
    let destroying = spawn_blocking(move || keys.discard(&ended));
    if let Ok(Err(error)) = destroying.await {
        tracing::warn!(%error, "could not destroy the encoding key of an ended round");
    }
}
