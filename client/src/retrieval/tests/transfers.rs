//! Hints and downloads belong to the client's cache, so they outlive the lookup that began them. They resume where they broke off.

use std::time::Duration;

use tokio::{
    select,
    time::{sleep, timeout},
};

use super::{
    node::MESSAGE_BYTES,
    scenario::{
        Endpoints::{Balancer, One, Three, TwoUrls, Url},
        Scenario, check, seconds, series, try_check,
    },
};
use crate::{
    Method, Mode, Reason, Series,
    retrieval::{Retrieval, plan},
    simulation::Outage,
};

const SHORT_DEADLINE: Duration = Duration::from_millis(300);

async fn times_out(series: &Series) -> bool {
    let outcome = try_check(&series.clone().deadline(SHORT_DEADLINE)).await;
    outcome.is_err_and(|error| error.known_reason() == Some(Reason::TimedOut))
}

#[tokio::test(start_paused = true)]
async fn lookups_that_are_cancelled_or_pass_their_deadline_leave_their_hint_or_download_to_the_next() {
    for (mode, method) in [(Mode::Pir, "GetHint"), (Mode::Download, "DownloadEncoding")] {
        let scenario = Scenario::start();
        let reader = series(scenario.client(One), mode);
        scenario.nodes[0].hold(Some(method));
        assert!(timeout(SHORT_DEADLINE, check(&reader)).await.is_err());
        assert_eq!(scenario.count(method), [1, 0, 0]);
        assert!(times_out(&reader).await && times_out(&reader).await);
        scenario.nodes[0].hold(None);
        check(&reader).await;
        assert_eq!(scenario.count(method), [0, 0, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_download_that_takes_longer_than_any_lookup_or_attempt_crosses_the_link_once() {
    let scenario = Scenario::start();
    scenario.simulation.limit_downlink(scenario.shape.encoding_bytes(), seconds(20));
    let (reader, mut failures) = (series(scenario.client(One), Mode::Download), 0);
    while failures < 10 && times_out(&reader).await {
        failures += 1;
        sleep(seconds(7)).await;
    }
    assert_eq!((failures, scenario.count("DownloadEncoding")), (3, [1, 0, 0]));
}

/// Each node stops within a message, after more than half of a download.
fn stop_halfway(scenario: &Scenario, outage: fn(u64) -> Outage) {
    let messages = scenario.shape.encoding_bytes() / MESSAGE_BYTES / 2 + 1;
    for node in &scenario.nodes {
        node.host.set_outage(outage(messages * MESSAGE_BYTES + MESSAGE_BYTES / 2));
    }
}

#[tokio::test(start_paused = true)]
async fn a_download_resumes_elsewhere_if_its_server_falls_silent_halfway() {
    let mut rows = Vec::new();
    // A refreshed copy is downloaded on a connection of its own.
    for (endpoints, is_refreshed) in
        [(Three, false), (Three, true), (Balancer, false), (Url, false), (Url, true), (TwoUrls, false)]
    {
        let scenario = Scenario::start();
        stop_halfway(&scenario, Outage::SilentAfter);
        let reader = series(scenario.client(endpoints), Mode::Download);
        let reader = if is_refreshed { reader.refresh(Duration::from_hours(1)) } else { reader };
        rows.push(format!("{endpoints:?}: {}", scenario.trace(check(&reader)).await));
    }
    assert_eq!(
        rows,
        [
            "Three: 120 b GetShape, 200 b DownloadEncoding, 1160 a DownloadEncoding from 512 KiB, 1200 done",
            "Three: 120 c GetShape, 280 c DownloadEncoding, 1480 b DownloadEncoding from 512 KiB, 1600 done",
            "Balancer: 120 a GetShape, 200 a DownloadEncoding, 1160 b DownloadEncoding from 512 KiB, 1200 done",
            "Url: 120 a GetShape, 200 a DownloadEncoding, 1872 b DownloadEncoding from 512 KiB, 1912 done",
            "Url: 120 a GetShape, 280 b DownloadEncoding, 1952 c DownloadEncoding from 512 KiB, 1992 done",
            "TwoUrls: 120 b GetShape, 200 b DownloadEncoding, 1480 a DownloadEncoding from 512 KiB, 1520 done"
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn a_download_resumes_if_its_connection_is_cut_halfway() {
    let mut rows = Vec::new();
    for endpoints in [One, Three, Balancer, Url, TwoUrls] {
        let scenario = Scenario::start();
        stop_halfway(&scenario, Outage::CutAfter);
        let reader = series(scenario.client(endpoints), Mode::Download);
        rows.push(format!("{endpoints:?}: {}", scenario.trace(check(&reader)).await));
    }
    assert_eq!(
        rows,
        [
            "One: 120 a GetShape, 200 a DownloadEncoding, 360 a DownloadEncoding from 512 KiB, 400 done",
            "Three: 120 b GetShape, 200 b DownloadEncoding, 360 a DownloadEncoding from 512 KiB, 400 done",
            "Balancer: 120 a GetShape, 200 a DownloadEncoding, 360 b DownloadEncoding from 512 KiB, 400 done",
            "Url: 120 a GetShape, 200 a DownloadEncoding, 360 b DownloadEncoding from 512 KiB, 400 done",
            "TwoUrls: 120 b GetShape, 200 b DownloadEncoding, 360 a DownloadEncoding from 512 KiB, 400 done"
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn a_download_that_stalls_at_a_url_resumes_although_other_answers_keep_arriving() {
    let scenario = Scenario::start();
    stop_halfway(&scenario, Outage::SilentAfter);
    let reader = series(scenario.client(Url), Mode::Download);
    let keep_asking = async {
        sleep(SHORT_DEADLINE).await;
        loop {
            reader.newest().await.expect("a list");
        }
    };
    let download = async {
        select! {
            biased;
            _ = check(&reader) => {}
            () = keep_asking => {}
        }
    };
    let trace = scenario.trace(download).await;
    let times = trace.split(", ").filter(|call| call.contains("Download")).filter_map(|call| call.split(' ').next());
    assert_eq!(times.collect::<Vec<_>>(), ["200", "1872"]);
}

/// Makes this many checks, none of which may read a download.
async fn query(series: &Series, checks: u32) {
    for _ in 0..checks {
        assert_eq!(check(series).await.answers.method(), Method::Queries);
    }
}

/// The number of checks whose queries add up to the bytes of a download.
fn checks_of_a_download(scenario: &Scenario) -> u32 {
    let starts = |earlier: &u32| plan(&scenario.shape, None, (*earlier).into(), 0, Mode::Auto) != Retrieval::Queries;
    (1..100_000).find(starts).expect("a download is cheaper")
}

#[tokio::test(start_paused = true)]
async fn lookups_go_on_querying_while_an_automatic_download_runs() {
    let scenario = Scenario::start();
    let reader = series(scenario.client(One), Mode::Auto);
    scenario.nodes[0].hold(Some("DownloadEncoding"));
    query(&reader, checks_of_a_download(&scenario) - 1).await;
    assert_eq!(scenario.count("DownloadEncoding"), [0, 0, 0]);
    query(&reader, 5).await;
    scenario.nodes[0].hold(None);
    sleep(seconds(1)).await;
    assert_eq!(check(&reader).await.answers.method(), Method::Download);
    assert_eq!(scenario.count("DownloadEncoding"), [1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn no_automatic_download_starts_that_would_not_fit_the_cache() {
    let scenario = Scenario::start();
    let checks = 2 * checks_of_a_download(&scenario);
    let reader = series(scenario.client(One).cache_bytes(scenario.shape.encoding_bytes() - 1), Mode::Auto);
    query(&reader, checks).await;
    // Each check asks for the list and sends a query, and the first also fetches the hint.
    assert_eq!(scenario.nodes[0].received().requests, 2 * u64::from(checks) + 1);
}
