//! Shows what the files of a hashed list have, and what became of it.

use serde::Serialize;
use silhouette_client::lists::{FileSummary, List, ListCost, ListSummary, Tally};

use super::{
    cost::CostDocument,
    sources::{ListSource, Sources},
};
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
    pub(super) fn show(
        terminal: Terminal,
        sources: &Sources,
        files: &[FileSummary],
        list: &List,
        secrets: &Secrets,
    ) -> Self {
        let about = |source: Option<&ListSource>, sentence: &str| {
            let name = source.map(|source| format!("{source}: ")).unwrap_or_default();
            printable(&format!("{name}{}", secrets.hide(sentence)))
        };
        let (files, is_several) = (|| sources.0.iter().zip(files), files.len() > 1);
        let of_files = files().flat_map(|(source, file)| file.warnings.iter().map(move |it| about(Some(source), it)));
        let of_list = list.warnings().into_iter().map(|warning| about(sources.only_source(), &warning));
        terminal.warn(&of_files.chain(of_list).collect::<Vec<_>>());
        for (source, file) in files() {
            for line in file.lines() {
                terminal.report_step(about(Some(source).filter(|_| is_several), &line));
            }
        }
        for line in list.summary_lines() {
            terminal.report_step(about(None, &line));
        }

        let tally = |Tally { count, example }: &Tally| TallyDocument {
            count: *count,
            example: example.as_deref().map(|example| secrets.hide(example)),
        };
        let (mut read, mut skipped) = (Tally::default(), Tally::default());
        for (_, file) in files().filter(|(source, _)| !source.is_allowlist) {
            read.add(&file.read);
            skipped.add(&file.skipped);
        }
        let sources = files().map(|(source, file)| {
            let [read, exceptions, skipped] = [&file.read, &file.exceptions, &file.skipped].map(tally);
            SourceDocument { name: source.to_string(), allowlist: source.is_allowlist, read, exceptions, skipped }
        });
        let ListSummary { covered, freed, holes, .. } = list.summary();
        let [read, skipped, covered, freed, holes] = [&read, &skipped, covered, freed, holes].map(tally);
        let sources = sources.collect();
        Self { read, skipped, covered, freed, holes, sources, parts: None, false_hits_one_in: None, cost: None }
    }

    /// Adds and prints what is known only once the list has been fitted to the cluster's limits.
    pub(super) fn complete(&mut self, terminal: Terminal, cost: ListCost, false_hits_one_in: u64) {
        let parts = cost.parts;
        (self.parts, self.false_hits_one_in) = (Some(parts), Some(false_hits_one_in));
        terminal.report_step(format_args!("parts: {parts}; false hits: {}", false_hits(false_hits_one_in)));
        self.cost.insert(cost.into()).lines().for_each(|line| terminal.report_step(line));
    }
}
