//! The metrics that count rounds at the time of a scrape. None of them visits all rounds.

use std::fmt::Error;

use super::format::MetricsEncoder;
use crate::{
    consensus::Consensus,
    encoding::Encodings,
    state::{PhaseName, Round, State},
};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct RoundFigures {
    open: usize,
    sealed: usize,
    ready: usize,
    failed: usize,
    ended: usize,
    ended_limit: u64,
    with_overdue_pairs: usize,
    blocking: usize,
    stored_bytes: u64,
    /// The rest concerns this member alone.
    held: usize,
    pending: usize,
    oversized: usize,
}

impl RoundFigures {
    pub(super) fn of(state: &State, consensus: &Consensus, encodings: &Encodings) -> Self {
        let is_pending =
            |round: &&Round| round.sealing().is_some() && !round.record.reports.contains_key(&consensus.member_id());
        Self {
            open: state.count_rounds(PhaseName::Open),
            sealed: state.count_rounds(PhaseName::Sealed),
            ready: state.count_rounds(PhaseName::Ready),
            failed: state.count_rounds(PhaseName::Failed),
            ended: state.ended_round_count(),
            ended_limit: state.ended_round_limit().unwrap_or_default(),
            with_overdue_pairs: state.rounds_with_overdue_pairs().count(),
            blocking: consensus.leader_time().map_or(0, |now| state.blocking_rounds(now)),
            stored_bytes: state.stored_bytes(),
            held: encodings.held_count(),
            pending: state.closing_rounds().filter(is_pending).count(),
            oversized: encodings.oversized().len(),
        }
    }

    pub(super) fn encode(self, out: &mut MetricsEncoder<'_>) -> Result<(), Error> {
        let counts = [
            ("silhouette_rounds_open", "Rounds that accept publications", self.open),
            ("silhouette_rounds_sealed", "Rounds that members are encoding", self.sealed),
            ("silhouette_rounds_ready", "Rounds that can be read", self.ready),
            ("silhouette_rounds_failed", "Rounds that ended without an encoding and are not deleted yet", self.failed),
            (
                "silhouette_rounds_with_overdue_pairs",
                "Ready rounds whose pairs still exist after rounds.shred_grace_ms",
                self.with_overdue_pairs,
            ),
            (
                "silhouette_rounds_blocking",
                "Open rounds that have reached their limit and get no publications, as the leader sees them",
                self.blocking,
            ),
            ("silhouette_rounds_retired", "Deleted and expired rounds whose ids cannot be reused yet", self.ended),
            ("silhouette_rounds_held", "Ready rounds whose encoding this member holds", self.held),
            (
                "silhouette_rounds_oversized",
                "Rounds that this member has too little memory to encode or to load",
                self.oversized,
            ),
            (
                "silhouette_okvs_encodes_pending",
                "Sealed rounds for which this member has not reported an encoding yet",
                self.pending,
            ),
        ];
        for (name, help, count) in counts {
            out.gauge(name, help, count as u64)?;
        }
        out.gauge(
            "silhouette_rounds_retired_limit",
            "Number of deleted and expired rounds at which new rounds are refused",
            self.ended_limit,
        )?;
        out.gauge(
            "silhouette_rounds_stored_bytes",
            "Size of all rounds' files on each member, including an estimate for open rounds",
            self.stored_bytes,
        )
    }
}
