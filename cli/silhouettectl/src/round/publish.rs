//! `silhouettectl round publish`: publishes the keys and values of one worker.

use clap::Args;
use serde::Serialize;
use silhouette_client::{Client, Error, Phase, Reason, Round, ValueLength, Workers, lists::Columns};

use super::{
    get::has_no_values,
    view::{name, value_length},
};
use crate::{
    failure::{Exit, Failure},
    input::{Capacity, EARLY_CHECK_BYTES, InputFile, Layout, Publication, Source},
    output::DryRun,
    row::{self, choose_rows, type_in_files},
    session::Session,
    terminal::Bar,
    value_type::{ValueType, choose_type, type_flag},
};

const CUT_OFF: &str = "the last line has no line end, and may have been cut off; if it is complete, add a line end";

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
    /// Name of the worker. Each worker publishes once per round; repeating the same content changes nothing, and other content is an error
    #[arg(long, value_name = "NAME")]
    worker: String,
    /// File with the keys and values; `-` reads standard input
    #[arg(long, value_name = "FILE")]
    from: Source,
    #[command(flatten)]
    format: PairFormat,
    /// Columns of a table, or fields of JSON records, that have the keys and the values: by name, or by number from 1
    #[arg(long, value_name = "KEY[,VALUE]")]
    column: Option<Columns>,
    /// Type of the values: how their text is converted to bytes. Numbers need a round that records their type [default: the round's type, or else text]
    #[arg(long, value_name = "TYPE", value_parser = type_flag())]
    value_type: Option<ValueType>,
    #[command(flatten)]
    dry: DryRun,
}

/// The flags that say how a file has its pairs.
#[derive(Debug, Args)]
pub(crate) struct PairFormat {
    #[command(flatten)]
    pub(crate) layout: Layout,
    /// Expected number of pairs, to detect truncated input: nothing is published if the number differs
    #[arg(long, value_name = "N")]
    pub(crate) pairs: Option<usize>,
}

impl PairFormat {
    /// Fails if the flags contradict each other, or the name of the file.
    pub(crate) fn check_flags(&self, from: &Source) -> Result<(), Failure> {
        self.layout.contradiction(from.format()).map_or(Ok(()), |why| Err(Failure::Usage(why.to_owned())))
    }

    /// Fails if `--pairs` shows that the input may be truncated.
    pub(crate) fn check_complete(&self, from: &Source, publication: &Publication) -> Result<(), Failure> {
        match self.pairs.and_then(|expected| incomplete(publication, expected)) {
            Some(why) => Err(Failure::Usage(format!("{from}: {why}; nothing was published"))),
            None => Ok(()),
        }
    }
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
        let file = InputFile {
            source: &self.from,
            layout: self.format.layout,
            columns: self.column.as_ref(),
            is_for_round: true,
        };
        self.format.check_flags(&self.from)?;
        let content = file.read_pairs(None, self.capacity(session)).await?;
        // The round's type may still make the values valid.
        if content.bytes.len() <= EARLY_CHECK_BYTES
            && let Err(error) = file.publication(&content, self.value_type.unwrap_or_default(), true)
            && (self.value_type.is_some() || !error.is_about_a_value())
        {
            return Err(error.into());
        }
        let client = session.client()?;
        let round = client.get_round(self.id.as_str()).await?;
        let value_type = choose_type(self.value_type, round.spec.value_type)?;
        let rows = choose_rows(self.value_type, round.spec.row_type);
        let allows_bare_keys = has_no_values(round.spec.accepted_length());
        let mut publication = file.publication(&content, type_in_files(value_type, rows), allows_bare_keys)?;
        drop(content);
        if let Some(rows) = rows {
            let converted = publication.pairs.convert_values(|json| row::parse(rows, json));
            publication.pairs = converted.map_err(|(index, error)| {
                let is_shape = matches!(error, row::RowError::Shape(_));
                let advice = if is_shape { "; for the bytes of rows in base64, give --value-type bytes" } else { "" };
                Failure::Usage(format!("{}: {error}{advice}", publication.place(index)))
            })?;
        }
        self.format.check_complete(&self.from, &publication)?;
        if let Some(doubt) = self.doubt(&round, value_type, &publication) {
            return Err(Failure::Usage(doubt));
        }
        session.terminal.warn(&publication.warnings);
        session.terminal.report_step(publication.summary());
        let done = self.seems_to_have_published(&round);
        if self.dry.dry_run {
            let key_limit = key_limit(&client).await;
            return self.show_dry_run(session, &round, &publication, done, key_limit);
        }
        // The nodes of a Ready round may be unable to compare, and their answer would not name the invalid pair.
        let is_compared = done && round.phase != Phase::Ready;
        if let Some(why) = invalid_pairs(&round, &publication).filter(|_| !is_compared) {
            return Err(Failure::InvalidPairs(why));
        }
        let bar = Bar::of_bytes(session.terminal, "publishing");
        let publish = client.publish(round.uid, self.worker.as_str(), publication.pairs.iter());
        let published = publish.on_progress(|progress| bar.advance(progress)).await;
        drop(bar);
        // The server names a pair by its place in a chunk; users need the line in their file.
        let published = published.map_err(|error| {
            let invalid_pairs = refused_key_limit(&error).and_then(|limit| long_key(&publication, limit));
            invalid_pairs.map_or(Failure::Call(error), Failure::InvalidPairs)
        })?;
        let document = self.document(&round, published.pairs, published.already);
        session.show_change(name(&round), &self.happened(), !published.already, document)
    }

    /// Why these may not be the pairs that were meant, and how to insist. A publication cannot be corrected.
    fn doubt(&self, round: &Round, value_type: ValueType, publication: &Publication) -> Option<String> {
        let (from, id) = (&self.from, &round.id);
        if publication.pairs.is_empty() && self.format.pairs.is_none() && !from.is_null_device() {
            let cause = if *from == Source::StandardInput { ", or kubectl exec lacks -i" } else { "" };
            Some(format!(
                "{from} has no pairs, so the program that writes it may have failed{cause}; to publish no pairs, give --pairs 0 or \
                 --from /dev/null"
            ))
        } else if publication.may_be_cut_off {
            Some(format!("{from}: {CUT_OFF}"))
        } else if publication.has_bare_keys
            && !publication.pairs.is_empty()
            && !has_no_values(round.spec.accepted_length())
        {
            Some(format!("round {id} has values, but only keys are read; select both, with --column KEY,VALUE"))
        } else if value_type.is_number() && round.spec.value_type.is_none() && !publication.pairs.is_empty() {
            Some(format!(
                "round {id} records no type of values, so these numbers could be read as another type; start the round with \
                 --value-type {}",
                value_type.name()
            ))
        } else {
            publication.suspected_header.as_ref().map(ToString::to_string)
        }
    }

    async fn capacity(&self, session: &Session) -> Result<Capacity, Failure> {
        let client = session.client()?;
        let spec = client.get_round(self.id.as_str()).await?.spec;
        // The nodes enforce the limits anyway, so a worker that cannot read them may go on.
        let limits = client.round_limits().await.unwrap_or_default();
        let rows = choose_rows(self.value_type, spec.row_type);
        let value_type = type_in_files(choose_type(self.value_type, spec.value_type)?, rows);
        Ok(Capacity { limits, max_pairs: spec.max_pairs, value_type })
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
        let obstacle = self.obstacle(round).or_else(|| invalid_pairs(round, publication)).or_else(key_problem);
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
        round.workers.iter().any(|worker| worker.published && worker.worker == self.worker)
    }

    fn is_excluded_from(&self, round: &Round) -> bool {
        matches!(&round.spec.workers, Workers::Named(names) if !names.contains(&self.worker))
    }

    fn happened(&self) -> String {
        format!("published by {}", self.worker)
    }

    fn document(&self, round: &Round, pairs: u64, already: bool) -> PublicationDocument {
        PublicationDocument {
            round_id: round.id.clone(),
            round_uid: round.uid.to_string(),
            worker: self.worker.clone(),
            pairs,
            already,
        }
    }
}

