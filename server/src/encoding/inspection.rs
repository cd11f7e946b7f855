//! Finds out whether the files of a Ready round are on disk, without loading it. Blocks.
//!
//! That shows a lost key, a missing file and a wrong length at once. Other damage shows when a file is read or
//! [hashed again](super::rehash).

use std::num::NonZeroUsize;

use super::{
    DamagedPart, LoadedRound,
    damage::DamageTracker,
    files::EncodingFiles,
    held::{FileDigests, Format, HeldRound, RoundFile},
};
use crate::{
    ids::{Digest, RoundUid},
    storage::StorageError,
};

/// More than the header of an encoding.
const START_BYTES: usize = 256;

/// What is on disk.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum StoredFiles {
    Both(HeldRound),
    /// The hint can be [computed](Inspection::restore_hint).
    OnlyEncoding(HeldRound),
    /// The round has to be fetched or encoded.
    NoEncoding,
}

/// A look at the files of one round. Those that are damaged are set aside.
pub(super) struct Inspection<'a> {
    pub(super) files: &'a EncodingFiles,
    pub(super) damages: &'a DamageTracker,
    pub(super) uid: RoundUid,
}

impl Inspection<'_> {
    pub(super) fn find(&self, format: &Format, agreed: FileDigests) -> Result<StoredFiles, StorageError> {
        let found = self.find_files(format, agreed);
        self.damages.set_obstacle(self.uid, found.as_ref().err());
        found
    }

    fn find_files(&self, format: &Format, agreed: FileDigests) -> Result<StoredFiles, StorageError> {
        let encoding = self.files.read_start(self.uid, agreed.encoding, START_BYTES);
        let Some((start, length)) = self.unless_damaged(encoding, agreed.encoding, DamagedPart::EncodingFile)? else {
            return Ok(StoredFiles::NoEncoding);
        };
        let Ok(held) = HeldRound::of_file(self.uid, format, agreed, (&start, length)) else {
            self.set_aside(agreed.encoding, DamagedPart::EncodingFile)?;
            return Ok(StoredFiles::NoEncoding);
        };
        if held.table.is_none() {
            return Ok(StoredFiles::Both(held));
        }
        let hint = self.files.read_start(self.uid, agreed.hint, 0);
        match self.unless_damaged(hint, agreed.hint, DamagedPart::HintFile)? {
            Some((_, length)) if length == held.file_bytes(RoundFile::Hint) => return Ok(StoredFiles::Both(held)),
            Some(_) => self.set_aside(agreed.hint, DamagedPart::HintFile)?,
            None => {}
        }
        Ok(StoredFiles::OnlyEncoding(held))
    }

    /// Loads a round that lacks its hint, and stores the hint. Returns `None` if the encoding turns out to be damaged.
    pub(super) fn restore_hint(
        &self,
        held: &HeldRound,
        threads: NonZeroUsize,
    ) -> Result<Option<LoadedRound>, StorageError> {
        let FileDigests { encoding, hint } = held.files;
        let file = self.files.read(self.uid, encoding, threads);
        let Some(file) = self.unless_damaged(file, encoding, DamagedPart::EncodingFile)? else { return Ok(None) };
        let Ok(table) = LoadedRound::read(self.uid, &held.format(), (file, encoding), (None, hint), threads) else {
            return self.set_aside(encoding, DamagedPart::EncodingFile).map(|()| None);
        };
        self.files.write(self.uid, hint, &[&table.hint()])?;
        Ok(Some(table))
    }

    /// A file that cannot be decrypted or has a bad sector is set aside, so that the round is obtained from elsewhere. After any
    /// other error, such as a missing permission, the file is kept.
    fn unless_damaged<T>(
        &self,
        read: Result<Option<T>, StorageError>,
        digest: Digest,
        part: DamagedPart,
    ) -> Result<Option<T>, StorageError> {
        match read {
            Err(error) if !error.is_obstacle() => {
                tracing::warn!(uid = %self.uid, %error, "cannot read a stored file of the round");
                self.set_aside(digest, part).map(|()| None)
            }
            read => read,
        }
    }

    fn set_aside(&self, digest: Digest, part: DamagedPart) -> Result<(), StorageError> {
        self.damages.record(self.uid, part);
        self.files.set_aside(digest)
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, sync::Arc};

    use super::*;
    use crate::encoding::fixture::{THREADS, UID, plan, round, stored};

    /// Whether the round is held after an inspection, and the damage that was recorded.
    fn inspect(files: &EncodingFiles, agreed: FileDigests) -> (Option<HeldRound>, Option<DamagedPart>) {
        let damages = DamageTracker::new(Arc::new(|_| ()));
        let inspection = Inspection { files, damages: &damages, uid: UID };
        let held = match inspection.find(&Format::Table(plan()), agreed).expect("the disk works") {
            StoredFiles::Both(held) => Some(held),
            StoredFiles::OnlyEncoding(held) => {
                inspection.restore_hint(&held, THREADS).expect("the disk works").map(|table| table.held())
            }
            StoredFiles::NoEncoding => None,
        };
        (held, damages.watch().borrow().get(&UID).copied())
    }

    #[test]
    fn a_stored_round_is_described_as_if_it_were_loaded() {
        let round = round(2);
        let (_directory, files, agreed) = stored(&round);
        assert_eq!(inspect(&files, agreed), (Some(round.held()), None));
        assert_eq!(inspect(&files, FileDigests { encoding: Digest([9; 32]), ..agreed }), (None, None));
    }

    #[test]
    fn an_encoding_that_is_truncated_or_has_an_altered_start_is_set_aside() {
        for damage in [|bytes: &mut Vec<u8>| bytes.truncate(1000), |bytes: &mut Vec<u8>| bytes[1000] ^= 1] {
            let (directory, files, agreed) = stored(&round(2));
            let path = directory.path().join(agreed.encoding.to_string());
            let mut bytes = fs::read(&path).expect("it is there");
            damage(&mut bytes);
            fs::write(&path, &bytes).expect("written");
            assert_eq!(inspect(&files, agreed), (None, Some(DamagedPart::EncodingFile)));
            assert!(!path.exists());
            assert_eq!(fs::read(path.with_extension("damaged")).expect("it is kept"), bytes);
        }
    }

    #[test]
    fn a_missing_or_truncated_hint_is_computed_again() {
        let round = round(2);
        let (directory, files, agreed) = stored(&round);
        let path = directory.path().join(agreed.hint.to_string());
        let whole = fs::read(&path).expect("it is there");
        fs::write(&path, &whole[..1000]).expect("written");
        assert_eq!(inspect(&files, agreed), (Some(round.held()), Some(DamagedPart::HintFile)));
        assert_eq!(fs::read(&path).expect("it is there again"), whole);
        assert_eq!(fs::read(path.with_extension("damaged")).expect("it is kept"), whole[..1000]);
        fs::remove_file(&path).expect("removed");
        assert_eq!(inspect(&files, agreed), (Some(round.held()), None));
        assert_eq!(fs::read(&path).expect("it is there again"), whole);
    }
}
