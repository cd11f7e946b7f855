//! `silhouettectl series list`: shows the series and their rounds.

use clap::Args;
use serde::Serialize;
use silhouette_client::Round;

use super::object;
use crate::{
    failure::{Exit, Failure},
    output::{Table, View, age, or_none},
    round::{
        Rounds,
        hashed_list::{self, HashedListDocument},
        view::RoundDocument,
    },
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl series list
  silhouettectl series list blocklist",
    after_help = "\
ENTRIES is rounded up, EXPIRES is the time that the signature has left, and
CHANGED is the time since the entries last changed. The signer is shown as the
nodes report it; `series get --public-key` verifies it.
A list in several parts is shown once; `round list` shows each part."
)]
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
    /// What that round's manifest says.
    #[serde(skip_serializing_if = "Option::is_none")]
    hashed_list: Option<HashedListDocument>,
    rounds: Vec<RoundDocument>,
    #[serde(skip)]
    serving: Option<Round>,
}

impl SeriesDocument {
    fn new(series: String, rounds: &[Round]) -> Self {
        let serving = rounds.iter().rfind(|round| round.is_readable_list());
        Self {
            series,
            round_id: serving.map(|round| round.id.clone()),
            hashed_list: serving.and_then(Round::hashed_list).as_ref().map(HashedListDocument::from),
            rounds: rounds.iter().map(RoundDocument::from).collect(),
            serving: serving.cloned(),
        }
    }
}

#[derive(Debug, Serialize)]
#[serde(transparent)]
struct AllSeries(Vec<SeriesDocument>);

impl View for AllSeries {
    fn table(&self, wide: bool) -> String {
        // Without a hashed list, these columns would be empty.
        let has_hashed = self.0.iter().any(|document| document.hashed_list.is_some());
        let columns = ListColumns::of(self.0.iter().filter_map(|document| document.serving.as_ref()), wide);
        let header = if has_hashed { columns.header() } else { vec!["CAPACITY"] };
        let mut table = Table::new(["NAME", "SERVING", "ROUNDS"], header, "AGE");
        for SeriesDocument { series, round_id, rounds, serving, .. } in &self.0 {
            let serving = serving.as_ref();
            let about_list = if has_hashed {
                columns.cells(serving)
            } else {
                vec![or_none(serving.and_then(|round| round.capacity))]
            };
            let cells = [series.clone(), or_none(round_id.as_ref()), rounds.len().to_string()];
            table.row(cells, about_list, or_none(serving.map(|round| age(round.age()))));
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.0.iter().map(|document| object(&document.series)).collect())
    }
}

/// The rounds of a hashed series.
#[derive(Debug, Serialize)]
#[serde(transparent)]
struct HashedRounds {
    documents: Rounds,
    #[serde(skip)]
    rounds: Vec<Round>,
}

impl View for HashedRounds {
    fn table(&self, wide: bool) -> String {
        let columns = ListColumns::of(self.rounds.iter(), wide);
        let mut table = Table::new(["NAME", "PHASE", "COMPLETE"], columns.header(), "AGE");
        for round in &self.rounds {
            let is_complete = if round.is_readable_list() { "yes" } else { "no" };
            let cells = [round.id.clone(), round.phase.to_string(), is_complete.to_owned()];
            table.row(cells, columns.cells(Some(round)), age(round.age()));
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        self.documents.names()
    }
}

/// The columns about hashed lists. `PARTS` is there only if some list has several.
struct ListColumns {
    has_parts: bool,
    wide: bool,
}

impl ListColumns {
    fn of<'a>(mut rounds: impl Iterator<Item = &'a Round>, wide: bool) -> Self {
        Self { has_parts: rounds.any(|round| !round.parts.is_empty()), wide }
    }

    fn header(&self) -> Vec<&'static str> {
        hashed_list::HEADER.into_iter().chain(self.has_parts.then_some("PARTS")).chain(["CHANGED"]).collect()
    }

    /// The cells for a round of any kind.
    fn cells(&self, round: Option<&Round>) -> Vec<String> {
        let list = round.and_then(Round::hashed_list);
        // The capacity of a hashed round counts buckets, not entries.
        let capacity = round.filter(|round| !round.spec.hashed).and_then(|round| round.capacity);
        let cells = list.map_or_else(
            || [None, capacity.map(|pairs| format!("<={pairs}")), None, None].map(or_none),
            |list| hashed_list::cells(&list, self.wide),
        );
        let parts = self.has_parts.then(|| or_none(list.map(|list| list.parts)));
        let changed = list.and_then(|list| list.changed_at).map(|time| age(time.elapsed().unwrap_or_default()));
        cells.into_iter().chain(parts).chain([or_none(changed)]).collect()
    }
}

impl List {
    pub(super) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let mut all = session.client()?.list_series().await?;
        for rounds in all.values_mut() {
            rounds.retain(|round| !round.is_part);
        }
        if let Some(name) = self.name {
            let rounds = all.remove(&name).ok_or(Failure::NoSeries(name))?;
            let documents = Rounds::new(&rounds);
            if rounds.iter().any(|round| round.spec.hashed) {
                session.show(&HashedRounds { documents, rounds })?;
            } else {
                session.show(&documents)?;
            }
        } else {
            let documents = all.into_iter().map(|(series, rounds)| SeriesDocument::new(series, &rounds));
            session.show(&AllSeries(documents.collect()))?;
        }
        Ok(Exit::Done)
    }
}
