//! etcd, API server and controller manager.

mod signing;

use std::{path::Path, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::{
    api::core::v1::ServiceAccount, apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition,
};
use kube::{
    Api, Client, ResourceExt as _,
    api::{ListParams, Request},
    runtime::{conditions::is_crd_established, wait::await_condition},
};
use parking_lot::Mutex;
use serde_json::Value;
use silhouette_harness::{
    addresses::{free_port, own_host},
    waiting::within,
};
use tempfile::TempDir;
use tokio::{sync::OnceCell, time::timeout};

use super::{
    arguments,
    certificates::{Authority, write, write_service_account_keys},
    identity::{Credentials, Identity},
    objects,
    reaper::{self, Reaper},
    service::Service,
};

/// How long a control plane may take to answer: ten seconds, but minutes on a machine that compiles at the same time.
const START_TIME_LIMIT: Duration = Duration::from_mins(5);

/// The group whose members may do everything.
const MASTERS: Option<&str> = Some("system:masters");

/// A running control plane; it ends when it is dropped, and with this process at the latest.
#[derive(Debug)]
pub struct Kubernetes {
    server: String,
    /// The issuer of its tokens.
    issuer: String,
    api_server_arguments: Vec<String>,
    authority: Authority,
    /// In dependency order.
    services: Mutex<Vec<Service>>,
    reaper: Reaper,
    folder: Option<TempDir>,
}

impl Kubernetes {
    /// Starts one for the caller alone, with our custom resource definitions installed.
    pub async fn start() -> Result<Arc<Self>> {
        Self::start_with_issuer("https://kubernetes.default.svc").await
    }

    /// The same with this issuer of tokens. Unless it is an https URL, the API server publishes no keys.
    pub async fn start_with_issuer(issuer: &str) -> Result<Arc<Self>> {
        let folder =
            tempfile::Builder::new().prefix("silhouette-kubernetes-").tempdir().context("cannot create a folder")?;
        let host = own_host();
        let (etcd, peers, api, manager) = (free_port(host)?, free_port(host)?, free_port(host)?, free_port(host)?);
        let authority = Authority::new()?;
        write(&folder.path().join("authority.crt"), &authority.certificate())?;
        authority.server(host)?.write(folder.path(), "server")?;
        write_service_account_keys(folder.path())?;
        write(&folder.path().join("audit-policy.yaml"), arguments::AUDIT_POLICY)?;
        let started = Self {
            server: format!("https://{api}"),
            issuer: issuer.to_owned(),
            api_server_arguments: arguments::api_server(etcd, api, issuer),
            authority,
            services: Mutex::default(),
            reaper: Reaper::of(folder.path())?,
            folder: Some(folder),
        };
        let manager_identity = started.identity("system:kube-controller-manager", MASTERS)?;
        manager_identity.write_kubeconfig(&started.folder().join("manager.kubeconfig"), "default")?;
        started.run("etcd", &arguments::etcd(etcd, peers))?;
        started.run("kube-apiserver", &started.api_server_arguments)?;
        // The controller manager exits unless the API server is healthy within 20 seconds, so it starts afterwards.
        started.wait_for_api_server().await?;
        started.run("kube-controller-manager", &arguments::controller_manager(manager))?;
        started.wait_for_controllers().await?;
        started.install_definitions().await?;
        Ok(Arc::new(started))
    }

    /// The one that all tests of this executable share.
    pub async fn shared() -> Result<Arc<Self>> {
        static SHARED: OnceCell<Arc<Kubernetes>> = OnceCell::const_new();
        SHARED.get_or_try_init(Self::start).await.cloned()
    }

    /// An identity with all permissions.
    pub fn administrator(&self) -> Result<Identity> {
        self.identity("administrator", MASTERS)
    }

    /// An identity with what RBAC grants this user or group.
    pub fn identity(&self, user: &str, group: Option<&str>) -> Result<Identity> {
        let certificate = self.authority.client(user, group)?;
        Ok(Identity::new(self.server.clone(), self.authority.certificate(), Credentials::Certificate(certificate)))
    }

    /// A client with all permissions. It belongs to the calling test's runtime, and ends with it.
    pub async fn client(&self) -> Result<Client> {
        self.administrator()?.client().await
    }

    /// Where certificates, kubeconfig files and logs are.
    pub fn folder(&self) -> &Path {
        self.folder.as_ref().map_or(Path::new(""), TempDir::path)
    }

    /// The pod's uid from each accepted eviction in a namespace. Requests without a uid are left out.
    pub fn evicted(&self, namespace: &str) -> Result<Vec<String>> {
        let log = std::fs::read_to_string(self.folder().join("audit.log")).context("cannot read the audit log")?;
        let events = log.lines().map(serde_json::from_str::<Value>).collect::<Result<Vec<_>, _>>()?;
        let accepted = events
            .iter()
            .filter(|event| event["objectRef"]["namespace"] == namespace && event["responseStatus"]["code"] == 201);
        let uid =
            |event: &Value| event["requestObject"]["deleteOptions"]["preconditions"]["uid"].as_str().map(str::to_owned);
        Ok(accepted.filter_map(uid).collect())
    }

    /// For a failed test: keeps all files, and prints the end of each log.
    pub(super) fn keep(&self) {
        for service in self.services.lock().iter() {
            eprintln!("--- {}", service.log_tail());
        }
        match reaper::keep(self.folder()) {
            Ok(()) => eprintln!("--- everything is kept in {}", self.folder().display()),
            Err(error) => eprintln!("--- {error:#}"),
        }
    }

    pub(super) const fn reaper(&self) -> &Reaper {
        &self.reaper
    }

    fn run(&self, name: &'static str, arguments: &[String]) -> Result<()> {
        let service = Service::start(name, self.folder(), arguments, &self.reaper)?;
        self.services.lock().push(service);
        Ok(())
    }

    async fn wait_for_api_server(&self) -> Result<()> {
        let client = self.client().await?;
        self.while_running("the API server is ready", async || {
            client.request_text(Request::new("/readyz").list(&ListParams::default())?).await?;
            Ok(())
        })
        .await?;
        // A build without its linker flags reports v0.0.0, and Helm then refuses the charts.
        let version = client.apiserver_version().await?.git_version;
        ensure!(version.starts_with("v1."), "the API server reports the version {version}");
        Ok(())
    }

    async fn wait_for_controllers(&self) -> Result<()> {
        let accounts = Api::<ServiceAccount>::namespaced(self.client().await?, "default");
        self.while_running("a controller has created the default account", async || {
            accounts.get("default").await?;
            Ok(())
        })
        .await
    }

    /// Repeats a check until it succeeds. Fails at once if a program exits, with the end of its log.
    async fn while_running(&self, what: &str, check: impl AsyncFnMut() -> Result<()>) -> Result<()> {
        tokio::select! {
            outcome = within(START_TIME_LIMIT, what, check) => outcome,
            error = self.failure() => Err(error),
        }
    }

    /// Waits until one of the processes exits, and returns that as an error.
    async fn failure(&self) -> anyhow::Error {
        loop {
            if let Err(error) = self.services.lock().iter_mut().try_for_each(Service::check) {
                return error;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Installs the definitions in `crds/`, and waits until they are served.
    pub async fn install_definitions(&self) -> Result<()> {
        let client = self.client().await?;
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crds");
        for entry in std::fs::read_dir(&folder).with_context(|| format!("cannot read {}", folder.display()))? {
            for applied in objects::apply_file(&client, "default", &entry?.path()).await? {
                let name = applied.name_any();
                let definitions = Api::<CustomResourceDefinition>::all(client.clone());
                let served = await_condition(definitions, &name, is_crd_established());
                timeout(START_TIME_LIMIT, served).await.with_context(|| format!("{name} is not served"))??;
            }
        }
        Ok(())
    }
}

impl Drop for Kubernetes {
    fn drop(&mut self) {
        // Stop them in reverse dependency order.
        while self.services.get_mut().pop().is_some() {}
        if let Some(folder) = self.folder.take_if(|folder| reaper::is_kept(folder.path())) {
            let _ = folder.keep();
        }
        // Dropping the services and the folder cleans up, so an error here loses nothing.
        let _ = self.reaper.release();
    }
}
