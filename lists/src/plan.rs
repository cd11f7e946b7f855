//! Divides a list into parts, and chooses the number and size of each part's buckets.

use std::{fmt, io, iter, ops::RangeInclusive};

use silhouette_pir::{
    HintSize, Plan,
    okvs::{ValueLayout, public_capacity},
};
use silhouette_proto::{MAX_LIST_PARTS, charged_bytes};
use thiserror::Error;

use crate::{
    FINGERPRINT_BYTES, KeyKind, List, SpillError,
    bucket::Layout,
    builder::Load,
    hash::{PartSalt, part_of},
};

/// With 10 bytes, a key that is not listed matches one of a few thousand slots with probability below 2^-64.
pub const DEFAULT_FINGERPRINT_BYTES: usize = 10;

/// The largest part, counted as a cluster counts the bytes of a round. A publisher that signs it needs 3.2 GiB. A
/// billion fingerprints of five bytes take four such parts.
const MAX_PART_BYTES: u64 = 1_400 << 20;

/// The most buckets to consider. No round of one shard has this many rows.
const MAX_BUCKETS: u64 = 1 << 19;

/// From this many bare keys in a part on, its fullest bucket is bounded instead of counted. That saves hashing them once more,
/// and adds about 2 % to the buckets.
const BOUNDED_FROM: u64 = if cfg!(test) { 10_000 } else { 1 << 24 };

/// A download gets a warning if it is this many times as large as its entries. Short values need a factor of two to four.
const NOTABLE_PADDING_FACTOR: u64 = 10;

/// Smaller downloads get no such warning, since even a list of one entry is padded to the least capacity of a round.
const NOTABLE_DOWNLOAD_BYTES: u64 = 10_000_000;

/// What a cluster allows in a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoundLimits {
    /// The longest value, and so the longest bucket.
    pub max_value_bytes: u64,
    /// The size of a round, and so of a part.
    pub max_bytes_per_round: u64,
}

/// Why a list cannot be put into buckets.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum FillError {
    /// Fingerprints cannot have this length.
    #[error("a fingerprint must have 5 to 16 bytes, not {0}")]
    FingerprintBytes(usize),
    /// Some bucket would be longer than a value may be.
    #[error(
        "the list does not fit into {MAX_LIST_PARTS} parts with buckets of {max_bytes} bytes, the cluster's limit for a value \
         (its longest value has {longest_value} bytes); publish fewer entries, shorter values or fingerprints or fewer very \
         deep names, or publish without --keys"
    )]
    TooLarge {
        /// The limit.
        max_bytes: u64,
        /// The length of the list's longest value.
        longest_value: usize,
    },
    /// The list would fit if rounds could be larger.
    #[error(
        "the list exceeds the cluster's limits, and nothing was uploaded; an administrator can raise them with `silhouettectl \
         cluster limits max_bytes_per_round={max_bytes_per_round}`. Each node needs about {} MiB of memory to serve the list, \
         and {} MiB to replace it",
        served_bytes.div_ceil(1 << 20),
        (2 * served_bytes + 3 * max_bytes_per_round / 2).div_ceil(1 << 20)
    )]
    RoundsTooSmall {
        /// A limit with which the list has the fewest parts, and so the cheapest lookups.
        max_bytes_per_round: u64,
        /// The memory that all parts take on a node.
        served_bytes: u64,
    },
    /// The list's temporary file has failed.
    #[error(transparent)]
    Spill(#[from] SpillError),
    /// The system has no memory for the buckets of a part.
    #[error("cannot allocate the memory for a part of the list: {0}")]
    Memory(io::Error),
    /// The system provides no randomness.
    #[error("the operating system provided no random bytes")]
    Randomness(#[from] getrandom::Error),
}

/// A list whose parts are known to fit the cluster's limits. Its buckets are [filled](Self::fill) one part at a time.
pub struct ListPlan {
    pub(crate) planner: Planner,
    pub(crate) parts: Vec<PartPlan>,
}

/// The salt of a part, and dimensions that hold its entries under that salt.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PartPlan {
    pub(crate) salt: PartSalt,
    pub(crate) layout: Layout,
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

impl ListPlan {
    /// The size of each part.
    pub fn parts(&self) -> Vec<PartSize> {
        self.parts.iter().map(|part| PartSize::of(&part.layout)).collect()
    }

    /// What [`Manifest::false_hit_rate`](crate::Manifest::false_hit_rate) will be.
    pub fn false_hit_rate(&self) -> f64 {
        self.parts.iter().map(|part| part.layout.false_hit_rate()).fold(0.0, f64::max)
    }

    /// A warning if the padding of values makes the download many times as large as the entries.
    pub fn padding_warning(&self) -> Option<String> {
        let list = &self.planner.list;
        let load = list.load_of(0..=u8::MAX);
        let entry_bytes = load.entries * self.parts.first()?.layout.slot_bytes() as u64 + load.value_bytes;
        let plans = self.parts.iter().filter_map(|part| plan_of(&part.layout));
        let download_bytes: u64 = plans.map(|plan| plan.encoding_bytes()).sum();
        let longest = *list.value_lengths().end();
        // Without values, padding comes from the cluster's limits, and the advice would not help.
        if longest == 0 || download_bytes < NOTABLE_DOWNLOAD_BYTES.max(NOTABLE_PADDING_FACTOR * entry_bytes) {
            return None;
        }
        let [entries, download] = [entry_bytes, download_bytes].map(|bytes| bytes as f64 / 1e6);
        Some(format!(
            "the entries take {entries:.1} MB, but the list is a download of {download:.0} MB, since every bucket is padded to \
             the size of the fullest; to make downloads and lookups smaller, shorten the values, of which the longest has \
             {longest} bytes"
        ))
    }
}

impl fmt::Debug for ListPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ListPlan").field("parts", &self.parts()).finish_non_exhaustive()
    }
}

