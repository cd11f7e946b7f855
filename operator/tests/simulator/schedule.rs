//! Runs one schedule: first with faults, then without, until the cluster must match its spec.

use std::{collections::BTreeMap, fmt};

use silhouette_operator::{
    observed::{Answer, MemberSeen, Replica},
    plan::{Guard, plan, plan_with},
    status::{ConditionKind, Conditions},
};

use crate::{
    changes, controllers,
    faults::{Faults, are_last_disks_terminating},
    invariants::{Violation, conditions_are_consistent, violated},
    members,
    observe::{desired, observe},
    operator::{FaultLevel, Operator, Snapshots},
    storage, tls,
    world::{Claim, DiskOwner, Precondition, World},
};

/// Seconds within which the cluster must settle after the last fault: much longer than any step waits.
pub(crate) const TIME_LIMIT: u64 = 900;
/// Seconds for which the cluster must then stay settled.
pub(crate) const STABLE_FOR: u64 = 20;

/// The result of schedules that lost no quorum of disks.
pub(crate) const READY: &str = "AsAskedFor";

/// What to do with the log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Log {
    Quiet,
    Kept,
    Printed,
}

/// A schedule that kept every invariant.
pub(crate) struct Summary {
    pub(crate) log: Vec<String>,
    pub(crate) events: BTreeMap<&'static str, u32>,
    /// The result: the reason of `Ready` or `Stalled`.
    pub(crate) end: &'static str,
    /// Seconds from the last fault until the cluster settled.
    pub(crate) settled_after: u64,
}

/// Runs a schedule with these guards.
pub(crate) fn run(guards: &[Guard], seed: u64, log: Log) -> Result<Summary, Violation> {
    if seed >= changes::FIRST_WITH_RESTORE {
        changes::run(guards, seed, log)
    } else {
        run_without(guards, None, seed, log)
    }
}

