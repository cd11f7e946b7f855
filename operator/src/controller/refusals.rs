//! Distinguishes transient refusals from those that need manual action, by how long they last.
//!
//! The API server also refuses what it will soon allow, for example while it counts what a new quota covers. Tools that
//! wait for a cluster give up as soon as it is stalled, so a single refusal must not stall it.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

/// How long a step must have been refused before the cluster is stalled. Within this time, a pass tries five times.
const STALLED_AFTER: Duration = Duration::from_secs(15);

/// Since when the steps of each cluster (`namespace/name`) have been refused without a break.
#[derive(Debug, Default)]
pub(super) struct Refusals(Mutex<BTreeMap<String, Instant>>);

impl Refusals {
    /// Records a refusal at `now`, and returns whether it lasts.
    pub(super) fn lasts(&self, cluster: &str, now: Instant) -> bool {
        let since = *self.0.lock().entry(cluster.to_owned()).or_insert(now);
        now.duration_since(since) >= STALLED_AFTER
    }

    /// Records that a pass met no refusal, or that the cluster was deleted.
    pub(super) fn forget(&self, cluster: &str) {
        self.0.lock().remove(cluster);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_permanent_once_every_pass_has_had_one_for_a_while() {
        let (refusals, start) = (Refusals::default(), Instant::now());
        assert!(!refusals.lasts("n/a", start));
        assert!(!refusals.lasts("n/a", start + Duration::from_secs(14)));
        assert!(refusals.lasts("n/a", start + Duration::from_secs(15)));
        assert!(!refusals.lasts("n/b", start + Duration::from_secs(15)), "each cluster has its own");
        refusals.forget("n/a");
        assert!(!refusals.lasts("n/a", start + Duration::from_secs(16)));
    }
}
