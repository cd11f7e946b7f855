//! Decides which rounds and lists a client keeps: the current list of each series and the last few rounds, within a bound in bytes.

use std::{
    collections::{HashMap, VecDeque},
    sync::{Arc, Weak, atomic::Ordering},
};

use parking_lot::Mutex;
use silhouette_lists::{ChosenList, KnownList, ListChoice, PublicKey};
use silhouette_proto::MAX_ATTACHED_BYTES;

use super::{CachedRound, Shape};
use crate::{Agreement, Error, RoundSpec, RoundUid};

/// How many started rounds are remembered: far more than are read at a time, and only a few kilobytes.
const STARTED_ROUNDS: usize = 256;

/// How many rounds are kept besides the lists. A computation reads the latest round, and rarely the one before.
const RECENT_ROUNDS: usize = 4;

/// A program may have many small rounds under way, each of which must stay from its wait until its lookups. So further downloads are
/// kept, up to this many rounds ...
const SMALL_ROUNDS: usize = 64;
/// ... and this many bytes.
const SMALL_ROUNDS_BYTES: u64 = 8 << 20;

/// Room for the download of a hundred million keys.
const DEFAULT_BYTES: u64 = 1 << 30;

/// The rounds and lists that were read last.
#[derive(Debug)]
pub(crate) struct RoundCache {
    limit_bytes: u64,
    /// How many of the latest entries stay whatever their size.
    always_kept: usize,
    contents: Mutex<Contents>,
    /// The expected lookups of rounds that this client started, from its own specs; latest first.
    started: Mutex<VecDeque<(RoundUid, u32)>>,
}

#[derive(Debug, Default, Clone)]
struct Contents {
    /// The one that was read last comes first.
    entries: VecDeque<Entry>,
    /// By series, and by set of public keys.
    readers: HashMap<String, HashMap<Vec<PublicKey>, Reader>>,
}

#[derive(Debug, Clone)]
struct Entry {
    round: Arc<CachedRound>,
    is_list: bool,
}

/// What is known of a series to those that read it with one set of public keys.
#[derive(Debug, Default, Clone)]
struct Reader {
    /// The list that was last read or published.
    known: KnownList,
    /// The list that was last read, unless the series has been refused since.
    chosen: Option<Arc<ChosenList>>,
    /// Its data.
    round: Weak<CachedRound>,
    /// How often this client has changed the series.
    changes: u64,
}

/// A list that was chosen, with its data.
#[derive(Debug, Clone)]
pub(crate) struct CachedList {
    pub(crate) chosen: Arc<ChosenList>,
    pub(crate) round: Arc<CachedRound>,
}

/// The choice of a list for one lookup.
pub(super) struct Choice<'a> {
    pub(super) rules: ListChoice,
    series: &'a str,
    public_keys: &'a [PublicKey],
    /// The data of the list that was current at the beginning. A concurrent lookup may find a newer list, and drop this one.
    earlier: Option<Arc<CachedRound>>,
}

impl RoundCache {
    /// Creates a cache with this bound in bytes, or the default one.
    pub(crate) fn new(limit_bytes: Option<u64>) -> Self {
        Self {
            limit_bytes: limit_bytes.unwrap_or(DEFAULT_BYTES),
            always_kept: if limit_bytes.is_some() { 1 } else { RECENT_ROUNDS },
            contents: Mutex::default(),
            started: Mutex::default(),
        }
    }

    /// Remembers the expected lookups from the spec of a round that was started. Nodes take 0 for the default.
    pub(crate) fn note_started(&self, uid: RoundUid, expected_lookups: Option<u32>) {
        let expected_lookups = expected_lookups.filter(|keys| *keys > 0).unwrap_or(RoundSpec::DEFAULT_EXPECTED_LOOKUPS);
        let mut started = self.started.lock();
        if started.iter().all(|(known, _)| *known != uid) {
            started.push_front((uid, expected_lookups));
            started.truncate(STARTED_ROUNDS);
        }
    }

    /// Begins to choose the list of a series for a lookup.
    pub(super) fn begin_choice<'a>(&self, series: &'a str, public_keys: &'a [PublicKey], now_ms: u64) -> Choice<'a> {
        let reader = self.contents.lock().reader(series, public_keys).cloned().unwrap_or_default();
        let rules = ListChoice::new(series.to_owned(), public_keys.to_vec(), reader.known, now_ms).after(reader.chosen);
        Choice { rules, series, public_keys, earlier: reader.round.upgrade() }
    }

