//! Carries out one step.
//!
//! A step may be based on a stale observation. So each request names the observed state, and the receiver refuses it if
//! that has changed: the API server checks uid and version; nodes check cluster, data directory and configuration. A
//! refusal is normal, and the next pass observes the cluster again. `operator/tests/simulator/execute.rs` simulates
//! this module.

mod objects;

use k8s_openapi::{
    api::{
        core::v1::{PersistentVolumeClaim, Pod},
        policy::v1::Eviction,
    },
    apimachinery::pkg::apis::meta::v1::{DeleteOptions, Preconditions},
};
use kube::{
    Api, Client, ResourceExt as _,
    api::{DeleteParams, ObjectMeta, Patch, PatchParams, PostParams},
    core::Status,
};
use objects::Objects;
use serde_json::{Value, json};
use silhouette_proto::Reason;
use tonic::Code;

pub use crate::outcome::Outcome;
use crate::{
    api::{ByteQuantity, SilhouetteCluster},
    context::Context,
    ids::{ClusterId, ConfigurationIndex, InstanceId, MemberId, Ordinal, ResourceVersion, Uid},
    labels,
    nodes::{Node, NodeError},
    observe,
    observe::{ObserveError, SILENT_AFTER},
    observed::Origin,
    outcome,
    plan::{Action, MemberChange},
    resources,
    resources::{FIELD_MANAGER, ResourcesError},
    tls,
};

/// Carries out one step of a resource's plan. Steps are idempotent.
///
/// # Errors
/// If the step failed. [`Error::outcome`] says how to continue.
pub async fn carry_out(context: &Context, cluster: &SilhouetteCluster, action: &Action) -> Result<(), Error> {
    let (client, name) = (&context.client, cluster.name_any());
    let namespace = cluster.namespace().unwrap_or_default();
    let objects = || Ok::<_, Error>(Objects::new(client, &namespace, &name, context.children(cluster)?));
    let claims = || Claims::new(client, &namespace, &name);
    let members = Members { context, resource: cluster };
    let pods = || Api::namespaced(client.clone(), &namespace);
    let pod = |ordinal: Ordinal| format!("{}-{ordinal}", resources::main(&name));
    let claim = |ordinal: Ordinal| resources::claim(&name, ordinal);
    match action {
        Action::Apply { child } => objects()?.apply(*child).await,
        Action::ApplySet { replicas, seen } => objects()?.apply_set(*replicas, seen.as_ref()).await,
        Action::ReleaseReplicas { seen, .. } => objects()?.release_replicas(seen).await,
        Action::SetBudget { min_available, seen } => objects()?.set_budget(*min_available, seen.as_ref()).await,
        Action::ReleaseBudget { seen, .. } => objects()?.release_budget(seen).await,
        Action::AnnotateClaim { ordinal, claim: uid, seen, cluster, member, index, origin } => {
            claims().annotate(&claim(*ordinal), (uid, seen), (cluster, *member, *index), *origin).await
        }
        Action::GrowClaim { ordinal, claim: uid, seen, bytes } => {
            claims().grow(&claim(*ordinal), (uid, seen), *bytes).await
        }
        Action::RemakeSet { set, seen } => objects()?.orphan_pods(set, seen).await,
        Action::ReleaseClaim { ordinal, claim: uid, seen } => claims().release(&claim(*ordinal), (uid, seen)).await,
        Action::DeleteClaim { ordinal, claim: uid, seen } => claims().delete(&claim(*ordinal), (uid, seen)).await,
        Action::Evict { ordinal, pod: uid } => evict(&pods(), &pod(*ordinal), uid).await,
        Action::DeletePod { ordinal, pod: uid, seen } => delete(&pods(), &pod(*ordinal), uid, seen).await,
        Action::Bootstrap { ordinal, instance, cluster, initial_members, version } => {
            members.bootstrap(*ordinal, instance, cluster, *initial_members, *version).await
        }
        Action::Allocate { cluster, ordinal, instance, replaces } => {
            members.allocate(cluster, *ordinal, instance, *replaces).await
        }
        Action::Join { cluster, ordinal, instance, member } => members.join(cluster, *ordinal, instance, *member).await,
        Action::ChangeMembers { cluster, index, changes } => members.change(cluster, *index, changes).await,
        Action::TransferLeadership { cluster, to } => members.transfer_leadership(cluster, *to).await,
        Action::SetLimits { cluster, limits } => Ok(members.leader(cluster).await?.set_limits(cluster, limits).await?),
        Action::Secure { change, seen } => Ok(context.tls.change(client, cluster, change, seen.as_ref()).await?),
    }
}

