//! Converts the data directory of an earlier release to today's formats, when it is opened.
//!
//! These formats are not replicated, and Silhouette 0.9 reads them at any cluster version. So the conversion goes by what is on
//! the disk. A crash may interrupt it anywhere, and the next start then continues it:
//!
//! 1. The identity is marked, which keeps out the releases that cannot read what follows.
//! 2. Keys that have a file of their own, `keys/UID` or `keys/UID.encoding`, are copied to the [slots](super::key_slots).
//! 3. Once those are synced, the files are overwritten and removed.
//!
//! Encodings in plaintext are [converted in the background](crate::encoding), since they may be large.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write as _},
    path::Path,
};

use silhouette_cipher::KEY_BYTES;
use silhouette_proto::MINIMUM_VERSION;
use zeroize::Zeroizing;

use super::{
    Identity, StorageError,
    files::sync_directory,
    key_slots::{self, KeyName, KeySlots, Purpose},
    round_key::RoundKey,
};

/// Keeps the releases that cannot read today's formats from opening the directory.
pub(super) fn mark_identity(identity: &mut Identity, directory: &Path) -> Result<(), StorageError> {
    identity.prepare_version(MINIMUM_VERSION, directory)
}

/// Moves the keys that have a file of their own into the slots, and returns those that the slots did not have yet.
pub(super) fn move_key_files(directory: &Path, slots: &KeySlots) -> io::Result<Vec<(KeyName, RoundKey)>> {
    let (mut keys, mut files) = (Vec::new(), Vec::new());
    for file in fs::read_dir(directory)? {
        let path = file?.path();
        let Some(name) = key_name(&path) else { continue };
        // If the slots have this key, its file may already be overwritten. A file that a crash has cut short was never used.
        if !slots.contains(name) {
            keys.extend(RoundKey::read(&Zeroizing::new(fs::read(&path)?)).map(|key| (name, key)));
        }
        files.push(path);
    }
    if files.is_empty() {
        return Ok(keys);
    }
    slots.store(&keys)?;
    for path in &files {
        let mut file = OpenOptions::new().write(true).open(path)?;
        file.write_all(&[0; KEY_BYTES])?;
        file.sync_all()?;
        fs::remove_file(path)?;
    }
    sync_directory(directory)?;
    tracing::info!(keys = files.len(), "moved the keys of rounds into {}", key_slots::FILE);
    Ok(keys)
}

/// What the key in a file with this name belongs to.
fn key_name(path: &Path) -> Option<KeyName> {
    let name = path.file_name()?.to_str()?;
    let (purpose, uid) = name.strip_suffix(".encoding").map_or((Purpose::Pairs, name), |uid| (Purpose::Encoding, uid));
    Some((purpose, uid.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use std::{fs::File, io::Read as _};

    use super::*;
    use crate::{
        ids::RoundUid,
        storage::{Keyring, Store},
    };

    const UID: RoundUid = RoundUid([9; 16]);

    /// The first byte of the round's key for pairs, and of that for its encoding.
    fn keys(directory: &Path) -> [Option<u8>; 2] {
        let (pairs, encodings) = Keyring::open(directory).unwrap();
        assert!(fs::read_dir(directory).unwrap().all(|file| file.unwrap().file_name() == key_slots::FILE));
        [pairs, encodings].map(|keyring| keyring.get(UID).map(|key| key.bytes()[0]))
    }

    #[test]
    fn key_files_move_into_the_slots_and_are_overwritten() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(UID.to_string());
        fs::write(&path, [1; KEY_BYTES]).unwrap();
        fs::write(path.with_extension("encoding"), [2; KEY_BYTES]).unwrap();
        // An open file shows what happens to its blocks.
        let (mut before, mut content) = (File::open(&path).unwrap(), Vec::new());
        for _ in 0..2 {
            assert_eq!(keys(directory.path()), [Some(1), Some(2)]);
        }
        before.read_to_end(&mut content).unwrap();
        assert_eq!(content, [0; KEY_BYTES]);
    }

    #[test]
    fn a_file_that_was_overwritten_just_before_a_crash_does_not_replace_its_key() {
        let directory = tempfile::tempdir().unwrap();
        for content in [[1; KEY_BYTES], [0; KEY_BYTES]] {
            fs::write(directory.path().join(UID.to_string()), content).unwrap();
            assert_eq!(keys(directory.path()), [Some(1), None]);
        }
    }

    #[test]
    fn a_key_file_cut_short_by_a_crash_is_removed() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join(UID.to_string()), [1; 5]).unwrap();
        assert_eq!(keys(directory.path()), [None, None]);
    }

    #[test]
    fn the_first_release_refuses_its_directory_with_advice_once_that_was_opened() {
        /// The forms that Silhouette 0.1 accepts. Its error quotes any other.
        #[derive(Debug, serde::Deserialize)]
        #[serde(rename_all = "camelCase", tag = "state")]
        enum IdentityOfFirstRelease {
            Uninitialised {},
            Member {},
        }
        let directory = tempfile::tempdir().unwrap();
        let instance = Store::open(directory.path()).unwrap().identity().instance();
        let path = directory.path().join("identity.json");
        let first =
            format!(r#"{{"state": "member", "instance": "{instance}", "cluster": "c1", "id": 2, "removed": false}}"#);
        fs::write(&path, first).unwrap();
        let opened = Store::open(directory.path()).unwrap().identity();
        assert!(matches!(opened, Identity::Member { version: MINIMUM_VERSION, removed: false, .. }), "{opened:?}");
        let error = serde_json::from_slice::<IdentityOfFirstRelease>(&fs::read(path).unwrap()).unwrap_err().to_string();
        assert!(error.contains("written by silhouette 0.2 or later: install that again"), "{error}");
    }
}
