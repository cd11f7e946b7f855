//! Members that apply the same entries encode the same bytes, however the entries of sixteen workers interleave and
//! whatever happens to a member along the way.
//!
//! Each seed is a schedule: workers publish overlapping keys to rounds of all three rules of conflict, restart their
//! uploads, repeat and abort them; the leader's timers seal, fail, shred and expire; members report, disagree, come and
//! go; hashed lists in parts are attached, deleted and expire.
//! Three members apply it side by side, of which two are restored now and then from their disks or from a snapshot,
//! which may take over the key indexes of an earlier state.
//! A naive model says which pairs each round must encode.
//!
//! A failure names its seed; `SILHOUETTE_SEED=n` runs that one alone, or `SILHOUETTE_SCHEDULES` seeds from it on.

mod schedule;
mod series;

use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroUsize,
    thread,
};

use fastrand::Rng;
use silhouette_server::{
    encoding::Recipe,
    ids::{Digest, RoundUid},
    state::{ApplyResult, Command, EncodingOutcome, OnConflict, PhaseName, Rejection, Reply, Round},
};

use self::schedule::{Action, Pairs, Schedule, WORKERS};
use crate::machine::{Machine, all_rounds};

/// Interval of seeds at which the same schedule runs twice.
const REPEATED_EVERY: u64 = 20;

/// The number of schedules, unless a seed is given.
const SCHEDULES: u64 = 200;

/// The cases that a schedule has covered, to detect one that tests nothing.
#[derive(Default)]
struct Coverage {
    sealed: BTreeMap<&'static str, u64>,
    phases: BTreeSet<&'static str>,
    most_publications: usize,
    repeated_keys: u64,
    conflicts: u64,
    resealed: u64,
    encoded: u64,
    lists_in_parts: u64,
    /// Conditional deletions that were refused, and that were accepted.
    deletions: [u64; 2],
}

impl Coverage {
    fn and(mut self, other: Self) -> Self {
        for (rule, times) in other.sealed {
            *self.sealed.entry(rule).or_default() += times;
        }
        self.phases.extend(other.phases);
        self.most_publications = self.most_publications.max(other.most_publications);
        self.repeated_keys += other.repeated_keys;
        self.conflicts += other.conflicts;
        self.resealed += other.resealed;
        self.encoded += other.encoded;
        self.lists_in_parts += other.lists_in_parts;
        self.deletions = [0, 1].map(|outcome| self.deletions[outcome] + other.deletions[outcome]);
        self
    }

    fn count(&mut self, command: &Command, reply: &Result<Reply, Rejection>) {
        match (command, reply) {
            (_, Err(Rejection::KeyConflict { .. })) => self.conflicts += 1,
            (Command::AttachManifest { parts, .. }, Ok(_)) if !parts.is_empty() => self.lists_in_parts += 1,
            (Command::DeleteConditionally { .. }, _) => self.deletions[usize::from(reply.is_ok())] += 1,
            _ => {}
        }
    }
}

/// Three members and what they must agree on.
struct Members {
    seed: u64,
    machines: [Machine; 3],
    /// Interruptions must not depend on the entries that members receive.
    interruptions: Rng,
    /// What was published to each round, in the order of commits.
    published: BTreeMap<RoundUid, Vec<Pairs>>,
    /// Everything that was answered and encoded.
    transcript: blake3::Hasher,
}

impl Members {
    fn new(seed: u64) -> Self {
        Self {
            seed,
            machines: [(); 3].map(|()| Machine::cluster()),
            interruptions: Rng::with_seed(!seed),
            published: BTreeMap::new(),
            transcript: blake3::Hasher::new(),
        }
    }

    fn first(&self) -> &Machine {
        &self.machines[0]
    }

    fn wait(&mut self, milliseconds: u64) {
        for machine in &mut self.machines {
            machine.wait(milliseconds);
        }
    }