/// Calls to the nodes of a resource.
struct Members<'a> {
    context: &'a Context,
    resource: &'a SilhouetteCluster,
}

impl Members<'_> {
    /// Founds a cluster on a node, if its disk is still the same and empty.
    async fn bootstrap(
        &self,
        ordinal: Ordinal,
        instance: &InstanceId,
        cluster: &ClusterId,
        initial_members: u32,
        version: Option<u32>,
    ) -> Result<(), Error> {
        Ok(self.node(ordinal).await?.bootstrap(cluster, instance, initial_members, version).await?)
    }

    /// Allocates a member number for a node, if its disk is still the same.
    async fn allocate(
        &self,
        cluster: &ClusterId,
        ordinal: Ordinal,
        instance: &InstanceId,
        replaces: Option<MemberId>,
    ) -> Result<(), Error> {
        let newcomer = self.node(ordinal).await?.ask().await?.identity;
        if newcomer.instance_id != instance.0 {
            return Err(Error::Changed { object: format!("the disk of {}", newcomer.name) });
        }
        self.leader(cluster).await?.allocate_member(cluster, &newcomer, replaces).await?;
        Ok(())
    }

    /// Sends a node its member number, if its disk is still the same.
    async fn join(
        &self,
        cluster: &ClusterId,
        ordinal: Ordinal,
        instance: &InstanceId,
        member: MemberId,
    ) -> Result<(), Error> {
        Ok(self.node(ordinal).await?.join(cluster, instance, member).await?)
    }

    /// Adds, promotes or removes members, if the configuration is still the observed one. The leader checks again how
    /// long a replaced voter has been silent, because it may have come back since the step was planned.
    async fn change(
        &self,
        cluster: &ClusterId,
        index: ConfigurationIndex,
        changes: &[(MemberId, MemberChange)],
    ) -> Result<(), Error> {
        Ok(self.leader(cluster).await?.change_members(cluster, index, changes, SILENT_AFTER).await?)
    }

    async fn transfer_leadership(&self, cluster: &ClusterId, to: MemberId) -> Result<(), Error> {
        Ok(self.leader(cluster).await?.transfer_leadership(cluster, to).await?)
    }

    async fn node(&self, ordinal: Ordinal) -> Result<Node, Error> {
        Ok(observe::node(self.context, self.resource, ordinal).await?)
    }

    async fn leader(&self, cluster: &ClusterId) -> Result<Node, Error> {
        Ok(observe::leader(self.context, self.resource, cluster).await?)
    }
}

/// Evicts a pod, if the disruption budget allows it. The pod keeps its termination grace period.
///
/// The API server charges the budget before it checks the preconditions, so this function first makes sure that the pod
/// exists. The API server also accepts the eviction of a pod that is already terminating, and would accept a second,
/// concurrent request; so the request names the pod's version, too. [`kube::Api::evict`] cannot be used: it sends the
/// preconditions in `delete_options`, a field that the API server ignores.
async fn evict(pods: &Api<Pod>, name: &str, uid: &Uid) -> Result<(), Error> {
    let object = || format!("pod {name}");
    let present = pods.get(name).await.map_err(Error::of(object()))?;
    if present.uid().as_deref() != Some(&uid.0) {
        return Err(Error::Changed { object: object() });
    }
    if present.metadata.deletion_timestamp.is_some() {
        return Ok(());
    }
    let preconditions = Preconditions { uid: Some(uid.0.clone()), resource_version: present.resource_version() };
    let eviction = Eviction {
        metadata: ObjectMeta { name: Some(name.to_owned()), ..ObjectMeta::default() },
        delete_options: Some(DeleteOptions { preconditions: Some(preconditions), ..DeleteOptions::default() }),
    };
    let response = pods.create_subresource("eviction", name, &PostParams::default(), &eviction).await;
    let _: Status = response.map_err(Error::of(object()))?;
    Ok(())
}

