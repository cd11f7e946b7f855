//! Series: lists that are replaced under one name. The lists of `NAME` are the rounds `NAME/1`, `NAME/2` and so on.

mod pruning;
mod publish;
mod read;

use std::collections::BTreeMap;

pub use pruning::Pruning;
pub use publish::{PublishList, PublishedList};
pub use read::{Edition, GetNewest, SeriesAnswers};
use silhouette_lookup::list_number;
use silhouette_proto::series_of;

use crate::{Client, Error, Phase, Reason, Round};

/// A list that is replaced as a whole while clients read it; made by [`Client::series`].
///
/// Each list is a round of its own. Readers get the newest that is Ready, and never a mixture of two. The one before it is
/// kept, so that lookups under way can finish and a bad list can be [taken back](Self::rollback).
///
/// ```no_run
/// # async fn run(client: silhouette_client::Client) -> Result<(), silhouette_client::Error> {
/// let blocklist = client.series("blocklist");
/// blocklist.publish([("phishing.example", ""), ("malware.example", "")]).await?;
/// assert!(blocklist.get("phishing.example").await?.is_some());
///
/// blocklist.publish([("malware.example", "")]).await?;
/// let found = blocklist.get_many(["phishing.example", "malware.example"]).await?;
/// println!("{} lists {} of them", found.edition.round_id, found.answers.values().iter().flatten().count());
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
pub struct Series {
    client: Client,
    name: String,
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
        Self { client, name }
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
    /// [`Error::Precondition`] with `ROUND_NOT_FOUND` unless two rounds are Ready, and the earlier one can be read.
    pub async fn check_rollback(&self) -> Result<Rollback, Error> {
        let mut ready = self.rounds().await?.into_iter().rev().filter(|round| round.phase == Phase::Ready);
        let problem = match (ready.next(), ready.next()) {
            (_, Some(lost)) if lost.lost => format!("{} is lost, so there is no list to go back to", lost.id),
            (Some(deleted), Some(restored)) => return Ok(Rollback { deleted, restored }),
            (Some(only), None) => format!("{} is the only list of its series; there is none to go back to", only.id),
            (None, _) => format!("series {} has no round that is Ready", self.name),
        };
        Err(Error::precondition(Reason::RoundNotFound, problem))
    }

    /// Deletes the newest Ready round, so that readers get the one before it again.
    ///
    /// # Errors
    /// As [`Series::check_rollback`]: a rollback never leaves readers without a list.
    pub async fn rollback(&self) -> Result<Rollback, Error> {
        let rollback = self.check_rollback().await?;
        self.client.delete_round(rollback.deleted.uid).await?;
        self.client.cache.note_list(&self.name, &rollback.restored.id);
        Ok(rollback)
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
