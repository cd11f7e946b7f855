//! Hashes held rounds again from time to time: the hint and matrix in memory, and both files.
//!
//! Only one round is checked at a time, slowly, so that queries are hardly affected. A check keeps no table in memory. But
//! while there is free memory, it loads the tables that it has checked, so that their files can be repaired from there.

use std::{
    io,
    ops::Range,
    sync::{Arc, Weak},
    time::Duration,
};

use blake3::Hasher;
use silhouette_pir::{hint_hasher, okvs::file_hasher};
use tokio::{
    sync::mpsc,
    task::{JoinError, spawn_blocking},
    time::{Instant, sleep, sleep_until},
};

use super::{
    LoadedRound,
    files::EncodingFiles,
    held::{HeldRound, RoundFile},
    loader::Loader,
    stored_file::StoredFile,
};
use crate::{
    ids::{Digest, RoundUid},
    storage::is_obstacle,
};

/// Bytes hashed at a time, which takes about a millisecond of one core ...
const PIECE_BYTES: usize = 1 << 20;
/// ... and the pause after them. Together: 3 % of one core, 32 MiB per second.
const PIECE_PAUSE: Duration = Duration::from_millis(31);

/// The result of checking one round.
pub(super) struct IntegrityCheck {
    pub(super) held: Arc<HeldRound>,
    /// The table that was in memory, and has been checked.
    pub(super) table: Weak<LoadedRound>,
    /// Whether the data in memory is as it was when loaded, if there is any.
    pub(super) memory_is_intact: bool,
    pub(super) encoding_file_is_intact: bool,
    pub(super) hint_file_is_intact: bool,
}

impl IntegrityCheck {
    pub(super) fn is_intact(&self) -> bool {
        self.memory_is_intact && self.encoding_file_is_intact && self.hint_file_is_intact
    }
}

/// Checks all held rounds every `interval`, or continuously if a check takes longer, and sends what has changed. The first check
/// begins at once, because a start looks only at the beginning of each file. `observe` is called for each round that was checked.
pub(super) async fn rehash(
    loader: Arc<Loader>,
    interval: Duration,
    observe: Arc<dyn Fn() + Send + Sync>,
    checks: mpsc::Sender<IntegrityCheck>,
) {
    loop {
        let next = Instant::now() + interval;
        for uid in loader.registry.stored().into_iter().map(|held| held.uid) {
            // The round may have ended since.
            let Some(held) = loader.registry.get(uid).filter(|_| loader.registry.unstored(uid).is_none()) else {
                continue;
            };
            let check = tokio::select! {
                check = check_round(&held, &loader, PIECE_PAUSE) => check,
                // A large round takes minutes, and once it has ended, other rounds count on its disk space.
                () = loader.registry.until(uid, false) => continue,
            };
            // An error means that the runtime is shutting down.
            let Ok(check) = check else { return };
            if check.is_intact() && loader.refill(&held).await {
                sleep(PIECE_PAUSE).await;
            }
            observe();
            if !check.is_intact() && checks.send(check).await.is_err() {
                return;
            }
        }
        // The pause prevents a busy loop if no rounds are held and the interval is very short.
        sleep_until(next.max(Instant::now() + PIECE_PAUSE)).await;
    }
}

/// Checks the rounds whose files could not be read, at full speed, and sends what has changed.
pub(super) async fn check_suspects(
    loader: Arc<Loader>,
    mut suspects: mpsc::Receiver<Arc<HeldRound>>,
    checks: mpsc::Sender<IntegrityCheck>,
) {
    while let Some(held) = suspects.recv().await {
        if loader.registry.is_current(&held)
            && let Ok(check) = check_round(&held, &loader, Duration::ZERO).await
            && !check.is_intact()
            && checks.send(check).await.is_err()
        {
            return;
        }
    }
}

/// The data to hash again.
enum Source {
    Hint(Weak<LoadedRound>),
    Content(Weak<LoadedRound>),
    File(StoredFile),
}

