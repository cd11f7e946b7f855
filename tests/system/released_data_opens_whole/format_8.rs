//! The data of 0.8: a graph run with a ceiling, and a member that has stopped because it is ahead of its leader.

use std::fs;

use anyhow::Result;
use futures::future::try_join_all;
use silhouette_harness::{configuration::Configuration, needs};
use silhouette_proto::v1::CheckReason;

use super::{NAMED_WORKERS, Opened, UNPACKER, format_7::has_charges};

const ARCHIVE: &str = "format-8.tar.xz";

#[tokio::test(flavor = "multi_thread")]
async fn a_graph_run_with_a_ceiling_gives_its_results_again_without_a_new_charge() -> Result<()> {
    needs!(UNPACKER);
    let opened = Opened::from_archive(ARCHIVE).await?;
    opened.has_the_listed_rounds().await?;
    let work = async |name: &str| {
        let join = format!("--run done --worker {name} --workers north,south");
        opened.work(&format!("parts/{name}.txt {join} --epsilon 4 --packed"), &format!("{name}.csv")).await
    };
    // Without the ceiling, both results would differ.
    for (name, results) in NAMED_WORKERS.into_iter().zip(try_join_all(NAMED_WORKERS.map(work)).await?) {
        assert_eq!(results, fs::read_to_string(opened.files.join(format!("parts/done-{name}.csv")))?);
    }
    has_charges(&opened, [2, 2])?;
    opened.passed().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_was_ahead_of_its_leader_opens_and_stays_stopped() -> Result<()> {
    needs!(UNPACKER);
    let mut opened = Opened::unpack(ARCHIVE, Configuration::short_times()).await?;
    opened.replace_data(2, "ahead")?;
    let node = opened.cluster.node_mut(2);
    node.start().await?;
    node.unready_for(CheckReason::AheadOfLeader).await?;
    opened.cluster.passed();
    Ok(())
}
