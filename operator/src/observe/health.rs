//! Interprets what a node reports about its own condition.

use silhouette_proto::{Reason, v1::Check};

use crate::{nodes::NodeReport, observed::NodeHealth};

/// Readiness checks that also fail in healthy clusters for a while, with a sentence for each: the nodes' own messages
/// contain times. The first one that fails is shown.
const TRANSIENT_CHECKS: [(&str, &str); 4] = [
    ("leader", "has not heard from a leader"),
    ("caught-up", "has not caught up with the cluster since it started"),
    ("apply-lag", "is slow to apply what the cluster has decided"),
    ("rounds-held", "does not have the encodings of all rounds yet"),
];

/// Maximum length of a node's text in the status, in bytes.
const MAX_LENGTH: usize = 512;

pub(super) fn health(report: &NodeReport) -> NodeHealth {
    let status = &report.status;
    let failed = |name: &str| status.checks.iter().find(|check| check.name == name && !check.ok);
    let disk_fault = failed("disk").map(|check| truncated(&check.message));
    // A node refuses calls as soon as a write has failed. Its checks run at intervals, and may not show that yet.
    let has_failed = report.refusal.as_deref() == Some(Reason::StorageFailed.as_str());
    NodeHealth {
        disk_fault: disk_fault.or_else(|| has_failed.then(|| "a write has failed".to_owned())),
        disk_reason: failed("disk").map_or_default(Check::reason),
        fence: unless_empty(&status.fence),
        unmet: TRANSIENT_CHECKS
            .iter()
            .find(|(name, _)| failed(name).is_some())
            .map(|(_, sentence)| (*sentence).to_owned()),
        damaged_round: status.degradations.first().map(|damage| truncated(&damage.round_id)),
        storage_damage: unless_empty(&status.storage_damage),
    }
}

fn unless_empty(message: &str) -> Option<String> {
    (!message.is_empty()).then(|| truncated(message))
}

fn truncated(original: &str) -> String {
    original[..original.floor_char_boundary(MAX_LENGTH)].to_owned()
}

#[cfg(test)]
mod tests {
    use silhouette_proto::v1::{CheckReason, Degradation, GetStatusResponse, Identity};

    use super::*;

    fn report(checks: &[(&str, &str)]) -> NodeReport {
        let check = |(name, message): &(&str, &str)| Check {
            name: (*name).to_owned(),
            ok: message.is_empty(),
            message: (*message).to_owned(),
            ..Check::default()
        };
        let status = GetStatusResponse { checks: checks.iter().map(check).collect(), ..<_>::default() };
        NodeReport { identity: Identity::default(), status, configuration: None, refusal: None }
    }

    #[test]
    fn a_healthy_node_reports_no_problems() {
        assert_eq!(health(&report(&[("disk", ""), ("leader", "")])), NodeHealth::default());
    }

    #[test]
    fn a_failed_disk_is_known_from_the_check_or_from_a_refusal() {
        let full = "No space left on device";
        assert_eq!(health(&report(&[("disk", full)])).disk_fault.as_deref(), Some(full));
        let refused = |reason: Reason| NodeReport { refusal: Some(reason.to_string()), ..report(&[("disk", "")]) };
        assert_eq!(health(&refused(Reason::StorageFailed)).disk_fault.as_deref(), Some("a write has failed"));
        assert_eq!(health(&refused(Reason::NoLeader)).disk_fault, None);
    }

    #[test]
    fn the_kind_of_a_disk_fault_comes_from_its_reason_and_an_unknown_kind_counts_as_the_worst() {
        let kind = |reason: i32| {
            let mut stopped = report(&[("disk", "is ahead of its leader")]);
            stopped.status.checks[0].reason = reason;
            let health = health(&stopped);
            (health.is_ahead_of_leader(), health.may_be_ahead_of_leader(), health.is_copy())
        };
        assert_eq!(kind(CheckReason::AheadOfLeader.into()), (true, true, false));
        assert_eq!(kind(CheckReason::CopyOfRunningMember.into()), (false, false, true));
        assert_eq!([0, 999].map(kind), [(false, true, false); 2]);
    }

    #[test]
    fn a_fence_is_reported_with_its_whole_cause() {
        let mut fenced = report(&[("not-fenced", "..")]);
        fenced.status.fence = "its pairs of round r cannot be read: bad; worse".to_owned();
        assert_eq!(health(&fenced).fence.as_deref(), Some("its pairs of round r cannot be read: bad; worse"));
    }

    #[test]
    fn durations_are_left_out_of_messages() {
        let lagging = report(&[("leader", "has not heard from a leader for 12.3 s"), ("caught-up", "has not")]);
        assert_eq!(health(&lagging).unmet.as_deref(), Some("has not heard from a leader"));
    }

    #[test]
    fn a_damaged_round_is_named() {
        let mut damaged = report(&[]);
        damaged.status.degradations = vec![Degradation { round_id: "levels-1".to_owned(), ..<_>::default() }];
        assert_eq!(health(&damaged).damaged_round.as_deref(), Some("levels-1"));
    }
}
