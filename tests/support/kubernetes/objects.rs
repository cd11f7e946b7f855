//! Creates objects as users do, and waits for their state.

use std::{fmt::Debug, path::Path, time::Duration};

use anyhow::{Context as _, Result, bail};
use k8s_openapi::api::core::v1::Event;
use kube::{
    Api, Client, ResourceExt as _,
    api::{DynamicObject, ListParams, Patch, PatchParams},
    core::GroupVersionKind,
    discovery::{self, Scope},
    runtime::wait::await_condition,
};
use serde::{Deserialize as _, de::DeserializeOwned};
use silhouette_harness::waiting::eventually;
use tokio::time::timeout;

/// The field manager of applied objects.
const FIELD_MANAGER: &str = "silhouette-tests";

/// How long an object may take to reach a state. Generous, because it only limits how long a failing test
/// waits.
pub const TIME_LIMIT: Duration = Duration::from_mins(3);

/// Applies all objects of `yaml`, as `kubectl apply --server-side` does: objects without a namespace go to
/// `namespace`, and unknown fields are errors. A refusal by the API server is the error's source, a [`kube::Error`].
pub async fn apply(client: &Client, namespace: &str, yaml: &str) -> Result<Vec<DynamicObject>> {
    let mut applied = Vec::new();
    for document in serde_yaml::Deserializer::from_str(yaml) {
        let object = Option::<DynamicObject>::deserialize(document).context("this is not a Kubernetes object")?;
        // A document may hold a comment only.
        let Some(object) = object else { continue };
        let parameters = PatchParams::apply(FIELD_MANAGER).validation_strict();
        let api = api_of(client, namespace, &object).await?;
        applied.push(api.patch(&object.name_any(), &parameters, &Patch::Apply(&object)).await?);
    }
    Ok(applied)
}

/// [`apply`] for a file.
pub async fn apply_file(client: &Client, namespace: &str, path: &Path) -> Result<Vec<DynamicObject>> {
    let yaml = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    apply(client, namespace, &yaml).await.with_context(|| format!("cannot apply {}", path.display()))
}

/// The API for objects of this one's kind.
async fn api_of(client: &Client, namespace: &str, object: &DynamicObject) -> Result<Api<DynamicObject>> {
    let types = object.types.as_ref().context("the object has no valid kind")?;
    let kind = GroupVersionKind::try_from(types).context("the object has no valid kind")?;
    // A new definition is served a moment after it is created.
    let known = async || Ok(discovery::pinned_kind(client, &kind).await?);
    let (resource, capabilities) = eventually(&format!("the kind {} is served", kind.kind), known).await?;
    Ok(match capabilities.scope {
        Scope::Cluster => Api::all_with(client.clone(), &resource),
        Scope::Namespaced => {
            let namespace = object.metadata.namespace.as_deref().unwrap_or(namespace);
            Api::namespaced_with(client.clone(), namespace, &resource)
        }
    })
}

/// Watches an object until `condition` holds, and returns it as it is then. `what` ends the sentence "waited until".
pub async fn until<K>(api: &Api<K>, name: &str, what: &str, condition: impl Fn(Option<&K>) -> bool) -> Result<Option<K>>
where
    K: Clone + Debug + Send + DeserializeOwned + kube::Resource + 'static,
{
    let Ok(outcome) = timeout(TIME_LIMIT, await_condition(api.clone(), name, condition)).await else {
        let last = api.get_opt(name).await;
        bail!("waited {TIME_LIMIT:?} for {name} until {what}; its last state was {last:#?}")
    };
    outcome.with_context(|| format!("cannot watch {name} until {what}"))
}

/// Watches until an object exists and `condition` holds, and returns it as it is then.
pub async fn until_some<K>(api: &Api<K>, name: &str, what: &str, condition: impl Fn(&K) -> bool) -> Result<K>
where
    K: Clone + Debug + Send + DeserializeOwned + kube::Resource + 'static,
{
    let found = until(api, name, what, |object| object.is_some_and(&condition)).await?;
    found.with_context(|| format!("{name} is gone"))
}

/// Watches until an object is gone.
pub async fn until_gone<K>(api: &Api<K>, name: &str) -> Result<()>
where
    K: Clone + Debug + Send + DeserializeOwned + kube::Resource + 'static,
{
    until(api, name, "it is gone", |object| object.is_none()).await.map(drop)
}

/// All events about the object `name`, of whatever kind.
pub async fn events_about(client: &Client, namespace: &str, name: &str) -> Result<Vec<Event>> {
    let events = Api::<Event>::namespaced(client.clone(), namespace);
    let parameters = ListParams::default().fields(&format!("involvedObject.name={name}"));
    Ok(events.list(&parameters).await.context("cannot list events")?.items)
}
