//! Finds servers that spoil their answers, with queries that have no key.
//!
//! What a lookup with a key has decrypted must never change later requests, or a server could learn about the key by damaging a
//! part of its answer. A probe asks for a random bucket with a secret of its own, so its outcome may decide which servers are avoided.

use futures_util::future::join_all;
use tokio::time::Instant;

use super::{Edition, GetNewest, Series, read::within};
use crate::{
    Address, Agreement, Error, Mode,
    request::with_request_id,
    retrieval::{CachedList, Source},
};

impl Series {
    /// Sends each server a query without a key. Those whose answer is invalid are asked last, until they pass a later probe.
    /// Returns the newest list if queries in it work.
    ///
    /// Only a timer may start this, and never the outcome of a lookup.
    #[doc(hidden)]
    pub async fn probe_servers(&self) -> Result<Edition, Error> {
        with_request_id(async {
            let network = &self.client.network;
            // A majority outvotes such servers anyway.
            if self.client.agreement() == Agreement::AnyNode {
                let route = network.begin_lookup(self.deadline);
                let found = within(network, self.deadline, self.find_list(route, Mode::Pir)).await?;
                let servers = network.directory().reachable(Instant::now());
                if join_all(servers.into_iter().map(|server| self.probe(server, &found.list))).await.contains(&true) {
                    return Ok(Edition::new(&found));
                }
            }
            // This one has retries, so a list that was just replaced or a short overload does not fail it.
            Ok(self.lookup_without_key().find().await?.edition)
        })
        .await
    }

    /// Returns whether this server gives a valid answer.
    async fn probe(&self, server: Address, list: &CachedList) -> bool {
        let (network, series) = (&self.client.network, self.name.as_str());
        let source = Source::new(&self.client, network.begin_lookup(self.deadline).for_list()).probing(server.clone());
        let outcome = within(network, self.deadline, self.lookup_without_key().read(&source, list)).await;
        let is_conclusive = matches!(outcome, Ok(_) | Err(Error::Inconsistent { .. })) && source.has_got_answers();
        if is_conclusive && network.directory().note_validity(&server, series, outcome.is_ok()) {
            match &outcome {
                Ok(_) => tracing::warn!(series, %server, "the server's answers are valid again"),
                Err(error) => tracing::warn!(series, %server, %error, "avoiding a server whose answers are invalid"),
            }
        }
        outcome.is_ok()
    }

    fn lookup_without_key(&self) -> GetNewest<'static> {
        self.get_many(Vec::<Vec<u8>>::new()).exactly(1).mode(Mode::Pir)
    }
}
