//! The client: encrypts a query for a key, and decrypts the value from the answer.
//!
//! For each row `i`, a query contains `a_i s + e + 2^24 c`: the mask, the error, and the key's 0/1 coefficient. The
//! answer decrypts to the decoded row of *every* shard, of which the client keeps the one in its key's shard. So a
//! query reveals neither rows nor shard, and clients need no list of keys.
//!
//! With a small hint, a query ends with a switching key, and one product of polynomials gives the masks of 512 columns
//! ([`ring_packing`](crate::ring_packing)).
//!
//! The length of a query and the steps to create it depend only on the plan. So do the steps to decrypt an answer, up
//! to the check of the row's tag.

#[cfg(all(test, target_os = "linux", target_arch = "x86_64"))]
mod steps;

use std::{fmt, sync::Arc};

use blake3::Hasher;
use silhouette_okvs::{Parameters, Probe, SEED_BYTES};
use subtle::{ConditionallySelectable, ConstantTimeEq};
use thiserror::Error;
use zeroize::{Zeroize, ZeroizeOnDrop, Zeroizing};

use crate::{
    arithmetic::{Arithmetic, LANES, Task},
    band::{PackError, Selection, pack, round, unpack},
    fourier::{Spectra, whole},
    gaussian::RoundedGaussian,
    hint::Hint,
    hint_size::{AUTOMORPHISM, GROUP_COLUMNS, HintSize, gadget_shift},
    instructions::Instructions,
    lwe::{DIGIT_BITS, DIGIT_SHIFT, DIMENSION, Sigma},
    matrix::{POLYNOMIALS_AT_ONCE, PublicMatrix, spectra},
    monomial::substitute,
    plan::Plan,
};

/// Why a client cannot be created or cannot query.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum ClientError {
    /// The shape of the parameters differs from the plan.
    #[error("the shape of the parameters does not match the plan")]
    OtherShape,
    /// The dimensions of the hint differ from the plan.
    #[error("the dimensions of the hint do not match the plan")]
    OtherHint,
    /// The operating system does not provide randomness.
    #[error("cannot get randomness from the operating system: {0}")]
    Randomness(#[from] getrandom::Error),
}

/// Why bytes are not a valid answer.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum AnswerError {
    /// The length differs from that of the plan's answers.
    #[error("answer has {found} bytes instead of {expected}")]
    Length {
        /// Expected length in bytes.
        expected: u64,
        /// Actual length in bytes.
        found: u64,
    },
    /// Unused bits after the last word are not zero.
    #[error("answer has non-zero bits after its last word")]
    StrayBits,
}

/// A client for the lookups in one round. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    round: Arc<Round>,
}

struct Round {
    plan: Plan,
    parameters: Parameters,
    hint: ClientHint,
    matrix: Vec<Spectra>,
}

/// The hint, in the form that the secret is multiplied with.
enum ClientHint {
    Full(Hint),
    /// The values of the groups' polynomials.
    Small(Vec<Spectra>),
}

impl Client {
    /// Creates a client from the plan, parameters and hint of a round.
    ///
    /// # Errors
    /// [`ClientError::OtherShape`] or [`ClientError::OtherHint`] if the arguments do not match each other.
    pub fn new(plan: Plan, parameters: Parameters, hint: Hint) -> Result<Self, ClientError> {
        if parameters.shape() != plan.shape() {
            return Err(ClientError::OtherShape);
        }
        if !hint.fits(&plan) {
            return Err(ClientError::OtherHint);
        }
        let instructions = Instructions::detect();
        let matrix = PublicMatrix::expand(parameters.hash_seed(), plan.masked_words()).spectra(instructions);
        let hint = match plan.hint_size() {
            HintSize::Full => ClientHint::Full(hint),
            HintSize::Small => {
                ClientHint::Small(spectra(instructions, hint.polynomials().map(|words| words.iter().copied())))
            }
        };
        Ok(Self { round: Arc::new(Round { plan, parameters, hint, matrix }) })
    }

    /// Creates a query for `key`, and the value that decrypts the answer to it. Takes about a millisecond.
    ///
    /// Each call uses a new secret. To retry a request, send the same bytes again: only one answer can be decrypted.
    ///
    /// # Errors
    /// [`ClientError::Randomness`] if the operating system does not provide randomness.
    pub fn query(&self, key: &[u8]) -> Result<(Vec<u8>, PendingAnswer), ClientError> {
        Ok(self.prepare()?.query(key))
    }

