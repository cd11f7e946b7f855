//! Reads and writes encoding files, which are encrypted in segments. A file in plaintext is read as it is, until it has been
//! [converted](super::migration).
//!
//! | offset | bytes | |
//! |---|---|---|
//! | 0 | 8 | magic `SILHENC1` |
//! | 8 | 65,552 each | 64 KiB of encrypted content and a 16-byte authentication tag; the last segment may be shorter |
//!
//! The [key](FileKey) depends on the content's digest, and the nonce of each segment is its number. Segments therefore
//! cannot be swapped, and any part of the content can be read separately.

use std::{
    fs::File,
    io::{self, ErrorKind, Read, Seek as _, Write},
    num::NonZeroUsize,
    ops::Range,
    os::unix::fs::FileExt,
};

use bytes::Bytes;
use silhouette_cipher::TAG_BYTES;
use silhouette_okvs::in_parallel;

use crate::storage::{FileKey, forget_cached};

const MAGIC: [u8; 8] = *b"SILHENC1";

/// Bytes of content per segment ...
pub(super) const SEGMENT_BYTES: usize = 64 << 10;
/// ... and bytes of the segment in the file.
const STORED_BYTES: usize = SEGMENT_BYTES + TAG_BYTES;

/// A writer that encrypts content into a file.
pub(super) struct Encryptor<W> {
    file: W,
    key: FileKey,
    /// The content received so far for the next segment.
    segment: Vec<u8>,
    number: u64,
}

impl<W: Write> Encryptor<W> {
    /// Starts an empty file.
    pub(super) fn begin(mut file: W, key: FileKey) -> io::Result<Self> {
        file.write_all(&MAGIC)?;
        Ok(Self { file, key, segment: Vec::with_capacity(STORED_BYTES), number: 0 })
    }

    /// Writes the last segment.
    pub(super) fn finish(mut self) -> io::Result<()> {
        if self.segment.is_empty() { Ok(()) } else { self.end_segment() }
    }

    fn end_segment(&mut self) -> io::Result<()> {
        self.key.encrypt(self.number, &mut self.segment).map_err(io::Error::other)?;
        self.file.write_all(&self.segment)?;
        self.segment.clear();
        self.number += 1;
        Ok(())
    }
}

impl<W: Write> Write for Encryptor<W> {
    fn write(&mut self, content: &[u8]) -> io::Result<usize> {
        let taken = content.len().min(SEGMENT_BYTES - self.segment.len());
        self.segment.extend_from_slice(&content[..taken]);
        if self.segment.len() == SEGMENT_BYTES {
            self.end_segment()?;
        }
        Ok(taken)
    }

