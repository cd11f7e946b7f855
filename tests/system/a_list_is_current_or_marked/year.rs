//! Everything that may happen to a list in a year, with readers throughout.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use parking_lot::Mutex;
use silhouette_client::{Agreement, Client, ClientBuilder, Mode, Reason};
use silhouette_harness::{binaries::Version, cluster::Cluster, waiting::eventually};
use tokio::time::sleep;

use super::{
    cut_off_follower,
    damaged_keys::{damage_until_repaired, frequent_checks, publish_for_good},
};
use crate::a_series_is_replaced_whole::list;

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
    latest: Mutex<Verdict>,
}

impl Reader {
    fn new(settings: ClientBuilder, stays: bool, node: Option<usize>) -> Result<Self> {
        let settings = settings.timeout(Duration::from_secs(10));
        let client = stays.then(|| settings.clone().build()).transpose()?;
        Ok(Self { settings, client, node, latest: Mutex::new(Verdict::Failure) })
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
            let oldest = self.truth.lock().settled;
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
        Ok(())
    }
}

async fn live_through_a_year(cluster: &mut Cluster, audience: &Audience) -> Result<()> {
    let series = cluster.client()?.series("daily");
    let publish = async |value| audience.change(Verdict::Current(value), series.publish(list(value))).await;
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
    let brief = series.publish(list(7)).retention(Duration::from_secs(10));
    let brief = audience.change(Verdict::Current(7), brief).await?.round.uid;
    let expiry = eventually("the list has expired", async || {
        ensure!(series.rounds().await?.iter().all(|round| round.uid != brief), "it has not");
        Ok(())
    });
    audience.change(Verdict::NoList, expiry).await?;
    audience.is_served(cut_off).await.context("after an expiry that one node has missed")?;
    cluster.links()?.release_all();
    audience.is_served(None).await.context("after that node's return")?;

    let uid = audience.change(Verdict::Current(8), publish_for_good(cluster, 8)).await?;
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

#[tokio::test(flavor = "multi_thread")]
async fn every_verdict_in_a_lists_year_is_current_or_marked_or_an_error() -> Result<()> {
    let mut cluster = Cluster::with_links(Version::Current, 3, frequent_checks()).await?;
    let audience = Audience::of(&cluster)?;
    tokio::select! {
        lived = Box::pin(live_through_a_year(&mut cluster, &audience)) => lived?,
        read = try_join_all(audience.readers.iter().map(|reader| audience.keep_reading(reader))) => drop(read?),
    }
    cluster.passed();
    Ok(())
}
