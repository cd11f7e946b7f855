//! The list that a call has chosen, and how the call reads it.

use std::sync::Arc;

use prost::Message as _;
use silhouette_lists::{ChosenList, Question, Verdict};
use silhouette_lookup::{Description, Inconsistency, QueryTarget, pad_keys};
use silhouette_pir::{Encryptor, Method, choose_method_for_rounds};
use silhouette_proto::v1::{Downloads, Shape};

use crate::{
    error::LookupError,
    files::{Files, Kind},
    host::host_of,
    lookup::{Lookup, Queries},
};

/// The most queries that a server may demand for one key. Otherwise it could make a visitor upload gigabytes.
const MAX_EXPECTED_LOOKUPS: u32 = 64;

/// The largest list that is downloaded, with all its parts. A page keeps it in memory, also on a phone.
const MAX_DOWNLOAD_BYTES: u64 = 32_000_000;

/// The keys to look up in each part, including dummies.
type PartKeys = Vec<Vec<Vec<u8>>>;

/// The list to read. One that is not hashed has a single part.
pub(crate) struct List {
    pub(crate) chosen: Arc<ChosenList>,
    pub(crate) files: Files,
    /// That of the last part, which decides the padding in all.
    description: Description,
    /// The parts that answer the same queries, with what makes those. It is empty until the list is queried.
    targets: Vec<(QueryTarget, Encryptor)>,
}

impl List {
    /// Checks the descriptions of the list that was chosen. If they are those of the earlier list, it takes over its files.
    pub(crate) fn read(chosen: Arc<ChosenList>, earlier: Option<Self>) -> Result<Self, LookupError> {
        if let Some(earlier) = earlier.filter(|earlier| identity(&earlier.chosen) == identity(&chosen)) {
            return Ok(Self { chosen, ..earlier });
        }
        let description = Description::from_wire(&chosen.shape)?;
        let lookups = description.expected_lookups;
        if lookups > MAX_EXPECTED_LOOKUPS {
            let problem = format!(
                "it demands {lookups} queries for each key, and this client sends at most {MAX_EXPECTED_LOOKUPS}; publish the \
                 list with `silhouettectl series publish`"
            );
            return Err(Inconsistency::new("the round's description", problem).into());
        }
        let files = Files::new(chosen.shapes.iter().map(Description::from_wire).collect::<Result<_, _>>()?);
        Ok(Self { chosen, files, description, targets: Vec::new() })
    }

    /// The number of lookups in each part: `exactly` this many, or else the number of keys with the round's own padding.
    pub(crate) fn lookups(&self, keys: usize, exactly: Option<u64>) -> u64 {
        exactly.unwrap_or_else(|| self.description.padded_lookups(keys as u64))
    }

    /// Whether a download is allowed, is small enough, and takes fewer bytes than this many lookups.
    pub(crate) fn is_worth_downloading(&self, lookups: u64) -> bool {
        let is_allowed = self.chosen.shape.downloads() == Downloads::Allowed;
        let bytes = self.files.parts.iter().fold(0, |sum, part| part.plan.encoding_bytes().saturating_add(sum));
        let method = |parts: &[Description]| choose_method_for_rounds(&parts[0].plan, parts.len(), lookups, is_allowed);
        bytes <= MAX_DOWNLOAD_BYTES && self.parts_by_target().all(|parts| method(parts) == Method::Download)
    }

    /// Begins to query for keys as they were typed. No part needs its hint yet.
    pub(crate) fn query(&mut self, keys: &[Vec<u8>], lookups: u64) -> Result<Lookup, LookupError> {
        if self.targets.is_empty() {
            self.targets = self.parts_by_target().map(target_of).collect::<Result<_, _>>()?;
        }
        // Parts that share queries have the same keys, so those of the first serve for all.
        let (question, part_keys) = self.question(keys, lookups)?;
        let queries = |((target, encryptor), keys)| Queries::new(target, encryptor, keys);
        Ok(Lookup { question, targets: self.targets.iter().cloned().zip(part_keys).map(queries).collect() })
    }

    /// Returns the verdicts of keys as they were typed. Every part must have its encoding.
    pub(crate) fn read_download(&self, keys: &[Vec<u8>], lookups: u64) -> Result<Vec<Verdict>, LookupError> {
        if !self.files.missing(Kind::Encoding).is_empty() {
            return Err(LookupError::Order);
        }
        let (question, part_keys) = self.question(keys, lookups)?;
        let values = self.files.encodings.iter().zip(part_keys).map(|(encoding, keys)| encoding.get_all(&keys));
        Ok(question.in_download().verdicts(values.collect())?)
    }

    /// All parts together if they share queries, and otherwise each alone.
    fn parts_by_target(&self) -> impl Iterator<Item = &[Description]> {
        self.files.parts.chunks(if self.chosen.shares_queries() { self.files.parts.len() } else { 1 })
    }

    fn question(&self, keys: &[Vec<u8>], lookups: u64) -> Result<(Question, PartKeys), LookupError> {
        let manifest = self.chosen.manifest.as_ref();
        let question = Question::new(manifest, keys.to_vec(), lookups, |kind, key| kind.normal_form_with(key, host_of))
            .map_err(|_| LookupError::Randomness)?;
        let part_keys = match manifest {
            Some(_) => question.part_keys(),
            None => vec![pad_keys(keys.to_vec(), lookups).map_err(|_| LookupError::Randomness)?],
        };
        Ok((question, part_keys))
    }
}

/// Bytes that are equal if two lists have the same files, and are queried alike. Servers may differ in whether they allow
/// downloads.
pub(crate) fn identity(list: &ChosenList) -> Vec<u8> {
    let encode = |shape: &Shape| Shape { downloads: 0, ..shape.clone() }.encode_length_delimited_to_vec();
    list.shapes.iter().flat_map(encode).chain([list.shares_queries().into()]).collect()
}

fn target_of(parts: &[Description]) -> Result<(QueryTarget, Encryptor), LookupError> {
    let target = QueryTarget::new(parts.to_vec()).ok_or(LookupError::Order)?;
    Ok((target, Encryptor::new(parts[0].plan, parts[0].parameters)?))
}
