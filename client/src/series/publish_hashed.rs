//! Publishes a hashed list: uploads its buckets as a round, checks that round if the list is signed, and attaches the manifest.
//!
//! Readers get the new list only with the last step, so a publisher that dies at any time leaves the old list in service.

use std::{
    fmt,
    future::{Future, IntoFuture},
    pin::Pin,
    time::{Duration, SystemTime},
};

use bytes::Bytes;
use silhouette_lists::{FillError, List, ManifestDraft, Signing, SigningKey};
use silhouette_proto::v1::AttachManifestRequest;

use super::{
    Pruning, PublishedList, Series, now_ms,
    replacing::{has_halved, list_spec, spec_within},
};
use crate::{
    Error, Phase, Progress, Reason, Round, RoundSpec, ValueType,
    network::{Call, rounds},
    publish::Chunks,
    request::with_request_id,
    retrieval::{compute, describe_for_manifest, download_table, inconsistent},
    rounds::value_type_to_wire,
};

/// How long a signature is valid by default: a daily job can fail over a long weekend.
const DEFAULT_VALIDITY: Duration = Duration::from_hours(7 * 24);

/// The length of a bucket's key, which is its number.
const BUCKET_KEY_BYTES: u64 = 4;

/// What the publisher of a hashed list is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum PublishStep {
    /// It uploads the buckets. Progress is in bytes that are durable.
    Uploading(Progress),
    /// It waits while the nodes encode them.
    Encoding,
    /// It downloads the encoding, and then checks it before signing. Progress is in bytes.
    Checking(Progress),
}

/// Replaces the list of a series with a hashed one; made by [`Series::publish_hashed`], started by `.await`.
#[must_use = "it publishes when it is awaited"]
pub struct PublishHashed<'a> {
    publisher: Publisher,
    list: List,
    observe: Box<dyn FnMut(PublishStep) + Send + 'a>,
}

/// The series and the options of a publication.
struct Publisher {
    series: Series,
    key: Option<SigningKey>,
    validity: Option<Duration>,
    min_keys: Option<u64>,
    retention: Duration,
    value_type: Option<ValueType>,
}

/// A list that has passed all checks, and is ready for its upload.
struct Upload {
    /// The rounds that the series had before.
    earlier: Vec<Round>,
    spec: RoundSpec,
    chunks: Chunks,
    draft: ManifestDraft,
}

impl Series {
    /// Publishes a hashed list, waits until readers get it, and [deletes](Pruning) all but the newest two lists. Readers find
    /// its keys however they are spelt, and notice a damaged answer. A series is hashed from its first list, or never.
    ///
    /// ```no_run
    /// use silhouette_client::lists::{KeyKind, ListBuilder, SigningKey};
    ///
    /// # async fn run(client: silhouette_client::Client) -> Result<(), Box<dyn std::error::Error>> {
    /// let key = SigningKey::from_pem(&std::fs::read_to_string("blocklist.key")?)?;
    /// let mut domains = ListBuilder::new(KeyKind::Domain)?;
    /// domains.add(b"phishing.example", b"")?;
    /// client.series("blocklist").publish_hashed(domains.finish()).sign_with(key.clone()).await?;
    ///
    /// let blocklist = client.series("blocklist").verified_by([key.public_key()])?;
    /// assert!(blocklist.get("https://WWW.Phishing.example/login").await?.is_some());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Before anything is uploaded, [`Error::Precondition`] with `LIST_TOO_SHORT` (see [`PublishHashed::min_keys`]),
    /// `LIST_NOT_SIGNED` if only the list in service is signed, `SERIES_MIXED`, or `ROUND_TOO_LARGE`. Afterwards,
    /// `LIST_REPLACED` if another publisher came first, and [`Error::Inconsistent`] if the nodes have not encoded what was
    /// published. In all these cases, the previous list stays in service.
    pub fn publish_hashed<'a>(&self, list: List) -> PublishHashed<'a> {
        let publisher = Publisher {
            series: self.clone(),
            key: None,
            validity: None,
            min_keys: None,
            retention: RoundSpec::NEVER,
            value_type: None,
        };
        PublishHashed { publisher, list, observe: Box::new(|_| ()) }
    }
}

