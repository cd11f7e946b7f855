//! A public mirror under bursts, overload, a bulk reader, slow visitors and oversized input.
//!
//! Readers are real clients with default settings, which retry and verify. Each starts without a connection or a hint, except
//! for the 64 clients that cause the overload.

use std::{
    process,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use futures::future::{join_all, try_join_all};
use serde_json::json;
use silhouette_client::Series;
use silhouette_harness::{SlowLink, addresses::own_host, cgroup::Cgroup, node::Node, waiting::eventually};
use silhouette_proto::v1;
use silhouette_report::{
    parts::CROWDS,
    report::{Bound, Report, Row, two_digits},
};
use tokio::{task::JoinSet, time::sleep};

use crate::{
    lookups::calls_per_second,
    public_list::{NEEDS_ROOT, PublicList, look_up},
    rounds::configuration,
    signed_list::parts,
    usage::cpu_seconds,
};

/// Measures with a list of this many keys; the slow visitors read one of a tenth of that size.
pub(crate) async fn measure(report: &mut Report, keys: u64) -> Result<()> {
    let list = PublicList::publish(keys).await?;
    burst(report, &list).await?;
    overload(report, &list).await?;
    bulk_reader(report, &list).await?;
    memory(report, &list).await?;
    list.publisher.cluster.passed();

    let list = PublicList::publish(keys / 10).await?;
    slow_visitors(report, &list).await?;
    list.publisher.cluster.passed();
    Ok(())
}

/// Measures only the overload.
pub(crate) async fn measure_overload(report: &mut Report, keys: u64) -> Result<()> {
    let list = PublicList::publish(keys).await?;
    overload(report, &list).await?;
    list.publisher.cluster.passed();
    Ok(())
}

/// Lets all readers look up this many keys at once. Returns the number of those that fail, and the seconds until the last ends.
async fn all_at_once(readers: Vec<Series>, keys: u64) -> Result<(f64, f64)> {
    let begun = Instant::now();
    let lookups = readers.into_iter().map(|reader| tokio::spawn(look_up(reader, 0..keys)));
    let errors: Vec<_> = try_join_all(lookups).await?.into_iter().filter_map(Result::err).collect();
    if let Some(error) = errors.first() {
        eprintln!("  a reader failed: {error:#}");
    }
    Ok((errors.len() as f64, begun.elapsed().as_secs_f64()))
}

/// The readers ask for more and more keys, until the burst is worth three times the work that a mirror queues.
async fn burst(report: &mut Report, list: &PublicList) -> Result<()> {
    const WORK_SECONDS: f64 = 9.0;
    let mut mirror = list.start_mirror("burst", configuration()).await?;
    let (id, address) = (mirror.process()?.id(), mirror.addresses().client);
    let mut keys = 8;
    loop {
        let readers = (0..60).map(|_| list.reader(address)).collect::<Result<_>>()?;
        let before = cpu_seconds(id)?;
        let (failures, seconds) = all_at_once(readers, keys).await?;
        let work = cpu_seconds(id)? - before;
        if failures > 0.0 || work >= WORK_SECONDS {
            let row = Row::new(CROWDS, "readers that fail, of 60 at once with at least 9 s of work", "", failures);
            let (work, seconds) = (two_digits(work), two_digits(seconds));
            let note = format!("{keys} keys each, {work} s of processor time, done after {seconds} s");
            return report.add(row.noting(&note).guard(Bound::AtMost(0.0)));
        }
        keys *= 2;
    }
}

async fn slow_visitors(report: &mut Report, list: &PublicList) -> Result<()> {
    let mirror = list.start_mirror("slow", configuration()).await?;
    let links: Vec<_> = (0..200).map(|_| SlowLink::new(100_000)).collect();
    let mut readers = Vec::new();
    for link in &links {
        readers.push(list.reader(link.to(mirror.addresses().client).await?)?);
    }
    let (failures, seconds) = all_at_once(readers, 1).await?;
    let refused = mirror.metric_with("grpc_server_handled_total", &["grpc_code=\"ResourceExhausted\""]).await?;
    let row = Row::new(CROWDS, "visitors that fail, of 200 at 100 kbit/s behind one address", "", failures);
    let note = format!("{} calls refused, done after {} s", refused as u64, two_digits(seconds));
    report.add(row.noting(&note).guard(Bound::AtMost(0.0)))
}

/// One address offers three times what the mirror can do, and another makes a lookup now and then. The mirror has a quarter of a
/// core, so that the clients have enough processor time to offer that much.
async fn overload(report: &mut Report, list: &PublicList) -> Result<()> {
    const COMPLETED: &str = "lookups completed per second while three times the best rate is offered";
    const QUIET: &str = "lookups of a quiet address that fail meanwhile";
    const CLIENTS: usize = 64;
    let Ok(quota) = Cgroup::with_millicores("overload", 250) else {
        let not_run = |name| report.add(Row::not_run(CROWDS, name, "", Some(NEEDS_ROOT)));
        return [COMPLETED, QUIET].into_iter().try_for_each(not_run);
    };
    let mirror = list.start_mirror("overload", quota.confine(configuration())).await?;
    let readers = (0..CLIENTS).map(|_| list.reader(mirror.addresses().client)).collect::<Result<Vec<_>>>()?;
    for reader in &readers {
        look_up(reader.clone(), 0..1).await?;
    }
    let rate_of = async |clients: usize| {
        let readers = readers[..clients].iter().cloned();
        calls_per_second(readers, Duration::from_secs(5), |reader, _| look_up(reader, 0..1)).await
    };
    let (mut best, mut best_clients) = (0.0, 0);
    for clients in [8, 16, 32] {
        let rate = rate_of(clients).await?;
        eprintln!("  {clients} clients complete {rate:.0} lookups per second");
        if rate > best {
            (best, best_clients) = (rate, clients);
        }
    }

    let link = SlowLink::new(SlowLink::UNLIMITED).with_source(own_host());
    let (quiet, before) = (link.to(mirror.addresses().client).await?, count_work(&mirror).await?);
    let crowd = tokio::spawn(offer(readers.clone(), 3.0 * best));
    let (mut lookups, mut failures, mut longest) = (0, 0.0, 0.0_f64);
    while !crowd.is_finished() {
        let (failed, seconds) = all_at_once(vec![list.reader(&quiet)?], 1).await?;
        (lookups, failures, longest) = (lookups + 1, failures + failed, longest.max(seconds));
        sleep(Duration::from_secs(1)).await;
    }
    let row = Row::new(CROWDS, COMPLETED, "times the best rate", crowd.await?? / best);
    for ((what, after), (_, before)) in count_work(&mirror).await?.into_iter().zip(before) {
        eprintln!("  {what}: {}", after - before);
    }
    // The two rates cannot be measured in turns, so this shows whether the machine's speed has changed between them.
    eprintln!("  afterwards, {best_clients} clients complete {:.0} lookups per second", rate_of(best_clients).await?);
    report.add(
        row.noting(&format!("which is {} on a quarter of a core", two_digits(best))).target(Bound::AtLeast(0.8)),
    )?;
    let note = format!("of {lookups}; the slowest took {} s", two_digits(longest));
    report.add(Row::new(CROWDS, QUIET, "", failures).noting(&note).guard(Bound::AtMost(0.0)))
}

/// What a mirror has spent its processor time on so far.
async fn count_work(mirror: &Node) -> Result<[(&'static str, f64); 5]> {
    let metrics = mirror.probe("/metrics").await?;
    let refused = |method| metrics.metric("grpc_server_handled_total", &[method, "grpc_code=\"ResourceExhausted\""]);
    Ok([
        ("queries answered", metrics.metric("silhouette_pir_pass_queries_sum", &[])?),
        ("passes over the list", metrics.metric("silhouette_pir_pass_queries_count", &[])?),
        ("lookups refused at their start", refused("grpc_method=\"GetShape\"")?),
        ("queries refused after their upload", refused("grpc_method=\"Query\"")?),
        ("health checks", metrics.metric("grpc_server_started_total", &["grpc_method=\"Check\""])?),
    ])
}

/// Begins lookups at this rate, whether or not earlier ones have ended, and returns the rate at which they succeed.
async fn offer(readers: Vec<Series>, per_second: f64) -> Result<f64> {
    /// The time for the mirror's queue to fill.
    const WARM_UP: Duration = Duration::from_secs(5);
    /// It ends after the first readers have reached their time limit of 30 s, when the most are retrying.
    const MEASURED: Duration = Duration::from_secs(35);
    let (begun, mut lookups) = (Instant::now(), JoinSet::new());
    let before = cpu_seconds(process::id())?;
    while begun.elapsed() < WARM_UP + MEASURED {
        // All that are due, since busy clients may have kept this task waiting.
        while (lookups.len() as f64) < begun.elapsed().as_secs_f64() * per_second {
            let reader = readers[lookups.len() % readers.len()].clone();
            lookups.spawn(async move { look_up(reader, 0..1).await.map(|()| begun.elapsed()) });
        }
        sleep(Duration::from_millis(10)).await;
    }
    let cores = (cpu_seconds(process::id())? - before) / begun.elapsed().as_secs_f64();
    eprintln!("  offering {per_second:.0} lookups per second took the clients {cores:.2} cores");
    let ended = std::iter::from_fn(|| lookups.try_join_next()).flatten().flatten();
    Ok(ended.filter(|at| (WARM_UP..WARM_UP + MEASURED).contains(at)).count() as f64 / MEASURED.as_secs_f64())
}

/// One visitor keeps the queue full with the longest calls, and ignores the pauses that it is given. Others have the same address,
/// as they do behind a proxy.
async fn bulk_reader(report: &mut Report, list: &PublicList) -> Result<()> {
    const LOOKUPS: u64 = 8;
    /// Their calls have more queries than the queue takes from one address.
    const CONNECTIONS: usize = 32;
    /// The time for the mirror's queue to fill.
    const WARM_UP: Duration = Duration::from_secs(3);
    /// Without it, uploads that are refused would take all of the processor time.
    const PAUSE: Duration = Duration::from_millis(500);
    let mirror = list.start_mirror("bulk", configuration().number("retrieval.query_threads", 1)).await?;
    let (v1::Shape { round_uid, encoding_digest, .. }, plan) = parts(list.wire(&mirror)?).await?.remove(0);
    let (query, queries) = (vec![0; plan.query_bytes() as usize], plan.queries_per_call());
    let further_queries = vec![query.clone().into(); queries - 1];
    let request =
        v1::QueryRequest { round_uid, encoding_digest, query: query.into(), further_queries, ..Default::default() };
    list.wire(&mirror)?.retrieval.query(request.clone()).await?;
    let mut bulk = JoinSet::<()>::new();
    for _ in 0..CONNECTIONS {
        let (mut retrieval, request) = (list.wire(&mirror)?.retrieval, request.clone());
        bulk.spawn(async move {
            loop {
                if retrieval.query(request.clone()).await.is_err() {
                    sleep(PAUSE).await;
                }
            }
        });
    }
    let lookups = (0..LOOKUPS).map(async |second| {
        sleep(WARM_UP + Duration::from_secs(second)).await;
        all_at_once(vec![list.reader(mirror.addresses().client)?], 1).await
    });
    let (failures, seconds): (Vec<_>, Vec<_>) = try_join_all(lookups).await?.into_iter().unzip();
    bulk.shutdown().await;
    let refused = mirror.metric_with("grpc_server_handled_total", &["grpc_code=\"ResourceExhausted\""]).await? as u64;
    let slowest = two_digits(seconds.into_iter().fold(0.0, f64::max));
    let note =
        format!("of {LOOKUPS}; the slowest took {slowest} s; {queries} queries per bulk call, {refused} calls refused");
    let name = "single lookups that fail beside a bulk reader with their address";
    report.add(Row::new(CROWDS, name, "", failures.iter().sum::<f64>()).noting(&note).guard(Bound::AtMost(0.0)))
}

/// A mirror in a container of 512 MiB is offered a second list that fits and two that do not, and is then sent long queries.
async fn memory(report: &mut Report, list: &PublicList) -> Result<()> {
    const LIMIT_MEBIBYTES: u32 = 512;
    const WIDE: &str = "wide";
    let limit = (u64::from(LIMIT_MEBIBYTES) << 20).to_string();
    let limited = configuration().variable("SILHOUETTE_MEMORY_LIMIT_BYTES", limit).set("mirror.series", json!([WIDE]));
    let mirror = list.start_mirror("memory", limited).await?;
    let wide = list.publisher.cluster.client()?.series(WIDE);
    // A matrix has at least 13,000 rows, each as long as the longest value.
    for (value_bytes, metric, rounds) in [(12_000, "held", 2.0), (30_000, "missing", 1.0), (30_000, "missing", 2.0)] {
        wide.publish([("key", vec![b'x'; value_bytes])]).await?;
        eventually(&format!("the mirror counts {rounds} rounds as {metric}"), async || {
            let counted = mirror.metric(&format!("silhouette_mirror_rounds_{metric}")).await?;
            ensure!(counted >= rounds, "it counts {counted}");
            Ok(())
        })
        .await?;
    }
    // Nearly the longest valid request, and nearly the longest message of gRPC.
    for query_bytes in [1_000_000, 4_000_000] {
        let request = v1::QueryRequest { query: vec![1; query_bytes].into(), ..Default::default() };
        let wires = (0..128).map(|_| list.wire(&mirror)).collect::<Result<Vec<_>>>()?;
        let calls = wires.into_iter().map(async |mut wire| wire.retrieval.query(request.clone()).await);
        ensure!(join_all(calls).await.iter().all(Result::is_err), "a query about no round is answered");
    }
    look_up(list.reader(mirror.addresses().client)?, 0..1).await?;
    let name = "peak memory with a limit of 512 MiB, after oversized lists and 128 queries of 4 MB at once";
    let row = Row::new(CROWDS, name, "MiB", mirror.memory()?.peak as f64 / f64::from(1 << 20));
    report.add(row.guard(Bound::AtMost(LIMIT_MEBIBYTES.into())))
}