    /// Has all members do the same, which must be answered alike.
    fn on_all(&mut self, step: impl Fn(&mut Machine) -> ApplyResult) -> ApplyResult {
        let seed = self.seed;
        let [first, others @ ..] = &mut self.machines;
        let applied = step(first);
        for machine in others {
            assert_eq!(step(machine), applied, "seed {seed}");
            match self.interruptions.u64(..40) {
                0 => machine.restart(),
                1 => machine.replace_from_snapshot(),
                2..12 => machine.evict_indexes(),
                _ => {}
            }
        }
        self.transcript.update(format!("{applied:?}").as_bytes());
        if self.interruptions.u64(..25) == 0 {
            self.compare();
        }
        applied
    }

    /// Checks that the members are alike.
    fn compare(&mut self) {
        let seed = self.seed;
        let [first, others @ ..] = &self.machines;
        let digest = first.digest();
        for machine in others {
            assert_eq!(machine.digest(), digest, "seed {seed}");
            assert_eq!(machine.due(), first.due(), "seed {seed}");
            assert_eq!(machine.next_deadline(), first.next_deadline(), "seed {seed}");
            assert_eq!(machine.reserved_memory_bytes(), first.reserved_memory_bytes(), "seed {seed}");
            assert_eq!(machine.stored_bytes(), first.stored_bytes(), "seed {seed}");
        }
        self.transcript.update(&digest.0);
    }

    /// Checks that all members encode the same pairs of a sealed round, and that they match the model.
    fn encode(&mut self, uid: RoundUid, coverage: &mut Coverage) -> EncodingOutcome {
        let seed = self.seed;
        let round = self.first().round(uid).unwrap();
        let rule = round.spec().on_conflict;
        *coverage.sealed.entry(name(rule)).or_default() += 1;
        coverage.resealed += u64::from(round.reseal() > 0);
        let publications = self.published.get(&uid).map_or(&[][..], Vec::as_slice);
        coverage.most_publications = coverage.most_publications.max(publications.len());
        let expected = resolved(publications, rule);
        coverage.repeated_keys += (publications.iter().map(Vec::len).sum::<usize>() - expected.len()) as u64;
        let outcomes = self.machines.each_ref().map(|machine| {
            let round = machine.live_round(uid).unwrap();
            assert_eq!(round.pairs(), expected.len() as u64, "seed {seed}");
            encode(machine, round, &expected)
        });
        assert!(outcomes.iter().all(|outcome| *outcome == outcomes[0]), "seed {seed}: members encode other bytes");
        coverage.encoded += 1;
        self.transcript.update(format!("{:?}", outcomes[0]).as_bytes());
        outcomes[0]
    }
}

fn name(rule: OnConflict) -> &'static str {
    match rule {
        OnConflict::Reject => "reject",
        OnConflict::First => "first",
        OnConflict::Last => "last",
    }
}

/// A naive reference for the value that publications leave for each key.
fn resolved(publications: &[Pairs], rule: OnConflict) -> BTreeMap<&str, &str> {
    let mut pairs = BTreeMap::new();
    for (key, value) in publications.iter().flatten() {
        match rule {
            OnConflict::Reject => assert!(pairs.insert(key.as_str(), value.as_str()).is_none(), "{key} comes twice"),
            OnConflict::First => {
                pairs.entry(key.as_str()).or_insert(value.as_str());
            }
            OnConflict::Last => {
                pairs.insert(key, value);
            }
        }
    }
    pairs
}

/// What a member encodes and reports.
fn encode(machine: &Machine, round: &Round, expected: &BTreeMap<&str, &str>) -> EncodingOutcome {
    let recipe = Recipe::of(round).unwrap();
    let buffers = recipe.buffers();
    let pairs = recipe.gather(&buffers, |keys| machine.read(keys), NonZeroUsize::MIN).unwrap();
    let found: BTreeMap<&[u8], &[u8]> = pairs.as_slice().iter().map(|(key, value)| (&key[..], &value[..])).collect();
    assert_eq!(found.len(), pairs.as_slice().len(), "each key comes once");
    assert!(found.into_iter().eq(expected.iter().map(|(key, value)| (key.as_bytes(), value.as_bytes()))));
    let input = recipe.input_digest(&buffers, &pairs, NonZeroUsize::MIN);
    let encoding = recipe.encode(&pairs, NonZeroUsize::MIN).unwrap();
    let held = recipe.hold(&encoding, NonZeroUsize::MIN).unwrap();
    let (encoding, hint) = (held.encoding_digest(), held.hint_digest());
    EncodingOutcome::Encoded { input, encoding, hint }
}

