//! Runs one schedule: first with faults, then without, until the cluster must match its spec.

use std::{collections::BTreeMap, fmt};

use silhouette_operator::{
    observed::{Answer, MemberSeen, Replica},
    plan::{Guard, plan, plan_with},
    status::{ConditionKind, Conditions},
};

use crate::{
    controllers,
    faults::{Faults, are_last_disks_going},
    invariants::{Violation, broken, conditions_hold_together},
    members,
    observe::{desired, observe},
    operator::{FaultLevel, Operator, Pictures},
    tls,
    world::{Claim, DiskOwner, Precondition, World},
};

/// Seconds within which the cluster must settle after the last fault: much longer than any step waits.
const TIME_LIMIT: u64 = 900;
/// Seconds for which the cluster must then stay settled.
const QUIET: u64 = 20;

/// The result of schedules that lost no quorum of disks.
const READY: &str = "AsAskedFor";

/// What to do with the log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Log {
    Quiet,
    Kept,
    Printed,
}

/// A schedule that kept every invariant.
pub(crate) struct Ended {
    pub(crate) log: Vec<String>,
    pub(crate) seen: BTreeMap<&'static str, u32>,
    /// The result: the reason of `Ready` or `Stalled`.
    pub(crate) end: &'static str,
    /// Seconds from the last fault until the cluster settled.
    pub(crate) settled_after: u64,
}

/// Runs a schedule with these guards.
pub(crate) fn run(guards: &[Guard], seed: u64, log: Log) -> Result<Ended, Violation> {
    run_without(guards, None, seed, log)
}

/// Runs a schedule with these guards, and without one precondition of steps.
pub(crate) fn run_without(
    guards: &[Guard],
    unchecked: Option<Precondition>,
    seed: u64,
    log: Log,
) -> Result<Ended, Violation> {
    let mut world = World::new(seed, log == Log::Printed);
    world.unchecked = unchecked;
    let mut faults = Faults::new(&mut world);
    let mut operators = [Operator::new("first"), Operator::new("second")];
    let mut pictures = Pictures::default();
    let calm_from = 60 + world.rng.u64(..60);
    let accidents_until = calm_from + world.rng.u64(200..700);
    // Most schedules inject no faults until the cluster is founded; the others begin at once.
    let peaceful_start = !world.once_in(4);
    let in_explained = |violation: Violation, world: &World| {
        let last = world.log.iter().rev().take(12).rev().cloned().collect::<Vec<_>>().join("\n");
        Violation { what: format!("{}\n{last}", violation.what), ..violation }
    };
    let mut ceased: Option<u64> = None;
    let mut settled: Option<(u64, &'static str)> = None;
    loop {
        world.now += 1;
        let rough = ceased.is_none() && (world.now > calm_from || !peaceful_start);
        if rough {
            faults.tick(&mut world).map_err(|violation| in_explained(violation, &world))?;
        }
        if ceased.is_none() && world.now > accidents_until {
            faults.cease(&mut world);
            ceased = Some(world.now);
        }
        if ceased.is_some() {
            Faults::mend_volumes(&mut world);
        }
        controllers::tick(&mut world);
        members::tick(&mut world);
        tls::tick(&mut world, rough).map_err(|violation| in_explained(violation, &world))?;
        let fault_level = if rough { FaultLevel::Rough } else { FaultLevel::Calm };
        if rough {
            pictures.take(&world);
        }
        let second_works = rough && (world.now / 50).is_multiple_of(3);
        for (index, operator) in operators.iter_mut().enumerate() {
            if index == 0 || second_works || !operator.is_idle() {
                operator
                    .tick(&mut world, guards, &pictures, fault_level)
                    .map_err(|violation| in_explained(violation, &world))?;
            }
        }
        let Some(ceased) = ceased else { continue };
        let is_idle = operators[0].rests() && operators.iter().all(Operator::is_idle);
        let end = if is_idle { end(&world, guards) } else { Ok(None) };
        let end = end.map_err(|violation| in_explained(violation, &world))?;
        settled = match (settled, end) {
            (Some((since, before)), Some(end)) if before == end => Some((since, end)),
            (_, Some(end)) => Some((world.now, end)),
            (_, None) => None,
        };
        if let Some((since, end)) = settled.filter(|(since, _)| world.now >= since + QUIET) {
            if end != READY && !faults.is_lost && !faults.has_condemned {
                let what = format!("stalled as {end}, although a quorum of disks was never lost\n{}", picture(&world));
                return broken("it converges", what).map_err(|violation| in_explained(violation, &world));
            }
            if end == READY && !is_whole(&world) {
                return broken("a cluster that is reported ready is ready", picture(&world))
                    .map_err(|violation| in_explained(violation, &world));
            }
            let log = if log == Log::Quiet { Vec::new() } else { world.log };
            return Ok(Ended { log, seen: world.seen, end, settled_after: since - ceased });
        }
        if world.now > ceased + TIME_LIMIT && faults.has_condemned && are_last_disks_going(&world) {
            // The user deleted the claim of the only voter. If another volume is lost, silence and loss cannot be told
            // apart.
            return Ok(Ended { log: world.log, seen: world.seen, end: "data are gone", settled_after: 0 });
        }
        if world.now > ceased + TIME_LIMIT {
            return broken("it converges", picture(&world)).map_err(|violation| in_explained(violation, &world));
        }
    }
}

/// Describes the simulated state and the plan, for error messages.
fn picture(world: &World) -> String {
    let (desired, seen) = (desired(world), observe(world, None));
    let plan = plan(&desired, &seen);
    let mut lines = vec![format!("{} asked for, set {:?}, {:?}", desired.replicas, seen.set, plan.identity)];
    lines.extend(seen.replicas.iter().map(|(ordinal, replica)| format!("{ordinal}: {}", describe_replica(replica))));
    if let Some(cluster) = &seen.cluster {
        lines.push(format!(
            "{} index {} joint {} leader {:?}",
            cluster.id, cluster.index, cluster.joint, cluster.leader
        ));
        lines.extend(cluster.members.iter().map(|member| {
            let MemberSeen { id, ordinal, role, replaces, active, silent, caught_up, .. } = member;
            format!("  {id} at {ordinal} {role:?} replaces {replaces:?} active {active} silent {silent} caught up {caught_up}")
        }));
    }
    lines.extend(plan.steps.iter().map(|step| format!("{:?}: {} {:?}", step.action, step.reason, step.blocked_by)));
    lines.join("\n")
}

fn describe_replica(replica: &Replica) -> String {
    let pod = replica.pod.as_ref().map(|pod| {
        format!("{} {} {:?} ready {} leaving {}", pod.uid, pod.revision, pod.container, pod.ready, pod.terminating)
    });
    let claim = replica
        .claim
        .as_ref()
        .map(|claim| format!("{} of {:?} leaving {}", claim.uid, claim.member, claim.terminating));
    let answer = match &replica.answer {
        Answer::Member { member, sees_leader, .. } => format!("member {member}, sees leader {sees_leader}"),
        other => format!("{other:?}"),
    };
    format!("{pod:?}; {claim:?}; {answer}")
}

/// The result, if nothing is left to do: the reason of `Ready` or `Stalled`.
fn end(world: &World, guards: &[Guard]) -> Result<Option<&'static str>, Violation> {
    let picture = observe(world, None);
    let desired = desired(world);
    let plan = plan_with(guards, &desired, &picture);
    let conditions = Conditions::judge(&desired, &picture, &plan);
    conditions_hold_together(&conditions)?;
    let ended = [ConditionKind::Ready, ConditionKind::Stalled].into_iter().find(|kind| conditions.holds(*kind));
    Ok(ended.filter(|_| plan.next().is_none()).map(|kind| conditions.get(kind).reason))
}

