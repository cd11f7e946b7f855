//! Builds the Kubernetes objects of a cluster.
//!
//! The builders are pure: the same resource results in the same objects. Each object has a label by which the operator
//! finds it, and an owner reference, so that Kubernetes deletes it with the resource; only claims may outlive it.
//!
//! Names of objects depend only on the resource's name, except for those of the nodes' configuration and of lists. A
//! resource's name has at most 40 characters, so that none of them exceeds 63, the limit for labels and names of
//! Services.

mod children;
mod configuration;
mod inherited;
mod lists;
mod mirrors;
mod services;
mod stateful_set;
mod template;

pub use children::{Children, claim_class, claim_size, metadata};
pub use configuration::unused_config_maps;
use inherited::Inherited;
pub use inherited::MetadataPatch;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta, OwnerReference};
use kube::Resource as _;
pub use lists::{ListObjects, entry_revision, list, list_revision, published_revision};
pub use mirrors::MirrorObjects;
pub use template::{PodTemplateError, has_tls};
use thiserror::Error;

pub use crate::labels::FIELD_MANAGER;
use crate::{
    api::{InvalidQuantity, IpFamilyPolicy, SilhouetteCluster, SilhouetteClusterSpec, TlsMode},
    ids::Ordinal,
    labels,
};

/// The container that a node runs in.
pub const SERVER_CONTAINER: &str = "silhouette-server";

/// The container that publishes a list.
pub const LIST_CONTAINER: &str = "silhouettectl";

/// The entry of a list's `secretName` with the headers for its download.
pub const HEADERS_FILE: &str = "headers";

/// The volume with a node's data, from one claim per pod.
pub const DATA_VOLUME: &str = "data";

const DATA_DIRECTORY: &str = "/var/lib/silhouette";

/// The volume with the nodes' configuration.
const CONFIGURATION_VOLUME: &str = "config";

const CONFIGURATION_DIRECTORY: &str = "/etc/silhouette";

/// The file in that volume, and the key in the ConfigMap.
pub const CONFIGURATION_FILE: &str = "silhouette.yaml";

/// The volume with the nodes' certificate and access rules, if they have TLS. Users may have a volume `tls` of their
/// own.
const TLS_VOLUME: &str = "silhouette-tls";

const TLS_DIRECTORY: &str = "/etc/silhouette-tls";

/// A resource that was read from the API server.
#[derive(Debug, Clone, Copy)]
struct Subject<'a> {
    name: &'a str,
    namespace: &'a str,
    uid: &'a str,
    spec: &'a SilhouetteClusterSpec,
}

impl<'a> Subject<'a> {
    /// Fails if the resource lacks fields that the API server sets.
    fn of(cluster: &'a SilhouetteCluster) -> Result<Self, ResourcesError> {
        let metadata = cluster.meta();
        Ok(Self {
            name: metadata.name.as_deref().ok_or(ResourcesError::Incomplete("name"))?,
            namespace: metadata.namespace.as_deref().ok_or(ResourcesError::Incomplete("namespace"))?,
            uid: metadata.uid.as_deref().ok_or(ResourcesError::Incomplete("uid"))?,
            spec: &cluster.spec,
        })
    }

    /// The metadata of an object that is deleted with the resource.
    ///
    /// `blockOwnerDeletion` is not set: the resource does not have to wait for the deletion of its objects, and some
    /// API servers require permission to update finalizers for it.
    fn metadata(&self, name: impl Into<String>) -> ObjectMeta {
        let mut metadata = ObjectMeta {
            name: Some(name.into()),
            namespace: Some(self.namespace.to_owned()),
            labels: Some(labels::all(self.name, &self.spec.image.name)),
            owner_references: Some(vec![OwnerReference { controller: Some(true), ..self.reference() }]),
            ..ObjectMeta::default()
        };
        Inherited::of(self.spec).add_to(&mut metadata);
        metadata
    }

    /// The same for an object of another component than the nodes.
    fn metadata_of(&self, component: &str, name: &str) -> ObjectMeta {
        let mut metadata = self.metadata(name);
        metadata.labels.get_or_insert_default().insert(labels::COMPONENT.to_owned(), component.to_owned());
        metadata
    }

    /// An owner reference to the resource.
    fn reference(&self) -> OwnerReference {
        OwnerReference {
            api_version: SilhouetteCluster::api_version(&()).into_owned(),
            kind: SilhouetteCluster::kind(&()).into_owned(),
            name: self.name.to_owned(),
            uid: self.uid.to_owned(),
            block_owner_deletion: None,
            controller: None,
        }
    }

    fn has_tls(&self) -> bool {
        self.spec.tls.mode != TlsMode::Disabled
    }

    fn ip_family_policy(&self) -> Option<IpFamilyPolicy> {
        self.spec.network.as_ref()?.ip_family_policy
    }

    fn asks_for_dual_stack(&self) -> bool {
        self.ip_family_policy().is_some_and(|policy| policy != IpFamilyPolicy::SingleStack)
    }

