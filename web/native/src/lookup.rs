//! The queries and verdicts of one call. Requests and responses are encoded protobuf messages.

use std::{collections::VecDeque, mem};

use prost::{Message as _, bytes::Bytes};
use silhouette_lists::{Hit, Search, Verdict};
use silhouette_lookup::Description;
use silhouette_pir::{Client, PendingAnswer};
use silhouette_proto::v1::QueryResponse;

use crate::error::LookupError;

/// The value of each key that was looked up in a part.
pub(crate) type Values = Vec<Option<Vec<u8>>>;

/// What a lookup asks for, besides dummies.
pub(crate) enum Target {
    /// The keys themselves, in a list that is not hashed.
    Keys(Vec<Vec<u8>>),
    Buckets(Search),
}

impl Target {
    /// Returns the verdict of each key, from the values of each part.
    pub(crate) fn verdicts(self, parts: Vec<Values>) -> Result<Vec<Verdict>, LookupError> {
        match self {
            Self::Buckets(search) => Ok(search.verdicts(&parts.iter().map(Vec::as_slice).collect::<Vec<_>>())?),
            Self::Keys(keys) => {
                let verdict = |(entry, value): (_, Option<_>)| {
                    value.map_or(Verdict::Unlisted, |value| Verdict::Listed(Hit { entry, value }))
                };
                Ok(keys.into_iter().zip(parts.into_iter().flatten()).map(verdict).collect())
            }
        }
    }
}

/// The queries of a call, in one part after another. Each step handles one query, so that the page can run in between.
pub(crate) struct Lookup {
    pub(crate) target: Target,
    pub(crate) parts: Vec<Queries>,
}

impl Lookup {
    /// The number of queries that are still to be made, in all parts.
    pub(crate) fn remaining_queries(&self) -> usize {
        self.parts.iter().map(|part| part.unasked_keys.len()).sum()
    }

    /// The first part that lacks an answer.
    pub(crate) fn current_part(&mut self) -> Result<&mut Queries, LookupError> {
        self.parts.iter_mut().find(|part| !part.is_answered()).ok_or(LookupError::Order)
    }

    /// Decrypts the next answer, whether it is that of a key or of a dummy. All parts must have answered.
    pub(crate) fn open_answer(&mut self) -> Result<(), LookupError> {
        if !self.parts.iter().all(Queries::is_answered) {
            return Err(LookupError::Order);
        }
        self.parts.iter_mut().find(|part| !part.pending.is_empty()).ok_or(LookupError::Order)?.open_answer()
    }

    /// Returns the verdict of each key.
    pub(crate) fn finish(self) -> Result<Vec<Verdict>, LookupError> {
        if self.parts.iter().any(|part| !part.unasked_keys.is_empty() || !part.pending.is_empty()) {
            return Err(LookupError::Order);
        }
        self.target.verdicts(self.parts.into_iter().map(|part| part.values).collect())
    }
}

/// The queries in one part: for the keys of a call, and for the dummies that follow them.
pub(crate) struct Queries {
    description: Description,
    reader: Client,
    unasked_keys: VecDeque<Vec<u8>>,
    unsent: Vec<Bytes>,
    /// One for each query that has been made, until its answer is decrypted.
    pending: VecDeque<PendingAnswer>,
    answers: VecDeque<Bytes>,
    values: Values,
}

impl Queries {
    pub(crate) fn new(description: &Description, reader: Client, keys: Vec<Vec<u8>>) -> Self {
        Self {
            description: *description,
            reader,
            unasked_keys: keys.into(),
            unsent: Vec::new(),
            pending: VecDeque::new(),
            answers: VecDeque::new(),
            values: Vec::new(),
        }
    }

    /// Makes the next query. Returns a request if this query is the part's last, or if another would not fit into a call or
    /// into `most_bytes`.
    pub(crate) fn add_query(&mut self, most_bytes: u64) -> Result<Option<Vec<u8>>, LookupError> {
        let (query, pending) = self.reader.query(&self.unasked_keys.pop_front().ok_or(LookupError::Order)?)?;
        self.unsent.push(query.into());
        self.pending.push_back(pending);
        let is_full = self.unsent.len() == self.description.queries_per_call()
            || (self.unsent.len() as u64 + 1) * self.description.plan.query_bytes() > most_bytes;
        let queries = (is_full || self.unasked_keys.is_empty()).then(|| mem::take(&mut self.unsent));
        Ok(queries.map(|queries| self.description.query_request(&queries).encode_to_vec()))
    }

    pub(crate) fn add_answers(&mut self, response: &[u8]) -> Result<(), LookupError> {
        let unanswered = self.pending.len() - self.answers.len();
        self.answers.extend(self.description.read_answers(QueryResponse::decode(response)?, unanswered)?);
        Ok(())
    }

    fn is_answered(&self) -> bool {
        self.unasked_keys.is_empty() && self.answers.len() == self.pending.len()
    }

    fn open_answer(&mut self) -> Result<(), LookupError> {
        let (pending, answer) = self.pending.pop_front().zip(self.answers.pop_front()).ok_or(LookupError::Order)?;
        self.values.push(pending.open(&answer)?);
        Ok(())
    }
}
