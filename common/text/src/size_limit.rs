//! Reads a file or a pipe into memory, and refuses it as soon as it exceeds a limit.

use std::{
    fs::File,
    io::{self, ErrorKind, Read},
    path::Path,
};

use silhouette_memory::usable_memory;

/// How many bytes are read at a time.
const BLOCK_BYTES: usize = 1 << 16;

/// The most bytes that input may have.
#[derive(Debug, Clone, Copy)]
pub struct SizeLimit {
    bytes: u64,
    /// Completes the sentence that names the limit.
    explanation: &'static str,
}

impl SizeLimit {
    /// For tokens, keys, certificates and settings. The largest are the revocation lists of public CAs.
    pub const SMALL_FILE: Self = Self {
        bytes: 64 << 20,
        explanation: " for tokens, keys, certificates and settings; check that this is the right file",
    };

    /// For data that is parsed in memory. The result takes at least as much again, so anything larger cannot fit.
    pub fn half_of_memory() -> Self {
        match usable_memory() {
            Some(bytes) => {
                Self { bytes: bytes / 2, explanation: ", which is half of the memory that this process may use" }
            }
            None => Self { bytes: 64 << 30, explanation: " for input that is kept in memory" },
        }
    }

    /// The limit, in bytes.
    pub const fn bytes(self) -> u64 {
        self.bytes
    }

    /// # Errors
    /// [`ErrorKind::FileTooLarge`], with a message that names the limit, if `bytes` exceed it.
    pub fn check(self, bytes: u64) -> io::Result<()> {
        if bytes <= self.bytes {
            return Ok(());
        }
        let problem = format!("it exceeds the limit of {} MiB{}", self.bytes >> 20, self.explanation);
        Err(io::Error::new(ErrorKind::FileTooLarge, problem))
    }

    /// Reads a file. A regular file that is too large is refused before any of it is read.
    ///
    /// # Errors
    /// As for [`SizeLimit::read_block`].
    pub fn read_file(self, path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
        let file = File::open(path)?;
        let (length, mut content) = (file.metadata()?.len(), Vec::new());
        self.check(length)?;
        // All at once, since a buffer that grows leaves copies of secrets behind.
        content.try_reserve_exact(length as usize + BLOCK_BYTES)?;
        self.read_rest(file, content)
    }

    /// Reads a stream to its end.
    ///
    /// # Errors
    /// As for [`SizeLimit::read_block`].
    pub fn read(self, stream: impl Read) -> io::Result<Vec<u8>> {
        self.read_rest(stream, Vec::new())
    }

    fn read_rest(self, mut stream: impl Read, mut content: Vec<u8>) -> io::Result<Vec<u8>> {
        while self.read_block(&mut stream, &mut content)? {}
        Ok(content)
    }

    /// Appends the next block of a stream to `content`, and returns whether more may follow.
    ///
    /// # Errors
    /// Those of the stream, and of [`SizeLimit::check`].
    pub fn read_block(self, stream: impl Read, content: &mut Vec<u8>) -> io::Result<bool> {
        if content.capacity() - content.len() < BLOCK_BYTES {
            // The buffer doubles, but not beyond the limit, where it could take all the memory.
            let room = self.bytes.saturating_sub(content.len() as u64);
            content.try_reserve_exact(room.min(content.len() as u64) as usize + BLOCK_BYTES)?;
        }
        let bytes = stream.take(BLOCK_BYTES as u64).read_to_end(content)?;
        self.check(content.len() as u64).map(|()| bytes == BLOCK_BYTES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: SizeLimit = SizeLimit { bytes: 1 << 20, explanation: " for tests" };

    #[test]
    fn input_up_to_the_limit_is_read_whole() {
        for length in [0, 1, BLOCK_BYTES, BLOCK_BYTES + 1, LIMIT.bytes as usize] {
            let content: Vec<_> = (0..length).map(|position| (position % 251) as u8).collect();
            assert!(LIMIT.read(&content[..]).expect("it fits") == content, "{length} bytes");
        }
    }

    #[test]
    fn an_endless_stream_is_refused_without_much_more_memory_than_the_limit() {
        let read = silhouette_fuzz::within(2 * LIMIT.bytes as usize + 2 * BLOCK_BYTES, || LIMIT.read(io::repeat(0)));
        assert_eq!(read.expect_err("it is too large").to_string(), "it exceeds the limit of 1 MiB for tests");
    }

    #[test]
    fn a_large_file_is_refused_unread() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        file.as_file().set_len(LIMIT.bytes + 1).expect("it grows");
        let read = silhouette_fuzz::within(BLOCK_BYTES, || LIMIT.read_file(file.path()));
        assert_eq!(read.expect_err("it is too large").kind(), ErrorKind::FileTooLarge);
    }
}
