//! Tests leader changes at every moment around a deadline, with a simulated clock: the round closes once, by a log
//! entry, and cluster time neither goes back nor advances while there is no leader.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use super::due_at;
use crate::{
    client_api::scenario::founder,
    consensus::clock::LeaderClock,
    ids::{ClusterTime, Digest, LogIndex, MemberId, RoundUid, UploadId},
    state::{Command, Due, Entry, ExpectedWorkers, LeaderView, Limits, OnDeadline, PhaseName, RoundSpec, State},
};

const UID: RoundUid = RoundUid([1; 16]);
/// Milliseconds between a leader's checks of what is due.
const STEP_MS: u64 = 100;
const DEADLINE_MS: u64 = 4_000;
const END_MS: u64 = 12_000;

/// What happens to entries that a leader proposed but did not see committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Lost,
    /// The next leader has them, and commits them before its own entries.
    Kept,
    /// They are committed much later. Raft does not allow that, but the code must not depend on it.
    Late,
}

#[derive(Debug, Clone, Copy)]
struct Scenario {
    on_deadline: OnDeadline,
    /// When the first leader fails, and how much later the second one does.
    failures: [u64; 2],
    /// How long there is no leader after that.
    leaderless: u64,
    /// How long an entry takes to be committed.
    latency: u64,
    fate: Fate,
    /// When the last worker commits its publication, if it does.
    last_commit: Option<u64>,
}

/// Members that apply the same log.
struct Cluster {
    scenario: Scenario,
    start: Instant,
    now: u64,
    members: [State; 3],
    clocks: [LeaderClock; 3],
    /// Number of committed entries.
    committed: u64,
    /// Entries in flight, by the time when they are committed.
    in_flight: BTreeMap<u64, Vec<Entry>>,
    /// Total time with a leader, in milliseconds.
    time_with_leader: u64,
    /// When the round was closed, by which kind of command, and its phase afterwards.
    closed: Vec<(u64, &'static str, PhaseName)>,
}

/// An empty publication.
fn publish(worker: &str) -> Command {
    Command::CommitPublication {
        uid: UID,
        worker: worker.parse().expect("a worker's name"),
        upload: UploadId([1; 16]),
        chunks: 0,
        pairs: 0,
        digest: Some(Digest(silhouette_proto::content_digest(&mut []))),
        chunks_digest: None,
        seeds: None,
        note: bytes::Bytes::new(),
    }
}

impl Cluster {
    fn new(scenario: Scenario) -> Self {
        let state = || State::bootstrap("c".parse().expect("a cluster id"), 1, founder(), Limits::default());
        let mut cluster = Self {
            scenario,
            start: Instant::now(),
            now: 0,
            members: [(); 3].map(|()| state()),
            clocks: [(); 3].map(|()| LeaderClock::new(Duration::from_secs(1))),
            committed: 0,
            in_flight: BTreeMap::new(),
            time_with_leader: 0,
            closed: Vec::new(),
        };
        let spec = RoundSpec {
            deadline_ms: Some(DEADLINE_MS),
            on_deadline: scenario.on_deadline,
            ..RoundSpec::new(ExpectedWorkers::Count(2), &Limits::default())
        };
        let id = "r1".parse().expect("a round id");
        for command in [Command::StartRound { uid: UID, id, spec }, publish("early")] {
            cluster.commit(&Entry { time: ClusterTime(0), command });
        }
        cluster
    }

    fn moment(&self) -> Instant {
        self.start + Duration::from_millis(self.now)
    }

    /// Applies an entry on every member.
    fn commit(&mut self, entry: &Entry) {
        self.committed += 1;
        let index = LogIndex(self.committed + 1);
        let kind = entry.command.kind();
        let phase = |member: &State| member.round(UID).map(|round| round.phase().name());
        let before = phase(&self.members[0]);
        for member in &mut self.members {
            drop(member.apply(index, entry.clone(), |_| None));
        }
        let after = phase(&self.members[0]);
        if before == Some(PhaseName::Open) && after != before {
            self.closed.extend(after.map(|phase| (self.now, kind, phase)));
        }
    }

    /// The leader proposes what is due by its own clock. The entries are committed later, if at all.
    fn lead(&self, leader: usize) -> Vec<Entry> {
        let Some(time) = self.clocks[leader].at(self.moment()) else { return Vec::new() };
        let state = &self.members[leader];
        let seed = [leader as u8; 32];
        let due = due_at(state, time, &LeaderView { active_voters: [MemberId(1)].into() });
        let commands = due.into_iter().filter_map(|due| match due {
            Due::Command(command) => Some(command),
            Due::Seal { uid, reseal } => {
                Some(Command::Seal { uid, reseal, plan: state.seal_plan(uid, seed, seed).ok()? })
            }
        });
        let last =
            self.scenario.last_commit.filter(|at| (*at..*at + STEP_MS).contains(&self.now)).map(|_| publish("late"));
        last.into_iter().chain(commands).map(|command| Entry { time, command }).collect()
    }

