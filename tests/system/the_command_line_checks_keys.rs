//! `series check` gives each key its own verdict, also at a URL, and its exit code tells a listed key from a failure.

use std::{fs, path::Path};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use silhouette_client::{Client, Reason, lists::SigningKey};
use silhouette_harness::{
    addresses::{free_port, own_host},
    cluster::Cluster,
    configuration::Configuration,
    control::Control,
    probe,
};

use crate::the_agent_checks_keys::{Provider, domains};

#[tokio::test(flavor = "multi_thread")]
async fn the_exit_code_tells_listed_unlisted_and_invalid_keys_from_failures() -> Result<()> {
    let provider = Provider::start().await?;
    let [right, wrong] = [&provider.key, &SigningKey::generate()?].map(|key| key.public_key().to_string());
    for (arguments, key, code, verdicts) in [
        (&["blocklist", "news.example"][..], &right, 0, &["unlisted"][..]),
        (&["blocklist", "#top", "https://www.bare.example/"], &right, 8, &["invalid", "listed"]),
        (&["blocklist", "news.example", "#top"], &right, 9, &["unlisted", "invalid"]),
        (&["blocklist", "bare.example"], &wrong, 1, &[]),
        (&["blocklost", "bare.example"], &right, 1, &[]),
        (&["blocklist", "a.example", "b.example", "--lookups=1"], &right, 2, &[]),
    ] {
        let outcome =
            provider.cluster.control().run(&[&["series", "check", "--public-key", key], arguments].concat()).await?;
        let printed: Vec<_> = outcome.stdout.lines().skip(1).filter_map(|line| line.split(' ').next()).collect();
        ensure!(outcome.code == code && printed == verdicts, "{arguments:?}: {outcome:?}");
    }
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_without_keys_never_passes() -> Result<()> {
    let provider = Provider::start().await?;
    let key = provider.key.public_key().to_string();
    let check = ["series", "check", "blocklist", "--from=-", "--public-key", &key];
    for (more, input) in [(&[][..], ""), (&[], "\n"), (&["--lookups=4"], ""), (&["news.example"], "")] {
        let outcome = provider.cluster.control().run_with_input(&[&check, more].concat(), input).await?;
        ensure!(
            outcome.code == 2 && outcome.stdout.is_empty() && outcome.stderr.contains("has no keys"),
            "{outcome:?}"
        );
    }
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_lines_of_a_file_do_not_hide_the_other_verdicts() -> Result<()> {
    let provider = Provider::start().await?;
    let key = provider.key.public_key().to_string();
    let arguments = ["series", "check", "blocklist", "news.example", "--from=-", "--public-key", &key, "-o", "json"];
    let input = "no..name\r\nbare.example phishing.example\r\n\r\nwww.phishing.example\r\n";
    let outcome = provider.cluster.control().run_with_input(&arguments, input).await?;
    let not_whole = "standard input: line 2: this is not one whole key of the list's kind; if the file is a table or a log, select \
                     the keys with --column";
    let results = json!([
        { "key": "news.example", "verdict": "unlisted" },
        { "key": "no..name", "line": 1, "verdict": "invalid", "problem": "the key is not a valid host name, IP address or URL" },
        { "key": null, "line": 2, "verdict": "invalid", "problem": not_whole },
        { "key": "www.phishing.example", "line": 4, "verdict": "listed", "matched": "phishing.example", "value": "list-1" },
    ]);
    let expected = json!({ "roundId": "blocklist/1", "possiblyOld": false, "results": results });
    assert_eq!((outcome.code, serde_json::from_str::<Value>(&outcome.stdout)?), (8, expected));

    let table = provider.cluster.control().run_with_input(&arguments, "0.0.0.0\tphishing.example\n").await?;
    ensure!(table.code == 2 && table.stdout.is_empty() && table.stderr.contains("looks like a table"), "{table:?}");
    provider.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_and_tables_give_their_recorded_answers() -> Result<()> {
    let (cluster, folder) = (Cluster::of(1, Configuration::short_times()).await?, tempfile::tempdir()?);
    let (control, key_file) = (cluster.control(), folder.path().join("list.key").display().to_string());
    let key = control.run(&["series", "keygen", &key_file]).await?.stdout;
    let (sign, verify) = (format!("--sign-with={key_file}"), format!("--public-key={}", key.trim_end()));
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../lists/tests/samples-4");
    let from = |name: &str| format!("--from={}", samples.join(name).display());
    control.run(&["series", "publish", "phishing", "--keys=url", &from("phishing.txt"), &sign]).await?.succeeded()?;

    let answers: Value = serde_json::from_slice(&fs::read(samples.join("ANSWERS.json"))?)?;
    for answer in answers["files"].as_array().context("there are no samples")? {
        let text = |field: &str| answer[field].as_str().unwrap_or_default();
        let all = |field: &str| answer[field].as_array().into_iter().flatten();
        let (name, file, kind) = (text("file"), from(text("file")), format!("--keys={}", text("keys")));
        let is_checked = answer["list"].is_string();
        let mut arguments = if is_checked {
            vec!["series", "check", "phishing", &verify, &file]
        } else {
            vec!["series", "publish", name, &kind, &sign, &file]
        };
        arguments.extend(answer["column"].as_str().into_iter().flat_map(|column| ["--column", column]));
        let first = control.run(&arguments).await?;
        let is_expected = match text("expect") {
            // Readers get no advice, and must choose the column themselves.
            "advise" if is_checked => {
                let column = answer["right_column"][0].to_string();
                first.code != 0 && control.run(&[&arguments[..], &["--column", &column]].concat()).await?.code == 8
            }
            "advise" => {
                let (_, column) = first.stderr.trim_end().rsplit_once("--column ").context(name.to_owned())?;
                let followed = control.run(&[&arguments[..], &["--column", column]].concat()).await?;
                let is_right = all("right_column").any(|right| right.to_string().trim_matches('"') == column);
                first.code == 2 && is_right && followed.code == 0
            }
            "not unlisted" => first.code == 2,
            "unlisted" => first.code == 0,
            "listed" => first.code == 8,
            "read quietly" => first.code == 0 && !first.stderr.contains("warning"),
            "read, warn or refuse" => first.code == 2 && first.stderr.contains("prefix length"),
            _ => first.stderr.lines().any(|line| line.starts_with("warning") && line.contains(text("must_name"))),
        };
        ensure!(is_expected, "{name}: {first:?}");
        if !is_checked && matches!(text("expect"), "advise" | "read quietly") {
            for (field, code) in [("must_find", 8), ("must_not_find", 0)] {
                for key in all(field).filter_map(Value::as_str) {
                    ensure!(control.run(&["series", "check", name, &verify, key]).await?.code == code, "{name}: {key}");
                }
            }
        }
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_flags_that_published_a_table_also_check_it() -> Result<()> {
    const TABLE: &str = ",0\nann,3\nbo,5\n";
    let (cluster, folder) = (Cluster::of(1, Configuration::short_times()).await?, tempfile::tempdir()?);
    let (control, key_file) = (cluster.control(), folder.path().join("list.key").display().to_string());
    let key = control.run(&["series", "keygen", &key_file]).await?.stdout;
    let flags = ["staff", "--from", "-", "--column", "1", "--header", "--format", "csv"];
    let publish = [&["series", "publish"][..], &flags, &["--keys", "text", "--sign-with", &key_file]].concat();
    control.run_with_input(&publish, TABLE).await?.succeeded()?;
    for (command, code) in [("check", 8), ("get", 0)] {
        let read = [&["series", command][..], &flags, &["--public-key", key.trim_end(), "-o", "json"]].concat();
        let outcome = control.run_with_input(&read, TABLE).await?;
        ensure!(outcome.code == code && outcome.stdout.matches("\"key\"").count() == 2, "{outcome:?}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_with_a_listed_key_never_passes() -> Result<()> {
    let (cluster, folder) = (Cluster::of(1, Configuration::short_times()).await?, tempfile::tempdir()?);
    let (control, key_file) = (cluster.control(), folder.path().join("list.key").display().to_string());
    let key = control.run(&["series", "keygen", &key_file]).await?.stdout;
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../lists/tests/samples-6");
    let from = |name: &str| format!("--from={}", samples.join(name).display());
    for (list, kind) in [("sites.txt", "domain"), ("pages.txt", "url"), ("phones.txt", "text")] {
        let publish = ["series", "publish", list, "--keys", kind, &from(list), "--sign-with", &key_file];
        control.run(&publish).await?.succeeded()?;
    }

    let answers: Value = serde_json::from_slice(&fs::read(samples.join("ANSWERS.json"))?)?;
    for answer in answers["files"].as_array().context("there are no samples")? {
        let text = |field: &str| answer[field].as_str().unwrap_or_default();
        let file = from(text("file"));
        let mut check = vec!["series", "check", text("list"), "--public-key", key.trim_end(), &file, "-o", "json"];
        check.extend(answer["column"].as_str().into_iter().flat_map(|column| ["--column", column]));
        let outcome = control.run(&check).await?;
        let printed: Value = serde_json::from_str(&outcome.stdout).unwrap_or_default();
        let row = printed["results"].as_array().into_iter().flatten().find(|row| row["line"] == answer["line"]);
        let verdict = row.and_then(|row| row["verdict"].as_str());
        let is_expected = match text("expect") {
            "listed" => outcome.code == 8 && verdict == Some("listed"),
            "unlisted" => outcome.code == 0,
            _ => [2, 8, 9].contains(&outcome.code) && verdict != Some("unlisted") && !outcome.stderr.contains("jq"),
        };
        ensure!(is_expected && !outcome.stderr.contains("warning"), "{file}: {outcome:?}");
    }
    cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_web_address_without_origins_serves_lookups_of_programs_and_nothing_else() -> Result<()> {
    let address = free_port(own_host())?;
    let configuration = Configuration::short_times().set("web.addr", json!(address));
    let cluster = Cluster::of(1, configuration.set("retrieval.public_downloads", json!(["blocklist"]))).await?;
    let provider = Provider { cluster, key: SigningKey::generate()? };
    provider.publish("blocklist", domains(1)?).await?;
    let (url, key) = (format!("http://{address}"), provider.key.public_key().to_string());
    let control = Control::new(vec![url.clone()]);
    for mode in ["--mode=pir", "--mode=download"] {
        let outcome =
            control.run(&["series", "check", "blocklist", "bare.example", "--public-key", &key, mode]).await?;
        ensure!(outcome.code == 8, "{mode}: {outcome:?}");
    }
    let from_page = "GET / HTTP/1.1\r\nHost: localhost\r\nOrigin: https://app.example\r\nConnection: close\r\n\r\n";
    assert_eq!(probe::exchange(address, from_page).await?.status, 403);

    // The file does not exist, so the refusal must come before it is read.
    for arguments in [&["series", "publish", "blocklist", "--keys=domain", "--from=absent"][..], &["cluster", "status"]]
    {
        let outcome = control.run(arguments).await?;
        ensure!(outcome.code == 2 && outcome.stderr.contains("a URL serves only"), "{outcome:?}");
    }
    let listing = Client::builder().endpoint(&url).build()?.list_series().await;
    ensure!(listing.is_err_and(|error| error.known_reason() == Some(Reason::InvalidArgument)));
    // Endpoints take turns, so one of these calls comes to the URL first.
    let with_node = provider.cluster.client_builder().endpoint(url).build()?;
    for _ in 0..2 {
        ensure!(with_node.list_series().await?.contains_key("blocklist"));
    }
    provider.cluster.passed();
    Ok(())
}
