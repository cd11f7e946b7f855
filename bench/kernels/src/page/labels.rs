//! Short labels for the manual's tables. A row's name states its whole setup, since a benchmark prints it without context. The
//! pages describe the setup in sentences instead.

/// Phrases in the names of rows, and what replaces them, in this order.
const REPLACEMENTS: &[(&str, &str)] = &[
    ("100,000,000 hashes with fingerprints of five bytes", "100 million hashes, default limit"),
    ("the node's processor time for a lookup", "processor time"),
    ("the node's processor time for a check", "processor time"),
    ("failed or wrong lookups during two replacements", "failures during replacements"),
    ("the same round, plain", "a plain round of 4 workers with 250 pairs each"),
    ("the leader is killed, until the next publication is durable", "failover after the leader's process is killed"),
    ("lookups per second at four mirrors, each with a quarter of a core", "throughput of four mirrors"),
    ("readers that fail, of 60 at once with at least 9 s of work", "failures in a burst"),
    ("lookups completed per second while three times the best rate is offered", "throughput under overload"),
    ("lookups of a quiet address that fail meanwhile", "failures of a quiet reader under overload"),
    (
        "peak memory with a limit of 512 MiB, after oversized lists and 128 queries of 4 MB at once",
        "peak memory with oversized input",
    ),
    ("visitors that fail, of 200 at 100 kbit/s behind one address", "failures of slow visitors"),
    ("single lookups that fail beside a bulk reader with their address", "failures beside a bulk reader"),
    ("checks that fail at 20 Mbit/s, with a deadline of 2 s", "failures at 20 Mbit/s"),
    ("checks that fail while one of three mirrors is paused", "failures with a paused mirror"),
    (" with a deadline of 2 s", ""),
    (" with that deadline", ""),
    (" whose caller gives up after 2 s", ", caller's timeout"),
    (" whose caller does that", ", caller's timeout"),
    (", for 200 checks in 20 lists", ""),
    ("checks that fail while one of a name's two mirrors is paused", "failures with two mirrors under one name"),
    ("checks that fail while one of three servers spoils its answers", "failures with corrupted answers"),
    ("a new leader, with", "failover with"),
    (
        "a follower beside 32 million open pairs, from its restart until it has caught up",
        "time for a follower to catch up",
    ),
    ("its peak memory meanwhile", "the follower's peak memory"),
];

pub(super) fn shorten(name: &str) -> String {
    REPLACEMENTS.iter().fold(name.to_owned(), |label, (phrase, replacement)| label.replace(phrase, replacement))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_phrase_is_in_a_published_row() {
        for (phrase, _) in REPLACEMENTS {
            assert!(include_str!("../../../figures.json").contains(phrase), "no row says {phrase:?}");
        }
    }
}
