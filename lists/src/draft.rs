//! Checks the rounds that the nodes have made of a list's buckets, and writes its manifest.

use std::{fmt, num::NonZeroUsize};

use bytes::Bytes;
use prost::Message as _;
use silhouette_lookup::{Description, Inconsistency};
use silhouette_pir::{
    Database, hint_digest,
    okvs::{Encoding, MIN_CAPACITY, public_capacity},
};
use silhouette_proto::v1;

use crate::{
    ListPlan, SigningKey,
    bucket::{Part, bucket_key},
    manifest::{FORMAT, check_shape},
};

/// How many buckets are decoded at a time, to bound the memory.
const DECODED_AT_ONCE: usize = 1024;

/// What the manifest says of a part, except for its round, which the nodes have not encoded yet.
pub struct PartDraft {
    pub(crate) part: Part,
}

/// The key and the times of a signature.
#[derive(Debug, Clone, Copy)]
pub struct Signing<'a> {
    /// The publisher's key.
    pub key: &'a SigningKey,
    /// The present time, in milliseconds since 1970.
    pub signed_ms: u64,
    /// The time from which readers refuse the list, in milliseconds since 1970.
    pub expires_ms: u64,
}

impl PartDraft {
    /// Checks that a round is described as these buckets were published, which also bounds the size of its download.
    pub fn check_description(&self, shape: &v1::Shape) -> Result<Description, Inconsistency> {
        let description = check_shape(shape, &self.part.layout)?;
        if !shape.small_hint
            || public_capacity(self.part.layout.buckets.into(), None).is_ok_and(|most| shape.capacity > most)
        {
            return Err(Inconsistency::new("the round's description", "it differs from the round's spec"));
        }
        Ok(description)
    }

    /// Checks that an encoding has all buckets, and that the described hint is its hint. Call this before signing: a leader
    /// that had damaged some buckets or the hint could learn about keys from which lookups fail.
    pub fn check_encoding(&self, shape: &v1::Shape, encoding: &Encoding) -> Result<(), Inconsistency> {
        let invalid = |problem: &str| Inconsistency::new("the encoding", problem);
        let Description { plan, parameters, encoding_digest, hint_digest: described, .. } =
            self.check_description(shape)?;
        if encoding.digest() != encoding_digest || *encoding.parameters() != parameters {
            return Err(invalid("it differs from the round's description"));
        }
        let numbers: Vec<_> = (0..self.part.layout.buckets).collect();
        for numbers in numbers.chunks(DECODED_AT_ONCE) {
            let keys: Vec<_> = numbers.iter().copied().map(bucket_key).collect();
            for (number, bucket) in numbers.iter().zip(encoding.get_all(&keys)) {
                self.part
                    .check(*number, bucket.as_deref())
                    .map_err(|_| invalid("it does not hold the published buckets"))?;
            }
        }
        let threads = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
        // With a small hint, this also checks the bound on the noise.
        let database = Database::new(&plan, encoding, threads).map_err(|error| invalid(&error.to_string()))?;
        if hint_digest(&database.hint(threads).to_bytes()) != described {
            return Err(invalid("the round's hint does not belong to it"));
        }
        Ok(())
    }

    /// Completes the part with its round.
    pub fn finish(self, round_id: String, shape: v1::Shape) -> Result<v1::ListPart, Inconsistency> {
        let Part { layout, salt, root } = self.part;
        self.check_description(&shape)?;
        Ok(v1::ListPart {
            round_id,
            shape: Some(shape),
            salt: Bytes::copy_from_slice(&salt.0),
            buckets: layout.buckets,
            slots: layout.slots,
            value_bytes: layout.value_bytes,
            root: Bytes::copy_from_slice(&root),
        })
    }
}

impl ListPlan {
    /// Writes the manifest for all [finished](PartDraft::finish) parts, and returns its encoded envelope.
    pub fn manifest(&self, parts: Vec<v1::ListPart>, value_type: v1::ValueType, signing: Option<Signing<'_>>) -> Bytes {
        self.dated_manifest(parts, value_type, signing, 0)
    }

    /// Like [`ListPlan::manifest`], and records when the entries last changed; see [`List::unchanged_since`](crate::List::unchanged_since).
    pub fn dated_manifest(
        &self,
        parts: Vec<v1::ListPart>,
        value_type: v1::ValueType,
        signing: Option<Signing<'_>>,
        changed_ms: u64,
    ) -> Bytes {
        let key = signing.map(|signing| signing.key);
        let list = &self.planner.list;
        let entries = list.summary().entries;
        let (signed_ms, expires_ms) = signing.map_or((0, 0), |signing| (signing.signed_ms, signing.expires_ms));
        let manifest = v1::Manifest {
            format: FORMAT,
            key_kind: list.kind().to_wire().into(),
            value_type: value_type.into(),
            entries: round_up(entries),
            signed_ms,
            expires_ms,
            key_salt: Bytes::copy_from_slice(&list.index.salt.0),
            fingerprint_bytes: self.planner.fingerprint_bytes as u32,
            crowded_suffixes: list.index.crowded.to_bytes().into(),
            parts,
            entries_digest: Bytes::copy_from_slice(&list.entries_digest(&list.index.salt, key)),
            changed_ms,
            rough_entries: match entries {
                10..=MIN_CAPACITY => (entries - entries % 10_u64.pow(entries.ilog10())) as u32,
                _ => 0,
            },
            hash_digits: list.hash_digits().and_then(|digits| digits.try_into().ok()).unwrap_or(0),
            has_holes: list.index.has_holes,
            sources: list.recorded_sources(key),
        };
        envelope(manifest.encode_to_vec(), key)
    }
}

/// Rounds a number of entries up like the capacity of a round, also beyond the largest capacity.
fn round_up(entries: u64) -> u64 {
    public_capacity(entries, None).unwrap_or_else(|_| 2 * round_up(entries.div_ceil(2)))
}

/// Adds the checksum to an encoded manifest, and signs it if there is a key.
pub(crate) fn envelope(manifest: Vec<u8>, key: Option<&SigningKey>) -> Bytes {
    let envelope = v1::ManifestEnvelope {
        checksum: Bytes::copy_from_slice(blake3::hash(&manifest).as_bytes()),
        public_key: key.map(|key| Bytes::copy_from_slice(key.public_key().as_bytes())).unwrap_or_default(),
        signature: key.map(|key| Bytes::copy_from_slice(&key.sign(&manifest))).unwrap_or_default(),
        manifest: manifest.into(),
    };
    envelope.encode_to_vec().into()
}

impl fmt::Debug for PartDraft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PartDraft").field("layout", &self.part.layout).finish_non_exhaustive()
    }
}
