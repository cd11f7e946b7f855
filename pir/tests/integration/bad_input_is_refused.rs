//! Invalid queries, hints and answers are refused with a specific error, and have no other effect.

use std::num::NonZeroUsize;

use proptest::prelude::*;
use silhouette_fuzz::{config, disturbed, within};
use silhouette_pir::okvs::{CellSeed, Encoding, HashSeed, Parameters, Shape, ValueLayout, encode};
use silhouette_pir::{
    AnswerError, Client, ClientError, Database, Hint, HintError, HintSize, LweParameters, Plan, PlanError, QueryError,
    Sigma,
};

/// 1,127 rows: a query's 26-bit words leave two bits over, and nine columns' 15-bit words leave one.
fn plan() -> Plan {
    let shape = Shape::plan(1_024, 1, ValueLayout::Fixed { bytes: 1 }).expect("plans");
    Plan::from_parts(shape, LweParameters::new(Sigma::ThirtyTwo, 26, 21, 15).expect("valid")).expect("within the bound")
}

fn encoding(plan: &Plan) -> Encoding {
    let (hash_seed, cell_seed) = (HashSeed::from_bytes([1; 32]), CellSeed::from_bytes([2; 32]));
    let accept = |encoding: &_| plan.accepts(encoding, NonZeroUsize::MIN);
    encode(&[("key", [7])], plan.shape(), &hash_seed, &cell_seed, NonZeroUsize::MIN, accept).expect("encodes")
}

fn server(plan: &Plan) -> (Database, Client) {
    let encoding = encoding(plan);
    let database = Database::new(plan, &encoding, NonZeroUsize::MIN).expect("fits");
    let client = Client::new(*plan, *encoding.parameters(), database.hint(NonZeroUsize::MIN));
    (database, client.expect("belong together"))
}

#[test]
fn queries_of_another_length_are_refused() {
    let plan = plan();
    let (database, client) = server(&plan);
    let (query, _) = client.query(b"key").expect("randomness");
    for found in [0, 1, query.len() - 1, query.len() + 1, 2 * query.len()] {
        let wrong: Vec<u8> = query.iter().copied().cycle().take(found).collect();
        let refused = QueryError::Length { expected: plan.query_bytes(), found: found as u64 };
        assert_eq!(database.answer(&wrong), Err(refused));
    }
}

#[test]
fn queries_with_stray_bits_are_refused() {
    let (database, client) = server(&plan());
    let (query, _) = client.query(b"key").expect("randomness");
    for stray in [0x40, 0x80, 0xc0] {
        let mut wrong = query.clone();
        *wrong.last_mut().expect("not empty") |= stray;
        assert_eq!(database.answer(&wrong), Err(QueryError::StrayBits));
    }
    assert!(database.answer(&query).is_ok());
}

#[test]
fn answers_of_another_length_or_with_stray_bits_are_refused() {
    let plan = plan();
    let (database, client) = server(&plan);
    let open = |change: &dyn Fn(&mut Vec<u8>)| {
        let (query, pending) = client.query(b"key").expect("randomness");
        let mut answer = database.answer(&query).expect("a query");
        change(&mut answer);
        pending.open(&answer)
    };
    let refused = |found| Err(AnswerError::Length { expected: 17, found });
    assert_eq!(open(&Vec::clear), refused(0));
    assert_eq!(open(&|answer| answer.truncate(16)), refused(16));
    assert_eq!(open(&|answer| answer.push(0)), refused(18));
    assert_eq!(open(&|answer| answer[16] |= 0x80), Err(AnswerError::StrayBits));
    assert_eq!(open(&|_| ()), Ok(Some(vec![7])));
}

#[test]
fn an_answer_to_another_query_reads_as_absent() {
    let (database, client) = server(&plan());
    let (query, _) = client.query(b"key").expect("randomness");
    let (_, pending) = client.query(b"key").expect("randomness");
    assert_eq!(pending.open(&database.answer(&query).expect("a query")), Ok(None));
}

#[test]
fn hints_of_another_length_are_refused() {
    let plan = plan();
    let hint = server(&plan).0.hint(NonZeroUsize::MIN).to_bytes();
    for found in [0, 1, hint.len() - 1, hint.len() + 1] {
        let wrong: Vec<u8> = hint.iter().copied().cycle().take(found).collect();
        let refused = HintError::Length { expected: plan.hint_bytes(), found: found as u64 };
        assert_eq!(Hint::from_bytes(&plan, &wrong), Err(refused));
    }
}

#[test]
fn a_mismatched_plan_shape_or_hint_is_refused() {
    let plan = plan();
    let encoding = encoding(&plan);
    let hint = Database::new(&plan, &encoding, NonZeroUsize::MIN).expect("fits").hint(NonZeroUsize::MIN);
    let longer = Plan::new(1_024, ValueLayout::Fixed { bytes: 2 }, 6).expect("plans");
    assert_eq!(Database::new(&longer, &encoding, NonZeroUsize::MIN).map(|_| ()), Err(PlanError::OtherShape));
    let client = |plan, hint| Client::new(plan, *encoding.parameters(), hint).map(|_| ());
    assert_eq!(client(longer, hint.clone()), Err(ClientError::OtherShape));

    let other_words = LweParameters::new(Sigma::ThirtyTwo, 26, 22, 15).expect("valid");
    let finer = Plan::from_parts(*plan.shape(), other_words).expect("within the bound");
    assert_eq!(client(finer, hint.clone()), Err(ClientError::OtherHint));
    assert_eq!(client(plan, hint), Ok(()));
}

