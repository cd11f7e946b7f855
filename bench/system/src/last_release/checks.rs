//! Checks through the agent of each build: processor time, throughput, traffic and latency.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use serde_json::json;
use silhouette_harness::{
    addresses::{free_port, own_host},
    agent::Agent,
};
use silhouette_report::{
    parts::{CHECKS, DETAILS},
    report::{Bound, Report, grouped},
};

use super::{Builds, MAX_RATIO, cluster_of, distant_link::DistantLink, row_of_pairs};
use crate::{
    agent_connection::AgentConnection,
    public_list::with_web_address,
    rounds::median,
    signed_list::{Publisher, SERIES},
    sizes::PART_BYTES,
    usage::{cpu_seconds, wait_until_idle},
};

/// Only the rows of a list of this size belong to the manual's table.
const PUBLISHED_KEYS: u64 = 1_000_000;
const PAIRS_OF_TURNS: usize = 10;
const MANY_CALLERS: usize = 16;
const LOAD_TIME: Duration = Duration::from_secs(1);
/// In a large list, a caller needs longer than that for enough checks.
const MIN_CHECKS_PER_CALLER: u32 = 4;
const DISTANT_CHECKS: usize = 5;
/// The traffic must not grow, but HTTP/2's framing and pings vary by a few bytes.
const MAX_TRAFFIC_RATIO: f64 = 1.005;

/// One measurement of one build, with the bounds on its ratio.
struct Figure {
    name: String,
    unit: &'static str,
    value: f64,
    guard: Option<f64>,
    target: Option<f64>,
}

/// A measurement that both builds take in direct succession.
#[derive(Clone, Copy)]
enum Turn {
    /// With this many callers.
    Load(usize),
    /// With the distant agent at this index.
    Distance(usize),
}

/// One build's node with a signed list, an agent next to it, and for each transport an agent behind a distant link.
struct Service {
    keys: u64,
    publisher: Publisher,
    agent: Agent,
    distant_agents: Vec<(&'static str, Agent, DistantLink)>,
}

pub(crate) async fn measure(report: &mut Report, builds: &Builds, keys: u64) -> Result<()> {
    let (release, [old, new]) = (builds.release()?, builds.folders());
    let services = [Service::start(old, keys).await?, Service::start(new, keys).await?];
    for turn in [Turn::Load(1), Turn::Load(MANY_CALLERS), Turn::Distance(0), Turn::Distance(1)] {
        let mut pairs = Vec::new();
        for first in (0..PAIRS_OF_TURNS).map(|pair| pair % 2) {
            let mut pair = [services[first].take(turn).await?, services[1 - first].take(turn).await?];
            pair.rotate_left(first);
            pairs.push(pair);
        }
        for (index, Figure { name, unit, guard, target, .. }) in pairs[0][0].iter().enumerate() {
            let values: Vec<_> = pairs.iter().map(|pair| pair.each_ref().map(|it| it[index].value)).collect();
            let mut row = if keys == PUBLISHED_KEYS {
                row_of_pairs(CHECKS, name, unit, &release, &values)
            } else {
                row_of_pairs(DETAILS, &format!("{} keys: {name}", grouped(keys as f64)), unit, &release, &values)
            };
            if let Some(most) = guard {
                row = row.ratio_guard(Bound::AtMost(*most));
            }
            if let Some(most) = target {
                row = row.ratio_target(Bound::AtMost(*most));
            }
            report.add(row)?;
        }
    }
    for service in services {
        service.publisher.cluster.passed();
    }
    Ok(())
}

impl Service {
    async fn start(programs: &Path, keys: u64) -> Result<Self> {
        let web = free_port(own_host())?;
        let configuration = with_web_address(web).set("rounds.max_bytes_per_round", json!(PART_BYTES));
        let mut publisher = Publisher::new(cluster_of(programs, 1, configuration).await?)?;
        publisher.publish_reproducibly(0..keys).await?;

        let (grpc, key) = (publisher.cluster.node(0).addresses().client, publisher.public_key().to_string());
        // Discovery would lead around the link, and refreshes would add to the bytes of checks.
        let flags = [SERIES, "--public-key", &key, "--no-discovery", "--refresh", "1h", "--deadline", "2m"];
        let start_agent = async |endpoint: String| {
            let agent = Agent::start_program(&programs.join("silhouettectl"), &[endpoint], &flags).await?;
            agent.ready().await.map(|()| agent)
        };
        let mut distant_agents = Vec::new();
        for (transport, scheme, server) in [("by gRPC", "", grpc), ("at a URL", "http://", web)] {
            let link = DistantLink::to(server).await?;
            distant_agents.push((transport, start_agent(format!("{scheme}{}", link.address)).await?, link));
        }
        let agent = start_agent(grpc.to_string()).await?;
        wait_until_idle(&mut publisher.cluster).await?;
        Ok(Self { keys, publisher, agent, distant_agents })
    }

