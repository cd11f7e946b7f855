//! Looks up keys in all parts of a list at once.

use std::sync::Arc;

use futures_util::future::try_join_all;
use parking_lot::Mutex;

use super::{
    Answers, CachedRound, GetMany, Mode, Source,
    lookups::{Parts, Values},
    queries::Share,
};
use crate::{Error, Progress};

/// Looks up each part's keys, and decrypts nothing before the answers of all have arrived. Returns the values of each part, and
/// answers without values that state the cost of all parts together.
///
/// `keys` has the keys of each part, or only one set of keys if all parts answer the same queries.
pub(crate) async fn get_from_parts(
    source: &Source,
    list: &Arc<CachedRound>,
    keys: Vec<Vec<Vec<u8>>>,
    exactly: Option<u32>,
    mode: Mode,
    observe: impl FnMut(Progress) + Send,
) -> Result<(Vec<Values>, Answers), Error> {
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
        requests.push(async move { lookups.receive_if_needed().await.map(|delivery| (lookups, delivery)) });
    }
    let (mut values, mut cost) = (Vec::new(), Answers::NONE);
    for (lookups, delivery) in try_join_all(requests).await? {
        let (of_parts, answers) = lookups.open(delivery).await?;
        (cost.method, cost.value_type) = (answers.method, answers.value_type);
        cost.traffic.queries += answers.traffic.queries;
        cost.traffic.bytes_sent += answers.traffic.bytes_sent;
        cost.traffic.bytes_received += answers.traffic.bytes_received;
        values.extend(of_parts);
    }
    Ok((values, cost))
}
