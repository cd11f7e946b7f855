//! `silhouettectl series`, as people use it.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_harness::{cluster::Cluster, configuration::Configuration};

const PUBLISH: [&str; 5] = ["series", "publish", "blocklist", "--from", "-"];

#[tokio::test(flavor = "multi_thread")]
async fn a_list_of_keys_is_published_replaced_taken_back_and_deleted() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    let get =
        async || Ok::<_, anyhow::Error>(control.run(&["series", "get", "blocklist", "a.test", "b.test"]).await?.stdout);
    let first = control.run_with_input(&PUBLISH, "a.test\r\nc.test\r\na.test\r\n").await?;
    ensure!(first.stdout == "series/blocklist published as blocklist/1\n", "{first:?}");
    let steps = "standard input: 2 keys, and 1 repeat that was dropped\ncreated series blocklist, which had no list\n";
    ensure!(first.stderr == steps, "{first:?}");
    let monday = "KEY      ROUND         VALUE\na.test   blocklist/1   present\nb.test   blocklist/1   <none>\n";
    ensure!(get().await? == monday);

    let empty = control.run_with_input(&PUBLISH, "\n").await?;
    ensure!(empty.code == 2 && empty.stderr.contains("--yes") && get().await? == monday, "{empty:?}");
    let broken = control.run_with_input(&PUBLISH, "a.test\t1\nb.test\n").await?;
    ensure!(broken.code == 2 && broken.stderr.contains("line 2: there is no tab"), "{broken:?}");
    control.run_with_input(&PUBLISH, "b.test\tphishing\n").await?.succeeded()?;
    let found = control.json(&["series", "get", "blocklist", "b.test"]).await?;
    ensure!(found == json!([{"key": "b.test", "value": "phishing", "roundId": "blocklist/2"}]), "{found}");
    let listed = control.json(&["series", "list"]).await?;
    ensure!(listed[0]["roundId"] == "blocklist/2" && listed[0]["rounds"][0]["roundId"] == "blocklist/1", "{listed}");

    for command in ["rollback", "delete"] {
        let unconfirmed = control.run(&["series", command, "blocklist"]).await?;
        control.run(&["series", command, "blocklist", "--dry-run"]).await?.succeeded()?;
        ensure!(unconfirmed.code == 2 && get().await?.contains("phishing"), "{unconfirmed:?}");
    }
    control.run(&["series", "rollback", "blocklist", "--yes"]).await?.succeeded()?;
    ensure!(get().await? == monday);
    control.run_with_input(&[&PUBLISH[..], &["--yes"]].concat(), "").await?.succeeded()?;
    ensure!(!get().await?.contains("present"));

    control.run(&["series", "delete", "blocklist", "--yes"]).await?.succeeded()?;
    for arguments in [&["get", "blocklist", "a.test"][..], &["list", "blocklist"], &["delete", "blocklist", "--yes"]] {
        let gone = control.run(&[&["series"], arguments].concat()).await?;
        ensure!(gone.code == 1 && gone.stderr.contains("series blocklist"), "{gone:?}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_beyond_the_limits_is_refused_at_once_with_a_command_that_is_enough() -> Result<()> {
    let limits = Configuration::short_times()
        .number("rounds.max_pairs", 100)
        .number("rounds.max_bytes_per_round", 10_000)
        .number("rounds.max_key_bytes", 4)
        .number("rounds.max_value_bytes", 1);
    let cluster = Cluster::of(1, limits).await?;
    let control = cluster.control();
    let list = (0..3_000).map(|number| format!("key-{number}\t{number}\n")).collect::<Vec<_>>().concat();
    let refused = control.run_with_input(&PUBLISH, &list).await?;
    ensure!(refused.code == 1 && refused.stderr.contains("ROUND_TOO_LARGE"), "{refused:?}");
    ensure!(cluster.client()?.list_rounds().await?.is_empty(), "a round was started");

    let command = refused.stderr.split('`').nth(1).context("the refusal has no command")?;
    control.run(&command.split(' ').skip(1).collect::<Vec<_>>()).await?.succeeded()?;
    control.run_with_input(&PUBLISH, &list).await?.succeeded()?;
    control.run(&["series", "get", "blocklist", "key-2999", "--expect", "2999", "--mode", "pir"]).await?.succeeded()?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_takes_bare_keys_and_refuses_a_second_publication_of_other_keys() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    let publish = |id| ["round", "publish", id, "--worker", "w0", "--from", "-", "--quiet"];
    control.run(&["round", "start", "pairs", "--workers", "1"]).await?.succeeded()?;
    let refused = control.run_with_input(&publish("pairs"), "a.test\n").await?;
    ensure!(refused.code == 2 && refused.stderr.contains("no tab"), "{refused:?}");

    control.run(&["round", "start", "keys", "--workers", "1", "--fixed-value-bytes", "0"]).await?.succeeded()?;
    control.run_with_input(&publish("keys"), "a.test\n").await?.succeeded()?;
    control.run(&["round", "wait", "keys"]).await?.succeeded()?;
    let refused = control.run_with_input(&publish("keys"), "b.test\n").await?;
    ensure!(refused.code == 1 && refused.stderr.ends_with("[PUBLICATION_DIFFERS]\n"), "{refused:?}");
    let found = control.run(&["round", "get", "keys", "a.test", "b.test"]).await?;
    ensure!(found.stdout == "KEY      VALUE\na.test   present\nb.test   <none>\n", "{found:?}");
    cluster.passed();
    Ok(())
}
