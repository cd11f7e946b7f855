//! Sweeps that damage each file and folder of a node in turn.

mod under_writes;

use std::{
    fs::{self, File},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{node::Node, rounds::check_answers, waiting::eventually};

use super::{
    Content, checked, counterpart, frequent_checks, is_table, original, paths, reported, start_copy, while_paused,
};

/// How many nodes are damaged at a time. They mostly wait for their checks.
const CONCURRENT_NODES: usize = 6;

#[derive(Debug, Clone, Copy)]
enum Damage {
    Removal,
    FlippedBit,
}

impl Damage {
    fn apply(self, path: &Path) -> Result<()> {
        match self {
            Self::Removal if path.is_dir() => fs::remove_dir_all(path)?,
            Self::Removal => fs::remove_file(path)?,
            // In place, as a disk does it. An empty file gets a byte.
            Self::FlippedBit => {
                let (file, mut byte) = (File::options().read(true).write(true).open(path)?, [0]);
                let middle = file.metadata()?.len() / 2;
                file.read_at(&mut byte, middle)?;
                file.write_all_at(&[byte[0] ^ 1], middle)?;
            }
        }
        Ok(())
    }
}

/// Damages a running copy of a node.
async fn try_damage(original: &Node, content: &Content, path: &Path, damage: Damage) -> Result<()> {
    let mut cluster = start_copy(original, frequent_checks()).await?;
    let (client, spec) = (cluster.client_of(0)?, RoundSpec::for_workers(1).max_pairs(1));
    client.start_round("before", &spec).await?;
    // A single node can repair a table only once it has loaded it, which its first check does.
    eventually("the table is cached", async || {
        ensure!(cluster.node(0).metric("silhouette_cache_bytes").await? > 0.0, "the cache is empty");
        Ok(())
    })
    .await?;
    while_paused(cluster.node_mut(0), |node| damage.apply(&counterpart(node, path)?))?;
    let node = cluster.node(0);
    if Path::new("db").starts_with(path) {
        node.unready_because("was deleted").await?;
        ensure!(!node.data().join(path).exists(), "it was created again");
        cluster.passed();
        return Ok(());
    }
    checked(node).await?;
    let report = node.wire()?.status().await?.storage_damage;
    if report.is_empty() {
        client.start_round("after", &spec).await?;
        cluster.restart_all().await?;
        content.check(&cluster).await?;
        ensure!(client.list_rounds().await?.len() == 4, "an acknowledged round is gone");
    } else {
        ensure!(is_table(path), "only tables are beyond repair: {report}");
        client.start_round("after", &spec).await?;
        reported(&cluster, node).await?;
        node.ready().await?;
        check_answers(&client, content.ready.0, &content.ready.1, Mode::Download).await?;
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_to_any_file_or_folder_is_repaired_or_reported() -> Result<()> {
    let (cluster, content) = original().await?;
    let (original, paths) = (cluster.node(0), paths(cluster.node(0))?);
    let files = paths.iter().filter(|path| original.data().join(path).is_file());
    let cases = paths.iter().map(|path| (path, Damage::Removal)).chain(files.map(|path| (path, Damage::FlippedBit)));
    let try_case = async |(path, damage): (&PathBuf, Damage)| {
        try_damage(original, &content, path, damage).await.with_context(|| format!("{damage:?}: ./{}", path.display()))
    };
    stream::iter(cases).map(&try_case).buffer_unordered(CONCURRENT_NODES).try_collect::<()>().await?;
    cluster.passed();
    Ok(())
}
