//! The released command line publishes rounds and lists without a break, and reads them at the nodes and at a released mirror.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::{Client, Mode};
use silhouette_harness::{
    binaries::Version, cluster::Cluster, configuration::Configuration, control::Control, node::Node,
    waiting::TIME_LIMIT,
};
use silhouette_tests::system::load::Load;

use super::series::SERIES;

/// An entry of every list.
const ALWAYS: &str = "always.example";

/// An entry that only the list of this number has.
fn entry(number: u64) -> String {
    format!("day-{number}.example")
}

/// The mirror, and what the cluster has acknowledged.
pub(crate) struct CommandLoad {
    commands: Arc<Commands>,
    _mirror: Node,
}

struct Commands {
    at_nodes: Control,
    at_mirror: Control,
    /// How many rounds and lists were published. Both are numbered from 0.
    rounds: AtomicU64,
    lists: AtomicU64,
}

impl CommandLoad {
    /// Starts the mirror, and adds a publisher of rounds and one of lists to the load.
    pub(crate) async fn add_to(load: &mut Load, cluster: &Cluster) -> Result<Self> {
        let chosen = Configuration::short_times()
            .set("mirror", json!({ "series": [SERIES], "rounds": ["kept-*"] }))
            .time("mirror.interval", Duration::from_millis(500));
        let mut mirror = cluster.mirror("released-mirror", chosen)?;
        mirror.change_version(Version::Released);
        mirror.start().await?;
        mirror.ready().await?;
        let commands = Arc::new(Commands {
            at_nodes: cluster.control().of_version(Version::Released),
            at_mirror: Control::new(vec![mirror.addresses().client.to_string()]).of_version(Version::Released),
            rounds: AtomicU64::new(0),
            lists: AtomicU64::new(0),
        });
        load.add(Arc::clone(&commands), |commands, number| async move {
            commands.publish_round(number).await.with_context(|| format!("the released round {number}"))
        });
        load.add(Arc::clone(&commands), |commands, number| async move {
            commands.publish_list(number).await.with_context(|| format!("the released list {number}"))
        });
        Ok(Self { commands, _mirror: mirror })
    }

    /// Checks that a node serves every acknowledged round, and the last acknowledged list. The load must be paused.
    pub(crate) async fn has_lost_nothing(&self, node: &Client) -> Result<()> {
        let [rounds, lists] = [&self.commands.rounds, &self.commands.lists].map(|count| count.load(Ordering::Relaxed));
        for number in 0..rounds {
            let found = node.get_many(format!("kept-{number}").as_str(), ["number"]).mode(Mode::Download).await?;
            ensure!(found.values() == [Some(number.to_string().into_bytes())], "round {number} has another value");
        }
        let last = entry(lists.checked_sub(1).context("no list was published")?);
        ensure!(node.series(SERIES).get(last.as_str()).await?.is_some(), "the list with {last} is lost");
        Ok(())
    }
}

impl Commands {
    /// Publishes a round that is never deleted, and reads it. Returns the number of commands.
    async fn publish_round(&self, number: u64) -> Result<u64> {
        let (id, value) = (format!("kept-{number}"), number.to_string());
        let start = ["round", "start", &id, "--workers=1", "--max-pairs=1", "--max-value-bytes=8"];
        // Every other round has no flags.
        self.at_nodes.run(if number.is_multiple_of(2) { &start } else { &start[..4] }).await?.succeeded()?;
        let publish = ["round", "publish", &id, "--worker=w0", "--from=-"];
        self.at_nodes.run_with_input(&publish, &format!("number\t{value}\n")).await?.succeeded()?;
        self.at_nodes.run(&["round", "wait", &id]).await?.succeeded()?;
        self.rounds.store(number + 1, Ordering::Relaxed);
        for control in [&self.at_nodes, &self.at_mirror] {
            control.run(&["round", "get", &id, "number", "--expect", &value, "--mode=pir"]).await?.succeeded()?;
        }
        Ok(5)
    }

    /// Publishes a list, and reads until the nodes and the mirror serve it. Returns the number of commands.
    async fn publish_list(&self, number: u64) -> Result<u64> {
        let (own, begun, mut commands) = (entry(number), Instant::now(), 1);
        let publish = ["series", "publish", SERIES, "--keys=domain", "--from=-"];
        self.at_nodes.run_with_input(&publish, &format!("{ALWAYS}\n{own}\n")).await?.succeeded()?;
        self.lists.store(number + 1, Ordering::Relaxed);
        // A mirror learns of a list only at its next interval. A node must mark an earlier list.
        for (control, may_lag) in [(&self.at_nodes, false), (&self.at_mirror, true)] {
            loop {
                let found = control.json(&["series", "get", SERIES, ALWAYS, &own, "--mode=pir"]).await?;
                commands += 1;
                ensure!(found[0]["matched"] == ALWAYS, "a verdict is wrong: {found}");
                if found[1]["matched"] == own {
                    break;
                }
                ensure!(may_lag || found[1]["possiblyOld"] == true, "a node serves an earlier list: {found}");
                ensure!(begun.elapsed() < TIME_LIMIT, "an earlier list stays in service: {found}");
            }
        }
        Ok(commands)
    }
}
