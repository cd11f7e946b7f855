//! Disks that lost their data, or hold that of another cluster: the status names them, and an administrator decides.

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, Mode};
use silhouette_proto::v1::MemberState;
use silhouette_tests::{
    harness::{control::Control, rounds::check_answers, waiting::within, wire},
    kind::{NAME, Room, cluster_id, until_observed_again, without_operator},
    kubernetes::PATIENCE,
};

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_cluster_without_its_disks_waits_until_people_start_again() -> Result<()> {
    let room = Room::new().await?;
    room.install(3).await?;
    let founded = room.settled(3).await?;
    let round = room.publish("before").await?;
    let (survivor, others) = (format!("{NAME}-0"), [format!("{NAME}-1"), format!("{NAME}-2")]);

    // An operator would replace the first member before the second disk is lost.
    without_operator(async || {
        for pod in &others {
            room.wipe_disk(pod).await?;
        }
        Ok(())
    })
    .await?;
    room.is_told("Stalled", "QuorumLost", "2 of 3 voters have lost their disks").await?;
    let pods = room.pods().await?;
    until_observed_again().await?;
    ensure!(room.pods().await? == pods, "a pod was replaced");
    let service = format!("{NAME}-retrieval.{}.svc:7601", room.name());
    let reader = Client::builder().endpoints([service]).discover_members(false).timeout(PATIENCE).build()?;
    check_answers(&reader, round.0, &round.1, Mode::Pir).await.context("the remaining node does not answer")?;

    room.wipe_disk(&survivor).await?;
    let start_again = format!("silhouette.dev/start-again-without={}", cluster_id(&founded)?);
    room.is_told("Stalled", "DataLost", &start_again).await?;
    let children = room.children().await?;
    until_observed_again().await?;
    ensure!(room.children().await? == children, "something was changed without being asked for");
    room.kubectl(&["annotate", "slc", NAME, &start_again]).await?;
    let again = room.settled(3).await?;
    ensure!(cluster_id(&again)? != cluster_id(&founded)?, "it is the same cluster");
    room.passed().await
}

#[tokio::test]
#[ignore = "minutes: make soak-kubernetes"]
async fn a_node_of_another_cluster_stops_all_changes_until_people_remove_it() -> Result<()> {
    let room = Room::new().await?;
    room.install(3).await?;
    let ours = room.settled(3).await?;
    let foreign = format!("{NAME}-2");
    let endpoint = |pod: &str| format!("{pod}.{NAME}-headless.{}.svc:7601", room.name());
    // An operator would make the empty disk a new member's.
    without_operator(async || {
        room.wipe_disk(&foreign).await?;
        within(PATIENCE, "the node with an empty disk founds a cluster", async || {
            let identity = wire::connect(&endpoint(&foreign))?.identity().await?;
            ensure!(identity.state() == MemberState::Uninitialised, "it is {:?}", identity.state());
            Control::new(vec![endpoint(&foreign)]).run(&["cluster", "create"]).await?.succeeded()
        })
        .await
    })
    .await?;

    room.is_told("Stalled", "ClusterIdConflict", cluster_id(&ours)?).await?;
    let children = room.children().await?;
    until_observed_again().await?;
    ensure!(room.children().await? == children, "something was changed");
    let others = [0, 1].map(|ordinal| endpoint(&format!("{NAME}-{ordinal}")));
    let client = Client::builder().endpoints(others).discover_members(false).timeout(PATIENCE).build()?;
    client.list_rounds().await.context("the others do not serve any more")?;

    // What the condition's message asks for.
    room.kubectl(&["delete", "pvc", &format!("data-{foreign}"), "--wait=false"]).await?;
    room.kubectl(&["delete", "pod", &foreign]).await?;
    let healed = room.settled(3).await?;
    ensure!(cluster_id(&healed)? == cluster_id(&ours)?, "it is another cluster");
    room.passed().await
}
