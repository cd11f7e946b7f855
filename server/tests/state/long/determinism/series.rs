//! A seeded publisher of hashed lists, whose entries go between those of a schedule.

use fastrand::Rng;
use silhouette_server::{
    ids::MemberId,
    state::{Command, LATEST_VERSION, Round, RoundSpec},
};

use crate::{
    hashed_lists::{attachment, deletion},
    machine::{Machine, encoded, publish, spec, uid},
};

/// The number of its first round, above those of the schedule.
const FIRST: u8 = 10;

pub(super) struct Series {
    random: Rng,
    next_number: u8,
}

impl Series {
    pub(super) fn new(seed: u64) -> Self {
        Self { random: Rng::with_seed(seed.rotate_left(32)), next_number: FIRST }
    }

    /// Now and then, once the cluster's version allows it: a new round, a manifest, a deletion or a rollback.
    pub(super) fn next(&mut self, machine: &Machine) -> Vec<Command> {
        if machine.version() < LATEST_VERSION {
            return Vec::new();
        }
        let numbers = |matches: fn(&Round) -> bool| -> Vec<u8> {
            let rounds = machine.live_rounds().filter(|round| round.spec().hashed && matches(round));
            rounds.map(|round| round.uid().0[0]).collect()
        };
        let (live, free) = (numbers(|_| true), numbers(Round::awaits_manifest));
        let in_service = numbers(|round| round.record.manifest.is_some()).pop();
        match (self.random.u8(..32), free.split_last(), self.random.choice(&live)) {
            (0..3, ..) => self.ready_round(),
            (3, Some((&n, parts)), _) => vec![attachment(n, &[n], in_service, parts)],
            // Another publisher, who may have been overtaken.
            (4, _, Some(&n)) => vec![attachment(n, &[n], in_service, &[n - 1])],
            (5, _, Some(&n)) => vec![deletion(n, self.random.bool(), self.random.bool().then_some(n - 1))],
            (6, _, Some(&n)) => {
                in_service.map(|from| Command::RollBack { from: uid(from), to: uid(n) }).into_iter().collect()
            }
            _ => Vec::new(),
        }
    }

    /// Members 1 and 2 are a majority throughout.
    fn ready_round(&mut self) -> Vec<Command> {
        let n = self.next_number;
        self.next_number += 1;
        let spec = RoundSpec { hashed: true, retention_ms: 10_000 + self.random.u64(..40_000), ..spec(1) };
        let start = Command::StartRound { uid: uid(n), id: format!("daily/{n}").parse().unwrap(), spec };
        let members = [MemberId(1), MemberId(2)];
        let reports =
            members.map(|member| Command::ReportEncoding { uid: uid(n), reseal: 0, member, outcome: encoded(1) });
        let held = members.map(|member| Command::ReportHeld { uid: uid(n), member });
        [start, publish(n, "publisher", 1, &[("bucket", "entries")])].into_iter().chain(reports).chain(held).collect()
    }
}
