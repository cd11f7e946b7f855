//! Gives volumes the size and the class that the spec asks for.

use super::size::release_or_delete;
use crate::{
    api::ByteQuantity,
    ids::Ordinal,
    observed::{ClaimSeen, SetSeen},
    plan::{Action, Situation, Step},
};

/// The API server lets a claim ask for less than before only if that is more than its volume has. So a request that is
/// taken back entirely stays this many bytes above the volume's size.
const LEAST_GROWTH: u64 = 1 << 20;

/// Lowers requests that were too large, and recreates a StatefulSet whose template may keep a pod from getting a volume.
/// These steps come before evictions, which the budget may refuse for as long as that pod is missing.
pub(super) fn correct(situation: &Situation<'_>) -> Vec<Step> {
    let wanted = situation.desired.volume_bytes;
    let lowered = kept_claims(situation).into_iter().filter_map(|(ordinal, claim)| {
        let bytes = wanted.max(claim.volume.capacity?.saturating_add(LEAST_GROWTH));
        let requested = claim.volume.requested.filter(|requested| *requested > bytes && claim.volume.is_own_request)?;
        let reason = format!("its claim still asks for {}, and storage.size is {}", size(requested), size(wanted));
        Some(Step::new(request(ordinal, claim, bytes), reason))
    });
    lowered.chain(remake(situation).filter(|_| situation.lacks_volume())).collect()
}

/// Asks for larger volumes, also without a leader: the disks may be full. Then recreates the StatefulSet, so that new
/// claims are as the spec says.
///
/// These steps come late. A class that does not allow expansion refuses them again and again, and must not keep
/// anything else from being done.
pub(super) fn enlarge(situation: &Situation<'_>) -> Vec<Step> {
    let wanted = situation.desired.volume_bytes;
    let grown = kept_claims(situation).into_iter().filter_map(|(ordinal, claim)| {
        // The API server refuses to change a claim that has no volume yet.
        claim.volume.capacity?;
        let requested = claim.volume.requested.filter(|requested| *requested < wanted)?;
        let reason = format!("its volume has {}, and storage.size is {}", size(requested), size(wanted));
        Some(Step::new(request(ordinal, claim, wanted), reason))
    });
    let steps: Vec<Step> = grown.collect();
    if steps.is_empty() && !situation.lacks_volume() { remake(situation).into_iter().collect() } else { steps }
}

/// The claims whose size matters.
fn kept_claims<'a>(situation: &Situation<'a>) -> Vec<(Ordinal, &'a ClaimSeen)> {
    let claims = situation.desired.ordinals().filter_map(|ordinal| Some((ordinal, situation.observed.claim(ordinal)?)));
    let kept = claims.filter(|(_, claim)| !claim.terminating && !claim.released);
    // Volumes of another class are replaced anyway, perhaps because they cannot grow.
    let can_move = situation.desired.replicas > 1 && situation.disk_faults().is_none();
    kept.filter(|(_, claim)| !(can_move && situation.is_of_other_class(claim))).collect()
}

fn request(ordinal: Ordinal, claim: &ClaimSeen, bytes: u64) -> Action {
    Action::GrowClaim { ordinal, claim: claim.uid.clone(), seen: claim.version.clone(), bytes }
}

fn size(bytes: u64) -> ByteQuantity {
    ByteQuantity::from(bytes)
}

/// Recreates the StatefulSet, if it creates claims that differ from the spec.
fn remake(situation: &Situation<'_>) -> Option<Step> {
    let set = situation.observed.set.as_ref()?;
    let action = Action::RemakeSet { set: set.uid.clone(), seen: set.version.clone() };
    Some(Step::new(action, format!("it creates {}; its pods stay", difference(situation, set)?)))
}

/// How the claims that the StatefulSet creates differ from the spec, if that is a reason to recreate it now.
fn difference(situation: &Situation<'_>, set: &SetSeen) -> Option<String> {
    let wanted = situation.desired.volume_bytes;
    let has_grown = |claim: &ClaimSeen| claim.volume.capacity.is_none_or(|capacity| capacity >= wanted);
    let have_grown = kept_claims(situation).into_iter().all(|(_, claim)| has_grown(claim));
    // A larger size may be impossible until volumes have reached it, and a new member must be able to get a volume.
    if let Some(present) = set.claim_bytes.filter(|present| *present > wanted || (*present < wanted && have_grown)) {
        return Some(format!("volumes of {}, and storage.size is {}", size(present), size(wanted)));
    }
    if set.claim_class != situation.desired.storage_class {
        return Some("volumes of another class than the spec names".to_owned());
    }
    // The operator corrects the metadata of new claims. That is too late only if a policy refuses to create them.
    let lacks_claim = situation.set_ordinals().any(|ordinal| situation.observed.claim(ordinal).is_none());
    (set.is_claim_metadata_outdated && set.is_observed && lacks_claim)
        .then(|| "claims with other labels or annotations than inheritedMetadata names".to_owned())
}

/// Replaces claims that have never got a volume, once the StatefulSet would ask for another class or size. Such claims
/// cannot be changed. They need no mark: a claim that gets its volume in the meantime has another version.
pub(super) fn replace_unbound(situation: &Situation<'_>) -> Vec<Step> {
    let Some(set) = &situation.observed.set else { return Vec::new() };
    let steps = situation.observed.replicas.range(..Ordinal(set.replicas)).filter_map(|(&ordinal, replica)| {
        let Some(claim) = &replica.claim else {
            // The StatefulSet controller does not watch claims, and may take minutes to notice.
            let pod = replica.pod.as_ref().filter(|pod| pod.node.is_none() && !pod.terminating)?;
            let action = Action::DeletePod { ordinal, pod: pod.uid.clone(), seen: pod.version.clone() };
            return Some(Step::new(action, "its claim is gone, and a new pod gets a new one"));
        };
        let differs = claim.volume.class != set.claim_class || claim.volume.requested != set.claim_bytes;
        (claim.volume.is_left_unbound && differs && !claim.terminating).then(|| {
            let action = Action::DeleteClaim { ordinal, claim: claim.uid.clone(), seen: claim.version.clone() };
            Step::new(action, "its claim has never had a volume, and asks for another class or size than new ones do")
        })
    });
    steps.collect()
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
