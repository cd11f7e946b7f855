//! Chooses the member to recover from, and refuses while the old cluster could still take writes.

use std::time::Duration;

use silhouette_proto::{
    RECOVERED_CLUSTER_PREFIX,
    v1::{Check, CheckReason},
};

use crate::{Address, Cluster, Configuration, Error, Member, MemberState, NodeStatus, Reason, Round};

/// A node that has just started may miss a call, or its name may not resolve yet. It must not be taken for a lost one.
const TRIES: usize = 4;
const PAUSE: Duration = Duration::from_secs(1);

/// An endpoint that has answered.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) endpoint: Address,
    pub(super) status: NodeStatus,
    /// `None` unless it has received the data of a cluster.
    configuration: Option<Configuration>,
    pub(super) rounds: Vec<Round>,
}

impl Node {
    /// Asks for the diagnostics, since a member that has stopped shows its log and its members nowhere else.
    pub(super) async fn ask(cluster: &Cluster, endpoint: Address) -> Result<Self, Error> {
        for _ in 1..TRIES {
            match Self::ask_once(cluster, endpoint.clone()).await {
                Err(error) if error.is_retryable() => tokio::time::sleep(PAUSE).await,
                outcome => return outcome,
            }
        }
        Self::ask_once(cluster, endpoint).await
    }

    async fn ask_once(cluster: &Cluster, endpoint: Address) -> Result<Self, Error> {
        let diagnostics = cluster.diagnostics(&endpoint).await?;
        let Some(status) = diagnostics.status else {
            let problem = format!("{endpoint} is still opening its data directory; repeat the command in a moment");
            return Err(Error::precondition(Reason::Starting, problem));
        };
        let configuration = diagnostics.configuration.filter(|known| known.knows(&status.identity));
        Ok(Self { endpoint, status, configuration, rounds: diagnostics.rounds })
    }

    fn is_empty(&self) -> bool {
        self.status.identity.state == MemberState::Uninitialised
    }

    /// Why its member has stopped, if it has.
    fn fault(&self) -> Option<&Check> {
        self.status.message.checks.iter().find(|check| check.name == "disk" && !check.ok)
    }

    /// Whether its cluster continues elsewhere, with its original or after a recovery.
    pub(super) fn is_copy(&self) -> bool {
        let reason = self.fault().map(Check::reason);
        matches!(reason, Some(CheckReason::CopyOfRunningMember | CheckReason::GivenUp))
    }

    /// Whether it has stopped for good, although its data is sound.
    fn has_left(&self) -> bool {
        self.is_copy() || self.fault().is_some_and(|fault| fault.reason() == CheckReason::AheadOfLeader)
    }

    /// Why its data cannot be trusted, or it may not start again.
    fn defect(&self) -> Option<&String> {
        let message = &self.status.message;
        let fault = self.fault().filter(|_| !self.has_left()).map(|fault| &fault.message);
        fault.or([&message.fence, &message.storage_damage].into_iter().find(|problem| !problem.is_empty()))
    }
}

/// The member to recover from.
#[derive(Debug)]
pub(super) struct Survivor<'a> {
    pub(super) node: &'a Node,
    pub(super) is_resumed: bool,
    pub(super) given_up: Vec<Member>,
}

/// Decides from the answers of the endpoints, and from the members that the administrator has declared `lost`. Pure.
pub(super) fn choose<'a>(
    nodes: &'a [Node],
    silent: Vec<(Address, Error)>,
    lost: &[String],
) -> Result<Survivor<'a>, Error> {
    let with_data: Vec<_> = nodes.iter().filter(|node| !node.is_empty()).collect();
    if with_data.is_empty() {
        let none =
            || refusal("every endpoint is empty; add the node that still has its data to the endpoints".to_owned());
        return Err(silent.into_iter().next().map_or_else(none, |(_, error)| error));
    }
    check_one_cluster(nodes, &with_data)?;
    let members = || with_data.iter().filter_map(|node| Some((*node, node.configuration.as_ref()?)));
    let was_recovered_alone = |(node, known): &(&Node, &Configuration)| {
        known.cluster.to_string().starts_with(RECOVERED_CLUSTER_PREFIX)
            && known.voters().map(|voter| voter.id).eq(node.status.identity.member)
            && node.fault().is_none()
    };
    if let Some((node, _)) = members().find(was_recovered_alone) {
        // The new cluster no longer knows the addresses of lost members, so any silent endpoint may be one of them.
        return match silent.into_iter().next().filter(|_| lost.is_empty()) {
            Some((_, error)) => Err(error),
            None => Ok(Survivor { node, is_resumed: true, given_up: Vec::new() }),
        };
    }
    if let Some(led) = with_data.iter().find(|node| node.status.leader().is_some()) {
        return Err(needs_no_recovery(led));
    }

    // As in an election, since a longer log may end with entries that a later leader has replaced.
    let sound = members().filter(|(node, _)| node.defect().is_none());
    let (node, configuration) = sound
        .max_by_key(|(node, _)| {
            (node.status.message.last_term, node.status.message.last_index, node.status.message.rounds_held)
        })
        .ok_or_else(|| no_sound_member(with_data[0]))?;
    let is_able = |voter: &&Member| {
        with_data.iter().any(|node| node.status.identity.instance == voter.instance && !node.has_left())
    };
    let (able, voters) = (configuration.voters().filter(is_able).count(), configuration.voters().count());
    if able * 2 > voters {
        return Err(refusal(format!(
            "{able} of {voters} voters still have their data, which is a majority, so nothing has to be given up; \
             silhouettectl cluster status says why they have no leader"
        )));
    }
    let given_up = account_for_others(node, configuration, nodes, silent, lost)?;
    let others: Vec<_> = with_data.iter().filter(|other| other.endpoint != node.endpoint).collect();
    if !others.is_empty() {
        return Err(refusal(format!(
            "{} has the latest sound data, and only one disk can be kept; stop {}, start {} again with an empty data \
             directory, and repeat the command; keep the old data until a dry run shows that no round would be lost",
            node.endpoint,
            others.iter().map(|other| other.endpoint.as_str()).collect::<Vec<_>>().join(" and "),
            if others.len() == 1 { "it" } else { "each" },
        )));
    }
    Ok(Survivor { node, is_resumed: false, given_up })
}

