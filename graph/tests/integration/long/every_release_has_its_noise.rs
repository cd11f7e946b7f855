//! Each release of each algorithm has as much noise as its proof needs: what is published is compared with what the
//! ledger was charged. Half the noise would fail these tests, and so would twice as much.

use std::{collections::HashMap, sync::Arc};

use futures::executor::block_on;
use parking_lot::Mutex;
use silhouette_graph::{
    AlgorithmError, Epsilon, Exchange, ExchangeError, Groups, Ledger, Local, Partition, Private,
    algorithms::{
        count_triangles, degree_histogram, densest_subgraph, edges_between_groups, katz_centrality,
        low_out_degree_order,
    },
    exchange::Owners,
    privacy::Proposal,
};

const VERTICES: u64 = 40;
/// With this many values, the mean size of Laplace noise is known to 2.3 %.
const RUNS: usize = 2_000;

/// A run in memory that keeps what is published.
struct Eavesdropper {
    run: Local,
    published: Mutex<HashMap<String, Vec<i64>>>,
}

impl Exchange for Eavesdropper {
    fn name(&self) -> &str {
        self.run.name()
    }

    async fn agree(&self, graph: &Partition, ledger: &mut Ledger, proposal: &Proposal) -> Result<(), ExchangeError> {
        self.run.agree(graph, ledger, proposal).await
    }

    fn owners(&self) -> Option<Arc<Owners>> {
        self.run.owners()
    }

    async fn publish(&self, graph: &Partition, values: Private) -> Result<(), ExchangeError> {
        self.published.lock().insert(values.round().to_owned(), values.values().to_vec());
        self.run.publish(graph, values).await
    }

    async fn all(&self, graph: &Partition, round: &str) -> Result<Vec<i64>, ExchangeError> {
        self.run.all(graph, round).await
    }
}

/// The values of each round of one run, and what the ledger was charged for them.
type Transcript = HashMap<String, (Vec<i64>, f64)>;

/// Runs on a graph without edges, where all that is published, but for a bin of the histogram, is noise.
fn transcripts<F>(
    algorithm: &impl AsyncFn(&Eavesdropper, &Partition, &mut Ledger, Epsilon) -> Result<F, AlgorithmError>,
) -> Vec<Transcript> {
    transcripts_of(VERTICES, algorithm)
}

fn transcripts_of<F>(
    vertices: u64,
    algorithm: &impl AsyncFn(&Eavesdropper, &Partition, &mut Ledger, Epsilon) -> Result<F, AlgorithmError>,
) -> Vec<Transcript> {
    let lists = (0..vertices).map(|vertex| (vertex, Vec::new()));
    let graph = Partition::new((0..vertices).collect::<Vec<_>>(), lists).expect("a graph");
    let transcript = |_| {
        let epsilon = "1".parse().expect("an epsilon");
        let (run, mut ledger) =
            (Eavesdropper { run: Local::alone("r"), published: Mutex::default() }, Ledger::in_memory(epsilon));
        block_on(algorithm(&run, &graph, &mut ledger, epsilon)).expect("it runs");
        let charge = |round: &str| ledger.entries().iter().find(|entry| entry.round == round).expect("charged").epsilon;
        let published = run.published.into_inner().into_iter();
        published.map(|(round, values)| (round.clone(), (values, charge(&round).to_f64()))).collect()
    };
    (0..RUNS).map(transcript).collect()
}

/// Checks the last value of a round. `change` is what an edge can change the round by, over both of its ends together.
fn check_laplace(transcripts: &[Transcript], round: &str, change: impl Fn(&Transcript) -> f64) {
    let relative = |transcript: &Transcript| {
        let (values, epsilon) = &transcript[round];
        // The mean size of discrete Laplace noise is 1 / sinh(1 / scale).
        values[values.len() - 1].abs() as f64 * (epsilon / change(transcript)).sinh()
    };
    let mean = transcripts.iter().map(relative).sum::<f64>() / RUNS as f64;
    assert!((0.85..1.15).contains(&mean), "{round} has {mean} times the noise that it needs");
}

#[test]
fn values_of_vertices_have_noise_for_both_ends() {
    let found = transcripts(&async |run, graph, ledger, epsilon| katz_centrality(run, graph, ledger, epsilon, 3).await);
    for (round, change) in [("degrees", 2.0), ("walks-2", 2.0 * 65_536.0), ("walks-3", 2.0 * 65_536.0)] {
        check_laplace(&found, round, |_| change);
    }
    let found = transcripts(&async |run, graph, ledger, epsilon| densest_subgraph(run, graph, ledger, epsilon).await);
    for round in ["degrees", "h-indices-1", "forward-degrees"] {
        check_laplace(&found, round, |_| 2.0);
    }
}

/// The order makes the same releases as core numbers, and computes least from them.
#[test]
fn h_indices_of_denoised_degrees_have_noise_for_both_ends() {
    let found =
        transcripts(&async |run, graph, ledger, epsilon| low_out_degree_order(run, graph, ledger, epsilon).await);
    for round in ["degrees", "h-indices-1"] {
        check_laplace(&found, round, |_| 2.0);
    }
}

#[test]
fn totals_have_noise_for_both_ends() {
    let found = transcripts(&async |run, graph, ledger, epsilon| degree_histogram(run, graph, ledger, epsilon).await);
    check_laplace(&found, "degree-histogram", |_| 4.0);
    let found = transcripts(&async |run, graph, ledger, epsilon| {
        let groups =
            Groups::new(graph.vertex_set(), (0..VERTICES).map(|vertex| (vertex.to_string(), "all".to_owned())));
        edges_between_groups(run, graph, ledger, epsilon, &groups.expect("groups")).await
    });
    check_laplace(&found, "group-edges", |_| 2.0);
}

#[test]
fn a_count_of_triangles_has_noise_for_the_earlier_end() {
    let found = transcripts(&async |run, graph, ledger, epsilon| count_triangles(run, graph, ledger, epsilon).await);
    check_laplace(&found, "degrees", |_| 2.0);
    // With so few vertices, the greatest forward degree has no floor, which would hide a part of its noise.
    let of_few =
        transcripts_of(8, &async |run, graph, ledger, epsilon| count_triangles(run, graph, ledger, epsilon).await);
    check_laplace(&of_few, "greatest-forward-degrees", |_| 1.0);
    check_laplace(&found, "triangles", |transcript| {
        // A vertex takes two scales of noise more than the published forward degree, and weights have a range of 2^16.
        let taken = (transcript["greatest-forward-degrees"].0[0].max(0) + 20).min(VERTICES.cast_signed());
        ((taken - 1) << 16) as f64
    });

    let words = || found.iter().flat_map(|transcript| &transcript["edges"].0);
    let flipped = f64::from(words().map(|word| word.count_ones()).sum::<u32>()) / (64 * words().count()) as f64;
    let (cost, charged) = (((1.0 - flipped) / flipped).ln(), found[0]["edges"].1);
    assert!((cost - charged).abs() < 0.03, "a bit costs {cost}, and {charged} was charged");
}
