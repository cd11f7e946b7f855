//! Divides a list into parts, and checks that its entries fit the cheapest layout.

use std::{array, fmt, io, iter, ops::RangeInclusive};

use silhouette_proto::MAX_LIST_PARTS;
use thiserror::Error;

use crate::{
    FINGERPRINT_BYTES, KeyKind, List, ListCost, Manifest, PartSize, RoundLimits, SpillError,
    bucket::Layout,
    hash::PartSalt,
    list::Load,
    sizing::{Candidates, Sizing, ample_limit, fullest, partitions_of},
};

/// With 10 bytes, a key that is not listed matches one of a few thousand slots with probability below 2^-64.
pub const DEFAULT_FINGERPRINT_BYTES: usize = 10;

/// In a list with holes, any slot may be one. Salts and buckets are public, so a listed site could search offline for a subdomain
/// or URL that matches a slot, and would then be "not listed". That takes about 2^29 tries with five bytes, and 2^69 with ten.
const MIN_FINGERPRINT_BYTES_WITH_HOLES: usize = 10;

/// How many salts a part tries before it takes a layout of its own, with which the list needs a query for each part.
const SALTS_PER_LAYOUT: usize = 16;

/// How many numbers of buckets are compared each time that the entries are hashed. Neighbours differ by up to 9 %.
const COUNTED_AT_ONCE: usize = 12;

/// A download gets a warning if it is this many times as large as its entries. Short values need a factor of two to four.
const NOTABLE_PADDING_FACTOR: u64 = 10;

/// Smaller downloads get no such warning, since even a list of one entry is padded to the least capacity of a round.
const NOTABLE_DOWNLOAD_BYTES: u64 = 10_000_000;

/// Less memory than this gets no warning when it doubles. The layouts of short lists vary that much by chance.
const NOTABLE_MEMORY_BYTES: u64 = 32 << 20;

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
        /// A limit with which the list has the cheapest lookups.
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
    cost: ListCost,
}

/// The salt of a part, and dimensions that hold its entries under that salt.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PartPlan {
    pub(crate) salt: PartSalt,
    pub(crate) layout: Layout,
}

impl ListPlan {
    /// The size of each part.
    pub fn parts(&self) -> Vec<PartSize> {
        self.parts.iter().map(|part| PartSize::of(&part.layout)).collect()
    }

    /// The length of its fingerprints, which may be more than was [asked for](List::plan).
    pub const fn fingerprint_bytes(&self) -> usize {
        self.planner.fingerprint_bytes
    }

    /// What the list will cost.
    pub const fn cost(&self) -> ListCost {
        self.cost
    }

    /// Whether it has several parts. They are to answer the same queries, so their rounds must have one seed.
    pub const fn shares_queries(&self) -> bool {
        self.parts.len() > 1
    }

    /// What [`Manifest::false_hit_rate`] will be.
    pub fn false_hit_rate(&self) -> f64 {
        self.parts.iter().map(|part| part.layout.false_hit_rate()).fold(0.0, f64::max)
            * self.planner.list.kind().chances()
    }

    /// A warning if a check or the memory costs over twice as much as in an earlier list, even allowing for more entries
    /// and longer fingerprints.
    pub fn cost_warning(&self, earlier: &Manifest) -> Option<String> {
        let (list, now) = (&self.planner.list, self.cost);
        let layout = earlier.parts.first()?.layout;
        let before = self.planner.sizing.with_largest_parts().cost(earlier.parts.len(), &layout)?;
        let more_entries = (list.summary().entries as f64 / earlier.entries() as f64).max(1.0);
        let growth = more_entries * (self.fingerprint_bytes() as f64 / layout.fingerprint_bytes as f64).max(1.0);
        let has_doubled = |[before, now]: [u64; 2]| now as f64 > 2.0 * growth * before as f64;
        let before = ListCost { manifest_bytes: earlier.envelope().len() as u64, ..before };
        let check = [before, now].map(|cost| cost.manifest_bytes + cost.first_check_bytes());
        let memory = [before, now].map(|cost| cost.memory_bytes);
        (has_doubled(check) || has_doubled(memory) && now.memory_bytes > NOTABLE_MEMORY_BYTES).then(|| {
            let ([old_check, check], [old_memory, memory]) =
                (check.map(|bytes| bytes.div_ceil(1_000)), memory.map(|bytes| bytes.div_ceil(1 << 20)));
            let suspect = list.costliest_entry().map(|entry| format!("; the largest entry is {entry}")).unwrap_or_default();
            format!(
                "the list costs far more than the one in service: {check} KB for a check instead of {old_check}, and {memory} MiB \
                 of memory instead of {old_memory}; look for a wide range, a long value or very deep entries{suspect}"
            )
        })
    }

