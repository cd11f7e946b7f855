//! Simulates which disks hold which Ready rounds, and the memory that rounds reserve. Only `changes` has rounds.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    invariants::{Violation, violated},
    world::World,
};

/// Seconds from one round to the next.
const ROUND_INTERVAL: u64 = 10;

/// Memory for rounds, in bytes.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    pub(crate) reserved: u64,
    /// `status.neededMemory`.
    pub(crate) recorded: Option<u64>,
    /// What the pods of each template offer.
    pub(crate) templates: BTreeMap<u32, u64>,
    /// What each member has last registered.
    members: BTreeMap<u64, u64>,
}

impl Memory {
    pub(crate) fn offered_by(&self, member: u64) -> u64 {
        self.members.get(&member).copied().unwrap_or_default()
    }

    pub(crate) fn of_template(&self, template: u32) -> u64 {
        self.templates.get(&template).copied().unwrap_or_default()
    }
}

/// One second: members that have a leader register their memory, and share their rounds and each new one.
pub(crate) fn tick(world: &mut World) {
    let led = world.pods.iter().filter_map(|(ordinal, pod)| {
        let (id, member) = world.member_at(*ordinal)?;
        let cluster = &world.clusters[id];
        (cluster.leader.is_some() && cluster.takes_part(member)).then(|| (member, pod.template, pod.claim.clone()))
    });
    let led: Vec<_> = led.collect();
    let mut rounds: BTreeSet<u64> = led.iter().flat_map(|(.., claim)| &world.disks[claim].rounds).copied().collect();
    rounds.extend(world.now.is_multiple_of(ROUND_INTERVAL).then_some(world.now));
    for (member, template, claim) in led {
        let offered = world.memory.of_template(template);
        world.memory.members.insert(member, offered);
        world.disks.get_mut(&claim).expect("its member runs").rounds.clone_from(&rounds);
    }
}

/// The operator deletes no claim that has the last copy of a Ready round.
pub(crate) fn last_copies_stay(world: &World, ordinal: u32) -> Result<(), Violation> {
    let Some(disk) = world.claims.get(&ordinal).and_then(|claim| world.disks.get(&claim.uid)) else { return Ok(()) };
    let has_copy = |round: &&u64| {
        let mut others = world.claims.iter().filter(|(other, claim)| **other != ordinal && !claim.terminating);
        others.any(|(_, claim)| world.disks[&claim.uid].rounds.contains(*round))
    };
    match disk.rounds.iter().find(|round| !has_copy(round)) {
        None => Ok(()),
        Some(round) => violated("no round's last copy is deleted", format!("only claim {ordinal} has round {round}")),
    }
}

/// A leader that lacks a Ready round, because its disk was restored, replaces the state of the members that run.
pub(crate) fn overwrite(world: &mut World, round: u64) {
    let leads =
        |ordinal: &u32| world.member_at(*ordinal).is_some_and(|(id, member)| world.clusters[id].leader == Some(member));
    let leader = world.pods.keys().copied().find(leads).and_then(|ordinal| world.disk_at(ordinal));
    if leader.is_some_and(|disk| !disk.rounds.contains(&round)) {
        for pod in world.pods.values().filter(|pod| pod.running_since.is_some()) {
            world.disks.get_mut(&pod.claim).expect("its member runs").rounds.remove(&round);
        }
    }
}

/// No Ready round's last copy is lost without an administrator's explicit command.
pub(crate) fn is_kept(world: &World, round: u64) -> Result<(), Violation> {
    if world.claims.values().any(|claim| world.disks[&claim.uid].rounds.contains(&round)) {
        return Ok(());
    }
    violated("no round's last copy is lost unasked", format!("no disk has round {round}"))
}

/// Whoever restarts a pod, it has at least this much memory.
pub(crate) fn pods_have_memory(world: &World, bytes: u64) -> Result<(), Violation> {
    match world.pods.iter().find(|(_, pod)| world.memory.of_template(pod.template) < bytes) {
        None => Ok(()),
        Some((ordinal, _)) => violated("no pod loses the memory that rounds need", format!("pod {ordinal} has less")),
    }
}
