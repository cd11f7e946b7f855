//! Through the agent, each key gets the true verdict of the current list, or the whole request gets an error.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use parking_lot::Mutex;
use serde_json::{Value, json};
use silhouette_client::{
    ValueType,
    lists::{KeyKind, List, ListBuilder, SigningKey},
};
use silhouette_harness::{Agent, agent::Verdict, cluster::Cluster, configuration::Configuration, waiting::eventually};
use silhouette_tests::system::{
    next_seed,
    relay::{Interference, Relay},
};
use tokio::{net::TcpStream, sync::oneshot};

/// A deadline that no busy machine misses.
pub(crate) const PATIENT: [&str; 2] = ["--deadline", "1m"];
/// An agent with this flag sends nothing by itself once it is ready.
pub(crate) const QUIET: [&str; 2] = ["--refresh", "1h"];

/// One node, and the key that signs its lists.
pub(crate) struct Provider {
    pub(crate) cluster: Cluster,
    pub(crate) key: SigningKey,
}

impl Provider {
    /// Its series `blocklist` has the [first list](domains).
    pub(crate) async fn start() -> Result<Self> {
        let cluster = Cluster::of(1, Configuration::short_times()).await?;
        let provider = Self { cluster, key: SigningKey::generate()? };
        provider.publish("blocklist", domains(1)?).await?;
        Ok(provider)
    }

    pub(crate) async fn publish(&self, series: &str, list: List) -> Result<()> {
        self.cluster.client()?.series(series).publish_hashed(list).sign_with(self.key.clone()).await?;
        Ok(())
    }

    /// Starts an agent with this provider's public key, and waits until it is ready.
    pub(crate) async fn agent(&self, arguments: &[&[&str]]) -> Result<Agent> {
        self.agent_at(&self.cluster.endpoints()[0], arguments).await
    }

    pub(crate) async fn agent_at(&self, endpoint: &str, arguments: &[&[&str]]) -> Result<Agent> {
        let key = self.key.public_key().to_string();
        let arguments = [&arguments.concat()[..], &["--no-discovery", "--public-key", &key]].concat();
        let agent = Agent::start(&[endpoint.to_owned()], &arguments).await?;
        agent.ready().await?;
        Ok(agent)
    }

    /// A relay to the node, and the calls that it has seen.
    pub(crate) async fn relay(&self) -> Result<(Relay, Calls)> {
        let calls = Calls::default();
        Ok((Relay::start(&self.cluster.endpoints()[0], calls.clone()).await?, calls))
    }
}

/// A list of `phishing.example`, whose value is `list-NUMBER`, and of `bare.example`, which has none.
pub(crate) fn domains(number: u64) -> Result<List> {
    let mut list = ListBuilder::seeded(KeyKind::Domain, next_seed()?)?;
    list.add(b"phishing.example", format!("list-{number}").as_bytes())?;
    list.add(b"bare.example", b"")?;
    Ok(list.finish()?)
}

fn phishing(number: u64) -> Verdict {
    Verdict::Listed { matched: json!("phishing.example"), value: json!(format!("list-{number}")) }
}

/// Counts a relay's calls by method, and can hold up its queries.
#[derive(Clone, Default)]
pub(crate) struct Calls {
    counts: Arc<Mutex<BTreeMap<String, usize>>>,
    /// While this is `Some`, it collects the queries that wait.
    waiting: Arc<Mutex<Option<Vec<oneshot::Sender<()>>>>>,
}

impl Interference for Calls {
    fn hold(&mut self, method: &str) -> Option<oneshot::Receiver<()>> {
        *self.counts.lock().entry(method.to_owned()).or_default() += 1;
        let (sender, receiver) = oneshot::channel();
        self.waiting.lock().as_mut().filter(|_| method == "Query")?.push(sender);
        Some(receiver)
    }
}

impl Calls {
    pub(crate) fn counts(&self) -> BTreeMap<String, usize> {
        self.counts.lock().clone()
    }

    fn queries(&self) -> usize {
        self.counts().get("Query").copied().unwrap_or(0)
    }

    fn hold_queries(&self) {
        *self.waiting.lock() = Some(Vec::new());
    }

    async fn until_a_query_waits(&self) -> Result<()> {
        let waits = || self.waiting.lock().as_ref().is_some_and(|waiting| !waiting.is_empty());
        eventually("a query waits", async || waits().then_some(()).context("none does")).await
    }

