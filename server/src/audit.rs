//! The audit log: one line for each change and each refusal, with who asked, from where, for what, and the outcome.
//!
//! # Invariants
//! - Reads that succeed leave no line, since a record of who looked something up, and when, is itself sensitive.
//! - A line has the code of a reason and never its message, which may contain a key or a number of pairs.
//! - Refusals beyond a rate are only counted. Changes are never dropped: while too many lines wait, the node refuses
//!   further changes.
//! - The leader writes the line of a forwarded call, since the member that forwarded it may not survive it.
//! - An `Exchange` has the lines of the calls that it stands for. That of its publication does not wait for the round.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use http::HeaderMap;
use prometheus_client::metrics::counter::Counter;
use silhouette_telemetry::{AUDIT_TARGET, audit_backlog_bytes};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use crate::{
    access::{CallRecord, Facts},
    config::LogSection,
    error::{ApiError, Reason},
    ids::{RoundId, WorkerName},
    telemetry::{Metrics, code_name},
};

/// About 100,000 lines.
const MAX_BACKLOG_BYTES: usize = 32 << 20;

/// The methods that change something.
const CHANGES: [&str; 20] = [
    "StartRound",
    "PublishValues",
    "PublishBatch",
    "SealRound",
    "AttachManifest",
    "DeleteRound",
    "JoinRun",
    "LeaveRun",
    "DeleteRun",
    "Bootstrap",
    "AllocateMember",
    "Join",
    "ChangeMembers",
    "TransferLeadership",
    "RaiseVersion",
    "SetLimits",
    "Revoke",
    "LearnPeers",
    "Recover",
    "SetLogLevel",
];

/// The audit log of a node.
#[derive(Debug)]
pub(crate) struct AuditLog {
    is_enabled: bool,
    /// Separate rates, so that strangers cannot drown out what known callers were refused.
    of_strangers: DefaultDirectRateLimiter,
    of_known_callers: DefaultDirectRateLimiter,
    skipped: Counter,
    skipped_since_last_line: AtomicU64,
}

impl AuditLog {
    pub(crate) fn new(section: &LogSection, metrics: &Metrics) -> Arc<Self> {
        let rate = || RateLimiter::direct(Quota::per_second(section.audit_refusals_per_second));
        Arc::new(Self {
            is_enabled: section.audit,
            of_strangers: rate(),
            of_known_callers: rate(),
            skipped: metrics.limits().skipped_audit_lines(),
            skipped_since_last_line: AtomicU64::new(0),
        })
    }

    /// Begins the record of a call. `action` must not be text of the caller's choice.
    pub(crate) fn begin(self: &Arc<Self>, action: &str, request_id: String, facts: Facts) -> AuditedCall {
        let is_change = CHANGES.contains(&action);
        let (log, action) = (Arc::clone(self), action.to_owned());
        AuditedCall { log, action, is_change, request_id, facts, is_over: false, next_action: None }
    }

    /// Begins the record of an `Exchange`.
    pub(crate) fn begin_exchange(self: &Arc<Self>, request_id: String, facts: Facts) -> AuditedCall {
        let mut call = self.begin("PublishBatch", request_id, facts);
        call.next_action = Some("WatchRound");
        call
    }

    /// Records a refusal that belongs to no client's call.
    pub(crate) fn refuse(&self, action: &str, facts: &Facts, reason: Reason) {
        self.write_refusal(action, None, &facts.record(), reason.as_str());
    }

