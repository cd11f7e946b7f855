//! `round watch` redraws a terminal, prints lines to a pipe, and ends when the round is Ready or has failed.
//! `round wait` says whom it is waiting for.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_client::{Phase, RoundSpec};
use silhouette_harness::{
    cluster::Cluster, configuration::Configuration, needs, needs::Need, rounds::live_members, waiting::TIME_LIMIT,
};
use silhouette_tests::system::parties::wait_for_line;
use tokio::{io::AsyncReadExt as _, select, sync::mpsc, time::timeout};

/// The end of the sequence that moves the cursor up, followed by the one that clears the line.
const REDRAW: &str = "A\r\u{1b}[2K";

#[tokio::test(flavor = "multi_thread")]
async fn a_terminal_is_redrawn_until_the_round_is_ready() -> Result<()> {
    needs!(Need::Linux, Need::Program("script"));
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    control.run(&["round", "start", "r1", "--workers", "1"]).await?.succeeded()?;

    let mut watcher = control.on_terminal(&["round", "watch", "r1"])?.spawn().context("cannot run script(1)")?;
    let mut stdout = watcher.stdout.take().context("it has a standard output")?;
    let mut seen = String::new();
    let mut read = async |until: &str| -> Result<()> {
        let mut buffer = [0; 4096];
        while !seen.contains(until) {
            let read = timeout(TIME_LIMIT, stdout.read(&mut buffer)).await.context("nothing more is drawn")??;
            ensure!(read > 0, "it ended before it showed {until:?}: {seen}");
            seen.push_str(&String::from_utf8_lossy(&buffer[..read]));
        }
        Ok(())
    };
    read("Open, for").await?;
    // The elapsed times are redrawn even while the round does not change.
    read(REDRAW).await?;
    let publish = ["round", "publish", "r1", "--worker", "w0", "--from", "-"];
    control.run_with_input(&publish, "a\t1\n").await?.succeeded()?;
    read("Ready, for").await?;
    let status =
        timeout(TIME_LIMIT, watcher.wait()).await.context("it keeps running although the round is Ready")??;
    ensure!(status.success(), "it ended with {status}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipe_gets_a_line_per_change_until_the_round_is_ready_or_failed() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    control.run(&["round", "start", "r1", "--workers", "1"]).await?.succeeded()?;
    let publish = ["round", "publish", "r1", "--worker", "w0", "--from", "-"];
    control.run_with_input(&publish, "a\t1\n").await?.succeeded()?;
    control.run(&["round", "wait", "r1"]).await?.succeeded()?;
    let lines = control.run(&["round", "watch", "r1"]).await?;
    ensure!(lines.stdout.lines().count() == 2 && lines.stdout.contains("Ready"), "{lines:?}");
    ensure!(!lines.stdout.contains('\u{1b}'), "{lines:?}");

    control.run(&["round", "start", "r2", "--workers", "2", "--deadline", "1ms"]).await?.succeeded()?;
    let documents = control.run(&["-o", "json", "round", "watch", "r2"]).await?;
    let last = documents.stdout.lines().last().context("there is a document")?;
    let last: serde_json::Value = serde_json::from_str(last)?;
    assert_eq!(last["round"]["phase"], "Failed", "{documents:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn round_wait_names_the_missing_workers_while_it_waits_and_when_it_times_out() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, client) = (cluster.control(), cluster.client()?);
    let named = client.start_round("named", &RoundSpec::for_named_workers(["north", "south", "west"])).await?.uid;
    let counted = client.start_round("counted", &RoundSpec::for_workers(3)).await?.uid;
    let mut waiting = control.spawn(&["round", "wait", "named"])?;
    let mut counting = control.spawn(&["round", "wait", "counted"])?;
    for (id, uid, missing) in
        [("named", named, "north, west ("), ("counted", counted, "2 of 3 workers, as only south came (")]
    {
        client.publish(uid, "south", [("b", "2")]).await?;
        let outcome = control.run(&["round", "wait", id, "--timeout", "2s"]).await?;
        let state = format!("{id} is still waiting for {missing}");
        ensure!(outcome.code == 124 && outcome.stderr.contains(&state), "{outcome:?}");
    }
    client.publish(named, "north", [("a", "1")]).await?;
    wait_for_line(&mut waiting, "named is still waiting for west").await?;
    wait_for_line(&mut counting, "counted is still waiting for 2 of 3 workers, as only south came").await?;
    client.publish(named, "west", [("c", "3")]).await?;
    ensure!(timeout(TIME_LIMIT, waiting.wait()).await??.success());
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_long_wait_does_not_blame_the_workers_for_a_silent_node() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let client = cluster.client_builder().timeout(TIME_LIMIT).build()?;
    let uid = client.start_round("step", &RoundSpec::for_workers(3).max_pairs(10)).await?.uid;
    let (node, (sender, mut reminders)) = (cluster.node_mut(0).process()?, mpsc::unbounded_channel());
    let waiting = client.wait(uid).on_progress(|_| node.pause().expect("the node is running"));
    let waiting = waiting.on_long_wait(|sentence| drop(sender.send(sentence.to_owned())));
    let reminder = select! {
        outcome = waiting.into_future() => bail!("the wait ended with {outcome:?}"),
        reminder = reminders.recv() => reminder.context("there was no reminder")?,
    };
    ensure!(reminder.ends_with("no node is answering, so the state of step is unknown"), "{reminder}");
    node.resume()?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_that_was_sealed_early_says_who_contributed_even_after_a_restart() -> Result<()> {
    let mut cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, client) = (cluster.control(), cluster.client()?);
    let uid = client.start_round("early", &RoundSpec::for_workers(3).max_pairs(1_000)).await?.uid;
    client.publish(uid, "south", [("b", "2")]).await?;
    client.publish(uid, "north", [("a", "1")]).await?;
    client.seal_round(uid).await?;
    let names: Vec<_> = client.wait(uid).and_download().await?.workers.into_iter().map(|each| each.worker).collect();
    assert_eq!(names, ["north", "south"]);

    cluster.node(0).wire()?.destroyed_by(&uid.to_string(), &live_members(&cluster).await?).await?;
    cluster.restart_all().await?;
    let outcome = control.run(&["-q", "round", "wait", "early"]).await?;
    ensure!(
        outcome.stderr.contains("warning: early was sealed early, with 2 of 3 workers (north, south)"),
        "{outcome:?}"
    );
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_phase_does_not_wait_for_the_pause_between_events() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times().time("watching.pause", Duration::from_hours(1))).await?;
    // Otherwise the client would end the pause itself, by asking again.
    let client = cluster.client_builder().watch_refresh(Duration::from_hours(1)).build()?;
    let uid = client.start_round("r1", &RoundSpec::for_workers(1)).await?.uid;
    let (seen, mut phase) = tokio::sync::watch::channel(None);
    let waiting = client.wait(uid).timeout(TIME_LIMIT).on_change(|round| {
        seen.send_replace(Some(round.phase));
    });
    let publishing = async {
        phase.wait_for(|phase| *phase == Some(Phase::Open)).await?;
        anyhow::Ok(client.publish(uid, "w0", [("vertex-17", "3")]).await?)
    };
    tokio::try_join!(async { Ok(waiting.await?) }, publishing)?;
    cluster.passed();
    Ok(())
}