/// Deletes a pod regardless of the disruption budget, but with its termination grace period. A pod that has changed
/// since it was observed is kept, because it may have recovered.
async fn delete(pods: &Api<Pod>, name: &str, uid: &Uid, seen: &ResourceVersion) -> Result<(), Error> {
    let parameters = DeleteParams::default().preconditions(preconditions_for(uid, seen));
    pods.delete(name, &parameters).await.map_err(Error::of(format!("pod {name}")))?;
    Ok(())
}

/// Preconditions that match only this object, at the observed version.
fn preconditions_for(uid: &Uid, seen: &ResourceVersion) -> kube::api::Preconditions {
    kube::api::Preconditions { uid: Some(uid.0.clone()), resource_version: Some(seen.0.clone()) }
}

/// Changes the claims of a cluster.
struct Claims<'a> {
    api: Api<PersistentVolumeClaim>,
    cluster: &'a str,
}

/// Uid and version of a claim when it was observed.
type ClaimVersion<'a> = (&'a Uid, &'a ResourceVersion);

impl<'a> Claims<'a> {
    fn new(client: &Client, namespace: &str, cluster: &'a str) -> Self {
        Self { api: Api::namespaced(client.clone(), namespace), cluster }
    }

    /// Records on a claim whose data it holds, and removes the mark that releases it.
    async fn annotate(
        &self,
        name: &str,
        version: ClaimVersion<'_>,
        (cluster, member, index): (&ClusterId, MemberId, Option<ConfigurationIndex>),
        origin: Origin,
    ) -> Result<(), Error> {
        let (Uid(uid), _) = version;
        let suffix = if origin == Origin::Started { labels::STARTED_SUFFIX } else { "" };
        let annotations = json!({
            labels::CLUSTER_ID: cluster.0,
            labels::MEMBER_ID: member.to_string(),
            labels::CONFIGURATION_INDEX: index.map(|index| index.to_string()),
            labels::CLAIM_UID: format!("{uid}{suffix}"),
            labels::RELEASED: null,
        });
        self.write(name, version, &annotations).await
    }

    /// Marks a claim as unused.
    async fn release(&self, name: &str, version: ClaimVersion<'_>) -> Result<(), Error> {
        self.refuse_foreign(name).await?;
        self.write(name, version, &json!({ labels::RELEASED: labels::TRUE })).await
    }

    /// Deletes a claim, if it has not changed since it was observed.
    async fn delete(&self, name: &str, (uid, version): ClaimVersion<'_>) -> Result<(), Error> {
        self.refuse_foreign(name).await?;
        let parameters = DeleteParams::default().preconditions(preconditions_for(uid, version));
        self.api.delete(name, &parameters).await.map_err(Error::of(object(name)))?;
        Ok(())
    }

    /// Refuses to delete a claim without the cluster's label: a user may have restored it for a pod that is about to be
    /// created.
    async fn refuse_foreign(&self, name: &str) -> Result<(), Error> {
        let present = self.api.get(name).await.map_err(Error::of(object(name)))?;
        if labels::belongs_to(&present.metadata, self.cluster) {
            return Ok(());
        }
        Err(Error::Foreign { object: object(name), cluster: self.cluster.to_owned() })
    }

    /// Asks for a size above that of the volume. The API server refuses if the claim's `StorageClass` does not allow expansion.
    async fn grow(&self, name: &str, (uid, version): ClaimVersion<'_>, bytes: u64) -> Result<(), Error> {
        let size = ByteQuantity::from(bytes).0;
        let patch = json!({
            "metadata": { "uid": uid.0, "resourceVersion": version.0, "annotations": { labels::REQUESTED_SIZE: size } },
            "spec": { "resources": { "requests": { "storage": size } } },
        });
        self.patch(name, &patch).await
    }

    /// Writes annotations to a claim, if it has not changed since it was observed.
    async fn write(&self, name: &str, (uid, version): ClaimVersion<'_>, annotations: &Value) -> Result<(), Error> {
        let patch = json!({ "metadata": { "uid": uid.0, "resourceVersion": version.0, "annotations": annotations } });
        self.patch(name, &patch).await
    }

    /// Sends a merge patch: a server-side apply would remove annotations that it does not name, such as the recorded
    /// member when it sets the mark.
    async fn patch(&self, name: &str, patch: &Value) -> Result<(), Error> {
        let parameters = PatchParams { field_manager: Some(FIELD_MANAGER.to_owned()), ..PatchParams::default() };
        self.api.patch(name, &parameters, &Patch::Merge(patch)).await.map_err(Error::of(object(name)))?;
        Ok(())
    }
}

