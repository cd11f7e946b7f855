//! Publishes the next list of a series, and deletes those that are no longer needed.

use std::{
    collections::HashSet,
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    time::Duration,
};

use silhouette_lookup::list_number;
use silhouette_pir::okvs::public_capacity;
use silhouette_proto::SERIES_WORKER;

use super::{
    Pruning, Series,
    pruning::{expiry, expiry_of, is_list},
};
use crate::{
    Error, Limits, Phase, Progress, Publish, Reason, Round, RoundSpec, ValueLength, ValueType,
    publish::{Chunks, Destination},
    request::with_request_id,
};

/// Time after which the round of a publisher that has died fails, and so frees its memory: long enough for any upload,
/// and short enough for the next day's list.
const DEADLINE: Duration = Duration::from_hours(6);

/// The result of replacing the list of a series.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PublishedList {
    /// The new round, which is Ready.
    pub round: Round,
    /// The number of different pairs.
    pub pairs: u64,
    /// The ids of the older rounds that were deleted.
    pub deleted: Vec<String>,
}

/// Replaces the list of a series; made by [`Series::publish`], started by `.await`.
#[must_use = "it publishes when it is awaited"]
pub struct PublishList<'a> {
    series: Series,
    chunks: Chunks,
    longest_key: u64,
    /// Lacks the bounds on pairs and keys, which depend on the cluster's limits.
    spec: RoundSpec,
    may_be_empty: bool,
    observe: Box<dyn FnMut(Progress) + Send + 'a>,
}

impl Series {
    /// Publishes these pairs as the next list, waits until it is Ready, and [deletes](Pruning) all but the newest two lists.
    /// Repeated pairs count once. For a set of keys, give each an empty value.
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
        let spec = RoundSpec::for_named_workers([SERIES_WORKER]).small_hint().expected_lookups(1);
        let spec = if lengths().all(|length| length == longest) {
            spec.values_of(longest)
        } else {
            spec.values_up_to(longest)
        };
        PublishList {
            series: self.clone(),
            longest_key: pairs.iter().map(|(key, _)| key.len() as u64).max().unwrap_or(0),
            chunks: Chunks::of(pairs, self.client.network.settings().chunk_bytes),
            spec: spec.deadline(DEADLINE).retention(RoundSpec::NEVER),
            may_be_empty: false,
            observe: Box::new(|_| ()),
        }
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
        let last = rounds.last().map_or(0, |round| list_number(&round.id));
        // The ids of deleted rounds cannot be used for a day, and there may be thousands of them: the steps double.
        for next in (0..u64::BITS).map_while(|bit| last.checked_add(1 << bit)) {
            match self.client.start_round(format!("{}/{next}", self.name), spec).await {
                Err(error)
                    if matches!(error.known_reason(), Some(Reason::RoundIdRetired | Reason::RoundSpecDiffers)) => {}
                // Another publisher has just finished this one.
                Ok(round) if round.phase != Phase::Open => {}
                started => return started.map_err(|error| name_spare_list(error, rounds)),
            }
        }
        Err(Error::precondition(Reason::RoundIdRetired, format!("series {} has no number left", self.name)))
    }

    /// Deletes the rounds that a new list makes obsolete, and returns their ids. If a later list became Ready first, readers
    /// never got the new one: then that is deleted instead, so that no rollback leads to it.
    async fn prune(&self, new: &Round) -> Result<Vec<String>, Error> {
        let unfinished = |error: Error| {
            let problem = format!("{} is Ready, but obsolete lists could not be deleted: {error}", new.id);
            Error::precondition(error.known_reason().unwrap_or(Reason::OutcomeUnknown), problem)
        };
        let others = self.rounds().await.map_err(unfinished)?.into_iter().filter(|round| round.uid != new.uid);
        let (earlier, later): (Vec<_>, Vec<_>) =
            others.partition(|round| list_number(&round.id) < list_number(&new.id));
        if let Some(winner) = later.iter().rfind(|round| round.phase == Phase::Ready && round.ready <= new.ready) {
            self.client.delete_round(new.uid).await.map_err(unfinished)?;
            let problem = format!(
                "{} was published in the meantime, so readers never got this list; publish it again if it is the newer one",
                winner.id
            );
            return Err(Error::precondition(Reason::UploadSuperseded, problem));
        }
        let Pruning { deleted, .. } = self.plan_pruning(earlier, expiry_of(new));
        for round in &deleted {
            self.client.delete_round(round.uid).await.map_err(unfinished)?;
        }
        Ok(deleted.into_iter().map(|round| round.id).collect())
    }

    /// Decides what to delete, and warns of the rounds that are spared.
    fn plan_pruning(&self, earlier: Vec<Round>, new_expiry: Duration) -> Pruning {
        let pruning = Pruning::of(earlier, new_expiry);
        if let Some(warning) = pruning.warning() {
            self.client.network.warnings.add(&warning);
        }
        pruning
    }
}

