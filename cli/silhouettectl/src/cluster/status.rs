//! `silhouettectl cluster status`: shows the state of every node, problems, and what to do about them.

mod findings;

use std::{
    collections::HashSet,
    time::{Duration, SystemTime},
};

use clap::Args;
pub(crate) use findings::{Finding, findings};
use futures::future::join;
use serde::Serialize;
use silhouette_client::{Client, Error, MemberId, NodeStatus, Reason};
use silhouette_proto::v1::{self, CheckReason};
use silhouette_tls::Life;
use tokio::time::timeout;

use super::members::{AddressesDocument, ConfigurationDocument};
use crate::{
    failure::{Exit, Failure},
    output::{Table, View, or_none, size_cell},
    session::Session,
};

/// How long to wait for the series unless `--timeout` is given. The status is needed most when the cluster does not answer.
const LISTING_TIMEOUT: Duration = Duration::from_secs(5);

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl cluster status
  silhouettectl cluster status -o wide
  silhouettectl cluster status -o json | jq '.nodes[] | select(.ready | not)'
  silhouettectl cluster status -o json | jq -r '.findings[].command'",
    after_help = "\
Problems are listed below the table, worst first: what was observed, why it
matters, what to do and the command for it. The exit code is 5 if there are
errors, but not if there are only warnings. A series gets a warning once its
signature has less than a quarter of its validity left.

With -o wide, STORED is the disk space that all rounds take or will take, CACHE
is the memory that cached tables use and may use, and MISSES counts how often a
query had to wait for its table to be loaded."
)]
pub(crate) struct Status {}

/// The state of a cluster and of every node.
#[derive(Debug, Serialize)]
struct ClusterStatus {
    healthy: bool,
    findings: Vec<Finding>,
    nodes: Vec<Node>,
}

impl ClusterStatus {
    fn new(nodes: impl IntoIterator<Item = Node>, configuration: Option<&ConfigurationDocument>) -> Self {
        let nodes = distinct(nodes);
        let findings = findings(&nodes, configuration);
        let answered: Vec<_> = nodes.iter().filter_map(|node| node.answer.as_ref()).collect();
        let serves = !answered.is_empty() && nodes.iter().all(|node| node.ready);
        Self { healthy: serves && !findings.iter().any(Finding::is_error), findings, nodes }
    }

    fn exit(&self) -> Exit {
        if self.healthy {
            Exit::Done
        } else if self.nodes.iter().all(|node| node.answer.is_none()) {
            Exit::Unreachable
        } else {
            Exit::Unhealthy
        }
    }
}

/// Each node once, even if several addresses lead to it. A copy of a data directory has its original's instance id, but is another node.
pub(crate) fn distinct(nodes: impl IntoIterator<Item = Node>) -> Vec<Node> {
    let mut seen = HashSet::new();
    let key = |answer: &Answer| (answer.instance_id.clone(), answer.addresses.peer.clone());
    let mut is_new = |node: &Node| node.answer.as_ref().is_none_or(|answer| seen.insert(key(answer)));
    nodes.into_iter().filter(|node| is_new(node)).collect()
}

impl View for ClusterStatus {
    fn table(&self, wide: bool) -> String {
        let header = ["ENDPOINT", "MEMBER", "VERSION", "DISK", "ROLE", "TERM", "INDEX", "APPLIED", "ROUNDS"];
        let more = if wide { &["NAME", "INSTANCE", "STORED", "CACHE", "MISSES"][..] } else { &[] };
        let mut table = Table::new(header, more.iter().copied(), "ERRORS");
        self.nodes.iter().for_each(|node| node.add_to(&mut table, wide));
        let mut text = table.render();
        if !self.findings.is_empty() {
            text.push('\n');
            self.findings.iter().for_each(|finding| text.push_str(&finding.paragraph()));
        }
        text
    }

    fn names(&self) -> Option<Vec<String>> {
        let members = self.nodes.iter().filter_map(|node| node.answer.as_ref()?.member_id);
        Some(members.map(|id| format!("member/{id}")).collect())
    }
}

