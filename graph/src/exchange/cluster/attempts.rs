//! The rounds in which workers agree, as one worker sees them.
//!
//! An attempt has two rounds: `agreement-1` for offers, and `agreement-1/confirmation`, to which each worker publishes
//! once it has compared all offers. A further algorithm of the run uses `agreement-2`, and so does a worker that has
//! changed its arguments or has withdrawn.

use std::time::Duration;

use silhouette_client::{Mode, Phase, Reason, Round, RoundSpec};
use tokio::time::sleep;

use super::{AGREEMENT, CONFIRMATION, RETENTION, Run};
use crate::exchange::{
    ExchangeError,
    agreement::{OFFER_BYTES, Offer, Share, encoded, short_digest},
};

/// How many keys a worker tries for its offer. At most half are taken, so all of these are with a probability of 2^-48.
const KEYS_TRIED: u32 = 48;
/// Size of the pieces in which a share is published.
const PIECE_BYTES: usize = 256;
/// A round that workers have abandoned fails after this time, and then no longer counts as open.
const ABANDONED: Duration = Duration::from_hours(24);
/// The first and the longest pause between two looks at what other workers do.
const PAUSES: [Duration; 2] = [Duration::from_millis(250), Duration::from_secs(4)];
/// Pauses are at least this long per worker of the run, so that thousands that poll do not keep the nodes busy.
const PAUSE_PER_WORKER: Duration = Duration::from_millis(20);

/// One attempt of a run's workers to agree.
#[derive(Debug, Clone, Copy)]
pub(super) struct AttemptRounds<'a> {
    pub(super) run: &'a Run,
    /// From 1.
    pub(super) number: u32,
}

/// What other workers have done instead of completing an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Interruption {
    NextAttempt,
    ValuesPublished,
}

