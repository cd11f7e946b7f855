//! `silhouettectl series` with lists that need temporary files, or several parts.

use std::{fs, ops::Range, path::Path};

use anyhow::{Context as _, Result, ensure};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use serde_json::json;
use silhouette_harness::{
    isolation::{SmallDisk, isolated},
    needs,
    needs::Need,
};
use tokio::io::AsyncWriteExt as _;

use super::hashed_lists::{Publisher, cells, refused};

const FLAGS: &str = "--keys hex --column 1";

fn hash(number: u32) -> String {
    format!("{number:040X}")
}

/// Lines of `HASH:COUNT`, as lists of breached passwords have them.
fn hashes(numbers: Range<u32>) -> String {
    numbers.map(|number| format!("{}:7\r\n", hash(number))).collect::<Vec<_>>().concat()
}

/// Lines whose hashes take 2 MB of a temporary file. They are equal, since different ones would need millions of lines to
/// fill the buffers of all partitions.
fn spilling_lines() -> String {
    hashes(10..11).repeat(150_000)
}

/// A publisher with this folder for temporary files, which has published the hashes of 0 to 9 as `list/1`.
async fn publisher_with(temporary: &Path) -> Result<Publisher> {
    let mut publisher = Publisher::new().await?;
    publisher.control = publisher.control.with_variable("TMPDIR", temporary);
    publisher.publish(&hashes(0..10), FLAGS).await?.succeeded()?;
    Ok(publisher)
}

