//! A namespace of one test, with a Silhouette cluster in it.

use std::{
    fs,
    path::PathBuf,
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};
use k8s_openapi::{
    NamespaceResourceScope,
    api::core::v1::{Namespace, ServiceAccount},
};
use kube::{
    Api, Client as Kubernetes, Resource, ResourceExt as _,
    api::{DynamicObject, PostParams},
    core::{ApiResource, GroupVersionKind},
    runtime::wait::await_condition,
};
use serde_json::{Value, from_value, json};
use silhouette_client::{Client, ClientBuilder, Mode, RoundSpec, RoundUid};
use silhouette_harness::{
    rounds::{Pairs, check_answers, published_by},
    waiting::within,
};
use tempfile::TempDir;
use tokio::time::timeout;

use super::{operator, programs::helm};
use crate::{
    documentation::page::root,
    kubernetes::{apply, until_some},
};

/// The name of the Silhouette cluster, and of its release.
pub const NAME: &str = "demo";

/// How long any wait may take. Generous: it only bounds how long a broken system is watched.
const TIME_LIMIT: Duration = Duration::from_mins(10);

/// Values small enough for one machine to run everything.
const SMALL: [&str; 8] = [
    "--set",
    "tls.mode=Disabled",
    "--set",
    "storage.size=1Gi",
    "--set",
    "resources.memory=512Mi,rounds.limits.maxPairs=20000",
    "--set",
    "image.pullPolicy=Never",
];

/// A namespace that enforces the Pod Security Standard `restricted`.
///
/// A test calls [`passed`](Self::passed) when it succeeds. Otherwise the namespace's objects are printed and kept.
#[must_use = "call passed() when the test has passed"]
pub struct Sandbox {
    client: Kubernetes,
    name: String,
    /// For credentials and other files of the test.
    folder: TempDir,
    has_passed: bool,
    _access: operator::Access,
}

impl Sandbox {
    /// Creates one, after installing the operator's chart if necessary.
    pub async fn new() -> Result<Self> {
        // The namespace comes first, so that a test that starts at the same time and removes the operator goes ahead.
        let (client, name) = create_namespace().await?;
        Self::of(client, name, operator::share().await?)
    }

    /// Removes the operator, its definition and the namespace of this name, which the test then creates itself. Other tests
    /// wait until the sandbox is dropped.
    pub async fn without_any_operator(name: &str) -> Result<Self> {
        let access = operator::remove().await?;
        super::kubectl(&["delete", "namespace", name, "--ignore-not-found", "--timeout=5m"]).await?;
        Self::of(connect().await?, name.to_owned(), access)
    }

    fn of(client: Kubernetes, name: String, access: operator::Access) -> Result<Self> {
        Ok(Self { client, name, folder: tempfile::tempdir()?, has_passed: false, _access: access })
    }

    /// The name of the namespace.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// A client of the whole Kubernetes cluster.
    pub fn kubernetes(&self) -> &Kubernetes {
        &self.client
    }

