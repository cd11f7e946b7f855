//! `silhouettectl` without a server: completion scripts, manual pages, pipes that close, colours.

use std::{
    fs, io,
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use silhouette_harness::{
    addresses::{Addresses, own_host},
    binaries::binary,
    control::Control,
    needs,
    needs::Need,
};

/// The command line, with an endpoint on which nothing listens.
fn unreachable() -> Result<Control> {
    Ok(Control::new(vec![Addresses::free_at(own_host())?.client.to_string()]))
}

/// What a program prints, if it is installed and succeeds; `None` if it is not installed.
fn printed(program: &str, arguments: &[&str]) -> Result<Option<String>> {
    match Command::new(program).args(arguments).output() {
        Ok(output) => {
            let message = String::from_utf8_lossy(&output.stderr).into_owned();
            ensure!(output.status.success(), "{program} ended with {}: {message}", output.status);
            Ok(Some(String::from_utf8_lossy(&output.stdout).into_owned()))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).context(format!("cannot run {program}")),
    }
}

#[tokio::test]
async fn bash_completes_commands_flags_and_their_values() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let script = folder.path().join("completion.bash");
    fs::write(&script, unreachable()?.run(&["completion", "bash"]).await?.stdout)?;
    let script = script.display().to_string();
    printed("bash", &["-n", &script])?.context("there is a bash")?;

    // As bash itself calls it when a user presses Tab after these words.
    let completed = |words: &[&str]| -> Result<Vec<String>> {
        let (last, before) = words.split_last().context("there are words")?;
        let before_last = before.last().context("there are two words")?;
        let array = words.iter().map(|word| format!("'{word}'")).collect::<Vec<_>>().join(" ");
        let line = format!(
            "source '{script}'; COMP_WORDS=({array}); COMP_CWORD={}; _silhouettectl silhouettectl '{last}' \
             '{before_last}'; printf '%s\\n' \"${{COMPREPLY[@]}}\"",
            before.len()
        );
        let message = printed("bash", &["-c", &line])?.context("there is a bash")?;
        Ok(message.lines().map(str::to_owned).collect())
    };
    assert_eq!(completed(&["silhouettectl", "round", "pub"])?, ["publish"]);
    assert_eq!(completed(&["silhouettectl", "cluster", "tr"])?, ["transfer-leader"]);
    assert_eq!(completed(&["silhouettectl", "round", "start", "--on-dead"])?, ["--on-deadline"]);
    assert_eq!(completed(&["silhouettectl", "round", "publish", "--format", "js"])?, ["jsonl"]);
    Ok(())
}

#[tokio::test]
async fn zsh_and_fish_accept_their_completion_scripts() -> Result<()> {
    let folder = tempfile::tempdir()?;
    for shell in ["zsh", "fish"] {
        let script = folder.path().join(shell);
        let text = unreachable()?.run(&["completion", shell]).await?;
        ensure!(text.code == 0 && text.stdout.contains("transfer-leader"), "{shell}: {text:?}");
        fs::write(&script, text.stdout)?;
        // Neither has to be installed; where it is, it parses the script without running it.
        printed(shell, &["-n", &script.display().to_string()])?;
    }
    Ok(())
}

#[tokio::test]
async fn every_command_has_a_manual_page_that_renders() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let dir = folder.path().join("man1");
    unreachable()?.run(&["man", "--dir", &dir.display().to_string()]).await?.succeeded()?;
    let pages: Vec<_> = fs::read_dir(&dir)?.map(|file| Ok(file?.path())).collect::<Result<_>>()?;
    ensure!(pages.len() >= 20, "there are {} pages", pages.len());
    for page in &pages {
        let rendered = rendered(page)?;
        for heading in ["NAME", "SYNOPSIS", "EXAMPLES", "EXIT STATUS"] {
            ensure!(rendered.contains(heading), "{} has no {heading}: {rendered}", page.display());
        }
    }
    Ok(())
}

/// A rendered page, or its source if no renderer is installed.
fn rendered(page: &Path) -> Result<String> {
    let path = page.display().to_string();
    // -Tascii without -c would overstrike bold letters; -P-cbou leaves plain text. -wall enables all warnings.
    match printed("groff", &["-man", "-Tascii", "-P-cbou", "-wall", &path])? {
        Some(text) => Ok(text),
        None => Ok(fs::read_to_string(page)?),
    }
}

#[tokio::test]
async fn a_closed_pipe_is_not_an_error() -> Result<()> {
    let endpoint = Addresses::free_at(own_host())?.client.to_string();
    // There is no server, so `version` exits this way whether or not its output is read.
    for (arguments, code) in
        [(&["completion", "bash"][..], 0), (&["--help"], 0), (&["round", "start", "--help"], 0), (&["version"], 4)]
    {
        let (reader, writer) = io::pipe()?;
        drop(reader);
        let mut command = Command::new(binary("silhouettectl")?);
        command.args(["--timeout", "1s", "--endpoints", &endpoint]).args(arguments).stdin(Stdio::null()).stdout(writer);
        let output = command.stderr(Stdio::piped()).spawn()?.wait_with_output()?;
        let message = String::from_utf8_lossy(&output.stderr);
        ensure!(message.is_empty(), "{arguments:?} says {message:?} to a closed pipe");
        ensure!(output.status.code() == Some(code), "{arguments:?} ends with {}", output.status);
    }
    Ok(())
}

#[tokio::test]
async fn cluster_status_keeps_its_exit_code_on_a_closed_pipe() -> Result<()> {
    let (reader, writer) = io::pipe()?;
    drop(reader);
    let unreachable = Addresses::free_at(own_host())?.client.to_string();
    let mut command = Command::new(binary("silhouettectl")?);
    command
        .args(["--timeout", "1s", "--endpoints", &unreachable, "cluster", "status"])
        .stdin(Stdio::null())
        .stdout(writer);
    let output = command.stderr(Stdio::piped()).spawn()?.wait_with_output()?;
    ensure!(output.stderr.is_empty() && output.status.code() == Some(4), "{output:?}");
    Ok(())
}

#[tokio::test]
async fn colours_appear_only_on_terminals_or_on_request() -> Result<()> {
    needs!(Need::Linux, Need::Program("script"));
    let control = unreachable()?;
    let listing = ["--timeout", "1s", "round", "list"];
    let coloured = |message: &str| message.contains("\u{1b}[");
    let piped = control.run(&listing).await?;
    ensure!(piped.stderr.starts_with("error:") && !coloured(&piped.stderr), "{piped:?}");
    let demanded = control.run(&[&["--color", "always"], &listing[..]].concat()).await?;
    ensure!(coloured(&demanded.stderr), "{demanded:?}");

    let on_terminal = control.run_on_terminal(&listing, &[]).await?;
    ensure!(on_terminal.code == 4 && coloured(&on_terminal.stdout), "{on_terminal:?}");
    for variable in [("NO_COLOR", "1"), ("TERM", "dumb")] {
        let plain = control.run_on_terminal(&listing, &[variable]).await?;
        ensure!(plain.stdout.contains("error:") && !coloured(&plain.stdout), "{variable:?}: {plain:?}");
    }
    let never = control.run_on_terminal(&[&["--color", "never"], &listing[..]].concat(), &[]).await?;
    ensure!(!coloured(&never.stdout), "{never:?}");
    Ok(())
}
