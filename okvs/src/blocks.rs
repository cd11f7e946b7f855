//! Computes many BLAKE3 outputs at once, for inputs of a single block.
//!
//! BLAKE3 is optimised for long inputs, but here a million short ones are hashed. An input of one block needs one
//! compression per 64 bytes of output. Many compressions run side by side in vector registers, with word `i` of all
//! of them in register `i` (BLAKE3 specification, section 5.3). The results are those of the `blake3` crate, which also
//! serves as the portable kernel.

#[cfg(target_arch = "x86_64")]
mod avx2;

use blake3::Hasher;
use zeroize::Zeroize;

use crate::simd::Instructions;

/// Bytes of a block, of input and of output.
pub(crate) const BLOCK_BYTES: usize = 64;

/// Number of outputs that are computed at once.
pub(crate) const LANES: usize = 16;

/// Flags of the keyed hash of an input of one block: start and end of a chunk, root, keyed (section 2.1).
#[cfg(target_arch = "x86_64")]
const FLAGS: u32 = 1 | 1 << 1 | 1 << 3 | 1 << 4;

/// A request for one block of the output for an input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    /// The input, followed by zeros.
    pub(crate) input: [u8; BLOCK_BYTES],
    /// Length of the input in bytes.
    pub(crate) length: u32,
    /// Index of the 64-byte block of output.
    pub(crate) block: u32,
}

impl zeroize::DefaultIsZeroes for Request {}

impl Default for Request {
    fn default() -> Self {
        Self::EMPTY
    }
}

impl Request {
    pub(crate) const EMPTY: Self = Self { input: [0; BLOCK_BYTES], length: 0, block: 0 };

    /// Requests block `block` of the output for `input`, which must fit into one block.
    #[inline]
    pub(crate) fn new(input: &[u8], block: u32) -> Self {
        let mut request = Self { length: input.len() as u32, block, ..Self::EMPTY };
        request.input[..input.len()].copy_from_slice(input);
        request
    }
}

/// BLAKE3 with a public key, for inputs of at most one block.
pub(crate) struct BlockHash {
    key: [u8; 32],
    instructions: Instructions,
}

impl BlockHash {
    pub(crate) const fn keyed(key: [u8; 32], instructions: Instructions) -> Self {
        Self { key, instructions }
    }

    /// Computes the requested blocks of output.
    pub(crate) fn answer(&self, requests: &[Request; LANES], outputs: &mut [[u8; BLOCK_BYTES]; LANES]) {
        match self.instructions {
            Instructions::Portable => self.answer_one_by_one(requests, outputs),
            #[cfg(target_arch = "x86_64")]
            Instructions::Avx2(token) => avx2::answer(token, &self.words(), requests, outputs),
        }
    }

    /// The key in the form that the compression function takes.
    #[cfg(target_arch = "x86_64")]
    fn words(&self) -> [u32; 8] {
        std::array::from_fn(|i| u32::from_le_bytes(std::array::from_fn(|byte| self.key[4 * i + byte])))
    }

    fn answer_one_by_one(&self, requests: &[Request], outputs: &mut [[u8; BLOCK_BYTES]]) {
        let mut hasher = Hasher::new_keyed(&self.key);
        for (request, output) in requests.iter().zip(outputs) {
            hasher.reset();
            hasher.update(&request.input[..request.length as usize]);
            let mut reader = hasher.finalize_xof();
            reader.set_position(u64::from(request.block) * BLOCK_BYTES as u64);
            reader.fill(output);
            reader.zeroize();
        }
        hasher.zeroize();
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::simd::testing::every_set;

    fn requests() -> impl Strategy<Value = [Request; LANES]> {
        let extreme = prop_oneof![Just(0_u8), Just(0xff)];
        let byte = prop_oneof![3 => any::<u8>().boxed(), 1 => extreme.boxed()];
        let block = prop_oneof![0..20_u32, Just(u32::MAX)];
        let request = (prop::collection::vec(byte, 0..=BLOCK_BYTES), block);
        prop::collection::vec(request, LANES)
            .prop_map(|requests| std::array::from_fn(|lane| Request::new(&requests[lane].0, requests[lane].1)))
    }

    proptest! {
        #![proptest_config(config(500))]

        #[test]
        fn every_set_of_instructions_hashes_like_the_crate(requests in requests(), key in any::<[u8; 32]>()) {
            for instructions in every_set() {
                let mut outputs = [[0; BLOCK_BYTES]; LANES];
                BlockHash::keyed(key, instructions).answer(&requests, &mut outputs);
                for (request, output) in requests.iter().zip(outputs) {
                    let mut expected = [0; BLOCK_BYTES];
                    let mut hasher = Hasher::new_keyed(&key);
                    let mut reader = hasher.update(&request.input[..request.length as usize]).finalize_xof();
                    reader.set_position(u64::from(request.block) * 64);
                    reader.fill(&mut expected);
                    prop_assert_eq!(output, expected, "{:?}", instructions);
                }
            }
        }
    }
}