/// Why the input may be truncated, given the expected number of pairs.
fn incomplete(publication: &Publication, expected: usize) -> Option<String> {
    if publication.pairs.len() != expected && publication.pairs.len() + publication.repeats != expected {
        let found = publication.count();
        return Some(format!(
            "found {found} instead of the {expected} given by --pairs; the input may have been cut off"
        ));
    }
    publication.may_be_cut_off.then(|| CUT_OFF.to_owned())
}

/// Why the round would refuse these pairs: the first value of a wrong length, or too many pairs.
fn invalid_pairs(round: &Round, publication: &Publication) -> Option<String> {
    let accepted = round.spec.accepted_length();
    let fits = |value: &[u8]| match accepted {
        ValueLength::UpTo(most) => value.len() <= most as usize,
        ValueLength::Exactly(length) => value.len() == length as usize,
    };
    if let Some(index) = publication.pairs.iter().position(|(_, value)| !fits(value)) {
        let (place, found) = (publication.place(index), publication.pairs.get(index).1.len());
        let (pair, length) = (index + 1, value_length(accepted));
        let advice = if matches!(accepted, ValueLength::UpTo(_)) {
            "; longer values need a round with --max-value-bytes"
        } else {
            ""
        };
        return Some(format!("{place}: the value of pair {pair} has {found}B, but the round accepts {length}{advice}"));
    }
    let most = round.spec.max_pairs.filter(|most| publication.pairs.len() as u64 > *most)?;
    Some(format!("there are {}, but the round accepts at most {most}", publication.count()))
}

/// The first key that is longer than the cluster accepts.
fn long_key(publication: &Publication, limit: usize) -> Option<String> {
    let index = publication.pairs.keys().position(|key| key.len() > limit)?;
    let (place, found) = (publication.place(index), publication.pairs.get(index).0.len());
    Some(format!("{place}: the key of pair {} has {found}B, but the cluster accepts <={limit}B", index + 1))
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

/// The maximum key length, if the cluster refused because of it.
fn refused_key_limit(error: &Error) -> Option<usize> {
    match error {
        Error::Refused(refusal) if refusal.known_reason() == Some(Reason::KeyTooLong) => {
            refusal.metadata("limit")?.parse().ok()
        }
        _ => None,
    }
}
