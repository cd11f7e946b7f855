//! The operator secures a real node. Tests play the kubelet: they copy the Secret into the node's folder, start the
//! node, and write its pod's status.

mod authority;
mod clients;
mod company;
mod keys;
mod lists;
mod mirrors;
mod restoring;
mod upgrade;

use std::{collections::BTreeMap, fs, net::SocketAddr, path::PathBuf, time::Duration};

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::{
    api::core::v1::{Pod, Secret},
    apimachinery::pkg::apis::meta::v1::Condition,
};
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};
use silhouette_harness::{
    addresses::{Addresses, own_host},
    binaries::Version,
    configuration::Configuration,
    node::Node,
    waiting::within,
    wire,
};
use silhouette_operator::api::SilhouetteCluster;
use silhouette_proto::v1;
use silhouette_tests::kubernetes::{Namespace, Operator, TIME_LIMIT, until_some};
use silhouette_tls::{ClientFiles, ServerName};
use tempfile::TempDir;
use tonic::Request;

/// Lets an operator notice changes quickly, and take over from one that was killed.
const PACE: [&str; 4] =
    ["--leader-election=false", "--rest-interval=500ms", "--step-interval=200ms", "--node-timeout=20s"];

/// The cluster `demo` of one node, in which the service account `reader` may read.
struct Fixture {
    /// First, so that it stops before its files are deleted.
    node: Option<Node>,
    folder: TempDir,
    namespace: Namespace,
}

impl Fixture {
    /// Creates the resource with this `tls` section.
    async fn new(namespace: Namespace, tls: &Value) -> Result<Self> {
        namespace.apply("{apiVersion: v1, kind: ServiceAccount, metadata: {name: reader}}").await?;
        let fixture = Self { node: None, folder: tempfile::tempdir()?, namespace };
        fixture.create(tls).await?;
        Ok(fixture)
    }

    async fn create(&self, tls: &Value) -> Result<()> {
        let spec = json!({
            "replicas": 1, "image": { "name": "silhouette:test" }, "storage": { "size": "1Gi" }, "tls": tls,
            "access": [{ "serviceAccount": { "name": "reader" }, "role": "Reader" }],
        });
        let resource = json!({
            "apiVersion": "silhouette.dev/v1alpha1", "kind": "SilhouetteCluster", "metadata": { "name": "demo" }, "spec": spec,
        });
        self.namespace.apply(&resource.to_string()).await.map(drop)
    }

    async fn edit(&self, patch: &Value) -> Result<()> {
        self.namespace.api::<SilhouetteCluster>().patch("demo", &PatchParams::default(), &Patch::Merge(patch)).await?;
        Ok(())
    }

    async fn operator(&self, flags: &[&str]) -> Result<Operator> {
        Operator::start(&self.namespace, &[&PACE[..], &["--token-keys-interval=500ms"], flags].concat()).await
    }

    /// The name of the Service of Ready pods.
    fn service(&self) -> String {
        format!("demo.{}.svc", self.namespace.name())
    }

    fn mounted(&self) -> PathBuf {
        self.folder.path().join("tls")
    }

    /// The files in the Secret that nodes mount.
    async fn files(&self) -> Result<BTreeMap<String, String>> {
        let secret = self.namespace.api::<Secret>().get("demo-tls").await?;
        secret.data.into_iter().flatten().map(|(name, content)| Ok((name, String::from_utf8(content.0)?))).collect()
    }

    async fn rules(&self) -> Result<Value> {
        Ok(serde_yaml::from_str(&self.files().await?["access.yaml"])?)
    }

    /// Gives the node the current files.
    async fn deliver(&self) -> Result<()> {
        for (name, content) in self.files().await? {
            self.mount(&name, &content)?;
        }
        Ok(())
    }

    fn mount(&self, name: &str, content: &str) -> Result<()> {
        let next = self.folder.path().join("next");
        fs::create_dir_all(self.mounted())?;
        fs::write(&next, content)?;
        Ok(fs::rename(next, self.mounted().join(name))?)
    }

    /// Runs the node of the first pod, and waits until the operator has founded the cluster on it.
    async fn run(&mut self, version: Version) -> Result<()> {
        self.start_node(version).await?;
        self.until_reported("Ready", "AsAskedFor", "").await
    }

