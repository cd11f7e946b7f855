//! Why a cluster works with reduced redundancy.

use std::collections::{BTreeMap, BTreeSet};

use super::{Explanation, Truth, no_member_answers};
use crate::{
    ids::Ordinal,
    observed::{ClusterSeen, MemberSeen, NodeHealth, NodeSeen},
    plan::Situation,
};

/// Whether the cluster works with reduced redundancy.
pub(super) fn degraded(situation: &Situation<'_>) -> (Truth, Explanation) {
    let Some(cluster) = &situation.observed.cluster else { return no_member_answers(situation) };
    let mut unready = situation.unready_voters(None);
    let (voters, asked_for) = (cluster.voters().count(), situation.desired.replicas as usize);
    let ready = format!("{} of {} voters ready", voters - unready.len(), voters.max(asked_for));
    unready.sort_by_key(|voter| cause(situation, voter));
    if let Some(first) = unready.first() {
        let message = format!("{ready}; {}", situation.why_not_ready(first));
        return (Truth::True, (cause(situation, first).as_str(), message));
    }
    if voters < asked_for {
        let message = format!("{ready}; the others have not joined yet{}", situation.silence());
        return (Truth::True, (Cause::Other.as_str(), message));
    }
    if let Some(message) = cluster.voters().find_map(|voter| situation.storage_damage(voter.ordinal)) {
        return (Truth::True, ("StorageDamaged", message));
    }
    if let Some((pod, round)) = damaged_round(situation) {
        let message = format!("the encoding of round {round} is damaged on {pod}, which repairs it; check its disk");
        return (Truth::True, ("EncodingDamaged", message));
    }
    if let Some(message) = co_located(situation, cluster) {
        return (Truth::True, ("CoLocated", message));
    }
    (Truth::False, ("InReserve", format!("{ready}, each on its own node")))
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

/// Which voters would fail together: those that share a Kubernetes node, or a majority in one zone if the spec names zones.
fn co_located(situation: &Situation<'_>, cluster: &ClusterSeen) -> Option<String> {
    if let Some((node, pods)) = sharing(situation, cluster, 2, |node| Some(&node.name)) {
        return Some(format!("{pods} are on node {node}, and would fail together"));
    }
    let majority = (cluster.voters().count() / 2 + 1).max(2);
    let (zone, pods) = sharing(situation, cluster, majority, |node| node.zone.as_ref())?;
    let message = || format!("{pods} are in zone {zone}, and the cluster would stop if that zone failed");
    situation.desired.spreads_over_zones.then(message)
}

/// The first place that has at least `count` voters, and the names of their pods.
fn sharing<'a>(
    situation: &Situation<'a>,
    cluster: &ClusterSeen,
    count: usize,
    place_of: fn(&NodeSeen) -> Option<&String>,
) -> Option<(&'a String, String)> {
    let mut by_place: BTreeMap<&String, BTreeSet<Ordinal>> = BTreeMap::new();
    for voter in cluster.voters() {
        if let Some(place) = situation.observed.pod(voter.ordinal).and_then(|pod| place_of(pod.node.as_ref()?)) {
            by_place.entry(place).or_default().insert(voter.ordinal);
        }
    }
    let (place, ordinals) = by_place.into_iter().find(|(_, ordinals)| ordinals.len() >= count)?;
    let pods: Vec<_> = ordinals.into_iter().map(|ordinal| situation.desired.pod(ordinal)).collect();
    Some((place, pods.join(" and ")))
}
