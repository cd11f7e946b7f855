//! Without `--keys`, `series publish` publishes an unhashed list, and says when that is probably not what the user wants.

use anyhow::{Result, ensure};
use serde_json::json;

use super::hashed_lists::{ERROR_PAGE, Publisher, domains, refused};

#[tokio::test(flavor = "multi_thread")]
async fn a_file_in_a_known_form_is_published_as_it_is_with_a_warning_that_names_the_flags() -> Result<()> {
    let publisher = Publisher::new().await?;
    for (content, key, flags) in [
        ("||ads.example^\n||scam.example^\n", "||ads.example^", "--keys domain"),
        ("0.0.0.0 ads.example\n0.0.0.0 scam.example\n", "0.0.0.0 ads.example", "--keys "),
        ("1,ads.example\n2,scam.example\n", "1", "--column 2"),
        ("+1 2025550100\n+44 2079460000\n", "+44", "--keys text"),
    ] {
        let published = publisher.publish(content, "").await?;
        let is_advice = |line: &str| line.starts_with("warning: ") && line.contains(flags);
        ensure!(published.code == 0 && published.stderr.lines().any(is_advice), "{published:?}");
        let found = publisher.control.json(&["series", "get", "list", key, "ads.example"]).await?;
        ensure!(found[0]["value"].is_string() && found[1]["value"].is_null(), "{found}");
    }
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
async fn an_error_page_is_refused_unless_a_format_is_given_and_a_halved_list_causes_a_warning() -> Result<()> {
    let publisher = Publisher::new().await?;
    let whole = publisher.publish(&domains(0..4_000), "").await?;
    ensure!(whole.stderr == "standard input: 4000 keys\ncreated series list, which had no list\n", "{whole:?}");
    refused(&publisher.publish(ERROR_PAGE, "").await?, 2, &["HTML", "--format"])?;
    ensure!(publisher.get("roundId", "s3999.example").await? == json!(["list/1"]));

    let halved = publisher.publish(&domains(0..800), "").await?;
    ensure!(halved.code == 0 && halved.stderr.contains("warning: ") && halved.stderr.contains("--keys"), "{halved:?}");
    publisher.publish(ERROR_PAGE, "--format tsv").await?.succeeded()?;
    ensure!(publisher.get("value", "<html>").await? == json!([""]));
    refused(&publisher.publish(&domains(0..800), "--keys domain").await?, 1, &["series delete", "[SERIES_MIXED]"])?;
    publisher.cluster.passed();
    Ok(())
}
