//! Everything that may happen to a list in a year, with readers throughout.
//!
//! Each day, a [job] publishes what a [feed] serves, and one of the [mishaps] in the [calendar] strikes. The [readers] check
//! every verdict against a [model]. The shipped [alerts] must report each outage, and the servers' [usage] must level off.

mod alerts;
mod calendar;
mod feed;
mod job;
mod mishaps;
mod model;
mod reader;
mod readers;
mod usage;

use std::time::Duration;

use anyhow::{Context as _, Result};
use fastrand::Rng;
use serde_json::json;
use silhouette_harness::{SlowLink, cluster::Cluster, configuration::Configuration, needs, needs::Need, node::Node};
use silhouette_tests::system::{is_soak, seeds};

use self::{
    alerts::Monitor,
    calendar::Mishap,
    job::{Form, Job},
    model::{Model, Outage},
    readers::Audience,
    usage::Usage,
};

const SERIES: &str = "daily";
/// Nodes remember a deleted round for a day. That must pass here too, or their state would grow all year.
const TOMBSTONE_MS: u64 = 5_000;
/// How often nodes check their files. Shorter times would take much of the processor.
const CHECK_INTERVAL: Duration = Duration::from_secs(4);
/// A mirror marks its lists after three intervals without a confirmation, which a busy machine must not cause.
const MIRROR_INTERVAL: Duration = Duration::from_millis(400);
/// Splits a signed list into parts.
const ROUND_LIMIT: &str = "max_bytes_per_round=1400";

/// The servers, the job and the monitoring of one list.
struct Year {
    mirrors: Vec<Node>,
    cluster: Cluster,
    /// Carries the calls of readers that ask any mirror.
    link: SlowLink,
    job: Job,
    model: Model,
    audience: Audience,
    monitor: Monitor,
    random: Rng,
}

impl Year {
    async fn begin(form: Form, seed: u64) -> Result<Self> {
        let configuration = Configuration::short_times()
            .time("encoding.rehash_interval", CHECK_INTERVAL)
            .number("rounds.tombstone_ms", TOMBSTONE_MS);
        let cluster = Cluster::with_links(3, configuration).await?;
        if form == Form::SignedParts {
            cluster.control().run(&["cluster", "limits", ROUND_LIMIT]).await?.succeeded()?;
        }
        let mut mirrors = Vec::new();
        for (name, setting) in [("private-mirror", "mirror.series"), ("public-mirror", "mirror.public_series")] {
            let configuration = Configuration::short_times().time("mirror.interval", MIRROR_INTERVAL);
            let mut mirror = cluster.mirror(name, configuration.set(setting, json!([SERIES])))?;
            mirror.start().await?;
            mirrors.push(mirror);
        }
        let (job, model, link) = (Job::new(&cluster, form)?, Model::new(), SlowLink::new(SlowLink::UNLIMITED));
        let audience = Audience::of(&cluster, &mirrors, &link, job.public_key(), model.clone()).await?;
        Ok(Self {
            mirrors,
            cluster,
            link,
            job,
            model,
            audience,
            monitor: Monitor::new()?,
            random: Rng::with_seed(seed),
        })
    }

    /// Goes through a day for each mishap, while all readers keep reading. Each day ends with a list that they can all read.
    async fn live_through(&mut self, days: &[Mishap], mut after_each: impl FnMut(&Self) -> Result<()>) -> Result<()> {
        let audience = self.audience.clone();
        let lived = async {
            for mishap in days {
                self.monitor.begin_day(*mishap);
                self.suffer(*mishap).await?;
                self.check(Outage::None).await?;
                after_each(self)?;
            }
            Ok(())
        };
        let outcome = tokio::select! {
            lived = Box::pin(lived) => lived,
            read = audience.keep_reading() => read,
        };
        outcome.with_context(|| self.monitor.today())
    }

    /// Waits until every reader gets what the model predicts, and scrapes the servers. If readers fail, they do so repeatedly,
    /// and for long enough to raise an alert.
    async fn check(&mut self, outage: Outage) -> Result<()> {
        let alerts = alerts::due(self.model.truth(), outage);
        self.audience.is_served(outage).await?;
        self.monitor.scrape(self.cluster.nodes(), &self.mirrors, outage).await?;
        if !alerts.is_empty() {
            self.audience.is_served(outage).await?;
            for _ in 0..2 {
                self.monitor.scrape(self.cluster.nodes(), &self.mirrors, outage).await?;
            }
        }
        self.monitor.expect(alerts);
        Ok(())
    }

    fn passed(self) {
        drop(self.mirrors);
        self.cluster.passed();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_verdict_of_an_unhashed_list_is_current_or_marked_or_an_error() -> Result<()> {
    let mut year = Year::begin(Form::Pairs, 1).await?;
    year.live_through(calendar::OF_PAIRS, |_| Ok(())).await?;
    year.passed();
    Ok(())
}

async fn live_through_a_signed_year(seed: u64) -> Result<()> {
    let mut year = Year::begin(Form::SignedParts, seed).await?;
    let days = calendar::with_every_mishap(&mut year.random, if is_soak() { calendar::ROUGH_DAYS } else { 0 });
    year.live_through(&days, |_| Ok(())).await?;
    let mut usage = Usage::default();
    if is_soak() {
        let days = calendar::without_restarts(&mut year.random);
        year.live_through(&days, |year| usage.measure(year.cluster.nodes().iter().chain(&year.mirrors))).await?;
    }
    year.live_through(&[Mishap::None], |_| Ok(())).await?;
    usage::only_two_lists_remain(&year.cluster, &year.mirrors).await?;
    year.monitor.evaluate().context("the critical alerts do not match what readers got")?;
    usage.has_levelled_off()?;
    year.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signed_list_stays_right_or_its_owner_is_told() -> Result<()> {
    needs!(Need::Linux, Need::Program("promtool"), Need::Program("faketime"));
    let seed = seeds(1)?.start;
    let soak = if is_soak() { "SILHOUETTE_SOAK=1 " } else { "" };
    Box::pin(live_through_a_signed_year(seed)).await.with_context(|| {
        format!("the year failed; repeat it: {soak}SILHOUETTE_SEED={seed} make system TESTS=year::a_signed_list")
    })
}
