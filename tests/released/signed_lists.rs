//! Publishers, readers, nodes and mirrors of two versions share a signed list, through every stage of an update.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_client::{Client, Mode, Traffic};
use silhouette_harness::{
    binaries::Version, cluster::Cluster, configuration::Configuration, control::Control, node::Node,
    waiting::eventually,
};
use silhouette_tests::system::states::States;

use super::{
    mixed_versions::{make_leader, mixed_cluster},
    series::{SERIES, start_mirrors},
};

/// A limit that spreads a list of `ENTRIES` over several rounds.
const SMALL_ROUNDS: &str = "max_bytes_per_round=32768";
const ENTRIES: usize = 3_500;

/// A cluster with a signed series, and a mirror of each version.
struct Deployment {
    mirrors: Vec<Node>,
    cluster: Cluster,
    key_file: String,
    public_key: String,
}

/// An entry that only the list of this day has.
fn site(day: &str, number: usize) -> String {
    format!("{day}-{number}.example")
}

impl Deployment {
    async fn new(cluster: Cluster, sources: [usize; 2]) -> Result<Self> {
        let key_file = cluster.folder().join("signing.key").display().to_string();
        let created = cluster.control().of_version(Version::Released).run(&["series", "keygen", &key_file]).await?;
        ensure!(created.code == 0, "{created:?}");
        let (mirrors, public_key) = (start_mirrors(&cluster, sources).await?, created.stdout.trim().into());
        Ok(Self { mirrors, cluster, key_file, public_key })
    }

    async fn publish(&self, version: Version, days: &[&str]) -> Result<()> {
        let publish = ["series", "publish", SERIES, "--keys=domain", "--from=-", "--sign-with", &self.key_file];
        for day in days {
            let list: String = (0..ENTRIES).map(|number| site(day, number) + "\n").collect();
            self.cluster.control().of_version(version).run_with_input(&publish, &list).await?.succeeded()?;
        }
        self.all_serve(days.last().context("there is a day")?).await
    }

    /// Rolls back to the list of this day, and checks that no other round is left.
    async fn roll_back(&self, version: Version, day: &str) -> Result<()> {
        let (control, rollback) = (self.cluster.control().of_version(version), ["series", "rollback", SERIES, "--yes"]);
        control.run(&rollback).await?.succeeded()?;
        let again = control.run(&rollback).await?;
        ensure!(again.code == 1 && again.stderr.contains("only list"), "{again:?}");
        let rounds = self.cluster.client()?.list_rounds().await?;
        ensure!(rounds.len() == self.parts().await?, "rounds were left behind: {rounds:?}");
        self.all_serve(day).await
    }

    /// The number of rounds that the list in service has.
    async fn parts(&self) -> Result<usize> {
        Ok(self.cluster.client()?.series(SERIES).newest().await?.hashed.context("it is not hashed")?.parts)
    }

    /// Checks that readers of both versions get verified verdicts of this day's list from a server.
    async fn serves(&self, server: &Node, day: &str) -> Result<()> {
        let url = format!("https://www.{}/login", site(day, 0));
        let lookup = ["series", "get", SERIES, &url, "unlisted.example", "--mode=pir", "--no-discovery"];
        for version in [Version::Released, Version::Current] {
            let control = Control::new(vec![server.addresses().client.to_string()]).of_version(version);
            let found = control.json(&[&lookup[..], &["--public-key", &self.public_key]].concat()).await?;
            let verdicts = json!([found[0]["matched"], found[1]["matched"], found[1]["verified"]]);
            ensure!(verdicts == json!([site(day, 0), Value::Null, true]), "{version:?} at {}: {found}", server.name());
        }
        Ok(())
    }

    /// What a current reader moves for one key at this server.
    async fn traffic(&self, server: &Node) -> Result<Traffic> {
        let client =
            Client::builder().endpoint(server.addresses().client.to_string()).discover_members(false).build()?;
        let series = client.series(SERIES).verified_by([self.public_key.parse()?])?;
        Ok(series.get_many(["unlisted.example"]).mode(Mode::Pir).await?.answers.traffic())
    }

