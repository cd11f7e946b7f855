//! Chooses the number of buckets for a list, and fills them.

use std::{fmt, iter};

use silhouette_pir::{
    HintSize, Plan,
    okvs::{ValueLayout, public_capacity},
};
use thiserror::Error;

use crate::{
    List, ManifestDraft,
    bucket::{Layout, Part, SPAN_BYTES, bucket_key},
    builder::Entry,
    hash::{PartSalt, xor},
    merkle::Tree,
};

/// With 10 bytes, a key that is not listed matches one of a few thousand slots with probability below 2^-64.
const FINGERPRINT_BYTES: usize = 10;

/// The most buckets to consider. No round of one shard has this many rows.
const MAX_BUCKETS: u64 = 1 << 19;

/// Why a list cannot be put into buckets.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum FillError {
    /// Some bucket would be longer than a value may be.
    #[error(
        "the list does not fit into buckets of {max_bytes} bytes, the cluster's limit for a value (its longest value has \
         {longest_value} bytes); publish fewer entries, shorter values or fewer very deep names, or publish without --keys"
    )]
    TooLarge {
        /// The limit.
        max_bytes: u32,
        /// The length of the list's longest value.
        longest_value: usize,
    },
    /// The system provides no randomness.
    #[error("the operating system provided no random bytes")]
    Randomness(#[from] getrandom::Error),
}

/// The buckets of a list, which are published as the pairs of a round.
pub struct Buckets {
    layout: Layout,
    /// The slots and values of all buckets.
    contents: Vec<u8>,
    tree: Tree,
}

impl Buckets {
    /// The length of each bucket, in bytes.
    pub const fn bucket_bytes(&self) -> u32 {
        self.layout.bucket_bytes() as u32
    }

    /// The round's keys and values.
    pub fn pairs(&self) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
        (0..).zip(self.contents.chunks_exact(self.layout.content_bytes() as usize)).map(|(number, content)| {
            let mut bucket = content.to_vec();
            bucket.extend(self.tree.path(number).flatten());
            (bucket_key(number), bucket)
        })
    }
}

impl fmt::Debug for Buckets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Buckets").field("layout", &self.layout).finish_non_exhaustive()
    }
}

impl List {
    /// Puts the entries into buckets of at most `max_bytes`, as many as make a new reader's lookup cheapest.
    pub fn into_buckets(self, max_bytes: u32) -> Result<(Buckets, ManifestDraft), FillError> {
        let mut salt = PartSalt([0; 32]);
        getrandom::fill(&mut salt.0)?;
        let group = |(index, entry): (usize, &Entry)| self.groups.get(index).copied().unwrap_or(entry.key);
        let spots: Vec<_> = self.entries.iter().enumerate().map(|entry| salt.place(group(entry)).spot).collect();
        let layout = self.choose_layout(&spots, max_bytes)?;

        let mut members = vec![Vec::new(); layout.buckets as usize];
        for (index, spot) in (0_u32..).zip(spots) {
            members[layout.bucket_of(spot) as usize].push(index);
        }
        let content_bytes = layout.content_bytes() as usize;
        let mut contents = vec![0; members.len() * content_bytes];
        getrandom::fill(&mut contents)?;
        for (content, members) in contents.chunks_exact_mut(content_bytes).zip(members) {
            self.fill(&layout, &salt, content, members.into_iter().map(|index| self.entries[index as usize]));
        }
        let tree = Tree::new(&salt, contents.chunks_exact(content_bytes));
        let draft = ManifestDraft::new(self, Part { layout, salt, root: tree.root });
        Ok((Buckets { layout, contents, tree }, draft))
    }

