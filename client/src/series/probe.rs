//! Finds servers that spoil their answers, with queries that have no key.
//!
//! What a lookup with a key has decrypted must never change later requests, or a server could learn about the key by damaging a
//! part of its answer. A probe asks for a random bucket with a secret of its own, so its outcome may decide which servers are avoided.

use std::{collections::HashMap, mem::take, time::Duration};

use futures_util::future::join_all;
use tokio::time::Instant;

use super::{Edition, GetNewest, Series, read::within};
use crate::{
    Address, Agreement, Error, Mode, RoundUid,
    request::with_request_id,
    retrieval::{CachedList, Source},
};

/// The pause between two probes of a server, for each byte that it reads to answer one: two seconds per megabyte. A server reads
/// gigabytes per second, so an idle reader takes less than a thousandth of a core, whatever the size of the list.
const PAUSE_MICROSECONDS_PER_BYTE: u64 = 2;

/// The last probe of each server for one series. `None` stands for a probe that any server, or a majority, could answer.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct ProbeHistory(HashMap<Option<Address>, Probe>);

#[derive(Debug)]
struct Probe {
    list: RoundUid,
    ended: Instant,
    has_passed: bool,
}

impl Series {
    /// Returns the newest list if queries in it work. To find that out, it sends a query without a key to each server that has had
    /// none for this list recently, or to all if none has passed. Those whose answer is invalid are asked last, until they pass a
    /// later probe.
    ///
    /// Only a timer may start this, and never the outcome of a lookup.
    #[doc(hidden)]
    pub async fn probe_when_due(&self, history: &mut ProbeHistory) -> Result<Edition, Error> {
        with_request_id(async {
            // After an error, the history stays empty.
            let (network, mut recent) = (&self.client.network, take(&mut history.0));
            let found =
                within(network, self.deadline, self.find_list(network.begin_lookup(self.deadline), Mode::Pir)).await?;
            let (mut edition, round) = (Edition::new(&found), &found.list.round);
            let pause = Duration::from_micros(round.matrix_bytes().saturating_mul(PAUSE_MICROSECONDS_PER_BYTE));
            // A majority outvotes servers that spoil their answers, so it needs no probe of each.
            let mut servers = network.directory().reachable(Instant::now());
            servers.retain(|_| self.client.agreement() == Agreement::AnyNode);
            let any_passed = |probes: &HashMap<_, Probe>| probes.values().any(|probe| probe.has_passed);
            let list = round.shape.uid();
            recent.retain(|_, probe| probe.list == list && probe.ended.elapsed() < pause);
            // A probe of a server that has since gone does not show that queries work.
            for (server, probe) in &mut recent {
                probe.has_passed &= server.as_ref().is_none_or(|server| servers.contains(server));
            }
            if any_passed(&recent) {
                servers.retain(|server| !recent.contains_key(&Some(server.clone())));
            }

            let outcomes = join_all(servers.iter().map(|server| self.probe(server.clone(), &found.list))).await;
            for (server, has_passed) in servers.into_iter().zip(outcomes) {
                recent.insert(Some(server), Probe { list, ended: Instant::now(), has_passed });
            }
            if !any_passed(&recent) {
                // This one has retries, so a list that was just replaced or a short overload does not fail it.
                edition = self.lookup_without_key().find().await?.edition;
                recent.insert(None, Probe { list: edition.shape.uid(), ended: Instant::now(), has_passed: true });
            }
            history.0 = recent;
            Ok(edition)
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
