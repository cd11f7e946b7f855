//! Series: lists that are replaced under one name. The lists of `NAME` are the rounds `NAME/1`, `NAME/2` and so on.

mod check;
mod copies;
mod hashed;
mod probe;
mod pruning;
mod publication;
mod publish;
mod publish_hashed;
mod read;
mod replacing;
mod safeguards;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

pub use check::{CheckKeys, CheckedKeys};
pub(crate) use copies::Copies;
pub(crate) use hashed::now_ms;
pub use hashed::{HashedList, ListSignature};
pub use probe::ProbeHistory;
pub use pruning::Pruning;
pub use publication::ListPublication;
pub use publish::{PublishList, PublishedList, UnhashedContent};
pub use publish_hashed::{HashedContent, HashedDryRun, PublishHashed, PublishStep};
pub use read::{Edition, GetNewest, SeriesAnswers};
pub use safeguards::Baseline;
use silhouette_lists::{PublicKey, list_number};
use silhouette_proto::series_of;

use crate::{Client, Error, Mode, Reason, Round};

/// A shorter interval would keep a server busy with nothing but refreshes.
const SHORTEST_REFRESH: Duration = Duration::from_millis(100);

/// A named list that its publisher replaces as a whole while clients read it. Get one from [`Client::series`].
///
/// Each list is a round of its own, or several if it is large. Readers get the newest that is Ready, and never a mixture of two. One
/// [rollback list](Pruning) is kept, so that a bad list can be [rolled back](Self::rollback).
///
/// A [hashed list](Self::publish_hashed) finds keys however people spell them, and can be signed. In an
/// [unhashed list](Self::publish), keys match byte for byte. Readers use the same calls for both.
///
/// ```no_run
/// use silhouette_client::lists::{KeyKind, ListBuilder, SigningKey, Verdict};
///
/// # async fn run(client: silhouette_client::Client) -> Result<(), Box<dyn std::error::Error>> {
/// let key = SigningKey::generate()?;
/// let mut domains = ListBuilder::new(KeyKind::Domain)?;
/// domains.add(b"phishing.example", b"")?;
/// client.series("blocklist").publish_hashed(domains.finish()?).sign_with(key.clone()).await?;
///
/// let blocklist = client.series("blocklist").verified_by([key.public_key()])?;
/// let checked = blocklist.check(["https://phishing.example/login", "news.example"]).await?;
/// assert!(matches!(checked.verdicts[..], [Verdict::Listed(_), Verdict::Unlisted]));
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
pub struct Series {
    client: Client,
    name: String,
    /// Sorted. If there are any, lookups accept only lists that one of them has signed.
    public_keys: Vec<PublicKey>,
    mode: Mode,
    deadline: Option<Duration>,
    refresh: Option<Duration>,
}

/// The rounds that a [rollback](Series::rollback) is about.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Rollback {
    /// The newest Ready round, which is deleted.
    pub deleted: Round,
    /// The one before it, which readers get from then on.
    pub restored: Round,
}

impl Series {
    pub(crate) const fn new(client: Client, name: String) -> Self {
        Self { client, name, public_keys: Vec::new(), mode: Mode::Auto, deadline: None, refresh: None }
    }

    /// Makes lookups accept only an unexpired list that was signed for this series with one of these keys. No node, mirror
    /// or proxy can then forge a verdict. Pass several keys during a key rotation.
    ///
    /// # Errors
    /// [`Error::InvalidArgument`] if there is no key, so that verification cannot be lost by accident.
    pub fn verified_by(self, public_keys: impl IntoIterator<Item = PublicKey>) -> Result<Self, Error> {
        let public_keys = Vec::from_iter(BTreeSet::from_iter(public_keys));
        if public_keys.is_empty() {
            return Err(Error::InvalidArgument(format!("no public key was given to verify series {}", self.name)));
        }
        Ok(Self { public_keys, ..self })
    }

    /// Sets how lookups read the list; [`Mode::Auto`] by default.
    ///
    /// During an outage, lookups keep using a downloaded and [verified](Self::verified_by) list until it expires, and mark it
    /// as [possibly old](Edition::possibly_old). Only the first of these lookups waits for the servers, for one second.
    /// [`Mode::Pir`] never reads a download.
    #[must_use]
    pub fn mode(self, mode: Mode) -> Self {
        Self { mode, ..self }
    }

    /// Makes each lookup fail if it takes longer than this, whether or not it makes progress. The error is
    /// [`Error::TimedOut`], unless servers have refused the lookup or could not be reached. A hint or download that has begun
    /// continues in the background, and the next lookup uses it.
    #[must_use]
    pub fn deadline(self, deadline: Duration) -> Self {
        Self { deadline: Some(deadline), ..self }
    }

