//! Finds problems of members, as the configuration and the leader see them.

use std::cmp::Ordering;

use silhouette_client::Reason;

use super::{
    Evidence, Finding, Severity,
    access::is_revoked,
    cluster::{creation, refuses},
};
use crate::cluster::{
    members::MemberDocument,
    status::{Answer, Node, Replication},
};

/// A member that is more entries behind than this counts as lagging: it will probably need a snapshot.
const LAGGING_ENTRIES: u64 = 1_000;

/// Problems of the members, and endpoints that do not belong to a member.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    let is_known = |node: &&Node| evidence.members().any(|member| member.addresses.client == node.endpoint);
    let unknown_nodes = evidence.nodes.iter().filter(|node| node.answer.is_none() && !is_known(node));
    let mut findings: Vec<_> = unknown_nodes.map(|node| refuses(node).unwrap_or_else(|| unknown(node))).collect();
    for member in evidence.members() {
        match evidence.answer_of(member.member_id) {
            Some(answer) => findings.extend(of_answering(evidence, member, answer)),
            None if member.state == "joining" && !evidence.was_asked(member) => {
                findings.extend(does_not_vote(evidence, member));
            }
            None => findings.extend(of_silent(evidence, member)),
        }
    }
    findings
}

fn name(member: &MemberDocument) -> String {
    format!("member/{}", member.member_id)
}

fn of_answering(evidence: &Evidence<'_>, member: &MemberDocument, answer: &Answer) -> Vec<Finding> {
    let mut findings: Vec<_> = does_not_vote(evidence, member).into_iter().collect();
    let Some((leader, replication)) =
        evidence.replication().find(|(_, replication)| replication.member_id == member.member_id)
    else {
        return findings;
    };
    // If the member itself reports the failing check, that finding says more.
    let fails = |name: &str| answer.checks.iter().any(|check| check.name == name && !check.ok);
    if member.state == "voter" && !replication.active && !fails("leader") && !is_revoked(evidence, answer) {
        findings.push(cut_off(member));
    }
    let behind = leader.last_index.saturating_sub(replication.matched_index);
    if replication.active && behind > LAGGING_ENTRIES {
        findings.push(lags(member, behind));
    }
    // A fenced member does not fetch rounds.
    if replication.active && replication.rounds_missing > 0 && !fails("rounds-held") && !fails("not-fenced") {
        findings.push(fetches(member, replication));
    }
    findings
}

fn of_silent(evidence: &Evidence<'_>, member: &MemberDocument) -> Option<Finding> {
    if let Some((_, successor)) = evidence.successor(member) {
        return lost(evidence, member, successor);
    }
    let at = |node: &&Node| node.endpoint == member.addresses.client;
    match evidence.nodes.iter().find(at) {
        Some(Node { answer: Some(_), .. }) => Some(misdirects(member)),
        Some(node) if node.error.as_deref() == Some(Reason::Starting.as_str()) => Some(starting(node)),
        Some(node) if node.refusal.is_some() => refuses(node),
        node => Some(does_not_answer(evidence, member, node.and_then(|node| node.error.as_deref()))),
    }
}

fn starting(node: &Node) -> Finding {
    Finding {
        severity: Severity::Error,
        object: node.endpoint.clone(),
        seen: "it is opening its storage".to_owned(),
        matters: "it does not take part until its storage is open",
        advice: "wait for it; a large log takes a while".to_owned(),
        command: "silhouettectl cluster status".to_owned(),
        needs_leader: false,
    }
}

fn unknown(node: &Node) -> Finding {
    let why = node.error.as_deref().unwrap_or(Reason::Unreachable.as_str());
    if why == Reason::Starting.as_str() {
        return starting(node);
    }
    Finding {
        severity: Severity::Error,
        object: node.endpoint.clone(),
        seen: format!("it does not answer ({why}), and no known member has this address"),
        matters: "commands may try it first and lose time before they try another node",
        advice: "start the node, or leave the address out of --endpoints".to_owned(),
        command: "silhouettectl cluster members".to_owned(),
        needs_leader: false,
    }
}