#[test]
fn messages_of_another_length_are_refused_with_a_small_hint() {
    let plan = Plan::with_hint_size(1_024, ValueLayout::Fixed { bytes: 1 }, 1, HintSize::Small).expect("plans");
    let (database, client) = server(&plan);
    let hint = database.hint(NonZeroUsize::MIN).to_bytes();
    let (query, pending) = client.query(b"key").expect("randomness");
    let answer = database.answer(&query).expect("a query");
    assert!(matches!(Hint::from_bytes(&plan, &hint[..hint.len() - 1]), Err(HintError::Length { .. })));
    assert!(matches!(Hint::from_bytes(&plan, &[]), Err(HintError::Length { .. })));
    let full = Plan::from_parts(*plan.shape(), *plan.lwe()).expect("within the bound");
    assert!(matches!(database.answer(&query[..full.query_bytes() as usize]), Err(QueryError::Length { .. })));
    assert!(matches!(pending.open(&answer[1..]), Err(AnswerError::Length { .. })));
}

/// Memory limit for answering a query or reading a hint, in bytes: one word per word of the plan, and the results.
const MEMORY_BYTES: usize = 64 << 10;

/// This many bytes, the last of which has only these bits: always a valid query, hint or answer.
fn packed(length: usize, last_bits: u8) -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(any::<u8>(), length).prop_map(move |mut bytes| {
        bytes[length - 1] &= last_bits;
        bytes
    })
}

proptest! {
    #![proptest_config(config(300))]

    #[test]
    fn a_disturbed_query_is_answered_or_refused(query in disturbed(packed(3_663, 0x3f))) {
        let plan = plan();
        // Whether bytes are a query is a matter of their length and last bits.
        let expected = query.len() as u64 == plan.query_bytes() && query[query.len() - 1] < 0x40;
        let answer = DATABASE.with(|database| within(MEMORY_BYTES, || database.answer(&query)));
        prop_assert_eq!(answer.is_ok(), expected);
        if let Ok(answer) = answer {
            prop_assert_eq!(answer.len() as u64, plan.answer_bytes());
        }
    }

    /// Until a hint of the announced length has arrived, nothing that a node describes takes memory.
    #[test]
    fn any_description_is_refused_or_takes_no_memory(
        (log_capacity, fewer_shards, log_bytes) in (10_u32..=28, 0_u32..10, 0_u32..=20),
        (query_bits, hint_bits, answer_bits) in (22_u32..=32, 18_u32..=32, 10_u32..=32),
        sigma in prop::sample::select(&Sigma::ALL[..]),
        hint_size in prop::sample::select(&[HintSize::Full, HintSize::Small][..]),
    ) {
        let shards = (Shape::max_shards(1 << log_capacity) >> fewer_shards).max(1);
        let shape = Shape::plan(1 << log_capacity, shards, ValueLayout::Fixed { bytes: 1 << log_bytes }).expect("plans");
        let lwe = LweParameters::new(sigma, query_bits, hint_bits, answer_bits).expect("valid");
        if let Ok(plan) = Plan::from_parts_with_hint_size(shape, lwe, hint_size) {
            prop_assert!(within(1 << 10, || Hint::from_bytes(&plan, &[0; 100])).is_err());
            prop_assert_eq!(plan.hint_bytes() % 2 == 1, hint_size == HintSize::Small);
            // A browser has 32-bit addresses.
            prop_assert!(hint_size == HintSize::Full || plan.hint_bytes() + plan.answer_bytes() < 1 << 30);
        }
    }

    #[test]
    fn a_forged_small_hint_and_answer_never_cause_a_panic(hint in packed(2_817, 0xff), answer in packed(15, 0x1f)) {
        let plan = Plan::with_hint_size(1_024, ValueLayout::Fixed { bytes: 1 }, 1, HintSize::Small).expect("plans");
        let hint = Hint::from_bytes(&plan, &hint).expect("a hint");
        let client = Client::new(plan, PARAMETERS.with(|parameters| *parameters), hint).expect("belong together");
        let (_, pending) = client.query(b"key").expect("randomness");
        prop_assert_eq!(pending.open(&answer), Ok(None));
    }

    /// A forged hint and answer can at worst make a client read a wrong value.
    #[test]
    fn a_disturbed_hint_is_checked_by_length_and_never_causes_a_panic(
        hint in disturbed(packed(24_192, 0xff)),
        answer in disturbed(packed(17, 0x7f)),
    ) {
        let plan = plan();
        let read = within(MEMORY_BYTES, || Hint::from_bytes(&plan, &hint));
        prop_assert_eq!(read.is_ok(), hint.len() as u64 == plan.hint_bytes());
        if let Ok(read) = read {
            prop_assert_eq!(read.to_bytes(), hint);
            let client = Client::new(plan, PARAMETERS.with(|parameters| *parameters), read).expect("belong together");
            let (_, pending) = client.query(b"key").expect("randomness");
            let expected = answer.len() as u64 == plan.answer_bytes() && answer[answer.len() - 1] < 0x80;
            prop_assert_eq!(within(MEMORY_BYTES, || pending.open(&answer)).is_ok(), expected);
        }
    }
}

thread_local! {
    static DATABASE: Database = server(&plan()).0;
    static PARAMETERS: Parameters = *encoding(&plan()).parameters();
}
