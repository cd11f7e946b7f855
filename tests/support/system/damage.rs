//! Corrupts the files and the memory of servers, as bad hardware does.

use std::{
    fs,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use aho_corasick::AhoCorasick;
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

/// Flips a bit wherever a running server has these bytes in its memory. This needs root on Linux.
pub fn flip_bit_in_memory(server: &mut Node, bytes: &[u8]) -> Result<()> {
    let (process, finder) = (server.process()?, AhoCorasick::new([bytes])?);
    process.pause()?;
    let memory = fs::File::options().read(true).write(true).open(format!("/proc/{}/mem", process.id()))?;
    for line in fs::read_to_string(format!("/proc/{}/maps", process.id()))?.lines() {
        let Some((start, end)) = line.split_once(" rw").and_then(|(range, _)| range.split_once('-')) else { continue };
        let (start, end) = (u64::from_str_radix(start, 16)?, u64::from_str_radix(end, 16)?);
        let mut content = vec![0; (end - start) as usize];
        memory.read_exact_at(&mut content, start)?;
        for found in finder.find_iter(&content) {
            memory.write_all_at(&[bytes[0] ^ 1], start + found.start() as u64)?;
        }
    }
    process.resume()
}
