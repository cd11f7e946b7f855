//! The order of a follower's writes and syncs during a round's life and while it converts old keys, as `strace` shows it.
//!
//! Power cuts cannot show all of it: ext4 keeps a new file even if its directory was not synced, and does not reorder
//! writes. Nor do they show that a key is overwritten.

mod trace;

use std::{fs, path::PathBuf};

use anyhow::{Context as _, Result, ensure};
use silhouette_client::RoundSpec;
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    keys::{SLOTS, keys_in},
    needs,
    needs::Need,
    rounds::live_members,
    waiting::{TIME_LIMIT, eventually},
};

use self::trace::{
    Action::{Rename, Sync, Unlink, Write},
    Call, STRACE,
};
use crate::released_data_opens_whole::{Opened, UNPACKER, converted, key_files};

const REPORT_HELD: &str = r#"command="report_held""#;

/// How `strace` shows the start of a key that is overwritten.
const ZEROS: &str = r#""\0\0\0\0\0\0\0\0"#;

#[tokio::test(flavor = "multi_thread")]
async fn every_write_is_synced_before_anything_relies_on_it() -> Result<()> {
    // Nodes forbid other processes to read their memory, so only root can trace them.
    needs!(Need::Namespaces, Need::Program("strace"));
    let mut cluster = Cluster::unstarted(3, Configuration::short_times())?;
    let output = trace_first_node(&mut cluster);
    cluster.start_all().await?;
    cluster.form().await?;
    live_through_a_round(&mut cluster).await?;

    let data = cluster.node(0).data().to_owned();
    let trace = eventually("the trace is complete", async || {
        let trace = fs::read_to_string(&output)?;
        let calls = trace::parse(&trace, &data);
        let removed = calls.iter().filter(|call| call.action == Unlink && call.path.starts_with("encodings"));
        ensure!(removed.count() == 2, "the files of the encoding are not removed yet");
        ensure!(keys_in(&data)?.is_empty(), "a key is not destroyed yet");
        Ok(trace)
    })
    .await?;
    let calls = trace::parse(&trace, &data);
    files_are_synced_before_and_after_their_rename(&calls)?;
    each_key_is_synced_when_it_is_made_and_when_it_is_overwritten(&calls)?;
    the_watermark_follows_the_sync_of_the_log(&calls)?;
    an_encoding_is_reported_once_its_files_and_the_sealing_are_synced(&calls)?;
    let destruction = calls.iter().rposition(|call| call.is(Write, SLOTS)).context("the key is never written")?;
    phase_is_synced(&calls[..destruction], "Ended").context("before the key of the encoding is destroyed")?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_key_file_is_overwritten_and_unlinked_once_its_slot_is_synced() -> Result<()> {
    needs!(Need::Namespaces, Need::Program("strace"), UNPACKER);
    let mut opened = Opened::unpack("format-3.tar.xz", Configuration::short_times()).await?;
    let (output, data) = (trace_first_node(&mut opened.cluster), opened.cluster.node(0).data().to_owned());
    let keys = key_files(&data)?;
    ensure!(!keys.is_empty(), "the archive has no key files");
    opened.cluster.node_mut(0).start().await?;
    converted(&data).await?;
    eventually("the trace shows every key's end", async || {
        let trace = fs::read_to_string(&output)?;
        let calls = trace::parse(&trace, &data);
        for key in &keys {
            let (before, mut after) = calls.split_at(position(&calls, |call| call.is(Write, key))?);
            let last = before.iter().rfind(|call| call.is(Write, SLOTS) || call.is(Sync, SLOTS));
            ensure!(last.is_some_and(|call| call.action == Sync), "{} is overwritten after {last:?}", key.display());
            ensure!(after[0].rest.contains(ZEROS), "{} is not overwritten with zeros", key.display());
            for (action, path) in [(Sync, key.as_path()), (Unlink, key), (Sync, "keys".as_ref())] {
                after = &after[position(after, |call| call.is(action, path))?..];
            }
        }
        Ok(())
    })
    .await?;
    opened.cluster.passed();
    Ok(())
}

/// Runs the first node under `strace` from its next start on, and returns the path of the trace.
fn trace_first_node(cluster: &mut Cluster) -> PathBuf {
    let output = cluster.folder().join("trace");
    let launcher = STRACE.split(' ').map(str::to_owned).chain(["-o".to_owned(), output.display().to_string()]);
    cluster.node_mut(0).launch_with(launcher.collect());
    output
}

/// Takes a round from its start to its deletion, with the first node as a follower.
async fn live_through_a_round(cluster: &mut Cluster) -> Result<()> {
    if cluster.leader().await? == 0 {
        cluster.control().run(&["cluster", "transfer-leader"]).await?.succeeded()?;
    }
    let leader = cluster.leader().await?;
    ensure!(leader != 0, "the traced node leads");
    // The report of another member would make the traced node sync its log in time by chance. So one is down, and the
    // other cannot write its encoding until the traced node has reported.
    cluster.node_mut(3 - leader).kill()?;
    let encodings = cluster.node(leader).data().join("encodings");
    fs::remove_dir(&encodings)?;
    fs::write(&encodings, "a file in the folder's place")?;

    let (client, wire) = (cluster.client()?, cluster.node(leader).wire()?);
    // A round that forbids downloads is never just sorted, so it has two files.
    let uid = client.start_round("traced", &RoundSpec::for_workers(1).max_pairs(1).forbid_downloads()).await?.uid;
    client.publish(uid, "w0", [("vertex-17", "3")]).await?;
    eventually("the traced node reports", async || {
        let held = cluster.node(leader).metric_with("silhouette_raft_entries_applied_total", &[REPORT_HELD]).await?;
        ensure!(held > 0.0, "no member has reported that it has stored the encoding");
        Ok(())
    })
    .await?;
    fs::remove_file(&encodings)?;
    client.wait(uid).timeout(TIME_LIMIT).await?;
    wire.destroyed_by(&uid.to_string(), &live_members(cluster).await?).await?;
    client.delete_round(uid).await?;
    Ok(())
}

/// The identity and the files of encodings are written under another name, and then renamed.
fn files_are_synced_before_and_after_their_rename(calls: &[Call<'_>]) -> Result<()> {
    let renames = calls.iter().enumerate().filter(|(_, call)| call.action == Rename && !call.path.starts_with("db"));
    ensure!(renames.clone().count() >= 3, "the identity, the encoding and the hint were not all renamed");
    for (index, Call { path, .. }) in renames {
        let (before, _) = neighbours(calls, index);
        ensure!(before.is_some_and(|call| call.is(Sync, path)), "{} is renamed after {before:?}", path.display());
        ensure!(is_rename_synced(calls, index), "the new name of {} is not synced", path.display());
    }
    Ok(())
}

/// Whether the thread of a rename goes on to sync the directory. Before that, it may only write further files of encodings,
/// which share the sync.
fn is_rename_synced(calls: &[Call<'_>], index: usize) -> bool {
    let rename = &calls[index];
    let is_unfinished = |call: &Call<'_>| call.path.extension().is_some_and(|end| end == "unfinished");
    let next = calls[index + 1..].iter().find(|call| call.thread == rename.thread && !is_unfinished(call));
    next.zip(rename.path.parent()).is_some_and(|(next, directory)| next.is(Sync, directory))
}

fn each_key_is_synced_when_it_is_made_and_when_it_is_overwritten(calls: &[Call<'_>]) -> Result<()> {
    let writes: Vec<_> = (0..calls.len()).filter(|index| calls[*index].is(Write, SLOTS)).collect();
    // The file's first blocks, and then each of the round's two keys twice.
    ensure!(writes.len() == 5, "the file of keys is written {} times", writes.len());
    for index in writes {
        let (_, after) = neighbours(calls, index);
        ensure!(after.is_some_and(|call| call.is(Sync, SLOTS)), "a write of keys is followed by {after:?}");
    }
    Ok(())
}

/// The watermark is written for everything that a member confirms to others.
fn the_watermark_follows_the_sync_of_the_log(calls: &[Call<'_>]) -> Result<()> {
    let watermarks = calls.iter().enumerate().filter(|(_, call)| call.is(Write, "log.watermark"));
    ensure!(watermarks.clone().count() > 5, "the watermark is hardly ever written");
    // The first one is written when the log is opened. Zeros clear it before the log becomes shorter.
    for (index, _) in watermarks.skip(1).filter(|(_, call)| !call.rest.contains(&r"\0".repeat(40))) {
        // The database may let the thread of another write do the sync, so any thread counts.
        let previous = calls[..index].iter().rposition(|call| call.is(Write, "log.watermark")).unwrap_or_default();
        ensure!(calls[previous..index].iter().any(|call| call.is_on_log(Sync)), "a watermark has no sync of the log");
    }
    Ok(())
}

fn an_encoding_is_reported_once_its_files_and_the_sealing_are_synced(calls: &[Call<'_>]) -> Result<()> {
    let before = &calls[..position(calls, |call| call.sends("ReportHeld"))?];
    let synced = before.iter().enumerate().filter(|(index, call)| {
        call.action == Rename && call.path.starts_with("encodings") && is_rename_synced(before, *index)
    });
    ensure!(synced.count() == 2, "the encoding is reported before both of its files are synced");
    phase_is_synced(before, "Sealed").context("before the encoding is reported")
}

/// Checks that these calls store a round in this phase, and sync it.
fn phase_is_synced(calls: &[Call<'_>], phase: &str) -> Result<()> {
    let written = position(calls, |call| call.is_on_log(Write) && call.rest.contains(phase))?;
    ensure!(calls[written..].iter().any(|call| call.is_on_log(Sync)), "the phase {phase} is not synced");
    Ok(())
}

#[track_caller]
fn position(calls: &[Call<'_>], is_wanted: impl Fn(&Call<'_>) -> bool) -> Result<usize> {
    let caller = std::panic::Location::caller();
    calls.iter().position(is_wanted).with_context(|| format!("the trace lacks the call that {caller} looks for"))
}

/// The calls that the same thread made just before and just after this one.
fn neighbours<'a>(calls: &'a [Call<'a>], index: usize) -> (Option<&'a Call<'a>>, Option<&'a Call<'a>>) {
    let is_of_thread = |call: &&Call<'_>| call.thread == calls[index].thread;
    (calls[..index].iter().rfind(is_of_thread), calls[index + 1..].iter().find(is_of_thread))
}
