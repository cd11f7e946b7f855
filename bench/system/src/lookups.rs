//! What a query costs a node beside its kernel alone, and with TLS beside without; and the latency of a lookup.
//!
//! Unless whole lookups are counted, queries are made beforehand, or the clients would take the node's processors.

use std::{
    hint::black_box,
    num::NonZeroUsize,
    process, thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use silhouette_client::{Client, Mode, RoundUid};
use silhouette_harness::{cluster::Cluster, rounds::check_answers, wire::Wire};
use silhouette_pir::Database;
use silhouette_proto::v1::{self, get_shape_request::Round};
use silhouette_report::{
    machine,
    parts::DETAILS,
    report::{Bound, Report, Row},
    rounds::{Size, key, value},
};
use tonic::codegen::Bytes;

use crate::{
    rounds::{Workers, cluster, medians_in_turns, secured_cluster},
    usage::cpu_seconds,
};

const SIZE: Size = Size { log_pairs: 16, value_bytes: 8 };
const LARGE: Size = Size { log_pairs: 20, value_bytes: 8 };
const CLIENTS: usize = 32;
/// How often two sides that alternate are measured, and for how long each time.
const TURNS: usize = 11;
const TURN: Duration = Duration::from_secs(1);
const TIMED_LOOKUPS: u64 = 101;
/// Queries of one pass, which is the server's default, and at most of one call.
const TOGETHER: usize = 8;

/// Measures what a query costs a node and what it costs the kernel alone, in alternating turns.
pub(crate) async fn measure(report: &mut Report) -> Result<()> {
    let (mut node, kernel) = (QueriedNode::new(cluster(1).await?, LARGE).await?, Kernel::new(LARGE)?);
    let processes = [node.cluster.node_mut(0).process()?.id(), process::id()];
    let [milliseconds, kernel_milliseconds] = medians_in_turns(TURNS, async |which, _| {
        let (before, begun) = (cpu_seconds(processes[which])?, Instant::now());
        let rate = if which == 0 { node.rate(TURN).await? } else { kernel.rate(TURN) };
        Ok((cpu_seconds(processes[which])? - before) / (rate * begun.elapsed().as_secs_f64()) * 1e3)
    })
    .await?;
    measure_latency_and_throughput(report, &node).await?;
    node.cluster.passed();
    let row = Row::new(DETAILS, "a private query in 1,048,576 pairs: the node's processor time", "ms", milliseconds);
    // Handling a query costs about 0.2 ms beside the kernel, so the ratio is 1.2 with AVX2 and 1.8 with the faster VNNI.
    report.add(row.beside("the kernel alone", kernel_milliseconds).ratio_target(Bound::AtMost(2.0)))
}

/// The latency includes the client's work for a key and its five dummies. The first lookup also fetches the hint.
async fn measure_latency_and_throughput(report: &mut Report, node: &QueriedNode) -> Result<()> {
    let (mut milliseconds, mut rates) = (Vec::new(), Vec::new());
    for number in 0..=TIMED_LOOKUPS {
        let begun = Instant::now();
        look_up(&node.readers[0], node.uid, number).await?;
        milliseconds.push(begun.elapsed().as_secs_f64() * 1e3);
    }
    let row = Row::median_of(DETAILS, "a further lookup in 1,048,576 pairs: latency", "ms", milliseconds.split_off(1));
    report.add(row.target(Bound::AtMost(50.0)))?;
    for _ in 0..TURNS {
        rates.push(node.rate(TURN).await?);
    }
    let row = Row::median_of(DETAILS, "private queries in 1,048,576 pairs: throughput", "queries/s", rates);
    report.add(row.target(Bound::AtLeast(500.0)))
}

/// Measures the throughput cost of TLS, alternating between two nodes.
pub(crate) async fn measure_tls(report: &mut Report) -> Result<()> {
    let nodes =
        [QueriedNode::new(cluster(1).await?, SIZE).await?, QueriedNode::new(secured_cluster(1).await?, SIZE).await?];
    let [plaintext, secured] = medians_in_turns(TURNS, async |which, _| nodes[which].lookup_rate(TURN).await).await?;
    for node in nodes {
        node.cluster.passed();
    }
    let name = format!("lookups of {CLIENTS} clients at one node, {SIZE}, with TLS");
    report.add(Row::new(DETAILS, name, "1/s", secured).beside("without", plaintext).ratio_target(Bound::AtLeast(0.85)))
}

/// Looks up one key by private queries, and checks its value.
async fn look_up(client: &Client, uid: RoundUid, number: u64) -> Result<()> {
    let found = client.get_many(uid, [key(number)]).mode(Mode::Pir).await?;
    ensure!(found.values() == [Some(value(number, SIZE.value_bytes))], "a value is wrong");
    Ok(())
}

/// A node with a round, and open connections to it.
struct QueriedNode {
    cluster: Cluster,
    clients: Vec<Wire>,
    request: v1::QueryRequest,
    uid: RoundUid,
    readers: Vec<Client>,
}

impl QueriedNode {
    async fn new(cluster: Cluster, size: Size) -> Result<Self> {
        let uid = Workers::of(&cluster, 1)?.publish("lookups", size.pairs(), size.value_bytes).await?.uid;
        let sample = [0, size.pairs() - 1].map(|number| (key(number), value(number, size.value_bytes))).to_vec();
        check_answers(&cluster.client()?, uid, &sample, Mode::Pir).await?;

        let request = v1::GetShapeRequest { round: Some(Round::RoundUid(uid.to_string())), ..Default::default() };
        let shape = cluster.node(0).wire()?.retrieval.get_shape(request).await?.into_inner().shape.unwrap_or_default();
        // The time that an answer takes does not depend on the query.
        let plan = size.plan()?;
        let query = Bytes::from(vec![0; plan.query_bytes() as usize]);
        let request = v1::QueryRequest {
            round_uid: uid.to_string(),
            encoding_digest: shape.encoding_digest,
            further_queries: vec![query.clone(); TOGETHER.min(plan.queries_per_call()) - 1],
            further_parts: Vec::new(),
            query,
        };
        let clients = (0..CLIENTS).map(|_| cluster.node(0).wire()).collect::<Result<_>>()?;
        let readers = (0..CLIENTS).map(|_| cluster.client()).collect::<Result<_>>()?;
        let node = Self { cluster, clients, request, uid, readers };
        // Opens the connections.
        node.rate(Duration::ZERO).await?;
        Ok(node)
    }

    /// Keys that clients look up per second, including their own work: making queries and opening answers.
    async fn lookup_rate(&self, measured: Duration) -> Result<f64> {
        let uid = self.uid;
        let readers = self.readers.iter().cloned();
        calls_per_second(readers, measured, move |reader, number| async move { look_up(&reader, uid, number).await })
            .await
    }

    /// Queries that the node answers per second.
    async fn rate(&self, measured: Duration) -> Result<f64> {
        let clients = self.clients.iter().map(|wire| (wire.retrieval.clone(), self.request.clone()));
        let calls = calls_per_second(clients, measured, |(mut retrieval, request), _| async move {
            let further = request.further_queries.len();
            ensure!(
                retrieval.query(request).await?.into_inner().further_answers.len() == further,
                "answers are missing"
            );
            Ok(())
        });
        Ok(calls.await? * (1 + self.request.further_queries.len()) as f64)
    }
}

/// Lets all clients make numbered calls, each at least one, and returns their total rate.
pub(crate) async fn calls_per_second<C: Clone + Send + 'static, F: Future<Output = Result<()>> + Send>(
    clients: impl Iterator<Item = C>,
    measured: Duration,
    call: impl Fn(C, u64) -> F + Copy + Send + 'static,
) -> Result<f64> {
    let begun = Instant::now();
    let clients = clients.map(|client| {
        tokio::spawn(async move {
            let mut calls = 0;
            while calls == 0 || begun.elapsed() < measured {
                call(client.clone(), calls).await?;
                calls += 1;
            }
            Ok(calls)
        })
    });
    let calls: u64 = try_join_all(clients).await?.into_iter().sum::<Result<u64>>()?;
    Ok(calls as f64 / begun.elapsed().as_secs_f64())
}

/// What answers a node's queries, without the node around it.
struct Kernel {
    database: Database,
    query: Vec<u8>,
}

impl Kernel {
    fn new(size: Size) -> Result<Self> {
        let (plan, encoding) = size.encoding()?;
        let database = Database::new(&plan, &encoding, NonZeroUsize::MIN)?;
        Ok(Self { database, query: vec![0; plan.query_bytes() as usize] })
    }

    /// Queries that all cores answer per second if they do nothing else.
    fn rate(&self, measured: Duration) -> f64 {
        let begun = Instant::now();
        let count_passes = || {
            let mut passes = 0_u64;
            while begun.elapsed() < measured {
                black_box(self.database.answer_many(&[&self.query[..]; TOGETHER]));
                passes += 1;
            }
            passes
        };
        let passes: u64 = thread::scope(|scope| {
            let threads: Vec<_> = (0..machine::cores()).map(|_| scope.spawn(count_passes)).collect();
            threads.into_iter().map(|thread| thread.join().unwrap_or(0)).sum()
        });
        passes as f64 * TOGETHER as f64 / begun.elapsed().as_secs_f64()
    }
}
