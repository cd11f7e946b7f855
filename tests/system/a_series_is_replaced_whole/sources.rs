//! `silhouettectl series publish` with several sources and allowlists.

use anyhow::{Result, ensure};
use serde_json::json;

use super::hashed_lists::{ERROR_PAGE, Publisher, domains, refused};

#[tokio::test(flavor = "multi_thread")]
async fn each_source_is_read_in_its_own_form_and_the_allowlist_beats_all() -> Result<()> {
    let publisher = Publisher::new().await?;
    let rules = publisher.file("rules.txt", "[Adblock Plus 2.0]\n||ads.example^$important\n@@||ok.wild.example^\n")?;
    let table = publisher.file("feed.csv", "id,host,threat\n1,scam.example,fraud\n2,shop.example,fraud\n")?;
    let allowlist = publisher.file("allow.txt", "help.ads.example\n@@||shop.example^\n")?;
    let flags = format!("--from {table} --column host,threat --allow {allowlist} --from {rules} --keys domain -o json");
    let published = publisher.publish("*.wild.example", &flags).await?;
    ensure!(published.stderr.contains(&format!("{table}: read: 2 entries")), "{published:?}");
    ensure!(published.stderr.contains("exceptions within entries: 2"), "{published:?}");
    let summary = &published.document()?["summary"];
    let counts = ["read", "freed", "holes"].map(|tally| &summary[tally]["count"]);
    ensure!(counts == [4, 1, 2] && summary["sources"][0]["allowlist"] == true, "{summary}");

    let keys = "x.wild.example x.ok.wild.example scam.example shop.example help.ads.example x.help.ads.example";
    for mode in ["pir", "download"] {
        let matched = publisher.get("matched", &format!("{keys} --mode {mode}")).await?;
        ensure!(matched == json!(["wild.example", null, "scam.example", null, null, "ads.example"]), "{matched}");
    }
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn short_fingerprints_are_raised_with_a_warning_if_an_exception_lies_within_an_entry() -> Result<()> {
    let publisher = Publisher::new().await?;
    for (kind, allowed, asked, expected) in [
        ("url", "ok.ads.example", 5, 10),
        ("domain", "ok.ads.example", 9, 10),
        ("domain", "ok.ads.example", 12, 12),
        ("domain", "elsewhere.example", 5, 5),
    ] {
        let allowlist = publisher.file("allow.txt", allowed)?;
        let flags = format!("--keys {kind} --allow {allowlist} --fingerprint-bytes {asked} -o json");
        let published = publisher.publish("evil.example\nads.example\n", &flags).await?;
        ensure!(published.stderr.contains("have 10 bytes instead of") == (asked != expected), "{published:?}");
        let list = publisher.cluster.client()?.series("list").newest().await?;
        ensure!(list.hashed.map(|list| list.fingerprint_bytes) == Some(expected), "{flags}: {published:?}");
    }
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_row_that_doubles_the_cost_gets_a_warning_but_a_longer_list_does_not() -> Result<()> {
    let publisher = Publisher::new().await?;
    let (rows, flags) = (|count| domains(0..count).replace('\n', ",x\n"), "--keys text --column 1,2");
    publisher.publish(&rows(2_000), flags).await?.succeeded()?;
    let odd = format!("{}odd.example,{}\n", rows(2_000), "v".repeat(60_000));
    for (content, is_warned) in [(odd, true), (rows(20_000), false)] {
        let planned = publisher.publish(&content, &format!("{flags} --dry-run")).await?;
        ensure!(planned.code == 0 && planned.stderr.contains("costs far more") == is_warned, "{planned:?}");
    }
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_that_fails_is_empty_or_has_halved_is_named_and_replaces_nothing() -> Result<()> {
    let publisher = Publisher::new().await?;
    let (key, _) = publisher.keygen("list.key").await?;
    let publish = async |second: &str, flags: &str| {
        let second = publisher.file("second.txt", second)?;
        publisher.publish(&domains(0..2_000), &format!("--from {second} --keys domain --sign-with {key} {flags}")).await
    };
    publish(&domains(2_000..2_300), "").await?.succeeded()?;
    refused(&publish(ERROR_PAGE, "").await?, 2, &["second.txt", "HTML page"])?;
    refused(&publish("# none today\n", "").await?, 1, &["second.txt has no entries", "LIST_TOO_SHORT"])?;
    let halved = domains(2_000..2_149);
    refused(&publish(&halved, "").await?, 1, &["second.txt has 149 entries, but had about 300", "--min-keys 2149"])?;
    refused(&publish(&halved, "--allow missing.txt").await?, 2, &["cannot read missing.txt"])?;
    ensure!(publisher.get("roundId", "s2299.example --expect=").await? == json!(["list/1"]));

    let forced = publish(&halved, "--min-keys 2149").await?;
    ensure!(forced.code == 0 && forced.stderr.contains("second.txt has 149 entries"), "{forced:?}");
    publish(&halved, "").await?.succeeded()?;
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn flags_that_could_belong_to_several_sources_are_refused() -> Result<()> {
    let publisher = Publisher::new().await?;
    let table = publisher.file("feed.csv", "id,url\n1,https://a.example/x\n2,https://b.example/\n")?;
    let empty = publisher.file("allow.txt", "")?;
    for (flags, advice) in [
        (format!("--keys url --column url --from {table} --from {table}"), "--column belongs to one source"),
        (format!("--keys url --from {table} --column url --column id"), "--column belongs to one source"),
        (format!("--keys url --from {table} --from {empty} --column url"), "--from or --allow right before it"),
        (format!("--from {table} --from {table}"), "several sources need --keys"),
        ("--keys url --from - --allow -".to_owned(), "standard input can be read only once"),
    ] {
        refused(&publisher.run(&format!("publish list {flags}")).await?, 2, &[advice])?;
    }
    publisher
        .run(&format!("publish list --column url --allow {empty} --from {table} --keys url"))
        .await?
        .succeeded()?;
    ensure!(publisher.get("matched", "a.example/x/y a.example").await? == json!(["a.example/x", null]));

    let changed = publisher.publish("192.0.2.0/24", "--keys ip").await?;
    ensure!(changed.stderr.contains("of the kind url, but the new ones are ip"), "{changed:?}");
    ensure!(publisher.get("matched", "192.0.2.9 192.0.3.0").await? == json!(["192.0.2.0/24", null]));
    publisher.cluster.passed();
    Ok(())
}
