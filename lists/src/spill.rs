//! Keeps the entries of a list that is being built: in memory while they are few, and then in a temporary file.
//!
//! Entries are in 256 partitions, by the first byte of their group's hash, since the number of parts is known only at the end.
//! The file has no name, so it disappears however the process ends. It is one file, because macOS allows only 256 open ones.

use std::{env, fs::File, io, iter, os::unix::fs::FileExt as _, path::PathBuf};

use thiserror::Error;

use crate::hash::{KeyHash, bytes_at};

/// A partition is written out at this size. All together then hold 64 MiB, or four million bare keys.
const BLOCK_BYTES: usize = if cfg!(test) { 256 } else { 256 << 10 };

/// A record begins with its group's hash, in which one of these replaces the first byte. A bare record has nothing else.
const BARE: u8 = 0;
/// The key's hash, the position, the value's length and the value follow.
const FULL: u8 = 1;

const HASH_BYTES: usize = size_of::<KeyHash>();

/// The temporary file of a large list cannot be used.
#[derive(Debug, Error)]
#[error(
    "cannot keep the list's hashes in a temporary file in {}: {cause}; they take 16 bytes per key, and more with values, so \
     make room there or set TMPDIR to another folder",
    folder.display()
)]
pub struct SpillError {
    folder: PathBuf,
    cause: io::Error,
}

impl SpillError {
    fn new(cause: io::Error) -> Self {
        Self { folder: env::temp_dir(), cause }
    }
}

/// An entry of a list.
#[derive(Clone, Copy)]
pub(crate) struct Entry<'a> {
    /// Decides the part and the bucket. It differs from the key only for domains, URLs and addresses.
    pub(crate) group: KeyHash,
    pub(crate) key: KeyHash,
    /// How many keys were added before this one. It is kept only if there is a value.
    pub(crate) position: u64,
    pub(crate) value: &'a [u8],
}

/// The entries of all partitions.
pub(crate) struct Spill {
    /// The records of each partition that are not in the file.
    buffers: Vec<Vec<u8>>,
    /// The offset and length of each partition's blocks in the file.
    blocks: Vec<Vec<(u64, usize)>>,
    file: Option<File>,
    file_bytes: u64,
}

impl Spill {
    pub(crate) fn new() -> Self {
        Self { buffers: vec![Vec::new(); 256], blocks: vec![Vec::new(); 256], file: None, file_bytes: 0 }
    }

    /// Adds an entry, unless there is an error.
    pub(crate) fn push(&mut self, Entry { group, key, position, value }: Entry<'_>) -> Result<(), SpillError> {
        let partition = usize::from(group.partition());
        if self.buffers[partition].len() >= BLOCK_BYTES {
            self.write_block(partition).map_err(SpillError::new)?;
        }
        let (buffer, mut head) = (&mut self.buffers[partition], group.0);
        head[0] = if group == key && value.is_empty() { BARE } else { FULL };
        buffer.extend_from_slice(&head);
        if head[0] == FULL {
            for field in [&key.0[..], &position.to_le_bytes(), &(value.len() as u64).to_le_bytes(), value] {
                buffer.extend_from_slice(field);
            }
        }
        Ok(())
    }

    fn write_block(&mut self, partition: usize) -> io::Result<()> {
        let file = match &self.file {
            Some(file) => file,
            None => &*self.file.insert(tempfile::tempfile()?),
        };
        let buffer = &mut self.buffers[partition];
        file.write_all_at(buffer, self.file_bytes)?;
        self.blocks[partition].push((self.file_bytes, buffer.len()));
        self.file_bytes += buffer.len() as u64;
        buffer.clear();
        Ok(())
    }

    /// Reads a partition into memory.
    pub(crate) fn read(&self, number: u8) -> Result<Partition, SpillError> {
        let (blocks, buffer) = (&self.blocks[usize::from(number)], &self.buffers[usize::from(number)]);
        let mut records = Vec::with_capacity(blocks.iter().map(|(_, bytes)| bytes).sum::<usize>() + buffer.len());
        if let Some(file) = &self.file {
            for (offset, bytes) in blocks {
                let start = records.len();
                records.resize(start + bytes, 0);
                file.read_exact_at(&mut records[start..], *offset).map_err(SpillError::new)?;
            }
        }
        records.extend_from_slice(buffer);
        Ok(Partition { number, records })
    }
}

/// The entries of one partition, in the order in which they were added.
pub(crate) struct Partition {
    number: u8,
    records: Vec<u8>,
}

impl Partition {
    /// The entry at an offset, and the offset of the next.
    pub(crate) fn entry_at(&self, offset: usize) -> (Entry<'_>, usize) {
        let record = &self.records[offset..];
        let mut group = KeyHash(bytes_at(record, 0));
        if std::mem::replace(&mut group.0[0], self.number) == BARE {
            return (Entry { group, key: group, position: 0, value: &[] }, offset + HASH_BYTES);
        }
        let key = KeyHash(bytes_at(record, HASH_BYTES));
        let [position, length] = [0, 8].map(|at| u64::from_le_bytes(bytes_at(record, 2 * HASH_BYTES + at)));
        let value = 2 * HASH_BYTES + 16..2 * HASH_BYTES + 16 + length as usize;
        (Entry { group, key, position, value: &record[value.clone()] }, offset + value.end)
    }

    /// All entries, with their offsets.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (usize, Entry<'_>)> {
        let mut next = 0;
        iter::from_fn(move || {
            let offset = Some(next).filter(|next| *next < self.records.len())?;
            let entry;
            (entry, next) = self.entry_at(offset);
            Some((offset, entry))
        })
    }

    /// The offset of each entry whose key has occurred before, with that of the first occurrence; in ascending order.
    pub(crate) fn repeats(&self) -> Vec<(usize, usize)> {
        // Half of the hash and the offset make one number, which sorts twice as fast as a pair.
        let number = |(offset, entry): (usize, Entry<'_>)| {
            u128::from(u64::from_le_bytes(bytes_at(&entry.key.0, 8))) << 64 | offset as u128
        };
        let mut numbers: Vec<_> = self.entries().map(number).collect();
        numbers.sort_unstable();
        let mut repeats = Vec::new();
        for alike in numbers.chunk_by(|one, other| one >> 64 == other >> 64).filter(|alike| alike.len() > 1) {
            let mut firsts = Vec::new();
            for offset in alike.iter().map(|number| *number as u64 as usize) {
                let key = self.entry_at(offset).0.key;
                match firsts.iter().find(|(other, _)| *other == key) {
                    Some((_, first)) => repeats.push((offset, *first)),
                    None => firsts.push((key, offset)),
                }
            }
        }
        repeats.sort_unstable();
        repeats
    }
}