impl<'a> PublishHashed<'a> {
    /// Signs the list, so that readers can [verify](Series::verified_by) it. The publisher first downloads and checks the round.
    pub fn sign_with(mut self, key: SigningKey) -> Self {
        self.publisher.key = Some(key);
        self
    }

    /// Sets how long the signature is valid; seven days by default. A server can replay the list for this long.
    pub fn valid_for(mut self, validity: Duration) -> Self {
        self.publisher.validity = Some(validity);
        self
    }

    /// Refuses a list with fewer entries. This replaces the default rule, which refuses a list that is empty, or has less than
    /// half the entries of a list in service with more than 1,024.
    pub fn min_keys(mut self, entries: u64) -> Self {
        self.publisher.min_keys = Some(entries);
        self
    }

    /// Lets the nodes delete the list after this long, as [`PublishList::retention`](crate::PublishList::retention) does.
    pub fn retention(mut self, after_ready: Duration) -> Self {
        self.publisher.retention = after_ready;
        self
    }

    /// Records the type of the values, so that readers need not be told.
    pub fn value_type(mut self, value_type: ValueType) -> Self {
        self.publisher.value_type = Some(value_type);
        self
    }

    /// Sets a callback for progress.
    pub fn on_progress(mut self, observe: impl FnMut(PublishStep) + Send + 'a) -> Self {
        self.observe = Box::new(observe);
        self
    }

    /// Returns the spec that the round would have and what would happen to the earlier rounds, and changes nothing.
    pub async fn dry_run(self) -> Result<(RoundSpec, Pruning), Error> {
        let Upload { earlier, spec, .. } = self.publisher.prepare(self.list).await?;
        let pruning = self.publisher.series.foresee_pruning(earlier, &spec);
        Ok((spec, pruning))
    }

    async fn run(self) -> Result<PublishedList, Error> {
        let Self { publisher, list, mut observe } = self;
        let (series, pairs) = (&publisher.series, list.kept());
        let Upload { earlier, spec, chunks, draft } = publisher.prepare(list).await?;
        let mut deleted = publisher.delete_unfinished(&earlier).await?;
        let round = publisher.start(&earlier, &spec, &mut deleted).await?;
        let published = async {
            series.upload(&round, chunks, |progress| observe(PublishStep::Uploading(progress))).await?;
            observe(PublishStep::Encoding);
            series.client.wait(round.uid).await?;
            let manifest =
                publisher.finish_manifest(&round, draft, |progress| observe(PublishStep::Checking(progress))).await?;
            publisher.attach(&round, manifest, &earlier).await
        };
        let round = match published.await {
            Ok(round) => round,
            Err(error) => return Err(publisher.give_up(&round, error).await),
        };
        series.client.cache.note_list(&series.name, &series.public_keys, &round.id);
        deleted.extend(series.prune(&round).await?);
        Ok(PublishedList { round, pairs, deleted })
    }
}

impl Publisher {
    async fn prepare(&self, list: List) -> Result<Upload, Error> {
        self.check_options(&list)?;
        let client = &self.series.client;
        let (rounds, limits) = client.rounds_and_limits().await?;
        let earlier = self.series.select(rounds);
        self.series.check_unmixed(&earlier, true)?;
        self.check_successor(&list, in_service(&earlier))?;

        let max_bytes = limits.get("max_value_bytes").and_then(|bytes| u32::try_from(*bytes).ok()).unwrap_or(u32::MAX);
        let chunk_bytes = client.network.settings().chunk_bytes;
        let fill = move || {
            let (buckets, draft) = list.into_buckets(max_bytes)?;
            Ok((buckets.bucket_bytes(), Chunks::of(buckets.pairs(), chunk_bytes), draft))
        };
        let (bucket_bytes, chunks, draft) = compute(fill).await?.map_err(|error| match error {
            FillError::Randomness(_) => Error::Randomness,
            error => Error::precondition(Reason::RoundTooLarge, error.to_string()),
        })?;
        let spec = RoundSpec { hashed: true, ..list_spec().values_of(bucket_bytes).retention(self.retention) };
        Ok(Upload { earlier, spec: spec_within(spec, &chunks, BUCKET_KEY_BYTES, &limits)?, chunks, draft })
    }

