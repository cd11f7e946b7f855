//! Injects user actions and faults. They never destroy a quorum of disks permanently, unless the schedule is a
//! catastrophe.

mod disks;
mod users;

pub(crate) use disks::are_last_disks_terminating;

use crate::{
    eviction::evict,
    invariants::Violation,
    world::{DiskOwner, World},
};

#[derive(Debug, Clone)]
enum DelayedAction {
    RevertTemplate,
    CreateResource,
    SwapBack { claim: String, disk: RemovedDisk },
    GiveUp { member: u64 },
    EndOtherRollout,
    Unpause,
    Wake,
    Uncordon { machine: usize },
    StartAgain,
    AskForThree,
}

#[derive(Debug, Clone)]
struct RemovedDisk {
    instance: String,
    owner: DiskOwner,
    is_fenced: bool,
}

/// Faults of a schedule that may destroy all data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Catastrophe {
    None,
    AllDisksWiped,
    OnlyClaimDeleted,
}

/// The faults of one schedule.
pub(crate) struct Faults {
    later: Vec<(u64, DelayedAction)>,
    catastrophe: Catastrophe,
    /// Whether the user has deleted the claim of the only voter: if its pod cannot run or is deleted, the data is lost.
    pub(crate) has_deleted_only_claim: bool,
    /// The machine that is being drained, and until when.
    draining: Option<(usize, u64)>,
    /// Whether so many disks were lost that the cluster cannot recover.
    pub(crate) is_lost: bool,
}

impl Faults {
    pub(crate) fn new(world: &mut World) -> Self {
        let catastrophe = if world.once_in(12) {
            Catastrophe::AllDisksWiped
        } else if world.once_in(10) {
            Catastrophe::OnlyClaimDeleted
        } else {
            Catastrophe::None
        };
        Self { later: Vec::new(), catastrophe, has_deleted_only_claim: false, draining: None, is_lost: false }
    }

    /// Injects the faults of one second.
    pub(crate) fn tick(&mut self, world: &mut World) -> Result<(), Violation> {
        self.perform_due(world);
        Self::machines(world);
        Self::processes(world);
        self.users(world);
        self.disks(world);
        self.drain(world)
    }

    /// Ends all faults: machines come back, bad changes are reverted, and pending changes take effect.
    pub(crate) fn stop(&mut self, world: &mut World) {
        for (_, later) in std::mem::take(&mut self.later) {
            Self::perform(world, later);
        }
        let now = world.now;
        for index in 0..world.machines.len() {
            bring_back(world, index, now);
        }
        for machine in &mut world.machines {
            machine.is_cordoned = false;
        }
        self.draining = None;
        if world.bad_templates.contains(&world.resource.template) {
            Self::new_template(world, false);
        }
        world.resource.exists = true;
        (world.rolling_elsewhere, world.budget_lags_until) = (false, 0);
        for cluster in world.clusters.values_mut() {
            cluster.rounds_at_risk_until = 0;
        }
        world.log_event("faults stop");
    }

    fn record(world: &mut World, name: &'static str, what: &str) {
        world.count(name);
        world.log_event(format!("{name}: {what}"));
    }

    fn perform_due(&mut self, world: &mut World) {
        let now = world.now;
        let due: Vec<DelayedAction> = self.later.extract_if(.., |(at, _)| *at <= now).map(|(_, later)| later).collect();
        for later in due {
            Self::perform(world, later);
        }
        for index in 0..world.machines.len() {
            if world.machines[index].back_at.is_some_and(|at| at <= now) {
                bring_back(world, index, now);
            }
        }
    }

    fn after(&mut self, world: &mut World, seconds: std::ops::Range<u64>, later: DelayedAction) {
        let at = world.now + world.rng.u64(seconds);
        self.later.push((at, later));
    }

