//! Gives a lookup the description, the hint and the encoding of a round: from the cache, or else from servers.

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::Ordering},
};

use parking_lot::Mutex;
use silhouette_lookup::Description;
use silhouette_pir::Decryptor;
use silhouette_proto::v1;

use super::{
    CachedRound, Mode, RoundCache, Shape, agreement,
    download::Download,
    inconsistent,
    transfer::{DOWNLOADING, fetch_decryptor, fetch_encoding},
};
use crate::{
    Address, Agreement, Client, Error, RoundName, RoundUid,
    network::{Call, Network, Route},
};

const EVICTED: &str = "the downloaded lists do not all fit into the client's cache, so some are downloaded again; raise \
                       `cache_bytes`";

/// Where one lookup gets its data.
#[derive(Debug, Clone)]
pub(crate) struct Source {
    pub(super) network: Arc<Network>,
    pub(super) cache: Arc<RoundCache>,
    pub(super) agreement: Agreement,
    pub(super) route: Route,
    /// The only server that gets the queries, if this is a probe.
    pub(super) probed: Option<Address>,
    /// The servers that have answered its queries.
    pub(super) senders: Arc<Mutex<BTreeSet<Address>>>,
}

impl Source {
    pub(crate) fn new(client: &Client, route: Route) -> Self {
        let (network, cache) = (Arc::clone(&client.network), Arc::clone(&client.cache));
        Self { network, cache, agreement: client.agreement(), route, probed: None, senders: Arc::default() }
    }

    /// Sends queries only to this server, without retries.
    pub(crate) fn probing(self, server: Address) -> Self {
        Self { probed: Some(server), ..self }
    }

    /// Forgets who has answered so far, since those answers were dropped.
    pub(crate) fn forget_senders(&self) {
        self.senders.lock().clear();
    }

    pub(crate) fn has_got_answers(&self) -> bool {
        !self.senders.lock().is_empty()
    }

    /// If the error is about an invalid answer, names all servers that have answered. Naming only one could show which of the
    /// lookup's answers has failed.
    pub(crate) fn name_senders(&self, error: Error) -> Error {
        error.sent_by(&*self.senders.lock())
    }

    /// The round's description, for lookups in this mode. If the round is identified by its id, the cluster is always asked, because
    /// another round may have the id by now.
    pub(crate) async fn describe(&self, round: &RoundName, mode: Mode) -> Result<Arc<CachedRound>, Error> {
        let accepts_sorted = mode != Mode::Pir && self.cache.takes_small_rounds(self.agreement);
        if let RoundName::Uid(uid) = round
            && let Some(cached) = self.cache.find(*uid, accepts_sorted)
            && (self.agreement != Agreement::Majority || cached.is_agreed.load(Ordering::Relaxed))
        {
            return Ok(cached);
        }
        let shape = agreement::describe(&self.network, self.agreement, self.route, round, accepts_sorted).await?;
        self.cache.accept(&shape, self.agreement)
    }

    /// Caches the table that a node has attached to the event of a Ready round.
    pub(crate) fn accept_table(&self, uid: RoundUid, table: v1::SmallTable) -> Result<(), Error> {
        let shape = Shape::from_wire(&table.shape.unwrap_or_default())?;
        if (shape.uid(), shape.encoding_bytes()) != (uid, table.encoding.len() as u64) {
            return Err(Error::inconsistent("the encoding", "its description is not that of this round"));
        }
        let download = Download::read(&shape, table.encoding.into()).map_err(inconsistent)?;
        self.cache.accept(&shape, Agreement::AnyNode)?.encoding.set(download);
        self.make_room_if(true);
        Ok(())
    }

    /// Brings the encoding of a round into the cache, unless it is there.
    pub(crate) async fn download_round(&self, uid: RoundUid) -> Result<(), Error> {
        let round = self.describe(&uid.into(), Mode::Download).await?;
        self.download(&round, DOWNLOADING, &mut |_| ()).await
    }

    /// What decrypts the round's answers, from its hint.
    pub(super) async fn decryptor(
        &self,
        round: &CachedRound,
        &table: &Description,
        report: &mut (dyn FnMut(u64) + Send),
    ) -> Result<Decryptor, Error> {
        let start = || {
            let (network, agreement, route) = (Arc::clone(&self.network), self.agreement, self.route);
            let fetch =
                |mut report| async move { fetch_decryptor(&network, agreement, route, &table, &mut report).await };
            self.make_room_if(round.decryptor.start(fetch))
        };
        // Those who have answered the queries meanwhile are not to blame for the hint.
        round.decryptor.wait(start, report).await.cloned().inspect_err(|_| self.forget_senders())
    }

    /// Waits until the round's encoding is in the cache.
    pub(super) async fn download(
        &self,
        round: &CachedRound,
        call: Call,
        report: &mut (dyn FnMut(u64) + Send),
    ) -> Result<(), Error> {
        round.encoding.wait(|| self.start_download(round, call), report).await.map(drop)
    }

    /// Downloads all parts of a list, one after the other, without delaying lookups.
    pub(crate) async fn download_in_background(&self, list: &Arc<CachedRound>) -> Result<(), Error> {
        for part in list.parts() {
            self.download(part, Call { in_background: true, ..DOWNLOADING }, &mut |_| ()).await?;
        }
        Ok(())
    }

    /// Starts downloads that no caller waits for, if nothing has to be evicted for them. Should one fail, the next one begins
    /// only after as many queries again.
    pub(super) fn download_if_room(&self, rounds: &[Arc<CachedRound>]) {
        let missing = || rounds.iter().filter(|round| !round.encoding.is_taken());
        let bytes = missing().map(|round| round.shape.encoding_bytes()).fold(0, u64::saturating_add);
        if bytes > 0 && self.cache.has_room_for(bytes) {
            for round in rounds {
                round.queries.store(0, Ordering::Relaxed);
            }
            for round in missing() {
                self.start_download(round, Call { in_background: true, is_optional: true, ..DOWNLOADING });
            }
        }
    }

    fn start_download(&self, round: &CachedRound, call: Call) -> bool {
        let (network, agreement, shape) = (Arc::clone(&self.network), self.agreement, round.shape);
        let call = call.on(self.route);
        let fetch = |mut report| async move { fetch_encoding(&network, agreement, call, &shape, &mut report).await };
        self.make_room_if(round.encoding.start(fetch))
    }

    /// Keeps the cache within its bound if a transfer has begun, and passes that on.
    fn make_room_if(&self, has_begun: bool) -> bool {
        if has_begun && self.cache.make_room() {
            self.network.warnings.add(EVICTED);
        }
        has_begun
    }
}
