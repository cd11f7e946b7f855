//! Defines the status and the diagnostics of a node.

use std::{
    fmt,
    time::{Duration, SystemTime},
};

use silhouette_proto::v1;

use super::{Configuration, Identity, LogIndex, Term};
use crate::{Error, MemberId, Round};

/// One of the checks that decide whether a node is ready.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Check {
    /// A stable name, such as `leader` or `rounds-held`.
    pub name: String,
    /// Whether it passes.
    pub ok: bool,
    /// An explanation for people if it fails. Its wording may change.
    pub message: String,
    /// Why it fails, if that calls for a particular remedy.
    pub reason: Option<CheckReason>,
}

/// Why a [`Check`] fails, for programs to branch on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum CheckReason {
    /// Of `disk`: the disk has lost writes that it had synced.
    LostWrites,
    /// Of `disk`: the member has committed entries that its leader does not have. Its data is sound.
    AheadOfLeader,
    /// Of `disk`: another member of its cluster was recovered, and has founded a new one. Its data is sound.
    GivenUp,
    /// Of `disk`: the data directory is a copy, whose original runs at another address. Its data is sound.
    CopyOfRunningMember,
    /// Of `disk`: the data directory was moved, unmounted or replaced while the node ran.
    DirectoryMoved,
    /// Of `disk`: the node or its machine has too many open files.
    TooManyOpenFiles,
    /// Of `rounds-held`: the node has the files of a round, but cannot read them.
    FilesUnreadable,
    /// Of `disk`: the disk is full, read-only or broken, or its data is damaged.
    StorageFailed,
}

/// How far a member has replicated, as its leader sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Replication {
    /// The member.
    pub member: MemberId,
    /// Highest log position that is known to be on its disk.
    pub matched: LogIndex,
    /// Whether it answered recently.
    pub active: bool,
    /// Number of Ready rounds that it does not hold, according to its own reports.
    pub rounds_missing: u32,
    /// How long the leader has not heard from it, counted at most from the start of the leader's term.
    pub silence: Duration,
    /// Whether it has caught up far enough to be promoted if it is a learner.
    pub caught_up: bool,
}

/// A Ready round whose encoding on a node differs from the one that the members agreed on. The node does not serve the
/// damaged data.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Degradation {
    /// The round's id.
    pub round_id: String,
    /// Its uid.
    pub round_uid: String,
    /// What is damaged, and what the node does about it.
    pub message: String,
}

/// Space in the file system of a node's data directory, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct DiskSpace {
    /// Space available to the node.
    pub free_bytes: u64,
    /// Total size.
    pub total_bytes: u64,
}

/// The transport security of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TlsStatus {
    /// Whether it still accepts callers in plaintext, who may do everything.
    pub accepts_plaintext: bool,
    /// Number of addresses that called in plaintext or without credentials within the last 15 minutes.
    pub plaintext_callers: u32,
    /// SHA-256 fingerprint of its certificate.
    pub certificate: String,
    /// When the first certificate of `chain` expires.
    pub certificate_expires: SystemTime,
    /// Fingerprints of the authorities that it trusts.
    pub authorities: Vec<String>,
    /// Why it cannot use the files that are in its directory now.
    pub problem: Option<String>,
    /// Digest of its `access.yaml` and its revocation lists, if it reports one.
    pub rules_digest: Option<String>,
    /// Number of replicated revocations that it has applied.
    pub revocations: u64,
    /// The certificates that it presents, each followed by its intermediates and its authority.
    pub chain: Vec<ChainLink>,
    /// Some of the addresses that `plaintext_callers` counts.
    pub plaintext_addresses: Vec<String>,
    /// Whether it knows that its own certificate is revoked.
    pub revoked: bool,
    /// Addresses of nodes that it recently refused to connect to, because their certificates are revoked.
    pub revoked_peers: Vec<String>,
}