impl Source {
    /// Adds a range of the data to a hash. Fails if a table has been evicted.
    fn add(&self, range: Range<usize>, hasher: &mut Hasher) -> io::Result<()> {
        let loaded = |round: &Weak<LoadedRound>| round.upgrade().ok_or(io::ErrorKind::NotFound);
        match self {
            Self::Hint(round) => hasher.update(&loaded(round)?.hint()[range]),
            Self::Content(round) => hasher.update(&loaded(round)?.content()[range]),
            Self::File(file) => hasher.update(&file.read_range(range)?),
        };
        Ok(())
    }
}

async fn check_round(held: &Arc<HeldRound>, loader: &Loader, pause: Duration) -> Result<IntegrityCheck, JoinError> {
    let is_intact = async |file, hasher| {
        let (digest, length) = (held.files.of_file(file), held.file_bytes(file) as usize);
        if length == 0 { Ok(true) } else { is_stored(&loader.files, held.uid, (digest, length), hasher, pause).await }
    };
    let encoding_file_is_intact = is_intact(RoundFile::Encoding, file_hasher as fn() -> Hasher).await?;
    let hint_file_is_intact = is_intact(RoundFile::Hint, hint_hasher).await?;
    // Memory comes last, since damaged files are written again from it.
    let table = loader.pool.peek(held).as_ref().map_or_default(Arc::downgrade);
    let solution = table.upgrade().map_or_default(|table| table.solution().map_or_default(Arc::downgrade));
    let memory_is_intact = is_unchanged(&table, pause).await? && is_unchanged(&solution, pause).await?;
    Ok(IntegrityCheck { held: Arc::clone(held), table, memory_is_intact, encoding_file_is_intact, hint_file_is_intact })
}

/// Whether the hint and the content of a round are as they were when it was loaded.
pub(crate) async fn is_intact_in_memory(round: &Arc<LoadedRound>) -> Result<bool, JoinError> {
    is_unchanged(&Arc::downgrade(round), PIECE_PAUSE).await
}

