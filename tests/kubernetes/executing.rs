//! Executes steps against a real API server: a step that was planned from a stale observation changes nothing.

mod claims;
mod correcting;
mod inheriting;
mod objects;
mod pods;
pub(crate) mod reconciled;
mod reports;
mod snapshots;

use anyhow::{Context as _, Result, bail};
use k8s_openapi::NamespaceResourceScope;
use kube::{Api, ResourceExt as _};
use serde::de::DeserializeOwned;
use silhouette_operator::{
    api::SilhouetteCluster,
    context::Context,
    execute::{Outcome, carry_out},
    ids::{ResourceVersion, Uid},
    nodes::Timeouts,
    plan::Action,
};
use silhouette_tests::kubernetes::Namespace;

use crate::RESOURCE;

/// A resource that only the test reconciles.
struct Fixture {
    namespace: Namespace,
    context: Context,
    resource: SilhouetteCluster,
}

impl Fixture {
    async fn new() -> Result<Self> {
        let namespace = Namespace::new().await?;
        namespace.apply(RESOURCE).await?;
        let resource = namespace.api::<SilhouetteCluster>().get("demo").await?;
        let context = Context::without_caches(namespace.client().clone(), Timeouts::default());
        Ok(Self { namespace, context, resource })
    }

    fn api<K>(&self) -> Api<K>
    where
        K: kube::Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        self.namespace.api()
    }

    /// Carries out a step, and says how it ended.
    async fn execute(&self, action: &Action) -> Outcome {
        let result = Box::pin(carry_out(&self.context, &self.resource, action)).await;
        if let Err(error) = &result {
            println!("{}: {error}", action.verb());
        }
        result.map_or_else(|error| error.outcome(), |()| Outcome::Done)
    }

    /// Carries out a step that is based on the object's current version. Controllers also write to the object, so this
    /// reads it again until the step succeeds.
    async fn execute_on_current<K>(&self, name: &str, step: impl Fn(&K) -> Action) -> Result<()>
    where
        K: kube::Resource<Scope = NamespaceResourceScope, DynamicType = ()>
            + Clone
            + DeserializeOwned
            + std::fmt::Debug,
    {
        const ATTEMPTS: usize = 50;
        for _ in 0..ATTEMPTS {
            match self.execute(&step(&self.api::<K>().get(name).await?)).await {
                Outcome::Done => return Ok(()),
                Outcome::Overtaken => {}
                other => bail!("the step ended as {other:?}"),
            }
        }
        bail!("{name} has changed {ATTEMPTS} times between reading it and the step")
    }
}

fn uid<K: kube::Resource>(object: &K) -> Result<Uid> {
    object.uid().map(Uid).context("it has no uid")
}

fn version<K: kube::Resource>(object: &K) -> ResourceVersion {
    ResourceVersion(object.resource_version().unwrap_or_default())
}
