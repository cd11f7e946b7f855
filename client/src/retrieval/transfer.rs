//! Downloads what a client needs before it can read values of a round: the hint for queries, or the encoding itself. Both
//! are accepted only if their digests match the round's description, and are otherwise fetched from another node.

use std::{future::Future, sync::Arc};

use bytes::Bytes;
use silhouette_lookup::{Assembly, Description, Inconsistency};
use silhouette_pir::Decryptor;
use silhouette_proto::{
    SMALL_TABLE_BYTES,
    v1::{DownloadEncodingRequest, DownloadEncodingResponse, GetHintResponse},
};
use tokio::time::timeout;
use tonic::{Response, Status, Streaming};

use super::{Shape, download::Download, shape::inconsistent};
use crate::{
    Agreement, Error,
    compute::compute_here_if,
    network::{Address, Call, Connection, Failure, Network, RetryingCall, Route, retrieval},
};

pub(super) const DOWNLOADING: Call = Call::reads("downloading the encoding");

/// Fetches the hint, and creates from it what decrypts answers.
pub(super) async fn fetch_decryptor(
    network: &Arc<Network>,
    agreement: Agreement,
    route: Route,
    &description: &Description,
    report: &mut (dyn FnMut(u64) + Send),
) -> Result<Decryptor, Error> {
    let call = Call::reads("fetching the hint").on(route);
    let object = Object { name: "the hint", call, total_bytes: description.plan.hint_bytes() };
    let open = |connection, offset| {
        let request = description.hint_request(offset);
        async move { retrieval(connection).get_hint(request).await }
    };
    let check = move |bytes: Vec<u8>| description.read_decryptor(&bytes);
    fetch(network, agreement, object, open, check, report).await
}

/// Downloads the encoding.
pub(super) async fn fetch_encoding(
    network: &Arc<Network>,
    agreement: Agreement,
    call: Call,
    &shape: &Shape,
    report: &mut (dyn FnMut(u64) + Send),
) -> Result<Download, Error> {
    let object = Object { name: "the encoding", call, total_bytes: shape.encoding_bytes() };
    let open = |connection, offset| {
        let encoding_digest = Bytes::copy_from_slice(shape.encoding_digest().as_bytes());
        let request =
            DownloadEncodingRequest { round_uid: shape.uid().to_string(), encoding_digest, offset, wait: false };
        async move { retrieval(connection).download_encoding(request).await }
    };
    let check = move |bytes| Download::read(&shape, bytes);
    fetch(network, agreement, object, open, check, report).await
}

/// A message that carries a part of an object.
trait Part: Send + 'static {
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

/// Fetches an object that passes `check`. After one that does not, it starts again without the node that sent it.
async fn fetch<P: Part, A, T: Send + 'static>(
    network: &Arc<Network>,
    agreement: Agreement,
    object: Object,
    open: impl Fn(Connection, u64) -> A + Send + Sync,
    check: impl Fn(Vec<u8>) -> Result<T, Inconsistency> + Copy + Send + 'static,
    observe: &mut (dyn FnMut(u64) + Send),
) -> Result<T, Error>
where
    A: Future<Output = Result<Response<Streaming<P>>, Status>> + Send,
{
    network.refresh_if_due();
    // A transfer outlasts the lookup that began it.
    let route = object.call.route.unwrap_or_else(|| network.begin_lookup(None)).without_deadline();
    let mut attempts = RetryingCall::anywhere(network, object.call.on(route), network.settings().timeout);
    let mut last_error = None;
    loop {
        let (address, error) = match receive(&mut attempts, object, &open, observe).await {
            // If several nodes sent parts, any of them may have lied. The first is left out: it has either lied, or
            // broken off its stream.
            Ok((first_sender, bytes)) => {
                match compute_here_if(object.total_bytes <= SMALL_TABLE_BYTES, move || check(bytes)).await? {
                    Ok(checked) => return Ok(checked),
                    Err(error) => (first_sender, inconsistent(error)),
                }
            }
            Err(Interruption::Invalid(address, error)) => (address, error),
            // A majority has described the round, so one node's word does not end the call.
            Err(Interruption::Refused(address, error)) if agreement == Agreement::Majority => (address, error),
            Err(Interruption::Refused(_, error)) => return Err(error),
            Err(Interruption::NoNodeLeft(error)) => return Err(last_error.unwrap_or(error)),
        };
        if matches!(error, Error::Inconsistent { .. }) {
            tracing::warn!(%address, %error, "discarded what a node sent");
        }
        last_error = Some(error.sent_by([&address]));
        attempts.avoid(address);
        network.ensure_discovered(route).await;
    }
}

/// Why an object did not arrive whole.
enum Interruption {
    /// This node sent a part that does not fit.
    Invalid(Address, Error),
    /// This node refused for good.
    Refused(Address, Error),
    /// All nodes have failed or are avoided, or the time is up.
    NoNodeLeft(Error),
}

/// Receives all bytes of an object, and returns them with the node that sent the first. If a stream breaks, the
/// transfer resumes at the same position, if necessary at another node.
#[expect(clippy::result_large_err, reason = "it returns once per transfer")]
async fn receive<P: Part, A>(
    attempts: &mut RetryingCall,
    object: Object,
    open: impl Fn(Connection, u64) -> A + Send,
    observe: &mut (dyn FnMut(u64) + Send),
) -> Result<(Address, Vec<u8>), Interruption>
where
    A: Future<Output = Result<Response<Streaming<P>>, Status>> + Send,
{
    let mut assembly = Assembly::new(object.name, object.total_bytes);
    let mut first_sender = None;
    loop {
        let (link, connection) = attempts.connect().await.map_err(Interruption::NoNodeLeft)?;
        let address = &link.address;
        let invalid = |error| Interruption::Invalid(address.clone(), inconsistent(error));
        let refused = |error| Interruption::Refused(address.clone(), error);
        let ask = |connection| open(connection, assembly.received());
        let opened = attempts.hedged_attempt(&link, connection, false, ask);
        let Some(mut reply) = opened.await.map_err(refused)? else { continue };
        let failure = loop {
            let (bytes, total_bytes) = match attempts.next_message(&mut reply).await {
                Ok(Some(part)) => part.into_part(),
                Ok(None) => break Failure::Broken("the stream ended too early".to_owned()),
                Err(failure) => break failure,
            };
            if assembly.add(&bytes, total_bytes).map_err(invalid)? {
                attempts.progressed();
                observe(assembly.received());
                let first_sender = first_sender.get_or_insert_with(|| address.clone());
                if assembly.is_complete() {
                    // At a URL, only a response that was read to its end leaves its connection to the next call.
                    let end = async move { reply.response.get_mut().message().await.ok() };
                    tokio::spawn(timeout(attempts.attempt_timeout(), end));
                    return Ok((first_sender.clone(), assembly.into_bytes()));
                }
            }
        };
        attempts.fail(address, failure).map_err(refused)?;
    }
}
