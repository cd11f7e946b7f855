//! `silhouettectl series publish --keys`: publishes a file as a hashed list.

use std::{io, path::PathBuf, time::Duration};

use clap::{
    Args,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};
use serde::Serialize;
use silhouette_client::{
    Progress, PublishStep,
    lists::{Columns, KeyKind, ListFile, Tally, read_file},
};

use super::Publish;
use crate::{
    failure::{Exit, Failure},
    input::Secrets,
    output::printable,
    round::hashed_list::validity,
    series::signing_key,
    session::Session,
    terminal::Bar,
    value_type::ValueType,
};

/// The flags of hashed lists.
#[derive(Debug, Args)]
pub(super) struct Hashing {
    /// Kind of the keys, which decides how the file is read and which spellings match; makes a hashed list
    #[arg(long, value_name = "KIND", value_parser = key_kind())]
    pub(super) keys: Option<KeyKind>,
    /// Columns of a table that have the keys and the values: titles, or numbers from 1
    #[arg(long, value_name = "KEY[,VALUE]", requires = "keys")]
    column: Option<Columns>,
    /// Sign the list with the key in this file, from `series keygen`
    #[arg(long, value_name = "FILE", requires = "keys")]
    sign_with: Option<PathBuf>,
    /// Time after which readers refuse the signature; publish again before then [default: 7d]
    #[arg(long, value_name = "DURATION", value_parser = signature_lifetime, requires_all = ["keys", "sign_with"])]
    valid_for: Option<Duration>,
    /// Refuse a list with fewer entries [default: refuse one that is empty, or less than half of the list in service]
    #[arg(long, value_name = "N", requires = "keys")]
    min_keys: Option<u64>,
}

fn key_kind() -> impl TypedValueParser<Value = KeyKind> {
    let kinds = [
        ("domain", "Domains, each with all names below it; from hosts files, Adblock or dnsmasq rules, names or URLs"),
        ("host", "The same files, but a host name or IP address matches only itself"),
        ("hex", "Hashes or addresses in hexadecimal, in upper or lower case, with or without 0x"),
        ("text", "Whole lines or fields, byte for byte"),
    ];
    PossibleValuesParser::new(kinds.map(|(name, help)| PossibleValue::new(name).help(help)))
        .try_map(|name| name.parse())
}

fn signature_lifetime(text: &str) -> Result<Duration, String> {
    match humantime::parse_duration(text) {
        _ if text == "never" => Err("every signature expires, or an old list could be replayed for ever".to_owned()),
        Ok(Duration::ZERO) => Err("the signature would expire at once".to_owned()),
        parsed => parsed.map_err(|error| error.to_string()),
    }
    .map_err(|problem| format!("{problem}; give a duration such as 7d"))
}

/// What was found in a file, as a document.
#[derive(Debug, Serialize)]
pub(super) struct SummaryDocument {
    read: TallyDocument,
    skipped: TallyDocument,
    covered: TallyDocument,
}

#[derive(Debug, Serialize)]
struct TallyDocument {
    count: u64,
    example: Option<String>,
}

impl SummaryDocument {
    fn new(file: &ListFile, secrets: &Secrets) -> Self {
        let tally = |Tally { count, example }: &Tally| TallyDocument {
            count: *count,
            example: example.as_deref().map(|example| secrets.hide(example)),
        };
        Self { read: tally(&file.read), skipped: tally(&file.skipped), covered: tally(&file.list.summary().covered) }
    }
}

