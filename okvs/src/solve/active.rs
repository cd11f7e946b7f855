//! The equations that have begun but do not have a pivot yet, and back substitution.

use super::{
    Rows, Singular, System, WIDE, Window,
    arena::{Arena, Dimensions, PLANNED_BAND_LINES},
    inverse,
    kernel::{Equations, Kernel, LANE_BYTES, Pivot, Quad},
};
use crate::simd::lines::{LINE_BYTES, Line, bytes, bytes_mut, prefetch};

/// The active rows side by side, in arbitrary order.
///
/// `BAND` lines hold the coefficients of any band, from the line that the sweep is in. No band reaches the end of the last
/// line: a right-hand side that is short enough lies there, and takes part in whatever is done to the coefficients.
pub(super) struct ActiveRows<'a, const BAND: usize> {
    slots: &'a mut [[Line; BAND]],
    /// Right-hand sides that are longer.
    rows: &'a mut Vec<Line>,
    /// Lines of each of these.
    row_lines: usize,
    /// Where a short right-hand side begins in the last line.
    tail: usize,
    count: usize,
}

#[expect(clippy::inline_always, reason = "compiled once for each set of vector instructions")]
impl<'a, const BAND: usize> ActiveRows<'a, BAND> {
    /// Creates an empty set. It has room for as many rows as the band is wide, because no more can be independent.
    pub(super) fn new(dimensions: Dimensions, slots: &'a mut [Line], rows: &'a mut Vec<Line>) -> Self {
        let slots = &mut slots.as_chunks_mut().0[..dimensions.band];
        let tail = LINE_BYTES.saturating_sub(dimensions.row_bytes);
        Self { slots, rows, row_lines: dimensions.separate_row_lines(), tail, count: 0 }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Adds equation `index` of `system`, whose band starts at `offset` of the line that the sweep is in.
    #[inline(always)]
    pub(super) fn add(
        &mut self,
        kernel: impl Kernel,
        system: &mut impl System,
        index: usize,
        offset: usize,
    ) -> Result<(), Singular> {
        let slot = self.slots.get_mut(self.count).ok_or(Singular)?;
        let (coefficients, row) = system.equation(index);
        let mut words = coefficients.iter();
        let mut carried = 0;
        for line in &mut *slot {
            let word = words.next().copied().unwrap_or_default();
            *line = kernel.spread(word << offset | carried);
            // In two steps, since nothing is carried from offset 0.
            carried = word >> 1 >> (LINE_BYTES - 1 - offset);
        }
        if self.row_lines == 0 {
            copy(&mut slot[BAND - 1].0[self.tail..], row);
        } else {
            let first = self.count * self.row_lines;
            if self.rows.len() < first + self.row_lines {
                self.rows.resize(first + self.row_lines, Line::ZERO);
            }
            copy(&mut bytes_mut(&mut self.rows[first..])[..row.len()], row);
        }
        self.count += 1;
        Ok(())
    }

    /// Returns the index of a row whose coefficient at `offset` is odd.
    #[inline(always)]
    pub(super) fn find_odd(&self, offset: usize) -> Option<usize> {
        // There are a few rows, of which any may be the first: looking at all is faster than guessing when to stop.
        const FEW: usize = 64;
        let few = &self.slots[..self.count.min(FEW)];
        let odd = few.iter().rev().fold(0_u64, |odd, slot| odd << 1 | u64::from(slot[0].0[offset] & 1));
        if odd != 0 {
            return Some(odd.trailing_zeros() as usize);
        }
        let others = &self.slots[few.len()..self.count];
        others.iter().position(|slot| slot[0].0[offset] & 1 == 1).map(|index| FEW + index)
    }

    /// Takes out row `index`, whose coefficient at `offset` is odd, and clears this column in all others. Appends its
    /// coefficients to `pivots`, and copies its right-hand side to `row`; `long_row` has room for one.
    #[inline(always)]
    pub(super) fn eliminate(
        &mut self,
        kernel: impl Kernel,
        (index, offset): (usize, usize),
        pivots: &mut Vec<Line>,
        long_row: &mut [Line],
        row: &mut [u8],
    ) {
        // Read from this copy, since the one appended to the pivots is leaving the cache.
        let coefficients = self.slots[index];
        self.count -= 1;
        self.slots[index] = self.slots[self.count];
        pivots.extend_from_slice(&coefficients);
        let long_row = &mut long_row[..self.row_lines];
        if self.row_lines == 0 {
            copy(row, &coefficients[BAND - 1].0[self.tail..]);
        } else {
            let (place, last) = (index * self.row_lines, self.count * self.row_lines);
            for (line, target) in long_row.iter_mut().enumerate() {
                *target = self.rows[place + line];
                self.rows[place + line] = self.rows[last + line];
            }
            let length = row.len();
            copy(row, &bytes(long_row)[..length]);
        }
        let inverse = inverse(coefficients[0].0[offset]);
        let pivot = Pivot { coefficients: &coefficients, row: long_row, offset, inverse };
        kernel.clear(&mut self.slots[..self.count], self.rows, &pivot);
    }

    /// Moves what the free cells `row` contribute to the column at `offset` to the right-hand sides; `long_row` has room for
    /// one.
    #[inline(always)]
    pub(super) fn fold(&mut self, kernel: impl Kernel, offset: usize, row: &[u8], long_row: &mut [Line]) {
        let long_row = &mut long_row[..self.row_lines];
        let mut last_line = [Line::ZERO];
        if self.row_lines == 0 {
            copy(&mut last_line[0].0[self.tail..], row);
        } else {
            copy(&mut bytes_mut(long_row)[..row.len()], row);
        }
        for (index, slot) in self.slots[..self.count].iter_mut().enumerate() {
            let entry = std::mem::take(&mut slot[0].0[offset]);
            if entry == 0 {
                continue;
            }
            if self.row_lines == 0 {
                kernel.subtract_multiple(&mut slot[BAND - 1..], &last_line, entry);
            } else {
                kernel.subtract_multiple(&mut self.rows[index * self.row_lines..], long_row, entry);
            }
        }
    }

    /// Follows the sweep into the next line of columns.
    pub(super) fn drop_first_line(&mut self) {
        for slot in &mut self.slots[..self.count] {
            slot.rotate_left(1);
            slot[BAND - 1] = Line::ZERO;
            if self.row_lines == 0 {
                let (others, last) = slot.split_at_mut(BAND - 1);
                last[0].0[self.tail..].swap_with_slice(&mut others[BAND - 2].0[self.tail..]);
            }
        }
    }
}

/// Copies a row. The most common length, that of a number's row, needs no function call.
#[inline]
fn copy(target: &mut [u8], source: &[u8]) {
    match (<&mut [u8; 16]>::try_from(&mut *target), <&[u8; 16]>::try_from(source)) {
        (Ok(target), Ok(source)) => *target = *source,
        _ => target.copy_from_slice(source),
    }
}

/// Computes the unknowns of all pivot columns from the pivots, the right-hand sides and the free cells in `rows`.
#[expect(clippy::inline_always, reason = "compiled once for each set of vector instructions")]
#[inline(always)]
pub(super) fn substitute(kernel: impl Kernel, arena: &mut Arena, rows: &mut Rows<'_>) {
    let dimensions = arena.dimensions;
    let mut pivots = Pivots { lines: &arena.pivots, columns: &arena.pivot_columns };
    let nothing = vec![Line::ZERO; dimensions.most_band_lines()];
    let mut window = Window::new(dimensions, &mut arena.window);

    for first in (0..dimensions.rows).step_by(4).rev() {
        let equations = pivots.pop_four(first, dimensions, &nothing);
        window.step();
        let count = (dimensions.rows - first).min(4);
        let mut lane = 0;
        while (lane + WIDE) * LANE_BYTES <= dimensions.row_bytes {
            solve_lanes::<WIDE>(kernel, equations, &mut window, lane, first..first + count, rows);
            lane += WIDE;
        }
        while lane * LANE_BYTES < dimensions.row_bytes {
            solve_lanes::<1>(kernel, equations, &mut window, lane, first..first + count, rows);
            lane += 1;
        }
    }
}

/// Solves four equations for `LANES` lanes from `first_lane`.
#[expect(clippy::inline_always, reason = "compiled once for each set of vector instructions")]
#[inline(always)]
fn solve_lanes<const LANES: usize>(
    kernel: impl Kernel,
    equations: Equations<'_>,
    window: &mut Window<'_>,
    first_lane: usize,
    columns: std::ops::Range<usize>,
    rows: &mut Rows<'_>,
) {
    let first_byte = first_lane * LANE_BYTES;
    let mut four = [[[0; LANE_BYTES]; LANES]; 4];
    for (lanes, column) in four.iter_mut().zip(columns.clone()) {
        let row = &rows.row(column)[first_byte..];
        if let Some(whole) = row.as_chunks().0.first_chunk() {
            *lanes = *whole;
        } else {
            lanes.as_flattened_mut()[..row.len()].copy_from_slice(row);
        }
    }
    let (now, later) = window.split::<LANES>(first_lane);
    *now = kernel.solve_four(equations, later, &mut four);
    for (lanes, column) in four.iter().zip(columns) {
        let row = &mut rows.row(column)[first_byte..];
        if let Some(whole) = row.as_chunks_mut().0.first_chunk_mut() {
            *whole = *lanes;
        } else {
            row.copy_from_slice(&lanes.as_flattened()[..row.len()]);
        }
    }
}

/// The lower of each two bytes.
const LOWER_BYTES: u64 = 0x00ff_00ff_00ff_00ff;

/// The pivoted rows that are left, taken from the last.
struct Pivots<'a> {
    lines: &'a [Line],
    columns: &'a [u32],
}

