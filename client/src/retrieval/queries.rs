//! Sends private queries, many in one call, and collects their encrypted answers.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{TryStreamExt as _, stream::FuturesOrdered};
use silhouette_lookup::{Description, QueryTarget};
use silhouette_pir::{ClientError, Decryptor, Encryptor, Plan, QuerySecret};
use silhouette_proto::v1::QueryResponse;
use tokio::{sync::Semaphore, time::Instant};
use tonic::{Response, Status};

use super::{
    CachedRound, Source,
    quorum::{Question, Quorum, Turnout},
    shape::inconsistent,
    window::Window,
};
use crate::{
    Error,
    compute::{compute, compute_here_if},
    network::{Call, Connection, Network, retrieval},
};

const QUERYING: Call = Call::reads("looking up a key");
const ANSWER: Question = Question { call: QUERYING, object: "the answer", turnout: Turnout::Fewest };

/// The bytes of a matrix that a slow server multiplies with a query per second: a tenth of what a current core does.
const SLOW_BYTES_PER_SECOND: f64 = 1e9;

/// The most time that is allowed for that, since a dishonest node could describe a matrix of any size.
const MAX_COMPUTING_SECONDS: f64 = 30.0;

/// Queries and answers of this many bytes are made and decrypted in about a millisecond.
const BRIEF_BYTES: u64 = 64 << 10;

/// Asks the nodes about one round, or about the parts of a list that answer the same queries: any node, or a majority of the
/// quorum.
pub(super) struct Querier<'a> {
    pub(super) source: &'a Source,
    pub(super) quorum: Option<&'a Quorum>,
    /// The first round of the target.
    pub(super) round: &'a CachedRound,
    pub(super) target: &'a QueryTarget,
    pub(super) share: &'a Share,
}

/// What the parts of a list share in one lookup, if each has its own queries.
pub(super) struct Share {
    targets: usize,
    /// Limits the calls with queries that are in flight.
    in_flight: Semaphore,
}

impl Share {
    pub(super) fn among(targets: usize, network: &Network) -> Arc<Self> {
        Arc::new(Self { targets, in_flight: Semaphore::new(network.settings().queries_in_flight) })
    }
}

/// How many nodes get each query if none fails or lies.
pub(super) fn copies(quorum: Option<&Quorum>) -> u64 {
    quorum.map_or(1, |quorum| quorum.majority() as u64)
}

/// The encrypted answers to the queries of one call.
pub(super) struct UnopenedAnswers {
    /// The secret of each query, and the answer of each round.
    queries: Vec<(QuerySecret, Vec<Bytes>)>,
    is_brief: bool,
}

impl UnopenedAnswers {
    /// Returns for each query the value in each round. There is one decryptor for each round.
    pub(super) async fn open(self, decryptors: Arc<[Decryptor]>) -> Result<Vec<Vec<Option<Vec<u8>>>>, Error> {
        let Self { queries, is_brief } = self;
        let open = move |(secret, answers): (QuerySecret, Vec<Bytes>)| {
            secret.open_each(&decryptors.iter().zip(answers.iter().map(Bytes::as_ref)).collect::<Vec<_>>())
        };
        let values: Result<_, _> = compute_here_if(is_brief, move || queries.into_iter().map(open).collect()).await?;
        values.map_err(|error| Error::inconsistent(ANSWER.object, error.to_string()))
    }
}

