//! Simulates operators. They observe the cluster, sometimes from a stale snapshot, plan, and carry out one step, which
//! may be delayed for long or get lost.

use std::{collections::VecDeque, rc::Rc};

use silhouette_operator::{
    observed::Observed,
    plan::{Action, Guard, TlsChange, plan_with},
    status::Conditions,
};

use crate::{
    eviction::Refused,
    execute::carry_out,
    invariants::{LONGEST_HANG, Violation, conditions_are_consistent, new_replicas_are_empty, violated},
    observe::{desired, observe},
    world::World,
};

/// Maximum age of a snapshot in seconds: a pass that takes longer times out.
const MAX_SNAPSHOT_AGE: u64 = 15;

/// Snapshots of the last seconds, for cached observations. They exist only while faults are injected, because creating
/// them is most of the simulation's work.
#[derive(Default)]
pub(crate) struct Snapshots(VecDeque<(u64, Rc<Observed>)>);

impl Snapshots {
    /// Adds a snapshot of the current state.
    pub(crate) fn take(&mut self, world: &World) {
        self.0.push_back((world.now, Rc::new(observe(world, None))));
        while self.0.front().is_some_and(|(at, _)| *at + MAX_SNAPSHOT_AGE < world.now) {
            self.0.pop_front();
        }
    }
}

/// The observation that a step was planned from.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Observation {
    pub(crate) at: u64,
    /// Whether the observation was complete, and the step was carried out at once.
    pub(crate) is_fresh: bool,
    /// The spec's template when the step was planned. A delayed request still carries that one.
    pub(crate) template: u32,
}

impl Observation {
    /// Whether the observation showed a state that began at `since`.
    pub(crate) fn showed(self, since: Option<u64>) -> bool {
        since.is_some_and(|since| self.is_fresh || since < self.at)
    }
}

pub(crate) struct Operator {
    pub(crate) name: &'static str,
    /// The operator does nothing before this time.
    pub(crate) sleeps_until: u64,
    /// Whether the last observation required no steps.
    rests: bool,
    /// Delayed steps, and when they take effect.
    hanging: Vec<(u64, Action, Observation)>,
}

/// How strongly faults affect an operator.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultLevel {
    Rough,
    Calm,
}

impl Operator {
    pub(crate) fn new(name: &'static str) -> Self {
        Self { name, sleeps_until: 0, rests: false, hanging: Vec::new() }
    }

    /// Whether the operator has no delayed steps.
    pub(crate) fn is_idle(&self) -> bool {
        self.hanging.is_empty()
    }

    /// Whether the last observation required no steps.
    pub(crate) fn rests(&self) -> bool {
        self.rests
    }

    pub(crate) fn tick(
        &mut self,
        world: &mut World,
        guards: &[Guard],
        snapshots: &Snapshots,
        fault_level: FaultLevel,
    ) -> Result<(), Violation> {
        self.deliver(world)?;
        if self.sleeps_until > world.now || !world.resource.exists {
            return Ok(());
        }
        self.sleeps_until = world.now + world.rng.u64(1..4);
        let rough = fault_level == FaultLevel::Rough;
        let hangs = (rough && world.once_in(20)).then(|| world.rng.u32(..5));
        let template = world.resource.template;
        if rough && world.once_in(6) {
            let (at, observed) = &snapshots.0[world.rng.usize(..snapshots.0.len())];
            world.count("stale cache");
            self.pass(world, guards, observed, Observation { at: *at, is_fresh: false, template }, rough)
        } else {
            let observed = observe(world, hangs);
            if hangs.is_some() {
                world.count("node hung");
            }
            let observation = Observation { at: world.now, is_fresh: hangs.is_none(), template };
            self.pass(world, guards, &observed, observation, rough)
        }
    }