    /// Writes nothing: only complete segments are written, and the last one by [`Encryptor::finish`].
    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

pub(super) fn is_encrypted(file: &File) -> io::Result<bool> {
    let mut begin = [0; MAGIC.len()];
    match file.read_exact_at(&mut begin, 0) {
        Ok(()) => Ok(begin == MAGIC),
        Err(error) if error.kind() == ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(error),
    }
}

/// If a file is in plaintext, overwrites it in place and syncs it.
pub(super) fn erase_plaintext(mut file: &File) -> io::Result<()> {
    if is_encrypted(file)? {
        return Ok(());
    }
    let length = file.metadata()?.len();
    file.rewind()?;
    io::copy(&mut io::repeat(0).take(length), &mut file)?;
    file.sync_all()
}

/// A file that is open for reading.
pub(super) struct StoredFile {
    file: File,
    length: u64,
    /// `None` if the file is in plaintext.
    key: Option<FileKey>,
}

impl StoredFile {
    /// Opens a file for reading from its beginning; `key` returns its key if it is encrypted.
    pub(super) fn new(file: File, key: impl FnOnce() -> Option<FileKey>) -> io::Result<Self> {
        let stored = file.metadata()?.len();
        if !is_encrypted(&file)? {
            return Ok(Self { file, length: stored, key: None });
        }
        let key =
            key().ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "the file's encryption key is missing"))?;
        let segments = stored - MAGIC.len() as u64;
        let (whole, rest) = (segments / STORED_BYTES as u64, segments % STORED_BYTES as u64);
        let length = whole * SEGMENT_BYTES as u64 + rest.saturating_sub(TAG_BYTES as u64);
        Ok(Self { file, length, key: Some(key) })
    }

    /// Makes the next reads show what is on the disk.
    pub(super) fn forget_cached(&self) {
        forget_cached(&self.file);
    }

    /// Returns the length of the content in bytes.
    pub(super) fn length(&self) -> u64 {
        self.length
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.key.is_some()
    }

    /// Fills `buffer` with the content that begins at `offset`.
    pub(super) fn read_exact_at(&self, mut buffer: &mut [u8], mut offset: u64) -> io::Result<()> {
        let Some(key) = &self.key else { return self.file.read_exact_at(buffer, offset) };
        let mut stored = vec![0; STORED_BYTES];
        while !buffer.is_empty() {
            let (number, skipped) = (offset / SEGMENT_BYTES as u64, (offset % SEGMENT_BYTES as u64) as usize);
            let remaining = self.length.saturating_sub(number * SEGMENT_BYTES as u64);
            let length = remaining.min(SEGMENT_BYTES as u64) as usize;
            if length <= skipped {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            let stored = &mut stored[..length + TAG_BYTES];
            self.file.read_exact_at(stored, MAGIC.len() as u64 + number * STORED_BYTES as u64)?;
            let (now, later) = buffer.split_at_mut(buffer.len().min(length - skipped));
            let decrypted = if now.len() == length {
                key.decrypt(number, stored, now)
            } else {
                let mut segment = vec![0; length];
                let decrypted = key.decrypt(number, stored, &mut segment);
                now.copy_from_slice(&segment[skipped..skipped + now.len()]);
                decrypted
            };
            decrypted.map_err(|_| io::Error::new(ErrorKind::InvalidData, format!("segment {number} is damaged")))?;
            offset += now.len() as u64;
            buffer = later;
        }
        Ok(())
    }

    pub(super) fn read_range(&self, range: Range<usize>) -> io::Result<Bytes> {
        let mut part = vec![0; range.len()];
        self.read_exact_at(&mut part, range.start as u64)?;
        Ok(part.into())
    }

    /// Reads the whole content. Each of `threads` threads decrypts a run of segments directly into the result.
    pub(super) fn read_all(self, threads: NonZeroUsize) -> io::Result<Vec<u8>> {
        if !self.is_encrypted() {
            let mut content = Vec::with_capacity(self.length as usize);
            (&self.file).read_to_end(&mut content)?;
            return Ok(content);
        }
        let mut content = vec![0; self.length as usize];
        let run = content.len().div_ceil(SEGMENT_BYTES).div_ceil(threads.get()).max(1) * SEGMENT_BYTES;
        let runs = content.chunks_mut(run).zip((0..).step_by(run));
        in_parallel(runs, |(buffer, offset)| self.read_exact_at(buffer, offset))
            .into_iter()
            .collect::<io::Result<()>>()?;
        Ok(content)
    }
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::TestRunner};
    use silhouette_fuzz::{config, disturbed, within};

    use super::*;
    use crate::{
        ids::{Digest, RoundUid},
        storage::Keyring,
    };

    const TWO: NonZeroUsize = NonZeroUsize::MIN.saturating_add(1);

    /// Content in which every segment is different.
    fn content(length: usize) -> Vec<u8> {
        (0..length).map(|position| (position ^ (position >> 8) ^ (position >> 16)) as u8).collect()
    }

    /// Returns a file with this content, and a function that returns its key.
    fn encrypted(content: &[u8]) -> (File, impl Fn() -> Option<FileKey>) {
        let directory = tempfile::tempdir().expect("a directory");
        let (_, keys) = Keyring::open(directory.path()).expect("keys");
        let key = keys.ensure(RoundUid([1; 16])).expect("a key");
        let key = move || Some(key.file_key(Digest([1; 32])));
        let file = tempfile::tempfile().expect("a file");
        let mut encryptor = Encryptor::begin(&file, key().expect("a key")).expect("begun");
        encryptor.write_all(content).expect("written");
        encryptor.finish().expect("finished");
        (file, key)
    }

    #[test]
    fn content_of_any_length_reads_back_whole_and_from_any_offset() {
        for length in [0, 1, SEGMENT_BYTES - 1, SEGMENT_BYTES, SEGMENT_BYTES + 1, 3 * SEGMENT_BYTES + 5] {
            let content = content(length);
            let (file, key) = encrypted(&content);
            let stored = StoredFile::new(file, key).expect("it opens");
            assert!(stored.is_encrypted() && stored.length() == length as u64);
            for from in [0, 1, SEGMENT_BYTES - 1, SEGMENT_BYTES, length.saturating_sub(1)] {
                for to in [from, from + 1, from + SEGMENT_BYTES, length] {
                    let mut part = vec![0; to.saturating_sub(from)];
                    let read = stored.read_exact_at(&mut part, from as u64);
                    match content.get(from..to) {
                        Some(expected) => assert!(read.is_ok() && part == expected, "{from}..{to} of {length}"),
                        None => assert!(read.is_err() || part.is_empty(), "{from}..{to} of {length}"),
                    }
                }
            }
            assert!(stored.read_all(TWO).expect("it reads") == content, "{length} bytes");
        }
    }

    #[test]
    fn no_part_of_the_content_is_in_the_file() {
        let (file, _) = encrypted(&b"x".repeat(100_000));
        let mut stored = vec![0; file.metadata().expect("a length").len() as usize];
        file.read_exact_at(&mut stored, 0).expect("it reads");
        assert!(!stored.windows(4).any(|window| window == b"xxxx"));
    }

    #[test]
    fn a_damaged_segment_is_noticed_and_the_others_are_read() {
        let content = content(3 * SEGMENT_BYTES);
        let (file, key) = encrypted(&content);
        file.write_all_at(b"damage", (MAGIC.len() + STORED_BYTES + 7) as u64).expect("written");
        let stored = StoredFile::new(file, key).expect("it opens");
        let mut segment = vec![0; SEGMENT_BYTES];
        for (number, intact) in [(0, true), (1, false), (2, true)] {
            assert_eq!(stored.read_exact_at(&mut segment, number * SEGMENT_BYTES as u64).is_ok(), intact);
        }
        assert!(stored.read_all(TWO).is_err());
    }

    #[test]
    fn a_corrupted_file_is_refused_or_yields_a_prefix_of_its_content() {
        let content = content(2 * SEGMENT_BYTES + 5);
        let (file, key) = encrypted(&content);
        let mut stored = vec![0; file.metadata().expect("a length").len() as usize];
        file.read_exact_at(&mut stored, 0).expect("it reads");
        let refused_or_read = |bytes: Vec<u8>| {
            file.set_len(0).and_then(|()| file.write_all_at(&bytes, 0)).expect("written");
            io::Seek::rewind(&mut &file).expect("rewound");
            let read = || StoredFile::new(file.try_clone()?, &key)?.read_all(TWO);
            // Memory for the content, for the segment that this thread decrypts, and for starting the other thread.
            if let Ok(read) = within(bytes.len() + STORED_BYTES + (16 << 10), read) {
                let expected = if bytes.starts_with(&MAGIC) { &content } else { &bytes };
                prop_assert!(expected.starts_with(&read));
            }
            Ok(())
        };
        TestRunner::new(config(300)).run(&disturbed(Just(stored)), refused_or_read).expect("as it was written");
    }

    #[test]
    fn a_file_whose_key_is_missing_is_not_taken_for_plaintext() {
        let (file, _) = encrypted(b"encoding");
        assert!(StoredFile::new(file, || None).is_err());
    }

    #[test]
    fn a_file_in_plaintext_is_read_as_it_is() {
        for content in [&b"short"[..], b"an encoding in plaintext"] {
            let mut file = tempfile::tempfile().expect("a file");
            file.write_all(content).expect("written");
            io::Seek::rewind(&mut file).expect("rewound");
            let stored = StoredFile::new(file, || None).expect("it opens");
            let mut part = [0; 3];
            stored.read_exact_at(&mut part, 2).expect("it reads");
            assert_eq!(part, content[2..5]);
            assert_eq!(stored.read_all(TWO).expect("it reads"), content);
        }
    }
}
