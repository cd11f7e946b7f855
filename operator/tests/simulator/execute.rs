//! Simulates how the API server and the nodes carry out or refuse an operator's step.

mod members;

use silhouette_operator::plan::Action;

use crate::{
    eviction::{Refused, evict, terminate},
    invariants::{
        Violation, budget_protects, claim_is_unused, dump_state, is_given_up, is_untouched, may_move,
        no_quorum_needs_the_pod, set_covers_members, set_is_stable, stale_precondition, the_last_disk_stays,
    },
    operator::Observation,
    rounds, storage, tls,
    world::{Budget, BudgetStatus, Claim, Precondition, Set, World},
};

type StepResult = Result<Result<(), Refused>, Violation>;

const CHANGED: Refused = Refused::Conflict("the object has changed");

/// Carries out a step that was planned from an observation.
pub(crate) fn carry_out(world: &mut World, action: &Action, observation: Observation) -> StepResult {
    let Some(stale) = stale_precondition(world, action) else { return execute(world, action, observation) };
    let before = dump_state(world);
    let result = execute(world, action, observation);
    is_untouched(world, &before, &stale)?;
    result
}

fn execute(world: &mut World, action: &Action, observation: Observation) -> StepResult {
    if !world.resource.exists {
        // Objects that are created for a deleted resource are deleted, too.
        return Ok(Err(Refused::Conflict("the resource is gone")));
    }
    match action {
        Action::Apply { .. } => {
            world.configuration_outdated = false;
            Ok(Ok(()))
        }
        Action::ApplySet { replicas, seen } => {
            apply_set(world, *replicas, seen.as_ref().map(|seen| seen.0.as_str()), observation)
        }
        Action::ReleaseReplicas { seen, .. } => Ok(release_replicas(world, &seen.0)),
        Action::ReleaseBudget { seen, .. } => Ok(release_budget(world, &seen.0)),
        Action::SetBudget { min_available, seen } => {
            set_budget(world, *min_available, seen.as_ref().map(|seen| seen.0.as_str()), observation)
        }
        Action::AnnotateClaim { ordinal, claim, seen, cluster, member, index, origin } => {
            Ok(write_claim(world, ordinal.0, &claim.0, &seen.0).map(|present| {
                (present.cluster, present.member) = (Some(cluster.0.clone()), Some(member.0));
                present.origin = *origin;
                (present.index, present.released, present.given_up) = (index.map(|index| index.0), false, false);
            }))
        }
        Action::Bootstrap { ordinal, instance, cluster, .. } => {
            members::bootstrap(world, *ordinal, &instance.0, cluster, observation)
        }
        Action::Allocate { cluster, ordinal, instance, replaces } => {
            members::allocate(world, &cluster.0, *ordinal, &instance.0, *replaces)
        }
        Action::Join { cluster, ordinal, instance, member } => {
            Ok(members::join(world, &cluster.0, *ordinal, &instance.0, *member))
        }
        Action::ChangeMembers { cluster, index, changes } => {
            members::change_members(world, &cluster.0, index.0, changes, observation)
        }
        Action::TransferLeadership { cluster, to } => Ok(members::transfer(world, &cluster.0, *to)),
        Action::SetLimits { .. } => unreachable!("simulated resources set no limits"),
        Action::Secure { change, seen } => Ok(tls::carry_out(world, change, seen.as_ref().map(|seen| seen.0.as_str()))),
        Action::Evict { ordinal, pod } => evict(world, ordinal.0, &pod.0, Some(observation)),
        Action::DeletePod { ordinal, pod, seen } => {
            let Some(present) = world.pods.get(&ordinal.0) else { return Ok(Err(CHANGED)) };
            let is_same = present.uid == pod.0 && present.version() == seen.0;
            if !world.holds(Precondition::PodVersion, is_same) {
                return Ok(Err(CHANGED));
            }
            no_quorum_needs_the_pod(world, ordinal.0)?;
            the_last_disk_stays(world, ordinal.0, observation)?;
            terminate(world, ordinal.0);
            Ok(Ok(()))
        }
        Action::GrowClaim { ordinal, claim, seen, bytes } => {
            if world.claims.get(&ordinal.0).is_some_and(|present| present.size > *bytes) {
                world.count("request lowered");
            }
            let is_immediate = world.mistakes.is_none();
            let present = write_claim(world, ordinal.0, &claim.0, &seen.0);
            Ok(present.and_then(|present| storage::resize(present, *bytes, is_immediate)))
        }
        Action::RemakeSet { seen, .. } => {
            let present = version_of(world.set.as_ref().map(|set| set.version));
            if !world.holds(Precondition::SetVersion, present.as_deref() == Some(seen.0.as_str())) {
                return Ok(Err(CHANGED));
            }
            set_is_stable(world, observation)?;
            storage::new_size_is_proven(world, observation)?;
            world.set = None;
            Ok(Ok(()))
        }
        Action::ReleaseClaim { ordinal, claim, seen } => {
            let given_up = world.claims.get(&ordinal.0).is_some_and(|present| is_given_up(world, present))
                || may_move(world, ordinal.0, observation);
            if observation.is_fresh && !given_up && world.claims[&ordinal.0].class != world.resource.class {
                // Checked here already: the operator usually removes the mark from such a claim before it would delete
                // it.
                claim_is_unused(world, ordinal.0)?;
            }
            Ok(write_claim(world, ordinal.0, &claim.0, &seen.0)
                .map(|present| (present.released, present.given_up) = (true, given_up)))
        }
        Action::DeleteClaim { ordinal, claim, seen } => {
            if !is_same_claim(world, ordinal.0, &claim.0, &seen.0) {
                return Ok(Err(Refused::Conflict("the claim was replaced")));
            }
            claim_is_unused(world, ordinal.0)?;
            rounds::last_copies_stay(world, ordinal.0)?;
            if world.claims.get(&ordinal.0).is_some_and(|present| present.capacity.is_none()) {
                world.count("unbound claim deleted");
            }
            let version = world.version();
            if let Some(present) = world.claims.get_mut(&ordinal.0) {
                (present.version, present.terminating) = (version, true);
            }
            Ok(Ok(()))
        }
    }
}

