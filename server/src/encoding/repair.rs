//! Repairs a held round in which a [check](super::rehash) has found damage.

use std::sync::Arc;

use tokio::task::spawn_blocking;

use super::{DamagedPart, LoadedRound, damage::DamageTracker, loader::Loader, rehash::IntegrityCheck};
use crate::storage::StorageError;

/// What has become of a damaged round.
pub(super) enum Repair {
    /// Its files are intact, or were written again.
    Done,
    /// It is no longer held: its encoding has to be fetched, or its hint computed.
    Obtain,
    /// Its files could not be written. This table may be the last copy, so it must stay in memory until they are.
    Store(Arc<LoadedRound>),
}

/// A table that has changed in memory is evicted. A damaged file is written again from memory that is intact, which works without
/// the network, and even if the files of all members are damaged.
pub(super) async fn repair(check: IntegrityCheck, loader: &Loader, damages: &DamageTracker) -> Repair {
    let IntegrityCheck { held, table, memory_is_intact, encoding_file_is_intact, hint_file_is_intact } = check;
    let uid = held.uid;
    if !memory_is_intact {
        damages.record(uid, DamagedPart::Memory);
        loader.pool.remove(uid);
    }
    let files = [
        (hint_file_is_intact, DamagedPart::HintFile, held.files.hint),
        (encoding_file_is_intact, DamagedPart::EncodingFile, held.files.encoding),
    ];
    let mut damaged = Vec::new();
    for (_, part, digest) in files.into_iter().filter(|(is_intact, ..)| !is_intact) {
        damages.record(uid, part);
        damaged.push(digest);
    }
    if damaged.is_empty() {
        return Repair::Done;
    }
    let (files, table) = (Arc::clone(&loader.files), table.upgrade().filter(|_| memory_is_intact));
    let fallback = table.clone().map_or(Repair::Obtain, Repair::Store);
    let rewriting = spawn_blocking(move || {
        damaged.into_iter().try_for_each(|digest| files.set_aside(digest))?;
        let Some(table) = table else { return Ok(Repair::Obtain) };
        files.write_rounds(&[table])?;
        Ok::<_, StorageError>(Repair::Done)
    });
    match rewriting.await {
        Ok(Ok(repair)) => repair,
        Ok(Err(error)) => {
            tracing::warn!(%uid, %error, "could not replace a damaged file; trying again later");
            fallback
        }
        // The runtime is shutting down.
        Err(_) => fallback,
    }
}
