//! The steps of replacing a list that ordinary and hashed lists share.

use std::time::Duration;

use silhouette_lists::list_number;
use silhouette_pir::okvs::public_capacity;
use silhouette_proto::SERIES_WORKER;

use super::{
    Pruning, Series,
    pruning::{Successor, expiry},
};
use crate::{
    Error, Limits, Phase, Progress, Publish, Reason, Refusal, Round, RoundSpec, ValueLength,
    client::PartOptions,
    publish::{Chunks, Destination},
    request::random_bytes,
};

/// Time after which the round of a publisher that has died fails, and so frees its memory: long enough for any upload,
/// and short enough for the next day's list.
pub(super) const DEADLINE: Duration = Duration::from_hours(6);

/// The spec of every list, without the lengths of its pairs.
pub(super) fn list_spec() -> RoundSpec {
    let spec = RoundSpec::for_named_workers([SERIES_WORKER]).small_hint().expected_lookups(1);
    spec.deadline(DEADLINE).retention(RoundSpec::NEVER)
}

/// The list that a new one replaces.
pub(super) fn in_service(rounds: &[Round]) -> Option<&Round> {
    rounds.iter().rfind(|round| round.is_published_list())
}

/// How many bytes other rounds would have to give back, if a round was refused for lack of them, as by a quota.
pub(super) fn missing_bytes(error: &Error) -> Option<u64> {
    bytes_beyond("limit", error)
}

/// How much more memory the nodes would need, if a round does not fit there even when it is alone.
pub(super) fn missing_memory(error: &Error) -> Option<u64> {
    bytes_beyond("ceiling", error)
}

fn bytes_beyond(bound: &str, error: &Error) -> Option<u64> {
    let Error::Refused(refusal) = error else { return None };
    let number = |name| refusal.metadata(name)?.parse::<u64>().ok();
    refusal.is(Reason::MemoryBudgetExceeded).then_some(number("bytes")?.saturating_sub(number(bound)?))
}

/// The numbers to try for the round after `last`.
///
/// The ids of deleted rounds cannot be used for a day, and there may be thousands of them, so the steps double. After the first
/// few they are random too, or each rollback would use up a whole doubling.
fn numbers_after(last: u64) -> impl Iterator<Item = u64> {
    const EXACT_STEPS: u32 = 4;
    (0..u64::BITS).map_while(move |bit| {
        let step = 1_u64 << bit;
        let offset = if bit < EXACT_STEPS { 0 } else { u64::from_le_bytes(random_bytes().unwrap_or_default()) % step };
        last.checked_add(step)?.checked_add(offset)
    })
}

/// Adds the bounds on pairs and keys to a spec, unless the list exceeds these limits. Bounds are public, so they are rounded up.
pub(super) fn spec_within(
    spec: RoundSpec,
    pairs: u64,
    charged_bytes: u64,
    longest_key: u64,
    limits: &Limits,
) -> Result<RoundSpec, Error> {
    let capacity = public_capacity(pairs, None).map_err(|error| Error::InvalidArgument(error.to_string()))?;
    let (ValueLength::Exactly(longest_value) | ValueLength::UpTo(longest_value)) = spec.accepted_length();
    let (key_bytes, bytes) = (longest_key.next_power_of_two(), charged_bytes);
    // What each limit must allow, and a value that leaves room for the list to grow.
    let needs = [
        ("max_pairs", pairs, capacity.next_power_of_two()),
        ("max_bytes_per_round", bytes, (bytes + bytes / 4).next_multiple_of(1 << 20)),
        ("max_key_bytes", longest_key, key_bytes),
        ("max_value_bytes", longest_value.into(), longest_value.into()),
    ];
    let limit = |name: &str| limits.get(name).copied().unwrap_or(u64::MAX);
    let exceeded = needs.iter().filter(|(name, needed, _)| *needed > limit(name));
    let (facts, changes): (Vec<_>, Vec<_>) = exceeded
        .map(|(name, needed, ample)| (format!("{name} {needed}, not {}", limit(name)), format!("{name}={ample}")))
        .unzip();
    if !changes.is_empty() {
        let problem = format!(
            "the list exceeds the cluster's limits (it needs {}), and nothing was uploaded; an administrator can \
                 raise them with `silhouettectl cluster limits {}`",
            facts.join("; "),
            changes.join(" ")
        );
        return Err(Error::precondition(Reason::RoundTooLarge, problem));
    }
    let key_bytes = u32::try_from(key_bytes.min(limit("max_key_bytes"))).unwrap_or(u32::MAX);
    Ok(spec.max_pairs(capacity.min(limit("max_pairs"))).keys_up_to(key_bytes))
}

impl Series {
    /// Fails if the series has rounds of the other kind. Nodes refuse that too, but not in a dry run.
    pub(super) fn check_unmixed(&self, rounds: &[Round], hashed: bool) -> Result<(), Error> {
        if rounds.iter().all(|round| round.spec.hashed == hashed) {
            return Ok(());
        }
        let name = &self.name;
        let problem = if hashed {
            format!(
                "series {name} has lists that were published without --keys, and a series cannot mix those with hashed lists; \
                 choose another name, or first run `silhouettectl series delete {name}`"
            )
        } else {
            format!(
                "series {name} has hashed lists; publish with --keys, choose another name, or first run \
                 `silhouettectl series delete {name}`"
            )
        };
        Err(Error::precondition(Reason::SeriesMixed, problem))
    }

