//! Shows what the files of a hashed list have, and what became of it.

use serde::Serialize;
use silhouette_client::lists::{List, ListCost, ListSummary, Report, Tally};

use super::cost::CostDocument;
use crate::{input::Secrets, output::printable, round::hashed_list::false_hits, terminal::Terminal};

/// What was found in the files and what it becomes, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SummaryDocument {
    /// Of all sources together.
    read: TallyDocument,
    skipped: TallyDocument,
    covered: TallyDocument,
    freed: TallyDocument,
    holes: TallyDocument,
    sources: Vec<SourceDocument>,
    parts: Option<usize>,
    false_hits_one_in: Option<u64>,
    cost: Option<CostDocument>,
}

#[derive(Debug, Serialize)]
struct SourceDocument {
    name: String,
    allowlist: bool,
    read: TallyDocument,
    exceptions: TallyDocument,
    skipped: TallyDocument,
}

#[derive(Debug, Serialize)]
struct TallyDocument {
    count: u64,
    example: Option<String>,
}

impl SummaryDocument {
    /// Prints the warnings and the summary of each file and of the list. Examples come from files that somebody else wrote, so
    /// they must not control the terminal, or repeat credentials.
    pub(super) fn show(terminal: Terminal, report: &Report, list: &List, secrets: &Secrets) -> Self {
        // The report names its inputs only if there are several.
        let name = if let [(only, _)] = &report.inputs[..] { format!("{}: ", only.name) } else { String::new() };
        let warnings = report.warnings.iter().map(|warning| printable(&format!("{name}{}", secrets.hide(warning))));
        terminal.warn(&warnings.collect::<Vec<_>>());
        for line in &report.lines {
            terminal.report_step(printable(&secrets.hide(line)));
        }

        let tally = |Tally { count, example }: &Tally| TallyDocument {
            count: *count,
            example: example.as_deref().map(|example| secrets.hide(example)),
        };
        let sources = report.inputs.iter().map(|(input, file)| {
            let [read, exceptions, skipped] = [&file.read, &file.exceptions, &file.skipped].map(tally);
            SourceDocument { name: input.name.clone(), allowlist: input.is_allowlist, read, exceptions, skipped }
        });
        let ListSummary { covered, freed, holes, .. } = list.summary();
        let [read, skipped, covered, freed, holes] = [&report.read, &report.skipped, covered, freed, holes].map(tally);
        let sources = sources.collect();
        Self { read, skipped, covered, freed, holes, sources, parts: None, false_hits_one_in: None, cost: None }
    }

    /// Adds and prints what is known only once the list has been fitted to the cluster's limits.
    pub(super) fn complete(&mut self, terminal: Terminal, cost: ListCost, false_hits_one_in: u64) {
        let parts = cost.parts;
        (self.parts, self.false_hits_one_in) = (Some(parts), Some(false_hits_one_in));
        terminal.report_step(format_args!("parts: {parts}; false positives: {}", false_hits(false_hits_one_in)));
        self.cost.insert(cost.into()).lines().for_each(|line| terminal.report_step(line));
    }
}
