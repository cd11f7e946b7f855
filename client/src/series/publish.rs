//! Publishes pairs as the next list of a series, to be matched byte for byte.

use std::{
    collections::HashSet,
    future::{Future, IntoFuture},
    pin::Pin,
};

use silhouette_lists::list_number;
use silhouette_pir::okvs::MIN_CAPACITY;
use silhouette_proto::PROTECTED_ENTRIES;

use super::{
    ListPublication, Pruning, Series,
    pruning::{Successor, expiry_of, is_list},
    publication::ListOptions,
    replacing::{DEADLINE, list_spec, missing_bytes, not_pruned, spec_within},
    safeguards::{Suspicion, check_min_keys, judge_keys},
};
use crate::{
    Error, Phase, Progress, Reason, Round, RoundSpec,
    client::{Listing, PartOptions},
    lists::ListCost,
    publish::Chunks,
    request::with_request_id,
};

/// The result of replacing the list of a series.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PublishedList {
    /// The new round, which is Ready.
    pub round: Round,
    /// The number of different pairs; in a hashed list, of the entries that are not covered by others.
    pub pairs: u64,
    /// The ids of the older rounds that were deleted.
    pub deleted: Vec<String>,
    /// What a hashed list costs its readers and nodes.
    pub cost: Option<ListCost>,
    /// If a hashed list has halved, as `min_keys` allows: the rough number of entries in the list that it has replaced.
    pub shrunk_from: Option<u64>,
}

/// Replaces the list of a series; made by [`Series::publish`], started by `.await`.
pub type PublishList<'a> = ListPublication<'a, UnhashedContent, Progress>;

/// The pairs of a [`PublishList`], and the options that only an unhashed list has.
pub struct UnhashedContent {
    chunks: Chunks,
    longest_key: u64,
    /// Why readers would not find the keys.
    suspicion: Option<Suspicion>,
    /// Lacks the options of every list, and the bounds on pairs and keys, which depend on the cluster's limits.
    spec: RoundSpec,
    may_be_empty: bool,
}

impl Series {
    /// Publishes these pairs as an unhashed list, waits until it is Ready, and [deletes](Pruning) all but the newest two lists.
    /// Repeated pairs count once. For a set of keys, give each an empty value. Keys match byte for byte; for
    /// domains, hashes or a signature, use [`Series::publish_hashed`].
    ///
    /// The round has a small hint, expects one lookup per client, and never expires. If the call fails or the process
    /// dies before all pairs are durable, the previous list stays in service.
    ///
    /// # Errors
    /// [`Error::Precondition`] with `ROUND_TOO_LARGE` before anything is uploaded, if the list exceeds the cluster's
    /// limits; the message has the command that raises them. [`Error::Refused`] with `DUPLICATE_KEY` if a key has two
    /// values, or with `UPLOAD_SUPERSEDED` or `PUBLICATION_DIFFERS` if another publisher took the same round at the same
    /// time. [`Error::Precondition`] with `UPLOAD_SUPERSEDED` if a later list became Ready first. Otherwise as
    /// [`Client::start_round`](crate::Client::start_round).
    pub fn publish<'a, K, V>(&self, pairs: impl IntoIterator<Item = (K, V)>) -> PublishList<'a>
    where
        K: Into<Vec<u8>>,
        V: Into<Vec<u8>>,
    {
        let mut pairs: Vec<(Vec<u8>, Vec<u8>)> =
            pairs.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
        let mut seen = HashSet::with_capacity(pairs.len());
        let mut is_first = pairs.iter().map(|pair| seen.insert(pair)).collect::<Vec<_>>().into_iter();
        drop(seen);
        pairs.retain(|_| is_first.next() == Some(true));

        let lengths = || pairs.iter().map(|(_, value)| u32::try_from(value.len()).unwrap_or(u32::MAX));
        let longest = lengths().max().unwrap_or(0);
        let spec = list_spec();
        let spec = if lengths().all(|length| length == longest) {
            spec.values_of(longest)
        } else {
            spec.values_up_to(longest)
        };
        let content = UnhashedContent {
            longest_key: pairs.iter().map(|(key, _)| key.len() as u64).max().unwrap_or(0),
            suspicion: judge_keys(&pairs),
            chunks: Chunks::of(pairs, self.client.network.settings().chunk_bytes),
            spec,
            may_be_empty: false,
        };
        PublishList::new(self, content)
    }

