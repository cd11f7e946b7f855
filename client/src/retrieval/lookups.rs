//! Looks up keys: plans the requests from public numbers, then sends all of them regardless of what they find.

use std::{
    fmt,
    future::{Future, IntoFuture},
    mem::take,
    pin::Pin,
    slice,
    sync::{Arc, atomic::Ordering},
};

use futures_util::future::{try_join, try_join_all};
use silhouette_lookup::{QueryTarget, pad_keys};

use super::{
    Answers, CachedRound, Delivery, Mode, Retrieval, Traffic, agreement,
    download::Download,
    plan,
    progress::JointProgress,
    queries::{Querier, Share, copies},
    quorum::Quorum,
    source::Source,
    transfer::DOWNLOADING,
};
use crate::{Agreement, Error, Progress, Reason, RoundName, RoundSpec, network::Call, request::with_request_id};

/// Looks up keys; made by [`Client::get_many`](crate::Client::get_many), started by `.await`.
#[must_use = "it looks up when it is awaited"]
pub struct GetMany<'a> {
    source: Source,
    round: RoundName,
    /// Present if a list is read.
    parts: Option<Parts>,
    keys: Vec<Vec<u8>>,
    exactly: Option<u32>,
    /// Whether the program's text shows that there is one key, so that the default padding would hide nothing.
    is_for_one_key: bool,
    mode: Mode,
    observe: Box<dyn FnMut(Progress) + Send + 'a>,
}

/// Rounds of a list that has just been chosen. Their descriptions are used whatever concurrent calls put into the cache.
pub(super) struct Parts {
    /// One round, or several that answer the same queries.
    pub(super) rounds: Vec<Arc<CachedRound>>,
    /// The last part, which stands for the whole list.
    pub(super) list: Arc<CachedRound>,
    pub(super) share: Arc<Share>,
}

impl<'a> GetMany<'a> {
    pub(crate) fn new(source: Source, round: RoundName, keys: Vec<Vec<u8>>) -> Self {
        Self {
            source,
            round,
            parts: None,
            keys,
            exactly: None,
            is_for_one_key: false,
            mode: Mode::Auto,
            observe: Box::new(|_| ()),
        }
    }

    /// Looks up the same keys in some parts of a list.
    pub(super) fn in_parts(source: Source, parts: Parts, keys: Vec<Vec<u8>>, exactly: Option<u32>) -> Self {
        let round = parts.list.shape.uid().into();
        Self { parts: Some(parts), exactly, ..Self::new(source, round, keys) }
    }

