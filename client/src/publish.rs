//! Publishes the pairs of one worker.

mod chunks;
mod stream;

use std::{
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    sync::Arc,
};

use bytes::Bytes;
pub(crate) use chunks::Chunks;
use futures_util::TryFutureExt as _;
use silhouette_proto::v1::{
    self, EncodedBatch, PublishBatchRequest, RoundsExchangeRequest, StartRoundRequest, encoded_batch,
};
use stream::Upload;
use tonic::Code;

use crate::{
    Client, Error, Progress, Reason, RoundSpec, RoundUid, Workers,
    network::{Call, RetryingCall, rounds},
    request,
    request::with_request_id,
    rounds::read_uid,
    subscription::ExchangeStream,
};

/// The result of a publication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Published {
    /// The round.
    pub round: RoundUid,
    /// The number of pairs.
    pub pairs: u64,
    /// Whether the worker had already published exactly these pairs.
    pub already: bool,
}

/// Publishes one worker's pairs; made by [`Client::publish`](crate::Client::publish), started by `.await`.
#[must_use = "it publishes when it is awaited"]
pub struct Publish<'a> {
    pub(crate) client: Client,
    destination: Destination,
    worker: String,
    chunks: Chunks,
    /// Set if the round that it starts is the step of a run.
    step: Option<v1::StepName>,
    note: Bytes,
    observe: Box<dyn FnMut(Progress) + Send + 'a>,
}

/// The round to publish to.
#[derive(Debug)]
pub(crate) enum Destination {
    Round(RoundUid),
    /// The one with this id and spec, which is started unless it exists.
    Start(String, RoundSpec),
}

/// The call that carries a publication of at most one chunk.
#[derive(Debug, Clone, Copy)]
pub(crate) enum BatchCall {
    Publish,
    /// Its stream goes on as a watch.
    Exchange {
        with_table: bool,
    },
}

/// An acknowledged publication.
struct Receipt {
    round: RoundUid,
    published: v1::Published,
    /// The rest of its `Exchange`.
    stream: Option<ExchangeStream>,
}

impl<'a> Publish<'a> {
    pub(crate) fn new(client: Client, destination: Destination, worker: String, chunks: Chunks) -> Self {
        Self { client, destination, worker, chunks, step: None, note: Bytes::new(), observe: Box::new(|_| ()) }
    }

    /// Makes it the publication of a run's step.
    pub(crate) fn for_step(self, step: v1::StepName, note: Bytes) -> Self {
        Self { step: Some(step), note, ..self }
    }

    /// Sets a callback for progress, in bytes of pairs that are durable.
    pub fn on_progress(mut self, observe: impl FnMut(Progress) + Send + 'a) -> Self {
        self.observe = Box::new(observe);
        self
    }

    /// Fails if the round would be started for other workers. A mistyped name would otherwise leave a round behind that takes the id.
    fn check_worker(&self) -> Result<(), Error> {
        match &self.destination {
            Destination::Start(id, RoundSpec { workers: Workers::Named(names), .. })
                if !names.contains(&self.worker) =>
            {
                let problem = format!("{} is not among the names that were given for the workers of {id}", self.worker);
                Err(Error::precondition(Reason::WorkerNotExpected, problem))
            }
            _ => Ok(()),
        }
    }

    /// Publishes the pairs. If that took an `Exchange`, returns its stream too.
    pub(crate) async fn run(mut self, call: BatchCall) -> Result<(Published, Option<ExchangeStream>), Error> {
        self.check_worker()?;
        let network = Arc::clone(&self.client.network);
        let (pairs, total) = (self.chunks.pairs(), self.chunks.bytes());
        (self.observe)(Progress { done: 0, total });
        let mut attempts = RetryingCall::anywhere(&network, Call::changes("publishing"), network.settings().timeout);
        network.find_leader().await;
        network.refresh_if_due();
        let id = request::random_bytes()?;
        let Receipt { round, published: v1::Published { already, unchecked }, stream } =
            if let Some(done) = self.try_batch(&mut attempts, id, call).await? {
                done
            } else {
                // Boxed, so that the future of a small publication stays small.
                let round = Box::pin(self.round(&mut attempts)).await?;
                let upload = Upload::new(network, round, self.worker.clone(), self.note, id, self.chunks);
                let published = Box::pin(upload.run(attempts.into_upload(), &mut self.observe)).await?;
                Receipt { round, published, stream: None }
            };
        if unchecked {
            return Err(not_compared(&self.worker));
        }
        (self.observe)(Progress { done: total, total });
        Ok((Published { round, pairs, already }, stream))
    }

