//! Without `--keys`, `series publish` publishes an unhashed list, and says when that is probably not what the user wants.

use anyhow::{Result, ensure};
use serde_json::json;

use super::hashed_lists::{ERROR_PAGE, Publisher, domains, refused};

#[tokio::test(flavor = "multi_thread")]
async fn a_file_in_a_known_form_is_refused_with_the_flags_that_read_it() -> Result<()> {
    let publisher = Publisher::new().await?;
    for (content, key, flags, insisting) in [
        ("||ads.example^\n||scam.example^\n", "||ads.example^", "--keys domain", "--format lines"),
        ("0.0.0.0 ads.example\n0.0.0.0 scam.example\n", "0.0.0.0 ads.example", "--keys ", "--format lines"),
        ("1,ads.example\n2,scam.example\n", "1", "--column 2", "--format csv"),
    ] {
        refused(&publisher.publish(content, "").await?, 2, &[flags, "--format"])?;
        publisher.publish(content, insisting).await?.succeeded()?;
        let found = publisher.control.json(&["series", "get", "list", key, "ads.example"]).await?;
        ensure!(found[0]["value"].is_string() && found[1]["value"].is_null(), "{found}");
    }
    let split = publisher.publish("+1 2025550100\n+44 2079460000\n", "").await?;
    ensure!(split.code == 0 && split.stderr.contains("--keys text"), "{split:?}");
    let listed = publisher.run("list").await?.stdout;
    ensure!(listed.starts_with("NAME   SERVING   ROUNDS   CAPACITY   AGE\n"), "{listed}");
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_names_the_flags_that_read_the_file() -> Result<()> {
    let publisher = Publisher::new().await?;
    for (content, flags, key) in [
        ("report,url,seen\n1,http://a.example/,today\n", "--keys text --column url", "http://a.example/"),
        ("amber\nbirch\nsemi;colon\ntab\there\n", "--keys text", "semi;colon"),
        ("+1 2025550100\n+1 2025550101\n", "--keys text", "+1 2025550101"),
    ] {
        let named: Vec<_> = flags.split(' ').filter(|word| word.starts_with("--")).collect();
        refused(&publisher.publish(content, "").await?, 2, &named)?;
        publisher.publish(content, flags).await?.succeeded()?;
        publisher.control.run(&["series", "get", "list", key, "--expect="]).await?.succeeded()?;
    }
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_page_and_a_halved_list_are_refused_unless_the_publisher_insists() -> Result<()> {
    let publisher = Publisher::new().await?;
    let whole = publisher.publish(&domains(0..4_000), "").await?;
    ensure!(whole.stderr == "standard input: 4000 keys\ncreated series list, which had no list\n", "{whole:?}");
    refused(&publisher.publish(ERROR_PAGE, "").await?, 2, &["HTML", "--format"])?;
    ensure!(publisher.get("roundId", "s3999.example").await? == json!(["list/1"]));

    refused(&publisher.publish(&domains(0..800), "").await?, 1, &["--min-keys 800", "[LIST_TOO_SHORT]"])?;
    publisher.publish(ERROR_PAGE, "--format tsv --min-keys 1").await?.succeeded()?;
    ensure!(publisher.get("value", "<html>").await? == json!([""]));
    refused(&publisher.publish(&domains(0..800), "--keys domain").await?, 1, &["series delete", "[SERIES_MIXED]"])?;
    publisher.cluster.passed();
    Ok(())
}
