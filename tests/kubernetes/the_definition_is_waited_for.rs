//! An operator that is installed before its resource is defined waits, and logs why.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::{
    api::apps::v1::StatefulSet, apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition,
};
use kube::{Api, CustomResourceExt as _, api::DeleteParams};
use silhouette_harness::waiting::within;
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::{Kubernetes, Namespace, Operator, TIME_LIMIT, until_gone, until_some};

use crate::RESOURCE;

#[tokio::test]
async fn an_operator_that_starts_before_its_definition_waits_for_it() -> Result<()> {
    let namespace = Namespace::of(Kubernetes::start().await?).await?;
    let definitions = Api::<CustomResourceDefinition>::all(namespace.client().clone());
    let name = SilhouetteCluster::crd_name();
    definitions.delete(name, &DeleteParams::default()).await?;
    until_gone(&definitions, name).await?;

    let operator = Operator::spawn(&namespace, &[]).await?;
    within(TIME_LIMIT, "it logs what it waits for", async || {
        ensure!(operator.log().contains("SilhouetteCluster is not defined yet"), "its log: {}", operator.log());
        Ok(())
    })
    .await?;
    ensure!(operator.probes().await? == (true, false), "it must be alive but not ready");

    namespace.kubernetes().install_definitions().await?;
    operator.ready().await.context("after its resource was defined")?;
    namespace.apply(RESOURCE).await?;
    until_some(&namespace.api::<StatefulSet>(), "demo", "its StatefulSet exists", |_| true).await?;
    namespace.passed();
    Ok(())
}
