//! Downloads what a client needs before it can read values of a round: the hint for queries, or the encoding itself. Both
//! are accepted only if their digests match the round's description.

use std::{future::Future, sync::Arc};

use bytes::Bytes;
use silhouette_pir::{Client as Reader, Hint, hint_digest, okvs::Encoding};
use silhouette_proto::v1::{DownloadEncodingRequest, DownloadEncodingResponse, GetHintRequest, GetHintResponse};
use tokio::{task::spawn_blocking, time::timeout};
use tonic::{Response, Status, Streaming};

use super::Shape;
use crate::{
    Error,
    network::{Call, Failure, Network, RetryingCall, retrieval},
    request::Connection,
};

/// Fetches the hint, and creates the PIR client from it.
pub(super) async fn fetch_reader(
    network: &Arc<Network>,
    shape: &Shape,
    report: &mut (dyn FnMut(u64) + Send),
) -> Result<Reader, Error> {
    let object = Object { name: "the hint", call: Call::reads("fetching the hint"), total_bytes: shape.hint_bytes() };
    let bytes = fetch(
        network,
        object,
        |connection, offset| {
            let request = GetHintRequest {
                round_uid: shape.uid().to_string(),
                encoding_digest: Bytes::copy_from_slice(shape.encoding_digest().as_bytes()),
                offset,
            };
            async move { retrieval(connection).get_hint(request).await }
        },
        report,
    )
    .await?;
    let shape = *shape;
    compute(move || {
        let invalid = |problem: String| Error::inconsistent("the hint", problem);
        if hint_digest(&bytes) != *shape.hint_digest().as_bytes() {
            return Err(invalid("its digest differs from the announced one".to_owned()));
        }
        let hint = Hint::from_bytes(shape.plan(), &bytes).map_err(|error| invalid(error.to_string()))?;
        Reader::new(*shape.plan(), *shape.parameters(), hint).map_err(|error| invalid(error.to_string()))
    })
    .await?
}

/// Downloads the masked encoding.
pub(super) async fn fetch_encoding(
    network: &Arc<Network>,
    shape: &Shape,
    report: &mut (dyn FnMut(u64) + Send),
) -> Result<Encoding, Error> {
    let call = Call::reads("downloading the encoding");
    let object = Object { name: "the encoding", call, total_bytes: shape.encoding_bytes() };
    let bytes = fetch(
        network,
        object,
        |connection, offset| {
            let request = DownloadEncodingRequest {
                round_uid: shape.uid().to_string(),
                encoding_digest: Bytes::copy_from_slice(shape.encoding_digest().as_bytes()),
                offset,
            };
            async move { retrieval(connection).download_encoding(request).await }
        },
        report,
    )
    .await?;
    let shape = *shape;
    compute(move || {
        let invalid = |problem: String| Error::inconsistent("the encoding", problem);
        let encoding = Encoding::from_bytes(&bytes).map_err(|error| invalid(error.to_string()))?;
        if encoding.digest() != *shape.encoding_digest().as_bytes() {
            return Err(invalid("its digest differs from the announced one".to_owned()));
        }
        if encoding.parameters() != shape.parameters() {
            return Err(invalid("its parameters differ from the round's".to_owned()));
        }
        Ok(encoding)
    })
    .await?
}

/// Runs CPU-intensive work on a separate thread, so that it does not block connections.
pub(super) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
    spawn_blocking(work).await.map_err(|error| Error::inconsistent("a computation", error.to_string()))
}

/// A message that carries a part of an object.
trait Part {
    /// The next bytes, and the object's total size.
    fn into_part(self) -> (Bytes, u64);
}

impl Part for GetHintResponse {
    fn into_part(self) -> (Bytes, u64) {
        (self.part, self.total_bytes)
    }
}

impl Part for DownloadEncodingResponse {
    fn into_part(self) -> (Bytes, u64) {
        (self.part, self.total_bytes)
    }
}

