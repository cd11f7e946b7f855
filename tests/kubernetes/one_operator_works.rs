//! Only the operator that holds the Lease works. The others stand by, and an operator that loses it exits.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::{apps::v1::StatefulSet, coordination::v1::Lease};
use kube::api::{Patch, PatchParams};
use serde_json::json;
use silhouette_harness::waiting::within;
use silhouette_tests::kubernetes::{Namespace, Operator, TIME_LIMIT, until_some};

use crate::RESOURCE;

/// The Lease's default name.
const LEASE: &str = "silhouette-operator";

/// The holder of the Lease, if any.
fn holder(lease: &Lease) -> Option<&str> {
    lease.spec.as_ref()?.holder_identity.as_deref().filter(|holder| !holder.is_empty())
}

async fn leads(operator: &Operator) -> Result<bool> {
    Ok(operator.metric("silhouette_operator_is_leader", &[]).await? > 0.0)
}

/// Waits until this operator holds the Lease.
async fn until_leads(operator: &Operator, which: &str) -> Result<()> {
    within(TIME_LIMIT, &format!("the {which} operator leads"), async || {
        ensure!(leads(operator).await?, "it stands by");
        Ok(())
    })
    .await
    .with_context(|| operator.log())
}

#[tokio::test]
async fn one_operator_leads_and_another_takes_over_when_it_stops_or_is_killed() -> Result<()> {
    let namespace = Namespace::new().await?;
    let leases = namespace.api::<Lease>();
    let mut first = Operator::start(&namespace, &[]).await?;
    until_leads(&first, "first").await?;
    let second = Operator::start(&namespace, &[]).await?;
    ensure!(!leads(&second).await?, "two operators lead");

    // An operator that shuts down releases the Lease, so its successor need not wait for it to expire.
    first.process().terminate()?;
    let status = first.process().ended(TIME_LIMIT).await?;
    ensure!(status.success(), "{status}: {}", first.log());
    ensure!(first.log_lines()?.iter().any(|line| line.to_string().contains("\"stopped\"")), "{}", first.log());
    until_leads(&second, "second").await?;
    let taken = leases.get(LEASE).await?;
    let (transitions, second_holder) =
        (taken.spec.as_ref().and_then(|spec| spec.lease_transitions), holder(&taken).map(str::to_owned));
    ensure!(transitions == Some(2), "{taken:?}");

    // A killed operator does not release the Lease, and a new process of the same name is not mistaken for it.
    second.kill()?;
    let mut third = Operator::start(&namespace, &[]).await?;
    ensure!(!leads(&third).await?, "the third leads while the second's lease still holds");
    until_leads(&third, "third").await?;
    ensure!(holder(&leases.get(LEASE).await?).map(str::to_owned) != second_holder, "two processes have one identity");

    // An operator that loses the Lease exits, so that two never work for long.
    let stolen = json!({"spec": {"holderIdentity": "somebody else"}});
    leases.patch(LEASE, &PatchParams::default(), &Patch::Merge(&stolen)).await?;
    let status = third.process().ended(TIME_LIMIT).await?;
    ensure!(status.code() == Some(1), "{status}: {}", third.log());
    until_some(&leases, LEASE, "its new holder keeps it", |lease| holder(lease) == Some("somebody else")).await?;
    namespace.passed();
    Ok(())
}

#[tokio::test]
async fn a_forbidden_namespace_does_not_block_the_others() -> Result<()> {
    let (namespace, forbidden) = (Namespace::new().await?, Namespace::new().await?);
    namespace.apply(RESOURCE).await?;
    let operator = Operator::start(&namespace, &["--namespace", forbidden.name()]).await?;
    until_some(&namespace.api::<StatefulSet>(), "demo", "its StatefulSet exists", |_| true)
        .await
        .with_context(|| operator.log())?;
    let refused = format!("in the namespace \\\"{}\\\"", forbidden.name());
    ensure!(operator.log().contains(&refused), "the operator does not report it: {}", operator.log());
    namespace.passed();
    forbidden.passed();
    Ok(())
}
