//! Reads and checks the manifest of a hashed list.

use std::ops::RangeInclusive;

use bytes::Bytes;
use prost::Message as _;
use silhouette_lookup::{Description, Inconsistency, QueryTarget};
use silhouette_pir::okvs::ValueLayout;
use silhouette_proto::{MAX_LIST_PARTS, MAX_MANIFEST_BYTES, v1};

use crate::{
    KeyKind, ListError, PublicKey, Signature,
    bucket::{Layout, Part},
    crowded::CrowdedBranches,
    hash::{KeySalt, MAX_FINGERPRINT_BYTES, PartSalt},
    index::Index,
};

/// The version of the format that this release reads and writes.
pub(crate) const FORMAT: u32 = 1;

/// The lengths that a fingerprint may have.
pub const FINGERPRINT_BYTES: RangeInclusive<usize> = 5..=MAX_FINGERPRINT_BYTES;

/// The public description of a hashed list. It is well formed, and its signature is correct if it has one.
#[derive(Debug, Clone)]
pub struct Manifest {
    envelope: Bytes,
    value_type: v1::ValueType,
    entries: u64,
    rough_entries: u32,
    hash_digits: u32,
    changed_ms: u64,
    #[cfg(feature = "native")]
    pub(crate) entries_digest: Bytes,
    #[cfg(feature = "native")]
    pub(crate) sources: Vec<v1::SourceSize>,
    signature: Option<Signature>,
    /// The id of the last part, which carries the manifest.
    round_id: String,
    /// The description of each part's round.
    shapes: Vec<v1::Shape>,
    pub(crate) index: Index,
    /// At least one.
    pub(crate) parts: Vec<Part>,
    shares_queries: bool,
}

impl Manifest {
    /// Reads an encoded `ManifestEnvelope`.
    pub fn read(envelope: Bytes) -> Result<Self, ListError> {
        let (content, signer) = open(&envelope)?;
        let manifest = v1::Manifest::decode(content).map_err(|_| invalid("it cannot be decoded"))?;
        if manifest.format > FORMAT || manifest.parts.len() > MAX_LIST_PARTS {
            return Err(ListError::NewerFormat);
        }
        let (FORMAT, [.., last]) = (manifest.format, &manifest.parts[..]) else {
            return Err(invalid("it has no format or no part").into());
        };
        let kind = KeyKind::ALL.into_iter().find(|kind| kind.to_wire() == manifest.key_kind());
        let v1::Manifest { signed_ms, expires_ms, .. } = manifest;
        let parts = manifest.parts.iter().map(|part| read_part(part, manifest.fingerprint_bytes));
        let (parts, descriptions): (Vec<Part>, _) = parts.collect::<Result<_, _>>()?;
        let shapes = manifest.parts.iter().map(|part| part.shape.clone().unwrap_or_default()).collect();
        // A bucket that some part lacks would make lookups fail for the keys of the other parts.
        let has_equal_buckets = parts.iter().all(|part| part.layout.buckets == parts[0].layout.buckets);
        let shares_queries = parts.len() > 1 && has_equal_buckets && QueryTarget::new(descriptions).is_some();
        let index = Index {
            kind: kind.ok_or(ListError::NewerFormat)?,
            salt: KeySalt(read_hash(&manifest.key_salt)?),
            crowded: CrowdedBranches::from_bytes(&manifest.crowded_suffixes)
                .ok_or_else(|| invalid("its crowded suffixes are malformed"))?,
            has_holes: manifest.has_holes,
        };
        Ok(Self {
            envelope,
            value_type: manifest.value_type(),
            entries: manifest.entries,
            rough_entries: manifest.rough_entries,
            hash_digits: manifest.hash_digits,
            changed_ms: manifest.changed_ms,
            #[cfg(feature = "native")]
            entries_digest: manifest.entries_digest.clone(),
            #[cfg(feature = "native")]
            sources: manifest.sources.clone(),
            signature: signer.map(|signer| Signature { signer, signed_ms, expires_ms }),
            round_id: last.round_id.clone(),
            shapes,
            index,
            parts,
            shares_queries,
        })
    }

    /// The kind of the list's keys.
    pub const fn key_kind(&self) -> KeyKind {
        self.index.kind
    }

    /// The type of its values.
    pub const fn value_type(&self) -> v1::ValueType {
        self.value_type
    }

    /// The number of its entries, including covered ones: rounded up by at most 9.1 %, and at least 1,024.
    pub const fn entries(&self) -> u64 {
        self.entries
    }

    /// If it has 10 to 1,024 entries: their number, rounded down to one significant digit. Stored manifests may lack it.
    pub fn rough_entries(&self) -> Option<u64> {
        (self.rough_entries > 0).then_some(self.rough_entries.into())
    }

    /// If it has more than 1,024 hexadecimal entries, all of one length: their number of digits. Stored manifests may lack it.
    pub fn hash_digits(&self) -> Option<usize> {
        (self.key_kind() == KeyKind::Hex && self.hash_digits > 0).then_some(self.hash_digits as usize)
    }

