//! `silhouettectl run` shows who is missing, who came last and the public numbers, and ends a run.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::{Reason, RoundSpec, Run, RunSpec};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, waiting::eventually};
use tokio::io::{AsyncBufReadExt as _, BufReader};

async fn join_both(cluster: &Cluster) -> Result<[Run; 2]> {
    let (client, spec) = (cluster.client()?, RunSpec::new(RoundSpec::for_named_workers(["north", "south"])));
    Ok([client.join_run("fed/7", "north", &spec).await?, client.join_run("fed/7", "south", &spec).await?])
}

/// Waits until only south is missing from the next step.
async fn north_has_published(cluster: &Cluster) -> Result<()> {
    eventually("north has published", async || {
        let run = cluster.control().json(&["run", "describe", "fed/7"]).await?;
        ensure!(run["waitingFor"] == json!(["south"]), "{run}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_shows_each_step_and_the_end() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let [north, south] = join_both(&cluster).await?;
    let mut watcher = cluster.control().spawn(&["run", "watch", "fed/7"])?;
    let mut lines = BufReader::new(watcher.stdout.take().context("it has a standard output")?).lines();

    let first = tokio::spawn(north.publish(1, [("n", "1")]).note(r#"{"loss": 0.4}"#).into_future());
    north_has_published(&cluster).await?;
    south.publish(1, [("s", "1")]).note(r#"{"loss": 0.424}"#).await?;
    first.await??;
    let (header, row) = (lines.next_line().await?.unwrap_or_default(), lines.next_line().await?.unwrap_or_default());
    ensure!(header.split_whitespace().eq(["STEP", "SECONDS", "WORKERS", "LAST", "PUBLIC"]), "{header}");
    ensure!(row.starts_with("1 ") && row.split_whitespace().skip(2).eq(["2/2", "south", "loss=0.412"]), "{row}");

    north.finish().await?;
    south.finish().await?;
    ensure!(lines.next_line().await?.as_deref() == Some("run/fed/7 finished") && watcher.wait().await?.success());
    ensure!(cluster.control().json(&["run", "list"]).await? == json!([]));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_fails_if_its_run_can_never_continue() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (client, spec) = (cluster.client()?, RunSpec::new(RoundSpec::for_named_workers(["north", "south"])));
    client.join_run("fed/7", "south", &spec.clone().setting("rate", "1")).await?;
    ensure!(client.join_run("fed/7", "north", &spec.setting("rate", "2")).await.is_err());
    let watched = cluster.control().run(&["run", "watch", "fed/7"]).await?;
    let cause = "workers south and north of run fed/7 have different settings (rate: 1 and 2)";
    ensure!(watched.code == 1 && watched.stderr.contains(cause), "{watched:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_run_is_listed_counted_and_deleted() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let ([north, south], control) = (join_both(&cluster).await?, cluster.control());
    let waiting = tokio::spawn(north.publish(1, [("n", "1")]).into_future());
    north_has_published(&cluster).await?;
    south.fail().await;
    ensure!(waiting.await?.err().and_then(|error| error.known_reason()) == Some(Reason::WorkerFailed));

    let listed = control.run(&["run", "list"]).await?.stdout;
    let row = listed.lines().nth(1).unwrap_or_default().split_whitespace();
    ensure!(row.take(5).eq(["fed/7", "Stalled", "0", "1/2", "south(failed)"]), "{listed}");
    ensure!(cluster.node(0).metric_with("silhouette_runs", &[r#"state="stalled""#]).await? > 0.0);

    control.run(&["run", "delete", "fed/7", "--dry-run"]).await?.succeeded()?;
    ensure!(control.run(&["run", "delete", "fed/7", "--yes"]).await?.stdout == "run/fed/7 deleted\n");
    ensure!(
        north.publish(1, [("n", "1")]).await.err().and_then(|error| error.known_reason()) == Some(Reason::RunExpired)
    );
    ensure!(cluster.client()?.list_rounds().await?.is_empty());
    cluster.passed();
    Ok(())
}
