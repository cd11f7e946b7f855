//! A cluster that the last release runs at an old cluster version raises that version once a current node leads.

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{binaries::Version, cluster::Cluster, configuration::Configuration, control::Control};
use silhouette_proto::{MINIMUM_VERSION, v1};
use silhouette_tests::system::states::States;

use super::mixed_versions::{make_leader, restart_as, run_round};

/// Three released nodes at this cluster version, as if an earlier release had created their cluster.
async fn released_cluster(version: u32) -> Result<Cluster> {
    let mut cluster = Cluster::unstarted(3, Configuration::short_times())?;
    (0..3).for_each(|index| cluster.node_mut(index).change_version(Version::Released));
    cluster.start_all().await?;
    let request = v1::BootstrapRequest { cluster_id: "old".into(), initial_members: 3, version, ..Default::default() };
    cluster.node(0).wire()?.cluster.bootstrap(request).await?;
    let create = ["cluster", "create", "--cluster-id", "old"];
    cluster.control().of_version(Version::Released).run(&create).await?.succeeded()?;
    cluster.all_ready().await?;
    Ok(cluster)
}

/// Checks that all members have this cluster version and the same state, and that each serves these rounds.
async fn all_agree(cluster: &Cluster, version: u32, rounds: &[&str]) -> Result<()> {
    cluster.reaches_version(version).await?;
    cluster.settled().await?;
    States::new([9; 32]).are_equal(cluster).await?;
    for endpoint in cluster.endpoints() {
        let control = Control::new(vec![endpoint]).of_version(Version::Released);
        for id in rounds {
            let lookup = ["round", "get", id, "vertex-1", "--expect=3", "--mode=pir", "--no-discovery"];
            control.run(&lookup).await?.succeeded().with_context(|| format!("round {id}"))?;
        }
    }
    Ok(())
}

async fn raises_itself_and_can_go_back(old_version: u32) -> Result<()> {
    let mut cluster = released_cluster(old_version).await?;
    let control = cluster.control().of_version(Version::Released);
    let publish = async |worker: &str, pair: &str| {
        control.run_with_input(&["round", "publish", "half", "--worker", worker, "--from=-"], pair).await?.succeeded()
    };
    run_round(&control, "before").await?;
    control.run(&["round", "start", "half", "--workers=2"]).await?.succeeded()?;
    publish("w0", "vertex-1\t3\n").await?;

    // Under a released leader the version stays, though a current follower converts its directory. It can still go back.
    make_leader(&cluster, 1).await?;
    restart_as(&mut cluster, 0, Version::Current).await?;
    run_round(&control, "mixed").await?;
    all_agree(&cluster, old_version, &["before", "mixed"]).await.context("with a current follower")?;
    restart_as(&mut cluster, 0, Version::Released).await?;
    all_agree(&cluster, old_version, &["before", "mixed"]).await.context("after going back at the old version")?;

    restart_as(&mut cluster, 0, Version::Current).await?;
    make_leader(&cluster, 0).await?;
    // The released command line retries until the version is raised.
    publish("w1", "vertex-2\t4\n").await?;
    control.run(&["round", "wait", "half"]).await?.succeeded()?;
    run_round(&cluster.control(), "raised").await?;
    all_agree(&cluster, MINIMUM_VERSION, &["before", "mixed", "half", "raised"]).await.context("after the raise")?;

    restart_as(&mut cluster, 0, Version::Released).await?;
    run_round(&control, "back").await?;
    let rounds = ["before", "mixed", "half", "raised", "back"];
    all_agree(&cluster, MINIMUM_VERSION, &rounds).await.context("after going back")?;
    cluster.passed();
    Ok(())
}

/// Version 1 has encodings in plaintext, and a file for each key.
#[tokio::test(flavor = "multi_thread")]
async fn a_mixed_cluster_of_the_first_version_raises_itself_and_can_go_back() -> Result<()> {
    raises_itself_and_can_go_back(1).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mixed_cluster_just_below_the_minimum_version_raises_itself_and_can_go_back() -> Result<()> {
    raises_itself_and_can_go_back(MINIMUM_VERSION - 1).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_current_client_refuses_new_rounds_at_released_nodes_until_their_cluster_is_upgraded() -> Result<()> {
    let cluster = released_cluster(MINIMUM_VERSION - 1).await?;
    let control = cluster.control();
    let refused = control.run(&["round", "start", "early", "--workers=1"]).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("update all nodes"), "{refused:?}");
    control.run(&["cluster", "upgrade", "--yes"]).await?.succeeded()?;
    cluster.reaches_version(MINIMUM_VERSION).await?;
    run_round(&control, "late").await?;
    cluster.passed();
    Ok(())
}
