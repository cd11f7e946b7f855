//! Lets a small round grow, as rounds have to until a cluster of 0.10 is raised to version 9.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use super::start::{Starts, propose_in_turn};
use crate::{
    access::Caller,
    error::ApiError,
    ids::RoundUid,
    node::Member,
    state::{Command, Rejection, Reply, State},
};

/// A worker that was refused for lack of room returns within this time.
const RETURN_TIME: Duration = Duration::from_secs(10);

/// The rounds whose workers wait for room to grow, each with the last refusal and its time.
#[derive(Default)]
pub(super) struct WaitingToGrow(Mutex<HashMap<RoundUid, (ApiError, Instant)>>);

impl WaitingToGrow {
    /// Returns the refusal as a temporary one.
    fn add(&self, uid: RoundUid, refusal: ApiError) -> ApiError {
        let (mut rounds, refusal) = (self.0.lock(), ApiError::Temporary(Box::new(refusal)));
        rounds.retain(|_, (_, at)| at.elapsed() < RETURN_TIME);
        rounds.insert(uid, (refusal.clone(), Instant::now()));
        refusal
    }

    /// Makes a call to seal a round wait with its workers. Otherwise the round would lack their pairs only because memory was short.
    pub(super) fn check_none(&self, state: &State, uid: RoundUid) -> Result<(), ApiError> {
        let may_grow = state.live_round(uid).is_some_and(|round| state.may_grow(round));
        match self.0.lock().get(&uid) {
            Some((refusal, at)) if may_grow && at.elapsed() < RETURN_TIME => Err(refusal.clone()),
            _ => Ok(()),
        }
    }
}

impl Starts {
    /// Proposes an entry of a publication. If its round has to grow for it, sees to that first. Without room for that, the entry
    /// is not logged, and its worker keeps trying until other rounds have finished or the version is raised.
    pub(super) async fn propose_pairs(
        &self,
        member: &Member,
        uid: RoundUid,
        command: Command,
    ) -> Result<Reply, ApiError> {
        loop {
            if must_grow(&member.consensus.state(), &command) {
                // Boxed, so that the future of a small publication stays small.
                Box::pin(self.grow(member, uid)).await.map_err(|refusal| match refusal {
                    ApiError::Rejected(Rejection::MemoryBudgetExceeded { .. })
                    | ApiError::GrantBudgetExceeded { .. } => self.waiting_to_grow.add(uid, refusal),
                    refusal => refusal,
                })?;
            }
            match member.propose(command.clone()).await {
                // Another worker's chunk has come first.
                Err(ApiError::Rejected(Rejection::MustGrow { .. })) => {}
                outcome => return outcome,
            }
        }
    }

    async fn grow(&self, member: &Member, uid: RoundUid) -> Result<(), ApiError> {
        // A leader that has been replaced must not judge by its own state.
        member.read_index().await?;
        let round = member
            .consensus
            .state()
            .live_round(uid)
            .map(|round| (Caller::starter_of(round.spec()), round.id().clone()));
        let Some((starter, id)) = round else { return Ok(()) };
        let turn = Arc::clone(self.turn_of(&starter, id.as_str())).lock_owned().await;
        {
            let state = member.consensus.state();
            let Some(round) = state.live_round(uid).filter(|round| state.may_grow(round)) else { return Ok(()) };
            let bytes = state.growth_bytes(round);
            starter.check_increase(&state, &id, bytes)?;
            state.admit(&id, bytes)?;
        }
        propose_in_turn(member, Command::Grow { uid }, turn).await.map(drop)
    }
}

fn must_grow(state: &State, command: &Command) -> bool {
    match command {
        Command::AppendChunk { uid, worker, upload, sequence, pairs } => {
            state.must_grow(*uid, worker, *upload, *sequence, pairs)
        }
        Command::Publish { uid, worker, upload, pairs, .. } => state.must_grow(*uid, worker, *upload, 0, pairs),
        _ => false,
    }
}
