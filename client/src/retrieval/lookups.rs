//! Looks up keys: plans the requests from public numbers, then sends all of them regardless of what they find.

use std::{
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    sync::{Arc, atomic::Ordering},
};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use silhouette_lookup::{Description, pad_keys};

use super::{
    Answers, CachedRound, Method, Mode, Retrieval, Traffic, agreement,
    download::Download,
    electorate::Electorate,
    plan,
    queries::{Querier, Share, UnopenedAnswers, copies},
    source::Source,
    transfer::{DOWNLOADING, compute},
};
use crate::{Agreement, Error, Progress, Reason, RoundName, network::Call, request::with_request_id};

/// Looks up keys; made by [`Client::get_many`](crate::Client::get_many), started by `.await`.
#[must_use = "it looks up when it is awaited"]
pub struct GetMany<'a> {
    source: Source,
    round: RoundName,
    /// Present if the round is read as a part of a list.
    part: Option<Part>,
    keys: Vec<Vec<u8>>,
    exactly: Option<u32>,
    mode: Mode,
    observe: Box<dyn FnMut(Progress) + Send + 'a>,
}

/// A round of a list that has just been chosen. Its description is used whatever concurrent calls put into the cache.
pub(super) struct Part {
    pub(super) round: Arc<CachedRound>,
    /// The last part, which stands for the whole list.
    pub(super) list: Arc<CachedRound>,
    pub(super) share: Arc<Share>,
}

/// What has arrived for a call, before anything is decrypted or decoded.
pub(super) struct Delivery {
    round: Arc<CachedRound>,
    /// `None` if the round's encoding was downloaded instead.
    answers: Option<Vec<UnopenedAnswers>>,
    traffic: Traffic,
}

impl<'a> GetMany<'a> {
    pub(crate) fn new(source: Source, round: RoundName, keys: Vec<Vec<u8>>) -> Self {
        Self { source, round, part: None, keys, exactly: None, mode: Mode::Auto, observe: Box::new(|_| ()) }
    }

