//! The key of a ledger's digests.
//!
//! A ledger notices by digests that a partition or its values have changed during a run. Anyone could test a guess of
//! edges against a plain digest, so they have a random key. The key is beside the ledger, not in it, so that the whole
//! ledger can be given to an auditor.

use std::{fmt, fs, io::Write as _, path::Path};

use silhouette_files::{PRIVATE, StagedFile};

use crate::migration::is_plain_digest;

/// How many hexadecimal digits of a digest say which key it has.
const ID_DIGITS: usize = 8;

/// The key of a ledger's digests.
#[derive(Default)]
pub(super) struct Key([u8; blake3::KEY_LEN]);

impl Key {
    /// Reads `3.ledger.key` beside `3.ledger`, or makes it. Where that is impossible, as in a directory that is not
    /// writable, the key lasts for this process only: the budget does not depend on it.
    pub(super) fn beside(ledger: &Path) -> Result<Self, getrandom::Error> {
        let path = ledger.with_added_extension("key");
        if let Some(key) = fs::read(&path).ok().and_then(|content| content.try_into().ok()) {
            return Ok(Self(key));
        }
        let mut key = Self::default();
        getrandom::fill(&mut key.0)?;
        StagedFile::write(&path, PRIVATE, |file| file.write_all(&key.0)).and_then(StagedFile::create).ok();
        Ok(key)
    }

    /// What a ledger records in place of a plain digest. It differs for each `place`, so that it does not show whether
    /// two releases or runs had the same input.
    pub(super) fn conceal(&self, place: &str, plain: &str) -> String {
        let digest = blake3::keyed_hash(&self.0, format!("{plain} {place}").as_bytes());
        format!("{}:{digest}", self.id())
    }

    /// Whether a recorded digest is known to be that of something else. One with a lost key shows nothing.
    pub(super) fn differs(&self, recorded: &str, place: &str, plain: &str) -> bool {
        if is_plain_digest(recorded) {
            return recorded != plain;
        }
        recorded.starts_with(&self.id()) && recorded != self.conceal(place, plain)
    }

    fn id(&self) -> String {
        blake3::keyed_hash(&self.0, b"id").to_hex()[..ID_DIGITS].to_owned()
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Key").field(&self.id()).finish()
    }
}
