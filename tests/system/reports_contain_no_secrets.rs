//! `silhouettectl report` works for nodes in any condition, and contains no published key, value or worker name.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    control::Control,
    isolation::{SmallDisk, isolated},
    rounds::{Pairs, random_pairs},
    waiting::eventually,
};
use silhouette_tests::system::search::Needles;

/// Large enough for a database, and small enough to fill quickly.
const DISK_MEBIBYTES: u32 = 160;
const WORKER: &str = "a-worker-that-must-not-be-named";
const ROUND: &str = "a-round-by-its-name";

/// Writes a report into the cluster's folder, and returns it as JSON.
async fn report(cluster: &Cluster, control: &Control, name: &str, flags: &[&str]) -> Result<Value> {
    let folder = cluster.folder().join("reports");
    fs::create_dir_all(&folder)?;
    let path = folder.join(name).display().to_string();
    let outcome = control.run(&[&["report", "-o", "json", "--to", &path], flags].concat()).await?;
    ensure!(outcome.code == 0 && outcome.stdout.is_empty(), "{outcome:?}");
    // It is also available as YAML.
    let yaml = control.run(&[&["report"], flags].concat()).await?;
    ensure!(yaml.code == 0 && yaml.stdout.contains("  metrics: |\n"), "{yaml:?}");
    fs::write(folder.join(format!("{name}.yaml")), yaml.stdout)?;
    Ok(serde_json::from_str(&fs::read_to_string(&path)?)?)
}

/// The part of a report that describes one node.
fn of_node<'a>(report: &'a Value, cluster: &Cluster, index: usize) -> Result<&'a Value> {
    let endpoint = cluster.node(index).addresses().client.to_string();
    let nodes = report["nodes"].as_array().context("there are nodes")?;
    nodes.iter().find(|node| node["endpoint"] == endpoint).with_context(|| format!("{endpoint} is not in the report"))
}

/// Pairs that are easy to find wherever they are written, as bytes and as text.
fn marked_pairs() -> Pairs {
    let mut pairs = random_pairs(&mut fastrand::Rng::with_seed(7), 40);
    pairs.extend(
        (0..10).map(|n| (format!("marked key {n:08}").into_bytes(), format!("marked value {n:08}").into_bytes())),
    );
    pairs
}

/// Checks that no report contains any of the pairs, or the worker's name.
fn holds_no_secret(cluster: &Cluster, pairs: &Pairs) -> Result<()> {
    let needles = pairs.iter().flat_map(|(key, value)| [&key[..], value]).chain([WORKER.as_bytes()]);
    let found = Needles::new(needles)?.files_below(&cluster.folder().join("reports"))?;
    ensure!(found.is_empty(), "there are secrets in {found:?}");
    Ok(())
}

#[test]
fn a_report_on_broken_nodes_has_what_is_available_and_no_secret() -> Result<()> {
    isolated(async || {
        let mut cluster = Cluster::unstarted(3, Configuration::short_times())?;
        let disks: Vec<_> =
            cluster.nodes().iter().map(|node| SmallDisk::mount(node.data(), DISK_MEBIBYTES)).collect::<Result<_>>()?;
        cluster.start_all().await?;
        cluster.form().await?;
        let blank = cluster.add_node().await?;
        let control = cluster.control();

        let formed = report(&cluster, &control, "formed", &[]).await?;
        for index in 0..3 {
            let node = of_node(&formed, &cluster, index)?;
            assert_eq!(
                (&node["error"], &node["configuration"]["formed"]),
                (&Value::Null, &Value::Bool(true)),
                "{node}"
            );
            let log = node["configurationLog"].as_array().context("there is a configuration log")?;
            let promotes = |change: &Value| change["parts"].to_string().contains("\"promote\"");
            ensure!(log.iter().any(promotes), "no member was promoted: {log:?}");
            ensure!(node["settings"].as_str().is_some_and(|text| text.contains("election_ticks")), "{node}");
            ensure!(node["metrics"].as_str().is_some_and(|text| text.contains("silhouette_raft_is_leader")), "{node}");
        }

        // One round is Ready and is read. Another accepts one publication and refuses a second.
        let (client, pairs) = (cluster.client()?, marked_pairs());
        let ready = client.start_round(ROUND, &RoundSpec::for_workers(1)).await?.uid;
        client.publish(ready, WORKER, pairs.clone()).await?;
        client.wait(ready).await?;
        let keys = pairs.iter().map(|(key, _)| key.clone());
        client.get_many(ready, keys).mode(Mode::Pir).await?;
        let open = client.start_round("open", &RoundSpec::for_workers(3)).await?.uid;
        client.publish(open, WORKER, pairs.clone()).await?;
        ensure!(client.publish(open, "another", pairs.clone()).await.is_err(), "a conflict is refused");

        let (full, down) = {
            let leader = cluster.leader().await?;
            let followers: Vec<_> = (0..3).filter(|index| *index != leader).collect();
            (followers[0], followers[1])
        };
        cluster.node(full).wire()?.catch_up().await?;
        disks[full].fill_without_reserve(cluster.node_mut(full)).await?;
        cluster.node(full).unready().await?;
        // The node notices the full disk when it writes. The other two commit this entry.
        client.start_round("another-write", &RoundSpec::for_workers(1)).await?;
        cluster.node_mut(down).kill()?;
        // RocksDB may free the space of an old log at any time.
        let mut attempts = 0;
        let broken = eventually("the report shows the full disk", async || {
            disks[full].fill()?;
            attempts += 1;
            let broken = report(&cluster, &control, &format!("broken-{attempts}"), &[]).await?;
            let stopped = of_node(&broken, &cluster, full)?;
            let checks = stopped["checks"].as_array().context("there are checks")?;
            ensure!(checks.iter().any(|check| check["name"] == "disk" && check["ok"] == false), "{stopped}");
            Ok(broken)
        })
        .await?;
        assert_eq!(of_node(&broken, &cluster, down)?["error"]["reason"], "UNREACHABLE");
        let without_cluster = of_node(&broken, &cluster, blank)?;
        assert_eq!(without_cluster["status"]["role"], "uninitialised", "{without_cluster}");
        ensure!(without_cluster["metrics"].as_str().is_some_and(|text| !text.is_empty()), "{without_cluster}");
        let stopped = of_node(&broken, &cluster, full)?;
        let rounds = stopped["rounds"].as_array().context("there are rounds")?;
        let round = rounds.iter().find(|round| round["roundId"] == ROUND).context("the round is not reported")?;
        assert_eq!((&round["phase"], &round["workersPublished"]), (&"Ready".into(), &1.into()));
        ensure!(broken["findings"].to_string().contains("disk: "), "{}", broken["findings"]);

        let redacted = report(&cluster, &control, "redacted", &["--redact-names"]).await?;
        ensure!(!redacted.to_string().contains(ROUND), "the round is named: {redacted}");
        ensure!(redacted.to_string().contains(&ready.to_string()), "its uid is left out");
        holds_no_secret(&cluster, &pairs)?;

        // If no node answers there is still a report, and the exit code shows the failure.
        for index in [0, 1, 2, blank] {
            if cluster.node(index).is_up() {
                cluster.node_mut(index).kill()?;
            }
        }
        let nobody = control.run(&["report", "-o", "json", "--timeout", "1s"]).await?;
        ensure!(nobody.code == 4, "{nobody:?}");
        let nobody: Value = serde_json::from_str(&nobody.stdout)?;
        ensure!(
            nobody["findings"][0]["seen"].as_str().is_some_and(|seen| seen.starts_with("no node answers")),
            "{nobody}"
        );
        cluster.passed();
        Ok(())
    })
}
