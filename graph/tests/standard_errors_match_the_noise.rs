//! The standard error that comes with an estimate is the spread that many runs show.

use futures::executor::block_on;
use silhouette_graph::{
    EdgeList, Epsilon, Ledger, Local, Partition,
    algorithms::{count_triangles, degrees, densest_subgraph},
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
    assert!((0.8..1.25).contains(&spread), "{spread}");
}
