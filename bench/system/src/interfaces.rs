//! The command line and Python beside the Rust library: publishing, listing and looking up, each with a new client.
//!
//! The libraries have their pairs in memory. The command line's time includes its start, its file and its output.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::{Client, RoundSpec, RoundUid, ValueType};
use silhouette_harness::{binaries::binary, cluster::Cluster, rounds::live_members};
use silhouette_report::{
    parts::{DETAILS, INTERFACES},
    report::{Bound, Report, Row, grouped},
};
use tokio::{io::AsyncReadExt as _, process::Command, time::sleep};

use crate::{
    rounds::{cluster, median},
    usage::peak_memory_bytes,
};

const MILLION: usize = 1_000_000;
const SHORT_KEY_BYTES: usize = 12;
const LONG_KEY_BYTES: usize = 100;
/// The interfaces take turns this often.
const TURNS: usize = 3;
/// The time that the node gets to erase a thousand pairs of a deleted round, which no call shows.
const ERASING: Duration = Duration::from_micros(500);
const PRIVATE: &str = "private";
const PLAIN: &str = "plain";

#[derive(Clone, Copy, PartialEq)]
enum Task {
    Publish,
    /// All pairs of a plain round.
    List,
    /// This many keys, in a round without flags.
    Get(usize),
}

#[derive(Clone, Copy, PartialEq)]
enum Interface {
    Rust,
    Python,
    /// With this `--output`.
    CommandLine(&'static str),
}

/// A node with a private and a plain round of the same pairs, which are also in a file.
struct Setting<'a> {
    node: Cluster,
    endpoint: String,
    python: &'a Path,
    pairs: Vec<(String, i64)>,
    file: PathBuf,
    /// How many rounds have been started for publishing.
    started: usize,
    /// The peak memory and the output of the last command, in MB.
    megabytes: [f64; 2],
}

/// `python` is an interpreter with the optimised package.
pub(crate) async fn measure(report: &mut Report, python: &Path) -> Result<()> {
    for (count, key_bytes) in [1_000, MILLION].into_iter().flat_map(|n| [(n, SHORT_KEY_BYTES), (n, LONG_KEY_BYTES)]) {
        let mut setting = Setting::new(python, vec![key_bytes; count]).await?;
        let mut tasks = vec![Task::Publish, Task::List, Task::Get(1), Task::Get(1_000), Task::Get(count)];
        tasks.dedup();
        let (name, is_large) = (format!("{} keys of {key_bytes} bytes", grouped(count as f64)), count == MILLION);
        let part = if is_large && key_bytes == SHORT_KEY_BYTES { INTERFACES } else { DETAILS };
        let mut listing = f64::NAN;
        for task in tasks {
            let times = setting.medians(task).await?;
            let [(_, rust), (_, in_python), .., (_, table)] = times[..] else { continue };
            for (interface, time) in &times[1..] {
                let is_usual = matches!(interface, Interface::Python | Interface::CommandLine("table"));
                let row = format!("{name}, {}: {}", task.name(), interface.name());
                let row = Row::new(if is_usual { part } else { DETAILS }, row, "ms", *time).beside("Rust", rust);
                report.add(if is_large { row.ratio_target(Bound::AtMost(2.0)) } else { row })?;
            }
            let row =
                |what: &str, unit, figure| Row::new(part, format!("{name}, {}: {what}", task.name()), unit, figure);
            match task {
                Task::Publish if is_large => {
                    let row = row("the command line beside Python", "ms", table).beside("Python", in_python);
                    report.add(row.ratio_target(Bound::AtMost(1.5)))?;
                }
                Task::List => listing = table,
                Task::Get(MILLION) => {
                    let time = row("`round get` beside `round pairs`", "ms", table).beside("`round pairs`", listing);
                    report.add(time.ratio_target(Bound::AtMost(3.0)))?;
                    let memory = row("the memory of `round get`", "MB", setting.megabytes[0]);
                    report.add(if part == INTERFACES { memory.guard(Bound::AtMost(500.0)) } else { memory })?;
                }
                _ => {}
            }
        }
        setting.node.passed();
    }

    let mut lengths = vec![SHORT_KEY_BYTES; 100_000];
    lengths[0] = 1_000;
    let mut setting = Setting::new(python, lengths).await?;
    setting.time(Interface::CommandLine("table"), Task::Get(100_000)).await?;
    let row =
        Row::new(INTERFACES, "100,000 keys, one of 1,000 bytes: the size of their table", "MB", setting.megabytes[1]);
    setting.node.passed();
    report.add(row.guard(Bound::AtMost(4.0)))
}

