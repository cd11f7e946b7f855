//! Compares ring packing with its definition, and checks its digits and its memory.

use silhouette_fuzz::within;
use silhouette_okvs::{Encoding, Shape, ValueLayout};

use super::*;
use crate::{Database, HintSize, LweParameters, Sigma, reference};

/// A plan with rows of this many bytes in one shard, whose hint is not rounded.
fn exact(row_bytes: u32, hint_size: HintSize) -> Plan {
    let shape = Shape::plan(1_024, 1, ValueLayout::Fixed { bytes: row_bytes - 8 }).expect("plans");
    let lwe = LweParameters::new(Sigma::ThirtyTwo, 26, 32, 16).expect("valid");
    Plan::from_parts_with_hint_size(shape, lwe, hint_size).expect("within the bound")
}

/// Returns the factors that a column's extra rows hold.
fn extra_rows(database: &Database, column: usize) -> Vec<i32> {
    let tile = database.tiles().nth(column / TILE_COLUMNS).expect("a column");
    let quads = tile[database.plan().encoding_quads()..].iter();
    let bytes = quads.map(|quad| quad[column % TILE_COLUMNS].map(|byte| i32::from(byte.cast_signed())));
    bytes.flat_map(|[first, second, third, fourth]| [first + 256 * second, third + 256 * fourth]).collect()
}

/// Returns a database's matrix without what its extra rows hold.
fn unpacked(database: &Database) -> Vec<Quad> {
    let mut matrix: Vec<Quad> = database.tiles().flatten().copied().collect();
    for tile in matrix.chunks_mut(database.plan().quads()) {
        tile[database.plan().encoding_quads()..].fill([[0; QUAD_ROWS]; TILE_COLUMNS]);
    }
    matrix
}

fn packing(
    instructions: Instructions,
    encoding: &Encoding,
    database: &Database,
    threads: usize,
) -> (Packing, Vec<Quad>) {
    let (seed, threads) = (encoding.parameters().hash_seed(), NonZeroUsize::new(threads).expect("at least one"));
    let mut matrix = unpacked(database);
    (Packing::compute(instructions, database.plan(), seed, &mut matrix, threads), matrix)
}

/// A whole group, and then a part of one in the same workspace.
#[test]
fn the_hint_and_the_extra_rows_are_those_of_the_definition() {
    let plan = exact(523, HintSize::Small);
    let (encoding, database) = reference::database(&plan, 100);
    let (packing, _) = packing(Instructions::detect(), &encoding, &database, 1);
    let hint = database.hint(NonZeroUsize::MIN);
    let full = Database::new(&exact(523, HintSize::Full), &encoding, NonZeroUsize::MIN).expect("fits");
    let full_hint = full.hint(NonZeroUsize::MIN);
    let columns: Vec<&[u32]> = full_hint.polynomials().map(AsRef::as_ref).collect();
    // Two blocks cover the 1,127 rows.
    let masks: Vec<_> =
        PublicMatrix::expand(encoding.parameters().hash_seed(), 8 * 1_024).polynomials().skip(2).collect();

    assert_eq!(hint.polynomials().len(), 2);
    for (group, (columns, found)) in columns.chunks(512).zip(hint.polynomials()).enumerate() {
        let (expected, factors) = reference::ring_packing(columns, &masks);
        assert!(expected == found, "the hint of group {group}");
        for (column, factors) in (512 * group..).zip(factors) {
            assert!(extra_rows(&database, column) == factors, "column {column}");
            let squares = factors.iter().map(|factor| u64::from(factor.unsigned_abs()).pow(2));
            assert_eq!(packing.squares[column], squares.sum::<u64>(), "column {column}");
        }
    }
}

#[test]
fn all_machines_and_any_number_of_threads_pack_alike() {
    let (encoding, database) = reference::database(&exact(1_030, HintSize::Small), 100);
    let (expected, matrix) = packing(Instructions::Portable, &encoding, &database, 1);
    assert!(matrix.as_flattened().as_flattened() == database.cells());
    for (name, instructions) in Instructions::every_set().into_iter().skip(1) {
        for threads in [2, 100] {
            let (found, found_matrix) = packing(instructions, &encoding, &database, threads);
            let is_alike = found.hint == expected.hint && found.squares == expected.squares && found_matrix == matrix;
            assert!(is_alike, "{name}, {threads} threads");
        }
    }
}

/// The digits of a word, the lowest first, and what they leave of it.
fn digits(mut word: u32) -> ([i16; GADGET_DIGITS], i32) {
    let mut digits = [0; GADGET_DIGITS];
    for (digit, value) in digits.iter_mut().enumerate().rev() {
        *value = take_digit(&mut word, gadget_shift(digit));
    }
    (digits, word.cast_signed())
}

#[test]
fn digits_add_up_to_their_word_and_change_their_sign_with_it() {
    let ties = (0..32).flat_map(|shift| [1_u32, 3, 31, 33].map(|odd| odd << shift));
    for word in ties.flat_map(|tie| [tie - 1, tie, tie + 1]) {
        let (found, rest) = digits(word);
        assert!(found.iter().all(|digit| digit.abs() <= 16) && rest.abs() <= 2, "{word:#x}: {found:?} and {rest}");
        let sum: i64 = (0..GADGET_DIGITS).map(|digit| i64::from(found[digit]) << gadget_shift(digit)).sum();
        assert_eq!(sum + i64::from(rest), i64::from(word.cast_signed()));
        if word != 1 << 31 {
            assert_eq!(digits(word.wrapping_neg()), (found.map(|digit| -digit), -rest), "{word:#x}");
        }
    }
}

#[test]
fn digits_and_their_remainder_have_the_moments_that_the_bound_assumes() {
    let mut bytes = vec![0; 4 << 20];
    blake3::Hasher::new().finalize_xof().fill(&mut bytes);
    let samples: Vec<_> = bytes.as_chunks().0.iter().map(|word| digits(u32::from_le_bytes(*word))).collect();
    for place in 0..=GADGET_DIGITS {
        let values = samples.iter().map(|(digits, rest)| digits.get(place).map_or(*rest, |digit| (*digit).into()));
        let moment =
            |power| values.clone().map(|value| f64::from(value.pow(power))).sum::<f64>() / samples.len() as f64;
        let variance = if place < GADGET_DIGITS { 85.5 } else { 1.5 };
        // A standard deviation of either figure is at most a thousandth.
        assert!((moment(1) / f64::sqrt(variance)).abs() < 0.005, "place {place} has mean {}", moment(1));
        assert!((moment(2) / variance - 1.0).abs() < 0.005, "place {place} has variance {}", moment(2));
    }
}

#[test]
fn the_greatest_factors_fit_into_two_signed_bytes() {
    for factor in -511 * 16..=511 * 16 {
        let mut factors = [factor; DIMENSION];
        negate_and_split(&mut factors);
        let [lower, upper] = factors[0].to_le_bytes().map(|byte| i16::from(byte.cast_signed()));
        assert_eq!(lower + 256 * upper, -factor);
    }
}

#[test]
fn a_thread_allocates_no_more_than_the_plan_says() {
    let plan = exact(523, HintSize::Small);
    let (encoding, database) = reference::database(&plan, 100);
    let mut matrix = unpacked(&database);
    let limit = plan.hint_working_bytes(NonZeroUsize::MIN);
    assert!(limit < 10 << 20, "{limit}");
    within(limit as usize, || {
        let mut packing = Packing::zero(&plan);
        let packer = Packer::new(Instructions::detect(), &plan, encoding.parameters().hash_seed());
        packer.pack(&mut packing.groups(&plan, &mut matrix));
    });
}
