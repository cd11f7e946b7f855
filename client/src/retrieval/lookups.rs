//! Looks up keys: plans the requests from public numbers, then sends all of them regardless of what they find.

use std::{
    fmt,
    future::{Future, IntoFuture},
    iter,
    pin::Pin,
    sync::{Arc, atomic::Ordering},
};

use futures_util::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream};
use parking_lot::Mutex;
use silhouette_lookup::{Description, pad_keys};
use tokio::sync::Semaphore;

use super::{
    Answers, Method, Mode, Retrieval, Traffic, agreement,
    cache::{CachedRound, RoundCache},
    download::Download,
    electorate::Electorate,
    plan,
    queries::{Querier, UnopenedAnswers},
    transfer::{compute, fetch_encoding, fetch_reader},
};
use crate::{Agreement, Client, Error, Progress, Reason, RoundName, network::Network, request::with_request_id};

/// Looks up keys; made by [`Client::get_many`](crate::Client::get_many), started by `.await`.
#[must_use = "it looks up when it is awaited"]
pub struct GetMany<'a> {
    network: Arc<Network>,
    cache: Arc<RoundCache>,
    agreement: Agreement,
    round: RoundName,
    /// The description to use, whatever concurrent calls put into the cache.
    described: Option<Arc<CachedRound>>,
    keys: Vec<Vec<u8>>,
    exactly: Option<u32>,
    mode: Mode,
    /// Limits the calls with queries that are in flight. The parts of a list share it.
    in_flight: Arc<Semaphore>,
    observe: Box<dyn FnMut(Progress) + Send + 'a>,
}

/// What has arrived for a call, before anything is decrypted or decoded.
struct Delivery {
    round: Arc<CachedRound>,
    /// `None` if the round's encoding was downloaded instead.
    answers: Option<Vec<UnopenedAnswers>>,
    traffic: Traffic,
}

impl<'a> GetMany<'a> {
    pub(crate) fn new(
        network: Arc<Network>,
        cache: Arc<RoundCache>,
        agreement: Agreement,
        round: RoundName,
        keys: Vec<Vec<u8>>,
    ) -> Self {
        Self {
            in_flight: Arc::new(Semaphore::new(network.settings().queries_in_flight)),
            network,
            cache,
            agreement,
            round,
            described: None,
            keys,
            exactly: None,
            mode: Mode::Auto,
            observe: Box::new(|_| ()),
        }
    }

