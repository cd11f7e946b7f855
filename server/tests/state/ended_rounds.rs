//! Many ended rounds take little memory, and each keeps its name for exactly the promised time.

use std::io;

use silhouette_fuzz::within;
use silhouette_server::{
    ids::{ClusterTime, LogIndex, MemberId, RoundUid},
    state::{Command, Effect, Entry, Rejection, Reply, State},
};

use crate::machine::{Machine, all_rounds, snapshot_bytes, spec};

const ROUNDS: u64 = 20_000;
/// The most that a round may take in a state, even while the tables grow. Its record in a snapshot has nearly twice as many.
const BYTES_PER_ROUND: usize = 200;

/// A state without the disk of a [`Machine`], which would take most of the memory here.
struct History {
    state: State,
    index: u64,
    /// The times of entries count from here.
    begun: ClusterTime,
}

impl History {
    fn new() -> Self {
        let state = Machine::cluster().copy();
        Self { begun: state.clock(), state, index: 100 }
    }

    /// Ends round `n` at the time `n`.
    fn of_ended_rounds() -> Self {
        let mut history = Self::new();
        for n in 0..ROUNDS {
            for command in [start(n, uid(n)), Command::DeleteRound { uid: uid(n) }, Command::Shred { uid: uid(n) }] {
                history.apply(n, command).0.unwrap();
            }
        }
        history
    }

    fn apply(&mut self, time: u64, command: Command) -> (Result<Reply, Rejection>, Vec<Effect>) {
        self.index += 1;
        let applied = self.state.apply(LogIndex(self.index), Entry { time: self.begun.after(time), command }, |_| None);
        (applied.reply, applied.effects)
    }
}

/// Uids are in another order than their rounds.
fn uid(n: u64) -> RoundUid {
    RoundUid(u128::from(n).to_le_bytes())
}

fn start(n: u64, uid: RoundUid) -> Command {
    Command::StartRound { uid, id: format!("team/run/step-{n}").parse().unwrap(), spec: spec(1) }
}

#[test]
fn ended_rounds_are_never_expanded_all_at_once() {
    let limit = ROUNDS as usize * BYTES_PER_ROUND;
    let History { state, .. } = within(limit, History::of_ended_rounds);
    assert_eq!((state.ended_round_count(), state.live_round_count()), (ROUNDS as usize, 0));
    within(limit / 4, || state.snapshot().write(io::sink()).unwrap());
    let digest = within(limit, || state.snapshot().digest(&[1; 32], [].into_iter()));

    let bytes = snapshot_bytes(&state);
    assert!(bytes.len() > limit, "the limit would allow for a whole snapshot");
    let received = within(limit, || State::from_snapshot(&bytes[..]).unwrap());
    assert_eq!(received.snapshot().digest(&[1; 32], [].into_iter()), digest);
}

#[test]
fn a_snapshot_lists_live_and_ended_rounds_together_in_the_order_of_their_uids() {
    let mut history = History::new();
    for n in [5, 1, 4, 2, 6, 3] {
        history.apply(0, start(n, uid(n))).0.unwrap();
    }
    for n in [5, 2, 3] {
        history.apply(1, Command::DeleteRound { uid: uid(n) }).0.unwrap();
        history.apply(1, Command::Shred { uid: uid(n) }).0.unwrap();
    }
    history.apply(2, Command::ReportDestroyed { uid: uid(2), member: MemberId(3) }).0.unwrap();
    assert!(history.state.round(uid(2)).unwrap().is_destroyed_by(MemberId(3)));
    assert_eq!(history.state.ended_round_count(), 3);

    let rounds: Vec<_> = all_rounds(&history.state).collect();
    let whole = rounds.iter().map(|round| (&round.record, (!round.is_shredded()).then_some(&round.secret)));
    let list = rmp_serde::to_vec_named(&whole.collect::<Vec<_>>()).unwrap();
    assert!(snapshot_bytes(&history.state).ends_with(&list));
}

#[test]
fn each_name_is_freed_at_its_own_time_even_after_a_snapshot() {
    let mut history = History::of_ended_rounds();
    history.state = State::from_snapshot(&snapshot_bytes(&history.state)[..]).unwrap();
    let day = history.state.limits().tombstone_ms;
    for n in 0..ROUNDS - 1 {
        let (reply, effects) = history.apply(day + n, start(n + 1, uid(ROUNDS)));
        assert!(matches!(reply, Err(Rejection::RoundIdRetired { .. })), "round {}", n + 1);
        assert_eq!(effects, [Effect::RemoveRound { uid: uid(n) }]);
    }
    assert_eq!(history.apply(day + ROUNDS, start(0, uid(ROUNDS))).0, Ok(Reply::Round { uid: uid(ROUNDS) }));
    assert_eq!(history.state.ended_round_count(), 0);
}
