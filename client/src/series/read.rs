//! Looks keys up in the newest round of a series.

use std::{
    fmt,
    future::{Future, IntoFuture, ready},
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use futures_util::future::{Either, select};
use silhouette_lists::{KeyKind, Question, Verdict, list_number};
use tokio::time::{Instant, timeout};

use super::{
    HashedList, Series,
    copies::{FoundList, Restarts},
    now_ms,
};
use crate::{
    Agreement, Answers, Error, Method, Mode, Progress, Shape, ValueType,
    compute::compute_here_if,
    network::{Network, Route},
    request::with_request_id,
    retrieval::{CachedList, Cost, Delivery, Source, ask_parts, check_room_for_keys},
};

/// Queries are sent early only if they make a server read at most this many bytes, which takes it about 0.2 seconds. Beside longer
/// ones, a round trip hardly counts, and they would delay the failover from a silent server.
const MAX_EARLY_WORK_BYTES: u64 = 1 << 30;

/// One of the lists of a series.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Edition {
    /// The id of its round, such as `blocklist/7`.
    pub round_id: String,
    /// The public description of that round, which is the last part of a list in parts.
    pub shape: Shape,
    /// Whether no server could confirm that this is the current list. It may have been replaced or rolled back, or have expired.
    /// A verified list also has this mark if the client has seen one that was signed later, and a copy if its refresh is overdue.
    pub possibly_old: bool,
    /// What its manifest says, if it is a hashed list.
    pub hashed: Option<HashedList>,
    /// Whether it is signed with one of the [reader's public keys](Series::verified_by).
    pub verified: bool,
}

impl Edition {
    pub(super) fn new(FoundList { list: CachedList { chosen, round }, possibly_old }: &FoundList) -> Self {
        Self {
            round_id: chosen.round_id.clone(),
            shape: round.latest_shape(),
            possibly_old: *possibly_old,
            hashed: chosen.manifest.as_ref().map(HashedList::of),
            verified: chosen.verified,
        }
    }

    /// The type of the list's values, if it records one.
    pub fn value_type(&self) -> Option<ValueType> {
        self.hashed.map_or(self.shape.value_type(), |list| list.value_type)
    }

    /// Its number within the series. A higher one is newer.
    pub fn number(&self) -> u64 {
        list_number(&self.round_id)
    }

    /// A sentence for users, if the list is [possibly old](Self::possibly_old).
    pub fn warning(&self) -> Option<String> {
        self.possibly_old.then(|| {
            format!("{} may be out of date: no server could confirm that it is the current list", self.round_id)
        })
    }
}

/// The result of lookups in a series. All values come from one list.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SeriesAnswers {
    /// The list that was read.
    pub edition: Edition,
    /// The values, and what they cost.
    pub answers: Answers,
    /// The entry that each key has matched. In a hashed list it is in normal form, and may be a parent of a domain.
    pub matched: Vec<Option<Vec<u8>>>,
}

impl fmt::Debug for SeriesAnswers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SeriesAnswers")
            .field("edition", &self.edition)
            .field("answers", &self.answers)
            .finish_non_exhaustive()
    }
}

impl Series {
    /// Looks up one key in the newest list; `None` if it is not in there. If the list is possibly old, the client
    /// [warns](crate::Client::take_warnings) once. [`Series::get_many`] returns that mark, and the list's id.
    pub async fn get(&self, key: impl Into<Vec<u8>>) -> Result<Option<Vec<u8>>, Error> {
        let found = self.get_many([key]).await?;
        if let Some(warning) = found.edition.warning() {
            self.client.network.warnings.add(&warning);
        }
        Ok(found.answers.into_values().pop().flatten())
    }

    /// Looks up several keys in the newest list. Nodes see how many keys there are, unless [`GetNewest::exactly`] hides
    /// that.
    ///
    /// # Errors
    /// As [`Series::newest`] and [`Client::get_many`](crate::Client::get_many). In a hashed list, a damaged answer is
    /// [`Error::Inconsistent`], and a key that is not valid for the list is [`Error::Precondition`] with `INVALID_KEY`.
    /// [`Series::check`] gives such a key a verdict of its own.
    pub fn get_many<'a, K: Into<Vec<u8>>>(&self, keys: impl IntoIterator<Item = K>) -> GetNewest<'a> {
        let keys = keys.into_iter().map(Into::into).collect();
        GetNewest { series: self.clone(), keys, exactly: None, mode: self.mode, observe: Box::new(|_| ()) }
    }