/// Whether the simulated state matches the spec, independent of the reported status.
fn is_whole(world: &World) -> bool {
    let Some(set) = &world.set else { return false };
    let asked = 0..world.resource.replicas;
    let is_voter = |ordinal: u32| {
        let disk = world.claims.get(&ordinal).and_then(|claim| world.disks.get(&claim.uid));
        let votes = matches!(disk.map(|disk| &disk.belongs),
            Some(DiskOwner::Member { cluster, member }) if world.clusters[cluster].voters.contains(member));
        votes && world.pods[&ordinal].ready && world.pods[&ordinal].leaves_at.is_none()
    };
    let members: usize = world
        .clusters_on_disks()
        .into_iter()
        .map(|id| &world.clusters[id])
        .map(|cluster| cluster.records.keys().filter(|member| cluster.takes_part(**member)).count())
        .sum();
    let fits = |claim: &Claim| claim.size >= world.resource.size && claim.class == world.resource.class;
    world.claims.values().all(fits)
        && set.claim_size == world.resource.size
        && asked.clone().all(|ordinal| world.pods.get(&ordinal).is_some_and(|pod| pod.template == set.template))
        && asked.clone().all(is_voter)
        && world.clusters_on_disks().into_iter().all(|id| world.clusters[id].leader.is_some())
        && members == asked.len()
        && world.clusters_on_disks().into_iter().all(|id| !world.clusters[id].is_joint())
        && world.pods.len() == asked.len()
        && world.claims.len() == asked.len()
        && set.template == world.resource.template
        && tls::is_whole(world)
}

/// Events that occurred in all schedules together.
#[derive(Default)]
pub(crate) struct Totals {
    seen: BTreeMap<&'static str, u32>,
    ends: BTreeMap<&'static str, u32>,
    slowest: u64,
}

impl Totals {
    pub(crate) fn add(&mut self, ended: &Ended) {
        for (name, count) in &ended.seen {
            *self.seen.entry(name).or_default() += count;
        }
        *self.ends.entry(ended.end).or_default() += 1;
        self.slowest = self.slowest.max(ended.settled_after);
    }

    /// Checks that the relevant events occurred, because the schedules would prove nothing without them.
    pub(crate) fn assert_varied(&self) {
        for name in [
            "machine lost",
            "process crashed",
            "rounds at risk",
            "template changed",
            "replicas changed",
            "set scaled by hand",
            "status lost",
            "claim deleted by hand",
            "claim of the only voter deleted",
            "resource made again",
            "volumes bound again",
            "budget deleted",
            "another cluster rolls",
            "storage enlarged",
            "storage class changed",
            "operator paused",
            "cluster hibernated",
            "member fenced",
            "given up by mistake",
            "disk wiped",
            "volume lost",
            "disk swapped",
            "all disks wiped",
            "machine drained",
            "drain raced",
            "bad image",
            "bad image taken back",
            "claim note lost",
            "budget lags",
            "spec changed mid-step",
            "operator crashed",
            "second operator acted",
            "stale cache",
            "node hung",
            "call hung",
        ] {
            assert!(self.seen.get(name).is_some_and(|count| *count >= 100), "{name} was met too rarely: {self}");
        }
        assert!(self.ends.get(READY).is_some_and(|count| *count > 100), "{self}");
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ends {:?}, slowest settled after {} s, accidents {:?}", self.ends, self.slowest, self.seen)
    }
}
