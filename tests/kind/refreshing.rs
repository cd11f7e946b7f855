//! The example with a public list: it gets a second source and allowed entries. Then its first source changes, serves an error
//! page and recovers, while strangers look keys up.

use std::{
    convert::Infallible,
    fs,
    sync::atomic::{AtomicUsize, Ordering},
};

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::try_join_all;
use regex::Regex;
use serde_json::{Value, json};
use silhouette_client::{Series, lists::SigningKey};
use silhouette_harness::waiting::within;
use silhouette_tests::{
    documentation::page::root,
    kind::{ListSource, NAME, Sandbox, condition},
    kubernetes::TIME_LIMIT,
};
use tokio::time::sleep;

use crate::mirroring::PAUSE;

const READERS: usize = 4;
const FRESH: [&str; 2] = ["True", "Fresh"];
/// Each version of the list has one of these names. They are numbered from 1.
const MARKERS: [&str; 3] = ["first.example", "second.example", "third.example"];
const ERROR_PAGE: &str = "<!doctype html>\n<html><body><h1>Down for maintenance</h1></body></html>\n";

/// A version of the list, as a hosts file.
fn hosts(version: usize) -> String {
    let names = (0..2000).map(|number| format!("site{number}.example")).chain([MARKERS[version - 1].to_owned()]);
    names.map(|name| ["0.0.0.0 ", &name, "\n"].concat()).collect()
}

/// Applies the example with this key, and with these fields in place of its URL. Its schedule would start a job in the middle of
/// a test that runs on the hour.
pub(crate) async fn apply_example(sandbox: &Sandbox, key: &SigningKey, fields: &[&str]) -> Result<()> {
    let example = fs::read_to_string(root().join("deploy/examples/public-list.yaml"))?;
    let example = Regex::new("publicKey: .*")?.replace(&example, format!("publicKey: {}", key.public_key()));
    let (before, after) = example.split_once("url: https://feeds.example/hosts.txt").context("it has another URL")?;
    let example = [before, &fields.join("\n      "), after].concat().replace("@hourly", "@yearly");
    let file = format!("--filename={}", sandbox.write("example.yaml", &example)?.display());
    sandbox.kubectl(&["apply", "--server-side", &file]).await.map(drop)
}

/// Adds a table whose URL is in a Secret, and exempts a name of each source, all with one apply.
async fn add_a_source_and_allow_entries(
    sandbox: &Sandbox,
    source: &ListSource,
    key: &SigningKey,
    series: &Series,
) -> Result<()> {
    let listed = async || {
        let found = series.get_many(["site8.example", "site9.example", "bad.example", "good.example"]).await?;
        anyhow::Ok(found.matched.iter().map(Option::is_some).collect::<Vec<_>>())
    };
    ensure!(listed().await? == [true, true, false, false], "the first list has other entries");
    let first = published(&until_listed(sandbox, FRESH, |_| true).await?);

    sandbox.write(ListSource::TABLE, "id,name\n1,bad.example\n2,good.example\n")?;
    sandbox
        .kubectl(&["create", "secret", "generic", "table", &format!("--from-literal=url={}", source.table_url)])
        .await?;
    let sources = format!("sources: {}", json!([{ "url": source.url }, { "secretName": "table", "column": "name" }]));
    apply_example(sandbox, key, &[&sources, "allow: ['@@||site9.example^', good.example]"]).await?;
    until_listed(sandbox, FRESH, |list| published(list) > first).await?;
    within(TIME_LIMIT, "the list has both sources without the allowed names", async || {
        let listed = listed().await?;
        ensure!(listed == [true, false, true, false], "the verdicts are {listed:?}");
        Ok(())
    })
    .await
}

/// Looks keys up until a lookup fails or is wrong, and records the version that each one has read.
async fn keep_reading(series: &Series, last_read: &AtomicUsize) -> Result<Infallible> {
    let mut newest = 1;
    loop {
        let keys = MARKERS.into_iter().chain(["https://www.site7.example/login", "absent.example"]);
        let found = series.get_many(keys).await.context("a lookup has failed")?;
        let listed: Vec<_> = (1..).zip(&found.matched).filter_map(|(key, entry)| entry.as_ref().map(|_| key)).collect();
        let [version @ 1..=3, 4] = listed[..] else { bail!("keys {listed:?} are listed in {found:?}") };
        ensure!(found.edition.verified && version >= newest, "version {version} after {newest}, in {found:?}");
        newest = version;
        last_read.store(version, Ordering::Relaxed);
        sleep(PAUSE).await;
    }
}

/// Waits until every reader has finished another lookup, and in this version.
async fn until_all_read(last_read: &[AtomicUsize], version: usize) -> Result<()> {
    for reader in last_read {
        reader.store(0, Ordering::Relaxed);
    }
    within(TIME_LIMIT, &format!("all readers get version {version}"), async || {
        ensure!(last_read.iter().all(|reader| reader.load(Ordering::Relaxed) == version), "they got {last_read:?}");
        Ok(())
    })
    .await
}

/// Changes the source, and runs the list's job as a user does who will not wait for its schedule.
async fn serve_and_run(sandbox: &Sandbox, content: &str, job: &str) -> Result<()> {
    sandbox.write(ListSource::FILE, content)?;
    sandbox.kubectl(&["create", "job", job, "--from=cronjob/demo-list-blocklist"]).await.map(drop)
}