impl<'a> Setting<'a> {
    async fn new(python: &'a Path, key_lengths: Vec<usize>) -> Result<Self> {
        // The keys are in no order, and their values have up to twelve digits.
        let pair = |(number, length): (u64, usize)| {
            let scrambled = number.wrapping_mul(0x9e37_79b9_7f4b) & 0xffff_ffff_ffff;
            (format!("{:k>length$}", format!("{scrambled:012x}")), scrambled.cast_signed() >> 9)
        };
        let (node, pairs) = (cluster(1).await?, (1..).zip(key_lengths).map(pair).collect::<Vec<_>>());
        let (endpoint, file) = (node.node(0).addresses().client.to_string(), node.folder().join("pairs.tsv"));
        fs::write(&file, pairs.iter().map(|(key, value)| format!("{key}\t{value}\n")).collect::<Vec<_>>().concat())?;
        let setting = Self { node, endpoint, python, pairs, file, started: 0, megabytes: [0.0; 2] };
        let (client, spec) = (setting.node.client()?, RoundSpec::for_workers(1).value_type(ValueType::I64));
        for (id, spec) in [(PRIVATE, spec.clone()), (PLAIN, spec.plain())] {
            let uid = client.start_round(id, &spec).await?.uid;
            setting.publish(&client, uid).await?;
            client.wait(uid).await?;
            setting.settle(uid).await?;
        }
        Ok(setting)
    }

    /// The median milliseconds of each interface: Rust, Python, and the command line, with its default output last.
    async fn medians(&mut self, task: Task) -> Result<Vec<(Interface, f64)>> {
        let outputs: &[_] = if task == Task::Publish { &["table"] } else { &["yaml", "json", "table"] };
        let interfaces = [Interface::Rust, Interface::Python].into_iter();
        let interfaces = interfaces.chain(outputs.iter().copied().map(Interface::CommandLine));
        let mut times: Vec<_> = interfaces.map(|interface| (interface, Vec::new())).collect();
        for _ in 0..TURNS {
            for (interface, times) in &mut times {
                times.push(self.time(*interface, task).await? * 1e3);
            }
        }
        Ok(times.into_iter().map(|(interface, times)| (interface, median(times))).collect())
    }

    /// Returns the task's seconds.
    async fn time(&mut self, interface: Interface, task: Task) -> Result<f64> {
        let (administrator, keys) = (self.node.client()?, if let Task::Get(keys) = task { keys } else { 0 });
        self.started += 1;
        let (id, started) = match task {
            Task::Publish => {
                // The second worker never comes, so that no encoding runs beside the next task.
                let (id, spec) =
                    (format!("open-{}", self.started), RoundSpec::for_workers(2).value_type(ValueType::I64));
                (id.clone(), Some(administrator.start_round(id, &spec).await?.uid))
            }
            Task::List => (PLAIN.to_owned(), None),
            Task::Get(_) => (PRIVATE.to_owned(), None),
        };
        let seconds = match interface {
            Interface::Rust => self.in_rust(task, &id).await?,
            Interface::Python => self.in_python(task, &id, keys).await?,
            Interface::CommandLine(output) => self.on_command_line(task, &id, keys, output).await?,
        };
        if let Some(uid) = started {
            ensure!(administrator.get_round(uid).await?.workers_published == 1, "nothing was published");
            administrator.delete_round(uid).await?;
            sleep(ERASING * (self.pairs.len() / 1_000) as u32).await;
        }
        Ok(seconds)
    }

