//! The standard error that comes with an estimate is the spread that many runs show.

use futures::executor::block_on;
use silhouette_graph::{
    EdgeList, Epsilon, Groups, Ledger, Local, Partition,
    algorithms::{
        clustering_coefficient, count_triangles, degree_histogram, degrees, densest_subgraph, edges_between_groups,
    },
    exact,
};

const RUNS: u32 = 400;

/// The root mean square of errors, each divided by its standard error, on six cliques of 10 vertices. A true standard
/// error gives 1, with a standard deviation of 0.04.
fn spread(error: &impl AsyncFn(&Local, &Partition, &mut Ledger, Epsilon) -> f64) -> f64 {
    let edges = (0..60).flat_map(|one| (one / 10 * 10..one).map(move |other| (one, other)));
    let graph = Partition::whole(&EdgeList::of_numbers([], edges.collect()));
    let epsilon = "2".parse().expect("an epsilon");
    let square = |_| block_on(error(&Local::alone("r"), &graph, &mut Ledger::in_memory(epsilon), epsilon)).powi(2);
    ((0..RUNS).map(square).sum::<f64>() / f64::from(RUNS)).sqrt()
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
    const RUNS: u32 = 100;
    let (graph, epsilon) = (graph_with_hubs(), "4".parse().expect("an epsilon"));
    let exact = [exact::triangles(&graph) as f64, exact::clustering_coefficient(&graph)];
    let mut squares = [0.0; 2];
    for _ in 0..RUNS {
        let found =
            block_on(clustering_coefficient(&Local::alone("r"), &graph, &mut Ledger::in_memory(epsilon), epsilon));
        let found = found.expect("it runs");
        for ((sum, estimate), exact) in squares.iter_mut().zip([found.triangles, found.coefficient]).zip(exact) {
            *sum += ((estimate.value - exact) / estimate.standard_error).powi(2);
        }
    }
    let spreads = squares.map(|sum| (sum / f64::from(RUNS)).sqrt());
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
