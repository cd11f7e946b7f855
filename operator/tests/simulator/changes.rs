//! Schedules in which an administrator restores snapshots or changes the memory, and then does what the status advises.
//!
//! Operators are as unreliable as in other schedules, but no disk fails, so only the operator could lose a round.

use silhouette_operator::{observed::Origin, plan::Guard};

use crate::{
    controllers,
    eviction::{evict, terminate},
    invariants::{Violation, violated},
    members,
    operator::{FaultLevel, Operator, Snapshots},
    rounds,
    schedule::{Log, READY, STABLE_FOR, Summary, TIME_LIMIT, describe, end, matches_spec, with_log},
    world::{Ahead, DiskOwner, World},
};

pub(crate) const FIRST_WITH_RESTORE: u64 = 2_000_000;
pub(crate) const FIRST_WITH_MEMORY: u64 = 3_000_000;
pub(crate) const FIRST_WITH_RESTORED_CLAIMS: u64 = 4_000_000;

/// Seconds in which the operator could do harm before the administrator looks at the status.
const UNATTENDED: u64 = 200;

/// What rounds reserve when the memory changes.
const RESERVED: u64 = 700 << 20;

pub(crate) fn run(guards: &[Guard], seed: u64, log: Log) -> Result<Summary, Violation> {
    let mut world = World::new(seed, log == Log::Printed);
    (world.tls, world.resource.replicas) = (None, world.resource.replicas.max(3));
    let operators = [Operator::new("first"), Operator::new("second")];
    let mut schedule = Schedule { world, guards, operators, snapshots: Snapshots::default(), endangered: None };
    let outcome = match seed {
        ..FIRST_WITH_MEMORY => schedule.restore(),
        FIRST_WITH_MEMORY..FIRST_WITH_RESTORED_CLAIMS => schedule.change_memory(),
        FIRST_WITH_RESTORED_CLAIMS.. => schedule.restore_claims(),
    };
    outcome.map_err(|violation| with_log(violation, &schedule.world))?;
    Ok(Summary { log: schedule.world.log, events: schedule.world.events, end: READY, settled_after: 0 })
}

struct Schedule<'a> {
    world: World,
    guards: &'a [Guard],
    operators: [Operator; 2],
    snapshots: Snapshots,
    /// A round that restored disks lack, and that the administrator has not given up.
    endangered: Option<u64>,
}