    async fn in_rust(&self, task: Task, id: &str) -> Result<f64> {
        let number = |value: &[u8]| value.try_into().map_or(0, i64::from_le_bytes);
        let begun = Instant::now();
        let client = Client::builder().endpoint(&self.endpoint).build()?;
        let (sum, count): (i64, _) = match task {
            Task::Publish => (self.publish(&client, client.get_round(id).await?.uid).await.map(|()| 0)?, 0),
            Task::List => (client.pairs(id).await?.iter().map(|(_, value)| number(value)).sum(), self.pairs.len()),
            Task::Get(keys) => {
                let answers = client.get_many(id, self.pairs[..keys].iter().map(|(key, _)| key.as_str())).await?;
                (answers.values().iter().flatten().map(|value| number(value)).sum(), keys)
            }
        };
        let seconds = begun.elapsed().as_secs_f64();
        ensure!(sum == self.pairs[..count].iter().map(|(_, value)| value).sum::<i64>(), "Rust has read wrong values");
        Ok(seconds)
    }

    /// The time that Python needs to build the objects of any such result does not count.
    async fn in_python(&self, task: Task, id: &str, keys: usize) -> Result<f64> {
        let mut python = Command::new(self.python);
        python.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/src/interfaces.py"));
        let output =
            python.args([&self.endpoint, task.verb(), id]).arg(&self.file).arg(keys.to_string()).output().await?;
        let printed = String::from_utf8(output.stdout)?;
        let (seconds, building) = printed.trim().split_once(' ').context(String::from_utf8(output.stderr)?)?;
        Ok((seconds.parse::<f64>()? - building.parse::<f64>()?).max(0.0))
    }

    async fn on_command_line(&mut self, task: Task, id: &str, keys: usize, format: &str) -> Result<f64> {
        let (mut command, key_file) = (Command::new(binary("silhouettectl")?), self.file.with_file_name("keys.txt"));
        fs::write(&key_file, self.pairs[..keys].iter().flat_map(|(key, _)| [key, "\n"]).collect::<String>())?;
        command.args(["--endpoints", &self.endpoint, "--quiet", "--output", format, "round"]);
        match task {
            Task::Publish => command.args(["publish", id, "--worker=w0", "--from"]).arg(&self.file),
            Task::List => command.args(["pairs", id]),
            Task::Get(_) => command.args(["get", id, "--from"]).arg(&key_file),
        };
        // Touched beforehand, so that filling it does not count as the command's time.
        let mut output = vec![1; 200 * self.pairs.len()];
        output.clear();
        let begun = Instant::now();
        let mut child = command.stdout(Stdio::piped()).spawn()?;
        let (pid, mut stdout) = child.id().zip(child.stdout.take()).context("the command has ended")?;
        stdout.read_buf(&mut output).await?;
        // A long output keeps the command waiting at its peak.
        let memory = peak_memory_bytes(pid).ok().flatten().unwrap_or(0);
        stdout.read_to_end(&mut output).await?;
        ensure!(child.wait().await?.success(), "the command has failed");
        let seconds = begun.elapsed().as_secs_f64();
        self.megabytes = [memory as f64 / 1e6, output.len() as f64 / 1e6];
        let is_right = task == Task::Publish || str::from_utf8(&output)?.contains(&self.pairs[0].1.to_string());
        ensure!(is_right, "the command has read wrong values");
        Ok(seconds)
    }

    async fn publish(&self, client: &Client, uid: RoundUid) -> Result<()> {
        client.publish(uid, "w0", self.pairs.iter().map(|(key, value)| (key.as_str(), value.to_le_bytes()))).await?;
        Ok(())
    }

    /// Waits until the node has erased a round's pairs, and so has no more work to do.
    async fn settle(&self, uid: RoundUid) -> Result<()> {
        self.node.node(0).wire()?.destroyed_by(&uid.to_string(), &live_members(&self.node).await?).await
    }
}

impl Task {
    const fn verb(self) -> &'static str {
        match self {
            Self::Publish => "publish",
            Self::List => "list",
            Self::Get(_) => "get",
        }
    }

    fn name(self) -> String {
        if let Self::Get(keys) = self { format!("get {}", grouped(keys as f64)) } else { self.verb().to_owned() }
    }
}

impl Interface {
    fn name(self) -> String {
        match self {
            Self::Rust => "Rust".to_owned(),
            Self::Python => "Python".to_owned(),
            Self::CommandLine("table") => "the command line".to_owned(),
            Self::CommandLine(output) => format!("the command line with `-o {output}`"),
        }
    }
}
