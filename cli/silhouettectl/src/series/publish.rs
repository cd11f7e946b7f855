//! `silhouettectl series publish`: replaces the list of a series.

mod cost;
mod hashed;
mod reading;
mod sources;
mod summary;

use std::{io, path::PathBuf, time::Duration};

use clap::Args;
use futures::{
    FutureExt as _,
    future::{OptionFuture, try_join},
};
use serde::Serialize;
use silhouette_client::{Baseline, Client, Pruning, PublishedList, RoundSpec, Series};

use self::{
    hashed::Hashing,
    sources::{ListSource, Sources},
    summary::SummaryDocument,
};
use super::{ChangeDocument, ids, object};
use crate::{
    failure::{Exit, Failure},
    input::{Body, Capacity, Download, InputError, InputFile, Secrets, Source},
    output::DryRun,
    round::{hashed_list::HashedListDocument, start::retention, view::SpecDocument, worker_pairs::PairFormat},
    session::Session,
    terminal::Bar,
    value_type::{ValueType, type_flag},
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl series publish blocklist --keys domain --from hosts.txt \\
    --sign-with blocklist.key --public-key \"$KEY\"
  silhouettectl series publish ads --keys domain --sign-with blocklist.key \\
    --from https://feeds.example/hosts.txt --http-header-file token.txt
  silhouettectl series publish phishing --keys url --allow allow.txt \\
    --from feed.csv --column url --from https://feeds.example/urls.txt
  silhouettectl series publish networks --keys ip --from drop.txt
  silhouettectl series publish breached --keys hex --column 1 \\
    --from hashes.txt --fingerprint-bytes 5 --dry-run
  silhouettectl series publish prices --from prices.csv --value-type f64",
    after_help = "\
With --keys, the list is hashed. Feeds are then read in their usual formats,
readers find keys however they spell them, and the list can be signed. All lists
of a series must be hashed, or none. Repeat every option each time you publish.

A file that is empty, has many bad rows, or is less than half as long as the
list in service is refused. Each source is checked separately, and if one fails,
nothing is published.

Each file is read once. A long list's hashes are kept in TMPDIR, at 16 bytes per
key, and a list that exceeds one round is published in parts.

Without --keys, each line has a key, or each has a key and a value, and keys are
compared byte for byte.

The command waits until the new list is in service, and keeps one rollback list.
That is the previous list or, with --keys, the last one with different entries.
The command fails if another list has gone into service since it began.
If it is interrupted during the upload, readers keep the previous list."
)]
pub(crate) struct Publish {
    /// Name of the series: letters, digits, `-`, `_`, `.` and `/`
    name: String,
    #[command(flatten)]
    hashing: Hashing,
    #[command(flatten)]
    sources: Sources,
    #[command(flatten)]
    format: PairFormat,
    /// For schedulers: also write the warnings and the error to this file, and exit with code 7 if an immediate retry would not help
    #[arg(long, value_name = "FILE", env = "SILHOUETTECTL_JOB_REPORT", hide_env_values = true)]
    pub(crate) job_report: Option<PathBuf>,
    /// Refuse a list with fewer entries; this replaces the default checks for a failed download
    #[arg(long, value_name = "N")]
    min_keys: Option<u64>,
    /// Type of the values: how their text is converted to bytes, and shown to readers [default: text]
    #[arg(long, value_name = "TYPE", value_parser = type_flag())]
    value_type: Option<ValueType>,
    /// Time after which the nodes drop the list, such as 7d
    #[arg(long, value_name = "DURATION", value_parser = retention, default_value = "never")]
    retention: Duration,
    /// Without --keys: use the full hint, which suits readers of hundreds of keys
    #[arg(long)]
    full_hint: bool,
    #[command(flatten)]
    dry: DryRun,
    #[command(flatten)]
    download: Download,
}

/// The list that a dry run would publish, as a document.
#[derive(Debug, Serialize)]
struct PlanDocument<'a> {
    series: &'a str,
    pairs: u64,
    spec: SpecDocument,
    deleted: Vec<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    summary: Option<SummaryDocument>,
}

/// A published list, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ListDocument<'a> {
    #[serde(flatten)]
    change: ChangeDocument<'a>,
    pairs: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    shrunk_from: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hashed_list: Option<HashedListDocument>,
    #[serde(skip_serializing_if = "Option::is_none")]
    summary: Option<SummaryDocument>,
}

impl Publish {
    pub(super) async fn run(mut self, session: &Session) -> Result<Exit, Failure> {
        self.sources.read_url_files().await?;
        self.check_download_flags()?;
        match self.hashing.keys {
            Some(kind) => self.publish_hashed(session, kind).await,
            None => self.publish_pairs(session).await,
        }
    }

    fn check_download_flags(&self) -> Result<(), Failure> {
        let is_url = |source: &ListSource| matches!(source.from, Source::Url(_));
        if self.sources.0.iter().any(|source| source.header_file.is_some() && !is_url(source)) {
            return Err(Failure::Usage(
                "--http-header-file applies to the --from or --allow before it, which must be an http or https URL"
                    .to_owned(),
            ));
        }
        if self.download.is_configured() && !self.sources.0.iter().any(is_url) {
            return Err(Failure::Usage(
                "--max-download-size and --download-timeout need --from with an http or https URL".to_owned(),
            ));
        }
        Ok(())
    }

