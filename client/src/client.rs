//! Defines the client, through which readers, publishers and workers reach a cluster.

mod builder;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, SystemTime},
};

pub use builder::ClientBuilder;
use silhouette_proto::{
    MARKS_VERSION, MINIMUM_VERSION,
    v1::{
        DeleteRoundRequest, GetRoundRequest, ListRoundsRequest, SealRoundRequest, StartRoundRequest,
        StartRoundResponse, get_round_request,
    },
};

use crate::{
    Agreement, Cluster, Error, Exchange, GetMany, Limits, Mode, Pairs, Publish, Reason, Revision, Round, RoundName,
    RoundSpec, RoundUid, Series, Shape, Wait, Watch,
    network::{Call, Network, rounds},
    publish::{Chunks, Destination},
    request::with_request_id,
    retrieval::{RoundCache, Source},
    series::{self, Copies},
};

/// Number of rounds to request per page. A node returns fewer if they are large.
const ROUNDS_PER_PAGE: i32 = 1_000;

/// A client that publishes and reads lists and rounds.
///
/// To check a key in a signed list, you need a server's address, the name of the [`Series`] and the publisher's public key:
///
/// ```no_run
/// use silhouette_client::{Client, lists::PublicKey};
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let client = Client::builder().endpoint("https://lists.example/").build()?;
/// // The public key is what `silhouettectl series keygen` printed.
/// let public_key: PublicKey = "THE 64 DIGITS".parse()?;
/// let blocklist = client.series("blocklist").verified_by([public_key])?;
/// let verdicts = blocklist.check(["https://phishing.example/login"]).await?.verdicts;
/// # Ok(())
/// # }
/// ```
///
/// A client is cheap to clone. Clones share their connections, the members that they have discovered, and the cache of
/// hints and encodings for recently read rounds and lists.
#[derive(Debug, Clone)]
pub struct Client {
    pub(crate) network: Arc<Network>,
    pub(crate) cache: Arc<RoundCache>,
    /// The tasks that keep copies of lists. They end with the last clone.
    pub(crate) copies: Arc<Copies>,
    /// Applies unless the settings have an agreement.
    default_agreement: Agreement,
    /// The only worker that nodes need to list in rounds; empty for all.
    only_worker: String,
}

/// What a node says when it lists its rounds.
pub(crate) struct Listing {
    pub(crate) rounds: Vec<Round>,
    /// The limits for new rounds.
    pub(crate) limits: Limits,
    /// The node's clock, in whole seconds, unless a proxy has removed the header `date`.
    pub(crate) date: Option<SystemTime>,
}

/// How a new round relates to the other parts of its list.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PartOptions {
    /// The nodes refuse the round unless they also have the memory for this many more like it.
    pub(crate) further_parts: u32,
    /// The part whose public seed it takes.
    pub(crate) seed_of: Option<RoundUid>,
}

impl Client {
    /// Returns a builder for a client.
    pub fn builder() -> ClientBuilder {
        ClientBuilder::default()
    }

    fn new(network: Arc<Network>) -> Self {
        let cache = Arc::new(RoundCache::new(network.settings().cache_bytes));
        Self {
            network,
            cache,
            copies: Arc::default(),
            default_agreement: Agreement::default(),
            only_worker: String::new(),
        }
    }

    /// Takes over the lists that another client has downloaded, without copying them. Call this in a forked process, on a
    /// newly built client. The parent's client must be neither used nor dropped there, since its tasks do not exist.
    pub fn inherit_downloads(&self, parent: &Self) {
        self.cache.inherit(&parent.cache);
    }

    /// Where a lookup that begins now gets its data.
    pub(crate) fn source(&self) -> Source {
        Source::new(self, self.network.begin_lookup(None))
    }

    /// Whether a wait asks for the table of a small round.
    pub(crate) fn brings_tables(&self) -> bool {
        self.cache.takes_small_rounds(self.agreement())
    }

