//! Renders rounds for documents and tables. Names are those of the gRPC interface.

use std::time::Duration;

use serde::Serialize;
use silhouette_client::{EncodingStatus, Plaintext, Round, RoundOption as _, RoundSpec, ValueLength, Workers};

use super::hashed_list::HashedListDocument;
use crate::{
    output::{Table, age, milliseconds, or_none, size_cell},
    value_type::ValueType,
};

/// A round's name with its kind, such as `round/r1`.
pub(crate) fn name(round: &Round) -> String {
    format!("round/{}", round.id)
}

/// A round, as a document. Values that are not known yet are null; times are cluster time in milliseconds.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RoundDocument {
    round_id: String,
    round_uid: String,
    phase: String,
    failure_reason: Option<String>,
    spec: SpecDocument,
    workers_published: u32,
    workers_expected: u32,
    workers: Vec<WorkerDocument>,
    capacity: Option<u64>,
    reserved_bytes: u64,
    encoding_digest: Option<String>,
    members: Vec<MemberDocument>,
    reseal: u32,
    started_ms: u64,
    sealed_ms: Option<u64>,
    ready_ms: Option<u64>,
    cluster_time_ms: u64,
    /// Left out until a hashed round has its manifest.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) hashed_list: Option<HashedListDocument>,
    /// The other parts of the list whose manifest this round has.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    part_uids: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_part: bool,
}

/// A round's spec, as a document. Either `workerCount` or `workers` is null. So is a length or a number of lookups that
/// was left out.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SpecDocument {
    worker_count: Option<u32>,
    workers: Option<Vec<String>>,
    max_pairs: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    max_key_bytes: Option<u32>,
    max_value_bytes: Option<u32>,
    fixed_value_bytes: Option<u32>,
    on_conflict: &'static str,
    deadline_ms: Option<u64>,
    on_deadline: &'static str,
    retention_ms: Option<u64>,
    expected_lookups: Option<u32>,
    downloads: &'static str,
    absent_keys: &'static str,
    value_type: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    row_type: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    small_hint: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    plain: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    hashed: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct WorkerDocument {
    worker: String,
    published: bool,
    staged_chunks: u64,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct MemberDocument {
    member_id: u64,
    encoding: &'static str,
    plaintext: &'static str,
}

impl From<&Round> for RoundDocument {
    fn from(round: &Round) -> Self {
        let workers = round.workers.iter().map(|worker| WorkerDocument {
            worker: worker.worker.clone(),
            published: worker.published,
            staged_chunks: worker.staged_chunks,
        });
        let members = round.members.iter().map(|member| MemberDocument {
            member_id: member.member.get(),
            encoding: encoding(member.encoding),
            plaintext: plaintext(member.plaintext),
        });
        Self {
            round_id: round.id.clone(),
            round_uid: round.uid.to_string(),
            phase: round.phase.to_string(),
            failure_reason: round.failure.clone(),
            spec: (&round.spec).into(),
            workers_published: round.workers_published,
            workers_expected: round.workers_expected,
            workers: workers.collect(),
            capacity: round.capacity,
            reserved_bytes: round.reserved_bytes,
            encoding_digest: round.encoding_digest.map(|digest| digest.to_string()),
            members: members.collect(),
            reseal: round.reseal,
            started_ms: milliseconds(round.started),
            sealed_ms: round.sealed.map(milliseconds),
            ready_ms: round.ready.map(milliseconds),
            cluster_time_ms: milliseconds(round.cluster_time),
            hashed_list: round.hashed_list().as_ref().map(HashedListDocument::from),
            part_uids: round.parts.iter().map(ToString::to_string).collect(),
            is_part: round.is_part,
        }
    }
}

impl From<&RoundSpec> for SpecDocument {
    fn from(spec: &RoundSpec) -> Self {
        let (worker_count, workers) = match &spec.workers {
            Workers::Count(count) => (Some(*count), None),
            Workers::Named(names) => (None, Some(names.clone())),
        };
        let (max_value_bytes, fixed_value_bytes) = match spec.value_length {
            None => (None, None),
            Some(ValueLength::UpTo(bytes)) => (Some(bytes), None),
            Some(ValueLength::Exactly(bytes)) => (None, Some(bytes)),
        };
        Self {
            worker_count,
            workers,
            max_pairs: spec.max_pairs,
            max_key_bytes: spec.max_key_bytes,
            max_value_bytes,
            fixed_value_bytes,
            on_conflict: spec.on_conflict.name(),
            deadline_ms: spec.deadline.map(milliseconds),
            on_deadline: spec.on_deadline.name(),
            retention_ms: spec.retention.map(milliseconds),
            expected_lookups: spec.expected_lookups,
            downloads: spec.downloads.name(),
            absent_keys: spec.absent_keys.name(),
            value_type: value_type(spec),
            row_type: spec.row_type.map(|row| row.to_string()),
            small_hint: spec.small_hint,
            plain: spec.plain,
            hashed: spec.hashed,
        }
    }
}

/// A round, as a row of a table.
#[derive(Debug)]
pub(super) struct RoundRow {
    pub(super) id: String,
    pub(super) phase: String,
    workers_published: u32,
    workers_expected: u32,
    capacity: Option<u64>,
    values: String,
    uid: String,
    reserved_bytes: u64,
    age: Duration,
    /// The round with the manifest, if this is a part of a list in several parts.
    pub(super) list: Option<String>,
}

impl From<&Round> for RoundRow {
    fn from(round: &Round) -> Self {
        Self {
            id: round.id.clone(),
            phase: round.phase.to_string(),
            workers_published: round.workers_published,
            workers_expected: round.workers_expected,
            capacity: round.capacity,
            values: value_length(round.spec.accepted_length()),
            uid: round.uid.to_string(),
            reserved_bytes: round.reserved_bytes,
            age: round.age(),
            list: None,
        }
    }
}

impl RoundRow {
    /// An empty table of rounds. It has the column `LIST` only if some rounds are parts.
    pub(super) fn table(wide: bool, has_parts: bool) -> Table {
        let more = if wide { &["VALUES", "UID", "DISK"][..] } else { &[] };
        let more = has_parts.then_some("LIST").into_iter().chain(more.iter().copied());
        Table::new(["NAME", "PHASE", "WORKERS", "CAPACITY"], more, "AGE")
    }

    /// Adds the row to a table.
    pub(super) fn add_to(&self, table: &mut Table, wide: bool, has_parts: bool) {
        let cells = [
            self.id.clone(),
            self.phase.clone(),
            format!("{}/{}", self.workers_published, self.workers_expected),
            or_none(self.capacity),
        ];
        let disk = size_cell(self.reserved_bytes);
        let more = if wide { vec![self.values.clone(), self.uid.clone(), disk] } else { vec![] };
        let list = has_parts.then(|| or_none(self.list.as_ref()));
        table.row(cells, list.into_iter().chain(more), age(self.age));
    }
}

/// The length of values, such as `<=64B` or `8B`.
pub(super) fn value_length(length: ValueLength) -> String {
    match length {
        ValueLength::UpTo(bytes) => format!("<={bytes}B"),
        ValueLength::Exactly(bytes) => format!("{bytes}B"),
    }
}

pub(crate) fn encoding(status: EncodingStatus) -> &'static str {
    match status {
        EncodingStatus::Encoded => "encoded",
        EncodingStatus::Failed => "failed",
        // A status that this version does not know at least does not mean that the encoding is done.
        _ => "pending",
    }
}

