//! Reads the keys of rounds from a data directory, including those that old data has in a file each.

use std::{collections::BTreeMap, fmt::Display, fs, io, os::unix::fs::FileExt as _, path::Path};

use anyhow::{Context as _, Result};
use silhouette_client::RoundUid;

/// The file with all keys, within the data directory.
pub const SLOTS: &str = "keys/slots";
const BLOCK_BYTES: usize = 4_096;

/// All keys, by the uid of their round. That of an encoding's key is followed by `.encoding`.
pub fn keys_in(data: &Path) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut keys = BTreeMap::new();
    for file in
        fs::read_dir(data.join("keys")).with_context(|| format!("cannot list the keys in {}", data.display()))?
    {
        let file = file?;
        let bytes = match fs::read(file.path()) {
            // The node has just removed it.
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            bytes => bytes?,
        };
        if !file.path().ends_with(SLOTS) {
            keys.insert(file.file_name().to_string_lossy().into_owned(), bytes);
            continue;
        }
        for block in bytes.as_chunks::<BLOCK_BYTES>().0.iter().filter(|block| **block != [0; BLOCK_BYTES]) {
            let (uid, suffix) =
                (RoundUid::from_bytes(block[1..17].try_into()?), if block[0] == 2 { ".encoding" } else { "" });
            keys.insert(format!("{uid}{suffix}"), block[17..49].to_vec());
        }
    }
    Ok(keys)
}

/// Whether there is a key with this name.
pub fn has_key(data: &Path, name: impl Display) -> Result<bool> {
    Ok(keys_in(data)?.contains_key(&name.to_string()))
}

/// Flips a bit of the key of a round's encoding, in place.
pub fn damage_key(data: &Path, round: RoundUid) -> Result<()> {
    let key = keys_in(data)?.remove(&format!("{round}.encoding")).context("the round's encoding has no key")?;
    let position = fs::read(data.join(SLOTS))?.windows(key.len()).position(|window| window == key);
    let file = fs::File::options().write(true).open(data.join(SLOTS))?;
    Ok(file.write_all_at(&[key[0] ^ 1], position.context("the key has a file of its own")? as u64)?)
}
