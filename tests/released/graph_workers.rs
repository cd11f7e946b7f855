//! A worker of `silhouette-graph` 0.2 and a current one share a run, on a node of 0.2.

use anyhow::{Result, ensure};
use silhouette_harness::{binaries::Version, waiting::eventually};
use silhouette_tests::system::parties::Parties;

#[tokio::test(flavor = "multi_thread")]
async fn a_current_worker_continues_with_a_warning_once_a_released_one_has_published() -> Result<()> {
    let parties = Parties::new(Version::Released).await?;
    parties.succeed(&["split ring.txt --workers 2 --to p --budget 4000"]).await?;
    let join =
        |worker: usize, run: &str| format!("p/{worker}.txt --run {run} --worker w{worker} --workers 2 --epsilon 1000");
    let work = |worker, run| format!("cores {} --output {worker}.tsv", join(worker, run));
    let client = parties.cluster.client()?;
    let (current, released) = tokio::try_join!(async { parties.succeed(&[&work(0, "mixed")]).await }, async {
        eventually("the current worker waits", async || Ok(client.get_round("mixed/agreement-1").await?)).await?;
        parties.run_version(Version::Released, &work(1, "mixed")).await
    })?;
    ensure!(
        current[0].stderr.contains("warning: a worker of version 0.2") && released.code == 0,
        "{current:?} {released:?}"
    );
    for result in ["0.tsv", "1.tsv"] {
        ensure!(parties.read(result)?.lines().skip(2).filter(|line| line.ends_with("\t4")).count() == 6);
    }

    // They count triangles as it does.
    let count = |worker, run| format!("triangles {} --format csv", join(worker, run));
    let (current, released) = tokio::try_join!(async { parties.succeed(&[&count(0, "rows")]).await }, async {
        eventually("the current worker waits", async || Ok(client.get_round("rows/agreement-1").await?)).await?;
        parties.run_version(Version::Released, &count(1, "rows")).await
    })?;
    let triangles = |stdout: &str| stdout.lines().nth(1)?.split(',').nth(1)?.parse::<f64>().ok();
    let found = triangles(&current[0].stdout);
    ensure!(found.is_some_and(|found| (found - 12.0).abs() < 2.0), "{current:?}");
    ensure!(found == triangles(&released.stdout), "{current:?} {released:?}");

    // Current workers agree through that node too, and 0.2 still reads their ledgers.
    parties.succeed(&[&work(0, "current"), &work(1, "current")]).await?;
    parties.succeed(&[&count(0, "current"), &count(1, "current")]).await?;
    let ledger = parties.run_version(Version::Released, "ledger p/0.txt").await?;
    ensure!(ledger.stderr == "spent 4000 of 4000\n", "{ledger:?}");
    parties.cluster.passed();
    Ok(())
}
