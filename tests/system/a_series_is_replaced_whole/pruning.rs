//! Which rounds a new list deletes, and what its publisher is told.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Reason, RoundSpec};
use silhouette_harness::{
    cluster::Cluster, configuration::Configuration, control::Outcome, rounds::published, waiting::eventually,
};

use super::{ids, list, read};

async fn publish(cluster: &Cluster, flags: &[&str]) -> Result<Outcome> {
    cluster
        .control()
        .run_with_input(&[&["series", "publish", "daily", "--from", "-"], flags].concat(), "a.test\n")
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn no_earlier_list_returns_when_the_newest_expires() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let series = cluster.client()?.series("daily");
    for (retention, kept) in [("never", &["daily/1"][..]), ("1h", &["daily/2"]), ("1h", &["daily/2", "daily/3"])] {
        publish(&cluster, &["--retention", retention]).await?.succeeded()?;
        ensure!(ids(&series).await? == kept, "{:?} are kept", ids(&series).await?);
    }
    let tried = publish(&cluster, &["--retention", "3s", "--dry-run"]).await?;
    ensure!(tried.stderr.contains("would delete daily/2, daily/3"), "{tried:?}");
    publish(&cluster, &["--retention", "3s"]).await?.succeeded()?;
    let refused =
        eventually("it has expired", async || series.get("a.test").await.err().context("a list is served")).await?;
    ensure!(refused.known_reason() == Some(Reason::RoundNotFound), "{refused}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expiring_list_takes_earlier_ones_along_if_its_publisher_died_before_pruning() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let client = cluster.client()?;
    let (series, other) = (client.series("daily"), client.series("daily/eu"));
    published(&cluster, "daily/1", &RoundSpec::for_workers(1), 1).await?;
    for series in [&series, &series, &other] {
        series.publish(list(1)).await?;
    }
    let (spec, _) = series.publish(list(4)).retention(Duration::from_millis(1)).dry_run().await?;
    client.start_and_publish("daily/4", &spec, "publisher", list(4)).await?;
    let left = eventually("it has expired", async || {
        Some(ids(&series).await?).filter(|ids| ids.iter().all(|id| id != "daily/4")).context("it has not")
    });
    let left = left.await?;
    ensure!(left == ["daily/1"], "only the ordinary round may be left of {left:?}");
    ensure!(read(&other).await? == (1, 1));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn ordinary_rounds_with_the_names_of_lists_are_kept_and_named() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    for id in ["daily/1", "daily/2"] {
        published(&cluster, id, &RoundSpec::for_workers(1), 1).await?;
    }
    for flags in [&["--dry-run"][..], &[], &[], &[]] {
        let outcome = publish(&cluster, flags).await?;
        ensure!(outcome.code == 0 && outcome.stderr.contains("are kept: daily/1, daily/2;"), "{outcome:?}");
    }
    ensure!(ids(&cluster.client()?.series("daily")).await? == ["daily/1", "daily/2", "daily/4", "daily/5"]);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_that_was_overtaken_fails() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (slow, quick) = (cluster.client()?.series("daily"), cluster.client()?.series("daily"));
    quick.publish(list(1)).await?;
    // Its values are longer, so it does not take the slow publisher's round over.
    let mut overtake = Some(quick.publish(list(30)));
    // The first report of progress comes after the round was started, and before the upload.
    let publishing = slow.publish(list(2)).on_progress(|_| {
        if let Some(overtake) = overtake.take() {
            tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(overtake.into_future())).ok();
        }
    });
    let refused = publishing.await.err().context("it reports a list that no reader gets as published")?;
    ensure!(refused.known_reason() == Some(Reason::UploadSuperseded), "{refused}");
    ensure!(ids(&slow).await? == ["daily/1", "daily/3"] && read(&slow).await? == (3, 30));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_for_lack_of_room_names_the_list_to_delete() -> Result<()> {
    let room_for_two = Configuration::short_times().number("rounds.max_rounds", 2).number("rounds.max_open_rounds", 2);
    let cluster = Cluster::of(1, room_for_two).await?;
    for _ in 0..2 {
        publish(&cluster, &[]).await?.succeeded()?;
    }
    let refused = publish(&cluster, &[]).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("`silhouettectl round delete daily/1`"), "{refused:?}");
    cluster.control().run(&["round", "delete", "daily/1", "--yes"]).await?.succeeded()?;
    publish(&cluster, &[]).await?.succeeded()?;
    cluster.passed();
    Ok(())
}