    fn perform(world: &mut World, later: DelayedAction) {
        world.log_event(format!("{later:?}"));
        match later {
            DelayedAction::RevertTemplate => {
                world.count("bad image taken back");
                Self::new_template(world, false);
            }
            DelayedAction::CreateResource => world.resource.exists = true,
            DelayedAction::SwapBack { claim, disk } => {
                if let Some(present) = world.disks.get_mut(&claim) {
                    (present.instance, present.owner, present.is_fenced) = (disk.instance, disk.owner, disk.is_fenced);
                    disks::restart(world, &claim);
                }
            }
            DelayedAction::GiveUp { member } => world.resource.replace_member = Some(member),
            DelayedAction::EndOtherRollout => world.rolling_elsewhere = false,
            DelayedAction::Unpause => world.resource.paused = false,
            DelayedAction::Wake => (world.resource.hibernated, world.resource.woken_at) = (false, world.now),
            DelayedAction::Uncordon { machine } => world.machines[machine].is_cordoned = false,
            DelayedAction::AskForThree => world.resource.replicas = 3,
            DelayedAction::StartAgain => world.resource.start_again_without = world.resource.recorded.clone(),
        }
    }

    fn machines(world: &mut World) {
        let away = world.machines.iter().filter(|machine| !machine.reports).count();
        if (away == 0 || world.once_in(10)) && world.once_in(70) {
            let index = world.rng.usize(..world.machines.len());
            let off = world.rng.bool();
            let back_at = world.now + world.rng.u64(5..180);
            let machine = &mut world.machines[index];
            (machine.reports, machine.is_on, machine.back_at) = (false, !off, Some(back_at));
            Self::record(world, "machine lost", &format!("{index} is {}", if off { "off" } else { "cut off" }));
        }
    }

    fn processes(world: &mut World) {
        if world.once_in(150) {
            let until = world.now + world.rng.u64(5..25);
            world.budget_lags_until = until;
            Self::record(world, "budget lags", &format!("until {until}"));
        }
        if world.once_in(50) {
            let ordinals: Vec<u32> = world.pods.keys().copied().collect();
            if let Some(ordinal) = world.rng.choice(&ordinals).copied() {
                let created_at = world.now + world.rng.u64(..4);
                let pod = world.pods.get_mut(&ordinal).expect("it is listed");
                (pod.running_since, pod.created_at) = (None, created_at);
                Self::record(world, "process crashed", &format!("pod {ordinal}"));
            }
        }
        if world.once_in(120) {
            let until = world.now + world.rng.u64(5..40);
            for cluster in world.clusters.values_mut() {
                cluster.rounds_at_risk_until = until;
            }
            Self::record(world, "rounds at risk", &format!("until {until}"));
        }
    }

    fn drain(&mut self, world: &mut World) -> Result<(), Violation> {
        if self.draining.is_none() && world.once_in(150) {
            let machine = world.rng.usize(..world.machines.len());
            self.draining = Some((machine, world.now + 60));
            world.machines[machine].is_cordoned = true;
            Self::record(world, "machine drained", &machine.to_string());
        }
        let Some((machine, until)) = self.draining else { return Ok(()) };
        if world.budget_is_deleted || disks::are_last_disks_terminating(world) {
            // A user who has deleted the budget does not drain a machine before the budget is back.
            return Ok(());
        }
        if until <= world.now {
            self.draining = None;
            self.after(world, 1..30, DelayedAction::Uncordon { machine });
            return Ok(());
        }
        let pods: Vec<(u32, String)> = world
            .pods
            .iter()
            .filter(|(_, pod)| pod.machine == machine && pod.gone_at.is_none())
            .map(|(ordinal, pod)| (*ordinal, pod.uid.clone()))
            .collect();
        for (ordinal, uid) in pods {
            // `kubectl drain` retries until the eviction is allowed.
            if world.pods.values().any(|pod| pod.gone_at.is_some()) {
                world.count("drain raced");
            }
            drop(evict(world, ordinal, &uid, None)?);
        }
        Ok(())
    }
}

/// A machine reports again. If it was off, its containers have restarted.
fn bring_back(world: &mut World, index: usize, now: u64) {
    let was_on = world.machines[index].is_on;
    let machine = &mut world.machines[index];
    (machine.reports, machine.is_on, machine.back_at) = (true, true, None);
    if !was_on {
        for pod in world.pods.values_mut().filter(|pod| pod.machine == index) {
            (pod.running_since, pod.created_at) = (None, now);
        }
    }
}
