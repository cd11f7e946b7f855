//! The processor time that three nodes and the command lines of each build take together for typical work.
//!
//! A turn runs the builds in both orders, since the first may leave the machine faster or slower for the second. Each order gets new
//! nodes, so that no process's luck lasts.

use std::{
    fs,
    io::{BufWriter, Write as _},
    ops::Range,
    os::unix::fs::symlink,
    path::Path,
};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use silhouette_client::lists::SigningKey;
use silhouette_harness::cluster::Cluster;
use silhouette_report::{
    parts::DETAILS,
    report::{Bound, Report},
    turns::needs_another_turn,
};
use tokio::process::Command;

use super::{Builds, MAX_RATIO, cluster_of, row_of_pairs};
use crate::{
    rounds::configuration,
    usage::{children_cpu_seconds, cpu_seconds, wait_until_idle},
};

const WORKERS: u32 = 4;
const SMALL_ROUNDS: u32 = 10;
const SMALL_PAIRS: u32 = 250;
const MILLION: u32 = 1_000_000;
const LONG_PAIRS: u32 = 8_192;
const LONG_VALUE_BYTES: usize = 1_024;
const DOWNLOADED_KEYS: u32 = 100_000;
const VERTICES: u32 = 65_536;
const EDGES: u32 = 4 * VERTICES;
const GRAPH_STEPS: u32 = 8;
const LIST_KEYS: u32 = 250_000;
const QUERIED_KEYS: u32 = 500;
const VALUE: &str = "12345678";

/// Groups of command lines, which run one after another. Those of a group run at the same time. No word contains a space.
type Script = Vec<Vec<String>>;

/// Measured steps with their names. Each may depend on those before it, and on the preparation, which is not measured.
struct Workload {
    preparation: Script,
    steps: Vec<(String, Script)>,
}

/// The nodes and the command lines of one build.
struct Installation<'a> {
    programs: &'a Path,
    cluster: Cluster,
}

pub(crate) async fn measure(report: &mut Report, builds: &Builds) -> Result<()> {
    let (release, inputs, key) = (builds.release()?, tempfile::tempdir()?, SigningKey::generate()?);
    write_inputs(inputs.path(), &key)?;
    for workload in workloads(&key) {
        // For each step, the seconds of both builds in each turn.
        let mut steps = vec![Vec::new(); workload.steps.len()];
        while steps.iter().any(|turns| needs_another_turn(turns, MAX_RATIO)) {
            let [old, new] = builds.folders();
            let forwards = measure_in_order([old, new], inputs.path(), &workload).await?;
            let backwards = measure_in_order([new, old], inputs.path(), &workload).await?;
            for (turns, (one, other)) in steps.iter_mut().zip(forwards.into_iter().zip(backwards)) {
                turns.push([one[0].midpoint(other[1]), one[1].midpoint(other[0])]);
            }
        }
        for ((name, _), turns) in workload.steps.iter().zip(steps) {
            let row = row_of_pairs(DETAILS, &format!("{name}: processor time"), "s", &release, &turns);
            report.add(row.ratio_guard(Bound::AtMost(MAX_RATIO)))?;
        }
    }
    Ok(())
}

/// The seconds of each step with the first build, and then with the second.
async fn measure_in_order(builds: [&Path; 2], inputs: &Path, workload: &Workload) -> Result<Vec<[f64; 2]>> {
    let mut first = Installation::prepare(builds[0], inputs, workload).await?;
    let mut second = Installation::prepare(builds[1], inputs, workload).await?;
    let mut seconds = Vec::new();
    for (_, script) in &workload.steps {
        seconds.push([first.measure(script).await?, second.measure(script).await?]);
    }
    first.cluster.passed();
    second.cluster.passed();
    Ok(seconds)
}

impl<'a> Installation<'a> {
    async fn prepare(programs: &'a Path, inputs: &Path, workload: &Workload) -> Result<Self> {
        let mut installation = Self { programs, cluster: cluster_of(programs, 3, configuration()).await? };
        symlink(inputs, installation.cluster.folder().join("inputs"))?;
        installation.measure(&workload.preparation).await?;
        Ok(installation)
    }

    /// The processor time of a script, until the nodes are idle again.
    async fn measure(&mut self, script: &Script) -> Result<f64> {
        let before = self.cpu_seconds()?;
        for group in script {
            try_join_all(group.iter().map(|line| self.run(line))).await?;
        }
        wait_until_idle(&mut self.cluster).await?;
        Ok(self.cpu_seconds()? - before)
    }

    async fn run(&self, line: &str) -> Result<()> {
        let (program, arguments) = line.split_once(' ').context("a command has arguments")?;
        let program = self.programs.join(program);
        let mut command = Command::new(&program);
        command.args(arguments.split(' ')).current_dir(self.cluster.folder()).kill_on_drop(true);
        let output = command.env("SILHOUETTECTL_ENDPOINTS", self.cluster.endpoints().join(",")).output().await;
        let output = output.with_context(|| format!("cannot run {}", program.display()))?;
        let messages = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "`{} {arguments}` failed: {}", program.display(), messages.trim());
        Ok(())
    }

    /// The time that the nodes have used so far, and that of all commands that have ended.
    fn cpu_seconds(&mut self) -> Result<f64> {
        let mut seconds = 0.0;
        for node in 0..self.cluster.nodes().len() {
            let process = self.cluster.node_mut(node).process()?;
            // The other two would do the work more cheaply.
            ensure!(process.status()?.is_none(), "a node of {} has ended", self.programs.display());
            seconds += cpu_seconds(process.id())?;
        }
        Ok(seconds + children_cpu_seconds()?)
    }
}

