//! A downloaded encoding, in which keys are looked up locally.

use std::sync::Arc;

use silhouette_lookup::{Assembly, Inconsistency};
use silhouette_pir::okvs::{Encoding, file_hasher};
use silhouette_proto::{PlainPairs, v1::DownloadEncodingRequest};
use tokio::time::timeout;

use super::{RoundCache, Shape};
use crate::{
    Agreement, Phase, Round, RoundUid,
    compute::compute,
    network::{Call, Network, RetryingCall, retrieval},
};

const OBJECT: &str = "the encoding";

/// The checked encoding of a round.
pub(super) enum Download {
    Table(Encoding),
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
        PlainPairs::from_bytes(bytes).map(Self::Plain).map_err(|error| Inconsistency::new(OBJECT, error))
    }

    /// The value of each key, in their order.
    pub(super) fn get_all(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        match self {
            Self::Table(encoding) => encoding.get_all(keys),
            Self::Plain(pairs) => keys.iter().map(|key| pairs.vartime_get(key).map(<[u8]>::to_vec)).collect(),
        }
    }
}

/// Asks one node to wait briefly for a round, and to send it with its description and its encoding, which go into the cache.
///
/// Returns `None` whatever goes wrong. The separate calls then retry, resume and report errors.
pub(crate) async fn download_when_ready(network: &Arc<Network>, cache: &RoundCache, uid: RoundUid) -> Option<Round> {
    network.refresh_if_due();
    let request = DownloadEncodingRequest { round_uid: uid.to_string(), wait: true, ..Default::default() };
    let mut attempts =
        RetryingCall::anywhere(network, Call::reads("waiting for the round"), network.settings().timeout);
    let opened = attempts.try_once(async |connection| retrieval(connection).download_encoding(request).await).await;
    let mut parts = opened.ok()??;
    let time_limit = attempts.attempt_timeout();

    let mut message = timeout(time_limit, parts.message()).await.ok()?.ok()??;
    let shape = Shape::from_wire(message.shape.as_ref()?).ok().filter(|shape| shape.uid() == uid)?;
    let round =
        Round::from_wire(message.round.take()?).ok().filter(|round| (round.uid, round.phase) == (uid, Phase::Ready))?;
    let mut assembly = Assembly::new(OBJECT, shape.encoding_bytes());
    while assembly.add(&message.part, message.total_bytes).ok()? && !assembly.is_complete() {
        message = timeout(time_limit, parts.message()).await.ok()?.ok()??;
    }
    let download = compute(move || Download::read(&shape, assembly.into_bytes())).await.ok()?.ok()?;
    let cached = cache.accept(&shape, Agreement::AnyNode).ok()?;
    cached.encoding.set(download);
    cache.make_room();
    Some(round)
}
