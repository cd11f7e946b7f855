//! Settings, a wait, and a small round in memory and as files, for tests.

use std::{num::NonZeroUsize, sync::Arc, time::Duration};

use silhouette_pir::{
    Plan,
    okvs::{self, CellSeed, HashSeed, ValueLayout},
};

use super::{EncodingSettings, LoadedRound, files::EncodingFiles, held::FileDigests, loader::Loader, pool::Pool};
use crate::{ids::RoundUid, memory_shares::MemoryShares, storage::Keyring};

pub(super) const UID: RoundUid = RoundUid([1; 16]);

/// Number of threads for computing the hint.
pub(super) const THREADS: NonZeroUsize = NonZeroUsize::MIN;

pub(crate) fn settings() -> EncodingSettings {
    EncodingSettings {
        threads: THREADS,
        memory: MemoryShares { budget_bytes: 8 << 30 },
        part_bytes: 1 << 16,
        rehash_interval: Duration::from_hours(1),
        observe_encode: Arc::new(|_| ()),
        observe_rehash: Arc::new(|| ()),
        observe_damage: Arc::new(|_| ()),
    }
}

/// A loader with ample memory, for which no round is held yet.
pub(super) fn loader(files: EncodingFiles) -> Arc<Loader> {
    let (pool, (suspects, _)) = (Pool::new(settings().memory), tokio::sync::mpsc::channel(1));
    Arc::new(Loader::new(Arc::new(pool), Arc::new(files), THREADS, suspects))
}

/// Waits for a condition that is not part of the member's status.
pub(crate) async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let waiting = async {
        while !holds() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_mins(1), waiting).await.unwrap_or_else(|_| panic!("never: {what}"));
}

pub(super) fn plan() -> Plan {
    Plan::new(1024, ValueLayout::Fixed { bytes: 8 }, 6).expect("a plan")
}

/// Returns a different round for each `seed`.
pub(crate) fn round(seed: u8) -> LoadedRound {
    round_of(UID, seed)
}

pub(super) fn round_of(uid: RoundUid, seed: u8) -> LoadedRound {
    let plan = plan();
    let (hash_seed, cell_seed) = (HashSeed::from_bytes([1; 32]), CellSeed::from_bytes([seed; 32]));
    let accept = |encoding: &okvs::Encoding| plan.accepts(encoding, NonZeroUsize::MIN);
    let pairs = [(b"key", [3; 8])];
    let encoding = okvs::encode(&pairs, plan.shape(), &hash_seed, &cell_seed, THREADS, accept).expect("an encoding");
    LoadedRound::make(uid, &plan, &encoding, THREADS).expect("a round")
}

/// Creates a directory with the encrypted files of a round.
pub(super) fn stored(round: &LoadedRound) -> (tempfile::TempDir, EncodingFiles, FileDigests) {
    let agreed = FileDigests { encoding: round.encoding_digest(), hint: round.hint_digest() };
    let directory = tempfile::tempdir().expect("a directory");
    let (_, keys) = Keyring::open(&directory.path().join("keys")).expect("the keys open");
    let files = EncodingFiles::open(directory.path().to_owned(), Arc::new(keys)).expect("the directory opens");
    files.write(UID, agreed.encoding, &[&round.encoding()]).expect("written");
    files.write(UID, agreed.hint, &[&round.hint()]).expect("written");
    (directory, files, agreed)
}
