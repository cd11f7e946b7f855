//! `series get --from` asks for the keys that a file means, or refuses it.

use std::{fs, path::Path};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use silhouette_harness::{cluster::Cluster, configuration::Configuration, control::Outcome};

const USAGE: i32 = 2;
const VISITS: &str = "id,url\n1,https://bad.example/\n2,news.example\n3,https://bad.example/\n";

/// The entry that each key has matched.
fn matches(outcome: Outcome) -> Result<Vec<Option<String>>> {
    let document = outcome.document()?;
    let entries = document.as_array().context("the output is not an array")?;
    Ok(entries.iter().map(|entry| entry["matched"].as_str().map(str::to_owned)).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_sample_finds_its_own_entries_or_gets_a_message() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, samples) = (cluster.control(), Path::new(env!("CARGO_MANIFEST_DIR")).join("../lists/tests/samples"));
    let answers: Value = serde_json::from_slice(&fs::read(samples.join("ANSWERS.json"))?)?;
    let files = answers["files"].as_array().context("there are no samples")?;
    let mut tables = 0;
    for (number, answer) in files.iter().enumerate().filter(|(_, answer)| answer["expect"] != "refuse") {
        let text = |field: &str| answer[field].as_str().with_context(|| format!("a sample has no {field}"));
        let (name, series) = (text("file")?, format!("sample-{number}"));
        let from = format!("--from={}", samples.join(name).display());
        let column = answer.get("column").map(|column| format!("--column={}", column.to_string().replace('"', "")));
        let column = Vec::from_iter(column.as_deref());
        let publish = ["series", "publish", &series, "--keys", text("keys")?, &from];
        let published = control.run(&[&publish[..], &column].concat()).await?;
        if published.code == USAGE && answer["expect"] == "read or refuse" {
            continue;
        }
        published.succeeded().context(name.to_owned())?;

        let get = ["-o", "json", "series", "get", &series, &from];
        let plain = control.run(&get).await?;
        let messages = plain.stderr.clone();
        if column.is_empty() {
            ensure!(plain.code == USAGE || matches(plain)?.iter().all(Option::is_some), "{name}: {messages}");
        } else {
            ensure!(messages.contains("--column"), "{name}: {messages}");
            let found = matches(control.run(&[&get[..], &column].concat()).await?).context(name.to_owned())?;
            ensure!(!found.is_empty() && found.iter().all(Option::is_some), "{name}: {found:?}");
            tables += 1;
        }
    }
    ensure!(tables >= 5, "only {tables} samples are tables");
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_column_keeps_its_order_its_repeats_and_its_errors() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, folder) = (cluster.control(), tempfile::tempdir()?);
    let publish = ["series", "publish", "sites", "--keys=domain", "--from=-"];
    control.run_with_input(&publish, "bad.example\n").await?.succeeded()?;
    let path = folder.path().join("visits.csv");
    fs::write(&path, VISITS)?;
    let unselected = control.run(&["series", "get", "sites", &format!("--from={}", path.display())]).await?;
    ensure!(unselected.code == USAGE && unselected.stderr.contains("looks like a table"), "{}", unselected.stderr);

    let get = ["-o", "json", "series", "get", "sites", "other.example", "--from=-", "--column=url"];
    let found = matches(control.run_with_input(&get, VISITS).await?)?;
    let bad = Some("bad.example");
    assert_eq!(found.iter().map(Option::as_deref).collect::<Vec<_>>(), [None, bad, None, bad]);
    for row in ["4,(https://secret.example/)\n", "4,\n", "4,\"secret.example\n"] {
        let Outcome { code, stdout, stderr } = control.run_with_input(&get, &format!("{VISITS}{row}")).await?;
        ensure!(code == USAGE && stdout.is_empty(), "{row}: {code}");
        ensure!(stderr.contains("line 5") && !stderr.contains("secret"), "{stderr}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hash_of_another_length_is_an_error() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    let hashes: Vec<_> = (0..2_000).map(|number| format!("{number:040x}\n")).collect();
    let publish = ["series", "publish", "hashes", "--keys=hex", "--from=-"];
    control.run_with_input(&publish, &hashes.concat()).await?.succeeded()?;
    let found = control.run(&["-o", "json", "series", "get", "hashes", "123456", "abcd"]).await?;
    ensure!(found.code == USAGE && found.stdout.is_empty() && found.stderr.contains("INVALID_KEY"), "{found:?}");
    ensure!(!found.stderr.contains("123456"), "{}", found.stderr);
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_without_keys_is_refused_unless_lookups_are_asked_for() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let control = cluster.control();
    control.run_with_input(&["series", "publish", "names", "--keys=text", "--from=-"], "ann\n").await?.succeeded()?;
    let refused = control.run_with_input(&["series", "get", "names", "--from=-"], "").await?;
    ensure!(refused.code == USAGE && refused.stderr.contains("has no keys"), "{refused:?}");
    control.run_with_input(&["series", "get", "names", "--from=-", "--lookups=2"], "").await?.succeeded()?;
    cluster.passed();
    Ok(())
}
