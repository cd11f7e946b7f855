//! A client that lives for months keeps getting verdicts: with deadlines, on slow links, beside silent servers and in outages.
//! What it sends meanwhile never depends on its keys. The client's own tests cover its timing, in a simulated network.

mod copies;
mod privacy;
mod silent_servers;
mod spoilt_answers;
mod transfers;

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use serde_json::json;
use silhouette_client::{
    CheckedKeys, Client, ClientBuilder, Mode, Series, Shape,
    lists::{KeyKind, ListBuilder, SigningKey, Verdict},
};
use silhouette_harness::{cluster::Cluster, configuration::Configuration, node::Node, waiting::eventually};
use silhouette_tests::system::next_seed;

const SERIES: &str = "breached";
/// More than 1,024, so that a hash of another length is invalid.
const ENTRIES: u32 = 2_000;
/// A timeout that no test reaches.
const NEVER: Duration = Duration::from_hours(1);
/// Enough for a lookup on a busy machine.
const DEADLINE: Duration = Duration::from_secs(20);
/// A mirror marks its lists after three intervals without a confirmation.
const MIRROR_INTERVAL: Duration = Duration::from_millis(400);

/// A hash of 20 bytes, which is listed if the number is below [`ENTRIES`].
fn hash(number: u32) -> String {
    hex::encode(&blake3::hash(&number.to_le_bytes()).as_bytes()[..20])
}

fn address(server: &Node) -> String {
    server.addresses().client.to_string()
}

/// A client of only these endpoints. Its attempts never time out, so it must notice a silent server by other means.
fn client_of(endpoints: impl IntoIterator<Item = String>) -> ClientBuilder {
    Client::builder().endpoints(endpoints).discover_members(false).attempt_timeout(NEVER)
}

/// Checks a listed hash, and fails unless its value is that of the list that was read.
async fn check(series: &Series) -> Result<CheckedKeys> {
    let checked = series.check([hash(7)]).await?;
    let [Verdict::Listed(hit)] = &checked.verdicts[..] else { bail!("a listed hash is {:?}", checked.verdicts) };
    ensure!(hit.value == checked.edition.round_id.as_bytes(), "the value is not from {}", checked.edition.round_id);
    Ok(checked)
}

/// Waits until checks read this list, with or without the mark.
async fn comes_to_read(series: &Series, number: u64, possibly_old: bool) -> Result<()> {
    eventually(&format!("list {number} is read (possibly old: {possibly_old})"), async || {
        let edition = check(series).await?.edition;
        ensure!(edition.number() == number && edition.possibly_old == possibly_old, "it reads {edition:?}");
        Ok(())
    })
    .await
}

/// A node that serves signed lists of hashes. The value of each entry is the id of its list.
struct Provider {
    cluster: Cluster,
    key: SigningKey,
}

impl Provider {
    /// Starts the node, and publishes the first list.
    async fn start() -> Result<Self> {
        let (cluster, key) = (Cluster::of(1, Configuration::short_times()).await?, SigningKey::generate()?);
        let provider = Self { cluster, key };
        provider.publish(1).await?;
        Ok(provider)
    }

    async fn publish(&self, number: u64) -> Result<()> {
        self.publish_with(number, &self.key, NEVER).await
    }

    async fn publish_with(&self, number: u64, key: &SigningKey, validity: Duration) -> Result<()> {
        let (mut list, id) = (ListBuilder::seeded(KeyKind::Hex, next_seed()?)?, format!("{SERIES}/{number}"));
        (0..ENTRIES).try_for_each(|entry| list.add(hash(entry).as_bytes(), id.as_bytes()))?;
        let published = self
            .series()?
            .publish_hashed(list.finish()?)
            .sign_with(key.clone())
            .public_key(key.public_key())
            .valid_for(validity)
            .await?;
        ensure!(published.round.id == id, "it is {}", published.round.id);
        Ok(())
    }

    /// The series, as its owner sees it.
    fn series(&self) -> Result<Series> {
        Ok(self.cluster.client()?.series(SERIES))
    }

    async fn shape(&self) -> Result<Shape> {
        Ok(self.series()?.newest().await?.shape)
    }

    fn node(&self) -> &Node {
        self.cluster.node(0)
    }

    /// The series, as a new client with the public key sees it.
    fn reader(&self, client: ClientBuilder) -> Result<Series> {
        Ok(client.build()?.series(SERIES).verified_by([self.key.public_key()])?.deadline(DEADLINE))
    }

    /// A reader that never downloads.
    fn querying_reader(&self, client: ClientBuilder) -> Result<Series> {
        Ok(self.reader(client)?.mode(Mode::Pir))
    }

    /// Starts mirrors, and waits until they serve the list.
    async fn mirrors(&self, count: usize) -> Result<Vec<Node>> {
        let configuration =
            Configuration::short_times().set("mirror.series", json!([SERIES])).time("mirror.interval", MIRROR_INTERVAL);
        let mut mirrors = Vec::new();
        for number in 1..=count {
            let mut mirror = self.cluster.mirror(&format!("mirror{number}"), configuration.clone())?;
            mirror.start().await?;
            mirror.ready().await?;
            mirrors.push(mirror);
        }
        Ok(mirrors)
    }

    fn passed(self) {
        self.cluster.passed();
    }
}