    /// A clone for a task that this client owns, and that therefore must not keep it alive.
    pub(crate) fn for_own_task(&self) -> Self {
        Self { copies: Arc::default(), ..self.clone() }
    }

    /// Number of different endpoints that the client was given, without discovered members.
    pub fn endpoint_count(&self) -> usize {
        self.network.directory().endpoints().len()
    }

    /// How many nodes must agree on what this client reads.
    pub fn agreement(&self) -> Agreement {
        self.network.settings().agreement.unwrap_or(self.default_agreement)
    }

    /// Returns a clone that reads with this agreement, unless one was chosen with [`ClientBuilder::agreement`]. It is
    /// for libraries that need a stricter default than the application whose client they use.
    ///
    /// ```
    /// use silhouette_client::{Agreement, Client};
    ///
    /// # fn main() -> Result<(), silhouette_client::Error> {
    /// let builder = Client::builder().endpoints(["127.0.0.1:7611", "127.0.0.1:7612", "127.0.0.1:7613"]);
    /// let (open, chosen) = (builder.clone().build()?, builder.agreement(Agreement::AnyNode).build()?);
    /// assert_eq!(open.with_default_agreement(Agreement::Majority).agreement(), Agreement::Majority);
    /// assert_eq!(chosen.with_default_agreement(Agreement::Majority).agreement(), Agreement::AnyNode);
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn with_default_agreement(&self, agreement: Agreement) -> Self {
        Self { default_agreement: agreement, ..self.clone() }
    }

    /// Returns a clone that lets nodes leave all other workers out of [`Round::workers`] when it starts or reads a round.
    /// Among thousands of workers, that list is most of the cost of such a call. `None` asks for all workers again.
    #[must_use]
    pub fn listing_only(&self, worker: Option<&str>) -> Self {
        Self { only_worker: worker.unwrap_or_default().to_owned(), ..self.clone() }
    }

    /// Returns the warnings about weak majorities and about series that have come up since the last call, for programs that
    /// show them to their users. A client and its clones give each warning once, and also log it with `tracing`.
    pub fn take_warnings(&self) -> Vec<String> {
        self.network.warnings.take()
    }

    /// If a call has been waiting for at least this long, names its server and what that last did, for programs that show their
    /// users why nothing happens. A call that waits for room in the cluster is named at once.
    pub fn waiting_for(&self, at_least: Duration) -> Option<String> {
        self.network.longest_wait(at_least)
    }

    /// Returns the interface for administrators, for example to create a cluster and change its members.
    pub fn cluster(&self) -> Cluster {
        Cluster::new(Arc::clone(&self.network))
    }

    /// Returns the series with this name, for publishing a list or checking keys. This call sends no request.
    pub fn series(&self, name: impl Into<String>) -> Series {
        Series::new(self.clone(), name.into())
    }

    /// Reads the names of all series, each with its rounds, oldest first.
    pub async fn list_series(&self) -> Result<BTreeMap<String, Vec<Round>>, Error> {
        Ok(series::group(self.list_rounds().await?))
    }