/// Adds to a refusal for lack of room which of the series' rounds can be deleted.
fn name_spare_list(mut error: Error, rounds: &[Round]) -> Error {
    let mut ready = rounds.iter().filter(|round| round.phase == Phase::Ready);
    let in_service = ready.clone().rfind(|round| !round.lost).map(|round| round.uid);
    if let Error::Refused(refusal) = &mut error
        && (refusal.is(Reason::MemoryBudgetExceeded) || refusal.is(Reason::TooManyRounds))
        && let Some(Round { id, .. }) = ready.find(|round| is_list(round) && Some(round.uid) != in_service)
    {
        refusal
            .advise(&format!("readers do not need {id}, so you can make room with `silhouettectl round delete {id}`"));
    }
    error
}

impl<'a> PublishList<'a> {
    /// Records the type of the values, so that readers need not be told.
    pub fn value_type(mut self, value_type: ValueType) -> Self {
        self.spec = self.spec.value_type(value_type);
        self
    }

    /// Lets the list expire after this long, so that readers get an error instead of a list that is out of date. If the
    /// previous list would outlive it, that one is deleted, and so no rollback is possible.
    pub fn retention(mut self, after_ready: Duration) -> Self {
        self.spec.retention = Some(after_ready);
        self
    }

    /// Encodes the list with the full hint. That suits clients that look up hundreds of keys, and clusters of version 4.
    pub fn full_hint(mut self) -> Self {
        self.spec.small_hint = false;
        self
    }

    /// Allows a list without pairs. Otherwise it is refused, since it usually means that an export has failed.
    pub fn allow_empty(mut self) -> Self {
        self.may_be_empty = true;
        self
    }

    /// Sets a callback for progress, in bytes of pairs that are durable. Once all are, the nodes encode the list.
    pub fn on_progress(mut self, observe: impl FnMut(Progress) + Send + 'a) -> Self {
        self.observe = Box::new(observe);
        self
    }

    /// Returns the spec that the round would have, and changes nothing. Only starting it shows whether the nodes have
    /// enough memory.
    pub async fn check(self) -> Result<RoundSpec, Error> {
        Ok(self.dry_run().await?.0)
    }

    /// Like [`PublishList::check`], but also returns what would happen to the earlier rounds.
    pub async fn dry_run(self) -> Result<(RoundSpec, Pruning), Error> {
        let (rounds, limits) = self.series.client.rounds_and_limits().await?;
        let spec = self.spec_within(&limits)?;
        let new_expiry = expiry(&spec, rounds.last().map_or(Duration::ZERO, |round| round.cluster_time));
        Ok((spec, self.series.plan_pruning(self.series.select(rounds), new_expiry)))
    }

