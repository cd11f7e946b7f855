//! The server's matrix: the shards side by side, laid out for fast passes over the whole matrix.
//!
//! If rows have `L` bytes, column `s L + b` is byte `b` of the rows of shard `s`. Bytes are read as `i8`: modulo 256
//! this makes no difference, but the sum of squares is less than a third. The matrix is stored in tiles of 64 columns,
//! and each tile in groups of four rows ([`Quad`]). This way 64 running sums stay in registers while a tile is read
//! from front to back, and processors can multiply the four bytes of a quad efficiently. The last tile is padded with
//! columns of zeros, which are never sent, and the last quad with rows of zeros, which do not change the sums.
//!
//! With a small hint, each tile ends with the extra rows of [`ring_packing`](crate::ring_packing).

use std::{
    alloc::{Layout, handle_alloc_error},
    fmt,
    num::NonZeroUsize,
    ops::{Deref, DerefMut, Range},
};

use memmap2::MmapMut;
use silhouette_okvs::{Encoding, HashSeed, in_parallel};

use crate::{
    arithmetic::{Arithmetic, Task},
    hint_size::HintSize,
    instructions::Instructions,
    kernel::{QUAD_ROWS, Quad, TILE_COLUMNS},
    plan::{Plan, PlanError, column_squares},
    ring_packing::Packing,
};

/// A round's matrix in memory, from which a server answers queries.
pub struct Database {
    plan: Plan,
    hash_seed: HashSeed,
    cells: Memory,
    /// The words of a small hint before rounding, which are computed together with the extra rows.
    small_hint: Option<Vec<u32>>,
}

impl Database {
    /// Lays out an encoding on up to `threads` threads; takes [`Plan::matrix_bytes`] of memory. With a small hint, it
    /// also computes the hint and the extra rows, and takes [`Plan::hint_working_bytes`] more while it does.
    ///
    /// # Errors
    /// [`PlanError::OtherShape`] if the encoding does not match this plan. With a small hint, [`PlanError::Noise`] if
    /// the exact sum of squares of a column and its extra rows exceeds the bound. For an encoding that the plan
    /// [accepts](Plan::accepts), the probability of that is below `2^-50`.
    pub fn new(plan: &Plan, encoding: &Encoding, threads: NonZeroUsize) -> Result<Self, PlanError> {
        if encoding.parameters().shape() != plan.shape() {
            return Err(PlanError::OtherShape);
        }
        let instructions = Instructions::detect();
        let mut cells = Memory::zeroed(plan.matrix_bytes() as usize);
        let run = plan.columns().div_ceil(TILE_COLUMNS).div_ceil(threads.get());
        let runs = as_quads_mut(&mut cells).chunks_mut(run * plan.quads()).zip((0..).step_by(run));
        in_parallel(runs, |(tiles, first)| {
            let first_column = first * TILE_COLUMNS;
            instructions.run(LayOut { encoding, first_column, matrix: tiles, quads: plan.quads() });
        });
        let hash_seed = *encoding.parameters().hash_seed();
        let small_hint = match plan.hint_size() {
            HintSize::Full => None,
            HintSize::Small => {
                let packing = Packing::compute(instructions, plan, &hash_seed, as_quads_mut(&mut cells), threads);
                let columns = column_squares(encoding, threads).into_iter().zip(packing.squares);
                plan.check_squares(columns.map(|(own, extra)| own + extra).max().unwrap_or_default().into())?;
                Some(packing.hint)
            }
        };
        Ok(Self { plan: *plan, hash_seed, cells, small_hint })
    }

    /// Returns the plan of the round.
    pub const fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Returns the matrix as stored in memory, including padding and extra rows. The order may change between versions. A server can
    /// hash these bytes again to notice corrupted memory.
    pub fn cells(&self) -> &[u8] {
        &self.cells
    }

    /// Returns a part of the [cells](Encoding::cells) of the original encoding, up to its end. The matrix contains the
    /// same bytes in another order, so a server does not have to keep both in memory.
    pub fn encoding_cells(&self, range: Range<usize>) -> Vec<u8> {
        let (row_bytes, rows) = (self.plan.shape().row_bytes() as usize, self.plan.rows());
        let end = range.end.min(self.plan.shape().cell_bytes() as usize);
        let quads: &[Quad] = self.cells.as_chunks().0.as_chunks().0;
        let mut cells = Vec::with_capacity(end.saturating_sub(range.start));
        while range.start + cells.len() < end {
            let first = range.start + cells.len();
            let (row, byte) = (first / row_bytes, first % row_bytes);
            let (shard, row) = (row / rows, row % rows);
            let length = (row_bytes - byte).min(end - first);
            for (tile, columns) in tiles(shard * row_bytes + byte, length) {
                let quad = &quads[tile * self.plan.quads() + row / QUAD_ROWS][columns];
                cells.extend(quad.iter().map(|bytes| bytes[row % QUAD_ROWS]));
            }
        }
        cells
    }

    pub(crate) const fn hash_seed(&self) -> &HashSeed {
        &self.hash_seed
    }

    pub(crate) fn small_hint(&self) -> Option<&[u32]> {
        self.small_hint.as_deref()
    }

    /// Returns the rows of each tile.
    pub(crate) fn tiles(&self) -> impl ExactSizeIterator<Item = &[Quad]> {
        self.cells.as_chunks().0.as_chunks().0.chunks_exact(self.plan.quads())
    }
}

impl fmt::Debug for Database {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Database").field("plan", &self.plan).finish_non_exhaustive()
    }
}

