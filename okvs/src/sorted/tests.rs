use std::collections::HashSet;

use super::{solving::Equations, *};
use crate::{FormatError, MAX_ATTEMPTS, RowLayout, SEED_BYTES, ValueLayout};

const HASH_SEED: HashSeed = HashSeed::from_bytes([1; SEED_BYTES]);
const CELL_SEED: [u8; SEED_BYTES] = [0xa5; SEED_BYTES];

type Owned = Vec<(Vec<u8>, Vec<u8>)>;

/// Values of all lengths up to `max_bytes`.
fn pairs(count: u64, max_bytes: u32) -> Owned {
    let value = |number: u64| vec![number as u8; (number % (u64::from(max_bytes) + 1)) as usize];
    (0..count).map(|number| (format!("key-{number}").into_bytes(), value(number))).collect()
}

fn shape(capacity: u64, shards: u32, max_bytes: u32) -> Shape {
    Shape::plan(capacity, shards, ValueLayout::Variable { max_bytes }).expect("plans")
}

fn file(pairs: &Owned, shape: &Shape) -> Vec<u8> {
    encode(pairs, shape, &HASH_SEED, &CellSeed::from_bytes(CELL_SEED)).expect("encodes")
}

fn records(file: &[u8], shape: &Shape) -> Result<Records, FormatError> {
    Records::from_vec(file[..records_bytes(shape) as usize].to_vec())
}

/// Full, partly filled and empty tables, with short and long rows, in one shard and in several.
fn cases() -> impl Iterator<Item = (Owned, Shape)> {
    let cases =
        [(1_024, 1_024, 1, 64), (700, 1_024, 1, 8), (0, 1_024, 1, 0), (4_096, 4_096, 3, 20), (5, 2_048, 2, 100)];
    cases.into_iter().map(|(count, capacity, shards, bytes)| (pairs(count, bytes), shape(capacity, shards, bytes)))
}

#[test]
fn the_records_and_the_solution_have_every_value_and_no_other_key() {
    for (pairs, shape) in cases() {
        let absent = (0..2_000).map(|number| (format!("absent-{number}").into_bytes(), None));
        let present = pairs.iter().map(|(key, value)| (key.clone(), Some(value.clone())));
        let (keys, expected): (Vec<_>, Vec<_>) = present.chain(absent).unzip();
        let file = file(&pairs, &shape);
        assert_eq!(file.len() as u64, file_bytes(&shape));
        assert_eq!(records(&file, &shape).expect("valid").get_all(&keys), expected);
        assert_eq!(solve(&file, |_| true).expect("solves").get_all(&keys), expected);
    }
}

#[test]
fn with_equal_free_cells_the_solution_is_the_ordinary_encoding() {
    for (pairs, shape) in cases() {
        let seed = CellSeed::from_bytes(CELL_SEED);
        let ordinary = crate::encode(&pairs, &shape, &HASH_SEED, &seed, NonZeroUsize::MIN, |_| true).expect("encodes");
        let solved = Equations::read(&file(&pairs, &shape)).expect("valid").solve(&seed).expect("solves");
        assert_eq!(solved.to_bytes(), ordinary.to_bytes());
    }
}

#[test]
fn the_order_of_the_pairs_does_not_matter() {
    let (mut pairs, shape) = (pairs(1_500, 8), shape(2_048, 2, 8));
    let first = file(&pairs, &shape);
    pairs.reverse();
    assert_eq!(file(&pairs, &shape), first);
}

#[test]
fn the_file_contains_neither_a_digest_nor_the_cell_seed() {
    let (pairs, shape) = (pairs(1_024, 64), shape(1_024, 1, 64));
    let file = file(&pairs, &shape);
    let pieces: HashSet<_> = file.windows(8).collect();
    let mut hasher = records(&file, &shape).expect("valid").parameters().keys().hasher();
    for (key, _) in &pairs {
        assert!(hasher.digest(key).to_bytes().chunks(8).all(|half| !pieces.contains(half)));
    }
    assert!(!pieces.contains(&CELL_SEED[..8]));
}

