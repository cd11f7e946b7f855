//! An edit of an entry reaches readers, or the status says why it has not.

use anyhow::{Result, ensure};
use k8s_openapi::api::batch::v1::Job;
use kube::ResourceExt as _;
use serde_json::{Value, json};
use silhouette_harness::binaries::Version;
use silhouette_operator::api::SilhouetteCluster;
use silhouette_tests::kubernetes::{Operator, until_some};

use super::{Fixture, SECRET, SELDOM, Source};

/// A list of domains that no single failure makes stale.
fn entry(source: &Source) -> Value {
    json!({
        "name": "blocklist", "sources": [{ "url": source.origin }], "schedule": SELDOM, "keys": "Domain",
        "staleAfterSeconds": 259_200,
    })
}

impl Fixture {
    async fn with_published(list: &Value) -> Result<(Self, Operator)> {
        let mut fixture = Self::for_lists().await?;
        let operator = fixture.operator(&[]).await?;
        fixture.run(Version::Current).await?;
        fixture.publish(list).await?;
        Ok((fixture, operator))
    }

    /// Applies an entry and runs its Job. Returns the warnings in the status.
    async fn publish(&self, list: &Value) -> Result<String> {
        self.set_lists(&[list]).await?;
        self.run_next_pod().await?;
        self.until_reported("ListsFresh", "Fresh", "").await?;
        Ok(self.list_status().await?.warnings.join("\n"))
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_edit_is_reported_and_retried_with_the_headers_of_a_late_secret() -> Result<()> {
    let (first, second) = (Source::start("one.example\nshop.example\n").await?, Source::start("").await?);
    let mut list = entry(&first);
    let (fixture, operator) = Fixture::with_published(&list).await?;

    list["allow"] = json!(["@@||shop.example^"]);
    list["sources"] = json!([{ "url": first.origin }, { "secretName": "late" }]);
    list["schedule"] = json!("@every 5s");
    fixture.set_lists(&[&list]).await?;
    fixture.until_reported("ListsFresh", "Outdated", "wait for its Job").await?;
    fixture.next_pod().await?;
    fixture.create_secret("late", json!({ "url": second.origin, "headers": format!("X-Key: {SECRET}") })).await?;
    second.fail("401 Unauthorized");
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Outdated", "the Secret that secretName names").await?;
    ensure!(operator.metric("silhouette_operator_list_fresh", &[]).await? < 0.5, "the metric says that it is fresh");
    // The event follows the status, so an operator that is killed in between never writes it.
    fixture.until_event("ListFailed").await?;

    operator.kill()?;
    let operator = fixture.operator(&[]).await?;
    second.serve("two.example\n");
    let retry = fixture.namespace.api::<Job>().get(&fixture.next_job().await?).await?;
    ensure!(retry.annotations().contains_key("silhouette.dev/started"), "the schedule has cut the pause short");
    let spec = retry.spec.unwrap_or_default();
    ensure!(spec.backoff_limit == Some(0) && spec.ttl_seconds_after_finished.is_some(), "{spec:?}");
    fixture.run_next_pod().await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    ensure!(second.last_request().contains(SECRET), "the retry has sent no headers");
    fixture.expect_listed("blocklist", &["one.example", "two.example"], &["shop.example"]).await?;
    fixture.until_suspended(false).await?;

    let changed = operator.metric("silhouette_operator_list_changed_timestamp_seconds", &[]).await?;
    let expected = fixture.list_status().await?.last_change_time.map(|time| time.0.as_second().to_string());
    ensure!(Some(changed.to_string()) == expected, "the metric has {changed} instead of {expected:?}");
    let events = fixture.until_event("ListFailed").await?.to_string();
    ensure!(!events.contains("ListsStale"), "an edit counts as a stale list: {events}");
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resumed_list_is_outdated_until_it_is_published_and_its_schedule_obeys_retry_after() -> Result<()> {
    let source = Source::start("one.example\n").await?;
    let mut list = entry(&source);
    let (fixture, _operator) = Fixture::with_published(&list).await?;
    for (is_suspended, reason) in [(true, "Fresh"), (false, "Outdated")] {
        list["suspend"] = json!(is_suspended);
        fixture.set_lists(&[&list]).await?;
        fixture.until_reported("ListsFresh", reason, "").await?;
    }
    fixture.publish(&list).await?;
    fixture.until_suspended(false).await?;

    source.fail("503 Busy\r\nRetry-After: 3600");
    list["schedule"] = json!("@every 5s");
    fixture.set_lists(&[&list]).await?;
    fixture.run_next_pod().await?;
    fixture.until_suspended(true).await?;
    fixture.until_reported("ListsFresh", "Fresh", "").await?;
    let is_typed = |found: &SilhouetteCluster| {
        let failure = &json!(found)["status"]["lists"][0]["lastFailure"];
        failure["reason"] == "FEED_RATE_LIMITED" && failure["pauseSeconds"] == 3600
    };
    until_some(&fixture.namespace.api(), "demo", "its status has the reason and the pause", is_typed).await?;
    fixture.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_warns_of_lines_that_free_too_little_reach_far_or_raise_the_cost() -> Result<()> {
    let source = Source::start("0.0.0.0 bank.example\n0.0.0.0 ads.example\n").await?;
    let mut list = entry(&source);
    let (fixture, _operator) = Fixture::with_published(&list).await?;
    list["allow"] = json!(["bank.example", "bnak.example"]);
    let warnings = fixture.publish(&list).await?;
    ensure!(warnings.contains("bnak.example has no effect") && warnings.contains("bank.example leaves"), "{warnings}");
    fixture.expect_listed("blocklist", &["www.bank.example"], &["bank.example"]).await?;
    list["allow"] = json!(["@@||bank.example^"]);
    assert_eq!(fixture.publish(&list).await?, "");
    fixture.expect_listed("blocklist", &["ads.example"], &["bank.example", "www.bank.example"]).await?;

    let pages = ["https://ads.example/a", "https://forms.example/survey?usp=1", "https://maps.example/@52.1,4.3,12z"];
    source.serve(&(pages.join("\n") + "\n"));
    (list["keys"], list["allow"]) = (json!("Url"), json!(["forms.example/survey", "maps.example"]));
    let warnings = fixture.publish(&list).await?;
    ensure!(warnings.contains("forms.example/survey") && warnings.contains("maps.example"), "{warnings}");
    list["allow"] = json!(["@@||forms.example/survey^", "@@||maps.example^"]);
    assert_eq!(fixture.publish(&list).await?, "");
    fixture.expect_listed("blocklist", &pages[..1], &pages[1..]).await?;

    let table = "address,reason\n192.0.2.1,spam\n198.51.100.7,spam\n";
    source.serve(table);
    (list["keys"], list["allow"], list["sources"][0]["column"]) = (json!("Ip"), json!([]), json!("address,reason"));
    fixture.publish(&list).await?;
    source.serve(&format!("{table}64.0.0.0/2,{}\n", "x".repeat(1000)));
    list["minKeys"] = json!(1);
    let warnings = fixture.publish(&list).await?;
    ensure!(warnings.contains("64.0.0.0-127.255.255.255") && warnings.contains("costs far more"), "{warnings}");
    fixture.passed();
    Ok(())
}