    /// Begins the download, if the file is at a URL. Adds the credentials that quotations from it must not show to `secrets`.
    async fn start_download(
        &self,
        session: &Session,
        source: &ListSource,
        secrets: &mut Secrets,
    ) -> Result<Option<Body>, Failure> {
        let Source::Url(url) = &source.from else { return Ok(None) };
        let (header_file, max_silence) = (source.header_file.as_deref(), session.globals.connection.timeout());
        let is_job = self.job_report.is_some();
        let started = self.download.start(url, header_file, session.terminal, max_silence, is_job).await;
        let started = started.map_err(|cause| cause.naming_recipients(self.sources.header_recipients(source)));
        let (body, own) =
            started.map_err(|cause| source.blame(InputError::Download { url: url.clone().into(), cause }))?;
        secrets.extend(own);
        Ok(Some(body))
    }

    /// Publishes a list without `--keys`.
    async fn publish_pairs(&self, session: &Session) -> Result<Exit, Failure> {
        let several =
            || Failure::Usage("several sources need --keys, since only a hashed list can join them".to_owned());
        let source = self.sources.only_source().ok_or_else(several)?;
        let from = &source.from;
        let file = InputFile { source: from, layout: self.format.layout, columns: None, is_for_round: false };
        self.format.check_flags(from)?;
        let client = session.client()?;
        let series = client.series(&self.name);
        let reading = async {
            let mut secrets = Secrets::default();
            let body = self.start_download(session, source, &mut secrets).await?;
            let downloaded = OptionFuture::from(body.map(|body| body.into_content(session.terminal))).await;
            let downloaded = downloaded.transpose().map_err(|cause| from.unreadable(io::Error::other(cause)))?;
            let capacity = async {
                let (limits, value_type) = (client.round_limits().await?, self.value_type.unwrap_or_default());
                Ok(Capacity { limits, max_pairs: None, value_type })
            };
            let content = file.read_pairs(downloaded, capacity).await?;
            let publication = file.unhashed_list(&content, self.value_type);
            // The advice to use --keys may quote the first line of a table.
            let publication = publication.map_err(|error| Failure::Usage(secrets.hide(&error.to_string())))?;
            session
                .terminal
                .warn(&publication.warnings.iter().map(|warning| secrets.hide(warning)).collect::<Vec<_>>());
            let api_keys = secrets.api_keys();
            if publication.pairs.iter().any(|(key, value)| api_keys.occur_in(key) || api_keys.occur_in(value)) {
                session.terminal.warn(&[source.leak_warning()]);
            }
            session.terminal.report_step(publication.summary());
            self.format.check_complete(from, &publication)?;
            if publication.pairs.is_empty() && !self.dry.dry_run {
                let consequence = format!("{from} is empty, so readers will find no key in series {}", self.name);
                session.confirm("publishing an empty list", &consequence).await?;
            }
            Ok(publication)
        };
        let (publication, baseline) = with_baseline(&series, reading).await?;
        let pairs = publication.pairs.len() as u64;

        let value_type = self.value_type.unwrap_or_default();
        let mut publish =
            series.publish(publication.pairs.iter()).allow_empty().already_judged().value_type(value_type);
        drop(publication);
        publish = publish.retention(self.retention).baseline(baseline);
        if let Some(least) = self.min_keys {
            publish = publish.min_keys(least);
        }
        if self.full_hint {
            publish = publish.full_hint();
        }
        if self.dry.dry_run {
            return self.show_plan(session, &client, &publish.dry_run().await?, pairs, None);
        }
        let bar = Bar::of_bytes(session.terminal, "publishing");
        let published = publish.on_progress(|progress| {
            bar.advance(progress);
            if progress.done == progress.total {
                bar.wait_for("the nodes are encoding the list");
            }
        });
        let published = published.await?;
        drop(bar);
        session.terminal.warn(&client.take_warnings());
        self.show_published(session, &published, baseline, None)
    }

    fn show_plan(
        &self,
        session: &Session,
        client: &Client,
        (spec, pruning): &(RoundSpec, Pruning),
        pairs: u64,
        summary: Option<SummaryDocument>,
    ) -> Result<Exit, Failure> {
        session.terminal.warn(&client.take_warnings());
        let deleted = ids(&pruning.deleted);
        if !deleted.is_empty() {
            session.terminal.report_step(format_args!("would delete {}", deleted.join(", ")));
        }
        let document = PlanDocument { series: &self.name, pairs, spec: spec.into(), deleted, summary };
        session.show_dry_run(object(&self.name), "published", true, document)
    }

    fn show_published(
        &self,
        session: &Session,
        published: &PublishedList,
        baseline: Baseline,
        summary: Option<SummaryDocument>,
    ) -> Result<Exit, Failure> {
        // A mistyped name would otherwise look like a replaced list.
        if !baseline.has_list() {
            session.terminal.report_step(format_args!("created series {}, which had no list", self.name));
        }
        let deleted: Vec<_> = published.deleted.iter().map(String::as_str).collect();
        if !deleted.is_empty() {
            session.terminal.report_step(format_args!("deleted {}", deleted.join(", ")));
        }
        let document = ListDocument {
            change: ChangeDocument { series: &self.name, round_id: Some(&published.round.id), deleted },
            pairs: published.pairs,
            shrunk_from: published.shrunk_from,
            hashed_list: published.round.hashed_list().as_ref().map(HashedListDocument::from),
            summary,
        };
        session.show_change(object(&self.name), &format!("published as {}", published.round.id), true, document)
    }
}

/// Reads the input, and notes which list was in service when that began. A fault of the input is reported first, and without
/// waiting for a node.
async fn with_baseline<T>(
    series: &Series,
    reading: impl Future<Output = Result<T, Failure>>,
) -> Result<(T, Baseline), Failure> {
    let (baseline, input) = try_join(series.baseline().map(Ok), Box::pin(reading)).await?;
    Ok((input, baseline?))
}