fn release_replicas(world: &mut World, seen: &str) -> Result<(), Refused> {
    let present = version_of(world.set.as_ref().map(|set| set.version));
    let holds = world.holds(Precondition::SetVersion, present.as_deref() == Some(seen));
    let (version, now) = (world.version(), world.now);
    let set = world.set.as_mut().filter(|_| holds).ok_or(CHANGED)?;
    (set.version, set.released, set.changed_at) = (version, true, now);
    Ok(())
}

fn release_budget(world: &mut World, seen: &str) -> Result<(), Refused> {
    let present = version_of(world.budget.as_ref().map(|budget| budget.version));
    let holds = world.holds(Precondition::BudgetVersion, present.as_deref() == Some(seen));
    let version = world.version();
    let budget = world.budget.as_mut().filter(|_| holds).ok_or(CHANGED)?;
    (budget.version, budget.released) = (version, true);
    Ok(())
}

/// A resource version, as in steps.
fn version_of(version: Option<u64>) -> Option<String> {
    version.map(|version| version.to_string())
}

/// Whether a claim is the same as when it was observed.
fn is_same_claim(world: &World, ordinal: u32, uid: &str, seen: &str) -> bool {
    let is_same =
        |claim: &Claim| world.holds(Precondition::ClaimVersion, claim.uid == uid && claim.version.to_string() == seen);
    world.claims.get(&ordinal).is_some_and(is_same)
}

/// Gives a claim a new version, if it is the same as when it was observed.
fn write_claim<'a>(world: &'a mut World, ordinal: u32, uid: &str, seen: &str) -> Result<&'a mut Claim, Refused> {
    let (version, holds) = (world.version(), is_same_claim(world, ordinal, uid, seen));
    let claim = world.claims.get_mut(&ordinal).filter(|_| holds).ok_or(CHANGED)?;
    claim.version = version;
    Ok(claim)
}

fn apply_set(world: &mut World, replicas: u32, seen: Option<&str>, observation: Observation) -> StepResult {
    let present = version_of(world.set.as_ref().map(|set| set.version));
    if !world.holds(Precondition::SetVersion, present.as_deref() == seen) {
        return Ok(Err(CHANGED));
    }
    set_covers_members(world, replicas, observation)?;
    if observation.is_fresh {
        // Otherwise the certificate is created in parallel, and pods wait for it.
        tls::certificate_is_there(world)?;
    }
    if replicas == 0 {
        let ordinals: Vec<u32> = world.pods.keys().copied().collect();
        ordinals.into_iter().try_for_each(|ordinal| the_last_disk_stays(world, ordinal, observation))?;
    }
    if world.set.is_none() {
        // The budget must protect voters before their pods are recreated.
        budget_protects_all(world, observation, "the set was made")?;
    }
    let (version, now, template) = (world.version(), world.now, observation.template);
    if let Some(set) = &mut world.set {
        (set.version, set.replicas, set.template, set.changed_at) = (version, replicas, template, now);
        set.released = false;
    } else {
        let uid = world.unique_name("set");
        world.set = Some(Set {
            uid,
            version,
            replicas,
            released: false,
            template,
            claim_size: world.resource.size,
            claim_class: world.resource.class,
            // Its controller adopts the pods that are there, before it makes or removes any.
            processed: (world.pods.keys().next_back().map_or(0, |last| last + 1), template),
            changed_at: now,
        });
    }
    Ok(Ok(()))
}

fn set_budget(
    world: &mut World,
    min_available: Option<u32>,
    seen: Option<&str>,
    observation: Observation,
) -> StepResult {
    let present = version_of(world.budget.as_ref().map(|budget| budget.version));
    if !world.holds(Precondition::BudgetVersion, present.as_deref() == seen) {
        return Ok(Err(CHANGED));
    }
    let version = world.version();
    world.budget_is_deleted = false;
    let status = world.budget.as_ref().map_or(BudgetStatus::default(), |budget| budget.status);
    world.budget = min_available.map(|min_available| Budget { version, min_available, released: false, status });
    budget_protects_all(world, observation, "the budget was set")?;
    Ok(Ok(()))
}

/// Checks that the budget protects the voters of every working cluster.
fn budget_protects_all(world: &World, observation: Observation, after: &str) -> Result<(), Violation> {
    let mut led = world.clusters.values().filter(|cluster| cluster.leader.is_some());
    led.try_for_each(|cluster| budget_protects(world, cluster.voters.len(), observation, after))
}
