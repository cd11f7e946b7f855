//! Reads the pairs of one worker from a file, and checks them against a round before they are published.

use clap::Args;
use silhouette_client::{Client, Error, Reason, RoundSpec, ValueLength, lists::Columns};

use super::{get::has_no_values, view::value_length};
use crate::{
    failure::Failure,
    input::{Capacity, Content, EARLY_CHECK_BYTES, InputFile, Layout, Publication, Source},
    row::{self, choose_rows, type_in_files},
    session::Session,
    value_type::{ValueType, choose_type},
};

const CUT_OFF: &str = "the last line has no line end, and may have been cut off; if it is complete, add a line end";

/// The flags that name a worker and the file with its pairs.
#[derive(Debug, Args)]
pub(super) struct WorkerPairs {
    /// Name of the worker. Each worker publishes once per round; repeating the same content changes nothing, and other content is an error
    #[arg(long, value_name = "NAME")]
    pub(super) worker: String,
    /// File with the keys and values; `-` reads standard input
    #[arg(long, value_name = "FILE")]
    pub(super) from: Source,
    #[command(flatten)]
    format: PairFormat,
    /// Columns of a table, or fields of JSON records, that have the keys and the values: by name, or by number from 1
    #[arg(long, value_name = "KEY[,VALUE]")]
    column: Option<Columns>,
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

impl WorkerPairs {
    /// Reads the file. `capacity` is awaited only for large input, so most mistakes are reported without a cluster.
    pub(super) async fn read(
        &self,
        chosen: Option<ValueType>,
        capacity: impl Future<Output = Result<Capacity, Failure>>,
    ) -> Result<Content, Failure> {
        self.format.check_flags(&self.from)?;
        let content = self.file().read_pairs(None, capacity).await?;
        // The round's type may still make the values valid.
        if content.bytes.len() <= EARLY_CHECK_BYTES
            && let Err(error) = self.file().publication(&content, chosen.unwrap_or_default(), true)
            && (chosen.is_some() || !error.is_about_a_value())
        {
            return Err(error.into());
        }
        Ok(content)
    }

    /// Converts the content of the file for the round with this id and spec, and reports what was found.
    pub(super) fn publication(
        &self,
        session: &Session,
        content: Content,
        (id, spec): (&str, &RoundSpec),
        chosen: Option<ValueType>,
    ) -> Result<Publication, Failure> {
        let (value_type, rows) = (choose_type(chosen, spec.value_type)?, choose_rows(chosen, spec.row_type));
        let allows_bare_keys = has_no_values(spec.accepted_length());
        let mut publication = self.file().publication(&content, type_in_files(value_type, rows), allows_bare_keys)?;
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
        if let Some(doubt) = self.doubt((id, spec), value_type, &publication) {
            return Err(Failure::Usage(doubt));
        }
        session.terminal.warn(&publication.warnings);
        session.terminal.report_step(publication.summary());
        Ok(publication)
    }

    const fn file(&self) -> InputFile<'_> {
        InputFile { source: &self.from, layout: self.format.layout, columns: self.column.as_ref(), is_for_round: true }
    }

    /// Why these may not be the pairs that were meant, and how to insist. A publication cannot be corrected.
    fn doubt(
        &self,
        (id, spec): (&str, &RoundSpec),
        value_type: ValueType,
        publication: &Publication,
    ) -> Option<String> {
        let from = &self.from;
        if publication.pairs.is_empty() && self.format.pairs.is_none() && !from.is_null_device() {
            let cause = if *from == Source::StandardInput { ", or kubectl exec lacks -i" } else { "" };
            Some(format!(
                "{from} has no pairs, so the program that writes it may have failed{cause}; to publish no pairs, give --pairs 0 or \
                 --from /dev/null"
            ))
        } else if publication.may_be_cut_off {
            Some(format!("{from}: {CUT_OFF}"))
        } else if publication.has_bare_keys && !publication.pairs.is_empty() && !has_no_values(spec.accepted_length()) {
            Some(format!("round {id} has values, but only keys are read; select both, with --column KEY,VALUE"))
        } else if value_type.is_number() && spec.value_type.is_none() && !publication.pairs.is_empty() {
            Some(format!(
                "round {id} records no type of values, so these numbers could be read as another type; start the round with \
                 --value-type {}",
                value_type.name()
            ))
        } else {
            publication.suspected_header.as_ref().map(ToString::to_string)
        }
    }
}

/// How much a round with this spec can take.
pub(super) async fn capacity(
    client: &Client,
    spec: &RoundSpec,
    chosen: Option<ValueType>,
) -> Result<Capacity, Failure> {
    // The nodes enforce the limits anyway, so a worker that cannot read them may go on.
    let limits = client.round_limits().await.unwrap_or_default();
    let value_type = type_in_files(choose_type(chosen, spec.value_type)?, choose_rows(chosen, spec.row_type));
    Ok(Capacity { limits, max_pairs: spec.max_pairs, value_type })
}

/// The server names a pair by its place in a chunk; users need the line in their file.
pub(super) fn with_place_in_file(error: Error, publication: &Publication) -> Failure {
    let invalid_pairs = refused_key_limit(&error).and_then(|limit| long_key(publication, limit));
    invalid_pairs.map_or(Failure::Call(error), Failure::InvalidPairs)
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
pub(super) fn invalid_pairs(spec: &RoundSpec, publication: &Publication) -> Option<String> {
    let accepted = spec.accepted_length();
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
    let most = spec.max_pairs.filter(|most| publication.pairs.len() as u64 > *most)?;
    Some(format!("there are {}, but the round accepts at most {most}", publication.count()))
}

/// The first key that is longer than the cluster accepts.
pub(super) fn long_key(publication: &Publication, limit: usize) -> Option<String> {
    let index = publication.pairs.keys().position(|key| key.len() > limit)?;
    let (place, found) = (publication.place(index), publication.pairs.get(index).0.len());
    Some(format!("{place}: the key of pair {} has {found}B, but the cluster accepts <={limit}B", index + 1))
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
