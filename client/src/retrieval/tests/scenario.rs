//! Three nodes with one list, the ways in which a reader may reach them, and what it does there.

use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};

use tokio::time::Instant;

use super::{
    Node,
    node::{Call, HeldRound},
    open_round,
};
use crate::{Client, ClientBuilder, Error, Mode, Series, SeriesAnswers, Shape, simulation::Simulation};

static LIST: LazyLock<Arc<HeldRound>> = LazyLock::new(|| Arc::new(open_round().0));

/// What a reader is given. Connections to a balancer or to the one URL lead to the nodes in turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Endpoints {
    One,
    Three,
    Balancer,
    Url,
    /// One for each of the first two nodes.
    TwoUrls,
}

pub(super) struct Scenario {
    pub(super) simulation: Simulation,
    /// Traces call them `a`, `b` and `c`.
    pub(super) nodes: [Node; 3],
    pub(super) shape: Shape,
}

impl Scenario {
    pub(super) fn start() -> Self {
        Self::serving(&LIST)
    }

    pub(super) fn serving(list: &Arc<HeldRound>) -> Self {
        let simulation = Simulation::start();
        let nodes = [(); 3].map(|()| Node::start(&simulation, Arc::clone(list)));
        Self { simulation, nodes, shape: Shape::from_wire(&list.shape).expect("a description") }
    }

    pub(super) fn client(&self, endpoints: Endpoints) -> ClientBuilder {
        let own = self.nodes.iter().map(|node| node.address.clone());
        let balancer = self.simulation.address_of(self.nodes.iter().map(|node| &node.host));
        let url = |address| format!("http://{address}/");
        Client::builder().discover_members(false).endpoints(match endpoints {
            Endpoints::One => own.take(1).collect(),
            Endpoints::Three => own.collect(),
            Endpoints::Balancer => vec![balancer],
            Endpoints::Url => vec![url(balancer)],
            Endpoints::TwoUrls => own.take(2).map(url).collect(),
        })
    }

    /// A new reader that never downloads.
    pub(super) fn reader(&self, endpoints: Endpoints) -> Series {
        series(self.client(endpoints), Mode::Pir)
    }

    /// The same after its first check, whose calls are forgotten.
    pub(super) async fn warm_reader(&self, endpoints: Endpoints) -> Series {
        let reader = self.reader(endpoints);
        check(&reader).await;
        self.take_calls();
        reader
    }

    /// The calls since this was last asked, in the order of their arrival, each with its node before its name.
    pub(super) fn take_calls(&self) -> Vec<Call> {
        let mut calls = Vec::new();
        for (letter, node) in ('a'..).zip(&self.nodes) {
            calls.extend(
                node.take_calls().into_iter().map(|call| Call { name: format!("{letter} {}", call.name), ..call }),
            );
        }
        calls.sort();
        calls
    }

    /// How many of the calls since the last count or trace were of this method, at each node.
    pub(super) fn count(&self, method: &str) -> [usize; 3] {
        self.nodes.each_ref().map(|node| node.take_calls().iter().filter(|call| call.name.starts_with(method)).count())
    }

    /// The calls that arrive during some work, and its end, each with its time in milliseconds.
    pub(super) async fn trace(&self, work: impl Future) -> String {
        let begun = Instant::now();
        self.take_calls();
        work.await;
        let calls = self.take_calls().into_iter().map(|call| (call.arrival, call.name));
        let events = calls.chain([(Instant::now(), "done".to_owned())]);
        events.map(|(time, event)| format!("{} {event}", (time - begun).as_millis())).collect::<Vec<_>>().join(", ")
    }

    /// Like [`Self::trace`], for a link with a limited rate. Compressed headers vary by a few bytes there, so it gives only the
    /// calls' methods, and the whole time rounded to seconds.
    pub(super) async fn coarse_trace(&self, work: impl Future) -> String {
        let begun = Instant::now();
        self.take_calls();
        work.await;
        let mut calls: Vec<_> = self.take_calls().into_iter().map(|call| call.name[2..].to_owned()).collect();
        calls.sort();
        let counts: Vec<_> = calls.chunk_by(PartialEq::eq).map(|same| format!("{} {}", same.len(), same[0])).collect();
        format!("{} in {:.0} s", counts.join(", "), begun.elapsed().as_secs_f64())
    }
}

pub(super) fn series(client: ClientBuilder, mode: Mode) -> Series {
    client.build().expect("a client").series("daily").mode(mode)
}

/// Looks up one key with one query, and requires that any value is right.
pub(super) async fn try_check(series: &Series) -> Result<SeriesAnswers, Error> {
    let found = series.get_many(["vertex-5"]).exactly(1).await?;
    assert_eq!(found.answers.values(), [Some(5_u64.to_le_bytes().to_vec())]);
    Ok(found)
}

pub(super) async fn check(series: &Series) -> SeriesAnswers {
    try_check(series).await.expect("a verdict")
}

/// Makes this many checks, and returns the milliseconds that each has taken.
pub(super) async fn time_checks(series: &Series, checks: usize) -> Vec<u128> {
    let mut times = Vec::new();
    for _ in 0..checks {
        let begun = Instant::now();
        check(series).await;
        times.push(begun.elapsed().as_millis());
    }
    times
}

pub(super) const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}
