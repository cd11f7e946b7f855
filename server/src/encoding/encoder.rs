//! Encodes a round: turns its pairs into files on disk. This takes seconds and runs on its own thread.

use std::{num::NonZeroUsize, panic::resume_unwind, sync::Arc, thread, time::Instant};

use silhouette_pir::okvs::Encoding;

use super::{EncodingSettings, HeldRound, files::EncodingFiles, recipe::Recipe, work::SealingId};
use crate::{
    consensus::Consensus,
    ids::RoundUid,
    state::{EncodingOutcome, State},
    storage::StorageError,
};

/// Why an attempt to encode a round on this member ended without a result.
#[derive(Debug, thiserror::Error)]
pub(super) enum EncoderError {
    /// The round has ended, was sealed again, or its pairs have been destroyed.
    #[error("the round has ended or was sealed again")]
    Obsolete,
    /// The pairs cannot be read, or the files cannot be written.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// The result of an encode: the outcome to report, and the round to hold if the majority reports the same.
pub(super) struct EncodeResult {
    pub(super) outcome: EncodingOutcome,
    pub(super) round: Option<Arc<HeldRound>>,
}

impl EncodeResult {
    /// The result if the round cannot be encoded on this member.
    pub(super) fn failed() -> Self {
        Self { outcome: EncodingOutcome::Failed, round: None }
    }
}

/// Encodes a sealed round, and writes and syncs its files.
pub(super) fn encode(
    (uid, reseal): SealingId,
    consensus: &Consensus,
    files: &EncodingFiles,
    settings: &EncodingSettings,
) -> Result<EncodeResult, EncoderError> {
    let recipe = read_recipe(&consensus.state(), uid, reseal).ok_or(EncoderError::Obsolete)?;
    let limit = if recipe.is_small() { 1 } else { consensus.state().limits().encoding_threads };
    let threads = threads(settings, limit);
    thread::scope(|scope| {
        // Without the sealing on disk, this member would find the round open after a power cut, and remove the files that
        // it has reported.
        let preparing = scope.spawn(|| files.create_key(uid).and_then(|()| consensus.store().log().sync()));
        let begun = Instant::now();
        let buffers = recipe.buffers();
        let pairs = recipe.gather(&buffers, |keys| consensus.chunks(keys.to_vec()), threads)?;
        let result = recipe.encode(&pairs, threads).and_then(|encoded| Ok((recipe.hold(&encoded, threads)?, encoded)));
        let (round, encoded) = match result {
            Ok(result) => result,
            Err(error) => {
                tracing::error!(%uid, reseal, %error, "the round cannot be encoded");
                return Ok(EncodeResult::failed());
            }
        };
        (settings.observe_encode)(begun.elapsed());
        let (encoding, hint, hint_file) = (round.encoding_digest(), round.hint_digest(), round.hint());
        let writing = scope.spawn(move || files.write(uid, hint, &[&hint_file]));
        files.write(uid, encoding, &[&Encoding::file_header(encoded.parameters()), encoded.cells()])?;
        round.matrix_digest();
        let input = recipe.input_digest(&buffers, &pairs, threads);
        [preparing, writing]
            .into_iter()
            .try_for_each(|task| task.join().unwrap_or_else(|panic| resume_unwind(panic)))?;
        Ok(EncodeResult { outcome: EncodingOutcome::Encoded { input, encoding, hint }, round: Some(Arc::new(round)) })
    })
}

/// Number of threads for one encode: the configured number, up to the limit that admission assumes.
pub(super) fn threads(settings: &EncodingSettings, limit: u32) -> NonZeroUsize {
    NonZeroUsize::new(limit as usize).map_or(NonZeroUsize::MIN, |limit| settings.threads.min(limit))
}

/// Returns what to encode; `None` if the sealing is obsolete.
fn read_recipe(state: &State, uid: RoundUid, reseal: u32) -> Option<Recipe> {
    Recipe::of(state.live_round(uid).filter(|round| round.reseal() == reseal)?)
}
