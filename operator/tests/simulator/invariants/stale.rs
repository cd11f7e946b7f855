//! Each step names the observed object, and must not change another one in its place. This check is independent of the
//! comparisons where steps are carried out.

use silhouette_operator::plan::{Action, TlsChange};

use super::{Violation, violated};
use crate::{tls::Tls, world::World};

/// The object that a step names and the one that exists instead; `None` if they are the same.
pub(crate) fn stale_precondition(world: &World, action: &Action) -> Option<String> {
    let (named, present) = match action {
        Action::ApplySet { seen, .. } => (seen.as_ref().map(|seen| seen.0.clone()), set_version(world)),
        Action::ReleaseReplicas { seen, .. } | Action::RemakeSet { seen, .. } => {
            (Some(seen.0.clone()), set_version(world))
        }
        Action::SetBudget { seen, .. } => (seen.as_ref().map(|seen| seen.0.clone()), budget_version(world)),
        Action::ReleaseBudget { seen, .. } => (Some(seen.0.clone()), budget_version(world)),
        Action::AnnotateClaim { ordinal, claim, seen, .. }
        | Action::ReleaseClaim { ordinal, claim, seen }
        | Action::GrowClaim { ordinal, claim, seen, .. }
        | Action::DeleteClaim { ordinal, claim, seen } => {
            let present = world.claims.get(&ordinal.0);
            (Some(format!("{claim} {seen}")), present.map(|present| format!("{} {}", present.uid, present.version)))
        }
        Action::Evict { ordinal, pod } => {
            (Some(pod.0.clone()), world.pods.get(&ordinal.0).map(|present| present.uid.clone()))
        }
        Action::DeletePod { ordinal, pod, seen } => {
            let present = world.pods.get(&ordinal.0);
            (Some(format!("{pod} {seen}")), present.map(|present| format!("{} {}", present.uid, present.version())))
        }
        Action::Bootstrap { ordinal, instance, .. }
        | Action::Allocate { ordinal, instance, .. }
        | Action::Join { ordinal, instance, .. } => {
            (Some(instance.0.clone()), world.disk_at(ordinal.0).map(|disk| disk.instance.clone()))
        }
        Action::ChangeMembers { cluster, index, .. } => {
            (Some(index.to_string()), world.clusters.get(&cluster.0).map(|cluster| cluster.index.to_string()))
        }
        Action::Secure {
            change:
                TlsChange::Install { .. }
                | TlsChange::Trust
                | TlsChange::Issue { .. }
                | TlsChange::Distrust { .. }
                | TlsChange::SetPlaintext { .. },
            seen,
        } => (seen.as_ref().map(|seen| seen.0.clone()), world.tls.as_ref().and_then(Tls::version)),
        Action::Secure { .. } | Action::Apply { .. } | Action::TransferLeadership { .. } | Action::SetLimits { .. } => {
            return None;
        }
    };
    (named != present).then(|| format!("{named:?} is named, {present:?} is there"))
}

fn set_version(world: &World) -> Option<String> {
    world.set.as_ref().map(|set| set.version.to_string())
}

fn budget_version(world: &World) -> Option<String> {
    world.budget.as_ref().map(|budget| budget.version.to_string())
}

/// All state that a step can change, as text.
pub(crate) fn dump_state(world: &World) -> String {
    let leaving: Vec<_> = world.pods.iter().map(|(ordinal, pod)| (ordinal, &pod.uid, pod.gone_at)).collect();
    let World { set, budget, claims, disks, clusters, tls, .. } = world;
    let files = tls.as_ref().and_then(Tls::files);
    format!("{set:?} {budget:?} {claims:?} {leaving:?} {disks:?} {clusters:?} {files:?}")
}

/// A step that names a stale object must not change anything.
pub(crate) fn is_untouched(world: &World, before: &str, stale: &str) -> Result<(), Violation> {
    if dump_state(world) == before {
        return Ok(());
    }
    violated("a stale step changes nothing", stale)
}