    /// Checks that the list has several parts, which share a query.
    async fn takes_one_query(&self) -> Result<()> {
        let (traffic, parts) = (self.traffic(self.cluster.node(0)).await?, self.parts().await?);
        ensure!(parts > 1 && traffic.queries == 1, "{parts} parts: {traffic:?}");
        Ok(())
    }

    async fn all_serve(&self, day: &str) -> Result<()> {
        self.cluster.settled().await?;
        for node in self.cluster.nodes() {
            self.serves(node, day).await?;
        }
        for mirror in &self.mirrors {
            eventually("a mirror serves the list", async || self.serves(mirror, day).await).await?;
        }
        States::new([8; 32]).are_equal(&self.cluster).await?;
        Ok(())
    }

    /// Lets each command line prune and roll back what the other one has published.
    async fn take_turns(&self) -> Result<()> {
        let [old, new] = [Version::Released, Version::Current];
        self.publish(old, &["monday", "tuesday"]).await?;
        self.roll_back(new, "monday").await?;
        // The current publisher keeps the last list with other entries, whatever the version of the nodes.
        self.publish(new, &["wednesday", "thursday", "thursday"]).await?;
        self.roll_back(old, "wednesday").await
    }

    /// Kills all nodes, and starts them with the program of this version.
    async fn restart_as(&mut self, version: Version) -> Result<()> {
        (0..3).for_each(|index| self.cluster.node_mut(index).change_version(version));
        self.cluster.restart_all().await?;
        self.cluster.settled().await?;
        Ok(())
    }

    fn passed(self) {
        drop(self.mirrors);
        self.cluster.passed();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn signed_lists_are_published_and_rolled_back_under_a_leader_of_each_version() -> Result<()> {
    let (cluster, old) = mixed_cluster().await?;
    let new = (old + 1) % 3;
    let deployment = Deployment::new(cluster, [new, old]).await?;
    for leader in [old, new] {
        make_leader(&deployment.cluster, leader).await?;
        deployment.take_turns().await.with_context(|| format!("the leader is current: {}", leader == new))?;
    }
    deployment.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signed_list_in_parts_survives_an_update_and_going_back() -> Result<()> {
    let cluster = Cluster::running(Version::Released, 3, Configuration::short_times()).await?;
    cluster.control().run(&["cluster", "limits", SMALL_ROUNDS]).await?.succeeded()?;
    let mut deployment = Deployment::new(cluster, [0, 1]).await?;
    deployment.publish(Version::Released, &["first"]).await?;
    deployment.takes_one_query().await?;

    deployment.restart_as(Version::Current).await?;
    deployment.publish(Version::Current, &["updated", "mistake"]).await?;
    deployment.roll_back(Version::Current, "updated").await?;
    deployment.publish(Version::Current, &["mistake"]).await?;
    deployment.takes_one_query().await?;

    deployment.restart_as(Version::Released).await?;
    deployment.all_serve("mistake").await.context("after going back")?;
    deployment.roll_back(Version::Released, "updated").await?;
    deployment.publish(Version::Released, &["back"]).await?;

    deployment.restart_as(Version::Current).await?;
    deployment.roll_back(Version::Current, "updated").await?;
    deployment.take_turns().await.context("after the second update")?;
    deployment.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn released_readers_and_mirrors_use_a_list_whose_parts_share_queries() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    cluster.control().run(&["cluster", "limits", SMALL_ROUNDS]).await?.succeeded()?;
    let deployment = Deployment::new(cluster, [0, 0]).await?;
    deployment.publish(Version::Current, &["shared"]).await?;
    deployment.takes_one_query().await?;
    let at_node = deployment.traffic(deployment.cluster.node(0)).await?;
    for mirror in &deployment.mirrors {
        let traffic = deployment.traffic(mirror).await?;
        ensure!((traffic.queries, traffic.bytes_sent) == (1, at_node.bytes_sent), "{traffic:?}");
    }
    deployment.publish(Version::Released, &["released"]).await?;
    deployment.takes_one_query().await?;
    deployment.passed();
    Ok(())
}