    /// Runs one check of `leader`, and commits the entries that are due until the next one.
    fn step(&mut self, leader: Option<usize>) {
        let due = self.in_flight.split_off(&(self.now + 1));
        for entry in std::mem::replace(&mut self.in_flight, due).into_values().flatten() {
            self.commit(&entry);
        }
        if let Some(leader) = leader {
            // The leader has applied all entries, so its clock continues from the state's.
            if self.clocks[leader].at(self.moment()).is_none() {
                self.clocks[leader].start(self.members[leader].clock(), self.moment());
            }
            self.clocks[leader].tick(self.moment());
            let entries = self.lead(leader);
            self.in_flight.entry(self.now + self.scenario.latency).or_default().extend(entries);
            self.time_with_leader += STEP_MS;
        }
        self.now += STEP_MS;
    }

    /// Disconnects `leader`, which does not notice for a while and keeps proposing.
    fn disconnect(&mut self, leader: usize) {
        let pending = std::mem::take(&mut self.in_flight).into_values().flatten();
        let disconnected_at = self.now;
        let mut undelivered = Vec::new();
        for _ in 0..5 {
            self.now += STEP_MS;
            undelivered.extend(self.lead(leader));
        }
        self.now = disconnected_at;
        self.clocks[leader].stop();
        match self.scenario.fate {
            Fate::Lost => {}
            Fate::Kept => pending.for_each(|entry| self.commit(&entry)),
            Fate::Late => self.in_flight.entry(self.now + 1_500).or_default().extend(pending.chain(undelivered)),
        }
    }

    fn run(&mut self) {
        let [first, second] = self.scenario.failures;
        while self.now < END_MS {
            self.step(Some(match self.now {
                now if now < first => 0,
                now if now < first + self.scenario.leaderless + second => 1,
                _ => 2,
            }));
            for (leader, at) in [(0, first), (1, first + self.scenario.leaderless + second)] {
                if self.now == at {
                    self.disconnect(leader);
                    while self.now < at + self.scenario.leaderless {
                        self.step(None);
                    }
                }
            }
        }
    }

    fn check(&self) {
        let scenario = self.scenario;
        let [(at, kind, phase)] = self.closed[..] else { panic!("{scenario:?}: closed {:?}", self.closed) };
        let state = &self.members[0];
        let round = state.round(UID).expect("the round");
        let complete = round.record.published.len() == 2;
        match (scenario.on_deadline, complete) {
            (OnDeadline::Fail, false) => assert_eq!((kind, phase), ("fail", PhaseName::Failed), "{scenario:?}"),
            _ => assert_eq!((kind, phase), ("seal", PhaseName::Sealed), "{scenario:?}"),
        }
        // Each leader change delays the deadline by the time without a leader and the time since the last entry.
        let deadline =
            DEADLINE_MS + 2 * (scenario.leaderless + 1_000 + scenario.latency) + scenario.latency + 2 * STEP_MS;
        assert!(at <= deadline, "{scenario:?}: closed at {at}");
        assert!(complete || at >= DEADLINE_MS, "{scenario:?}: closed at {at}");
        assert!(
            state.clock().0 <= self.time_with_leader,
            "{scenario:?}: {} passed, led for {}",
            state.clock(),
            self.time_with_leader
        );
        let digests: Vec<Digest> =
            self.members.iter().map(|member| member.snapshot().digest(&[0; 32], std::iter::empty())).collect();
        assert!(digests.iter().all(|digest| *digest == digests[0]), "{scenario:?}");
        assert!(self.lead(2).iter().all(|entry| matches!(entry.command, Command::Tick | Command::Shred { .. })));
    }
}

#[test]
fn whenever_leaders_change_a_round_closes_once_and_by_an_entry() {
    let failures = (DEADLINE_MS - 1_500..DEADLINE_MS + 700).step_by(STEP_MS as usize);
    for first in failures {
        for fate in [Fate::Lost, Fate::Kept, Fate::Late] {
            for on_deadline in [OnDeadline::Fail, OnDeadline::Seal] {
                for (second, leaderless, latency) in [(400, 0, 0), (600, 300, 200), (1_500, 1_000, 100)] {
                    for last_commit in [None, Some(DEADLINE_MS - 100), Some(DEADLINE_MS), Some(DEADLINE_MS + 200)] {
                        let failures = [first, second];
                        let scenario = Scenario { on_deadline, failures, leaderless, latency, fate, last_commit };
                        let mut cluster = Cluster::new(scenario);
                        cluster.run();
                        cluster.check();
                    }
                }
            }
        }
    }
}
