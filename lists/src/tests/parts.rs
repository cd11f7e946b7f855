//! A list that exceeds a round is divided into parts, and readers treat all of them alike.

use prost::Message as _;
use silhouette_lookup::Description;
use silhouette_proto::v1;

use super::{LIMITS, Served, finish, hit, list_of, search};
use crate::{FillError, KeyKind, List, ListError, Manifest, PartSize, RoundLimits, bucket::Layout, draft::envelope};

const fn rounds_of(max_bytes_per_round: u64) -> RoundLimits {
    RoundLimits { max_bytes_per_round, ..LIMITS }
}

fn hashes(count: u32) -> Vec<String> {
    (0..count).map(|number| format!("{number:08x}")).collect()
}

fn bare(keys: &[String]) -> List {
    list_of(KeyKind::Hex, keys.iter().map(|key| (key, "")))
}

#[test]
fn every_key_is_found_whatever_the_parts_and_fingerprints() {
    let keys = hashes(32_200);
    let (listed, absent) = keys.split_at(32_000);
    for (fingerprint_bytes, limit, least_parts) in [(5, 256 << 20, 1), (5, 100_000, 2), (16, 140_000, 5)] {
        // Every key is there twice, and the repeats are in other blocks of the temporary file.
        let list = bare(&[listed, listed].concat());
        assert_eq!((list.kept(), list.summary().repeated), (32_000, 32_000));
        let plan = list.plan(fingerprint_bytes, rounds_of(limit)).unwrap();
        assert!(plan.parts().iter().all(|part| part.charged_bytes <= limit), "{plan:?}");
        let served = Served::of(&plan, "s/1", None);
        assert!(served.manifest().parts() >= least_parts, "{plan:?}");
        assert_eq!(served.manifest().fingerprint_bytes(), fingerprint_bytes);
        let sample: Vec<_> = listed.iter().step_by(101).collect();
        assert!(served.get_many(&sample).unwrap().iter().all(Option::is_some));
        assert!(served.get_many(absent).unwrap().iter().all(Option::is_none));
    }
}

#[test]
fn a_name_is_in_the_part_of_its_listed_parent() {
    let entries: Vec<_> =
        (0..2_000).map(|number| (format!("p{number}.s{}.example", number / 9), number.to_string())).collect();
    let served =
        Served::of(&list_of(KeyKind::Domain, entries.clone()).plan(5, rounds_of(20_000)).unwrap(), "s/1", None);
    assert!(served.manifest().parts() > 1);
    let names: Vec<_> = entries.iter().map(|(name, _)| format!("www.{name}")).collect();
    let expected: Vec<_> = entries.iter().map(|(name, value)| Some(hit(name, value))).collect();
    assert_eq!(served.get_many(&names).unwrap(), expected);
}

#[test]
fn every_part_is_queried_and_checked_whatever_the_key() {
    let keys = hashes(8_000);
    let served = Served::of(&bare(&keys).plan(10, rounds_of(40_000)).unwrap(), "s/1", None);
    let manifest = served.manifest();
    assert!(manifest.parts() > 2);
    for key in keys.iter().take(20).map(String::as_str).chain(["ffffffff", "not hexadecimal"]) {
        for damaged in 0..manifest.parts() {
            let search = search(&manifest, &[key], 0);
            let mut buckets = served.fetch(&search);
            assert!(buckets.len() == manifest.parts() && buckets.iter().all(|part| part.len() == 1));
            buckets[damaged][0].as_mut().unwrap()[0] ^= 1;
            assert!(matches!(finish(search, &buckets), Err(ListError::Inconsistent(_))));
        }
    }
    let search = search(&manifest, &[&keys[0]], 0);
    let without_last = &served.fetch(&search)[..manifest.parts() - 1];
    assert!(matches!(finish(search, without_last), Err(ListError::Inconsistent(_))));
}

