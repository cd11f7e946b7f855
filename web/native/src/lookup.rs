//! The steps of one lookup. Requests and responses are encoded protobuf messages.

use prost::{DecodeError, Message, bytes::Bytes};
use silhouette_lookup::{Assembly, Description, Inconsistency, pad_keys};
use silhouette_pir::{AnswerError, Client, ClientError, PendingAnswer};
use silhouette_proto::v1::{GetHintResponse, GetShapeResponse, QueryResponse};
use thiserror::Error;

/// The most queries that a server may demand for one key. Otherwise it could make a visitor upload gigabytes.
const MAX_EXPECTED_LOOKUPS: u32 = 64;

#[derive(Debug, Error)]
pub(crate) enum LookupError {
    #[error(transparent)]
    Inconsistent(#[from] Inconsistency),
    #[error("the node's response is invalid: {0}")]
    Response(#[from] DecodeError),
    #[error("the answer is invalid: {0}")]
    Answer(#[from] AnswerError),
    #[error(transparent)]
    Query(#[from] ClientError),
    #[error("the browser provides no randomness")]
    Randomness,
    #[error("the steps of the lookup are out of order")]
    Order,
}

/// A list of a series, whose hint is being collected.
pub(crate) struct List {
    response: GetShapeResponse,
    description: Description,
    hint: Assembly,
}

impl List {
    /// Checks the description of the list that was chosen.
    pub(crate) fn read(response: GetShapeResponse) -> Result<Self, LookupError> {
        let description = Description::from_wire(&response.shape.clone().unwrap_or_default())?;
        let lookups = description.expected_lookups;
        if lookups > MAX_EXPECTED_LOOKUPS {
            let problem = format!(
                "it demands {lookups} queries for each key, and this client sends at most {MAX_EXPECTED_LOOKUPS}; publish the \
                 list with `silhouettectl series publish`"
            );
            return Err(Inconsistency::new("the round's description", problem).into());
        }
        Ok(Self { response, description, hint: Assembly::new("the hint", description.plan.hint_bytes()) })
    }

    pub(crate) fn round_id(&self) -> &str {
        &self.response.round_id
    }

    pub(crate) const fn is_possibly_old(&self) -> bool {
        self.response.possibly_old
    }

    /// Bytes that are equal for equal descriptions.
    pub(crate) fn encoded_description(&self) -> Vec<u8> {
        self.response.shape.as_ref().map(Message::encode_to_vec).unwrap_or_default()
    }

    pub(crate) fn hint_request(&self) -> Vec<u8> {
        self.description.hint_request(0).encode_to_vec()
    }

    pub(crate) fn add_hint(&mut self, response: &[u8]) -> Result<(), LookupError> {
        let GetHintResponse { part, total_bytes } = GetHintResponse::decode(response)?;
        self.hint.add(&part, total_bytes)?;
        Ok(())
    }

    /// Checks the hint, and begins to look up a key.
    pub(crate) fn look_up(self, key: &[u8]) -> Result<Lookup, LookupError> {
        let Self { description, hint, .. } = self;
        let reader = description.read_hint(&hint.into_bytes())?;
        let keys = pad_keys(vec![key.to_vec()], description.padded_lookups(1)).map_err(|_| LookupError::Randomness)?;
        Ok(Lookup { description, reader, keys, pending: Vec::new(), answers: Vec::new() })
    }
}

/// The queries for one key and for the dummies that follow it.
pub(crate) struct Lookup {
    description: Description,
    reader: Client,
    keys: Vec<Vec<u8>>,
    /// One for each query that has been made.
    pending: Vec<PendingAnswer>,
    answers: Vec<Bytes>,
}

impl Lookup {
    /// The next request with queries; `None` after the last.
    pub(crate) fn next_request(&mut self) -> Result<Option<Vec<u8>>, LookupError> {
        let mut queries = Vec::new();
        for key in self.keys.iter().skip(self.pending.len()).take(self.description.plan.queries_per_call()) {
            let (query, pending) = self.reader.query(key)?;
            queries.push(Bytes::from(query));
            self.pending.push(pending);
        }
        Ok((!queries.is_empty()).then(|| self.description.query_request(&queries).encode_to_vec()))
    }

    pub(crate) fn add_answers(&mut self, response: &[u8]) -> Result<(), LookupError> {
        let unanswered = self.pending.len() - self.answers.len();
        self.answers.extend(self.description.read_answers(QueryResponse::decode(response)?, unanswered)?);
        Ok(())
    }

    /// Decrypts all answers alike, and returns the key's value.
    pub(crate) fn value(self) -> Result<Option<Vec<u8>>, LookupError> {
        if self.answers.len() < self.keys.len() {
            return Err(LookupError::Order);
        }
        let opened = self.pending.into_iter().zip(&self.answers).map(|(pending, answer)| pending.open(answer));
        Ok(opened.collect::<Result<Vec<_>, _>>()?.swap_remove(0))
    }
}