impl List {
    /// Divides the list into as few parts as the limits allow. Each gets as many buckets as make a new reader's lookup cheapest.
    pub fn plan(self, fingerprint_bytes: usize, limits: RoundLimits) -> Result<ListPlan, FillError> {
        if !FINGERPRINT_BYTES.contains(&fingerprint_bytes) {
            return Err(FillError::FingerprintBytes(fingerprint_bytes));
        }
        let limits = RoundLimits {
            // The start and length of a value have two bytes.
            max_value_bytes: limits.max_value_bytes.min(u16::MAX.into()),
            max_bytes_per_round: limits.max_bytes_per_round.min(MAX_PART_BYTES),
        };
        let mut planner = Planner { list: self, fingerprint_bytes, limits };
        if let Some(parts) = planner.plan_parts()? {
            return Ok(ListPlan { planner, parts });
        }
        planner.limits.max_bytes_per_round = MAX_PART_BYTES;
        let parts = planner.plan_parts()?.ok_or_else(|| planner.too_large())?;
        let largest = parts.iter().map(|part| PartSize::of(&part.layout).charged_bytes).max().unwrap_or(0);
        Err(FillError::RoundsTooSmall {
            // With room for the list to grow.
            max_bytes_per_round: (largest + largest / 4).next_multiple_of(1 << 20).min(MAX_PART_BYTES),
            served_bytes: parts.iter().filter_map(|part| plan_of(&part.layout)).map(|plan| plan.matrix_bytes()).sum(),
        })
    }
}

/// A list, and what its layout depends on.
pub(crate) struct Planner {
    pub(crate) list: List,
    pub(crate) fingerprint_bytes: usize,
    limits: RoundLimits,
}

impl Planner {
    /// The fewest parts that fit the limits; `None` if there would be too many.
    fn plan_parts(&self) -> Result<Option<Vec<PartPlan>>, FillError> {
        for parts in 1..=MAX_LIST_PARTS {
            let plans = (0..parts).map_while(|part| self.plan_part(partitions_of(part, parts)).transpose());
            let plans = plans.collect::<Result<Vec<_>, _>>()?;
            if plans.len() == parts {
                return Ok(Some(plans));
            }
        }
        Ok(None)
    }