impl Status {
    /// Asks every endpoint and every member that they list.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let client = session.client()?;
        let cluster = client.cluster();
        let (statuses, configuration) = join(cluster.statuses(), cluster.present_members()).await;
        let nodes = statuses.into_iter().map(|(endpoint, status)| Node::new(endpoint.to_string(), status));
        let configuration = configuration.as_ref().map(ConfigurationDocument::from);
        let mut status = ClusterStatus::new(nodes, configuration.as_ref());
        if status.nodes.iter().any(|node| node.ready) {
            status.findings.extend(check_lists(session, &client).await);
        }
        if let Some(note) = configuration.as_ref().and_then(findings::way_back) {
            session.terminal.report_step(format_args!("note: {note}"));
        }
        match session.show(&status) {
            // A reader that closes the pipe, as `head` does, does not change the exit code.
            Err(failure) if failure.exit() != Exit::Done => Err(failure),
            _ => Ok(status.exit()),
        }
    }
}

/// The warnings about lists. If the series cannot be listed, as with the role operator, it says so on standard error.
async fn check_lists(session: &Session, client: &Client) -> Vec<Finding> {
    let limit = session.globals.connection.timeout().unwrap_or(LISTING_TIMEOUT);
    let problem = match timeout(limit, client.list_series()).await {
        Ok(Ok(series)) => return findings::expiring_lists(&series, SystemTime::now()),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "no node listed them in time".to_owned(),
    };
    session.terminal.report_step(format_args!("note: the expiry of lists was not checked: {problem}"));
    Vec::new()
}

/// A node's state. Everything but its endpoint and the error is null or empty if it did not answer.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Node {
    pub(crate) endpoint: String,
    /// The stable reason of the error if the node did not answer.
    pub(crate) error: Option<String>,
    pub(crate) ready: bool,
    /// Why this client may not ask the node, as a sentence.
    #[serde(skip)]
    pub(crate) refusal: Option<String>,
    #[serde(flatten)]
    pub(crate) answer: Option<Answer>,
}

/// The status that a node reports.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Answer {
    pub(crate) instance_id: String,
    pub(crate) cluster_id: Option<String>,
    pub(crate) member_id: Option<u64>,
    pub(crate) name: String,
    pub(crate) version: String,
    pub(crate) addresses: AddressesDocument,
    pub(crate) role: String,
    pub(crate) term: u64,
    pub(crate) leader_id: Option<u64>,
    pub(crate) first_index: u64,
    pub(crate) last_index: u64,
    pub(crate) commit_index: u64,
    pub(crate) applied_index: u64,
    pub(crate) disk_bytes: u64,
    /// Null if unknown to the node.
    pub(crate) disk_free_bytes: Option<u64>,
    /// Null if unknown to the node.
    pub(crate) disk_total_bytes: Option<u64>,
    /// The disk space that the files of all rounds take, or will take.
    pub(crate) stored_bytes: u64,
    pub(crate) cache_bytes: u64,
    pub(crate) cache_capacity_bytes: u64,
    /// How often the node has had to load a table for a query since it started.
    pub(crate) cache_misses: u64,
    /// Some of the rounds that the node has too little memory to encode or to load.
    pub(crate) oversized_rounds: Vec<String>,
    /// A memory budget that is enough for them.
    pub(crate) needed_budget_bytes: u64,
    pub(crate) rounds_held: u32,
    pub(crate) rounds_known: u32,
    pub(crate) rounds_at_risk: u32,
    pub(crate) lost_rounds: Vec<String>,
    pub(crate) blocking_rounds: u32,
    pub(crate) blocks_all_rounds: bool,
    pub(crate) draining: bool,
    pub(crate) checks: Vec<Check>,
    /// Why the node has stopped serving; null if it is not fenced.
    pub(crate) fence: Option<String>,
    /// Damage in the node's data directory that it cannot repair; null if there is none.
    pub(crate) storage_damage: Option<String>,
    /// Rounds whose data on this node is damaged and not repaired yet.
    pub(crate) degradations: Vec<Degradation>,
    /// The node's transport security; null if it has none.
    pub(crate) tls: Option<Tls>,
    /// How far each other member has replicated; empty unless the node leads.
    pub(crate) replication: Vec<Replication>,
    /// The members that keep the node from raising the cluster's version; empty unless it leads.
    pub(crate) upgrade_blocker_ids: Vec<u64>,
}

