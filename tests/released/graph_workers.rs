//! A released worker of `silhouette-graph` and a current one share a run, on a released node.

use anyhow::{Result, ensure};
use silhouette_harness::{binaries::Version, waiting::eventually};
use silhouette_tests::system::parties::{Parties, kill_at, run_all};

#[tokio::test(flavor = "multi_thread")]
async fn a_released_and_a_current_worker_agree_and_share_a_run() -> Result<()> {
    let parties = Parties::new(Version::Released).await?;
    let split = "split ring.txt --vertices people.txt --workers 2 --to p --budget 4000";
    let split = parties.run_version(Version::Released, split).await?;
    ensure!(split.code == 0, "{split:?}");
    let together = async |algorithm: &str, outputs: [&str; 2]| {
        let [ours, theirs] = [0, 1].map(|worker| {
            let join = format!("--run {algorithm} --worker w{worker} --workers 2 --epsilon 1000 --trust any-node");
            format!("{algorithm} p/{worker}.txt {join} {}", outputs[worker])
        });
        let commands = vec![parties.command(Version::Current, &ours)?, parties.command(Version::Released, &theirs)?];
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
    let ledger = parties.run_version(Version::Released, "ledger p/0.txt").await?;
    ensure!(ledger.stderr.contains("spent 2000 of 4000"), "{ledger:?}");
    parties.cluster.passed();
    Ok(())
}

/// All core numbers of a long ring with cross streets are 2.
#[tokio::test(flavor = "multi_thread")]
async fn half_finished_core_numbers_continue_and_all_workers_publish_the_same() -> Result<()> {
    const VERTICES: usize = 20_000;
    let parties = Parties::new(Version::Released).await?;
    let edge = |vertex| format!("{vertex} {}\n", (vertex + 1) % VERTICES);
    let cross_streets = (0..VERTICES - 101).step_by(2).map(|vertex| format!("{vertex} {}\n", vertex + 101));
    parties.write("road.txt", &(0..VERTICES).map(edge).chain(cross_streets).collect::<String>())?;
    parties.write("crossings.txt", &(0..VERTICES).map(|vertex| vertex.to_string() + "\n").collect::<String>())?;
    parties.succeed(&["split road.txt --vertices crossings.txt --workers 2 --to p --budget 4"]).await?;
    let client = parties.cluster.client()?;
    let (old, new) = (Version::Released, Version::Current);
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
        ensure!(right > VERTICES * 3 / 4, "{run}: {right} core numbers are right");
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
