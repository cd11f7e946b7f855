//! `round publish --from` and `round get --from` with files as editors, spreadsheets and broken pipes leave them.

mod samples;
mod sizes;

use std::{
    ffi::{OsStr, OsString},
    fs,
    os::unix::ffi::OsStringExt as _,
    path::Path,
    process::{Command, Output, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_harness::{
    binaries::binary,
    cluster::Cluster,
    configuration::Configuration,
    control::{Control, UNHEALTHY},
    needs,
    needs::Need,
};

const REFUSED: i32 = 1;
const USAGE: i32 = 2;

fn utf16(text: &str) -> Vec<u8> {
    "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect()
}

/// Publishes a file's content as the only worker of a new round, and waits until it can be read.
async fn publish(control: &Control, folder: &Path, round: &str, file: &str, content: &[u8]) -> Result<String> {
    let path = folder.join(file);
    fs::write(&path, content)?;
    control.run(&["round", "start", round, "--workers", "1"]).await?.succeeded()?;
    let from = path.display().to_string();
    let published = control.run(&["round", "publish", round, "--worker", "w0", "--from", &from]).await?;
    let message = published.stderr.clone();
    published.succeeded().with_context(|| file.to_owned())?;
    control.run(&["round", "wait", round]).await?.succeeded()?;
    Ok(message)
}

#[tokio::test(flavor = "multi_thread")]
async fn pairs_and_keys_are_read_from_files_of_a_spreadsheet() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, folder) = (cluster.control(), tempfile::tempdir()?);
    let keys = folder.path().join("keys.txt");
    fs::write(&keys, "\u{feff}vertex-1\r\n\r\nvertex-2\r\n")?;
    let keys = keys.display().to_string();
    let expected = json!([{ "key": "vertex-1", "value": "3" }, { "key": "vertex-2", "value": "5" }]);
    let content = utf16("Key;Value\r\nvertex-1;3\r\nvertex-2;5\r\n");
    let message = publish(&control, folder.path(), "table", "table.csv", &content).await?;
    ensure!(message.ends_with("table.csv: 2 pairs\n") && !message.contains("warning"), "{message}");
    assert_eq!(control.json(&["round", "get", "table", "--from", &keys]).await?, expected);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn doubtful_input_is_refused_before_it_is_published() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    control.run(&["round", "start", "r1", "--workers", "1"]).await?.succeeded()?;
    let publish = ["round", "publish", "r1", "--worker", "w0", "--from", "-"];
    let whole = "vertex-1\t300\nvertex-2\t500\nvertex-3\t700\n";
    let cut = control.run_with_input(&[&publish[..], &["--pairs", "3"]].concat(), &whole[..24]).await?;
    ensure!(cut.code == USAGE && cut.stderr.contains("2 pairs instead of the 3"), "{cut:?}");
    // Cut within the last value: 70 instead of 700.
    let cut = control.run_with_input(&[&publish[..], &["--pairs", "3"]].concat(), &whole[..whole.len() - 2]).await?;
    ensure!(cut.code == USAGE && cut.stderr.contains("has no line end, and may have been cut off"), "{cut:?}");
    assert_eq!(control.json(&["round", "describe", "r1"]).await?["workersPublished"], 0);

    for (input, advice) in [
        (&whole[..36], "add a line end"),
        ("", "--pairs 0 or --from /dev/null"),
        ("\n", "--pairs 0 or --from /dev/null"),
        ("name,count\nvertex-1,300\n", "--header to skip the line, or --no-header"),
        ("key,value\n", "--pairs 0 or --from /dev/null"),
        ("{}\n", "--pairs 0 or --from /dev/null"),
        ("vertex 3,5\n", "--format csv"),
    ] {
        let refused = control.run_with_input(&publish, input).await?;
        ensure!(refused.code == USAGE && refused.stderr.contains(advice), "{input:?}: {refused:?}");
    }
    for (input, flag) in [
        ("", "--pairs=0"),
        ("name,count\nvertex-1,300\n", "--no-header"),
        ("vertex 3,5\n", "--format=csv"),
        ("{\"vertex-1\": \"300\"}", "--quiet"),
    ] {
        let tried = control.run_with_input(&[&publish[..], &["--dry-run", flag]].concat(), input).await?;
        ensure!(tried.code == 0 && !tried.stderr.contains("warning"), "{input:?}: {tried:?}");
    }
    let all = control.run_with_input(&[&publish[..], &["--pairs", "3"]].concat(), whole).await?;
    ensure!(all.code == 0 && all.stderr == "standard input: 3 pairs\n", "{all:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_or_value_that_is_too_long_is_reported_with_its_line() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    control.run(&["round", "start", "r1", "--workers", "1"]).await?.succeeded()?;
    let publish = ["round", "publish", "r1", "--worker", "w0", "--from", "-"];
    let lines = (1..=20_000).map(|vertex| format!("vertex-{vertex}\t7\n")).collect::<Vec<_>>().concat();
    let long_value = lines.replace("vertex-17123\t", &format!("vertex-17123\t{}", "0123456789".repeat(103)));
    let long_key = lines.replace("vertex-17123\t", &format!("{}\t", "vertex-17123".repeat(100)));
    for dry in [&["--dry-run"][..], &[]] {
        for (input, message) in [(&long_value, "line 17123: the value of"), (&long_key, "line 17123: the key of")] {
            let refused = control.run_with_input(&[&publish[..], dry].concat(), input).await?;
            ensure!(refused.code == REFUSED && refused.stderr.contains(message), "{dry:?}: {:.500}", refused.stderr);
        }
    }
    control.run_with_input(&publish, &lines).await?.succeeded()?;
    cluster.passed();
    Ok(())
}

/// The command line with an environment of its own, which `Control` does not have.
fn command(cluster: &Cluster, arguments: &[&OsStr]) -> Result<Command> {
    let mut command = Command::new(binary("silhouettectl")?);
    command.args(arguments).env("SILHOUETTECTL_ENDPOINTS", cluster.endpoints().join(", ") + ",").stdin(Stdio::null());
    Ok(command)
}

/// The outcome of a command whose output pipe is closed before it writes.
fn run_with_closed_pipe(cluster: &Cluster, arguments: &[&str]) -> Result<Output> {
    let (reader, writer) = std::io::pipe()?;
    drop(reader);
    let arguments: Vec<_> = arguments.iter().map(OsStr::new).collect();
    Ok(command(cluster, &arguments)?.stdout(writer).stderr(Stdio::piped()).spawn()?.wait_with_output()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_pipe_does_not_change_the_exit_code() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let control = cluster.control();
    control.run(&["round", "start", "r1", "--workers", "1"]).await?.succeeded()?;
    control
        .run_with_input(&["round", "publish", "r1", "--worker", "w0", "--from", "-"], "a\t1\n")
        .await?
        .succeeded()?;
    control.run(&["round", "wait", "r1"]).await?.succeeded()?;
    assert_eq!(run_with_closed_pipe(&cluster, &["round", "get", "r1", "a", "--expect", "1"])?.status.code(), Some(0));
    let wrong = run_with_closed_pipe(&cluster, &["round", "get", "r1", "a", "--expect", "2"])?;
    assert_eq!(wrong.status.code(), Some(REFUSED));
    ensure!(String::from_utf8_lossy(&wrong.stderr).contains("--expect"), "{wrong:?}");
    assert_eq!(run_with_closed_pipe(&cluster, &["round", "watch", "r1"])?.status.code(), Some(0));
    let down = cluster.follower().await?;
    cluster.node_mut(down).kill()?;
    assert_eq!(run_with_closed_pipe(&cluster, &["cluster", "status"])?.status.code(), Some(UNHEALTHY));
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_name_need_not_be_utf_8() -> Result<()> {
    // The file systems of macOS refuse such names.
    needs!(Need::Linux);
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    cluster.control().run(&["round", "start", "r1", "--workers", "1"]).await?.succeeded()?;
    let folder = tempfile::tempdir()?;
    let path = folder.path().join(OsString::from_vec(b"caf\xe9.tsv".to_vec()));
    fs::write(&path, "a\t1\n")?;
    let words = ["round", "publish", "r1", "--worker", "w0", "--from"].map(OsStr::new);
    let published = command(&cluster, &[&words[..], &[path.as_os_str()]].concat())?.output()?;
    ensure!(published.status.success(), "{published:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_variables_count_as_unset() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let mut list = command(&cluster, &["round", "list"].map(OsStr::new))?;
    for name in ["TIMEOUT", "OUTPUT", "COLOR", "QUIET", "YES"] {
        list.env(format!("SILHOUETTECTL_{name}"), "");
    }
    let listed = list.output()?;
    ensure!(listed.status.success(), "{listed:?}");
    // The status names the default endpoint, whether or not a node of this machine's user listens there.
    let mut status = command(&cluster, &["cluster", "status", "--timeout", "1s"].map(OsStr::new))?;
    let status = status.env("SILHOUETTECTL_ENDPOINTS", "").output()?;
    ensure!(String::from_utf8_lossy(&status.stdout).contains("127.0.0.1:7601"), "{status:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test]
async fn access_rules_may_be_saved_as_utf_16() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let certs = folder.path().join("certs");
    let create = || -> Result<Output> {
        let program = binary("silhouettectl")?;
        Ok(Command::new(program).args(["certificates", "create", "a", "--dir"]).arg(&certs).output()?)
    };
    let created = create()?;
    ensure!(created.status.success(), "{created:?}");
    let rules = fs::read_to_string(certs.join("access.yaml"))?;
    fs::write(certs.join("access.yaml"), utf16(&rules))?;
    let repeated = create()?;
    ensure!(repeated.status.success(), "{repeated:?}");
    assert_eq!(fs::read_to_string(certs.join("a/access.yaml"))?, rules);
    Ok(())
}
