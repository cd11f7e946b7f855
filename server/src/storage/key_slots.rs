//! The file that holds the keys of rounds. Its blocks exist before they are used, so storing or destroying keys takes one
//! sync, and changes no metadata.
//!
//! ```text
//! purpose (1)  round uid (16)  key (32)  BLAKE3 of these (32)  zeros
//! ```
//!
//! Each key has a block of its own, so that a torn write cannot damage another key. A free block has only zeros.

use std::{
    collections::{BTreeSet, HashMap},
    fs::{File, OpenOptions},
    io,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use zeroize::Zeroizing;

use super::{
    files::{forget_cached, is_detached, open_or_create, sync_directory},
    round_key::RoundKey,
};
use crate::ids::RoundUid;

/// Name of the file, in the directory of keys.
pub(super) const FILE: &str = "slots";
/// The unit in which disks and file systems write.
const BLOCK_BYTES: usize = 4_096;
/// How many blocks the file grows by: enough for dozens of rounds.
const GROWTH_BLOCKS: usize = 64;

/// What a key is for. A round has one key of each kind. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Purpose {
    /// Its pairs, until they are shredded.
    Pairs = 1,
    /// The files of its encoding, until it ends.
    Encoding = 2,
}

/// What a key belongs to.
pub(super) type KeyName = (Purpose, RoundUid);

pub(super) struct KeySlots {
    path: PathBuf,
    blocks: Mutex<Blocks>,
}

/// The file's blocks, by their offsets.
#[derive(Default)]
struct Blocks {
    /// `None` until the first key is stored.
    file: Option<Arc<File>>,
    used: HashMap<KeyName, u64>,
    free: BTreeSet<u64>,
}

