//! `silhouettectl round publish`: publishes the keys and values of one worker.

use clap::Args;
use serde::Serialize;
use silhouette_client::{Client, Phase, Round, Workers};

use super::{
    view::name,
    worker_pairs::{WorkerPairs, capacity, invalid_pairs, long_key, with_place_in_file},
};
use crate::{
    failure::{Exit, Failure},
    input::Publication,
    output::DryRun,
    session::Session,
    terminal::Bar,
    value_type::{ValueType, type_flag},
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round publish levels-1 --worker w0 --from levels.tsv
  silhouettectl round publish levels-1 --worker w0 --from levels.tsv --dry-run
  printf 'vertex-17\\t3\\nvertex-18\\t2\\n' |
    silhouettectl round publish levels-1 --worker w0 --from -
  silhouettectl round publish levels-1 --worker w1 --from /dev/null
  silhouettectl round publish levels-1 --worker w2 --from levels.csv --header
  silhouettectl round publish levels-1 --worker w3 --from levels.json \\
    --column vertex,level
  silhouettectl round publish levels-1 --worker w4 --from - \\
    --pairs 250 <levels.tsv")]
pub(crate) struct Publish {
    /// Id of the round
    id: String,
    #[command(flatten)]
    pairs: WorkerPairs,
    /// Type of the values: how their text is converted to bytes. Numbers need a round that records their type [default: the round's type, or else text]
    #[arg(long, value_name = "TYPE", value_parser = type_flag())]
    value_type: Option<ValueType>,
    #[command(flatten)]
    dry: DryRun,
}

/// A publication, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct PublicationDocument {
    round_id: String,
    round_uid: String,
    worker: String,
    pairs: u64,
    already: bool,
}

impl Publish {
    /// Publishes the pairs. An upload that an election interrupts is resumed, not restarted.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let capacity = async {
            let client = session.client()?;
            capacity(&client, &client.get_round(self.id.as_str()).await?.spec, self.value_type).await
        };
        let content = self.pairs.read(self.value_type, capacity).await?;
        let client = session.client()?;
        let round = client.get_round(self.id.as_str()).await?;
        let publication = self.pairs.publication(session, content, (&round.id, &round.spec), self.value_type)?;
        let done = self.seems_to_have_published(&round);
        if self.dry.dry_run {
            let key_limit = key_limit(&client).await;
            return self.show_dry_run(session, &round, &publication, done, key_limit);
        }
        // The nodes of a Ready round may be unable to compare, and their answer would not name the invalid pair.
        let is_compared = done && round.phase != Phase::Ready;
        if let Some(why) = invalid_pairs(&round.spec, &publication).filter(|_| !is_compared) {
            return Err(Failure::InvalidPairs(why));
        }
        let bar = Bar::of_bytes(session.terminal, "publishing");
        let publish = client.publish(round.uid, self.pairs.worker.as_str(), publication.pairs.iter());
        let published = publish.on_progress(|progress| bar.advance(progress)).await;
        drop(bar);
        let published = published.map_err(|error| with_place_in_file(error, &publication))?;
        let document = self.document(&round, published.pairs, published.already);
        session.show_change(name(&round), &self.happened(), !published.already, document)
    }

    /// Shows what would be published, unless the round is certain to refuse it.
    fn show_dry_run(
        &self,
        session: &Session,
        round: &Round,
        publication: &Publication,
        done: bool,
        key_limit: Option<usize>,
    ) -> Result<Exit, Failure> {
        let key_problem = || long_key(publication, key_limit?);
        let obstacle = self.obstacle(round).or_else(|| invalid_pairs(&round.spec, publication)).or_else(key_problem);
        if let Some(why) = obstacle.filter(|_| !done) {
            return Err(Failure::WouldBeRefused(why));
        }
        if done {
            session.terminal.warn(&["a dry run does not compare these pairs with the published ones".to_owned()]);
        }
        let document = self.document(round, publication.pairs.len() as u64, done);
        session.show_dry_run(name(round), &self.happened(), !done, document)
    }

    /// Why the round would refuse any publication of this worker, as far as the client can see.
    fn obstacle(&self, round: &Round) -> Option<String> {
        if round.phase != Phase::Open {
            return Some(format!("round {} is {} and accepts no new publications", round.id, round.phase));
        }
        self.is_excluded_from(round).then(|| format!("this worker is not one of the workers of round {}", round.id))
    }

    /// A round that all its workers have finished no longer lists them, so this worker may be any of them.
    fn seems_to_have_published(&self, round: &Round) -> bool {
        if round.phase == Phase::Ready && round.workers_published == round.workers_expected {
            return !self.is_excluded_from(round);
        }
        round.workers.iter().any(|worker| worker.published && worker.worker == self.pairs.worker)
    }

    fn is_excluded_from(&self, round: &Round) -> bool {
        matches!(&round.spec.workers, Workers::Named(names) if !names.contains(&self.pairs.worker))
    }

    fn happened(&self) -> String {
        format!("published by {}", self.pairs.worker)
    }

    fn document(&self, round: &Round, pairs: u64, already: bool) -> PublicationDocument {
        PublicationDocument {
            round_id: round.id.clone(),
            round_uid: round.uid.to_string(),
            worker: self.pairs.worker.clone(),
            pairs,
            already,
        }
    }
}

/// The maximum key length, from the configuration of the first node that answers.
async fn key_limit(client: &Client) -> Option<usize> {
    let cluster = client.cluster();
    for endpoint in cluster.endpoints() {
        if let Ok(diagnostics) = cluster.diagnostics(&endpoint).await {
            let limit = diagnostics.settings.lines().find_map(|line| line.trim().strip_prefix("max_key_bytes:"))?;
            return limit.split_whitespace().next()?.parse().ok();
        }
    }
    None
}
