//! Finds problems of a cluster, and says why each matters and what to do about it.
//!
//! Pure: findings follow from the status that each node reports and from the configuration. A problem that one finding
//! explains is not reported by another: without a leader, no member is blamed for not hearing from one.

mod access;
mod cluster;
mod lists;
mod member;
mod node;

use anstyle::{AnsiColor, Style};
pub(super) use cluster::way_back;
pub(super) use lists::expiring_lists;
use serde::Serialize;

use super::{Answer, Node, Replication};
use crate::{
    cluster::members::{AddressesDocument, ConfigurationDocument, MemberDocument},
    output::printable,
};

const ERROR: Style = AnsiColor::Red.on_default().bold();
const WARNING: Style = AnsiColor::Yellow.on_default().bold();

/// How severe a problem is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Severity {
    /// Something that should be served is not served, or could stop being served after one more failure.
    Error,
    /// Everything is served, but the problem needs attention.
    Warning,
}

/// A problem.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Finding {
    /// How severe the problem is.
    pub(crate) severity: Severity,
    /// The object with the problem, such as `member/3`.
    pub(crate) object: String,
    /// What was observed.
    pub(crate) seen: String,
    /// Why it matters.
    pub(crate) matters: &'static str,
    /// What to do.
    pub(crate) advice: String,
    /// The command to type.
    pub(crate) command: String,
    /// Whether that command works only with a leader.
    #[serde(skip)]
    needs_leader: bool,
}

/// All problems, worst first.
pub(crate) fn findings(nodes: &[Node], configuration: Option<&ConfigurationDocument>) -> Vec<Finding> {
    let evidence = Evidence { nodes, configuration };
    if let Some(finding) = cluster::overriding(&evidence) {
        return vec![finding];
    }
    let mut findings: Vec<_> = cluster::findings(&evidence).collect();
    findings.extend(member::findings(&evidence));
    findings.extend(node::findings(&evidence));
    findings.extend(access::findings(&evidence));
    if !evidence.has_working_majority() {
        findings.iter_mut().filter(|finding| finding.needs_leader).for_each(|finding| finding.postpone(&evidence));
    }
    findings.sort_by_key(|finding| finding.severity);
    findings
}

impl Finding {
    /// Whether the cluster is unhealthy because of it.
    pub(crate) fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }

    /// Replaces advice that cannot be followed without a majority.
    fn postpone(&mut self, evidence: &Evidence<'_>) {
        "keep its data directory, and first bring back a majority of the voters; if that is impossible, recover the cluster"
            .clone_into(&mut self.advice);
        (self.command, self.needs_leader) = (cluster::recovery(evidence), false);
    }

    /// The finding as text, with one line each for what was observed, why it matters, what to do, and the command.
    pub(crate) fn paragraph(&self) -> String {
        let (style, severity) = match self.severity {
            Severity::Error => (ERROR, "error"),
            Severity::Warning => (WARNING, "warning"),
        };
        let matters = &self.matters;
        // These may contain text from nodes, which must not control the terminal.
        let (object, seen, advice) = (printable(&self.object), printable(&self.seen), printable(&self.advice));
        let command = printable(&self.command);
        format!("{style}{severity}{style:#} {object}: {seen}\n  {matters}\n  {advice}\n  $ {command}\n")
    }
}

/// The nodes' answers and the configuration, from which findings follow.
#[derive(Debug, Clone, Copy)]
struct Evidence<'a> {
    /// All nodes, including those that did not answer.
    nodes: &'a [Node],
    /// The members of the cluster, if any node knows them.
    configuration: Option<&'a ConfigurationDocument>,
}

/// The number of voters in the configuration, of those that take part, and of those needed for a majority.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Quorum {
    voters: usize,
    answering: usize,
    needed: usize,
}

impl<'a> Evidence<'a> {
    /// The nodes that answered.
    fn answers(self) -> impl Iterator<Item = (&'a Node, &'a Answer)> {
        self.nodes.iter().filter_map(|node| Some((node, node.answer.as_ref()?)))
    }

