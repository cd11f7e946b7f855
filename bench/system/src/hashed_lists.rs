//! Signed lists with the default length of fingerprints: the bytes of checking a URL, and what publishing costs.

use anyhow::{Result, ensure};
use silhouette_client::Mode;
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::{DOMAINS, GUARDS},
    report::{Bound, Report, Row},
};

use crate::{
    rounds::{cluster, configuration},
    signed_list::Publisher,
    usage::socket_bytes,
};

const MEBIBYTE: f64 = (1 << 20) as f64;

/// Like real lists, this has 400 crowded suffixes, and a third of its names share their parent with about 20 others.
fn write_domain(number: u64, lines: &mut Vec<u8>) {
    let domain = match number % 3 {
        0 => format!("host{number}.shared{}.example", number / 60),
        _ => format!("site{number}.tld{}.example", number % 400),
    };
    lines.extend_from_slice(domain.as_bytes());
}

/// The bytes on the wire of a new client's first and second check.
pub(crate) async fn measure_domains(report: &mut Report) -> Result<()> {
    let publisher = Publisher::new(cluster(1).await?)?;
    publisher.publish_signed(&["--keys", "domain"], 0..1_000_000, write_domain).await?;
    let reader = publisher.verified(&publisher.cluster.client()?)?;
    for (name, most) in [("a new client checks a URL against a million domains", 75.0), ("each further check", 50.0)] {
        let before = socket_bytes(publisher.node_id)?;
        let found = reader.get_many(["https://a.b.site7.tld7.example/login"]).mode(Mode::Pir).await?;
        ensure!(found.matched[0].is_some(), "a listed domain is absent");
        let kilobytes = (socket_bytes(publisher.node_id)? - before) / 1e3;
        report.add(Row::new(DOMAINS, name, "KB", kilobytes).goal(Bound::AtMost(most)))?;
    }
    publisher.cluster.passed();
    Ok(())
}

/// Publishes ten million keys as a signed list, and as one without `--keys`.
pub(crate) async fn measure_publishing(report: &mut Report) -> Result<()> {
    const KEYS: u64 = 10_000_000;
    let write_key = |number: u64, lines: &mut Vec<u8>| lines.extend(format!("{number:024}.example").bytes());
    let figures = async |is_signed: bool| {
        let limits = configuration().number("rounds.max_pairs", 2 * KEYS).number("rounds.max_bytes_per_round", 2 << 30);
        let publisher = Publisher::new(Cluster::of(1, limits).await?)?;
        let cost = if is_signed {
            publisher.publish_signed(&["--keys", "text"], 0..KEYS, write_key).await?
        } else {
            publisher.publish(&[], 0..KEYS, write_key).await?
        };
        let node_bytes = publisher.cluster.node(0).memory()?.peak;
        publisher.cluster.passed();
        let [node_memory, publisher_memory] = [node_bytes, cost.publisher_bytes].map(|bytes| bytes as f64 / MEBIBYTE);
        anyhow::Ok([cost.node_seconds, node_memory, cost.publisher_seconds, publisher_memory])
    };
    let measures = [
        ("the node's processor time", "s", 0.35),
        ("the node's peak memory", "MiB", 0.6),
        ("the publisher's processor time", "s", 0.6),
        ("the publisher's peak memory", "MiB", 0.5),
    ];
    let pairs = figures(true).await?.into_iter().zip(figures(false).await?);
    for ((what, unit, most), (signed, ordinary)) in measures.into_iter().zip(pairs) {
        let row = Row::new(GUARDS, format!("publishing 10 million keys: {what}"), unit, signed);
        report.add(row.beside("without --keys", ordinary).ratio_goal(Bound::AtMost(most)))?;
    }
    Ok(())
}
