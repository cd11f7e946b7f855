//! A resource that a real operator reconciles. The test stands in for scheduler, kubelet and storage driver.

use std::fmt::Debug;

use anyhow::{Context as _, Result};
use k8s_openapi::{NamespaceResourceScope, api::core::v1::Pod, apimachinery::pkg::apis::meta::v1::Condition};
use kube::api::{Patch, PatchParams};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::{Namespace, Operator, until_some};

use crate::RESOURCE;

/// The kinds of objects that tests read and write.
pub(crate) trait Kind:
    kube::Resource<Scope = NamespaceResourceScope, DynamicType = ()>
    + Clone
    + Debug
    + Send
    + Serialize
    + DeserializeOwned
    + 'static
{
}

impl<K> Kind for K where
    K: kube::Resource<Scope = NamespaceResourceScope, DynamicType = ()>
        + Clone
        + Debug
        + Send
        + Serialize
        + DeserializeOwned
        + 'static
{
}

/// The resource `demo` and its operator.
pub(crate) struct Reconciled {
    pub(crate) namespace: Namespace,
    pub(crate) operator: Operator,
}

impl Reconciled {
    /// Creates the resource with these sections in its spec, and waits for its first pod.
    pub(crate) async fn start(sections: Value) -> Result<Self> {
        let namespace = Namespace::new().await?;
        let operator = Operator::start(&namespace, &[]).await?;
        let reconciled = Self { namespace, operator };
        reconciled.create("demo", sections).await?;
        Ok(reconciled)
    }

    /// Does the same for another resource.
    pub(crate) async fn create(&self, name: &str, sections: Value) -> Result<()> {
        let mut resource: Value = serde_yaml::from_str(RESOURCE)?;
        resource["metadata"]["name"] = json!(name);
        for (section, value) in serde_json::from_value::<serde_json::Map<_, _>>(sections)? {
            resource["spec"][section] = value;
        }
        self.namespace.apply(&resource.to_string()).await?;
        self.until::<Pod>(&format!("{name}-0"), "it exists", |_| true).await.map(drop)
    }

    /// Merges these changes into the spec.
    pub(crate) async fn edit(&self, spec: Value) -> Result<()> {
        self.patch::<SilhouetteCluster>("demo", json!({ "spec": spec })).await
    }

    pub(crate) async fn patch<K: Kind>(&self, name: &str, patch: Value) -> Result<()> {
        self.namespace.api::<K>().patch(name, &PatchParams::default(), &Patch::Merge(patch)).await?;
        Ok(())
    }

    pub(crate) async fn set_status<K: Kind>(&self, name: &str, status: Value) -> Result<()> {
        let patch = Patch::Merge(json!({ "status": status }));
        self.namespace.api::<K>().patch_status(name, &PatchParams::default(), &patch).await?;
        Ok(())
    }

    /// Waits until an object, as JSON, meets a condition.
    pub(crate) async fn until<K: Kind>(&self, name: &str, what: &str, holds: impl Fn(&Value) -> bool) -> Result<Value> {
        let objects = self.namespace.api::<K>();
        let found = until_some(&objects, name, what, |object| holds(&json!(object))).await;
        Ok(json!(found.with_context(|| self.operator.log())?))
    }

    /// Waits until the condition `Ready` of a resource has a message with this text, and returns the condition.
    pub(crate) async fn until_reported(&self, name: &str, text: &str) -> Result<Condition> {
        let ready = |cluster: &Value| {
            let mut conditions = cluster["status"]["conditions"].as_array().into_iter().flatten();
            conditions.find(|condition| condition["type"] == "Ready").cloned().unwrap_or_default()
        };
        let says = |cluster: &Value| ready(cluster)["message"].as_str().is_some_and(|message| message.contains(text));
        let cluster = self.until::<SilhouetteCluster>(name, &format!("it says {text}"), says).await?;
        Ok(serde_json::from_value(ready(&cluster))?)
    }
}