    /// When the entries of its series last changed, in milliseconds since 1970. Stored manifests may lack it.
    pub fn changed_ms(&self) -> Option<u64> {
        (self.changed_ms > 0).then_some(self.changed_ms)
    }

    /// Its signature, if it has one.
    pub const fn signature(&self) -> Option<Signature> {
        self.signature
    }

    /// The number of its parts. A lookup queries each.
    pub const fn parts(&self) -> usize {
        self.parts.len()
    }

    /// Whether it has several parts that all answer the same query, since they have one seed, attempt, plan and number of
    /// buckets. A [search](crate::Search::bucket_keys) then has the same bucket keys for every part.
    pub const fn shares_queries(&self) -> bool {
        self.shares_queries
    }

    /// The length of its fingerprints, in bytes.
    pub fn fingerprint_bytes(&self) -> usize {
        self.parts[0].layout.fingerprint_bytes
    }

    /// A bound on the probability that a key which is not listed is reported as listed. For a domain or URL, it applies to
    /// each label, segment and parameter.
    pub fn false_hit_rate(&self) -> f64 {
        self.parts.iter().map(|part| part.layout.false_hit_rate()).fold(0.0, f64::max) * self.key_kind().chances()
    }

    pub(crate) const fn envelope(&self) -> &Bytes {
        &self.envelope
    }

    /// The publisher's description of each part of a list that a server has offered; an error if the manifest belongs to
    /// another. The id contains the name of the series.
    pub(crate) fn describe(&self, round_id: &str, offered: &v1::Shape) -> Result<Vec<v1::Shape>, Inconsistency> {
        if self.round_id != round_id || self.shapes.last().is_none_or(|last| last.round_uid != offered.round_uid) {
            return Err(invalid(&format!("it belongs to another list than {round_id}")));
        }
        // Whether downloads are allowed depends on the caller, and changes no verdict.
        Ok(self.shapes.iter().map(|shape| v1::Shape { downloads: offered.downloads, ..shape.clone() }).collect())
    }
}

/// Checks an envelope, and returns the encoded manifest with its signer.
fn open(bytes: &Bytes) -> Result<(Bytes, Option<PublicKey>), Inconsistency> {
    if bytes.len() > MAX_MANIFEST_BYTES {
        return Err(invalid("it is too long"));
    }
    // Readers send the envelope's digest. If a server could vary the bytes, it could recognise each reader by them.
    let envelope =
        v1::ManifestEnvelope::decode(bytes.clone()).ok().filter(|envelope| envelope.encode_to_vec() == *bytes);
    let v1::ManifestEnvelope { manifest, checksum, public_key, signature } =
        envelope.ok_or_else(|| invalid("its envelope cannot be decoded"))?;
    if blake3::hash(&manifest) != *checksum {
        return Err(invalid("it does not match its checksum"));
    }
    if public_key.is_empty() && signature.is_empty() {
        return Ok((manifest, None));
    }
    let signer = PublicKey::from_bytes(&public_key).filter(|key| key.has_signed(&manifest, &signature));
    Ok((manifest, Some(signer.ok_or_else(|| invalid("its signature is wrong"))?)))
}

fn read_part(part: &v1::ListPart, fingerprint_bytes: u32) -> Result<(Part, Description), Inconsistency> {
    let fingerprint_bytes = fingerprint_bytes as usize;
    if !FINGERPRINT_BYTES.contains(&fingerprint_bytes) || part.buckets == 0 {
        return Err(invalid("the dimensions of its buckets are out of range"));
    }
    let layout = Layout { buckets: part.buckets, slots: part.slots, fingerprint_bytes, value_bytes: part.value_bytes };
    let description = check_shape(&part.shape.clone().unwrap_or_default(), &layout)?;
    Ok((Part { layout, salt: PartSalt(read_hash(&part.salt)?), root: read_hash(&part.root)? }, description))
}

/// Checks that a round can hold these buckets, and takes one query per key. With several shards, a reader would check only its
/// key's part of an answer, and a server could learn the shard by damaging the others.
pub(crate) fn check_shape(shape: &v1::Shape, layout: &Layout) -> Result<Description, Inconsistency> {
    let description = Description::from_wire(shape)?;
    let table = description.plan.shape();
    let holds_buckets = matches!(table.values(), ValueLayout::Fixed { bytes } if u64::from(bytes) == layout.bucket_bytes())
        && table.capacity() >= layout.buckets.into();
    if !(shape.hashed && !shape.plain && holds_buckets && table.shards() == 1 && description.expected_lookups == 1) {
        return Err(Inconsistency::new("the round's description", "it does not fit the list's buckets"));
    }
    Ok(description)
}

fn read_hash(bytes: &[u8]) -> Result<[u8; 32], Inconsistency> {
    bytes.try_into().map_err(|_| invalid("a salt or root does not have 32 bytes"))
}

fn invalid(problem: &str) -> Inconsistency {
    Inconsistency::new("the list's manifest", problem)
}
