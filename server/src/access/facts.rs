//! What the checks of a call have found out about it, for the audit log.

use std::{fmt, net::SocketAddr, sync::Arc};

use http::{HeaderMap, HeaderValue};
use parking_lot::{Mutex, MutexGuard};
use silhouette_proto::CLIENT_VERSION_HEADER;

use crate::ids::{RoundId, RoundUid, WorkerName};

/// What is known about a call so far. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Facts(Arc<Mutex<CallRecord>>);

/// The content of [`Facts`].
#[derive(Debug, Default)]
pub(crate) struct CallRecord {
    pub(crate) caller: Option<String>,
    pub(crate) credential: Option<String>,
    pub(crate) address: Option<SocketAddr>,
    /// The address of the member that has forwarded the call.
    pub(crate) via: Option<SocketAddr>,
    pub(crate) client_version: Option<HeaderValue>,
    pub(crate) round: Option<RoundId>,
    pub(crate) round_uid: Option<RoundUid>,
    pub(crate) worker: Option<WorkerName>,
    pub(crate) detail: Option<String>,
    pub(crate) is_forwarded: bool,
    pub(crate) has_succeeded: bool,
    pub(crate) has_started_round: bool,
}

impl Facts {
    pub(crate) fn record(&self) -> MutexGuard<'_, CallRecord> {
        self.0.lock()
    }

    pub(crate) fn from_address(address: Option<SocketAddr>) -> Self {
        Self(Arc::new(Mutex::new(CallRecord { address, ..CallRecord::default() })))
    }

    /// Records who calls, once a signature has shown it, and the id by which their credential can be revoked.
    pub(crate) fn caller(&self, name: &str, credential: Option<&str>) {
        let mut known = self.0.lock();
        (known.caller, known.credential) = (Some(name.to_owned()), credential.map(str::to_owned));
    }

    /// Records the address of the client whose call another member has forwarded.
    pub(crate) fn address(&self, address: SocketAddr) {
        let mut known = self.0.lock();
        known.via = known.address.replace(address).filter(|connection| *connection != address);
    }

    /// Records the release that the client claims to be. Anyone can send this header, so only a short value is kept.
    pub(crate) fn client_version(&self, headers: &HeaderMap) {
        const MAX_BYTES: usize = 32;
        self.0.lock().client_version =
            headers.get(CLIENT_VERSION_HEADER).filter(|value| value.len() <= MAX_BYTES).cloned();
    }

    pub(crate) fn round(&self, id: &RoundId) {
        self.0.lock().round = Some(id.clone());
    }

    pub(crate) fn round_uid(&self, uid: RoundUid) {
        self.0.lock().round_uid = Some(uid);
    }

    pub(crate) fn worker(&self, worker: &WorkerName) {
        self.0.lock().worker = Some(worker.clone());
    }

    /// Records what a change of the cluster consists of.
    pub(crate) fn detail(&self, detail: impl fmt::Display) {
        /// The longest change, a revocation of 200 holders with the longest names, fits. A request that is refused later
        /// may be megabytes long.
        const MAX_BYTES: usize = 112 << 10;
        let mut detail = detail.to_string();
        if detail.len() > MAX_BYTES {
            detail.truncate(detail.floor_char_boundary(MAX_BYTES));
            detail.push_str(" (cut off)");
        }
        self.0.lock().detail = Some(detail);
    }

    /// Leaves the line to the leader.
    pub(crate) fn forwarded(&self) {
        self.0.lock().is_forwarded = true;
    }

    /// Records that the call has started a round. If it is not a `StartRound`, that gets a line of its own.
    pub(crate) fn started_round(&self) {
        self.0.lock().has_started_round = true;
    }

    /// Records that a stream has made its change. Its client need not wait for the status that follows.
    pub(crate) fn succeeded(&self) {
        self.0.lock().has_succeeded = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(detail: &str) -> String {
        let facts = Facts::default();
        facts.detail(detail);
        facts.0.lock().detail.clone().expect("a detail")
    }

    #[test]
    fn the_longest_revocation_is_kept_whole_and_longer_text_is_marked_as_cut_off() {
        let revocation = vec![format!("{}@2026-01-31T12:00:00Z", "n".repeat(512)); 200].join(", ");
        assert_eq!(kept(&revocation), revocation);
        let cut = kept(&"€".repeat(1 << 20));
        assert!(cut.ends_with("€ (cut off)") && cut.len() < 120_000, "{} bytes", cut.len());
    }
}
