//! Performs one pass over one cluster: observe, plan, carry out at most one step, report.

use std::time::Duration;

use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use kube::{Api, ResourceExt as _};
use tokio::time::Instant;

use super::{Controller, full_name, objects::Problem, rollouts::Progress};
use crate::{
    api::{SilhouetteCluster, SilhouetteClusterStatus},
    desired::Desired,
    execute,
    execute::carry_out,
    observe::{ObserveError, ReadMode, observe_cluster},
    observed::Observed,
    plan::{Action, Plan, Step, plan},
    report,
    report::{ClusterEvent, write_status},
    status::{
        ConditionKind, Conditions, OPERATOR_REFUSED,
        lists::{ListState, lists_fresh},
        of_resource::View,
        waiting,
    },
    telemetry::PassOutcome,
};

/// Why a pass failed. The operator tries again after a pause.
#[derive(Debug, thiserror::Error)]
pub(super) enum PassError {
    /// The cluster could not be observed.
    #[error("cannot observe the cluster: {0}")]
    Observe(#[from] ObserveError),
    /// The resource could not be read again just before a destructive step.
    #[error("cannot read the resource: {0}")]
    Resource(#[source] kube::Error),
    #[error("{0}")]
    Report(#[from] report::Error),
    #[error("the pass panicked; this is a bug in the operator, see the lines above")]
    Panicked,
    #[error("the pass timed out after {} s", limit.as_secs())]
    TimedOut { limit: Duration },
}

#[derive(Debug)]
pub(super) struct PassResult {
    pub(super) outcome: PassOutcome,
    /// When to start the next pass, if nothing changes before.
    pub(super) next: NextPass,
}

impl PassResult {
    fn without_step(observed: &Observed, conditions: &Conditions) -> Self {
        if observed.set.is_none() && observed.tls.files.is_none() && observed.tls.problem.is_some() {
            Self { outcome: PassOutcome::Waited, next: NextPass::Seldom }
        } else if conditions.holds(ConditionKind::Reconciling) {
            Self { outcome: PassOutcome::Waited, next: NextPass::MidStep }
        } else if conditions.holds(ConditionKind::Stalled) {
            Self { outcome: PassOutcome::Waited, next: NextPass::AtRest }
        } else {
            Self { outcome: PassOutcome::Rested, next: NextPass::AtRest }
        }
    }
}

/// When to start the next pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NextPass {
    /// Nothing is left to do.
    AtRest,
    /// The cluster waits for its first certificate. Secrets are cached, and each pass would look for all missing objects.
    Seldom,
    /// A step is left, or something is pending.
    MidStep,
    /// The nodes have carried out a step. No watch reports that, and the next one may be ready.
    Soon,
    /// The same step would be refused again.
    Later,
}

enum StepResult {
    /// The nodes have carried it out.
    DoneByNodes,
    /// The API server has carried it out, and the next observation shows the effect.
    Done,
    /// It was overtaken or postponed.
    ObserveAgain,
    Refused {
        /// The step and the error.
        message: String,
        cause: Cause,
    },
}

/// Why a step was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Cause {
    /// The API server rejected the object itself, and will always do so.
    Object,
    /// The refusal has lasted.
    Lasting,
    /// The refusal is recent, and may pass.
    Recent,
}

impl Controller {
    /// Observes, plans, carries out at most one step, and reports.
    pub(super) async fn pass(&self, cluster: &SilhouetteCluster) -> Result<PassResult, PassError> {
        // Kubernetes deletes the objects of a deleted resource.
        if cluster.metadata.deletion_timestamp.is_some() {
            self.rollouts.forget(&full_name(cluster));
            return Ok(PassResult { outcome: PassOutcome::Rested, next: NextPass::AtRest });
        }
        let desired = match cluster.desired() {
            Ok(desired) => desired,
            Err(refusal) => {
                self.rollouts.record_failure(&full_name(cluster));
                self.report(cluster, SilhouetteClusterStatus::refused(cluster, &refusal, &now())).await?;
                return Ok(PassResult { outcome: PassOutcome::Waited, next: NextPass::AtRest });
            }
        };
        let outcome = self.observe(cluster, &desired, ReadMode::Cached).await;
        if let Err(PassError::Observe(error)) = &outcome
            && let Some(reason) = stalled_reason(error)
        {
            let status = SilhouetteClusterStatus::unplanned(cluster, reason, error.to_string(), &now());
            self.report(cluster, status).await?;
        }
        let observed = outcome?;
        let plan = plan(&desired, &observed);
        let step_result = match plan.next() {
            Some(step) if !self.stopping.is_cancelled() => Some(self.step(cluster, step).await?),
            _ => None,
        };
        if !matches!(step_result, Some(StepResult::Refused { .. })) {
            self.refusals.forget(&full_name(cluster));
        }
        let mut conditions = conditions_after(&desired, &observed, &plan, step_result.as_ref());
        if let Some(lockout) = self.lockouts.lasting(&full_name(cluster), observed.lockout(&desired), Instant::now())
            && step_result.is_none()
            && !conditions.holds(ConditionKind::Stalled)
        {
            conditions = conditions.stalled_by(OPERATOR_REFUSED, lockout);
        }
        let has_stepped = matches!(step_result, Some(StepResult::Done | StepResult::DoneByNodes));
        let waiting_since = waiting::since(cluster, &conditions, &now()).filter(|_| !has_stepped);
        conditions = conditions.after_waiting(&desired.name, waiting_since.as_ref(), &now());
        let mirrors = self.mirrors.reconcile(&self.context, cluster, &desired, &observed.tls).await;
        let lists = self.lists.reconcile(&self.context, cluster, &desired, &observed).await;
        let problems = [mirrors.problem, lists.problem].into_iter().flatten();
        if conditions.holds(ConditionKind::Ready)
            && let Some(Problem { reason, message, needs_manual_action }) =
                problems.min_by_key(|problem| !problem.needs_manual_action)
        {
            let unready = if needs_manual_action { Conditions::stalled_by } else { Conditions::reconciling_by };
            conditions = unready(conditions, reason, message);
        }
        let view = View { observed: &observed, plan: &plan, conditions: &conditions, version: observed.version() };
        let mut status = SilhouetteClusterStatus::of(cluster, &view, &now());
        status.waiting_since = waiting_since;
        status.rollout_cause = self.rollouts.cause(&full_name(cluster));
        status.mirrors = mirrors.count.map(|(ready, wanted)| format!("{ready}/{wanted}"));
        status.lists = lists.lists;
        self.metrics.set_mirrors(&full_name(cluster), mirrors.count);
        self.report(cluster, status).await?;
        if let Some(step_result) = step_result {
            let next = match step_result {
                StepResult::DoneByNodes => NextPass::Soon,
                StepResult::Done | StepResult::ObserveAgain => NextPass::MidStep,
                StepResult::Refused { .. } => NextPass::Later,
            };
            return Ok(PassResult { outcome: PassOutcome::Stepped, next });
        }
        self.count_blocked(&plan);
        Ok(PassResult::without_step(&observed, &conditions))
    }