pub(crate) fn plaintext(plaintext: Plaintext) -> &'static str {
    match plaintext {
        Plaintext::Destroyed => "destroyed",
        _ => "held",
    }
}

pub(super) fn value_type(spec: &RoundSpec) -> Option<&'static str> {
    spec.value_type.map(ValueType::name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(id: &str, phase: &str, capacity: Option<u64>) -> RoundRow {
        RoundRow {
            id: id.to_owned(),
            phase: phase.to_owned(),
            workers_published: 3,
            workers_expected: 8,
            capacity,
            values: value_length(ValueLength::UpTo(64)),
            uid: "00112233445566778899aabbccddeeff".to_owned(),
            reserved_bytes: 3 << 19,
            age: Duration::from_secs(200),
            list: None,
        }
    }

    fn render(wide: bool) -> String {
        let mut table = RoundRow::table(wide, false);
        row("levels/1", "Ready", Some(1_024)).add_to(&mut table, wide, false);
        row("r2", "Open", None).add_to(&mut table, wide, false);
        table.render()
    }

    #[test]
    fn rounds_are_listed_name_first_and_age_last() {
        let expected = "\
NAME       PHASE   WORKERS   CAPACITY   AGE
levels/1   Ready   3/8       1024       3m20s
r2         Open    3/8       <none>     3m20s
";
        assert_eq!(render(false), expected);
        let expected = "\
NAME       PHASE   WORKERS   CAPACITY   VALUES   UID                                DISK      AGE
levels/1   Ready   3/8       1024       <=64B    00112233445566778899aabbccddeeff   1.50MiB   3m20s
r2         Open    3/8       <none>     <=64B    00112233445566778899aabbccddeeff   1.50MiB   3m20s
";
        assert_eq!(render(true), expected);
    }

    #[test]
    fn a_length_that_is_left_out_is_null_and_allows_longer_values_without_a_bound() {
        let shown = |spec: &RoundSpec| (SpecDocument::from(spec).max_value_bytes, value_length(spec.accepted_length()));
        assert_eq!(shown(&RoundSpec::for_workers(2)), (None, "<=1024B".to_owned()));
        assert_eq!(shown(&RoundSpec::for_workers(2).max_pairs(9)), (None, "<=64B".to_owned()));
    }

    #[test]
    fn a_spec_is_spelt_as_in_the_grpc_interface() {
        let spec = RoundSpec::for_named_workers(["a", "b"]).values_of(8).deadline(Duration::from_mins(10));
        let expected = serde_json::json!({
            "workerCount": null,
            "workers": ["a", "b"],
            "maxPairs": null,
            "maxValueBytes": null,
            "fixedValueBytes": 8,
            "onConflict": "reject",
            "deadlineMs": 600_000,
            "onDeadline": "fail",
            "retentionMs": null,
            "expectedLookups": null,
            "downloads": "allowed",
            "absentKeys": "reported",
            "valueType": null,
        });
        assert_eq!(serde_json::to_value(SpecDocument::from(&spec)).expect("serialises"), expected);
        assert_eq!(SpecDocument::from(&RoundSpec::for_workers(2)).worker_count, Some(2));
    }
}