    /// Writes entries over the random content of a bucket. Sorting then hides which slots are random.
    fn fill(&self, layout: &Layout, salt: &PartSalt, content: &mut [u8], entries: impl Iterator<Item = Entry>) {
        let (slots, values) = content.split_at_mut(layout.slots as usize * layout.slot_bytes());
        let mut start = 0;
        for (slot, entry) in slots.chunks_exact_mut(layout.slot_bytes()).zip(entries) {
            let (placement, value) = (salt.place(entry.key), self.values.get(entry.position));
            let (fingerprint, span) = slot.split_at_mut(FINGERPRINT_BYTES);
            fingerprint.copy_from_slice(&placement.fingerprint[..FINGERPRINT_BYTES]);
            if !span.is_empty() {
                span.copy_from_slice([start as u16, value.len() as u16].map(u16::to_le_bytes).as_flattened());
                xor(span, &placement.span_mask);
                values[start..][..value.len()].copy_from_slice(&salt.mask(entry.key, value));
                start += value.len();
            }
        }
        if values.is_empty() {
            slots.as_chunks_mut::<FINGERPRINT_BYTES>().0.sort_unstable();
        } else {
            slots.as_chunks_mut::<{ FINGERPRINT_BYTES + SPAN_BYTES }>().0.sort_unstable();
        }
    }

    /// Ranks the numbers of buckets by an estimate, and takes the first for which the entries really fit.
    fn choose_layout(&self, spots: &[u64], max_bytes: u32) -> Result<Layout, FillError> {
        // The start and length of a value have two bytes.
        let max_bytes = max_bytes.min(u16::MAX.into());
        let (total, longest_value) =
            self.values().fold((0, 0), |(sum, most), value| (sum + value.len(), value.len().max(most)));
        let estimate = |buckets: u32| {
            // The fullest of thousands of buckets is about four standard deviations above the mean.
            let mean = self.entries.len() as f64 / f64::from(buckets);
            let slots = (mean + 4.0 * mean.sqrt()).min(self.entries.len() as f64);
            let value_bytes = (slots * total as f64 / self.entries.len().max(1) as f64).max(longest_value as f64);
            layout(buckets, slots as u32, value_bytes.ceil() as usize)
        };
        let cost = |layout: &Layout| first_lookup_bytes(layout, max_bytes);
        let mut ranked: Vec<_> =
            bucket_counts().filter_map(|buckets| Some((cost(&estimate(buckets))?, buckets))).collect();
        ranked.sort_unstable();
        let mut layouts = ranked.into_iter().map(|(_, buckets)| self.exact_layout(spots, buckets));
        layouts.find(|layout| cost(layout).is_some()).ok_or(FillError::TooLarge { max_bytes, longest_value })
    }

    fn exact_layout(&self, spots: &[u64], buckets: u32) -> Layout {
        let empty = layout(buckets, 0, 0);
        let mut loads = vec![(0, 0); buckets as usize];
        for (spot, value) in spots.iter().zip(self.values()) {
            let (slots, value_bytes) = &mut loads[empty.bucket_of(*spot) as usize];
            *slots += 1;
            *value_bytes += value.len();
        }
        let (slots, value_bytes) =
            loads.into_iter().fold((0, 0), |most, load| (load.0.max(most.0), load.1.max(most.1)));
        layout(buckets, slots, value_bytes)
    }
}

fn layout(buckets: u32, slots: u32, value_bytes: usize) -> Layout {
    let value_bytes = u32::try_from(value_bytes).unwrap_or(u32::MAX);
    Layout { buckets, slots: slots.max(1), fingerprint_bytes: FINGERPRINT_BYTES, value_bytes }
}

/// Powers of two up to the least capacity of a round, and then every capacity, so that no row is wasted.
fn bucket_counts() -> impl Iterator<Item = u32> {
    let next = |buckets: &u64| Some(public_capacity(buckets + 1, None).ok()?.min(2 * buckets));
    iter::successors(Some(1), next).take_while(|buckets| *buckets <= MAX_BUCKETS).map(|buckets| buckets as u32)
}

/// What a new reader transfers, by the plan that the nodes will make; `None` if the buckets are too long, or the plan has more
/// than one shard.
fn first_lookup_bytes(layout: &Layout, max_bytes: u32) -> Option<u64> {
    let bytes = u32::try_from(layout.bucket_bytes()).ok().filter(|bytes| *bytes <= max_bytes)?;
    let capacity = public_capacity(layout.buckets.into(), None).ok()?;
    let plan = Plan::with_hint_size(capacity, ValueLayout::Fixed { bytes }, 1, HintSize::Small).ok()?;
    let by_query = plan.hint_bytes() + plan.query_bytes() + plan.answer_bytes();
    (plan.shape().shards() == 1).then(|| by_query.min(plan.encoding_bytes()))
}
