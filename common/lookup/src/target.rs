//! The rounds that answer the same queries: one round, or the parts of a list that have one seed and one layout.

use bytes::Bytes;
use silhouette_proto::v1::{PartEncoding, QueryRequest, QueryResponse};

use crate::{
    Description, Inconsistency,
    messages::{ANSWER, OTHER_ENCODING, WRONG_COUNT},
};

/// At least one round. All have the same plan, seed and attempt, so one query selects the same key in each.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueryTarget(Vec<Description>);

impl From<Description> for QueryTarget {
    fn from(round: Description) -> Self {
        Self(vec![round])
    }
}

impl QueryTarget {
    /// Returns `None` if there are no rounds, or if they cannot answer the same query.
    pub fn new(rounds: Vec<Description>) -> Option<Self> {
        let first = rounds.first()?;
        let is_alike = |round: &Description| (round.plan, round.parameters) == (first.plan, first.parameters);
        rounds.iter().all(is_alike).then_some(Self(rounds))
    }

    /// The rounds, in the order of their answers.
    pub fn rounds(&self) -> &[Description] {
        &self.0
    }

    /// How many queries a client sends in one call.
    pub fn queries_per_call(&self) -> usize {
        self.0[0].queries_per_call_to(self.0.len())
    }

    /// The request that carries these queries to all rounds: at least one, and at most [`QueryTarget::queries_per_call`].
    pub fn request(&self, queries: &[Bytes]) -> QueryRequest {
        let further_parts = self.0[1..].iter().map(Description::part_encoding).collect();
        QueryRequest { further_parts, ..self.0[0].query_request(queries) }
    }

    /// Checks the response to this many queries, and returns for each query the encrypted answer of each round.
    pub fn read_answers(&self, mut response: QueryResponse, queries: usize) -> Result<Vec<Vec<Bytes>>, Inconsistency> {
        let further_parts = std::mem::take(&mut response.further_parts);
        let mut answers: Vec<_> =
            self.0[0].read_answers(response, queries)?.into_iter().map(|answer| vec![answer]).collect();
        if 1 + further_parts.len() != self.0.len() {
            return Err(Inconsistency::new(ANSWER, "it is not one for each part of the list; update the server"));
        }
        for (round, part) in self.0[1..].iter().zip(further_parts) {
            if part.encoding_digest.as_ref() != round.encoding_digest {
                return Err(Inconsistency::new(ANSWER, OTHER_ENCODING));
            }
            if part.answers.len() != queries {
                return Err(Inconsistency::new(ANSWER, WRONG_COUNT));
            }
            for (of_query, answer) in answers.iter_mut().zip(part.answers) {
                of_query.push(answer);
            }
        }
        Ok(answers)
    }
}

impl Description {
    /// How a request names this round among its further parts.
    pub fn part_encoding(&self) -> PartEncoding {
        PartEncoding { round_uid: self.round_uid(), encoding_digest: self.encoding_digest_field() }
    }
}
