//! Every command that the documentation shows runs, and prints what is shown.

mod figures;

use std::{env, fs};

use anyhow::{Context as _, Result, ensure};
use futures::StreamExt as _;
use silhouette_harness::{needs, needs::Need};
use silhouette_tests::documentation::{
    page::{Page, root},
    session,
};

/// Pages that run at the same time. A page spends most of its time waiting.
const PAGES_AT_A_TIME: usize = 2;

/// The variable that selects pages by a part of their path.
const SELECTION: &str = "SILHOUETTE_PAGE";

#[tokio::test(flavor = "multi_thread")]
async fn every_command_of_the_documentation_runs_and_prints_what_is_shown() -> Result<()> {
    needs!(Need::Namespaces);
    let selection = env::var(SELECTION).unwrap_or_default();
    let mut pages = [Page::all()?, Page::sessions()?].concat();
    pages.retain(|page| page.name.contains(&selection));
    ensure!(!pages.is_empty(), "{SELECTION} selects no page");
    let ended = futures::stream::iter(&pages).map(session::run).buffer_unordered(PAGES_AT_A_TIME);
    let failures: Vec<_> = ended.filter_map(async |outcome| outcome.err()).collect().await;
    let failures: Vec<_> = failures.iter().map(|failure| format!("{failure:#}")).collect();
    ensure!(failures.is_empty(), "{}", failures.join("\n\n"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_worked_example_prints_what_its_page_shows() -> Result<()> {
    needs!(Need::Namespaces);
    let page = fs::read_to_string(root().join("docs/guides/rust.md"))?;
    let shown = page.split("```text\n").nth(1).and_then(|rest| rest.split("```").next()).context("nothing is shown")?;
    let (start, stop) = ("$ silhouette-server --dev --data-dir data 2>log &", "$ kill $!; wait; rm -r data");
    let outcome = outcome(&format!("{start}\n$ levels\n{shown}{stop}")).await;
    ensure!(outcome == "passed", "{outcome}");
    Ok(())
}

/// Runs a page with these lines as its only session, and returns its error or "passed".
async fn outcome(session: &str) -> String {
    let page = Page {
        path: "page.md".into(),
        name: "page.md".to_owned(),
        text: format!("# A page\n```console\n{session}\n```\n"),
    };
    match session::run(&page).await {
        Ok(()) => "passed".to_owned(),
        Err(error) => format!("{error:#}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_that_is_wrong_is_reported_by_its_line() -> Result<()> {
    needs!(Need::Namespaces);
    let cases = [
        ("$ echo one\none\n$ echo two\n...", "passed"),
        ("$ echo one\n$ echo two\nthree", "page.md, line 4: echo two"),
        ("$ echo one\n$ false\n$ echo two", "page.md, line 4: false"),
        ("$ no-such-program || echo \"exit code $?\"\n...\nexit code 127", "passed"),
        ("$ no-such-program", "page.md, line 3: no-such-program"),
        ("$ exit 0\n$ echo two", "page.md, line 3: exit 0"),
        // Variables, functions, folders and jobs are those of one shell.
        (
            "$ say() { echo \"$word\"; }\n$ word=hello; mkdir a; cd a\n$ say; basename $PWD\nhello\na\n$ cd -; rmdir a",
            "passed",
        ),
        ("$ sleep 600 &\n$ kill $!; wait", "passed"),
        // A page's network and /tmp are its own.
        ("$ ip route | wc -l\n0\n$ pwd\n/tmp/home", "passed"),
    ];
    for (session, message) in cases {
        let outcome = outcome(session).await;
        ensure!(outcome.contains(message), "{session}\nended with: {outcome}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_fails_if_it_leaves_what_would_disturb_the_next() -> Result<()> {
    needs!(Need::Namespaces);
    let cases = [
        ("$ sleep 600 &", "page.md leaves the process "),
        // This one is not a job of the shell.
        ("$ (sleep 600 &); wait", "page.md leaves the process "),
        ("$ mkdir data", "page.md leaves the folder /tmp/home/data;"),
        ("$ mkdir /tmp/silhouette", "page.md leaves the folder /tmp/silhouette;"),
        ("$ export SILHOUETTECTL_ENDPOINTS=127.0.0.1:7611", "page.md leaves the variable SILHOUETTECTL_ENDPOINTS;"),
        ("$ cd /tmp", "page.md leaves the shell in /tmp;"),
    ];
    for (session, message) in cases {
        let outcome = outcome(session).await;
        ensure!(outcome.contains(message), "{session}\nended with: {outcome}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_page_leaves_running_ends_with_it() -> Result<()> {
    needs!(Need::Namespaces);
    let (before, mark) = (running()?, format!("600.{}", std::process::id()));
    ensure!(!before.contains(&mark), "another test uses the mark");
    let outcome = outcome(&format!("$ sleep {mark} &")).await;
    ensure!(outcome.contains("leaves the process"), "{outcome}");
    ensure!(!running()?.contains(&mark), "the page's job still runs");
    Ok(())
}

/// Command lines of all processes.
fn running() -> Result<String> {
    let mut all = Vec::new();
    for process in std::fs::read_dir("/proc")? {
        // A process that has exited has none.
        all.extend(std::fs::read(process?.path().join("cmdline")).unwrap_or_default());
        all.push(b'\n');
    }
    Ok(String::from_utf8_lossy(&all).into_owned())
}
