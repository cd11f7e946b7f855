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

mod decryptor;
mod secret;
#[cfg(all(test, target_os = "linux", target_arch = "x86_64"))]
mod steps;
mod trial;

use std::{fmt, sync::Arc};

pub use decryptor::{AnswerError, Decryptor};
use silhouette_okvs::{Parameters, Probe};
use thiserror::Error;
use zeroize::Zeroizing;

use self::secret::{QuerySeed, Secret};
use crate::{
    band::{Selection, pack},
    fourier::Spectra,
    hint::Hint,
    hint_size::HintSize,
    instructions::Instructions,
    lwe::{DIGIT_SHIFT, DIMENSION},
    matrix::PublicMatrix,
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

/// A client for the lookups in one round. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    encryptor: Encryptor,
    decryptor: Decryptor,
}

/// The half of a [`Client`] that makes queries. It needs no hint, and serves all rounds with its plan, seed and attempt. Cheap
/// to clone.
#[derive(Clone)]
pub struct Encryptor {
    plan: Plan,
    parameters: Parameters,
    matrix: Arc<Vec<Spectra>>,
}

impl Client {
    /// Creates a client from the plan, parameters and hint of a round.
    ///
    /// # Errors
    /// [`ClientError::OtherShape`] or [`ClientError::OtherHint`] if the arguments do not match each other.
    pub fn new(plan: Plan, parameters: Parameters, hint: Hint) -> Result<Self, ClientError> {
        let decryptor = Decryptor::new(plan, parameters, hint)?;
        Ok(Self { encryptor: Encryptor::new(plan, parameters)?, decryptor })
    }

    /// The half that makes queries.
    pub const fn encryptor(&self) -> &Encryptor {
        &self.encryptor
    }

    /// The half that decrypts answers.
    pub const fn decryptor(&self) -> &Decryptor {
        &self.decryptor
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

    fn prepare_from(&self, instructions: Instructions, seed: QuerySeed) -> PreparedQuery {
        PreparedQuery { blank: self.encryptor.prepare_from(instructions, seed), decryptor: self.decryptor.clone() }
    }
}

impl Encryptor {
    /// Expands the public matrix of a round.
    ///
    /// # Errors
    /// [`ClientError::OtherShape`] if the arguments do not match each other.
    pub fn new(plan: Plan, parameters: Parameters) -> Result<Self, ClientError> {
        if parameters.shape() != plan.shape() {
            return Err(ClientError::OtherShape);
        }
        let matrix = PublicMatrix::expand(parameters.hash_seed(), plan.masked_words()).spectra(Instructions::detect());
        Ok(Self { plan, parameters, matrix: Arc::new(matrix) })
    }

    /// Like [`Client::query`]. The answers are decrypted with the [`Decryptor`] of each round that gives one.
    ///
    /// # Errors
    /// [`ClientError::Randomness`] if the operating system does not provide randomness.
    pub fn query(&self, key: &[u8]) -> Result<(Vec<u8>, QuerySecret), ClientError> {
        Ok(self.prepare()?.query(key))
    }

    /// Like [`Client::prepare`]. **Do not keep the result across a `fork` or a snapshot.**
    ///
    /// # Errors
    /// [`ClientError::Randomness`] if the operating system does not provide randomness.
    pub fn prepare(&self) -> Result<BlankQuery, ClientError> {
        Ok(self.prepare_from(Instructions::detect(), QuerySeed::draw()?))
    }

    /// Prepares a query from a seed, which must never be used for another query.
    fn prepare_from(&self, instructions: Instructions, seed: QuerySeed) -> BlankQuery {
        let Self { plan, matrix, .. } = self;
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
        BlankQuery { plan: *plan, parameters: self.parameters, secret, words }
    }
}

/// The [`PreparedQuery`] of an [`Encryptor`], with the same rules: it serves one query only. Wiped when dropped.
pub struct BlankQuery {
    plan: Plan,
    parameters: Parameters,
    secret: Secret,
    /// One word per row, the mask plus the error; then the switching key, if the hint is small.
    words: Zeroizing<Vec<u32>>,
}

impl BlankQuery {
    /// Creates the query for `key`, and the secret that opens the answers to it.
    pub fn query(self, key: &[u8]) -> (Vec<u8>, QuerySecret) {
        let Self { plan, parameters, secret, mut words } = self;
        let probe = parameters.probe(key);
        Selection::place(&probe, plan.rows()).add_to(&mut words[..plan.rows()], 1 << DIGIT_SHIFT);
        (pack(&words, plan.lwe().query_bits()), QuerySecret { plan, parameters, secret, probe })
    }
}

/// A query without its key. It has its own secret, so it can be used for one query only. Wiped when dropped.
///
/// It must not be copied by a `fork` or a snapshot; see [`Client::prepare`].
pub struct PreparedQuery {
    blank: BlankQuery,
    decryptor: Decryptor,
}

impl PreparedQuery {
    /// Creates the query for `key`, and the value that decrypts the answer to it.
    pub fn query(self, key: &[u8]) -> (Vec<u8>, PendingAnswer) {
        let (query, secret) = self.blank.query(key);
        (query, PendingAnswer { decryptor: self.decryptor, secret })
    }
}

/// The secret of a query that has been made, and the place of its key. It decrypts, but cannot encrypt. Wiped when dropped.
pub struct QuerySecret {
    plan: Plan,
    parameters: Parameters,
    secret: Secret,
    probe: Probe,
}

impl QuerySecret {
    /// Decrypts the answers that some rounds have given to the query, as [`PendingAnswer::open`] does. Rounds with one plan,
    /// seed and attempt are like the columns of one matrix.
    ///
    /// # Errors
    /// [`AnswerError`] if any answer is not valid for the plan, or is from a round that the query was not made for.
    pub fn open_each(self, answers: &[(&Decryptor, &[u8])]) -> Result<Vec<Option<Vec<u8>>>, AnswerError> {
        answers.iter().map(|(decryptor, answer)| decryptor.open(&self, answer)).collect()
    }
}

/// Decrypts the answer to one query: contains the query's secret and the place of its key. Wiped when dropped.
pub struct PendingAnswer {
    decryptor: Decryptor,
    secret: QuerySecret,
}

impl PendingAnswer {
    /// Decrypts the answer: returns the key's value, or `None` if the key was never published.
    ///
    /// If a node forges an answer, the result is `None` or a wrong value.
    ///
    /// # Errors
    /// [`AnswerError`] if the bytes are not a valid answer for this plan.
    pub fn open(self, answer: &[u8]) -> Result<Option<Vec<u8>>, AnswerError> {
        self.decryptor.open(&self.secret, answer)
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Client").field("plan", &self.encryptor.plan).finish_non_exhaustive()
    }
}

impl fmt::Debug for Encryptor {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Encryptor").field("plan", &self.plan).finish_non_exhaustive()
    }
}

impl fmt::Debug for BlankQuery {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("BlankQuery(redacted)")
    }
}

impl fmt::Debug for QuerySecret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("QuerySecret(redacted)")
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

#[cfg(test)]
mod tests;
