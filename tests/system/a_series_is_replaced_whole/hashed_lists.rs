//! `silhouettectl series` with `--keys`, as people use it.

use std::{fs, ops::Range};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_client::ValueLength;
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    control::{Control, Outcome},
    waiting::eventually,
};
use tempfile::TempDir;

const HOSTS: &str = "\
# Made up
127.0.0.1 localhost
0.0.0.0 phishing.example
0.0.0.0 login.phishing.example
0.0.0.0 xn--bcher-kva.example # reported twice
";
const ADBLOCK: &str = "[Adblock Plus 2.0]\n! Made up\n||ads.example^\n||scam.example^\n@@||news.example^\n";
pub(super) const ERROR_PAGE: &str = "<html>\n<head><title>502 Bad Gateway</title></head>\n<body></body>\n</html>\n";

/// A list of numbered domains.
pub(super) fn domains(numbers: Range<u32>) -> String {
    numbers.map(|number| format!("s{number}.example\n")).collect::<Vec<_>>().concat()
}

/// One node, and a folder for the files of its publisher.
pub(super) struct Publisher {
    pub(super) cluster: Cluster,
    pub(super) control: Control,
    folder: TempDir,
}

impl Publisher {
    pub(super) async fn new() -> Result<Self> {
        let cluster = Cluster::of(1, Configuration::short_times()).await?;
        Ok(Self { control: cluster.control(), cluster, folder: tempfile::tempdir()? })
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    /// Writes a file, and returns its path.
    pub(super) fn file(&self, name: &str, content: &str) -> Result<String> {
        fs::write(self.path(name), content)?;
        Ok(self.path(name))
    }

    /// Creates a signing key, and returns its path and its public key.
    pub(super) async fn keygen(&self, name: &str) -> Result<(String, String)> {
        let created = self.run(&format!("keygen {}", self.path(name))).await?;
        created.clone().succeeded()?;
        Ok((self.path(name), created.stdout.trim_end().to_owned()))
    }

    /// Runs `series` with these words.
    pub(super) async fn run(&self, words: &str) -> Result<Outcome> {
        self.run_with_input(words, "").await
    }

    async fn run_with_input(&self, words: &str, input: &str) -> Result<Outcome> {
        let arguments: Vec<_> = ["series"].into_iter().chain(words.split_whitespace()).collect();
        self.control.run_with_input(&arguments, input).await
    }

    /// Publishes this content as the next list of the series `list`.
    pub(super) async fn publish(&self, content: &str, flags: &str) -> Result<Outcome> {
        self.run_with_input(&format!("publish list --from - {flags}"), content).await
    }

    /// One field of the result for each key.
    pub(super) async fn get(&self, field: &str, words: &str) -> Result<Value> {
        let found = self.run(&format!("get list -o json {words}")).await?.document()?;
        Ok(found.as_array().context("not an array")?.iter().map(|entry| entry[field].clone()).collect())
    }
}

/// Checks that a command printed no result, and failed with this code and a message with all of these parts.
pub(super) fn refused(outcome: &Outcome, code: i32, parts: &[&str]) -> Result<()> {
    let error = outcome.stderr.lines().find(|line| line.starts_with("error: ")).unwrap_or_default();
    ensure!(outcome.code == code && outcome.stdout.is_empty(), "expected exit code {code}: {outcome:?}");
    ensure!(parts.iter().all(|part| error.contains(part)), "expected {parts:?}: {outcome:?}");
    Ok(())
}

/// The words of each line of a table.
pub(super) fn cells(table: &str) -> Vec<Vec<&str>> {
    table.lines().map(|line| line.split_whitespace().collect()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signed_list_is_published_verified_replaced_and_taken_back() -> Result<()> {
    let publisher = Publisher::new().await?;
    let ((key, public), (_, stranger)) = (publisher.keygen("list.key").await?, publisher.keygen("other.key").await?);
    let signed = format!("--keys domain --sign-with {key}");

    let plan = publisher.publish(HOSTS, &format!("{signed} --dry-run -o json")).await?.document()?;
    let summary = &plan["summary"];
    ensure!(plan["pairs"] == 2 && summary["read"]["count"] == 3 && summary["covered"]["count"] == 1, "{plan}");
    for (tally, example) in [("read", "phishing.example"), ("skipped", "localhost"), ("covered", "login.phishing")] {
        ensure!(summary[tally]["example"].as_str().is_some_and(|found| found.contains(example)), "{plan}");
    }
    ensure!(publisher.cluster.client()?.list_rounds().await?.is_empty(), "the dry run has started a round");
    let first = publisher.publish(HOSTS, &signed).await?;
    ensure!(
        first.stdout == "series/list published as list/1\n" && first.stderr.contains("login.phishing"),
        "{first:?}"
    );

    let typed = "https://WWW.Phishing.example/a,b Bücher.example. notphishing.example localhost";
    let found = publisher.run(&format!("get list {typed} --public-key {stranger} --public-key {public}")).await?;
    let expected = [
        ["KEY", "ROUND", "MATCH", "VALUE"],
        ["https://WWW.Phishing.example/a,b", "list/1", "phishing.example", "present"],
        ["Bücher.example.", "list/1", "xn--bcher-kva.example", "present"],
        ["notphishing.example", "list/1", "<none>", "<none>"],
        ["localhost", "list/1", "<none>", "<none>"],
    ];
    ensure!(
        cells(&found.stdout) == expected && found.stderr.starts_with("list/1 is verified: signed at 2"),
        "{found:?}"
    );
    let unverified = publisher.run("get list phishing.example -o json").await?;
    ensure!(unverified.stderr.contains("not verified without --public-key"), "{unverified:?}");
    let unverified = unverified.document()?;
    ensure!(unverified[0]["verified"] == false && unverified[0]["signature"]["signer"] == public, "{unverified}");
    let wrong_key = publisher.run(&format!("get list phishing.example --public-key {stranger}")).await?;
    refused(&wrong_key, 1, &["another key", "[LIST_NOT_SIGNED]"])?;

    refused(&publisher.publish(ADBLOCK, "--keys domain").await?, 1, &["--sign-with", "[LIST_NOT_SIGNED]"])?;
    refused(&publisher.publish("ads.example\n", "").await?, 1, &["--keys", "[SERIES_MIXED]"])?;
    let second = publisher.publish(ADBLOCK, &format!("{signed} --valid-for 3h -o json")).await?.document()?;
    ensure!(second["summary"]["read"]["count"] == 2 && second["hashedList"]["keys"] == "domain", "{second}");
    let lookup = format!("phishing.example a.b.ads.example news.example --public-key {public} --mode pir");
    ensure!(publisher.get("matched", &lookup).await? == json!([null, "ads.example", null]));
    ensure!(publisher.get("verified", &lookup).await? == json!([true, true, true]));

    let listed = publisher.run("list").await?.stdout;
    let listed = cells(&listed);
    ensure!(
        listed[0] == ["NAME", "SERVING", "ROUNDS", "KEYS", "ENTRIES", "SIGNER", "EXPIRES", "CHANGED", "AGE"],
        "{listed:?}"
    );
    ensure!(listed[1][..6] == ["list", "list/2", "2", "domain", "<=1024", &public[..8]], "{listed:?}");
    ensure!(listed[1][6].starts_with("17"), "less than 180 minutes are left: {listed:?}");
    let described = publisher.control.run(&["round", "describe", "list/2"]).await?;
    ensure!(described.stdout.contains("Hashed list:") && described.stdout.contains(&public), "{described:?}");
    let by_round = publisher.control.run(&["round", "get", "list/2", "ads.example"]).await?;
    refused(&by_round, 1, &["series", "[ROUND_HASHED]"])?;

    let rollback = publisher.run("rollback list --yes").await?;
    ensure!(rollback.code == 0 && rollback.stderr.starts_with("list/1 was signed at"), "{rollback:?}");
    ensure!(publisher.get("matched", &lookup).await? == json!(["phishing.example", null, null]));
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_list_gives_no_verdict_and_no_rollback_leads_to_it() -> Result<()> {
    let publisher = Publisher::new().await?;
    let (key, public) = publisher.keygen("list.key").await?;
    publisher.publish(HOSTS, &format!("--keys host --sign-with {key} --valid-for 1s")).await?.succeeded()?;
    let lookup = format!("get list phishing.example --public-key {public}");
    eventually("the signature has expired", async || refused(&publisher.run(&lookup).await?, 1, &["[LIST_EXPIRED]"]))
        .await?;
    ensure!(cells(&publisher.run("list").await?.stdout)[1][6] == "expired");
    let unverified = publisher.run("get list phishing.example").await?;
    ensure!(unverified.code == 0 && unverified.stderr.contains("expired at"), "{unverified:?}");

    publisher.publish(HOSTS, &format!("--keys host --sign-with {key}")).await?.succeeded()?;
    refused(&publisher.run("rollback list --yes").await?, 1, &["list/1", "[LIST_EXPIRED]"])?;
    publisher.run(&lookup).await?.succeeded()?;
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_names_a_series_whose_signature_has_expired_and_keeps_its_exit_code() -> Result<()> {
    let publisher = Publisher::new().await?;
    let signed = format!("--keys host --sign-with {}", publisher.keygen("list.key").await?.0);
    let status = async || publisher.control.run(&["cluster", "status"]).await;
    publisher.publish(HOSTS, &format!("{signed} --valid-for 1ms")).await?.succeeded()?;
    let expired = status().await?;
    let warning = "warning series/list: the signature of its list expired at";
    ensure!(expired.code == 0 && expired.stdout.contains(warning), "{expired:?}");

    // The expired list stays as the spare one.
    publisher.publish(HOSTS, &signed).await?.succeeded()?;
    let renewed = status().await?;
    ensure!(renewed.code == 0 && !renewed.stdout.contains("series/") && renewed.stderr.is_empty(), "{renewed:?}");
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_to_an_unsigned_list_warns_that_readers_will_refuse_it() -> Result<()> {
    let publisher = Publisher::new().await?;
    let (key, public) = publisher.keygen("list.key").await?;
    publisher.publish(HOSTS, "--keys host").await?.succeeded()?;
    publisher.publish(HOSTS, &format!("--keys host --sign-with {key}")).await?.succeeded()?;
    let rollback = publisher.run("rollback list --yes").await?;
    ensure!(rollback.code == 0 && rollback.stderr.starts_with("warning: list/1 is not signed"), "{rollback:?}");
    refused(&publisher.run(&format!("get list a.example --public-key {public}")).await?, 1, &["[LIST_NOT_SIGNED]"])?;
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_file_leaves_the_old_list_in_service() -> Result<()> {
    let publisher = Publisher::new().await?;
    publisher.publish(&domains(0..4_000), "--keys domain").await?.succeeded()?;
    let (fifth, whole) = (domains(0..800), domains(0..4_000));
    for (content, flags, code, parts) in [
        (ERROR_PAGE, "", 2, &["HTML"][..]),
        ("Access denied\nTry again later\n", "", 2, &["standard input"]),
        ("# A list\n", "", 1, &["--min-keys", "[LIST_TOO_SHORT]"]),
        (&fifth, "", 1, &["800", "--min-keys", "[LIST_TOO_SHORT]"]),
        (&fifth, "--dry-run", 1, &["[LIST_TOO_SHORT]"]),
        (&whole, "--min-keys 4001", 1, &["4000", "4001", "[LIST_TOO_SHORT]"]),
    ] {
        refused(&publisher.publish(content, &format!("--keys domain {flags}")).await?, code, parts)?;
        ensure!(publisher.get("roundId", "s3999.example --expect=").await? == json!(["list/1"]));
    }
    publisher.publish(&fifth, "--keys domain --min-keys 800").await?.succeeded()?;
    ensure!(publisher.get("matched", "s799.example s800.example").await? == json!(["s799.example", null]));
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn columns_give_keys_and_typed_values_and_each_line_of_a_lookup_is_one_key() -> Result<()> {
    let publisher = Publisher::new().await?;
    let feed = "id,url,score\n1,\"http://a.example/Get,0.bin\",7\n2,http://b.example/two words,9\n3,tab\there,11\n";
    publisher.publish(feed, "--keys text --column url,score --value-type u64").await?.succeeded()?;
    let lines = "http://a.example/Get,0.bin\nhttp://b.example/two words\ntab\there\nhttp://a.example/Get\n";
    let visited = publisher.file("visited.txt", lines)?;
    ensure!(publisher.get("value", &format!("--from {visited} --lookups 8")).await? == json!([7, 9, 11, null]));
    refused(&publisher.publish(feed, "--keys text --column link").await?, 2, &["link"])?;
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_key_is_an_error_that_names_its_place_but_not_the_key() -> Result<()> {
    let publisher = Publisher::new().await?;
    publisher.publish(ADBLOCK, "--keys domain").await?.succeeded()?;
    let lines = "https://ads.example/a,b;c\n\n  https://scam.example/two words \n";
    let visited = publisher.file("visited.txt", lines)?;
    let found = publisher.run(&format!("get list --from {visited} -o json")).await?;
    ensure!(found.stderr == "list/1 is not verified: it has no signature\n", "{found:?}");
    ensure!(publisher.get("matched", &format!("--from {visited}")).await? == json!(["ads.example", "scam.example"]));

    let broken = publisher.file("broken.txt", &format!("{lines}secret..example\n"))?;
    for (keys, place) in [("ads.example secret..example", "key 2 "), (&format!("a.example --from {broken}"), "line 4 ")]
    {
        let outcome = publisher.run(&format!("get list {keys}")).await?;
        refused(&outcome, 2, &[place, "not a valid host name", "[INVALID_KEY]"])?;
        ensure!(!outcome.stderr.contains("secret"), "{outcome:?}");
    }
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_that_waits_for_its_manifest_is_not_shown_as_serving() -> Result<()> {
    let publisher = Publisher::new().await?;
    publisher.publish(ADBLOCK, "--keys domain").await?.succeeded()?;
    // What a publisher leaves behind if it is killed before its last step.
    let client = publisher.cluster.client()?;
    let spec = client.get_round("list/1").await?.spec;
    let (ValueLength::Exactly(bytes) | ValueLength::UpTo(bytes)) = spec.accepted_length();
    let unfinished = client.start_round("list/2", &spec).await?.uid;
    client.publish(unfinished, "publisher", [(vec![0], vec![0; bytes as usize])]).await?;
    client.wait(unfinished).await?;

    ensure!(publisher.run("list -o json").await?.document()?[0]["roundId"] == "list/1");
    let rounds = publisher.run("list list").await?.stdout;
    let rounds = cells(&rounds);
    ensure!(rounds[1][..4] == ["list/1", "Ready", "yes", "domain"], "{rounds:?}");
    ensure!(rounds[2][..5] == ["list/2", "Ready", "no", "<none>", "<none>"], "{rounds:?}");
    let described = publisher.control.run(&["round", "describe", "list/2"]).await?;
    ensure!(described.code == 0 && described.stdout.contains("not in service"), "{described:?}");
    refused(&publisher.run("rollback list --yes").await?, 1, &["list/1 is the only list"])?;
    ensure!(publisher.get("roundId", "ads.example").await? == json!(["list/1"]));
    publisher.cluster.passed();
    Ok(())
}