/// Lays out the columns from `first_column` on: as many as `matrix` has tiles for, each with the same number of quads.
struct LayOut<'a> {
    encoding: &'a Encoding,
    first_column: usize,
    matrix: &'a mut [Quad],
    quads: usize,
}

impl Task for LayOut<'_> {
    #[inline(always)]
    fn run(self, _: impl Arithmetic) {
        let Self { encoding, first_column, matrix, quads } = self;
        let shape = encoding.parameters().shape();
        let row_bytes = shape.row_bytes() as usize;
        let end = first_column + matrix.len() / quads * TILE_COLUMNS;
        let missing = vec![0; row_bytes];
        for (shard, first) in (0..shape.shards()).zip((0..).step_by(row_bytes)) {
            // The range of this shard's row bytes that belongs to the requested columns.
            let bytes = first_column.saturating_sub(first).min(row_bytes)..end.saturating_sub(first).min(row_bytes);
            if bytes.is_empty() {
                continue;
            }
            for (quad, four) in encoding.shard(shard).chunks(QUAD_ROWS * row_bytes).enumerate() {
                let mut rows = [&missing[bytes.clone()]; QUAD_ROWS];
                for (row, cells) in rows.iter_mut().zip(four.chunks_exact(row_bytes)) {
                    *row = &cells[bytes.clone()];
                }
                for (tile, columns) in tiles(first + bytes.start - first_column, bytes.len()) {
                    interleave(&mut rows, &mut matrix[tile * quads + quad][columns]);
                }
            }
        }
    }
}

/// Returns the tiles that contain the given range of columns, and the columns' positions in each.
fn tiles(first: usize, columns: usize) -> impl Iterator<Item = (usize, Range<usize>)> {
    let end = first + columns;
    (first / TILE_COLUMNS..end.div_ceil(TILE_COLUMNS)).map(move |tile| {
        let start = tile * TILE_COLUMNS;
        (tile, first.max(start) - start..end.min(start + TILE_COLUMNS) - start)
    })
}

/// Copies one byte per column from each of four rows.
#[inline(always)]
fn interleave(rows: &mut [&[u8]; QUAD_ROWS], columns: &mut [[u8; QUAD_ROWS]]) {
    let [first, second, third, fourth] = rows.each_mut().map(|row| {
        let (taken, rest) = row.split_at(columns.len());
        *row = rest;
        taken
    });
    for ((((column, first), second), third), fourth) in columns.iter_mut().zip(first).zip(second).zip(third).zip(fourth)
    {
        *column = [*first, *second, *third, *fourth];
    }
}

fn as_quads_mut(cells: &mut [u8]) -> &mut [Quad] {
    cells.as_chunks_mut().0.as_chunks_mut().0
}

// Memory for data that is read from front to back, over and over.
//
// It asks for huge pages: with pages of 4 KiB, address translation takes two fifths of the time of a pass over a
// matrix. If the system has no huge pages, or does not provide them, ordinary pages are used.

/// Page-aligned memory.
pub(crate) struct Memory(MmapMut);

impl Memory {
    /// Allocates `bytes` zeros, at least one. If there is not enough memory, the process ends, as with a `Vec`.
    pub(crate) fn zeroed(bytes: usize) -> Self {
        let Ok(map) = MmapMut::map_anon(bytes) else {
            handle_alloc_error(Layout::array::<u8>(bytes).unwrap_or(Layout::new::<u8>()));
        };
        #[cfg(target_os = "linux")]
        // Only an optimisation: results are the same without huge pages.
        map.advise(memmap2::Advice::HugePage).ok();
        Self(map)
    }
}

impl Deref for Memory {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl DerefMut for Memory {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.0
    }
}

#[cfg(test)]
mod tests {
    use silhouette_okvs::ValueLayout;

    use super::*;
    use crate::reference;

    #[test]
    fn the_encoding_is_in_the_matrix() {
        let (full, small) = (HintSize::Full, HintSize::Small);
        for (capacity, bytes, hint_size) in [(1_024, 1, full), (1_500, 70, full), (20_000, 8, full), (5_000, 30, small)]
        {
            let plan = Plan::with_hint_size(capacity, ValueLayout::Fixed { bytes }, 6, hint_size).expect("plans");
            let (encoding, database) = reference::database(&plan, capacity);
            let cells = encoding.cells();
            assert!(database.encoding_cells(0..usize::MAX) == cells, "{capacity} pairs");
            for range in [0..0, 0..1, 7..1_003, cells.len() / 2 - 5_000..cells.len() / 2, cells.len() - 1..cells.len()]
            {
                assert!(database.encoding_cells(range.clone()) == cells[range.clone()], "{range:?}");
            }
            assert_eq!(database.encoding_cells(cells.len()..cells.len() + 9), [0_u8; 0]);
            for threads in [2, 5, 100] {
                let threads = NonZeroUsize::new(threads).expect("at least one");
                let other = Database::new(&plan, &encoding, threads).expect("fits");
                assert!(other.cells() == database.cells(), "{capacity} pairs, {threads} threads");
            }
        }
    }

    /// Compared with the encoding, the matrix only adds padding: less than the width of a tile and three rows.
    #[test]
    fn the_matrix_takes_hardly_more_than_its_encoding() {
        for (capacity, bytes) in [(1 << 20, 8), (1 << 17, 1_024), (1 << 20, 100)] {
            let plan = Plan::new(capacity, ValueLayout::Fixed { bytes }, 6).expect("plans");
            let held = plan.matrix_bytes() + plan.hint_bytes();
            assert!(held * 100 <= plan.encoding_bytes() * 115, "{held} for {}", plan.encoding_bytes());
        }
    }
}