    fn check_options(&self, list: &List) -> Result<(), Error> {
        let has_numbers = matches!(self.value_type, Some(ValueType::I64 | ValueType::U64 | ValueType::F64));
        let problem = if self.validity.is_some() && self.key.is_none() {
            "only a signature has a validity, and no key was given to sign the list"
        } else if self.validity == Some(Duration::ZERO) {
            "with a validity of 0, the signature would expire at once"
        } else if has_numbers && list.values().any(|value| value.len() != size_of::<u64>()) {
            "the values are numbers, so every entry needs a value of 8 bytes"
        } else {
            return Ok(());
        };
        Err(Error::InvalidArgument(problem.to_owned()))
    }

    /// Refuses a list that looks like a failed download, or that the readers of the list in service would refuse.
    fn check_successor(&self, list: &List, in_service: Option<&Round>) -> Result<(), Error> {
        let entries = list.summary().entries;
        let too_short = |problem: String| {
            Err(Error::precondition(Reason::ListTooShort, format!("nothing was published: {problem}")))
        };
        match self.min_keys {
            Some(least) if entries < least => {
                return too_short(format!("the list has {entries} entries, and --min-keys demands {least}"));
            }
            None if entries == 0 => {
                return too_short("the list is empty; if that is right, pass --min-keys 0".to_owned());
            }
            _ => {}
        }
        let Some(round @ Round { id, .. }) = in_service else { return Ok(()) };
        let Some(previous) = round.hashed_list() else {
            let problem = format!(
                "nothing was published: this client cannot read the manifest of {id}, so it cannot compare the lists; update it"
            );
            return Err(Error::precondition(Reason::ClientTooOld, problem));
        };
        if self.min_keys.is_none() && has_halved(entries, previous.entries) {
            return too_short(format!(
                "the list has {entries} entries, but {id} has about {}, so its download may have been cut off; if the list is \
                 complete, pass --min-keys {entries}",
                previous.entries
            ));
        }
        let warnings = &self.series.client.network.warnings;
        match (previous.signature, &self.key) {
            (Some(_), None) => {
                let problem = format!(
                    "nothing was published: {id} is signed, and its readers would refuse a list that is not; pass --sign-with, \
                     or first run `silhouettectl series delete {}`",
                    self.series.name
                );
                return Err(Error::precondition(Reason::ListNotSigned, problem));
            }
            (Some(signature), Some(key)) if signature.signer != key.public_key() => warnings.add(&format!(
                "{id} is signed with another key; readers will refuse the new list unless they have the public key {}",
                key.public_key()
            )),
            _ => {}
        }
        if previous.signature.is_some_and(|signature| signature.signed_at > SystemTime::now()) {
            warnings.add(&format!(
                "{id} was signed at a time that this computer's clock has not reached; check both clocks, since readers of that \
                 list will mark the new one as possibly old"
            ));
        }
        if previous.key_kind != list.kind() {
            warnings.add(&format!(
                "the keys of {id} are of the kind {}, but the new ones are {}",
                previous.key_kind,
                list.kind()
            ));
        }
        Ok(())
    }

    /// Deletes what other publishers have not finished, and returns the ids. Such a publisher then fails, if it is still alive.
    async fn delete_unfinished(&self, earlier: &[Round]) -> Result<Vec<String>, Error> {
        let mut deleted = Vec::new();
        for round in earlier.iter().filter(|round| round.lacks_manifest()) {
            match self.series.client.delete_unless_in_service(round.uid).await {
                Err(error) if error.known_reason() == Some(Reason::ListInService) => return Err(self.overtaken()),
                outcome => outcome?,
            }
            deleted.push(round.id.clone());
        }
        Ok(deleted)
    }

    /// Starts the new round. If the nodes lack the memory for it, the lists before the one that readers get are deleted first.
    async fn start(&self, earlier: &[Round], spec: &RoundSpec, deleted: &mut Vec<String>) -> Result<Round, Error> {
        let client = &self.series.client;
        let read = earlier.iter().rposition(Round::is_readable_list).unwrap_or(0);
        let mut spare_lists = earlier[..read].iter().filter(|round| round.is_published_list());
        loop {
            let error = match self.series.start_after(earlier, spec).await {
                Ok(round) => return Ok(round),
                Err(error) if error.known_reason() == Some(Reason::Unimplemented) => {
                    return Err(self.undo_start().await);
                }
                Err(error) => error,
            };
            let spare = spare_lists.next().filter(|_| error.known_reason() == Some(Reason::MemoryBudgetExceeded));
            let Round { uid, id, .. } = spare.ok_or(error)?;
            client.delete_unless_in_service(*uid).await?;
            client
                .network
                .warnings
                .add(&format!("the nodes lack the memory for a third list, so {id} was deleted first"));
            deleted.push(id.clone());
        }
    }

