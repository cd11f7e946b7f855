//! Lets large rounds take turns at the leader, if their key indexes do not fit into memory together.
//!
//! No entry is applied while an evicted index is built again. If the chunks of many large rounds alternated in the log, that would
//! happen for each of them. So rounds go on in the order of their arrival, as many at a time as fit.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use crate::{ids::RoundUid, node::Member, state::Round};

/// How long a chunk of a stream may wait. Its upload would be dropped after a minute without one.
pub(super) const STREAM_WAIT: Duration = Duration::from_secs(40);

/// How long a batch may wait. Clients abandon an attempt after five seconds.
pub(super) const BATCH_WAIT: Duration = Duration::from_secs(2);

/// An index of this size is built in about ten milliseconds, so its chunks never wait.
const QUICK_BYTES: u64 = 2 << 20;

/// A round keeps its turn for this long after its last chunk was applied, since the next may be on its way.
const LINGER: Duration = Duration::from_millis(50);

/// A chunk keeps the turn for at most this long. Its outcome is not collected while its client reads nothing.
const STALL: Duration = Duration::from_secs(50);

/// How often a waiting chunk checks whether it is its round's turn. Nothing signals that a round has stopped lingering.
const POLL_PAUSE: Duration = Duration::from_millis(20);

/// A round that is being filled.
struct ActiveRound {
    uid: RoundUid,
    index_bytes: u64,
    /// Its chunks that wait here, or for their outcome.
    chunks: usize,
    last_chunk_at: Instant,
}

pub(super) struct IndexTurns {
    limit_bytes: u64,
    /// In the order of their arrival.
    rounds: Mutex<Vec<ActiveRound>>,
}

/// Keeps a round's turn while one of its chunks is under way.
pub(super) struct IndexTurn {
    turns: Arc<IndexTurns>,
    uid: RoundUid,
}

impl IndexTurns {
    pub(super) fn new(limit_bytes: u64) -> Self {
        Self { limit_bytes, rounds: Mutex::default() }
    }

    /// Waits until a round may get a chunk. Gives up after `time_limit`, since waiting only saves time.
    pub(super) async fn wait(
        self: &Arc<Self>,
        member: &Member,
        uid: RoundUid,
        time_limit: Duration,
    ) -> Option<IndexTurn> {
        let index_bytes = member.consensus.state().live_round(uid).map_or(0, Round::expected_index_bytes);
        let turn = (index_bytes > QUICK_BYTES).then(|| self.enter(uid, index_bytes))?;
        let waiting = async {
            while !self.is_turn_of(uid) {
                sleep(POLL_PAUSE).await;
            }
        };
        timeout(time_limit, waiting).await.ok();
        Some(turn)
    }

    fn enter(self: &Arc<Self>, uid: RoundUid, index_bytes: u64) -> IndexTurn {
        let mut rounds = self.rounds.lock();
        rounds.retain(|round| round.chunks > 0 || round.is_active());
        match rounds.iter_mut().find(|round| round.uid == uid) {
            Some(round) => {
                *round = ActiveRound { uid, index_bytes, chunks: round.chunks + 1, last_chunk_at: Instant::now() }
            }
            None => rounds.push(ActiveRound { uid, index_bytes, chunks: 1, last_chunk_at: Instant::now() }),
        }
        IndexTurn { turns: Arc::clone(self), uid }
    }

    /// Whether the round is the first, or its index fits beside those of all rounds before it.
    fn is_turn_of(&self, uid: RoundUid) -> bool {
        let mut bytes_ahead = 0;
        for round in self.rounds.lock().iter().filter(|round| round.is_active()) {
            if round.uid == uid {
                return bytes_ahead == 0 || bytes_ahead + round.index_bytes <= self.limit_bytes;
            }
            bytes_ahead += round.index_bytes;
        }
        true
    }
}

impl ActiveRound {
    fn is_active(&self) -> bool {
        self.last_chunk_at.elapsed() < if self.chunks > 0 { STALL } else { LINGER }
    }
}

impl Drop for IndexTurn {
    fn drop(&mut self) {
        if let Some(round) = self.turns.rounds.lock().iter_mut().find(|round| round.uid == self.uid) {
            (round.chunks, round.last_chunk_at) = (round.chunks - 1, Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const fn uid(round: u8) -> RoundUid {
        RoundUid([round; 16])
    }

    #[tokio::test(start_paused = true)]
    async fn rounds_go_on_in_the_order_of_their_arrival_as_far_as_their_indexes_fit() {
        let turns = Arc::new(IndexTurns::new(100));
        let [first, _second, _third, _fourth] =
            [(1, 500), (2, 60), (3, 40), (4, 10)].map(|(round, bytes)| turns.enter(uid(round), bytes));
        let going_on = || [2, 3, 4].map(|round| turns.is_turn_of(uid(round)));
        assert!(turns.is_turn_of(uid(1)));
        advance(100 * LINGER).await;
        assert_eq!(going_on(), [false; 3], "a chunk that is not applied yet keeps the turn");
        drop(first);
        assert_eq!(going_on(), [false; 3], "its next chunk may be on its way");
        advance(LINGER).await;
        assert_eq!(going_on(), [true, true, false]);
        advance(STALL).await;
        assert_eq!(going_on(), [true; 3], "a stalled client loses its turn");
    }
}
