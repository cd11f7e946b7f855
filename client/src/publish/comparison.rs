//! Compares a repeated publication with a Ready round, whose nodes have destroyed the pairs and cannot do so any more.
//!
//! The round is downloaded whole, so the nodes learn nothing about the pairs that are compared.

use super::Chunks;
use crate::{Client, Downloads, Error, OnConflict, Reason, Refusal, RoundUid};

/// The largest download for a comparison. It is enough for a round of a million values of the default length.
const MAX_DOWNLOAD_BYTES: u64 = 128 << 20;

/// Why pairs cannot be compared with a round's. Each message continues a sentence about the round.
#[derive(Debug, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("it allows conflicts, so another worker's value may have replaced one of them")]
    Conflicts,
    #[error("it forbids downloads")]
    DownloadsForbidden,
    #[error("its download would exceed {} MiB", MAX_DOWNLOAD_BYTES >> 20)]
    TooLarge,
    #[error("its download failed: {0}")]
    Download(#[from] Error),
}

/// Whether the round has each of these pairs. A key that the worker published earlier, and now leaves out, is not noticed.
pub(super) async fn has_pairs(client: &Client, round: RoundUid, own: &Chunks) -> Result<bool, Obstacle> {
    if own.pairs() == 0 {
        return Ok(true);
    }
    if client.get_round(round).await?.spec.on_conflict != OnConflict::Reject {
        return Err(Obstacle::Conflicts);
    }
    let shape = client.shape(round).await?;
    if shape.downloads() == Downloads::Forbidden {
        return Err(Obstacle::DownloadsForbidden);
    }
    if shape.encoding_bytes() > MAX_DOWNLOAD_BYTES {
        return Err(Obstacle::TooLarge);
    }
    let lookups = client.get_many(round, own.each_pair().map(|(key, _)| key));
    let are_equal = |found: &[Option<&[u8]>]| own.each_pair().map(|(_, value)| Some(value)).eq(found.iter().copied());
    Ok(lookups.read_downloaded(are_equal).await?)
}

/// The refusal that the nodes gave while they still had the pairs.
pub(super) fn differs(worker: &str) -> Error {
    let message = format!("worker {worker} has already published different content");
    Error::Refused(Refusal::foreseen(Reason::PublicationDiffers, message, &[("worker", worker)]))
}
