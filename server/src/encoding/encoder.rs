//! Encodes a round: turns its pairs into an encoding in memory. This takes seconds and runs on its own thread.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    io,
    num::NonZeroUsize,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, mpsc},
    thread,
    time::Instant,
};

use tokio::sync::oneshot;

use super::{
    EncodingSettings, LoadedRound,
    permit::Permit,
    pool::Pool,
    recipe::Recipe,
    work::{Lane, SealingId},
};
use crate::{
    consensus::Consensus,
    ids::RoundUid,
    state::{EncodingOutcome, Round, State},
    storage::StorageError,
};

/// Why an attempt to encode a round on this member ended without a result.
#[derive(Debug, thiserror::Error)]
pub(super) enum EncoderError {
    /// The round has ended, was sealed again, or its pairs have been destroyed.
    #[error("the round has ended or was sealed again")]
    Obsolete,
    /// The pairs cannot be read.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// The result of an encode: the outcome to report, and the round to hold if the majority reports the same.
pub(super) struct EncodeResult {
    pub(super) outcome: EncodingOutcome,
    /// With the permit for its memory.
    pub(super) round: Option<(Arc<LoadedRound>, Permit)>,
}

impl EncodeResult {
    /// The result if the round cannot be encoded on this member.
    pub(super) fn failed() -> Self {
        Self { outcome: EncodingOutcome::Failed, round: None }
    }
}

pub(super) type Task = Box<dyn FnOnce() + Send>;

/// A thread for each lane, from the lane's first round until this is dropped. Unlike the threads of the runtime, they do not
/// delay the end of the process.
#[derive(Default)]
pub(super) struct EncoderThreads(BTreeMap<Lane, mpsc::Sender<Task>>);

impl EncoderThreads {
    /// Returns the queue of the lane's thread. Fails if the thread cannot be started.
    pub(super) fn of(&mut self, lane: Lane) -> io::Result<mpsc::Sender<Task>> {
        let thread = match self.0.entry(lane) {
            Entry::Occupied(thread) => thread.into_mut(),
            Entry::Vacant(place) => {
                let (sender, tasks) = mpsc::channel::<Task>();
                let work = || tasks.into_iter().for_each(|task| task());
                thread::Builder::new().name("encoder".to_owned()).spawn(work)?;
                place.insert(sender)
            }
        };
        Ok(thread.clone())
    }
}

/// What has become of each sealing in a job. Those that are missing have to be tried again.
pub(super) type JobResults = Vec<(SealingId, Result<EncodeResult, EncoderError>)>;

/// Waits for the memory to encode the first of some sealed rounds, and then encodes it on `thread`, together with as many of the others
/// as find memory at once.
pub(super) async fn encode_in_turn(
    sealings: Vec<SealingId>,
    thread: mpsc::Sender<Task>,
    pool: Arc<Pool>,
    consensus: Consensus,
    settings: EncodingSettings,
) -> JobResults {
    let mut admitted = Vec::new();
    for sealing @ (uid, _) in sealings {
        let Some(bytes) = consensus.state().live_round(uid).map(Round::encoding_memory_bytes) else { continue };
        // The reconciler begins no round that exceeds the budget.
        let permit = if admitted.is_empty() { pool.acquire(bytes).await.ok() } else { pool.acquire_if_small(bytes) };
        admitted.extend(permit.map(|permit| (sealing, permit)));
    }
    let encode_one = move |(sealing, permit)| {
        let result = catch_unwind(AssertUnwindSafe(|| encode(sealing, permit, &consensus, &settings)));
        // After a panic, it would panic again: report that this member cannot encode the round.
        (sealing, result.unwrap_or_else(|_| Ok(EncodeResult::failed())))
    };
    let (done, results) = oneshot::channel();
    // The receiver is gone if the member has stopped.
    let task = move || drop(done.send(admitted.into_iter().map(encode_one).collect()));
    thread.send(Box::new(task)).expect("the thread runs for as long as its sender exists");
    results.await.unwrap_or_default()
}

/// Encodes a sealed round.
fn encode(
    (uid, reseal): SealingId,
    mut permit: Permit,
    consensus: &Consensus,
    settings: &EncodingSettings,
) -> Result<EncodeResult, EncoderError> {
    let recipe = read_recipe(&consensus.state(), uid, reseal).ok_or(EncoderError::Obsolete)?;
    let limit = if recipe.is_small() { 1 } else { consensus.state().limits().encoding_threads };
    let threads = threads(settings, limit);
    let begun = Instant::now();
    let buffers = recipe.buffers();
    let pairs = recipe.gather(&buffers, |keys| consensus.chunks(keys.to_vec()), threads)?;
    let input = recipe.input_digest(&buffers, &pairs, threads);
    let result = if recipe.needs_only_sorting() {
        let round = recipe.sort(&pairs);
        drop(pairs);
        drop(buffers);
        round
    } else {
        let table = recipe.encode(&pairs, threads);
        // The matrix takes the place of the pairs in memory. The permit of a hashed round relies on that.
        drop(pairs);
        drop(buffers);
        table.and_then(|table| recipe.hold(&table, threads))
    };
    let round = match result {
        Ok(round) => round,
        Err(error) => {
            tracing::error!(%uid, reseal, %error, "the round cannot be encoded");
            return Ok(EncodeResult::failed());
        }
    };
    (settings.observe_encode)(begun.elapsed());
    let outcome = EncodingOutcome::Encoded { input, encoding: round.encoding_digest(), hint: round.hint_digest() };
    permit.shrink_to(round.memory_bytes());
    Ok(EncodeResult { outcome, round: Some((Arc::new(round), permit)) })
}

/// Number of threads for one encode: the configured number, up to the limit that admission assumes.
pub(super) fn threads(settings: &EncodingSettings, limit: u32) -> NonZeroUsize {
    NonZeroUsize::new(limit as usize).map_or(NonZeroUsize::MIN, |limit| settings.threads.min(limit))
}

/// Returns what to encode; `None` if the sealing is obsolete.
fn read_recipe(state: &State, uid: RoundUid, reseal: u32) -> Option<Recipe> {
    Recipe::of(state.live_round(uid).filter(|round| round.reseal() == reseal)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_lane_keeps_its_own_thread() {
        let (mut threads, (sender, ids)) = (EncoderThreads::default(), mpsc::channel());
        let [first, other, second] = [Lane::Small, Lane::Large, Lane::Small].map(|lane| {
            let sender = sender.clone();
            let queue = threads.of(lane).expect("a thread");
            queue.send(Box::new(move || sender.send(thread::current().id()).expect("sent"))).expect("sent");
            ids.recv().expect("the task has run")
        });
        assert!(first == second && first != other);
    }
}
