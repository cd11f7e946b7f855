//! Destroys the keys and removes the files of rounds that have ended. That takes syncs, so it runs beside the reconciler, and
//! the rounds that end meanwhile share the next ones.

use std::{future::pending, mem, sync::Arc, time::Duration};

use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::task::AbortOnDropHandle;

use super::files::EncodingFiles;
use crate::{
    consensus::Consensus,
    ids::{Digest, RoundUid},
    state::Round,
};

/// Pause before another attempt, which waits for a snapshot to be installed or for the disk to recover.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// What is to be erased.
#[derive(Default)]
struct Remains {
    /// Rounds that may have ended, and may have a key.
    rounds: Vec<RoundUid>,
    /// The files of ended rounds. They can be removed at any time, since they are never written again.
    files: Vec<Digest>,
}

#[derive(Default)]
pub(super) struct Eraser {
    due: Remains,
    /// Returns what it could not erase.
    task: Option<AbortOnDropHandle<Remains>>,
}

impl Eraser {
    pub(super) fn add(&mut self, ended: RoundUid, files: impl IntoIterator<Item = Digest>) {
        self.due.rounds.push(ended);
        self.due.files.extend(files);
    }

    /// A late encoder or fetcher may create the key of an ended round again, so each new key is looked at once. This must come before
    /// the reconciler reads the state: a round that still has an encoding then will be seen to end.
    pub(super) fn add_new_keys(&mut self, consensus: &Consensus) {
        self.due.rounds.extend(consensus.store().encoding_keys().take_new());
    }

    /// Begins with all that is due, unless erasing is under way.
    pub(super) fn start(&mut self, consensus: &Consensus, files: &Arc<EncodingFiles>) {
        if self.task.is_some() {
            return;
        }
        let keys = consensus.store().encoding_keys();
        // A snapshot creates the keys of its receipts before the state has their rounds. So ask only after the keys are listed.
        if !consensus.is_installing() {
            let state = consensus.state();
            self.due.rounds.retain(|uid| keys.get(*uid).is_some() && has_no_encoding(state.live_round(*uid)));
        }
        if !self.due.rounds.is_empty() || !self.due.files.is_empty() {
            let erasing = erase(mem::take(&mut self.due), consensus.clone(), Arc::clone(files));
            self.task = Some(AbortOnDropHandle::new(tokio::spawn(erasing)));
        }
    }

    /// Waits for the end of an attempt; forever if there is none. Whatever it could not erase goes into the next attempt.
    pub(super) async fn finished(&mut self) {
        let Some(task) = &mut self.task else { return pending().await };
        let left = task.await.unwrap_or_default();
        self.due.rounds.extend(left.rounds);
        self.due.files.extend(left.files);
        self.task = None;
    }
}

fn has_no_encoding(round: Option<&Round>) -> bool {
    round.and_then(Round::parameters).is_none()
}

async fn erase(mut remains: Remains, consensus: Consensus, files: Arc<EncodingFiles>) -> Remains {
    if !consensus.is_installing() && destroy_keys(&consensus, remains.rounds.clone()).await {
        remains.rounds.clear();
    }
    let digests = remains.files.clone();
    match spawn_blocking(move || files.remove_known(&digests, &digests)).await {
        Ok(Err(error)) => tracing::warn!(%error, "could not remove the files of ended rounds"),
        _ => remains.files.clear(),
    }
    if !remains.rounds.is_empty() || !remains.files.is_empty() {
        sleep(RETRY_PAUSE).await;
    }
    remains
}

/// Destroys the encoding keys of those of these rounds that have ended, so that leftovers of their files become unreadable.
/// Returns whether that has worked.
async fn destroy_keys(consensus: &Consensus, mut rounds: Vec<RoundUid>) -> bool {
    rounds.retain(|uid| has_no_encoding(consensus.state().live_round(*uid)));
    if rounds.is_empty() {
        return true;
    }
    // Otherwise a power cut could bring a round back without its key, and its files would look damaged.
    if let Err(error) = consensus.sync_state().await {
        tracing::warn!(%error, "could not sync the end of a round; the key of its encoding is kept for now");
        return false;
    }
    let keys = Arc::clone(consensus.store().encoding_keys());
    if let Ok(Err(error)) = spawn_blocking(move || keys.discard(&rounds)).await {
        tracing::warn!(%error, "could not destroy the encoding key of an ended round");
        return false;
    }
    true
}
