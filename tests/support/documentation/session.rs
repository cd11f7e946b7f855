//! Runs the commands of a page in one shell, with a private network, process table and /tmp. That needs root on Linux.
//!
//! So pages use the ports and folders that their readers use, several may run at once, and whatever they leave running
//! ends with them. A reader has only one machine and one shell, so a page fails if it leaves anything that would disturb the next.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command as Program, Stdio},
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use regex::Regex;
use silhouette_harness::control::without_wait_notice;
use silhouette_harness::{binaries::binary, process::Process};
use tempfile::TempDir;

use super::{
    blocks::Command,
    expectation::{masked, matches},
    page::{Page, root},
};

/// How long a page may take. It is generous, because only a command that hangs takes that long.
const TIME_LIMIT: Duration = Duration::from_mins(4);

/// The folder with the tools that pages use, such as `grpcurl`; `make tools` fills it.
const TOOLS: &str = "SILHOUETTE_TOOLS";

/// The files of a clone that pages use.
const EXAMPLES: [&str; 2] = ["graph/examples/friends.txt", "deploy/examples/agent/check.go"];

/// Runs within the page's own namespaces, with the page's scratch folder and the folders of programs as arguments. The
/// scratch folder becomes /tmp. Each command is read from a file into this one shell, so that variables and
/// jobs stay, and its output, also that of jobs which it began, goes to a file of its own. What the commands have left behind
/// goes to the file `leftovers`.
const SHELL: &str = r#"
set -eu
ip link set lo up
mkdir -p "$1/bin" "$1/tools" "$1/home"
mount --bind "$2" "$1/bin"
mount --bind "$3" "$1/tools"
mount --rbind "$1" /tmp
export PATH="/tmp/bin:/tmp/bin/examples:/tmp/tools:$PATH" HOME=/tmp/home
# Compiling Go's standard library takes a minute, so its cache stays with the tools.
export GOCACHE=/tmp/tools/go-cache
cd /tmp/home
set +eu
shift 3
_state() {
    # Hidden folders are the caches of tools.
    find /tmp /tmp/home -mindepth 1 -maxdepth 1 -type d ! -name '.*' -printf 'the folder %p\n'
    compgen -e -P 'the variable ' SILHOUETTE
    echo "the shell in $PWD"
}
_state >/tmp/steps/state
for _step in /tmp/steps/*.command; do
    . "$_step" >"${_step%.command}.output" 2>&1 </dev/null
    _status=$?
    echo "$_status" >"${_step%.command}.status"
    [ "$_status" = 0 ] || break
done
{
    for _process in /proc/[0-9]*; do
        read -r _id _program _condition _ <"$_process/stat" || continue
        [ "$_id" = $$ ] || [ "$_condition" = Z ] || echo "the process $_id $_program"
    done
    _state | grep -vxFf /tmp/steps/state
} >/tmp/steps/leftovers
exit 0
"#;

/// Runs a page's commands in order; an error names the first that failed or printed something else, or what they left behind.
pub async fn run(page: &Page) -> Result<()> {
    let mut commands = Vec::new();
    for block in page.blocks()?.iter().filter(|block| block.is_session()) {
        commands.extend(block.commands().with_context(|| format!("in {}", page.name))?);
    }
    if commands.is_empty() {
        return Ok(());
    }
    let scratch = Scratch::new(&commands)?;
    let ended = scratch.shell()?.ended(TIME_LIMIT).await;
    let shell = ended.as_ref().map_or_else(|_| "continues".to_owned(), |status| format!("ended with {status}"));
    for (number, command) in commands.iter().enumerate() {
        check(&scratch, number, command).with_context(|| {
            let Command { line, text, .. } = command;
            format!("{}, line {line}: {text}\nthe shell {shell}, this printed:\n{}", page.name, scratch.output(number))
        })?;
    }
    ended.with_context(|| format!("the shell of {} is still running", page.name))?;
    let leftovers = scratch.leftovers()?;
    ensure!(
        leftovers.is_empty(),
        "{} leaves {}; end it as docs/getting-started.md does",
        page.name,
        leftovers.join(", ")
    );
    Ok(())
}

fn check(scratch: &Scratch, number: usize, command: &Command) -> Result<()> {
    match scratch.status(number).as_deref() {
        Some("0") => {}
        Some(status) => bail!("the command ended with {status}"),
        None => bail!("the command did not run, or did not end; the shell said: {}", scratch.shell_errors()),
    }
    let (mut shown, mut printed) = (command.shown.clone(), without_wait_notice(&scratch.output(number)));
    if let Some(varies) = &command.varies {
        let varies = Regex::new(varies).context("the comment above the block is invalid")?;
        shown = masked(&shown.join("\n"), &varies).lines().map(str::to_owned).collect();
        printed = masked(&printed, &varies);
    }
    ensure!(command.shown.is_empty() || matches(&shown, &printed), "the page shows something else");
    let warnings = |text: &str| text.lines().filter(|line| line.starts_with("warning:")).count();
    ensure!(warnings(&printed) <= warnings(&shown.join("\n")), "the page does not show a warning");
    Ok(())
}

/// A page's folder: its commands, their outputs, and everything that the commands make.
struct Scratch {
    folder: TempDir,
}

impl Scratch {
    fn new(commands: &[Command]) -> Result<Self> {
        let folder = tempfile::Builder::new().prefix("silhouette-page-").tempdir().context("cannot make a folder")?;
        let scratch = Self { folder };
        fs::create_dir(scratch.steps()).context("cannot make a folder")?;
        for example in EXAMPLES {
            let copy = scratch.folder.path().join("home").join(example);
            fs::create_dir_all(copy.with_file_name("")).context("cannot make a folder")?;
            fs::copy(root().join(example), copy).with_context(|| format!("cannot copy {example}"))?;
        }
        for (number, command) in commands.iter().enumerate() {
            fs::write(scratch.step(number, "command"), format!("{}\n", command.text)).context("cannot write a step")?;
        }
        Ok(scratch)
    }

    /// Runs the shell. All of its child processes end with it.
    fn shell(&self) -> Result<Process> {
        let programs = binary("silhouettectl")?;
        let programs = programs.parent().context("a program is in a folder")?;
        let shell_errors = File::create(self.steps().join("shell-errors")).context("cannot make a file")?;
        let mut command = Program::new("unshare");
        command
            .args(["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"])
            .args(["bash", "-c", SHELL, "bash"])
            .args([self.folder.path(), programs, &tools()?])
            .env_clear()
            .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(shell_errors);
        Process::spawn(&mut command)
    }

    fn steps(&self) -> PathBuf {
        self.folder.path().join("steps")
    }

    fn step(&self, number: usize, what: &str) -> PathBuf {
        // Padded, because the shell sorts the names.
        self.steps().join(format!("{number:04}.{what}"))
    }

    fn status(&self, number: usize) -> Option<String> {
        fs::read_to_string(self.step(number, "status")).ok().map(|status| status.trim().to_owned())
    }

    fn output(&self, number: usize) -> String {
        let output = fs::read(self.step(number, "output")).unwrap_or_default();
        String::from_utf8_lossy(&output).into_owned()
    }

    fn leftovers(&self) -> Result<Vec<String>> {
        let leftovers = fs::read_to_string(self.steps().join("leftovers")).context("the shell has ended early")?;
        Ok(leftovers.lines().map(str::to_owned).collect())
    }

    fn shell_errors(&self) -> String {
        fs::read_to_string(self.steps().join("shell-errors")).unwrap_or_default()
    }
}

/// The folder that has `grpcurl`.
pub fn tools() -> Result<PathBuf> {
    let folder = if let Some(folder) = std::env::var_os(TOOLS) {
        PathBuf::from(folder)
    } else {
        let home = std::env::var_os("HOME").context("neither SILHOUETTE_TOOLS nor HOME is set")?;
        Path::new(&home).join(".cache/silhouette/tools")
    };
    ensure!(folder.join("grpcurl").is_file(), "grpcurl is not in {}; run `make tools` first", folder.display());
    Ok(folder)
}
