//! Simulates the storage driver, and users who ask it for volumes that it cannot provide.
//!
//! Only schedules from [`FIRST_WITH_MISTAKES`] on have a slow driver and such users. In the others, each claim has its
//! volume at once.

use std::collections::BTreeSet;

use crate::{
    eviction::Refused,
    invariants::{Violation, violated},
    operator::Observation,
    tls::FIRST_WITH_TLS,
    world::{Claim, World},
};

pub(crate) const FIRST_WITH_MISTAKES: u64 = 500_000;

pub(crate) const GIB: u64 = 1 << 30;

/// The largest volume that the driver provides, in bytes.
const LARGEST: u64 = 1024 * GIB;

/// The mistakes of a schedule.
#[derive(Debug, Default)]
pub(crate) struct Mistakes {
    /// Classes that do not exist.
    missing_classes: BTreeSet<u64>,
    /// When the user corrects the spec.
    corrected_at: Option<u64>,
}

impl Mistakes {
    pub(crate) fn of(seed: u64) -> Option<Self> {
        (FIRST_WITH_MISTAKES..FIRST_WITH_TLS).contains(&seed).then(Self::default)
    }
}

/// One second of users and of the driver.
pub(crate) fn tick(world: &mut World, is_rough: bool) {
    let Some(mut mistakes) = world.mistakes.take() else { return };
    match mistakes.corrected_at {
        Some(at) if at <= world.now => correct(world, &mut mistakes),
        None if (world.now == 1 && world.once_in(2)) || (is_rough && world.once_in(150)) => {
            mistype(world, &mut mistakes);
        }
        _ => {}
    }
    let ordinals: Vec<u32> = world.claims.keys().copied().collect();
    for ordinal in ordinals {
        let (is_due, version) = (world.once_in(4), world.version());
        let claim = world.claims.get_mut(&ordinal).expect("it is listed");
        let can_provide = claim.size <= LARGEST && !mistakes.missing_classes.contains(&claim.class);
        // Kubernetes binds no claim that is being deleted.
        let may_change = claim.capacity.is_some() || !claim.terminating;
        if is_due && can_provide && may_change && claim.capacity < Some(claim.size) {
            (claim.capacity, claim.version) = (Some(claim.size), version);
        }
    }
    world.mistakes = Some(mistakes);
}

fn mistype(world: &mut World, mistakes: &mut Mistakes) {
    mistakes.corrected_at = Some(world.now + world.rng.u64(20..150));
    if world.rng.bool() {
        world.resource.class += 1;
        mistakes.missing_classes.insert(world.resource.class);
        world.count("class mistyped");
    } else {
        world.resource.size *= 1024;
        world.count("size mistyped");
    }
    world.log_event(format!("mistyped: class {}, size {}", world.resource.class, world.resource.size));
}

/// The user only edits the resource. Sometimes the missing class appears as well, so that claims get their volumes
/// while the operator is about to delete them.
fn correct(world: &mut World, mistakes: &mut Mistakes) {
    mistakes.corrected_at = None;
    if mistakes.missing_classes.contains(&world.resource.class) {
        if world.once_in(3) {
            mistakes.missing_classes.clear();
        }
        world.resource.class += 1;
    }
    if world.resource.size * GIB > LARGEST {
        world.resource.size = world.resource.size / 1024 + world.resource.size % 1024 + 10 * world.rng.u64(..2);
    }
    world.log_event(format!("corrected: class {}, size {}", world.resource.class, world.resource.size));
}

/// Changes the request of a claim, by the API server's rules.
pub(crate) fn resize(claim: &mut Claim, bytes: u64, is_immediate: bool) -> Result<(), Refused> {
    if claim.capacity.is_none_or(|capacity| bytes < claim.size && bytes <= capacity) {
        return Err(Refused::Conflict("a claim must have a volume, and ask for more than that has"));
    }
    claim.size = bytes;
    if is_immediate {
        claim.capacity = Some(bytes);
    }
    Ok(())
}

/// The StatefulSet is not recreated for a size that no volume can have, or a new member would never start. That is
/// unavoidable only if the class changes too, or if no volume is there to try the size on.
pub(crate) fn new_size_is_proven(world: &World, observation: Observation) -> Result<(), Violation> {
    let (Some(set), resource) = (&world.set, &world.resource) else { return Ok(()) };
    let can_try = |claim: &Claim| {
        claim.capacity.is_some() && claim.class == resource.class && !claim.terminating && !claim.released
    };
    let is_only_larger = set.claim_class == resource.class && set.claim_size < resource.size;
    let is_avoidable = is_only_larger && world.claims.range(..resource.replicas).any(|(_, claim)| can_try(claim));
    if observation.is_fresh && is_avoidable && resource.size * GIB > LARGEST {
        return violated("new members can get a volume", format!("the set is recreated for {} GiB", resource.size));
    }
    Ok(())
}