#[test]
fn parts_share_queries_only_if_their_seeds_attempts_plans_and_buckets_are_equal() {
    let keys = hashes(8_000);
    let served = Served::of(&bare(&keys).plan(10, rounds_of(40_000)).unwrap(), "s/1", None);
    let is_alike = |manifest: &Manifest| {
        let mut asked = keys[..20].iter().map(|key| search(manifest, &[key], 0).bucket_keys());
        asked.all(|of_parts| of_parts.iter().all(|of_part| *of_part == of_parts[0]))
    };
    assert!(served.manifest().shares_queries() && is_alike(&served.manifest()));

    let changes: [fn(&mut v1::ListPart); 4] = [
        |part| part.shape.as_mut().unwrap().hash_seed = vec![9; 32].into(),
        |part| part.shape.as_mut().unwrap().attempt += 1,
        |part| part.shape.as_mut().unwrap().query_bits += 1,
        // The Merkle path keeps its length.
        |part| part.buckets -= 1,
    ];
    for (number, change) in changes.into_iter().enumerate() {
        let content = v1::ManifestEnvelope::decode(served.envelope.clone()).unwrap().manifest;
        let mut content = v1::Manifest::decode(content).unwrap();
        change(&mut content.parts[1]);
        let changed = Manifest::read(envelope(content.encode_to_vec(), None)).unwrap();
        assert!(!changed.shares_queries() && !is_alike(&changed), "change {number}");
    }
}

#[test]
fn a_plan_states_what_its_rounds_will_cost() {
    let plan = bare(&hashes(8_000)).plan(10, rounds_of(40_000)).unwrap();
    let (cost, served) = (plan.cost(), Served::of(&plan, "s/1", None));
    let (round, parts) = (Description::from_wire(&served.shape).unwrap().plan, served.encodings.len() as u64);
    assert_eq!((cost.parts as u64, plan.shares_queries()), (parts, true));
    assert_eq!(cost.further_check_bytes(), round.query_bytes() + parts * round.answer_bytes());
    assert_eq!((cost.hint_bytes, cost.memory_bytes), (parts * round.hint_bytes(), parts * round.matrix_bytes()));
}

#[test]
fn values_of_very_different_lengths_fit_the_common_layout() {
    let entries: Vec<_> = (0..3_000_usize)
        .map(|number| (number.to_string(), "v".repeat(if number % 100 == 0 { 300 } else { 1 })))
        .collect();
    let plan = list_of(KeyKind::Text, entries.clone()).plan(10, rounds_of(40_000)).unwrap();
    let sizes = plan.parts();
    assert!(sizes.len() > 1 && sizes.iter().all(|size| *size == sizes[0] && size.charged_bytes <= 40_000), "{plan:?}");
    let (keys, hits): (Vec<_>, Vec<_>) = entries.iter().map(|(key, value)| (key, Some(hit(key, value)))).unzip();
    assert_eq!(Served::of(&plan, "s/1", None).get_many(&keys).unwrap(), hits);
}

#[test]
fn a_list_that_exceeds_only_the_bound_on_its_buckets_is_counted() {
    // In 16 parts of 32 buckets, the bound is at least 225 slots, and the fullest bucket has about 200 keys.
    let layout = Layout { buckets: 32, slots: 224, fingerprint_bytes: 10, value_bytes: 0 };
    let limits = RoundLimits { max_value_bytes: 2_500, max_bytes_per_round: PartSize::of(&layout).charged_bytes };
    assert!(bare(&hashes(80_000)).plan(10, limits).unwrap().parts().len() > 13);
}

#[test]
fn a_list_of_too_many_parts_is_refused_with_a_limit_that_suffices() {
    let keys = hashes(20_000);
    let refusal = bare(&keys).plan(10, rounds_of(10_000)).unwrap_err();
    let FillError::RoundsTooSmall { max_bytes_per_round, served_bytes } = refusal else { unreachable!("{refusal}") };
    assert!(served_bytes > 200_000);
    assert_eq!(bare(&keys).plan(10, rounds_of(max_bytes_per_round)).unwrap().parts().len(), 1);
}

#[test]
fn fingerprints_have_five_to_sixteen_bytes() {
    for bytes in [0, 4, 17] {
        let refusal = bare(&[]).plan(bytes, LIMITS).unwrap_err();
        assert_eq!(refusal.to_string(), format!("a fingerprint must have 5 to 16 bytes, not {bytes}"));
    }
}

#[test]
fn the_rate_of_false_hits_follows_from_the_fullest_bucket() {
    let manifest = Served::of(&bare(&hashes(1)).plan(5, LIMITS).unwrap(), "s/1", None).manifest();
    assert_eq!(manifest.false_hit_rate().log2().round() as i32, -40);
}
