//! The data that released versions left behind opens whole, and their unfinished rounds and graph runs continue.
//! Nobody runs `cluster upgrade`: the nodes convert their files, and the leader raises the cluster's version.
//!
//! Each archive holds the data directories `node1` to `node3` of one cluster. Never create an archive again: its value is
//! that an earlier program wrote it. A new format gets a new archive.
//!
//! | archive | written by | contents |
//! |---|---|---|
//! | `format-1.tar.xz` | 0.1 (cd1cf39) | cluster version 1: encodings in plaintext, no watermark |
//! | `format-2.tar.xz` | 0.2 (44871a4) | cluster version 3, and the parts, ledgers and results of two graph workers |
//! | `format-3.tar.xz` | 0.3 (783c33ba) | cluster version 4, killed: journals, payloads, changed limits, an unfinished upload, a packed graph run |
//! | `format-4.tar.xz` | 0.4 (c71060cc) | cluster version 5, killed: series, small hints, plain rounds, keys in one file, Ready rounds without files, a member that is behind, keyed ledgers |
//! | `format-5.tar.xz` | 0.5 (d82d2b70) | cluster version 6, killed: hashed lists of each kind, signatures, parts, the rounds of killed publishers, a member that is behind, a half-finished graph run |
//! | `format-6.tar.xz` | 0.6 (3aa3037d) | cluster version 7, killed: URLs, ranges, holes, several sources, shared seeds, a spare list, a rollback that one member has yet to apply, a revocation |
//! | `format-7.tar.xz` | 0.7 (d94da2fa) | cluster version 7, killed: manifests with the sizes of allowlists, and a finished and a half-finished graph run that denoise |
//! | `format-8.tar.xz` | 0.8 (5f3fdd8e) | cluster version 7, killed: a finished graph run with a ceiling, and a member that has stopped because it is ahead of its leader |
//! | `format-9.tar.xz` | 0.9 (8f41818d) | cluster version 7, killed: rounds of each kind with default flags, ended rounds, a recovered cluster, and a survivor that was killed during its recovery |
//! | `format-10.tar.xz` | 0.10 (ebb55650) | cluster version 8, killed: chosen layouts, receipts, rounds that are small, have grown or could not grow, a member that is behind, and two members that a survivor has given up |

mod conversion;
mod format_10;
mod format_5;
mod format_6;
mod format_7;
mod format_8;
mod format_9;

