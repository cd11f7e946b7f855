//! Finds problems that nodes report about themselves.

use indicatif::BinaryBytes;
use silhouette_proto::v1::CheckReason;

use super::{
    Evidence, Finding, Severity,
    access::is_revoked,
    cluster::{recovery, waiting},
    list, node_name,
};
use crate::cluster::{
    members::{ConfigurationDocument, MemberDocument},
    status::{Answer, Check, Degradation, Node},
};

/// A disk with less than this percentage of free space counts as nearly full, unless it has [`SPARE_BYTES`].
const SPARE_PERCENT: u64 = 10;
/// Free space that is enough on any disk: for several rounds of the largest size and the log.
const SPARE_BYTES: u64 = 4 << 30;

/// Problems of the nodes that answered and do not belong to another cluster.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    evidence.own_answers().flat_map(|(node, answer)| of_node(evidence, node, answer)).collect()
}

fn of_node(evidence: &Evidence<'_>, node: &Node, answer: &Answer) -> Vec<Finding> {
    let mut findings: Vec<_> = not_taking_part(evidence, node, answer).into_iter().collect();
    let failing = answer.checks.iter().filter(|check| !check.ok && needs_own_finding(evidence, answer, &check.name));
    findings.extend(failing.map(|check| failed(evidence, node, answer, check)));
    let repairable = answer.degradations.iter().filter(|damage| !answer.lost_rounds.contains(&damage.round_id));
    findings.extend(repairable.map(|degradation| damaged(node, answer, degradation)));
    findings.extend(damaged_storage(evidence, node, answer));
    findings.extend(oversized(node, answer));
    findings.extend(nearly_full(node, answer));
    findings
}

/// A finding about a node that does not take part in the cluster.
fn not_taking_part(evidence: &Evidence<'_>, node: &Node, answer: &Answer) -> Option<Finding> {
    let finding = |seen: String, advice: &str, (command, needs_leader)| Finding {
        severity: Severity::Error,
        object: node_name(node, answer),
        seen,
        matters: "it does not serve any requests",
        advice: advice.to_owned(),
        command,
        needs_leader,
    };
    let members = || ("silhouettectl cluster members".to_owned(), false);
    let add = |arguments: &str| (format!("silhouettectl cluster add {arguments}"), true);
    match answer.role.as_str() {
        "uninitialised" | "joining" if !evidence.is_formed() => None,
        "uninitialised" => Some(match replaced_by(evidence, node) {
            Some(lost) if evidence.has_quorum() => finding(
                format!("its disk is empty, but its address is that of member {}", lost.member_id),
                "if the disk of that member is lost, replace the member with this node; otherwise mount the right disk",
                add(&format!("{} --replaces {}", node.endpoint, lost.member_id)),
            ),
            Some(lost) => finding(
                format!("its disk is empty, but its address is that of member {}", lost.member_id),
                "mount the disk that this member had; an empty node can replace it only once a majority is back",
                members(),
            ),
            None => finding(
                "it does not belong to a cluster".to_owned(),
                "add it; if that would make the number of voters even, add another node with it",
                add(&nodes_to_add(evidence, node).join(" ")),
            ),
        }),
        "joining" if !evidence.lists(answer) && waiting(evidence).is_none() => Some(finding(
            "it has a member id, but has not heard from a leader yet".to_owned(),
            "repeat the command that added it",
            add(&node.endpoint),
        )),
        _ if was_removed(evidence, answer) => Some(finding(
            "it was removed from its cluster".to_owned(),
            "stop it, and empty its data directory before it joins any cluster",
            members(),
        )),
        _ => None,
    }
}

/// The member that an empty node can replace: the one that had the node's address, preferably a voter.
fn replaced_by<'a>(evidence: &Evidence<'a>, node: &Node) -> Option<&'a MemberDocument> {
    let was_here = |member: &&MemberDocument| {
        evidence.successor(member).is_some_and(|(successor, _)| successor.endpoint == node.endpoint)
    };
    evidence.members().filter(was_here).max_by_key(|member| member.state == "voter")
}

/// An empty node, and a second one if adding only the first would make the number of voters even.
fn nodes_to_add<'a>(evidence: &Evidence<'a>, node: &'a Node) -> Vec<&'a str> {
    let mut nodes_to_add = vec![node.endpoint.as_str()];
    if evidence.quorum().is_some_and(|quorum| !quorum.voters.is_multiple_of(2)) {
        let is_other = |(other, answer): &(&Node, &Answer)| {
            answer.role == "uninitialised" && other.endpoint != node.endpoint && replaced_by(evidence, other).is_none()
        };
        nodes_to_add.extend(evidence.answers().find(is_other).map(|(other, _)| other.endpoint.as_str()));
        // Sorted, so that two nodes that can be added together get the same command.
        nodes_to_add.sort_unstable();
        if nodes_to_add.len() == 1 {
            nodes_to_add.push("HOST:PORT");
        }
    }
    nodes_to_add
}