impl AttemptRounds<'_> {
    pub(super) const fn next(self) -> Self {
        Self { number: self.number + 1, ..self }
    }

    pub(super) fn name(self) -> String {
        format!("{AGREEMENT}-{}", self.number)
    }

    pub(super) fn confirmation_name(self) -> String {
        format!("{}/{CONFIRMATION}", self.name())
    }

    /// The round of offers, if a worker has started it.
    pub(super) async fn offers_round(self) -> Result<Option<Round>, ExchangeError> {
        self.find(&self.name()).await
    }

    /// The round of confirmations, if all workers have published to it.
    pub(super) async fn confirmed(self) -> Result<Option<Round>, ExchangeError> {
        Ok(self.find(&self.confirmation_name()).await?.filter(is_complete))
    }

    pub(super) async fn find(self, round: &str) -> Result<Option<Round>, ExchangeError> {
        match self.run.client.get_round(self.run.id(round)).await {
            Err(error) if error.known_reason() == Some(Reason::RoundNotFound) => Ok(None),
            found => Ok(Some(found?)),
        }
    }

    /// Starts a round, or returns it as another worker has started it. `None` if it has failed, expired or been deleted.
    async fn start(self, round: &str, pairs: u64, value_bytes: u32) -> Result<Option<Round>, ExchangeError> {
        let spec = RoundSpec::for_workers(self.run.workers).max_pairs(pairs).values_up_to(value_bytes);
        let spec = spec.expected_lookups(RoundSpec::DEFAULT_EXPECTED_LOOKUPS).deadline(ABANDONED).retention(RETENTION);
        let round = match self.run.client.start_round(self.run.id(round), &spec).await {
            Err(error) if error.known_reason() == Some(Reason::RoundSpecDiffers) => self.find(round).await?,
            Err(error) if error.known_reason() == Some(Reason::RoundIdRetired) => None,
            started => Some(started?),
        };
        Ok(round.filter(|round| round.phase == Phase::Open || is_complete(round)))
    }

    pub(super) async fn start_offers(self) -> Result<Option<Round>, ExchangeError> {
        self.start(&self.name(), self.run.workers.into(), OFFER_BYTES).await
    }

    /// A Ready round does not list its workers. So each takes the first free one of a few public keys, and readers look up
    /// all of them.
    pub(super) async fn publish_offer(self, round: &Round, offer: &Offer) -> Result<(), ExchangeError> {
        let (Run { client, worker, workers, .. }, offer) = (self.run, offer.to_bytes());
        for tried in 0..KEYS_TRIED {
            let key = offer_key(short_digest(&(worker, tried)) % offer_keys(*workers));
            let Err(error) = client.publish(round.uid, worker, [(key, offer.clone())]).await else { return Ok(()) };
            match error.known_reason() {
                // After a restart, this worker's offer may be under a later key.
                Some(Reason::KeyConflict | Reason::PublicationDiffers) => {}
                // The round is complete, and this worker goes on to look for its own offer in it.
                Some(Reason::PublicationUnchecked) => return Ok(()),
                Some(Reason::RoundClosed | Reason::WorkerNotExpected) => return Err(self.run.reused()),
                _ => return Err(error.into()),
            }
        }
        Err(ExchangeError::WorkerNameTaken(worker.clone()))
    }

    /// The offers of a complete round, by the names of their workers.
    pub(super) async fn read_offers(self, round: &Round) -> Result<Vec<Offer>, ExchangeError> {
        let found = self
            .download(&self.name(), round, (0..offer_keys(round.workers_expected)).map(offer_key).collect())
            .await?;
        let offers = found.iter().flatten().filter_map(|offer| Offer::from_bytes(offer));
        let mut offers: Vec<Offer> = offers.collect();
        offers.sort_by(|one, other| one.worker.cmp(&other.worker));
        if offers.len() == round.workers_expected as usize && !offers.is_empty() {
            Ok(offers)
        } else {
            Err(ExchangeError::Incomplete(self.name()))
        }
    }

    /// Confirms the offers, with this worker's share unless that was in its offer, and waits until all have done so.
    /// `None` if the round has ended.
    pub(super) async fn confirm(
        self,
        offers: &[Offer],
        own: &Offer,
        share: &Share,
    ) -> Result<Option<Round>, ExchangeError> {
        let all_pieces: usize = offers.iter().map(pieces).sum();
        let (pairs, bytes) = if all_pieces == 0 { (1, 1) } else { (all_pieces as u64, PIECE_BYTES as u32) };
        let Some(round) = self.start(&self.confirmation_name(), pairs, bytes).await? else { return Ok(None) };
        let share = if own.share.is_some() { Vec::new() } else { encoded(share) };
        let pairs = share.chunks(PIECE_BYTES).enumerate().map(|(piece, bytes)| (piece_key(own, piece), bytes));
        self.run.state.lock().confirmed_attempt = Some(self.number);
        match self.run.client.publish(round.uid, &self.run.worker, pairs).await {
            // A worker that has restarted confirms again. It then reads its share back, and compares it.
            Err(error) if error.known_reason() != Some(Reason::PublicationUnchecked) => return Err(error.into()),
            _ => {}
        }
        let round = self.run.wait(round.uid, CONFIRMATION, all_pieces > 0).await?;
        self.run.state.lock().confirmed_attempt = None;
        Ok(Some(round))
    }

    /// The share of each offer, from the offer or from the complete round of confirmations.
    pub(super) async fn read_shares(self, round: &Round, offers: &[Offer]) -> Result<Vec<Share>, ExchangeError> {
        let keys = offers.iter().flat_map(|offer| (0..pieces(offer)).map(move |piece| piece_key(offer, piece)));
        let mut found = self.download(&self.confirmation_name(), round, keys.collect()).await?.into_iter();
        let share = |offer: &Offer| {
            let bytes: Vec<u8> = found.by_ref().take(pieces(offer)).flatten().flatten().collect();
            offer.share.clone().or_else(|| rmp_serde::from_slice(&bytes).ok())
        };
        offers
            .iter()
            .map(share)
            .collect::<Option<_>>()
            .ok_or_else(|| ExchangeError::Incomplete(self.confirmation_name()))
    }

    async fn download(
        self,
        name: &str,
        round: &Round,
        keys: Vec<String>,
    ) -> Result<Vec<Option<Vec<u8>>>, ExchangeError> {
        if keys.is_empty() {
            return Ok(Vec::new());
        }
        if round.phase != Phase::Ready {
            self.run.client.wait(round.uid).await?;
        }
        self.run.check_uid(name, round.uid).await?;
        Ok(self.run.reader().get_many(round.uid, keys).mode(Mode::Download).await?.into_values())
    }

    /// Why this attempt will not be completed, if that can be seen. `values` is the plan's first round.
    pub(super) async fn interruption(self, values: &str) -> Result<Option<Interruption>, ExchangeError> {
        let interruption = if self.find(values).await?.is_some_and(|round| round.workers_published > 0) {
            Interruption::ValuesPublished
        } else if self.next().offers_round().await?.is_some() {
            Interruption::NextAttempt
        } else {
            return Ok(None);
        };
        // Last, since workers that have completed this attempt go on to do both.
        Ok(self.confirmed().await?.is_none().then_some(interruption))
    }

    pub(super) async fn wait_for_interruption(self, values: &str) -> Result<Interruption, ExchangeError> {
        let [mut pause, longest] = PAUSES;
        loop {
            sleep(pause.max(PAUSE_PER_WORKER * self.run.workers)).await;
            if let Some(interruption) = self.interruption(values).await? {
                return Ok(interruption);
            }
            pause = longest.min(pause * 2);
        }
    }
}

/// Whether all workers have published to a round, and it can be read now or soon.
pub(super) fn is_complete(round: &Round) -> bool {
    round.workers_published == round.workers_expected
        && matches!(round.phase, Phase::Open | Phase::Sealed | Phase::Ready)
}

/// How many keys there are for offers.
fn offer_keys(workers: u32) -> u64 {
    2 * u64::from(workers)
}

fn offer_key(index: u64) -> String {
    format!("offer-{index}")
}

fn pieces(offer: &Offer) -> usize {
    (offer.share_bytes as usize).div_ceil(PIECE_BYTES)
}

fn piece_key(offer: &Offer, piece: usize) -> String {
    format!("{}-{piece}", offer.nonce)
}
