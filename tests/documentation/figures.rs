//! The traffic that the README and the guide give for some flags is what a real client needs with those flags.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_harness::{SlowLink, cluster::Cluster, configuration::Configuration, control::Control};
use silhouette_tests::documentation::page::Page;

/// A figure has two digits, so 1.0 stands for up to 1.05.
const ROUNDING: f64 = 0.05;

/// How often a lookup is made before the test gives up on seeing one that repeats no call.
const TRIES: usize = 5;

/// A number of keys, and further flags of `round get`.
type Lookup = (u32, &'static [&'static str]);

/// It sends the same requests as a library's `get`.
const GET: Lookup = (1, &["--lookups=1"]);

/// The cells of the rows in a generated table, without its header.
fn rows(page: &str, table: &str) -> Result<Vec<Vec<String>>> {
    let text = Page::named(page)?.text;
    let (_, table) = text.split_once(&format!("<!-- generated: {table} -->\n")).context("the table is missing")?;
    let cells = |row: &str| row.trim_matches('|').split('|').map(|cell| cell.trim().to_owned()).collect();
    Ok(table.lines().take_while(|line| line.starts_with('|')).skip(2).map(cells).collect())
}

/// An unoptimised node on a busy machine would otherwise refuse some queries, which the client then sends again.
async fn patient_node() -> Result<Cluster> {
    Cluster::of(1, Configuration::short_times().time("retrieval.waiting_time", Duration::from_mins(10))).await
}

/// Starts a round with the flags that a cell shows as code. Its bound decides the traffic, so a single pair is enough.
async fn publish(control: &Control, round: &str, cell: &str) -> Result<()> {
    let flags = cell.split('`').skip(1).step_by(2).flat_map(str::split_whitespace);
    let start = ["round", "start", round, "--workers=1", "--max-pairs=1048576"];
    control.run(&start.into_iter().chain(flags).collect::<Vec<_>>()).await?.succeeded()?;
    control
        .run_with_input(&["round", "publish", round, "--worker=w0", "--from=-"], "0\t12345678\n")
        .await?
        .succeeded()?;
    control.run(&["round", "wait", round]).await?.succeeded()
}

/// All bytes that a new client sends and receives for this many keys, if no answer is so late that it repeats a call.
async fn count_traffic(cluster: &Cluster, round: &str, (keys, flags): Lookup) -> Result<u64> {
    let input: String = (0..keys).map(|key| key.to_string() + "\n").collect();
    let get = [&["--debug", "round", "get", round, "--from=-", "--no-discovery"], flags].concat();
    for _ in 0..TRIES {
        let link = SlowLink::new(SlowLink::UNLIMITED);
        let reader = Control::new(vec![link.to(cluster.node(0).addresses().client).await?]);
        let outcome = reader.run_with_input(&get, &input).await?;
        ensure!(outcome.stdout.contains("12345678"), "{outcome:?}");
        if !outcome.stderr.contains("attempt failed") {
            return Ok(link.bytes_sent() + link.bytes_received());
        }
        eprintln!("{keys} keys in {round}: {}", outcome.stderr);
    }
    bail!("each lookup of {keys} keys has repeated a call")
}

/// Compares a figure with the traffic of a lookup.
async fn expect_traffic(cluster: &Cluster, round: &str, (keys, flags): Lookup, figure: &str) -> Result<()> {
    let published = match figure.split_once(' ') {
        Some((number, "KB")) => number.parse::<f64>()? * 1e3,
        Some((number, "MB")) => number.parse::<f64>()? * 1e6,
        _ => bail!("{figure:?} is not a number of bytes"),
    };
    let counted = count_traffic(cluster, round, (keys, flags)).await? as f64;
    ensure!((counted / published - 1.0).abs() <= ROUNDING, "{keys} keys take {counted} bytes, not {figure}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_lookup_takes_the_traffic_that_the_readme_gives() -> Result<()> {
    let cluster = patient_node().await?;
    let figures = rows("README.md", "figures")?;
    let [library, command_line, ..] = &figures[..] else { bail!("the first lookups are missing: {figures:?}") };
    // A million values of 8 bytes get this table without flags; see the system test `the_layout_follows_the_content`.
    publish(&cluster.control(), "default", "`--max-value-bytes 8`").await?;
    expect_traffic(&cluster, "default", GET, &library[1]).await?;
    expect_traffic(&cluster, "default", (1, &[]), &command_line[1]).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_flag_saves_the_traffic_that_the_guide_promises() -> Result<()> {
    let cluster = patient_node().await?;
    let tunings = rows("docs/guides/rounds.md", "tunings")?;
    assert_eq!(tunings.len(), 4);
    for (number, row) in tunings.iter().enumerate() {
        let round = format!("tuning-{number}");
        publish(&cluster.control(), &round, &row[0]).await?;
        let lookups: [Lookup; 5] = [(1, &[]), (10, &[]), (100, &[]), (1_000, &[]), GET];
        assert_eq!(row.len(), 1 + lookups.len());
        for (lookup, figure) in lookups.into_iter().zip(&row[1..]) {
            expect_traffic(&cluster, &round, lookup, figure).await.context(row[0].clone())?;
        }
    }
    cluster.passed();
    Ok(())
}
