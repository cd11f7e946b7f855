//! What is planned, and what is refused.

mod small_hint;

use std::num::NonZeroUsize;

use silhouette_okvs::{CellSeed, HashSeed, RowLayout, ValueLayout, encode, public_capacity};

use super::*;
use crate::{Database, reference};

const EIGHT_BYTES: ValueLayout = ValueLayout::Fixed { bytes: 8 };

fn plan(capacity: u64, bytes: u32, expected_lookups: u32) -> Plan {
    Plan::new(capacity, ValueLayout::Fixed { bytes }, expected_lookups).expect("plans")
}

#[test]
fn a_million_pairs_cost_what_was_designed() {
    let plan = plan(1 << 20, 8, 6);
    assert_eq!((plan.shape().shards(), plan.rows(), plan.lwe().sigma()), (23, 52_041, Sigma::ThirtyTwo));
    assert_eq!((plan.query_bytes(), plan.answer_bytes(), plan.hint_bytes()), (162_629, 736, 989_184));
    let further = plan.query_bytes() + plan.answer_bytes();
    let first = plan.hint_bytes() + further;
    // At most 1.2 MB for a client's first key of a round, and 0.165 MB for each further one.
    assert!(first <= 1_200_000, "{first}");
    assert!(further <= 165_000, "{further}");
}

/// Every member must plan alike: these are pinned.
#[test]
fn plans_are_the_same_on_every_machine() {
    let planned = [
        (1_024, 8, 6, 1, 32),
        (5_000, 0, 1, 1, 32),
        (101_071, 8, 6, 7, 32),
        (101_071, 8, 1_000, 70, 32),
        (1 << 17, 1_024, 6, 1, 16),
        (1 << 20, 1_024, 6, 5, 16),
        (1 << 26, 8, 6, 255, 16),
    ];
    let found = planned.map(|(capacity, bytes, lookups, ..)| {
        let plan = plan(capacity, bytes, lookups);
        (capacity, bytes, lookups, plan.shape().shards(), plan.lwe().sigma().value())
    });
    assert_eq!(found, planned);
}

#[test]
fn no_other_number_of_shards_costs_less() {
    for (capacity, bytes, lookups) in [(20_000, 8, 6), (60_000, 0, 1), (60_000, 300, 50), (300_000, 1_000, 6)] {
        let planned = plan(capacity, bytes, lookups);
        let costs = (1..=Shape::max_shards(capacity)).filter_map(|shards| {
            let shape = Shape::plan(capacity, shards, ValueLayout::Fixed { bytes }).expect("plans");
            let lwe = |sigma, query_bits| LweParameters::new(sigma, query_bits, 21, 16).expect("valid");
            let mut parameters = [Sigma::ThirtyTwo, Sigma::Sixteen]
                .into_iter()
                .flat_map(|sigma| (22..=26).map(move |bits| lwe(sigma, bits)));
            let plan = parameters.find_map(|lwe| Plan::from_parts(shape, lwe).ok())?;
            Some(plan.client_bytes(lookups.into()))
        });
        assert_eq!(Some(planned.client_bytes(lookups.into())), costs.min());
    }
}

#[test]
fn sigma_is_the_greatest_that_passes() {
    for (capacity, bytes) in [(20_000, 8), (1 << 17, 1_024), (1 << 20, 1_024), (1 << 26, 8)] {
        let planned = plan(capacity, bytes, 6);
        let preferred = Plan::from_parts(*planned.shape(), LweParameters::planned(Sigma::ThirtyTwo));
        assert_eq!(preferred.is_ok(), planned.lwe().sigma() == Sigma::ThirtyTwo);
    }
}

#[test]
fn impossible_rounds_are_refused() {
    assert_eq!(Plan::new(1_000, EIGHT_BYTES, 6), Err(ShapeError::Capacity { capacity: 1_000 }.into()));
    assert_eq!(Plan::new(1 << 40, EIGHT_BYTES, 6), Err(ShapeError::Capacity { capacity: 1 << 40 }.into()));
    let bytes = silhouette_okvs::MAX_VALUE_BYTES + 1;
    assert_eq!(Plan::new(1_024, ValueLayout::Fixed { bytes }, 6), Err(ShapeError::ValueBytes { bytes }.into()));
}

#[test]
fn plans_outside_of_the_bound_are_refused() {
    let shape = Shape::plan(1 << 20, 1, EIGHT_BYTES).expect("plans");
    for sigma in Sigma::ALL {
        let refused = Plan::from_parts(shape, LweParameters::planned(sigma));
        assert_eq!(refused, Err(PlanError::Noise { rows: 1_153_434, sigma }));
    }
    let small = Shape::plan(1_024, 1, EIGHT_BYTES).expect("plans");
    let coarse = LweParameters::new(Sigma::ThirtyTwo, 12, 21, 16).expect("valid");
    assert!(matches!(Plan::from_parts(small, coarse), Err(PlanError::Noise { .. })));
}