    /// Prepares a query without its key, which is most of the work. Call this in advance, before the key is known.
    ///
    /// **Do not keep a prepared query across a `fork`, or a snapshot of the process or its machine.** The copies would use
    /// the same secret, and a server that sees two such queries learns both keys.
    ///
    /// # Errors
    /// [`ClientError::Randomness`] if the operating system does not provide randomness.
    pub fn prepare(&self) -> Result<PreparedQuery, ClientError> {
        Ok(self.prepare_from(Instructions::detect(), QuerySeed::draw()?))
    }

    /// Prepares a query from a known seed. For measurements only: never send such a query.
    #[cfg(feature = "known-seeds")]
    #[doc(hidden)]
    pub fn prepare_known(&self, seed: [u8; 32]) -> PreparedQuery {
        self.prepare_from(Instructions::detect(), QuerySeed::known(seed))
    }

    /// Prepares a query from a seed, which must never be used for another query.
    fn prepare_from(&self, instructions: Instructions, seed: QuerySeed) -> PreparedQuery {
        let Round { plan, matrix, .. } = &*self.round;
        let rows = plan.rows();
        let (secret, errors) = seed.expand(instructions, plan.lwe().sigma(), plan.query_words());
        let mut words = secret.products(instructions, matrix);
        if plan.hint_size() == HintSize::Small {
            // The switching key has whole blocks of its own, and follows the last row without a gap.
            words.copy_within(rows.next_multiple_of(DIMENSION)..plan.masked_words(), rows);
            secret.add_automorphism(&mut words[rows..plan.query_words()]);
        }
        words.truncate(plan.query_words());
        for (word, error) in words.iter_mut().zip(&*errors) {
            *word = word.wrapping_add(error.cast_unsigned());
        }
        PreparedQuery { round: Arc::clone(&self.round), secret, words }
    }
}

/// A query without its key. It has its own secret, so it can be used for one query only. Wiped when dropped.
///
/// It must not be copied by a `fork` or a snapshot; see [`Client::prepare`].
pub struct PreparedQuery {
    round: Arc<Round>,
    secret: Secret,
    /// One word per row, the mask plus the error; then the switching key, if the hint is small.
    words: Zeroizing<Vec<u32>>,
}

impl PreparedQuery {
    /// Creates the query for `key`, and the value that decrypts the answer to it.
    pub fn query(mut self, key: &[u8]) -> (Vec<u8>, PendingAnswer) {
        let Round { plan, parameters, .. } = &*self.round;
        let probe = parameters.probe(key);
        Selection::place(&probe, plan.rows()).add_to(&mut self.words[..plan.rows()], 1 << DIGIT_SHIFT);
        let query = pack(&self.words, plan.lwe().query_bits());
        (query, PendingAnswer { round: self.round, secret: self.secret, probe })
    }
}

/// Decrypts the answer to one query: contains the query's secret and the place of its key. Wiped when dropped.
pub struct PendingAnswer {
    round: Arc<Round>,
    secret: Secret,
    probe: Probe,
}

impl PendingAnswer {
    /// Decrypts the answer: returns the key's value, or `None` if the key was never published.
    ///
    /// If a node forges an answer, the result is `None` or a wrong value.
    ///
    /// # Errors
    /// [`AnswerError`] if the bytes are not a valid answer for this plan.
    pub fn open(self, answer: &[u8]) -> Result<Option<Vec<u8>>, AnswerError> {
        let phases = self.phases(answer)?;
        let row_bytes = self.round.plan.shape().row_bytes() as usize;
        let mut row = Zeroizing::new(vec![0_u8; row_bytes]);
        for (shard, phases) in (0..).zip(phases.chunks_exact(row_bytes)) {
            let own = self.probe.shard().ct_eq(&shard);
            for (byte, phase) in row.iter_mut().zip(phases) {
                byte.conditional_assign(&(round(*phase, DIGIT_BITS) as u8), own);
            }
        }
        Ok(self.probe.open(&row))
    }