impl KeySlots {
    /// Reads the keys in the file, if it exists. A block that a crash has torn is cleared: a key is synced before its
    /// first use, and overwritten only after its last.
    pub(super) fn open(directory: &Path) -> io::Result<(Self, Vec<(KeyName, RoundKey)>)> {
        let path = directory.join(FILE);
        let (mut blocks, mut keys) = (Blocks::default(), Vec::new());
        if path.try_exists()? {
            let file = OpenOptions::new().read(true).write(true).open(&path)?;
            let mut block = Zeroizing::new([0; BLOCK_BYTES]);
            for offset in (0..file.metadata()?.len() / BLOCK_BYTES as u64).map(|number| number * BLOCK_BYTES as u64) {
                file.read_exact_at(&mut *block, offset)?;
                if let Some((name, key)) = decode(&block).filter(|(name, _)| !blocks.used.contains_key(name)) {
                    blocks.used.insert(name, offset);
                    keys.push((name, key));
                    continue;
                }
                if *block != [0; BLOCK_BYTES] {
                    tracing::warn!(path = %path.display(), offset, "cleared a key that was torn or damaged");
                    file.write_all_at(&[0; BLOCK_BYTES], offset)?;
                }
                blocks.free.insert(offset);
            }
            // The previous process may have ended between a write and its sync.
            file.sync_all()?;
            sync_directory(directory)?;
            blocks.file = Some(Arc::new(file));
        }
        Ok((Self { path, blocks: Mutex::new(blocks) }, keys))
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Writes keys, and syncs them together. If that fails, their blocks stay assigned to the names, so that the next attempt
    /// overwrites them.
    pub(super) fn store(&self, keys: &[(KeyName, RoundKey)]) -> io::Result<()> {
        let mut written = None;
        for (name, key) in keys {
            let (file, offset) = self.blocks.lock().assign(*name, &self.path)?;
            written.insert(file).write_all_at(&*encode(*name, key), offset)?;
        }
        written.map_or(Ok(()), |file| file.sync_data())
    }

    /// Overwrites those of these keys that are here, and syncs that.
    pub(super) fn erase(&self, names: &[KeyName]) -> io::Result<()> {
        let mut written = None;
        for name in names {
            let Some((file, offset)) = self.blocks.lock().find(*name) else { continue };
            written.insert(file).write_all_at(&[0; BLOCK_BYTES], offset)?;
        }
        written.map_or(Ok(()), |file| file.sync_data())?;
        let Blocks { used, free, .. } = &mut *self.blocks.lock();
        free.extend(names.iter().filter_map(|name| used.remove(name)));
        Ok(())
    }

    pub(super) fn contains(&self, name: KeyName) -> bool {
        self.blocks.lock().used.contains_key(&name)
    }

    /// Whether the open file has been removed, replaced or truncated, so that a restart would not find all keys.
    pub(super) fn is_lost(&self) -> bool {
        let Blocks { file: Some(file), used, free } = &*self.blocks.lock() else { return false };
        let length = ((used.len() + free.len()) * BLOCK_BYTES) as u64;
        is_detached(file, &self.path) || file.metadata().is_ok_and(|found| found.len() < length)
    }

    /// Opens the file again by its path, and rewrites each block that differs from `keys`. Calls `on_damage` for each key
    /// that was not intact. No key may be stored or erased meanwhile.
    pub(super) fn repair(
        &self,
        keys: &HashMap<KeyName, Arc<RoundKey>>,
        on_damage: impl Fn(RoundUid),
    ) -> io::Result<()> {
        let mut needs_sync = self.is_lost();
        let Blocks { file: Some(open), used, free } = &mut *self.blocks.lock() else { return Ok(()) };
        let file = open_or_create(&self.path)?;
        forget_cached(&file);
        let of_keys = used.iter().map(|(name, offset)| (*offset, keys.get_key_value(name)));
        let mut found = Zeroizing::new([0; BLOCK_BYTES]);
        for (offset, key) in of_keys.chain(free.iter().map(|offset| (*offset, None))) {
            let expected = key.map_or_else(|| Zeroizing::new([0; BLOCK_BYTES]), |(name, key)| encode(*name, key));
            if file.read_exact_at(&mut *found, offset).is_ok() && found == expected {
                continue;
            }
            if let Some(((_, uid), _)) = key {
                on_damage(*uid);
            }
            file.write_all_at(&*expected, offset)?;
            needs_sync = true;
        }
        if needs_sync {
            file.sync_all()?;
            self.path.parent().map_or(Ok(()), sync_directory)?;
        }
        let previous = std::mem::replace(open, Arc::new(file));
        // Closing a removed file frees its blocks, and the keys in them could never be erased.
        if previous.metadata()?.nlink() == 0 {
            used.values().try_for_each(|offset| previous.write_all_at(&[0; BLOCK_BYTES], *offset))?;
            previous.sync_data()?;
        }
        Ok(())
    }
}

impl Blocks {
    fn find(&self, name: KeyName) -> Option<(Arc<File>, u64)> {
        self.file.clone().zip(self.used.get(&name).copied())
    }

    /// The block with this name, or else the first free one.
    fn assign(&mut self, name: KeyName, path: &Path) -> io::Result<(Arc<File>, u64)> {
        loop {
            if let Some(found) = self.find(name) {
                return Ok(found);
            }
            match self.free.pop_first() {
                Some(offset) => drop(self.used.insert(name, offset)),
                None => self.grow(path)?,
            }
        }
    }