impl Querier<'_> {
    /// Queries all keys, in calls that grow while answers are quick. `report` gets the number of answers so far.
    pub(super) async fn ask_all(
        &self,
        keys: Vec<Vec<u8>>,
        mut report: impl FnMut(u64),
    ) -> Result<Vec<UnopenedAnswers>, Error> {
        let (pace, most_calls) = (&self.source.network.pace, self.source.network.settings().queries_in_flight);
        let bytes_per_key = copies(self.quorum) * self.share.targets as u64 * self.bytes_per_query();
        let first = (pace.window_bytes(Instant::now()) / bytes_per_key) as usize;
        let mut window = Window::new(first, self.target.queries_per_call(), most_calls);
        let (mut keys, mut calls) = (keys.into_iter(), FuturesOrdered::new());
        let (mut answers, mut answered, mut full_calls) = (Vec::new(), 0, 0);
        loop {
            while calls.len() < window.calls() && keys.len() > 0 {
                let own: Vec<_> = keys.by_ref().take(window.per_call()).collect();
                // A lookup stays at one server, unless it is so large that its calls can overlap.
                calls.push_back(self.ask(own, full_calls));
                full_calls += usize::from(window.has_full_calls());
            }
            let Some((of_call, time)) = calls.try_next().await? else { return Ok(answers) };
            // Only a window that was too small for the keys has been put to the test.
            let next = window.after(time);
            if keys.len() > 0 || next.queries() < window.queries() {
                window = next;
                pace.note_window(window.queries() as u64 * bytes_per_key, Instant::now());
            }
            answered += of_call.queries.len() as u64;
            answers.push(of_call);
            report(answered);
        }
    }

    fn plan(&self) -> &Plan {
        &self.target.rounds()[0].plan
    }

    async fn encryptor(&self) -> Result<Encryptor, Error> {
        let Description { plan, parameters, .. } = self.target.rounds()[0];
        let invalid = |error: ClientError| Error::inconsistent("the round's description", error.to_string());
        let expand = || async move { compute(move || Encryptor::new(plan, parameters)).await?.map_err(invalid) };
        self.round.encryptor.get_or_try_init(expand).await.cloned()
    }

    fn bytes_per_query(&self) -> u64 {
        self.plan().query_bytes() + self.target.rounds().len() as u64 * self.plan().answer_bytes()
    }

    /// Queries at least one key, each with a new secret. No secret outlasts the call: copies of a process that are restored from
    /// one snapshot would share it, which reveals their keys.
    ///
    /// Honest nodes answer the same query with the same bytes, so answers are compared while they are encrypted.
    /// Checking the decrypted row instead would notice a forged shard only if the key is in it, and asking again would
    /// show that.
    ///
    /// Also returns how long the call took, apart from the time that is allowed for its computation.
    async fn ask(&self, keys: Vec<Vec<u8>>, later_server: usize) -> Result<(UnopenedAnswers, Duration), Error> {
        let _permit = self.share.in_flight.acquire().await;
        let (encryptor, bytes) = (self.encryptor().await?, keys.len() as u64 * self.bytes_per_query());
        let is_brief = keys.len() == 1 && bytes <= BRIEF_BYTES;
        let make = move |key: Vec<u8>| {
            let (query, secret) = encryptor.query(&key)?;
            Ok((Bytes::from(query), secret))
        };
        let made: Result<(Vec<_>, Vec<_>), ClientError> =
            compute_here_if(is_brief, move || keys.into_iter().map(make).collect()).await?;
        // A retry sends the same bytes, so a secret is never used for two different queries.
        let (queries, secrets) = made.map_err(|_| Error::Randomness)?;

        let send = |connection| self.send(connection, &queries);
        let read = |response| self.target.read_answers(response, queries.len()).map_err(inconsistent);
        let passes = queries.len() * self.target.rounds().len();
        let seconds = passes as f64 * self.plan().matrix_bytes() as f64 / SLOW_BYTES_PER_SECOND;
        let computing_time = Duration::from_secs_f64(seconds.min(MAX_COMPUTING_SECONDS));
        let Source { network, route, probed, .. } = self.source;
        let call = Call { computing_time, bytes, ..QUERYING }.on(*route).at_later_server(later_server);
        let begun = Instant::now();
        let answers = match (probed, self.quorum) {
            (Some(server), _) => read(network.call_once(server, call, send).await?)?,
            (None, None) => read(network.call(call, send).await?)?,
            (None, Some(quorum)) => quorum.decide(network, Question { call, ..ANSWER }, send, read).await?,
        };
        let queries = secrets.into_iter().zip(answers).collect();
        Ok((UnopenedAnswers { queries, is_brief }, begun.elapsed().saturating_sub(computing_time)))
    }

    /// Sends queries to one node.
    async fn send(&self, connection: Connection, queries: &[Bytes]) -> Result<Response<QueryResponse>, Status> {
        let response = retrieval(connection.clone()).query(self.target.request(queries)).await?;
        self.source.senders.lock().insert(connection.address.clone());
        Ok(response)
    }
}
