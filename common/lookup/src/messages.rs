//! Builds the requests about a round, and checks what comes back against the round's description.

use std::iter;

use bytes::Bytes;
use silhouette_pir::{Client as Reader, Decryptor, Hint, hint_digest, okvs::Encoding};
use silhouette_proto::v1::{GetHintRequest, QueryRequest, QueryResponse};

use crate::{Description, Inconsistency};

const HINT: &str = "the hint";
pub(crate) const ANSWER: &str = "the answer";

pub(crate) const OTHER_ENCODING: &str = "it belongs to another encoding";
pub(crate) const WRONG_COUNT: &str = "it is not one for each query; update the server";
const WRONG_DIGEST: &str = "its digest differs from the announced one";

/// A call has no more queries than a server multiplies with this many bytes of matrix in all, which takes it about a tenth of a
/// second. Others wait for that long, and a call that fails loses that much work.
const MATRIX_BYTES_PER_CALL: u64 = 2 << 30;

/// A call may always fill a server's pass over the matrix, since smaller passes take more time per query.
const QUERIES_PER_PASS: u64 = 8;

impl Description {
    /// How many queries a client sends in one call: as many as the plan allows, or fewer if the matrix is large.
    pub fn queries_per_call(&self) -> usize {
        self.queries_per_call_to(1)
    }

    /// The same, if this many rounds like this one answer each query.
    pub(crate) fn queries_per_call_to(&self, rounds: usize) -> usize {
        let matrix_bytes = self.plan.matrix_bytes().saturating_mul(rounds as u64);
        let by_work = (MATRIX_BYTES_PER_CALL / matrix_bytes.max(1)).max(QUERIES_PER_PASS);
        by_work.min(self.plan.queries_per_call_to(rounds) as u64) as usize
    }

    /// The request for the hint, from this offset on.
    pub fn hint_request(&self, offset: u64) -> GetHintRequest {
        let (round_uid, encoding_digest) = (self.round_uid(), self.encoding_digest_field());
        GetHintRequest { round_uid, encoding_digest, offset, further_parts: Vec::new() }
    }

    /// Checks the whole hint, and creates the PIR client from it.
    pub fn read_hint(&self, bytes: &[u8]) -> Result<Reader, Inconsistency> {
        let hint = self.check_hint(bytes)?;
        Reader::new(self.plan, self.parameters, hint).map_err(|error| Inconsistency::new(HINT, error))
    }

    /// Like [`Description::read_hint`], for a client that has made its queries without waiting for the hint.
    pub fn read_decryptor(&self, bytes: &[u8]) -> Result<Decryptor, Inconsistency> {
        let hint = self.check_hint(bytes)?;
        Decryptor::new(self.plan, self.parameters, hint).map_err(|error| Inconsistency::new(HINT, error))
    }

    fn check_hint(&self, bytes: &[u8]) -> Result<Hint, Inconsistency> {
        if hint_digest(bytes) != self.hint_digest {
            return Err(Inconsistency::new(HINT, WRONG_DIGEST));
        }
        Hint::from_bytes(&self.plan, bytes).map_err(|error| Inconsistency::new(HINT, error))
    }

    /// Checks and parses the whole masked encoding.
    pub fn read_encoding(&self, bytes: &[u8]) -> Result<Encoding, Inconsistency> {
        const OBJECT: &str = "the encoding";
        let encoding = Encoding::from_bytes(bytes).map_err(|error| Inconsistency::new(OBJECT, error))?;
        if encoding.digest() != self.encoding_digest {
            return Err(Inconsistency::new(OBJECT, WRONG_DIGEST));
        }
        if *encoding.parameters() != self.parameters {
            return Err(Inconsistency::new(OBJECT, "its parameters differ from the round's"));
        }
        Ok(encoding)
    }

    /// The request that carries these queries: at least one, and at most the plan's queries per call.
    pub fn query_request(&self, queries: &[Bytes]) -> QueryRequest {
        let mut queries = queries.iter().cloned();
        QueryRequest {
            round_uid: self.round_uid(),
            encoding_digest: self.encoding_digest_field(),
            query: queries.next().unwrap_or_default(),
            further_queries: queries.collect(),
            further_parts: Vec::new(),
        }
    }

    /// Checks the response to a request with this many queries, and returns the encrypted answers in their order.
    pub fn read_answers(&self, response: QueryResponse, queries: usize) -> Result<Vec<Bytes>, Inconsistency> {
        if response.encoding_digest.as_ref() != self.encoding_digest {
            return Err(Inconsistency::new(ANSWER, OTHER_ENCODING));
        }
        if response.shape.is_some_and(|shape| Self::from_wire(&shape) != Ok(*self)) {
            return Err(Inconsistency::new(ANSWER, "its server describes the round differently"));
        }
        if 1 + response.further_answers.len() != queries {
            return Err(Inconsistency::new(ANSWER, WRONG_COUNT));
        }
        Ok(iter::once(response.answer).chain(response.further_answers).collect())
    }

    pub(crate) fn encoding_digest_field(&self) -> Bytes {
        Bytes::copy_from_slice(&self.encoding_digest)
    }
}