#[test]
fn a_repeated_key_and_rows_without_tags_are_refused() {
    let seed = CellSeed::from_bytes(CELL_SEED);
    let repeated = encode(&[("a", "1"), ("b", "2"), ("a", "3")], &shape(1_024, 1, 8), &HASH_SEED, &seed);
    assert_eq!(repeated, Err(EncodeError::DuplicateKey { first: 0, second: 2 }));
    let untagged = Shape::plan(1_024, 1, RowLayout::Untagged { bytes: 1 }).expect("plans");
    assert_eq!(encode(&[("a", "1")], &untagged, &HASH_SEED, &seed), Err(EncodeError::Untagged));
}

#[test]
fn equal_labels_fail_the_attempt() {
    let layout = FileLayout { equations: 2, row_bytes: 9, record_bytes: 11, band_bytes: 1 };
    let equation = |value, coefficient| [7, 7, 7, 7, 7, 7, 7, 7, value, 0, coefficient, value];
    assert_eq!(sort(&[], &[equation(1, 5), equation(2, 5)].concat(), layout), Err(Failure::Singular));
    let sorted = sort(&[], &[equation(1, 6), equation(2, 5)].concat(), layout).expect("they differ");
    assert_eq!(sorted, [&equation(2, 5)[..11], &equation(1, 6)[..11], &[2, 1]].concat());
}

#[test]
fn a_reader_refuses_records_that_do_not_strictly_ascend() {
    let shape = shape(1_024, 1, 8);
    let (file, record_bytes) = (file(&pairs(10, 8), &shape), FileLayout::of(&shape).record_bytes);
    for copied in [1, 2] {
        let (mut altered, from) = (file.clone(), HEADER_BYTES + copied * record_bytes);
        altered.copy_within(from..from + record_bytes, HEADER_BYTES);
        assert_eq!(records(&altered, &shape).err(), Some(FormatError::Records));
    }
    assert!(matches!(Records::from_vec(file).err(), Some(FormatError::Length { .. })), "it must not get the bands");
}

#[test]
fn a_key_is_absent_if_only_the_tag_of_its_label_matches() {
    let (pairs, shape) = (pairs(1_024, 8), shape(1_024, 1, 8));
    let mut file = file(&pairs, &shape);
    // The first record is also the result of a search for any lower label.
    file[HEADER_BYTES + FileLayout::of(&shape).record_bytes - 1] ^= 1;
    let keys: Vec<_> = pairs.iter().map(|(key, _)| key).collect();
    assert_eq!(records(&file, &shape).expect("valid").get_all(&keys).iter().flatten().count(), pairs.len() - 1);
}

#[test]
fn dependent_equations_and_stray_bands_cannot_be_solved() {
    let shape = shape(1_024, 1, 8);
    let (mut file, bands) = (file(&pairs(10, 8), &shape), records_bytes(&shape) as usize);
    let band_bytes = FileLayout::of(&shape).band_bytes;
    file.copy_within(bands..bands + band_bytes, bands + band_bytes);
    assert_eq!(solve(&file, |_| true), Err(SolveError::Singular));
    for first_row in [shape.rows_per_shard() - 1, shape.rows_per_shard()] {
        file[bands..][..ROW_NUMBER_BYTES].copy_from_slice(&first_row.to_le_bytes());
        assert_eq!(solve(&file, |_| true), Err(FormatError::Records.into()));
    }
}

#[test]
fn each_refusal_leads_to_other_free_cells() {
    let file = file(&pairs(10, 8), &shape(1_024, 1, 8));
    let mut digests = HashSet::new();
    assert_eq!(solve(&file, |encoding| !digests.insert(encoding.digest())), Err(SolveError::Refused));
    assert_eq!(digests.len(), usize::from(MAX_ATTEMPTS));
}
