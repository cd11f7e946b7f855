//! Computes what a list costs with some number of parts and buckets, and ranks those choices. Pure: it knows only how many
//! entries there are.
//!
//! All parts have one layout, so that they can answer the same query.

use std::{array, iter, ops::RangeInclusive};

use silhouette_pir::{
    HintSize, Plan,
    okvs::{ValueLayout, public_capacity},
};
use silhouette_proto::{MAX_LIST_PARTS, charged_bytes};

use crate::{bucket::Layout, hash::part_of, list::Load};

/// The largest part, counted as a cluster counts the bytes of a round. A publisher that signs it needs 3.2 GiB. A
/// billion fingerprints of five bytes take four such parts.
const MAX_PART_BYTES: u64 = 1_400 << 20;

/// The most buckets to consider. No round of one shard has this many rows.
const MAX_BUCKETS: u64 = 1 << 19;

/// From this many bare keys on, the fullest bucket is bounded instead of counted. That saves hashing them once more, and adds
/// about 2 % to the buckets.
const BOUNDED_FROM: u64 = if cfg!(test) { 10_000 } else { 1 << 24 };

/// A higher limit is suggested only if it lowers the first check or the memory by this many percent.
const NOTABLE_SAVING_PERCENT: u64 = 5;

/// What a cluster allows in a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoundLimits {
    /// The longest value, and so the longest bucket.
    pub max_value_bytes: u64,
    /// The size of a round, and so of a part.
    pub max_bytes_per_round: u64,
}

/// The size of a part's round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartSize {
    /// The number of its pairs.
    pub buckets: u32,
    /// The length of each value.
    pub bucket_bytes: u32,
    /// The most that it counts towards [`RoundLimits::max_bytes_per_round`].
    pub charged_bytes: u64,
}

impl PartSize {
    pub(crate) const fn of(layout: &Layout) -> Self {
        /// A bucket's key, and the tags and lengths of a pair.
        const FRAME_BYTES: u64 = 16;
        let (buckets, bucket_bytes) = (layout.buckets as u64, layout.bucket_bytes());
        let bytes = buckets * (bucket_bytes + FRAME_BYTES);
        // Clients send chunks of far more than 32 KiB.
        let charged_bytes = charged_bytes(bytes.div_ceil(32 << 10), bytes, buckets);
        Self { buckets: layout.buckets, bucket_bytes: bucket_bytes as u32, charged_bytes }
    }
}

/// What a hashed list costs its readers and nodes, over all of its parts. Bytes are without framing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListCost {
    /// The number of its parts.
    pub parts: usize,
    /// What a reader sends for each key.
    pub query_bytes: u64,
    /// What a reader receives for each key.
    pub answer_bytes: u64,
    /// What a reader receives once per list, for its first key.
    pub hint_bytes: u64,
    /// What a reader receives instead of all that if it downloads the list.
    pub download_bytes: u64,
    /// About how long its manifest is, which every reader also receives once per list. It is 0 in an estimate without entries.
    pub manifest_bytes: u64,
    /// The memory that the list takes on each node and mirror.
    pub memory_bytes: u64,
    /// A higher limit, if one would lower these figures notably.
    pub cheaper_limit: Option<CheaperLimit>,
}

/// A value for the cluster's `max_bytes_per_round`, and an estimate of what a list would then cost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct CheaperLimit {
    /// The limit, with room for the list to grow.
    pub max_bytes_per_round: u64,
    /// As [`ListCost::first_check_bytes`].
    pub first_check_bytes: u64,
    /// As [`ListCost::memory_bytes`].
    pub memory_bytes: u64,
}

impl ListCost {
    /// What a new reader sends and receives to check one key, besides the manifest.
    pub const fn first_check_bytes(&self) -> u64 {
        self.hint_bytes + self.further_check_bytes()
    }

    /// What it sends and receives for each further key.
    pub const fn further_check_bytes(&self) -> u64 {
        self.query_bytes + self.answer_bytes
    }