    /// The objects of one kind in it.
    pub fn api<K>(&self) -> Api<K>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        Api::namespaced(self.client.clone(), &self.name)
    }

    /// The `SilhouetteCluster`s in it, as the API server has them.
    pub fn clusters(&self) -> Api<DynamicObject> {
        let kind = GroupVersionKind::gvk("silhouette.dev", "v1alpha1", "SilhouetteCluster");
        Api::namespaced_with(self.client.clone(), &self.name, &ApiResource::from_gvk(&kind))
    }

    /// Installs the chart of a cluster of this many nodes, or changes the release; does not wait.
    pub async fn apply(&self, replicas: usize, flags: &[&str]) -> Result<()> {
        let chart = root().join("charts/silhouette-cluster");
        let chart = chart.to_str().context("the checkout's path is not UTF-8")?;
        let replicas = format!("replicas={replicas}");
        let place = ["upgrade", "--install", NAME, chart, "--namespace", &self.name, "--set", &replicas];
        helm(&[&place[..], &SMALL, flags].concat()).await.context("the cluster's chart cannot be installed")?;
        Ok(())
    }

    /// Installs a cluster of this many nodes, waits until it matches its spec, and returns how long that took.
    pub async fn install(&self, replicas: usize) -> Result<Duration> {
        let began = Instant::now();
        self.apply(replicas, &[]).await?;
        self.settled(replicas).await?;
        Ok(began.elapsed())
    }

    /// Like [`apply`](Self::apply), for three nodes with `tls.mode: Managed` that [`worker`](Self::worker) may call.
    pub async fn apply_with_tls(&self, flags: &[&str]) -> Result<()> {
        let access = json!([{ "serviceAccount": { "name": "w0" }, "role": "Worker", "worker": "w0" }]);
        let access = format!("access={access}");
        self.apply(3, &[&["--set", "tls.mode=Managed", "--set-json", &access], flags].concat()).await
    }

    /// A client over TLS that may publish as `w0` and look values up, once the nodes accept it.
    pub async fn worker(&self) -> Result<Client> {
        let client = self.client_as("w0").await?.endpoints(self.services()).timeout(TIME_LIMIT).build()?;
        within(TIME_LIMIT, "the nodes accept the token", async || Ok(client.list_rounds().await?)).await?;
        Ok(client)
    }

    /// Runs the plugin's command that a message of the status quotes, with further flags.
    pub async fn follow_advice(&self, cluster: &Value, flags: &[&str]) -> Result<String> {
        let stalled = condition(cluster, "Stalled");
        let message = stalled["message"].as_str().unwrap_or_default();
        let command = message.split_once("`kubectl silhouette ").and_then(|(_, rest)| rest.split_once('`'));
        let (command, _) = command.with_context(|| format!("no command is in {message:?}"))?;
        self.plugin(&command.split(' ').chain(flags.iter().copied()).collect::<Vec<_>>()).await
    }

    /// Stops all pods and keeps their volumes.
    pub async fn hibernate(&self) -> Result<()> {
        self.plugin(&["hibernate", NAME]).await?;
        self.until_reported("Ready", "Hibernated", "").await.map(drop)
    }

    /// Waits until the cluster matches its spec with this many voters, and returns its resource.
    pub async fn settled(&self, replicas: usize) -> Result<Value> {
        self.until(&format!("it has {replicas} voters and matches its spec"), |cluster| {
            let members = cluster["status"]["members"].as_array();
            let voters = members.into_iter().flatten().filter(|member| member["role"] == "Voter").count();
            voters == replicas && is_current(cluster) && condition(cluster, "Ready")["status"] == "True"
        })
        .await
    }

    /// Waits until the cluster's condition holds for this reason, with a message that contains this text.
    pub async fn until_reported(&self, kind: &str, reason: &str, part: &str) -> Result<Value> {
        self.until(&format!("it is {kind} with the reason {reason} and the message {part:?}"), |cluster| {
            let reported = condition(cluster, kind);
            reported["status"] == "True"
                && reported["reason"] == reason
                && reported["message"].as_str().is_some_and(|message| message.contains(part))
        })
        .await
    }

    /// Waits until the cluster's resource meets a condition. `what` ends the sentence "waited until".
    pub async fn until(&self, what: &str, is_met: impl Fn(&Value) -> bool) -> Result<Value> {
        until_met(&self.clusters(), NAME, what, |cluster| is_met(&serde_json::to_value(cluster).unwrap_or_default()))
            .await
    }

    /// The leader's pod, once the cluster matches its spec with this many voters.
    pub async fn leader(&self, replicas: usize) -> Result<String> {
        Ok(self.settled(replicas).await?["status"]["leader"].as_str().context("it has no leader")?.to_owned())
    }

    /// Waits until a pod other than `former` leads.
    pub async fn until_another_leads(&self, former: &str) -> Result<()> {
        let leads = |cluster: &Value| cluster["status"]["leader"].as_str().is_some_and(|now| now != former);
        self.until("another pod leads", leads).await.map(drop)
    }

    /// The machine that a pod runs on.
    pub async fn machine_of(&self, pod: &str) -> Result<String> {
        self.kubectl(&["get", "pod", pod, "-o", "jsonpath={.spec.nodeName}"]).await
    }

    /// A client whose timeout outlasts any fault that a test causes.
    pub fn client(&self) -> Result<Client> {
        Ok(Client::builder().endpoints(self.services()).timeout(TIME_LIMIT).build()?)
    }

    /// A client with the default timeout.
    pub fn reader(&self) -> Result<Client> {
        Ok(Client::builder().endpoints(self.services()).build()?)
    }

    /// The settings of a client over TLS, with the token of a service account, which is created if it is missing.
    pub async fn client_as(&self, account: &str) -> Result<ClientBuilder> {
        Ok(Client::builder().ca_certificate(self.trust().await?).token_file(self.token(account).await?))
    }

    /// A client of the mirrors' Service without credentials. It has its own connection, which goes to a random mirror.
    pub async fn stranger(&self) -> Result<Client> {
        let mirrors = format!("{NAME}-mirror.{}.svc:7601", self.name);
        Ok(Client::builder().ca_certificate(self.trust().await?).endpoint(mirrors).build()?)
    }

    /// A file with a token of a service account, which is created if it is missing.
    pub async fn token(&self, account: &str) -> Result<PathBuf> {
        self.create(&format!("{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: {account}}}}}")).await?;
        self.write(account, &self.plugin(&["token", NAME, account]).await?)
    }

    /// Copies the cluster's current authorities to the file that clients read.
    pub async fn trust(&self) -> Result<PathBuf> {
        self.write("ca.crt", &self.plugin(&["ca", NAME]).await?)
    }

    /// Replaces a file of this test atomically, since a client may be reading it.
    pub fn write(&self, name: &str, content: &str) -> Result<PathBuf> {
        let [draft, path] = ["draft", name].map(|name| self.folder.path().join(name));
        fs::write(&draft, content).and_then(|()| fs::rename(&draft, &path))?;
        Ok(path)
    }

    /// The Services, as pods of other namespaces name them.
    pub fn services(&self) -> Vec<String> {
        ["", "-retrieval"].map(|service| format!("{NAME}{service}.{}.svc:7601", self.name)).to_vec()
    }

    /// A client that calls only one node.
    pub fn client_of(&self, pod: &str) -> Result<Client> {
        let endpoint = format!("{pod}.{NAME}-headless.{}.svc:7601", self.name);
        Ok(Client::builder().endpoints([endpoint]).discover_members(false).timeout(TIME_LIMIT).build()?)
    }

    /// Publishes a small round, and waits until it can be looked up.
    pub async fn publish(&self, id: &str) -> Result<(RoundUid, Pairs)> {
        published_by(&self.client()?, id, &RoundSpec::for_workers(1), 7).await
    }

    /// Looks up every pair of a round.
    pub async fn answers(&self, (uid, pairs): &(RoundUid, Pairs)) -> Result<()> {
        check_answers(&self.client()?, *uid, pairs, Mode::Pir).await
    }

    /// The uids of all pods.
    pub async fn pods(&self) -> Result<String> {
        self.kubectl(&["get", "pods", "-o", "jsonpath={.items[*].metadata.uid}"]).await
    }

    /// All objects that the operator manages for the cluster, without the fields of controllers and kubelets.
    pub async fn children(&self) -> Result<String> {
        let kinds = "statefulsets,pdb,networkpolicies,serviceaccounts,configmaps,services,pvc,pods";
        let parts = ["kind", "metadata.name", "metadata.uid", "metadata.generation", "metadata.annotations"];
        let parts = parts.map(|part| format!("{{.{part}}} ")).concat();
        let shown = format!("jsonpath={{range .items[*]}}{parts}{{.metadata.deletionTimestamp}}{{\"\\n\"}}{{end}}");
        self.kubectl(&["get", kinds, "--selector", "silhouette.dev/cluster", "-o", &shown]).await
    }

    /// `kubectl` in this namespace.
    pub async fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        super::kubectl(&[&["--namespace", &self.name], arguments].concat()).await
    }

    /// `kubectl silhouette` in this namespace.
    pub async fn plugin(&self, arguments: &[&str]) -> Result<String> {
        super::kubectl(&[&["silhouette", "--namespace", &self.name], arguments].concat()).await
    }

    /// Applies objects in YAML or JSON.
    pub async fn create(&self, objects: &str) -> Result<()> {
        apply(&self.client, &self.name, objects).await.map(drop)
    }

    /// An object such as `pod/demo-0`, or the list of a kind.
    pub async fn get(&self, object: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.kubectl(&["get", object, "-o", "json"]).await?)?)
    }

    /// Writes to an object's status, in place of a controller that does not run here.
    pub async fn set_status(&self, object: &str, status: Value) -> Result<()> {
        let patch = json!({ "status": status }).to_string();
        self.kubectl(&["patch", object, "--subresource=status", "--type=merge", "-p", &patch]).await.map(drop)
    }

    /// Waits until the resource says that the operator waits for this.
    pub async fn waits_for(&self, what: &str) -> Result<()> {
        let waits = |cluster: &Value| {
            let reconciling = condition(cluster, "Reconciling");
            reconciling["status"] == "True" && reconciling["message"].as_str().is_some_and(|text| text.contains(what))
        };
        self.until(&format!("it waits for {what}"), waits).await.map(drop)
    }

    /// Waits until an object such as `pod/demo-0` exists and meets a condition of `kubectl wait`.
    pub async fn wait(&self, object: &str, condition: &str) -> Result<()> {
        for condition in ["create", condition] {
            self.kubectl(&["wait", object, "--for", condition, "--timeout=5m"]).await?;
        }
        Ok(())
    }

    /// Marks the test as passed, and deletes the namespace.
    pub async fn passed(mut self) -> Result<()> {
        self.has_passed = true;
        super::kubectl(&["delete", "namespace", &self.name, "--ignore-not-found", "--wait=false"]).await?;
        // The namespace itself lingers for the pods' whole grace period, and disturbs no other test.
        self.kubectl(&["delete", "slc,jobs,pods", "--all", "--ignore-not-found", "--timeout=3m"]).await?;
        Ok(())
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        if self.has_passed {
            return;
        }
        eprintln!("--- the objects in the namespace {}, which is kept", self.name);
        let namespace = ["--namespace", &self.name];
        for shown in [
            &["get", "slc,statefulsets,jobs,pods,pvc,pdb", "-o", "wide"][..],
            &["get", "slc", "-o", "yaml"],
            &["get", "events", "--sort-by=.lastTimestamp"],
            &["logs", "--selector", "silhouette.dev/cluster", "--tail", "20", "--prefix"],
            &["logs", "--namespace", operator::SYSTEM, "--selector", operator::PODS, "--tail", "50"],
        ] {
            // A later --namespace overrides the first.
            let _ = Command::new("kubectl").args(namespace).args(shown).status();
        }
    }
}