    /// Runs the node of the first pod, and reports that pod as Ready.
    async fn start_node(&mut self, version: Version) -> Result<()> {
        let pods = self.namespace.api::<Pod>();
        until_some(&pods, "demo-0", "it exists", |_| true).await?;
        self.deliver().await?;
        let host = own_host();
        // The operator recognises a pod's node by this name. A single member never dials it.
        let advertised = format!("demo-0.demo-headless.{}.localhost:7602", self.namespace.name());
        let configuration = Configuration::short_times()
            .set("name", "demo-0".into())
            .set("peer.advertise_addr", advertised.into())
            .set("tls.directory", self.mounted().display().to_string().into())
            .time("tls.reload_interval", Duration::from_millis(200));
        let addresses = Addresses { client: SocketAddr::new(host, 7601), ..Addresses::free_at(host)? };
        let node = self.node.insert(Node::new(self.folder.path().join("demo-0"), addresses, &configuration)?);
        node.change_version(version);
        node.start().await?;
        let ready = json!([{ "type": "Ready", "status": "True" }]);
        let server = json!({
            "name": "silhouette-server", "image": "silhouette:test", "imageID": "", "ready": true, "restartCount": 0,
            "state": { "running": {} },
        });
        let status = json!({ "status": { "phase": "Running", "podIP": host, "conditions": ready, "containerStatuses": [server] } });
        pods.patch_status("demo-0", &PatchParams::default(), &Patch::Merge(&status)).await?;
        Ok(())
    }

    fn node(&mut self) -> Result<&mut Node> {
        self.node.as_mut().context("no node runs")
    }

    /// A condition of the current spec.
    async fn condition(&self, kind: &str) -> Result<Condition> {
        let resource = self.namespace.api::<SilhouetteCluster>().get("demo").await?;
        let status = serde_json::to_value(resource.status)?;
        ensure!(status["observedGeneration"].as_i64() == resource.metadata.generation, "the status is out of date");
        let conditions: Vec<Condition> = serde_json::from_value(status["conditions"].clone())?;
        conditions.into_iter().find(|condition| condition.type_ == kind).context("there is no such condition")
    }

    /// Waits until a condition has this reason, and this text in its message. The node gets no new files meanwhile.
    async fn until_reported(&self, kind: &str, reason: &str, text: &str) -> Result<()> {
        within(TIME_LIMIT, &format!("{kind} has the reason {reason} and says {text:?}"), async || {
            let condition = self.condition(kind).await?;
            ensure!(condition.reason == reason && condition.message.contains(text), "{condition:?}");
            Ok(())
        })
        .await
    }

    /// A new token of a service account, for this cluster.
    async fn token(&self, account: &str) -> Result<String> {
        self.namespace.token(account, Some(&format!("silhouette.dev/{}/demo", self.namespace.name())), None).await
    }

    /// Makes a call that every role may make.
    async fn call(&self, token: &str) -> Result<()> {
        let server_name = Some(ServerName::try_from(self.service())?);
        let files = ClientFiles { authorities: self.mounted().join("ca.crt"), own: None, server_name };
        let address = self.node.as_ref().context("no node runs")?.addresses().client;
        let mut request = Request::new(v1::ListMembersRequest {});
        request.metadata_mut().insert("authorization", format!("Bearer {token}").parse()?);
        wire::connect_as(&address.to_string(), Some(files))?.cluster.list_members(request).await?;
        Ok(())
    }

    /// Delivers files until the node accepts a token.
    async fn until_accepted(&self, token: &str) -> Result<()> {
        within(TIME_LIMIT, "the node accepts the token", async || {
            self.deliver().await?;
            self.call(token).await
        })
        .await
    }

    /// Delivers files until the node refuses a token for this reason.
    async fn until_refused(&self, token: &str, why: &str) -> Result<()> {
        within(TIME_LIMIT, &format!("the node says {why:?}"), async || {
            self.deliver().await?;
            let outcome = self.call(token).await;
            ensure!(outcome.as_ref().is_err_and(|error| error.to_string().contains(why)), "{outcome:?}");
            Ok(())
        })
        .await
    }

    /// Defines cert-manager's Certificate without a schema, and lets the operator request one. Tests issue it.
    async fn allow_certificates(&self) -> Result<()> {
        let objects = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: certificates.cert-manager.io}
spec:
  group: cert-manager.io
  names: {kind: Certificate, plural: certificates}
  scope: Namespaced
  versions:
    - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: certificates}
rules: [{apiGroups: [cert-manager.io], resources: [certificates], verbs: [get, create, patch, delete]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: certificates}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: certificates}
subjects: [{kind: ServiceAccount, name: silhouette-operator}]
";
        self.namespace.apply(objects).await.map(drop)
    }

    fn passed(self) {
        self.namespace.passed();
    }
}