fn workloads(key: &SigningKey) -> Vec<Workload> {
    let one = |line: &str| vec![vec![line.to_owned()]];
    let of = |steps: Vec<(&str, Script)>| Workload {
        preparation: Vec::new(),
        steps: steps.into_iter().map(|(name, script)| (name.to_owned(), script)).collect(),
    };
    let small_files: Vec<_> = (0..WORKERS).map(|worker| format!("small{worker}")).collect();
    let small = |number| round(&format!("small-{number}"), &small_files, WORKERS * SMALL_PAIRS, VALUE.len());
    let download =
        format!("silhouettectl round get million --from inputs/downloaded.txt --mode download --expect {VALUE}");
    let split = format!(
        "silhouette-graph split inputs/graph.txt --vertices inputs/vertices.txt --workers {WORKERS} --to parts"
    );
    let flags = format!("--run cores --workers {WORKERS} --epsilon 1 --packed --releases {GRAPH_STEPS}");
    let cores = |n| format!("silhouette-graph cores parts/{n}.txt --worker worker-{n} -o {n}.tsv {flags}");
    let publish = |series| format!("silhouettectl series publish {series} --from inputs/list.txt");
    let query = |series| format!("silhouettectl series get {series} --from inputs/queried.txt --mode pir --expect=");
    vec![
        of(vec![(&format!("{SMALL_ROUNDS} small rounds"), (0..SMALL_ROUNDS).flat_map(small).collect())]),
        of(vec![
            ("a round of a million pairs", round("million", &["million".to_owned()], MILLION, VALUE.len())),
            ("downloading that round", one(&download)),
        ]),
        of(vec![("a round of long values", round("long", &["long".to_owned()], LONG_PAIRS, LONG_VALUE_BYTES))]),
        Workload {
            preparation: one(&split),
            ..of(vec![(&format!("{GRAPH_STEPS} graph steps"), vec![(0..WORKERS).map(cores).collect()])])
        },
        of(vec![
            ("publishing an unhashed list", one(&publish("unhashed"))),
            ("querying an unhashed list", one(&query("unhashed"))),
        ]),
        of(vec![
            ("publishing a signed list", one(&format!("{} --keys domain --sign-with inputs/key", publish("signed")))),
            ("querying a signed list", one(&format!("{} --public-key={}", query("signed"), key.public_key()))),
        ]),
    ]
}

/// A round with a worker for each file.
fn round(name: &str, files: &[String], pairs: u32, value_bytes: usize) -> Script {
    let limits = format!("--max-pairs {pairs} --max-key-bytes 16 --fixed-value-bytes {value_bytes}");
    let publish = |file| format!("silhouettectl round publish {name} --worker {file} --from inputs/{file}.tsv");
    vec![
        vec![format!("silhouettectl round start {name} --workers {} {limits}", files.len())],
        files.iter().map(publish).collect(),
        vec![format!("silhouettectl round wait {name}")],
    ]
}

/// Writes the same files in every run, and the key that signs lists.
fn write_inputs(folder: &Path, key: &SigningKey) -> Result<()> {
    let write = |name: &str, numbers: Range<u32>, line: &dyn Fn(u32) -> String| {
        let mut file = BufWriter::new(fs::File::create(folder.join(name))?);
        numbers.map(line).try_for_each(|line| writeln!(file, "{line}"))?;
        file.flush()
    };
    let (name, long_value) = (|number| format!("k{number}.example"), "x".repeat(LONG_VALUE_BYTES));
    let pair = |number| format!("{}\t{VALUE}", name(number));
    for worker in 0..WORKERS {
        write(&format!("small{worker}.tsv"), worker * SMALL_PAIRS..(worker + 1) * SMALL_PAIRS, &pair)?;
    }
    write("million.tsv", 0..MILLION, &pair)?;
    write("long.tsv", 0..LONG_PAIRS, &|number| format!("{}\t{long_value}", name(number)))?;
    write("downloaded.txt", 0..DOWNLOADED_KEYS, &name)?;
    write("list.txt", 0..LIST_KEYS, &name)?;
    write("queried.txt", 0..QUERIED_KEYS, &name)?;
    let other_end = |edge: u32| fastrand::Rng::with_seed(edge.into()).u32(..VERTICES);
    write("graph.txt", 0..EDGES, &|edge| format!("{} {}", edge % VERTICES, other_end(edge)))?;
    write("vertices.txt", 0..VERTICES, &|vertex| vertex.to_string())?;
    Ok(fs::write(folder.join("key"), key.to_pem())?)
}
