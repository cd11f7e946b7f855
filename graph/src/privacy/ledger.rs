//! Accounts for what a partition's edges have cost, and adds the noise.

use std::{
    io,
    path::{Path, PathBuf},
    time::SystemTime,
};

use super::{
    Entry, Epsilon, Flips, Private, Sensitivity, laplace::DiscreteLaplace, randomness::Randomness, records::Records,
};

/// What the edges of a partition have cost so far, and what they may cost: over all runs together.
///
/// A ledger is a directory beside the partition's file. Only one process can have it open.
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
}

/// Why a ledger cannot be used, or refuses a release.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum LedgerError {
    /// A run or a release costs more than is left.
    #[error("{name} would cost epsilon {epsilon}, but only {left} of the ledger's budget of {budget} is left")]
    Overspent {
        /// The name of the run or of its round.
        name: String,
        /// What the release would cost.
        epsilon: Epsilon,
        /// What is left.
        left: Epsilon,
        /// The budget.
        budget: Epsilon,
    },
    /// The ledger has a release of this name that was declared differently.
    #[error("the ledger already has another release {run}/{round}; choose another name for the run")]
    Differs {
        /// The name of the run.
        run: String,
        /// The name of the round.
        round: String,
    },
    /// A release that costs nothing is not private.
    #[error("epsilon is too small for this number of releases")]
    NoEpsilon,
    /// A sensitivity is missing, 0 or too large for the noise.
    #[error("each value needs a sensitivity between 1 and 2^40")]
    Sensitivity,
    /// The ledger is there already.
    #[error("{} already exists; a ledger is never overwritten", .0.display())]
    Exists(PathBuf),
    /// Another process has opened it.
    #[error("{} is in use by another process", .0.display())]
    InUse(PathBuf),
    /// The ledger cannot be read or written.
    #[error("cannot use {}: {source}", .path.display())]
    Unusable {
        /// The ledger, or a file in it.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// The ledger has a line that it did not write.
    #[error("{} is damaged at line {line}", .path.display())]
    Damaged {
        /// The ledger, or a file in it.
        path: PathBuf,
        /// The line.
        line: usize,
    },
    /// The operating system provided no random bytes.
    #[error("the operating system provided no random bytes: {0}")]
    Randomness(#[from] getrandom::Error),
}

impl Ledger {
    /// Makes a new ledger, whose edges may cost up to `budget` over both of their ends.
    ///
    /// # Errors
    /// [`LedgerError::Exists`] if there is one: what was spent cannot be forgotten.
    pub fn create(path: impl AsRef<Path>, budget: Epsilon) -> Result<Self, LedgerError> {
        Ok(Self { budget, entries: Vec::new(), records: Records::create(path.as_ref(), budget)? })
    }

    /// Opens a ledger.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, LedgerError> {
        let (records, budget, entries) = Records::open(path.as_ref())?;
        Ok(Self { budget, entries, records })
    }

    /// A ledger that is forgotten with the process, for simulations: it does not limit what several runs publish.
    pub fn in_memory(budget: Epsilon) -> Self {
        Self { budget, entries: Vec::new(), records: Records::Memory(Vec::new()) }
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

    /// Refuses a run that costs more than is left, before it spends a part. What the run has spent already counts towards it.
    pub fn check(&self, run: &str, epsilon: Epsilon) -> Result<(), LedgerError> {
        let spent = self.entries.iter().filter(|entry| entry.run == run).map(|entry| entry.epsilon).sum();
        let missing = epsilon.checked_sub(spent).unwrap_or_default();
        let left = self.left();
        if missing > left {
            return Err(LedgerError::Overspent { name: run.to_owned(), epsilon: missing, left, budget: self.budget });
        }
        Ok(())
    }

    /// Makes numbers private, with discrete Laplace noise: one for each vertex of a partition, in order.
    ///
    /// Each may depend on the list of its own vertex and on what is public, and `sensitivity` is by how much it can change
    /// with one edge more or less in that list. For one run and round, noise is drawn once: repeated with other numbers,
    /// the call still returns the first release.
    pub fn release(
        &mut self,
        run: &str,
        round: &str,
        exact: Vec<i64>,
        sensitivity: &Sensitivity,
        epsilon: Epsilon,
    ) -> Result<Private, LedgerError> {
        let kind = match sensitivity {
            Sensitivity::Same(sensitivity) => format!("discrete Laplace, sensitivity {sensitivity}"),
            Sensitivity::Each(_) => "discrete Laplace, sensitivity of each vertex".to_owned(),
        };
        self.make_private(entry(run, round, epsilon, kind), 1, exact, |exact| {
            let mut randomness = Randomness::default();
            for (index, value) in exact.iter_mut().enumerate() {
                let sensitivity = sensitivity.of(index).ok_or(LedgerError::Sensitivity)?;
                // Twice, because both ends of an edge publish: see the module's documentation.
                let noise = DiscreteLaplace::new(2_000_000 * sensitivity, epsilon.millionths());
                *value = value.saturating_add(noise.sample(&mut randomness)?);
            }
            Ok(())
        })
    }

    /// Makes rows of bits private by flipping some of them: for each vertex a row of this many words, in which one edge more
    /// or less in the vertex's list changes at most one bit.
    pub(crate) fn release_bits(
        &mut self,
        run: &str,
        round: &str,
        words: usize,
        exact: Vec<i64>,
        epsilon: Epsilon,
    ) -> Result<Private, LedgerError> {
        self.make_private(entry(run, round, epsilon, "randomised response".to_owned()), words, exact, |exact| {
            let (flips, mut randomness) = (Flips::new(epsilon), Randomness::default());
            for word in exact {
                *word ^= flips.sample(&mut randomness)?.cast_signed();
            }
            Ok(())
        })
    }

    fn make_private(
        &mut self,
        mut entry: Entry,
        width: usize,
        mut values: Vec<i64>,
        add_noise: impl FnOnce(&mut [i64]) -> Result<(), LedgerError>,
    ) -> Result<Private, LedgerError> {
        entry.values = values.len();
        let Entry { run, round, epsilon, .. } = entry.clone();
        if epsilon == Epsilon::ZERO {
            return Err(LedgerError::NoEpsilon);
        }
        if let Some(number) = self.entries.iter().position(|known| known.run == run && known.round == round) {
            let known = &self.entries[number];
            if (known.epsilon, &known.mechanism, known.values) != (epsilon, &entry.mechanism, entry.values) {
                return Err(LedgerError::Differs { run, round });
            }
            return Ok(Private { round, width, values: self.records.read(number, known)? });
        }
        let left = self.left();
        if epsilon > left {
            let name = format!("{run}/{round}");
            return Err(LedgerError::Overspent { name, epsilon, left, budget: self.budget });
        }
        add_noise(&mut values)?;
        self.records.add(self.entries.len(), &entry, &values)?;
        self.entries.push(entry);
        Ok(Private { round, width, values })
    }
}

/// The entry for a release that is drawn now.
fn entry(run: &str, round: &str, epsilon: Epsilon, mechanism: String) -> Entry {
    let time = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
    Entry { run: run.to_owned(), round: round.to_owned(), epsilon, mechanism, values: 0, time }
}