    /// The round's spec, unless the list exceeds these limits. Its bounds are public, so they are rounded up.
    fn spec_within(&self, limits: &Limits) -> Result<RoundSpec, Error> {
        let pairs = self.chunks.pairs();
        if pairs == 0 && !self.may_be_empty {
            return Err(Error::InvalidArgument(format!("the new list of series {} is empty", self.series.name)));
        }
        if limits.is_empty() {
            let problem = "a node is too old for series; update all nodes to Silhouette 0.4 or later, and run \
                           `silhouettectl cluster upgrade`";
            return Err(Error::precondition(Reason::Unimplemented, problem.to_owned()));
        }
        let capacity = public_capacity(pairs, None).map_err(|error| Error::InvalidArgument(error.to_string()))?;
        let (ValueLength::Exactly(longest_value) | ValueLength::UpTo(longest_value)) = self.spec.value_length;
        let (key_bytes, bytes) = (self.longest_key.next_power_of_two(), self.chunks.charged_bytes());
        // What each limit must allow, and a value that leaves room for the list to grow.
        let needs = [
            ("max_pairs", pairs, capacity.next_power_of_two()),
            ("max_bytes_per_round", bytes, (bytes + bytes / 4).next_multiple_of(1 << 20)),
            ("max_key_bytes", self.longest_key, key_bytes),
            ("max_value_bytes", longest_value.into(), longest_value.into()),
        ];
        let limit = |name: &str| limits.get(name).copied().unwrap_or(u64::MAX);
        let exceeded = needs.iter().filter(|(name, needed, _)| *needed > limit(name));
        let (facts, changes): (Vec<_>, Vec<_>) = exceeded
            .map(|(name, needed, ample)| (format!("{name} {needed}, not {}", limit(name)), format!("{name}={ample}")))
            .unzip();
        if !changes.is_empty() {
            let problem = format!(
                "the list exceeds the cluster's limits (it needs {}), and nothing was uploaded; an administrator can \
                 raise them with `silhouettectl cluster limits {}`",
                facts.join("; "),
                changes.join(" ")
            );
            return Err(Error::precondition(Reason::RoundTooLarge, problem));
        }
        let key_bytes = u32::try_from(key_bytes.min(limit("max_key_bytes"))).unwrap_or(u32::MAX);
        Ok(self.spec.clone().max_pairs(capacity.min(limit("max_pairs"))).keys_up_to(key_bytes))
    }

    async fn run(self) -> Result<PublishedList, Error> {
        let (rounds, limits) = self.series.client.rounds_and_limits().await?;
        let spec = self.spec_within(&limits)?;
        let Self { series, chunks, observe, .. } = self;
        let client = &series.client;
        let Round { uid, id, .. } = series.start_next(&series.select(rounds), &spec).await?;
        let publish = Publish::new(client.clone(), Destination::Round(uid), SERIES_WORKER.to_owned(), chunks);
        let pairs = match publish.on_progress(observe).await {
            Ok(published) if published.unchecked => {
                let problem = format!("another publisher has published {id} at the same time; repeat the call");
                return Err(Error::precondition(Reason::PublicationDiffers, problem));
            }
            Ok(published) => published.pairs,
            Err(error) => {
                if is_about_the_list(&error) {
                    // If this fails too, the round ends at its deadline.
                    client.delete_round(uid).await.ok();
                }
                return Err(error);
            }
        };
        let round = client.wait(uid).await?;
        let deleted = series.prune(&round).await?;
        client.cache.note_list(&series.name, &id);
        Ok(PublishedList { round, pairs, deleted })
    }
}

/// Whether the pairs themselves were refused. After other errors, the round may be complete, or another publisher's.
fn is_about_the_list(error: &Error) -> bool {
    use Reason::{ChunkTooLarge, DuplicateKey, KeyEmpty, ValueLength};
    matches!(error.known_reason(), Some(DuplicateKey | KeyEmpty | ValueLength | ChunkTooLarge))
}

impl<'a> IntoFuture for PublishList<'a> {
    type Output = Result<PublishedList, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(self.run())
    }
}

impl fmt::Debug for PublishList<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PublishList").field("series", &self.series.name).finish_non_exhaustive()
    }
}