    /// Draws a salt, ranks the numbers of buckets by an estimate, and takes the first for which the entries really fit.
    pub(crate) fn plan_part(&self, partitions: RangeInclusive<u8>) -> Result<Option<PartPlan>, FillError> {
        let mut salt = PartSalt([0; 32]);
        getrandom::fill(&mut salt.0)?;
        let load = self.list.load_of(partitions.clone());
        let is_bounded = self.list.kind != KeyKind::Domain && load.value_bytes == 0 && load.entries >= BOUNDED_FROM;
        // The fullest of thousands of buckets is about four standard deviations above the mean. One of 100,000 exceeds 5.5 in
        // about one part of 300, which then gets a new salt.
        let estimate = |buckets| self.estimate(load, buckets, if is_bounded { 5.5 } else { 4.0 });
        let mut ranked: Vec<_> =
            bucket_counts().filter_map(|buckets| Some((self.cost(&estimate(buckets))?, buckets))).collect();
        ranked.sort_unstable();
        let Some(&(_, best)) = ranked.first() else { return Ok(None) };
        if is_bounded {
            return Ok(Some(PartPlan { salt, layout: estimate(best) }));
        }
        let mut spots = Vec::with_capacity(load.entries as usize);
        self.list.for_each(partitions, |entry| spots.push((salt.place(entry.group).spot, entry.value.len())))?;
        let mut layouts = ranked.into_iter().map(|(_, buckets)| self.exact_layout(&spots, buckets));
        Ok(layouts.find(|layout| self.cost(layout).is_some()).map(|layout| PartPlan { salt, layout }))
    }

    fn estimate(&self, load: Load, buckets: u32, deviations: f64) -> Layout {
        let mean = load.entries as f64 / f64::from(buckets);
        let slots = (mean + deviations * mean.sqrt()).min(load.entries as f64);
        let value_bytes = slots * load.value_bytes as f64 / load.entries.max(1) as f64;
        let longest_value = load.value_bytes.min(*self.list.value_lengths().end() as u64);
        self.layout(buckets, Load { entries: slots as u64, value_bytes: longest_value.max(value_bytes.ceil() as u64) })
    }

    /// The layout for entries with these spots and lengths of values.
    fn exact_layout(&self, spots: &[(u64, usize)], buckets: u32) -> Layout {
        let (empty, mut loads) = (self.layout(buckets, Load::default()), vec![Load::default(); buckets as usize]);
        for (spot, value_bytes) in spots {
            let load = &mut loads[empty.bucket_of(*spot) as usize];
            load.entries += 1;
            load.value_bytes += *value_bytes as u64;
        }
        let most = |of: fn(&Load) -> u64| loads.iter().map(of).max().unwrap_or(0);
        self.layout(buckets, Load { entries: most(|load| load.entries), value_bytes: most(|load| load.value_bytes) })
    }

    fn layout(&self, buckets: u32, fullest: Load) -> Layout {
        let [slots, value_bytes] =
            [fullest.entries.max(1), fullest.value_bytes].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
        Layout { buckets, slots, fingerprint_bytes: self.fingerprint_bytes, value_bytes }
    }

    /// The bytes that a new reader transfers; `None` if the layout exceeds a limit.
    fn cost(&self, layout: &Layout) -> Option<u64> {
        let fits = layout.bucket_bytes() <= self.limits.max_value_bytes
            && PartSize::of(layout).charged_bytes <= self.limits.max_bytes_per_round;
        let plan = fits.then(|| plan_of(layout))??;
        Some(plan.encoding_bytes().min(plan.hint_bytes() + plan.query_bytes() + plan.answer_bytes()))
    }

    pub(crate) const fn too_large(&self) -> FillError {
        FillError::TooLarge { max_bytes: self.limits.max_value_bytes, longest_value: *self.list.value_lengths().end() }
    }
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
