//! Stalls a cluster that has waited for too long, whatever it waits for.
//!
//! The beginning of the wait is kept in the status, so that a restart of the operator does not make a stalled cluster look resumed.

use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::SignedDuration};

use super::{ConditionKind, Conditions};
use crate::api::SilhouetteCluster;

const STALLED_AFTER: SignedDuration = SignedDuration::from_mins(10);

/// Since when a cluster has been waiting, if it is, after a pass that has taken no step. A new spec begins a new wait.
pub(crate) fn since(cluster: &SilhouetteCluster, conditions: &Conditions, now: &Time) -> Option<Time> {
    let status =
        cluster.status.as_ref().filter(|status| Some(status.observed_generation) == cluster.metadata.generation);
    let earlier = status.and_then(|status| status.waiting_since.as_ref());
    conditions.holds(ConditionKind::Reconciling).then(|| earlier.unwrap_or(now).clone())
}

impl Conditions {
    /// Marks the cluster with this name as stalled, if its wait has lasted.
    #[must_use]
    pub(crate) fn after_waiting(self, name: &str, since: Option<&Time>, now: &Time) -> Self {
        if since.is_none_or(|since| now.0.duration_since(since.0) < STALLED_AFTER) {
            return self;
        }
        let waiting = self.get(ConditionKind::Reconciling);
        let reason = if waiting.reason == "Progressing" { "StepRefused" } else { waiting.reason };
        let message = format!("{}; this has lasted ten minutes, so {}", waiting.message, remedy(reason, name));
        self.stalled_by(reason, message)
    }
}

fn remedy(reason: &str, name: &str) -> String {
    match reason {
        "Paused" => format!("run `kubectl silhouette resume {name}`"),
        "MemberActive" => "check that silhouette.dev/replace-member names the right member".to_owned(),
        "BudgetNotObserved" => format!("see `kubectl describe pdb {name}`"),
        "StatefulSetNotObserved" => format!("see `kubectl describe statefulset {name}`"),
        "VolumesGrow" => "check the claim's events, and the storage driver".to_owned(),
        "CertificateMissing" | "CertificateNotRead" => "check the nodes' Secret and its issuer".to_owned(),
        "OtherClusterRolls" => "repair or pause that cluster if it is stalled too".to_owned(),
        "StepRefused" => "see the operator's log for why the step fails".to_owned(),
        "LearnerBehind" => {
            format!("check with `kubectl silhouette status {name}` that the new member is still copying")
        }
        _ => format!("repair the pods or members that `kubectl silhouette status {name}` reports"),
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::Timestamp;
    use serde_json::json;

    use super::*;
    use crate::{api::SilhouetteClusterStatus, fixture::Demo};

    /// Runs a pass at this minute, with an operator that knows nothing but the resource. Returns the message of `Stalled`, if it holds.
    fn pass(cluster: &mut SilhouetteCluster, demo: &Demo, minute: i64) -> Option<String> {
        let now = Time(Timestamp::from_second(60 * minute).expect("it is a time"));
        let conditions = Conditions::derive(&demo.desired, &demo.observed, &demo.plan());
        let waiting_since = since(cluster, &conditions, &now);
        let conditions = conditions.after_waiting("demo", waiting_since.as_ref(), &now);
        let observed_generation = cluster.metadata.generation.unwrap_or_default();
        cluster.status = Some(SilhouetteClusterStatus { observed_generation, waiting_since, ..Default::default() });
        let stalled = conditions.get(ConditionKind::Stalled);
        conditions.holds(ConditionKind::Stalled).then(|| format!("{}: {}", stalled.reason, stalled.message))
    }

    fn resource() -> SilhouetteCluster {
        let spec =
            json!({ "image": { "name": "silhouette" }, "storage": { "size": "1Gi" }, "tls": { "mode": "Disabled" } });
        let mut cluster = SilhouetteCluster::new("demo", serde_json::from_value(spec).expect("it is a spec"));
        cluster.metadata.generation = Some(1);
        cluster
    }

    #[test]
    fn a_wait_of_ten_minutes_stalls_the_cluster_even_if_its_reason_changes() {
        let (mut cluster, mut demo) = (resource(), Demo::settled(3));
        demo.lose_leader();
        assert_eq!(pass(&mut cluster, &demo, 0), None);
        let mut demo = Demo::settled(3);
        demo.pod(1).ready = false;
        assert_eq!(pass(&mut cluster, &demo, 9), None);
        let stalled = "VotersNotReady: demo-1 is not Ready; this has lasted ten minutes, so repair the pods or members that \
                       `kubectl silhouette status demo` reports";
        assert_eq!(pass(&mut cluster, &demo, 10).as_deref(), Some(stalled));
    }

    /// The guess is wrong here: the pod was only slow.
    #[test]
    fn such_a_stall_ends_by_itself_and_a_new_spec_gets_ten_minutes_of_its_own() {
        let (mut cluster, mut slow) = (resource(), Demo::settled(3));
        slow.pod(1).ready = false;
        pass(&mut cluster, &slow, 0);
        assert!(pass(&mut cluster, &slow, 10).is_some());
        assert_eq!(pass(&mut cluster, &Demo::settled(3), 11), None);
        assert_eq!(pass(&mut cluster, &slow, 12), None);
        cluster.metadata.generation = Some(2);
        assert_eq!(pass(&mut cluster, &slow, 30), None);
    }
}
