//! Encrypts the encodings that were stored in plaintext, as they are in every cluster of Silhouette 0.1.
//!
//! A file is never deleted here because the state does not name it. Its report, and the entry that shreds its pairs, may be in
//! the log and not applied yet.

use std::{
    fs::{File, OpenOptions},
    io::{self, Seek as _},
    sync::Arc,
    time::Duration,
};

use silhouette_pir::{hint_hasher, okvs::file_hasher};
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

use super::{
    files::{EncodingFiles, digest_of, remove},
    held::FileDigests,
    stored_file::is_encrypted,
};
use crate::{
    consensus::Consensus,
    ids::{Digest, MemberId, RoundUid},
    state::{Round, State},
    storage::StorageError,
};

/// Pause before the next pass. Files are left if they are not reported yet, or if the disk is full.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

/// Returns once no file is left in plaintext.
pub(super) async fn encrypt_stored(consensus: Consensus, files: Arc<EncodingFiles>) {
    loop {
        let listed = Arc::clone(&files);
        match spawn_blocking(move || has_plaintext(&listed)).await {
            Ok(Ok(true)) => {}
            Ok(Err(error)) => tracing::warn!(%error, "could not check all encodings for plaintext; trying again"),
            // The task fails only if the runtime is shutting down.
            Ok(Ok(false)) | Err(_) => return,
        }
        let rounds = stored_rounds(&consensus.state(), consensus.member_id());
        for (uid, stored) in rounds {
            let (begun, files) = (Instant::now(), Arc::clone(&files));
            if let Ok(Err(error)) = spawn_blocking(move || encrypt(&files, uid, stored)).await {
                tracing::warn!(%uid, %error, "could not encrypt the files of an encoding; trying again");
            }
            // Leave the disk to raft's log for at least half of the time.
            sleep(begun.elapsed()).await;
        }
        sleep(RETRY_PAUSE).await;
    }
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

/// Encrypts those files of a round that are stored in plaintext. A file whose digest is wrong is removed; it will
/// be written again from memory, or fetched.
fn encrypt(files: &EncodingFiles, uid: RoundUid, digests: FileDigests) -> Result<(), StorageError> {
    for (digest, mut hasher) in [(digests.encoding, file_hasher()), (digests.hint, hint_hasher())] {
        let _exclusive = files.converting.write();
        let path = files.path(digest);
        let failed = || StorageError::file("encrypt", &path);
        let mut plaintext = match OpenOptions::new().read(true).write(true).open(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            opened => opened.map_err(failed())?,
        };
        if is_encrypted(&plaintext).map_err(failed())? {
            continue;
        }
        hasher.update_reader(&plaintext).map_err(failed())?;
        if Digest(*hasher.finalize().as_bytes()) == digest {
            plaintext.rewind().map_err(failed())?;
            files.replace_encrypted(uid, digest, |file| io::copy(&mut plaintext, file).map(drop))?;
        } else {
            remove(&path)?;
        }
    }
    Ok(())
}

/// Whether any file is in plaintext. Damaged files do not count but are removed, because only files with the right
/// digest may be encrypted.
fn has_plaintext(files: &EncodingFiles) -> Result<bool, StorageError> {
    let mut found = false;
    for path in files.list()? {
        let Some((_, is_damaged)) = digest_of(&path) else { continue };
        match File::open(&path).and_then(|file| is_encrypted(&file)) {
            Ok(false) if is_damaged => remove(&path)?,
            Ok(encrypted) => found |= !encrypted,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(StorageError::file("read", path)(error)),
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs, io::Read as _, num::NonZeroUsize};

    use super::*;
    use crate::encoding::fixture::{UID, round, stored};

    #[test]
    fn files_in_plaintext_are_encrypted_and_none_is_left() {
        let round = round(1);
        let (_directory, files, agreed) = stored(&round);
        let [encoding, hint, unnamed] =
            [agreed.encoding, agreed.hint, Digest([1; 32])].map(|digest| files.path(digest));
        let set_aside = files.path(Digest([2; 32])).with_extension("damaged");
        fs::write(&encoding, round.encoding()).expect("written");
        for path in [&hint, &unnamed, &set_aside] {
            fs::write(path, b"something else").expect("written");
        }
        // An open file handle shows what happens to the file's blocks.
        let mut before = File::open(&encoding).expect("it is there");

        encrypt(&files, UID, agreed).expect("encrypted");
        assert!(has_plaintext(&files).expect("read") && unnamed.exists(), "the state may name it later");
        assert_eq!(files.read(UID, agreed.encoding, NonZeroUsize::MIN).expect("read"), Some(round.encoding()));
        assert!(is_encrypted(&File::open(encoding).expect("it is there")).expect("read"));
        let mut content = Vec::new();
        before.read_to_end(&mut content).expect("read");
        assert!(content.len() == round.encoding_bytes() && content.iter().all(|byte| *byte == 0));
        assert!(!hint.exists() && !set_aside.exists(), "damaged ones are removed");
        files.retain(&agreed.digests().into(), &BTreeSet::new()).expect("removed");
        assert!(!has_plaintext(&files).expect("read"));
    }
}
