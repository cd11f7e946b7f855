//! The list that a call has chosen, and the files with which it is read: a hint or an encoding for each part.

use prost::Message as _;
use silhouette_lists::{ChosenList, Search, Verdict};
use silhouette_lookup::{Assembly, Description, Inconsistency, pad_keys};
use silhouette_pir::{Client, Method, choose_method, okvs::Encoding};
use silhouette_proto::v1::{DownloadEncodingRequest, DownloadEncodingResponse, Downloads, GetHintResponse, Shape};

use crate::{
    error::LookupError,
    host::host_of,
    lookup::{Lookup, Queries, Target},
};

/// The most queries that a server may demand for one key. Otherwise it could make a visitor upload gigabytes.
const MAX_EXPECTED_LOOKUPS: u32 = 64;

/// The largest list that is downloaded, with all its parts. A page keeps it in memory, also on a phone.
const MAX_DOWNLOAD_BYTES: u64 = 32_000_000;

/// The keys to look up in each part, including dummies.
type PartKeys = Vec<Vec<Vec<u8>>>;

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

    /// Bytes that are equal if two lists have the same files. Servers may differ in whether they allow downloads.
    pub(crate) fn identity(&self) -> Vec<u8> {
        let encode = |shape: &Shape| Shape { downloads: 0, ..shape.clone() }.encode_length_delimited_to_vec();
        self.chosen.shapes.iter().flat_map(encode).collect()
    }

    /// The number of lookups in each part: `exactly` this many, or else the number of keys with the round's own padding.
    pub(crate) fn lookups(&self, keys: usize, exactly: Option<u64>) -> u64 {
        exactly.unwrap_or_else(|| self.description.padded_lookups(keys as u64))
    }

    /// Whether a download is allowed, is small enough, and takes fewer bytes than this many lookups.
    pub(crate) fn is_worth_downloading(&self, lookups: u64) -> bool {
        let is_allowed = self.chosen.shape.downloads() == Downloads::Allowed;
        let plans = || self.parts.iter().map(|part| &part.description.plan);
        plans().fold(0, |sum, plan| plan.encoding_bytes().saturating_add(sum)) <= MAX_DOWNLOAD_BYTES
            && plans().all(|plan| choose_method(plan, lookups, is_allowed) == Method::Download)
    }

    /// Begins to query for keys as they were typed. Every part must have its hint.
    pub(crate) fn query(&self, keys: &[Vec<u8>], lookups: u64) -> Result<Lookup, LookupError> {
        let (target, part_keys) = self.target(keys, lookups)?;
        let queries = |(part, keys): (&Part, _)| {
            part.reader.clone().map(|reader| Queries::new(&part.description, reader, keys)).ok_or(LookupError::Order)
        };
        Ok(Lookup { target, parts: self.parts.iter().zip(part_keys).map(queries).collect::<Result<_, _>>()? })
    }

    /// Returns the verdicts of keys as they were typed. Every part must have its encoding.
    pub(crate) fn read_download(&self, keys: &[Vec<u8>], lookups: u64) -> Result<Vec<Verdict>, LookupError> {
        let (target, part_keys) = self.target(keys, lookups)?;
        let values = |(part, keys): (&Part, Vec<Vec<u8>>)| {
            part.encoding.as_ref().map(|encoding| encoding.get_all(&keys)).ok_or(LookupError::Order)
        };
        target.verdicts(self.parts.iter().zip(part_keys).map(values).collect::<Result<_, _>>()?)
    }

    fn target(&self, keys: &[Vec<u8>], lookups: u64) -> Result<(Target, PartKeys), LookupError> {
        let Some(manifest) = &self.chosen.manifest else {
            let padded = pad_keys(keys.to_vec(), lookups).map_err(|_| LookupError::Randomness)?;
            return Ok((Target::Keys(keys.to_vec()), vec![padded]));
        };
        let normal_forms = keys.iter().map(|key| manifest.key_kind().normal_form_with(key, host_of)).collect();
        let search = Search::new(manifest, normal_forms, lookups).map_err(|_| LookupError::Randomness)?;
        let bucket_keys = search.bucket_keys();
        Ok((Target::Buckets(search), bucket_keys))
    }
}

/// A kind of file that servers stream.
#[derive(Clone, Copy)]
pub(crate) enum File {
    Hint,
    Encoding,
}

/// A round of the list, with those of its files that have passed their check.
pub(crate) struct Part {
    description: Description,
    /// The file that is being put together.
    unfinished: Option<(File, Assembly)>,
    reader: Option<Client>,
    encoding: Option<Encoding>,
}

impl Part {
    fn read(shape: &Shape) -> Result<Self, Inconsistency> {
        Ok(Self { description: Description::from_wire(shape)?, unfinished: None, reader: None, encoding: None })
    }

    /// Begins a file, in place of any that is unfinished.
    pub(crate) fn begin(&mut self, file: File) {
        let plan = &self.description.plan;
        let assembly = match file {
            File::Hint => Assembly::new("the hint", plan.hint_bytes()),
            File::Encoding => Assembly::new("the encoding", plan.encoding_bytes()),
        };
        self.unfinished = Some((file, assembly));
    }

    /// The request for the rest of the file, unless it is complete.
    pub(crate) fn request(&self) -> Result<Option<Vec<u8>>, LookupError> {
        let (file, assembly) = self.unfinished.as_ref().ok_or(LookupError::Order)?;
        let (description, offset) = (&self.description, assembly.received());
        let request = match file {
            File::Hint => description.hint_request(offset).encode_to_vec(),
            File::Encoding => {
                let (round_uid, encoding_digest) =
                    (description.round_uid(), description.encoding_digest.to_vec().into());
                DownloadEncodingRequest { round_uid, encoding_digest, offset, wait: false }.encode_to_vec()
            }
        };
        Ok((!assembly.is_complete()).then_some(request))
    }

    /// Appends the bytes of a response to the file. Returns whether it had any.
    pub(crate) fn add(&mut self, response: &[u8]) -> Result<bool, LookupError> {
        let (file, assembly) = self.unfinished.as_mut().ok_or(LookupError::Order)?;
        let (bytes, total_bytes) = match file {
            File::Hint => GetHintResponse::decode(response).map(|piece| (piece.part, piece.total_bytes)),
            File::Encoding => DownloadEncodingResponse::decode(response).map(|piece| (piece.part, piece.total_bytes)),
        }?;
        Ok(assembly.add(&bytes, total_bytes)?)
    }

    /// Checks the file against the description. If an earlier call has checked the same bytes, an encoding is not hashed
    /// again, which would take longer than a query.
    pub(crate) fn end(&mut self, was_checked: bool) -> Result<(), LookupError> {
        let (file, assembly) = self.unfinished.take().ok_or(LookupError::Order)?;
        let bytes = assembly.into_bytes();
        match file {
            File::Hint => self.reader = Some(self.description.read_hint(&bytes)?),
            File::Encoding if was_checked => {
                self.encoding = Some(Encoding::from_vec(bytes).map_err(|_| LookupError::Order)?);
            }
            File::Encoding => self.encoding = Some(self.description.read_encoding(&bytes)?),
        }
        Ok(())
    }
}