    /// What this many different `text` or `hex` keys without values would cost; `None` if they do not fit the limits.
    pub fn of_bare_keys(keys: u64, fingerprint_bytes: usize, limits: RoundLimits) -> Option<Self> {
        let loads = array::from_fn(|partition| Load { entries: (keys + partition as u64) / 256, value_bytes: 0 });
        let sizing = Sizing::new(&loads, 0, false, fingerprint_bytes, limits);
        let (parts, layout) = sizing.cheapest()?;
        Some(Self { cheaper_limit: sizing.cheaper_limit(), ..sizing.cost(parts, &layout)? })
    }

    /// What the planner minimises: a new reader's bytes, and one percent more for each part. Each part takes requests of its own.
    pub(crate) fn score(&self) -> u64 {
        self.download_bytes.min(self.first_check_bytes()) * (100 + self.parts as u64)
    }
}

/// The layouts that seem to fit for one number of parts: at least one, with the cheapest first.
pub(crate) struct Candidates {
    pub(crate) parts: usize,
    pub(crate) layouts: Vec<Layout>,
    /// That of the first layout.
    pub(crate) score: u64,
}

/// What the layout of a list depends on.
#[derive(Clone)]
pub(crate) struct Sizing {
    /// For each number of parts from 1 on, the most entries and bytes of values that a part has.
    largest_parts: [Load; MAX_LIST_PARTS],
    longest_value: u64,
    /// Whether an estimate is so generous that the entries need not be counted.
    pub(crate) is_bounded: bool,
    /// Whether several entries may have to share a bucket, which no estimate foresees.
    pub(crate) has_groups: bool,
    fingerprint_bytes: usize,
    pub(crate) limits: RoundLimits,
}

impl Sizing {
    /// For a list with these loads of its partitions.
    pub(crate) fn new(
        loads: &[Load; 256],
        longest_value: u64,
        has_groups: bool,
        fingerprint_bytes: usize,
        limits: RoundLimits,
    ) -> Self {
        let load_of = |partitions: RangeInclusive<u8>| {
            let loads = partitions.map(|partition| loads[usize::from(partition)]);
            loads.fold(Load::default(), |sum, load| Load {
                entries: sum.entries + load.entries,
                value_bytes: sum.value_bytes + load.value_bytes,
            })
        };
        let largest_parts: [Load; MAX_LIST_PARTS] =
            array::from_fn(|last| fullest((0..=last).map(|part| load_of(partitions_of(part, last + 1)))));
        let whole = largest_parts[0];
        let is_bounded = !has_groups && whole.value_bytes == 0 && whole.entries >= BOUNDED_FROM;
        let limits = RoundLimits {
            // The start and length of a value have two bytes.
            max_value_bytes: limits.max_value_bytes.min(u16::MAX.into()),
            max_bytes_per_round: limits.max_bytes_per_round.min(MAX_PART_BYTES),
        };
        Self { largest_parts, longest_value, is_bounded, has_groups, fingerprint_bytes, limits }
    }

    /// The same list in a cluster that allows the largest parts.
    pub(crate) fn with_largest_parts(&self) -> Self {
        Self { limits: RoundLimits { max_bytes_per_round: MAX_PART_BYTES, ..self.limits }, ..self.clone() }
    }

    /// Every number of parts that seems to fit, with the cheapest first.
    pub(crate) fn candidates(&self) -> Vec<Candidates> {
        let of_parts = |parts: usize| {
            let layouts = bucket_counts().map(|buckets| self.estimate(self.largest_parts[parts - 1], buckets));
            // Once nodes would split the round into shards, they would with more buckets too, and those plans take longest.
            let scored = |layout| Some((self.cost(parts, &layout)?.score(), layout));
            let mut ranked: Vec<_> = layouts.filter(|layout| self.allows(layout)).map_while(scored).collect();
            ranked.sort_by_key(|(score, _)| *score);
            let score = ranked.first()?.0;
            Some(Candidates { parts, layouts: ranked.into_iter().map(|(_, layout)| layout).collect(), score })
        };
        let mut candidates: Vec<_> = (1..=MAX_LIST_PARTS).filter_map(of_parts).collect();
        candidates.sort_by_key(|candidates| candidates.score);
        candidates
    }

    fn cheapest(&self) -> Option<(usize, Layout)> {
        self.candidates().first().map(|best| (best.parts, best.layouts[0]))
    }

