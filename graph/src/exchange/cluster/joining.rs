//! How workers agree through a cluster, before anything is charged.
//!
//! Each worker publishes an offer, reads those of all others, and confirms them. The confirmation shows that it is still
//! there: an offer outlives a worker that has left.
//!
//! - A worker whose arguments have changed begins the next attempt, and those who wait follow it. So a corrected command
//!   needs no new name for its run.
//! - A worker that gives up after it has confirmed begins the next attempt too, so that nobody completes this one.
//! - A worker that offers an earlier [`Revision`] is refused, unless the run is a [stored one](super::migration).

use std::{sync::Arc, time::Duration};

use silhouette_client::Round;
use tokio::time::timeout;

use super::{
    AGREEMENT, CONFIRMATION, Run, Warning,
    attempts::{AttemptRounds, Interruption, is_complete},
    migration::{check_unagreed, continue_without_agreement, is_stored_run, revision_to_offer},
};
use crate::{
    Ledger, LedgerError, Partition,
    exchange::{
        ExchangeError, Owners,
        agreement::{
            Offer, Share, agreement_digest, common_features, compare, find_owners, planned_lookups, short_digest,
        },
    },
    migration::Revision,
    privacy::{Attempt, Features, PlannedRelease, Proposal, Standing},
};

/// Time limit for a worker with too little privacy budget to notify the other workers, who would otherwise wait for a
/// day. The limit allows for about twenty calls over a slow link.
const DECLINING: Duration = Duration::from_secs(30);
/// The longest id of a round.
const ID_BYTES: usize = 128;

/// Agrees with the other workers on a proposal.
pub(super) async fn join(
    run: &Run,
    graph: &Partition,
    ledger: &mut Ledger,
    proposal: &Proposal,
) -> Result<(), ExchangeError> {
    check_names(run, proposal)?;
    if proposal.standing == Standing::Unplanned || run.state.lock().skips_agreements {
        continue_without_agreement(run);
        return Ok(());
    }
    let share = Share::of(graph);
    let mut offer = Offer::new(&run.worker, graph, &share, proposal);
    offer.is_packed = run.is_packed(graph) || proposal.plan.is_packed;
    let terms = short_digest(&(&offer, &share, &run.worker, run.workers));
    let joining = Joining { run, graph, ledger, proposal, share, offer, terms }.attempt_all();
    if proposal.can_pay { joining.await } else { timeout(DECLINING, joining).await.unwrap_or(Ok(())) }
}

/// Checks what the cluster would refuse only after the first release.
fn check_names(run: &Run, proposal: &Proposal) -> Result<(), ExchangeError> {
    let rounds = proposal.plan.releases.iter().map(|release| release.round.len());
    let room = (ID_BYTES - 1)
        .saturating_sub(rounds.fold(AttemptRounds { run, number: 999 }.confirmation_name().len(), usize::max));
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "-_./".contains(character);
    let is_valid =
        run.name.starts_with(|first: char| first.is_ascii_alphanumeric()) && run.name.chars().all(is_allowed);
    if !is_valid || run.name.len() > room {
        return Err(ExchangeError::RunName(room));
    }
    let is_reserved = |round: &str| {
        let attempt = round.strip_suffix(CONFIRMATION).and_then(|rest| rest.strip_suffix('/')).unwrap_or(round);
        attempt.split_once('-').is_some_and(|(word, number)| word == AGREEMENT && number.parse::<u32>().is_ok())
    };
    let mut rounds = proposal.plan.releases.iter().map(|release| &release.round);
    if let Some(round) = rounds.find(|round| !round.chars().all(is_allowed) || is_reserved(round)) {
        return Err(ExchangeError::RoundName(round.clone()));
    }
    let names = &run.state.lock().names;
    if names.is_empty() || names.iter().any(|name| run.worker.ends_with(name)) {
        Ok(())
    } else {
        Err(ExchangeError::NotAWorker(run.worker.clone()))
    }
}

struct Joining<'a> {
    run: &'a Run,
    graph: &'a Partition,
    ledger: &'a mut Ledger,
    proposal: &'a Proposal,
    share: Share,
    /// The offer, without what differs from one attempt to the next.
    offer: Offer,
    /// The digest of all that must stay the same for an attempt to be continued.
    terms: u64,
}

/// How an attempt ended.
enum Outcome {
    /// The computation can begin.
    Agreed,
    /// It is that of another computation, or ended before this worker came.
    Past,
    /// The workers do not agree.
    Failed(ExchangeError),
    Interrupted(Interruption),
}

