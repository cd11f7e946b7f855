//! With an epsilon so large that no noise is left, the algorithms match non-private ones, however the graph is split.

use std::collections::{BTreeMap, BTreeSet};

use futures::{executor::block_on, future::try_join_all};
use proptest::prelude::*;
use silhouette_fuzz::config;
use silhouette_graph::{
    AlgorithmError, Epsilon, Groups, Ledger, Local, Partition,
    algorithms::{core_numbers, degree_histogram, degrees, densest_subgraph, edges_between_groups, triangles},
    exact,
};

/// H-indices reach the core numbers after at most as many steps as there are vertices.
const MAX_VERTICES: u32 = 12;

/// Noise other than 0 has a probability below exp(-10,000), also if this is spent in many parts.
fn huge_epsilon() -> Epsilon {
    "1000000".parse().expect("an epsilon")
}

type Graph = BTreeMap<u64, BTreeSet<u64>>;

/// A graph whose vertices have numbers with gaps; some have no neighbours.
fn graph() -> impl Strategy<Value = Graph> {
    (1..=u64::from(MAX_VERTICES)).prop_flat_map(|vertices| {
        let ends = prop::collection::vec((0..vertices, 0..vertices), 0..45);
        ends.prop_map(move |ends| {
            let mut graph: Graph = (0..vertices).map(|vertex| (vertex * 3, BTreeSet::new())).collect();
            for (one, other) in ends.into_iter().filter(|(one, other)| one != other) {
                graph.entry(one * 3).or_default().insert(other * 3);
                graph.entry(other * 3).or_default().insert(one * 3);
            }
            graph
        })
    })
}

fn partition(graph: &Graph) -> Partition {
    let lists = graph.iter().map(|(&vertex, neighbours)| (vertex, neighbours.iter().copied().collect()));
    Partition::new(graph.keys().copied().collect::<Vec<_>>(), lists).expect("a graph")
}

/// What each of several workers finds.
fn run<F>(
    graph: &Partition,
    workers: usize,
    algorithm: &impl AsyncFn(&Local, &Partition, &mut Ledger) -> Result<F, AlgorithmError>,
) -> Vec<F> {
    let (runs, parts) = (Local::of_workers("r", workers), graph.split(workers));
    let worker = |(run, part)| async move { algorithm(run, part, &mut Ledger::in_memory(huge_epsilon())).await };
    block_on(try_join_all(runs.iter().zip(&parts).map(worker))).expect("it runs")
}

/// Vertices that are left when those with fewer than k neighbours are removed until there are none.
fn core(graph: &Graph, k: usize) -> BTreeSet<u64> {
    let mut left: BTreeSet<u64> = graph.keys().copied().collect();
    loop {
        let stays = |vertex: &u64| graph[vertex].intersection(&left).count() >= k;
        let staying: BTreeSet<u64> = left.iter().copied().filter(stays).collect();
        if staying == left {
            return left;
        }
        left = staying;
    }
}

proptest! {
    #![proptest_config(config(200))]

    #[test]
    fn core_numbers_are_those_of_a_plain_peeling(graph in graph(), workers in 1_usize..5) {
        let greatest = |vertex| (0..graph.len()).rev().find(|&k| core(&graph, k).contains(&vertex)).expect("k = 0") as u64;
        let expected: Vec<_> = graph.keys().copied().map(greatest).collect();
        let whole = partition(&graph);
        prop_assert_eq!(&exact::core_numbers(&whole), &expected);
        let found = run(&whole, workers, &async |run, part, ledger| {
            core_numbers(run, part, ledger, huge_epsilon(), MAX_VERTICES).await
        });
        for (part, found) in whole.split(workers).iter().zip(found) {
            let expected: Vec<_> = part.vertices().iter().map(|vertex| expected[(vertex / 3) as usize]).collect();
            prop_assert_eq!(found, expected);
        }
    }

    #[test]
    fn triangles_are_counted_once(graph in graph(), workers in 1_usize..5) {
        let mut expected = 0;
        for (one, neighbours) in &graph {
            for other in neighbours.range(one + 1..) {
                expected += neighbours.range(other + 1..).filter(|third| graph[other].contains(third)).count() as u64;
            }
        }
        let whole = partition(&graph);
        prop_assert_eq!(exact::triangles(&whole), expected);
        let found = run(&whole, workers, &async |run, part, ledger| triangles(run, part, ledger, huge_epsilon()).await);
        // What is left of the noise is a few units of 2^-16 triangles.
        prop_assert!(found.iter().all(|found| (found - expected as f64).abs() < 0.01), "{found:?}, {expected}");
    }

    #[test]
    fn a_dense_subgraph_has_the_density_that_is_reported(graph in graph(), workers in 1_usize..5) {
        let whole = partition(&graph);
        let found = run(&whole, workers, &async |run, part, ledger| {
            densest_subgraph(run, part, ledger, huge_epsilon()).await
        });
        for found in found {
            prop_assert!((exact::density(&whole, &found.vertices) - found.density).abs() < 1e-9);
            // It is at least as dense as the whole graph, and the densest one has at most twice the peeled density.
            prop_assert!(found.density >= exact::density(&whole, whole.vertices()) - 1e-3);
            prop_assert!(found.density <= 2.0 * exact::peeled_density(&whole) + 1e-9);
        }
    }

    #[test]
    fn totals_count_each_vertex_and_each_edge_once(graph in graph(), workers in 1_usize..5) {
        let whole = partition(&graph);
        let found = run(&whole, workers, &async |run, part, ledger| {
            degree_histogram(run, part, ledger, huge_epsilon()).await
        });
        for bin in found.iter().flat_map(|found| &found.bins) {
            let inside = graph.values().filter(|list| (bin.from..=bin.to).contains(&(list.len() as u64)));
            prop_assert_eq!(bin.vertices as usize, inside.count());
        }

        let group = |vertex: &u64| (vertex % 4).to_string();
        let groups = Groups::new(whole.vertex_set(), graph.keys().map(|vertex| (vertex.to_string(), group(vertex))))?;
        let found = run(&whole, workers, &async |run, part, ledger| {
            edges_between_groups(run, part, ledger, huge_epsilon(), &groups).await
        });
        for cell in found.iter().flatten() {
            let edges = graph.iter().flat_map(|(one, list)| list.range(one..).map(move |other| [one, other]));
            let is_inside = |ends: &[&u64; 2]| BTreeSet::from(ends.map(group)) == BTreeSet::from(cell.groups.clone());
            prop_assert_eq!(cell.edges.value as usize, edges.filter(is_inside).count());
        }
    }

    #[test]
    fn degrees_are_those_of_the_lists(graph in graph(), workers in 1_usize..5) {
        let whole = partition(&graph);
        let found = run(&whole, workers, &async |run, part, ledger| degrees(run, part, ledger, huge_epsilon()).await);
        for found in found {
            prop_assert_eq!(found.values(), whole.degrees());
        }
    }
}
