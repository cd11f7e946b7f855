//! Solves the banded linear system of one shard over `Z_256`.
//!
//! The unknowns are the rows of the shard. Each equation says that the rows in one key's band, multiplied by its
//! coefficients, add up to the key's masked row. `sweep` eliminates column by column (elimination row by row would
//! leave non-zero even entries outside the band), and `back` substitutes backwards.
//!
//! ```text
//! columns ->      c
//! active rows  [. 1 0 1 1 ]            pivot: a row with an odd entry in column c;
//!              [. 4 3 0 2 1 ]          multiples of it clear column c of all others.
//!                [0 7 1 1 0 1 ]        No odd entry: column c is free, its cells are drawn at once.
//! ```
//!
//! The support of every active row lies in `c..c + w`, because all of them start at or before `c` and pivots reach no
//! further than the latest start's end. So `w` columns are kept of each, and more than `w` active rows cannot be
//! independent.
//!
//! It does not matter which odd row becomes the pivot: a column is free if and only if it depends on earlier columns
//! modulo 2, and once the free cells are chosen the system has exactly one solution. For the same reason, the order of
//! equations with the same start does not matter, nor does the choice of `kernel`.

mod active;
mod arena;
pub(super) mod kernel;

use active::ActiveRows;
pub(crate) use arena::{Arena, Dimensions};
use arena::{PLANNED_BAND_LINES, WIDEST_BAND_LINES};
use kernel::{Kernel, LANE_BYTES, Portable};

use crate::simd::{
    Instructions,
    lines::{LINE_BYTES, Line},
};

/// The equations of one shard, in the order of their band starts.
pub(crate) trait System {
    /// Number of equations.
    fn len(&self) -> usize;

    /// Returns the first column of the band of equation `index`. It never decreases as `index` grows, and is at most
    /// the number of rows minus the band width.
    fn start(&self, index: usize) -> u32;

    /// Returns equation `index`: its 0/1 coefficients as a bit set, beginning at its start, and its right-hand side.
    /// Equations must be requested in order.
    fn equation(&mut self, index: usize) -> (&[u64], &[u8]);
}

/// The source of the cells of free columns.
pub(crate) trait FreeCells {
    /// Fills `row` with the cells of free column `column`.
    fn fill(&mut self, column: u32, row: &mut [u8]);
}

/// The band matrix does not have full rank modulo 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Singular;

/// Solves `system` and writes the unknowns to `rows`.
pub(crate) fn solve(
    instructions: Instructions,
    system: &mut impl System,
    free_cells: &mut impl FreeCells,
    arena: &mut Arena,
    rows: &mut Rows<'_>,
) -> Result<(), Singular> {
    match instructions {
        Instructions::Portable => solve_with(Portable, system, free_cells, arena, rows),
        #[cfg(target_arch = "x86_64")]
        Instructions::Avx2(token) => kernel::avx2::solve(token, system, free_cells, arena, rows),
    }
}

#[expect(clippy::inline_always, reason = "compiled once for each set of vector instructions")]
#[inline(always)]
fn solve_with(
    kernel: impl Kernel,
    system: &mut impl System,
    free_cells: &mut impl FreeCells,
    arena: &mut Arena,
    rows: &mut Rows<'_>,
) -> Result<(), Singular> {
    if arena.dimensions.most_band_lines() == PLANNED_BAND_LINES {
        sweep::<PLANNED_BAND_LINES>(kernel, system, free_cells, arena, rows)?;
    } else {
        sweep::<WIDEST_BAND_LINES>(kernel, system, free_cells, arena, rows)?;
    }
    active::substitute(kernel, arena, rows);
    Ok(())
}

/// Returns the inverse of an odd byte modulo 256.
const fn inverse(odd: u8) -> u8 {
    // Newton's iteration doubles the number of correct bits: an odd number is its own inverse modulo 8.
    let six_bits = odd.wrapping_mul(2_u8.wrapping_sub(odd.wrapping_mul(odd)));
    six_bits.wrapping_mul(2_u8.wrapping_sub(odd.wrapping_mul(six_bits)))
}

