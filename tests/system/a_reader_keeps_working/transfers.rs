//! Hints and downloads belong to the client's cache, so they outlive the lookup that began them, and are fetched once.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_client::{ClientBuilder, Error, Method, Mode, Reason, Series};
use silhouette_harness::{SlowLink, waiting::eventually};
use silhouette_tests::system::recording::RecordingRelay;

use super::{Provider, address, check, checks_per_download, client_of};
use crate::a_series_is_replaced_whole::list;

/// Each mode, and the method with which it fetches what it needs.
const TRANSFERS: [(Mode, &str); 2] = [(Mode::Pir, "GetHint"), (Mode::Download, "DownloadEncoding")];
const SHORT_DEADLINE: Duration = Duration::from_millis(300);

fn has_timed_out(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Error>().is_some_and(|error| error.known_reason() == Some(Reason::TimedOut))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_lookup_leaves_its_hint_or_download_to_the_next() -> Result<()> {
    let provider = Provider::start().await?;
    for (mode, method) in TRANSFERS {
        let relay = RecordingRelay::to(provider.node()).await?;
        let series = provider.reader(client_of([relay.endpoint()]))?.mode(mode);
        relay.hold(method);
        tokio::select! {
            received = relay.has_received(1, method) => received?,
            checked = check(&series) => bail!("the lookup ended without {method}: {checked:?}"),
        }
        relay.release();
        check(&series).await?;
        ensure!(relay.count(method) == 1, "{method} was called {} times", relay.count(method));
    }
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn lookups_that_pass_their_deadline_leave_their_hint_or_download_to_the_next() -> Result<()> {
    let provider = Provider::start().await?;
    for (mode, method) in TRANSFERS {
        let relay = RecordingRelay::to(provider.node()).await?;
        let series = provider.reader(client_of([relay.endpoint()]))?.mode(mode);
        let hurried = series.clone().deadline(SHORT_DEADLINE);
        let times_out = async || {
            let error = check(&hurried).await.err().context("it has a verdict")?;
            ensure!(has_timed_out(&error), "{error}");
            Ok(())
        };
        relay.hold(method);
        // On a busy machine, a lookup may end before it gets this far.
        eventually("a transfer has begun", async || {
            times_out().await?;
            ensure!(relay.count(method) > 0, "there was no call of {method}");
            Ok(())
        })
        .await?;
        times_out().await?;
        relay.release();
        check(&series).await?;
        ensure!(relay.count(method) == 1, "{method} was called {} times", relay.count(method));
    }
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_download_that_takes_longer_than_any_lookup_or_attempt_crosses_the_link_once() -> Result<()> {
    const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
    const DOWNLOAD_SECONDS: u64 = 4;
    let provider = Provider::start().await?;
    let bytes = provider.shape().await?.encoding_bytes();
    let link = SlowLink::new(bytes * 8 / DOWNLOAD_SECONDS);
    let client = client_of([link.to(address(provider.node())).await?]).attempt_timeout(ATTEMPT_TIMEOUT);
    let series = provider.reader(client)?.mode(Mode::Download).deadline(SHORT_DEADLINE);

    let error = check(&series).await.err().context("the link is too fast")?;
    ensure!(has_timed_out(&error), "{error}");
    eventually("a lookup succeeds", async || check(&series).await).await?;
    ensure!(link.bytes_received() < bytes * 3 / 2, "{} bytes arrived for a list of {bytes}", link.bytes_received());
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_may_take_longer_than_the_timeout_while_its_bytes_arrive() -> Result<()> {
    const TIMEOUT: Duration = Duration::from_secs(3);
    /// The size of a node's messages.
    const MESSAGE_BYTES: u64 = 256 << 10;
    let provider = Provider::start().await?;
    let first_message = provider.shape().await?.encoding_bytes().min(MESSAGE_BYTES);
    let link = SlowLink::new(first_message * 8 / (2 * TIMEOUT.as_secs()));
    let client = client_of([link.to(address(provider.node())).await?]).timeout(TIMEOUT);
    check(&provider.reader(client)?.mode(Mode::Download)).await?;
    provider.passed();
    Ok(())
}

/// Makes this many checks, none of which may read a download.
async fn query(series: &Series, checks: u64) -> Result<()> {
    for number in 1..=checks {
        let checked = check(series).await.with_context(|| format!("check {number} failed"))?;
        ensure!(checked.method == Method::Queries, "check {number} has read a download");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn lookups_go_on_querying_while_an_automatic_download_runs() -> Result<()> {
    let provider = Provider::start().await?;
    let relay = RecordingRelay::to(provider.node()).await?;
    let series = provider.reader(client_of([relay.endpoint()]))?;
    relay.hold("DownloadEncoding");
    query(&series, checks_per_download(&provider.shape().await?)).await?;
    relay.has_received(1, "DownloadEncoding").await?;
    query(&series, 5).await?;

    relay.release();
    eventually("lookups read the download", async || {
        ensure!(check(&series).await?.method == Method::Download, "they query");
        Ok(())
    })
    .await?;
    ensure!(relay.count("DownloadEncoding") == 1, "the list was downloaded again");
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn no_automatic_download_starts_that_would_not_fit_the_cache() -> Result<()> {
    let provider = Provider::start().await?;
    let (relay, shape) = (RecordingRelay::to(provider.node()).await?, provider.shape().await?);
    let series = provider.reader(client_of([relay.endpoint()]).cache_bytes(shape.encoding_bytes() - 1))?;
    query(&series, 2 * checks_per_download(&shape)).await?;
    ensure!(relay.count("DownloadEncoding") == 0, "a download has started");
    ensure!(relay.count("GetHint") == 1, "the hint was fetched {} times", relay.count("GetHint"));
    provider.passed();
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn twenty_lists_take_one_fetch_each_unless_the_cache_is_too_small() -> Result<()> {
    const LISTS: usize = 20;
    let provider = Provider::start().await?;
    let (owner, names) = (provider.cluster.client()?, (0..LISTS).map(|number| format!("list-{number}")));
    for (value, name) in (0..).zip(names.clone()) {
        owner.series(name).publish(list(value)).await?;
    }
    let relay = RecordingRelay::to(provider.node()).await?;
    let fetches = async |client: ClientBuilder, (mode, method): (Mode, &str)| {
        let client = client.build()?;
        relay.take_calls();
        for (value, name) in names.clone().enumerate().cycle().take(2 * LISTS) {
            let found = client.series(&name).mode(mode).get("key-0").await?;
            ensure!(found == Some(value.to_string().into_bytes()), "{name} has a wrong value");
        }
        Ok(relay.count(method))
    };
    for transfer in TRANSFERS {
        let calls = fetches(client_of([relay.endpoint()]), transfer).await?;
        ensure!(calls == LISTS, "{transfer:?}: {calls} calls");
    }

    let one_list = owner.series("list-0").newest().await?.shape.encoding_bytes();
    let calls = fetches(client_of([relay.endpoint()]).cache_bytes(5 * one_list), TRANSFERS[1]).await?;
    ensure!(calls >= 2 * LISTS - 5, "room for five lists saves {} downloads", 2 * LISTS - calls);
    provider.passed();
    Ok(())
}
