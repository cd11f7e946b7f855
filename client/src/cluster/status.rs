//! Defines the status and the diagnostics of a node.

use std::{fmt, time::Duration};

use silhouette_proto::v1;

use super::{Configuration, Identity, LogIndex, Term};
use crate::{Error, MemberId, Round};

/// A node's status, as the node itself reports it.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct NodeStatus {
    /// Its identity.
    pub identity: Identity,
    /// Everything else. `cluster.proto` describes the fields.
    pub message: v1::GetStatusResponse,
}

impl NodeStatus {
    pub(super) fn from_response(message: v1::GetStatusResponse) -> Result<Self, Error> {
        Ok(Self { identity: Identity::from_response(message.identity.clone())?, message })
    }

    /// The leader, if it knows one.
    pub fn leader(&self) -> Option<MemberId> {
        MemberId::new(self.message.leader_id)
    }

    /// Whether it believes that it leads.
    pub fn leads(&self) -> bool {
        self.leader().is_some() && self.leader() == self.identity.member
    }

    /// Whether it is ready for requests, which means that every check passes.
    pub fn is_ready(&self) -> bool {
        self.message.checks.iter().all(|check| check.ok)
    }
}

/// A node's diagnostics. They never contain a published key or value.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Diagnostics {
    /// Version of the program.
    pub version: String,
    /// Its status; `None` while its storage is not open.
    pub status: Option<NodeStatus>,
    /// All readiness checks, present even if the rest of the status is not.
    pub checks: Vec<v1::Check>,
    /// Its cluster's configuration, as it has applied it; `None` if the node is not running as a member.
    pub configuration: Option<Configuration>,
    /// Membership changes that are still in its log, oldest first.
    pub changes: Vec<LoggedChange>,
    /// The first entry of its log.
    pub first_index: LogIndex,
    /// All rounds that it knows, as it has applied them. They may be behind the leader's.
    pub rounds: Vec<Round>,
    /// Its effective settings, in the format of a configuration file.
    pub settings: String,
    /// Its metrics, as returned to a scrape.
    pub metrics: String,
    /// What it could not read, and why.
    pub gaps: Vec<String>,
}

/// A membership change in a node's log.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoggedChange {
    /// Its position in the log.
    pub index: LogIndex,
    /// The term in which it was proposed.
    pub term: Term,
    /// Its parts; empty for the entry that ends a joint configuration.
    pub parts: Vec<(MemberId, ChangeKind)>,
    /// Cluster time at which it was proposed; `None` for the entry that ends a joint configuration.
    pub time: Option<Duration>,
}

/// What a membership change does to a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ChangeKind {
    /// The member becomes a learner and starts to replicate.
    AddLearner,
    /// The member becomes a voter.
    Promote,
    /// The member is removed permanently.
    Remove,
}

impl fmt::Display for ChangeKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::AddLearner => "add-learner",
            Self::Promote => "promote",
            Self::Remove => "remove",
        })
    }
}

impl Diagnostics {
    pub(super) fn from_response(response: v1::GetDiagnosticsResponse) -> Result<Self, Error> {
        let status = response.status.unwrap_or_default();
        Ok(Self {
            version: response.version,
            checks: status.checks.clone(),
            status: if status.identity.is_some() { Some(NodeStatus::from_response(status)?) } else { None },
            configuration: response.configuration.map(|given| Configuration::from_response(Some(given))).transpose()?,
            changes: response.changes.iter().map(read_change).collect(),
            first_index: LogIndex(response.first_index),
            rounds: response.rounds.into_iter().map(Round::from_wire).collect::<Result<_, _>>()?,
            settings: response.settings,
            metrics: response.metrics,
            gaps: response.gaps,
        })
    }
}

fn read_change(change: &v1::ConfigurationChange) -> LoggedChange {
    LoggedChange {
        index: LogIndex(change.index),
        term: Term(change.term),
        parts: change.changes.iter().filter_map(read_part).collect(),
        time: (change.cluster_time_ms > 0).then(|| Duration::from_millis(change.cluster_time_ms)),
    }
}

/// A part of a change; `None` if this version does not know its kind.
fn read_part(part: &v1::MemberChange) -> Option<(MemberId, ChangeKind)> {
    let kind = match part.action() {
        v1::MemberAction::AddLearner => ChangeKind::AddLearner,
        v1::MemberAction::Promote => ChangeKind::Promote,
        v1::MemberAction::Remove => ChangeKind::Remove,
        v1::MemberAction::Unspecified => return None,
    };
    Some((MemberId::new(part.member_id)?, kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_whose_storage_is_not_open_reports_its_checks() {
        let check = v1::Check { name: "voter".to_owned(), ..v1::Check::default() };
        let status = v1::GetStatusResponse { checks: vec![check], ..v1::GetStatusResponse::default() };
        let response = v1::GetDiagnosticsResponse { status: Some(status), ..v1::GetDiagnosticsResponse::default() };
        let diagnostics = Diagnostics::from_response(response).expect("it can be read");
        assert_eq!((diagnostics.status, diagnostics.configuration), (None, None));
        assert_eq!(diagnostics.checks[0].name, "voter");
    }

    #[test]
    fn a_change_is_read_with_its_parts() {
        let part = |member_id, action: v1::MemberAction| v1::MemberChange { member_id, action: action.into() };
        let changes = vec![part(2, v1::MemberAction::Promote), part(3, v1::MemberAction::Unspecified)];
        let response = v1::ConfigurationChange { index: 9, term: 2, changes, cluster_time_ms: 1_500 };
        let change = read_change(&response);
        assert_eq!((change.index.get(), change.term.get()), (9, 2));
        assert_eq!(change.parts, [(MemberId::new(2).expect("not 0"), ChangeKind::Promote)]);
        assert_eq!(change.time, Some(Duration::from_millis(1_500)));
    }
}
