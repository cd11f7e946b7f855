//! Logs that nodes refuse the operator, and determines whether that lasts.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

/// How long nodes must have refused the operator before the cluster is stalled. New certificates and keys take up to
/// two minutes to reach a pod, and tools that wait for a cluster give up as soon as it is stalled.
const STALLED_AFTER: Duration = Duration::from_mins(3);

#[derive(Debug)]
struct Lockout {
    since: Instant,
    /// What was logged last.
    message: String,
}

/// The clusters (`namespace/name`) whose nodes refuse the operator.
#[derive(Debug, Default)]
pub(super) struct Lockouts(Mutex<BTreeMap<String, Lockout>>);

impl Lockouts {
    /// Records the refusal that a pass met at `now`, if any, and returns it if it lasts. A new one is logged.
    pub(super) fn lasting(&self, cluster: &str, refusal: Option<String>, now: Instant) -> Option<String> {
        let Some(refusal) = refusal else {
            self.forget(cluster);
            return None;
        };
        let mut lockouts = self.0.lock();
        let lockout = lockouts.entry(cluster.to_owned()).or_insert(Lockout { since: now, message: String::new() });
        if lockout.message != refusal {
            tracing::warn!("{refusal}");
            lockout.message.clone_from(&refusal);
        }
        (now.duration_since(lockout.since) >= STALLED_AFTER).then_some(refusal)
    }

    pub(super) fn forget(&self, cluster: &str) {
        self.0.lock().remove(cluster);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_lasts_once_every_pass_has_met_one_for_three_minutes() {
        let (lockouts, start) = (Lockouts::default(), Instant::now());
        let after = |seconds, refusal: Option<&str>| {
            lockouts.lasting("n/a", refusal.map(str::to_owned), start + Duration::from_secs(seconds))
        };
        assert_eq!(after(0, Some("an unknown key")), None);
        assert_eq!(after(179, Some("an unknown key")), None);
        assert_eq!(after(180, Some("another authority")).as_deref(), Some("another authority"));
        assert_eq!(after(181, None), None);
        assert_eq!(after(182, Some("an unknown key")), None);
    }
}