impl<'a> Joining<'a> {
    async fn attempt_all(mut self) -> Result<(), ExchangeError> {
        let attempts = self.ledger.attempts(&self.run.name)?;
        let round = self.proposal.plan.first_round();
        let agreed = attempts.iter().rfind(|attempt| attempt.round == round && attempt.agreement.is_some());
        if self.proposal.standing == Standing::Resumed && agreed.is_some_and(|agreed| agreed.terms != self.terms) {
            return Err(ExchangeError::JoinedDifferently(self.run.name.clone()));
        }
        // The latest attempt with these terms, or else the latest of all.
        let latest = attempts.iter().max_by_key(|attempt| (attempt.terms == self.terms, attempt.number));
        let mut rounds = AttemptRounds { run: self.run, number: latest.map_or(1, |attempt| attempt.number) };
        loop {
            let outcome = match attempts.iter().find(|attempt| attempt.number == rounds.number) {
                Some(earlier) if earlier.terms != self.terms => Outcome::Past,
                earlier => self.attempt_unless_interrupted(rounds, earlier.cloned()).await?,
            };
            let is_paid = self.proposal.standing == Standing::Resumed
                && agreed.is_some_and(|agreed| agreed.number == rounds.number);
            match outcome {
                // A new agreement would not bring back the values that were published under this one.
                Outcome::Past
                    if is_paid && rounds.offers_round().await?.is_none() && rounds.find(round).await?.is_none() =>
                {
                    return Err(self.run.expired(round));
                }
                Outcome::Agreed => return Ok(()),
                Outcome::Interrupted(Interruption::ValuesPublished) => return self.catch_up(rounds.number).await,
                // If there is a next attempt, a worker has corrected its mistake already.
                Outcome::Failed(error) if rounds.next().offers_round().await?.is_none() => return Err(error),
                Outcome::Failed(_) | Outcome::Past | Outcome::Interrupted(Interruption::NextAttempt) => {}
            }
            rounds = rounds.next();
        }
    }

    async fn attempt_unless_interrupted(
        &mut self,
        rounds: AttemptRounds<'a>,
        earlier: Option<Attempt>,
    ) -> Result<Outcome, ExchangeError> {
        let values = self.proposal.plan.first_round();
        if let Some(interruption) = rounds.interruption(values).await? {
            return Ok(Outcome::Interrupted(interruption));
        }
        tokio::select! {
            outcome = self.attempt(rounds, earlier) => outcome,
            interruption = rounds.wait_for_interruption(values) => {
                let interruption = interruption?;
                self.run.state.lock().confirmed_attempt = None;
                Ok(Outcome::Interrupted(interruption))
            }
        }
    }

    async fn attempt(&mut self, rounds: AttemptRounds<'a>, earlier: Option<Attempt>) -> Result<Outcome, ExchangeError> {
        let Some(round) = rounds.start_offers().await? else { return Ok(Outcome::Past) };
        if is_complete(&round) {
            return Ok(match self.evaluate(rounds, &round, earlier).await? {
                Outcome::Failed(_) => Outcome::Past,
                outcome => outcome,
            });
        }
        if round.workers_expected != self.run.workers {
            // A worker that has withdrawn leaves an empty round, which binds nobody.
            let is_empty = round.workers_published == 0;
            return Ok(if is_empty { Outcome::Past } else { Outcome::Failed(self.run.other_workers(&round)) });
        }
        let attempt = match earlier {
            Some(earlier) => earlier,
            None => self.record_new_attempt(rounds.number)?,
        };
        rounds.publish_offer(&round, &self.offer.in_attempt(&attempt)).await?;
        if !self.proposal.can_pay {
            return Ok(Outcome::Agreed);
        }
        let round = self.run.wait(round.uid, AGREEMENT, true).await?;
        self.evaluate(rounds, &round, Some(attempt)).await
    }

    fn record_new_attempt(&mut self, number: u32) -> Result<Attempt, LedgerError> {
        let revision = revision_to_offer(&self.ledger.attempts(&self.run.name)?);
        let attempt = Attempt {
            run: self.run.name.clone(),
            number,
            round: self.proposal.plan.first_round().to_owned(),
            terms: self.terms,
            nonce: getrandom::u64()?,
            queries: self.run.queries,
            agreement: None,
            lookups: None,
            shares: Vec::new(),
            offered: Features { revision, merges: self.proposal.plan.may_merge, has_plain_rounds: true },
            settled: Features::default(),
        };
        self.ledger.record(&attempt)?;
        Ok(attempt)
    }

