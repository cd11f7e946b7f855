//! `silhouettectl run watch`: prints one line or document per step of a run.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;
use serde_json::Value;
use silhouette_client::{Client, RunChange, RunState, RunStatus, Step};

use super::view::name;
use crate::{
    failure::Failure,
    output::{Change, Table, View, or_none},
    session::Session,
};

/// Minimum column widths. The table is printed line by line, so its columns cannot adapt to later rows.
const WIDTHS: [usize; 4] = [4, 7, 7, 6];

/// The most numbers that a line of the table shows.
const SHOWN_NUMBERS: usize = 8;

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl run watch training/1
  silhouettectl run watch training/1 -o json | jq --unbuffered .public",
    after_help = "\
LAST is the worker that published last. PUBLIC has the mean of each public
number over the workers, and a document has the numbers of each worker."
)]
pub(crate) struct Watch {
    /// Name of the run
    name: String,
}

/// A step, as a document.
#[derive(Debug, Serialize)]
struct StepDocument {
    step: u64,
    seconds: f64,
    present: Vec<String>,
    last: Option<String>,
    /// The notes that are JSON, by worker.
    public: BTreeMap<String, Value>,
    #[serde(skip)]
    workers: usize,
    #[serde(skip)]
    is_first: bool,
}

/// The end of a run, as a document.
#[derive(Debug, Serialize)]
struct EndDocument {
    end: String,
    step: u64,
}

impl Watch {
    /// Shows the newest step, and then each further one.
    pub(super) async fn run(self, session: &Session, client: &Client) -> Result<(), Failure> {
        session.refuse_names("a watch of a run prints its steps")?;
        let mut watch = client.watch_run(client.get_run(&self.name).await?.uid);
        let (mut shown, mut trouble) = (None, None);
        loop {
            match watch.next().await? {
                RunChange::Live { status, step } => {
                    if let Some(step) = step {
                        report_missed(session, shown, step.number - 1);
                        session.show_one_of_many(&StepDocument::new(&status, &step, shown.is_none()))?;
                        shown = Some(step.number);
                    }
                    if let Some(cause) = status.failure {
                        return Err(Failure::RunFailed { name: self.name, cause });
                    }
                    let current = describe_trouble(&status);
                    if let Some(sentence) = current.as_ref().filter(|_| current != trouble) {
                        session.terminal.report_step(sentence);
                    }
                    trouble = current;
                }
                RunChange::Ended { end, step } => {
                    report_missed(session, shown, step);
                    let document = EndDocument { end: end.to_string(), step };
                    return session.show_one_of_many(&Change::new(name(&self.name), end.to_string(), document));
                }
            }
        }
    }
}

/// Says which steps up to the `last` one were deleted before they could be shown.
fn report_missed(session: &Session, shown: Option<u64>, last: u64) {
    match shown.map(|shown| shown + 1) {
        Some(first) if first == last => session.terminal.report_step(format!("missed step {last}")),
        Some(first) if first < last => session.terminal.report_step(format!("missed steps {first} to {last}")),
        _ => {}
    }
}

/// Says why no further step is to be expected for now, if that is so.
fn describe_trouble(run: &RunStatus) -> Option<String> {
    if run.state == RunState::Running {
        return None;
    }
    Some(format!("{} is {}, and waiting for {}", name(&run.name), run.state, run.describe_waiting_for()?))
}

impl StepDocument {
    fn new(run: &RunStatus, step: &Step, is_first: bool) -> Self {
        let publications = || step.publications.iter();
        let public = publications()
            .filter_map(|each| Some((each.worker.clone(), serde_json::from_slice(each.note.as_ref()?).ok()?)));
        Self {
            step: step.number,
            seconds: step.duration.as_secs_f64(),
            present: publications().map(|each| each.worker.clone()).collect(),
            last: publications().max_by_key(|each| each.published).map(|each| each.worker.clone()),
            public: public.collect(),
            workers: run.workers.len(),
            is_first,
        }
    }
}

impl View for StepDocument {
    fn table(&self, _wide: bool) -> String {
        let mut table = Table::new(["STEP", "SECONDS", "WORKERS", "LAST"], None, "PUBLIC").at_least(&WIDTHS);
        if !self.is_first {
            table = table.without_header();
        }
        let workers = format!("{}/{}", self.present.len(), self.workers);
        let cells = [self.step.to_string(), format!("{:.2}", self.seconds), workers, or_none(self.last.as_ref())];
        table.row(cells, None, or_none(describe_means(self.public.values())));
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        None
    }
}

/// The mean of each number over the notes that have it, as in `loss=0.412`.
fn describe_means<'a>(notes: impl Iterator<Item = &'a Value>) -> Option<String> {
    // A number is identified by its position in a list, or by its name.
    let mut numbers: BTreeMap<(usize, String), Vec<f64>> = BTreeMap::new();
    let mut add = |position, label, value: &Value| {
        // JSON has no infinity and no NaN, so workers send them as text.
        let number = value.as_f64().or_else(|| value.as_str()?.parse().ok());
        if let Some(number) = number.or_else(|| value.as_bool().map(f64::from)) {
            numbers.entry((position, label)).or_default().push(number);
        }
    };
    for note in notes {
        match note {
            Value::Array(list) => {
                list.iter().enumerate().for_each(|(position, value)| add(position, String::new(), value));
            }
            Value::Object(named) => named.iter().for_each(|(name, value)| add(0, format!("{name}="), value)),
            _ => {}
        }
    }
    let mean = |numbers: &[f64]| numbers.iter().sum::<f64>() / numbers.len() as f64;
    let shown = numbers.iter().take(SHOWN_NUMBERS).map(|((_, label), each)| format!("{label}{}", rounded(mean(each))));
    let shown: Vec<_> = shown.chain((numbers.len() > SHOWN_NUMBERS).then(|| "...".to_owned())).collect();
    (!shown.is_empty()).then(|| shown.join(" "))
}

/// A number with at most six significant digits.
fn rounded(number: f64) -> String {
    let number: f64 = format!("{number:.5e}").parse().unwrap_or(number);
    if number == 0.0 || (1e-4..1e9).contains(&number.abs()) { number.to_string() } else { format!("{number:e}") }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_table_shows_the_mean_of_each_public_number() {
        let cases = [
            (json!([{"loss": 0.4, "seen": 10}, {"loss": 0.424}]), Some("loss=0.412 seen=10")),
            (json!([[1, 0.000_000_1], [2, 0.000_000_3], [2]]), Some("1.66667 2e-7")),
            (json!([["inf", "nan", true], [1, 1, false]]), Some("inf NaN 0.5")),
            (json!([[1, 2, 3, 4, 5, 6, 7, 8, 9]]), Some("1 2 3 4 5 6 7 8 ...")),
            (json!([[], "text", {"name": "north"}]), None),
        ];
        for (notes, means) in cases {
            assert_eq!(describe_means(notes.as_array().unwrap().iter()).as_deref(), means);
        }
    }
}