/// Whether a node was removed, according to itself or to its leader: the node may not have heard of it.
fn was_removed(evidence: &Evidence<'_>, answer: &Answer) -> bool {
    let leads = |configuration: &ConfigurationDocument| {
        evidence.leader().is_some_and(|leader| {
            leader.member_id == configuration.leader_id && answer.cluster_id.as_ref() == Some(&configuration.cluster_id)
        })
    };
    answer.role == "removed"
        || (answer.role != "leader" && evidence.configuration.is_some_and(leads) && !evidence.lists(answer))
}

/// Whether a node's failing check deserves its own finding, because no other finding covers it.
fn needs_own_finding(evidence: &Evidence<'_>, answer: &Answer, check: &str) -> bool {
    match (answer.role.as_str(), check) {
        (_, "disk" | "not-fenced") => true,
        // A node that cannot write does not follow its leader either.
        (_, "leader" | "caught-up") if answer.cannot_write() => false,
        // The node's role explains the failing check and has its own finding.
        ("uninitialised" | "removed" | "joining", _) => false,
        _ if was_removed(evidence, answer) || is_revoked(evidence, answer) => false,
        ("learner", "voter") => !evidence.lists(answer),
        // While there is no leader, no member can hear one or catch up with it.
        (_, "leader" | "caught-up") => evidence.has_leader() && evidence.has_quorum() && !evidence.has_moved(answer),
        _ => true,
    }
}

/// The finding for a failing check: why it matters, what to do, and the command. A check that this version does not
/// know gets a general one, and so does a check without a reason, whose advice must not destroy anything.
fn failed(evidence: &Evidence<'_>, node: &Node, answer: &Answer, check: &Check) -> Finding {
    let without_leader = |command: &str| (command.to_owned(), false);
    let status = || without_leader("silhouettectl cluster status");
    let replacement = || (replace(answer), true);
    let (matters, advice, (command, needs_leader)) = match check.name.as_str() {
        "leader" => (
            "it applies no writes, and load balancers send it no requests",
            "other members have a leader: check that members can reach each other's PEER-ADDR",
            without_leader("silhouettectl cluster members"),
        ),
        "caught-up" => (
            "load balancers send it no requests until it has caught up",
            "it started recently and catches up by itself: check again",
            status(),
        ),
        "apply-lag" => (
            "its answers are out of date, and load balancers send it no requests",
            "it catches up by itself; if it does not, its disk is too slow or its CPUs are overloaded",
            without_leader(&format!("curl -s http://{}/metrics | grep wal_fsync", answer.addresses.http)),
        ),
        "rounds-held" if check.reason == CheckReason::FilesUnreadable => (
            "only other members can answer lookups in these rounds",
            "its files are kept: remove the cause, and it serves them again by itself; if it was once started as another user, \
             give its data directory back to its own user with chown -R",
            status(),
        ),
        "rounds-held" => (
            "only other members can answer lookups in these rounds",
            "it fetches them from other members by itself; if it does not, see its log",
            ("silhouettectl round list".to_owned(), true),
        ),
        "disk" if check.reason == CheckReason::LostWrites => (
            "it has stopped serving, and such a disk can make the cluster lose acknowledged pairs",
            "if it runs on a copy of its data directory, start it on the original; otherwise replace it with a new node \
             whose disk honours flushes, and check the disks of the other nodes",
            replacement(),
        ),
        "disk" if check.reason == CheckReason::AheadOfLeader => (
            "it has stopped serving, and has writes that other members lack",
            "to keep those writes, empty the other nodes and run cluster recover, which loses what was written since the \
             restore; to give them up, replace this member with a new, empty node",
            replacement(),
        ),
        "disk" if check.reason == CheckReason::GivenUp => (
            "it serves nothing, so that clients cannot take the old cluster for the recovered one",
            "empty its data directory, and add it to the recovered cluster; to read writes that the survivor had missed, first \
             recover a separate cluster from this node alone",
            without_leader(&format!("silhouettectl cluster recover --dry-run --endpoints {}", node.endpoint)),
        ),
        "disk" if check.reason == CheckReason::CopyOfRunningMember => (
            "it serves nothing, so that it cannot disturb the cluster of its original",
            "to make a separate cluster of it, keep one copy, empty the others, and recover; otherwise stop it and delete the copy",
            without_leader(&recovery(evidence)),
        ),
        "disk" if check.reason == CheckReason::DirectoryMoved => (
            "it has stopped serving, so that its data is not split between two directories",
            "put the original back, and the node restarts by itself; or stop the node, and point --data-dir at the original; \
             if the original was deleted, as by a move to another file system, replace the member with a new, empty node, \
             or rebuild the cluster if it has no other",
            status(),
        ),
        "disk" if check.reason == CheckReason::TooManyOpenFiles => (
            "it cannot serve while it cannot open files",
            "raise its limit on open files (ulimit -Hn), or that of its machine; it then returns by itself",
            status(),
        ),
        "disk" => (
            "it has stopped serving and does not lead",
            "unless the message above says otherwise, free space or repair the file system of its data directory; if its data \
             is sound, it then returns by itself",
            without_leader("df -h"),
        ),
        "not-fenced" => (
            "it has fenced itself and stopped serving, so that it cannot give wrong answers",
            "replace it with a new, empty node, and keep its disk for inspection",
            replacement(),
        ),
        "not-draining" => (
            "load balancers no longer send it requests",
            "it is shutting down: start it again once it has stopped",
            status(),
        ),
        _ => (
            "load balancers send it no requests",
            "see its own report of failing checks",
            without_leader(&format!("curl -s 'http://{}/readyz?verbose'", answer.addresses.http)),
        ),
    };
    Finding {
        severity: Severity::Error,
        object: node_name(node, answer),
        seen: format!("{}: {}", check.name, check.message),
        matters,
        advice: advice.to_owned(),
        command,
        needs_leader,
    }
}

