//! Looks up keys in all parts of a list at once.

use std::sync::Arc;

use futures_util::future::try_join_all;
use parking_lot::Mutex;

use super::{
    CachedList, CachedRound, Delivery, GetMany, Mode, Retrieval, Source, lookups::Parts, plan, queries::Share,
};
use crate::{Error, Progress};

impl CachedList {
    /// Whether this many lookups in a hashed list would take queries, and need neither a hint nor a download first.
    pub(crate) fn needs_only_queries(&self, lookups: u64, mode: Mode) -> bool {
        let rounds = if self.chosen.shares_queries() { self.round.parts().count() } else { 1 };
        self.round.parts().all(|part| {
            part.decryptor.get().is_some()
                && (mode == Mode::Pir || part.encoding.get().is_none())
                && plan(&part.latest_shape(), Some(rounds), 0, lookups, mode) == Retrieval::Queries
        })
    }
}

/// Makes the requests for each part's keys, and decrypts nothing.
///
/// `keys` has the keys of each part, or only one set of keys if all parts answer the same queries.
pub(crate) async fn ask_parts(
    source: &Source,
    list: &Arc<CachedRound>,
    keys: Vec<Vec<Vec<u8>>>,
    exactly: Option<u32>,
    mode: Mode,
    observe: impl FnMut(Progress) + Send,
) -> Result<Vec<Delivery>, Error> {
    let progress = &Mutex::new((vec![None::<Progress>; keys.len()], observe));
    let report = |part: usize, own: Progress| {
        let (all, observe) = &mut *progress.lock();
        all[part] = Some(own);
        let add = |sum: Progress, each: &Option<Progress>| {
            each.map(|each| Progress { done: sum.done + each.done, total: sum.total + each.total })
        };
        // The total is known only once every part has reported its own.
        if let Some(sum) = all.iter().try_fold(Progress { done: 0, total: 0 }, add) {
            observe(sum);
        }
    };
    let share = Share::among(keys.len(), &source.network);
    let mut requests = Vec::new();
    let all: Vec<_> = list.parts().cloned().collect();
    let targets = all.chunks(if keys.len() == 1 { all.len() } else { 1 });
    for (index, (rounds, keys)) in targets.zip(keys).enumerate() {
        let parts = Parts { rounds: rounds.to_vec(), list: Arc::clone(list), share: Arc::clone(&share) };
        let lookups = GetMany::in_parts(source.clone(), parts, keys, exactly).mode(mode);
        let mut lookups = lookups.on_progress(move |own| report(index, own));
        requests.push(async move { lookups.receive_if_needed().await });
    }
    Ok(try_join_all(requests).await?.into_iter().flatten().collect())
}
