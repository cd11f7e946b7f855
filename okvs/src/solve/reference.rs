//! A naive reference for the solver: the same choice of pivots on a dense matrix, no bands, no buffers.
//!
//! Given the cells of free columns a solvable system has one solution, so both must agree to the byte.

use proptest::prelude::*;
use silhouette_fuzz::config;

use super::{Arena, Dimensions, FreeCells, Rows, Singular, System, solve};
use crate::simd::lines::{LINE_BYTES, Line};
use crate::simd::testing::every_set;

#[derive(Clone, Debug)]
struct Equation {
    start: usize,
    /// 0 or 1 for each column of the band.
    coefficients: Vec<u8>,
    /// The same as a set of bits.
    bits: Vec<u64>,
    row: Vec<u8>,
}

impl Equation {
    fn new(start: usize, coefficients: Vec<u8>, row: Vec<u8>) -> Self {
        let words = coefficients.chunks(64);
        let bits = words.map(|word| word.iter().rev().fold(0, |bits, bit| bits << 1 | u64::from(*bit))).collect();
        Self { start, coefficients, bits, row }
    }
}

impl System for &[Equation] {
    fn len(&self) -> usize {
        <[Equation]>::len(self)
    }

    fn start(&self, index: usize) -> u32 {
        self[index].start as u32
    }

    fn equation(&mut self, index: usize) -> (&[u64], &[u8]) {
        (&self[index].bits, &self[index].row)
    }
}

/// Predictable free cells.
struct PatternCells;

impl FreeCells for PatternCells {
    fn fill(&mut self, column: u32, row: &mut [u8]) {
        for (index, cell) in (0_u32..).zip(row) {
            *cell = (column * 31 + index * 7 + 3) as u8;
        }
    }
}

/// Solves by whole rows of a dense matrix; the right-hand sides are its last `row_bytes` columns.
fn solve_densely(equations: &[Equation], dimensions: Dimensions) -> Result<Vec<u8>, Singular> {
    let (columns, row_bytes) = (dimensions.rows, dimensions.row_bytes);
    let mut waiting: Vec<Vec<u8>> = equations
        .iter()
        .map(|equation| {
            let mut dense = vec![0; columns];
            dense[equation.start..][..dimensions.band].copy_from_slice(&equation.coefficients);
            dense.extend(&equation.row);
            dense
        })
        .collect();
    let mut pivots = Vec::new();
    let mut unknowns = vec![vec![0_u8; row_bytes]; columns];
    for column in 0..columns {
        if let Some(index) = waiting.iter().position(|dense| dense[column] % 2 == 1) {
            let pivot = waiting.remove(index);
            let inverse = (1..=255_u8).find(|x| x.wrapping_mul(pivot[column]) == 1).expect("odd");
            for dense in &mut waiting {
                let factor = dense[column].wrapping_mul(inverse);
                for (entry, other) in dense.iter_mut().zip(&pivot) {
                    *entry = entry.wrapping_sub(factor.wrapping_mul(*other));
                }
            }
            pivots.push((column, pivot));
        } else {
            PatternCells.fill(column as u32, &mut unknowns[column]);
            for dense in &mut waiting {
                let entry = std::mem::take(&mut dense[column]);
                for (byte, cell) in dense[columns..].iter_mut().zip(&unknowns[column]) {
                    *byte = byte.wrapping_sub(entry.wrapping_mul(*cell));
                }
            }
        }
    }
    if !waiting.is_empty() {
        return Err(Singular);
    }
    for (column, pivot) in pivots.iter().rev() {
        let inverse = (1..=255_u8).find(|x| x.wrapping_mul(pivot[*column]) == 1).expect("odd");
        for byte in 0..row_bytes {
            let known = (column + 1..columns)
                .fold(0_u8, |sum, later| sum.wrapping_add(pivot[later].wrapping_mul(unknowns[later][byte])));
            unknowns[*column][byte] = pivot[columns + byte].wrapping_sub(known).wrapping_mul(inverse);
        }
    }
    Ok(unknowns.concat())
}

/// Random systems from hopeless to easy: bands of 1 to 200 columns, rows of 1 to 200 bytes, loads up to full.
fn systems() -> impl Strategy<Value = (Dimensions, Vec<Equation>)> {
    let bands = prop_oneof![4 => 1_usize..40, 1 => 40_usize..200];
    (bands, 0_usize..120, 0_usize..40, 1_usize..200).prop_flat_map(|(band, equations, spare, row_bytes)| {
        let rows = (equations + spare).max(band);
        let dimensions = Dimensions { equations, rows, band, row_bytes };
        let equation =
            (0..=rows - band, prop::collection::vec(0..=1_u8, band), prop::collection::vec(any::<u8>(), row_bytes))
                .prop_map(|(start, coefficients, row)| Equation::new(start, coefficients, row));
        prop::collection::vec(equation, equations).prop_map(move |mut equations| {
            equations.sort_by_key(|equation| equation.start);
            (dimensions, equations)
        })
    })
}

proptest! {
    #![proptest_config(config(2_000))]

    #[test]
    fn the_banded_solver_agrees_with_dense_elimination((dimensions, equations) in systems()) {
        let expected = solve_densely(&equations, dimensions);
        for instructions in every_set() {
            let mut arena = Arena::new(dimensions);
            // The arena is reused: what one shard left in it must not affect the next.
            let rest = Line([0xa5; LINE_BYTES]);
            arena.slots.fill(rest);
            arena.slot_rows.resize(dimensions.band * dimensions.separate_row_lines(), rest);
            arena.long_row.fill(rest);
            arena.window.fill(rest);
            let mut cells = vec![0xa5; dimensions.rows * dimensions.row_bytes];
            let mut rows = Rows::Whole { cells: &mut cells, row_bytes: dimensions.row_bytes };
            let solved = solve(instructions, &mut equations.as_slice(), &mut PatternCells, &mut arena, &mut rows);
            prop_assert_eq!(solved.map(|()| cells), expected.clone(), "{:?}", instructions);
        }
    }
}

#[test]
fn the_random_systems_are_both_solvable_and_singular_often_enough() {
    use proptest::strategy::ValueTree;
    use proptest::test_runner::TestRunner;
    let mut runner = TestRunner::new(config(500));
    let strategy = systems();
    let solvable = (0..500)
        .filter(|_| {
            let (dimensions, equations) = strategy.new_tree(&mut runner).expect("generates").current();
            equations.len() > 5 && solve_densely(&equations, dimensions).is_ok()
        })
        .count();
    assert!((50..450).contains(&solvable), "{solvable} of 500 are solvable");
}