fn check_one_cluster(nodes: &[Node], with_data: &[&Node]) -> Result<(), Error> {
    for (index, node) in nodes.iter().enumerate() {
        let is_same = |other: &&Node| other.status.identity.instance == node.status.identity.instance;
        if let Some(other) = nodes[..index].iter().find(is_same) {
            let problem =
                format!("{} and {} have the same data directory; pass only one", other.endpoint, node.endpoint);
            return Err(Error::InvalidArgument(problem));
        }
    }
    let first = with_data[0];
    let Some(other) = with_data.iter().find(|node| node.status.identity.cluster != first.status.identity.cluster)
    else {
        return Ok(());
    };
    let problem =
        format!("{} and {} belong to different clusters; pass the nodes of only one", first.endpoint, other.endpoint);
    Err(Error::precondition(Reason::WrongCluster, problem))
}

/// Returns the survivor's fellow members, once each of them has answered, has an empty node in its place, or is declared lost.
/// Members that do not vote count too, since one may have become a voter without the survivor's knowledge.
fn account_for_others(
    survivor: &Node,
    configuration: &Configuration,
    nodes: &[Node],
    silent: Vec<(Address, Error)>,
    lost: &[String],
) -> Result<Vec<Member>, Error> {
    let is_other = |member: &&Member| Some(member.id) != survivor.status.identity.member;
    let others: Vec<_> = configuration.members.iter().filter(is_other).collect();
    let is_named = |member: &Member, name: &String| *name == member.name || *name == member.id.to_string();
    if let Some(unknown) = lost.iter().find(|name| !others.iter().any(|member| is_named(member, name))) {
        let problem = format!(
            "{unknown} is not the id or name of another member of the survivor's cluster; those are {}",
            describe(&others)
        );
        return Err(Error::InvalidArgument(problem));
    }
    let is_declared = |member: &Member| lost.iter().any(|name| is_named(member, name));
    let is_seen = |member: &Member| {
        nodes.iter().any(|node| {
            node.status.identity.instance == member.instance || member.was_at(&node.endpoint, &node.status.identity)
        })
    };
    // The fellow members of a copy are those of its original, which are meant to continue.
    let is_missing = |member: &&Member| !is_seen(member) && !is_declared(member) && !survivor.is_copy();
    let missing: Vec<_> = others.iter().copied().filter(is_missing).collect();
    if !missing.is_empty() {
        let ids: Vec<_> = others
            .iter()
            .filter(|member| is_declared(member) || is_missing(member))
            .map(|member| member.id.to_string())
            .collect();
        let unreachable: Vec<_> = silent.iter().map(|(endpoint, _)| format!("{endpoint} does not answer; ")).collect();
        return Err(refusal(format!(
            "{}none of the given endpoints answers for {}, so a majority may still exist; pass all nodes as endpoints, and start \
             those that have lost their disks with empty data directories; if no node can take their place, pass --lost {}",
            unreachable.concat(),
            describe(&missing),
            ids.join(",")
        )));
    }
    let is_expected = |endpoint: &Address| {
        others.iter().any(|member| is_declared(member) && member.addresses.client == endpoint.as_str())
    };
    match silent.into_iter().find(|(endpoint, _)| !is_expected(endpoint)) {
        Some((_, error)) => Err(error),
        None => Ok(others.into_iter().cloned().collect()),
    }
}

fn describe(members: &[&Member]) -> String {
    let describe = |member: &&Member| format!("member {} ({} at {})", member.id, member.name, member.addresses.client);
    members.iter().map(describe).collect::<Vec<_>>().join(" and ")
}

pub(super) fn needs_no_recovery(node: &Node) -> Error {
    refusal(format!(
        "the cluster of {} has a leader, so it needs no recovery; see silhouettectl cluster status",
        node.endpoint
    ))
}

