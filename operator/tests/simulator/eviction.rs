//! Simulates the Eviction API: which pods the budget allows to evict (`IfHealthyBudget`).

use silhouette_proto::Reason;

use crate::{
    invariants::{Violation, drain_leaves_a_quorum_ready, eviction_does_no_harm},
    operator::Observation,
    world::{Precondition, World},
};

/// Why a request is refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Refused {
    /// The object was changed or replaced.
    Conflict(&'static str),
    /// The budget does not allow it now.
    TooManyRequests,
    /// The budget's controller has not processed the last change.
    NotCounted,
    /// The node or its cluster refuses.
    Node(&'static str),
    /// The leader refuses a membership change.
    Change(Reason),
    Unreachable,
}

/// Evicts a pod, for an operator or for an administrator who drains a machine.
pub(crate) fn evict(
    world: &mut World,
    ordinal: u32,
    uid: &str,
    observation: Option<Observation>,
) -> Result<Result<(), Refused>, Violation> {
    let is_same = |present: &str| world.holds(Precondition::PodUid, present == uid);
    let Some(pod) = world.pods.get(&ordinal).filter(|pod| is_same(&pod.uid)) else {
        return Ok(Err(Refused::Conflict("the pod was replaced")));
    };
    if pod.gone_at.is_some() {
        return Ok(Ok(()));
    }
    let ready = pod.ready;
    if let Some(budget) = &mut world.budget {
        if budget.status.min_available != Some(budget.min_available) {
            return Ok(Err(Refused::NotCounted));
        }
        let is_unhealthy_and_free = !ready && budget.status.healthy >= budget.min_available;
        if !is_unhealthy_and_free {
            if budget.status.allowed == 0 {
                return Ok(Err(Refused::TooManyRequests));
            }
            budget.status.allowed -= 1;
        }
    }
    match observation {
        Some(observation) => eviction_does_no_harm(world, ordinal, observation)?,
        None => drain_leaves_a_quorum_ready(world, ordinal)?,
    }
    terminate(world, ordinal);
    world.log_event(format!("pod {ordinal} ({uid}) is evicted"));
    Ok(Ok(()))
}

/// Marks a pod as terminating.
pub(crate) fn terminate(world: &mut World, ordinal: u32) {
    let grace = world.rng.u64(1..5);
    let now = world.now;
    if let Some(pod) = world.pods.get_mut(&ordinal) {
        pod.gone_at = Some(now + grace);
    }
}