/// One of the checks that decide whether a node is ready.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Check {
    pub(crate) name: String,
    pub(crate) ok: bool,
    pub(crate) message: String,
    #[serde(skip)]
    pub(crate) reason: CheckReason,
}

/// A round whose data on a node is damaged. The node does not serve the damaged data.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Degradation {
    pub(crate) round_id: String,
    pub(crate) round_uid: String,
    pub(crate) message: String,
}

/// The transport security of a node.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Tls {
    pub(crate) accepts_plaintext: bool,
    pub(crate) plaintext_callers: u32,
    pub(crate) plaintext_addresses: Vec<String>,
    /// When the first of its certificates, their intermediates and their authority expires.
    pub(crate) certificate_expires: String,
    /// Negative once it has expired.
    pub(crate) certificate_days_left: i64,
    /// Why the node cannot use its new files; null if it uses them.
    pub(crate) problem: Option<String>,
    /// Those of its certificates, intermediates and authorities that have little of their time left.
    pub(crate) expiring: Vec<Expiring>,
    /// The same on nodes with the same rules.
    pub(crate) rules_digest: Option<String>,
    /// Number of replicated revocations that it has applied.
    pub(crate) revocations: u64,
    /// Whether it knows that its own certificate is revoked.
    pub(crate) revoked: bool,
    /// Addresses of revoked nodes that it has refused to connect to.
    pub(crate) revoked_peers: Vec<String>,
}

/// A certificate that needs to be renewed.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Expiring {
    pub(crate) name: String,
    pub(crate) expires: String,
    pub(crate) has_expired: bool,
    /// Whether it ends with the CA of the nodes, so that renewing a certificate does not help.
    #[serde(skip)]
    pub(crate) is_authority: bool,
}

/// How far a member has replicated, as its leader sees it.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Replication {
    pub(crate) member_id: u64,
    pub(crate) matched_index: u64,
    pub(crate) active: bool,
    pub(crate) rounds_missing: u32,
    pub(crate) silent_ms: u64,
    pub(crate) caught_up: bool,
}

impl Node {
    /// The node at `endpoint`, from its status or the error of asking for it.
    pub(crate) fn new(endpoint: String, status: Result<NodeStatus, Error>) -> Self {
        match status {
            Ok(status) => Self { endpoint, ready: status.is_ready(), answer: Some(status.into()), ..Self::default() },
            Err(error) => {
                let is_denied = matches!(
                    error.known_reason(),
                    Some(Reason::NotSecured | Reason::TlsRequired | Reason::Unauthenticated | Reason::Forbidden)
                );
                let refusal = is_denied.then(|| error.to_string());
                Self { endpoint, refusal, error: Some(error.reason().to_owned()), ..Self::default() }
            }
        }
    }

    /// Why the node did not answer, or which checks fail, and whether its storage is damaged.
    fn errors(&self) -> Vec<&str> {
        let failed = self.answer.iter().flat_map(|answer| &answer.checks).filter(|check| !check.ok);
        let damage = self.answer.iter().filter(|answer| answer.storage_damage.is_some()).map(|_| "storage-damaged");
        self.error.as_deref().into_iter().chain(failed.map(|check| check.name.as_str())).chain(damage).collect()
    }

    /// Adds the node's row to a table.
    fn add_to(&self, table: &mut Table, wide: bool) {
        let answer = self.answer.as_ref();
        let cell = |field: fn(&Answer) -> String| or_none(answer.map(field));
        let cells = [
            self.endpoint.clone(),
            cell(|answer| or_none(answer.member_id)),
            cell(|answer| answer.version.clone()),
            cell(|answer| size_cell(answer.disk_bytes)),
            cell(|answer| answer.role.clone()),
            cell(|answer| answer.term.to_string()),
            cell(|answer| answer.last_index.to_string()),
            cell(|answer| answer.applied_index.to_string()),
            cell(|answer| format!("{}/{}", answer.rounds_held, answer.rounds_known)),
        ];
        let more = if wide {
            vec![
                cell(|answer| answer.name.clone()),
                cell(|answer| answer.instance_id.clone()),
                cell(|answer| size_cell(answer.stored_bytes)),
                cell(|answer| format!("{}/{}", size_cell(answer.cache_bytes), size_cell(answer.cache_capacity_bytes))),
                cell(|answer| answer.cache_misses.to_string()),
            ]
        } else {
            vec![]
        };
        table.row(cells, more, or_none(Some(self.errors().join(","))));
    }
}

