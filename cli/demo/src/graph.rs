//! The demonstration's graphs.

use std::collections::{BTreeMap, BTreeSet};

/// A graph without loops and parallel edges.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Graph {
    neighbours: BTreeMap<u64, BTreeSet<u64>>,
}

/// A mean, kept as a fraction so that two of them can be compared exactly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Mean {
    pub(super) sum: u64,
    pub(super) count: u64,
}

impl Graph {
    /// The graph of these edges, and of these vertices, which need not have any.
    pub(super) fn new(vertices: impl IntoIterator<Item = u64>, edges: impl IntoIterator<Item = (u64, u64)>) -> Self {
        let mut graph = Self::of_edges(edges);
        for vertex in vertices {
            graph.neighbours.entry(vertex).or_default();
        }
        graph
    }

    /// The graph of these edges. An edge given twice, in whatever direction, is one edge; loops are left out.
    pub(super) fn of_edges(edges: impl IntoIterator<Item = (u64, u64)>) -> Self {
        let mut graph = Self::default();
        for (one, other) in edges.into_iter().filter(|(one, other)| one != other) {
            graph.neighbours.entry(one).or_default().insert(other);
            graph.neighbours.entry(other).or_default().insert(one);
        }
        graph
    }

    /// All vertices, in order.
    pub(super) fn vertices(&self) -> impl Iterator<Item = u64> {
        self.neighbours.keys().copied()
    }

    /// How many vertices it has.
    pub(super) fn order(&self) -> usize {
        self.neighbours.len()
    }

    /// How many edges it has.
    pub(super) fn size(&self) -> usize {
        self.neighbours.values().map(BTreeSet::len).sum::<usize>() / 2
    }

    /// The neighbours of a vertex.
    pub(super) fn neighbours(&self, vertex: u64) -> impl Iterator<Item = u64> {
        self.neighbours.get(&vertex).into_iter().flatten().copied()
    }

    /// How many neighbours a vertex has.
    pub(super) fn degree(&self, vertex: u64) -> u64 {
        self.neighbours.get(&vertex).map_or(0, |neighbours| neighbours.len() as u64)
    }

    /// The mean degree of the neighbours of these vertices, each neighbour counted once for each vertex it is next to.
    pub(super) fn mean_neighbour_degree(&self, vertices: &[u64]) -> Mean {
        let neighbours = vertices.iter().flat_map(|&vertex| self.neighbours(vertex));
        Mean::of(neighbours.map(|neighbour| self.degree(neighbour)))
    }
}

impl Mean {
    pub(super) fn of(values: impl IntoIterator<Item = u64>) -> Self {
        values.into_iter().fold(Self::default(), |mean, value| Self { sum: mean.sum + value, count: mean.count + 1 })
    }
}

impl std::fmt::Display for Mean {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.count == 0 { f.write_str("none") } else { write!(f, "{:.3}", self.sum as f64 / self.count as f64) }
    }
}

/// Friends with a higher number, for each member of the karate club.
const FRIENDS: [(u64, &[u64]); 26] = [
    (1, &[2, 3, 4, 5, 6, 7, 8, 9, 11, 12, 13, 14, 18, 20, 22, 32]),
    (2, &[3, 4, 8, 14, 18, 20, 22, 31]),
    (3, &[4, 8, 9, 10, 14, 28, 29, 33]),
    (4, &[8, 13, 14]),
    (5, &[7, 11]),
    (6, &[7, 11, 17]),
    (7, &[17]),
    (9, &[31, 33, 34]),
    (10, &[34]),
    (14, &[34]),
    (15, &[33, 34]),
    (16, &[33, 34]),
    (19, &[33, 34]),
    (20, &[34]),
    (21, &[33, 34]),
    (23, &[33, 34]),
    (24, &[26, 28, 30, 33, 34]),
    (25, &[26, 28, 32]),
    (26, &[32]),
    (27, &[30, 34]),
    (28, &[34]),
    (29, &[32, 34]),
    (30, &[33, 34]),
    (31, &[33, 34]),
    (32, &[33, 34]),
    (33, &[34]),
];

/// Zachary's karate club: the 78 friendships of its 34 members (W. W. Zachary, An Information Flow Model for Conflict and
/// Fission in Small Groups, Journal of Anthropological Research 33, 1977).
pub(super) fn karate() -> Graph {
    Graph::of_edges(FRIENDS.iter().flat_map(|&(member, friends)| friends.iter().map(move |&friend| (member, friend))))
}

const VERTICES: u64 = 1_500;
/// Edges that each new vertex adds.
const EDGES_PER_VERTEX: usize = 4;
const SEED: u64 = 1999;

/// A graph whose degrees follow a power law, grown by preferential attachment (Barabási and Albert, Emergence of Scaling
/// in Random Networks, Science 286, 1999). It is the same each time.
pub(super) fn power_law() -> Graph {
    let mut random = fastrand::Rng::with_seed(SEED);
    let mut edges = Vec::new();
    // Every end of every edge: a vertex of degree d is in it d times, so a uniform choice prefers the well connected.
    let mut ends = Vec::new();
    for vertex in 0..VERTICES {
        let chosen: Vec<u64> = if vertex as usize <= EDGES_PER_VERTEX {
            (0..vertex).collect()
        } else {
            (0..EDGES_PER_VERTEX).map(|_| ends[random.usize(..ends.len())]).collect()
        };
        for other in chosen {
            edges.push((vertex, other));
            ends.extend([vertex, other]);
        }
    }
    Graph::of_edges(edges)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loops_and_repeated_edges_do_not_count() {
        let graph = Graph::of_edges([(1, 2), (2, 1), (1, 1), (2, 3)]);
        assert_eq!((graph.order(), graph.size()), (3, 2));
        assert_eq!((graph.degree(1), graph.degree(2), graph.degree(9)), (1, 2, 0));
    }

    #[test]
    fn a_vertex_needs_no_edge() {
        let graph = Graph::new([3, 9], [(2, 3)]);
        assert_eq!(graph.vertices().collect::<Vec<_>>(), [2, 3, 9]);
        assert_eq!((graph.size(), graph.degree(9)), (1, 0));
    }

    #[test]
    fn the_mean_neighbour_degree_of_a_path_is_known() {
        // 1 - 2 - 3: 1 and 3 see a vertex of degree 2, 2 sees two of degree 1.
        let path = Graph::of_edges([(1, 2), (2, 3)]);
        assert_eq!(path.mean_neighbour_degree(&[1, 3]), Mean { sum: 4, count: 2 });
        assert_eq!(path.mean_neighbour_degree(&[2]), Mean { sum: 2, count: 2 });
    }

    #[test]
    fn the_karate_club_has_its_published_size_and_degrees() {
        let club = karate();
        assert_eq!((club.order(), club.size()), (34, 78));
        // The instructor, the president, and the member with one friend.
        assert_eq!((club.degree(1), club.degree(34), club.degree(12)), (16, 17, 1));
    }

    #[test]
    fn the_power_law_is_the_same_each_time_and_has_few_hubs() {
        let graph = power_law();
        assert_eq!(graph, power_law());
        assert_eq!(graph.order() as u64, VERTICES);
        let mut degrees: Vec<_> = graph.vertices().map(|vertex| graph.degree(vertex)).collect();
        degrees.sort_unstable();
        assert!(degrees[degrees.len() / 2] <= 6, "half of the vertices have few neighbours");
        assert!(degrees.last().is_some_and(|&most| most > 60), "a hub has many");
    }
}