    /// Starts the round after these.
    pub(super) async fn start_after(
        &self,
        rounds: &[Round],
        spec: &RoundSpec,
        options: PartOptions,
    ) -> Result<Round, Error> {
        let last = rounds.last().map_or(0, |round| list_number(&round.id));
        for next in numbers_after(last) {
            let id = format!("{}/{next}", self.name);
            match self.client.start_part(id.clone(), spec, options).await {
                // The publisher may sign the id, so a node must not choose it.
                Ok(round) if round.id != id => {
                    return Err(Error::inconsistent("the round", format!("it is called {:?}, not {id}", round.id)));
                }
                Err(error)
                    if matches!(error.known_reason(), Some(Reason::RoundIdRetired | Reason::RoundSpecDiffers)) => {}
                // Another publisher has just finished this one.
                Ok(round) if round.phase != Phase::Open => {}
                started => return started,
            }
        }
        Err(Error::precondition(Reason::RoundIdRetired, format!("series {} has no number left", self.name)))
    }

    /// Uploads all pairs of a round that this publisher has started.
    pub(super) async fn upload(
        &self,
        round: &Round,
        chunks: Chunks,
        observe: impl FnMut(Progress) + Send,
    ) -> Result<(), Error> {
        let publish =
            Publish::new(self.client.clone(), Destination::Round(round.uid), SERIES_WORKER.to_owned(), chunks);
        match publish.on_progress(observe).await {
            Ok(_) => Ok(()),
            // These errors advise a new name, but a series numbers its rounds itself.
            Err(error)
                if matches!(error.known_reason(), Some(Reason::PublicationDiffers | Reason::PublicationUnchecked)) =>
            {
                let message = format!(
                    "another run has published this series at the same time, as {}; see `silhouettectl series list`, and repeat the call if necessary",
                    round.id
                );
                Err(Error::Refused(Refusal::foreseen(
                    Reason::PublicationDiffers,
                    message,
                    &[("worker", SERIES_WORKER)],
                )))
            }
            Err(error) => {
                // If an upload had already begun, the round belongs to a publisher who is allowed to finish it.
                let is_forbidden = error.known_reason() == Some(Reason::Forbidden) && round.workers.is_empty();
                if is_about_the_list(&error) || is_forbidden {
                    // If this fails too, the round ends at its deadline.
                    self.client.delete_unless_in_service(round.uid).await.ok();
                }
                Err(error)
            }
        }
    }

    /// What a new list with this spec would do to these rounds.
    pub(super) fn foresee_pruning(&self, rounds: Vec<Round>, spec: &RoundSpec, successor: Successor) -> Pruning {
        let now = rounds.last().map_or(Duration::ZERO, |round| round.cluster_time);
        self.plan_pruning(rounds, expiry(spec, now), successor)
    }

    /// Deletes the rounds that a new list makes obsolete, one by one, and returns their ids.
    pub(super) async fn prune(&self, new: &Round, pruning: Pruning) -> Result<Vec<String>, Error> {
        let mut deleted = Vec::new();
        for round in pruning.deleted {
            match self.client.delete_if_kept(round.uid, new.uid).await {
                Ok(_) => deleted.push(round.id),
                // The new list has been rolled back meanwhile, so readers need the earlier ones.
                Err(error) if error.known_reason() == Some(Reason::RoundNotFound) => break,
                Err(error) => return Err(not_pruned(new, &error)),
            }
        }
        Ok(deleted)
    }

    /// Decides what to delete, and warns of the rounds that are spared.
    pub(super) fn plan_pruning(&self, earlier: Vec<Round>, new_expiry: Duration, successor: Successor) -> Pruning {
        let pruning = Pruning::of(earlier, new_expiry, successor);
        if let Some(warning) = pruning.warning() {
            self.client.network.warnings.add(&warning);
        }
        pruning
    }
}

/// Says that a call has failed only after the new list went into service.
pub(super) fn not_pruned(new: &Round, error: &Error) -> Error {
    let problem = format!("{} is Ready, but obsolete lists could not be deleted: {error}", new.id);
    Error::precondition(error.known_reason().unwrap_or(Reason::OutcomeUnknown), problem)
}

/// Whether the pairs themselves were refused. After other errors, the round may be complete, or another publisher's.
fn is_about_the_list(error: &Error) -> bool {
    use Reason::{ChunkTooLarge, DuplicateKey, KeyEmpty, ValueLength};
    matches!(error.known_reason(), Some(DuplicateKey | KeyEmpty | ValueLength | ChunkTooLarge))
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn a_thousand_rollbacks_in_a_day_leave_the_numbers_small() {
        let mut retired = HashSet::new();
        for _ in 0..1_000 {
            let next = numbers_after(1).find(|number| retired.insert(*number)).expect("a number is left");
            assert!(next < 1_000_000, "{next}");
        }
    }
}
