//! The data that released versions left behind opens whole, and their unfinished rounds and graph runs continue.
//!
//! Each archive holds the data directories `node1` to `node3` of one cluster. Never create an archive again: its value is
//! that an earlier program wrote it. A new format gets a new archive.
//!
//! | archive | written by | contents |
//! |---|---|---|
//! | `format-1.tar.xz` | 0.1 (cd1cf39) | cluster version 1: encodings in plaintext, no watermark |
//! | `format-2.tar.xz` | 0.2 (44871a4) | cluster version 3, and the parts, ledgers and results of two graph workers |

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr, TcpListener},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use silhouette_client::{Downloads, Mode, Phase, RoundSpec};
use silhouette_graph::Ledger;
use silhouette_harness::{
    addresses::Addresses, binaries::binary, cluster::Cluster, configuration::Configuration, needs, needs::Need,
    rounds::Pairs, waiting::within,
};
use silhouette_tests::system::states::States;
use tokio::process::Command;

/// The stored members know each other by fixed ports, so only one archive can be open on a machine at a time. The test
/// that listens on this port may use them.
const LOCK_PORT: u16 = 27_610;

/// How long other tests may hold those ports.
const LOCK_TIME_LIMIT: Duration = Duration::from_mins(10);

/// Current nodes that run on the data of an archive.
struct Opened {
    cluster: Cluster,
    /// The archive's other files.
    files: PathBuf,
    /// Declared last, so that it is released after the nodes have ended.
    _lock: TcpListener,
}

impl Opened {
    async fn from_archive(name: &str) -> Result<Self> {
        let local = |port: u16| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let lock = within(LOCK_TIME_LIMIT, &format!("port {LOCK_PORT} is free"), async || {
            Ok(TcpListener::bind(local(LOCK_PORT))?)
        })
        .await?;
        let mut cluster = Cluster::unstarted(3, Configuration::short_times())?;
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
        cluster.start_all().await?;
        cluster.settled().await?;
        Ok(Self { cluster, files, _lock: lock })
    }

    /// Checks that the cluster has exactly these rounds, oldest first.
    async fn has_rounds(&self, expected: &[(&str, Phase)]) -> Result<()> {
        let rounds = self.cluster.client()?.list_rounds().await?;
        assert_eq!(rounds.iter().map(|round| (round.id.as_str(), round.phase)).collect::<Vec<_>>(), expected);
        Ok(())
    }

    /// Checks that each node returns these values: all of them by download, and some by private queries.
    async fn has_values(&self, id: &str, pairs: &Pairs) -> Result<()> {
        const QUERIED: usize = 8;
        let client = self.cluster.client()?;
        let round = client.wait(client.get_round(id).await?.uid).await?;
        self.cluster.settled().await?;
        let mut lookups = vec![(Mode::Pir, pairs.iter().step_by(pairs.len().div_ceil(QUERIED)).cloned().collect())];
        if round.spec.downloads == Downloads::Allowed {
            lookups.push((Mode::Download, pairs.clone()));
        }
        for (index, node) in self.cluster.nodes().iter().enumerate() {
            for (mode, pairs) in &lookups {
                let (keys, values): (Vec<_>, Vec<_>) =
                    pairs.iter().map(|(key, value)| (key.clone(), Some(value.clone()))).unzip();
                let answers = self.cluster.client_of(index)?.get_many(round.uid, keys).mode(*mode).await?;
                ensure!(answers.into_values() == values, "{} has other values of {id} by {mode:?}", node.name());
            }
        }
        Ok(())
    }

    /// Checks the three rounds that both archives have, and completes the one that is open.
    async fn has_the_common_rounds(&self) -> Result<()> {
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
            assert_eq!((published.already, published.unchecked), (worker < 2, false), "worker {worker}");
        }
        self.has_values("open/half", &pairs).await
    }

    /// Runs both graph workers, and returns their results.
    async fn compute_cores(&self, run: &str) -> Result<Vec<String>> {
        let work = async |worker: usize| {
            let results = self.files.join(format!("continued-{run}-{worker}.tsv"));
            let output = Command::new(binary("silhouette-graph")?)
                .arg("cores")
                .arg(self.files.join(format!("parts/{worker}.txt")))
                .args(["--run", run, "--worker", &format!("worker-{worker}"), "--workers", "2", "--epsilon", "0.5"])
                .args(["--endpoints", &self.cluster.endpoints().join(","), "--timeout", "1m", "--output"])
                .arg(&results)
                .stdin(Stdio::null())
                .kill_on_drop(true)
                .output()
                .await?;
            ensure!(output.status.success(), "worker {worker} of run {run}: {output:?}");
            Ok(fs::read_to_string(results)?)
        };
        try_join_all([work(0), work(1)]).await
    }

    /// The pairs that a graph worker drew for its release of this number. It has every second of 34 vertices.
    fn release(&self, worker: usize, number: usize) -> Result<Pairs> {
        let values = fs::read(self.files.join(format!("parts/{worker}.ledger/releases/{number}")))?;
        let keys = (worker..34).step_by(2).map(|vertex| format!("vertex-{vertex}").into_bytes());
        Ok(keys.zip(values.chunks(size_of::<i64>()).map(<[u8]>::to_vec)).collect())
    }

    /// Checks how much of its budget each graph worker has spent.
    fn has_spent(&self, epsilons: [&str; 2]) -> Result<()> {
        for (worker, epsilon) in epsilons.into_iter().enumerate() {
            let ledger = Ledger::open(self.files.join(format!("parts/{worker}.ledger")))?;
            assert_eq!(ledger.spent(), epsilon.parse()?, "worker {worker}");
        }
        Ok(())
    }

    async fn passed(self) -> Result<()> {
        States::new([1; 32]).are_equal(&self.cluster).await?;
        self.cluster.passed();
        Ok(())
    }
}

/// The pairs `PREFIXk` for these `k`, with values in decimal digits.
fn text_pairs(prefix: &str, numbers: std::ops::Range<u64>, value: impl Fn(u64) -> u64) -> Pairs {
    numbers.map(|k| (format!("{prefix}{k}").into_bytes(), value(k).to_string().into_bytes())).collect()
}

/// GNU tar leaves decompression to another program; the tar of macOS does not.
const UNPACKER: Need = Need::Program(if cfg!(target_os = "macos") { "tar" } else { "xz" });

#[tokio::test(flavor = "multi_thread")]
async fn the_rounds_of_format_1_open_and_continue() -> Result<()> {
    needs!(UNPACKER);
    let opened = Opened::from_archive("format-1.tar.xz").await?;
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

    let reused = client.start_round("deleted/one", &RoundSpec::for_workers(1)).await;
    assert_eq!(reused.err().context("the id of a deleted round was reused")?.reason(), "ROUND_ID_RETIRED");

    // Raising the cluster version encrypts the stored encodings.
    opened.cluster.control().run(&["cluster", "upgrade", "--yes"]).await?.succeeded()?;
    opened.has_values("ready/fixed", &fixed).await.context("after the upgrade")?;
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
    opened.has_spent(["0.75", "0.5"])?;

    // Of this run, only worker 0 has published its first release. It is neither drawn nor charged again.
    let drawn = opened.release(0, 2)?;
    opened.compute_cores("half").await?;
    opened.has_spent(["1", "1"])?;
    opened.has_values("half/degrees", &[drawn, opened.release(1, 2)?].concat()).await?;
    opened.passed().await
}
