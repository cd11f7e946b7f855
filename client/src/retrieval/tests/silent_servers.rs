//! A silent server costs no lookup while another one answers.

use std::iter::repeat_n;

use tokio::time::sleep;

use super::{
    Node,
    scenario::{
        Endpoints::{Balancer, Three, TwoUrls, Url},
        Scenario, check, seconds, series, time_checks,
    },
};
use crate::{Client, Mode, simulation::Outage};

const SILENT: Outage = Outage::SilentAfter(0);

/// The milliseconds of four checks of a downloaded list while each node in turn is silent. Such a check only asks for the list.
async fn time_checks_beside_silent_nodes(are_lists_marked: bool) -> Vec<String> {
    let mut rows = Vec::new();
    for endpoints in [Three, Balancer, Url, TwoUrls] {
        let scenario = Scenario::start();
        scenario.nodes.iter().filter(|_| are_lists_marked).for_each(Node::mark_list);
        let (reader, mut times) = (series(scenario.client(endpoints), Mode::Download), Vec::new());
        check(&reader).await;
        for node in &scenario.nodes {
            node.host.set_outage(SILENT);
            times.push(time_checks(&reader, 4).await);
            node.host.set_outage(Outage::None);
            sleep(seconds(1)).await;
            time_checks(&reader, 10).await;
        }
        rows.push(format!("{endpoints:?}: {times:?}"));
    }
    rows
}

#[tokio::test(start_paused = true)]
async fn a_silent_server_delays_only_one_lookup() {
    assert_eq!(
        time_checks_beside_silent_nodes(false).await,
        [
            "Three: [[160, 960, 80, 80], [880, 80, 80, 80], [80, 80, 880, 80]]",
            "Balancer: [[1010, 80, 80, 80], [1010, 80, 80, 80], [1010, 80, 80, 80]]",
            "Url: [[520, 80, 80, 80], [520, 80, 80, 80], [520, 80, 80, 80]]",
            "TwoUrls: [[880, 80, 80, 80], [80, 880, 80, 80], [80, 80, 80, 80]]"
        ]
    );
}

/// Such a reader asks all servers for a second opinion.
#[tokio::test(start_paused = true)]
async fn a_silent_server_costs_no_lookup_even_if_all_others_mark_their_answers() {
    assert_eq!(
        time_checks_beside_silent_nodes(true).await,
        [
            "Three: [[880, 160, 160, 160], [960, 160, 160, 160], [880, 160, 160, 160]]",
            "Balancer: [[160, 160, 160, 160], [160, 160, 960, 160], [160, 160, 960, 160]]",
            "Url: [[160, 160, 160, 160], [160, 160, 600, 160], [160, 160, 600, 160]]",
            "TwoUrls: [[960, 160, 160, 160], [880, 160, 160, 160], [160, 160, 160, 160]]"
        ]
    );
}

#[tokio::test(start_paused = true)]
async fn a_silent_server_is_left_out_until_it_resumes() {
    for are_lists_marked in [false, true] {
        let scenario = Scenario::start();
        scenario.nodes.iter().filter(|_| are_lists_marked).for_each(Node::mark_list);
        let reader = scenario.warm_reader(Three).await;
        scenario.nodes[0].host.set_outage(SILENT);
        time_checks(&reader, 3).await;
        scenario.count("");
        let round_trips = if are_lists_marked { 3 } else { 2 };
        assert_eq!(time_checks(&reader, 100).await, [80 * round_trips; 100]);
        assert_eq!(scenario.count("")[0], 0);

        scenario.nodes[0].host.set_outage(Outage::None);
        time_checks(&reader, 12).await;
        scenario.count("");
        time_checks(&reader, 6).await;
        assert_eq!(scenario.count("Query"), [2, 2, 2]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_reader_keeps_reconnecting_if_a_balancer_chooses_the_silent_server_again_and_again() {
    let scenario = Scenario::start();
    let [silent, other, _] = &scenario.nodes;
    let balancer = scenario.simulation.address_of(repeat_n(&silent.host, 5).chain([&other.host]));
    let reader = series(Client::builder().endpoint(balancer).discover_members(false), Mode::Pir);
    // Each check has two answers, and ten answers earn a new connection.
    time_checks(&reader, 50).await;
    silent.host.set_outage(SILENT);
    assert_eq!([scenario.trace(check(&reader)).await], ["40 a GetShape, 1770 b GetShape, 1850 b Query, 1890 done"]);
}
