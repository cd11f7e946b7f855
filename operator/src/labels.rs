//! Labels and annotations of a cluster's objects.
//!
//! Selectors use only [`CLUSTER`]. The `app.kubernetes.io/` labels are for users and their tools. The `instance` label
//! is never set: tools that deploy from Git repositories treat objects with that label as their own, and delete them.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::{Value, json};

/// The field manager of server-side applies, and the reporting controller of events.
pub const FIELD_MANAGER: &str = "silhouette-operator";

/// The name of the SilhouetteCluster. Selects its pods and claims; the StatefulSet controller copies the label to
/// claims.
pub const CLUSTER: &str = "silhouette.dev/cluster";

/// On the pod of a mirror: the name of its SilhouetteCluster. With [`CLUSTER`], it would count as the pod of a node.
pub const MIRROR_OF: &str = "silhouette.dev/mirror-of";

/// On the `CronJob`, the Jobs and the pods of a list: the name of their SilhouetteCluster.
pub const LIST_OF: &str = "silhouette.dev/list-of";

/// On the same objects: the name of the `CronJob`.
pub const LIST_NAME: &str = "silhouette.dev/list";

/// The application: always [`SILHOUETTE`].
pub const NAME: &str = "app.kubernetes.io/name";

/// The component: [`NODE`], [`MIRROR`] or [`LIST`].
pub const COMPONENT: &str = "app.kubernetes.io/component";

/// The application that the component belongs to: always [`SILHOUETTE`].
pub const PART_OF: &str = "app.kubernetes.io/part-of";

/// The release: the image's tag.
pub const VERSION: &str = "app.kubernetes.io/version";

/// The tool that manages the object: always [`FIELD_MANAGER`].
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";

/// On a Kubernetes node: its zone.
pub const ZONE: &str = "topology.kubernetes.io/zone";

pub const SILHOUETTE: &str = "silhouette";

/// The name of the operator's own pods, as its chart labels them with [`NAME`].
pub const OPERATOR: &str = "silhouette-operator";

/// The component of everything that serves a cluster's nodes.
pub const NODE: &str = "node";

/// The component of everything that serves its mirrors.
pub const MIRROR: &str = "mirror";

/// The component of everything that publishes its lists.
pub const LIST: &str = "list";

/// The labels that the operator sets. Inherited ones do not replace them.
pub(crate) const OWN: [&str; 6] = [CLUSTER, NAME, COMPONENT, PART_OF, VERSION, MANAGED_BY];

pub(crate) type Labels = BTreeMap<String, String>;

/// Whether an object has the label of a cluster.
pub(crate) fn belongs_to(object: &ObjectMeta, cluster: &str) -> bool {
    object.labels.iter().flatten().any(|(name, value)| name == CLUSTER && value == cluster)
}

/// Labels that select the objects of a cluster.
pub(crate) fn selector(cluster: &str) -> Labels {
    Labels::from([(CLUSTER.to_owned(), cluster.to_owned())])
}

/// Labels that never change during a cluster's life. The template for claims has these, because it is immutable.
pub(crate) fn permanent(cluster: &str) -> Labels {
    let pairs =
        [(CLUSTER, cluster), (NAME, SILHOUETTE), (COMPONENT, NODE), (PART_OF, SILHOUETTE), (MANAGED_BY, FIELD_MANAGER)];
    pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).into()
}

/// All labels of an object: the permanent ones, and the image's release.
pub(crate) fn all(cluster: &str, image: &str) -> Labels {
    let version = version(image).map(|version| (VERSION.to_owned(), version.to_owned()));
    permanent(cluster).into_iter().chain(version).collect()
}

/// Labels that select the pods of a cluster's mirrors.
pub(crate) fn mirror_selector(cluster: &str) -> Labels {
    Labels::from([(MIRROR_OF.to_owned(), cluster.to_owned())])
}

/// On a claim: the cluster whose data it holds. A cache.
pub const CLUSTER_ID: &str = "silhouette.dev/cluster-id";

/// On a claim: the member whose data it holds. A cache.
pub const MEMBER_ID: &str = "silhouette.dev/member-id";

/// On a claim: the index of a configuration that had its member. A leader that is no further has not removed that member.
pub const CONFIGURATION_INDEX: &str = "silhouette.dev/configuration-index";