    /// A warning if the padding of values makes the download many times as large as the entries.
    pub fn padding_warning(&self) -> Option<String> {
        let list = &self.planner.list;
        let load = list.load_of(0..=u8::MAX);
        let entry_bytes = load.entries * self.parts.first()?.layout.slot_bytes() as u64 + load.value_bytes;
        let download_bytes = self.cost.download_bytes;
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
    /// Chooses the numbers of parts and buckets that make a new reader's lookup cheapest within the limits. A list with
    /// exceptions within its entries gets fingerprints of at least ten bytes.
    pub fn plan(self, fingerprint_bytes: usize, limits: RoundLimits) -> Result<ListPlan, FillError> {
        if !FINGERPRINT_BYTES.contains(&fingerprint_bytes) {
            return Err(FillError::FingerprintBytes(fingerprint_bytes));
        }
        let fingerprint_bytes = if self.index.has_holes {
            fingerprint_bytes.max(MIN_FINGERPRINT_BYTES_WITH_HOLES)
        } else {
            fingerprint_bytes
        };
        let loads = array::from_fn(|partition| self.load_of(partition as u8..=partition as u8));
        let has_groups = !matches!(self.kind(), KeyKind::Text | KeyKind::Hex | KeyKind::Host);
        let sizing = Sizing::new(&loads, *self.value_lengths().end() as u64, has_groups, fingerprint_bytes, limits);
        let mut planner = Planner { list: self, fingerprint_bytes, sizing };
        let mut planned = planner.plan_parts()?;
        if planned.is_none() && planner.sizing.is_bounded {
            // A list that nearly fills all parts may still fit if its entries are counted.
            planner.sizing.is_bounded = false;
            planned = planner.plan_parts()?;
            planner.sizing.is_bounded = true;
        }
        if let Some((parts, cost)) = planned {
            let manifest_bytes = planner.manifest_bytes(parts.len());
            let cost = ListCost { cheaper_limit: planner.sizing.cheaper_limit(), manifest_bytes, ..cost };
            return Ok(ListPlan { planner, parts, cost });
        }
        planner.sizing = planner.sizing.with_largest_parts();
        let (parts, cost) = planner.plan_parts()?.ok_or_else(|| planner.too_large())?;
        Err(FillError::RoundsTooSmall {
            max_bytes_per_round: ample_limit(&parts[0].layout),
            served_bytes: cost.memory_bytes,
        })
    }
}

/// A list, and what its layout depends on.
pub(crate) struct Planner {
    pub(crate) list: List,
    pub(crate) fingerprint_bytes: usize,
    sizing: Sizing,
}

impl Planner {
    /// The cheapest parts that fit the limits; `None` if there would be too many.
    fn plan_parts(&self) -> Result<Option<(Vec<PartPlan>, ListCost)>, FillError> {
        let mut best: Option<(Vec<PartPlan>, ListCost)> = None;
        for Candidates { parts, layouts, score } in self.sizing.candidates() {
            let is_cheaper = |score| best.as_ref().is_none_or(|(_, cost)| score < cost.score());
            if !is_cheaper(score) {
                break;
            }
            let salts = (0..parts).map(|_| self.draw_salt()).collect::<Result<Vec<_>, _>>()?;
            let fitting = if self.sizing.is_bounded { vec![layouts[0]] } else { self.count(&salts, &layouts)? };
            let costs = fitting.iter().filter_map(|layout| Some((*layout, self.sizing.cost(parts, layout)?)));
            let cheapest = costs.min_by_key(|(_, cost)| cost.score());
            if let Some((layout, cost)) = cheapest.filter(|(_, cost)| is_cheaper(cost.score())) {
                best = Some((salts.into_iter().map(|salt| PartPlan { salt, layout }).collect(), cost));
            }
            // No limit was in the way, so the entries would exceed the estimates of the others just as much.
            if fitting.first().is_some_and(|layout| layout.buckets == layouts[0].buckets) {
                break;
            }
        }
        Ok(best)
    }

