//! The solver's operations on runs of bytes, modulo 256. Each set of vector instructions has its own implementation.

#[cfg(target_arch = "x86_64")]
pub(super) mod avx2;

use crate::simd::lines::{LINE_BYTES, Line};

/// Byte columns of the table that are solved at once.
pub(super) const LANE_BYTES: usize = 16;

/// Neighbouring bytes of four neighbouring rows that belong together: what a dot product of bytes takes in.
pub(super) type Quad = [u8; 4];

/// This many bytes of a row.
pub(super) type Lane = [u8; LANE_BYTES];

/// Four neighbouring equations, seen from the first group of four unknowns to their right.
#[derive(Clone, Copy)]
pub(super) struct Equations<'a> {
    /// The coefficients of the groups that follow, equation by equation; all equally many.
    pub(super) coefficients: [&'a [Quad]; 4],
    /// The inverse of the four equations' coefficients of their own four unknowns.
    pub(super) inverse: [Quad; 4],
}

/// The equation that a column is cleared with.
pub(super) struct Pivot<'a, const BAND: usize> {
    pub(super) coefficients: &'a [Line; BAND],
    /// Its right-hand side, if that does not lie behind the coefficients.
    pub(super) row: &'a [Line],
    /// The column, in the first line.
    pub(super) offset: usize,
    /// The inverse of the coefficient there.
    pub(super) inverse: u8,
}

/// The operations. Each has the same result with any instructions.
pub(super) trait Kernel: Copy {
    /// Bit `i` of `bits` as byte `i`.
    fn spread(self, bits: u64) -> Line;

    /// `target -= factor * source`, over the shorter of both.
    fn subtract_multiple(self, target: &mut [Line], source: &[Line], factor: u8);

    /// Clears the pivot's column in all `slots` by subtracting multiples of the pivot. `rows` has their right-hand sides,
    /// each as long as the pivot's.
    fn clear<const BAND: usize>(self, slots: &mut [[Line; BAND]], rows: &mut [Line], pivot: &Pivot<'_, BAND>);

    /// Solves four equations for `LANES` lanes of their unknowns.
    ///
    /// `later` has the known unknowns to the right, a group of four in a line a lane: quad `i` is byte `i` of the four
    /// rows. `rows` has the right-hand sides and becomes the unknowns, which are also returned as a group.
    fn solve_four<const LANES: usize>(
        self,
        equations: Equations<'_>,
        later: &[[Line; LANES]],
        rows: &mut [[Lane; LANES]; 4],
    ) -> [Line; LANES];
}

/// An implementation for any processor of the target.
#[derive(Clone, Copy)]
pub(super) struct Portable;

impl Kernel for Portable {
    fn spread(self, bits: u64) -> Line {
        let mut line = Line::ZERO;
        for (eight, byte) in line.0.as_chunks_mut::<8>().0.iter_mut().zip(bits.to_le_bytes()) {
            *eight = SPREAD[usize::from(byte)];
        }
        line
    }

    #[inline]
    fn subtract_multiple(self, target: &mut [Line], source: &[Line], factor: u8) {
        for (target, source) in target.iter_mut().zip(source) {
            for (target, source) in target.0.iter_mut().zip(source.0) {
                *target = target.wrapping_sub(factor.wrapping_mul(source));
            }
        }
    }

    #[inline]
    fn clear<const BAND: usize>(self, slots: &mut [[Line; BAND]], mut rows: &mut [Line], pivot: &Pivot<'_, BAND>) {
        for slot in slots {
            let factor = slot[0].0[pivot.offset].wrapping_mul(pivot.inverse);
            self.subtract_multiple(slot, pivot.coefficients, factor);
            self.subtract_multiple(rows, pivot.row, factor);
            rows = &mut rows[pivot.row.len()..];
        }
    }