    fn estimate(&self, part: Load, buckets: u32) -> Layout {
        // The fullest of thousands of buckets is about four standard deviations above the mean. One of 100,000 exceeds 5.5 in
        // about one part of 300, which then gets a new salt.
        let deviations = if self.is_bounded { 5.5 } else { 4.0 };
        let mean = part.entries as f64 / f64::from(buckets);
        let slots = (mean + deviations * mean.sqrt()).min(part.entries as f64);
        let value_bytes = slots * part.value_bytes as f64 / part.entries.max(1) as f64;
        let longest_value = part.value_bytes.min(self.longest_value);
        self.layout(buckets, Load { entries: slots as u64, value_bytes: longest_value.max(value_bytes.ceil() as u64) })
    }

    /// The layout whose buckets just hold this load.
    pub(crate) fn layout(&self, buckets: u32, fullest: Load) -> Layout {
        let [slots, value_bytes] =
            [fullest.entries.max(1), fullest.value_bytes].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
        Layout { buckets, slots, fingerprint_bytes: self.fingerprint_bytes, value_bytes }
    }

    fn allows(&self, layout: &Layout) -> bool {
        layout.bucket_bytes() <= self.limits.max_value_bytes
            && PartSize::of(layout).charged_bytes <= self.limits.max_bytes_per_round
    }

    /// What this many parts with this layout cost; `None` if the layout exceeds a limit, or would have several shards.
    pub(crate) fn cost(&self, parts: usize, layout: &Layout) -> Option<ListCost> {
        let (plan, count) = (self.allows(layout).then(|| plan_of(layout))??, parts as u64);
        Some(ListCost {
            parts,
            query_bytes: plan.query_bytes(),
            answer_bytes: count * plan.answer_bytes(),
            hint_bytes: count * plan.hint_bytes(),
            download_bytes: count * plan.encoding_bytes(),
            memory_bytes: count * plan.matrix_bytes(),
            manifest_bytes: 0,
            cheaper_limit: None,
        })
    }

    /// The limit that would lower the cost. It compares two estimates, since a count differs from its estimate under any limit.
    pub(crate) fn cheaper_limit(&self) -> Option<CheaperLimit> {
        let raised = self.with_largest_parts();
        let (parts, layout) = raised.cheapest().filter(|(_, layout)| !self.allows(layout))?;
        let then = raised.cost(parts, &layout)?;
        let now = self.cheapest().and_then(|(parts, layout)| self.cost(parts, &layout))?;
        let saves = |figure: fn(&ListCost) -> u64| 100 * figure(&then) <= (100 - NOTABLE_SAVING_PERCENT) * figure(&now);
        (saves(ListCost::first_check_bytes) || saves(|cost| cost.memory_bytes)).then(|| CheaperLimit {
            max_bytes_per_round: ample_limit(&layout),
            first_check_bytes: then.first_check_bytes(),
            memory_bytes: then.memory_bytes,
        })
    }
}

/// A limit that allows parts with this layout, and leaves them room to grow.
pub(crate) fn ample_limit(layout: &Layout) -> u64 {
    let bytes = PartSize::of(layout).charged_bytes;
    (bytes + bytes / 4).next_multiple_of(1 << 20).min(MAX_PART_BYTES)
}

/// The most entries, and the most bytes of values, that any of these loads has.
pub(crate) fn fullest(loads: impl IntoIterator<Item = Load>) -> Load {
    loads.into_iter().fold(Load::default(), |most, load| Load {
        entries: most.entries.max(load.entries),
        value_bytes: most.value_bytes.max(load.value_bytes),
    })
}

/// The partitions whose entries belong to a part.
pub(crate) fn partitions_of(part: usize, parts: usize) -> RangeInclusive<u8> {
    let mut own = (0..=u8::MAX).filter(|partition| part_of(*partition, parts) == part);
    let first = own.next().expect("there are more partitions than parts");
    first..=own.next_back().unwrap_or(first)
}