async fn nothing_has_changed(publisher: &Publisher, temporary: &Path) -> Result<()> {
    ensure!(fs::read_dir(temporary)?.next().is_none(), "a temporary file was left behind");
    ensure!(publisher.cluster.client()?.list_rounds().await?.len() == 1, "a round was left behind");
    ensure!(publisher.get("matched", &format!("{} {}", hash(9), hash(10))).await? == json!([hash(9), null]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_that_is_interrupted_or_killed_while_it_reads_leaves_nothing_behind() -> Result<()> {
    needs!(Need::Linux);
    let temporary = tempfile::tempdir()?;
    let publisher = publisher_with(temporary.path()).await?;
    for (signal, code) in [(Signal::SIGINT, Some(130)), (Signal::SIGKILL, None)] {
        let words = format!("series publish list --from - --min-keys 1 {FLAGS}");
        let mut child = publisher.control.spawn(&words.split(' ').collect::<Vec<_>>())?;
        let (process, mut input) = (child.id().context("it runs")?, child.stdin.take().context("it has an input")?);
        // A pipe holds little, so most lines have been read when this returns. The input stays open.
        input.write_all(spilling_lines().as_bytes()).await?;
        let open_files = fs::read_dir(format!("/proc/{process}/fd"))?;
        let mut open_files = open_files.filter_map(|file| fs::read_link(file.ok()?.path()).ok());
        ensure!(open_files.any(|path| path.starts_with(temporary.path())), "no hashes were written before the end");
        kill(Pid::from_raw(process.try_into()?), signal)?;
        let output = child.wait_with_output().await?;
        ensure!(output.status.code() == code, "{output:?}");
        nothing_has_changed(&publisher, temporary.path()).await?;
    }
    publisher.cluster.passed();
    Ok(())
}

#[test]
fn a_full_temporary_folder_is_named_and_leaves_the_old_list_in_service() -> Result<()> {
    isolated(async || {
        let temporary = tempfile::tempdir()?;
        let disk = SmallDisk::mount(temporary.path(), 1)?;
        let publisher = publisher_with(temporary.path()).await?;
        let (lines, flags) = (spilling_lines(), format!("{FLAGS} --min-keys 1"));
        let parts = [&temporary.path().display().to_string(), "No space left", "TMPDIR", "[DISK_FULL]"];
        refused(&publisher.publish(&lines, &flags).await?, 1, &parts)?;
        nothing_has_changed(&publisher, temporary.path()).await?;

        drop(disk);
        publisher.publish(&lines, &flags).await?.succeeded()?;
        ensure!(publisher.get("value", &format!("{} {}", hash(9), hash(10))).await? == json!([null, ""]));
        publisher.cluster.passed();
        Ok(())
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_treat_parts_as_one_list() -> Result<()> {
    let publisher = Publisher::new().await?;
    let round = async |words: &str| publisher.control.run(&words.split(' ').collect::<Vec<_>>()).await;
    publisher.control.run(&["cluster", "limits", "max_bytes_per_round=65536"]).await?.succeeded()?;
    let (key, public) = publisher.keygen("list.key").await?;
    let flags = format!("{FLAGS} --fingerprint-bytes 5 --sign-with {key}");

    let plan = publisher.publish(&hashes(0..20_000), &format!("{flags} --dry-run -o json")).await?.document()?;
    let one_in = plan["summary"]["falseHitsOneIn"].as_u64().context("there is no rate")?;
    ensure!(plan["summary"]["parts"].as_u64() > Some(1) && (1 << 27..=1 << 40).contains(&one_in), "{plan}");
    let cost = &plan["summary"]["cost"];
    let is_lower =
        |figure: &str| cost["cheaperLimit"][figure].as_u64().is_some_and(|then| Some(then) < cost[figure].as_u64());
    ensure!(is_lower("firstCheckBytes") || is_lower("memoryBytes"), "{cost}");
    let first = publisher.publish(&hashes(0..20_000), &format!("{flags} -o json")).await?;
    let (printed, first) = (first.stderr.clone(), first.document()?);
    let parts = first["hashedList"]["parts"].as_u64().context("there are no parts")?;
    let list = format!("list/{parts}");
    ensure!(first["roundId"] == list && first["hashedList"]["fingerprintBytes"] == 5, "{first}");
    for line in [format!("publishing part 2 of {parts}\n"), format!("parts: {parts}; false positives: at most 1 in ")] {
        ensure!(printed.contains(&line), "{printed}");
    }
    ensure!(printed.contains("\na check: ") && printed.contains("cluster limits max_bytes_per_round="), "{printed}");

    let listed = publisher.run("list").await?.stdout;
    let listed = cells(&listed);
    ensure!(
        listed[1][1..3] == [&list, "1"] && [listed[0][7], listed[1][7]] == ["PARTS", &parts.to_string()],
        "{listed:?}"
    );
    ensure!(publisher.run("list list -o name").await?.stdout == format!("round/{list}\n"));
    let rounds = round("round list").await?.stdout;
    let lists: Vec<_> = cells(&rounds).iter().map(|row| row[4]).collect();
    ensure!(lists[0] == "LIST" && lists[1..] == vec![&list; parts as usize], "{rounds}");
    for id in ["list/1", &list] {
        let described = round(&format!("round describe {id}")).await?.stdout;
        let names_all = described.contains(&format!("{list}, whose parts are list/1, list/2"));
        ensure!(names_all && !described.contains("not in service"), "{described}");
    }
    let warned = round("round delete list/1 --dry-run").await?;
    ensure!(warned.stderr.contains(&format!("part of the list {list}")), "{warned:?}");
    refused(&publisher.run("rollback list --yes").await?, 1, &[&format!("{list} is the only list")])?;

    publisher.publish(&hashes(1..20_001), &flags).await?.succeeded()?;
    let lookup = format!("{} {} --public-key {public}", hash(0), hash(20_000));
    ensure!(publisher.get("value", &lookup).await? == json!([null, ""]));
    ensure!(publisher.run("rollback list --yes -o json").await?.document()?["roundId"] == list);
    ensure!(publisher.get("value", &lookup).await? == json!(["", null]));
    ensure!(round("round list").await?.stdout.lines().count() == lists.len(), "the rollback has left parts behind");
    ensure!(publisher.run("delete list --yes -o json").await?.document()?["deleted"] == json!([list]));
    ensure!(publisher.cluster.client()?.list_rounds().await?.is_empty(), "parts were left behind");
    publisher.cluster.passed();
    Ok(())
}
