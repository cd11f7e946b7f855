//! Looking up, and comparing with what was published.

use std::collections::{BTreeSet, HashMap};

use anyhow::{Context as _, Result};
use silhouette_client::{Answers, Client, Method, Mode, RoundUid};

/// The published pairs, which answers are compared with.
pub(super) type Pairs = HashMap<Vec<u8>, Vec<u8>>;

/// The totals of a set of lookups.
#[derive(Debug, Clone, Default)]
pub(super) struct Tally {
    /// The mode that was asked for.
    pub(super) mode: &'static str,
    /// The methods that the clients used.
    methods: BTreeSet<&'static str>,
    /// Keys that were looked up.
    pub(super) lookups: u64,
    /// Of those, keys that nobody published.
    pub(super) absent: u64,
    /// Bytes that moved, in both directions, hints included.
    pub(super) bytes: u64,
    /// Answers that differ from what was published.
    pub(super) wrong: u64,
}

impl Tally {
    /// Adds another client's totals.
    pub(super) fn add(&mut self, other: &Self) {
        self.mode = other.mode;
        self.methods.extend(&other.methods);
        self.lookups += other.lookups;
        self.absent += other.absent;
        self.bytes += other.bytes;
        self.wrong += other.wrong;
    }

    /// The methods that the clients used, as a list.
    pub(super) fn methods(&self) -> String {
        self.methods.iter().copied().collect::<Vec<_>>().join(", ")
    }
}

/// The sum of several clients' tallies.
pub(super) fn sum<'a>(tallies: impl IntoIterator<Item = &'a Tally>) -> Tally {
    tallies.into_iter().fold(Tally::default(), |mut sum, tally| {
        sum.add(tally);
        sum
    })
}

/// Looks up `keys` and compares each answer with `truth`. Returns the answers and their tally.
pub(super) async fn look_up(
    client: &Client,
    round: RoundUid,
    keys: Vec<Vec<u8>>,
    mode: Mode,
    truth: &Pairs,
) -> Result<(Vec<Option<Vec<u8>>>, Tally)> {
    let answers = client.get_many(round, keys.clone()).mode(mode).await.context("a lookup failed")?;
    let expected: Vec<_> = keys.iter().map(|key| truth.get(key)).collect();
    let tally = compare(&answers, mode, &expected)?;
    Ok((answers.into_values(), tally))
}

/// Compares each answer with the expected value.
pub(super) fn compare(answers: &Answers, mode: Mode, expected: &[Option<&Vec<u8>>]) -> Result<Tally> {
    let (traffic, values) = (answers.traffic(), answers.values());
    let method = match answers.method() {
        Method::Queries => "queries",
        Method::Download => "download",
        _ => "another",
    };
    // The comparison below would not notice a missing answer.
    anyhow::ensure!(values.len() == expected.len(), "{} answers came for {} keys", values.len(), expected.len());
    Ok(Tally {
        mode: if mode == Mode::Pir { "pir" } else { "auto" },
        methods: BTreeSet::from([method]),
        lookups: expected.len() as u64,
        absent: expected.iter().filter(|value| value.is_none()).count() as u64,
        bytes: traffic.bytes_sent + traffic.bytes_received,
        wrong: expected.iter().zip(values).filter(|(expected, value)| **expected != value.as_ref()).count() as u64,
    })
}