/// Powers of two up to the least capacity of a round, and then every capacity, so that no row is wasted.
fn bucket_counts() -> impl Iterator<Item = u32> {
    let next = |buckets: &u64| Some(public_capacity(buckets + 1, None).ok()?.min(2 * buckets));
    iter::successors(Some(1), next).take_while(|buckets| *buckets <= MAX_BUCKETS).map(|buckets| buckets as u32)
}

/// The plan that the nodes will make for these buckets; `None` unless it has one shard.
fn plan_of(layout: &Layout) -> Option<Plan> {
    let values = ValueLayout::Fixed { bytes: layout.bucket_bytes().try_into().ok()? };
    let plan = Plan::with_hint_size(public_capacity(layout.buckets.into(), None).ok()?, values, 1, HintSize::Small);
    plan.ok().filter(|plan| plan.shape().shards() == 1)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const DEFAULT: RoundLimits = RoundLimits { max_value_bytes: 65_535, max_bytes_per_round: 256 << 20 };
    const RAISED: RoundLimits = RoundLimits { max_bytes_per_round: MAX_PART_BYTES, ..DEFAULT };

    fn cost(keys: u64, fingerprint_bytes: usize, limits: RoundLimits) -> ListCost {
        ListCost::of_bare_keys(keys, fingerprint_bytes, limits).expect("they fit")
    }

    proptest! {
        #![proptest_config(silhouette_fuzz::config(64))]

        /// Sizes are drawn by the parts that they fill, since the costly lists were those that nearly fill theirs. With more
        /// than twelve, a list may have no further part to turn to.
        ///
        /// Costs do not grow evenly, so a shorter list can take up to about 8 % more bytes. The planner also ignores memory.
        #[test]
        fn a_shorter_list_never_costs_much_more(
            filled_parts in prop_oneof![0.0001..1.0, 0.5..4.0, 4.0..11.0],
            growth in 1.0..1.1,
            fingerprint_bytes in 5_usize..=16,
            mebibytes in 16_u64..=1_400,
        ) {
            let limits = RoundLimits { max_bytes_per_round: mebibytes << 20, ..DEFAULT };
            let keys = filled_parts * limits.max_bytes_per_round as f64 / fingerprint_bytes as f64;
            let cost = |keys: f64| ListCost::of_bare_keys(keys as u64, fingerprint_bytes, limits).unwrap();
            let (shorter, longer) = (cost(keys), cost(keys * growth));
            prop_assert!(shorter.first_check_bytes() * 100 <= longer.first_check_bytes() * 110, "{shorter:?} {longer:?}");
            prop_assert!(shorter.memory_bytes * 100 <= longer.memory_bytes * 150, "{shorter:?} {longer:?}");
        }
    }

    #[test]
    fn a_list_that_nearly_fills_a_part_gets_two() {
        let cost = cost(24_500_000, 10, DEFAULT);
        assert!(cost.parts == 2 && cost.first_check_bytes() < 300_000 && cost.memory_bytes < 600_000_000, "{cost:?}");
    }

    #[test]
    fn large_lists_stay_within_their_bytes() {
        for (keys, limits, first, further) in [
            (100_000_000, DEFAULT, 300_000, 170_000),
            (1_000_000_000, RAISED, 900_000, 430_000),
            (2_000_000_000, RAISED, 1_500_000, 560_000),
        ] {
            let cost = cost(keys, 5, limits);
            assert!(cost.first_check_bytes() <= first && cost.further_check_bytes() <= further, "{keys}: {cost:?}");
        }
    }

    #[test]
    fn a_limit_is_suggested_only_if_it_helps_and_then_gives_what_it_promises() {
        assert_eq!(cost(1_000_000, 5, DEFAULT).cheaper_limit, None);
        assert_eq!(cost(1_000_000_000, 5, RAISED).cheaper_limit, None);
        let before = cost(500_000_000, 5, DEFAULT);
        let CheaperLimit { max_bytes_per_round, first_check_bytes, memory_bytes } = before.cheaper_limit.unwrap();
        let after = cost(500_000_000, 5, RoundLimits { max_bytes_per_round, ..DEFAULT });
        assert_eq!((after.first_check_bytes(), after.memory_bytes), (first_check_bytes, memory_bytes));
        assert!(first_check_bytes < before.first_check_bytes() && after.cheaper_limit.is_none());
    }
}