#[test]
fn no_query_is_longer_than_the_longest() {
    let lwe = LweParameters::planned(Sigma::Sixteen);
    let passes = |rows: u32| within_bound(&lwe, HintSize::Full, silhouette_okvs::TAG_BYTES, planned_squares(rows));
    let query_bytes = |rows: u32| packed_bytes(rows.into(), lwe.query_bits());
    // The shortest rows and the least noise allow the longest columns.
    let (mut longest, mut beyond) = (1, 1 << 24);
    while longest + 1 < beyond {
        let rows = u32::midpoint(longest, beyond);
        *(if passes(rows) { &mut longest } else { &mut beyond }) = rows;
    }
    let found = query_bytes(longest);
    assert!((MAX_QUERY_BYTES * 3 / 4..=MAX_QUERY_BYTES).contains(&found), "{longest} rows, {found} bytes");
    assert!(plan(1 << 28, 0, 1).query_bytes() <= found);
}

#[test]
fn shapes_made_for_measurements_are_refused() {
    let narrow = Shape::with_band_width(1_024, 1, EIGHT_BYTES, 40).expect("a shape");
    let refused = Plan::from_parts(narrow, LweParameters::planned(Sigma::ThirtyTwo));
    assert!(matches!(refused, Err(PlanError::Shape(ShapeError::BandWidth { .. }))));
}

#[test]
fn more_expected_lookups_never_make_queries_longer() {
    let queries = [1, 2, 6, 20, 100, 10_000].map(|lookups| plan(1 << 18, 8, lookups).query_bytes());
    assert!(queries.is_sorted_by(|fewer, more| fewer >= more), "{queries:?}");
    assert_eq!(plan(1 << 18, 8, 0).shape().shards(), 1, "of no lookups only the hint counts");
    assert!(Plan::new(1 << 20, EIGHT_BYTES, u32::MAX).is_ok());
}

/// Where a column of the planned sum of squares just passes, a column of nothing but -128 does not.
#[test]
fn an_encoding_whose_columns_are_too_heavy_is_not_accepted() {
    let shape = Shape::plan(1_024, 1, EIGHT_BYTES).expect("plans");
    let tight =
        Plan::from_parts(shape, LweParameters::new(Sigma::ThirtyTwo, 22, 21, 16).expect("valid")).expect("passes");
    let (encoding, _) = reference::database(&tight, 1_000);
    assert!(tight.accepts(&encoding, NonZeroUsize::MIN));

    let mut file = encoding.to_bytes();
    let header = file.len() - shape.cell_bytes() as usize;
    for row in file[header..].chunks_exact_mut(shape.row_bytes() as usize) {
        row[3] = 0x80;
    }
    let heavy = Encoding::from_bytes(&file).expect("a file");
    assert!(!tight.accepts(&heavy, NonZeroUsize::MIN), "one column suffices");
    let roomy = Plan::from_parts(shape, LweParameters::planned(Sigma::ThirtyTwo)).expect("passes");
    assert!(roomy.accepts(&heavy, NonZeroUsize::MIN), "and does not matter if there is room");
}

#[test]
fn an_encoding_of_another_shape_is_not_accepted() {
    let (encoding, _) = reference::database(&plan(1_024, 8, 6), 10);
    let other = plan(1_024, 9, 6);
    assert!(!other.accepts(&encoding, NonZeroUsize::MIN));
    assert!(matches!(Database::new(&other, &encoding, NonZeroUsize::MIN), Err(PlanError::OtherShape)));
}

#[test]
fn encoding_takes_the_next_attempt_where_the_plan_does_not_accept() {
    let plan = plan(1_024, 8, 6);
    let mut asked = 0;
    let seeds = (HashSeed::from_bytes([1; 32]), CellSeed::from_bytes([2; 32]));
    let encoding = encode(&[("key", [0_u8; 8])], plan.shape(), &seeds.0, &seeds.1, NonZeroUsize::MIN, |encoding| {
        asked += 1;
        asked > 1 && plan.accepts(encoding, NonZeroUsize::MIN)
    });
    assert_eq!(encoding.expect("encodes").parameters().attempt(), 1);
}