    /// Sends a publication of at most one chunk in a single call. That is tried once: streams are better at waiting for a
    /// busy cluster.
    async fn try_batch(
        &mut self,
        attempts: &mut RetryingCall,
        id: [u8; 16],
        call: BatchCall,
    ) -> Result<Option<Receipt>, Error> {
        if self.chunks.len() > 1 {
            return Ok(None);
        }
        let batch = EncodedBatch {
            round: Some(match &self.destination {
                Destination::Round(uid) => encoded_batch::Round::RoundUid(uid.to_string()),
                Destination::Start(id, spec) => encoded_batch::Round::Start(self.start_request(id, spec)?),
            }),
            upload_id: id.to_vec().into(),
            chunk: self.chunks.encoded(0).unwrap_or_default().chunk,
            chunks_digest: self.chunks.chunks_digest(),
        };
        let request = PublishBatchRequest {
            worker: self.worker.clone(),
            encoded: Some(batch),
            note: self.note.clone(),
            ..Default::default()
        };
        let Some((link, connection)) = attempts.try_to_connect().await? else { return Ok(None) };
        let sending = async {
            if let BatchCall::Exchange { with_table } = call {
                let request = RoundsExchangeRequest { publication: Some(request.clone()), with_table };
                match ExchangeStream::open(&link, connection.clone(), request).await {
                    // The node has not been upgraded yet.
                    Err(status) if status.code() == Code::Unimplemented => {}
                    outcome => return outcome.map(|(response, stream)| (response, Some(stream))),
                }
            }
            Ok((rounds(connection).publish_batch(request).await?.into_inner(), None))
        };
        // Boxed, or the future of a publication would have room for it several times.
        let Some((response, stream)) = attempts.attempt(&link, Box::pin(sending)).await? else { return Ok(None) };
        let v1::PublishBatchResponse { already, unchecked, round_uid } = response;
        let round = match &self.destination {
            Destination::Round(uid) => *uid,
            Destination::Start(_, spec) => {
                let uid = read_uid(&round_uid)?;
                self.client.cache.note_started(uid, spec.expected_lookups);
                uid
            }
        };
        Ok(Some(Receipt { round, published: v1::Published { already, unchecked }, stream }))
    }

    fn start_request(&self, id: &str, spec: &RoundSpec) -> Result<StartRoundRequest, Error> {
        match self.step.clone() {
            Some(step) => Ok(step_start(step)),
            None => self.client.start_request(id.to_owned(), spec),
        }
    }

    /// The round to open a stream for. It is started within the same `attempts`, which know whether an answer was lost.
    async fn round(&mut self, attempts: &mut RetryingCall) -> Result<RoundUid, Error> {
        let (request, spec) = match &self.destination {
            Destination::Round(uid) => return Ok(*uid),
            Destination::Start(id, spec) => (self.start_request(id, spec)?, spec),
        };
        loop {
            let request = request.clone();
            let ask = async |connection| rounds(connection).start_round(request).await;
            if let Some(response) = attempts.try_once(ask).await? {
                attempts.progressed();
                return Ok(self.client.started(response, spec)?.uid);
            }
        }
    }
}

/// The request that starts the step of a run.
pub(crate) fn step_start(step: v1::StepName) -> StartRoundRequest {
    StartRoundRequest { only_worker: step.worker.clone(), step: Some(Box::new(step)), ..Default::default() }
}

/// A repetition that nodes cannot compare must not succeed, or a second run would read the first run's values.
fn not_compared(worker: &str) -> Error {
    let problem = format!(
        "worker {worker} has already published, and the nodes have no receipt to compare these pairs with, so the round keeps the \
         first ones; if this is a new run, give its rounds new names"
    );
    Error::precondition(Reason::PublicationUnchecked, problem)
}

impl<'a> IntoFuture for Publish<'a> {
    type Output = Result<Published, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(self.run(BatchCall::Publish).map_ok(|(published, _)| published))
    }
}

impl fmt::Debug for Publish<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Publish")
            .field("round", &self.destination)
            .field("worker", &self.worker)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use crate::{
        Client,
        simulation::{Host, Simulation},
    };

    #[tokio::test(start_paused = true)]
    async fn a_timeout_names_the_time_that_the_node_had() {
        // It accepts connections, but never answers.
        let (silent, _connections) = Host::new();
        let endpoint = Simulation::start().address_of([&silent]);
        let builder = Client::builder().endpoint(endpoint).discover_members(false).timeout(Duration::from_secs(1));
        let (client, round) = (builder.build().expect("a client"), "01".repeat(16).parse().expect("a uid"));
        let error = client.publish(round, "w0", [("a", "1")]).await.expect_err("there is no answer").to_string();
        assert!(error.contains("no answer within 920ms"), "{error}");
    }
}