    /// Looks up keys in one part of a list.
    pub(super) fn in_part(source: Source, part: Part, keys: Vec<Vec<u8>>, exactly: Option<u32>) -> Self {
        let round = part.round.shape.uid().into();
        Self { part: Some(part), exactly, ..Self::new(source, round, keys) }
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
        let delivery = self.receive_if_needed().await?;
        self.open(delivery).await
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
        if let Some(round) = self.part.as_ref().map(|part| Arc::clone(&part.round)) {
            return self.request(&round).await;
        }
        let round = self.source.describe(&self.round).await?;
        match self.request_pairs(&round).await {
            Err(error) if !error.is_retryable() && matches!(self.round, RoundName::Uid(_)) => {
                let Source { network, cache, agreement, route } = &self.source;
                let described = agreement::describe(network, *agreement, *route, &self.round).await;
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
        self.request(round).await
    }

    async fn request(&mut self, round: &Arc<CachedRound>) -> Result<Delivery, Error> {
        let table = match (round.shape.table(), self.mode) {
            (None, Mode::Pir) => {
                let problem = "the round is plain, so it answers no private queries and can only be downloaded";
                return Err(Error::precondition(Reason::RoundPlain, problem.to_owned()));
            }
            (Some(table), Mode::Pir) => table,
            (Some(table), Mode::Auto) if round.encoding.get().is_none() => table,
            _ => return self.download(round, DOWNLOADING).await,
        };
        let electorate = match self.source.agreement {
            Agreement::AnyNode => None,
            Agreement::Majority => Some(Electorate::of(&self.source.network, self.source.route).await?),
        };
        let (copies, keys) = (copies(electorate.as_ref()), self.keys.len() as u64);
        let fits = self.source.cache.could_hold(self.part.as_ref().map_or(round, |part| &part.list));
        let (lookups, mode) = (self.exactly.map_or_else(|| table.padded_lookups(keys), u64::from), self.mode);
        let earlier = round.queries.fetch_add(copies * lookups, Ordering::Relaxed);
        match plan(&round.shape, earlier, copies * lookups, if fits { mode } else { Mode::Pir }) {
            Retrieval::Queries => {}
            Retrieval::QueriesWhileDownloading => self.source.download_if_room(round),
            Retrieval::Download => {
                // The readers of a list may be the public, whose downloads a server limits. The workers of a round all read
                // at once, and their queries would add far more to its load.
                let call = Call { is_optional: self.part.is_some(), ..DOWNLOADING };
                match self.download(round, call).await {
                    Err(Error::Refused(refusal)) if call.is_optional || refusal.is(Reason::DownloadsForbidden) => {
                        tracing::debug!(%refusal, "the download was refused, so the lookup queries");
                    }
                    delivery => return delivery,
                }
            }
        }
        self.query(round, table, electorate.as_ref(), lookups).await
    }

    async fn query(
        &mut self,
        round: &Arc<CachedRound>,
        table: &Description,
        electorate: Option<&Electorate>,
        lookups: u64,
    ) -> Result<Delivery, Error> {
        let (shape, copies) = (round.shape, copies(electorate));
        let (query_bytes, answer_bytes) = (copies * shape.query_bytes(), copies * shape.answer_bytes());
        let hint_bytes = if round.reader.get().is_some() { 0 } else { shape.hint_bytes() };
        let total = hint_bytes + lookups * (query_bytes + answer_bytes);
        let observe = &mut self.observe;
        let mut report = move |done| observe(Progress { done, total });
        report(0);
        let reader = self.source.reader(round, table, &mut report).await?;

        let keys = pad_keys(self.keys.clone(), lookups).map_err(|_| Error::Randomness)?;
        let Source { network, route, .. } = &self.source;
        let share = &self.part.as_ref().map_or_else(|| Share::among(1, network), |part| Arc::clone(&part.share));
        let querier = Querier { network, route: *route, electorate, round, table, reader, share };
        let answers = querier.ask_all(keys, |done| report(hint_bytes + done * (query_bytes + answer_bytes))).await?;
        let traffic = Traffic {
            queries: lookups,
            bytes_sent: lookups * query_bytes,
            bytes_received: hint_bytes + lookups * answer_bytes,
        };
        Ok(Delivery { round: Arc::clone(round), answers: Some(answers), traffic })
    }

    /// Downloads the round, whatever the [mode](Self::mode), and lends `read` the value of each key. The values of a plain
    /// round are not copied, which matters to a worker that reads megabytes in each step.
    pub async fn read_downloaded<T>(mut self, read: impl FnOnce(&[Option<&[u8]>]) -> T) -> Result<T, Error> {
        self.mode = Mode::Download;
        let delivery = with_request_id(self.receive()).await?;
        if let Some(Download::Plain(pairs)) = delivery.round.encoding.get() {
            return Ok(read(&self.keys.iter().map(|key| pairs.vartime_get(key)).collect::<Vec<_>>()));
        }
        let answers = self.open(Some(delivery)).await?;
        Ok(read(&answers.values().iter().map(Option::as_deref).collect::<Vec<_>>()))
    }

    /// Brings a round's encoding into the cache.
    async fn download(&mut self, round: &Arc<CachedRound>, call: Call) -> Result<Delivery, Error> {
        let total = if round.encoding.get().is_some() { 0 } else { round.shape.encoding_bytes() };
        let observe = &mut self.observe;
        let mut report = move |done| observe(Progress { done, total });
        report(0);
        self.source.download(round, call, &mut report).await?;
        let traffic = Traffic { queries: 0, bytes_sent: 0, bytes_received: total };
        Ok(Delivery { round: Arc::clone(round), answers: None, traffic })
    }

    /// Finds the values. This comes after the last request, so neither their content nor the time that decryption takes can
    /// influence one. Answers to dummies are decrypted as well, so that the time until the next call does not depend on the
    /// number of keys either.
    pub(super) async fn open(self, delivery: Option<Delivery>) -> Result<Answers, Error> {
        let Some(Delivery { round, answers, traffic }) = delivery else { return Ok(Answers::NONE) };
        let (keys, value_type) = (self.keys, round.shape.value_type());
        let Some(answers) = answers else {
            let values = compute(move || Some(round.encoding.get()?.get_all(&keys))).await?;
            let values = values.ok_or_else(|| Error::inconsistent("the encoding", "it is missing from the cache"))?;
            return Ok(Answers { values, value_type, method: Method::Download, traffic });
        };
        let in_flight = self.source.network.settings().queries_in_flight;
        let mut values = stream::iter(answers).map(UnopenedAnswers::open).buffered(in_flight).try_concat().await?;
        values.truncate(keys.len());
        Ok(Answers { values, value_type, method: Method::Queries, traffic })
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
