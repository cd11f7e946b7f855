//! A scheduled job cannot destroy the good list.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use silhouette_client::Reason;

use super::{
    hashed_lists::{Publisher, domains, refused},
    ids,
};

const NOTICE: &str = "You have exceeded your download limit.\n";

#[tokio::test(flavor = "multi_thread")]
async fn a_pinned_public_key_refuses_another_signer_before_the_file_is_read() -> Result<()> {
    let publisher = Publisher::new().await?;
    let ((key, public), (other, other_public)) = (publisher.keygen("a.key").await?, publisher.keygen("b.key").await?);
    let wrong = format!("publish list --from missing.txt --keys host --sign-with {other} --public-key {public}");
    refused(&publisher.run(&wrong).await?, 1, &[&public, &other_public, "[WRONG_SIGNER]"])?;
    let list = domains(0..3);
    refused(&publisher.publish(&list, &format!("--keys host --sign-with {key} --public-key=")).await?, 2, &["empty"])?;
    publisher.publish(&list, &format!("--keys host --sign-with {key} --public-key {public}")).await?.succeeded()?;

    refused(&publisher.publish(&list, &format!("--keys host --sign-with {other}")).await?, 1, &["[WRONG_SIGNER]"])?;
    // However often a confirmed key publishes the same entries, the readable list stays the spare one.
    for (confirmation, is_change) in [(format!("--public-key {other_public}"), true), (String::new(), false)] {
        let published = publisher.publish(&list, &format!("--keys host --sign-with {other} {confirmation}")).await?;
        ensure!(published.code == 0 && published.stderr.contains("another key") == is_change, "{published:?}");
    }
    // It also does once the job is mended, here with a public key that Windows has saved.
    let mended = format!("--keys host --sign-with {key} --public-key \u{feff}{public}");
    publisher.publish(&list, &mended).await?.succeeded()?;
    publisher.run("rollback list --yes").await?.succeeded()?;
    ensure!(publisher.get("roundId", &format!("s0.example --public-key {public}")).await? == json!(["list/1"]));
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_goes_to_the_last_list_with_other_entries() -> Result<()> {
    let publisher = Publisher::new().await?;
    let (key, _) = publisher.keygen("list.key").await?;
    for flags in ["--keys domain -o json".to_owned(), format!("--keys host --sign-with {key} -o json")] {
        let good = publisher.publish("a.example\n", &flags).await?.document()?;
        let bad = publisher.publish("a.example\ninnocent.example\n", &flags).await?.document()?;
        let same = "# An hour later\nInnocent.example\na.example\na.example\n";
        for flags in [&format!("{flags} --dry-run"), &flags] {
            let twin = publisher.publish(same, flags).await?.document()?;
            ensure!(twin["deleted"] == json!([bad["roundId"]]), "{twin}");
        }
        let listed = publisher.run("list -o json").await?.document()?;
        let changed_at = &listed[0]["hashedList"]["changedAt"];
        ensure!(changed_at.is_string() && *changed_at == bad["hashedList"]["changedAt"], "{listed}");
        ensure!(publisher.run("rollback list --yes -o json").await?.document()?["roundId"] == good["roundId"]);
        ensure!(publisher.get("matched", "a.example innocent.example").await? == json!(["a.example", null]));
    }
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn once_the_other_entries_have_expired_the_previous_list_is_kept_and_a_rollback_warns() -> Result<()> {
    let publisher = Publisher::new().await?;
    let signed = format!("--keys host --sign-with {}", publisher.keygen("list.key").await?.0);
    for (content, validity, warning) in
        [("a.test", "1ms", "than an hour"), ("b.test", "2y", "than a year"), ("b.test", "3m", "(3m)")]
    {
        let published = publisher.publish(content, &format!("{signed} --valid-for {validity}")).await?;
        ensure!(published.code == 0 && published.stderr.contains(warning), "{published:?}");
    }
    ensure!(ids(&publisher.cluster.client()?.series("list")).await? == ["list/2", "list/3"]);
    let rollback = publisher.run("rollback list --yes").await?;
    ensure!(rollback.code == 0 && rollback.stderr.contains("list/2 has the same entries as list/3"), "{rollback:?}");
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hashed_list_of_a_hundred_entries_halves_or_has_many_bad_rows_only_with_min_keys() -> Result<()> {
    let publisher = Publisher::new().await?;
    for entries in [100, 900] {
        publisher.publish(&domains(0..entries), "--keys text").await?.succeeded()?;
        refused(&publisher.publish(NOTICE, "--keys text").await?, 1, &["notice", "--min-keys 1", "[LIST_TOO_SHORT]"])?;
    }
    refused(&publisher.publish(&domains(0..400), "--keys text").await?, 1, &["--min-keys 400", "[LIST_TOO_SHORT]"])?;
    let damaged = domains(0..700) + &"no..name\n".repeat(100);
    refused(&publisher.publish(&damaged, "--keys host").await?, 1, &["100 of the 800 rows", "--min-keys 700"])?;
    publisher.publish(&damaged, "--keys host --min-keys 700").await?.succeeded()?;
    for (before, after, flags, is_warned) in [
        (900, 500, "", false),
        (90, 3, "", false),
        (100, 1, "--min-keys 1", true),
        (3_000, 1_001, "--min-keys 1000", true),
    ] {
        publisher.publish(&domains(0..before), "--keys host --min-keys 1").await?.succeeded()?;
        let fallen = publisher.publish(&domains(0..after), &format!("--keys host {flags}")).await?;
        let advice = "once the list is published, `silhouettectl series rollback list`";
        ensure!(fallen.code == 0 && fallen.stderr.contains(advice) == is_warned, "{before}: {fallen:?}");
    }
    publisher.cluster.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notice_replaces_a_hundred_unhashed_pairs_only_with_min_keys() -> Result<()> {
    let publisher = Publisher::new().await?;
    let series = publisher.cluster.client()?.series("list");
    let notice = || series.publish([(NOTICE, "")]);
    for pairs in [100, 1_000, 1_024, 3_000] {
        publisher.publish(&domains(0..pairs), "").await?.succeeded()?;
        let refusal = notice().await.err().with_context(|| format!("it has replaced {pairs} pairs"))?;
        ensure!(refusal.known_reason() == Some(Reason::ListTooShort), "{refusal}");
    }
    notice().min_keys(1).dry_run().await?;
    publisher.publish(&domains(0..99), "--min-keys 1").await?.succeeded()?;
    notice().await?;
    publisher.cluster.passed();
    Ok(())
}