    /// Finds the list that lookups would read now. It is [possibly old](Edition::possibly_old) if no server confirms one. Once a
    /// client or its clones have read or published a list, they go back to an older one only if that list was deleted.
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_NOT_FOUND` if no round of the series is Ready; [`Error::Precondition`] with
    /// `LIST_NOT_SIGNED` or `LIST_EXPIRED` if the list cannot be [verified](Series::verified_by).
    pub async fn newest(&self) -> Result<Edition, Error> {
        let route = self.client.network.begin_lookup(self.deadline);
        let finding = within(&self.client.network, self.deadline, self.find_list(route, self.mode));
        Ok(Edition::new(&with_request_id(finding).await?))
    }
}

/// Ends a lookup at its deadline. Its transfers belong to the cache, and go on.
pub(super) fn within<T>(
    network: &Network,
    deadline: Option<Duration>,
    lookup: impl Future<Output = Result<T, Error>>,
) -> impl Future<Output = Result<T, Error>> {
    // Boxed here, since the block would hold it twice.
    let mut lookup = Box::pin(lookup);
    async move {
        let Some(after) = deadline else { return lookup.await };
        // Only borrowed, so that its calls are still pending when the error names their server.
        timeout(after, &mut lookup).await.unwrap_or_else(|_| {
            let cause = network.longest_wait(Duration::ZERO);
            Err(Error::TimedOut { what: "the lookup", after, cause, request: None })
        })
    }
}

/// What a lookup has found.
pub(super) struct Found {
    pub(super) edition: Edition,
    pub(super) verdicts: Vec<Verdict>,
    pub(super) cost: Cost,
}

/// What a lookup has asked, and what has arrived for it.
struct Replies(Question, Vec<Delivery>);

/// Looks up keys in a series; made by [`Series::get_many`], started by `.await`.
#[must_use = "it looks up when it is awaited"]
pub struct GetNewest<'a> {
    pub(super) series: Series,
    pub(super) keys: Vec<Vec<u8>>,
    exactly: Option<u32>,
    mode: Mode,
    observe: Box<dyn FnMut(Progress) + Send + 'a>,
}

impl<'a> GetNewest<'a> {
    /// Makes exactly this many lookups, as [`GetMany::exactly`](crate::GetMany::exactly) does.
    pub fn exactly(mut self, lookups: u32) -> Self {
        self.exactly = Some(lookups);
        self
    }

    /// Sets how values are read, in place of [`Series::mode`].
    pub fn mode(mut self, mode: Mode) -> Self {
        self.mode = mode;
        self
    }

    /// Sets a callback for progress, in bytes transferred.
    pub fn on_progress(mut self, observe: impl FnMut(Progress) + Send + 'a) -> Self {
        self.observe = Box::new(observe);
        self
    }

    async fn run(mut self) -> Result<SeriesAnswers, Error> {
        let Found { edition, verdicts, cost } = self.find().await?;
        let hits = Verdict::into_hits(verdicts).map_err(Error::of_list)?;
        let (matched, values) = hits.into_iter().map(|hit| hit.map(|hit| (hit.entry, hit.value)).unzip()).unzip();
        Ok(SeriesAnswers { answers: Answers::new(values, edition.value_type(), cost), edition, matched })
    }

    /// Finds each key's verdict within the deadline.
    pub(super) async fn find(&mut self) -> Result<Found, Error> {
        let network = Arc::clone(&self.series.client.network);
        let (deadline, route) = (self.series.deadline, network.begin_lookup(self.series.deadline));
        let (source, mut restarts) =
            (Source::new(&self.series.client, route.for_list()), Restarts::new(network.settings()));
        if self.series.refresh.is_some() {
            self.mode = Mode::Download;
        }
        let (mut recent, lookups) = (self.list_for_early_queries(), self.lookups());
        within(&network, deadline, async {
            loop {
                let (found, replies) = self.choose_and_ask(&source, route, recent.take()).await?;
                match async { replies?.open(&source, lookups).await }.await {
                    Ok((verdicts, cost)) => return Ok(Found { edition: Edition::new(&found), verdicts, cost }),
                    Err(error) => restarts.pause_or_fail(source.name_senders(error)).await?,
                }
            }
        })
        .await
    }

    /// The number of keys and dummies in a hashed list, which servers may see.
    pub(super) fn lookups(&self) -> u64 {
        self.exactly.map_or(self.keys.len() as u64, u64::from)
    }

    /// The list that was read last, if the lookup may query it while it asks which list is current. An overloaded server refuses
    /// that question to spare itself the queries, so it gets none early.
    fn list_for_early_queries(&self) -> Option<CachedList> {
        let Series { client, name, public_keys, .. } = &self.series;
        if client.agreement() != Agreement::AnyNode || client.network.pace.is_overloaded(Instant::now()) {
            return None;
        }
        let recent = client.cache.recent_list(name, public_keys, now_ms())?;
        let is_quick = self.lookups().saturating_mul(recent.round.matrix_bytes()) <= MAX_EARLY_WORK_BYTES;
        (is_quick && recent.needs_only_queries(self.lookups(), self.mode)).then_some(recent)
    }

    /// Chooses a list, and makes all requests for it. Those for a `recent` list begin at once. If another list is chosen, they are
    /// dropped with their secrets and unopened answers.
    async fn choose_and_ask(
        &mut self,
        source: &Source,
        route: Route,
        recent: Option<CachedList>,
    ) -> Result<(FoundList, Result<Replies, Error>), Error> {
        let (series, lookups, mode) = (self.series.clone(), self.lookups(), self.mode);
        let choosing = pin!(series.find_list(route, mode));
        let found = if let Some(recent) = recent {
            let (found, early) = match select(choosing, Box::pin(self.ask(source, &recent))).await {
                Either::Left((found, asking)) => (found?, Either::Left(asking)),
                Either::Right((replies, choosing)) => (choosing.await?, Either::Right(ready(replies))),
            };
            if found.list.chosen.has_manifest_of(&recent.chosen) && found.list.needs_only_queries(lookups, mode) {
                return Ok((found, early.await));
            }
            source.forget_senders();
            found
        } else {
            choosing.await?
        };
        let replies = Box::pin(self.ask(source, &found.list)).await;
        Ok((found, replies))
    }

    /// Reads a list that has been chosen.
    pub(super) async fn read(&mut self, source: &Source, list: &CachedList) -> Result<(Vec<Verdict>, Cost), Error> {
        let lookups = self.lookups();
        self.ask(source, list).await?.open(source, lookups).await
    }

    async fn ask(&mut self, source: &Source, list: &CachedList) -> Result<Replies, Error> {
        check_room_for_keys(self.keys.len(), self.exactly)?;
        let (chosen, keys, lookups) = (Arc::clone(&list.chosen), self.keys.clone(), self.lookups());
        let prepare = move || Question::new(chosen.manifest.as_ref(), keys, lookups, KeyKind::normal_form);
        let question = compute_here_if(lookups == 1, prepare).await?.map_err(|_| Error::Randomness)?;
        let mut keys = question.part_keys();
        if list.chosen.shares_queries() {
            keys.truncate(1);
        }
        // The question of a hashed list has its dummies already.
        let exactly = self.exactly.filter(|_| list.chosen.manifest.is_none());
        Ok(Replies(question, ask_parts(source, &list.round, keys, exactly, self.mode, &mut self.observe).await?))
    }
}

impl Replies {
    async fn open(self, source: &Source, lookups: u64) -> Result<(Vec<Verdict>, Cost), Error> {
        let Self(question, deliveries) = self;
        let (values, cost) = Delivery::open_all(deliveries, source).await?;
        let question = if cost.method == Method::Download { question.in_download() } else { question };
        let verdicts = compute_here_if(lookups == 1, move || question.verdicts(values)).await?;
        Ok((verdicts.map_err(Error::of_list)?, cost))
    }
}

impl<'a> IntoFuture for GetNewest<'a> {
    type Output = Result<SeriesAnswers, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(self.run())
    }
}

impl fmt::Debug for GetNewest<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GetNewest").field("series", &self.series.name).field("mode", &self.mode).finish_non_exhaustive()
    }
}