    #[inline]
    fn solve_four<const LANES: usize>(
        self,
        equations: Equations<'_>,
        later: &[[Line; LANES]],
        rows: &mut [[Lane; LANES]; 4],
    ) -> [Line; LANES] {
        std::array::from_fn(|lane| {
            let mut right_hand_sides = Line::ZERO;
            for (equation, coefficients) in equations.coefficients.into_iter().enumerate() {
                let mut products = [0; LINE_BYTES];
                for (later, quad) in later.iter().zip(coefficients) {
                    add_products(&mut products, &later[lane], *quad);
                }
                for (byte, known) in sums(&products).into_iter().enumerate() {
                    right_hand_sides.0[4 * byte + equation] = rows[equation][lane][byte].wrapping_sub(known);
                }
            }
            let mut unknowns = Line::ZERO;
            for (row, inverse) in equations.inverse.into_iter().enumerate() {
                let mut products = [0; LINE_BYTES];
                add_products(&mut products, &right_hand_sides, inverse);
                rows[row][lane] = sums(&products);
                for (byte, unknown) in rows[row][lane].into_iter().enumerate() {
                    unknowns.0[4 * byte + row] = unknown;
                }
            }
            unknowns
        })
    }
}

/// Adds to each quad of `sums` that of `line` times `factors`, byte by byte.
fn add_products(sums: &mut [u8; LINE_BYTES], line: &Line, factors: Quad) {
    for (sum, quad) in sums.as_chunks_mut::<4>().0.iter_mut().zip(line.0.as_chunks::<4>().0) {
        for byte in 0..4 {
            sum[byte] = sum[byte].wrapping_add(quad[byte].wrapping_mul(factors[byte]));
        }
    }
}

/// The sum of each quad.
fn sums(quads: &[u8; LINE_BYTES]) -> [u8; LANE_BYTES] {
    let quads = quads.as_chunks::<4>().0;
    std::array::from_fn(|i| quads[i].into_iter().fold(0, u8::wrapping_add))
}

/// For each byte its eight bits, lowest first, as bytes.
const SPREAD: [[u8; 8]; 256] = {
    let mut table = [[0; 8]; 256];
    let mut byte = 0;
    while byte < 256 {
        let mut bit = 0;
        while bit < 8 {
            table[byte][bit] = (byte >> bit) as u8 & 1;
            bit += 1;
        }
        byte += 1;
    }
    table
};

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::simd::{Instructions, testing::every_set};

    /// Random bytes, or only 0, 127, 128 and 255, at which signs and saturation would show.
    fn byte_runs(length: usize) -> impl Strategy<Value = Vec<u8>> {
        let extreme = prop::sample::select(vec![0_u8, 127, 128, 255]);
        prop_oneof![
            prop::collection::vec(any::<u8>(), length),
            prop::collection::vec(extreme, length),
            Just(vec![255; length]),
        ]
    }

    fn lines(count: usize) -> impl Strategy<Value = Vec<Line>> {
        byte_runs(count * LINE_BYTES).prop_map(|bytes| bytes.as_chunks().0.iter().map(|line| Line(*line)).collect())
    }

    /// Runs a check on the kernel of each set of instructions that this machine has.
    macro_rules! on_every_kernel {
        ($kernel:ident => $check:expr) => {
            for instructions in every_set() {
                match instructions {
                    Instructions::Portable => {
                        let $kernel = Portable;
                        $check
                    }
                    #[cfg(target_arch = "x86_64")]
                    Instructions::Avx2($kernel) => $check,
                }
            }
        };
    }

    /// Returns the solution of four equations for the lanes of four rows.
    fn solve<const LANES: usize>(
        kernel: impl Kernel,
        equations: Equations<'_>,
        later: &[Line],
        rows: &[u8],
    ) -> ([[Lane; LANES]; 4], [Line; LANES]) {
        let mut four = [[[0; LANE_BYTES]; LANES]; 4];
        four.as_flattened_mut().as_flattened_mut().copy_from_slice(&rows[..4 * LANES * LANE_BYTES]);
        let group = kernel.solve_four(equations, later.as_chunks().0, &mut four);
        (four, group)
    }