    /// Starts the round after these. If the last of them was left unfinished with the same spec, it is taken over, so
    /// that repeating an interrupted call needs no memory for a second one.
    async fn start_next(&self, rounds: &[Round], spec: &RoundSpec) -> Result<Round, Error> {
        let is_abandoned = |round: &&Round| {
            round.phase == Phase::Open
                && round.workers_published == 0
                && round.spec == *spec
                && round.age() < DEADLINE / 2
        };
        if let Some(round) = rounds.last().filter(is_abandoned) {
            return Ok(round.clone());
        }
        self.start_after(rounds, spec, PartOptions::default()).await.map_err(|error| name_spare_list(error, rounds))
    }

    /// Prunes the series once a new list is Ready. If a later list became Ready first, readers never got the new one: then that
    /// is deleted instead, so that no rollback leads to it.
    async fn finish(&self, new: &Round) -> Result<Vec<String>, Error> {
        let mut others = self.rounds().await.map_err(|error| not_pruned(new, &error))?;
        others.retain(|round| round.uid != new.uid);
        let (earlier, later): (Vec<_>, Vec<_>) =
            others.into_iter().partition(|round| list_number(&round.id) < list_number(&new.id));
        if let Some(winner) = later.iter().rfind(|round| round.phase == Phase::Ready && round.ready <= new.ready) {
            let problem = format!(
                "{} was published in the meantime, so readers never got this list; publish it again if it is the newer one",
                winner.id
            );
            match self.client.delete_unless_in_service(new.uid).await {
                Ok(()) => return Err(Error::precondition(Reason::UploadSuperseded, problem)),
                // The other list has been rolled back, so readers get this one after all.
                Err(error) if error.known_reason() == Some(Reason::ListInService) => {}
                Err(error) => return Err(not_pruned(new, &error)),
            }
        }
        let new_expiry = expiry_of(new, &earlier);
        self.prune(new, self.plan_pruning(earlier, new_expiry, Successor::default())).await
    }
}

/// The `max_pairs` by which a short list shows the next publisher how many hundred pairs it has, since its capacity does not.
/// It is never 1,024, which lists of fewer than a hundred pairs have, and short lists that were stored without such a bound.
fn short_list_bound(pairs: u64) -> Option<u64> {
    match pairs {
        PROTECTED_ENTRIES..MIN_CAPACITY => Some((pairs / 100 * 100 + 99).min(MIN_CAPACITY - 1)),
        MIN_CAPACITY => Some(MIN_CAPACITY + 1),
        _ => None,
    }
}

/// About how many pairs a list has, if its round shows that.
fn rough_pairs(list: &Round) -> Option<u64> {
    let of_short_list = list.spec.max_pairs.filter(|bound| short_list_bound(*bound) == Some(*bound));
    of_short_list.map(|bound| bound / 100 * 100).or(list.capacity.filter(|capacity| *capacity > MIN_CAPACITY))
}

/// Adds to a refusal for lack of room which of the series' rounds can be deleted, unless that would free too little.
fn name_spare_list(mut error: Error, rounds: &[Round]) -> Error {
    let ready = rounds.iter().filter(|round| round.phase == Phase::Ready);
    let in_service = ready.clone().rfind(|round| !round.lost).map(|round| round.uid);
    let mut spare = ready.filter(|round| is_list(round) && Some(round.uid) != in_service);
    let spare_bytes: u64 = spare.clone().map(|round| round.reserved_bytes).sum();
    let is_enough = missing_bytes(&error).is_some_and(|bytes| bytes <= spare_bytes);
    if let Error::Refused(refusal) = &mut error
        && (is_enough || refusal.is(Reason::TooManyRounds))
        && let Some(Round { id, .. }) = spare.next()
    {
        refusal
            .advise(&format!("readers do not need {id}, so you can make room with `silhouettectl round delete {id}`"));
    }
    error
}