    /// Starts a round, or returns it as it is if it was already started with the same spec. Every worker may call this.
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_SPEC_DIFFERS` if a round with the same id exists, and has another spec or leaves a length or
    /// hint to the nodes that this one states,
    /// `ROUND_ID_RETIRED` if the id was in use within the last 24 hours, and `MEMORY_BUDGET_EXCEEDED`,
    /// `DISK_FULL`, `TOO_MANY_OPEN_ROUNDS` or `TOO_MANY_ROUNDS` if the cluster has no room for the round. If other rounds are
    /// about to make room, the call pauses and retries instead. That counts as progress, so the client's timeout does not end it.
    /// [`Error::Precondition`] with `UNIMPLEMENTED` if the nodes are too old, and must be updated first. [`Error::Refused`] with
    /// `VERSION_UNSUPPORTED` if the spec has a row type, and the cluster has yet to raise its version to 9.
    pub async fn start_round(&self, id: impl Into<String>, spec: &RoundSpec) -> Result<Round, Error> {
        self.start_part(id.into(), spec, PartOptions::default()).await
    }

    /// Starts a round that may be one of several parts of a list.
    pub(crate) async fn start_part(&self, id: String, spec: &RoundSpec, options: PartOptions) -> Result<Round, Error> {
        let mut request = StartRoundRequest { further_parts: options.further_parts, ..self.start_request(id, spec)? };
        if let (Some(spec), Some(uid)) = (&mut request.spec, options.seed_of) {
            spec.seed_of_uid = uid.to_string();
        }
        let ask = |connection| {
            let request = request.clone();
            async move { rounds(connection).start_round(request).await }
        };
        self.started(self.network.call(Call::changes("starting the round"), ask).await?, spec)
    }

    pub(crate) fn start_request(&self, round_id: String, spec: &RoundSpec) -> Result<StartRoundRequest, Error> {
        if spec.retention == Some(Duration::ZERO) {
            let problem = "with a retention of 0, the round would expire as soon as it is Ready";
            return Err(Error::InvalidArgument(problem.to_owned()));
        }
        let only_worker = self.only_worker.clone();
        Ok(StartRoundRequest { round_id, spec: Some(spec.to_wire()), only_worker, ..Default::default() })
    }

    /// Reads a round that was started, unless its nodes are so old that they silently drop the options that they do not know.
    pub(crate) fn started(&self, response: StartRoundResponse, spec: &RoundSpec) -> Result<Round, Error> {
        let needed = if spec.row_type.is_some() { MARKS_VERSION } else { MINIMUM_VERSION };
        if let Some(round) = response.round.as_ref().filter(|round| round.cluster_version < needed) {
            let problem = format!(
                "the cluster is below version {needed}, so round {} may lack options and is not used; update all nodes to \
                 Silhouette {}, and run `silhouettectl cluster upgrade`",
                round.round_id,
                env!("CARGO_PKG_VERSION")
            );
            return Err(Error::precondition(Reason::Unimplemented, problem));
        }
        let round = Round::from_response(response.round)?;
        self.cache.note_started(round.uid, spec.expected_lookups);
        Ok(round)
    }

    /// Publishes all pairs of one worker; there may be none. The pairs are kept in memory until they are durable on a
    /// majority of voters. An interrupted upload resumes where it stopped.
    ///
    /// Publishing the same pairs again, in any order and from any process, succeeds and changes nothing. Other pairs are an
    /// error for as long as the round exists. To replace values, use a [`Series`].
    ///
    /// ```no_run
    /// # async fn run(client: silhouette_client::Client, round: silhouette_client::RoundUid)
    /// # -> Result<(), silhouette_client::Error> {
    /// let degrees = (0..1_000_u32).map(|vertex| (format!("vertex-{vertex}"), vertex.to_le_bytes()));
    /// let published = client
    ///     .publish(round, "worker-0", degrees)
    ///     .on_progress(|progress| eprintln!("{} of {} bytes", progress.done, progress.total))
    ///     .await?;
    /// assert_eq!(published.pairs, 1_000);
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_CLOSED`, `KEY_CONFLICT` (another worker has published one of the keys),
    /// `DUPLICATE_KEY` (the pairs contain a key twice), `PUBLICATION_DIFFERS` (this worker has published something
    /// else), `UPLOAD_SUPERSEDED` (this worker has started another upload), `ROUND_TOO_LARGE` (the round would not fit a
    /// node), `MEMORY_BUDGET_EXCEEDED` (the team's quota is used up), `DISK_FULL`, or with the limit that a pair exceeds.
    /// [`Error::Precondition`] with `PUBLICATION_UNCHECKED` if this worker has already published, and the nodes cannot compare the
    /// pairs, as in a round that started below cluster version 8.
    pub fn publish<'a, K, V>(
        &self,
        round: RoundUid,
        worker: impl Into<String>,
        pairs: impl IntoIterator<Item = (K, V)>,
    ) -> Publish<'a>
    where
        K: Into<Vec<u8>>,
        V: Into<Vec<u8>>,
    {
        let chunks = Chunks::of(pairs, self.network.settings().chunk_bytes);
        Publish::new(self.clone(), Destination::Round(round), worker.into(), chunks)
    }

    /// Does what [`start_round`](Self::start_round) and [`publish`](Self::publish) do. For a small publication, that takes
    /// one call instead of two. [`Published::round`](crate::Published::round) identifies the round.
    ///
    /// ```no_run
    /// use silhouette_client::RoundSpec;
    ///
    /// # async fn run(client: silhouette_client::Client) -> Result<(), silhouette_client::Error> {
    /// let spec = RoundSpec::for_workers(16).plain();
    /// let round = client.start_and_publish("step-1", &spec, "worker-0", [("worker-0", "12")]).await?.round;
    /// # Ok(())
    /// # }
    /// ```
    pub fn start_and_publish<'a, K, V>(
        &self,
        id: impl Into<String>,
        spec: &RoundSpec,
        worker: impl Into<String>,
        pairs: impl IntoIterator<Item = (K, V)>,
    ) -> Publish<'a>
    where
        K: Into<Vec<u8>>,
        V: Into<Vec<u8>>,
    {
        let chunks = Chunks::of(pairs, self.network.settings().chunk_bytes);
        Publish::new(self.clone(), Destination::Start(id.into(), spec.clone()), worker.into(), chunks)
    }

    /// Does what [`start_and_publish`](Self::start_and_publish) and [`wait`](Self::wait) do, and returns the Ready round. In a small
    /// round, all of that takes one call, and the lookups that follow take none.
    ///
    /// ```no_run
    /// use silhouette_client::RoundSpec;
    ///
    /// # async fn run(client: silhouette_client::Client) -> Result<(), silhouette_client::Error> {
    /// let round = client.exchange("step-1", &RoundSpec::for_workers(16), "worker-0", [("worker-0", "12")]).await?;
    /// let values = client.get_many(round.uid, ["worker-1", "worker-2"]).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Those of [`start_round`](Self::start_round), [`publish`](Self::publish) and [`wait`](Self::wait). After any of them, the call
    /// may be repeated with the same pairs.
    pub fn exchange<'a, K, V>(
        &self,
        id: impl Into<String>,
        spec: &RoundSpec,
        worker: impl Into<String>,
        pairs: impl IntoIterator<Item = (K, V)>,
    ) -> Exchange<'a>
    where
        K: Into<Vec<u8>>,
        V: Into<Vec<u8>>,
    {
        Exchange::new(self.start_and_publish(id, spec, worker, pairs))
    }

    /// Waits until a round is Ready, which means that its values can be looked up. A small round is downloaded in the same call, so that
    /// its lookups need none. A [long wait](Wait::on_long_wait) logs
    /// which workers are missing. If the round was sealed without some of them, [`Round::workers`] has those that published.
    ///
    /// # Errors
    /// [`Error::RoundFailed`] or [`Error::RoundGone`] if the round will never be Ready; [`Error::TimedOut`] after
    /// [`Wait::timeout`].
    pub fn wait<'a>(&self, round: RoundUid) -> Wait<'a> {
        Wait::new(self, round, None)
    }

    /// Watches a round: returns its current state, then each change.
    pub fn watch(&self, round: RoundUid) -> Watch {
        self.watch_after(round, Revision::default())
    }

    /// Watches a round, starting with the first change after `revision`, which an earlier watch returned.
    pub fn watch_after(&self, round: RoundUid, revision: Revision) -> Watch {
        Watch::new(Arc::clone(&self.network), round, revision)
    }

    /// Reads a round. The result includes every change that was acknowledged before the call.
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_NOT_FOUND`.
    pub async fn get_round(&self, round: impl Into<RoundName>) -> Result<Round, Error> {
        let round = match round.into() {
            RoundName::Id(id) => get_round_request::Round::RoundId(id),
            RoundName::Uid(uid) => get_round_request::Round::RoundUid(uid.to_string()),
        };
        let request = GetRoundRequest { round: Some(round), only_worker: self.only_worker.clone() };
        let ask = |connection| {
            let request = request.clone();
            async move { rounds(connection).get_round(request).await }
        };
        let response = self.network.call(Call::reads("reading the round"), ask).await?;
        Round::from_response(response.round)
    }

    /// Reads all rounds, oldest first.
    pub async fn list_rounds(&self) -> Result<Vec<Round>, Error> {
        Ok(self.listing().await?.rounds)
    }

    /// The limits of new rounds, which `silhouettectl` needs to refuse a file early. Any caller that may list rounds gets them.
    #[doc(hidden)]
    pub async fn round_limits(&self) -> Result<Limits, Error> {
        Ok(self.listing().await?.limits)
    }

    pub(crate) async fn listing(&self) -> Result<Listing, Error> {
        let mut listed = Vec::new();
        let mut page_token = String::new();
        loop {
            let ask = |connection| {
                let request = ListRoundsRequest { page_size: ROUNDS_PER_PAGE, page_token: page_token.clone() };
                async move {
                    let response = rounds(connection).list_rounds(request).await?;
                    let date = response
                        .metadata()
                        .get("date")
                        .and_then(|date| httpdate::parse_http_date(date.to_str().ok()?).ok());
                    Ok(response.map(|page| (page, date)))
                }
            };
            let (page, date) = self.network.call(Call::reads("listing the rounds"), ask).await?;
            for round in page.rounds {
                listed.push(Round::from_wire(round)?);
            }
            if page.next_page_token.is_empty() {
                let limits = page.limits.into_iter().collect();
                return Ok(Listing { rounds: listed, limits, date });
            }
            page_token = page.next_page_token;
        }
    }

    /// Seals an open round now, with the publications received so far. Does nothing if the round is already closed.
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_NOT_FOUND`, or `ROUND_FAILED`.
    pub async fn seal_round(&self, round: RoundUid) -> Result<Round, Error> {
        let ask = |connection| {
            let request = SealRoundRequest { round_uid: round.to_string() };
            async move { rounds(connection).seal_round(request).await }
        };
        let response = self.network.call(Call::changes("sealing the round"), ask).await?;
        Round::from_response(response.round)
    }

    /// Deletes a round in any phase and destroys its pairs. Its id cannot be reused for 24 hours. Deleting a round
    /// again is not an error.
    pub async fn delete_round(&self, round: RoundUid) -> Result<(), Error> {
        self.delete(round, DeleteRoundRequest::default()).await.map(drop)
    }

    /// Deletes a round, or fails with `LIST_IN_SERVICE` if it has meanwhile become the list that readers get.
    pub(crate) async fn delete_unless_in_service(&self, round: RoundUid) -> Result<(), Error> {
        self.delete(round, DeleteRoundRequest { unless_in_service: true, ..Default::default() }).await.map(drop)
    }

    /// Deletes a round, or fails with `ROUND_NOT_FOUND` if the one that is to take its place is gone. If that is an earlier
    /// list, this is a rollback, and returns the ids of the unfinished rounds that were deleted too.
    pub(crate) async fn delete_if_kept(&self, round: RoundUid, kept: RoundUid) -> Result<Vec<String>, Error> {
        self.delete(round, DeleteRoundRequest { only_if_kept_uid: kept.to_string(), ..Default::default() }).await
    }

    async fn delete(&self, round: RoundUid, conditions: DeleteRoundRequest) -> Result<Vec<String>, Error> {
        let ask = |connection| {
            let request = DeleteRoundRequest { round_uid: round.to_string(), ..conditions.clone() };
            async move { rounds(connection).delete_round(request).await }
        };
        let response = self.network.call(Call::changes("deleting the round"), ask).await?;
        self.cache.forget(round);
        Ok(response.unfinished_round_ids)
    }

    /// Looks up one key; `None` if it was not published.
    ///
    /// In a round that expects the default of six lookups, it sends a single query, so nodes see that the call has one key.
    /// Otherwise it is padded to the round's expected lookups. If the number of keys is a secret, use [`Client::get_many`], which
    /// always pads.
    pub async fn get(&self, round: impl Into<RoundName>, key: impl Into<Vec<u8>>) -> Result<Option<Vec<u8>>, Error> {
        let answers = self.get_many(round, [key]).for_one_key().await?;
        Ok(answers.into_values().pop().flatten())
    }

    /// Looks up several keys at once. A node learns only their number, padded to the next multiple of the lookups that
    /// the round expects. [`GetMany::exactly`] hides even that. Without keys, no request is sent.
    ///
    /// ```no_run
    /// use silhouette_client::Mode;
    ///
    /// # async fn run(client: silhouette_client::Client, round: silhouette_client::RoundUid)
    /// # -> Result<(), silhouette_client::Error> {
    /// let answers = client.get_many(round, ["vertex-1", "vertex-2"]).mode(Mode::Pir).await?;
    /// for value in answers.values() {
    ///     println!("{}", if value.is_some() { "published" } else { "absent" });
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_NOT_READY`, `ROUND_FAILED` or `ROUND_NOT_FOUND`; with `DOWNLOADS_FORBIDDEN` if
    /// [`Mode::Download`](crate::Mode::Download) was requested but the round forbids it; [`Error::Inconsistent`] if
    /// no node sends data that match the round's digests, or if [`Agreement::Majority`] finds no majority.
    pub fn get_many<'a, K: Into<Vec<u8>>>(
        &self,
        round: impl Into<RoundName>,
        keys: impl IntoIterator<Item = K>,
    ) -> GetMany<'a> {
        let keys = keys.into_iter().map(Into::into).collect();
        GetMany::new(self.source(), round.into(), keys)
    }

    /// Downloads all pairs of a [plain](RoundSpec::plain) round.
    ///
    /// ```no_run
    /// # async fn run(client: silhouette_client::Client) -> Result<(), silhouette_client::Error> {
    /// for (word, count) in client.pairs("histogram-1").await?.iter() {
    ///     println!("{}: {}", word.escape_ascii(), count.escape_ascii());
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// [`Error::Precondition`] with `ROUND_NOT_PLAIN` for any other round, since its encoding contains no keys;
    /// [`Error::Refused`] with `ROUND_NOT_READY`, `ROUND_FAILED` or `ROUND_NOT_FOUND`.
    pub async fn pairs(&self, round: impl Into<RoundName>) -> Result<Pairs, Error> {
        with_request_id(Pairs::download(self.source(), round.into())).await
    }

    /// Returns the public description of a Ready round: what lookups cost, and what a node can observe of them.
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_NOT_READY`, `ROUND_FAILED` or `ROUND_NOT_FOUND`.
    pub async fn shape(&self, round: impl Into<RoundName>) -> Result<Shape, Error> {
        Ok(with_request_id(self.source().describe(&round.into(), Mode::Pir)).await?.latest_shape())
    }

    /// For `silhouettectl`, which needs the type of the values before it looks keys up in this mode. Unlike [`Client::shape`], this does
    /// not make a node solve a small round, so the result may have no figures about the table.
    #[doc(hidden)]
    pub async fn shape_for_lookups(&self, round: impl Into<RoundName>, mode: Mode) -> Result<Shape, Error> {
        Ok(with_request_id(self.source().describe(&round.into(), mode)).await?.latest_shape())
    }
}
