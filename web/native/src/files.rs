//! The files with which a list is read: a hint or an encoding for each part. They arrive in the order of the parts.

use prost::Message as _;
use silhouette_lookup::{Assembly, Description, Inconsistency};
use silhouette_pir::{Decryptor, okvs::Encoding};
use silhouette_proto::v1::{DownloadEncodingRequest, DownloadEncodingResponse, GetHintRequest, GetHintResponse};

use crate::error::LookupError;

/// A kind of file that servers stream.
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Hint,
    Encoding,
}

impl Kind {
    const fn object(self) -> &'static str {
        match self {
            Self::Hint => "the hint",
            Self::Encoding => "the encoding",
        }
    }

    fn assembly(self, Description { plan, .. }: &Description) -> Assembly {
        let bytes = match self {
            Self::Hint => plan.hint_bytes(),
            Self::Encoding => plan.encoding_bytes(),
        };
        Assembly::new(self.object(), bytes)
    }
}

/// The files of one kind while they arrive.
struct Transfer {
    kind: Kind,
    /// Whether an earlier call has checked the same bytes.
    was_checked: bool,
    /// The next file, unless all are complete.
    assembly: Option<Assembly>,
}

/// The parts of a list, with those of their files that have passed their check.
pub(crate) struct Files {
    /// At least one.
    pub(crate) parts: Vec<Description>,
    pub(crate) decryptors: Vec<Decryptor>,
    pub(crate) encodings: Vec<Encoding>,
    transfer: Option<Transfer>,
}

impl Files {
    pub(crate) const fn new(parts: Vec<Description>) -> Self {
        Self { parts, decryptors: Vec::new(), encodings: Vec::new(), transfer: None }
    }

    /// The parts that lack this kind of file.
    pub(crate) fn missing(&self, kind: Kind) -> &[Description] {
        match kind {
            Kind::Hint => &self.parts[self.decryptors.len()..],
            Kind::Encoding => &self.parts[self.encodings.len()..],
        }
    }

    /// Begins this kind of file again, from the first part.
    pub(crate) fn begin(&mut self, kind: Kind, was_checked: bool) {
        match kind {
            Kind::Hint => self.decryptors.clear(),
            Kind::Encoding => self.encodings.clear(),
        }
        self.transfer = Some(Transfer { kind, was_checked, assembly: Some(kind.assembly(&self.parts[0])) });
    }

    /// The request for the rest of all hints, or for the rest of the next encoding. Nothing if all are complete.
    pub(crate) fn request(&self) -> Result<Option<Vec<u8>>, LookupError> {
        let Transfer { kind, assembly, .. } = self.transfer.as_ref().ok_or(LookupError::Order)?;
        let (Some(assembly), [part, further @ ..]) = (assembly, self.missing(*kind)) else { return Ok(None) };
        let offset = assembly.received();
        Ok(Some(match kind {
            Kind::Hint => {
                let further_parts = further.iter().map(Description::part_encoding).collect();
                GetHintRequest { further_parts, ..part.hint_request(offset) }.encode_to_vec()
            }
            Kind::Encoding => {
                let (round_uid, encoding_digest) = (part.round_uid(), part.encoding_digest.to_vec().into());
                DownloadEncodingRequest { round_uid, encoding_digest, offset, wait: false }.encode_to_vec()
            }
        }))
    }

    /// Appends the bytes of a response to the next file, and checks that once it is complete. Returns whether there were any.
    pub(crate) fn add(&mut self, response: &[u8]) -> Result<bool, LookupError> {
        let Transfer { kind, was_checked, mut assembly } = self.transfer.take().ok_or(LookupError::Order)?;
        let (bytes, total_bytes) = match kind {
            Kind::Hint => GetHintResponse::decode(response).map(|piece| (piece.part, piece.total_bytes)),
            Kind::Encoding => DownloadEncodingResponse::decode(response).map(|piece| (piece.part, piece.total_bytes)),
        }?;
        let too_long = || Inconsistency::new(kind.object(), "more follows after its end");
        let has_grown = assembly.as_mut().ok_or_else(too_long)?.add(&bytes, total_bytes)?;
        if let Some(complete) = assembly.take_if(|assembly| assembly.is_complete()) {
            self.check(kind, complete.into_bytes(), was_checked)?;
            assembly = self.missing(kind).first().map(|part| kind.assembly(part));
        }
        self.transfer = Some(Transfer { kind, was_checked, assembly });
        Ok(has_grown)
    }

    /// An encoding that was checked before is not hashed again, which would take longer than a query.
    fn check(&mut self, kind: Kind, bytes: Vec<u8>, was_checked: bool) -> Result<(), LookupError> {
        let part = self.missing(kind)[0];
        match kind {
            Kind::Hint => self.decryptors.push(part.read_decryptor(&bytes)?),
            Kind::Encoding if was_checked => {
                self.encodings.push(Encoding::from_vec(bytes).map_err(|_| LookupError::Order)?);
            }
            Kind::Encoding => self.encodings.push(part.read_encoding(&bytes)?),
        }
        Ok(())
    }
}