    /// The members of the configuration.
    fn members(self) -> impl Iterator<Item = &'a MemberDocument> {
        self.configuration.into_iter().flat_map(|configuration| &configuration.members)
    }

    /// A member's answer, if there is one. The member id is not enough to find it: other clusters have the same ids.
    fn answer_of(self, member: u64) -> Option<&'a Answer> {
        let instance = self.members().find(|known| known.member_id == member).map(|known| &known.instance_id);
        let is_it = |answer: &&Answer| {
            answer.member_id == Some(member) && instance.is_none_or(|instance| *instance == answer.instance_id)
        };
        self.answers().map(|(_, answer)| answer).find(is_it)
    }

    /// Whether a member was asked at its address. A member that only has an id is not asked, unless it is an endpoint.
    fn was_asked(self, member: &MemberDocument) -> bool {
        self.nodes.iter().any(|node| node.endpoint == member.addresses.client)
    }

    /// The leader's view of a member.
    fn replication_of(self, member: u64) -> Option<&'a Replication> {
        self.replication().map(|(_, replication)| replication).find(|replication| replication.member_id == member)
    }

    /// Whether a member takes part: it answers this client, or at least its leader hears from it.
    fn takes_part(self, member: &MemberDocument) -> bool {
        self.answer_of(member.member_id).is_some() || (self.is_heard(member) && self.successor(member).is_none())
    }

    fn is_heard(self, member: &MemberDocument) -> bool {
        self.replication_of(member.member_id).is_some_and(|replication| replication.active)
    }

    /// The voters that do not take part.
    fn missing_voters(self) -> impl Iterator<Item = &'a MemberDocument> {
        self.members().filter(move |member| member.state == "voter" && !self.takes_part(member))
    }

    /// Another node that answers at a member's address, which means that the member's disk is lost.
    fn successor(self, member: &MemberDocument) -> Option<(&'a Node, &'a Answer)> {
        let AddressesDocument { client, peer, .. } = &member.addresses;
        let is_there = |(node, answer): &(&Node, &Answer)| {
            // If clients are merely directed to the wrong node, the leader still hears from the member.
            let took_over = (!peer.is_empty() && answer.addresses.peer == *peer)
                || (node.endpoint == *client && !self.is_heard(member));
            took_over && answer.instance_id != member.instance_id
        };
        self.answers().find(is_there).filter(|_| self.answer_of(member.member_id).is_none())
    }

    /// Whether a member's disk seems to be lost: another node, or a member that was added later, has its address.
    fn is_lost(self, member: &MemberDocument) -> bool {
        let AddressesDocument { peer, .. } = &member.addresses;
        let came_later = |other: &MemberDocument| other.member_id > member.member_id && other.addresses.peer == *peer;
        self.successor(member).is_some()
            || (!self.takes_part(member) && !peer.is_empty() && self.members().any(came_later))
    }

    /// Whether a voter without a leader has another address than the cluster knows. This does not matter for members
    /// that do not vote: they never contact others first, and the command that adds them gives their address.
    fn has_moved(self, answer: &Answer) -> bool {
        let known = self.members().find(|member| member.instance_id == answer.instance_id);
        answer.leader_id.is_none()
            && answer.role == "voter"
            && known.is_some_and(|known| known.addresses.peer != answer.addresses.peer)
    }

    /// Counts the voters; `None` without a configuration.
    fn quorum(self) -> Option<Quorum> {
        self.configuration?;
        let voters = self.members().filter(|member| member.state == "voter").count();
        Some(Quorum { voters, answering: voters - self.missing_voters().count(), needed: voters / 2 + 1 })
    }

    /// Whether a majority of the voters takes part, as far as is known.
    fn has_quorum(self) -> bool {
        self.quorum().is_none_or(Quorum::holds)
    }

    /// Whether a majority of the voters answers this client. A leader needs a moment to notice that its followers have died.
    fn majority_answers(self) -> bool {
        let answering =
            self.members().filter(|member| member.state == "voter" && self.answer_of(member.member_id).is_some());
        self.quorum().is_none_or(|quorum| answering.count() >= quorum.needed)
    }

    /// Whether the voters that take part, and have not stopped, are enough to elect a leader, as far as is known.
    fn has_working_majority(self) -> bool {
        let has_stopped = |(_, answer): &(&Node, &Answer)| answer.role == "voter" && answer.cannot_write();
        let stopped = self.own_answers().filter(has_stopped).count();
        match self.quorum() {
            Some(quorum) => quorum.answering.saturating_sub(stopped) >= quorum.needed,
            // A member that has stopped does not list the members.
            None => stopped == 0,
        }
    }

    /// Whether the cluster has ever had all of its initial voters, as far as is known.
    fn is_formed(self) -> bool {
        self.configuration.is_none_or(|configuration| configuration.formed)
    }

    /// Whether the configuration lists a node that answered.
    fn lists(self, answer: &Answer) -> bool {
        self.members().any(|member| member.instance_id == answer.instance_id)
    }

    /// The nodes that answered and do not belong to another cluster.
    fn own_answers(self) -> impl Iterator<Item = (&'a Node, &'a Answer)> {
        let ours = self.configuration.map(|configuration| &configuration.cluster_id);
        let is_foreign = move |id: &String| ours.is_some_and(|ours| ours != id);
        self.answers().filter(move |(_, answer)| !answer.cluster_id.as_ref().is_some_and(is_foreign))
    }

    /// Whether some node that answers knows a leader.
    fn has_leader(self) -> bool {
        self.own_answers().any(|(_, answer)| answer.leader_id.is_some())
    }

    /// The leader's answer.
    fn leader(self) -> Option<&'a Answer> {
        let leader = self.own_answers().map(|(_, answer)| answer).filter(|answer| answer.role == "leader");
        // Two nodes may believe that they lead; the one with the later term is right.
        leader.max_by_key(|answer| answer.term)
    }

    /// The leader's view of the other members.
    fn replication(self) -> impl Iterator<Item = (&'a Answer, &'a Replication)> {
        self.leader()
            .into_iter()
            .flat_map(|leader| leader.replication.iter().map(move |replication| (leader, replication)))
    }
}

impl Quorum {
    /// Whether the voters that take part are a majority.
    fn holds(self) -> bool {
        self.answering >= self.needed
    }
}

/// A node's name with its kind, such as `member/3`, or its endpoint if it is not a member.
fn node_name(node: &Node, answer: &Answer) -> String {
    answer.member_id.map_or_else(|| node.endpoint.clone(), |member| format!("member/{member}"))
}

/// Formats items as a list, such as `1, 2`.
fn list(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
