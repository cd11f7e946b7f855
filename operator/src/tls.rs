//! The certificates and access rules of clusters, and how the operator authenticates to their nodes.
//!
//! ```text
//!  NAME-ca, or a Secret of cert-manager or a user ─> authority, certificate ─┐  one step
//!  spec.access, NAME-operator-key, keys of Kubernetes ─> access.yaml ────────┴─ at a time ─> NAME-tls   ──> nodes
//!                                                                                       └──> NAME-trust ──> clients
//! ```
//!
//! Only the operator writes what nodes mount, wherever a certificate comes from: a new authority that reached some
//! nodes before others would cut them off from each other. The planner decides when each step is safe.
//!
//! Secrets are read by name and never watched, so that the operator needs no permission to list them.

mod access;
mod account;
mod apply;
mod bundle;
mod compare;
mod credentials;
mod files;
mod hosts;
mod issuer;
mod keys;
mod mirrors;
mod objects;
mod request;
mod rules;
mod source;

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

pub use credentials::{Bearer, Credentials, Outcome, Survey};
pub use issuer::KeysUrl;
pub use keys::KeySource;
use kube::{Api, Client, ResourceExt as _, api::ObjectMeta};
pub(crate) use mirrors::mirror_secret;
use parking_lot::Mutex;
use silhouette_tls::{ClusterName, TlsError};

use crate::{api::SilhouetteCluster, labels, observed::TlsSeen, resources::ResourcesError};

/// What the operator knows about the TLS of all clusters. Clones share it.
#[derive(Clone, Default)]
pub struct Security(Arc<Shared>);

#[derive(Default)]
struct Shared {
    account: tokio::sync::OnceCell<account::Account>,
    key_source: KeySource,
    keys: Mutex<keys::Keys>,
    /// Held by the one pass that reads the keys again.
    refreshing_keys: tokio::sync::Mutex<()>,
    /// By namespace and name.
    clusters: Mutex<HashMap<(String, String), CacheEntry>>,
}

/// What was last read about a cluster.
#[derive(Clone)]
struct CacheEntry {
    at: Instant,
    /// What it was compared with; `None` after a change.
    spec_version: Option<SpecVersion>,
    seen: TlsSeen,
    credentials: Option<Arc<Credentials>>,
    nodes: access::NodesSeen,
}

/// The parts of a resource that change whenever its certificates or rules have to.
#[derive(Clone, PartialEq, Eq)]
struct SpecVersion {
    uid: Option<String>,
    generation: Option<i64>,
    rotation: Option<String>,
}

impl Security {
    pub fn new(key_source: KeySource) -> Self {
        Self(Arc::new(Shared { key_source, ..Shared::default() }))
    }

    /// The credentials for calls to a cluster's nodes, as of the last observation.
    pub fn credentials(&self, namespace: &str, name: &str) -> Option<Arc<Credentials>> {
        self.0.clusters.lock().get(&(namespace.to_owned(), name.to_owned()))?.credentials.clone()
    }

    fn cached(&self, subject: &Subject<'_>) -> Option<CacheEntry> {
        self.0.clusters.lock().get(&(subject.namespace.to_owned(), subject.name.to_owned())).cloned()
    }

    /// Lets the next observation read everything again. Credentials are kept, so that calls continue.
    fn expire(&self, namespace: &str, name: &str) {
        if let Some(entry) = self.0.clusters.lock().get_mut(&(namespace.to_owned(), name.to_owned())) {
            entry.spec_version = None;
        }
    }

    /// Forgets what was read about a cluster.
    pub fn forget(&self, namespace: &str, name: &str) {
        self.0.clusters.lock().remove(&(namespace.to_owned(), name.to_owned()));
    }
}

/// A cluster, with what its Secrets need.
#[derive(Clone, Copy)]
struct Subject<'a> {
    client: &'a Client,
    cluster: &'a SilhouetteCluster,
    namespace: &'a str,
    name: &'a str,
}

impl<'a> Subject<'a> {
    fn new(client: &'a Client, cluster: &'a SilhouetteCluster) -> Self {
        let ObjectMeta { namespace, name, .. } = &cluster.metadata;
        let [namespace, name] = [namespace, name].map(|part| part.as_deref().unwrap_or_default());
        Self { client, cluster, namespace, name }
    }

    /// The cluster's name in certificates and tokens.
    fn cluster_name(&self) -> Result<ClusterName, Error> {
        format!("{}.{}", self.namespace, self.name).parse().map_err(Error::Invalid)
    }

    fn api<K>(&self) -> Api<K>
    where
        K: kube::Resource<DynamicType = (), Scope = kube::core::NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), self.namespace)
    }

    fn spec_version(&self) -> SpecVersion {
        let ObjectMeta { uid, generation, .. } = &self.cluster.metadata;
        SpecVersion { uid: uid.clone(), generation: *generation, rotation: self.rotation().cloned() }
    }

    /// `silhouette.dev/rotate-ca`: any new value asks for a new authority.
    fn rotation(&self) -> Option<&'a String> {
        self.cluster.annotations().get(labels::ROTATE_CA)
    }
}

/// Why certificates or access rules cannot be read or changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The API server refused the request, or could not be reached.
    #[error("{object}: {}", message(source))]
    Api {
        /// Such as `secret demo-tls`.
        object: String,
        source: kube::Error,
    },
    /// The object has changed since it was read.
    #[error("{object} has changed since it was read")]
    Changed { object: String },
    /// An object of this name exists, but does not belong to the cluster.
    #[error("{object} does not belong to cluster {cluster}")]
    Foreign { object: String, cluster: String },
    /// The object's owner is a resource of the same name that has been deleted.
    #[error("{object} belongs to an earlier cluster of this name, and Kubernetes is about to delete it")]
    Leftover { object: String },
    /// The operator cannot authenticate to nodes.
    #[error(
        "the API server knows the operator as {user}, and clusters with TLS need a service account: run this command in the \
         operator's pod"
    )]
    NoAccount { user: String },
    /// An existing certificate or rule cannot be used; the message says why.
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    Resources(#[from] ResourcesError),
}

impl Error {
    pub(crate) fn of(object: impl Into<String>) -> impl FnOnce(kube::Error) -> Self {
        let object = object.into();
        move |source| match &source {
            kube::Error::Api(status) if status.is_conflict() || status.is_already_exists() => Self::Changed { object },
            _ => Self::Api { object, source },
        }
    }

    /// Whether retrying is useless without manual action.
    pub fn needs_manual_action(&self) -> bool {
        match self {
            Self::Api { source: kube::Error::Api(status), .. } => matches!(status.code, 400..=407 | 422),
            Self::Api { .. } | Self::Changed { .. } | Self::Leftover { .. } => false,
            _ => true,
        }
    }
}

/// The API server's message, without the error's other parts.
fn message(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => status.message.clone(),
        other => other.to_string(),
    }
}

impl From<TlsError> for Error {
    fn from(error: TlsError) -> Self {
        Self::Invalid(error.to_string())
    }
}

/// How long Secrets are cached. Otherwise each pass over each cluster would send requests.
pub const CACHE_MAX_AGE: Duration = Duration::from_secs(30);
