//! Gives volumes the size and the class that the spec asks for.

use super::size::release_or_delete;
use crate::{
    api::ByteQuantity,
    plan::{Action, Situation, Step},
};

/// Asks for larger volumes, also without a leader: the disks may be full. Once all claims have grown, recreates the
/// StatefulSet, so that new claims get the size and the class of the spec.
///
/// These steps come last. A class that does not allow expansion refuses them again and again, and must not keep
/// anything else from being done.
pub(super) fn enlarge(situation: &Situation<'_>) -> Vec<Step> {
    let (observed, wanted) = (situation.observed, situation.desired.volume_bytes);
    let size = |bytes: u64| ByteQuantity::from(bytes);
    let claims = observed.replicas.iter().filter_map(|(ordinal, replica)| Some((*ordinal, replica.claim.as_ref()?)));
    let kept =
        claims.filter(|(ordinal, claim)| situation.desired.wants(*ordinal) && !claim.terminating && !claim.released);
    // Volumes of another class are replaced anyway, perhaps because they cannot grow.
    let can_move = situation.desired.replicas > 1 && situation.disk_faults().is_none();
    let grown =
        kept.filter(|(_, claim)| !(can_move && situation.is_of_other_class(claim))).filter_map(|(ordinal, claim)| {
            // The API server refuses to change a claim that has no volume yet.
            claim.volume.capacity?;
            let requested = claim.volume.requested.filter(|requested| *requested < wanted)?;
            let (uid, seen) = (claim.uid.clone(), claim.version.clone());
            let action = Action::GrowClaim { ordinal, claim: uid, seen, bytes: wanted };
            Some(Step::new(action, format!("its volume has {}, and storage.size is {}", size(requested), size(wanted))))
        });
    let steps: Vec<Step> = grown.collect();
    let Some(set) = observed.set.as_ref().filter(|_| steps.is_empty()) else { return steps };
    let difference = match set.claim_bytes.filter(|present| *present != wanted) {
        Some(present) => format!("{}, and storage.size is {}", size(present), size(wanted)),
        None if set.claim_class != situation.desired.storage_class => "another class than the spec names".to_owned(),
        None => return steps,
    };
    let action = Action::RemakeSet { set: set.uid.clone(), seen: set.version.clone() };
    vec![Step::new(action, format!("it creates volumes of {difference}; its pods stay"))]
}

/// Deletes the claim of a voter whose volume is of another class. The volume stays as long as its pod: other concerns
/// evict that, and put a new member on the new volume.
///
/// It is always the highest one, so that two operators, or a delayed step, cannot delete two volumes.
pub(super) fn change_class(situation: &Situation<'_>) -> Vec<Step> {
    let next = situation.desired.ordinals().filter(|ordinal| situation.is_to_move(*ordinal)).last();
    let reason = "its volume is of another class than storage.storageClassName";
    next.and_then(|ordinal| release_or_delete(ordinal, situation.observed.claim(ordinal)?, reason.to_owned()))
        .into_iter()
        .collect()
}
