//! Lets a worker finish a run that an earlier release has begun, and tells such a run from a new one with an old worker.
//!
//! Workers of 0.2 published their values without an agreement. Those of 0.3 to 0.7 agreed on an earlier [`Revision`].

use std::mem;

use super::{
    Run, Warning,
    attempts::{AttemptRounds, is_complete},
};
use crate::{
    exchange::{ExchangeError, agreement::Offer},
    migration::Revision,
    privacy::Attempt,
};

/// The revision that a worker offers after these attempts of its run. Earlier agreements keep it below the latest.
pub(super) fn revision_to_offer(attempts: &[Attempt]) -> Revision {
    let agreed = attempts.iter().filter(|attempt| attempt.agreement.is_some());
    // An offer of the first revision has no room for the other features.
    agreed.map(|attempt| attempt.settled.revision).min().unwrap_or(Revision::LATEST).max(Revision::Scaling)
}

/// Whether offers below the latest revision belong to a run that an earlier release has begun, and that a worker may have
/// paid for. `attempts` are those of this worker in the run.
pub(super) async fn is_stored_run(
    rounds: AttemptRounds<'_>,
    attempts: &[Attempt],
    offers: &[Offer],
) -> Result<bool, ExchangeError> {
    let is_old = |attempt: &Attempt| {
        attempt.offered.revision < Revision::LATEST
            || attempt.agreement.is_some() && attempt.settled.revision < Revision::LATEST
    };
    Ok(attempts.iter().any(is_old)
        || offers.iter().any(|offer| offer.earlier.is_some())
        || rounds.confirmed().await?.is_some())
}

/// Checks that the values in the round `values` were published without an agreement, and not under one of other workers.
/// This worker has reached the attempt `reached`.
pub(super) async fn check_unagreed(run: &Run, values: &str, reached: u32) -> Result<(), ExchangeError> {
    let mut rounds = AttemptRounds { run, number: 1 };
    // 0.2 set no deadline, so other workers have abandoned this run, and their agreement has expired.
    if rounds.find(values).await?.is_some_and(|round| round.spec.deadline.is_some()) {
        return Err(run.reused());
    }
    loop {
        match rounds.offers_round().await? {
            // All workers have made offers, so they have agreed on something else.
            Some(round) if is_complete(&round) => return Err(run.reused()),
            None if rounds.number >= reached => return Ok(()),
            _ => rounds = rounds.next(),
        }
    }
}

/// Skips agreements for the rest of the run, and warns of that once.
pub(super) fn continue_without_agreement(run: &Run) {
    let is_known = mem::replace(&mut run.state.lock().skips_agreements, true);
    if !is_known {
        (run.warn)(&Warning::NoAgreement);
    }
}