    /// Makes exactly this many lookups, no matter how many keys there are, even if there are none. The requests then
    /// depend only on this number, the round's shape and earlier requests, so nodes do not even learn the approximate
    /// number of keys, which may for example be the degree of a vertex.
    ///
    /// Use the same number in all calls of all workers of a computation: the largest number of keys that any of them
    /// may have. If there are more keys, the call fails with [`Error::InvalidArgument`] before it sends a request.
    ///
    /// ```no_run
    /// # async fn run(client: silhouette_client::Client, round: silhouette_client::RoundUid, neighbours: Vec<String>)
    /// # -> Result<(), silhouette_client::Error> {
    /// const MOST_NEIGHBOURS: u32 = 100;
    /// let levels = client.get_many(round, neighbours).exactly(MOST_NEIGHBOURS).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn exactly(mut self, lookups: u32) -> Self {
        self.exactly = Some(lookups);
        self
    }

    /// Makes the requests of [`Client::get`](crate::Client::get). It is public for the Python package, which needs the values' type too.
    #[doc(hidden)]
    pub fn for_one_key(mut self) -> Self {
        self.is_for_one_key = self.keys.len() == 1;
        self
    }

    /// Sets how values are read.
    pub fn mode(mut self, mode: Mode) -> Self {
        self.mode = mode;
        self
    }

    /// Sets a callback for progress, in bytes transferred out of the total that the plan needs.
    pub fn on_progress(mut self, observe: impl FnMut(Progress) + Send + 'a) -> Self {
        self.observe = Box::new(observe);
        self
    }

    async fn run(mut self) -> Result<Answers, Error> {
        let source = self.source.clone();
        let delivery = self.receive_if_needed().await.map_err(|error| source.name_senders(error))?;
        self.open_round(delivery).await.map_err(|error| source.name_senders(error))
    }

    /// Makes all requests; `None` if there is nothing to look up.
    pub(super) async fn receive_if_needed(&mut self) -> Result<Option<Delivery>, Error> {
        let keys = self.keys.len() as u64;
        check_room_for_keys(self.keys.len(), self.exactly)?;
        // A worker that always downloads must do so even without keys. Otherwise nodes would see that it has none.
        if self.exactly.map_or(keys, u64::from) == 0 && self.mode != Mode::Download {
            return Ok(None);
        }
        self.receive().await.map(Some)
    }

    /// Makes all requests. If a server contradicts a description that may come from the cache, the round is described again,
    /// so that one wrong description does not spoil later calls.
    async fn receive(&mut self) -> Result<Delivery, Error> {
        if let Some(rounds) = self.parts.as_ref().map(|parts| parts.rounds.clone()) {
            return self.request(&rounds).await;
        }
        let round = self.source.describe(&self.round, self.mode).await?;
        match self.request_pairs(&round).await {
            Err(error) if !error.is_retryable() && matches!(self.round, RoundName::Uid(_)) => {
                let Source { network, cache, agreement, route, .. } = &self.source;
                let described =
                    agreement::describe(network, *agreement, *route, &self.round, round.shape.is_sorted()).await;
                let corrected = described.ok().filter(|shape| !shape.has_data_of(&round.shape)).ok_or(error)?;
                let round = cache.accept(&corrected, *agreement)?;
                self.request_pairs(&round).await
            }
            delivery => delivery,
        }
    }

    /// Makes the requests for the caller's own keys, which a round of buckets would report as absent.
    async fn request_pairs(&mut self, round: &Arc<CachedRound>) -> Result<Delivery, Error> {
        if round.shape.is_hashed() {
            let problem =
                "the round belongs to a hashed list; look keys up in its series, as `silhouettectl series get` does";
            return Err(Error::precondition(Reason::RoundHashed, problem.to_owned()));
        }
        self.request(slice::from_ref(round)).await
    }

    async fn request(&mut self, rounds: &[Arc<CachedRound>]) -> Result<Delivery, Error> {
        let first = &rounds[0];
        let table = match (first.shape.table(), self.mode) {
            (None, Mode::Pir) => {
                let problem = "the round is plain, so it answers no private queries and can only be downloaded";
                return Err(Error::precondition(Reason::RoundPlain, problem.to_owned()));
            }
            (Some(table), Mode::Pir) => table,
            (Some(table), Mode::Auto) if rounds.iter().any(|round| round.encoding.get().is_none()) => table,
            _ => return self.download(rounds, DOWNLOADING).await,
        };
        let quorum = match self.source.agreement {
            Agreement::AnyNode => None,
            Agreement::Majority => Some(Quorum::of(&self.source.network, self.source.route).await?),
        };
        let (copies, keys) = (copies(quorum.as_ref()), self.keys.len() as u64);
        let fits = self.source.cache.could_hold(self.parts.as_ref().map_or(first, |parts| &parts.list));
        let lookups = match self.exactly {
            Some(lookups) => lookups.into(),
            None if self.is_for_one_key && table.expected_lookups == RoundSpec::DEFAULT_EXPECTED_LOOKUPS => 1,
            None => table.padded_lookups(keys),
        };
        let earlier = first.queries.fetch_add(copies * lookups, Ordering::Relaxed);
        let mode = if fits { self.mode } else { Mode::Pir };
        let parts = self.parts.is_some().then_some(rounds.len());
        match plan(&first.latest_shape(), parts, earlier, copies * lookups, mode) {
            Retrieval::Queries => {}
            Retrieval::QueriesWhileDownloading => self.source.download_if_room(rounds),
            Retrieval::Download => {
                // The readers of a list may be the public, whose downloads a server limits. The workers of a round all read
                // at once, and their queries would add far more to its load.
                let call = Call { is_optional: self.parts.is_some(), ..DOWNLOADING };
                match self.download(rounds, call).await {
                    Err(Error::Refused(refusal)) if call.is_optional || refusal.is(Reason::DownloadsForbidden) => {
                        tracing::debug!(%refusal, "the download was refused, so the lookup queries");
                    }
                    Err(error @ Error::Foreign { .. }) if call.is_optional => {
                        tracing::debug!(%error, "a gateway does not pass the download on, so the lookup queries");
                    }
                    delivery => return delivery,
                }
            }
        }
        self.query(rounds, quorum.as_ref(), lookups).await
    }

    async fn query(
        &mut self,
        rounds: &[Arc<CachedRound>],
        quorum: Option<&Quorum>,
        lookups: u64,
    ) -> Result<Delivery, Error> {
        let tables: Option<_> = rounds.iter().map(|round| round.shape.table().copied()).collect();
        let target = tables.and_then(QueryTarget::new);
        let target = target.ok_or_else(|| Error::inconsistent("the list", "its parts cannot answer one query"))?;
        let (round, copies) = (&*rounds[0], copies(quorum));
        let query_bytes = copies * round.shape.query_bytes();
        let answer_bytes = copies * rounds.len() as u64 * round.shape.answer_bytes();
        let missing_hints = rounds.iter().filter(|each| each.decryptor.get().is_none()).count() as u64;
        let hint_bytes = missing_hints * round.shape.hint_bytes();
        let total = hint_bytes + lookups * (query_bytes + answer_bytes);
        let progress = &JointProgress::begin(rounds.len() + 1, total, &mut self.observe);
        let (source, mut hints) = (&self.source, Vec::new());
        for (index, (round, table)) in rounds.iter().zip(target.rounds()).enumerate() {
            hints.push(async move { source.decryptor(round, table, &mut |done| progress.set(index, done)).await });
        }

        let keys = pad_keys(self.keys.clone(), lookups).map_err(|_| Error::Randomness)?;
        let share =
            &self.parts.as_ref().map_or_else(|| Share::among(1, &source.network), |parts| Arc::clone(&parts.share));
        let querier = Querier { source, quorum, round, target: &target, share };
        let report = |done| progress.set(rounds.len(), done * (query_bytes + answer_bytes));
        // Only decrypting needs the hints.
        let (decryptors, answers) = try_join(try_join_all(hints), querier.ask_all(keys, report)).await?;
        let traffic = Traffic {
            queries: lookups,
            bytes_sent: lookups * query_bytes,
            bytes_received: hint_bytes + lookups * answer_bytes,
        };
        let answers = Some((answers, decryptors.into()));
        Ok(Delivery { keys: take(&mut self.keys), rounds: rounds.to_vec(), answers, traffic })
    }

    /// Downloads the round, whatever the [mode](Self::mode), and lends `read` the value of each key. The values of a plain
    /// round are not copied, which matters to a worker that reads megabytes in each step.
    pub async fn read_downloaded<T>(mut self, read: impl FnOnce(&[Option<&[u8]>]) -> T) -> Result<T, Error> {
        self.mode = Mode::Download;
        let delivery = with_request_id(self.receive()).await?;
        if let Some(Download::Plain(pairs)) = delivery.rounds[0].encoding.get() {
            return Ok(read(&delivery.keys.iter().map(|key| pairs.vartime_get(key)).collect::<Vec<_>>()));
        }
        let answers = self.open_round(Some(delivery)).await?;
        Ok(read(&answers.values().iter().map(Option::as_deref).collect::<Vec<_>>()))
    }

    /// Brings the encodings of these rounds into the cache.
    async fn download(&mut self, rounds: &[Arc<CachedRound>], call: Call) -> Result<Delivery, Error> {
        let missing = rounds.iter().filter(|round| round.encoding.get().is_none());
        let total = missing.map(|round| round.shape.encoding_bytes()).fold(0, u64::saturating_add);
        let progress = &JointProgress::begin(rounds.len(), total, &mut self.observe);
        let (source, mut downloads) = (&self.source, Vec::new());
        for (index, round) in rounds.iter().enumerate() {
            downloads.push(async move { source.download(round, call, &mut |done| progress.set(index, done)).await });
        }
        try_join_all(downloads).await?;
        let traffic = Traffic { queries: 0, bytes_sent: 0, bytes_received: total };
        Ok(Delivery { keys: take(&mut self.keys), rounds: rounds.to_vec(), answers: None, traffic })
    }

    /// Finds the values of a single round.
    async fn open_round(self, delivery: Option<Delivery>) -> Result<Answers, Error> {
        let value_type = delivery.as_ref().and_then(|delivery| delivery.rounds[0].shape.value_type());
        let row_type = delivery.as_ref().and_then(|delivery| delivery.rounds[0].shape.row_type());
        let (mut values, cost) = Delivery::open_all(Vec::from_iter(delivery), &self.source).await?;
        Ok(Answers { row_type, ..Answers::new(values.pop().unwrap_or_default(), value_type, cost) })
    }
}

impl<'a> IntoFuture for GetMany<'a> {
    type Output = Result<Answers, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(self.run())
    }
}

impl fmt::Debug for GetMany<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GetMany").field("round", &self.round).field("mode", &self.mode).finish_non_exhaustive()
    }
}

/// Fails if there are more keys than the caller's fixed number of lookups.
pub(crate) fn check_room_for_keys(keys: usize, exactly: Option<u32>) -> Result<(), Error> {
    match exactly {
        Some(lookups) if keys as u64 > lookups.into() => Err(Error::InvalidArgument(format!(
            "the number of lookups ({lookups}) is smaller than the number of keys ({keys})"
        ))),
        _ => Ok(()),
    }
}