/// The command that replaces a member.
fn replace(answer: &Answer) -> String {
    let member = answer.member_id.map_or_else(|| "ID".to_owned(), |member| member.to_string());
    format!("silhouettectl cluster add HOST:PORT --replaces {member}")
}

fn damaged_storage(evidence: &Evidence<'_>, node: &Node, answer: &Answer) -> Option<Finding> {
    let (advice, command) = if evidence.quorum().is_some_and(|quorum| quorum.voters == 1) {
        (
            "it is the only voter, so keep it running and add two empty nodes before you replace it",
            "silhouettectl cluster add HOST:PORT HOST:PORT".to_owned(),
        )
    } else {
        (
            "replace it with a new, empty node; if several are damaged, replace one at a time, and restart none",
            replace(answer),
        )
    };
    Some(Finding {
        severity: Severity::Error,
        object: node_name(node, answer),
        seen: format!("its data directory is damaged: {}", answer.storage_damage.as_ref()?),
        matters: "it serves from memory, and the cluster is lost if a majority cannot start again",
        advice: advice.to_owned(),
        command,
        needs_leader: true,
    })
}

fn damaged(node: &Node, answer: &Answer, degradation: &Degradation) -> Finding {
    Finding {
        severity: Severity::Warning,
        object: node_name(node, answer),
        seen: format!("round {} is damaged: {}", degradation.round_id, degradation.message),
        matters: "it does not serve the damaged data; other members still serve the round",
        advice: "it repairs itself; if this happens again, its disk or memory is failing: replace the node".to_owned(),
        command: format!("silhouettectl round describe {}", degradation.round_id),
        needs_leader: true,
    }
}

fn oversized(node: &Node, answer: &Answer) -> Option<Finding> {
    let first = answer.oversized_rounds.first()?;
    Some(Finding {
        severity: Severity::Error,
        object: node_name(node, answer),
        seen: format!(
            "it has too little memory to encode or load some rounds, such as {}",
            list(&answer.oversized_rounds)
        ),
        matters: "it answers no queries in them, and a round becomes Ready only if a majority can encode it",
        advice: format!(
            "restart it with more memory, which loses nothing, or delete them; a memory.budget_bytes of {} is enough, \
             and by default that is 70 % of the node's memory",
            BinaryBytes(answer.needed_budget_bytes)
        ),
        command: format!("silhouettectl round describe {first}"),
        needs_leader: true,
    })
}

fn nearly_full(node: &Node, answer: &Answer) -> Option<Finding> {
    let (free, total) = answer.disk_free_bytes.zip(answer.disk_total_bytes)?;
    (free < (total / 100 * SPARE_PERCENT).min(SPARE_BYTES)).then(|| Finding {
        severity: Severity::Warning,
        object: node_name(node, answer),
        seen: format!("the file system of its data directory has {} of {} left", BinaryBytes(free), BinaryBytes(total)),
        matters: "a node whose disk is full stops serving and leading",
        advice: "free up space, enlarge the file system, or delete rounds that are no longer needed".to_owned(),
        command: "silhouettectl round list".to_owned(),
        needs_leader: true,
    })
}
