//! Copies of running members stop, and can be recovered as a cluster of their own.

use std::process::Command;

use anyhow::{Result, ensure};
use silhouette_client::RoundSpec;
use silhouette_harness::{cluster::Cluster, configuration::Configuration, control::Control, rounds::published};
use silhouette_proto::v1::CheckReason;
use silhouette_tests::system::recovery::{Contents, lose_other_disks, recover};

#[tokio::test(flavor = "multi_thread")]
async fn a_rehearsal_with_copies_of_all_disks_leaves_the_original_untouched() -> Result<()> {
    let mut original = Cluster::of_three().await?;
    let contents = Contents::publish(&original).await?;
    let members = original.client()?.cluster().members().await?.members;

    let mut copy = Cluster::unstarted(3, Configuration::short_times())?;
    for index in 0..3 {
        let mut command = Command::new("cp");
        command.arg("-RT").arg(original.node(index).data()).arg(copy.node(index).data());
        original.node_mut(index).process()?.pause()?;
        ensure!(command.status()?.success(), "cannot copy a data directory");
        original.node_mut(index).process()?.resume()?;
    }
    copy.start_all().await?;
    for node in copy.nodes() {
        node.unready_for(CheckReason::CopyOfRunningMember).await?;
    }
    let status = copy.control().run(&["cluster", "status"]).await?;
    ensure!(status.stdout.contains("keep one copy, empty the others, and recover"), "{status:?}");
    ensure!(!status.stdout.contains("reconnect"), "{status:?}");
    let refused = copy.control().run(&["cluster", "recover", "--yes"]).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("only one disk can be kept"), "{refused:?}");
    published(&original, "only-in-the-original", &RoundSpec::for_workers(1), 1).await?;

    lose_other_disks(&mut copy, 2).await?;
    recover(&copy).await?;
    contents.check(&copy).await?;
    let both = Control::new([original.endpoints(), vec![copy.endpoints().swap_remove(2)]].concat());
    let status = both.run(&["cluster", "status"]).await?;
    ensure!(status.stdout.contains("belong to 2 clusters"), "{status:?}");
    let client = copy.client()?;
    let rounds = client.list_rounds().await?;
    assert_eq!(rounds.len(), 3);
    for round in rounds {
        client.delete_round(round.uid).await?;
    }

    contents.check(&original).await?;
    assert_eq!(original.client()?.cluster().members().await?.members, members);
    original.control().healthy_status().await?;
    copy.passed();
    original.passed();
    Ok(())
}
