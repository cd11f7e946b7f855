//! A namespace of one test.

use std::{path::Path, sync::Arc};

use anyhow::{Context as _, Result};
use k8s_openapi::{
    NamespaceResourceScope,
    api::{
        authentication::v1::{BoundObjectReference, TokenRequest, TokenRequestSpec},
        core::v1::{Namespace as NamespaceObject, Pod, ServiceAccount},
    },
};
use kube::{
    Api, Client, Resource, ResourceExt as _,
    api::{DynamicObject, ObjectMeta, PostParams},
};

use super::{control_plane::Kubernetes, objects};

/// A namespace for one test. It stays as long as its control plane does.
///
/// A test calls [`passed`](Self::passed) when it succeeds. Otherwise the end of each log is printed, and all
/// files are kept.
#[must_use = "call passed() when the test has passed"]
pub struct Namespace {
    kubernetes: Arc<Kubernetes>,
    client: Client,
    name: String,
    has_passed: bool,
}

impl Namespace {
    /// Creates one in the control plane that all tests share.
    pub async fn new() -> Result<Self> {
        Self::of(Kubernetes::shared().await?).await
    }

    /// Creates one in this control plane, ready for pods.
    pub async fn of(kubernetes: Arc<Kubernetes>) -> Result<Self> {
        let client = kubernetes.client().await?;
        let metadata = ObjectMeta { generate_name: Some("test-".to_owned()), ..ObjectMeta::default() };
        let namespace = NamespaceObject { metadata, ..NamespaceObject::default() };
        let created = Api::all(client.clone()).create(&PostParams::default(), &namespace).await;
        let name = created.context("cannot create a namespace")?.name_any();
        let namespace = Self { kubernetes, client, name, has_passed: false };
        // Without the default account, creating pods fails, and controllers back off.
        let accounts = namespace.api::<ServiceAccount>();
        objects::until_some(&accounts, "default", "it exists", |_| true).await?;
        Ok(namespace)
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn kubernetes(&self) -> &Arc<Kubernetes> {
        &self.kubernetes
    }

    /// A client with all permissions.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// The objects of one kind in it.
    pub fn api<K>(&self) -> Api<K>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        Api::namespaced(self.client.clone(), &self.name)
    }

    /// Applies YAML as `kubectl apply --server-side` does; see [`objects::apply`].
    pub async fn apply(&self, yaml: &str) -> Result<Vec<DynamicObject>> {
        objects::apply(&self.client, &self.name, yaml).await
    }

    pub async fn apply_file(&self, path: &Path) -> Result<Vec<DynamicObject>> {
        objects::apply_file(&self.client, &self.name, path).await
    }

    /// A token of a service account, for one audience or for the API server. It is bound to a pod if one is named.
    pub async fn token(&self, account: &str, audience: Option<&str>, pod: Option<&Pod>) -> Result<String> {
        const HOURS: i64 = 4;
        let pod = pod.map(|pod| BoundObjectReference {
            api_version: Some("v1".to_owned()),
            kind: Some("Pod".to_owned()),
            name: pod.metadata.name.clone(),
            uid: pod.metadata.uid.clone(),
        });
        let spec = TokenRequestSpec {
            audiences: audience.into_iter().map(str::to_owned).collect(),
            expiration_seconds: Some(HOURS * 3600),
            bound_object_ref: pod,
        };
        let request = TokenRequest { spec, ..TokenRequest::default() };
        let issued = self.api::<ServiceAccount>().create_token_request(account, &PostParams::default(), &request).await;
        let status = issued.with_context(|| format!("cannot get a token for {account}"))?.status;
        Ok(status.context("the answer has no token")?.token)
    }

    /// Marks the test as passed, so that nothing is kept.
    pub fn passed(mut self) {
        self.has_passed = true;
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        if !self.has_passed {
            self.kubernetes.keep();
        }
    }
}
