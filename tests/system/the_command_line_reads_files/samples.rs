//! Each file in `pairs/` gives the answer that `ANSWERS.json` records.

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
        let is_found = &as_object(&outcome.document()?) == pairs;
        let is_explained = answer["job"] == "look up" && messages.contains("--column");
        ensure!(if is_found { messages.is_empty() } else { is_explained }, "{name}: {messages}");
    }
    cluster.passed();
    Ok(())
}