use std::{
    collections::BTreeMap,
    fs,
    net::{Ipv4Addr, SocketAddr, TcpListener},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::{Buf as _, Bytes};
use futures::future::try_join_all;
use prost::Message as _;
use serde_json::Value;
use silhouette_client::{Downloads, Limits, Mode, Phase, RoundSpec, ValueType};
use silhouette_graph::Ledger;
use silhouette_harness::{
    addresses::Addresses, binaries::binary, cluster::Cluster, configuration::Configuration, needs, needs::Need,
    rounds::Pairs, waiting::within,
};
use silhouette_proto::{
    MINIMUM_VERSION,
    v1::{self, publish_values_response::Event},
};
use silhouette_tests::system::states::States;
use tokio::process::Command;

use self::conversion::is_converted;
pub(crate) use self::conversion::{converted, key_files};

/// The stored members know each other by fixed ports, so only one archive can be open on a machine at a time. The test
/// that listens on this port may use them.
const LOCK_PORT: u16 = 27_610;

/// How long other tests may hold those ports.
const LOCK_TIME_LIMIT: Duration = Duration::from_mins(10);

/// The graph workers of format 2, and those of later formats.
const NUMBERED_WORKERS: [&str; 2] = ["0", "1"];
const NAMED_WORKERS: [&str; 2] = ["north", "south"];

/// Current nodes that run on the data of an archive.
pub(crate) struct Opened {
    pub(crate) cluster: Cluster,
    /// The archive's other files.
    files: PathBuf,
    /// Declared last, so that it is released after the nodes have ended.
    _lock: TcpListener,
}

impl Opened {
    async fn from_archive(name: &str) -> Result<Self> {
        let mut opened = Self::unpack(name, Configuration::short_times()).await?;
        opened.start().await?;
        Ok(opened)
    }

    /// Nodes that have the archive's data, and do not run yet.
    pub(crate) async fn unpack(name: &str, configuration: Configuration) -> Result<Self> {
        let local = |port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let lock = within(LOCK_TIME_LIMIT, &format!("port {LOCK_PORT} is free"), async || {
            Ok(TcpListener::bind(local(LOCK_PORT))?)
        })
        .await?;
        let mut cluster = Cluster::unstarted(3, configuration)?;
        let files = cluster.folder().join("archive");
        fs::create_dir(&files)?;
        let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join("system/released_data_opens_whole").join(name);
        let unpacked = Command::new("tar").arg("-xf").arg(archive).arg("-C").arg(&files).output().await;
        let unpacked = unpacked.context("cannot run tar")?;
        ensure!(unpacked.status.success(), "cannot unpack {name}: {}", String::from_utf8_lossy(&unpacked.stderr));
        for (index, number) in (0..3).zip(1..) {
            let node = cluster.node_mut(index);
            fs::rename(files.join(node.name()), node.data())?;
            let [client, peer, http] = [27_610, 27_620, 27_630].map(|base| local(base + number));
            node.move_to(Addresses { client, peer, http });
        }
        Ok(Self { cluster, files, _lock: lock })
    }

    /// Gives a node that does not run another data directory of the archive.
    fn replace_data(&self, index: usize, directory: &str) -> Result<()> {
        let data = self.cluster.node(index).data();
        fs::remove_dir_all(data)?;
        Ok(fs::rename(self.files.join(directory), data)?)
    }

    /// Starts the nodes that do not run, and waits until the cluster has raised its version and every node has converted its files.
    pub(crate) async fn start(&mut self) -> Result<()> {
        for index in 0..3 {
            if !self.cluster.node(index).is_up() {
                self.cluster.node_mut(index).start().await?;
            }
        }
        self.cluster.reaches_version(MINIMUM_VERSION).await?;
        self.cluster.settled().await?;
        for node in self.cluster.nodes() {
            converted(node.data()).await?;
        }
        Ok(())
    }

    /// Checks that the cluster has exactly these rounds, oldest first.
    async fn has_rounds(&self, expected: &[(&str, Phase)]) -> Result<()> {
        let rounds = self.cluster.client()?.list_rounds().await?;
        assert_eq!(rounds.iter().map(|round| (round.id.as_str(), round.phase)).collect::<Vec<_>>(), expected);
        Ok(())
    }

    /// Checks that every round is as the release listed it in `rounds.json`.
    async fn has_the_listed_rounds(&self) -> Result<()> {
        let mut found = self.cluster.control().json(&["round", "list"]).await?;
        // The releases listed the default where the number was left out.
        for round in found.as_array_mut().into_iter().flatten() {
            if round["spec"]["expectedLookups"].is_null() {
                round["spec"]["expectedLookups"] = RoundSpec::DEFAULT_EXPECTED_LOOKUPS.into();
            }
        }
        let expected: Vec<Value> = serde_json::from_slice(&fs::read(self.files.join("rounds.json"))?)?;
        assert_eq!(found.as_array().map(Vec::len), Some(expected.len()));
        for (index, round) in expected.iter().enumerate() {
            for field in ["roundId", "roundUid", "phase", "spec", "workersPublished", "encodingDigest"] {
                assert_eq!(found[index].get(field), Some(&round[field]), "{field} of {}", round["roundId"]);
            }
            for (field, value) in round["hashedList"].as_object().into_iter().flatten() {
                assert_eq!(&found[index]["hashedList"][field], value, "{field} of {}", round["roundId"]);
            }
        }
        Ok(())
    }

    /// Checks that each running node returns these values: all of them by download, and some by private queries.
    pub(crate) async fn has_values(&self, id: &str, pairs: &Pairs) -> Result<()> {
        const QUERIED: usize = 8;
        let client = self.cluster.client()?;
        let round = client.wait(client.get_round(id).await?.uid).await?;
        self.cluster.settled().await?;
        let mut lookups = Vec::new();
        if !round.spec.plain {
            lookups.push((Mode::Pir, pairs.iter().step_by(pairs.len().div_ceil(QUERIED)).cloned().collect()));
        }
        if round.spec.downloads == Downloads::Allowed {
            lookups.push((Mode::Download, pairs.clone()));
        }
        for (index, node) in self.cluster.nodes().iter().enumerate().filter(|(_, node)| node.is_up()) {
            for (mode, pairs) in &lookups {
                let (keys, values): (Vec<_>, Vec<_>) =
                    pairs.iter().map(|(key, value)| (key.clone(), Some(value.clone()))).unzip();
                let answers = self.cluster.client_of(index)?.get_many(round.uid, keys).mode(*mode).await?;
                ensure!(answers.into_values() == values, "{} has other values of {id} by {mode:?}", node.name());
            }
        }
        Ok(())
    }

    /// Checks that the ids of these deleted rounds cannot be used again.
    async fn has_retired(&self, ids: &[&str]) -> Result<()> {
        for id in ids {
            let reused = self.cluster.client()?.start_round(*id, &RoundSpec::for_workers(1)).await;
            assert_eq!(reused.err().with_context(|| format!("the id {id} was reused"))?.reason(), "ROUND_ID_RETIRED");
        }
        Ok(())
    }

    /// Checks the three rounds that formats 1 and 2 have, and completes the one that is open.
    pub(crate) async fn has_the_common_rounds(&self) -> Result<()> {
        self.has_values("ready/small", &text_pairs("vertex-", 0..1_000, |k| k * k % 97)).await?;
        let last = [("x", "1"), ("y", "2"), ("z", "2")].map(|(key, value)| (key.into(), value.into()));
        self.has_values("ready/last", &last.to_vec()).await?;

        // The first two of four workers have published, and repeating that changes nothing.
        let client = self.cluster.client()?;
        let uid = client.get_round("open/half").await?.uid;
        let pairs = text_pairs("vertex-", 0..400, |k| k + 1);
        for worker in 0..4 {
            let own: Pairs = pairs.iter().skip(worker).step_by(4).cloned().collect();
            let published = client.publish(uid, format!("w{worker}"), own).await?;
            assert_eq!(published.already, worker < 2, "worker {worker}");
        }
        self.has_values("open/half", &pairs).await
    }

    /// Runs both graph workers, and returns their results.
    async fn compute_cores(&self, run: &str) -> Result<Vec<String>> {
        let work = async |worker: usize| {
            let line = format!("parts/{worker}.txt --run {run} --worker worker-{worker} --workers 2 --epsilon 0.5");
            self.work(&line, &format!("continued-{run}-{worker}.tsv")).await
        };
        try_join_all([work(0), work(1)]).await
    }

    /// Runs the graph workers of format 3 and later, and returns their results.
    async fn compute_packed_cores(&self, run: &str) -> Result<Vec<String>> {
        let work = async |name: &str| {
            let join = format!("--run {run} --worker {name} --workers north,south");
            let line = format!("parts/{name}.txt {join} --epsilon 0.5 --packed");
            self.work(&line, &format!("continued-{run}-{name}.csv")).await
        };
        try_join_all(NAMED_WORKERS.map(work)).await
    }

    /// Checks that their finished run still has its values, and gives its results again.
    async fn has_the_packed_run(&self) -> Result<()> {
        let values: BTreeMap<String, BTreeMap<String, BTreeMap<String, String>>> =
            serde_json::from_slice(&fs::read(self.files.join("graph-values.json"))?)?;
        for (id, blocks) in values {
            let pair =
                |(key, value): (String, BTreeMap<_, _>)| Ok((key.into_bytes(), STANDARD.decode(&value["base64"])?));
            self.has_values(&id, &blocks.into_iter().map(pair).collect::<Result<_>>()?).await?;
        }
        for (name, results) in NAMED_WORKERS.into_iter().zip(self.compute_packed_cores("done").await?) {
            assert_eq!(results, fs::read_to_string(self.files.join(format!("done-{name}.csv")))?);
        }
        Ok(())
    }

    /// Computes core numbers with these arguments, and returns what it has written to the file `results`.
    async fn work(&self, arguments: &str, results: &str) -> Result<String> {
        let output = Command::new(binary("silhouette-graph")?)
            .arg("cores")
            .args(arguments.split(' '))
            .args(["--timeout", "1m", "--output", results])
            .args(["--endpoints", &self.cluster.endpoints().join(",")])
            .current_dir(&self.files)
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output()
            .await?;
        ensure!(output.status.success(), "cores {arguments}: {output:?}");
        Ok(fs::read_to_string(self.files.join(results))?)
    }

    /// The pairs that a graph worker drew for its release of this number. It has every second of 34 vertices.
    fn release(&self, worker: usize, number: usize) -> Result<Pairs> {
        let values = fs::read(self.files.join(format!("parts/{worker}.ledger/releases/{number}")))?;
        let keys = (worker..34).step_by(2).map(|vertex| format!("vertex-{vertex}").into_bytes());
        Ok(keys.zip(values.chunks(size_of::<i64>()).map(<[u8]>::to_vec)).collect())
    }

    /// Checks how much of its budget each graph worker has spent.
    fn has_spent(&self, workers: [&str; 2], epsilons: [&str; 2]) -> Result<()> {
        for (worker, epsilon) in workers.into_iter().zip(epsilons) {
            let ledger = Ledger::open(self.files.join(format!("parts/{worker}.ledger")))?;
            assert_eq!(ledger.spent(), epsilon.parse()?, "worker {worker}");
        }
        Ok(())
    }

    /// Checks that the members agree, and that they have written the new rounds in the newest formats.
    pub(crate) async fn passed(self) -> Result<()> {
        self.cluster.nodes().iter().try_for_each(|node| is_converted(node.data()))?;
        States::new([1; 32]).are_equal(&self.cluster).await?;
        self.cluster.passed();
        Ok(())
    }
}

/// The pairs `PREFIXk` for these `k`, with values in decimal digits.
pub(crate) fn text_pairs(prefix: &str, numbers: std::ops::Range<u64>, value: impl Fn(u64) -> u64) -> Pairs {
    numbers.map(|k| (format!("{prefix}{k}").into_bytes(), value(k).to_string().into_bytes())).collect()
}

/// GNU tar leaves decompression to another program; the tar of macOS does not.
pub(crate) const UNPACKER: Need = Need::Program(if cfg!(target_os = "macos") { "tar" } else { "xz" });

#[tokio::test(flavor = "multi_thread")]
async fn the_rounds_of_format_1_open_and_continue() -> Result<()> {
    needs!(UNPACKER);
    format_1_continues(Opened::from_archive("format-1.tar.xz").await?).await
}

async fn format_1_continues(opened: Opened) -> Result<()> {
    let rounds = [
        ("ready/small", Phase::Ready),
        ("ready/fixed", Phase::Ready),
        ("ready/last", Phase::Ready),
        ("open/half", Phase::Open),
        ("open/named", Phase::Open),
        ("failed/late", Phase::Failed),
    ];
    opened.has_rounds(&rounds).await?;
    opened.has_the_common_rounds().await?;
    let fixed: Pairs = (0..500_u64).map(|k| (format!("k{k}").into_bytes(), k.to_le_bytes().to_vec())).collect();
    opened.has_values("ready/fixed", &fixed).await?;

    // In this round the first value of a key wins, and the worker alice has published one for `k`.
    let client = opened.cluster.client()?;
    let named = client.get_round("open/named").await?.uid;
    client.publish(named, "bob", [("k", "from-bob"), ("other", "from-bob")]).await?;
    let pairs = [("k", "from-alice"), ("other", "from-bob")].map(|(key, value)| (key.into(), value.into()));
    opened.has_values("open/named", &pairs.to_vec()).await?;

    opened.has_retired(&["deleted/one"]).await?;
    opened.passed().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rounds_and_graph_runs_of_format_2_open_and_continue() -> Result<()> {
    needs!(UNPACKER);
    let opened = Opened::from_archive("format-2.tar.xz").await?;
    let rounds = [
        ("ready/small", Phase::Ready),
        ("ready/untagged", Phase::Ready),
        ("ready/last", Phase::Ready),
        ("open/half", Phase::Open),
        ("done/degrees", Phase::Ready),
        ("done/h-indices-1", Phase::Ready),
        ("half/degrees", Phase::Open),
    ];
    opened.has_rounds(&rounds).await?;
    opened.has_the_common_rounds().await?;
    opened.has_values("ready/untagged", &text_pairs("k", 0..500, |k| 10 + k % 90)).await?;
    for (number, id) in ["done/degrees", "done/h-indices-1"].into_iter().enumerate() {
        opened.has_values(id, &[opened.release(0, number)?, opened.release(1, number)?].concat()).await?;
    }

    // A finished run gives its results again, and costs nothing.
    for (worker, results) in opened.compute_cores("done").await?.into_iter().enumerate() {
        assert_eq!(results, fs::read_to_string(opened.files.join(format!("done-{worker}.tsv")))?);
    }
    opened.has_spent(NUMBERED_WORKERS, ["0.75", "0.5"])?;

    // Of this run, only worker 0 has published its first release. It is neither drawn nor charged again.
    let drawn = opened.release(0, 2)?;
    opened.compute_cores("half").await?;
    opened.has_spent(NUMBERED_WORKERS, ["1", "1"])?;
    opened.has_values("half/degrees", &[drawn, opened.release(1, 2)?].concat()).await?;
    opened.passed().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rounds_uploads_and_graph_runs_of_format_3_open_and_continue() -> Result<()> {
    needs!(UNPACKER);
    format_3_continues(Opened::from_archive("format-3.tar.xz").await?).await
}

async fn format_3_continues(opened: Opened) -> Result<()> {
    let rounds = [
        ("ready/typed", Phase::Ready),
        ("failed/late", Phase::Failed),
        ("done/degrees", Phase::Ready),
        ("done/h-indices-1", Phase::Ready),
        ("open/journal", Phase::Open),
        ("open/upload", Phase::Open),
    ];
    opened.has_rounds(&rounds).await?;
    let client = opened.cluster.client()?;
    let limits = client.cluster().check_limits(&Limits::new()).await?;
    assert_eq!([limits["max_pairs"], limits["max_key_bytes"], limits["max_open_rounds"]], [2_000_000, 2_048, 32]);
    opened.has_retired(&["gone/deleted", "gone/later"]).await?;

    assert_eq!(client.get_round("ready/typed").await?.spec.value_type, Some(ValueType::F64));
    let typed = (0..200).map(|k| (format!("k{k}").into_bytes(), (f64::from(k) / 4.0 - 10.0).to_le_bytes().to_vec()));
    opened.has_values("ready/typed", &typed.collect()).await?;

    // Four of five workers have published. The last one cannot take one of their keys, and the round has its own limits.
    let journal = client.get_round("open/journal").await?.uid;
    let conflict = client.publish(journal, "w4", [("vertex-7", "0")]).await;
    assert_eq!(conflict.err().context("a published key was taken again")?.reason(), "KEY_CONFLICT");
    let last = (vec![b'M'; 2_000], b"longest".to_vec());
    client.publish(journal, "w4", [last.clone()]).await?;
    let pairs =
        [text_pairs("vertex-", 0..2_010, |k| k + 1), vec![(vec![b'L'; 1_500], b"long".to_vec()), last]].concat();
    opened.has_values("open/journal", &pairs).await?;

    // The rest of the unfinished upload, as the body of a call: each message follows a flag and its length.
    let mut body = Bytes::from(fs::read(opened.files.join("upload-rest.grpc"))?);
    let mut messages = Vec::new();
    while body.try_get_u8().is_ok() {
        let length = body.try_get_u32()? as usize;
        messages.push(v1::PublishValuesRequest::decode(body.split_to(length))?);
    }
    let events = opened.cluster.node(opened.cluster.leader().await?).wire()?.stream(messages).await?;
    ensure!(matches!(events[0], Event::Resume(v1::Resume { next_sequence: 2, .. })), "{events:?}");
    opened.has_values("open/upload", &text_pairs("upload-", 0..1_100, |k| 3 * k)).await?;

    opened.has_the_packed_run().await?;
    opened.has_spent(NAMED_WORKERS, ["0.5", "0.5"])?;
    opened.passed().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rounds_and_graph_runs_of_format_4_open_and_continue() -> Result<()> {
    needs!(UNPACKER);
    let opened = Opened::from_archive("format-4.tar.xz").await?;
    // This includes the digests of the two rounds whose files no node had stored.
    opened.has_the_listed_rounds().await?;
    opened.has_retired(&["blocklist/1", "prices/2", "done/agreement-1", "done/agreement-1/confirmation"]).await?;
    opened.has_values("ready/plain", &text_pairs("vertex-", 0..1_000, |k| k * k % 97)).await?;
    for id in ["unstored/small-hint", "unstored/plain"] {
        opened.has_values(id, &text_pairs("k", 0..300, |k| 7 * k)).await?;
    }

    // w0 has published in one entry, and w1 in a stream without a content digest. Repeating either changes nothing.
    let client = opened.cluster.client()?;
    let half = client.get_round("open/half").await?.uid;
    for (worker, numbers) in [("w0", 0..2_000), ("w1", 2_000..2_100), ("w2", 2_100..2_200)] {
        let published = client.publish(half, worker, text_pairs("vertex-", numbers, |k| k + 1)).await?;
        assert_eq!(published.already, worker != "w2", "{worker}");
    }
    opened.has_values("open/half", &text_pairs("vertex-", 0..2_200, |k| k + 1)).await?;

    opened.has_the_packed_run().await?;
    opened.has_spent(NAMED_WORKERS, ["0.75", "0.5"])?;
    // Of this run, only north has published its first release. It is neither drawn nor charged again.
    let drawn = [5_i16, 12, -1, 7, 10, 0].map(i16::to_le_bytes).concat();
    opened.compute_packed_cores("half").await?;
    opened.has_spent(NAMED_WORKERS, ["1", "1"])?;
    opened.has_values("half/degrees", &vec![("block-0-0".into(), drawn)]).await?;
    opened.passed().await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_series_of_format_4_open_and_continue() -> Result<()> {
    needs!(UNPACKER);
    let opened = Opened::from_archive("format-4.tar.xz").await?;
    let site = |k: usize, value: &str| (format!("site-{k}.example").into_bytes(), value.as_bytes().to_vec());
    opened.has_values("blocklist/2", &(0..1_000).map(|k| site(k, "")).collect()).await?;
    let verdicts = (500..1_500).map(|k| site(k, ["malware", "phishing", "spam"][k % 3]));
    opened.has_values("blocklist/3", &verdicts.collect()).await?;
    let items = (0..200).map(|k| (format!("item-{k}").into_bytes(), (f64::from(k) / 4.0).to_le_bytes().to_vec()));
    opened.has_values("prices/1", &items.collect()).await?;

    let client = opened.cluster.client()?;
    let (blocklist, prices) = (client.series("blocklist"), client.series("prices"));
    assert_eq!(blocklist.get("site-0.example").await?, None);
    assert_eq!(blocklist.get("site-600.example").await?, Some("malware".into()));
    assert_eq!(prices.get("item-2").await?, Some(0.5_f64.to_le_bytes().into()));

    // A new list prunes the oldest, and a rollback returns to the one that was in service.
    blocklist.publish([site(600, "cleared")]).await?;
    opened.has_values("blocklist/4", &vec![site(600, "cleared")]).await?;
    opened.has_retired(&["blocklist/2"]).await?;
    blocklist.rollback().await?;
    assert_eq!(blocklist.get("site-600.example").await?, Some("malware".into()));
    // The number of the list that 0.4 rolled back is not used again.
    prices.publish([("item-2", "free")]).await?;
    opened.has_values("prices/3", &vec![("item-2".into(), "free".into())]).await?;
    opened.passed().await
}