    /// Makes the chosen list the current one of its series, and drops its predecessor.
    pub(super) fn end_choice(&self, choice: &Choice<'_>, chosen: ChosenList) -> Result<CachedList, Error> {
        let shapes = chosen.shapes.iter().map(Shape::from_wire).collect::<Result<Vec<_>, _>>()?;
        let (last, others) = shapes.split_last().ok_or_else(|| Error::inconsistent("the list", "it has no part"))?;
        self.check_expected_lookups(last)?;

        let Contents { entries, readers } = &mut *self.contents.lock();
        let mut cached = entries.iter().map(|entry| &entry.round).chain(&choice.earlier);
        let round = cached.find(|round| round.has_parts(&shapes)).cloned();
        let list =
            CachedList { chosen: Arc::new(chosen), round: round.unwrap_or_else(|| CachedRound::new(last, others)) };
        list.round.parts().zip(&shapes).for_each(|(part, shape)| part.note_downloads(shape));

        let readers = readers.entry(choice.series.to_owned()).or_default();
        let reader = readers.entry(choice.public_keys.to_vec()).or_default();
        reader.known = choice.rules.to_remember(&list.chosen, &reader.known);
        if reader.known.round_id == list.chosen.round_id {
            reader.chosen = Some(Arc::clone(&list.chosen));
            let previous = std::mem::replace(&mut reader.round, Arc::downgrade(&list.round));
            let is_obsolete = readers.values().all(|reader| !reader.round.ptr_eq(&previous));
            entries.retain(|entry| {
                let is_dropped = is_obsolete && Arc::as_ptr(&entry.round) == previous.as_ptr();
                !is_dropped && !Arc::ptr_eq(&entry.round, &list.round)
            });
            entries.push_front(Entry { round: Arc::clone(&list.round), is_list: true });
        }
        Ok(list)
    }

    /// Records that a series was refused, so that its last list no longer answers in an outage.
    pub(crate) fn note_refusal(&self, series: &str, public_keys: &[PublicKey]) {
        if let Some(reader) = self.contents.lock().reader(series, public_keys) {
            reader.chosen = None;
        }
    }

    /// The list that was last read, if it is verified and downloaded.
    pub(crate) fn verified_copy(&self, series: &str, public_keys: &[PublicKey]) -> Option<CachedList> {
        let mut contents = self.contents.lock();
        let reader = contents.reader(series, public_keys)?;
        let list = CachedList { chosen: reader.chosen.clone()?, round: reader.round.upgrade()? };
        (list.chosen.verified && list.round.is_downloaded()).then_some(list)
    }

    /// The list that was last read, if it may be queried before a server has named it again.
    pub(crate) fn recent_list(&self, series: &str, public_keys: &[PublicKey], now_ms: u64) -> Option<CachedList> {
        let mut contents = self.contents.lock();
        let reader = contents.reader(series, public_keys)?;
        let chosen = reader.chosen.clone().filter(|chosen| reader.known.allows_early_query(chosen, now_ms))?;
        Some(CachedList { chosen, round: reader.round.upgrade()? })
    }

    /// Remembers a list that this client has put into service, for readers with these keys and all that have read the series.
    pub(crate) fn note_list(&self, series: &str, public_keys: &[PublicKey], round_id: &str) {
        let mut contents = self.contents.lock();
        let readers = contents.readers.entry(series.to_owned()).or_default();
        readers.entry(public_keys.to_vec()).or_default();
        for reader in readers.values_mut() {
            round_id.clone_into(&mut reader.known.round_id);
            reader.changes += 1;
        }
    }

    /// How often this client has replaced or deleted the list that these readers get.
    pub(crate) fn own_changes(&self, series: &str, public_keys: &[PublicKey]) -> u64 {
        self.contents.lock().reader(series, public_keys).map_or(0, |reader| reader.changes)
    }

    /// Forgets a round that this client has deleted, so that no lookup is answered from its download.
    pub(crate) fn forget(&self, uid: RoundUid) {
        let mut contents = self.contents.lock();
        for reader in contents.readers.values_mut().flat_map(HashMap::values_mut) {
            if reader.round.upgrade().is_some_and(|round| round.shape.uid() == uid) {
                (reader.chosen, reader.changes) = (None, reader.changes + 1);
            }
        }
        contents.entries.retain(|entry| entry.round.shape.uid() != uid);
    }

    /// Checks and caches a description that nodes have given with this agreement.
    pub(crate) fn accept(&self, shape: &Shape, agreement: Agreement) -> Result<Arc<CachedRound>, Error> {
        self.check_expected_lookups(shape)?;
        let cached = self.insert(shape);
        cached.is_agreed.fetch_or(agreement == Agreement::Majority, Ordering::Relaxed);
        Ok(cached)
    }

