//! Which rounds form a series: a list that is replaced under one name.

/// The name of the only worker in a round of a series.
pub const SERIES_WORKER: &str = "publisher";

/// The maximum size of a hashed list's manifest, in bytes. Every new reader downloads it, and every node keeps it in memory.
pub const MAX_MANIFEST_BYTES: usize = 64 << 10;

/// The maximum number of rounds in a hashed list, including the one with the manifest.
pub const MAX_LIST_PARTS: usize = 16;

/// A list or source of at least this many entries must not halve. Shorter ones may well shrink to a few.
pub const PROTECTED_ENTRIES: u64 = 100;

/// The fewest entries that a publisher accepts by default in place of a list with this many; `None` if the list is too short for that.
pub fn min_successor_entries(entries: u64) -> Option<u64> {
    (entries >= PROTECTED_ENTRIES).then_some(entries.div_ceil(2))
}

/// The series that a round belongs to, and its number there; `None` unless its id is `SERIES/NUMBER`. The round with the
/// highest number is the newest.
pub fn series_of(round_id: &str) -> Option<(&str, u64)> {
    let (series, number) = round_id.rsplit_once('/')?;
    Some((series, number.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_belongs_to_the_series_before_its_last_slash() {
        assert_eq!(series_of("blocklist/20261228"), Some(("blocklist", 20_261_228)));
        assert_eq!(series_of("blocklist/eu/1"), Some(("blocklist/eu", 1)));
        for other in ["blocklist", "blocklist/", "blocklist1", "blocklist/1a", "blocklist/-1", "blocklist/1/eu"] {
            assert_eq!(series_of(other), None, "{other}");
        }
    }
}