/// A certificate that a node needs for clients and other nodes to accept it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChainLink {
    /// Which one it is, such as `tls.crt` or `the intermediate "Issuing 2" of tls.crt`.
    pub name: String,
    /// When it became valid.
    pub valid_from: SystemTime,
    /// When it expires.
    pub expires: SystemTime,
}

/// A node's status, as the node itself reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeStatus {
    /// Its identity.
    pub identity: Identity,
    /// Its term.
    pub term: Term,
    /// The leader, if it knows one.
    pub leader: Option<MemberId>,
    /// Its last log entry.
    pub last_index: LogIndex,
    /// The term of that entry.
    pub last_term: Term,
    /// The first entry that is still in its log.
    pub first_index: LogIndex,
    /// The last entry that it knows to be committed.
    pub commit_index: LogIndex,
    /// The last entry that it has applied.
    pub applied_index: LogIndex,
    /// Size of its data directory in bytes.
    pub disk_bytes: u64,
    /// Space in the file system of its data directory, if known.
    pub disk_space: Option<DiskSpace>,
    /// Number of Ready rounds that it holds.
    pub rounds_held: u32,
    /// Number of all rounds that it knows, except those that no longer exist.
    pub rounds_known: u32,
    /// All readiness checks.
    pub checks: Vec<Check>,
    /// Whether it is shutting down.
    pub draining: bool,
    /// How far each member has replicated; empty unless it leads.
    pub replication: Vec<Replication>,
    /// The members that keep it from raising the cluster's version, because they do not answer or run an old release; empty
    /// unless it leads.
    pub upgrade_blockers: Vec<MemberId>,
    /// Number of Ready rounds that less than a majority of the voters holds. Only the leader's number is reliable; that
    /// of other members may be outdated.
    pub rounds_at_risk: u32,
    /// The ids of up to 16 of those rounds that are [lost](crate::Round::lost).
    pub lost_rounds: Vec<String>,
    /// Number of Open rounds, if none of them is getting publications and they leave no room for another like them. Only the
    /// leader reports it.
    pub blocking_rounds: u32,
    /// Whether those rounds have reached the limit on open rounds, so that every new round is refused.
    pub blocks_all_rounds: bool,
    /// If it has fenced itself and stopped serving: why.
    pub fence: Option<String>,
    /// Damage in its data directory that it cannot repair. It keeps serving, but may not start again.
    pub storage_damage: Option<String>,
    /// Rounds whose data on this node is damaged and not repaired yet.
    pub degradations: Vec<Degradation>,
    /// Its transport security, if it has any.
    pub tls: Option<TlsStatus>,
}

impl NodeStatus {
    /// Whether it believes that it leads.
    pub fn leads(&self) -> bool {
        self.leader.is_some() && self.leader == self.identity.member
    }

    /// Whether it is ready for requests, which means that every check passes.
    pub fn is_ready(&self) -> bool {
        self.checks.iter().all(|check| check.ok)
    }
}

/// Reads a node's status off the wire.
pub(super) fn read_status(status: v1::GetStatusResponse) -> Result<NodeStatus, Error> {
    Ok(NodeStatus {
        identity: Identity::from_response(status.identity)?,
        term: Term(status.term),
        leader: MemberId::new(status.leader_id),
        last_index: LogIndex(status.last_index),
        last_term: Term(status.last_term),
        first_index: LogIndex(status.first_index),
        commit_index: LogIndex(status.commit_index),
        applied_index: LogIndex(status.applied_index),
        disk_bytes: status.disk_bytes,
        disk_space: (status.disk_total_bytes > 0)
            .then_some(DiskSpace { free_bytes: status.disk_free_bytes, total_bytes: status.disk_total_bytes }),
        rounds_held: status.rounds_held,
        rounds_known: status.rounds_known,
        checks: status.checks.into_iter().map(read_check).collect(),
        draining: status.draining,
        replication: status.progress.iter().filter_map(read_replication).collect(),
        upgrade_blockers: status.upgrade_blocker_ids.into_iter().filter_map(MemberId::new).collect(),
        rounds_at_risk: status.rounds_at_risk,
        lost_rounds: status.lost_round_ids,
        blocking_rounds: status.blocking_rounds,
        blocks_all_rounds: status.blocks_all_rounds,
        fence: Some(status.fence).filter(|fence| !fence.is_empty()),
        storage_damage: Some(status.storage_damage).filter(|damage| !damage.is_empty()),
        degradations: status.degradations.into_iter().map(read_degradation).collect(),
        tls: status.tls.map(read_tls),
    })
}