    /// Decrypts the answer to one word per column: the scaled digit plus the noise.
    fn phases(&self, answer: &[u8]) -> Result<Zeroizing<Vec<u32>>, AnswerError> {
        let Round { plan, hint, .. } = &*self.round;
        let mut words = Zeroizing::new(vec![0; plan.columns()]);
        unpack(answer, plan.lwe().answer_bits(), &mut words).map_err(|error| match error {
            PackError::Length => AnswerError::Length { expected: plan.answer_bytes(), found: answer.len() as u64 },
            PackError::StrayBits => AnswerError::StrayBits,
        })?;
        match hint {
            ClientHint::Full(hint) => {
                for (word, column) in words.iter_mut().zip(hint.polynomials()) {
                    *word = word.wrapping_sub(self.secret.inner_product(column));
                }
            }
            ClientHint::Small(groups) => {
                let products = self.secret.products(Instructions::detect(), groups);
                for (words, masks) in words.chunks_mut(GROUP_COLUMNS).zip(products.chunks_exact(DIMENSION)) {
                    for (word, mask) in words.iter_mut().zip(masks) {
                        *word = word.wrapping_sub(*mask);
                    }
                }
            }
        }
        Ok(words)
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Client").field("plan", &self.round.plan).finish_non_exhaustive()
    }
}

impl fmt::Debug for PreparedQuery {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("PreparedQuery(redacted)")
    }
}

impl fmt::Debug for PendingAnswer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("PendingAnswer(redacted)")
    }
}

// The secrets of a query. A secret may encrypt only one message, so both types are consumed when used, wiped, and not
// `Clone`.

const CONTEXT: &str = "silhouette-pir v1 query";

/// 32 random bytes from which one query is made.
#[derive(Zeroize, ZeroizeOnDrop)]
struct QuerySeed([u8; SEED_BYTES]);

impl QuerySeed {
    /// Draws a seed from the operating system's randomness.
    fn draw() -> Result<Self, getrandom::Error> {
        let mut seed = Self([0; SEED_BYTES]);
        getrandom::fill(&mut seed.0)?;
        Ok(seed)
    }

    /// Creates a seed from known bytes, for tests and measurements.
    #[cfg(any(test, feature = "known-seeds"))]
    const fn known(bytes: [u8; SEED_BYTES]) -> Self {
        Self(bytes)
    }

    /// Derives the secret, and one error per word of the query.
    fn expand(self, instructions: Instructions, sigma: Sigma, words: usize) -> (Secret, Zeroizing<Vec<i32>>) {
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
struct Secret(Zeroizing<Vec<i32>>);

impl Secret {
    /// The coefficients.
    fn coefficients(&self) -> &[i32] {
        &self.0
    }

    /// Returns the inner product with a column of the hint, modulo `2^32`.
    fn inner_product(&self, hint: &[u32]) -> u32 {
        let products = self.0.iter().zip(hint).map(|(secret, word)| secret.cast_unsigned().wrapping_mul(*word));
        products.fold(0, u32::wrapping_add)
    }

    /// Returns the products with these polynomials, 1,024 words each, including those of the padding.
    fn products(&self, instructions: Instructions, polynomials: &[Spectra]) -> Zeroizing<Vec<u32>> {
        let mut words = Zeroizing::new(vec![0; polynomials.len() * POLYNOMIALS_AT_ONCE * DIMENSION]);
        instructions.run(MaskProduct { matrix: polynomials, secret: self.coefficients(), words: &mut words });
        words
    }

    /// Adds the message of a switching key to its masks: `g_j s(x^5)` to block `j`.
    fn add_automorphism(&self, switching_key: &mut [u32]) {
        let mut image = Zeroizing::new([0; DIMENSION]);
        substitute(self.0.iter().map(|coefficient| coefficient.cast_unsigned()), AUTOMORPHISM, &mut image);
        for (digit, block) in switching_key.chunks_exact_mut(DIMENSION).enumerate() {
            let shift = gadget_shift(digit);
            for (word, coefficient) in block.iter_mut().zip(&*image) {
                *word = word.wrapping_add(coefficient << shift);
            }
        }
    }
}

/// Computes masks: the products of the secret and public polynomials.
struct MaskProduct<'a> {
    /// The public matrix or a small hint, as returned by [`spectra`].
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
        let words = self.words.as_chunks_mut::<DIMENSION>().0.chunks_exact_mut(POLYNOMIALS_AT_ONCE);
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

#[cfg(test)]
mod tests;
