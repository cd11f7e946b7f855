//! Sends private queries, many in one call, and collects their encrypted answers.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::try_join_all;
use silhouette_lookup::Description;
use silhouette_pir::{ClientError, PendingAnswer};
use silhouette_proto::v1::QueryResponse;
use tonic::{Response, Status};

use super::{
    cache::CachedRound,
    electorate::{Electorate, Question, Turnout},
    shape::inconsistent,
    transfer::compute,
};
use crate::{
    Error,
    network::{Call, Network, retrieval},
    request::Connection,
};

const QUERYING: Call = Call::reads("looking up a key");
const ANSWER: Question = Question { call: QUERYING, object: "the answer", turnout: Turnout::Fewest };

/// The bytes of a matrix that a slow server multiplies with a query per second: a tenth of what a current core does.
const SLOW_BYTES_PER_SECOND: f64 = 1e9;

/// The most time that is allowed for that, since a dishonest node could describe a matrix of any size.
const MAX_COMPUTING_SECONDS: f64 = 30.0;

/// Asks the nodes about one round: any node, or a majority of the electorate.
pub(super) struct Querier<'a> {
    pub(super) network: &'a Arc<Network>,
    pub(super) electorate: Option<&'a Electorate>,
    pub(super) round: &'a Arc<CachedRound>,
    pub(super) table: &'a Description,
    pub(super) reader: &'a silhouette_pir::Client,
}

/// The encrypted answers to the queries of one call, and the secrets to decrypt them.
pub(super) struct UnopenedAnswers(Vec<(PendingAnswer, Bytes)>);

impl UnopenedAnswers {
    pub(super) const fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) async fn open(self) -> Result<Vec<Option<Vec<u8>>>, Error> {
        let open = |(pending, answer): (PendingAnswer, Bytes)| pending.open(&answer);
        let values: Result<_, _> = compute(move || self.0.into_iter().map(open).collect()).await?;
        values.map_err(|error| Error::inconsistent(ANSWER.object, error.to_string()))
    }
}

impl Querier<'_> {
    /// How many queries go in one call.
    pub(super) fn per_call(&self) -> usize {
        if self.round.has_older_node.load(Ordering::Relaxed) { 1 } else { self.table.queries_per_call() }
    }

    /// Queries at least one key, each with a new secret. No secret outlasts the call: copies of a process that are restored from
    /// one snapshot would share it, which reveals their keys.
    ///
    /// Honest nodes answer the same query with the same bytes, so answers are compared while they are encrypted.
    /// Checking the decrypted row instead would notice a forged shard only if the key is in it, and asking again would
    /// show that.
    pub(super) async fn ask(&self, keys: Vec<Vec<u8>>) -> Result<UnopenedAnswers, Error> {
        let reader = self.reader.clone();
        let make = move |key: Vec<u8>| {
            let (query, pending) = reader.query(&key)?;
            Ok((Bytes::from(query), pending))
        };
        let made: Result<(Vec<_>, Vec<_>), ClientError> = compute(move || keys.into_iter().map(make).collect()).await?;
        // A retry sends the same bytes, so a secret is never used for two different queries.
        let (queries, pending) = made.map_err(|_| Error::Randomness)?;

        let send = |connection| self.send(connection, &queries);
        let read = |response| self.table.read_answers(response, queries.len()).map_err(inconsistent);
        let seconds = queries.len() as f64 * self.table.plan.matrix_bytes() as f64 / SLOW_BYTES_PER_SECOND;
        let call = Call { computing_time: Duration::from_secs_f64(seconds.min(MAX_COMPUTING_SECONDS)), ..QUERYING };
        let answers = match self.electorate {
            None => read(self.network.call(call, send).await?)?,
            Some(electorate) => electorate.decide(self.network, Question { call, ..ANSWER }, send, read).await?,
        };
        Ok(UnopenedAnswers(pending.into_iter().zip(answers).collect()))
    }

    /// Sends queries to one node.
    async fn send(&self, connection: Connection, queries: &[Bytes]) -> Result<Response<QueryResponse>, Status> {
        let call = async |queries: &[Bytes]| {
            let request = self.table.query_request(queries);
            retrieval(connection.clone()).query(request).await
        };
        let mut response = call(queries).await?;
        // A node of version 0.2 answers only the first.
        if queries.len() > 1 && response.get_ref().further_answers.is_empty() {
            self.round.has_older_node.store(true, Ordering::Relaxed);
            let mut calls = Vec::new();
            for query in queries[1..].chunks(1) {
                calls.push(call(query));
            }
            let further = try_join_all(calls).await?.into_iter().map(|each| each.into_inner().answer);
            response.get_mut().further_answers = further.collect();
        }
        Ok(response)
    }
}
