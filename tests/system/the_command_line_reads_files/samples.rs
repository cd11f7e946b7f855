//! Each file in `pairs/` and `pairs-2/` gives the answer that `ANSWERS.json` records.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    control::{Control, Outcome, without_wait_notice},
};

/// Runs a command with a sample as its `--from`. A name that ends in `.stdin` is piped.
async fn run_with_sample(control: &Control, command: &[&str], path: &Path, answer: &Value) -> Result<Outcome> {
    let is_piped = path.extension().is_some_and(|extension| extension == "stdin");
    let from = format!("--from={}", if is_piped { Path::new("-") } else { path }.display());
    let flags: Vec<_> = answer["flags"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    let arguments = [&["-q", "-o", "json", "round"], command, &[&from], &flags].concat();
    if is_piped {
        control.run_with_input(&arguments, &fs::read_to_string(path)?).await
    } else {
        control.run(&arguments).await
    }
}

/// The output of `round get` or `round pairs`, as a JSON object.
fn as_object(entries: &Value) -> Value {
    let entries = entries.as_array().into_iter().flatten();
    json!(entries.filter_map(|entry| Some((entry["key"].as_str()?, &entry["value"]))).collect::<BTreeMap<_, _>>())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_sample_gives_its_recorded_answer() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("system/the_command_line_reads_files/pairs");
    let answers: Value = serde_json::from_slice(&fs::read(folder.join("ANSWERS.json"))?)?;
    let control = cluster.control();
    for (name, answer) in answers["files"].as_object().context("there are no samples")? {
        let (path, pairs) = (folder.join(name), &answer["pairs"]);
        let kind = answer["valueType"].as_str().context("a sample has no type")?;
        let start = ["round", "start", name, "--workers=1", "--max-pairs=1000", "--plain", "--value-type", kind];
        control.run(&start).await?.succeeded()?;
        let publish = ["publish", name, "--worker=w0"];
        if answer["job"] == "publish" {
            run_with_sample(&control, &publish, &path, answer).await?.succeeded().context(name.clone())?;
            control.run(&["round", "wait", name]).await?.succeeded()?;
            assert_eq!(&as_object(&control.json(&["round", "pairs", name]).await?), pairs, "{name}");
            continue;
        }
        control
            .run_with_input(&[&["round"], &publish[..], &["--from=-"]].concat(), &pairs.to_string())
            .await?
            .succeeded()?;
        control.run(&["round", "wait", name]).await?.succeeded()?;
        let outcome = run_with_sample(&control, &["get", name], &path, answer).await?;
        let messages = without_wait_notice(&outcome.stderr);
        let is_explained = answer["job"] == "look up" && outcome.code == super::USAGE && messages.contains("--column");
        let is_found = outcome.code == 0 && &as_object(&outcome.document()?) == pairs;
        ensure!(if is_found { messages.is_empty() } else { is_explained }, "{name}: {messages}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_sample_is_published_with_a_wrong_separator() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("system/the_command_line_reads_files/pairs-2");
    let answers: Value = serde_json::from_slice(&fs::read(folder.join("ANSWERS.json"))?)?;
    let control = cluster.control();
    for (name, answer) in answers["files"].as_object().context("there are no samples")? {
        let kind = answer["valueType"].as_str().context("a sample has no type")?;
        control.run(&["round", "start", name, "--workers=1", "--plain", "--value-type", kind]).await?.succeeded()?;
        let published =
            run_with_sample(&control, &["publish", name, "--worker=w0"], &folder.join(name), answer).await?;
        if published.code == super::USAGE && answer["job"] == "publish or refuse" {
            continue;
        }
        published.succeeded().context(name.clone())?;
        control.run(&["round", "wait", name]).await?.succeeded()?;
        let mut expected = Vec::new();
        for (key, value) in answer["pairs"].as_object().context("a sample has no pairs")? {
            // A document is recorded as its text, since parsing would round it.
            let written = value.as_str().filter(|_| kind == "json").map_or_else(|| value.to_string(), str::to_owned);
            expected.push(format!("{{\"key\":{},\"value\":{written}}}", json!(key)));
        }
        let listed = control.run(&["round", "pairs", name]).await?.stdout;
        ensure!(
            listed.lines().count() == expected.len() && expected.iter().all(|line| listed.contains(line)),
            "{name}: {listed}"
        );
    }
    cluster.passed();
    Ok(())
}
