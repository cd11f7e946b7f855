//! A plain read of memory on one thread, which is what a scan is compared with.

use std::hint::black_box;

use anyhow::Result;
use memmap2::MmapMut;

/// Memory that has huge pages, as a matrix has.
#[derive(Debug)]
pub struct Buffer(MmapMut);

impl Buffer {
    /// Allocates this many bytes.
    pub fn new(bytes: usize) -> Result<Self> {
        let mut memory = MmapMut::map_anon(bytes)?;
        #[cfg(target_os = "linux")]
        memory.advise(memmap2::Advice::HugePage).ok();
        // Written, not merely zeroed: fresh pages would all be the same one.
        memory.fill(1);
        Ok(Self(memory))
    }

    /// Reads it once. `memchr` looks for a byte that is not there, with the widest vectors that it knows, and does nothing else.
    pub fn read(&self) {
        black_box(memchr::memchr(0, black_box(&self.0)));
    }
}
