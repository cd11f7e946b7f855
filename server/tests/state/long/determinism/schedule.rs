//! A seeded schedule of sixteen workers, a publisher of hashed lists, the leader's timers and the members.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use silhouette_server::{
    ids::{Digest, MemberId, RoundUid},
    state::{
        Command, Due, EncodingOutcome, LATEST_VERSION, MemberAction, MemberRecord, OnConflict, OnDeadline,
        RaftConfiguration, Rejection, Reply, RoundSpec,
    },
};

use super::series::Series;
use crate::machine::{
    Machine, all_rounds, append, commit, member_record, publish, round_id, spec, uid, upload, voters, worker,
};

pub(super) const WORKERS: usize = 16;
const ROUNDS: u8 = 2;
const ACTIONS: u32 = 240;

/// Pairs of a chunk or of a publication.
pub(super) type Pairs = Vec<(String, String)>;

pub(super) enum Action {
    Commands(Vec<Command>),
    Change {
        parts: Vec<(u64, MemberAction)>,
        raft: RaftConfiguration,
    },
    /// A new member joins.
    Learner(u64),
}

/// A worker and what it publishes to one round.
struct Publisher {
    round: u8,
    name: String,
    /// The number of its upload; each restart begins a new one.
    attempt: u8,
    chunks: Vec<Pairs>,
    /// Chunks that were acknowledged.
    sent: u64,
    done: bool,
}

pub(super) struct Schedule {
    random: Rng,
    rules: [OnConflict; ROUNDS as usize],
    publishers: Vec<Publisher>,
    series: Series,
    membership_changes: u8,
    left: u32,
}

