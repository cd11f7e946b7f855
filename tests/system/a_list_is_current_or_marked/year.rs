//! Everything that may happen to a list in a year, with readers throughout.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use parking_lot::Mutex;
use serde_json::json;
use silhouette_client::{Agreement, Client, ClientBuilder, Mode, Reason, RoundSpec};
use silhouette_harness::{binaries::Version, cluster::Cluster, configuration::Configuration, waiting::eventually};
use tokio::time::sleep;

use super::{
    cut_off_follower,
    damaged_keys::{damage_until_repaired, frequent_checks, pairs_are_erased},
};
use crate::{
    a_list_is_published_in_parts::{keys_with, limit_rounds},
    a_series_is_replaced_whole::list,
};

/// Leaves the nodes most of the processor.
const READER_PAUSE: Duration = Duration::from_millis(100);

/// What a lookup has found. A list is known by the value of its keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Current(u64),
    PossiblyOld(u64),
    NoList,
    Failure,
}

struct Reader {
    settings: ClientBuilder,
    /// `None` if each lookup has a new client.
    client: Option<Client>,
    /// The only node that it asks, if it does not know all.
    node: Option<usize>,
    /// Whether it asks a mirror, which learns of a change only a moment later.
    may_lag: bool,
    latest: Mutex<Verdict>,
}

impl Reader {
    fn new(settings: ClientBuilder, stays: bool, node: Option<usize>) -> Result<Self> {
        let settings = settings.timeout(Duration::from_secs(10));
        let client = stays.then(|| settings.clone().build()).transpose()?;
        Ok(Self { settings, client, node, may_lag: false, latest: Mutex::new(Verdict::Failure) })
    }

    async fn look_up(&self) -> Result<Verdict> {
        let client = self.client.clone().map_or_else(|| self.settings.clone().build(), Ok)?;
        let found = match client.series("daily").get_many(["key-0", "absent"]).mode(Mode::Pir).await {
            Ok(found) => found,
            Err(error) if error.known_reason() == Some(Reason::RoundNotFound) => return Ok(Verdict::NoList),
            Err(_) => return Ok(Verdict::Failure),
        };
        let [Some(value), None] = found.answers.values() else { anyhow::bail!("a key is missing or invented") };
        let value = str::from_utf8(value)?.parse()?;
        Ok(if found.edition.possibly_old { Verdict::PossiblyOld(value) } else { Verdict::Current(value) })
    }
}

/// The right verdicts, in the order in which they became right.
#[derive(Default)]
struct Truth {
    verdicts: Vec<Verdict>,
    /// The index of the last one whose change is complete. Earlier ones are wrong for lookups that begin now.
    settled: usize,
    /// The index of the last one that every reader has got. Earlier ones are wrong at a mirror too.
    served: usize,
}

struct Audience {
    readers: Vec<Reader>,
    truth: Mutex<Truth>,
}

impl Audience {
    /// A reader that asks a majority, one that stays, one that is new each time, and one for each single node.
    fn of(cluster: &Cluster) -> Result<Self> {
        let mut readers = vec![Reader::new(cluster.client_builder().agreement(Agreement::Majority), true, None)?];
        for stays in [true, false] {
            readers.push(Reader::new(cluster.client_builder(), stays, None)?);
        }
        for (node, endpoint) in cluster.endpoints().into_iter().enumerate() {
            readers.push(Reader::new(Client::builder().endpoint(endpoint).discover_members(false), true, Some(node))?);
        }
        Ok(Self { readers, truth: Mutex::default() })
    }

    /// Returns only if a reader gets an unmarked verdict that was not right at any time during its lookup.
    async fn keep_reading(&self, reader: &Reader) -> Result<()> {
        loop {
            let oldest = if reader.may_lag { self.truth.lock().served } else { self.truth.lock().settled };
            let verdict = reader.look_up().await?;
            let right = self.truth.lock().verdicts[oldest..].to_vec();
            ensure!(
                !matches!(verdict, Verdict::Current(_)) || right.contains(&verdict),
                "{verdict:?} instead of {right:?}"
            );
            *reader.latest.lock() = verdict;
            sleep(READER_PAUSE).await;
        }
    }

    /// Makes a change after which this verdict is right.
    async fn change<T, E>(&self, verdict: Verdict, change: impl IntoFuture<Output = Result<T, E>>) -> Result<T, E> {
        self.truth.lock().verdicts.push(verdict);
        let result = change.await?;
        let mut truth = self.truth.lock();
        truth.settled = truth.verdicts.len() - 1;
        Ok(result)
    }

