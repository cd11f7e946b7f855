//! Given the same public past, one edge changes each release by at most its declared sensitivity, and only at the
//! edge's ends. Both ends may belong to one worker.

use proptest::prelude::*;
use silhouette_fuzz::config;

use super::{
    cores::h_indices,
    order::{by_value, forward_degrees, positions},
    triangles::{Rows, Weights, pair_sensitivity, pair_sums, rows},
};
use crate::{Neighbours, Partition, privacy::Flips};

const VERTICES: usize = 9;

/// A graph without and with one edge, and what others may have published before.
#[derive(Debug, Clone)]
struct Case {
    without: Partition,
    with: Partition,
    ends: [usize; 2],
    published: Vec<i64>,
    rows: Vec<i64>,
    most: Vec<usize>,
}

fn case() -> impl Strategy<Value = Case> {
    let matrix = prop::collection::vec(any::<bool>(), VERTICES * VERTICES);
    let edge = (0..VERTICES, 1..VERTICES).prop_map(|(one, step)| [one, (one + step) % VERTICES]);
    let published = prop::collection::vec(-2..VERTICES as i64 + 3, VERTICES);
    let rows = prop::collection::vec(any::<i64>(), VERTICES);
    let most = prop::collection::vec(1..=VERTICES, VERTICES);
    (matrix, edge, published, rows, most).prop_map(|(matrix, ends, published, rows, most)| {
        let graph = |has_edge| {
            let is_edge = |one: usize, other: usize| {
                let pair = [one.min(other), one.max(other)];
                let is_chosen = pair == [ends[0].min(ends[1]), ends[0].max(ends[1])];
                if is_chosen { has_edge } else { matrix[pair[0] * VERTICES + pair[1]] }
            };
            let list =
                |one| (0..VERTICES).filter(move |&other| is_edge(one, other)).map(|other| other as u64).collect();
            let all: Vec<_> = (0..VERTICES as u64).collect();
            Partition::new(all, (0..VERTICES).map(|vertex| (vertex as u64, list(vertex)))).expect("a graph")
        };
        Case { without: graph(false), with: graph(true), ends, published, rows, most }
    })
}

impl Case {
    /// Fails if a release changes by more than is declared for each vertex.
    fn check(
        &self,
        declared: impl Fn(usize) -> u64,
        release: impl Fn(&Partition) -> Vec<i64>,
    ) -> Result<(), TestCaseError> {
        let (without, with) = (release(&self.without), release(&self.with));
        for (vertex, (without, with)) in without.iter().zip(&with).enumerate() {
            let most = if self.ends.contains(&vertex) { declared(vertex) } else { 0 };
            prop_assert!(without.abs_diff(*with) <= most, "vertex {vertex}: {without}, {with}; {most} is declared");
        }
        Ok(())
    }
}

proptest! {
    #![proptest_config(config(5_000))]

    #[test]
    fn counts_of_neighbours_change_by_one(case in case()) {
        let positions = positions(&by_value(&case.published));
        case.check(|_| 1, Partition::degrees)?;
        case.check(|_| 1, |graph| forward_degrees(graph, &positions))?;
        case.check(|_| 1, |graph| h_indices(&Neighbours::of(graph, &case.published)))?;
    }

    #[test]
    fn rows_change_by_one_bit(case in case()) {
        let (without, with) = (rows(&case.without, 1), rows(&case.with, 1));
        for (vertex, (without, with)) in without.iter().zip(&with).enumerate() {
            prop_assert_eq!((without ^ with).count_ones(), u32::from(case.ends.contains(&vertex)));
        }
    }

    #[test]
    fn sums_over_pairs_change_as_declared(case in case(), epsilon in 1_u32..40) {
        let epsilon = format!("{}", f64::from(epsilon) / 10.0).parse().expect("an epsilon");
        let rows = Rows { words: 1, bits: case.rows.clone(), weights: Weights::new(Flips::new(epsilon)) };
        let positions = positions(&by_value(&case.published));
        let declared = |vertex: usize| pair_sensitivity(case.most[vertex], &rows.weights);
        case.check(declared, |graph| pair_sums(graph, &positions, &case.most, &rows))?;
    }
}