    fn pass(
        &mut self,
        world: &mut World,
        guards: &[Guard],
        observed: &Observed,
        mut observation: Observation,
        rough: bool,
    ) -> Result<(), Violation> {
        let plan = plan_with(guards, &desired(world), observed);
        let fresh = observation.is_fresh;
        if let (Some(id), true) = (plan.identity.cluster(), fresh) {
            // As `cluster_id` in `operator/src/status/of_resource.rs`: this includes an ID that only claims record.
            world.resource.recorded = Some(id.0.clone());
        }
        if fresh {
            world.memory.recorded = observed.needed_memory;
        }
        self.rests = plan.next().is_none();
        if fresh {
            conditions_are_consistent(&Conditions::derive(&desired(world), observed, &plan))?;
        }
        let Some(step) = plan.next() else { return Ok(()) };
        if self.name == "second" {
            world.count("second operator acted");
        }
        // An observation that shows two clusters never leads to a step, however stale or incomplete it is. So while
        // there are two, only steps from observations that did not show both are carried out: older ones, or ones in
        // which the relevant node did not answer.
        if shows_two_clusters(world, observed) {
            return violated("two cluster IDs stop all steps", format!("{:?}", step.action));
        }
        if fresh && world.rolling_elsewhere && matches!(step.action, Action::Evict { .. }) {
            return violated("one cluster rolls at a time", format!("{:?}", step.action));
        }
        let refreshes_keys = matches!(step.action, Action::Secure { change: TlsChange::RefreshKeys, .. });
        if fresh && world.resource.paused && !refreshes_keys {
            return violated("a paused cluster is left alone", format!("{:?}", step.action));
        }
        if let (Action::ApplySet { replicas, .. }, true, Some(_)) = (&step.action, fresh, observed.led()) {
            // Without a leader, an additional pod may be just what is needed to elect one.
            new_replicas_are_empty(world, *replicas)?;
        }
        if step.action.needs_confirmation() && !fresh {
            let observed = observe(world, None);
            let again = plan_with(guards, &desired(world), &observed);
            if again.next().is_none_or(|again| again.action != step.action) {
                return Ok(());
            }
            if shows_two_clusters(world, &observed) {
                return violated(
                    "two cluster IDs stop all steps",
                    format!("{:?}, confirmed by a second observation", step.action),
                );
            }
            observation = Observation { at: world.now, is_fresh: true, ..observation };
        }
        if rough && world.once_in(30) {
            world.count("operator crashed");
            world.log_event(format!("{} crashes before {:?}", self.name, step.action));
            self.sleeps_until = world.now + world.rng.u64(2..15);
            return Ok(());
        }
        if rough && world.once_in(15) {
            let due_at = world.now + world.rng.u64(3..LONGEST_HANG);
            world.log_event(format!("{}: {:?} hangs until {due_at}", self.name, step.action));
            world.count("call hung");
            world.hanging += 1;
            self.hanging.push((due_at, step.action.clone(), Observation { is_fresh: false, ..observation }));
            self.sleeps_until = world.now + 10;
            return Ok(());
        }
        let mode = if observation.is_fresh { "seen now" } else { "seen earlier" };
        let result = carry_out(world, &step.action, observation).map_err(|violation| Violation {
            what: format!("{} (by {:?}, {mode}, because {})", violation.what, step.action, step.reason),
            ..violation
        })?;
        world.log_event(format!("{}: {:?} because {} -> {result:?}", self.name, step.action, step.reason));
        match result {
            // The budget also counts evictions by `kubectl drain`, which observations do not show.
            Ok(()) | Err(Refused::TooManyRequests | Refused::Unreachable) => Ok(()),
            // With fewer than three voters, a budget that is not in force yet does not matter either.
            Err(Refused::NotCounted)
                if observed.cluster.as_ref().is_none_or(|cluster| cluster.voters().count() < 3) =>
            {
                Ok(())
            }
            Err(refused) if observation.is_fresh => {
                violated("a fresh step is not refused", format!("{:?}: {refused:?}", step.action))
            }
            Err(_) => Ok(()),
        }
    }

    /// Delivers delayed steps to the API server or the node.
    fn deliver(&mut self, world: &mut World) -> Result<(), Violation> {
        let now = world.now;
        let due: Vec<_> = self.hanging.extract_if(.., |(at, ..)| *at <= now).collect();
        for (_, action, observation) in due {
            world.hanging -= 1;
            let result = carry_out(world, &action, observation)?;
            world.log_event(format!("{}: {action:?} lands -> {result:?}", self.name));
        }
        Ok(())
    }
}

/// Whether an observation shows disks or records of two clusters, except for one that the user gave up.
pub(crate) fn shows_two_clusters(world: &World, seen: &Observed) -> bool {
    let is_given_up = |id: &str| world.resource.start_again_without.as_deref() == Some(id);
    let mut ids = seen.answered_ids();
    ids.extend(seen.remembered_ids().into_iter().filter(|id| !is_given_up(&id.0)));
    ids.len() > 1
}
