//! A publication that is repeated after the nodes have destroyed the round's pairs is compared with the round itself.

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Error, OnConflict, RoundSpec, RoundUid};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, control::Outcome, rounds::live_members};

const PAIRS: [(&str, &str); 2] = [("a", "1"), ("b", "2")];

fn small() -> RoundSpec {
    RoundSpec::for_workers(2).max_pairs(1_000)
}

/// Finishes a round in which `w0` publishes [`PAIRS`], and waits until the nodes have destroyed the pairs.
async fn first_run(cluster: &Cluster, id: &str, spec: &RoundSpec) -> Result<RoundUid> {
    let client = cluster.client()?;
    let uid = client.start_and_publish(id, spec, "w0", PAIRS).await?.round;
    client.publish(uid, "w1", [("c", "3")]).await?;
    client.wait(uid).await?;
    cluster.node(0).wire()?.destroyed_by(&uid.to_string(), &live_members(cluster).await?).await?;
    Ok(uid)
}

async fn publish(cluster: &Cluster, id: &str, input: &str) -> Result<Outcome> {
    cluster.control().run_with_input(&["-q", "round", "publish", id, "--worker", "w0", "--from", "-"], input).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_accepts_a_restart_silently_and_refuses_other_pairs() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    for (id, spec) in [("table", small()), ("small-hint", small().small_hint()), ("plain", small().plain())] {
        first_run(&cluster, id, &spec).await?;
        let restart = publish(&cluster, id, "b\t2\na\t1\n").await?;
        ensure!(restart.code == 0 && !restart.stderr.contains("warning"), "{restart:?}");
        let dry_run = ["round", "publish", id, "--worker", "w0", "--from", "-", "--dry-run"];
        cluster.control().run_with_input(&dry_run, "b\t2\na\t1\n").await?.succeeded()?;
        for input in ["a\t1\nb\t7\n", "a\t1\nb\t2\nnew\t\n"] {
            let second = publish(&cluster, id, input).await?;
            ensure!(second.code == 1 && second.stderr.contains("give its rounds new names"), "{second:?}");
            ensure!(second.stderr.ends_with("[PUBLICATION_DIFFERS]\n"), "{second:?}");
        }
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_that_cannot_be_compared_gets_a_warning_with_the_reason() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    for (id, spec, reason) in [
        ("shared", small().on_conflict(OnConflict::Last), "it allows conflicts"),
        ("closed", small().forbid_downloads(), "it forbids downloads"),
    ] {
        first_run(&cluster, id, &spec).await?;
        let second = publish(&cluster, id, "a\t7\n").await?;
        ensure!(second.code == 0 && second.stderr.contains("warning: these pairs were ignored"), "{second:?}");
        ensure!(second.stderr.contains(reason), "{second:?}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_library_compares_only_when_it_is_asked_to() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (uid, client) = (first_run(&cluster, "step", &small()).await?, cluster.client()?);
    ensure!(client.publish(uid, "w0", [("a", "7")]).await?.unchecked);

    let restart = client.start_and_publish("step", &small(), "w0", PAIRS).compare().await?;
    ensure!(restart.already && !restart.unchecked && client.take_warnings().is_empty(), "{restart:?}");
    let error = client.publish(uid, "w0", [("a", "7")]).compare().await.err().context("other pairs were accepted")?;
    let Error::Refused(refusal) = &error else { anyhow::bail!("{error}") };
    assert_eq!((refusal.reason(), refusal.metadata("worker")), ("PUBLICATION_DIFFERS", Some("w0")));
    cluster.passed();
    Ok(())
}