    async fn take(&self, turn: Turn) -> Result<Vec<Figure>> {
        match turn {
            Turn::Load(callers) => self.measure_load(callers).await,
            Turn::Distance(index) => self.measure_distance(index).await,
        }
    }

    /// Lets each caller check one key after another, at the agent next to the node.
    async fn measure_load(&self, callers: usize) -> Result<Vec<Figure>> {
        let listed = 0..self.keys;
        AgentConnection::to(&self.agent).await?.check_random_key(&listed).await?;
        let (before, begun) = (self.counters().await?, Instant::now());
        let call = async |_| {
            let (mut connection, mut checks) = (AgentConnection::to(&self.agent).await?, 0);
            while checks < MIN_CHECKS_PER_CALLER || begun.elapsed() < LOAD_TIME {
                connection.check_random_key(&listed).await?;
                checks += 1;
            }
            anyhow::Ok(f64::from(checks))
        };
        let checks: f64 = try_join_all((0..callers).map(call)).await?.into_iter().sum();
        let (seconds, after) = (begun.elapsed().as_secs_f64(), self.counters().await?);
        let [node, agent, queries, passes] = std::array::from_fn(|index| after[index] - before[index]);
        // The node may count a pass just after it has answered.
        ensure!(queries >= checks - callers as f64, "the agent has downloaded the list instead of querying it");

        let load = if callers == 1 { "one caller".to_owned() } else { format!("{callers} callers") };
        let figure = |name, unit, value| Figure::new(format!("{name}, {load}"), unit, value);
        let time = |name, seconds: f64| Figure { guard: Some(MAX_RATIO), ..figure(name, "ms", 1e3 * seconds / checks) };
        let mut figures = vec![
            Figure { target: Some(1.0), ..time("server's processor time per check", node) },
            time("agent's processor time per check", agent),
        ];
        if callers > 1 {
            figures.extend([
                figure("queries per pass", "", queries / passes),
                figure("throughput", "checks/s", checks / seconds),
                figure("throughput per server core", "checks/s", checks / node),
            ]);
        }
        Ok(figures)
    }

    /// The processor time of the node and of the agent, the node's queries, and its passes over the list.
    async fn counters(&self) -> Result<[f64; 4]> {
        let metrics = self.publisher.cluster.node(0).probe("/metrics").await?;
        Ok([
            cpu_seconds(self.publisher.node_id)?,
            cpu_seconds(self.agent.id())?,
            metrics.metric("silhouette_pir_pass_queries_sum", &[])?,
            metrics.metric("silhouette_pir_pass_queries_count", &[])?,
        ])
    }

    /// Checks keys over a link. The medians leave out a check that has to connect or fetch the hint.
    async fn measure_distance(&self, index: usize) -> Result<Vec<Figure>> {
        let (transport, agent, link) = &self.distant_agents[index];
        let (mut connection, mut milliseconds, mut kilobytes) = (AgentConnection::to(agent).await?, vec![], vec![]);
        for _ in 0..DISTANT_CHECKS {
            let (begun, before) = (Instant::now(), link.bytes());
            connection.check_random_key(&(0..self.keys)).await?;
            ensure!(link.bytes() > before, "a check {transport} did not use the link");
            milliseconds.push(begun.elapsed().as_secs_f64() * 1e3);
            kilobytes.push((link.bytes() - before) as f64 / 1e3);
        }
        let traffic = Figure::new(format!("traffic of a further check, {transport}"), "KB", median(kilobytes));
        Ok(vec![
            Figure::new(format!("latency of a further check, {transport}"), "ms", median(milliseconds)),
            Figure { guard: Some(MAX_TRAFFIC_RATIO), ..traffic },
        ])
    }
}

impl Figure {
    const fn new(name: String, unit: &'static str, value: f64) -> Self {
        Self { name, unit, value, guard: None, target: None }
    }
}
