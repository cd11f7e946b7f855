//! The standard error that comes with an estimate is the spread that many runs show.

use futures::executor::block_on;
use silhouette_graph::{
    EdgeList, Epsilon, Groups, Ledger, Local, Partition,
    algorithms::{
        clustering_coefficient, count_triangles, degree_histogram, degrees, densest_subgraph, edges_between_groups,
    },
    exact,
};

// With these numbers of runs, each test fails by chance less than once in 10^9 times.
const RUNS: u32 = 600;
const RUNS_WITH_HUBS: u32 = 200;

/// An error counts as at most this many standard errors, so that no single run decides a test.
const MAX_ERROR: f64 = 4.0;

/// The root mean square of errors that are each divided by their standard error. A true standard error gives about 1.
fn root_mean_square(errors: &[f64]) -> f64 {
    (errors.iter().map(|error| error.clamp(-MAX_ERROR, MAX_ERROR).powi(2)).sum::<f64>() / errors.len() as f64).sqrt()
}

/// The [`root_mean_square`] of errors on six cliques of 10 vertices.
fn spread(error: &impl AsyncFn(&Local, &Partition, &mut Ledger, Epsilon) -> f64) -> f64 {
    let edges = (0..60).flat_map(|one| (one / 10 * 10..one).map(move |other| (one, other)));
    let graph = Partition::whole(&EdgeList::of_numbers([], edges.collect()));
    let epsilon = "2".parse().expect("an epsilon");
    let run = |_| block_on(error(&Local::alone("r"), &graph, &mut Ledger::in_memory(epsilon), epsilon));
    root_mean_square(&(0..RUNS).map(run).collect::<Vec<_>>())
}

#[test]
fn of_the_number_of_edges() {
    let spread = spread(&async |run, graph, ledger, epsilon| {
        let found = degrees(run, graph, ledger, epsilon).await.expect("it runs");
        (found.edges() - 270.0) / found.standard_error_of_edges()
    });
    assert!((0.8..1.2).contains(&spread), "{spread}");
}

#[test]
fn of_the_density_of_a_subgraph() {
    let spread = spread(&async |run, graph, ledger, epsilon| {
        let found = densest_subgraph(run, graph, ledger, epsilon).await.expect("it runs");
        (found.density - exact::density(graph, &found.vertices)) / found.standard_error(epsilon)
    });
    assert!((0.8..1.35).contains(&spread), "{spread}");
}

#[test]
fn of_the_number_of_triangles() {
    let spread = spread(&async |run, graph, ledger, epsilon| {
        let found = count_triangles(run, graph, ledger, epsilon).await.expect("it runs");
        (found.value - 720.0) / found.standard_error
    });
    assert!((0.6..1.2).contains(&spread), "{spread}");
}

/// Without a floor for the greatest forward degree, about 2 % of these counts are that far off.
#[test]
fn a_count_of_triangles_in_cliques_is_hardly_ever_five_standard_errors_off() {
    let edges = (0..200).flat_map(|one| (one / 20 * 20..one).map(move |other| (one, other)));
    let (graph, epsilon) =
        (Partition::whole(&EdgeList::of_numbers([], edges.collect())), "4".parse().expect("an epsilon"));
    let is_far_off = |_: &u32| {
        let found = block_on(count_triangles(&Local::alone("r"), &graph, &mut Ledger::in_memory(epsilon), epsilon));
        let found = found.expect("it runs");
        (found.value - 11_400.0).abs() > 5.0 * found.standard_error
    };
    let far_off = (0..1_000).filter(is_far_off).count();
    assert!(far_off <= 7, "{far_off}");
}

/// The noise in the number of paths is about as large as that number. The derivative of the ratio alone would put about
/// 4 % of these coefficients that far off.
#[test]
fn a_coefficient_from_very_uncertain_paths_is_hardly_ever_five_standard_errors_off() {
    let edges = (0..40).flat_map(|one| (0..one).map(move |other| (one, other)));
    let (graph, epsilon) =
        (Partition::whole(&EdgeList::of_numbers(0..1_500, edges.collect())), "1".parse().expect("an epsilon"));
    let is_far_off = |_: &u32| {
        let found =
            block_on(clustering_coefficient(&Local::alone("r"), &graph, &mut Ledger::in_memory(epsilon), epsilon));
        let found = found.expect("it runs").coefficient;
        1.0 - found.value > 5.0 * found.standard_error
    };
    let far_off = (0..RUNS).filter(is_far_off).count();
    assert!(far_off <= 7, "{far_off}");
}

/// Vertex *i* has a degree of about 1 / sqrt(*i*) times that of the first, so hubs share many neighbours.
fn graph_with_hubs() -> Partition {
    let mut state = 1_u64;
    let mut vertex = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 48).pow(2) * 400 / (1 << 32)
    };
    Partition::whole(&EdgeList::of_numbers([], (0..6_000).map(|_| (vertex(), vertex())).collect()))
}

#[test]
fn of_triangles_and_clustering_where_degrees_are_unequal() {
    let (graph, epsilon) = (graph_with_hubs(), "4".parse().expect("an epsilon"));
    let exact = [exact::triangles(&graph) as f64, exact::clustering_coefficient(&graph)];
    let mut errors = [Vec::new(), Vec::new()];
    for _ in 0..RUNS_WITH_HUBS {
        let found =
            block_on(clustering_coefficient(&Local::alone("r"), &graph, &mut Ledger::in_memory(epsilon), epsilon));
        let found = found.expect("it runs");
        for ((errors, estimate), exact) in errors.iter_mut().zip([found.triangles, found.coefficient]).zip(exact) {
            errors.push((estimate.value - exact) / estimate.standard_error);
        }
    }
    let spreads = errors.map(|errors| root_mean_square(&errors));
    assert!(spreads.iter().all(|spread| (0.45..1.15).contains(spread)), "{spreads:?}");
}

#[test]
fn of_the_number_of_paths() {
    let spread = spread(&async |run, graph, ledger, epsilon| {
        let found = clustering_coefficient(run, graph, ledger, epsilon).await.expect("it runs").paths;
        (found.value - 2_160.0) / found.standard_error
    });
    assert!((0.8..1.25).contains(&spread), "{spread}");
}

#[test]
fn of_a_bin_of_the_histogram() {
    let spread = spread(&async |run, graph, ledger, epsilon| {
        let found = degree_histogram(run, graph, ledger, epsilon).await.expect("it runs");
        (found.bins[4].vertices - 60.0) / found.standard_error
    });
    assert!((0.7..1.3).contains(&spread), "{spread}");
}

#[test]
fn of_the_edges_within_a_group() {
    let spread = spread(&async |run, graph, ledger, epsilon| {
        let halves = (0..60).map(|vertex| (vertex.to_string(), (vertex / 30).to_string()));
        let groups = Groups::new(graph.vertex_set(), halves).expect("groups");
        let found = edges_between_groups(run, graph, ledger, epsilon, &groups).await.expect("it runs")[0].edges;
        (found.value - 135.0) / found.standard_error
    });
    assert!((0.7..1.3).contains(&spread), "{spread}");
}