    fn write_refusal(&self, action: &str, request_id: Option<&str>, facts: &CallRecord, outcome: &str) {
        let rate = if facts.caller.is_some() { &self.of_known_callers } else { &self.of_strangers };
        if audit_backlog_bytes() <= MAX_BACKLOG_BYTES && rate.check().is_ok() {
            self.write(action, request_id, facts, outcome);
        } else if self.is_enabled {
            self.skipped.inc();
            self.skipped_since_last_line.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn write(&self, action: &str, request_id: Option<&str>, facts: &CallRecord, outcome: &str) {
        if !self.is_enabled {
            return;
        }
        let skipped = Some(self.skipped_since_last_line.swap(0, Ordering::Relaxed)).filter(|count| *count > 0);
        // Names are written as strings, which both formats quote and escape.
        tracing::info!(
            target: AUDIT_TARGET,
            parent: None,
            caller = facts.caller.as_deref().unwrap_or("anonymous"),
            credential = facts.credential,
            address = facts.address.map_or_else(|| "unknown".to_owned(), |address| address.to_string()),
            via = facts.via.map(|address| address.to_string()),
            action,
            round = facts.round.as_ref().map(RoundId::as_str),
            round_uid = facts.round_uid.map(|uid| uid.to_string()),
            worker = facts.worker.as_ref().map(WorkerName::as_str),
            detail = facts.detail,
            outcome,
            request_id,
            client_version = facts.client_version.as_ref().and_then(|version| version.to_str().ok()),
            skipped_refusals = skipped,
            "audit"
        );
    }
}

/// A call that may need a line. If it is dropped before it ends, it was cancelled.
#[derive(Debug)]
pub(crate) struct AuditedCall {
    log: Arc<AuditLog>,
    action: String,
    is_change: bool,
    request_id: String,
    facts: Facts,
    is_over: bool,
    /// The read that the call goes on as, once its response has begun.
    next_action: Option<&'static str>,
}

/// How a call has ended.
enum End<'a> {
    Done,
    Refused(&'a str),
    /// It may or may not have changed something.
    Open(&'a str),
    /// The client is to repeat it, here or at another node.
    Repeated,
}

impl AuditedCall {
    /// Fails if this is a change whose line could not be kept.
    pub(crate) fn check_backlog(&self) -> Result<(), ApiError> {
        if self.is_change && audit_backlog_bytes() > MAX_BACKLOG_BYTES {
            Err(ApiError::AuditLogBlocked)
        } else {
            Ok(())
        }
    }

    /// Ends the call if these headers or trailers contain its status.
    pub(crate) fn end_with(&mut self, headers: &HeaderMap) {
        let Some(status) = Status::from_header_map(headers) else { return self.begin_next_action() };
        let reason = status.get_details_error_info().and_then(|info| Reason::from_name(&info.reason));
        self.end(&match (status.code(), reason) {
            (Code::Ok, _) => End::Done,
            (_, Some(reason @ Reason::OutcomeUnknown)) => End::Open(reason.as_str()),
            (Code::Unavailable, _) => End::Repeated,
            (_, Some(Reason::Mirror)) if !self.is_change => End::Repeated,
            // Clients ask whether a round exists before they start it. By its uid, the round may be one that is hidden.
            (_, Some(Reason::RoundNotFound)) if !self.is_change && self.facts.record().round_uid.is_none() => End::Done,
            (_, Some(reason)) => End::Refused(reason.as_str()),
            (code, None) => End::Refused(code_name(code)),
        });
    }

    fn begin_next_action(&mut self) {
        let Some(action) = self.next_action.take() else { return };
        self.end(&End::Done);
        (self.action, self.is_change, self.is_over) = (action.to_owned(), false, false);
        let mut facts = self.facts.record();
        (facts.is_forwarded, facts.has_started_round) = (false, false);
    }

    /// Ends a call that the node has cut off, because its caller's rights have changed.
    pub(crate) fn cut_off(&mut self, reason: Reason) {
        match reason.code() {
            Code::Unavailable if self.is_change => self.end(&End::Open(Reason::OutcomeUnknown.as_str())),
            _ if self.is_change => self.end(&End::Open(reason.as_str())),
            Code::Unavailable => self.end(&End::Repeated),
            _ => self.end(&End::Refused(reason.as_str())),
        }
    }

    fn end(&mut self, end: &End<'_>) {
        let facts = self.facts.record();
        if std::mem::replace(&mut self.is_over, true) || facts.is_forwarded {
            return;
        }
        let (action, request_id) = (&self.action, Some(self.request_id.as_str()));
        if facts.has_started_round && action != "StartRound" {
            self.log.write("StartRound", request_id, &facts, code_name(Code::Ok));
        }
        match if facts.has_succeeded { &End::Done } else { end } {
            End::Done if self.is_change => self.log.write(action, request_id, &facts, code_name(Code::Ok)),
            End::Open(outcome) if self.is_change => self.log.write(action, request_id, &facts, outcome),
            End::Refused(outcome) => self.log.write_refusal(action, request_id, &facts, outcome),
            End::Done | End::Open(_) | End::Repeated => {}
        }
    }
}

impl Drop for AuditedCall {
    fn drop(&mut self) {
        self.end(&End::Open(code_name(Code::Cancelled)));
    }
}
