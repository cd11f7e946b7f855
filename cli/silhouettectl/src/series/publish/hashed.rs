//! `silhouettectl series publish --keys`: publishes a file as a hashed list.

use std::{path::PathBuf, time::Duration};

use clap::{
    Args,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};
use silhouette_client::{Progress, PublishHashed, PublishStep, lists::KeyKind};

use super::{Publish, with_baseline};
use crate::{
    failure::{Exit, Failure},
    input::Format,
    round::hashed_list::validity,
    series::{parse_public_key, signing_key, warn_of_ignored_public_key},
    session::Session,
    terminal::{Bar, Terminal},
};

/// The flags of hashed lists.
#[derive(Debug, Args)]
pub(super) struct Hashing {
    /// Kind of the keys, which decides how the file is read and which spellings match; makes a hashed list
    #[arg(long, value_name = "KIND", value_parser = key_kind())]
    pub(super) keys: Option<KeyKind>,
    /// Sign the list with the key in this file, from `series keygen`
    #[arg(long, value_name = "FILE", requires = "keys")]
    sign_with: Option<PathBuf>,
    /// The public key that readers have; refuse to sign with any other key. Give it to change the key, and in every scheduled job
    #[arg(long, value_name = "KEY", allow_hyphen_values = true, requires_all = ["keys", "sign_with"])]
    #[arg(env = "SILHOUETTECTL_PUBLISH_PUBLIC_KEY", hide_env_values = true)]
    public_key: Option<String>,
    /// Time after which readers refuse the signature; publish again before then [default: 7d]
    #[arg(long, value_name = "DURATION", value_parser = signature_lifetime, requires_all = ["keys", "sign_with"])]
    valid_for: Option<Duration>,
    /// Length of each key's fingerprint, from 5 to 16. Five bytes halve the nodes' memory, but allow rare false positives. A list with exceptions within its entries gets at least 10 [default: 10]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(5..=16), requires = "keys")]
    fingerprint_bytes: Option<u8>,
}

fn key_kind() -> impl TypedValueParser<Value = KeyKind> {
    let kinds = [
        ("domain", "Domains, each with all names below it; from hosts files, Adblock or dnsmasq rules, names or URLs"),
        ("host", "The same files, but a host name or IP address matches only itself"),
        ("url", "Pages, each with the paths below it, and whole sites; from the same files"),
        ("ip", "IPv4 and IPv6 addresses, and ranges such as 192.0.2.0/24 or 192.0.2.1-192.0.2.9"),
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

impl Publish {
    /// Publishes a list with `--keys`.
    pub(super) async fn publish_hashed(&self, session: &Session, kind: KeyKind) -> Result<Exit, Failure> {
        self.refuse_unused_flags()?;
        // Mistakes in the key and the connection are reported before a long file is read.
        let signing_key = match &self.hashing.sign_with {
            Some(path) => Some(signing_key::read(session, path).await?),
            None => None,
        };
        let public_key = self.hashing.public_key.as_deref().map(parse_public_key).transpose()?;
        if let Some(expected) = public_key {
            PublishHashed::check_signer(signing_key.as_ref(), expected)?;
        } else if signing_key.is_some() {
            warn_of_ignored_public_key(session, "pass --public-key, or set SILHOUETTECTL_PUBLISH_PUBLIC_KEY");
        } else {
            warn_of_ignored_public_key(session, "pass --sign-with and --public-key to sign the list");
        }
        let client = session.client()?;
        let series = client.series(&self.name);
        let reading = async {
            let (list, summary) = self.read_list(session, kind).await?;
            if self.value_type.is_some() && !list.has_values() && list.kept() > 0 {
                let name = self.sources.only_source().map_or_default(|source| format!("{source}: "));
                return Err(Failure::Usage(format!(
                    "{name}no values were read; choose them with --column KEY,VALUE, or leave out --value-type"
                )));
            }
            Ok((list, summary))
        };
        let ((list, mut summary), baseline) = with_baseline(&series, reading).await?;
        let (kept, has_values) = (list.kept(), list.has_values());

        let mut publish = series.publish_hashed(list).retention(self.retention).baseline(baseline);
        if has_values {
            publish = publish.value_type(self.value_type.unwrap_or_default());
        }
        if let Some(bytes) = self.hashing.fingerprint_bytes {
            publish = publish.fingerprint_bytes(bytes);
        }
        if let Some(key) = signing_key {
            publish = publish.sign_with(key);
        }
        if let Some(key) = public_key {
            publish = publish.public_key(key);
        }
        if let Some(lifetime) = self.hashing.valid_for {
            publish = publish.valid_for(lifetime);
        }
        if let Some(entries) = self.min_keys {
            publish = publish.min_keys(entries);
        }
        let bar = Bar::of_waiting(session.terminal);
        bar.wait_for("preparing the list");
        if self.dry.dry_run {
            let plan = publish.dry_run().await?;
            drop(bar);
            summary.complete(session.terminal, plan.cost, plan.false_hits_one_in);
            return self.show_plan(session, &client, &(plan.spec, plan.pruning), kept, Some(summary));
        }
        let published = publish.on_progress(|step| show_step(session.terminal, &bar, step)).await;
        drop(bar);
        // Even a publication that fails may have deleted the rollback list to make room.
        session.terminal.warn(&client.take_warnings());
        let published = published?;
        if let Some((list, cost)) = published.round.hashed_list().zip(published.cost) {
            summary.complete(session.terminal, cost, list.false_hits_one_in);
            if let Some(signature) = &list.signature {
                session.terminal.report_step(validity(signature));
            }
        }
        self.show_published(session, &published, baseline, Some(summary))
    }

    /// Refuses the flags that apply only to lists without `--keys`, and names what replaces each.
    fn refuse_unused_flags(&self) -> Result<(), Failure> {
        let unused = [
            (self.format.layout.format == Some(Format::Jsonl), "--format jsonl", "a JSON array of keys needs no flag"),
            (self.format.pairs.is_some(), "--pairs", "use --min-keys N to detect a file that was cut off"),
            (self.full_hint, "--full-hint", "hashed lists have the small hint, so leave it out"),
        ];
        match unused.into_iter().find(|(is_given, ..)| *is_given) {
            Some((_, flag, remedy)) => Err(Failure::Usage(format!("{flag} cannot be used with --keys; {remedy}"))),
            None => Ok(()),
        }
    }
}

/// Shows a step of the publication. Without a progress bar, each part of several gets a line.
fn show_step(terminal: Terminal, bar: &Bar, step: PublishStep) {
    match step {
        PublishStep::Filling { part, parts } => {
            if parts > 1 && terminal.shows_progress() {
                bar.set_prefix(format!("part {part} of {parts}: "));
            } else if parts > 1 {
                terminal.report_step(format_args!("publishing part {part} of {parts}"));
            }
            bar.wait_for("filling the buckets");
        }
        PublishStep::Uploading(Progress { done, total, .. }) => bar.count("uploading", done, total),
        PublishStep::Checking(Progress { done, total, .. }) if done < total => {
            bar.count("downloading the encoding", done, total);
        }
        PublishStep::Checking(_) => bar.wait_for("checking the encoding before signing"),
        _ => bar.wait_for("the nodes are encoding the list"),
    }
}