    /// Keeps a downloaded copy of the newest list, and looks for a new one at this interval, which is at least 0.1 s. Lookups read
    /// the copy whatever their mode, and send nothing.
    ///
    /// The first lookup or call of [`Series::newest`] waits for the download. The client then refreshes the copy for as long
    /// as the client exists, so the copy may lag by one interval. Once a refresh is two seconds overdue, the copy is marked as
    /// [possibly old](Edition::possibly_old). A [verified](Self::verified_by) copy then stays in use until it expires.
    /// If a server refuses the series, lookups fail.
    #[must_use]
    pub fn refresh(self, interval: Duration) -> Self {
        Self { refresh: Some(interval.max(SHORTEST_REFRESH)), ..self }
    }

    /// The name of the series.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Reads the rounds of the series in any phase, oldest first.
    pub async fn rounds(&self) -> Result<Vec<Round>, Error> {
        Ok(self.select(self.client.list_rounds().await?))
    }

    /// Returns what [`Series::rollback`] would do now, and changes nothing.
    ///
    /// # Errors
    /// [`Error::Precondition`] with `ROUND_NOT_FOUND` unless two rounds are Ready, and the earlier one can be read;
    /// with `LIST_EXPIRED` if its signature has expired.
    pub async fn check_rollback(&self) -> Result<Rollback, Error> {
        let mut ready = self.rounds().await?.into_iter().rev().filter(Round::is_published_list);
        let problem = match (ready.next(), ready.next()) {
            (_, Some(lost)) if lost.lost => format!("{} is lost, so there is no list to go back to", lost.id),
            (Some(deleted), Some(restored)) => {
                hashed::check_not_expired(&restored)?;
                if let Some(warning) = hashed::rollback_warning(&deleted, &restored) {
                    self.client.network.warnings.add(&warning);
                }
                return Ok(Rollback { deleted, restored });
            }
            (Some(only), None) => format!(
                "{} is the only list of its series; there is none to go back to, so publish a corrected file",
                only.id
            ),
            (None, _) => format!("series {} has no round that is Ready", self.name),
        };
        Err(Error::precondition(Reason::RoundNotFound, problem))
    }

    /// Deletes the newest Ready round, so that readers get the one before it again. Lists that are still being
    /// published are deleted too, and named in a [warning](Client::take_warnings).
    ///
    /// # Errors
    /// As [`Series::check_rollback`]: a rollback never leaves readers without a list.
    pub async fn rollback(&self) -> Result<Rollback, Error> {
        let rollback = self.check_rollback().await?;
        self.roll_back_as(&rollback).await?;
        Ok(rollback)
    }

    /// Carries out a rollback that was [checked](Series::check_rollback) before, for example to ask a user.
    ///
    /// # Errors
    /// [`Error::Refused`] with `ROUND_NOT_FOUND` if the earlier list has been deleted meanwhile, or with `LIST_REPLACED` if another
    /// list is in service now.
    pub async fn roll_back_as(&self, Rollback { deleted, restored }: &Rollback) -> Result<(), Error> {
        // A user may have taken long to confirm.
        hashed::check_not_expired(restored)?;
        let unfinished = self.client.delete_if_kept(deleted.uid, restored.uid).await.map_err(|mut error| {
            if let Error::Refused(refusal) = &mut error
                && refusal.is(Reason::RoundNotFound)
            {
                refusal.advise(&format!(
                    "nothing was rolled back, since the rollback list {} no longer exists",
                    restored.id
                ));
            }
            error
        })?;
        if !unfinished.is_empty() {
            let ids = unfinished.join(", ");
            self.client
                .network
                .warnings
                .add(&format!("the rollback also deleted {ids}, whose publisher had not finished"));
        }
        self.client.cache.note_list(&self.name, &self.public_keys, &restored.id);
        Ok(())
    }

    /// Deletes all rounds of the series, and returns them. The oldest go first, so that no reader gets an older list.
    pub async fn delete(&self) -> Result<Vec<Round>, Error> {
        let rounds = self.rounds().await?;
        for round in &rounds {
            self.client.delete_round(round.uid).await?;
        }
        Ok(rounds)
    }

    /// Those of these rounds that belong to the series, oldest first.
    fn select(&self, rounds: Vec<Round>) -> Vec<Round> {
        group(rounds).remove(&self.name).unwrap_or_default()
    }
}

/// Groups rounds by their series, oldest first, and drops those that belong to none.
pub(crate) fn group(mut rounds: Vec<Round>) -> BTreeMap<String, Vec<Round>> {
    rounds.sort_by_key(|round| list_number(&round.id));
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for round in rounds {
        if let Some((series, _)) = series_of(&round.id) {
            groups.entry(series.to_owned()).or_default().push(round);
        }
    }
    groups
}
