//! Signed lists, published with the real command: the bytes of a lookup, and what publishing costs a node and the publisher.

use std::{
    fs::{self, File},
    io::{BufWriter, Write as _},
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Mode, Series, lists::SigningKey};
use silhouette_harness::{binaries::Version, cluster::Cluster, control::Outcome};
use silhouette_report::report::{Bound, Report, Row};
use tempfile::TempDir;
use tokio::time::sleep;

use crate::{
    rounds::configuration,
    series::{NAME, allow_large_lists, key},
    usage::{cpu_seconds, socket_bytes},
};

/// The part of the report.
const PART: &str = "hashed-lists";
const MEBIBYTE: f64 = (1 << 20) as f64;
/// How often the publisher's peak memory is read. It cannot be read once the process has ended.
const SAMPLING_PAUSE: Duration = Duration::from_millis(20);

/// A name that is checked in the list of domains, and its parents. The third is listed.
const SUFFIXES: [&str; 5] =
    ["a.b.site7.tld7.example", "b.site7.tld7.example", "site7.tld7.example", "tld7.example", "example"];

/// Like real lists, this has 400 crowded suffixes, and a third of its names share their parent with about 20 others.
fn domain(number: u64) -> String {
    match number % 3 {
        0 => format!("host{number}.shared{}.example", number / 60),
        _ => format!("site{number}.tld{}.example", number % 400),
    }
}

/// A file of keys, and the key that signs it.
struct Input {
    folder: TempDir,
    key: SigningKey,
}

impl Input {
    fn write(keys: impl Iterator<Item = String>) -> Result<Self> {
        let input = Self { folder: TempDir::new()?, key: SigningKey::generate()? };
        let mut file = BufWriter::new(File::create(input.path("list.txt"))?);
        for key in keys {
            writeln!(file, "{key}")?;
        }
        file.flush()?;
        fs::write(input.path("list.key"), input.key.to_pem())?;
        Ok(input)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }
}

/// Processor time in seconds, and peak memory in MiB.
#[derive(Clone, Copy)]
struct Cost {
    seconds: f64,
    memory: f64,
}

/// One node with a list, and what publishing it has cost.
struct Publication {
    cluster: Cluster,
    node: Cost,
    publisher: Cost,
}

impl Publication {
    /// Publishes a signed list with keys of this kind.
    async fn signed(input: &Input, kind: &str) -> Result<Self> {
        let key = input.path("list.key");
        Self::run(Version::Current, &input.path("list.txt"), &["--keys", kind, "--sign-with", &key.to_string_lossy()])
            .await
    }

    async fn run(version: Version, file: &Path, flags: &[&str]) -> Result<Self> {
        let mut cluster = Cluster::running(version, 1, configuration()).await?;
        allow_large_lists(&cluster.client()?).await?;
        let node_id = cluster.node_mut(0).process()?.id();
        let (before, file) = (cpu_seconds(node_id)?, file.to_string_lossy());
        let arguments = [&["series", "publish", NAME, "--from", &file], flags].concat();
        let child = cluster.control().of_version(version).spawn(&arguments)?;
        let (id, mut memory) = (child.id().context("the publisher runs")?, 0.0);
        while let Some(peak) = peak_memory(id)? {
            memory = peak;
            sleep(SAMPLING_PAUSE).await;
        }
        let publisher = Cost { seconds: cpu_seconds(id)?, memory };
        Outcome::of(&child.wait_with_output().await?)?.succeeded()?;
        cluster.settled().await?;
        let node =
            Cost { seconds: cpu_seconds(node_id)? - before, memory: cluster.node(0).memory()?.peak as f64 / MEBIBYTE };
        Ok(Self { cluster, node, publisher })
    }

    /// The kilobytes on the wire of a new client's first and second check. One of the keys must be listed.
    async fn check_twice(&mut self, verify_with: Option<&Input>, keys: &[&str]) -> Result<[f64; 2]> {
        let mut series: Series = self.cluster.client()?.series(NAME);
        if let Some(input) = verify_with {
            series = series.verified_by([input.key.public_key()])?;
        }
        let (node_id, mut kilobytes) = (self.cluster.node_mut(0).process()?.id(), [0.0; 2]);
        for kilobytes in &mut kilobytes {
            let before = socket_bytes(node_id)?;
            let found = series.get_many(keys.iter().copied()).mode(Mode::Pir).await?;
            ensure!(found.matched.iter().flatten().count() == 1, "the verdict is wrong");
            *kilobytes = (socket_bytes(node_id)? - before) / 1e3;
        }
        Ok(kilobytes)
    }
}

/// A process's peak memory in MiB; `None` once it has ended.
fn peak_memory(id: u32) -> Result<Option<f64>> {
    let status = fs::read_to_string(format!("/proc/{id}/status"))?;
    let kibibytes = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next());
    Ok(kibibytes.map(str::parse::<f64>).transpose()?.map(|kibibytes| kibibytes / 1024.0))
}

/// Measures beside the same keys without `--keys`, which `baseline` publishes and serves.
pub(crate) async fn measure(report: &mut Report, baseline: Version) -> Result<()> {
    let peer = if baseline == Version::Current { "without --keys" } else { "0.4" };
    let ordinary = async |input: &Input| Publication::run(baseline, &input.path("list.txt"), &[]).await;

    let input = Input::write((0..1_000_000).map(domain))?;
    let (mut ours, mut theirs) = (Publication::signed(&input, "domain").await?, ordinary(&input).await?);
    let verified = ours.check_twice(Some(&input), &[&format!("https://{}/login", SUFFIXES[0])]).await?;
    let by_hand = theirs.check_twice(None, &SUFFIXES).await?;
    let checks = [("a new client checks a URL against a million domains", 75.0), ("each further check", 50.0)];
    for (index, (name, goal)) in checks.into_iter().enumerate() {
        let row = Row::new(PART, name, "KB", verified[index]).beside(&format!("{peer}, five lookups"), by_hand[index]);
        report.add(row.goal(Bound::AtMost(goal)))?;
    }
    ours.cluster.passed();
    theirs.cluster.passed();

    let input = Input::write((0..10_000_000).map(key))?;
    let (ours, theirs) = (Publication::signed(&input, "text").await?, ordinary(&input).await?);
    for (who, ours, theirs, goals) in [
        ("the node's", ours.node, theirs.node, [0.3, 0.55]),
        ("the publisher's", ours.publisher, theirs.publisher, [0.5, 0.5]),
    ] {
        let time = Row::new(PART, format!("publishing 10 million keys: {who} processor time"), "s", ours.seconds);
        report.add(time.beside(peer, theirs.seconds).ratio_goal(Bound::AtMost(goals[0])))?;
        let memory = Row::new(PART, format!("publishing 10 million keys: {who} peak memory"), "MiB", ours.memory);
        report.add(memory.beside(peer, theirs.memory).ratio_goal(Bound::AtMost(goals[1])))?;
    }
    ours.cluster.passed();
    theirs.cluster.passed();

    let input = Input::write((0..20_000_000).map(key))?;
    let (mut ours, mut theirs) = (Publication::signed(&input, "text").await?, ordinary(&input).await?);
    let [verified, _] = ours.check_twice(Some(&input), &[&key(7)]).await?;
    let [unverified, _] = theirs.check_twice(None, &[&key(7)]).await?;
    ours.cluster.passed();
    theirs.cluster.passed();
    let row = Row::new(PART, "a new client's first lookup in 20 million keys", "KB", verified);
    report.add(row.beside(peer, unverified).goal(Bound::AtMost(190.0)))
}