fn object(name: &str) -> String {
    format!("persistentvolumeclaim {name}")
}

/// Why a step failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The object was modified since it was read, or was replaced by another one of the same name.
    #[error("{object} has changed since it was read")]
    Changed {
        /// Such as `pod demo-1`.
        object: String,
    },
    #[error("{object} is gone")]
    Gone {
        /// Such as `pod demo-1`.
        object: String,
    },
    /// An object of this name exists, but does not belong to this cluster.
    #[error(
        "{object} does not belong to this cluster: it lacks the label silhouette.dev/cluster={cluster}, or something \
         else manages it; delete the object, or hand it over to the operator: add that label, and remove its owner \
         references and the label app.kubernetes.io/managed-by"
    )]
    Foreign {
        /// Such as `service demo`.
        object: String,
        cluster: String,
    },
    /// The API server refused the request, or could not be reached.
    #[error("{object}: {}", api_message(source))]
    Api {
        /// Such as `statefulset demo`.
        object: String,
        source: kube::Error,
    },
    /// The resource's spec does not result in valid objects.
    #[error(transparent)]
    Resource(#[from] ResourcesError),
    /// A node refused the call, or could not be reached.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The node to call was not found.
    #[error(transparent)]
    Observe(#[from] ObserveError),
    /// A certificate or the access rules were not changed.
    #[error(transparent)]
    Tls(#[from] tls::Error),
}

impl Error {
    /// Converts an API server error about `object`.
    pub(crate) fn of(object: impl Into<String>) -> impl FnOnce(kube::Error) -> Self {
        let object = object.into();
        move |source| match &source {
            kube::Error::Api(status) if status.is_not_found() => Self::Gone { object },
            kube::Error::Api(status) if status.is_conflict() || status.is_already_exists() => Self::Changed { object },
            _ => Self::Api { object, source },
        }
    }

    /// Whether the API server rejected the object itself, as invalid or as an illegal update, and not the operator's
    /// permission to send it.
    pub fn is_about_the_object(&self) -> bool {
        match self {
            Self::Api { source: kube::Error::Api(status), .. } => {
                matches!(status.code, 400 | 422) || outcome::needs_manual_action(status)
            }
            Self::Resource(_) => true,
            _ => false,
        }
    }

    /// How the loop continues after this error.
    pub fn outcome(&self) -> Outcome {
        match self {
            Self::Changed { .. } | Self::Gone { .. } | Self::Tls(tls::Error::Changed { .. }) => Outcome::Overtaken,
            Self::Api { source, .. } => Outcome::of_api_error(source),
            Self::Foreign { .. } | Self::Resource(_) => Outcome::Refused,
            Self::Node(NodeError::Refused { code, reason, .. }) => outcome_of_refusal(*code, reason),
            Self::Tls(error) if error.needs_manual_action() => Outcome::Refused,
            Self::Node(_) | Self::Observe(_) | Self::Tls(_) => Outcome::Postponed,
        }
    }
}

/// How the loop continues after a node's refusal.
fn outcome_of_refusal(code: Code, reason: &str) -> Outcome {
    match (code, Reason::from_name(reason)) {
        // Temporary: a learner catches up, a voter comes back, rounds end.
        (Code::FailedPrecondition, Some(Reason::NotCaughtUp | Reason::ChangeUnsafe)) => Outcome::Postponed,
        (Code::FailedPrecondition, Some(Reason::MemberBudgetTooSmall))
        | (Code::InvalidArgument | Code::Unimplemented, _) => Outcome::Refused,
        // The configuration, cluster, data directory or state differs from what was observed.
        (Code::Aborted | Code::FailedPrecondition | Code::NotFound, _) => Outcome::Overtaken,
        _ => Outcome::Postponed,
    }
}

/// The API server's message for users, without the error's type and debug output.
fn api_message(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => {
            let causes = status.details.iter().flat_map(|details| &details.causes);
            // Causes of validation errors repeat the message; those of a disruption budget add which pods are missing.
            let causes = causes.filter(|cause| !status.message.contains(&cause.message));
            let messages: Vec<&str> =
                [status.message.as_str()].into_iter().chain(causes.map(|cause| cause.message.as_str())).collect();
            messages.join("; ")
        }
        other => format!("the request to the API server failed: {other}"),
    }
}

#[cfg(test)]
mod tests;
