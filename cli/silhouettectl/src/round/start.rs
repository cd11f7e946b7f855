//! `silhouettectl round start`: starts a round.

use std::{str::FromStr, time::Duration};

use clap::{
    Args,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};
use serde::Serialize;
use silhouette_client::{
    AbsentKeys, Downloads, OnConflict, OnDeadline, Reason, Round, RoundOption, RoundSpec, RowType, ValueLength, Workers,
};

use super::view::{RoundDocument, SpecDocument, name};
use crate::{
    failure::{Exit, Failure},
    output::DryRun,
    session::Session,
    value_type::{ValueType, type_flag},
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round start levels-1 --workers 8
  silhouettectl round start levels-2 --workers alice,bob --value-type f64
  silhouettectl round start levels-3 --workers 8 --deadline 10m \\
    --on-deadline seal
  silhouettectl round start levels-4 --workers 8 --dry-run")]
pub(crate) struct Start {
    /// Id of the new round: up to 128 letters, digits, `-`, `_`, `.` and `/`
    id: String,
    #[command(flatten)]
    flags: SpecFlags,
    #[command(flatten)]
    dry: DryRun,
}

/// The flags that describe a round. All of them are public.
#[derive(Debug, Args)]
pub(super) struct SpecFlags {
    /// Workers that must publish before the round seals automatically: a number, or their names
    #[arg(long, value_name = "N|NAME,NAME..")]
    workers: ExpectedWorkers,
    /// Maximum number of pairs of all workers together; it fixes the size of the table, which hides their actual number [default: normally 1048576, in a table that fits the pairs]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    max_pairs: Option<u64>,
    /// Maximum length of a key [default: normally 1024]
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(u32).range(1..))]
    max_key_bytes: Option<u32>,
    /// Maximum length of a value; it fixes the length of rows [default: 1024, in rows that the nodes choose; with --max-pairs, 64]
    #[arg(long, value_name = "BYTES", conflicts_with = "fixed_value_bytes")]
    max_value_bytes: Option<u32>,
    /// Exact length of every value
    #[arg(long, value_name = "BYTES")]
    fixed_value_bytes: Option<u32>,
    /// Type of the values, which `round publish` and `round get` then use; numbers have exactly 8 bytes [default: none]
    #[arg(long, value_name = "TYPE", value_parser = type_flag())]
    value_type: Option<ValueType>,
    /// Makes each value a row of numbers, which commands show and read as a JSON array: f32x16 is a vector, and i32x2x3 a matrix
    #[arg(long, value_name = "TYPE", conflicts_with_all = ["value_type", "max_value_bytes", "fixed_value_bytes"])]
    row_type: Option<RowType>,
    /// What happens when two workers publish the same key
    #[arg(long, value_name = "RULE", value_parser = one_of(&CONFLICT_RULES), default_value = OnConflict::default().name())]
    on_conflict: OnConflict,
    /// Cluster time after which the round closes even if workers are missing, such as 10m [default: none]
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    deadline: Option<Duration>,
    /// What happens at the deadline
    #[arg(long, value_name = "WHAT", value_parser = one_of(&DEADLINE_RULES), default_value = OnDeadline::default().name(), requires = "deadline")]
    on_deadline: OnDeadline,
    /// Cluster time for which a Ready round is kept, such as 7d; with `never`, it does not expire [default: normally 24h]
    #[arg(long, value_name = "DURATION", value_parser = retention)]
    retention: Option<Duration>,
    /// Pads lookups to a multiple of this number. It also selects the full hint, unless you add --small-hint: in a million pairs, a first lookup then transfers 6 to 13 times as much [default: 6, and the nodes choose the hint]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    expected_lookups: Option<u32>,
    /// Whether clients may download the whole masked encoding
    #[arg(long, value_name = "WHETHER", value_parser = one_of(&DOWNLOAD_RULES), default_value = Downloads::default().name())]
    downloads: Downloads,
    /// Result of looking up a key that nobody published
    #[arg(long, value_name = "WHAT", value_parser = one_of(&ABSENT_KEY_RULES), default_value = AbsentKeys::default().name())]
    absent_keys: AbsentKeys,
    /// For clients that look up few keys: in a large round, a first lookup transfers several times less, and takes the node longer. Without --expected-lookups, nodes choose it above 16384 pairs
    #[arg(long)]
    small_hint: bool,
    /// For workers that download everything: much faster, but readers see all keys, and there are no private queries
    #[arg(long, conflicts_with_all = ["small_hint", "expected_lookups"])]
    plain: bool,
}

/// The round that a dry run would start, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct PlanDocument {
    round_id: String,
    spec: SpecDocument,
}

/// The workers that the round waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ExpectedWorkers(Workers);

const CONFLICT_RULES: [(OnConflict, &str); 3] = [
    (OnConflict::Reject, "Reject the later publication as a whole"),
    (OnConflict::First, "Keep the value of the worker that committed first"),
    (OnConflict::Last, "Keep the value of the worker that committed last"),
];
const DEADLINE_RULES: [(OnDeadline, &str); 2] =
    [(OnDeadline::Fail, "Fail the round"), (OnDeadline::Seal, "Seal the round with the publications received so far")];