impl Answer {
    fn cannot_write(&self) -> bool {
        self.checks.iter().any(|check| check.name == "disk" && !check.ok)
    }
}

impl From<NodeStatus> for Answer {
    fn from(status: NodeStatus) -> Self {
        let role = if status.leads() { "leader".to_owned() } else { status.identity.state.to_string() };
        let (leader, NodeStatus { identity, message, .. }) = (status.leader(), status);
        let degradation =
            |v1::Degradation { round_id, round_uid, message }| Degradation { round_id, round_uid, message };
        let replication = |progress: v1::Progress| Replication {
            member_id: progress.member_id,
            matched_index: progress.matched_index,
            active: progress.active,
            rounds_missing: progress.rounds_missing,
            silent_ms: progress.silent_ms,
            caught_up: progress.caught_up,
        };
        let knows_disk = message.disk_total_bytes > 0;
        Self {
            instance_id: identity.instance,
            cluster_id: identity.cluster.map(|id| id.to_string()),
            member_id: identity.member.map(MemberId::get),
            name: identity.name,
            version: identity.version,
            addresses: (&identity.addresses).into(),
            role,
            term: message.term,
            leader_id: leader.map(MemberId::get),
            first_index: message.first_index,
            last_index: message.last_index,
            commit_index: message.commit_index,
            applied_index: message.applied_index,
            disk_bytes: message.disk_bytes,
            disk_free_bytes: knows_disk.then_some(message.disk_free_bytes),
            disk_total_bytes: knows_disk.then_some(message.disk_total_bytes),
            stored_bytes: message.stored_bytes,
            cache_bytes: message.cache_bytes,
            cache_capacity_bytes: message.cache_capacity_bytes,
            cache_misses: message.cache_misses,
            oversized_rounds: message.oversized_round_ids,
            needed_budget_bytes: message.needed_budget_bytes,
            rounds_held: message.rounds_held,
            rounds_known: message.rounds_known,
            rounds_at_risk: message.rounds_at_risk,
            lost_rounds: message.lost_round_ids,
            blocking_rounds: message.blocking_rounds,
            blocks_all_rounds: message.blocks_all_rounds,
            draining: message.draining,
            checks: message.checks.into_iter().map(Check::from).collect(),
            fence: unless_empty(message.fence),
            storage_damage: unless_empty(message.storage_damage),
            degradations: message.degradations.into_iter().map(degradation).collect(),
            tls: message.tls.map(Tls::from),
            replication: message.progress.into_iter().map(replication).collect(),
            upgrade_blocker_ids: message.upgrade_blocker_ids,
        }
    }
}

impl From<v1::TlsStatus> for Tls {
    fn from(tls: v1::TlsStatus) -> Self {
        const DAY: i64 = 24 * 60 * 60;
        let time = |milliseconds| SystemTime::UNIX_EPOCH + Duration::from_millis(milliseconds);
        let seconds =
            |time: SystemTime| time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs().cast_signed();
        let (now, expires) = (SystemTime::now(), time(tls.certificate_expires_ms));
        let link =
            |link: v1::ChainLink| (link.name, Life { from: time(link.valid_from_ms), until: time(link.expires_ms) });
        Self {
            expiring: expiring(&tls.chain.into_iter().map(link).collect::<Vec<_>>(), now),
            rules_digest: unless_empty(tls.rules_digest),
            revocations: tls.revocations,
            revoked: tls.revoked,
            revoked_peers: tls.revoked_peers,
            plaintext_addresses: tls.plaintext_addresses,
            accepts_plaintext: tls.accepts_plaintext,
            plaintext_callers: tls.plaintext_callers,
            certificate_expires: humantime::format_rfc3339_seconds(expires).to_string(),
            certificate_days_left: (seconds(expires) - seconds(now)).div_euclid(DAY),
            problem: unless_empty(tls.problem),
        }
    }
}

fn unless_empty(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}

