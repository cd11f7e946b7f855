//! Signed lists with the default length of fingerprints: the bytes of checking a URL or an address, and what publishing costs.

use std::net::{Ipv4Addr, Ipv6Addr};

use anyhow::{Result, ensure};
use silhouette_client::Mode;
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::DETAILS,
    report::{Bound, Report, Row, SetGoal},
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

/// A fifth are pages of ten shared hosts, by user, by document and by parameter. The others are pages of sites of their own.
fn write_url(number: u64, lines: &mut Vec<u8>) {
    let (host, id) = (number / 5 % 10, scatter(number));
    let url = match (number % 5, host % 3) {
        (0, 0) => format!("https://shared{host}.example/user{}/repository/raw/{id:x}.exe", number / 500),
        (0, 1) => format!("https://docs.shared{host}.example/forms/d/e/{id:x}/view"),
        (0, _) => format!("https://shared{host}.example/uc?export=download&id={id:x}"),
        _ => format!("http://site{}.tld{}.example/wp-content/{id:x}/login.php", number / 3, number / 3 % 400),
    };
    lines.extend_from_slice(url.as_bytes());
}

/// Nine tenths are IPv4 ranges from /24 to /32, spread evenly. The others are IPv6 ranges of /48 within one /12.
fn write_range(number: u64, lines: &mut Vec<u8>) {
    let (bits, free) = (scatter(number), number % 9);
    let range = match number % 10 {
        9 => format!("{}/48", Ipv6Addr::from_bits(u128::from(0x2a0 << 36 | bits >> 28) << 80)),
        _ => format!("{}/{}", Ipv4Addr::from_bits((bits >> 32 >> free << free) as u32), 32 - free),
    };
    lines.extend_from_slice(range.as_bytes());
}

/// Bits that look random, and are 0 for 0.
const fn scatter(number: u64) -> u64 {
    let word = number.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (word ^ word >> 29).wrapping_mul(0xBF58_476D_1CE4_E5B9)
}

/// The bytes on the wire of a new client's first and second check in each kind of tree, and how a publisher of URLs scales.
pub(crate) async fn measure_domains(report: &mut Report) -> Result<()> {
    let write_domain: fn(u64, &mut Vec<u8>) = write_domain;
    for (kind, write_line, key, what, goals) in [
        (
            "domain",
            write_domain,
            "https://a.b.site7.tld7.example/login",
            "a URL against a million domains",
            [75.0, 50.0],
        ),
        (
            "url",
            write_url,
            "shared0.example/user0/repository/raw/0.exe?a",
            "a URL against a million URLs",
            [80.0, 50.0],
        ),
        ("ip", write_range, "0.0.0.0", "an address against a million ranges", [90.0, 60.0]),
    ] {
        let publisher = Publisher::new(cluster(1).await?)?;
        publisher.publish_signed(&["--keys", kind], 0..1_000_000, write_line).await?;
        let reader = publisher.verified(&publisher.cluster.client()?)?;
        let names = [format!("a new client checks {what}"), format!("each further check of {what}")];
        for (name, most) in names.into_iter().zip(goals) {
            let before = socket_bytes(publisher.node_id)?;
            let found = reader.get_many([key]).mode(Mode::Pir).await?;
            ensure!(found.matched[0].is_some(), "{key} is not listed");
            let kilobytes = (socket_bytes(publisher.node_id)? - before) / 1e3;
            report.add(Row::new(DETAILS, name, "KB", kilobytes).guard(Bound::AtMost(most)))?;
        }
        publisher.cluster.passed();
    }
    measure_growth(report).await
}

async fn measure_growth(report: &mut Report) -> Result<()> {
    let figures = async |urls: u64| {
        let publisher = Publisher::new(cluster(1).await?)?;
        let cost = publisher.publish_signed(&["--keys", "url"], 0..urls, write_url).await?;
        publisher.cluster.passed();
        anyhow::Ok([cost.publisher_seconds, cost.publisher_bytes as f64 / MEBIBYTE])
    };
    let pairs = figures(5_000_000).await?.into_iter().zip(figures(500_000).await?);
    let measures: [(_, _, SetGoal); 2] =
        [("processor time", "s", Row::ratio_target), ("peak memory", "MiB", Row::ratio_guard)];
    for ((what, unit, set_goal), (many, few)) in measures.into_iter().zip(pairs) {
        let row = Row::new(DETAILS, format!("the publisher's {what} for five million URLs"), unit, many);
        report.add(set_goal(row.beside("that for 500,000", few), Bound::AtMost(12.0)))?;
    }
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
    let measures: [(_, _, SetGoal, _); 4] = [
        ("the node's processor time", "s", Row::ratio_target, 0.35),
        ("the node's peak memory", "MiB", Row::ratio_guard, 0.6),
        ("the publisher's processor time", "s", Row::ratio_target, 0.6),
        ("the publisher's peak memory", "MiB", Row::ratio_guard, 0.5),
    ];
    let pairs = figures(true).await?.into_iter().zip(figures(false).await?);
    for ((what, unit, set_goal, most), (signed, ordinary)) in measures.into_iter().zip(pairs) {
        let row = Row::new(DETAILS, format!("publishing 10 million keys: {what}"), unit, signed);
        report.add(set_goal(row.beside("without --keys", ordinary), Bound::AtMost(most)))?;
    }
    Ok(())
}