    /// Rejects a description whose expected lookups differ from the spec that the round was started with. Otherwise a
    /// malicious node could claim 1 and would see how many keys are looked up.
    fn check_expected_lookups(&self, shape: &Shape) -> Result<(), Error> {
        let found = shape.expected_lookups();
        let started = self.started.lock().iter().find(|(uid, _)| *uid == shape.uid()).copied();
        match started {
            Some((_, expected)) if expected != found && shape.table().is_some() => {
                let problem = format!("it expects {found} lookups, but the round was started with {expected}");
                Err(Error::inconsistent("the round's description", problem))
            }
            _ => Ok(()),
        }
    }

    /// Finds a cached round. If it is cached in both forms, its sorted records come first.
    pub(super) fn find(&self, uid: RoundUid, accepts_sorted: bool) -> Option<Arc<CachedRound>> {
        let mut contents = self.contents.lock();
        let mut find = |is_sorted| contents.find(|shape| (shape.uid(), shape.is_sorted()) == (uid, is_sorted));
        accepts_sorted.then(|| find(true)).flatten().or_else(|| find(false))
    }

    /// Caches a round, and drops the least recently used one. If the round is already cached with the same description,
    /// its data is kept.
    fn insert(&self, shape: &Shape) -> Arc<CachedRound> {
        let mut contents = self.contents.lock();
        if let Some(cached) = contents.find(|cached| cached.has_data_of(shape)) {
            cached.note_downloads(shape);
            return cached;
        }
        let (round, mut rounds, mut further_bytes) = (CachedRound::new(shape, &[]), 1, 0);
        contents.entries.retain(|Entry { round, is_list }| {
            if *is_list || (round.shape.uid(), round.shape.is_sorted()) == (shape.uid(), shape.is_sorted()) {
                return *is_list;
            }
            rounds += 1;
            if rounds <= RECENT_ROUNDS {
                return true;
            }
            further_bytes = round.bytes().saturating_add(further_bytes);
            round.is_downloaded() && rounds <= SMALL_ROUNDS && further_bytes <= SMALL_ROUNDS_BYTES
        });
        contents.entries.push_front(Entry { round: Arc::clone(&round), is_list: false });
        round
    }

    /// Whether the download of this round or list would fit into the cache by itself.
    pub(super) fn could_hold(&self, round: &Arc<CachedRound>) -> bool {
        round.download_bytes() <= self.limit_bytes
    }

    /// Whether one node may send a small round whole. It has to fit, and a client that believes only a majority does not let one node
    /// say what the round is.
    pub(crate) fn takes_small_rounds(&self, agreement: Agreement) -> bool {
        agreement == Agreement::AnyNode && MAX_ATTACHED_BYTES <= self.limit_bytes
    }

    /// Whether this many more bytes fit without an eviction.
    pub(super) fn has_room_for(&self, bytes: u64) -> bool {
        self.contents.lock().bytes().saturating_add(bytes) <= self.limit_bytes
    }

    /// Evicts what was read longest ago, until the rest fits. What is in use stays, since dropping it would free nothing.
    /// Returns whether the download of a current list was among the evicted.
    pub(super) fn make_room(&self) -> bool {
        let mut contents = self.contents.lock();
        let (mut bytes, mut evicted_download) = (contents.bytes(), false);
        for index in (self.always_kept..contents.entries.len()).rev() {
            let Entry { round, is_list } = &contents.entries[index];
            if bytes > self.limit_bytes && Arc::strong_count(round) == 1 {
                bytes = bytes.saturating_sub(round.bytes());
                evicted_download |= *is_list && round.is_downloaded();
                contents.entries.remove(index);
            }
        }
        evicted_download
    }

    /// Takes over the downloaded lists from the cache of the process that this one was forked from. A thread of that process
    /// may have held its lock, which would then never be released.
    pub(crate) fn inherit(&self, parent: &Self) {
        let Some(Contents { mut entries, mut readers }) = parent.contents.try_lock().as_deref().cloned() else {
            return;
        };
        entries.retain(|entry| entry.is_list && entry.round.is_downloaded());
        let detached: Vec<_> = entries.iter().map(|entry| entry.round.for_forked_process()).collect();
        for reader in readers.values_mut().flat_map(HashMap::values_mut) {
            let index = entries.iter().position(|entry| Arc::as_ptr(&entry.round) == reader.round.as_ptr());
            reader.round = index.map_or_else(Weak::new, |index| Arc::downgrade(&detached[index]));
        }
        let entries = detached.into_iter().map(|round| Entry { round, is_list: true }).collect();
        *self.contents.lock() = Contents { entries, readers };
    }
}

