//! A released worker of `silhouette-graph` and a current one share a run, on a released node.

use anyhow::{Result, ensure};
use silhouette_harness::{binaries::Version, waiting::eventually};
use silhouette_tests::system::parties::{Parties, kill_at, run_all};

pub(crate) async fn a_released_and_a_current_worker_agree_and_share_a_run(version: Version) -> Result<()> {
    let parties = Parties::new(version).await?;
    let split = parties.run_version(version, "split ring.txt --workers 2 --to p --budget 4000").await?;
    ensure!(split.code == 0, "{split:?}");
    let together = async |algorithm: &str, outputs: [&str; 2]| {
        let [ours, theirs] = [0, 1].map(|worker| {
            let join = format!("--run {algorithm} --worker w{worker} --workers 2 --epsilon 1000");
            format!("{algorithm} p/{worker}.txt {join} {}", outputs[worker])
        });
        let commands = vec![parties.command(Version::Current, &ours)?, parties.command(version, &theirs)?];
        run_all(commands, |outcome| outcome.code == 0).await
    };
    together("cores", ["--output 0.tsv", "--output 1.tsv"]).await?;
    for result in ["0.tsv", "1.tsv"] {
        ensure!(parties.read(result)?.lines().filter(|line| line.ends_with("\t4")).count() == 6);
    }
    for outcome in together("triangles", ["--format csv"; 2]).await? {
        ensure!(triangles(&outcome.stdout).is_some_and(|found| (found - 12.0).abs() < 2.0), "{outcome:?}");
    }
    // The released program still reads the ledger that the current one has charged.
    let ledger = parties.run_version(version, "ledger p/0.txt").await?;
    ensure!(ledger.stderr.contains("spent 2000 of 4000"), "{ledger:?}");
    parties.cluster.passed();
    Ok(())
}

/// All core numbers here are 2, but a run keeps the method of its oldest worker. At epsilon 1, that of 0.6 finds mostly 1
/// on a long ring, and that of 0.7 finds mostly 3 if the ring has cross streets. Later releases get both right.
pub(crate) async fn half_finished_core_numbers_continue_and_all_workers_publish_the_same(
    version: Version,
) -> Result<()> {
    const VERTICES: usize = 20_000;
    let parties = Parties::new(version).await?;
    let edge = |vertex| format!("{vertex} {}\n", (vertex + 1) % VERTICES);
    let cross_streets = (0..VERTICES - 101).step_by(2).filter(|_| version != Version::V0_6);
    let cross_streets = cross_streets.map(|vertex| format!("{vertex} {}\n", vertex + 101));
    parties.write("road.txt", &(0..VERTICES).map(edge).chain(cross_streets).collect::<String>())?;
    parties.succeed(&["split road.txt --workers 2 --to p --budget 4"]).await?;
    let client = parties.cluster.client()?;
    let (old, new) = (version, Version::Current);
    for (run, before, after) in [
        ("mixed", [new, old], [new, old]),
        ("one-updated", [old, old], [old, new]),
        ("both-updated", [old, old], [new, new]),
        ("current", [new, new], [new, new]),
    ] {
        let work = |versions: [Version; 2], worker: usize| {
            let join = format!("--run {run} --worker w{worker} --workers 2 --epsilon 1 --packed");
            parties.command(versions[worker], &format!("cores p/{worker}.txt {join} --publish --output {worker}.csv"))
        };
        // The workers take turns, until only the second has published its h-indices.
        for (worker, round) in [(0, "agreement-1"), (1, "agreement-1/confirmation"), (0, "degrees"), (1, "h-indices-1")]
        {
            let published = eventually("the worker has published", async || {
                ensure!(client.get_round(format!("{run}/{round}")).await?.workers_published == 1, "not yet");
                Ok(())
            });
            kill_at(vec![work(before, worker)?], published).await?;
        }
        run_all(vec![work(after, 0)?, work(after, 1)?], |outcome| outcome.code == 0).await?;
        let cores = parties.read("0.csv")?;
        ensure!(cores == parties.read("1.csv")?, "{run}: the workers have different results");
        let right = cores.lines().filter(|line| line.ends_with(",2")).count();
        let has_latest_method = run == "current" || version == Version::Released;
        ensure!((right > VERTICES * 3 / 4) == has_latest_method, "{run}: {right} core numbers are right");
        run_all(vec![work([new, new], 1)?], |outcome| outcome.code == 0).await?;
        ensure!(cores == parties.read("1.csv")?, "{run}: the finished run has another result after an update");
    }
    parties.have_spent(&["p/0.txt", "p/1.txt"], "4")?;
    parties.cluster.passed();
    Ok(())
}

/// The estimate in the output of `triangles --format csv`.
fn triangles(stdout: &str) -> Option<f64> {
    stdout.lines().nth(1)?.split(',').nth(1)?.parse().ok()
}

/// Workers of 0.2 do not take part in the round in which the others agree.
pub(crate) async fn a_current_worker_continues_with_a_warning_once_a_released_one_has_published(
    version: Version,
) -> Result<()> {
    let parties = Parties::new(version).await?;
    parties.succeed(&["split ring.txt --workers 2 --to p --budget 4000"]).await?;
    let join =
        |worker: usize, run: &str| format!("p/{worker}.txt --run {run} --worker w{worker} --workers 2 --epsilon 1000");
    let work = |worker, run| format!("cores {} --output {worker}.tsv", join(worker, run));
    let client = parties.cluster.client()?;
    let (current, released) = tokio::try_join!(async { parties.succeed(&[&work(0, "mixed")]).await }, async {
        eventually("the current worker waits", async || Ok(client.get_round("mixed/agreement-1").await?)).await?;
        parties.run_version(version, &work(1, "mixed")).await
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
        parties.run_version(version, &count(1, "rows")).await
    })?;
    let found = triangles(&current[0].stdout);
    ensure!(found.is_some_and(|found| (found - 12.0).abs() < 2.0), "{current:?}");
    ensure!(found == triangles(&released.stdout), "{current:?} {released:?}");

    // Current workers agree through that node too, and 0.2 still reads their ledgers.
    parties.succeed(&[&work(0, "current"), &work(1, "current")]).await?;
    parties.succeed(&[&count(0, "current"), &count(1, "current")]).await?;
    let ledger = parties.run_version(version, "ledger p/0.txt").await?;
    ensure!(ledger.stderr == "spent 4000 of 4000\n", "{ledger:?}");
    parties.cluster.passed();
    Ok(())
}