    /// Adds blocks to a file that has no free ones. They are written, since merely reserved ones would change the file's
    /// metadata at their first use.
    fn grow(&mut self, path: &Path) -> io::Result<()> {
        let file = open_or_create(path)?;
        let (end, zeros) = ((self.used.len() * BLOCK_BYTES) as u64, vec![0; GROWTH_BLOCKS * BLOCK_BYTES]);
        file.write_all_at(&zeros, end)?;
        file.sync_all()?;
        path.parent().map_or(Ok(()), sync_directory)?;
        self.file.get_or_insert_with(|| Arc::new(file));
        self.free.extend((end..end + zeros.len() as u64).step_by(BLOCK_BYTES));
        Ok(())
    }
}

fn encode((purpose, uid): KeyName, key: &RoundKey) -> Zeroizing<[u8; BLOCK_BYTES]> {
    let content = Zeroizing::new([&[purpose as u8][..], &uid.0, key.bytes()].concat());
    let mut block = Zeroizing::new([0; BLOCK_BYTES]);
    block[..content.len()].copy_from_slice(&content);
    block[content.len()..][..blake3::OUT_LEN].copy_from_slice(blake3::hash(&content).as_bytes());
    block
}

/// The key in a block; `None` if the block is free or torn.
fn decode(block: &[u8; BLOCK_BYTES]) -> Option<(KeyName, RoundKey)> {
    let purpose = [Purpose::Pairs, Purpose::Encoding].into_iter().find(|purpose| *purpose as u8 == block[0])?;
    let (uid, rest) = block[1..].split_first_chunk()?;
    let (name, key) = ((purpose, RoundUid(*uid)), RoundKey::read(&rest[..silhouette_cipher::KEY_BYTES])?);
    // Damage to the zeros behind the checksum is no reason to give up a key.
    let checked = 1 + uid.len() + key.bytes().len() + blake3::OUT_LEN;
    (encode(name, &key)[..checked] == block[..checked]).then_some((name, key))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn name(number: u8) -> KeyName {
        (Purpose::Pairs, RoundUid([number; 16]))
    }

    fn key(number: u8) -> RoundKey {
        RoundKey::read(&[number; 32]).expect("32 bytes")
    }

    /// The first byte of each key in the file.
    fn keys(directory: &Path) -> Vec<u8> {
        let (_, keys) = KeySlots::open(directory).expect("it opens");
        keys.into_iter().map(|(_, key)| key.bytes()[0]).collect()
    }

    fn with_keys(count: u8) -> (tempfile::TempDir, KeySlots) {
        let directory = tempfile::tempdir().expect("a directory");
        let (slots, _) = KeySlots::open(directory.path()).expect("it opens");
        (1..=count).try_for_each(|number| slots.store(&[(name(number), key(number))])).expect("stored");
        (directory, slots)
    }

    #[test]
    fn a_block_has_the_documented_format() {
        let block = encode((Purpose::Encoding, RoundUid([7; 16])), &key(9));
        let content = [&[2][..], &[7; 16], &[9; 32]].concat();
        assert_eq!(block[..], [&content[..], blake3::hash(&content).as_bytes(), &[0; BLOCK_BYTES - 81]].concat());
    }

    #[test]
    fn the_file_grows_only_when_no_block_is_free() {
        let (directory, slots) = with_keys(GROWTH_BLOCKS as u8);
        let blocks = || fs::metadata(slots.path()).expect("it exists").len() as usize / BLOCK_BYTES;
        slots.erase(&[name(1)]).expect("erased");
        slots.store(&[(name(100), key(100))]).expect("stored");
        assert_eq!(blocks(), GROWTH_BLOCKS);
        slots.store(&[(name(101), key(101))]).expect("stored");
        assert_eq!(blocks(), 2 * GROWTH_BLOCKS);
        let expected: Vec<_> = [100].into_iter().chain(2..=GROWTH_BLOCKS as u8).chain([101]).collect();
        assert_eq!(keys(directory.path()), expected);
    }

    #[test]
    fn an_erased_key_leaves_only_zeros() {
        let (_directory, slots) = with_keys(1);
        slots.erase(&[name(1)]).expect("erased");
        assert!(fs::read(slots.path()).expect("it exists").iter().all(|byte| *byte == 0));
    }

    #[test]
    fn a_torn_block_is_cleared_and_the_other_keys_stay() {
        for torn in [0..1, 10..11, 40..41, 60..BLOCK_BYTES] {
            let (directory, slots) = with_keys(3);
            let mut bytes = fs::read(slots.path()).expect("it exists");
            bytes[BLOCK_BYTES..][torn].fill(0xff);
            fs::write(slots.path(), bytes).expect("written");
            assert_eq!(keys(directory.path()), [1, 3]);
            assert_eq!(fs::read(slots.path()).expect("it exists")[BLOCK_BYTES..][..BLOCK_BYTES], [0; BLOCK_BYTES]);
        }
    }

    #[test]
    fn a_file_whose_growth_was_cut_short_grows_again() {
        let (directory, slots) = with_keys(1);
        File::options().write(true).open(slots.path()).and_then(|file| file.set_len(5_000)).expect("shortened");
        let (slots, _) = KeySlots::open(directory.path()).expect("it opens");
        slots.store(&[(name(2), key(2))]).expect("stored");
        assert_eq!(keys(directory.path()), [1, 2]);
    }
}
