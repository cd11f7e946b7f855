//! Published pairs are encrypted on disk while a round needs them, and unreadable for good afterwards.

use std::{
    fs,
    os::unix::{fs::PermissionsExt as _, process::ExitStatusExt as _},
    path::PathBuf,
    process::Command,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::join_all;
use nix::sys::signal::Signal;
use serde_json::json;
use silhouette_client::{Mode, RoundSpec};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    control::Control,
    keys::{SLOTS, has_key, keys_in},
    needs,
    needs::Need,
    node::Node,
    process::Process,
    rounds::{Pairs, check_answers, live_members, messages, random_pairs},
    waiting::{TIME_LIMIT, eventually},
    wire::{self, chunk, commit, header},
};
use silhouette_pir::okvs::Encoding;
use silhouette_proto::v1;
use silhouette_tests::system::{
    caches::{publish_tables, with_small_budget},
    search::{Needles, files, read_unless_blank},
    states::States,
};

use crate::released_data_opens_whole::{Opened, UNPACKER, text_pairs};

/// The name of a round, and of a worker once its round is sealed, is stored in plaintext. So it is the positive control of the search.
const CANARY: &str = "canary-worker-of-the-search";

/// Keys and values of these pairs.
fn needles(pairs: &Pairs) -> Result<Needles> {
    Needles::new(pairs.iter().flat_map(|(key, value)| [key.as_slice(), value.as_slice()]))
}

/// Searches everything that the nodes have written, data directories and logs, open files included.
async fn search(cluster: &Cluster, needles: &Needles, moment: &str) -> Result<()> {
    let canary = Needles::new([CANARY.as_bytes()])?;
    for node in cluster.nodes() {
        // A follower may hear of a publication a little later.
        eventually(&format!("a public name is found at {}", node.name()), async || {
            ensure!(!canary.files_below(node.data())?.is_empty(), "the search finds not even that");
            Ok(())
        })
        .await
        .with_context(|| moment.to_owned())?;
    }
    let found = needles.files_below(cluster.folder())?;
    ensure!(found.is_empty(), "{moment}: pairs are in {found:?}");
    Ok(())
}

/// The keys that the nodes now have for a round.
fn round_keys(cluster: &Cluster, uid: &str) -> Result<Vec<Vec<u8>>> {
    let key = |node: &Node| {
        let key = keys_in(node.data())?.remove(uid).with_context(|| format!("{} has no key", node.name()))?;
        let mode = fs::metadata(node.data().join(SLOTS))?.permissions().mode() & 0o777;
        ensure!(mode == 0o600, "the keys of {} have mode {mode:o}", node.name());
        Ok(key)
    };
    cluster.nodes().iter().map(key).collect()
}

fn has_no_keys_or_encodings(node: &Node) -> Result<()> {
    let (keys, encodings) = (keys_in(node.data())?, files(&node.data().join("encodings"))?);
    ensure!(keys.is_empty() && encodings.is_empty(), "{} has {:?} and {encodings:?}", node.name(), keys.keys());
    Ok(())
}