    fn release_queries(&self) {
        for query in self.waiting.lock().take().into_iter().flatten() {
            query.send(()).ok();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_key_gets_its_own_verdict_and_none_is_logged() -> Result<()> {
    let provider = Provider::start().await?;
    let mut counts = ListBuilder::seeded(KeyKind::Hex, next_seed()?)?;
    counts.add(b"C0FFEE", &u64::MAX.to_le_bytes())?;
    let series = provider.cluster.client()?.series("team/counts");
    series.publish_hashed(counts.finish()?).value_type(ValueType::U64).sign_with(provider.key.clone()).await?;
    let other_key = SigningKey::generate()?.public_key().to_string();

    for named in [&["blocklist", "team/counts"][..], &["--copy", "blocklist", "--copy", "team/counts"]] {
        let agent = provider.agent(&[named, &PATIENT, &["--debug", "--public-key", &other_key]]).await?;
        let keys = ["https://www.PHISHING.example/login", "#secret", "secret.example", "bare.example", ""];
        let checked = agent.check("blocklist", &keys).await??;
        let bare = Verdict::Listed { matched: json!("bare.example"), value: Value::Null };
        assert_eq!(checked.verdicts, [phishing(1), Verdict::Invalid, Verdict::Unlisted, bare, Verdict::Invalid]);
        assert_eq!((checked.round_id.as_str(), checked.possibly_old), ("blocklist/1", false));
        ensure!(agent.check("blocklist", &[""; 0]).await?.is_err(), "a check of no keys has passed");

        for spelling in ["team/counts", "team%2Fcounts"] {
            let counted = Verdict::Listed { matched: json!("c0ffee"), value: json!(u64::MAX) };
            assert_eq!(agent.check(spelling, &["0xc0ffee", "secret"]).await??.verdicts, [counted, Verdict::Invalid]);
        }
        let shown = agent.log()? + &agent.get("/metrics").await?.body + &agent.get("/readyz").await?.body;
        ensure!(!["secret", ".example", "0xc0ffee"].iter().any(|key| shown.contains(key)), "{shown}");
    }
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn verdicts_follow_a_replacement_and_a_rollback() -> Result<()> {
    let provider = Provider::start().await?;
    let querying = provider.agent(&[&["blocklist"], &PATIENT, &QUIET]).await?;
    let copying = provider.agent(&[&["--copy", "blocklist", "--refresh", "100ms"], &PATIENT]).await?;
    let both_read = async |number| {
        let reads = async |agent: &Agent| {
            let checked = agent.check("blocklist", &["phishing.example"]).await??;
            assert_eq!(checked.verdicts, [phishing(checked.number())]);
            ensure!(checked.number() == number, "it reads {}", checked.round_id);
            Ok(())
        };
        reads(&querying).await?;
        eventually("the copy follows", async || reads(&copying).await).await
    };
    both_read(1).await?;
    provider.publish("blocklist", domains(2)?).await?;
    both_read(2).await?;
    provider.cluster.client()?.series("blocklist").rollback().await?;
    both_read(1).await?;
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_key_is_queried_again_and_nothing_is_downloaded() -> Result<()> {
    let provider = Provider::start().await?;
    let (relay, calls) = provider.relay().await?;
    let agent = provider.agent_at(relay.endpoint(), &[&["blocklist"], &PATIENT, &QUIET]).await?;
    for _ in 0..20 {
        let before = calls.queries();
        assert_eq!(agent.check("blocklist", &["phishing.example"]).await??.verdicts, [phishing(1)]);
        ensure!(calls.queries() > before, "a check has sent no query");
    }
    ensure!(!calls.counts().contains_key("DownloadEncoding"), "{:?}", calls.counts());
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_sends_nothing_for_checks_and_outlasts_its_server_with_the_mark() -> Result<()> {
    let mut provider = Provider::start().await?;
    let (relay, calls) = provider.relay().await?;
    // The flag wins over the same name without it.
    let quiet = provider.agent_at(relay.endpoint(), &[&["blocklist", "--copy", "blocklist"], &QUIET, &PATIENT]).await?;
    let before = calls.counts();
    assert_eq!(quiet.check("blocklist", &["phishing.example"]).await??.verdicts, [phishing(1)]);
    assert_eq!(calls.counts(), before);

    let agent = provider.agent(&[&["--copy", "blocklist", "--refresh", "100ms"], &PATIENT]).await?;
    provider.cluster.node_mut(0).kill()?;
    eventually("the metrics show the mark", async || {
        let marked = agent.get("/metrics").await?.metric("silhouette_agent_list_possibly_old", &[])?;
        (marked > 0.0).then_some(()).context("they do not")
    })
    .await?;
    let checked = agent.check("blocklist", &["phishing.example", "other.example"]).await??;
    assert_eq!((checked.possibly_old, checked.verdicts), (true, vec![phishing(1), Verdict::Unlisted]));
    ensure!(agent.get("/readyz").await?.is_ok(), "a marked copy is not ready");
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn checks_fail_while_their_queries_get_no_answer_and_a_copy_beside_them_does_not() -> Result<()> {
    /// More than run at a time.
    const CALLERS: u32 = 70;
    let provider = Provider::start().await?;
    provider.publish("copied", domains(1)?).await?;
    let (relay, calls) = provider.relay().await?;
    let agent = provider.agent_at(relay.endpoint(), &[&["blocklist", "--copy", "copied"], &QUIET]).await?;
    calls.hold_queries();
    let stalled = try_join_all((0..CALLERS).map(|_| agent.check("blocklist", &["other.example"])));
    let beside = async {
        calls.until_a_query_waits().await?;
        anyhow::Ok(agent.check("copied", &["phishing.example"]).await??)
    };
    let (stalled, beside) = tokio::try_join!(stalled, beside)?;
    assert_eq!(beside.verdicts, [phishing(1)]);
    let mut reasons = BTreeSet::new();
    for outcome in stalled {
        let failed = outcome.err().context("a check got verdicts without an answer")?;
        ensure!(failed.status == 503 && ["TIMED_OUT", "BUSY"].contains(&&*failed.reason), "{failed}");
        reasons.insert(failed.reason);
    }
    let counted = agent.get("/metrics").await?.metric("silhouette_agent_failed_checks_total", &[])?;
    assert_eq!(counted as u32, CALLERS);

    calls.release_queries();
    let checked = eventually("checks succeed", async || Ok(agent.check("blocklist", &["phishing.example"]).await??));
    assert_eq!(checked.await?.verdicts, [phishing(1)]);
    let log = agent.log()?;
    ensure!(log.matches("checks are failing").count() == reasons.len(), "not one warning per reason: {log}");
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hundred_callers_at_once_get_their_own_verdicts() -> Result<()> {
    let provider = Provider::start().await?;
    let agent = provider.agent(&[&["blocklist"], &PATIENT]).await?;
    let call = async |caller: usize| {
        let (key, verdict) =
            if caller.is_multiple_of(2) { ("phishing.example", phishing(1)) } else { ("a.example", Verdict::Unlisted) };
        assert_eq!(agent.check("blocklist", &[key]).await??.verdicts, [verdict]);
        anyhow::Ok(())
    };
    try_join_all((0..100).map(call)).await?;
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_finishes_the_checks_in_flight() -> Result<()> {
    let provider = Provider::start().await?;
    let (relay, calls) = provider.relay().await?;
    let mut agent = provider.agent_at(relay.endpoint(), &[&["blocklist"], &PATIENT, &QUIET]).await?;
    let _idle = TcpStream::connect(agent.address()).await?;
    calls.hold_queries();
    let stop = async {
        calls.until_a_query_waits().await?;
        agent.process().terminate()?;
        let is_closed = async || TcpStream::connect(agent.address()).await.err().context("it still listens");
        eventually("the agent takes no more connections", is_closed).await?;
        calls.release_queries();
        Ok(())
    };
    let (checked, ()) = tokio::try_join!(agent.check("blocklist", &["phishing.example"]), stop)?;
    assert_eq!(checked?.verdicts, [phishing(1)]);
    // Less than its deadline, for which it would wait if it did not close the idle connection.
    let status = agent.process_mut().ended(Duration::from_secs(50)).await?;
    ensure!(status.success(), "it ended with {status}");
    provider.cluster.passed();
    Ok(())
}

/// The benchmarks measure what this is for: memory that stays flat while a copy is replaced.
#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[tokio::test(flavor = "multi_thread")]
async fn the_agent_runs_with_a_fixed_threshold_for_large_allocations() -> Result<()> {
    let provider = Provider::start().await?;
    let agent = provider.agent(&[&["--copy", "blocklist"]]).await?;
    let environment = std::fs::read(format!("/proc/{}/environ", agent.id()))?;
    ensure!(environment.split(|byte| *byte == 0).any(|variable| variable.starts_with(b"MALLOC_MMAP_THRESHOLD_=")));
    provider.cluster.passed();
    Ok(())
}
