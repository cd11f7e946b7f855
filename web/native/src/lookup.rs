//! The steps of a lookup in a list that has been chosen. Requests and responses are encoded protobuf messages.

use std::{collections::VecDeque, mem};

use prost::{DecodeError, Message, bytes::Bytes};
use silhouette_lists::{ChosenList, Hit, KeyError, ListError, Search};
use silhouette_lookup::{Assembly, Description, Inconsistency, pad_keys};
use silhouette_pir::{AnswerError, Client, ClientError, PendingAnswer};
use silhouette_proto::v1::{GetHintResponse, QueryResponse, Shape};
use thiserror::Error;

use crate::host::host_of;

/// The most queries that a server may demand for one key. Otherwise it could make a visitor upload gigabytes.
const MAX_EXPECTED_LOOKUPS: u32 = 64;

#[derive(Debug, Error)]
pub(crate) enum LookupError {
    #[error(transparent)]
    List(#[from] ListError),
    #[error(transparent)]
    PublicKey(#[from] KeyError),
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

impl LookupError {
    pub(crate) const fn reason(&self) -> &'static str {
        match self {
            Self::List(error) => error.reason(),
            Self::PublicKey(_) => "INVALID_ARGUMENT",
            Self::Randomness | Self::Query(ClientError::Randomness(_)) => "NO_RANDOMNESS",
            _ => "INCONSISTENT",
        }
    }
}

/// The list to read. One that is not hashed has a single part.
pub(crate) struct List {
    pub(crate) chosen: ChosenList,
    pub(crate) parts: Vec<Part>,
    /// That of the last part, which decides the padding in all.
    description: Description,
}

impl List {
    /// Checks the descriptions of the list that was chosen.
    pub(crate) fn read(chosen: ChosenList) -> Result<Self, LookupError> {
        let description = Description::from_wire(&chosen.shape)?;
        let lookups = description.expected_lookups;
        if lookups > MAX_EXPECTED_LOOKUPS {
            let problem = format!(
                "it demands {lookups} queries for each key, and this client sends at most {MAX_EXPECTED_LOOKUPS}; publish the \
                 list with `silhouettectl series publish`"
            );
            return Err(Inconsistency::new("the round's description", problem).into());
        }
        let parts = chosen.shapes.iter().map(Part::read).collect::<Result<_, _>>()?;
        Ok(Self { chosen, parts, description })
    }

    /// Begins to look up keys as they were typed, with `exactly` this many queries in each part, or else with the round's own
    /// padding.
    pub(crate) fn look_up(&self, keys: &[Vec<u8>], exactly: Option<u64>) -> Result<Lookup, LookupError> {
        let lookups = exactly.unwrap_or_else(|| self.description.padded_lookups(keys.len() as u64));
        let (queried_keys, target) = if let Some(manifest) = &self.chosen.manifest {
            let normal_forms = keys.iter().map(|key| manifest.key_kind().normal_form_with(key, host_of)).collect();
            let search = Search::new(manifest, normal_forms, lookups).map_err(|_| LookupError::Randomness)?;
            (search.bucket_keys(), Target::Buckets(search))
        } else {
            let padded = pad_keys(keys.to_vec(), lookups).map_err(|_| LookupError::Randomness)?;
            (vec![padded], Target::Keys(keys.to_vec()))
        };
        let parts = self.parts.iter().zip(queried_keys).map(|(part, keys)| part.queries_for(keys));
        Ok(Lookup { target, parts: parts.collect::<Result<_, _>>()? })
    }
}

/// A round of the list, with as much of its hint as has arrived.
pub(crate) struct Part {
    pub(crate) shape: Shape,
    description: Description,
    hint: Option<Assembly>,
    /// Replaces the hint once that is complete and checked.
    reader: Option<Client>,
}

impl Part {
    fn read(shape: &Shape) -> Result<Self, Inconsistency> {
        let description = Description::from_wire(shape)?;
        let hint = Some(Assembly::new("the hint", description.plan.hint_bytes()));
        Ok(Self { shape: shape.clone(), description, hint, reader: None })
    }

    pub(crate) fn hint_request(&self) -> Vec<u8> {
        self.description.hint_request(0).encode_to_vec()
    }

    pub(crate) fn add_hint(&mut self, response: &[u8]) -> Result<(), LookupError> {
        let GetHintResponse { part, total_bytes } = GetHintResponse::decode(response)?;
        self.hint.as_mut().ok_or(LookupError::Order)?.add(&part, total_bytes)?;
        Ok(())
    }

    pub(crate) fn check_hint(&mut self) -> Result<(), LookupError> {
        let hint = self.hint.take().ok_or(LookupError::Order)?;
        self.reader = Some(self.description.read_hint(&hint.into_bytes())?);
        Ok(())
    }

    fn queries_for(&self, keys: Vec<Vec<u8>>) -> Result<Queries, LookupError> {
        Ok(Queries {
            description: self.description,
            reader: self.reader.clone().ok_or(LookupError::Order)?,
            unasked_keys: keys.into(),
            unsent: Vec::new(),
            pending: VecDeque::new(),
            answers: VecDeque::new(),
            values: Vec::new(),
        })
    }
}

/// What the queries of a lookup ask for, besides dummies.
enum Target {
    /// The keys themselves, in a list that is not hashed.
    Keys(Vec<Vec<u8>>),
    Buckets(Search),
}

/// The queries of a call, in one part after another. Each step handles one query, so that the page can run in between.
pub(crate) struct Lookup {
    target: Target,
    parts: Vec<Queries>,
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
    pub(crate) fn finish(self) -> Result<Vec<Option<Hit>>, LookupError> {
        if self.parts.iter().any(|part| !part.unasked_keys.is_empty() || !part.pending.is_empty()) {
            return Err(LookupError::Order);
        }
        match self.target {
            Target::Buckets(search) => {
                Ok(search.finish(&self.parts.iter().map(|part| &part.values[..]).collect::<Vec<_>>())?)
            }
            Target::Keys(keys) => {
                let values = self.parts.into_iter().flat_map(|part| part.values);
                Ok(keys.into_iter().zip(values).map(|(entry, value)| Some(Hit { entry, value: value? })).collect())
            }
        }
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
    values: Vec<Option<Vec<u8>>>,
}

impl Queries {
    /// Makes the next query. Returns a request if this query fills one, or is the part's last.
    pub(crate) fn add_query(&mut self) -> Result<Option<Vec<u8>>, LookupError> {
        let (query, pending) = self.reader.query(&self.unasked_keys.pop_front().ok_or(LookupError::Order)?)?;
        self.unsent.push(query.into());
        self.pending.push_back(pending);
        let is_full = self.unsent.len() == self.description.queries_per_call();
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
