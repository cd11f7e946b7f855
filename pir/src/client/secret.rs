//! The secrets of a query. A secret may encrypt only one message, so both types are wiped, and not `Clone`.

use blake3::Hasher;
use silhouette_okvs::SEED_BYTES;
use zeroize::{Zeroize, ZeroizeOnDrop, Zeroizing};

use crate::{
    arithmetic::{Arithmetic, LANES, Task},
    fourier::{Spectra, whole},
    gaussian::RoundedGaussian,
    hint_size::{AUTOMORPHISM, gadget_shift},
    instructions::Instructions,
    lwe::{DIMENSION, Sigma},
    matrix::POLYNOMIALS_AT_ONCE,
    monomial::substitute,
};

const CONTEXT: &str = "silhouette-pir v1 query";

/// 32 random bytes from which one query is made.
#[derive(Zeroize, ZeroizeOnDrop)]
pub(super) struct QuerySeed([u8; SEED_BYTES]);

impl QuerySeed {
    /// Draws a seed from the operating system's randomness.
    pub(super) fn draw() -> Result<Self, getrandom::Error> {
        let mut seed = Self([0; SEED_BYTES]);
        getrandom::fill(&mut seed.0)?;
        Ok(seed)
    }

    /// Creates a seed from known bytes, for tests and measurements.
    #[cfg(any(test, feature = "known-seeds"))]
    pub(super) const fn known(bytes: [u8; SEED_BYTES]) -> Self {
        Self(bytes)
    }

    /// Derives the secret, and one error per word of the query.
    pub(super) fn expand(
        self,
        instructions: Instructions,
        sigma: Sigma,
        words: usize,
    ) -> (Secret, Zeroizing<Vec<i32>>) {
        let mut hasher = Hasher::new_derive_key(CONTEXT);
        hasher.update(&self.0);
        let mut reader = hasher.finalize_xof();
        hasher.zeroize();
        let gaussian = RoundedGaussian::new(sigma);
        let mut uniform = Zeroizing::new([0; SAMPLES_AT_ONCE * size_of::<u64>()]);
        let mut samples = Zeroizing::new(vec![0; DIMENSION + words]);
        for samples in samples.chunks_mut(SAMPLES_AT_ONCE) {
            reader.fill(&mut *uniform);
            gaussian.sample_all(instructions, uniform.as_chunks().0, samples);
        }
        reader.zeroize();
        let secret = Secret(Zeroizing::new(samples[..DIMENSION].to_vec()));
        samples.drain(..DIMENSION);
        (secret, samples)
    }
}

/// Number of samples per piece of the expansion.
const SAMPLES_AT_ONCE: usize = 512;

/// The LWE secret of one query: 1,024 small coefficients.
pub(super) struct Secret(Zeroizing<Vec<i32>>);

impl Secret {
    /// The coefficients.
    pub(super) fn coefficients(&self) -> &[i32] {
        &self.0
    }

    /// Returns the inner product with a column of the hint, modulo `2^32`.
    pub(super) fn inner_product(&self, hint: &[u32]) -> u32 {
        let products = self.0.iter().zip(hint).map(|(secret, word)| secret.cast_unsigned().wrapping_mul(*word));
        products.fold(0, u32::wrapping_add)
    }

    /// Returns the products with these polynomials, 1,024 words each, including those of the padding.
    pub(super) fn products(&self, instructions: Instructions, polynomials: &[Spectra]) -> Zeroizing<Vec<u32>> {
        let mut words = Zeroizing::new(vec![0; polynomials.len() * POLYNOMIALS_AT_ONCE * DIMENSION]);
        instructions.run(MaskProduct { matrix: polynomials, secret: self.coefficients(), words: &mut words });
        words
    }

    /// Adds the message of a switching key to its masks: `g_j s(x^5)` to block `j`.
    pub(super) fn add_automorphism(&self, switching_key: &mut [u32]) {
        let mut image = Zeroizing::new([0; DIMENSION]);
        substitute(self.0.iter().map(|coefficient| coefficient.cast_unsigned()), AUTOMORPHISM, &mut image);
        for (digit, block) in switching_key.as_chunks_mut::<DIMENSION>().0.iter_mut().enumerate() {
            let shift = gadget_shift(digit);
            for (word, coefficient) in block.iter_mut().zip(&*image) {
                *word = word.wrapping_add(coefficient << shift);
            }
        }
    }
}

/// Computes masks: the products of the secret and public polynomials.
struct MaskProduct<'a> {
    /// The public matrix or a small hint, as returned by [`spectra`](crate::matrix::spectra).
    matrix: &'a [Spectra],
    secret: &'a [i32],
    /// The output: 1,024 words for each polynomial of the matrix, including those that are zero.
    words: &'a mut [u32],
}

impl Task for MaskProduct<'_> {
    #[inline(always)]
    fn run(self, arithmetic: impl Arithmetic) {
        let mut secret = Spectra::zero();
        for (index, coefficient) in self.secret.iter().enumerate() {
            for lane in 0..LANES {
                secret.set(lane, index, f64::from(*coefficient));
            }
        }
        secret.transform(arithmetic);
        let mut product = Spectra::zero();
        let mut halves = Zeroizing::new(vec![[0; LANES]; DIMENSION]);
        let words = self.words.as_chunks_mut::<DIMENSION>().0.as_chunks_mut::<POLYNOMIALS_AT_ONCE>().0;
        for (polynomials, words) in self.matrix.iter().zip(words) {
            product.set_product(arithmetic, polynomials, &secret);
            product.transform_back(arithmetic);
            product.to_words(arithmetic, &mut halves);
            for (number, words) in words.iter_mut().enumerate() {
                for (word, halves) in words.iter_mut().zip(&*halves) {
                    *word = whole(halves[2 * number], halves[2 * number + 1]);
                }
            }
        }
    }
}