impl<'a> Pivots<'a> {
    /// Takes the equations of columns `first..first + 4`. That of a free column says that its cells are what they are;
    /// `nothing` has its coefficients.
    #[expect(clippy::inline_always, reason = "compiled once for each set of vector instructions")]
    #[inline(always)]
    fn pop_four(&mut self, first: usize, dimensions: Dimensions, nothing: &'a [Line]) -> Equations<'a> {
        self.prefetch();
        let own = first % LINE_BYTES / 4;
        let later = own + 1..own + 1 + dimensions.reach();
        let mut coefficients: [&[Quad]; 4] = [&[]; 4];
        // The inverse of an upper triangle, row by row from the lowest. The four entries of a row are 16 bits each of a word,
        // so that one multiplication by a byte serves all.
        let mut inverses = [0_u64; 4];
        for equation in (0..4).rev() {
            let mut quads = quads(nothing);
            let mut row = 1 << (16 * equation);
            if self.columns.last().is_some_and(|column| *column as usize == first + equation) {
                let (lines, pivot) = self.lines.split_at(self.lines.len() - dimensions.band_lines(first + 3));
                self.lines = lines;
                self.columns = &self.columns[..self.columns.len() - 1];
                quads = self::quads(pivot);
                let own = quads[own];
                for below in equation + 1..4 {
                    row += (inverses[below] * u64::from(own[below].wrapping_neg())) & LOWER_BYTES;
                }
                row = ((row & LOWER_BYTES) * u64::from(inverse(own[equation]))) & LOWER_BYTES;
            }
            coefficients[equation] = &quads[later.clone()];
            inverses[equation] = row;
        }
        let inverse = inverses.map(|row| {
            let [first, _, second, _, third, _, fourth, _] = row.to_le_bytes();
            [first, second, third, fourth]
        });
        Equations { coefficients, inverse }
    }

    /// Prefetches the pivots that follow the next groups.
    #[inline]
    fn prefetch(&self) {
        // Four pivots of five lines at most.
        const GROUP: usize = 4 * PLANNED_BAND_LINES;
        let end = self.lines.len().saturating_sub(2 * GROUP);
        for line in &self.lines[end.saturating_sub(GROUP)..end] {
            prefetch(&line.0);
        }
    }
}

#[inline]
fn quads(lines: &[Line]) -> &[Quad] {
    bytes(lines).as_chunks().0
}