fn does_not_answer(evidence: &Evidence<'_>, member: &MemberDocument, why: Option<&str>) -> Finding {
    let (id, votes) = (member.member_id, member.state == "voter");
    let (advice, command) = if !evidence.has_quorum() {
        ("start it again, with the disk it had".to_owned(), "silhouettectl cluster members".to_owned())
    } else if !evidence.majority_answers() {
        let advice = "start it again, or make it reachable if it is running; most voters do not answer, so check again";
        (advice.to_owned(), "silhouettectl cluster status".to_owned())
    } else if votes {
        let (repair, command) = repair(evidence, member);
        (format!("start it again, or make it reachable if it is running; only if its disk is lost, {repair}"), command)
    } else if evidence.is_formed() {
        (
            "start it again, and repeat the command that added it; or remove it".to_owned(),
            format!("silhouettectl cluster remove {id}"),
        )
    } else {
        ("start it again, and repeat the command that creates the cluster".to_owned(), creation(evidence))
    };
    Finding {
        severity: Severity::Error,
        object: name(member),
        seen: format!(
            "it does not answer at {} ({})",
            member.addresses.client,
            why.unwrap_or(Reason::Unreachable.as_str())
        ),
        matters: if votes {
            tolerance(evidence, member)
        } else {
            "it should become a voter, but cannot until it answers"
        },
        advice,
        command,
        needs_leader: evidence.majority_answers() && (votes || evidence.is_formed()),
    }
}

/// What to do about a member whose disk is lost, so that the number of voters stays or becomes odd.
fn repair(evidence: &Evidence<'_>, member: &MemberDocument) -> (&'static str, String) {
    let id = member.member_id;
    if member.state == "voter" && evidence.quorum().is_some_and(|quorum| !quorum.voters.is_multiple_of(2)) {
        ("replace it with a new, empty node", format!("silhouettectl cluster add HOST:PORT --replaces {id}"))
    } else {
        ("remove it", format!("silhouettectl cluster remove {id}"))
    }
}

/// Another node answers at a member's address. If that node is empty, its own finding says that it can replace the
/// member.
fn lost(evidence: &Evidence<'_>, member: &MemberDocument, successor: &Answer) -> Option<Finding> {
    if successor.role == "uninitialised" || !evidence.has_quorum() {
        return None;
    }
    let (id, address) = (member.member_id, &member.addresses.client);
    let votes = member.state == "voter";
    let (repair, command) = repair(evidence, member);
    let listed = evidence.members().find(|other| other.instance_id == successor.instance_id);
    let (advice, command) = match listed {
        Some(other) if votes && other.state != "voter" => {
            let command = format!("silhouettectl cluster add {} --replaces {id}", other.addresses.client);
            (format!("let member {} take its place", other.member_id), command)
        }
        Some(_) => (repair.to_owned(), command),
        None => (format!("start it with the disk it had; only if that is lost, {repair}"), command),
    };
    let observation = listed.map_or_else(
        || format!("it does not answer: a node that is not a member answers at its address, {address}"),
        |other| format!("its disk is lost: member {} answers at its address, {address}", other.member_id),
    );
    Some(Finding {
        severity: if votes { Severity::Error } else { Severity::Warning },
        object: name(member),
        seen: observation,
        matters: if votes { tolerance(evidence, member) } else { "it will never vote" },
        advice,
        command,
        needs_leader: true,
    })
}

fn misdirects(member: &MemberDocument) -> Finding {
    Finding {
        severity: Severity::Warning,
        object: name(member),
        seen: format!(
            "its leader hears from it, but another node answers at its CLIENT-ADDR, {}",
            member.addresses.client
        ),
        matters: "clients that are directed to it reach the other node",
        advice: "restart it with an --advertise-client-addr at which clients can reach it".to_owned(),
        command: "silhouettectl cluster members".to_owned(),
        needs_leader: false,
    }
}