/// The object to fetch.
#[derive(Debug, Clone, Copy)]
struct Object {
    /// For errors, as in "the hint".
    name: &'static str,
    /// As in "fetching the hint".
    call: Call,
    /// Its length, which follows from the round's shape.
    total_bytes: u64,
}

/// Fetches an object. If a stream breaks, the transfer resumes at the same position, if necessary at another node. The
/// caller checks the digest.
async fn fetch<P: Part, A>(
    network: &Arc<Network>,
    object: Object,
    open: impl Fn(Connection, u64) -> A + Send,
    mut observe: impl FnMut(u64) + Send,
) -> Result<Vec<u8>, Error>
where
    A: Future<Output = Result<Response<Streaming<P>>, Status>> + Send,
{
    network.refresh_if_due();
    let mut attempts = RetryingCall::anywhere(network, object.call, network.settings().timeout);
    let mut assembly = Assembly::new(object);
    while !assembly.is_complete() {
        let (address, connection) = attempts.connect().await?;
        let opened = open(connection, assembly.received());
        let Some(response) = attempts.attempt(&address, opened).await? else { continue };
        let mut parts = response.into_inner();
        while !assembly.is_complete() {
            let time_limit = attempts.attempt_timeout();
            let failure = match timeout(time_limit, parts.message()).await {
                Ok(Ok(Some(part))) => {
                    let (bytes, total_bytes) = part.into_part();
                    if assembly.add(&bytes, total_bytes)? {
                        attempts.progressed();
                        observe(assembly.received());
                    }
                    continue;
                }
                Ok(Ok(None)) => Failure::Broken("the stream ended too early".to_owned()),
                Ok(Err(status)) => Failure::from_status(&status),
                Err(_) => Failure::silent(time_limit),
            };
            attempts.fail(&address, failure)?;
            break;
        }
    }
    Ok(assembly.bytes)
}

/// The part of an object that has arrived. Pure. Memory is allocated as bytes arrive, not as a server announces them.
struct Assembly {
    object: Object,
    bytes: Vec<u8>,
}

impl Assembly {
    const fn new(object: Object) -> Self {
        Self { object, bytes: Vec::new() }
    }

    fn received(&self) -> u64 {
        self.bytes.len() as u64
    }

    fn is_complete(&self) -> bool {
        self.received() == self.object.total_bytes
    }

    /// Appends a part. Returns whether it contained any bytes.
    fn add(&mut self, part: &[u8], total_bytes: u64) -> Result<bool, Error> {
        let Object { name, total_bytes: expected, .. } = self.object;
        if total_bytes != expected {
            return Err(Error::inconsistent(name, format!("it has {total_bytes} bytes instead of {expected}")));
        }
        if part.len() as u64 > expected - self.received() {
            return Err(Error::inconsistent(name, format!("it is longer than {expected} bytes")));
        }
        self.bytes.extend_from_slice(part);
        Ok(!part.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assembly() -> Assembly {
        Assembly::new(Object { name: "the hint", call: Call::reads("fetching the hint"), total_bytes: 5 })
    }

    #[test]
    fn parts_add_up_to_the_whole() {
        let mut assembly = assembly();
        assert!(assembly.add(b"abc", 5).expect("fits"));
        assert!(!assembly.add(b"", 5).expect("fits"));
        assert_eq!((assembly.received(), assembly.is_complete()), (3, false));
        assert!(assembly.add(b"de", 5).expect("fits"));
        assert!(assembly.is_complete());
        assert_eq!(assembly.bytes, b"abcde");
    }

    #[test]
    fn a_server_cannot_send_more_than_the_shape_says() {
        let mut assembly = assembly();
        assert!(assembly.add(b"abc", 6).is_err());
        assert!(assembly.add(b"abcdef", 5).is_err());
        assert!(assembly.add(b"abc", 5).is_ok());
        assert!(assembly.add(b"abc", 5).is_err());
        assert_eq!(assembly.bytes, b"abc");
    }
}