    /// A leader of 0.4 starts an ordinary round instead. That round would keep the series from ever being hashed.
    async fn undo_start(&self) -> Error {
        let rounds = self.series.rounds().await.unwrap_or_default();
        let is_own = |round: &&Round| round.phase == Phase::Open && round.workers.is_empty() && !round.spec.hashed;
        if let Some(round) = rounds.last().filter(is_own) {
            self.series.client.delete_round(round.uid).await.ok();
        }
        let problem = "a node is too old for hashed lists; update all nodes to Silhouette 0.5 or later and run \
                       `silhouettectl cluster upgrade`, or publish without --keys";
        Error::precondition(Reason::Unimplemented, problem.to_owned())
    }

    /// Writes the manifest of a Ready round. Before it signs one, it checks the round.
    async fn finish_manifest(
        &self,
        round: &Round,
        mut draft: ManifestDraft,
        observe: impl FnMut(Progress) + Send,
    ) -> Result<Bytes, Error> {
        let client = &self.series.client;
        let shape = describe_for_manifest(client, round.uid).await?;
        if self.key.is_some() {
            draft.check_description(&shape).map_err(inconsistent)?;
            let (encoding, shape) = (download_table(client, &shape, observe).await?, shape.clone());
            draft = compute(move || draft.check_encoding(&shape, &encoding).map(|()| draft))
                .await?
                .map_err(inconsistent)?;
        }
        let signed_ms = now_ms();
        let validity_ms = u64::try_from(self.validity.unwrap_or(DEFAULT_VALIDITY).as_millis()).unwrap_or(u64::MAX);
        let signing =
            self.key.as_ref().map(|key| Signing { key, signed_ms, expires_ms: signed_ms.saturating_add(validity_ms) });
        draft.finish(round.id.clone(), shape, value_type_to_wire(self.value_type), signing).map_err(inconsistent)
    }

    /// Puts the round into service, unless the list that it was compared with has been replaced.
    async fn attach(&self, round: &Round, manifest: Bytes, earlier: &[Round]) -> Result<Round, Error> {
        let replaces_uid = in_service(earlier).map(|round| round.uid.to_string()).unwrap_or_default();
        let request =
            AttachManifestRequest { round_uid: round.uid.to_string(), manifest, replaces_uid, ..Default::default() };
        let ask = |connection| {
            let request = request.clone();
            async move { rounds(connection).attach_manifest(request).await }
        };
        Round::from_response(self.series.client.network.call(Call::changes("attaching the manifest"), ask).await?.round)
    }

    /// Explains why a round did not become the list, and deletes it if it never will. The next publisher deletes any other.
    async fn give_up(&self, round: &Round, error: Error) -> Error {
        match error.known_reason() {
            Some(Reason::RoundNotFound | Reason::RoundGone) => self.overtaken(),
            Some(Reason::ListReplaced | Reason::Inconsistent) => {
                self.series.client.delete_unless_in_service(round.uid).await.ok();
                error
            }
            _ => error,
        }
    }

    fn overtaken(&self) -> Error {
        let problem = format!(
            "series {} was changed by another publisher or an administrator, so readers never got this list; publish it again \
             if it is the newer one",
            self.series.name
        );
        Error::precondition(Reason::ListReplaced, problem)
    }
}

/// The list that a new one replaces.
fn in_service(rounds: &[Round]) -> Option<&Round> {
    rounds.iter().rfind(|round| round.is_published_list())
}

impl<'a> IntoFuture for PublishHashed<'a> {
    type Output = Result<PublishedList, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        with_request_id(self.run())
    }
}

impl fmt::Debug for PublishHashed<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PublishHashed").field("series", &self.publisher.series.name).finish_non_exhaustive()
    }
}
