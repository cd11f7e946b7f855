//! Random numbers of the operating system, drawn in blocks.

/// Bytes of the first and of the greatest block. Each is twice as long as the one before: small releases do not draw more
/// than they need, and large ones make few system calls.
const FIRST_BLOCK: usize = 1 << 8;
const GREATEST_BLOCK: usize = 1 << 14;

/// Uniform random numbers. There is no seed: anyone who knew it could take the noise away.
#[derive(Default)]
pub(super) struct Randomness {
    block: Vec<u8>,
    used: usize,
    /// Random bits that have not been used, in the lowest places, and their number.
    spare: (u64, u32),
}

impl Randomness {
    /// 64 random bits.
    pub(super) fn bits(&mut self) -> Result<u64, getrandom::Error> {
        if self.used == self.block.len() {
            self.block.resize((self.block.len() * 2).clamp(FIRST_BLOCK, GREATEST_BLOCK), 0);
            getrandom::fill(&mut self.block)?;
            self.used = 0;
        }
        let (bytes, _) = self.block[self.used..].as_chunks().0.split_first().ok_or(getrandom::Error::UNEXPECTED)?;
        self.used += bytes.len();
        Ok(u64::from_le_bytes(*bytes))
    }

    /// A number below `end`, each with the same probability. `end` must not be 0.
    pub(super) fn below(&mut self, end: u64) -> Result<u64, getrandom::Error> {
        if end == 1 {
            return Ok(0);
        }
        // At least half of the numbers with this many bits are below `end`.
        let length = (end - 1).bit_width();
        loop {
            let (bits, left) = if self.spare.1 < length { (self.bits()?, u64::BITS) } else { self.spare };
            self.spare = (bits.unbounded_shr(length), left - length);
            let number = bits & (u64::MAX >> (u64::BITS - length));
            if number < end {
                return Ok(number);
            }
        }
    }
}