/// Runs a schedule; returns a digest of all its results.
fn run(seed: u64, coverage: &mut Coverage) -> Digest {
    let mut members = Members::new(seed);
    let mut schedule = Schedule::new(seed);
    // What members report of each sealing.
    let mut outcomes: BTreeMap<(RoundUid, u32), EncodingOutcome> = BTreeMap::new();
    while let Some((waited, action)) = schedule.next(members.first(), &outcomes) {
        members.wait(waited);
        match action {
            Action::Commands(commands) => {
                for command in commands {
                    let applied = members.on_all(|machine| machine.apply_with_effects(command.clone()));
                    coverage.count(&command, &applied.reply);
                    if let Some((uid, pairs)) = schedule.answered(&command, &applied.reply) {
                        members.published.entry(uid).or_default().push(pairs);
                    }
                }
            }
            Action::Change { parts, raft } => {
                drop(members.on_all(|machine| machine.change_with_effects(&parts, raft.clone())));
            }
            Action::Learner(id) => {
                members.machines.iter_mut().for_each(|machine| machine.add_learner(id));
            }
        }
        let sealed: Vec<(RoundUid, u32)> = all_rounds(members.first())
            .filter_map(|round| Some((round.uid(), round.sealing()?.reseal)))
            .filter(|sealing| !outcomes.contains_key(sealing))
            .collect();
        for (uid, reseal) in sealed {
            let outcome = members.encode(uid, coverage);
            outcomes.insert((uid, reseal), outcome);
        }
        coverage.phases.extend(all_rounds(members.first()).map(|round| round.phase().name().as_str()));
    }
    members.compare();
    Digest(*members.transcript.finalize().as_bytes())
}

/// Runs the seeds of one thread.
fn run_share(seeds: impl Iterator<Item = u64>) -> Coverage {
    let mut coverage = Coverage::default();
    for seed in seeds {
        let digest = run(seed, &mut coverage);
        if seed.is_multiple_of(REPEATED_EVERY) {
            assert_eq!(run(seed, &mut coverage), digest, "seed {seed}: the same schedule, another outcome");
        }
    }
    coverage
}

#[test]
fn members_encode_the_same_bytes_however_entries_interleave() {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().expect(name));
    let chosen = number("SILHOUETTE_SEED").map(|first| first..first + number("SILHOUETTE_SCHEDULES").unwrap_or(1));
    let seeds = chosen.clone().unwrap_or(0..SCHEDULES);
    let threads = thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let coverage = thread::scope(|scope| {
        let shares = (0..threads).map(|thread| seeds.clone().skip(thread).step_by(threads));
        let shares: Vec<_> = shares.map(|share| scope.spawn(move || run_share(share))).collect();
        shares.into_iter().map(|share| share.join().unwrap()).reduce(Coverage::and).unwrap()
    });
    // Other seeds may miss a case by chance.
    if chosen.is_some() {
        return;
    }
    let phases = [PhaseName::Open, PhaseName::Sealed, PhaseName::Ready, PhaseName::Failed, PhaseName::Ended];
    assert_eq!(coverage.phases, phases.map(PhaseName::as_str).into(), "the schedules reach every phase");
    assert_eq!(coverage.sealed.len(), 3, "under every rule: {:?}", coverage.sealed);
    assert_eq!(coverage.most_publications, WORKERS);
    let Coverage {
        repeated_keys, conflicts, resealed, encoded, lists_in_parts, deletions: [refused, accepted], ..
    } = coverage;
    let counts = [repeated_keys, conflicts, resealed, encoded, lists_in_parts, refused, accepted];
    assert!(counts.iter().all(|times| *times > SCHEDULES / 20), "{counts:?} are too few");
}
