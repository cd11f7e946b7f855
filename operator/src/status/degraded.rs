//! Why a cluster works with reduced redundancy.

use std::collections::{BTreeMap, BTreeSet};

use super::{Explanation, Truth, no_member_answers};
use crate::{
    ids::Ordinal,
    observed::{ClusterSeen, MemberSeen, NodeHealth},
    plan::Situation,
};

/// Whether the cluster works with reduced redundancy.
pub(super) fn degraded(situation: &Situation<'_>) -> (Truth, Explanation) {
    let Some(cluster) = &situation.observed.cluster else { return no_member_answers(situation) };
    let mut unready = situation.unready_voters(None);
    let voters = cluster.voters().count();
    unready.sort_by_key(|voter| cause(situation, voter));
    if let Some(first) = unready.first() {
        let message =
            format!("{} of {voters} voters ready; {}", voters - unready.len(), situation.why_not_ready(first));
        return (Truth::True, (cause(situation, first).as_str(), message));
    }
    if let Some(message) = cluster.voters().find_map(|voter| situation.storage_damage(voter.ordinal)) {
        return (Truth::True, ("StorageDamaged", message));
    }
    if let Some((pod, round)) = damaged_round(situation) {
        let message = format!("the encoding of round {round} is damaged on {pod}, which repairs it; check its disk");
        return (Truth::True, ("EncodingDamaged", message));
    }
    if let Some((node, pods)) = co_located(situation, cluster) {
        let message = format!("{} are on node {node}, and would fail together", pods.join(" and "));
        return (Truth::True, ("CoLocated", message));
    }
    (Truth::False, ("InReserve", format!("{voters} of {voters} voters ready, each on its own node")))
}

/// Why a voter is not Ready: first what needs manual action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    Fenced,
    StorageFailed,
    Other,
}

impl Cause {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Fenced => "MemberFenced",
            Self::StorageFailed => "StorageFailed",
            Self::Other => "VotersNotReady",
        }
    }
}

fn cause(situation: &Situation<'_>, voter: &MemberSeen) -> Cause {
    match situation.health(voter.ordinal) {
        Some(NodeHealth { fence: Some(_), .. }) => Cause::Fenced,
        Some(NodeHealth { disk_fault: Some(_), .. }) => Cause::StorageFailed,
        _ => Cause::Other,
    }
}

/// The first pod with a damaged encoding, and the name of its round.
fn damaged_round<'a>(situation: &Situation<'a>) -> Option<(String, &'a str)> {
    let mut replicas = situation.observed.replicas.iter();
    replicas.find_map(|(ordinal, replica)| {
        Some((situation.desired.pod(*ordinal), replica.health.damaged_round.as_deref()?))
    })
}

/// The first Kubernetes node with more than one voter, and the voters' pods.
fn co_located<'a>(situation: &Situation<'a>, cluster: &ClusterSeen) -> Option<(&'a str, Vec<String>)> {
    let mut by_node: BTreeMap<&str, BTreeSet<Ordinal>> = BTreeMap::new();
    for voter in cluster.voters() {
        if let Some(node) = situation.observed.pod(voter.ordinal).and_then(|pod| pod.node.as_ref()) {
            by_node.entry(&node.name).or_default().insert(voter.ordinal);
        }
    }
    let (node, ordinals) = by_node.into_iter().find(|(_, ordinals)| ordinals.len() > 1)?;
    Some((node, ordinals.into_iter().map(|ordinal| situation.desired.pod(ordinal)).collect()))
}
