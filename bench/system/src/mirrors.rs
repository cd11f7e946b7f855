//! How lookups scale with mirrors, and whether the node notices them.
//!
//! Queries are made beforehand, one per call, or the clients would take the mirrors' processors.

use std::time::{Duration, Instant};

use anyhow::Result;
use silhouette_harness::{cgroup::Cgroup, node::Node};
use silhouette_proto::v1;
use silhouette_report::{
    parts::MIRRORS,
    report::{Bound, Report, Row},
};

use crate::{
    lookups::calls_per_second,
    public_list::{NEEDS_ROOT, PublicList},
    rounds::configuration,
    signed_list::parts,
    usage::cpu_seconds,
};

const KEYS: u64 = 1_000_000;
const CLIENTS_PER_MIRROR: usize = 16;
const TURNS: usize = 5;
const TURN: Duration = Duration::from_secs(4);

pub(crate) async fn measure(report: &mut Report) -> Result<()> {
    const NAME: &str = "lookups per second at four mirrors, each with a quarter of a core";
    const UNIT: &str = "times one mirror's";
    let names = ["first", "second", "third", "fourth"];
    let Ok(quotas) = names.iter().map(|name| Cgroup::with_millicores(name, 250)).collect::<Result<Vec<_>>>() else {
        return report.add(Row::not_run(MIRRORS, NAME, UNIT, Some(NEEDS_ROOT)));
    };
    let list = PublicList::publish(KEYS).await?;
    let mut mirrors = Vec::new();
    for (name, quota) in names.iter().zip(&quotas) {
        mirrors.push(list.start_mirror(name, quota.confine(configuration())).await?);
    }
    let (mut ratios, mut node_times) = (Vec::new(), Vec::new());
    for turn in 0..TURNS {
        let one = rate(&list, &mirrors[turn % mirrors.len()..][..1]).await?;
        let (before, begun) = (cpu_seconds(list.publisher.node_id)?, Instant::now());
        ratios.push(rate(&list, &mirrors).await? / one);
        node_times.push((cpu_seconds(list.publisher.node_id)? - before) / begun.elapsed().as_secs_f64() * 1e3);
    }
    list.publisher.cluster.passed();
    report.add(Row::median_of(MIRRORS, NAME, UNIT, ratios).target(Bound::AtLeast(3.5)))?;
    report.add(Row::median_of(MIRRORS, "the node's processor time meanwhile", "ms per second", node_times))
}

/// The queries that these mirrors answer per second.
async fn rate(list: &PublicList, mirrors: &[Node]) -> Result<f64> {
    let (v1::Shape { round_uid, encoding_digest, .. }, plan) = parts(list.wire(&mirrors[0])?).await?.remove(0);
    // The time that an answer takes does not depend on the query.
    let query = vec![0; plan.query_bytes() as usize].into();
    let request = v1::QueryRequest { round_uid, encoding_digest, query, ..Default::default() };
    let clients = mirrors.iter().flat_map(|mirror| (0..CLIENTS_PER_MIRROR).map(|_| list.wire(mirror)));
    let clients = clients.map(|wire| Ok((wire?.retrieval, request.clone()))).collect::<Result<Vec<_>>>()?;
    let query_for = |time| {
        calls_per_second(clients.iter().cloned(), time, |(mut retrieval, request), _| async move {
            retrieval.query(request).await?;
            Ok(())
        })
    };
    // Opens the connections.
    query_for(Duration::ZERO).await?;
    query_for(TURN).await
}