/// Likewise. A table that is evicted meanwhile no longer matters, and counts as unchanged.
async fn is_unchanged(table: &Weak<LoadedRound>, pause: Duration) -> Result<bool, JoinError> {
    let expected = |round: Arc<LoadedRound>| {
        [
            (Source::Hint(table.clone()), round.hint().len(), hint_hasher as fn() -> Hasher, round.hint_digest()),
            (Source::Content(table.clone()), round.content().len(), file_hasher, round.content_digest()),
        ]
    };
    for (source, length, hasher, digest) in table.upgrade().map(expected).into_iter().flatten() {
        if hash(source, length, hasher(), pause).await?.is_ok_and(|found| found != digest) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Whether a file with this digest and length is stored. An error that says nothing about the file does not count as damage.
async fn is_stored(
    files: &EncodingFiles,
    uid: RoundUid,
    (digest, length): (Digest, usize),
    hasher: fn() -> Hasher,
    pause: Duration,
) -> Result<bool, JoinError> {
    // If a plaintext file is encrypted during the check, it is overwritten and replaced by a new file, which is then
    // checked.
    for _ in 0..2 {
        let found = match files.open_file(uid, digest).inspect(StoredFile::forget_cached) {
            Ok(file) if file.length() == length as u64 => hash(Source::File(file), length, hasher(), pause).await?,
            Ok(_) => continue,
            Err(error) => Err(error),
        };
        match found {
            Ok(found) if found == digest => return Ok(true),
            Err(error) if is_obstacle(&error) => {
                tracing::warn!(%uid, %digest, %error, "skipped the check of a round's file");
                return Ok(true);
            }
            _ => {}
        }
    }
    Ok(false)
}

/// Hashes a source piece by piece, with a `pause` after each.
async fn hash(
    mut source: Source,
    length: usize,
    mut hasher: Hasher,
    pause: Duration,
) -> Result<io::Result<Digest>, JoinError> {
    for from in (0..length).step_by(PIECE_BYTES) {
        let range = from..length.min(from + PIECE_BYTES);
        let piece = spawn_blocking(move || {
            let added = source.add(range, &mut hasher);
            (source, hasher, added)
        });
        let added;
        (source, hasher, added) = piece.await?;
        if let Err(error) = added {
            return Ok(Err(error));
        }
        sleep(pause).await;
    }
    Ok(Ok(Digest(*hasher.finalize().as_bytes())))
}

#[cfg(test)]
mod tests {
    use std::{fs, pin::pin};

    use futures::FutureExt as _;

    use super::*;
    use crate::encoding::fixture::{UID, loader, round, stored, until};

    /// Whether memory, the encoding's file and the hint's file are intact.
    async fn intact_parts(round: LoadedRound, files: EncodingFiles) -> [bool; 3] {
        let (loader, held) = (loader(files), Arc::new(round.held()));
        loader.pool.insert(Arc::new(round), loader.pool.acquire(0).await.expect("it fits"));
        let check = check_round(&held, &loader, Duration::ZERO).await.expect("the runtime works");
        [check.memory_is_intact, check.encoding_file_is_intact, check.hint_file_is_intact]
    }

    #[tokio::test]
    async fn an_unchanged_round_is_intact() {
        let round = round(1);
        let (_directory, files, _) = stored(&round);
        assert_eq!(intact_parts(round, files).await, [true; 3]);
    }

    #[tokio::test]
    async fn a_check_keeps_no_table_in_memory() {
        let round = Arc::new(round(1));
        let table = Arc::downgrade(&round);
        let mut check = pin!(is_unchanged(&table, Duration::from_hours(1)));
        assert!(check.as_mut().now_or_never().is_none());
        drop(round);
        until("it is released", || table.strong_count() == 0).await;
    }

    #[tokio::test]
    async fn the_first_check_begins_at_once_and_loads_what_fits() {
        let round = round(1);
        let (_directory, files, _) = stored(&round);
        let (loader, (checks, _found)) = (loader(files), mpsc::channel(1));
        loader.registry.put(round.held(), None);
        tokio::spawn(rehash(Arc::clone(&loader), Duration::from_hours(1), Arc::new(|| ()), checks));
        until("it is loaded", || loader.pool.peek(&round.held()).is_some()).await;
    }

    #[tokio::test]
    async fn each_part_that_changed_in_memory_is_noticed() {
        let (same, other) = (round(1), round(2));
        for (hint, matrix) in [(&other, &same), (&same, &other)] {
            let changed = Arc::new(round(1).with_digests_of(hint, matrix));
            assert!(!is_intact_in_memory(&changed).await.expect("the runtime works"));
        }
    }

    #[tokio::test]
    async fn a_byte_that_changed_in_a_file_is_noticed_wherever_it_is() {
        let round = round(1);
        for place in [|_| 0, |length| length / 2, |length| length - 1] {
            let (directory, files, agreed) = stored(&round);
            let path = directory.path().join(agreed.encoding.to_string());
            let mut bytes = fs::read(&path).expect("it is there");
            let position: usize = place(bytes.len());
            bytes[position] ^= 1;
            fs::write(&path, bytes).expect("written");
            let intact =
                is_stored(&files, UID, (agreed.encoding, round.encoding_bytes()), file_hasher, Duration::ZERO).await;
            assert!(!intact.expect("the runtime works"), "byte {position}");
        }
    }

    #[tokio::test]
    async fn missing_files_and_files_of_another_length_are_damaged() {
        let round = round(1);
        let (directory, files, agreed) = stored(&round);
        let hint = directory.path().join(agreed.hint.to_string());
        fs::write(&hint, [round.hint().as_ref(), b"more"].concat()).expect("written");
        fs::remove_file(directory.path().join(agreed.encoding.to_string())).expect("removed");
        assert_eq!(intact_parts(round, files).await, [true, false, false]);
    }
}
