//! A downloaded list answers in an outage if it is verified, and can be renewed on a timer instead of by lookups.

use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::json;
use silhouette_client::{
    Method, Mode, Reason, Series,
    lists::{SigningKey, Verdict},
};
use silhouette_harness::{SlowLink, configuration::Configuration, waiting::eventually};
use silhouette_tests::system::recording::RecordingRelay;

use super::{ENTRIES, NEVER, Provider, SERIES, address, check, client_of, comes_to_read, hash};

const REFRESH_INTERVAL: Duration = Duration::from_millis(200);
/// For lookups that must fail. It is longer than a verified copy takes to step in.
const OUTAGE_DEADLINE: Duration = Duration::from_secs(2);

/// The reason for which a check fails.
async fn failure(series: &Series) -> Result<Reason> {
    match series.check([hash(7)]).await {
        Ok(checked) => bail!("it reads {:?}", checked.edition),
        Err(error) => error.known_reason().with_context(|| error.to_string()),
    }
}

async fn comes_to_fail(series: &Series, expected: Reason) -> Result<()> {
    eventually(&format!("checks fail with {expected:?}"), async || {
        let reason = failure(series).await?;
        ensure!(reason == expected, "they fail with {reason:?}");
        Ok(())
    })
    .await
}

async fn answers_with_the_mark(series: &Series) -> Result<()> {
    let checked = series.check([hash(0), hash(ENTRIES)]).await?;
    ensure!(matches!(checked.verdicts[..], [Verdict::Listed(_), Verdict::Unlisted]), "{:?}", checked.verdicts);
    ensure!(checked.edition.possibly_old && checked.edition.verified, "{:?}", checked.edition);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn in_an_outage_only_a_verified_copy_answers_and_its_mark_goes_when_the_server_is_back() -> Result<()> {
    let mut provider = Provider::start().await?;
    let client = client_of([address(provider.node())]);
    let verified = provider.reader(client.clone())?.mode(Mode::Download);
    let unverified = client.clone().build()?.series(SERIES).mode(Mode::Download);
    let querying = provider.querying_reader(client)?;
    unverified.get(hash(7)).await?;
    for series in [&verified, &querying] {
        ensure!(!check(series).await?.edition.possibly_old, "the list is marked before the outage");
    }
    let [unverified, querying] = [unverified, querying].map(|series| series.deadline(OUTAGE_DEADLINE));
    let only_the_verified_copy_answers = async || {
        let without_a_key =
            async { unverified.get(hash(7)).await.err().and_then(|error| error.known_reason()).context("it reads") };
        let (first, second, ()) =
            tokio::try_join!(without_a_key, failure(&querying), answers_with_the_mark(&verified))?;
        for reason in [first, second] {
            ensure!(matches!(reason, Reason::TimedOut | Reason::Unreachable), "{reason:?}");
        }
        answers_with_the_mark(&verified).await
    };

    provider.cluster.node_mut(0).process()?.pause()?;
    only_the_verified_copy_answers().await.context("while the node is paused")?;
    provider.cluster.node_mut(0).process()?.resume()?;
    comes_to_read(&verified, 1, false).await?;

    provider.cluster.node_mut(0).kill()?;
    only_the_verified_copy_answers().await.context("while the node is down")?;
    provider.cluster.node_mut(0).start().await?;
    provider.publish(2).await?;
    comes_to_read(&verified, 2, false).await?;
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn in_an_outage_a_copy_answers_only_until_it_expires() -> Result<()> {
    let provider = Provider::start().await?;
    let link = SlowLink::new(SlowLink::UNLIMITED);
    let client = client_of([link.to(address(provider.node())).await?]);
    // On a busy machine, a list may expire before the outage has been noticed.
    for (number, seconds) in [(2, 5), (3, 15), (4, 45)] {
        let downloading = provider.reader(client.clone())?.mode(Mode::Download);
        let refreshing = provider.reader(client.clone())?.refresh(NEVER);
        link.set_rate(SlowLink::UNLIMITED);
        let validity = Duration::from_secs(seconds);
        let earliest_expiry = SystemTime::now() + validity;
        let prepared = async {
            provider.publish_with(number, &provider.key, validity).await?;
            tokio::try_join!(check(&downloading), check(&refreshing))?;
            link.set_rate(0);
            answers_with_the_mark(&downloading).await?;
            check(&refreshing).await?.edition.hashed.and_then(|list| list.signature).context("it is not signed")
        };
        let expires_at = match prepared.await {
            Ok(signature) => signature.expires_at,
            Err(_) if SystemTime::now() >= earliest_expiry => continue,
            Err(error) => return Err(error),
        };

        let expires = async |series: &Series| {
            let (begun, outcome) = eventually("the list has expired", async || {
                let (begun, outcome) = (SystemTime::now(), failure(series).await);
                ensure!(outcome.is_ok() || begun > expires_at, "it still answers");
                Ok((begun, outcome))
            })
            .await?;
            let reason = outcome.with_context(|| format!("at {begun:?}, after the expiry at {expires_at:?}"))?;
            ensure!(reason == Reason::ListExpired && SystemTime::now() >= expires_at, "it fails with {reason:?}");
            Ok(())
        };
        tokio::try_join!(expires(&downloading), expires(&refreshing))?;
        provider.passed();
        return Ok(());
    }
    bail!("every list has expired too soon")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mirror_of_other_series_does_not_withdraw_a_copy() -> Result<()> {
    let provider = Provider::start().await?;
    let mut serving = provider.mirrors(1).await?.remove(0);
    let configuration = Configuration::short_times().set("mirror.series", json!(["other"]));
    let mut other = provider.cluster.mirror("other", configuration)?;
    other.start().await?;
    other.ready().await?;
    comes_to_fail(&provider.reader(client_of([address(&other)]))?, Reason::RoundNotFound).await?;
    let client = client_of([address(&other), address(&serving)]);
    let refreshing = provider.reader(client.clone())?.deadline(OUTAGE_DEADLINE).refresh(REFRESH_INTERVAL);
    comes_to_read(&refreshing, 1, false).await?;

    serving.kill()?;
    comes_to_fail(&provider.querying_reader(client)?.deadline(OUTAGE_DEADLINE), Reason::Unreachable).await?;
    comes_to_read(&refreshing, 1, true).await?;
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_stays_an_error_despite_a_copy_and_in_a_later_outage() -> Result<()> {
    let mut provider = Provider::start().await?;
    let client = client_of([address(provider.node())]);
    let downloading = provider.reader(client.clone())?.mode(Mode::Download);
    let refreshing = provider.reader(client)?.refresh(REFRESH_INTERVAL);
    let both_read = async |number| {
        tokio::try_join!(comes_to_read(&downloading, number, false), comes_to_read(&refreshing, number, false))
    };
    let both_fail =
        async |reason| tokio::try_join!(comes_to_fail(&downloading, reason), comes_to_fail(&refreshing, reason));
    both_read(1).await?;
    provider.publish_with(2, &SigningKey::generate()?, NEVER).await?;
    both_fail(Reason::ListNotSigned).await?;
    provider.publish(3).await?;
    both_read(3).await?;
    provider.series()?.delete().await?;
    both_fail(Reason::RoundNotFound).await?;

    provider.cluster.node_mut(0).kill()?;
    for series in [downloading, refreshing] {
        failure(&series.deadline(OUTAGE_DEADLINE)).await.context("an outage brings a deleted list back")?;
    }
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn lookups_in_a_refreshed_copy_send_nothing() -> Result<()> {
    let provider = Provider::start().await?;
    let relay = RecordingRelay::to(provider.node()).await?;
    let series = provider.reader(client_of([relay.endpoint()]))?.refresh(NEVER);
    check(&series).await?;
    ensure!(relay.count("DownloadEncoding") == 1 && relay.count("Query") == 0, "the first lookup has not downloaded");

    relay.take_calls();
    for _ in 0..10 {
        let checked = check(&series).await?;
        ensure!(checked.method == Method::Download && !checked.edition.possibly_old, "{checked:?}");
        ensure!(series.get(hash(ENTRIES)).await?.is_none() && series.newest().await? == checked.edition);
    }
    let calls = relay.take_calls();
    ensure!(calls.is_empty(), "{calls:?}");
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refreshed_copy_follows_a_replacement_and_a_rollback_and_is_marked_while_it_cannot() -> Result<()> {
    let provider = Provider::start().await?;
    let relay = RecordingRelay::to(provider.node()).await?;
    let series = provider.reader(client_of([relay.endpoint()]))?.refresh(REFRESH_INTERVAL);
    comes_to_read(&series, 1, false).await?;

    // No lookup prompts this download, and none waits for it.
    relay.hold("DownloadEncoding");
    provider.publish(2).await?;
    relay.has_received(2, "DownloadEncoding").await?;
    comes_to_read(&series, 1, true).await?;
    relay.release();
    comes_to_read(&series, 2, false).await?;

    // The reader has seen a later signature, so the restored list keeps the mark.
    provider.series()?.rollback().await?;
    comes_to_read(&series, 1, true).await?;
    provider.publish(3).await?;
    comes_to_read(&series, 3, false).await?;

    relay.fall_silent();
    comes_to_read(&series, 3, true).await?;
    ensure!(relay.count("Query") + relay.count("GetHint") == 0, "a lookup has queried");
    provider.passed();
    Ok(())
}