impl Publish {
    /// Publishes a list with `--keys`.
    pub(super) async fn publish_hashed(&self, session: &Session, kind: KeyKind) -> Result<Exit, Failure> {
        self.refuse_unused_flags()?;
        // Mistakes in the key and the connection are reported before a long file is read.
        let signing_key = match &self.hashing.sign_with {
            Some(path) => Some(signing_key::read(session, path).await?),
            None => None,
        };
        let client = session.client()?;
        let (content, secrets) = self.content(session).await?;
        let (file, value_type) = self.read_list(session, kind, content, &secrets).await?;
        let (summary, kept) = (SummaryDocument::new(&file, &secrets), file.list.kept());

        let mut publish = client.series(&self.name).publish_hashed(file.list).retention(self.retention);
        if let Some(value_type) = value_type {
            publish = publish.value_type(value_type.into());
        }
        if let Some(key) = signing_key {
            publish = publish.sign_with(key);
        }
        if let Some(lifetime) = self.hashing.valid_for {
            publish = publish.valid_for(lifetime);
        }
        if let Some(entries) = self.hashing.min_keys {
            publish = publish.min_keys(entries);
        }
        let bar = Bar::of_waiting(session.terminal);
        bar.wait_for("preparing the list");
        if self.dry.dry_run {
            let plan = publish.dry_run().await?;
            drop(bar);
            return self.show_plan(session, &client, &(plan.spec, plan.pruning), kept, Some(summary));
        }
        let published = publish.on_progress(|step| match step {
            PublishStep::Uploading(Progress { done, total, .. }) => bar.count("uploading", done, total),
            PublishStep::Checking(Progress { done, total, .. }) if done < total => {
                bar.count("downloading the encoding", done, total);
            }
            PublishStep::Checking(_) => bar.wait_for("checking the encoding before signing"),
            _ => bar.wait_for("the nodes are encoding the list"),
        });
        let published = published.await;
        drop(bar);
        // Even a publication that fails may have deleted the spare list to make room.
        session.terminal.warn(&client.take_warnings());
        let published = published?;
        if let Some(signature) = published.round.hashed_list().and_then(|list| list.signature) {
            session.terminal.report_step(validity(&signature));
        }
        self.show_published(session, &published, Some(summary))
    }

    /// Refuses the flags that apply only to lists without `--keys`, and names what replaces each.
    fn refuse_unused_flags(&self) -> Result<(), Failure> {
        let layout = self.input.layout;
        let unused = [
            (
                layout.format.is_some(),
                "--format",
                "the format is detected, and --column chooses the columns of a table",
            ),
            (layout.header, "--header", "name the column by its title instead, with --column TITLE"),
            (self.input.pairs.is_some(), "--pairs", "use --min-keys N to detect a file that was cut off"),
            (self.full_hint, "--full-hint", "hashed lists have the small hint, so leave it out"),
        ];
        match unused.into_iter().find(|(is_given, ..)| *is_given) {
            Some((_, flag, remedy)) => Err(Failure::Usage(format!("{flag} cannot be used with --keys; {remedy}"))),
            None => Ok(()),
        }
    }

    /// Reads the file, and reports what it has. Also returns the type of its values, if it has any.
    async fn read_list(
        &self,
        session: &Session,
        kind: KeyKind,
        content: Vec<u8>,
        secrets: &Secrets,
    ) -> Result<(ListFile, Option<ValueType>), Failure> {
        let (from, columns) = (&self.input.from, self.hashing.column.clone());
        let value_type = self.value_type.unwrap_or_default();
        let bar = Bar::of_waiting(session.terminal);
        bar.wait_for("reading the list");
        // On another thread, so that Ctrl-C works meanwhile. The content is freed there, before the buckets are made.
        let reading = tokio::task::spawn_blocking(move || {
            let parse_value = |text: &str| value_type.parse_field(text).map_err(|error| error.to_string());
            read_file(&content, kind, columns.as_ref(), parse_value)
        });
        let read = reading.await.map_err(io::Error::other)?;
        drop(bar);
        // Examples come from a file that somebody else wrote. They must not control the terminal, or repeat credentials.
        let about = |sentence: &String| printable(&format!("{from}: {}", secrets.hide(sentence)));
        let file = read.map_err(|error| Failure::Usage(about(&error.to_string())))?;
        session.terminal.warn(&file.warnings.iter().map(about).collect::<Vec<_>>());
        for line in file.summary() {
            session.terminal.report_step(printable(&secrets.hide(&line)));
        }
        let has_values = file.list.has_values();
        if self.value_type.is_some() && !has_values && file.list.kept() > 0 {
            return Err(Failure::Usage(format!(
                "{from}: no values were read; choose them with --column KEY,VALUE, or leave out --value-type"
            )));
        }
        Ok((file, has_values.then_some(value_type)))
    }
}
