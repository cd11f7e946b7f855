//! Corrupts the files of nodes, as bad disks do.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::node::Node;

use super::search::files;

/// Flips one bit of a byte in the middle of a file, and returns the previous content.
pub fn flip_byte(file: &Path) -> Result<Vec<u8>> {
    let before = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    ensure!(!before.is_empty(), "{} is empty", file.display());
    let mut damaged = before.clone();
    damaged[before.len() / 2] ^= 1;
    fs::write(file, damaged).with_context(|| format!("cannot write {}", file.display()))?;
    Ok(before)
}

/// Flips a bit of the pairs that a stopped node has stored.
pub fn flip_byte_of_pairs(node: &Node) -> Result<()> {
    // Tables end with their properties, among which is the name of the column family.
    let holds_chunks = |file: &PathBuf| {
        let content = fs::read(file).unwrap_or_default();
        content.windows(b"namechunks".len()).any(|window| window == b"namechunks")
    };
    let tables = files(&node.data().join("db"))?.into_iter().filter(|file| file.extension() == Some("sst".as_ref()));
    // The others contain only deletions.
    let table =
        tables.filter(holds_chunks).max_by_key(|table| fs::metadata(table).map_or(0, |metadata| metadata.len()));
    let table = table.with_context(|| format!("{} has stored no pairs", node.name()))?;
    let mut content = fs::read(&table)?;
    // The first block of data begins the file; a chunk is longer than this.
    content[200] ^= 1;
    fs::write(&table, content).with_context(|| format!("cannot write {}", table.display()))
}
