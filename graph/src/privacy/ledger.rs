//! Accounts for what a partition's edges have cost, and adds the noise.

use std::{path::Path, sync::OnceLock, time::SystemTime};

use tokio::sync::watch;

use super::{
    Attempt, Drawing, Ends, Entry, Epsilon, Flips, Layout, LedgerError, Plan, Private, Proposal, Sensitivity, Standing,
    digest,
    key::Key,
    laplace::DiscreteLaplace,
    plan::Purpose,
    randomness::Randomness,
    records::{self, Records},
};
use crate::migration::Revision;

/// What the edges of a partition have cost so far, and what they may cost: over all runs together.
///
/// A ledger is a directory beside the partition's file. Only one process can have it open. It shows no more about
/// edges than what was published, but the file `.ledger.key` beside it is confidential.
///
/// ```
/// use silhouette_graph::{Ledger, Sensitivity};
///
/// # let folder = tempfile::tempdir()?;
/// # let path = folder.path().join("3.ledger");
/// let mut ledger = Ledger::create(&path, "1".parse()?)?;
/// let degrees = ledger.release("friends-1", "degrees", vec![3, 1, 2], &Sensitivity::ONE, "0.75".parse()?)?;
/// assert_eq!(ledger.spent(), "0.75".parse()?);
///
/// // Once more, also in another process: the same values, at no cost.
/// let again = ledger.release("friends-1", "degrees", vec![3, 1, 2], &Sensitivity::ONE, "0.75".parse()?)?;
/// assert_eq!((again, ledger.spent()), (degrees, "0.75".parse()?));
///
/// // The budget covers all runs.
/// let refused = ledger.release("friends-2", "degrees", vec![3, 1, 2], &Sensitivity::ONE, "0.75".parse()?);
/// assert!(refused.is_err());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Ledger {
    budget: Epsilon,
    entries: Vec<Entry>,
    records: Records,
    key: Key,
    observers: watch::Sender<Vec<Entry>>,
}

/// A release that is about to be drawn.
#[derive(Debug)]
pub(crate) struct Draft {
    pub(crate) entry: Entry,
    pub(crate) layout: Layout,
    pub(crate) ends: Ends,
    /// A public number that lower values are raised to, after the noise was added.
    pub(crate) floor: Option<i64>,
}

impl Ledger {
    /// Makes a new ledger, whose edges may cost up to `budget` over both of their ends.
    ///
    /// # Errors
    /// [`LedgerError::Exists`] if there is one: what was spent cannot be forgotten.
    pub fn create(path: impl AsRef<Path>, budget: Epsilon) -> Result<Self, LedgerError> {
        Records::create(path.as_ref(), budget, false)?;
        Self::open(path)
    }

    /// Makes a new ledger that no edge list beside it is charged to.
    pub(crate) fn create_for_part(path: &Path, budget: Epsilon) -> Result<(), LedgerError> {
        Records::create(path, budget, true)?;
        Self::open(path).map(drop)
    }

    /// Whether a ledger is known to be that of a partition.
    pub(crate) fn is_of_part(path: &Path) -> Result<bool, LedgerError> {
        records::is_of_part(path)
    }

