//! `silhouettectl` as users and scripts use it: documents, tables and exit codes.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_harness::{
    addresses::{Addresses, own_host},
    cluster::Cluster,
    configuration::Configuration,
    control::{Control, Outcome, UNHEALTHY},
    waiting::{TIME_LIMIT, eventually},
};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader},
    time::timeout,
};

const REFUSED: i32 = 1;
const USAGE: i32 = 2;
const UNCHANGED: i32 = 3;
const UNREACHABLE: i32 = 4;
const TIMED_OUT: i32 = 124;

/// Asserts the exit code and a message on standard error, and that a failed command prints no data.
fn assert_outcome(outcome: &Outcome, code: i32, message: &str) {
    assert_eq!(outcome.code, code, "{outcome:?}");
    assert!(outcome.stderr.contains(message), "{message:?} is not said: {outcome:?}");
    if code != 0 && code != UNCHANGED && code != UNHEALTHY {
        assert!(outcome.stdout.is_empty(), "a failed command has printed data: {outcome:?}");
        assert!(!outcome.stderr.is_empty(), "a failed command says nothing");
    }
}

async fn publish(control: &Control, id: &str, worker: &str, lines: &str) -> Result<Outcome> {
    control.run_with_input(&["-o", "json", "round", "publish", id, "--worker", worker, "--from", "-"], lines).await
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_take_a_round_from_start_to_deletion() -> Result<()> {
    let cluster = Cluster::of_three().await?;
    let control = cluster.control();
    let started = control.json(&["round", "start", "levels-1", "--workers", "2", "--max-pairs", "100"]).await?;
    assert_eq!((&started["roundId"], &started["phase"]), (&json!("levels-1"), &json!("Open")), "{started}");
    ensure!(started["roundUid"].as_str().is_some_and(|uid| uid.len() == 32), "{started}");
    let again = control.json(&["round", "start", "levels-1", "--workers", "2", "--max-pairs", "100"]).await?;
    assert_eq!(again["roundUid"], started["roundUid"]);

    let mut watcher = control.spawn(&["-o", "json", "round", "watch", "levels-1", "--until-gone"])?;
    let (mut output, mut watched) = (BufReader::new(watcher.stdout.take().context("it has a pipe")?), String::new());
    timeout(TIME_LIMIT, output.read_line(&mut watched)).await.context("the watch prints nothing")??;
    let published = publish(&control, "levels-1", "w0", "vertex-17\t3\nvertex 18\t\n").await?.document()?;
    assert_eq!(
        (&published["worker"], &published["pairs"], &published["already"]),
        (&json!("w0"), &json!(2), &json!(false))
    );
    let repeated = publish(&control, "levels-1", "w0", "vertex 18\t\nvertex-17\t3\n").await?.document()?;
    assert_eq!(repeated["already"], json!(true));
    let open = control.json(&["round", "describe", "levels-1"]).await?;
    assert_eq!((&open["phase"], &open["workersPublished"]), (&json!("Open"), &json!(1)), "{open}");
    publish(&control, "levels-1", "w1", "vertex-99\t\u{fc}ber\n").await?.succeeded()?;
    let ready = control.json(&["round", "wait", "levels-1"]).await?;
    assert_eq!((&ready["phase"], &ready["roundUid"]), (&json!("Ready"), &started["roundUid"]));

    let expected = json!([
        { "key": "vertex-99", "value": "\u{fc}ber" },
        { "key": "nobody", "value": null },
        { "key": "vertex-17", "value": "3" },
        { "key": "vertex 18", "value": "" },
        { "key": "vertex-17", "value": "3" },
    ]);
    let keys = ["vertex-99", "nobody", "vertex-17", "vertex 18", "vertex-17"];
    for mode in ["auto", "pir", "download"] {
        let get = [&["-o", "json", "round", "get", "levels-1", "--mode", mode][..], &keys].concat();
        assert_eq!(control.run(&get).await?.document()?, expected, "{mode}");
    }
    let from = ["-o", "json", "round", "get", "levels-1", "--from", "-"];
    let lines = keys.map(|key| format!("{key}\n")).concat();
    assert_eq!(control.run_with_input(&from, &lines).await?.document()?, expected, "keys from standard input");
    let absent = control.run(&["round", "get", "levels-1", "nobody"]).await?;
    assert_eq!(absent.code, 0, "that a key is absent is an answer: {absent:?}");

    let listed = control.json(&["round", "list"]).await?;
    assert_eq!((listed.as_array().map(Vec::len), &listed[0]["roundId"]), (Some(1), &json!("levels-1")), "{listed}");
    assert_eq!(control.run(&["-o", "name", "round", "list"]).await?.stdout, "round/levels-1\n");
    control.run(&["round", "delete", "levels-1", "--yes"]).await?.succeeded()?;
    assert_eq!(control.json(&["round", "list"]).await?, json!([]));
    assert_outcome(&control.run(&["round", "start", "levels-1", "--workers", "2"]).await?, REFUSED, "ROUND_ID_RETIRED");

    timeout(TIME_LIMIT, output.read_to_string(&mut watched)).await.context("the watch outlives its round")??;
    let changes: Vec<Value> = watched.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    let phases: Vec<_> = changes.iter().filter_map(|change| change["round"]["phase"].as_str()).collect();
    ensure!(phases.starts_with(&["Open"]) && phases.contains(&"Ready"), "the watch saw {phases:?}");
    assert_eq!(changes.last().context("there are changes")?["deleted"], json!(true));
    let revisions: Vec<_> = changes.iter().filter_map(|change| change["revision"].as_u64()).collect();
    ensure!(revisions.len() == changes.len() && revisions.is_sorted_by(|one, next| one < next), "{revisions:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn exit_codes_tell_scripts_what_happened() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let control = cluster.control();
    control.run(&["round", "start", "open", "--workers", "2"]).await?.succeeded()?;
    publish(&control, "open", "w0", "a\t1\n").await?.succeeded()?;

    assert_outcome(&control.run(&["round", "describe", "nowhere"]).await?, REFUSED, "ROUND_NOT_FOUND");
    assert_outcome(&control.run(&["round", "start", "open", "--workers", "3"]).await?, REFUSED, "ROUND_SPEC_DIFFERS");
    assert_outcome(&control.run(&["round", "get", "open", "a"]).await?, REFUSED, "ROUND_NOT_READY");
    assert_outcome(&publish(&control, "open", "w0", "a\t2\n").await?, REFUSED, "PUBLICATION_DIFFERS");
    assert_outcome(&publish(&control, "open", "w1", "a\t1\n").await?, REFUSED, "KEY_CONFLICT");

    assert_outcome(&control.run(&["round", "start", "open", "--workers", "0"]).await?, USAGE, "--workers");
    assert_outcome(&control.run(&["round", "frobnicate"]).await?, USAGE, "frobnicate");
    assert_outcome(&publish(&control, "open", "w1", "no tab\n").await?, USAGE, "line 1");
    assert_outcome(&publish(&control, "open", "w1", "a\t1\nb\t2\na\t3\n").await?, USAGE, "line 3");
    assert_outcome(
        &control.run(&["round", "publish", "open", "--worker", "w1", "--from", "/nowhere"]).await?,
        USAGE,
        "/nowhere",
    );
    assert_outcome(&control.run(&["round", "delete", "open"]).await?, USAGE, "--yes");
    assert_outcome(&Control::new(vec!["nowhere".to_owned()]).run(&["round", "list"]).await?, USAGE, "nowhere");

    let unchanged = ["--error-unchanged", "round", "start", "open", "--workers", "2"];
    assert_outcome(&control.run(&unchanged).await?, UNCHANGED, "");
    assert_outcome(&control.run(&["round", "wait", "open", "--timeout", "2s"]).await?, TIMED_OUT, "TIMED_OUT");
    let nobody = Addresses::free_at(own_host())?.client.to_string();
    let unreachable = Control::new(vec![nobody.clone()]).run(&["--timeout", "1s", "round", "list"]).await?;
    assert_outcome(&unreachable, UNREACHABLE, &nobody);

    control.healthy_status().await?;
    let down = cluster.follower().await?;
    cluster.node_mut(down).kill()?;
    let status = control.run(&["cluster", "status"]).await?;
    assert_outcome(&status, UNHEALTHY, "");
    let address = cluster.node(down).addresses().client.to_string();
    ensure!(status.stdout.contains(&address), "a node that does not answer is listed too: {status:?}");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn tables_have_their_columns_and_json_names_are_camel_case() -> Result<()> {
    let cluster = Cluster::of(3, Configuration::short_times()).await?;
    let control = cluster.control();
    let status = control.run(&["cluster", "status"]).await?;
    assert_eq!(
        columns(&status),
        ["ENDPOINT", "MEMBER", "VERSION", "DISK", "ROLE", "TERM", "INDEX", "APPLIED", "ROUNDS", "ERRORS"]
    );
    // Findings may follow after a blank line, for example if this machine's disk is nearly full.
    let table: Vec<_> = status.stdout.lines().take_while(|line| !line.is_empty()).collect();
    assert_eq!(table.len(), 4, "{status:?}");
    assert_eq!(table.iter().filter(|line| line.contains("leader")).count(), 1, "{status:?}");
    let members = control.run(&["cluster", "members"]).await?;
    assert_eq!(columns(&members), ["ID", "NAME", "ROLE", "STATUS", "PEER-ADDR", "CLIENT-ADDR"]);
    for node in cluster.nodes() {
        let addresses = node.addresses();
        let listed = |address: std::net::SocketAddr| members.stdout.contains(&address.to_string());
        ensure!(listed(addresses.client) && listed(addresses.peer), "{} is not listed: {members:?}", node.name());
    }
    let rounds = control.run(&["round", "list"]).await?;
    let columns_of_rounds = columns(&rounds);
    assert_eq!((columns_of_rounds.first().copied(), columns_of_rounds.last().copied()), (Some("NAME"), Some("AGE")));

    for command in [&["cluster", "status"][..], &["cluster", "members"], &["round", "list"], &["version"]] {
        let document = control.json(command).await?;
        ensure!(is_lower_camel_case(&document), "{command:?}: {document}");
    }
    let leader = cluster.leader().await?;
    control.run(&["cluster", "transfer-leader"]).await?.succeeded()?;
    ensure!(cluster.leader().await? != leader, "leadership has not moved");
    cluster.passed();
    Ok(())
}

/// The header of a table.
fn columns(outcome: &Outcome) -> Vec<&str> {
    outcome.stdout.lines().next().unwrap_or_default().split_whitespace().collect()
}

fn is_lower_camel_case(document: &Value) -> bool {
    match document {
        Value::Object(fields) => fields.iter().all(|(name, value)| {
            name.starts_with(|first: char| first.is_ascii_lowercase())
                && name.chars().all(|character| character.is_ascii_alphanumeric())
                && is_lower_camel_case(value)
        }),
        Value::Array(items) => items.iter().all(is_lower_camel_case),
        _ => true,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn members_are_added_and_removed_by_commands() -> Result<()> {
    let mut cluster = Cluster::of_three().await?;
    let (fourth, fifth) = (cluster.add_node().await?, cluster.add_node().await?);
    let endpoints: Vec<_> =
        [fourth, fifth].iter().map(|&index| cluster.node(index).addresses().client.to_string()).collect();
    let control = Control::new(cluster.endpoints().drain(..3).collect());
    control.run(&["cluster", "add", &endpoints[0], &endpoints[1]]).await?.succeeded()?;
    cluster.all_ready().await?;
    let members = control.json(&["cluster", "members"]).await?;
    ensure!(members.to_string().contains(&endpoints[1]), "{members}");

    let mut ids = Vec::new();
    for index in [fourth, fifth] {
        ids.push(cluster.node(index).wire()?.identity().await?.member_id.to_string());
    }
    let asking = control.run(&["cluster", "remove", &ids[0], &ids[1]]).await?;
    assert_outcome(&asking, USAGE, "--yes");
    control.run(&["cluster", "remove", &ids[0], &ids[1], "--yes"]).await?.succeeded()?;
    eventually("the first node has applied the removal", async || {
        let members = cluster.node(0).wire()?.configuration().await?.members;
        ensure!(members.len() == 3, "it lists {members:?}");
        Ok(())
    })
    .await?;
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_that_was_deleted_or_has_expired_says_so() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    control.run(&["round", "start", "a", "--workers=1"]).await?.succeeded()?;
    control.run(&["round", "delete", "a", "--yes"]).await?.succeeded()?;
    control.run(&["round", "start", "b", "--workers=1", "--retention=1s"]).await?.succeeded()?;
    control.run_with_input(&["round", "publish", "b", "--worker=w0", "--from=-"], "key\t1\n").await?.succeeded()?;
    for (id, message) in [("a", "round a was deleted"), ("b", "round b has expired")] {
        for command in [&["round", "describe", id][..], &["round", "get", id, "key"]] {
            eventually(message, async || {
                let stderr = control.run(command).await?.stderr;
                ensure!(stderr.contains(message) && stderr.contains("ROUND_NOT_FOUND"), "{stderr}");
                Ok(())
            })
            .await?;
        }
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn several_rounds_are_deleted_at_once_unless_one_of_them_is_mistyped() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    for id in ["a", "b", "c", "d", "kept"] {
        control.run(&["round", "start", id, "--workers", "1", "--max-pairs", "10"]).await?.succeeded()?;
    }
    let mistyped = control.run(&["round", "delete", "a", "bb", "--yes"]).await?;
    ensure!(mistyped.code == 1 && mistyped.stderr.contains("round bb not found"), "{mistyped:?}");
    let unconfirmed = control.run(&["round", "delete", "a", "b"]).await?;
    ensure!(unconfirmed.stderr.contains("deleting 2 rounds needs confirmation"), "{unconfirmed:?}");
    let dry = control.run(&["round", "delete", "a", "b", "--dry-run"]).await?;
    assert_eq!(dry.stdout, "round/a deleted (dry run)\nround/b deleted (dry run)\n");

    assert_eq!(
        control.run(&["round", "delete", "a", "b", "a", "--yes"]).await?.stdout,
        "round/a deleted\nround/b deleted\n"
    );
    let documents = control.json(&["round", "delete", "c", "d", "--yes"]).await?;
    ensure!(documents[0]["roundId"] == "c" && documents[1]["deleted"] == true, "{documents}");
    assert_eq!(control.run(&["round", "list", "-o", "name"]).await?.stdout, "round/kept\n");
    cluster.passed();
    Ok(())
}
