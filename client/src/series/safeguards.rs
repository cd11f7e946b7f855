//! Keeps an unattended job from replacing a good list, hashed or not, with an older one or with a failed download.

use silhouette_lists::{PublicKey, SourceSize, is_html, suggest_flags};
use silhouette_proto::min_successor_entries;

use super::{Series, replacing::in_service};
use crate::{Error, Reason, Round, RoundUid};

/// A source that has halved stops the publication only if it has lost this share of the whole list, since small feeds vary a lot.
const SERIOUS_LOSS_PERCENT: u64 = 5;

/// How many keys at each end of an unhashed list show what kind of file they came from.
const JUDGED_KEYS: usize = 1_000;

/// Which list of a series was in service before a publisher fetched the next one; made by [`Series::baseline`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Baseline(Option<RoundUid>);

impl Series {
    /// Notes which list is in service. Call this before you download the next one, and pass the result to
    /// [`ListPublication::baseline`](crate::ListPublication::baseline).
    /// A slow download then cannot replace the list of a later run, or undo a rollback.
    pub async fn baseline(&self) -> Result<Baseline, Error> {
        Ok(Baseline::of(&self.rounds().await?))
    }

    /// Refuses a list that is less than half as long as the one in service, which has roughly `previous` entries. If the publisher has
    /// its own minimum, it only warns, and returns that length.
    pub(super) fn check_shrinkage(
        &self,
        entries: u64,
        min_keys: Option<u64>,
        previous_id: &str,
        previous: Option<u64>,
    ) -> Result<Option<u64>, Error> {
        let Some(previous) = previous.filter(|previous| has_halved(*previous, entries)) else { return Ok(None) };
        let sizes = format!("has {}, but {previous_id} has about {previous}", count(entries));
        if min_keys.is_none() {
            return Err(too_short(&format!(
                "the list {sizes}, so its download may have been cut off, or the feed may have sent a notice; if the list is \
                 complete, pass --min-keys {entries}"
            )));
        }
        // A dry run warns too, and there a rollback would take a sound list out of service.
        self.client.network.warnings.add(&format!(
            "the new list {sizes}; a download may have failed, and once the list is published, `silhouettectl series rollback {}` \
             brings the previous one back",
            self.name
        ));
        Ok(Some(previous))
    }

    /// Warns if this series would refuse to read the list that it is about to publish.
    pub(super) fn warn_unless_verifiable(&self, signer: Option<PublicKey>) {
        let problem = match signer {
            _ if self.public_keys.is_empty() => return,
            Some(signer) if self.public_keys.contains(&signer) => return,
            Some(signer) => format!("is signed for another public key, {signer}"),
            None => "is not signed".to_owned(),
        };
        self.client.network.warnings.add(&format!(
            "series {} was opened with a public key, and will refuse the new list, which {problem}; publish a hashed list, and \
             sign it with the matching key",
            self.name
        ));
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
            "nothing was published: {} went into service after this run began, because of a later run or a rollback; after a \
             rollback, check the file before you publish it again",
            other.id
        );
        Err(Error::precondition(Reason::ListReplaced, problem))
    }
}

fn has_halved(before: u64, now: u64) -> bool {
    min_successor_entries(before).is_some_and(|fewest| now < fewest)
}

/// What is suspicious about a source.
pub(super) enum Suspicion {
    /// It is a reason to stop the publication.
    Serious(String),
    /// The publisher may well mean it.
    Slight(String),
}

/// Notices if one of several sources is empty, or has halved. Short ones may well halve.
pub(super) fn judge_source(source: &SourceSize<'_>, list_entries: u64) -> Option<Suspicion> {
    let &SourceSize { name, entries, previous, presumed, is_unpaired, .. } = source;
    if entries == 0 {
        return Some(Suspicion::Serious(format!(
            "{name} has no entries, so its download may have failed; if it stays empty, leave it out"
        )));
    }
    if is_unpaired {
        return Some(Suspicion::Slight(format!(
            "{name} was not compared with the list in service, since the sources or the signing key have changed; check \
             that it is complete"
        )));
    }
    let before = previous.or(presumed).filter(|before| has_halved(*before, entries))?;
    let subject = if previous.is_some() { "" } else { "the source in its place " };
    let problem = format!(
        "{name} has {}, but {subject}had about {before} in the list in service, so its download may have been cut off",
        count(entries)
    );
    let is_serious =
        previous.is_some() && (before - entries).saturating_mul(100) >= SERIOUS_LOSS_PERCENT * list_entries;
    Some(if is_serious { Suspicion::Serious(problem) } else { Suspicion::Slight(problem) })
}

/// Says so if the keys of an unhashed list are the lines of a web page, or of a file that has more than a key in each line.
pub(super) fn judge_keys(pairs: &[(Vec<u8>, Vec<u8>)]) -> Option<Suspicion> {
    let (first, rest) = pairs.split_at(pairs.len().min(JUDGED_KEYS));
    let sample = first.iter().chain(&rest[rest.len().saturating_sub(JUDGED_KEYS)..]);
    let keys: Vec<_> = sample.map(|(key, value)| value.is_empty().then_some(&key[..])).collect::<Option<_>>()?;
    let text = keys.join(&b'\n');
    let text = String::from_utf8_lossy(&text);
    if is_html(&text) {
        return Some(Suspicion::Serious("the input is an HTML page, not a list; check the download".to_owned()));
    }
    suggest_flags(&text).map(|advice| Suspicion::Slight(format!("{advice}; that is an option of publish_hashed")))
}

/// Fails if a list has fewer entries than its publisher demands.
pub(super) fn check_min_keys(entries: u64, min_keys: Option<u64>) -> Result<(), Error> {
    match min_keys.filter(|least| entries < *least) {
        Some(least) => Err(too_short(&format!(
            "the list has {}, and --min-keys demands {least}; check that the file is complete, or lower --min-keys",
            count(entries)
        ))),
        None => Ok(()),
    }
}

pub(super) fn too_short(problem: &str) -> Error {
    Error::precondition(Reason::ListTooShort, format!("nothing was published: {problem}"))
}

fn count(entries: u64) -> String {
    format!("{entries} {}", if entries == 1 { "entry" } else { "entries" })
}
