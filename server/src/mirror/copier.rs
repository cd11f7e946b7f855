//! Copies a round from a node: its description, its hint, its encoding and any manifest.

use std::{num::NonZeroUsize, sync::Arc};

use bytes::Bytes;
use silhouette_lookup::{Assembly, Description};
use silhouette_okvs::ValueLayout;
use silhouette_proto::v1::{self, get_shape_request::Round, retrieval_client::RetrievalClient};
use tokio::task::spawn_blocking;
use tonic::Streaming;

use super::{
    MirroredRound,
    upstream::{Upstream, UpstreamError},
};
use crate::{
    consensus::{Manifest, ReadyRound},
    encoding::{Format, HeldRound},
    ids::{Digest, RoundId, RoundUid},
    state::{Downloads, ValueType, loading_bytes},
};

/// A round whose description has arrived, and whose files have not.
pub(super) struct DescribedRound {
    uid: RoundUid,
    shape: v1::Shape,
    description: Description,
    manifest: Bytes,
}

impl DescribedRound {
    /// The memory that it takes while it is laid out on this many threads.
    pub(super) fn needed_bytes(&self, threads: NonZeroUsize) -> u64 {
        let threads = u32::try_from(threads.get()).unwrap_or(u32::MAX);
        loading_bytes(&self.description.plan, threads).saturating_add(self.manifest.len() as u64)
    }
}

/// Asks for the description of a round, and checks it.
pub(super) async fn describe(upstream: &mut Upstream, uid: RoundUid) -> Result<DescribedRound, UpstreamError> {
    // As a list, so that a node that lags behind the one that has listed the round first catches up with its manifest.
    let round = Some(Round::RoundUid(uid.to_string()));
    let request = v1::GetShapeRequest { round, as_list: true, accepts_hashed: true, ..Default::default() };
    let described = upstream.call(request, async |node, request| RetrievalClient::new(node).get_shape(request).await);
    let v1::GetShapeResponse { shape, manifest, .. } = described.await?;
    let shape = shape.unwrap_or_default();
    if shape.hashed && manifest.is_empty() {
        return Err(upstream.reject("it sent a hashed list without its manifest"));
    }
    let description = Description::from_wire(&shape).map_err(|error| upstream.reject(error))?;
    Ok(DescribedRound { uid, shape, description, manifest })
}

/// Downloads the files of a round, and checks their digests.
pub(super) async fn download(
    upstream: &mut Upstream,
    round: DescribedRound,
    id: RoundId,
    threads: NonZeroUsize,
) -> Result<MirroredRound, UpstreamError> {
    let DescribedRound { uid, shape, description, manifest } = round;
    let (round_uid, encoding_digest) = (uid.to_string(), shape.encoding_digest.clone());
    let request = v1::DownloadEncodingRequest { round_uid, encoding_digest, offset: 0, wait: false };
    let parts =
        upstream.call(request, async |node, request| RetrievalClient::new(node).download_encoding(request).await);
    let (parts, file) = (parts.await?, Assembly::new("the encoding", shape.encoding_bytes));
    let encoding = receive(upstream, parts, file, |message| (message.part, message.total_bytes)).await?;
    let request = description.hint_request(0);
    let parts = upstream.call(request, async |node, request| RetrievalClient::new(node).get_hint(request).await);
    let (parts, file) = (parts.await?, Assembly::new("the hint", shape.hint_bytes));
    let hint = receive(upstream, parts, file, |message| (message.part, message.total_bytes)).await?;

    let Description { plan, encoding_digest, hint_digest, .. } = description;
    let (encoding, hint) = ((encoding, Digest(encoding_digest)), (Some(hint), Digest(hint_digest)));
    let held = spawn_blocking(move || HeldRound::read(uid, &Format::Table(plan), encoding, hint, threads)).await;
    let held = held.map_err(|error| upstream.reject(error))?.map_err(|error| upstream.reject(error))?;
    Ok(MirroredRound { ready: ready_round(uid, id, &shape, manifest), held: Arc::new(held) })
}

/// Receives a whole file. `split` returns the bytes in a message, and the length that it gives for the file.
async fn receive<M>(
    upstream: &mut Upstream,
    mut parts: Streaming<M>,
    mut file: Assembly,
    split: fn(M) -> (Bytes, u64),
) -> Result<Bytes, UpstreamError> {
    while !file.is_complete() {
        let message = upstream.wait(parts.message()).await?;
        let (part, total_bytes) = split(message.ok_or_else(|| upstream.reject("the stream ended too early"))?);
        if !file.add(&part, total_bytes).map_err(|error| upstream.reject(error))? {
            return Err(upstream.reject("it sent an empty part"));
        }
    }
    Ok(file.into_bytes().into())
}

/// What a checked description says about a round, apart from its encoding.
fn ready_round(uid: RoundUid, id: RoundId, shape: &v1::Shape, manifest: Bytes) -> ReadyRound {
    ReadyRound {
        uid,
        id,
        expected_lookups: shape.expected_lookups,
        downloads: if shape.downloads() == v1::Downloads::Allowed { Downloads::Allowed } else { Downloads::Forbidden },
        values: match shape.value_length.unwrap_or(v1::shape::ValueLength::FixedValueBytes(0)) {
            v1::shape::ValueLength::MaxValueBytes(max_bytes) => ValueLayout::Variable { max_bytes },
            v1::shape::ValueLength::FixedValueBytes(bytes) => ValueLayout::Fixed { bytes },
        },
        value_type: ValueType::from_wire(shape.value_type()),
        hashed: shape.hashed,
        manifest: shape.hashed.then(|| Manifest::new(manifest)),
        parts: Vec::new(),
        is_part: false,
        signature_expires_ms: None,
        ready_at: crate::ids::ClusterTime::default(),
    }
}