impl Schedule {
    pub(super) fn new(seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);
        let rules = [(); ROUNDS as usize].map(|()| match random.u64(..3) {
            0 => OnConflict::Reject,
            1 => OnConflict::First,
            _ => OnConflict::Last,
        });
        let mut publishers = Vec::new();
        for (round, rule) in (1..).zip(rules) {
            for number in 0..WORKERS {
                let name = format!("w{number}");
                let chunks = content(&mut random, rule, &name);
                publishers.push(Publisher { round, name, attempt: 1, chunks, sent: 0, done: false });
            }
        }
        Self { random, rules, publishers, series: Series::new(seed), membership_changes: 0, left: ACTIONS }
    }

    /// The next delay and event; `None` at the end.
    pub(super) fn next(
        &mut self,
        machine: &Machine,
        outcomes: &BTreeMap<(RoundUid, u32), EncodingOutcome>,
    ) -> Option<(u64, Action)> {
        self.left = self.left.checked_sub(1)?;
        let waited = if self.random.u64(..20) == 0 { self.random.u64(..20_000) } else { self.random.u64(..40) };
        let n = 1 + self.random.u64(..u64::from(ROUNDS)) as u8;
        let member = MemberId(1 + self.random.u64(..4));
        let commands = match self.random.u64(..40) {
            _ if all_rounds(machine).count() < usize::from(ROUNDS) => {
                vec![self.start(all_rounds(machine).count() as u8 + 1)]
            }
            0 if self.random.u64(..6) == 0 => vec![Command::RaiseVersion { version: LATEST_VERSION }],
            0 => vec![self.start(n)],
            1..29 => self.publish(machine),
            29..34 => self.report(machine, outcomes).into_iter().collect(),
            34 => vec![Command::ReportHeld { uid: uid(n), member }, Command::ReportDestroyed { uid: uid(n), member }],
            39 if self.random.u64(..2) == 0 => vec![Command::ReportLost { uid: uid(n), member }],
            39 if self.random.u64(..8) == 0 => vec![Command::RaiseVersion { version: 1 + self.random.u64(..2) as u32 }],
            35 if self.random.u64(..4) == 0 => return Some((waited, self.change_members())),
            36 if self.random.u64(..12) == 0 => vec![Command::DeleteRound { uid: uid(n) }],
            37 => vec![Command::RegisterMember {
                record: MemberRecord { memory_budget_bytes: 4 << 30, ..member_record(2) },
            }],
            38 if self.random.u64(..8) == 0 => self.seal(machine, uid(n), 0).into_iter().collect(),
            _ => self.due(machine),
        };
        Some((waited, Action::Commands([commands, self.series.next(machine)].concat())))
    }

    fn start(&mut self, n: u8) -> Command {
        // The same for each round, so that starting it again finds it as it is.
        let mut random = Rng::with_seed(u64::from(n));
        let spec = RoundSpec {
            on_conflict: self.rules[usize::from(n) - 1],
            deadline_ms: (n == 2).then_some(60_000),
            on_deadline: if self.rules[0] == OnConflict::First { OnDeadline::Fail } else { OnDeadline::Seal },
            retention_ms: 30_000 + random.u64(..10_000),
            ..spec(WORKERS as u32)
        };
        Command::StartRound { uid: uid(n), id: round_id(n), spec }
    }

    /// Advances a worker, or injects a fault.
    fn publish(&mut self, machine: &Machine) -> Vec<Command> {
        let at = self.random.u64(..self.publishers.len() as u64) as usize;
        let (random, publisher) = (&mut self.random, &mut self.publishers[at]);
        let rule = self.rules[usize::from(publisher.round) - 1];
        match random.u64(..30) {
            // Another process takes over.
            0 if !publisher.done => {
                publisher.restart(content(random, rule, &publisher.name));
                vec![publisher.append(0)]
            }
            // A message of an earlier process arrives late.
            1 => vec![Publisher { attempt: publisher.attempt.saturating_sub(1), ..publisher.copy() }.append(0)],
            // A chunk comes again, or too early.
            2 => vec![publisher.append(random.u64(..3))],
            // A commit comes too early, or again.
            3 => vec![publisher.commit()],
            4 => vec![Command::AbortPublication {
                uid: uid(publisher.round),
                worker: worker(&publisher.name),
                upload: upload(publisher.attempt),
                idle_since: machine.now,
            }],
            5..15 if publisher.chunks.len() == 1 && machine.version() == LATEST_VERSION => {
                vec![publish(publisher.round, &publisher.name, publisher.attempt, &borrowed(&publisher.chunks[0]))]
            }
            _ if publisher.sent < publisher.chunks.len() as u64 => vec![publisher.append(publisher.sent)],
            // All chunks are sent.
            _ => vec![publisher.commit()],
        }
    }

    /// A member's report after encoding a sealed round, or failing to.
    fn report(&mut self, machine: &Machine, outcomes: &BTreeMap<(RoundUid, u32), EncodingOutcome>) -> Option<Command> {
        let sealed: Vec<_> =
            all_rounds(machine).filter(|round| outcomes.contains_key(&(round.uid(), round.reseal()))).collect();
        let round = sealed.get(self.random.u64(..sealed.len().max(1) as u64) as usize)?;
        let (uid, reseal) = (round.uid(), round.reseal());
        let outcome = match (self.random.u64(..8), outcomes[&(uid, reseal)]) {
            (0..3, _) => EncodingOutcome::Failed,
            (3, EncodingOutcome::Encoded { input, hint, .. }) => {
                EncodingOutcome::Encoded { input, encoding: Digest([9; 32]), hint }
            }
            (_, outcome) => outcome,
        };
        Some(Command::ReportEncoding { uid, reseal, member: MemberId(1 + self.random.u64(..4)), outcome })
    }

    fn seal(&mut self, machine: &Machine, uid: RoundUid, reseal: u32) -> Option<Command> {
        let (hash_seed, cell_seed) = ([self.random.u64(..256) as u8; 32], [self.random.u64(..256) as u8; 32]);
        Some(Command::Seal { uid, reseal, plan: machine.seal_plan(uid, hash_seed, cell_seed).ok()? })
    }

    /// What the leader's timers ask for.
    fn due(&mut self, machine: &Machine) -> Vec<Command> {
        let commands = machine.due().into_iter().filter_map(|due| match due {
            Due::Command(command) => Some(command),
            Due::Seal { uid, reseal } => self.seal(machine, uid, reseal),
        });
        let mut commands: Vec<Command> = commands.collect();
        commands.push(Command::Tick);
        commands
    }

    /// Member 4 joins, takes the place of member 3, and leaves again.
    fn change_members(&mut self) -> Action {
        self.membership_changes += 1;
        let change = |parts: &[(u64, MemberAction)], raft| Action::Change { parts: parts.to_vec(), raft };
        match self.membership_changes {
            1 => Action::Learner(4),
            2 => {
                let raft = RaftConfiguration { outgoing_voters: voters(&[1, 2, 3]).voters, ..voters(&[1, 2, 4]) };
                change(&[(4, MemberAction::Promote), (3, MemberAction::Remove)], raft)
            }
            3 => change(&[], voters(&[1, 2, 4])),
            4 => change(&[(4, MemberAction::Remove)], voters(&[1, 2])),
            _ => Action::Commands(vec![Command::Tick]),
        }
    }

    /// Delivers an answer to a worker. Returns what it has published, if this was its commit.
    pub(super) fn answered(
        &mut self,
        command: &Command,
        reply: &Result<Reply, Rejection>,
    ) -> Option<(RoundUid, Pairs)> {
        let (round, name, attempt) = match command {
            Command::AppendChunk { uid, worker, upload, .. }
            | Command::CommitPublication { uid, worker, upload, .. }
            | Command::Publish { uid, worker, upload, .. } => (*uid, worker, *upload),
            _ => return None,
        };
        let publisher = self
            .publishers
            .iter_mut()
            .find(|publisher| uid(publisher.round) == round && publisher.name == name.as_str())
            .filter(|publisher| upload(publisher.attempt) == attempt)?;
        match reply {
            // Even a superseded upload can get here, once the upload that replaced it was aborted.
            Ok(Reply::Published { already: false }) => {
                publisher.done = true;
                return Some((round, publisher.chunks.concat()));
            }
            _ if publisher.done => {}
            Ok(Reply::Chunk { next_sequence }) | Err(Rejection::ChunkGap { next_sequence }) => {
                publisher.sent = *next_sequence;
            }
            Err(Rejection::DuplicateKey { .. } | Rejection::KeyConflict { .. }) => {
                let rule = self.rules[usize::from(publisher.round) - 1];
                publisher.restart(content(&mut self.random, rule, &publisher.name));
            }
            Err(Rejection::PublicationIncomplete { .. }) => {}
            Ok(_) | Err(_) => publisher.done = true,
        }
        None
    }
}

