//! The working memory of one thread. It is reused for all its shards, because touching new memory costs more than
//! solving.

use zeroize::Zeroize;

use super::kernel::LANE_BYTES;
use crate::shape::{MAX_BAND_WIDTH, Shape};
use crate::simd::lines::{LINE_BYTES, Line};

/// Lines for the coefficients of any band that is planned, up to 257 columns wide.
pub(super) const PLANNED_BAND_LINES: usize = 5;

/// Lines for the widest band that a measurement may ask for.
pub(super) const WIDEST_BAND_LINES: usize = (LINE_BYTES - 1 + MAX_BAND_WIDTH as usize).div_ceil(LINE_BYTES);

/// The lengths that the solver works with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Dimensions {
    pub(crate) equations: usize,
    pub(crate) rows: usize,
    pub(crate) band: usize,
    /// Bytes of a row, or of the run of it that is solved for.
    pub(crate) row_bytes: usize,
}

impl Dimensions {
    /// For a run of `row_bytes` of the rows of a shard.
    pub(crate) const fn of(shape: &Shape, row_bytes: usize) -> Self {
        Self {
            equations: shape.shard_capacity() as usize,
            rows: shape.rows_per_shard() as usize,
            band: shape.band_width() as usize,
            row_bytes,
        }
    }

    /// Lines that a band touches when it starts at `column`, counted from the line that the column is in.
    pub(crate) const fn band_lines(&self, column: usize) -> usize {
        (column % LINE_BYTES + self.band).div_ceil(LINE_BYTES)
    }

    /// Lines that any band fits into: either of the numbers that the sweep is compiled for.
    pub(crate) const fn most_band_lines(&self) -> usize {
        if self.band_lines(LINE_BYTES - 1) <= PLANNED_BAND_LINES { PLANNED_BAND_LINES } else { WIDEST_BAND_LINES }
    }

    /// Lines of a right-hand side that does not fit behind the coefficients: none if it does.
    pub(crate) const fn separate_row_lines(&self) -> usize {
        // Substitution reads whole groups of four.
        let unreached = self.most_band_lines() * LINE_BYTES - (LINE_BYTES + 4 * self.reach());
        let fits = self.row_bytes <= unreached && self.row_bytes <= LINE_BYTES;
        if fits { 0 } else { self.row_bytes.div_ceil(LINE_BYTES) }
    }

    /// Groups of four unknowns that equations reach beyond their own group.
    pub(crate) const fn reach(&self) -> usize {
        (self.band + 2) / 4
    }

    /// Lines of known unknowns that are kept for each lane: see [`Window`](super::Window).
    pub(crate) const fn window_run(&self) -> usize {
        2 * self.reach() + 1
    }

    /// Lines of all lanes' known unknowns.
    pub(crate) const fn window_lines(&self) -> usize {
        self.window_run() * self.row_bytes.div_ceil(LANE_BYTES)
    }

    /// Memory of one thread's arena in bytes, at most.
    pub(crate) const fn arena_bytes(&self) -> u64 {
        const PIVOT_COLUMN_BYTES: usize = 4;
        let pivots = self.equations * self.most_band_lines();
        let active = self.band * (self.most_band_lines() + self.separate_row_lines()) + self.separate_row_lines();
        let lines = pivots + active + self.window_lines();
        (lines * LINE_BYTES + self.equations * PIVOT_COLUMN_BYTES) as u64
    }
}

/// Buffers for one shard at a time. They hold masked values, which anyone who guesses a key can read: wiped when
/// dropped.
pub(crate) struct Arena {
    pub(crate) dimensions: Dimensions,
    /// Coefficients of active rows: as many as the band is wide.
    pub(crate) slots: Vec<Line>,
    /// Their right-hand sides, if long: there is room for as many, of which only those are touched that are needed.
    pub(crate) slot_rows: Vec<Line>,
    /// The pivot's right-hand side or the free cells, if long: multiples of it are subtracted from active rows.
    pub(crate) long_row: Vec<Line>,
    /// Coefficients of pivoted rows in the order of their columns, from the line that the column is in.
    pub(crate) pivots: Vec<Line>,
    /// Columns of the pivots, ascending.
    pub(crate) pivot_columns: Vec<u32>,
    /// The unknowns to the right of where substitution is.
    pub(crate) window: Vec<Line>,
}

impl Arena {
    pub(crate) fn new(dimensions: Dimensions) -> Self {
        Self {
            dimensions,
            slots: vec![Line::ZERO; dimensions.band * dimensions.most_band_lines()],
            slot_rows: Vec::with_capacity(dimensions.band * dimensions.separate_row_lines()),
            long_row: vec![Line::ZERO; dimensions.separate_row_lines()],
            pivots: Vec::with_capacity(dimensions.equations * dimensions.most_band_lines()),
            pivot_columns: Vec::with_capacity(dimensions.equations),
            window: vec![Line::ZERO; dimensions.window_lines()],
        }
    }

    /// Solves for a run of `row_bytes` of each row from now on: no more than the arena was made for.
    pub(crate) const fn set_row_bytes(&mut self, row_bytes: usize) {
        self.dimensions.row_bytes = row_bytes;
        debug_assert!(self.dimensions.window_lines() <= self.window.len());
    }
}

impl Drop for Arena {
    fn drop(&mut self) {
        // All that was reserved: earlier shards may have had more pivots.
        self.pivots.zeroize();
        // Only up to their lengths: the spare capacity of these was never written.
        for lines in [&mut self.slots, &mut self.slot_rows, &mut self.long_row, &mut self.window] {
            lines.as_mut_slice().zeroize();
        }
    }
}
