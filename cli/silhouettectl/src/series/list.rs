//! `silhouettectl series list`: shows the series and their rounds.

use clap::Args;
use serde::Serialize;
use silhouette_client::{Phase, Round};

use super::object;
use crate::{
    failure::{Exit, Failure},
    output::{Table, View, age, or_none},
    round::{Rounds, view::RoundDocument},
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl series list
  silhouettectl series list blocklist")]
pub(crate) struct List {
    /// Name of a series, to list its rounds [default: list all series]
    name: Option<String>,
}

/// A series, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct SeriesDocument {
    series: String,
    /// The round that readers get.
    round_id: Option<String>,
    rounds: Vec<RoundDocument>,
    #[serde(skip)]
    newest: Option<Round>,
}

#[derive(Debug, Serialize)]
#[serde(transparent)]
struct AllSeries(Vec<SeriesDocument>);

impl View for AllSeries {
    fn table(&self, _wide: bool) -> String {
        let mut table = Table::new(["NAME", "SERVING", "ROUNDS", "CAPACITY"], None, "AGE");
        for SeriesDocument { series, round_id, rounds, newest } in &self.0 {
            let capacity = or_none(newest.as_ref().and_then(|round| round.capacity));
            let cells = [series.clone(), or_none(round_id.as_ref()), rounds.len().to_string(), capacity];
            table.row(cells, None, or_none(newest.as_ref().map(|round| age(round.age()))));
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.0.iter().map(|document| object(&document.series)).collect())
    }
}

impl List {
    pub(super) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let mut all = session.client()?.list_series().await?;
        if let Some(name) = self.name {
            session.show(&Rounds::new(&all.remove(&name).ok_or(Failure::NoSeries(name))?))?;
            return Ok(Exit::Done);
        }
        let document = |(series, rounds): (String, Vec<Round>)| {
            let newest = rounds.iter().rfind(|round| round.phase == Phase::Ready && !round.lost).cloned();
            let round_id = newest.as_ref().map(|round| round.id.clone());
            SeriesDocument { series, round_id, rounds: rounds.iter().map(RoundDocument::from).collect(), newest }
        };
        session.show(&AllSeries(all.into_iter().map(document).collect()))?;
        Ok(Exit::Done)
    }
}
