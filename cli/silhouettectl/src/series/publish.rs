//! `silhouettectl series publish`: replaces the list of a series.

use std::time::Duration;

use clap::Args;
use serde::Serialize;

use super::{ChangeDocument, ids, object};
use crate::{
    failure::{Exit, Failure},
    input::Source,
    output::DryRun,
    round::{publish::Input, start::retention, view::SpecDocument},
    session::Session,
    terminal::Bar,
    value_type::ValueType,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl series publish blocklist --from blocklist.txt
  silhouettectl series publish prices --from prices.csv --value-type f64
  grep -v '^#' domains.txt | silhouettectl series publish blocklist --from -",
    after_help = "\
Each line has a key, or each has a key and a value. Repeated lines count once.
The command waits until the new list is Ready, then deletes all but the newest
two. It also deletes the previous list if that would outlive the new one. If it
is interrupted during the upload, readers keep the previous list."
)]
pub(crate) struct Publish {
    /// Name of the series: letters, digits, `-`, `_`, `.` and `/`
    name: String,
    #[command(flatten)]
    input: Input,
    /// Type of the values: how their text is converted to bytes, and shown to readers [default: text]
    #[arg(long, value_name = "TYPE", value_enum)]
    value_type: Option<ValueType>,
    /// Time after which the list expires, such as 7d
    #[arg(long, value_name = "DURATION", value_parser = retention, default_value = "never")]
    retention: Duration,
    /// Use the full hint, which suits readers of hundreds of keys, and clusters of version 4
    #[arg(long)]
    full_hint: bool,
    #[command(flatten)]
    dry: DryRun,
}

/// The list that a dry run would publish, as a document.
#[derive(Debug, Serialize)]
struct PlanDocument<'a> {
    series: &'a str,
    pairs: usize,
    spec: SpecDocument,
    deleted: Vec<&'a str>,
}

/// A published list, as a document.
#[derive(Debug, Serialize)]
struct ListDocument<'a> {
    #[serde(flatten)]
    change: ChangeDocument<'a>,
    pairs: u64,
}

impl Publish {
    pub(super) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let (Input { from, layout, .. }, value_type) = (&self.input, self.value_type.unwrap_or_default());
        let content = self.input.read().await?;
        // A type of values says that there are some.
        let read = if self.value_type.is_some() { Source::publication } else { Source::publication_or_keys };
        let publication = read(from, &content, *layout, value_type)?;
        drop(content);
        session.terminal.warn(&publication.warnings);
        session.terminal.report_step(publication.summary());
        self.input.check_complete(&publication)?;
        let pairs = publication.pairs.len();
        if pairs == 0 && !self.dry.dry_run {
            let consequence = format!("{from} is empty, so readers will find no key in series {}", self.name);
            session.confirm("publishing an empty list", &consequence).await?;
        }

        let client = session.client()?;
        let series = client.series(&self.name);
        let bar = Bar::of_bytes(session.terminal, "publishing");
        let mut publish = series.publish(publication.pairs).allow_empty().value_type(value_type.into());
        publish = publish.retention(self.retention);
        if self.full_hint {
            publish = publish.full_hint();
        }
        if self.dry.dry_run {
            let (spec, pruning) = publish.dry_run().await?;
            drop(bar);
            session.terminal.warn(&client.take_warnings());
            let deleted = ids(&pruning.deleted);
            if !deleted.is_empty() {
                session.terminal.report_step(format_args!("would delete {}", deleted.join(", ")));
            }
            let document = PlanDocument { series: &self.name, pairs, spec: SpecDocument::from(&spec), deleted };
            return session.show_dry_run(object(&self.name), "published", true, document);
        }
        let published = publish.on_progress(|progress| {
            bar.advance(progress);
            if progress.done == progress.total {
                bar.wait_for("the nodes are encoding the list");
            }
        });
        let published = published.await?;
        drop(bar);
        session.terminal.warn(&client.take_warnings());
        let deleted: Vec<_> = published.deleted.iter().map(String::as_str).collect();
        if !deleted.is_empty() {
            session.terminal.report_step(format_args!("deleted {}", deleted.join(", ")));
        }
        let change = ChangeDocument { series: &self.name, round_id: Some(&published.round.id), deleted };
        let happened = format!("published as {}", published.round.id);
        session.show_change(object(&self.name), &happened, true, ListDocument { change, pairs: published.pairs })
    }
}