/// Runs a schedule with these guards, and without one precondition of steps.
pub(crate) fn run_without(
    guards: &[Guard],
    unchecked: Option<Precondition>,
    seed: u64,
    log: Log,
) -> Result<Summary, Violation> {
    let mut world = World::new(seed, log == Log::Printed);
    world.unchecked = unchecked;
    let mut faults = Faults::new(&mut world);
    let mut operators = [Operator::new("first"), Operator::new("second")];
    let mut snapshots = Snapshots::default();
    let faults_from = 60 + world.rng.u64(..60);
    let faults_until = faults_from + world.rng.u64(200..700);
    // Most schedules inject no faults until the cluster is founded; the others begin at once.
    let has_calm_start = !world.once_in(4);
    let mut faults_stopped_at: Option<u64> = None;
    let mut settled: Option<(u64, &'static str)> = None;
    loop {
        world.now += 1;
        let rough = faults_stopped_at.is_none() && (world.now > faults_from || !has_calm_start);
        if rough {
            faults.tick(&mut world).map_err(|violation| with_log(violation, &world))?;
        }
        if faults_stopped_at.is_none() && world.now > faults_until {
            faults.stop(&mut world);
            faults_stopped_at = Some(world.now);
        }
        if faults_stopped_at.is_some() {
            Faults::repair_volumes(&mut world);
        }
        storage::tick(&mut world, rough);
        controllers::tick(&mut world);
        members::tick(&mut world);
        tls::tick(&mut world, rough).map_err(|violation| with_log(violation, &world))?;
        let fault_level = if rough { FaultLevel::Rough } else { FaultLevel::Calm };
        if rough {
            snapshots.take(&world);
        }
        let second_works = rough && (world.now / 50).is_multiple_of(3);
        for (index, operator) in operators.iter_mut().enumerate() {
            if index == 0 || second_works || !operator.is_idle() {
                operator
                    .tick(&mut world, guards, &snapshots, fault_level)
                    .map_err(|violation| with_log(violation, &world))?;
            }
        }
        let Some(faults_stopped_at) = faults_stopped_at else { continue };
        let is_idle = operators[0].rests() && operators.iter().all(Operator::is_idle);
        let end = if is_idle { end(&world, guards) } else { Ok(None) };
        let end = end.map_err(|violation| with_log(violation, &world))?;
        settled = match (settled, end) {
            (Some((since, before)), Some(end)) if before == end => Some((since, end)),
            (_, Some(end)) => Some((world.now, end)),
            (_, None) => None,
        };
        if let Some((since, end)) = settled.filter(|(since, _)| world.now >= since + STABLE_FOR) {
            if end != READY && !faults.is_lost && !faults.has_deleted_only_claim {
                let what = format!("stalled as {end}, although a quorum of disks was never lost\n{}", describe(&world));
                return violated("it converges", what).map_err(|violation| with_log(violation, &world));
            }
            if end == READY && !matches_spec(&world) {
                return violated("a cluster that is reported ready is ready", describe(&world))
                    .map_err(|violation| with_log(violation, &world));
            }
            let log = if log == Log::Quiet { Vec::new() } else { world.log };
            return Ok(Summary { log, events: world.events, end, settled_after: since - faults_stopped_at });
        }
        if world.now > faults_stopped_at + TIME_LIMIT
            && faults.has_deleted_only_claim
            && are_last_disks_terminating(&world)
        {
            // The user deleted the claim of the only voter. If another volume is lost, silence and loss cannot be told
            // apart.
            return Ok(Summary { log: world.log, events: world.events, end: "data are gone", settled_after: 0 });
        }
        if world.now > faults_stopped_at + TIME_LIMIT {
            return violated("it converges", describe(&world)).map_err(|violation| with_log(violation, &world));
        }
    }
}

/// Adds the last events to a violation.
pub(crate) fn with_log(mut violation: Violation, world: &World) -> Violation {
    let last = world.log.iter().rev().take(12).rev().cloned().collect::<Vec<_>>().join("\n");
    violation.what = format!("{}\n{last}", violation.what);
    violation
}

/// Describes the simulated state and the plan, for error messages.
pub(crate) fn describe(world: &World) -> String {
    let (desired, observed) = (desired(world), observe(world, None));
    let plan = plan(&desired, &observed);
    let mut lines = vec![format!("{} asked for, set {:?}, {:?}", desired.replicas, observed.set, plan.identity)];
    lines
        .extend(observed.replicas.iter().map(|(ordinal, replica)| format!("{ordinal}: {}", describe_replica(replica))));
    if let Some(cluster) = &observed.cluster {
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
pub(crate) fn end(world: &World, guards: &[Guard]) -> Result<Option<&'static str>, Violation> {
    let observed = observe(world, None);
    let desired = desired(world);
    let plan = plan_with(guards, &desired, &observed);
    let conditions = Conditions::derive(&desired, &observed, &plan);
    conditions_are_consistent(&conditions)?;
    let kind = [ConditionKind::Ready, ConditionKind::Stalled].into_iter().find(|kind| conditions.holds(*kind));
    Ok(kind.filter(|_| plan.next().is_none()).map(|kind| conditions.get(kind).reason))
}

/// Whether the simulated state matches the spec, independent of the reported status.
pub(crate) fn matches_spec(world: &World) -> bool {
    let Some(set) = &world.set else { return false };
    let ordinals = 0..world.resource.replicas;
    let is_voter = |ordinal: u32| {
        let disk = world.claims.get(&ordinal).and_then(|claim| world.disks.get(&claim.uid));
        let votes = matches!(disk.map(|disk| &disk.owner),
            Some(DiskOwner::Member { cluster, member }) if world.clusters[cluster].voters.contains(member));
        votes && world.pods[&ordinal].ready && world.pods[&ordinal].gone_at.is_none()
    };
    let members: usize = world
        .clusters_on_disks()
        .into_iter()
        .map(|id| &world.clusters[id])
        .map(|cluster| cluster.records.keys().filter(|member| cluster.takes_part(**member)).count())
        .sum();
    let fits = |claim: &Claim| {
        claim.capacity >= Some(world.resource.size * storage::GIB) && claim.class == world.resource.class
    };
    world.claims.values().all(fits)
        && set.claim_size == world.resource.size
        && ordinals.clone().all(|ordinal| world.pods.get(&ordinal).is_some_and(|pod| pod.template == set.template))
        && ordinals.clone().all(is_voter)
        && world.clusters_on_disks().into_iter().all(|id| world.clusters[id].leader.is_some())
        && members == ordinals.len()
        && world.clusters_on_disks().into_iter().all(|id| !world.clusters[id].is_joint())
        && world.pods.len() == ordinals.len()
        && world.claims.len() == ordinals.len()
        && set.template == world.resource.template
        && tls::matches_spec(world)
}

/// Events that occurred in all schedules together.
#[derive(Default)]
pub(crate) struct Totals {
    events: BTreeMap<&'static str, u32>,
    ends: BTreeMap<&'static str, u32>,
    slowest: u64,
}

impl Totals {
    pub(crate) fn add(&mut self, summary: &Summary) {
        for (name, count) in &summary.events {
            *self.events.entry(name).or_default() += count;
        }
        *self.ends.entry(summary.end).or_default() += 1;
        self.slowest = self.slowest.max(summary.settled_after);
    }

    /// Checks that the relevant events occurred, because the schedules would prove nothing without them.
    pub(crate) fn assert_varied(&self, schedules: u64) {
        // The rarest event occurs once in 15 schedules.
        let least = (schedules / 40).min(100) as u32;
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
            assert!(self.events.get(name).is_some_and(|count| *count >= least), "{name} occurred too rarely: {self}");
        }
        assert!(self.ends.get(READY).is_some_and(|count| *count > least), "{self}");
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ends {:?}, slowest settled after {} s, events {:?}", self.ends, self.slowest, self.events)
    }
}
