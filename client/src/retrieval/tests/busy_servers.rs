//! A server that answers health checks but no calls is passed by, within the budget of second attempts.

use std::time::Duration;

use futures_util::future::{join, join_all};
use tokio::{select, time::sleep};

use super::scenario::{
    Endpoints::{Balancer, One, Three, TwoUrls, Url},
    Scenario, check, seconds, series, time_checks,
};
use crate::Mode;

#[tokio::test(start_paused = true)]
async fn an_overdue_call_is_sent_again() {
    let mut traces = Vec::new();
    for (endpoints, busy) in [(Three, 1), (Url, 0), (TwoUrls, 1)] {
        let scenario = Scenario::start();
        scenario.nodes[busy].hold(Some("GetShape"));
        let newest = async { scenario.reader(endpoints).newest().await.expect("a list") };
        traces.push(format!("{endpoints:?}: {}", scenario.trace(newest).await));
    }
    assert_eq!(
        traces,
        [
            "Three: 120 b GetShape, 1200 c GetShape, 1240 done",
            "Url: 120 a GetShape, 520 b GetShape, 560 done",
            "TwoUrls: 120 b GetShape, 520 b GetShape, 920 b GetShape, 1720 a GetShape, 1760 done"
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn a_server_that_answers_only_health_checks_is_asked_last_for_a_while() {
    let scenario = Scenario::start();
    let reader = scenario.warm_reader(Three).await;
    scenario.nodes[0].hold(Some("Query"));
    let times = time_checks(&reader, 8).await;
    assert_eq!(
        [format!("{times:?}, with {:?} queries", scenario.count("Query"))],
        ["[240, 1525, 160, 160, 160, 160, 160, 160], with [1, 4, 4] queries"]
    );
}

#[tokio::test(start_paused = true)]
async fn calls_wait_for_busy_servers_and_only_three_of_twenty_are_sent_to_another() {
    for (endpoints, repeated) in [(One, 0), (Three, 3), (Balancer, 0), (Url, 3), (TwoUrls, 3)] {
        let scenario = Scenario::start();
        let reader = scenario.reader(endpoints);
        scenario.nodes.iter().for_each(|node| node.hold(Some("GetShape")));
        let release = async {
            sleep(seconds(4)).await;
            scenario.nodes.iter().for_each(|node| node.hold(None));
        };
        let (lists, ()) = join(join_all((0..20).map(|_| reader.newest())), release).await;
        assert!(lists.iter().all(Result::is_ok), "{endpoints:?}: {lists:?}");
        assert_eq!(scenario.count("GetShape").iter().sum::<usize>(), 20 + repeated, "{endpoints:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_later_ones_overtake_is_retried_although_data_keeps_arriving() {
    let scenario = Scenario::start();
    let (node, reader) = (&scenario.nodes[0], series(scenario.client(One), Mode::Pir));
    check(&reader).await;
    node.hold(Some("Query"));
    let keep_asking = async {
        sleep(Duration::from_millis(200)).await;
        loop {
            join_all((0..4).map(|_| reader.newest())).await;
        }
    };
    // After the first check's query: the first attempt, and a retry.
    let retry = async {
        select! {
            biased;
            () = node.has_received(1 + 2) => {}
            _ = join(check(&reader), keep_asking) => {}
        }
    };
    let trace = scenario.trace(retry).await;
    assert_eq!(
        trace.split(", ").filter(|call| call.ends_with("Query")).collect::<Vec<_>>(),
        ["120 a Query", "5817 a Query"]
    );
}