fn no_sound_member(example: &Node) -> Error {
    let why = example.defect().map_or("it has not received the cluster's data, or was removed", String::as_str);
    refusal(format!("no endpoint has sound data to recover from; {}: {why}", example.endpoint))
}

fn refusal(problem: String) -> Error {
    Error::precondition(Reason::ChangeUnsafe, problem)
}

#[cfg(test)]
mod tests {
    use silhouette_proto::v1;

    use super::*;

    fn identity(member: u64) -> v1::Identity {
        let addresses = v1::Addresses {
            client: format!("node-{member}:1"),
            peer: format!("node-{member}:2"),
            ..Default::default()
        };
        v1::Identity {
            instance_id: format!("{member:032x}"),
            state: v1::MemberState::Voter.into(),
            cluster_id: "c1".to_owned(),
            member_id: member,
            name: format!("node-{member}"),
            addresses: Some(addresses),
            ..Default::default()
        }
    }

    fn node(number: u64, status: v1::GetStatusResponse, configuration: Option<Configuration>) -> Node {
        let (endpoint, status) = (
            format!("node-{number}:1").parse().expect("an address"),
            NodeStatus::from_response(status).expect("valid"),
        );
        Node { endpoint, status, configuration, rounds: Vec::new() }
    }

    /// One of five voters, whose log ends with this term and index.
    fn voter(member: u64, (last_term, last_index): (u64, u64)) -> Node {
        let listed = |v1::Identity { member_id, instance_id, name, addresses, state, .. }| v1::Member {
            member_id,
            instance_id,
            name,
            addresses,
            state,
            ..Default::default()
        };
        let members = (1..=5).map(identity).map(listed).collect();
        let configuration = Configuration::from_response(Some(v1::Configuration {
            cluster_id: "c1".to_owned(),
            members,
            ..Default::default()
        }));
        let status =
            v1::GetStatusResponse { identity: Some(identity(member)), last_term, last_index, ..Default::default() };
        node(member, status, Some(configuration.expect("valid")))
    }

    /// An empty node at a member's address.
    fn empty(member: u64) -> Node {
        let (instance_id, state) = (format!("{:032x}", 100 + member), v1::MemberState::Uninitialised.into());
        let identity = v1::Identity { instance_id, state, cluster_id: String::new(), member_id: 0, ..identity(member) };
        node(member, v1::GetStatusResponse { identity: Some(identity), ..Default::default() }, None)
    }

    fn problem(nodes: &[Node], lost: &[&str]) -> String {
        let lost: Vec<_> = lost.iter().map(ToString::to_string).collect();
        choose(nodes, Vec::new(), &lost).err().map_or_default(|error| error.to_string())
    }

    #[test]
    fn the_later_term_wins_over_the_longer_log_and_a_fenced_member_never_wins() {
        let mut nodes = [voter(1, (2, 90)), voter(2, (3, 80)), empty(3), empty(4), empty(5)];
        assert!(
            problem(&nodes, &[])
                .starts_with("node-2:1 has the latest sound data, and only one disk can be kept; stop node-1:1,")
        );
        nodes[1].status.message.fence = "its pairs differ".to_owned();
        assert!(problem(&nodes, &[]).starts_with("node-1:1 has the latest"));
        assert!(problem(&nodes[1..], &[]).ends_with("node-2:1: its pairs differ"));
    }

    #[test]
    fn a_stopped_member_is_sound_only_if_its_reason_says_so() {
        let stopped = |reason: CheckReason| {
            let mut nodes = [voter(1, (1, 9)), empty(2), empty(3), empty(4), empty(5)];
            let message = "this member is ahead of its leader".to_owned();
            nodes[0].status.message.checks =
                vec![Check { name: "disk".to_owned(), ok: false, message, reason: reason.into() }];
            problem(&nodes, &[])
        };
        for sound in [CheckReason::AheadOfLeader, CheckReason::GivenUp, CheckReason::CopyOfRunningMember] {
            assert_eq!(stopped(sound), "");
        }
        for defect in [CheckReason::LostWrites, CheckReason::Unspecified] {
            assert!(stopped(defect).ends_with("node-1:1: this member is ahead of its leader"));
        }
    }

    #[test]
    fn a_majority_that_has_its_data_is_not_given_up() {
        let nodes = [voter(1, (1, 9)), voter(2, (1, 9)), voter(3, (1, 9)), empty(4), empty(5)];
        assert!(problem(&nodes, &[]).starts_with("3 of 5 voters still have their data"));
    }

    #[test]
    fn each_other_member_is_empty_or_declared_lost_by_its_name_or_id() {
        let nodes = [voter(1, (1, 9)), empty(2), empty(3)];
        let refused = problem(&nodes, &["node-5"]);
        assert!(
            refused.starts_with("none of the given endpoints answers for member 4 (node-4 at node-4:1), so"),
            "{refused}"
        );
        assert!(refused.ends_with("pass --lost 4,5"), "{refused}");
        assert_eq!(problem(&nodes, &["4", "node-5"]), "");
        for wrong in ["node-1", "node-6"] {
            assert!(problem(&nodes, &["4", "5", wrong]).contains("is not the id or name of another member"), "{wrong}");
        }
    }
}