    /// Opens a ledger.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, LedgerError> {
        let (records, budget, entries) = Records::open(path.as_ref())?;
        Ok(Self::new(budget, entries, records, Key::beside(path.as_ref())?))
    }

    /// Reads a ledger's budget and entries without opening it, so also while a worker uses it.
    pub fn read(path: impl AsRef<Path>) -> Result<(Epsilon, Vec<Entry>), LedgerError> {
        records::read(path.as_ref())
    }

    /// A ledger that is forgotten with the process, for simulations. It cannot limit what several runs publish, so a run
    /// over a cluster refuses it.
    pub fn in_memory(budget: Epsilon) -> Self {
        Self::new(budget, Vec::new(), Records::Memory { releases: Vec::new(), attempts: Vec::new() }, Key::default())
    }

    fn new(budget: Epsilon, entries: Vec<Entry>, records: Records, key: Key) -> Self {
        Self { budget, observers: watch::Sender::new(entries.clone()), entries, records, key }
    }

    /// Whether it outlives the process.
    pub const fn is_durable(&self) -> bool {
        matches!(self.records, Records::Directory { .. })
    }

    /// What an edge may cost over both of its ends.
    pub const fn budget(&self) -> Epsilon {
        self.budget
    }

    /// What an edge has cost so far.
    pub fn spent(&self) -> Epsilon {
        self.entries.iter().map(|entry| entry.epsilon).sum()
    }

    fn left(&self) -> Epsilon {
        self.budget.checked_sub(self.spent()).unwrap_or_default()
    }

    /// Everything that was spent, in order.
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// The entries, for those who must see them while a computation has borrowed the ledger.
    pub fn observe(&self) -> watch::Receiver<Vec<Entry>> {
        self.observers.subscribe()
    }

    /// Refuses a run that costs more than is left, before it spends a part. What the run has spent already counts towards it.
    pub fn check(&self, run: &str, epsilon: Epsilon) -> Result<(), LedgerError> {
        let spent = self.entries.iter().filter(|entry| entry.run == run).map(|entry| entry.epsilon).sum();
        let missing = epsilon.checked_sub(spent).unwrap_or_default();
        if missing > self.left() { Err(self.overspent(run, missing)) } else { Ok(()) }
    }

    /// Checks a plan against what the run has released before, and names its rounds: the first algorithm of a run has
    /// `degrees`, the next `2/degrees`, and so on. `part` is the digest of the partition.
    pub(crate) fn propose(&self, run: &str, plan: &Plan, part: &str) -> Result<Proposal, LedgerError> {
        if plan.releases.is_empty() || plan.releases.iter().any(|release| release.epsilon == Epsilon::ZERO) {
            return Err(LedgerError::NoEpsilon);
        }
        let earlier = || self.entries.iter().filter(|entry| entry.run == run);
        let recorded = earlier().find_map(|entry| entry.purpose.as_ref()).map(|purpose| &purpose.part);
        if recorded.is_some_and(|recorded| self.key.differs(recorded, run, part)) {
            return Err(LedgerError::PartChanged(run.to_owned()));
        }
        let part = recorded.cloned().unwrap_or_else(|| self.key.conceal(run, part));
        let purpose =
            Purpose { algorithm: plan.algorithm.clone(), epsilon: plan.epsilon, releases: plan.releases.len(), part };
        let differs = |entry: &Entry| LedgerError::Differs { run: run.to_owned(), round: entry.round.clone() };
        let has_other_arguments = |other: &Purpose| other.algorithm == purpose.algorithm && *other != purpose;
        if let Some(entry) = earlier().find(|entry| entry.purpose.as_ref().is_some_and(has_other_arguments)) {
            return Err(differs(entry));
        }

        let mut number = 1;
        loop {
            let prefix = if number == 1 { String::new() } else { format!("{number}/") };
            let mut plan = plan.with_prefix(&prefix);
            let drawn: Vec<_> = plan.releases.iter().map(|release| self.find(run, &release.round)).collect();
            let is_taken = |entry: &&Entry| entry.purpose.as_ref().is_some_and(|other| *other != purpose);
            match drawn.iter().flatten().copied().find(is_taken) {
                Some(_) if plan.may_be_renamed => number += 1,
                Some(entry) => return Err(differs(entry)),
                None => {
                    // Once the first release is drawn, its epsilon says whether the releases were merged.
                    let merged = plan.merged();
                    plan.may_merge &= drawn[0].is_none_or(|first| first.epsilon == merged.releases[0].epsilon);
                    let releases = if plan.may_merge && drawn[0].is_some() { &merged.releases } else { &plan.releases };
                    let mut cost = Vec::new();
                    for (release, entry) in releases.iter().zip(&drawn) {
                        match entry {
                            Some(entry) if entry.epsilon != release.epsilon => return Err(differs(entry)),
                            Some(_) => {}
                            None => cost.push(release.epsilon),
                        }
                    }
                    let standing = match drawn[0] {
                        None => Standing::New,
                        Some(Entry { purpose: Some(_), .. }) => Standing::Resumed,
                        Some(_) => Standing::Unplanned,
                    };
                    let cost = cost.into_iter().sum();
                    let (can_pay, settlement) = (cost <= self.left(), OnceLock::new());
                    return Ok(Proposal { plan, prefix, purpose, cost, can_pay, standing, settlement });
                }
            }
        }
    }

    /// The error for a run or a release that costs more than is left.
    pub(crate) fn overspent(&self, name: impl Into<String>, epsilon: Epsilon) -> LedgerError {
        LedgerError::Overspent { name: name.into(), epsilon, left: self.left(), budget: self.budget }
    }

    fn find(&self, run: &str, round: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.run == run && entry.round == round)
    }

    /// The algorithm for which a run has drawn a release, if it has. It is empty without a plan.
    pub(crate) fn algorithm_of(&self, run: &str, round: &str) -> Option<&str> {
        self.find(run, round).map(|entry| entry.purpose.as_ref().map_or("", |purpose| &purpose.algorithm))
    }

    /// Whether a plan can use the releases that its run has drawn for another algorithm, and has drawn none of its own.
    ///
    /// In a run of the first revision, another worker may have drawn new ones, and waits for this one to do the same.
    pub(crate) fn can_share(&self, run: &str, plan: &Plan, algorithm: &str) -> Result<bool, LedgerError> {
        let first = |algorithm: &str| {
            let mut drawn = self.entries.iter().filter(|entry| entry.run == run);
            drawn.find_map(|entry| Some((entry, entry.purpose.as_ref().filter(|it| it.algorithm == algorithm)?)))
        };
        let is_alike = |(entry, purpose): (&Entry, &Purpose)| {
            (purpose.epsilon, purpose.releases) == (plan.epsilon, plan.releases.len())
                && plan.releases.first().is_some_and(|release| release.epsilon == entry.epsilon)
        };
        let is_older = |attempt: &Attempt| attempt.agreement.is_some() && attempt.settled.revision == Revision::First;
        let has_twin = first(&plan.algorithm).is_none() && first(algorithm).is_some_and(is_alike);
        Ok(has_twin && !self.attempts(run)?.iter().any(is_older))
    }

    /// Charges the releases of a proposal that have not been charged yet.
    pub(crate) fn charge_in_advance(&mut self, run: &str, proposal: &Proposal) -> Result<(), LedgerError> {
        for release in &proposal.plan.releases {
            if self.find(run, &release.round).is_none() {
                let entry = Entry::new(run, &release.round, release.epsilon, Some(proposal.purpose.clone()));
                self.check_left(&entry)?;
                self.charge(Entry { mechanism: "charged in advance".to_owned(), in_advance: true, ..entry }, &[])?;
            }
        }
        Ok(())
    }

    /// Raises what was spent to what another worker has spent, whose vertices this one takes over.
    pub(crate) fn inherit(&mut self, worker: &str, spent: Epsilon) -> Result<(), LedgerError> {
        let Some(more) = spent.checked_sub(self.spent()).filter(|&more| more > Epsilon::ZERO) else { return Ok(()) };
        // No run over a cluster can have this name.
        let entry = Entry::new("(split)", worker, more, None);
        self.charge(Entry { mechanism: format!("inherited with vertices of {worker}"), ..entry }, &[])
    }

    /// This worker's attempts to agree with the others in a run, oldest first.
    pub(crate) fn attempts(&self, run: &str) -> Result<Vec<Attempt>, LedgerError> {
        Ok(self.records.attempts()?.into_iter().filter(|attempt| attempt.run == run).collect())
    }

    /// Stores an attempt, in place of one with the same run and number.
    pub(crate) fn record(&mut self, attempt: &Attempt) -> Result<(), LedgerError> {
        let mut attempts = self.records.attempts()?;
        attempts.retain(|other| (&other.run, other.number) != (&attempt.run, attempt.number));
        attempts.push(attempt.clone());
        self.records.replace_attempts(attempts)
    }

    /// Makes numbers private, with discrete Laplace noise: one for each vertex of a partition, in order.
    ///
    /// Each may depend on the list of its own vertex and on what is public, and `sensitivity` is the most by which one
    /// edge of that list can change it. For one run and round, noise is drawn once: repeated with other numbers, the call
    /// still returns the first release, which then [says so](Private::is_outdated).
    ///
    /// This charges at once. A [`Computation`](crate::Computation) first makes sure that the run can take place.
    pub fn release(
        &mut self,
        run: &str,
        round: &str,
        exact: Vec<i64>,
        sensitivity: &Sensitivity,
        epsilon: Epsilon,
    ) -> Result<Private, LedgerError> {
        let entry = Entry::new(run, round, epsilon, None);
        let draft = Draft { entry, layout: Layout::ONE_EACH, ends: Ends::Both, floor: None };
        self.release_numbers(draft, exact, sensitivity)
    }

    pub(crate) fn release_numbers(
        &mut self,
        mut draft: Draft,
        exact: Vec<i64>,
        sensitivity: &Sensitivity,
    ) -> Result<Private, LedgerError> {
        draft.entry.mechanism = match sensitivity {
            Sensitivity::Same(sensitivity) => format!("discrete Laplace, sensitivity {sensitivity}"),
            Sensitivity::Each(_) => "discrete Laplace, sensitivity of each vertex".to_owned(),
        };
        let (epsilon, floor) = (draft.ends.at_both(draft.entry.epsilon), draft.floor.unwrap_or(i64::MIN));
        self.make_private(draft, exact, |exact| {
            let mut randomness = Randomness::default();
            for (index, value) in exact.iter_mut().enumerate() {
                let sensitivity = sensitivity.of(index).ok_or(LedgerError::Sensitivity)?;
                // Twice, because both ends of an edge publish: see the module's documentation.
                let noise = DiscreteLaplace::new(2_000_000 * sensitivity, epsilon.millionths());
                // Only the sum is clamped: clamped noise could be taken away again.
                let sum = i128::from(*value) + noise.sample(&mut randomness)?;
                *value = sum.clamp(floor.into(), i64::MAX.into()) as i64;
            }
            Ok(())
        })
    }

    /// Makes bits private by flipping some of them. One edge more or less in a list must change at most one bit.
    pub(crate) fn release_bits(&mut self, mut draft: Draft, exact: Vec<i64>) -> Result<Private, LedgerError> {
        "randomised response".clone_into(&mut draft.entry.mechanism);
        let flips = Flips::new(draft.ends.at_both(draft.entry.epsilon));
        self.make_private(draft, exact, |exact| {
            let mut randomness = Randomness::default();
            for word in exact {
                *word ^= flips.sample(&mut randomness)?.cast_signed();
            }
            Ok(())
        })
    }

    fn make_private(
        &mut self,
        Draft { mut entry, layout, .. }: Draft,
        mut values: Vec<i64>,
        add_noise: impl FnOnce(&mut [i64]) -> Result<(), LedgerError>,
    ) -> Result<Private, LedgerError> {
        entry.values = values.len();
        let (place, input) = (format!("{}/{}", entry.run, entry.round), digest(&values).to_string());
        entry.input = Some(self.key.conceal(&place, &input));
        if entry.epsilon == Epsilon::ZERO {
            return Err(LedgerError::NoEpsilon);
        }
        let (round, is_durable) = (entry.round.clone(), self.is_durable());
        let private = |values, drawing| Ok(Private { round, layout, values, drawing, is_durable });
        let Some(number) = self.entries.iter().position(|known| known.run == entry.run && known.round == entry.round)
        else {
            self.check_left(&entry)?;
            add_noise(&mut values)?;
            self.charge(entry, &values)?;
            return private(values, Drawing::Now);
        };

        let known = &self.entries[number];
        let earlier = self.records.read(number, known)?;
        let is_due = known.in_advance && earlier.is_empty() && !values.is_empty();
        let is_same_kind =
            if known.in_advance { known.purpose == entry.purpose } else { known.mechanism == entry.mechanism };
        if known.epsilon != entry.epsilon || !is_same_kind || !is_due && earlier.len() != values.len() {
            return Err(LedgerError::Differs { run: entry.run, round: entry.round });
        }
        if is_due {
            add_noise(&mut values)?;
            self.records.fill(number, &values)?;
            return private(values, Drawing::Now);
        }
        // Other numbers are not an error. They may follow from what a node sent this time, and a worker that stopped
        // would show that node whether they had changed.
        let is_outdated = known.input.as_ref().is_some_and(|recorded| self.key.differs(recorded, &place, &input));
        private(earlier, if is_outdated { Drawing::EarlierForOtherValues } else { Drawing::Earlier })
    }

    fn check_left(&self, Entry { run, round, epsilon, .. }: &Entry) -> Result<(), LedgerError> {
        if *epsilon > self.left() { Err(self.overspent(format!("{run}/{round}"), *epsilon)) } else { Ok(()) }
    }

    fn charge(&mut self, mut entry: Entry, values: &[i64]) -> Result<(), LedgerError> {
        entry.time = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
        self.records.add(self.entries.len(), &entry, values)?;
        self.observers.send_modify(|entries| entries.push(entry.clone()));
        self.entries.push(entry);
        Ok(())
    }
}