impl Contents {
    fn reader(&mut self, series: &str, public_keys: &[PublicKey]) -> Option<&mut Reader> {
        self.readers.get_mut(series)?.get_mut(public_keys)
    }

    /// Finds a round by its description, and counts it as read.
    fn find(&mut self, matches: impl Fn(&Shape) -> bool) -> Option<Arc<CachedRound>> {
        let index = self.entries.iter().position(|entry| matches(&entry.round.shape))?;
        let entry = self.entries.remove(index)?;
        let round = Arc::clone(&entry.round);
        self.entries.push_front(entry);
        Some(round)
    }

    fn bytes(&self) -> u64 {
        self.entries.iter().map(|entry| entry.round.bytes()).fold(0, u64::saturating_add)
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use silhouette_lists::ChoiceStep;
    use silhouette_proto::v1::GetShapeResponse;

    use super::*;
    use crate::retrieval::shape::tests::{shape, uid, wire};

    fn cached(cache: &RoundCache) -> Vec<u8> {
        let entries = &cache.contents.lock().entries;
        let seed = |entry: &Entry| (0..=u8::MAX).find(|seed| uid(*seed) == entry.round.shape.uid());
        entries.iter().filter_map(seed).collect()
    }

    /// Ends a choice with the list of this number, whose round has the number as its seed.
    fn choose(cache: &RoundCache, mut choice: Choice<'_>, number: u8) -> Arc<CachedRound> {
        let round_id = format!("{}/{number}", choice.series);
        let response = GetShapeResponse { shape: Some(wire(number, 1_000)), round_id, ..Default::default() };
        let Ok(ChoiceStep::Read(chosen)) = choice.rules.on_response(response) else { unreachable!("it is confirmed") };
        cache.end_choice(&choice, *chosen).expect("a list").round
    }

    fn read(cache: &RoundCache, series: &str, number: u8) -> Arc<CachedRound> {
        choose(cache, cache.begin_choice(series, &[], 0), number)
    }

    fn begin_download(cache: &RoundCache, round: &CachedRound) {
        round.encoding.start(|_| pending());
        cache.make_room();
    }

    #[test]
    fn the_least_recently_read_round_is_evicted_first() {
        let cache = RoundCache::new(None);
        (1..=4).for_each(|seed| _ = cache.insert(&shape(seed)));
        assert!(cache.find(uid(1), true).is_some());
        cache.insert(&shape(5));
        assert_eq!(cached(&cache), [5, 1, 4, 3]);
    }

    #[test]
    fn a_round_is_cached_once_whoever_may_download_it() {
        let cache = RoundCache::new(None);
        let first = cache.insert(&shape(1));
        let closed = silhouette_proto::v1::Shape {
            downloads: silhouette_proto::v1::Downloads::Forbidden.into(),
            ..wire(1, 1_000)
        };
        assert!(Arc::ptr_eq(&first, &cache.insert(&Shape::from_wire(&closed).expect("a description"))));
        assert_eq!(cached(&cache), [1]);
        assert_eq!(first.latest_shape().downloads(), crate::Downloads::Forbidden);
    }

    #[test]
    fn each_series_keeps_its_current_list_and_no_other() {
        let cache = RoundCache::new(None);
        (1..=6).for_each(|number| _ = read(&cache, &format!("series-{number}"), number));
        (11..=15).for_each(|seed| _ = cache.insert(&shape(seed)));
        read(&cache, "series-1", 7);
        assert_eq!(cached(&cache), [7, 15, 14, 13, 12, 6, 5, 4, 3, 2]);
    }

    #[test]
    fn a_lookup_that_is_overtaken_keeps_its_data_and_leaves_the_newer_list_in_place() {
        let cache = RoundCache::new(None);
        let first = Arc::downgrade(&read(&cache, "list", 1));
        let slow = cache.begin_choice("list", &[], 0);
        read(&cache, "list", 2);
        assert_eq!(Arc::as_ptr(&choose(&cache, slow, 1)), first.as_ptr());
        assert_eq!((cached(&cache), first.strong_count()), (vec![2], 0));
    }

    #[tokio::test]
    async fn transfers_count_towards_the_bound_and_lists_in_use_stay() {
        let cache = RoundCache::new(Some(3 * shape(1).encoding_bytes()));
        let in_use = read(&cache, "in-use", 1);
        begin_download(&cache, &in_use);
        for number in 2..=5 {
            assert_eq!(cache.has_room_for(shape(1).encoding_bytes()), number <= 3);
            begin_download(&cache, &read(&cache, &format!("series-{number}"), number));
        }
        assert_eq!(cached(&cache), [5, 4, 1]);
    }
}