const DOWNLOAD_RULES: [(Downloads, &str); 2] = [
    (Downloads::Allowed, "Clients download the encoding unless queries take far fewer bytes"),
    (Downloads::Forbidden, "Values can only be read by private queries"),
];
const ABSENT_KEY_RULES: [(AbsentKeys, &str); 2] = [
    (AbsentKeys::Reported, "The key is reported as absent"),
    (AbsentKeys::Undefined, "An arbitrary value; lookups of short values then transfer several times less"),
];

/// Parses one of these values, each of which has its help.
fn one_of<T: RoundOption + Default + Send + Sync>(
    values: &[(T, &'static str)],
) -> impl TypedValueParser<Value = T> + use<T> {
    PossibleValuesParser::new(values.iter().map(|(value, help)| PossibleValue::new(value.name()).help(help)))
        .map(|name| T::from_name(&name).unwrap_or_default())
}

/// Reads how long a round is kept.
pub(crate) fn retention(text: &str) -> Result<Duration, String> {
    match humantime::parse_duration(text) {
        _ if text == "never" => Ok(RoundSpec::NEVER),
        Ok(Duration::ZERO) => {
            Err("the round would expire at once; to keep it until it is deleted, use `never`".to_owned())
        }
        parsed => parsed.map_err(|error| format!("{error}; give a duration such as 7d, or `never`")),
    }
}

/// Whether the round may be large, and has a full hint only because it states its expected lookups.
fn has_costly_hint(spec: &RoundSpec) -> bool {
    let may_be_large = spec.max_pairs.is_none_or(|pairs| pairs > RoundSpec::SMALL_ROUND_PAIRS);
    may_be_large && spec.expected_lookups.is_some() && !spec.small_hint
}

/// Whether nodes return a round that was `started` with one spec to a worker who asks for another.
fn is_same_round(asked: &RoundSpec, started: &RoundSpec) -> bool {
    let with_defaults = |spec: &RoundSpec| {
        let mut spec = spec.clone();
        spec.retention = spec.retention.or(started.retention);
        spec.row_type.take_if(|_| asked.row_type.is_none() || started.row_type.is_none());
        spec.value_length.get_or_insert(ValueLength::UpTo(RoundSpec::DEFAULT_VALUE_BYTES));
        spec.expected_lookups.get_or_insert(RoundSpec::DEFAULT_EXPECTED_LOOKUPS);
        spec
    };
    let is_dropped = started.leaves_length_to_nodes() && asked.value_length.is_some()
        || started.expected_lookups.is_none() && asked.expected_lookups.is_some();
    !is_dropped && with_defaults(asked) == with_defaults(started)
}

impl FromStr for ExpectedWorkers {
    type Err = String;

    /// A number on its own is a count. To name a single worker whose name is a number, add a comma: `8,`.
    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok(count) = text.parse::<u32>() {
            return if count == 0 {
                Err("a round needs at least one worker".to_owned())
            } else {
                Ok(Self(Workers::Count(count)))
            };
        }
        let names: Vec<_> = text.strip_suffix(',').unwrap_or(text).split(',').map(str::to_owned).collect();
        if names.iter().any(String::is_empty) {
            return Err("worker names must not be empty".to_owned());
        }
        Ok(Self(Workers::Named(names)))
    }
}

impl Start {
    /// Starts the round unless it was already started with the same spec.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let spec = self.flags.spec_with_warning(session)?;
        let client = session.client()?;
        let known = match client.get_round(self.id.as_str()).await {
            Ok(round) => Some(round),
            Err(error) if error.known_reason() == Some(Reason::RoundNotFound) => None,
            Err(error) => return Err(error.into()),
        };
        if self.dry.dry_run {
            return self.show_dry_run(session, &spec, known.as_ref());
        }
        let round = client.start_round(self.id.clone(), &spec).await?;
        session.show_change(name(&round), "started", known.is_none(), RoundDocument::from(&round))
    }

    /// Shows what would be started, unless the id is taken. Only the cluster knows whether it has room for the round.
    fn show_dry_run(&self, session: &Session, spec: &RoundSpec, known: Option<&Round>) -> Result<Exit, Failure> {
        let Some(round) = known else {
            let document = PlanDocument { round_id: self.id.clone(), spec: SpecDocument::from(spec) };
            return session.show_dry_run(format!("round/{}", self.id), "started", true, document);
        };
        if !is_same_round(spec, &round.spec) {
            let why =
                format!("round {} already exists with a different spec; see silhouettectl round describe", round.id);
            return Err(Failure::WouldBeRefused(why));
        }
        session.show_dry_run(name(round), "started", false, RoundDocument::from(round))
    }
}

