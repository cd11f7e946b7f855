//! The metrics of a node's memory budget and of its caches.
//!
//! They show neither the size of key indexes nor the memory of encodes, both of which follow the number of pairs in a round.

use std::fmt::Error;

use super::format::MetricsEncoder;
use crate::{
    cache_misses::Misses,
    consensus::Consensus,
    encoding::{CacheUse, Encodings},
    state::State,
};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct MemoryFigures {
    offered_bytes: u64,
    /// The smallest amount that a voter offers.
    budget_bytes: u64,
    reserved_bytes: u64,
    cache: CacheUse,
    table_misses: Misses,
    index_misses: Misses,
}

impl MemoryFigures {
    pub(super) fn offering(offered_bytes: u64) -> Self {
        Self { offered_bytes, ..Self::default() }
    }

    pub(super) fn add_member(&mut self, state: &State, consensus: &Consensus, encodings: &Encodings) {
        self.budget_bytes = state.memory_budget_bytes().unwrap_or_default();
        self.reserved_bytes = state.reserved_memory_bytes();
        self.cache = encodings.cache_use();
        self.table_misses = encodings.misses();
        self.index_misses = consensus.index_misses();
    }

    pub(super) fn encode(self, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
        let sizes = [
            ("silhouette_memory_offered_bytes", "Memory that this node makes available to rounds", self.offered_bytes),
            (
                "silhouette_memory_budget_bytes",
                "Smallest amount of memory that any voter makes available to rounds",
                self.budget_bytes,
            ),
            (
                "silhouette_memory_reserved_bytes",
                "Memory that each member sets aside for the lists in service",
                self.reserved_bytes,
            ),
            ("silhouette_okvs_encoding_bytes", "Size of the encodings cached in memory", self.cache.table_bytes),
            ("silhouette_pir_hint_bytes", "Size of the hints cached in memory", self.cache.hint_bytes),
            ("silhouette_cache_bytes", "Memory that cached tables and their hints take", self.cache.bytes()),
            (
                "silhouette_cache_capacity_bytes",
                "Memory that the cache may take while the node is not encoding",
                self.cache.capacity_bytes,
            ),
        ];
        for (name, help, bytes) in sizes {
            out.gauge(name, help, bytes)?;
        }
        let caches = [([("cache", "table")], self.table_misses), ([("cache", "index")], self.index_misses)];
        out.counters(
            "silhouette_cache_misses",
            "Tables that were loaded for a query, and key indexes that were built again for a publication",
            caches.map(|(label, misses)| (label, misses.count)),
        )?;
        out.counters(
            "silhouette_cache_load_seconds",
            "Time spent on cache misses",
            caches.map(|(label, misses)| (label, misses.time.as_secs_f64())),
        )
    }
}
