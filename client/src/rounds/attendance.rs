//! Describes which workers of a round have published, and which are missing.

use std::collections::{BTreeSet, HashSet};

use silhouette_text::printable;

use super::{Phase, Round, Workers};

/// How many workers a message names.
const NAMED: usize = 8;

impl Round {
    /// Describes the workers that have not published, for a message, as in `north, west` or `1 of 3 workers, probably w1`.
    /// Returns `None` if all have published.
    ///
    /// `names` are those of all workers, for a round that only counts them; leave it empty if you do not know them. The end
    /// of a long name is enough.
    pub fn describe_missing_workers(&self, names: &[String]) -> Option<String> {
        let absent = self.workers_expected.checked_sub(self.workers_published).filter(|absent| *absent > 0)?;
        let count = format!("{absent} of {} workers", self.workers_expected);
        let Some(present) = self.contributors() else { return Some(count) };
        let names = if let Workers::Named(names) = &self.spec.workers { names } else { names };
        let missing = missing_among(names, &present);
        Some(if !missing.is_empty() {
            listed(&missing)
        } else if let Some(guessed) = guess_missing(&present, self.workers_expected) {
            format!("{count}, probably {}", listed(&guessed))
        } else if present.is_empty() {
            count
        } else {
            format!("{count}, as only {} came", listed(&Vec::from_iter(present)))
        })
    }

    /// A warning if the round was sealed before all of its workers had published.
    pub fn describe_early_sealing(&self) -> Option<String> {
        let is_partial = self.phase != Phase::Open && self.workers_published < self.workers_expected;
        is_partial.then(|| printable(&format!("{} was sealed early, with {}", self.id, self.describe_contributors())))
    }

    /// Describes the workers that have published, for a message, as in `2 of 3 workers (north, west)`.
    pub fn describe_contributors(&self) -> String {
        let count = format!("{} of {} workers", self.workers_published, self.workers_expected);
        match self.contributors().filter(|present| !present.is_empty()) {
            Some(present) => format!("{count} ({})", listed(&Vec::from_iter(present))),
            None => count,
        }
    }

    /// The workers that have published; `None` if the node has left their names out.
    fn contributors(&self) -> Option<BTreeSet<&str>> {
        let published = self.workers.iter().filter(|worker| worker.published);
        let present: BTreeSet<_> = published.map(|worker| worker.worker.as_str()).collect();
        (present.len() == self.workers_published as usize).then_some(present)
    }
}

/// The names that no present worker has. Each worker accounts for the longest name with which its own ends.
fn missing_among<'a>(names: &'a [String], present: &BTreeSet<&str>) -> Vec<&'a str> {
    let known: HashSet<_> = names.iter().map(String::as_str).collect();
    let name_of = |worker: &&str| worker.char_indices().find_map(|(start, _)| known.get(&worker[start..]).copied());
    let found: HashSet<_> = present.iter().filter_map(name_of).collect();
    names.iter().map(String::as_str).filter(|name| !found.contains(name)).collect()
}

/// The missing names, if those present are one word with numbers that count from 0 or from 1.
fn guess_missing(present: &BTreeSet<&str>, workers: u32) -> Option<Vec<String>> {
    /// A node chooses the number, so it must not decide how much memory this takes.
    const MOST_WORKERS: u32 = 1 << 20;
    let word = present.first()?.trim_end_matches(|character: char| character.is_ascii_digit());
    let fitting = |first: u32| {
        let all = (first..first + workers.min(MOST_WORKERS)).map(|number| format!("{word}{number}"));
        let missing: Vec<_> = all.filter(|name| !present.contains(name.as_str())).collect();
        (missing.len() + present.len() == workers as usize).then_some(missing)
    };
    fitting(0).or_else(|| fitting(1))
}

/// The first few names, for a message.
pub(crate) fn listed(names: &[impl AsRef<str>]) -> String {
    let named = names.iter().take(NAMED).map(AsRef::as_ref).collect::<Vec<_>>().join(", ");
    if names.len() > NAMED { format!("{named} and {} more", names.len() - NAMED) } else { named }
}

#[cfg(test)]
mod tests {
    use silhouette_proto::v1;

    use super::*;
    use crate::RoundSpec;

    fn round(spec: &RoundSpec, expected: u32, present: &[&str]) -> Round {
        let status = |name: &&str| v1::WorkerStatus { worker: (*name).to_owned(), published: true, staged_chunks: 0 };
        let round = v1::Round {
            round_uid: "01".repeat(16),
            spec: Some(spec.to_wire()),
            phase: v1::Phase::Open.into(),
            workers_expected: expected,
            workers_published: present.len() as u32,
            workers: present.iter().map(status).collect(),
            ..Default::default()
        };
        Round::from_wire(round).expect("a round")
    }

    fn missing(present: &[&str], names: &[&str]) -> Option<String> {
        let names: Vec<_> = names.iter().map(ToString::to_string).collect();
        round(&RoundSpec::for_workers(3), 3, present).describe_missing_workers(&names)
    }

    #[test]
    fn missing_workers_are_named_as_far_as_that_is_possible() {
        for (present, names, expected) in [
            (&["north"][..], &["north", "south", "west"][..], "south, west"),
            (&["north-west"], &["west", "north-west", "south"], "west, south"),
            (&["a-long-name-0"], &["name-0", "name-1", "name-2"], "name-1, name-2"),
            (&["w0", "w2"], &[], "1 of 3 workers, probably w1"),
            (&["w3"], &[], "2 of 3 workers, probably w1, w2"),
            (&["north", "west"], &[], "1 of 3 workers, as only north, west came"),
            (&[], &[], "3 of 3 workers"),
        ] {
            assert_eq!(missing(present, names).as_deref(), Some(expected));
        }
        assert_eq!(missing(&["a", "b", "c"], &[]), None);
    }

    #[test]
    fn a_long_list_of_names_is_cut_short() {
        let spec = RoundSpec::for_named_workers((0..11).map(|index| format!("w{index}")));
        let missing = round(&spec, 11, &["w1"]).describe_missing_workers(&[]);
        assert_eq!(missing.as_deref(), Some("w0, w2, w3, w4, w5, w6, w7, w8 and 2 more"));
    }

    #[test]
    fn workers_are_only_counted_if_a_node_has_left_their_names_out() {
        let mut round = round(&RoundSpec::for_named_workers(["north", "south"]), 2, &["north"]);
        assert_eq!(round.describe_contributors(), "1 of 2 workers (north)");
        round.workers.clear();
        assert_eq!(round.describe_contributors(), "1 of 2 workers");
        assert_eq!(round.describe_missing_workers(&[]).as_deref(), Some("1 of 2 workers"));
    }
}