impl SpecFlags {
    /// The spec, with a warning if its lookups are costly.
    pub(super) fn spec_with_warning(&self, session: &Session) -> Result<RoundSpec, Failure> {
        let spec = self.spec()?;
        if has_costly_hint(&spec) {
            session.terminal.warn(&[format!(
                "--expected-lookups selects the full hint: above {} pairs, a reader's first lookup transfers several times as \
                 much as with --small-hint, which assumes circular security",
                RoundSpec::SMALL_ROUND_PAIRS
            )]);
        }
        Ok(spec)
    }

    fn spec(&self) -> Result<RoundSpec, Failure> {
        let mut spec = RoundSpec::new(self.workers.0.clone());
        spec.on_conflict = self.on_conflict;
        spec.on_deadline = self.on_deadline;
        spec.downloads = self.downloads;
        spec.absent_keys = self.absent_keys;
        spec.max_pairs = self.max_pairs;
        spec.max_key_bytes = self.max_key_bytes;
        spec.deadline = self.deadline;
        spec.retention = self.retention;
        spec.expected_lookups = self.expected_lookups;
        spec.small_hint = self.small_hint;
        spec.plain = self.plain;
        if let Some(bytes) = self.max_value_bytes {
            spec = spec.values_up_to(bytes);
        }
        if let Some(bytes) = self.fixed_value_bytes {
            spec = spec.values_of(bytes);
        }
        if let Some(row) = self.row_type {
            spec = spec.rows_of(row);
        }
        if let Some(value_type) = self.value_type {
            let length = spec.value_length;
            spec = spec.value_type(value_type);
            if length.is_some() && spec.value_length != length {
                let name = value_type.name();
                return Err(Failure::Usage(format!("values of type {name} have exactly 8 bytes; omit their length")));
            }
        }
        if self.absent_keys == AbsentKeys::Undefined && matches!(spec.accepted_length(), ValueLength::UpTo(_)) {
            let sentence = "--absent-keys undefined requires --fixed-value-bytes, or a numeric --value-type";
            return Err(Failure::Usage(sentence.to_owned()));
        }
        Ok(spec)
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        start: Start,
    }

    fn spec(line: &str) -> RoundSpec {
        try_spec(line).expect("the flags agree")
    }

    fn try_spec(line: &str) -> Result<RoundSpec, Failure> {
        Line::try_parse_from(["start", "r1"].into_iter().chain(line.split(' '))).expect("parses").start.flags.spec()
    }

    #[test]
    fn workers_are_a_count_or_names() {
        let workers = |text: &str| text.parse::<ExpectedWorkers>().map(|workers| workers.0);
        let named = |names: &[&str]| Workers::Named(names.iter().map(ToString::to_string).collect());
        assert_eq!(workers("8"), Ok(Workers::Count(8)));
        assert_eq!(workers("w0"), Ok(named(&["w0"])));
        assert_eq!(workers("alice,bob"), Ok(named(&["alice", "bob"])));
        assert_eq!(workers("8,"), Ok(named(&["8"])));
        for wrong in ["0", "", ",", "a,,b"] {
            assert!(workers(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn flags_make_a_spec() {
        assert_eq!(spec("--workers 8"), RoundSpec::for_workers(8));
        let full = "--workers a,b --max-pairs 100 --fixed-value-bytes 8 --on-conflict reject --deadline 10m \
                    --on-deadline seal --retention 7d --expected-lookups 40 --downloads forbidden --absent-keys undefined";
        let expected = RoundSpec::for_named_workers(["a", "b"])
            .max_pairs(100)
            .values_of(8)
            .deadline(Duration::from_mins(10))
            .seal_at_deadline()
            .retention(Duration::from_hours(7 * 24))
            .expected_lookups(40)
            .forbid_downloads()
            .leave_absent_keys_undefined();
        assert_eq!(spec(full), expected);
        let kept = RoundSpec::for_workers(1).retention(RoundSpec::NEVER).small_hint();
        assert_eq!(spec("--workers 1 --retention never --small-hint"), kept);
        assert_eq!(spec("--workers 1 --max-value-bytes 0").value_length, Some(ValueLength::UpTo(0)));
        let rule = |rule: &str| spec(&format!("--workers 1 --on-conflict {rule}")).on_conflict;
        assert_eq!(rule("first"), OnConflict::First);
        assert_eq!(rule("last"), OnConflict::Last);
    }

    #[test]
    fn a_numeric_type_fixes_the_length() {
        let numbers = RoundSpec::for_workers(1).value_type(silhouette_client::ValueType::I64);
        assert_eq!(spec("--workers 1 --value-type i64 --fixed-value-bytes 8"), numbers);
        assert_eq!(spec("--workers 1 --value-type i64 --absent-keys undefined"), numbers.leave_absent_keys_undefined());
        for flags in ["i64 --fixed-value-bytes 4", "f64 --max-value-bytes 8", "text --absent-keys undefined"] {
            assert!(
                matches!(try_spec(&format!("--workers 1 --value-type {flags}")), Err(Failure::Usage(_))),
                "{flags}"
            );
        }
    }
}