    // Each set of instructions against the portable kernel, on random bytes and on the extremes, where sums overflow.
    proptest! {
        #![proptest_config(config(1_000))]

        #[test]
        fn every_kernel_spreads_bits_like_the_portable_one(bits in any::<u64>()) {
            on_every_kernel!(kernel => prop_assert_eq!(kernel.spread(bits), Portable.spread(bits)));
        }

        #[test]
        fn every_kernel_subtracts_multiples_like_the_portable_one(target in lines(5), source in lines(5), factor in any::<u8>()) {
            let mut expected = target.clone();
            Portable.subtract_multiple(&mut expected, &source, factor);
            on_every_kernel!(kernel => {
                let mut target = target.clone();
                kernel.subtract_multiple(&mut target, &source, factor);
                prop_assert_eq!(&target, &expected);
            });
        }

        #[test]
        fn every_kernel_solves_equations_like_the_portable_one(
            groups in 0_usize..70,
            later in lines(4 * 70),
            coefficients in byte_runs(4 * 4 * 70),
            inverse in byte_runs(16),
            rows in byte_runs(4 * LINE_BYTES),
        ) {
            let quads: &[Quad] = coefficients.as_chunks().0;
            let equations = Equations {
                coefficients: std::array::from_fn(|equation| &quads[70 * equation..][..groups]),
                inverse: std::array::from_fn(|row| inverse.as_chunks().0[row]),
            };
            let one = solve::<1>(Portable, equations, &later[..groups], &rows);
            let four = solve::<4>(Portable, equations, &later[..4 * groups], &rows);
            on_every_kernel!(kernel => {
                prop_assert_eq!(solve::<1>(kernel, equations, &later[..groups], &rows), one);
                prop_assert_eq!(solve::<4>(kernel, equations, &later[..4 * groups], &rows), four);
            });
        }
    }

    #[test]
    fn bits_spread_to_bytes_lowest_first() {
        let line = Portable.spread(1 << 63 | 0b1000_0101);
        let ones: Vec<_> = (0..LINE_BYTES).filter(|byte| line.0[*byte] == 1).collect();
        assert_eq!(ones, [0, 2, 7, 63]);
        assert_eq!(line.0.iter().map(|byte| u32::from(*byte)).sum::<u32>(), 4);
    }

    #[test]
    fn subtracting_a_multiple_wraps() {
        let mut target = [Line([3; LINE_BYTES]); 2];
        Portable.subtract_multiple(&mut target, &[Line([200; LINE_BYTES]); 2], 77);
        assert_eq!(target, [Line([(3 - 200 * 77_i32).rem_euclid(256) as u8; LINE_BYTES]); 2]);
    }

    #[test]
    fn four_equations_are_solved_modulo_256() {
        // x + 2 y = 5 - 300 * 4 * 255 * 255, y = 7 - the same, and two free unknowns.
        let long = [[255; 4]; 300];
        let equations = Equations {
            coefficients: [&long, &long, &[[0; 4]; 300], &[[0; 4]; 300]],
            inverse: [[1, 254, 0, 0], [0, 1, 0, 0], [0, 0, 1, 0], [0, 0, 0, 1]],
        };
        let mut rows = [[[5; 16]], [[7; 16]], [[11; 16]], [[13; 16]]];
        let later = vec![[Line([255; LINE_BYTES])]; 300];
        let group = Portable.solve_four(equations, &later, &mut rows);
        let known = 300 * 4 * 255 * 255;
        let y = 7 - known;
        let x = 5 - known - 2 * y;
        let expected = [x, y, 11, 13].map(|unknown: i32| unknown.rem_euclid(256) as u8);
        assert_eq!(rows, expected.map(|unknown| [[unknown; 16]]));
        assert!(group[0].0.as_chunks::<4>().0.iter().all(|quad| *quad == expected));
    }
}
