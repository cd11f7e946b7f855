//! Each file in the folders of samples gives the answer that their `ANSWERS.json` records.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_harness::{
    cluster::Cluster,
    configuration::Configuration,
    control::{Control, Outcome, without_wait_notice},
};

/// A folder of samples, and its recorded answers.
fn samples(name: &str) -> Result<(PathBuf, Value)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("system/the_command_line_reads_files").join(name);
    let answers = serde_json::from_slice(&fs::read(folder.join("ANSWERS.json"))?)?;
    Ok((folder, answers))
}

/// Runs a command with a sample as its `--from`. A name that ends in `.stdin` is piped.
async fn run_with_sample(control: &Control, command: &[&str], path: &Path, answer: &Value) -> Result<Outcome> {
    let is_piped = path.extension().is_some_and(|extension| extension == "stdin");
    let from = format!("--from={}", if is_piped { Path::new("-") } else { path }.display());
    let flags: Vec<_> = answer["flags"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    let arguments = [&["-q", "-o", "json"], command, &[&from], &flags].concat();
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
    let (folder, answers) = samples("pairs")?;
    let control = cluster.control();
    for (name, answer) in answers["files"].as_object().context("there are no samples")? {
        let (path, pairs) = (folder.join(name), &answer["pairs"]);
        let kind = answer["valueType"].as_str().context("a sample has no type")?;
        let start = ["round", "start", name, "--workers=1", "--max-pairs=1000", "--plain", "--value-type", kind];
        control.run(&start).await?.succeeded()?;
        let publish = ["round", "publish", name, "--worker=w0"];
        if answer["job"] == "publish" {
            run_with_sample(&control, &publish, &path, answer).await?.succeeded().context(name.clone())?;
            control.run(&["round", "wait", name]).await?.succeeded()?;
            assert_eq!(&as_object(&control.json(&["round", "pairs", name]).await?), pairs, "{name}");
            continue;
        }
        control.run_with_input(&[&publish[..], &["--from=-"]].concat(), &pairs.to_string()).await?.succeeded()?;
        control.run(&["round", "wait", name]).await?.succeeded()?;
        let outcome = run_with_sample(&control, &["round", "get", name], &path, answer).await?;
        let messages = without_wait_notice(&outcome.stderr);
        let is_explained = answer["job"] == "look up" && outcome.code == super::USAGE && messages.contains("--column");
        let is_found = outcome.code == 0 && &as_object(&outcome.document()?) == pairs;
        ensure!(if is_found { messages.is_empty() } else { is_explained }, "{name}: {messages}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_gets_the_pairs_of_a_sample_or_nothing() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    for name in ["pairs-2", "pairs-3", "marks"] {
        let (folder, answers) = samples(name)?;
        for (name, answer) in answers["files"].as_object().context("there are no samples")? {
            if answer["pairs"].is_object() {
                check_pairs(&cluster.control(), name, &folder.join(name), answer).await.context(name.clone())?;
            }
        }
    }
    cluster.passed();
    Ok(())
}

async fn check_pairs(control: &Control, name: &str, path: &Path, answer: &Value) -> Result<()> {
    let kind = answer["valueType"].as_str().unwrap_or("text");
    control.run(&["round", "start", name, "--workers=1", "--plain", "--value-type", kind]).await?.succeeded()?;
    let published = run_with_sample(control, &["round", "publish", name, "--worker=w0"], path, answer).await?;
    if answer["job"] == "refuse" || published.code != 0 && answer["job"] == "publish or refuse" {
        ensure!(published.code == super::USAGE, "{published:?}");
        return Ok(());
    }
    published.succeeded()?;
    control.run(&["round", "wait", name]).await?.succeeded()?;
    let mut expected = Vec::new();
    for (key, value) in answer["pairs"].as_object().context("a sample has no pairs")? {
        // A document is recorded as its text, since parsing would round it.
        let written = value.as_str().filter(|_| kind == "json").map_or_else(|| value.to_string(), str::to_owned);
        expected.push(format!("{{\"key\":{},\"value\":{written}}}", json!(key)));
    }
    let listed = control.run(&["round", "pairs", name]).await?.stdout;
    ensure!(listed.lines().count() == expected.len() && expected.iter().all(|line| listed.contains(line)), "{listed}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_has_the_keys_of_a_sample_or_is_refused() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, key_file) = (cluster.control(), cluster.folder().join("list.key").display().to_string());
    let public_key = format!("--public-key={}", control.run(&["series", "keygen", &key_file]).await?.stdout.trim_end());
    for name in ["lists-7", "marks"] {
        let (folder, answers) = samples(name)?;
        for (name, answer) in answers["files"].as_object().context("there are no samples")? {
            let Some(keys) = answer["listed"].as_array() else { continue };
            let path = folder.join(name);
            let published =
                run_with_sample(&control, &["series", "publish", name, "--sign-with", &key_file], &path, answer)
                    .await?;
            if published.code == super::USAGE && answer["job"] == "list or refuse" {
                ensure!(published.stderr.contains("--format"), "{name}: {published:?}");
                continue;
            }
            published.succeeded().context(name.clone())?;
            // The flags after `--keys KIND` select the column.
            let columns = json!({ "flags": answer["flags"].as_array().and_then(|flags| flags.get(2..)) });
            let check = ["series", "check", name, &public_key].into_iter().chain(keys.iter().filter_map(Value::as_str));
            let checked = run_with_sample(&control, &check.collect::<Vec<_>>(), &path, &columns).await?;
            let results = serde_json::from_str::<Value>(&checked.stdout).context(checked.stderr)?["results"].take();
            let results = results.as_array().context("there are no results")?;
            ensure!(
                results.len() > keys.len() && results.iter().all(|it| it["verdict"] == "listed"),
                "{name}: {results:?}"
            );
        }
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn rounds_and_lists_agree_on_the_header_row() -> Result<()> {
    let cluster = Cluster::of(1, Configuration::short_times()).await?;
    let (control, (folder, answers)) = (cluster.control(), samples("headers")?);
    control.run(&["round", "start", "r1", "--workers=1"]).await?.succeeded()?;
    for (name, has_header) in answers["has_header"].as_object().context("there are no samples")? {
        for command in [&["round", "publish", "r1", "--worker=w0"][..], &["series", "publish", "list", "--keys=text"]] {
            let run = async |flags: Value| {
                run_with_sample(&control, command, &folder.join(name), &json!({ "flags": flags })).await
            };
            let mut outcome = run(json!(["--column=1,2", "--dry-run"])).await?;
            if has_header == true {
                ensure!(outcome.code == super::USAGE && outcome.stderr.contains("add --header"), "{name}: {outcome:?}");
                outcome = run(json!(["--column=1,2", "--dry-run", "--header"])).await?;
            }
            assert_eq!(outcome.document()?["pairs"], 3, "{name}: {command:?}");
        }
    }
    cluster.passed();
    Ok(())
}