/// Sets a field of the list, or removes it if the value is null.
async fn set(sandbox: &Sandbox, field: &str, value: Value) -> Result<()> {
    let operation = if value.is_null() { "remove" } else { "add" };
    let patch = json!([{ "op": operation, "path": format!("/spec/lists/0/{field}"), "value": value }]);
    sandbox.kubectl(&["patch", "slc", NAME, "--type=json", "--patch", &patch.to_string()]).await.map(drop)
}

fn list_status(cluster: &Value) -> &Value {
    &cluster["status"]["lists"][0]
}

fn published(list: &Value) -> Option<String> {
    list["lastPublishedTime"].as_str().map(str::to_owned)
}

/// Waits until `ListsFresh` has this status and reason, and the list's status meets a condition. Returns the latter.
async fn until_listed(sandbox: &Sandbox, fresh: [&str; 2], is_met: impl Fn(&Value) -> bool) -> Result<Value> {
    let has_both = |cluster: &Value| {
        let reported = condition(cluster, "ListsFresh");
        reported["status"] == fresh[0] && reported["reason"] == fresh[1] && is_met(list_status(cluster))
    };
    let cluster = sandbox.until(&format!("ListsFresh is {fresh:?}, with the expected status"), has_both).await?;
    Ok(list_status(&cluster).clone())
}

/// What `kubectl describe` shows of the status, without the events, which also describe the past.
async fn described_status(sandbox: &Sandbox) -> Result<String> {
    let described = sandbox.kubectl(&["describe", "slc", NAME]).await?;
    let status = described.split_once("\nStatus:").and_then(|(_, rest)| rest.split_once("\nEvents:"));
    Ok(status.with_context(|| format!("there is no status in {described}"))?.0.to_owned())
}

async fn change_break_and_repair_the_source(sandbox: &Sandbox, last_read: &[AtomicUsize]) -> Result<()> {
    let first = published(&until_listed(sandbox, FRESH, |_| true).await?);
    until_all_read(last_read, 1).await?;

    serve_and_run(sandbox, &hosts(2), "changed").await?;
    let second = published(&until_listed(sandbox, FRESH, |list| published(list) > first).await?);
    until_all_read(last_read, 2).await?;

    // One failure is reported, but the list is still younger than the example allows.
    serve_and_run(sandbox, ERROR_PAGE, "broken").await?;
    let failed = until_listed(sandbox, FRESH, |list| list["lastFailure"].is_object()).await?;
    ensure!(published(&failed) == second, "the failure counts as a publication: {failed}");
    set(sandbox, "staleAfterSeconds", json!(10)).await?;
    until_listed(sandbox, ["False", "Stale"], |_| true).await?;
    set(sandbox, "staleAfterSeconds", Value::Null).await?;
    until_listed(sandbox, ["False", "PublicationFailed"], |_| true).await?;
    let (status, time) = (described_status(sandbox).await?, second.clone().context("it was never published")?);
    ensure!(status.contains("this is an HTML page, not a list") && status.contains(&time), "{status}");
    let ready = condition(&sandbox.get("slc/demo").await?, "Ready");
    ensure!(ready["status"] == "True", "a broken source has made the cluster unready: {ready}");
    until_all_read(last_read, 2).await?;

    // A refused file is not retried, so only the schedule can bring the next list.
    sandbox.kubectl(&["wait", "job/broken", "--for=jsonpath={.status.conditions[0].reason}=PodFailurePolicy"]).await?;
    sandbox.write(ListSource::FILE, &hosts(3))?;
    set(sandbox, "schedule", json!("* * * * *")).await?;
    until_listed(sandbox, FRESH, |list| published(list) > second).await?;
    let status = described_status(sandbox).await?;
    ensure!(!status.contains("HTML"), "the failure is still shown: {status}");
    until_all_read(last_read, 3).await
}

#[tokio::test]
async fn readers_get_the_last_good_list_while_its_source_changes_fails_and_recovers() -> Result<()> {
    let sandbox = Sandbox::new().await?;
    let (source, key) = (ListSource::start(&sandbox, &hosts(1))?, SigningKey::generate()?);
    let file = format!("--from-file={}", sandbox.write("signing.key", &key.to_pem())?.display());
    sandbox.kubectl(&["create", "secret", "generic", "blocklist-key", &file]).await?;
    apply_example(&sandbox, &key, &[&format!("url: {}", source.url)]).await?;
    sandbox.settled(1).await?;
    sandbox.until_reported("ListsFresh", "Fresh", "").await?;
    let (cluster, shown) = (sandbox.get("slc/demo").await?, sandbox.plugin(&["status", NAME]).await?);
    let round = list_status(&cluster)["round"].as_str().context("the status has no round")?;
    ensure!(shown.contains(round) && shown.contains(&key.public_key().to_string()), "{shown}");

    let mut readers = Vec::new();
    for _ in 0..READERS {
        let series = sandbox.stranger().await?.series("blocklist").verified_by([key.public_key()])?;
        within(TIME_LIMIT, "the mirror has the first list", async || Ok(series.newest().await?)).await?;
        readers.push(series);
    }
    add_a_source_and_allow_entries(&sandbox, &source, &key, &readers[0]).await?;
    let last_read: [AtomicUsize; READERS] = Default::default();
    let lookups = readers.iter().zip(&last_read).map(|(series, last_read)| keep_reading(series, last_read));
    tokio::select! {
        failure = try_join_all(lookups) => drop(failure?),
        outcome = change_break_and_repair_the_source(&sandbox, &last_read) => outcome?,
    }
    sandbox.passed().await
}