async fn connect() -> Result<Kubernetes> {
    Kubernetes::try_default().await.context("there is no cluster; make test-kind makes one")
}

/// Creates a namespace that is ready for pods, and returns a client and the namespace's name.
async fn create_namespace() -> Result<(Kubernetes, String)> {
    let client = connect().await?;
    let namespace: Namespace = from_value(json!({ "metadata": {
        "generateName": "test-",
        "labels": { "pod-security.kubernetes.io/enforce": "restricted" },
    } }))?;
    let created = Api::all(client.clone()).create(&PostParams::default(), &namespace).await;
    let name = created.context("cannot create a namespace")?.name_any();
    until_some(&Api::<ServiceAccount>::namespaced(client.clone(), &name), "default", "it exists", |_| true).await?;
    Ok((client, name))
}

/// One of a resource's conditions, or nothing.
pub fn condition(cluster: &Value, kind: &str) -> Value {
    let mut conditions = cluster["status"]["conditions"].as_array().into_iter().flatten();
    conditions.find(|condition| condition["type"] == kind).cloned().unwrap_or_default()
}

/// The id of the cluster that a resource describes.
pub fn cluster_id(cluster: &Value) -> Result<&str> {
    cluster["status"]["clusterId"].as_str().context("the cluster has no id")
}

/// Whether the status is for the current generation.
fn is_current(cluster: &Value) -> bool {
    cluster["status"]["observedGeneration"] == cluster["metadata"]["generation"]
}

/// Watches an object until it meets a condition, and returns it.
pub async fn until_met(
    api: &Api<DynamicObject>,
    name: &str,
    what: &str,
    is_met: impl Fn(&DynamicObject) -> bool,
) -> Result<Value> {
    let condition = |object: Option<&DynamicObject>| object.is_some_and(&is_met);
    let Ok(found) = timeout(TIME_LIMIT, await_condition(api.clone(), name, condition)).await else {
        let last = api.get_opt(name).await.map(|last| last.map(|last| last.data));
        bail!("waited {TIME_LIMIT:?} for {name} until {what}; its last state was {last:#?}")
    };
    let found = found.with_context(|| format!("cannot watch {name} until {what}"))?;
    serde_json::to_value(found.with_context(|| format!("{name} is gone"))?).context("cannot convert the object to JSON")
}
