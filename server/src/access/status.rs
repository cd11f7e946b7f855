//! What a node reports about its files, its callers and its peers.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant, SystemTime},
};

use parking_lot::Mutex;
use silhouette_proto::v1;
use silhouette_tls::{Chain, Life};

use super::rules::Rules;

/// Beyond this number of addresses, no more are remembered.
const MAX_REMEMBERED: usize = 4_096;
/// More addresses would not help the reader, and the status is asked for often.
const MAX_LISTED: usize = 16;

/// Addresses that were seen within some time.
#[derive(Debug)]
pub(super) struct RecentAddresses<A> {
    memory: Duration,
    seen: Mutex<BTreeMap<A, Instant>>,
}

impl<A: Ord + ToString> RecentAddresses<A> {
    pub(super) const fn new(memory: Duration) -> Self {
        Self { memory, seen: Mutex::new(BTreeMap::new()) }
    }

    pub(super) fn add(&self, address: A) {
        let mut seen = self.seen.lock();
        if seen.len() >= MAX_REMEMBERED {
            seen.retain(|_, at| at.elapsed() < self.memory);
        }
        if seen.len() < MAX_REMEMBERED || seen.contains_key(&address) {
            seen.insert(address, Instant::now());
        }
    }

    pub(super) fn remove(&self, address: &A) {
        self.seen.lock().remove(address);
    }

    /// How many there are, and the first of them.
    pub(super) fn summary(&self) -> (u32, Vec<String>) {
        let seen = self.seen.lock();
        let recent = seen.iter().filter(|(_, at)| at.elapsed() < self.memory).map(|(address, _)| address);
        (recent.clone().count() as u32, recent.take(MAX_LISTED).map(A::to_string).collect())
    }
}

/// The state of a node's transport security.
#[derive(Debug)]
pub(crate) struct AccessStatus {
    pub(crate) message: v1::TlsStatus,
    /// Of the certificate that ends first, among the node's own and their issuers.
    pub(crate) shortest_life: Life,
}

impl AccessStatus {
    /// Adds what the rules say to `message`.
    pub(super) fn of(rules: &Rules, message: v1::TlsStatus) -> Self {
        let ms = |time: SystemTime| {
            let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
            u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
        };
        let credentials = &rules.files.credentials;
        let chain = credentials.chains().flat_map(Chain::links).map(|(name, link)| v1::ChainLink {
            name,
            valid_from_ms: ms(link.not_before),
            expires_ms: ms(link.not_after),
        });
        let message = v1::TlsStatus {
            accepts_plaintext: rules.files.policy.accepts_plaintext(),
            certificate: credentials.certificate.fingerprint.to_string(),
            certificate_expires_ms: ms(credentials.first_to_end().not_after),
            authorities: credentials.authorities.iter().map(|authority| authority.fingerprint.to_string()).collect(),
            rules_digest: rules.files.rules_digest.clone(),
            revocations: rules.replicated.count,
            chain: chain.collect(),
            revoked: rules.revokes_self,
            ..message
        };
        Self { message, shortest_life: credentials.first_to_end().life() }
    }
}
