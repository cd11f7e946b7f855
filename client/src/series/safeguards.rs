//! Keeps an unattended job from replacing a good list, hashed or not, with an older one or with a failed download.

use silhouette_lists::SourceSize;
use silhouette_pir::okvs::MIN_CAPACITY;

use super::{Series, replacing::in_service};
use crate::{Error, Reason, Round, RoundUid};

/// A feed that sends a notice instead of its list, such as "You have exceeded your limit", gives at most this many entries.
const NOTICE_ENTRIES: u64 = 3;

/// A notice never replaces a list of at least this many entries. Shorter lists may well shrink to a few.
pub(super) const PROTECTED_ENTRIES: u64 = 100;

/// Which list of a series was in service before a publisher fetched the next one; made by [`Series::baseline`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Baseline(Option<RoundUid>);

impl Series {
    /// Notes which list is in service. Call this before you download the next one, and pass the result to
    /// [`PublishHashed::baseline`](crate::PublishHashed::baseline) or [`PublishList::baseline`](crate::PublishList::baseline).
    /// A slow download then cannot replace the list of a later run, or undo a rollback.
    pub async fn baseline(&self) -> Result<Baseline, Error> {
        Ok(Baseline::of(&self.rounds().await?))
    }
}

impl Baseline {
    /// Whether the series had a list in service.
    pub const fn has_list(self) -> bool {
        self.0.is_some()
    }

    pub(super) fn of(rounds: &[Round]) -> Self {
        Self(in_service(rounds).map(|list| list.uid))
    }

    /// Fails if another list is in service now. A list that has expired meanwhile is no obstacle.
    pub(super) fn check(self, rounds: &[Round]) -> Result<(), Error> {
        let Some(other) = in_service(rounds).filter(|list| Some(list.uid) != self.0) else { return Ok(()) };
        let problem = format!(
            "nothing was published: {} went into service after this run began, by a later run or a rollback; after a \
             rollback, check the file before you publish it again",
            other.id
        );
        Err(Error::precondition(Reason::ListReplaced, problem))
    }
}

/// A new list that is suspiciously short beside the one in service.
pub(super) struct Shrinkage<'a> {
    entries: u64,
    previous_id: &'a str,
    /// Roughly.
    previous: u64,
}

impl<'a> Shrinkage<'a> {
    /// `None` unless a long list has halved, or a short one has fallen to a tenth.
    pub(super) fn of(entries: u64, previous_id: &'a str, previous: u64) -> Option<Self> {
        let shrinkage = Self { entries, previous_id, previous };
        (shrinkage.has_halved() || entries <= previous / 10).then_some(shrinkage)
    }

    pub(super) const fn has_halved(&self) -> bool {
        self.previous > MIN_CAPACITY && self.entries < self.previous.div_ceil(2)
    }

    pub(super) const fn is_notice(&self) -> bool {
        self.entries <= NOTICE_ENTRIES && self.previous >= PROTECTED_ENTRIES
    }

    pub(super) fn refusal(&self) -> Error {
        let cause = if self.is_notice() {
            "the feed may have sent a notice instead"
        } else {
            "its download may have been cut off"
        };
        too_short(&format!(
            "the list {}, so {cause}; if the list is complete, pass --min-keys {}",
            self.sizes(),
            self.entries
        ))
    }

    pub(super) fn warning(&self, series: &str) -> String {
        format!("the new list {}; if a download has failed, run `silhouettectl series rollback {series}`", self.sizes())
    }

    fn sizes(&self) -> String {
        format!("has {}, but {} has about {}", count(self.entries), self.previous_id, self.previous)
    }
}

/// Says so if one of several sources is empty, or has halved. Short ones may well halve.
pub(super) fn source_problem(&SourceSize { name, entries, previous, .. }: &SourceSize<'_>) -> Option<String> {
    match previous {
        _ if entries == 0 => {
            Some(format!("{name} has no entries, so its download may have failed; if it stays empty, leave it out"))
        }
        Some(previous) if previous >= PROTECTED_ENTRIES && entries < previous.div_ceil(2) => Some(format!(
            "{name} has {}, but had about {previous} in the list in service, so its download may have been cut off",
            count(entries)
        )),
        _ => None,
    }
}

/// Fails if a list has fewer entries than its publisher demands.
pub(super) fn check_min_keys(entries: u64, min_keys: Option<u64>) -> Result<(), Error> {
    match min_keys.filter(|least| entries < *least) {
        Some(least) => Err(too_short(&format!("the list has {}, and --min-keys demands {least}", count(entries)))),
        None => Ok(()),
    }
}

pub(super) fn too_short(problem: &str) -> Error {
    Error::precondition(Reason::ListTooShort, format!("nothing was published: {problem}"))
}

fn count(entries: u64) -> String {
    format!("{entries} {}", if entries == 1 { "entry" } else { "entries" })
}