    /// Waits until every reader gets the right verdict again, so that errors and marks alone cannot pass the test. The reader of
    /// a node that is cut off must get that node's list, marked.
    async fn is_served(&self, cut_off: Option<(usize, u64)>) -> Result<()> {
        let right = *self.truth.lock().verdicts.last().context("nothing was published")?;
        self.readers.iter().for_each(|reader| *reader.latest.lock() = Verdict::Failure);
        for (index, reader) in self.readers.iter().enumerate() {
            let stale = cut_off.filter(|(node, _)| reader.node == Some(*node));
            let expected = stale.map_or(right, |(_, value)| Verdict::PossiblyOld(value));
            eventually(&format!("reader {index} gets {expected:?}"), async || {
                let latest = *reader.latest.lock();
                ensure!(latest == expected, "it gets {latest:?}");
                Ok(())
            })
            .await?;
        }
        let mut truth = self.truth.lock();
        truth.served = truth.settled;
        Ok(())
    }
}

/// How the lists are published.
#[derive(Clone, Copy)]
enum Form {
    Pairs,
    HashedParts,
}

async fn live_through_a_year(cluster: &mut Cluster, audience: &Audience, form: Form) -> Result<()> {
    let series = cluster.client()?.series("daily");
    let publish_for = async |value: u64, retention| {
        let published = async {
            anyhow::Ok(match form {
                Form::Pairs => series.publish(list(value)).retention(retention).await?,
                Form::HashedParts => series.publish_hashed(keys_with(&value.to_string())?).retention(retention).await?,
            })
        };
        let round = audience.change(Verdict::Current(value), published).await?.round;
        ensure!(round.parts.is_empty() == matches!(form, Form::Pairs), "{round:?}");
        Ok(round)
    };
    let publish = async |value| publish_for(value, RoundSpec::NEVER).await;
    for value in 1..=4 {
        publish(value).await?;
        audience.is_served(None).await.context("after a replacement")?;
    }
    audience.change(Verdict::Current(3), series.rollback()).await?;
    audience.is_served(None).await.context("after a rollback")?;

    publish(5).await?;
    let cut_off = Some((cut_off_follower(cluster).await?, 5));
    audience.change(Verdict::Current(3), series.rollback()).await?;
    audience.is_served(cut_off).await.context("after a rollback that one node has missed")?;
    publish(6).await?;
    audience.is_served(cut_off).await.context("after a replacement that one node has missed")?;
    // The retention of a list begins with its first part.
    let retention = Duration::from_secs(if matches!(form, Form::Pairs) { 10 } else { 30 });
    let brief = publish_for(7, retention).await?.uid;
    let expiry = eventually("the list has expired", async || {
        ensure!(series.rounds().await?.iter().all(|round| round.uid != brief), "it has not");
        Ok(())
    });
    audience.change(Verdict::NoList, expiry).await?;
    audience.is_served(cut_off).await.context("after an expiry that one node has missed")?;
    cluster.links()?.release_all();
    audience.is_served(None).await.context("after that node's return")?;

    let lasting = publish(8).await?;
    let uid = lasting.parts.first().copied().unwrap_or(lasting.uid);
    pairs_are_erased(cluster, uid).await?;
    cluster.replace(cluster.leader().await?).await?;
    cluster.settled().await?;
    audience.is_served(None).await.context("after a member was replaced")?;
    for node in cluster.nodes() {
        damage_until_repaired(node, uid).await?;
    }
    (0..3).try_for_each(|index| cluster.node_mut(index).kill())?;
    cluster.start_all().await?;
    audience.is_served(None).await.context("after damage to every key, and a restart of all")?;
    publish(9).await?;
    audience.is_served(None).await.context("at the end")
}

async fn read_through_a_year(mut cluster: Cluster, audience: Audience, form: Form) -> Result<()> {
    tokio::select! {
        lived = Box::pin(live_through_a_year(&mut cluster, &audience, form)) => lived?,
        read = try_join_all(audience.readers.iter().map(|reader| audience.keep_reading(reader))) => drop(read?),
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_verdict_in_a_lists_year_is_current_or_marked_or_an_error() -> Result<()> {
    let cluster = Cluster::with_links(Version::Current, 3, frequent_checks()).await?;
    let audience = Audience::of(&cluster)?;
    read_through_a_year(cluster, audience, Form::Pairs).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_in_parts_lives_through_the_same_year_at_nodes_and_a_mirror() -> Result<()> {
    let cluster = Cluster::with_links(Version::Current, 3, frequent_checks()).await?;
    limit_rounds(&cluster).await?;
    let daily = Configuration::short_times().set("mirror.series", json!(["daily"]));
    let mut mirror = cluster.mirror("mirror", daily.time("mirror.interval", Duration::from_millis(200)))?;
    mirror.start().await?;
    let mut audience = Audience::of(&cluster)?;
    let at_mirror = Client::builder().endpoint(mirror.addresses().client.to_string());
    audience.readers.push(Reader { may_lag: true, ..Reader::new(at_mirror, true, None)? });
    read_through_a_year(cluster, audience, Form::HashedParts).await
}