    /// Counts the entries in these numbers of buckets, a few at a time, until all parts really fit some. Returns the layouts
    /// that then hold them.
    fn count(&self, salts: &[PartSalt], estimates: &[Layout]) -> Result<Vec<Layout>, FillError> {
        // Without groups, the best estimate is almost always the best count.
        let (first, others) = estimates.split_at(usize::from(!self.sizing.has_groups));
        for batch in iter::once(first).chain(others.chunks(COUNTED_AT_ONCE)) {
            let mut fitting: Vec<_> = batch.iter().map(|estimate| (estimate.buckets, Load::default())).collect();
            for (part, salt) in salts.iter().enumerate() {
                if fitting.is_empty() {
                    break;
                }
                let loads =
                    self.fullest_buckets(partitions_of(part, salts.len()), salt, fitting.iter().map(|each| each.0))?;
                for ((_, most), load) in fitting.iter_mut().zip(loads) {
                    *most = fullest([*most, load]);
                }
                fitting.retain(|(buckets, most)| self.sizing.cost(1, &self.sizing.layout(*buckets, *most)).is_some());
            }
            if !fitting.is_empty() {
                return Ok(fitting.into_iter().map(|(buckets, most)| self.sizing.layout(buckets, most)).collect());
            }
        }
        Ok(Vec::new())
    }

    /// What the fullest bucket of a part gets under a salt, for each of these numbers of buckets.
    fn fullest_buckets(
        &self,
        partitions: RangeInclusive<u8>,
        salt: &PartSalt,
        counts: impl Iterator<Item = u32>,
    ) -> Result<Vec<Load>, FillError> {
        let empty = |buckets| (self.sizing.layout(buckets, Load::default()), vec![Load::default(); buckets as usize]);
        let mut tallies: Vec<_> = counts.map(empty).collect();
        self.list.for_each(partitions, |entry| {
            let spot = salt.place(entry.group).spot;
            for (layout, loads) in &mut tallies {
                loads[layout.bucket_of(spot) as usize].add(entry.value);
            }
        })?;
        Ok(tallies.into_iter().map(|(_, loads)| fullest(loads)).collect())
    }

    /// Draws new salts for a part until its entries fit the layout that all parts have. If none does, its buckets grow.
    pub(crate) fn salt_again(&self, partitions: &RangeInclusive<u8>, layout: Layout) -> Result<PartPlan, FillError> {
        let mut grown = None;
        for _ in 0..SALTS_PER_LAYOUT {
            let salt = self.draw_salt()?;
            let most = fullest(self.fullest_buckets(partitions.clone(), &salt, iter::once(layout.buckets))?);
            let needed = self.sizing.layout(layout.buckets, most);
            if needed.slots <= layout.slots && needed.value_bytes <= layout.value_bytes {
                return Ok(PartPlan { salt, layout });
            }
            grown = self.sizing.cost(1, &needed).map(|_| PartPlan { salt, layout: needed }).or(grown);
        }
        grown.ok_or_else(|| self.too_large())
    }

    /// About how long the signed manifest will be.
    fn manifest_bytes(&self, parts: usize) -> u64 {
        const FIXED_BYTES: usize = 240;
        const PART_BYTES: usize = 270;
        const SOURCE_BYTES: usize = 14;
        let sources = self.list.recorded_sources(None).len();
        (FIXED_BYTES + parts * PART_BYTES + sources * SOURCE_BYTES + self.list.index.crowded.to_bytes().len()) as u64
    }

    const fn too_large(&self) -> FillError {
        let (max_bytes, longest_value) = (self.sizing.limits.max_value_bytes, *self.list.value_lengths().end());
        FillError::TooLarge { max_bytes, longest_value }
    }

    fn draw_salt(&self) -> Result<PartSalt, getrandom::Error> {
        self.list.randomness.salt().map(PartSalt)
    }
}