/// What the next failure would cause while this voter is missing.
fn tolerance(evidence: &Evidence<'_>, member: &MemberDocument) -> &'static str {
    let Some(quorum) = evidence.quorum() else { return "the cluster may be waiting for it" };
    // It takes the leader a moment to notice that the voter is silent, so the voter may still count as answering.
    let others = quorum.answering - usize::from(evidence.takes_part(member));
    match others.cmp(&quorum.needed) {
        Ordering::Greater => "the cluster tolerates fewer failures until it is back",
        Ordering::Equal => "the next failure of a voter stops all writes",
        Ordering::Less => "its vote is needed for a majority",
    }
}

fn does_not_vote(evidence: &Evidence<'_>, member: &MemberDocument) -> Option<Finding> {
    if !matches!(member.state.as_str(), "learner" | "joining") {
        return None;
    }
    let unheard = evidence.replication_of(member.member_id).is_some_and(|replication| !replication.active);
    let is_successor_of = |lost: &&MemberDocument| {
        evidence.successor(lost).is_some_and(|(_, successor)| successor.instance_id == member.instance_id)
    };
    let lost = evidence.missing_voters().find(is_successor_of);
    // While a cluster is being formed, all members but the first wait to vote, and so does the successor of a lost
    // voter until it replaces it: other findings cover them. Without a majority, no member can be promoted.
    let is_explained = !evidence.is_formed() || lost.is_some();
    if !evidence.has_quorum() || (is_explained && !unheard) {
        return None;
    }
    let is = if member.state == "joining" { "joining" } else { "a learner" };
    let peer = &member.addresses.peer;
    Some(Finding {
        severity: if evidence.is_formed() { Severity::Warning } else { Severity::Error },
        object: name(member),
        seen: if unheard {
            format!("it is {is}, and its leader does not hear from it at its PEER-ADDR, {peer}")
        } else {
            format!("it is {is} and does not vote")
        },
        matters: "it does not make the cluster more fault-tolerant until it votes",
        advice: if unheard {
            "if members cannot reach that address, restart it with the right --advertise-peer-addr; then repeat the \
             command that added it"
        } else {
            "it is promoted once it has caught up; if the command that added it has ended, repeat it or remove the \
             member"
        }
        .to_owned(),
        command: if evidence.is_formed() {
            admission(evidence, member, member.replaces.or_else(|| lost.map(|lost| lost.member_id)))
        } else {
            creation(evidence)
        },
        needs_leader: evidence.is_formed(),
    })
}

/// The command that makes a member a voter. Members that do not replace another are promoted together, because
/// promoting only one could be refused.
fn admission(evidence: &Evidence<'_>, member: &MemberDocument, replaced: Option<u64>) -> String {
    if let Some(replaced) = replaced {
        return format!("silhouettectl cluster add {} --replaces {replaced}", member.addresses.client);
    }
    let is_coming = |other: &&MemberDocument| {
        let may_answer = evidence.answer_of(other.member_id).is_some() || !evidence.was_asked(other);
        other.state != "voter" && other.replaces.is_none() && may_answer && !evidence.is_lost(other)
    };
    let coming: Vec<_> = evidence.members().filter(is_coming).map(|other| other.addresses.client.as_str()).collect();
    format!("silhouettectl cluster add {}", coming.join(" "))
}

fn cut_off(member: &MemberDocument) -> Finding {
    Finding {
        // This is true of every member for a moment after an election. If it lasts, the member's own check fails.
        severity: Severity::Warning,
        object: name(member),
        seen: "it answers here, but its leader has not heard from it recently".to_owned(),
        matters: "its vote does not count while it is cut off",
        advice: format!("check that members can reach each other's PEER-ADDR; its own is {}", member.addresses.peer),
        command: "silhouettectl cluster members".to_owned(),
        needs_leader: false,
    }
}

fn lags(member: &MemberDocument, behind: u64) -> Finding {
    Finding {
        severity: Severity::Warning,
        object: name(member),
        seen: format!("it is {behind} log entries behind the leader"),
        matters: "it cannot lead, and if other members fail before it has caught up, writes wait for it",
        advice: "it catches up by itself; if the number does not fall, its disk or network is too slow".to_owned(),
        command: format!("curl -s http://{}/metrics | grep wal_fsync", member.addresses.http),
        needs_leader: false,
    }
}

fn fetches(member: &MemberDocument, replication: &Replication) -> Finding {
    Finding {
        severity: Severity::Warning,
        object: name(member),
        seen: format!("it does not hold {} of the Ready rounds yet", replication.rounds_missing),
        matters: "only other members can answer lookups in these rounds",
        advice: "it fetches or encodes them by itself; if the number does not fall, see its log".to_owned(),
        command: "silhouettectl round list".to_owned(),
        needs_leader: true,
    }
}
