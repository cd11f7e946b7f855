//! The last release's workers, readers and mirrors take part in rounds that grow, keep receipts and have a chosen layout.

use std::fmt::Write as _;

use anyhow::{Context as _, Result, ensure};
use silhouette_client::ValueLength;
use silhouette_harness::{
    binaries::Version, cluster::Cluster, control::Control, rounds::SMALL_ROUND_PAIRS, waiting::eventually,
};

/// Runs a round that a worker of each version starts first. The cluster must have the latest version.
pub(crate) async fn are_shared_by_both_versions(cluster: &Cluster, at_released_mirror: &Control) -> Result<()> {
    let (client, current, released) =
        (cluster.client()?, cluster.control(), cluster.control().of_version(Version::Released));
    let mut many = String::new();
    (0..SMALL_ROUND_PAIRS).try_for_each(|number| writeln!(many, "{number}\t1"))?;
    // The release states a length of 64 bytes, and the first start decides.
    for (id, starters, length) in [("kept-new", [&current, &released], 8), ("kept-old", [&released, &current], 64)] {
        for control in starters {
            control.run(&["round", "start", id, "--workers=2"]).await?.succeeded().context(id)?;
        }
        let publish = async |control: &Control, worker: &str, pairs: &str| {
            control.run_with_input(&["round", "publish", id, "--worker", worker, "--from=-"], pairs).await
        };
        publish(&current, "new", "key\t2\n").await?.succeeded()?;
        publish(&released, "old", &many).await?.succeeded()?;
        released.run(&["round", "wait", id]).await?.succeeded()?;
        let uid = client.get_round(id).await?.uid;
        assert_eq!(client.shape(uid).await?.value_length(), ValueLength::UpTo(length), "{id}");

        cluster.node(0).wire()?.destroyed_by(&uid.to_string(), &[1, 2, 3]).await?;
        let repeated = publish(&released, "old", &many).await?;
        ensure!(repeated.code == 0 && !repeated.stderr.contains("warning"), "{repeated:?}");
        let other = publish(&released, "old", "0\t1\n").await?;
        ensure!(other.code == 1 && other.stderr.contains("PUBLICATION_DIFFERS"), "{other:?}");

        cluster.settled().await?;
        for (key, value, mode) in [("key", "2", "--mode=pir"), ("7", "1", "--mode=download")] {
            let get = ["round", "get", id, key, "--expect", value, mode];
            released.run(&[&get[..], &["--trust=majority"]].concat()).await?.succeeded().context(id)?;
            eventually("the mirror serves the round", async || at_released_mirror.run(&get).await?.succeeded()).await?;
        }
    }
    Ok(())
}
