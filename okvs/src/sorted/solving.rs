//! Derives the encoding of a sorted table from its file.

use blake3::Hasher;
use thiserror::Error;

use super::{FileLayout, MAGIC, ROW_NUMBER_BYTES, file_bytes};
use crate::{
    capacity::MAX_ATTEMPTS,
    encoding::{Encoding, FormatError, parse_header_with},
    probe::{Expansion, Parameters},
    seed::CellSeed,
    shape::{HEADER_BYTES, Shape},
    simd::Instructions,
    solve::{self, Arena, Dimensions, Rows, System},
    system::SecretCells,
};

const FREE_CELLS_CONTEXT: &str = "silhouette-okvs v1 free cells of a sorted table";

/// Why a sorted table has no encoding. Its records can be read in either of the last two cases.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum SolveError {
    /// The file is not a sorted table.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// The equations of a shard are not independent. That happens to one table in `2^40`.
    #[error("its equations are not independent")]
    Singular,
    /// `accept` has refused the solutions for all choices of free cells.
    #[error("all of its solutions were refused")]
    Refused,
}

/// Solves the equations in the file of a sorted table. The result is an ordinary encoding of its pairs.
///
/// The free cells follow from the file and a counter, which rises whenever `accept` returns false.
///
/// # Errors
/// See [`SolveError`].
pub fn solve(file: &[u8], mut accept: impl FnMut(&Encoding) -> bool) -> Result<Encoding, SolveError> {
    let equations = Equations::read(file)?;
    let mut hasher = Hasher::new_derive_key(FREE_CELLS_CONTEXT);
    hasher.update(file);
    for counter in 0..MAX_ATTEMPTS {
        let seed = CellSeed::from_bytes(hasher.clone().update(&[counter]).finalize().into());
        let encoding = equations.solve(&seed)?;
        if accept(&encoding) {
            return Ok(encoding);
        }
    }
    Err(SolveError::Refused)
}

/// The equations of a file, in the order of their first rows.
pub(super) struct Equations<'a> {
    parameters: Parameters,
    equations: Vec<Equation<'a>>,
}

struct Equation<'a> {
    shard: u32,
    start: u32,
    coefficients: &'a [u8],
    row: &'a [u8],
}

impl<'a> Equations<'a> {
    pub(super) fn read(file: &'a [u8]) -> Result<Self, FormatError> {
        let body_bytes = |shape: &Shape| file_bytes(shape) - HEADER_BYTES as u64;
        let parameters = parse_header_with(MAGIC, body_bytes, file, file.len() as u64)?;
        let (shape, layout) = (parameters.shape(), FileLayout::of(parameters.shape()));
        let (records, bands) = file[HEADER_BYTES..].split_at(layout.equations * layout.record_bytes);
        let read = |(record, band): (&'a [u8], &'a [u8])| {
            let (first_row, coefficients) = band.split_first_chunk::<ROW_NUMBER_BYTES>()?;
            let first_row = u32::from_le_bytes(*first_row);
            let (shard, start) = (first_row / shape.rows_per_shard(), first_row % shape.rows_per_shard());
            let row = &record[..layout.row_bytes];
            (start < parameters.starts()).then_some(Equation { shard, start, coefficients, row })
        };
        let parts = records.chunks_exact(layout.record_bytes).zip(bands.chunks_exact(layout.band_bytes));
        let mut equations: Vec<_> = parts.map(read).collect::<Option<_>>().ok_or(FormatError::Records)?;
        equations.sort_unstable_by_key(|equation| (equation.shard, equation.start));
        let shards = (0..).zip(equations.chunks(shape.shard_capacity() as usize));
        if shards.into_iter().any(|(shard, equations)| equations.iter().any(|equation| equation.shard != shard)) {
            return Err(FormatError::Records);
        }
        Ok(Self { parameters, equations })
    }

    /// Solves all shards, with free cells from this seed.
    pub(super) fn solve(&self, seed: &CellSeed) -> Result<Encoding, SolveError> {
        let shape = self.parameters.shape();
        let (row_bytes, expansion) = (shape.row_bytes() as usize, Expansion::of(shape.band_width()));
        let mut cells = vec![0; shape.cell_bytes() as usize];
        let mut arena = Arena::new(Dimensions::of(shape, row_bytes));
        let shards = self.equations.chunks(shape.shard_capacity() as usize);
        for ((shard, equations), cells) in (0..).zip(shards).zip(cells.chunks_exact_mut(shape.shard_bytes() as usize)) {
            let mut system = StoredSystem { equations, expansion, words: Vec::new() };
            let mut free_cells = SecretCells::new(&self.parameters, shard, 0, seed);
            let mut rows = Rows::Whole { cells, row_bytes };
            solve::solve(Instructions::detect(), &mut system, &mut free_cells, &mut arena, &mut rows)
                .map_err(|_| SolveError::Singular)?;
        }
        Ok(Encoding::new(self.parameters, cells))
    }
}

/// The equations of one shard, in the form that the solver expects.
struct StoredSystem<'a> {
    equations: &'a [Equation<'a>],
    expansion: Expansion,
    /// The coefficients of the latest equation.
    words: Vec<u64>,
}

impl System for StoredSystem<'_> {
    fn len(&self) -> usize {
        self.equations.len()
    }

    fn start(&self, index: usize) -> u32 {
        self.equations[index].start
    }

    fn equation(&mut self, index: usize) -> (&[u64], &[u8]) {
        let Equation { coefficients, row, .. } = self.equations[index];
        self.words.clear();
        self.words.extend(coefficients.as_chunks().0.iter().copied().map(u64::from_le_bytes));
        // The solver relies on the ends of a band, whatever the file says.
        self.expansion.finish(&mut self.words);
        (&self.words, row)
    }
}
