//! This machine's single-threaded memory bandwidth, which no scan can exceed.

use std::hint::black_box;

use anyhow::Result;
use memmap2::{Advice, MmapMut};

use crate::stopwatch::{MANY, fastest_alone};

/// Bytes per second, read from a buffer of `bytes` bytes that has huge pages, as a matrix has. `memchr` looks for a byte that
/// is not there, by the widest vectors that it knows, and does nothing else.
pub fn read_rate(bytes: usize) -> Result<f64> {
    let mut buffer = MmapMut::map_anon(bytes)?;
    buffer.advise(Advice::HugePage)?;
    // Written, not merely zeroed: fresh pages would all be the same one.
    buffer.fill(1);
    Ok(bytes as f64 / fastest_alone(MANY, || memchr::memchr(0, black_box(&buffer))))
}
