//! Joins the parts in which a node streams a hint or an encoding.

use crate::Inconsistency;

/// How much memory is reserved on a node's word. A buffer that grows is copied again and again.
const RESERVED_BYTES: u64 = 16 << 20;

/// The part of an object that has arrived. Beyond 16 MiB, memory is allocated as bytes arrive.
#[derive(Debug)]
pub struct Assembly {
    object: &'static str,
    total_bytes: u64,
    bytes: Vec<u8>,
}

impl Assembly {
    /// Starts an object whose length follows from the round's description. Errors call it `object`, as in "the hint".
    pub const fn new(object: &'static str, total_bytes: u64) -> Self {
        Self { object, total_bytes, bytes: Vec::new() }
    }

    /// Like [`Assembly::new`], but allocates the whole length at once, for a caller that knows that it has the memory.
    pub fn allocated(object: &'static str, total_bytes: u64) -> Self {
        Self { object, total_bytes, bytes: Vec::with_capacity(total_bytes as usize) }
    }

    /// Number of bytes that have arrived.
    pub const fn received(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Whether all bytes have arrived.
    pub const fn is_complete(&self) -> bool {
        self.received() == self.total_bytes
    }

    /// Appends a part, whose message gave `total_bytes` as the object's length. Returns whether it contained any bytes.
    pub fn add(&mut self, part: &[u8], total_bytes: u64) -> Result<bool, Inconsistency> {
        let expected = self.total_bytes;
        if total_bytes != expected {
            return Err(Inconsistency::new(self.object, format!("it has {total_bytes} bytes instead of {expected}")));
        }
        if part.len() as u64 > expected - self.received() {
            return Err(Inconsistency::new(self.object, format!("it is longer than {expected} bytes")));
        }
        if self.bytes.is_empty() {
            self.bytes.reserve_exact(expected.min(RESERVED_BYTES) as usize);
        }
        self.bytes.extend_from_slice(part);
        Ok(!part.is_empty())
    }

    /// The bytes that have arrived.
    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_add_up_to_the_whole() {
        let mut assembly = Assembly::new("the hint", 5);
        assert!(assembly.add(b"abc", 5).expect("fits"));
        assert!(!assembly.add(b"", 5).expect("fits"));
        assert_eq!((assembly.received(), assembly.is_complete()), (3, false));
        assert!(assembly.add(b"de", 5).expect("fits"));
        assert!(assembly.is_complete());
        assert_eq!(assembly.into_bytes(), b"abcde");
    }

    #[test]
    fn a_server_cannot_send_more_than_the_shape_says() {
        let mut assembly = Assembly::new("the hint", 5);
        assert!(assembly.add(b"abc", 6).is_err());
        assert!(assembly.add(b"abcdef", 5).is_err());
        assert!(assembly.add(b"abc", 5).is_ok());
        assert!(assembly.add(b"abc", 5).is_err());
        assert_eq!(assembly.into_bytes(), b"abc");
    }
}
