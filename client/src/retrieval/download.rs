//! A downloaded encoding, in which keys are looked up locally.

use silhouette_lookup::Inconsistency;
use silhouette_pir::okvs::{Encoding, file_hasher, sorted::Records};
use silhouette_proto::PlainPairs;

use super::Shape;

const OBJECT: &str = "the encoding";

/// The checked encoding of a round.
pub(super) enum Download {
    Table(Encoding),
    Sorted(Records),
    Plain(PlainPairs),
}

impl Download {
    /// Checks and parses the encoding of the round with this description.
    pub(super) fn read(shape: &Shape, bytes: Vec<u8>) -> Result<Self, Inconsistency> {
        if let Some(table) = shape.table() {
            return table.read_encoding(&bytes).map(Self::Table);
        }
        if file_hasher().update(&bytes).finalize() != *shape.encoding_digest().as_bytes() {
            return Err(Inconsistency::new(OBJECT, "its digest differs from the announced one"));
        }
        if shape.is_sorted() {
            return Records::from_vec(bytes).map(Self::Sorted).map_err(|error| Inconsistency::new(OBJECT, error));
        }
        PlainPairs::from_bytes(bytes).map(Self::Plain).map_err(|error| Inconsistency::new(OBJECT, error))
    }

    /// The value of each key, in their order.
    pub(super) fn get_all(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        match self {
            Self::Table(encoding) => encoding.get_all(keys),
            Self::Sorted(records) => records.get_all(keys),
            Self::Plain(pairs) => keys.iter().map(|key| pairs.vartime_get(key).map(<[u8]>::to_vec)).collect(),
        }
    }
}