    /// Counts the blocker of the first blocked step.
    fn count_blocked(&self, plan: &Plan) {
        if let Some(blocker) = plan.steps.iter().find_map(|step| step.blocked_by.as_ref()) {
            self.metrics.record_blocked(blocker.code.as_str());
        }
    }

    /// Observes the cluster, and determines whether another cluster is rolling.
    async fn observe(
        &self,
        cluster: &SilhouetteCluster,
        desired: &Desired,
        mode: ReadMode,
    ) -> Result<Observed, PassError> {
        let began = Instant::now();
        let outcome = observe_cluster(&self.context, cluster, mode).await;
        self.metrics.record_observation(mode, began.elapsed());
        let mut observed = outcome?;
        let progress = Progress::of(cluster, desired, &observed);
        observed.rolling_elsewhere = self.rollouts.must_wait_for(&full_name(cluster), progress);
        Ok(observed)
    }

    /// Tries a step, and reports the result.
    async fn step(&self, cluster: &SilhouetteCluster, step: &Step) -> Result<StepResult, PassError> {
        tracing::Span::current().record("step", step.short());
        let verb = step.action.verb();
        if step.action.needs_confirmation() && !self.is_proposed_again(cluster, step).await? {
            let outcome = execute::Outcome::Overtaken;
            tracing::info!(outcome = outcome.as_str(), "{step}: skipped, a second observation did not confirm it");
            self.metrics.record_step(verb, outcome);
            return Ok(StepResult::ObserveAgain);
        }
        let result = carry_out(&self.context, cluster, &step.action).await;
        let outcome = result.as_ref().map_or_else(execute::Error::outcome, |()| execute::Outcome::Done);
        self.metrics.record_step(verb, outcome);
        match result {
            Ok(()) => {
                tracing::info!(outcome = outcome.as_str(), "{step}");
                self.record_event(cluster, &ClusterEvent::of_step(step, &cluster.namespace().unwrap_or_default()))
                    .await;
                return Ok(if step.action.is_for_nodes() { StepResult::DoneByNodes } else { StepResult::Done });
            }
            Err(error) => {
                tracing::warn!(outcome = outcome.as_str(), "{step}: {error}");
                if outcome == execute::Outcome::Refused {
                    let lasts = self.refusals.lasts(&full_name(cluster), Instant::now());
                    let cause = match (error.is_about_the_object(), lasts) {
                        (true, _) => Cause::Object,
                        (false, true) => Cause::Lasting,
                        (false, false) => Cause::Recent,
                    };
                    return Ok(StepResult::Refused { message: format!("{step}: {error}"), cause });
                }
            }
        }
        Ok(StepResult::ObserveAgain)
    }

