//! The revisions of how a run is carried out, and how ledgers and offers store them.
//!
//! Both have a flag for each revision after the first. Workers of 0.9 read and write the same flags.

use serde::{Deserialize, Serialize};

use crate::privacy::{Entry, Features};

/// How a run is carried out. Each revision includes those before it.
///
/// New runs have the [latest](Self::LATEST). A stored run keeps its revision: the spec of an open round cannot change, and
/// releases that were drawn must give the same result again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "Flags", into = "Flags")]
pub(crate) enum Revision {
    /// That of 0.3, and of runs without an agreement.
    #[default]
    First,
    /// Since 0.4, rounds of values have a deadline, core numbers from queries are scaled, and both kinds of core numbers
    /// share their releases.
    Scaling,
    /// Since 0.5, rounds of values have a retention of their own, which outlasts the wait for a worker.
    Retention,
    /// Since 0.7, core numbers are denoised before each step, and estimated accordingly.
    Denoising,
    /// Since 0.8, core numbers of sparse graphs are lowered to a ceiling.
    Ceiling,
}

/// A revision in `attempts.json`.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "ledgers store them by name")]
struct Flags {
    is_current: bool,
    keeps_rounds: bool,
    denoises: bool,
    has_ceiling: bool,
}

impl Revision {
    pub(crate) const LATEST: Self = Self::Ceiling;
    /// The revisions that have a flag, in order.
    const FLAGGED: [Self; 4] = [Self::Scaling, Self::Retention, Self::Denoising, Self::Ceiling];

    /// The revision of a run in memory that has drawn this release first, as far as core numbers depend on it.
    pub(crate) const fn of_release(first: &Entry) -> Self {
        match first {
            Entry { purpose: None, .. } => Self::First,
            Entry { has_ceiling: false, .. } => Self::Denoising,
            Entry { .. } => Self::Ceiling,
        }
    }

    fn of_flags(flags: impl IntoIterator<Item = bool>) -> Self {
        let reached = Self::FLAGGED.into_iter().zip(flags).take_while(|(_, is_set)| *is_set);
        reached.last().map_or(Self::First, |(revision, _)| revision)
    }

    fn flags(self) -> [bool; 4] {
        Self::FLAGGED.map(|revision| self >= revision)
    }
}

impl From<Flags> for Revision {
    fn from(flags: Flags) -> Self {
        Self::of_flags([flags.is_current, flags.keeps_rounds, flags.denoises, flags.has_ceiling])
    }
}

impl From<Revision> for Flags {
    fn from(revision: Revision) -> Self {
        let [is_current, keeps_rounds, denoises, has_ceiling] = revision.flags();
        Self { is_current, keeps_rounds, denoises, has_ceiling }
    }
}

/// The bytes that follow an encoded offer. Each revision appends its flag to those before, so an offer that an earlier
/// release began to publish keeps its bytes.
pub(crate) fn encode_features(Features { revision, merges, has_plain_rounds }: Features) -> Vec<u8> {
    let [first, later @ ..] = revision.flags();
    let first = first.then(|| rmp_serde::to_vec(&(first, merges, has_plain_rounds)));
    let later = later.into_iter().filter(|is_set| *is_set).map(|flag| rmp_serde::to_vec(&flag));
    // Encoding booleans cannot fail.
    first.into_iter().chain(later).flat_map(Result::unwrap_or_default).collect()
}

/// Reads the bytes that follow an encoded offer.
pub(crate) fn decode_features(mut bytes: &[u8]) -> Features {
    let (first, merges, has_plain_rounds) = rmp_serde::from_read(&mut bytes).unwrap_or_default();
    let mut next = || rmp_serde::from_read(&mut bytes).unwrap_or_default();
    Features { revision: Revision::of_flags([first, next(), next(), next()]), merges, has_plain_rounds }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const fn features(revision: Revision) -> Features {
        Features { revision, merges: false, has_plain_rounds: true }
    }

    #[test]
    fn the_offers_of_each_release_keep_their_bytes() {
        // In `MessagePack`, these are an array of true, false and true, and then true three times.
        const LATEST: [u8; 7] = [0x93, 0xc3, 0xc2, 0xc3, 0xc3, 0xc3, 0xc3];
        for (length, revision) in (4..).zip(Revision::FLAGGED) {
            assert_eq!(encode_features(features(revision)), LATEST[..length]);
            assert_eq!(decode_features(&LATEST[..length]), features(revision));
        }
        assert_eq!((encode_features(Features::default()), decode_features(&[])), (Vec::new(), Features::default()));
    }

    #[test]
    fn the_flags_of_each_ledger_become_a_revision_and_are_written_as_0_9_reads_them() {
        let read = |stored: &Value| serde_json::from_str::<Features>(&stored.to_string()).expect("features");
        let mut stored = json!({ "is_current": false, "merges": false, "has_plain_rounds": true });
        assert_eq!(read(&stored), features(Revision::First));
        for (flag, revision) in
            ["is_current", "keeps_rounds", "denoises", "has_ceiling"].into_iter().zip(Revision::FLAGGED)
        {
            stored[flag] = true.into();
            assert_eq!(read(&stored), features(revision));
            assert_eq!(read(&json!(features(revision))), features(revision));
        }
        assert_eq!(json!(features(Revision::LATEST)), stored);
    }
}
