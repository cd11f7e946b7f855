//! Saves and restores a namespace as backup tools do, but without its volumes.

use anyhow::{Context as _, Result};
use k8s_openapi::api::{
    apps::v1::{ControllerRevision, Deployment, ReplicaSet, StatefulSet},
    batch::v1::{CronJob, Job},
    core::v1::{ConfigMap, Namespace, Pod, Secret, Service, ServiceAccount},
    networking::v1::{Ingress, NetworkPolicy},
    policy::v1::PodDisruptionBudget,
};
use kube::{
    Api, Client, ResourceExt as _,
    api::{ApiResource, DeleteParams, DynamicObject, ListParams, PostParams},
    core::GroupVersionKind,
};
use serde_json::{Value, from_value, json};

use super::objects::{until_gone, until_some};

/// The objects of a namespace, with their kinds, in the order in which Velero restores them.
#[derive(Debug)]
pub struct Backup(pub Vec<(ApiResource, DynamicObject)>);

impl Backup {
    /// Reads all objects as they are, even finished Jobs and pods.
    pub async fn of(client: &Client, namespace: &str) -> Result<Self> {
        let kinds = [
            ApiResource::erase::<ServiceAccount>(&()),
            ApiResource::erase::<Secret>(&()),
            ApiResource::erase::<ConfigMap>(&()),
            ApiResource::erase::<Pod>(&()),
            ApiResource::erase::<ReplicaSet>(&()),
            ApiResource::erase::<Service>(&()),
            ApiResource::erase::<ControllerRevision>(&()),
            ApiResource::erase::<CronJob>(&()),
            ApiResource::erase::<Deployment>(&()),
            ApiResource::erase::<Ingress>(&()),
            ApiResource::erase::<Job>(&()),
            ApiResource::erase::<NetworkPolicy>(&()),
            ApiResource::erase::<PodDisruptionBudget>(&()),
            ApiResource::from_gvk(&GroupVersionKind::gvk("silhouette.dev", "v1alpha1", "SilhouetteCluster")),
            ApiResource::erase::<StatefulSet>(&()),
        ];
        let mut objects = Vec::new();
        for kind in kinds {
            let api = Api::<DynamicObject>::namespaced_with(client.clone(), namespace, &kind);
            objects.extend(api.list(&ListParams::default()).await?.into_iter().map(|object| (kind.clone(), object)));
        }
        Ok(Self(objects))
    }

    /// The operator's objects that meet a condition, such as `Secret/demo-ca`.
    pub fn names(&self, is_met: impl Fn(&DynamicObject) -> bool) -> Vec<String> {
        let is_operators = |object: &DynamicObject| {
            object.labels().get("app.kubernetes.io/managed-by").is_some_and(|tool| tool == "silhouette-operator")
        };
        let found = self.0.iter().filter(|(_, object)| is_operators(object) && is_met(object));
        found.map(|(kind, object)| format!("{}/{}", kind.kind, object.name_any())).collect()
    }

    /// Creates the objects without owners, field managers and status. Those that already exist stay as they are.
    pub async fn restore(&self, client: &Client, namespace: &str) -> Result<()> {
        let parameters = PostParams { field_manager: Some("backup-tool".to_owned()), ..PostParams::default() };
        for (kind, object) in &self.0 {
            let api = Api::<DynamicObject>::namespaced_with(client.clone(), namespace, kind);
            match api.create(&parameters, &from_value(copy(kind, object))?).await {
                Err(kube::Error::Api(status)) if status.is_already_exists() => {}
                created => drop(created.with_context(|| format!("{} {}", kind.kind, object.name_any()))?),
            }
        }
        Ok(())
    }
}

/// Deletes a namespace with all its objects, and creates an empty one with the same name and labels.
pub async fn recreate_namespace(client: &Client, name: &str) -> Result<()> {
    let namespaces = Api::<Namespace>::all(client.clone());
    let labels = namespaces.get(name).await?.metadata.labels;
    namespaces.delete(name, &DeleteParams::default()).await?;
    until_gone(&namespaces, name).await?;
    let namespace = from_value(json!({ "metadata": { "name": name, "labels": labels } }))?;
    namespaces.create(&PostParams::default(), &namespace).await?;
    until_some(&Api::<ServiceAccount>::namespaced(client.clone(), name), "default", "it exists", |_| true)
        .await
        .map(drop)
}

/// An object without what Kubernetes has assigned to it.
fn copy(kind: &ApiResource, object: &DynamicObject) -> Value {
    const JOB_UIDS: [&str; 2] = ["controller-uid", "batch.kubernetes.io/controller-uid"];
    let mut copy = object.data.clone();
    (copy["apiVersion"], copy["kind"]) = (json!(kind.api_version), json!(kind.kind));
    copy["metadata"] =
        json!({ "name": object.name_any(), "labels": object.labels(), "annotations": object.annotations() });
    remove(&mut copy, &["status"]);
    match kind.kind.as_str() {
        "Service" if copy["spec"]["clusterIP"] != "None" => remove(&mut copy["spec"], &["clusterIP", "clusterIPs"]),
        "Pod" => remove(&mut copy["spec"], &["nodeName"]),
        "Job" => {
            remove(&mut copy["spec"], &["selector"]);
            remove(&mut copy["metadata"]["labels"], &JOB_UIDS);
            remove(&mut copy["spec"]["template"]["metadata"]["labels"], &JOB_UIDS);
        }
        _ => {}
    }
    copy
}

fn remove(object: &mut Value, fields: &[&str]) {
    if let Some(object) = object.as_object_mut() {
        object.retain(|name, _| !fields.contains(&name.as_str()));
    }
}