/// On a claim: its own uid when a node was last seen on it. A claim with another uid was restored from a backup.
pub const CLAIM_UID: &str = "silhouette.dev/claim-uid";
/// Follows that uid while the claim is one of a restored majority that is still starting.
pub const STARTED_SUFFIX: &str = "/started";
/// On a claim: the size that the operator last asked for. It lowers only its own requests.
pub const REQUESTED_SIZE: &str = "silhouette.dev/requested-size";

/// On a claim or pod: the names of its inherited labels and annotations, by which the operator removes them later.
pub const INHERITED: &str = "silhouette.dev/inherited";

/// On a claim, StatefulSet or budget: the operator is about to delete, scale down or lower it. A pass that still needs
/// it removes the mark.
pub const RELEASED: &str = "silhouette.dev/released";

/// On a pod template and its pods: when `kubectl rollout restart` last asked for new pods.
pub const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";

/// On a list's `CronJob`: the revision of the entry for which the operator has started a Job. That Job has it too.
pub const STARTED: &str = "silhouette.dev/started";

/// On a list's `CronJob`: when the operator started that Job.
pub const START_TIME: &str = "silhouette.dev/start-time";

/// On a list's `CronJob`: how many Jobs in a row the operator has started without getting a good list.
pub const START_COUNT: &str = "silhouette.dev/start-count";

/// On a list's Jobs: the revision of the entry that they publish.
pub const ENTRY_REVISION: &str = "silhouette.dev/entry-revision";

/// On a list's Jobs: a hash of their pod template.
pub const JOB_TEMPLATE: &str = "silhouette.dev/job-template";

/// On a list's pods: the entries of its `allow`, one per line. The pod reads them as a file.
pub const ALLOW: &str = "silhouette.dev/allow";

/// On the resource: the volume of this member is permanently lost and may be replaced.
pub const REPLACE_MEMBER: &str = "silhouette.dev/replace-member";

/// On the resource: the data of this cluster is lost, and a new one may be founded.
pub const START_AGAIN_WITHOUT: &str = "silhouette.dev/start-again-without";

/// On the resource: each new value asks for a new certificate authority. On the authority's Secret: the value that it
/// was created for.
pub const ROTATE_CA: &str = "silhouette.dev/rotate-ca";

/// On the Secret that nodes mount: when an authority was last added.
pub const TRUST_CHANGED: &str = "silhouette.dev/trust-changed";

/// On the resource: the operator observes the cluster, but changes nothing.
pub const PAUSE: &str = "silhouette.dev/pause-reconciliation";

/// The value of marks such as [`RELEASED`].
pub const TRUE: &str = "true";

/// Adds the mark to an object before it is applied. Applying the object without the mark removes it.
pub fn release(object: &mut Value) {
    object["metadata"]["annotations"][RELEASED] = json!(TRUE);
}

/// The image's tag, if it is a valid label value. An image that is named only by digest has no tag.
fn version(image: &str) -> Option<&str> {
    let named = image.split_once('@').map_or(image, |(named, _)| named);
    // A colon before the last slash belongs to the registry's port.
    let (_, tag) = named.rsplit_once('/').unwrap_or(("", named)).1.split_once(':')?;
    is_label_value(tag).then_some(tag)
}

/// Whether a string is a valid label value. Tags may be longer, and may begin or end with punctuation.
fn is_label_value(text: &str) -> bool {
    const MAX_LENGTH: usize = 63;
    let is_inner = |character: char| character.is_ascii_alphanumeric() || "-_.".contains(character);
    let is_outer = |character: char| character.is_ascii_alphanumeric();
    text.len() <= MAX_LENGTH && text.chars().all(is_inner) && text.starts_with(is_outer) && text.ends_with(is_outer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_the_tag_if_it_can_be_a_label() {
        let digest = "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
        assert_eq!(version("silhouette:0.9.0"), Some("0.9.0"));
        assert_eq!(version("registry.example:5000/silhouette:v1"), Some("v1"));
        assert_eq!(version(&format!("registry.example/silhouette:v1@{digest}")), Some("v1"));
        assert_eq!(version("registry.example:5000/silhouette"), None);
        assert_eq!(version(&format!("silhouette@{digest}")), None);
        assert_eq!(version("silhouette:_build"), None, "a label's value begins with a letter or number");
        assert_eq!(
            version(&format!("silhouette:{}", "1".repeat(64))),
            None,
            "a label's value has at most 63 characters"
        );
    }
}
