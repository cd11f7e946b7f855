//! Readers of every kind. The model judges each of their lookups.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use futures::future::try_join_all;
use silhouette_client::{Agreement, Client, ClientBuilder, Mode, lists::PublicKey};
use silhouette_harness::{cluster::Cluster, node::Node, waiting::eventually};
use tokio::time::sleep;

use super::{
    SERIES,
    feed::LISTED_KEY,
    model::{Model, Outage, Profile, Source, Verdict},
};

/// A reader pauses for this many times as long as its lookup took, which leaves the job most of the processor on any machine.
const PAUSE_FACTOR: u32 = 20;
const MAX_PAUSE: Duration = Duration::from_secs(5);
/// Longer than a node waits for a leader. Each lookup during an outage takes this long.
const TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone)]
struct Reader {
    profile: Profile,
    settings: ClientBuilder,
    /// `None` if each lookup has a new client.
    client: Option<Client>,
    public_key: Option<PublicKey>,
}

impl Reader {
    /// Fails if the answer is that of no edition.
    async fn look_up(&self) -> Result<Verdict> {
        let mut series = self.client.clone().map_or_else(|| self.settings.clone().build(), Ok)?.series(SERIES);
        if let Some(key) = self.public_key {
            series = series.verified_by([key])?;
        }
        let found = match series.get_many([LISTED_KEY, "absent"]).mode(Mode::Pir).await {
            Ok(found) => found,
            Err(error) => return Ok(Verdict::Failure(error.known_reason())),
        };
        ensure!(found.edition.verified == self.profile.verifies, "{:?}", found.edition);
        let edition = match found.answers.values() {
            [Some(value), None] => str::from_utf8(value)?.parse()?,
            [None, _] => bail!("{} lacks a key that every edition has", found.edition.round_id),
            _ => bail!("{} has a key that no edition has", found.edition.round_id),
        };
        Ok(if found.edition.possibly_old { Verdict::PossiblyOld(edition) } else { Verdict::Current(edition) })
    }
}

/// All readers. Clones share their clients.
#[derive(Clone)]
pub(super) struct Audience {
    readers: Vec<Reader>,
    model: Model,
}

impl Audience {
    /// A reader for each source, one that is new each time, and one without the public key.
    pub(super) fn of(cluster: &Cluster, mirrors: &[Node], public_key: Option<PublicKey>, model: Model) -> Result<Self> {
        let usual = |source| Profile { source, verifies: public_key.is_some(), remembers: true };
        let any_node = usual(Source::AnyNode);
        let mut profiles = vec![any_node, Profile { remembers: false, ..any_node }, usual(Source::Majority)];
        profiles.extend(any_node.verifies.then_some(Profile { verifies: false, ..any_node }));
        profiles.extend((0..cluster.nodes().len()).map(Source::Node).map(usual));
        profiles.extend((0..mirrors.len()).map(Source::Mirror).map(usual));

        let at = |server: &Node| Client::builder().endpoint(server.addresses().client.to_string());
        let reader = |profile: Profile| {
            let settings = match profile.source {
                Source::AnyNode => cluster.client_builder(),
                Source::Majority => cluster.client_builder().agreement(Agreement::Majority),
                Source::Node(index) => at(cluster.node(index)).discover_members(false),
                Source::Mirror(index) => at(&mirrors[index]),
            };
            let settings = settings.timeout(TIMEOUT);
            let client = profile.remembers.then(|| settings.clone().build()).transpose()?;
            Ok(Reader { profile, settings, client, public_key: public_key.filter(|_| profile.verifies) })
        };
        Ok(Self { readers: profiles.into_iter().map(reader).collect::<Result<_>>()?, model })
    }

    /// Returns only if a reader gets a false verdict.
    pub(super) async fn keep_reading(&self) -> Result<()> {
        let keep_reading = async |reader: &Reader| -> Result<()> {
            loop {
                let begun = Instant::now();
                self.model.judge(reader.profile, reader.look_up()).await?;
                sleep(MAX_PAUSE.min(begun.elapsed() * PAUSE_FACTOR)).await;
            }
        };
        try_join_all(self.readers.iter().map(keep_reading)).await.map(drop)
    }

    /// Waits until every reader gets the verdict that the model predicts for it.
    pub(super) async fn is_served(&self, outage: Outage) -> Result<()> {
        let is_served = async |reader: &Reader| {
            let what = format!("{:?} agrees with {:?} (outage: {outage:?})", reader.profile, self.model.truth());
            eventually(&what, async || match self.model.judge(reader.profile, reader.look_up()).await {
                Ok(verdict) if !self.model.may_last(verdict, reader.profile, outage) => bail!("it gets {verdict:?}"),
                // A false verdict gets no second chance.
                judged => Ok(judged),
            })
            .await?
        };
        try_join_all(self.readers.iter().map(is_served)).await?;
        self.model.note_served();
        Ok(())
    }
}