fn read_tls(tls: v1::TlsStatus) -> TlsStatus {
    let time = |ms| SystemTime::UNIX_EPOCH + Duration::from_millis(ms);
    let link = |link: v1::ChainLink| ChainLink {
        name: link.name,
        valid_from: time(link.valid_from_ms),
        expires: time(link.expires_ms),
    };
    TlsStatus {
        accepts_plaintext: tls.accepts_plaintext,
        plaintext_callers: tls.plaintext_callers,
        certificate: tls.certificate,
        certificate_expires: time(tls.certificate_expires_ms),
        authorities: tls.authorities,
        problem: Some(tls.problem).filter(|problem| !problem.is_empty()),
        rules_digest: Some(tls.rules_digest).filter(|digest| !digest.is_empty()),
        revocations: tls.revocations,
        chain: tls.chain.into_iter().map(link).collect(),
        plaintext_addresses: tls.plaintext_addresses,
        revoked: tls.revoked,
        revoked_peers: tls.revoked_peers,
    }
}

/// Reads a check off the wire.
pub(super) fn read_check(check: v1::Check) -> Check {
    let reason = match check.reason() {
        v1::CheckReason::Unspecified => None,
        v1::CheckReason::LostWrites => Some(CheckReason::LostWrites),
        v1::CheckReason::AheadOfLeader => Some(CheckReason::AheadOfLeader),
        v1::CheckReason::GivenUp => Some(CheckReason::GivenUp),
        v1::CheckReason::CopyOfRunningMember => Some(CheckReason::CopyOfRunningMember),
        v1::CheckReason::DirectoryMoved => Some(CheckReason::DirectoryMoved),
        v1::CheckReason::TooManyOpenFiles => Some(CheckReason::TooManyOpenFiles),
        v1::CheckReason::FilesUnreadable => Some(CheckReason::FilesUnreadable),
        v1::CheckReason::StorageFailed => Some(CheckReason::StorageFailed),
    };
    Check { name: check.name, ok: check.ok, message: check.message, reason }
}

fn read_degradation(degradation: v1::Degradation) -> Degradation {
    Degradation { round_id: degradation.round_id, round_uid: degradation.round_uid, message: degradation.message }
}

fn read_replication(progress: &v1::Progress) -> Option<Replication> {
    Some(Replication {
        member: MemberId::new(progress.member_id)?,
        matched: LogIndex(progress.matched_index),
        active: progress.active,
        rounds_missing: progress.rounds_missing,
        silence: Duration::from_millis(progress.silent_ms),
        caught_up: progress.caught_up,
    })
}

/// A node's diagnostics. They never contain a published key or value.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Diagnostics {
    /// Version of the program.
    pub version: String,
    /// Its status; `None` while its storage is not open.
    pub status: Option<NodeStatus>,
    /// All readiness checks, present even if the rest of the status is not.
    pub checks: Vec<Check>,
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
            checks: status.checks.iter().cloned().map(read_check).collect(),
            status: if status.identity.is_some() { Some(read_status(status)?) } else { None },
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
    fn a_check_has_a_reason_only_if_this_version_knows_it() {
        let read = |reason| read_check(v1::Check { reason, ..v1::Check::default() }).reason;
        assert_eq!(read(v1::CheckReason::LostWrites.into()), Some(CheckReason::LostWrites));
        assert_eq!([read(0), read(1_000)], [None, None]);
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