    /// Compares the offers of a complete round, and confirms them.
    async fn evaluate(
        &mut self,
        rounds: AttemptRounds<'a>,
        round: &Round,
        own: Option<Attempt>,
    ) -> Result<Outcome, ExchangeError> {
        let offers = rounds.read_offers(round).await?;
        let Some(own) = own.filter(|own| offers.iter().any(|offer| offer.nonce == own.nonce)) else {
            // Other ledgers have made these offers. If they agreed, that was another run.
            return match rounds.confirmed().await? {
                Some(round) if offers[0].has_owners(&rounds.read_shares(&round, &offers).await?) => {
                    Err(self.run.reused())
                }
                _ => Ok(Outcome::Past),
            };
        };
        if let Err(error) = compare(&self.run.name, &self.offer, &offers) {
            return Ok(Outcome::Failed(error));
        }
        if let Some(old) = offers.iter().find(|offer| offer.features.revision < Revision::LATEST)
            && !is_stored_run(rounds, &self.ledger.attempts(&self.run.name)?, &offers).await?
        {
            return Ok(Outcome::Failed(ExchangeError::WorkerTooOld(old.worker.clone())));
        }
        self.run.state.lock().names = offers.iter().map(|offer| offer.worker.clone()).collect();
        // A worker may have withdrawn since the last look, as when this one was suspended.
        if rounds.next().offers_round().await?.is_some() && rounds.confirmed().await?.is_none() {
            return Ok(Outcome::Interrupted(Interruption::NextAttempt));
        }
        let Some(confirmed) = rounds.confirm(&offers, &self.offer.in_attempt(&own), &self.share).await? else {
            return Ok(Outcome::Past);
        };
        let shares = rounds.read_shares(&confirmed, &offers).await?;
        // With vertices that a node has made up, this worker could fail depending on its edges.
        if !offers.iter().zip(&shares).any(|(offer, share)| offer.nonce == own.nonce && *share == self.share) {
            return Err(ExchangeError::Incomplete(rounds.confirmation_name()));
        }
        let owners = match find_owners(self.graph.vertex_set(), &offers, &shares) {
            Ok(owners) => owners,
            Err(error) => return Ok(Outcome::Failed(error)),
        };

        let (lookups, settled) = (planned_lookups(&offers, &shares), common_features(&offers));
        let shares = shares.into_iter().map(|Share(steps)| steps).collect();
        self.ledger.record(&Attempt { agreement: Some(agreement_digest(&offers)), lookups, shares, settled, ..own })?;
        self.adopt(owners, lookups, settled);
        let capping = offers.into_iter().filter_map(|offer| Some((offer.queries?, offer.worker))).min();
        // Only the last step is scaled, which no worker publishes.
        let plan = self.proposal.agreed_plan();
        let is_capped = plan.reads_neighbours && (plan.releases.len() > 1 || settled.revision < Revision::Scaling);
        match capping {
            Some((queries, worker)) if is_capped => (self.run.warn)(&Warning::Capped { worker, queries }),
            Some((_, worker)) if settled.merges && self.run.queries.is_none() => {
                (self.run.warn)(&Warning::OneRelease { worker });
            }
            _ => {}
        }
        Ok(Outcome::Agreed)
    }

    fn adopt(&self, owners: Owners, lookups: Option<u32>, settled: Features) {
        self.proposal.settlement.get_or_init(|| settled);
        let mut state = self.run.state.lock();
        (state.owners, state.has_owners, state.lookups) = (Some(Arc::new(owners)), true, lookups);
        state.features = settled;
        for PlannedRelease { round, .. } in &self.proposal.plan.releases {
            if self.offer.is_packed {
                state.packed_rounds.insert(round.clone());
            } else {
                state.packed_rounds.remove(round);
            }
        }
    }

    /// Finds out under which agreement others have published values, when this worker had reached attempt `reached`.
    async fn catch_up(mut self, reached: u32) -> Result<(), ExchangeError> {
        let mut attempts = self.ledger.attempts(&self.run.name)?;
        attempts.retain(|own| own.terms == self.terms);
        // The latest first, since the rounds of attempts that were given up expire earlier.
        for own in attempts.into_iter().rev() {
            let rounds = AttemptRounds { run: self.run, number: own.number };
            if own.agreement.is_some() {
                let shares: Vec<_> = own.shares.into_iter().map(Share).collect();
                let owners = Owners::new(self.graph.all_vertices().len(), shares.iter().map(Share::indices));
                self.adopt(owners.map_err(|_| self.run.reused())?, own.lookups, own.settled);
                return Ok(());
            }
            // The others may have agreed in rounds that have expired since.
            if self.proposal.standing == Standing::New && rounds.offers_round().await?.is_none() {
                return Err(self.run.expired(&rounds.name()));
            }
            // The last confirmation may have come just after this worker had gone on to the next attempt.
            if rounds.confirmed().await?.is_some() && matches!(self.attempt(rounds, Some(own)).await?, Outcome::Agreed)
            {
                return Ok(());
            }
        }
        check_unagreed(self.run, self.proposal.plan.first_round(), reached).await?;
        continue_without_agreement(self.run);
        Ok(())
    }
}