impl Publisher {
    fn restart(&mut self, chunks: Vec<Pairs>) {
        (self.attempt, self.chunks, self.sent) = (self.attempt.saturating_add(1), chunks, 0);
    }

    fn copy(&self) -> Self {
        Self { name: self.name.clone(), chunks: self.chunks.clone(), ..*self }
    }

    /// A chunk; past the end an empty one.
    fn append(&self, sequence: u64) -> Command {
        let pairs = self.chunks.get(sequence as usize).map_or(&[][..], Vec::as_slice);
        append(self.round, &self.name, self.attempt, sequence, &borrowed(pairs))
    }

    fn commit(&self) -> Command {
        commit(self.round, &self.name, self.attempt, self.chunks.len() as u64, &borrowed(&self.chunks.concat()))
    }
}

fn borrowed(pairs: &[(String, String)]) -> Vec<(&str, &str)> {
    pairs.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect()
}

/// What a worker publishes: nothing, or a few chunks. Workers share most keys where they may; a publication sometimes
/// repeats one.
fn content(random: &mut Rng, rule: OnConflict, name: &str) -> Vec<Pairs> {
    let mut used = BTreeSet::new();
    let shared_one_in = if rule.allows_overlap() { 1 } else { 8 };
    let chunks = if random.u64(..12) == 0 { 0 } else { 1 + random.u64(..2) };
    let mut chunk = || {
        let mut pairs = Pairs::new();
        for _ in 0..=random.u64(..2) {
            let shared = random.u64(..shared_one_in) == 0;
            let key = if shared { format!("key-{}", random.u64(..24)) } else { format!("{name}-{}", random.u64(..9)) };
            if used.insert(key.clone()) || random.u64(..30) == 0 {
                pairs.push((key, format!("value-{}", random.u64(..1_000))));
            }
        }
        pairs
    };
    (0..chunks).map(|_| chunk()).collect()
}