impl Schedule<'_> {
    /// Takes snapshots, changes the members, and restores a majority of the disks behind their claims.
    fn restore(&mut self) -> Result<(), Violation> {
        self.settle(READY)?;
        let world = &mut self.world;
        let (size, clusters) = (world.resource.replicas, world.clusters.clone());
        let mut snapshots: Vec<_> =
            world.claims.iter().map(|(ordinal, claim)| (*ordinal, world.disks[&claim.uid].clone())).collect();
        world.rng.shuffle(&mut snapshots);
        match world.rng.u32(..3) {
            0 => world.resource.replicas = 5,
            _ => delete_claim(world, snapshots[0].0),
        }
        self.settle(READY)?;

        let world = &mut self.world;
        let later_index = world.clusters.values().map(|cluster| cluster.index).max().expect("a cluster");
        world.clusters = clusters;
        world.clusters.values_mut().for_each(|cluster| cluster.leader = None);
        let restored = snapshots.split_off(world.rng.usize(..=snapshots.len() / 2));
        let mut has_unknown_member = false;
        for (ordinal, pod) in &mut world.pods {
            (pod.running_since, pod.ready, pod.created_at) = (None, false, world.now + world.rng.u64(..60));
            let disk = world.disks.get_mut(&pod.claim).expect("the pod has a disk");
            if let Some((_, snapshot)) = restored.iter().find(|(of, _)| of == ordinal) {
                disk.clone_from(snapshot);
            } else if let DiskOwner::Member { cluster, member } = &disk.owner {
                let is_unknown = !world.clusters[cluster].records.contains_key(member);
                has_unknown_member |= is_unknown;
                let runs = is_unknown && world.rng.bool();
                disk.ahead = Some(if runs { Ahead::Running { index: later_index } } else { Ahead::Stopped });
            }
        }
        // The resource is restored too, or the cluster is to grow.
        world.resource.replicas = if world.rng.bool() { size } else { 5 };
        world.log_event(format!("restored {:?}", restored.iter().map(|(ordinal, _)| ordinal).collect::<Vec<_>>()));
        self.snapshots = Snapshots::default();
        (0..UNATTENDED).try_for_each(|_| self.tick(FaultLevel::Rough))?;
        if has_unknown_member {
            self.world.count("newer volume kept");
            self.settle("NewerVolume")?;
        }

        let world = &mut self.world;
        let ahead = world.claims.iter().filter(|(_, claim)| world.disks[&claim.uid].ahead.is_some());
        for ordinal in ahead.map(|(ordinal, _)| *ordinal).collect::<Vec<_>>() {
            world.count("newer volume given up");
            delete_claim(world, ordinal);
            terminate(world, ordinal);
        }
        self.settle(READY)
    }

    /// Replaces a majority of the claims of a hibernated cluster by ones from snapshots, and wakes it while machines are drained.
    fn restore_claims(&mut self) -> Result<(), Violation> {
        self.settle(READY)?;
        let world = &mut self.world;
        let mut restored: Vec<_> =
            world.claims.iter().map(|(ordinal, claim)| (*ordinal, world.disks[&claim.uid].clone())).collect();
        world.rng.shuffle(&mut restored);
        let intact = restored.split_off(world.rng.usize(restored.len() / 2 + 1..restored.len()));
        self.settle(READY)?;
        self.world.resource.hibernated = true;
        self.settle("Hibernated")?;

        let world = &mut self.world;
        let newest = *world.disks[&world.claims[&intact[0].0].uid].rounds.last().expect("rounds were published");
        for (ordinal, snapshot) in &restored {
            let (uid, version) = (world.unique_name("claim"), world.version());
            let claim = world.claims.get_mut(ordinal).expect("it has a snapshot");
            world.disks.remove(&claim.uid);
            world.disks.insert(uid.clone(), snapshot.clone());
            (claim.uid, claim.version, claim.origin) = (uid, version, Origin::Restored);
            (claim.cluster, claim.member, claim.index) = (None, None, None);
        }
        (world.resource.hibernated, world.resource.woken_at) = (false, world.now);
        self.snapshots = Snapshots::default();
        self.endangered = Some(newest);
        (0..UNATTENDED).try_for_each(|_| self.drain_and_tick())?;
        self.settle("RestoredVolumes")?;

        let keeps_intact = self.world.rng.bool();
        self.world.count(if keeps_intact { "intact volumes kept" } else { "restored volumes kept" });
        self.endangered = self.endangered.filter(|_| keeps_intact);
        for (ordinal, _) in if keeps_intact { restored } else { intact } {
            delete_claim(&mut self.world, ordinal);
        }
        self.settle(if keeps_intact { "QuorumLost" } else { READY })
    }

    /// Changes the memory while leaders change and machines are drained. The rounds may need more than the pods have, before or afterwards.
    fn change_memory(&mut self) -> Result<(), Violation> {
        let before = [256 << 20, 1024 << 20, 1024 << 20][self.world.rng.usize(..3)];
        let after = [256 << 20, 512 << 20, 768 << 20, 2048 << 20][self.world.rng.usize(..4)];
        self.set_memory(before);
        self.settle(READY)?;
        self.world.memory.reserved = RESERVED;
        self.settle(READY)?;
        self.set_memory(after);
        for _ in 0..UNATTENDED {
            if self.world.once_in(15) {
                elect_another(&mut self.world);
            }
            self.drain_and_tick()?;
            rounds::pods_have_memory(&self.world, before.min(RESERVED))?;
        }
        if after >= RESERVED {
            self.world.count("memory suffices");
        } else if after >= before {
            self.world.count("memory was already too little");
        } else if self.world.rng.bool() {
            self.world.count("memory raised again");
            self.set_memory(before);
        } else {
            self.world.count("rounds deleted");
            self.world.memory.reserved = 0;
        }
        self.settle(READY)
    }

    fn set_memory(&mut self, bytes: u64) {
        let world = &mut self.world;
        world.resource.template += 1;
        world.memory.templates.insert(world.resource.template, bytes);
        world.log_event(format!("template {} offers {} MiB", world.resource.template, bytes >> 20));
    }

    /// A second with faults, in which a drain may evict a pod.
    fn drain_and_tick(&mut self) -> Result<(), Violation> {
        let ordinal = self.world.rng.u32(..self.world.resource.replicas);
        if self.world.once_in(20)
            && let Some(uid) = self.world.pods.get(&ordinal).map(|pod| pod.uid.clone())
            && evict(&mut self.world, ordinal, &uid, None)?.is_ok()
        {
            self.world.count("pod drained");
        }
        self.tick(FaultLevel::Rough)
    }

    fn tick(&mut self, level: FaultLevel) -> Result<(), Violation> {
        let world = &mut self.world;
        world.now += 1;
        controllers::tick(world);
        members::tick(world);
        if let Some(round) = self.endangered {
            rounds::overwrite(world, round);
            rounds::is_kept(world, round)?;
        }
        rounds::tick(world);
        if level == FaultLevel::Rough {
            self.snapshots.take(world);
        }
        for (index, operator) in self.operators.iter_mut().enumerate() {
            if index == 0 || level == FaultLevel::Rough || !operator.is_idle() {
                operator.tick(world, self.guards, &self.snapshots, level)?;
            }
        }
        Ok(())
    }

    /// Runs without faults until the status has kept this reason of `Ready` or `Stalled` for a while.
    fn settle(&mut self, reason: &str) -> Result<(), Violation> {
        let mut stable_for = 0;
        for _ in 0..TIME_LIMIT {
            self.tick(FaultLevel::Calm)?;
            let is_settled = self.operators.iter().all(Operator::is_idle)
                && end(&self.world, self.guards)? == Some(reason)
                && (reason != READY || matches_spec(&self.world));
            stable_for = if is_settled { stable_for + 1 } else { 0 };
            if stable_for == STABLE_FOR {
                return Ok(());
            }
        }
        violated("it converges", format!("it does not end as {reason}\n{}", describe(&self.world)))
    }
}

fn delete_claim(world: &mut World, ordinal: u32) {
    let version = world.version();
    let claim = world.claims.get_mut(&ordinal).expect("the claim exists");
    (claim.version, claim.terminating) = (version, true);
    world.log_event(format!("the administrator deletes claim {ordinal}"));
}

/// Lets a member whose pod is Ready win an election.
fn elect_another(world: &mut World) {
    let ordinal = world.rng.u32(..world.resource.replicas);
    let is_ready = world.pods.get(&ordinal).is_some_and(|pod| pod.ready && pod.gone_at.is_none());
    if let Some((id, member)) = world.member_at(ordinal).filter(|_| is_ready) {
        let (id, now) = (id.to_owned(), world.now);
        world.clusters.get_mut(&id).expect("it has a member").set_leader(member, now);
    }
}