async fn restart_all(cluster: &mut Cluster) -> Result<()> {
    for index in 0..cluster.nodes().len() {
        cluster.node_mut(index).kill()?;
    }
    cluster.start_all().await?;
    cluster.all_ready().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_key_is_in_no_file_once_every_live_member_reports_destroyed() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let client = cluster.client()?;
    let mut random = fastrand::Rng::with_seed(17);

    // Three ways in which a round's pairs end.
    let ends = ["ready", "deleted", "failed"];
    let mut uids = Vec::new();
    let mut keys = Vec::new();
    for end in ends {
        let spec = RoundSpec::for_workers(if end == "ready" { 1 } else { 2 });
        // The deadline leaves time to read the keys and to publish, even if several syncs stall.
        let spec = if end == "failed" { spec.deadline(Duration::from_secs(15)) } else { spec };
        let uid = client.start_round(end, &spec).await?.uid;
        let name = uid.to_string();
        eventually("every node has a key", async || round_keys(&cluster, &name)).await?;
        let found = round_keys(&cluster, &name)?;
        ensure!(found[0] != found[1] && found[1] != found[2] && found[0] != found[2], "each node has a key of its own");
        // On a busy machine, the failing round's deadline could pass during this search.
        for key in found.iter().filter(|_| end != "failed") {
            let files = Needles::new([key.as_slice()])?.files_below(cluster.folder())?;
            ensure!(files.len() == 1, "a key should be in one file, but is in {files:?}");
        }
        client.publish(uid, CANARY, random_pairs(&mut random, 50)).await?;
        uids.push(uid);
        keys.extend(found);
    }
    cluster.node(0).wire()?.cluster.clone().get_status(v1::GetStatusRequest::default()).await?;
    let delete = v1::DeleteRoundRequest { round_uid: uids[1].to_string(), ..Default::default() };
    cluster.node(0).wire()?.rounds.clone().delete_round(delete).await?;

    let members = live_members(&cluster).await?;
    let wire = cluster.node(0).wire()?;
    wire.destroyed_by(&uids[0].to_string(), &members).await?;
    wire.reaches(&uids[2].to_string(), v1::Phase::Failed).await?;
    wire.destroyed_by(&uids[2].to_string(), &members).await?;
    // A deleted round has no status, so check its keys.
    for uid in &uids {
        eventually("no node has a key", async || {
            for node in cluster.nodes() {
                ensure!(!has_key(node.data(), uid)?, "{} still has it", node.name());
            }
            Ok(())
        })
        .await?;
    }
    let needles = Needles::new(keys.iter().map(Vec::as_slice))?;
    let found = needles.files_below(cluster.folder())?;
    assert!(found.is_empty(), "round keys are still in {found:?}");
    for index in 0..3 {
        cluster.node_mut(index).kill()?;
        cluster.node_mut(index).start().await?;
    }
    cluster.all_ready().await?;
    let found = needles.files_below(cluster.folder())?;
    assert!(found.is_empty(), "after a restart round keys are in {found:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_was_down_destroys_its_key_when_it_returns() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let client = cluster.client()?;
    let uid = client.start_round("outlived", &RoundSpec::for_workers(1)).await?.uid;
    let name = uid.to_string();
    let keys = eventually("every node has a key", async || round_keys(&cluster, &name)).await?;
    let down = cluster.follower().await?;
    cluster.node_mut(down).kill()?;

    let pairs = random_pairs(&mut fastrand::Rng::with_seed(18), 50);
    client.publish(uid, CANARY, pairs.clone()).await?;
    client.wait(uid).await?;
    let live = live_members(&cluster).await?;
    let leader = cluster.leader().await?;
    cluster.node(leader).wire()?.destroyed_by(&name, &live).await?;
    let needles = Needles::new(keys.iter().map(Vec::as_slice))?;
    for (index, node) in cluster.nodes().iter().enumerate() {
        let found = needles.files_below(node.folder())?;
        assert_eq!(found.is_empty(), index != down, "{} has round keys in {found:?}", node.name());
    }

    cluster.node_mut(down).start().await?;
    cluster.all_ready().await?;
    let all = live_members(&cluster).await?;
    cluster.node(leader).wire()?.destroyed_by(&name, &all).await?;
    let found = needles.files_below(cluster.folder())?;
    assert!(found.is_empty(), "round keys are still in {found:?}");
    // It was away while the pairs were readable; it has the encoding by digest.
    check_answers(&cluster.client_of(down)?, uid, &pairs, Mode::Pir).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn cold_tables_and_late_publications_leave_nothing_after_a_snapshot_or_a_crash() -> Result<()> {
    let mut cluster = Cluster::of(3, with_small_budget(Configuration::short_times())).await?;
    let client = cluster.client()?;
    let tables = publish_tables(&client).await?;
    let open = client.start_and_publish("open", &RoundSpec::for_workers(100), CANARY, [("key", "1")]).await?.round;
    cluster.settled().await?;
    let (leader, down) = (cluster.leader().await?, cluster.follower().await?);
    cluster.node_mut(down).kill()?;

    // Some of these publications come before the deletion, and the others after it.
    let publish = async |worker: u32| {
        for turn in 0..10 {
            let name = format!("w{worker}-{turn}");
            if let Err(error) = client.publish(open, name.clone(), [(name, "1")]).await {
                ensure!(matches!(error.reason(), "ROUND_NOT_FOUND" | "ROUND_GONE"), "{error}");
            }
        }
        Ok(())
    };
    let (published, deleted) = tokio::join!(join_all((0..8).map(publish)), client.delete_round(open));
    published.into_iter().collect::<Result<()>>()?;
    deleted?;
    // This compacts the log, so the member that is down will need a snapshot.
    eventually("the leader has destroyed the key", async || {
        ensure!(!has_key(cluster.node(leader).data(), open)?, "it is still there");
        Ok(())
    })
    .await?;
    // The nodes erase in the background, and are killed before they have finished.
    for (uid, _) in tables {
        client.delete_round(uid).await?;
    }
    cluster.restart_all().await?;
    cluster.all_ready().await?;
    for node in cluster.nodes() {
        eventually("nothing is left of deleted rounds", async || has_no_keys_or_encodings(node)).await?;
    }
    ensure!(cluster.node(down).metric("silhouette_raft_snapshots_installed_total").await? > 0.0, "it needed none");
    States::new([12; 32]).are_equal(&cluster).await?;
    cluster.passed();
    Ok(())
}

/// Files from which the values of guessed names can be read by anyone who has a node's disk.
fn revealing_files(node: &Node, guesses: &Pairs) -> Result<Vec<PathBuf>> {
    let reveals = |file: &PathBuf| {
        // A live database deletes files.
        let Ok(encoding) = Encoding::from_bytes(&read_unless_blank(file).unwrap_or_default()) else { return false };
        guesses.iter().any(|(key, value)| encoding.get(key).as_ref() == Some(value))
    };
    Ok(files(node.data())?.into_iter().filter(reveals).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn values_of_guessed_names_cannot_be_read_from_a_disk() -> Result<()> {
    needs!(UNPACKER);
    let mut opened = Opened::unpack("format-1.tar.xz", Configuration::short_times()).await?;
    // The pairs of its round `ready/small`.
    let pairs = text_pairs("vertex-", 0..1_000, |k| k * k % 97);
    for node in opened.cluster.nodes() {
        ensure!(!revealing_files(node, &pairs)?.is_empty(), "the search misses an encoding that is in plaintext");
    }
    opened.start().await?;
    let (client, cluster) = (opened.cluster.client()?, &mut opened.cluster);
    let new = client.start_and_publish("new", &RoundSpec::for_workers(1), CANARY, pairs.clone()).await?.round;
    client.wait(new).await?;
    cluster.node(0).wire()?.destroyed_by(&new.to_string(), &live_members(cluster).await?).await?;
    cluster.settled().await?;
    let rounds = [client.get_round("ready/small").await?.uid, new];
    for moment in ["converted", "after a crash of all"] {
        for node in cluster.nodes() {
            eventually("no file reveals the values of guessed names", async || {
                let found = revealing_files(node, &pairs)?;
                ensure!(found.is_empty(), "{moment}: {found:?} give values away");
                Ok(())
            })
            .await?;
        }
        for uid in rounds {
            check_answers(&client, uid, &pairs, Mode::Download).await?;
        }
        restart_all(cluster).await?;
    }

    // Encrypted data is gone once its key is.
    for node in cluster.nodes() {
        for uid in rounds {
            ensure!(has_key(node.data(), format!("{uid}.encoding"))?, "{} has no key for {uid}", node.name());
        }
    }
    for round in client.list_rounds().await? {
        client.delete_round(round.uid).await?;
    }
    for node in cluster.nodes() {
        eventually("nothing is left of deleted rounds", async || has_no_keys_or_encodings(node)).await?;
    }
    opened.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_member_destroys_its_keys_and_encodings() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let (running, down) = (cluster.add_node().await?, cluster.add_node().await?);
    let control = Control::new(cluster.endpoints().drain(..3).collect());
    let endpoint = |index| cluster.node(index).addresses().client.to_string();
    control.run(&["cluster", "add", &endpoint(running), &endpoint(down)]).await?.succeeded()?;
    cluster.all_ready().await?;
    let client = cluster.client_of(0)?;
    let pairs = random_pairs(&mut fastrand::Rng::with_seed(20), 50);
    let open = client.start_round("open", &RoundSpec::for_workers(2)).await?.uid;
    client.publish(open, CANARY, pairs.clone()).await?;
    let ready = client.start_round("ready", &RoundSpec::for_workers(1)).await?.uid;
    client.publish(ready, CANARY, pairs).await?;
    client.wait(ready).await?;

    let name = open.to_string();
    let keys = eventually("every node has a key", async || round_keys(&cluster, &name)).await?;
    let mut ids = Vec::new();
    for index in [running, down] {
        ids.push(cluster.node(index).wire()?.identity().await?.member_id.to_string());
    }
    cluster.node_mut(down).kill()?;
    control.run(&["cluster", "remove", &ids[0], &ids[1], "--yes"]).await?.succeeded()?;
    cluster.node_mut(down).start().await?;
    let is_removed_and_empty = async |cluster: &Cluster, index: usize| {
        let node = cluster.node(index);
        eventually("a removed member has nothing that can be read", async || {
            let identity = node.wire()?.identity().await?;
            ensure!(identity.state() == v1::MemberState::Removed, "it is {:?}", identity.state());
            has_no_keys_or_encodings(node)
        })
        .await
    };
    for index in [running, down] {
        is_removed_and_empty(&cluster, index).await?;
        // Put a key back, as a crash during the removal or an earlier version would have left it.
        cluster.node_mut(index).stop().await?;
        fs::write(cluster.node(index).data().join("keys").join(&name), &keys[index])?;
        cluster.node_mut(index).start().await?;
        is_removed_and_empty(&cluster, index).await?;
    }
    ensure!(round_keys(&cluster, &name).is_err() && has_key(cluster.node(0).data(), &name)?, "members keep theirs");
    cluster.passed();
    Ok(())
}

/// Kills all nodes while the start of a round is in the leader's log and in no other. Returns the round's uid.
async fn crash_during_start_round(cluster: &mut Cluster, leader: usize, id: &str) -> Result<String> {
    for follower in (0..cluster.nodes().len()).filter(|index| *index != leader) {
        cluster.node_mut(follower).kill()?;
    }
    let refusal = wire::refused(cluster.node(leader).wire()?.start(id, wire::spec(1)).await)?;
    assert_eq!(refusal.reason, "OUTCOME_UNKNOWN");
    cluster.node_mut(leader).kill()?;
    let names: Vec<_> = keys_in(cluster.node(leader).data())?.into_keys().collect();
    let [uid] = names.as_slice() else { bail!("the leader should have one key, but has {names:?}") };
    Ok(uid.clone())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_between_start_round_and_its_apply_loses_nothing() -> Result<()> {
    // A busy machine must not cause an election before the round is started.
    let mut cluster = Cluster::of(3, Configuration::short_times()).await?;
    let leader = cluster.leader().await?;
    let followers: Vec<_> = (0..3).filter(|&index| index != leader).collect();
    let id = "interrupted";
    let uid = crash_during_start_round(&mut cluster, leader, id).await?;

    // Alone it cannot lead, so the entry stays unapplied while it recovers; the key must outlive that.
    cluster.node_mut(leader).start().await?;
    assert!(has_key(cluster.node(leader).data(), &uid)?, "recovery destroyed the key of a round that is in the log");
    // One follower cannot outvote the longer log: the entry commits.
    cluster.node_mut(followers[0]).start().await?;
    let client = cluster.client()?;
    let round = client.start_round(id, &RoundSpec::for_workers(1)).await?;
    assert_eq!(round.uid.to_string(), uid, "it is the round of the first attempt");
    let pairs = random_pairs(&mut fastrand::Rng::with_seed(19), 50);
    client.publish(round.uid, CANARY, pairs.clone()).await?;
    client.wait(round.uid).await?;
    check_answers(&client, round.uid, &pairs, Mode::Pir).await?;
    cluster.node_mut(followers[1]).start().await?;
    cluster.all_ready().await?;
    check_answers(&cluster.client_of(followers[1])?, round.uid, &pairs, Mode::Pir).await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crashed_node_leaves_no_core_dump() -> Result<()> {
    needs!(Need::Linux, Need::CoreDumps);
    let folder = tempfile::tempdir()?;
    let allow_dumps = format!("cd '{}' && ulimit -c unlimited", folder.path().display());
    let configuration = Configuration::short_times().launched_after(&allow_dumps);
    let mut cluster = Cluster::of(1, configuration.clone()).await?;
    let client = cluster.client()?;
    let uid = client.start_round("secret", &RoundSpec::for_workers(2)).await?.uid;
    let pairs = random_pairs(&mut fastrand::Rng::with_seed(20), 50);
    client.publish(uid, CANARY, pairs.clone()).await?;
    let node = cluster.node_mut(0);
    let limits = fs::read_to_string(format!("/proc/{}/limits", node.process()?.id()))?;
    let limit = limits.lines().find(|line| line.starts_with("Max core file size")).context("Linux reports it")?;
    ensure!(limit.split_whitespace().filter(|word| *word == "0").count() == 2, "{limit}");
    node.process()?.abort()?;
    let ended = node.ended().await?;
    ensure!(ended.signal() == Some(Signal::SIGABRT as i32) && !ended.core_dumped(), "it ended with {ended}");
    let found = needles(&pairs)?.files_below(folder.path())?;
    ensure!(found.is_empty(), "its memory is in {found:?}");

    // Where this machine writes core dumps at all, another program that is run in the same way leaves one.
    let launcher = configuration.launcher();
    let mut other = Process::spawn(Command::new(&launcher[0]).args(&launcher[1..]).args(["sleep", "infinity"]))?;
    eventually("it runs", async || {
        let name = fs::read_to_string(format!("/proc/{}/comm", other.id()))?;
        ensure!(name.trim() == "sleep", "it is still {name}");
        Ok(())
    })
    .await?;
    other.abort()?;
    if !other.ended(TIME_LIMIT).await?.core_dumped() {
        needs::report_skipped("a machine that writes core dumps")?;
    }
    cluster.passed();
    Ok(())
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn published_keys_are_in_no_file_or_log_at_any_moment() -> Result<()> {
        // Even the most verbose logs must not contain keys.
        let configuration = Configuration::short_times()
            .set("log.level", json!("info,silhouette_server=trace"))
            .number("raft.compact_entries", 30);
        let mut cluster = Cluster::of(3, configuration).await?;
        let client = cluster.client()?;
        let mut random = fastrand::Rng::with_seed(16);
        let pairs = random_pairs(&mut random, 600);
        let (staged, published) = pairs.split_at(300);
        let needles = needles(&pairs)?;

        let round = client.start_round(CANARY, &RoundSpec::for_workers(2)).await?;
        let uid = round.uid.to_string();
        client.publish(round.uid, CANARY, published.to_vec()).await?;
        search(&cluster, &needles, "Open, one worker has published").await?;

        // Staged and left alone, then resumed.
        let upload = [7; 16];
        let staged = messages(&staged.to_vec());
        let leader = cluster.leader().await?;
        let parts: Vec<_> = (0..).zip(staged.chunks(50)).map(|(number, part)| chunk(number, part.to_vec())).collect();
        let open = [vec![header(&uid, "resumer", upload)], parts[..3].to_vec()].concat();
        let truncated = cluster.node(leader).wire()?.stream(open).await;
        assert!(truncated.is_err(), "a stream without a commit is an error");
        search(&cluster, &needles, "Open, another has staged").await?;

        restart_all(&mut cluster).await?;
        search(&cluster, &needles, "Open, after a crash of all").await?;

        // A conflict names the key to the worker, and must not name it in a log.
        let conflict = vec![wire::pair(published[0].0.clone(), *b"another value")];
        let refusal = wire::refused(cluster.node(0).wire()?.publish(&uid, "intruder", conflict).await)?;
        assert_eq!(refusal.reason, "KEY_CONFLICT");
        assert!(!refusal.message.contains(&hex::encode(&published[0].0)));
        search(&cluster, &needles, "Open, after a conflict").await?;

        let rest =
            [vec![header(&uid, "resumer", upload)], parts, vec![commit(staged.chunks(50).len() as u64, &staged)]];
        let leader = cluster.leader().await?;
        cluster.node(leader).wire()?.stream(rest.concat()).await?;
        search(&cluster, &needles, "Sealed, or just Ready").await?;

        client.wait(round.uid).await?;
        search(&cluster, &needles, "Ready").await?;
        check_answers(&client, round.uid, &pairs, Mode::Pir).await?;
        check_answers(&client, round.uid, &pairs, Mode::Download).await?;
        search(&cluster, &needles, "Ready, after lookups").await?;

        cluster.node(0).wire()?.destroyed_by(&uid, &live_members(&cluster).await?).await?;
        search(&cluster, &needles, "destroyed").await?;
        restart_all(&mut cluster).await?;
        check_answers(&client, round.uid, &pairs, Mode::Pir).await?;
        search(&cluster, &needles, "destroyed, after a crash of all").await?;
        cluster.passed();
        Ok(())
    }
}
