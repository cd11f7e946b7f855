//! Disks that lost their data, or hold that of another cluster: the status names them, and an administrator decides.

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Mode};
use silhouette_harness::{control::Control, rounds::check_answers, waiting::within, wire};
use silhouette_proto::v1::MemberState;
use silhouette_tests::{
    kind::{NAME, Sandbox, cluster_id, until_observed_again, without_operator},
    kubernetes::TIME_LIMIT,
};

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_cluster_without_its_disks_waits_until_users_start_again() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let founded = sandbox.settled(3).await?;
    let round = sandbox.publish("before").await?;
    let (survivor, others) = (format!("{NAME}-0"), [format!("{NAME}-1"), format!("{NAME}-2")]);

    // An operator would replace the first member before the second disk is lost.
    without_operator(async || {
        for pod in &others {
            sandbox.wipe_disk(pod).await?;
        }
        Ok(())
    })
    .await?;
    sandbox.until_reported("Stalled", "QuorumLost", "2 of 3 voters have lost their disks").await?;
    let pods = sandbox.pods().await?;
    until_observed_again().await?;
    ensure!(sandbox.pods().await? == pods, "a pod was replaced");
    let service = format!("{NAME}-retrieval.{}.svc:7601", sandbox.name());
    let reader = Client::builder().endpoints([service]).discover_members(false).timeout(TIME_LIMIT).build()?;
    check_answers(&reader, round.0, &round.1, Mode::Pir).await.context("the remaining node does not answer")?;

    sandbox.wipe_disk(&survivor).await?;
    let start_again = format!("silhouette.dev/start-again-without={}", cluster_id(&founded)?);
    sandbox.until_reported("Stalled", "DataLost", &start_again).await?;
    let children = sandbox.children().await?;
    until_observed_again().await?;
    ensure!(sandbox.children().await? == children, "something was changed without being asked for");
    sandbox.kubectl(&["annotate", "slc", NAME, &start_again]).await?;
    let again = sandbox.settled(3).await?;
    ensure!(cluster_id(&again)? != cluster_id(&founded)?, "it is the same cluster");
    sandbox.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_node_of_another_cluster_stops_all_changes_until_users_remove_it() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    sandbox.install(3).await?;
    let original = sandbox.settled(3).await?;
    let foreign = format!("{NAME}-2");
    let endpoint = |pod: &str| format!("{pod}.{NAME}-headless.{}.svc:7601", sandbox.name());
    // A running operator would give the empty disk to a new member.
    without_operator(async || {
        sandbox.wipe_disk(&foreign).await?;
        within(TIME_LIMIT, "the node with an empty disk founds a cluster", async || {
            let identity = wire::connect(&endpoint(&foreign))?.identity().await?;
            ensure!(identity.state() == MemberState::Uninitialised, "it is {:?}", identity.state());
            Control::new(vec![endpoint(&foreign)]).run(&["cluster", "create"]).await?.succeeded()
        })
        .await
    })
    .await?;

    sandbox.until_reported("Stalled", "ClusterIdConflict", cluster_id(&original)?).await?;
    let children = sandbox.children().await?;
    until_observed_again().await?;
    ensure!(sandbox.children().await? == children, "something was changed");
    let others = [0, 1].map(|ordinal| endpoint(&format!("{NAME}-{ordinal}")));
    let client = Client::builder().endpoints(others).discover_members(false).timeout(TIME_LIMIT).build()?;
    client.list_rounds().await.context("the other nodes no longer answer")?;

    // Follow the advice in the condition's message.
    sandbox.kubectl(&["delete", "pvc", &format!("data-{foreign}"), "--wait=false"]).await?;
    sandbox.kubectl(&["delete", "pod", &foreign]).await?;
    let healed = sandbox.settled(3).await?;
    ensure!(cluster_id(&healed)? == cluster_id(&original)?, "it is another cluster");
    sandbox.passed().await
}