#[test]
fn lengths_follow_from_the_dimensions() {
    let shape = Shape::plan(3_000, 2, ValueLayout::Variable { max_bytes: 30 }).expect("plans");
    let plan = Plan::from_parts(shape, LweParameters::new(Sigma::Sixteen, 27, 22, 13).expect("valid")).expect("passes");
    let (rows, columns) = (u64::from(shape.rows_per_shard()), 2 * (8 + 2 + 30));
    assert_eq!(plan.query_bytes(), (rows * 27).div_ceil(8));
    assert_eq!(plan.answer_bytes(), (columns * 13_u64).div_ceil(8));
    assert_eq!(plan.hint_bytes(), columns * 1_024 * 22 / 8);
    assert_eq!(plan.matrix_bytes(), 128 * rows.next_multiple_of(4));
    assert_eq!(plan.encoding_bytes(), reference::database(&plan, 5).0.to_bytes().len() as u64);
}

#[test]
fn any_number_of_threads_finds_the_greatest_column() {
    for bytes in [0, 8, 300] {
        let plan = Plan::new(3_000, ValueLayout::Fixed { bytes }, 6).expect("plans");
        let (encoding, _) = reference::database(&plan, 100);
        let square = |byte: u8| u128::from(byte.cast_signed().unsigned_abs()).pow(2);
        let columns = reference::columns(&encoding).into_iter();
        let greatest = columns.map(|column| column.into_iter().map(square).sum::<u128>()).max();
        for threads in [1, 2, 5] {
            let threads = NonZeroUsize::new(threads).expect("at least one");
            assert_eq!(Some(greatest_squares(&encoding, threads)), greatest, "{bytes} bytes, {threads} threads");
        }
    }
}

#[test]
fn counts_are_padded_to_the_next_multiple() {
    assert_eq!([0, 1, 5, 6, 7, 12, 13].map(|keys| padded_lookups(keys, 6)), [0, 6, 6, 6, 12, 12, 18]);
    assert_eq!([0, 1, 7].map(|keys| padded_lookups(keys, 1)), [0, 1, 7]);
    assert_eq!(padded_lookups(7, 0), 7);
    assert_eq!(padded_lookups(u64::MAX, 7), u64::MAX);
}

#[test]
fn counts_with_the_same_padding_choose_the_same_method() {
    for capacity in [1_024, 20_000, 101_071, 1 << 20] {
        let plan = plan(capacity, 8, 6);
        for padded in (6..600).step_by(6) {
            let choices = (padded - 5..=padded).map(|keys| choose_method(&plan, padded_lookups(keys, 6), true));
            assert!(choices.into_iter().all(|choice| choice == choose_method(&plan, padded, true)));
        }
    }
}

#[test]
fn small_rounds_are_downloaded_and_large_ones_queried() {
    assert_eq!(choose_method(&plan(1_024, 8, 6), 6, true), Method::Download);
    assert_eq!(choose_method(&plan(1 << 20, 8, 6), 6, true), Method::Queries);
}

#[test]
fn many_keys_are_worth_a_download_at_exactly_its_cost() {
    let plan = plan(1 << 20, 8, 6);
    let lookup = plan.query_bytes() + plan.answer_bytes();
    let worth = (plan.encoding_bytes() - plan.hint_bytes()).div_ceil(lookup);
    assert!((100..120).contains(&worth), "{worth}");
    assert_eq!(choose_method_for_rounds(&plan, 1, worth - 1, true), Method::Queries);
    assert_eq!(choose_method_for_rounds(&plan, 1, worth, true), Method::Download);
}

#[test]
fn a_download_may_take_half_as_many_bytes_again_as_queries() {
    let plan = plan(1 << 20, 8, 6);
    let lookup = plan.query_bytes() + plan.answer_bytes();
    let worth = ((2 * plan.encoding_bytes()).div_ceil(3) - plan.hint_bytes()).div_ceil(lookup);
    assert_eq!(choose_method(&plan, worth - 1, true), Method::Queries);
    assert_eq!(choose_method(&plan, worth, true), Method::Download);
    assert_eq!(choose_method(&plan, u64::MAX, true), Method::Download);
}

#[test]
fn a_forbidden_download_is_never_chosen() {
    for lookups in [0, 6, 1 << 20, u64::MAX] {
        assert_eq!(choose_method(&plan(1_024, 8, 6), lookups, false), Method::Queries);
    }
}

/// What a client transfers for a thousand lookups in a million pairs, by queries or by a download, in units of 100 KB.
#[test]
fn a_thousand_lookups_of_short_untagged_values_need_little_traffic() {
    let least = |rows: RowLayout| {
        let plan = Plan::new(public_capacity(1_000_000, None).expect("a capacity"), rows, 1_000).expect("plans");
        plan.client_bytes(1_000).min(plan.encoding_bytes().into())
    };
    let tagged = |bytes| least(ValueLayout::Fixed { bytes }.into());
    let untagged = |bytes| least(RowLayout::Untagged { bytes });
    assert_eq!([tagged(1), untagged(1)].map(|bytes| bytes / 100_000), [118, 14]);
    assert_eq!([tagged(8), untagged(8)].map(|bytes| bytes / 100_000), [207, 105]);
}