    /// Uses a description that the caller has just received.
    pub(crate) fn described_by(mut self, round: Arc<CachedRound>) -> Self {
        self.described = Some(round);
        self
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
    async fn receive_if_needed(&mut self) -> Result<Option<Delivery>, Error> {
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
        if let Some(round) = self.described.take() {
            return self.request(&round).await;
        }
        let round = describe(&self.network, &self.cache, self.agreement, &self.round).await?;
        match self.request_pairs(&round).await {
            Err(error) if !error.is_retryable() && matches!(self.round, RoundName::Uid(_)) => {
                let described = agreement::describe(&self.network, self.agreement, &self.round).await;
                let corrected = described.ok().filter(|shape| *shape != round.shape).ok_or(error)?;
                self.request_pairs(&self.cache.accept(&corrected, self.agreement)?).await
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
            (Some(table), Mode::Auto) if !round.encoding.initialized() => table,
            _ => return self.download(round).await,
        };
        let electorate = match self.agreement {
            Agreement::AnyNode => None,
            Agreement::Majority => Some(Electorate::of(&self.network).await?),
        };
        let (earlier, copies) = (round.queries.load(Ordering::Relaxed), copies(electorate.as_ref()));
        match plan(&round.shape, earlier, copies, self.keys.len() as u64, self.exactly, self.mode) {
            Retrieval::Queries { lookups } => {
                round.queries.fetch_add(copies * lookups, Ordering::Relaxed);
                self.query(round, table, electorate.as_ref(), lookups).await
            }
            Retrieval::Download => self.download(round).await,
        }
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
        let hint_bytes = if round.reader.initialized() { 0 } else { shape.hint_bytes() };
        let total = hint_bytes + lookups * (query_bytes + answer_bytes);
        let observe = &mut self.observe;
        let mut report = move |done| observe(Progress { done, total });
        report(0);
        let network = &self.network;
        let reader = round.reader.get_or_try_init(|| fetch_reader(network, self.agreement, table, &mut report)).await?;

        let mut keys = pad_keys(self.keys.clone(), lookups).map_err(|_| Error::Randomness)?.into_iter();
        let (querier, in_flight) = (&Querier { network, electorate, round, table, reader }, &self.in_flight);
        let calls = iter::from_fn(|| {
            let own: Vec<_> = keys.by_ref().take(querier.per_call()).collect();
            (!own.is_empty()).then_some(async move {
                let _permit = in_flight.acquire().await;
                querier.ask(own).await
            })
        });
        let mut asked = stream::iter(calls).buffered(network.settings().queries_in_flight);
        let (mut answers, mut done) = (Vec::new(), hint_bytes);
        while let Some(of_call) = asked.try_next().await? {
            done += of_call.len() as u64 * (query_bytes + answer_bytes);
            answers.push(of_call);
            report(done);
        }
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
    async fn download(&mut self, round: &Arc<CachedRound>) -> Result<Delivery, Error> {
        let total = if round.encoding.initialized() { 0 } else { round.shape.encoding_bytes() };
        let observe = &mut self.observe;
        let mut report = move |done| observe(Progress { done, total });
        report(0);
        let network = &self.network;
        round.encoding.get_or_try_init(|| fetch_encoding(network, self.agreement, &round.shape, &mut report)).await?;
        let traffic = Traffic { queries: 0, bytes_sent: 0, bytes_received: total };
        Ok(Delivery { round: Arc::clone(round), answers: None, traffic })
    }

    /// Finds the values. This comes after the last request, so neither their content nor the time that decryption takes can
    /// influence one. Answers to dummies are decrypted as well, so that the time until the next call does not depend on the
    /// number of keys either.
    async fn open(self, delivery: Option<Delivery>) -> Result<Answers, Error> {
        let Some(Delivery { round, answers, traffic }) = delivery else { return Ok(no_answers()) };
        let (keys, value_type) = (self.keys, round.shape.value_type());
        let Some(answers) = answers else {
            let values = compute(move || Some(round.encoding.get()?.get_all(&keys))).await?;
            let values = values.ok_or_else(|| Error::inconsistent("the encoding", "it is missing from the cache"))?;
            return Ok(Answers { values, value_type, method: Method::Download, traffic });
        };
        let in_flight = self.network.settings().queries_in_flight;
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

/// Looks up keys in each of several described rounds, the parts of a list, and decrypts nothing before the answers of all
/// have arrived. Returns the values of each part, and answers without values that state the cost of all parts together.
pub(crate) async fn get_from_parts(
    client: &Client,
    parts: Vec<(Arc<CachedRound>, Vec<Vec<u8>>)>,
    mode: Mode,
    observe: impl FnMut(Progress) + Send,
) -> Result<(Vec<Vec<Option<Vec<u8>>>>, Answers), Error> {
    let progress = &Mutex::new((vec![None::<Progress>; parts.len()], observe));
    let report = |part: usize, own: Progress| {
        let (all, observe) = &mut *progress.lock();
        all[part] = Some(own);
        let add = |sum: Progress, each: &Option<Progress>| {
            each.map(|each| Progress { done: sum.done + each.done, total: sum.total + each.total })
        };
        // The total is known only once every part has reported its own.
        if let Some(sum) = all.iter().try_fold(Progress { done: 0, total: 0 }, add) {
            observe(sum);
        }
    };
    let in_flight = Arc::new(Semaphore::new(client.network.settings().queries_in_flight));
    let mut requests = Vec::new();
    for (part, (round, keys)) in parts.into_iter().enumerate() {
        let lookups = client.get_many(round.shape.uid(), keys).described_by(round).mode(mode);
        let mut lookups = lookups.on_progress(move |own| report(part, own));
        lookups.in_flight = Arc::clone(&in_flight);
        requests.push(async move { lookups.receive_if_needed().await.map(|delivery| (lookups, delivery)) });
    }
    let (mut values, mut cost) = (Vec::new(), no_answers());
    for (lookups, delivery) in try_join_all(requests).await? {
        let answers = lookups.open(delivery).await?;
        cost.method = answers.method;
        cost.traffic.queries += answers.traffic.queries;
        cost.traffic.bytes_sent += answers.traffic.bytes_sent;
        cost.traffic.bytes_received += answers.traffic.bytes_received;
        values.push(answers.values);
    }
    Ok((values, cost))
}

fn no_answers() -> Answers {
    Answers { values: Vec::new(), value_type: None, method: Method::Queries, traffic: Traffic::default() }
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

/// The round's description, from the cache or from the cluster. If the round is identified by its id, the cluster is
/// always asked, because another round may have the id by now.
pub(super) async fn describe(
    network: &Arc<Network>,
    cache: &RoundCache,
    agreement: Agreement,
    round: &RoundName,
) -> Result<Arc<CachedRound>, Error> {
    let needs_majority = agreement == Agreement::Majority;
    if let RoundName::Uid(uid) = round
        && let Some(cached) = cache.find(*uid)
        && (!needs_majority || cached.is_agreed.load(Ordering::Relaxed))
    {
        return Ok(cached);
    }
    cache.accept(&agreement::describe(network, agreement, round).await?, agreement)
}

/// How many nodes get each query if none fails or lies.
fn copies(electorate: Option<&Electorate>) -> u64 {
    electorate.map_or(1, |electorate| electorate.majority() as u64)
}
