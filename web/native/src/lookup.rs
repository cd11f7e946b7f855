//! The queries and verdicts of one call. Requests and responses are encoded protobuf messages.

use std::{collections::VecDeque, mem};

use prost::{Message as _, bytes::Bytes};
use silhouette_lists::{Question, Verdict};
use silhouette_lookup::QueryTarget;
use silhouette_pir::{Decryptor, Encryptor, QuerySecret};
use silhouette_proto::v1::QueryResponse;

use crate::{
    error::LookupError,
    files::{Files, Kind},
};

/// The value of each key that was looked up in a part.
pub(crate) type Values = Vec<Option<Vec<u8>>>;

/// The queries of a call. Each step handles one query, so that the page can run in between.
pub(crate) struct Lookup {
    pub(crate) question: Question,
    /// One for all parts if they share queries, and otherwise one for each.
    pub(crate) targets: Vec<Queries>,
}

impl Lookup {
    /// Decrypts the answers to the next query, whether it is that of a key or of a dummy. All parts must have answered.
    pub(crate) fn open_answers(&mut self, files: &Files) -> Result<(), LookupError> {
        if !self.targets.iter().all(Queries::is_answered) || !files.missing(Kind::Hint).is_empty() {
            return Err(LookupError::Order);
        }
        let mut targets = self.targets.iter_mut().enumerate();
        let (index, queries) = targets.find(|(_, queries)| !queries.secrets.is_empty()).ok_or(LookupError::Order)?;
        // A target's index is also that of its first part.
        queries.open_answers(&files.decryptors[index..])
    }

    /// Returns the verdict of each key.
    pub(crate) fn finish(self) -> Result<Vec<Verdict>, LookupError> {
        if self.targets.iter().any(|queries| !queries.unasked_keys.is_empty() || !queries.secrets.is_empty()) {
            return Err(LookupError::Order);
        }
        Ok(self.question.verdicts(self.targets.into_iter().flat_map(|queries| queries.values).collect())?)
    }
}

/// The queries that the same parts answer: for the keys of a call, and for the dummies that follow them.
pub(crate) struct Queries {
    target: QueryTarget,
    encryptor: Encryptor,
    unasked_keys: VecDeque<Vec<u8>>,
    /// The queries of the request that is being filled or answered.
    batch: Vec<Bytes>,
    /// One for each query that has been made, until its answers are decrypted.
    secrets: VecDeque<QuerySecret>,
    /// For each query, the answer of each part.
    answers: VecDeque<Vec<Bytes>>,
    values: Vec<Values>,
}

impl Queries {
    pub(crate) fn new(target: QueryTarget, encryptor: Encryptor, keys: Vec<Vec<u8>>) -> Self {
        Self {
            values: vec![Vec::new(); target.rounds().len()],
            target,
            encryptor,
            unasked_keys: keys.into(),
            batch: Vec::new(),
            secrets: VecDeque::new(),
            answers: VecDeque::new(),
        }
    }

    /// The number of queries that are still to be made.
    pub(crate) fn remaining(&self) -> usize {
        self.unasked_keys.len()
    }

    /// Makes the next query, and returns the request to send if this query is the last, or if another would not fit into a call
    /// or into `most_bytes`.
    pub(crate) fn add_query(&mut self, most_bytes: u64) -> Result<Option<Vec<u8>>, LookupError> {
        let key = self.unasked_keys.pop_front().ok_or(LookupError::Order)?;
        let (query, secret) = self.encryptor.query(&key)?;
        let bytes_with_another = (self.batch.len() as u64 + 2) * query.len() as u64;
        self.batch.push(query.into());
        self.secrets.push_back(secret);
        let is_full = self.batch.len() == self.target.queries_per_call() || bytes_with_another > most_bytes;
        Ok((is_full || self.unasked_keys.is_empty()).then(|| self.target.request(&self.batch).encode_to_vec()))
    }

    /// Takes the response to the last request.
    pub(crate) fn add_answers(&mut self, response: &[u8]) -> Result<(), LookupError> {
        let response = QueryResponse::decode(response)?;
        self.answers.extend(self.target.read_answers(response, mem::take(&mut self.batch).len())?);
        Ok(())
    }

    fn is_answered(&self) -> bool {
        self.unasked_keys.is_empty() && self.answers.len() == self.secrets.len()
    }

    fn open_answers(&mut self, decryptors: &[Decryptor]) -> Result<(), LookupError> {
        let (secret, answers) = self.secrets.pop_front().zip(self.answers.pop_front()).ok_or(LookupError::Order)?;
        let answers: Vec<_> = decryptors.iter().zip(answers.iter().map(Bytes::as_ref)).collect();
        for (values, value) in self.values.iter_mut().zip(secret.open_each(&answers)?) {
            values.push(value);
        }
        Ok(())
    }
}
