//! Members that a recovery has given up stop when they hear of it, and keep their data. No other member does.

use std::{fs, path::Path, process::Command};

use anyhow::{Result, ensure};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    control::Control,
    rounds::{check_answers, published},
};
use silhouette_proto::v1::CheckReason;
use silhouette_tests::system::recovery::{lose_other_disks, recover, until_without_leader};

/// Stops nodes 1 and 2, and recovers node 0 without them.
async fn give_up_the_others(cluster: &mut Cluster) -> Result<()> {
    [1, 2].into_iter().try_for_each(|index| cluster.node_mut(index).kill())?;
    until_without_leader(cluster, 0).await?;
    let own = cluster.node(0).wire()?.identity().await?.member_id;
    let lost: Vec<_> = (1..=3).filter(|id| *id != own).map(|id| id.to_string()).collect();
    let survivor = Control::new(vec![cluster.endpoints().swap_remove(0)]);
    survivor.run(&["cluster", "recover", "--yes", "--lost", &lost.join(",")]).await?.succeeded()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_that_returns_serves_nothing_and_one_of_its_disks_can_still_be_recovered() -> Result<()> {
    let (mut cluster, spec) = (Cluster::of_three().await?, RoundSpec::for_workers(1));
    let (uid, pairs) = published(&cluster, "deleted", &spec, 1).await?;
    cluster.settled().await?;
    give_up_the_others(&mut cluster).await?;
    cluster.client_of(0)?.delete_round(uid).await?;

    for is_survivor_up in [true, false] {
        for index in [1, 2] {
            cluster.node_mut(index).start().await?;
            let wire = cluster.node(index).wire()?;
            ensure!(wire.start("second-cluster", silhouette_harness::wire::spec(1)).await.is_err());
            cluster.node(index).unready_for(CheckReason::GivenUp).await?;
        }
        if is_survivor_up {
            cluster.kill_all();
        }
    }
    cluster.node_mut(2).kill()?;
    cluster.node_mut(0).start().await?;
    let given_up = Control::new(vec![cluster.endpoints().swap_remove(1)]);
    given_up.run(&["cluster", "recover", "--yes"]).await?.succeeded()?;
    check_answers(&cluster.client_of(1)?, uid, &pairs, Mode::Download).await?;
    cluster.node(0).ready().await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_that_has_formed_without_the_survivor_stops_once_that_answers() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    give_up_the_others(&mut cluster).await?;
    cluster.node_mut(0).kill()?;
    for index in [1, 2] {
        cluster.node_mut(index).start().await?;
    }
    cluster.node(1).ready().await?;
    cluster.node_mut(0).start().await?;
    for index in [1, 2] {
        cluster.node(index).unready_for(CheckReason::GivenUp).await?;
    }
    cluster.node(0).ready().await?;
    cluster.passed();
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    ensure!(Command::new("cp").arg("-R").args([from, to]).status()?.success(), "cannot copy {}", from.display());
    Ok(())
}

/// Puts a directory of another cluster in the place of node 0, and checks that the two others go on.
async fn goes_on_beside(cluster: &mut Cluster, directory: &Path) -> Result<()> {
    cluster.node_mut(0).wipe()?;
    fs::remove_dir_all(cluster.node(0).data()).ok();
    copy(directory, cluster.node(0).data())?;
    cluster.node_mut(0).start().await?;
    cluster.node(0).ready().await?;
    for index in [1, 2] {
        cluster.node_mut(index).kill()?;
        cluster.node_mut(index).start().await?;
    }
    for index in [1, 2] {
        cluster.node(index).ready().await?;
    }
    cluster.client_of(1)?.start_round("afterwards", &RoundSpec::for_workers(1)).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_survivors_disk_from_before_a_later_recovery_stops_nobody() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let between = cluster.folder().join("between");
    give_up_the_others(&mut cluster).await?;
    cluster.node_mut(0).kill()?;
    copy(cluster.node(0).data(), &between)?;
    cluster.node_mut(0).start().await?;
    for index in [1, 2] {
        cluster.node_mut(index).wipe()?;
        cluster.node_mut(index).start().await?;
    }
    recover(&cluster).await?;
    lose_other_disks(&mut cluster, 0).await?;
    recover(&cluster).await?;
    goes_on_beside(&mut cluster, &between).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rehearsals_directory_stops_nobody_even_in_the_place_of_its_original() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let mut rehearsal = Cluster::unstarted(1, Configuration::short_times())?;
    cluster.node_mut(0).kill()?;
    fs::remove_dir_all(rehearsal.node(0).data()).ok();
    copy(cluster.node(0).data(), rehearsal.node(0).data())?;
    cluster.node_mut(0).start().await?;
    cluster.node(0).ready().await?;
    rehearsal.node_mut(0).start().await?;
    rehearsal.node(0).unready_for(CheckReason::CopyOfRunningMember).await?;
    rehearsal.control().run(&["cluster", "recover", "--yes"]).await?.succeeded()?;
    rehearsal.node_mut(0).kill()?;
    goes_on_beside(&mut cluster, rehearsal.node(0).data()).await?;
    rehearsal.passed();
    cluster.passed();
    Ok(())
}
