//! Receives the request of a lookup, and counts the memory that it and its answer take while they travel.
//!
//! A slow visitor thus costs only its bytes. Its call counts as a concurrent call once the request is complete.

use std::{future::poll_fn, net::IpAddr, pin::Pin, sync::Arc};

use bytes::Bytes;
use http_body::Body as _;
use tonic::body::Body;

use super::shared::{Share, SharedLimit};
use crate::{config::MAX_REQUEST_BYTES, error::ApiError};

/// What a call counts for besides its messages: its headers, task and buffers.
const CALL_BYTES: u64 = 16 << 10;

/// A request must leave this many times its own size free. Then long requests that stall leave room for short ones, even
/// behind the same proxy.
const SPARE_FACTOR: u64 = 4;

/// The memory of one call.
#[derive(Debug)]
pub(crate) struct Transfer(Share);

/// A part of a response, which counts for as long as the connection holds it.
struct CountedBytes {
    bytes: Bytes,
    _share: Share,
}

impl AsRef<[u8]> for CountedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Transfer {
    pub(super) fn begin(budget: &Arc<SharedLimit>, address: IpAddr) -> Result<Self, ApiError> {
        budget.take(address, CALL_BYTES).map(Self)
    }

    /// Reads a whole request, and puts a copy in memory in its place. It counts until the call ends.
    pub(crate) async fn receive(mut self, body: &mut Body) -> Result<Self, ApiError> {
        // A list of the parts would not do: each keeps the connection's whole buffer alive.
        let mut whole = Vec::new();
        while let Some(part) = next_part(body).await? {
            let length = whole.len() + part.len();
            if length as u64 > MAX_REQUEST_BYTES {
                return Err(ApiError::LookupTooLarge { limit: MAX_REQUEST_BYTES });
            }
            if length > whole.capacity() {
                let capacity = length + length / 8;
                self.0.grow((capacity - whole.capacity()) as u64, SPARE_FACTOR * length as u64)?;
                whole.reserve_exact(capacity - whole.len());
            }
            whole.extend_from_slice(&part);
        }
        *body = Body::new(axum::body::Body::from(whole));
        Ok(self)
    }

    /// Counts a part of the response. If its client does not read, it stays in the connection after the call has ended.
    pub(super) fn count(&self, bytes: Bytes) -> Bytes {
        Bytes::from_owner(CountedBytes { _share: self.0.overdraw(bytes.len() as u64), bytes })
    }
}

/// Reads the rest of a request without keeping it.
pub(crate) async fn discard(body: &mut Body) {
    while let Ok(Some(_)) = next_part(body).await {}
}

async fn next_part(body: &mut Body) -> Result<Option<Bytes>, ApiError> {
    let frame = poll_fn(|context| Pin::new(&mut *body).poll_frame(context)).await.transpose();
    let frame = frame.map_err(|status| ApiError::Unreadable { why: status.message().to_owned() })?;
    Ok(frame.and_then(|frame| frame.into_data().ok()))
}