impl PublishList<'_> {
    /// Encodes the list with the full hint. That suits clients that look up hundreds of keys.
    pub fn full_hint(mut self) -> Self {
        self.content.spec.small_hint = false;
        self
    }

    /// Allows a list without pairs. Otherwise it is refused, since it usually means that an export has failed.
    pub fn allow_empty(mut self) -> Self {
        self.content.may_be_empty = true;
        self
    }

    /// Has no effect, since every list is checked as if it came from a feed.
    pub fn downloaded(self) -> Self {
        self
    }

    /// Says that the caller has already applied `is_html` and `suggest_flags` to the whole file.
    #[doc(hidden)]
    pub fn already_judged(mut self) -> Self {
        self.content.suspicion = None;
        self
    }

    /// Returns the spec that the round would have and what would happen to the earlier rounds, and changes nothing. Only
    /// starting the round shows whether the nodes have enough memory.
    pub async fn dry_run(self) -> Result<(RoundSpec, Pruning), Error> {
        let (rounds, spec) = self.prepare().await?;
        let pruning = self.series.foresee_pruning(rounds, &spec, Successor::default());
        Ok((spec, pruning))
    }

    /// Reads the rounds of the series, and returns them with the new round's spec.
    fn prepare(&self) -> impl Future<Output = Result<(Vec<Round>, RoundSpec), Error>> + Send {
        // The callback is not `Sync`, so the future must not hold all of `self`.
        let (series, ListOptions { value_type, retention, min_keys, baseline }) = (&self.series, self.options);
        let UnhashedContent { chunks, longest_key, suspicion, spec, may_be_empty } = &self.content;
        async move {
            let Listing { rounds, limits, .. } = series.client.listing().await?;
            let (rounds, pairs) = (series.select(rounds), chunks.pairs());
            if pairs == 0 && !may_be_empty {
                return Err(Error::InvalidArgument(format!("the new list of series {} is empty", series.name)));
            }
            series.check_unmixed(&rounds, false)?;
            baseline.map_or(Ok(()), |baseline| baseline.check(&rounds))?;
            check_min_keys(pairs, min_keys)?;
            if let Some(previous) = rounds.iter().rfind(|round| round.is_readable_list()) {
                // An empty list has been allowed expressly.
                series.check_shrinkage(
                    pairs,
                    min_keys.or((pairs == 0).then_some(0)),
                    &previous.id,
                    rough_pairs(previous),
                )?;
            }
            match suspicion {
                Some(Suspicion::Serious(problem)) => {
                    return Err(Error::InvalidArgument(format!("nothing was published: {problem}")));
                }
                Some(Suspicion::Slight(problem)) if min_keys.is_none() => {
                    let problem =
                        format!("nothing was published: {problem}; to publish these keys as they are, give min_keys");
                    return Err(Error::InvalidArgument(problem));
                }
                Some(Suspicion::Slight(problem)) => series.client.network.warnings.add(problem),
                None => {}
            }
            series.warn_unless_verifiable(None);
            let mut spec = spec.clone().retention(retention);
            if let Some(value_type) = value_type {
                spec = spec.value_type(value_type);
            }
            let mut spec = spec_within(spec, pairs, chunks.charged_bytes(), *longest_key, &limits)?;
            let is_allowed = |bound: &u64| limits.get("max_pairs").is_none_or(|limit| bound <= limit);
            spec.max_pairs = short_list_bound(pairs).filter(is_allowed).or(spec.max_pairs);
            Ok((rounds, spec))
        }
    }

    async fn run(self) -> Result<PublishedList, Error> {
        let (rounds, spec) = self.prepare().await?;
        let Self { series, content: UnhashedContent { chunks, .. }, observe, .. } = self;
        let pairs = chunks.pairs();
        let round = series.start_next(&rounds, &spec).await?;
        series.upload(&round, chunks, observe).await?;
        let round = series.client.wait(round.uid).await?;
        let deleted = series.finish(&round).await?;
        series.client.cache.note_list(&series.name, &series.public_keys, &round.id);
        Ok(PublishedList { round, pairs, deleted, cost: None, shrunk_from: None })
    }
}

impl<'a> IntoFuture for PublishList<'a> {
    type Output = Result<PublishedList, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(self.run())
    }
}