/// Those of a node's certificates that have little of their time left, given the name and the life of each.
fn expiring(links: &[(String, Life)], now: SystemTime) -> Vec<Expiring> {
    // The chain of tls.crt comes first, and ends with the CA. That of clients.crt may have the same CA.
    let authority = links.iter().take_while(|(name, _)| name != "clients.crt").last().map(|(_, life)| life);
    let describe = |(name, life): &(String, Life)| Expiring {
        name: name.clone(),
        expires: humantime::format_rfc3339_seconds(life.until).to_string(),
        has_expired: life.until < now,
        is_authority: Some(life) == authority,
    };
    links.iter().filter(|(_, life)| life.ends_soon(now)).map(describe).collect()
}

impl From<v1::Check> for Check {
    fn from(check: v1::Check) -> Self {
        Self { reason: check.reason(), name: check.name, ok: check.ok, message: check.message }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::members::{AddressesDocument, MemberDocument};

    fn node(member: u64, role: &str, failing: &[&str]) -> Node {
        let check = |name: &&str| Check {
            name: (*name).to_owned(),
            ok: false,
            message: "a sentence".to_owned(),
            reason: CheckReason::Unspecified,
        };
        let answer = Answer {
            instance_id: format!("{member:032x}"),
            cluster_id: Some("c1".to_owned()),
            member_id: Some(member),
            name: format!("node-{member}"),
            version: "0.9.0".to_owned(),
            addresses: AddressesDocument::default(),
            role: role.to_owned(),
            term: 3,
            leader_id: Some(1),
            first_index: 1,
            last_index: 41,
            commit_index: 41,
            applied_index: 40,
            disk_bytes: 3 << 19,
            disk_free_bytes: None,
            disk_total_bytes: None,
            stored_bytes: 5 << 20,
            cache_bytes: 1 << 20,
            cache_capacity_bytes: 1 << 29,
            cache_misses: 7,
            oversized_rounds: Vec::new(),
            needed_budget_bytes: 0,
            rounds_held: 2,
            rounds_known: 3,
            rounds_at_risk: 0,
            lost_rounds: Vec::new(),
            blocking_rounds: 0,
            blocks_all_rounds: false,
            draining: false,
            checks: failing.iter().map(check).collect(),
            fence: None,
            storage_damage: None,
            degradations: Vec::new(),
            tls: None,
            replication: Vec::new(),
            upgrade_blocker_ids: Vec::new(),
        };
        let endpoint = format!("127.0.0.1:761{member}");
        Node { endpoint, ready: failing.is_empty(), answer: Some(answer), ..Node::default() }
    }

    fn silent() -> Node {
        Node { endpoint: "127.0.0.1:7613".to_owned(), error: Some(Reason::Unreachable.to_string()), ..Node::default() }
    }

    fn two_voters() -> ConfigurationDocument {
        let voter = |member_id| MemberDocument {
            member_id,
            instance_id: format!("{member_id:032x}"),
            name: format!("node-{member_id}"),
            state: "voter".to_owned(),
            addresses: AddressesDocument::default(),
            replaces: None,
            encoding_version: 8,
            memory_budget_bytes: 1 << 30,
        };
        ConfigurationDocument {
            cluster_id: "c1".to_owned(),
            conf_index: 9,
            leader_id: Some(1),
            term: 3,
            joint: false,
            initial_members: 1,
            formed: true,
            version: 8,
            upgrade: None,
            members: vec![voter(1), voter(2)],
        }
    }

    #[test]
    fn nodes_that_do_not_answer_are_shown_too() {
        let status = ClusterStatus::new([node(1, "leader", &[]), node(2, "voter", &["leader", "lag"]), silent()], None);
        let expected = "\
ENDPOINT         MEMBER   VERSION   DISK      ROLE     TERM     INDEX    APPLIED   ROUNDS   ERRORS
127.0.0.1:7611   1        0.9.0     1.50MiB   leader   3        41       40        2/3      <none>
127.0.0.1:7612   2        0.9.0     1.50MiB   voter    3        41       40        2/3      leader,lag
127.0.0.1:7613   <none>   <none>    <none>    <none>   <none>   <none>   <none>    <none>   UNREACHABLE
";
        assert!(status.table(false).starts_with(expected), "{}", status.table(false));
    }

    #[test]
    fn the_wide_table_shows_the_stored_bytes_and_the_cache() {
        let table = ClusterStatus::new([node(1, "leader", &[])], None).table(true);
        let last_cells = |line: &str| line.split_whitespace().skip(11).collect::<Vec<_>>().join(" ");
        let shown: Vec<_> = table.lines().take(2).map(last_cells).collect();
        assert_eq!(shown, ["STORED CACHE MISSES ERRORS", "5.00MiB 1.00MiB/512.00MiB 7 <none>"]);
    }

    #[test]
    fn the_exit_code_tells_healthy_unhealthy_and_unreachable_apart() {
        let known = two_voters();
        let exit = |nodes: Vec<Node>| ClusterStatus::new(nodes, Some(&known)).exit();
        let healthy = || vec![node(1, "leader", &[]), node(2, "voter", &[])];
        assert_eq!(exit(healthy()), Exit::Done);
        assert_eq!(ClusterStatus::new(healthy(), None).exit(), Exit::Unhealthy, "another voter could be missing");
        assert_eq!(exit(vec![node(1, "leader", &[]), silent()]), Exit::Unhealthy);
        assert_eq!(exit(vec![node(1, "voter", &["leader"])]), Exit::Unhealthy);
        assert_eq!(exit(vec![silent()]), Exit::Unreachable);
        let mut stranger = node(2, "leader", &[]);
        stranger.answer.as_mut().expect("it answers").cluster_id = Some("c2".to_owned());
        assert_eq!(exit(vec![node(1, "leader", &[]), stranger]), Exit::Unhealthy);
    }

    #[test]
    fn the_way_back_is_mentioned_while_the_leader_waits_to_raise_the_version() {
        let note = |waits_for| {
            let upgrade = Some(crate::cluster::members::UpgradeDocument { version: 9, waits_for });
            findings::way_back(&ConfigurationDocument { upgrade, ..two_voters() })
        };
        assert!(note(vec![]).is_some_and(|note| note.contains("can still go back") && note.contains("raises it to 9")));
        assert_eq!((note(vec![2]), findings::way_back(&two_voters())), (None, None));
    }

    #[test]
    fn members_that_hold_up_the_version_make_the_cluster_unhealthy_and_are_in_the_document() {
        let mut leader = node(1, "leader", &[]);
        leader.answer.as_mut().expect("it answers").upgrade_blocker_ids = vec![2];
        let known = ConfigurationDocument { version: 5, ..two_voters() };
        let status = ClusterStatus::new([leader, node(2, "voter", &[])], Some(&known));
        assert_eq!(status.exit(), Exit::Unhealthy);
        let document = serde_json::to_value(status).expect("serialises");
        assert_eq!(document["nodes"][0]["upgradeBlockerIds"], serde_json::json!([2]));
        assert_eq!(document["findings"][0]["severity"], "error");
    }

    #[test]
    fn the_ca_is_the_last_certificate_of_the_first_chain() {
        let day = |number: u64| SystemTime::UNIX_EPOCH + Duration::from_hours(24 * number);
        let links = [("tls.crt", 1), ("issuing", 2), ("root", 3), ("clients.crt", 4), ("public", 5), ("root again", 3)];
        let links = links.map(|(name, end)| (name.to_owned(), Life { from: day(0), until: day(end) }));
        let authorities = expiring(&links, day(9)).into_iter().filter(|link| link.is_authority).map(|link| link.name);
        assert_eq!(authorities.collect::<Vec<_>>(), ["root", "root again"]);
    }

    #[test]
    fn a_node_that_two_addresses_lead_to_is_shown_once() {
        assert_eq!(distinct([node(1, "leader", &[]), node(1, "leader", &[])]).len(), 1);
    }

    #[test]
    fn a_silent_node_has_its_endpoint_and_the_reason_in_a_document() {
        let document = serde_json::to_value(ClusterStatus::new([silent()], None)).expect("serialises");
        let node = serde_json::json!({ "endpoint": "127.0.0.1:7613", "error": "UNREACHABLE", "ready": false });
        assert_eq!((&document["healthy"], &document["nodes"]), (&serde_json::json!(false), &serde_json::json!([node])));
        assert_eq!(document["findings"][0]["object"], "cluster");
    }
}