    /// Whether a new plan, from the current spec and an observation past all caches, proposes the same step.
    async fn is_proposed_again(&self, cluster: &SilhouetteCluster, step: &Step) -> Result<bool, PassError> {
        let namespace = cluster.namespace().unwrap_or_default();
        let resources: Api<SilhouetteCluster> = Api::namespaced(self.context.client.clone(), &namespace);
        let read = resources.get_opt(&cluster.name_any()).await.map_err(PassError::Resource)?;
        let is_same_resource =
            |read: &SilhouetteCluster| read.uid() == cluster.uid() && read.metadata.deletion_timestamp.is_none();
        let Some(cluster) = read.filter(is_same_resource) else { return Ok(false) };
        let Ok(desired) = cluster.desired() else { return Ok(false) };
        let observed = self.observe(&cluster, &desired, ReadMode::Fresh).await?;
        Ok(plan(&desired, &observed).next().is_some_and(|again| again.action == step.action))
    }

    /// Adds whether the lists are fresh, exports the status as metrics, writes it, and publishes events for its changes.
    async fn report(&self, cluster: &SilhouetteCluster, mut status: SilhouetteClusterStatus) -> Result<(), PassError> {
        let (now, is_hibernated) = (now(), cluster.spec.hibernated.unwrap_or_default());
        let lists = ListState::assess(cluster, &mut status.lists, &now);
        status.conditions.extend(lists_fresh(cluster, &lists, &now));
        self.metrics.set_lists(&full_name(cluster), if is_hibernated { &[] } else { &lists });
        self.condition_counts.record(&full_name(cluster), &status.conditions, &self.metrics);
        self.metrics.set_hibernated(&full_name(cluster), Some(is_hibernated));
        for event in self.events.missed(cluster).await {
            self.record_event(cluster, &event).await;
        }
        match write_status(&self.context.client, cluster, &status).await {
            Ok(cluster_events) => {
                for event in &cluster_events {
                    self.record_event(cluster, event).await;
                }
                Ok(())
            }
            // The watch delivers the newer resource, which starts another pass.
            Err(changed @ report::Error::Changed { .. }) => {
                tracing::debug!("{changed}");
                Ok(())
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Publishes an event. A failure is only logged.
    async fn record_event(&self, cluster: &SilhouetteCluster, event: &ClusterEvent) {
        if let Err(error) = self.events.publish(cluster, event).await {
            tracing::warn!("{error}");
        }
    }
}

/// The cluster's conditions. It is stalled if a step was refused and will be refused again.
fn conditions_after(
    desired: &Desired,
    observed: &Observed,
    plan: &Plan,
    step_result: Option<&StepResult>,
) -> Conditions {
    let conditions = Conditions::derive(desired, observed, plan);
    let Some(StepResult::Refused { message, cause }) = step_result else { return conditions };
    match (plan.next().map(|step| &step.action), cause) {
        (_, Cause::Recent) => conditions.reconciling_by("StepRefused", message.clone()),
        // The pod template is the only part of the StatefulSet that users can write freely.
        (Some(Action::ApplySet { .. }), Cause::Object) => conditions.stalled_by("InvalidPodTemplate", message.clone()),
        // Some claims may have grown already, so the size cannot be set back. Kubernetes has no typed reason for a quota.
        (Some(Action::GrowClaim { .. }), _) if message.contains("exceeded quota") => {
            conditions.stalled_by("VolumeNotExpandable", format!("{message}; raise the namespace's ResourceQuota"))
        }
        (Some(Action::GrowClaim { .. }), _) => {
            let remedy = "allow expansion in the volumes' StorageClass, or set storage.size back to status.volumeSize";
            conditions.stalled_by("VolumeNotExpandable", format!("{message}; {remedy}"))
        }
        _ => conditions.stalled_by("StepRefused", message.clone()),
    }
}

/// The condition reason for an observation error that needs manual action; `None` if a later attempt may succeed.
fn stalled_reason(error: &ObserveError) -> Option<&'static str> {
    match error {
        ObserveError::Resources(_) => Some("InvalidSpec"),
        ObserveError::MemberWithoutPod { .. } => Some("MemberWithoutPod"),
        ObserveError::Watch(_) => Some("NotReadable"),
        ObserveError::Tls(error) if error.needs_manual_action() => Some("NotReadable"),
        _ => None,
    }
}

fn now() -> Time {
    Time(Timestamp::now())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Demo;

    /// The conditions of a cluster whose next step is refused.
    fn refused(demo: &Demo, cause: Cause) -> Conditions {
        let step_result = StepResult::Refused { message: "statefulset demo: no".to_owned(), cause };
        conditions_after(&demo.desired, &demo.observed, &demo.plan(), Some(&step_result))
    }

    #[test]
    fn only_an_invalid_set_is_blamed_on_the_pod_template() {
        for (cause, reason) in [(Cause::Object, "InvalidPodTemplate"), (Cause::Lasting, "StepRefused")] {
            let conditions = refused(&Demo::empty(3), cause);
            let stalled = conditions.get(ConditionKind::Stalled);
            assert_eq!((stalled.reason, stalled.message.as_str()), (reason, "statefulset demo: no"));
        }
    }

    #[test]
    fn a_cluster_that_waits_for_its_first_certificate_is_seldom_polled() {
        let mut demo = Demo::empty(3);
        let conditions = conditions_after(&demo.desired, &demo.observed, &demo.plan(), None);
        assert_eq!(PassResult::without_step(&demo.observed, &conditions).next, NextPass::MidStep);
        demo.observed.tls.problem = Some("secret own does not exist yet".to_owned());
        assert_eq!(PassResult::without_step(&demo.observed, &conditions).next, NextPass::Seldom);
    }

    #[test]
    fn a_transient_refusal_stalls_nothing() {
        let conditions = refused(&Demo::empty(3), Cause::Recent);
        assert!(!conditions.holds(ConditionKind::Stalled) && !conditions.holds(ConditionKind::Ready));
        assert_eq!(conditions.get(ConditionKind::Reconciling).message, "statefulset demo: no");
    }

    #[test]
    fn a_volume_that_cannot_grow_says_what_would_help() {
        let mut demo = Demo::settled(3);
        demo.desired.volume_bytes *= 2;
        let stalled = refused(&demo, Cause::Lasting).get(ConditionKind::Stalled).clone();
        assert_eq!(stalled.reason, "VolumeNotExpandable");
        assert!(stalled.message.contains("allow expansion in the volumes' StorageClass"), "{}", stalled.message);
        let over_quota = StepResult::Refused { message: "exceeded quota: team".to_owned(), cause: Cause::Lasting };
        let conditions = conditions_after(&demo.desired, &demo.observed, &demo.plan(), Some(&over_quota));
        let advice = "exceeded quota: team; raise the namespace's ResourceQuota";
        assert_eq!(conditions.get(ConditionKind::Stalled).message, advice);
    }
}
