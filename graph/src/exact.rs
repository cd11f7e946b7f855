//! Exact results for a graph that is in one place, to compare private ones with. **They are confidential.**

use crate::Partition;

/// The core number of each vertex: the greatest *k* such that it is in a subgraph where all have at least *k* neighbours.
///
/// `graph` must have the whole graph.
pub fn core_numbers(graph: &Partition) -> Vec<u64> {
    let mut cores = vec![0; graph.vertices().len()];
    let mut core = 0;
    for (vertex, remaining) in peel(graph) {
        core = core.max(remaining);
        cores[vertex] = core as u64;
    }
    cores
}

/// The density that peeling reaches: the greatest ratio of edges to vertices among what remains after each vertex. The
/// densest subgraph has at most twice as much.
///
/// `graph` must have the whole graph.
pub fn peeled_density(graph: &Partition) -> f64 {
    let (mut vertices, mut edges) = (graph.vertices().len(), graph.lists().map(<[u64]>::len).sum::<usize>() / 2);
    let mut best = 0.0;
    for (_, remaining) in peel(graph) {
        best = f64::max(best, edges as f64 / vertices as f64);
        edges -= remaining;
        vertices -= 1;
    }
    best
}

/// The number of edges among these vertices, which must be in ascending order, divided by their number.
pub fn density(graph: &Partition, vertices: &[u64]) -> f64 {
    let is_inside = |vertex: &u64| vertices.binary_search(vertex).is_ok();
    let inside = graph.vertices().iter().zip(graph.lists()).filter(|(vertex, _)| is_inside(vertex));
    let ends: usize = inside.map(|(_, neighbours)| neighbours.iter().filter(|vertex| is_inside(vertex)).count()).sum();
    ends as f64 / 2.0 / vertices.len().max(1) as f64
}

/// The number of triangles.
///
/// `graph` must have the whole graph.
pub fn triangles(graph: &Partition) -> u64 {
    // Each triangle is found at its edge between the two vertices that were peeled first.
    let mut positions = vec![0; graph.vertices().len()];
    for (position, (vertex, _)) in peel(graph).enumerate() {
        positions[vertex] = position;
    }
    let behind = |vertex: usize| {
        let neighbours = graph.neighbour_indices(vertex).iter().map(|&neighbour| neighbour as usize);
        neighbours.filter(|&neighbour| positions[neighbour] > positions[vertex]).collect::<Vec<_>>()
    };
    let behind: Vec<_> = (0..positions.len()).map(behind).collect();
    let mut is_behind = vec![false; positions.len()];
    let mut triangles = 0;
    for neighbours in &behind {
        for &neighbour in neighbours {
            is_behind[neighbour] = true;
        }
        let closed = |&one: &usize| behind[one].iter().filter(|&&other| is_behind[other]).count() as u64;
        triangles += neighbours.iter().map(closed).sum::<u64>();
        for &neighbour in neighbours {
            is_behind[neighbour] = false;
        }
    }
    triangles
}

/// The global clustering coefficient: the share of paths of two edges that a third edge closes.
///
/// `graph` must have the whole graph.
pub fn clustering_coefficient(graph: &Partition) -> f64 {
    let paths: u64 = graph.lists().map(|list| (list.len() * list.len().saturating_sub(1) / 2) as u64).sum();
    3.0 * triangles(graph) as f64 / paths.max(1) as f64
}

/// The Katz centrality of each vertex: the number of walks from it, where one of *k* edges counts `damping`^*k*. If
/// that sum has no limit, the result is a multiple of the eigenvector centrality.
///
/// `graph` must have the whole graph.
pub fn katz_centrality(graph: &Partition, damping: f64) -> Vec<f64> {
    const MAX_STEPS: u32 = 1_000;
    /// Walks of one length are negligible below this, and outweigh all shorter ones above its inverse.
    const NEGLIGIBLE: f64 = 1e-9;
    let mut walks = vec![1.0; graph.vertices().len()];
    let mut centrality = walks.clone();
    for _ in 0..MAX_STEPS {
        walks = graph.indexed_lists().map(|(_, list)| damping * list.map(|other| walks[other]).sum::<f64>()).collect();
        centrality.iter_mut().zip(&walks).for_each(|(sum, walks)| *sum += walks);
        if !(NEGLIGIBLE..1.0 / NEGLIGIBLE).contains(&walks.iter().copied().fold(0.0, f64::max)) {
            break;
        }
    }
    centrality
}

/// Removes a vertex with the fewest remaining neighbours, until none is left: each vertex, and how many neighbours it had then.
/// This is the algorithm of Matula and Beck (Journal of the ACM 30, 1983), which takes a time linear in the number of edges.
fn peel(graph: &Partition) -> impl Iterator<Item = (usize, usize)> {
    let mut remaining: Vec<_> = graph.lists().map(<[u64]>::len).collect();
    let mut by_degree = vec![Vec::new(); remaining.iter().max().map_or(0, |most| most + 1)];
    for (vertex, &degree) in remaining.iter().enumerate() {
        by_degree[degree].push(vertex);
    }
    let mut is_removed = vec![false; remaining.len()];
    let mut least: usize = 0;
    std::iter::from_fn(move || {
        loop {
            let Some(vertex) = by_degree.get_mut(least)?.pop() else {
                least += 1;
                continue;
            };
            // A vertex is listed again whenever it loses a neighbour.
            if is_removed[vertex] || remaining[vertex] != least {
                continue;
            }
            is_removed[vertex] = true;
            for &neighbour in graph.neighbour_indices(vertex) {
                let neighbour = neighbour as usize;
                if !is_removed[neighbour] {
                    remaining[neighbour] -= 1;
                    by_degree[remaining[neighbour]].push(neighbour);
                }
            }
            let degree = least;
            least = least.saturating_sub(1);
            return Some((vertex, degree));
        }
    })
}