    /// Selects the cluster's pods.
    fn selector(&self) -> LabelSelector {
        LabelSelector { match_labels: Some(labels::selector(self.name)), match_expressions: None }
    }
}

/// Name of the StatefulSet, the Service of Ready pods, the PodDisruptionBudget and the NetworkPolicy: the same as the
/// resource's.
pub fn main(cluster: &str) -> String {
    cluster.to_owned()
}

/// Name of the headless Service, the domain of the pods' DNS names.
pub fn headless_service(cluster: &str) -> String {
    format!("{cluster}-headless")
}

/// Name of the Service of all pods, Ready or not.
pub fn retrieval_service(cluster: &str) -> String {
    format!("{cluster}-retrieval")
}

/// Name of the pods' ServiceAccount. It differs from the resource's name, because a resource named `default` must not
/// take over the default account of all other pods in the namespace.
pub fn service_account(cluster: &str) -> String {
    format!("{cluster}-node")
}

/// Name of all objects of the cluster's mirrors.
pub fn mirror(cluster: &str) -> String {
    format!("{cluster}-mirror")
}

/// Name of the Secret with the nodes' certificate and access rules, which they mount.
pub fn tls_secret(cluster: &str) -> String {
    format!("{cluster}-tls")
}

/// Name of the Secret with the operator's own certificate authority for a cluster. No pod mounts it.
pub fn authority_secret(cluster: &str) -> String {
    format!("{cluster}-ca")
}

/// Name of the Secret in which cert-manager puts a certificate.
pub fn issued_secret(cluster: &str) -> String {
    format!("{cluster}-issued")
}

/// Name of the ConfigMap with the authorities that clients trust.
pub fn trust_config_map(cluster: &str) -> String {
    format!("{cluster}-trust")
}

/// Name of the nodes' ConfigMap with this content.
fn config_map(cluster: &str, content: &str) -> String {
    format!("{cluster}-config-{}", short_hash("silhouette.dev v1 operator configuration name", content))
}

/// Ten hexadecimal digits, for the name of an object.
fn short_hash(purpose: &str, content: &str) -> String {
    const BYTES_OF_HASH: usize = 5;
    hex::encode(&blake3::derive_key(purpose, content.as_bytes())[..BYTES_OF_HASH])
}

/// Name of the claim for an ordinal, as the StatefulSet controller creates it.
pub fn claim(cluster: &str, ordinal: Ordinal) -> String {
    format!("{}-{ordinal}", claims(cluster))
}

/// The prefix of all claims' names.
fn claims(cluster: &str) -> String {
    format!("{DATA_VOLUME}-{cluster}")
}

/// The address that a pod advertises. `pod` may be a variable that Kubernetes expands.
fn address(pod: &str, cluster: &str, namespace: &str, port: Port) -> String {
    format!("{pod}.{}.{namespace}.svc:{}", headless_service(cluster), port.number())
}

/// Ports of a pod. They are fixed, so that the operator needs only a pod's IP address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Port {
    /// gRPC, for clients, administrators and the operator.
    Client,
    Peer,
    /// HTTP, for probes and metrics.
    Http,
    /// gRPC-Web, for browsers. Only mirrors have it.
    Web,
}

impl Port {
    /// The ports of a node.
    pub const ALL: [Self; 3] = [Self::Client, Self::Peer, Self::Http];

    pub const fn number(self) -> u16 {
        match self {
            Self::Client => 7601,
            Self::Peer => 7602,
            Self::Http => 7603,
            Self::Web => 7604,
        }
    }

    /// The port's name in pods and Services.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Peer => "peer",
            Self::Http => "http",
            Self::Web => "web",
        }
    }

    /// The protocol, for `appProtocol` of Services.
    pub const fn protocol(self, has_tls: bool) -> Option<&'static str> {
        match self {
            // Kubernetes has no name for HTTP/2 with TLS.
            Self::Client | Self::Peer | Self::Web if has_tls => None,
            // HTTP/2 without TLS, as gRPC uses it.
            Self::Client | Self::Peer => Some("kubernetes.io/h2c"),
            Self::Http | Self::Web => Some("http"),
        }
    }
}

/// Why a resource's objects cannot be built.
#[derive(Debug, Error)]
pub enum ResourcesError {
    /// The resource lacks a field that the API server sets.
    #[error("the resource has no {0}: it was not read from an API server")]
    Incomplete(&'static str),
    /// `spec.podTemplate` does not result in a valid template. Running pods are left as they are.
    #[error(transparent)]
    PodTemplate(#[from] PodTemplateError),
    /// The spec has an invalid quantity, which the API server should have rejected.
    #[error(transparent)]
    Quantity(#[from] InvalidQuantity),
    /// An object cannot be converted to JSON. This should never happen.
    #[error("cannot convert an object to JSON: {0}")]
    Json(#[from] serde_json::Error),
    /// The nodes' configuration cannot be converted to YAML. This should never happen.
    #[error("cannot convert the nodes' configuration to YAML: {0}")]
    Yaml(#[from] serde_yaml::Error),
}

#[cfg(test)]
mod tests;