/// Eliminates all equations of `system`: fills the arena's pivots, and `rows` with right-hand sides and free cells.
///
/// Any band fits into `BAND` lines.
#[expect(clippy::inline_always, reason = "compiled once for each set of vector instructions")]
#[inline(always)]
fn sweep<const BAND: usize>(
    kernel: impl Kernel,
    system: &mut impl System,
    free_cells: &mut impl FreeCells,
    arena: &mut Arena,
    rows: &mut Rows<'_>,
) -> Result<(), Singular> {
    let dimensions = arena.dimensions;
    let mut active = ActiveRows::<BAND>::new(dimensions, &mut arena.slots, &mut arena.slot_rows);
    let long_row = arena.long_row.as_mut_slice();
    arena.pivots.clear();
    arena.pivot_columns.clear();
    let mut stored = 0;
    let mut next = 0;

    for column in 0..dimensions.rows {
        let offset = column % LINE_BYTES;
        if offset == 0 {
            active.drop_first_line();
        }
        while next < system.len() && system.start(next) as usize == column {
            active.add(kernel, system, next, offset)?;
            next += 1;
        }
        let row = rows.row(column);
        if let Some(index) = active.find_odd(offset) {
            // All lines are stored, but only those count that the group of four reaches which is solved at once.
            arena.pivots.truncate(stored);
            stored += dimensions.band_lines(column | 3);
            arena.pivot_columns.push(column as u32);
            active.eliminate(kernel, (index, offset), &mut arena.pivots, long_row, row);
        } else {
            // Drawn and subtracted immediately, so that no entry remains to the left of the sweep.
            free_cells.fill(column as u32, row);
            active.fold(kernel, offset, row, long_row);
        }
    }
    arena.pivots.truncate(stored);
    if active.is_empty() { Ok(()) } else { Err(Singular) }
}

/// The rows of one shard's table, or a part of each.
///
/// Each row belongs to one unknown. It holds the right-hand side of the equation that was solved for it until it holds
/// the unknown itself.
pub(crate) enum Rows<'a> {
    /// Whole rows, one after another.
    Whole {
        /// The cells of the shard.
        cells: &'a mut [u8],
        /// Length of a row.
        row_bytes: usize,
    },
    /// The same run of bytes of each row; other threads have the others.
    Run(Vec<&'a mut [u8]>),
}

impl Rows<'_> {
    #[inline]
    fn row(&mut self, column: usize) -> &mut [u8] {
        match self {
            Self::Whole { cells, row_bytes } => &mut cells[column * *row_bytes..][..*row_bytes],
            Self::Run(rows) => rows[column],
        }
    }
}

/// Lanes that long rows are solved for at once, so that one load of a coefficient serves several.
const WIDE: usize = LINE_BYTES / LANE_BYTES;

/// Known unknowns in groups of four rows.
///
/// Each lane, or [`WIDE`] lanes if that many are left, has a run of lines that fills up from its end: a step puts a
/// group in front of the others, and where there is no more room, those that are still within reach move to the end.
struct Window<'a> {
    lines: &'a mut [Line],
    /// Groups that an equation reaches beyond its own.
    reach: usize,
    /// Groups that a run has room for.
    run: usize,
    /// Lanes that are solved [`WIDE`] at once.
    wide_lanes: usize,
    /// The group that is solved now.
    position: usize,
}

impl<'a> Window<'a> {
    /// Creates an empty window, positioned after the last row.
    fn new(dimensions: Dimensions, lines: &'a mut [Line]) -> Self {
        lines.fill(Line::ZERO);
        let (reach, run) = (dimensions.reach(), dimensions.window_run());
        let wide_lanes = dimensions.row_bytes / LINE_BYTES * WIDE;
        Self { lines, reach, run, wide_lanes, position: run - reach }
    }

    /// Makes room for the next group.
    fn step(&mut self) {
        if self.position == 0 {
            let (wide, single) = self.lines.split_at_mut(self.wide_lanes * self.run);
            for (lines, lanes) in [(wide, WIDE), (single, 1)] {
                for run in lines.chunks_exact_mut(self.run * lanes) {
                    run.copy_within(..self.reach * lanes, (self.run - self.reach) * lanes);
                }
            }
            self.position = self.run - self.reach;
        }
        self.position -= 1;
    }

    /// For `LANES` lanes from `first_lane` the group that is solved now, and those that its equations reach.
    #[inline]
    fn split<const LANES: usize>(&mut self, first_lane: usize) -> (&mut [Line; LANES], &[[Line; LANES]]) {
        let lines = &mut self.lines[first_lane * self.run..][..LANES * self.run];
        let groups = &mut lines.as_chunks_mut().0[self.position..][..=self.reach];
        let (now, later) = groups.split_at_mut(1);
        (&mut now[0], later)
    }
}

#[cfg(test)]
mod tests {
    use super::inverse;

    #[test]
    fn every_odd_byte_times_its_inverse_is_one() {
        for odd in (1..=255_u8).step_by(2) {
            assert_eq!(odd.wrapping_mul(inverse(odd)), 1);
        }
    }
}

#[cfg(test)]
mod reference;
