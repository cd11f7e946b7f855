//! Lets a small round grow once a chunk exceeds it. That is a second start, with the same admission and in the same line.

use std::sync::Arc;

use tracing::Instrument as _;

use super::{
    line::{Claim, Need},
    memory_advice::HOW_TO_BOUND,
    start::{Starts, now},
};
use crate::{
    access::Caller,
    error::ApiError,
    ids::{RoundId, RoundUid},
    node::Member,
    state::{Command, ExpectedPhase, Rejection, Reply, Round, State},
};

impl Starts {
    /// Proposes an entry of a publication. If its round has to grow for it, sees to that first.
    pub(super) async fn propose_pairs(
        &self,
        member: &Member,
        uid: RoundUid,
        command: Command,
    ) -> Result<Reply, ApiError> {
        match member.propose(command.clone()).await {
            Err(ApiError::Rejected(Rejection::MustGrow { id })) => {
                // Boxed, so that the future of a small publication stays small.
                Box::pin(self.grow(member, uid, id)).await?;
                member.propose(command).await
            }
            outcome => outcome,
        }
    }

    /// Returns once the round is no longer small. If there is no room, and none is coming, the round fails, so that none of its
    /// workers and readers waits for ever.
    async fn grow(&self, member: &Member, uid: RoundUid, id: RoundId) -> Result<(), ApiError> {
        let starter = member.consensus.state().live_round(uid).map(|round| Caller::starter_of(round.spec()));
        let Some(starter) = starter else { return Ok(()) };
        let claim = Claim { need: Need::Growth, share: starter.share_of(&id), id };
        let is_over = |state: &State| !state.live_round(uid).is_some_and(Round::may_grow);
        let attempt = || self.try_to_grow(member, &starter, uid, &claim);
        let refusal = match self.in_line(member, || Some(claim.clone()), is_over, attempt).await {
            Err(
                refusal @ (ApiError::Rejected(Rejection::MemoryBudgetExceeded { .. })
                | ApiError::GrantBudgetExceeded { .. }),
            ) => refusal,
            outcome => return outcome,
        };
        let advice = format!("{HOW_TO_BOUND}, or delete rounds to make room, and start a round with a new name");
        let reason =
            format!("its pairs outgrew the memory that it started with, and there was no room for more. {advice}");
        member.propose(Command::Fail { uid, expected: ExpectedPhase::Small, reason }).await?;
        // Another worker's call may have let it grow meanwhile.
        if member.consensus.state().live_round(uid).is_some_and(|round| !round.record.is_small) {
            return Ok(());
        }
        let advice = format!("It has failed, since its pairs have outgrown the memory that it started with. {advice}");
        Err(ApiError::WithMemoryAdvice { refusal: Box::new(refusal), advice })
    }

    async fn try_to_grow(
        &self,
        member: &Member,
        starter: &Caller,
        uid: RoundUid,
        claim: &Claim,
    ) -> Result<(), ApiError> {
        // A leader that has been replaced must not judge by its own state.
        member.read_index().await?;
        let turn = Arc::clone(self.turn_of(starter, claim.id.as_str())).lock_owned().await;
        let decide = |state: &State| {
            let Some(round) = state.live_round(uid).filter(|round| round.may_grow()) else { return Ok(false) };
            let bytes = state.growth_bytes(round);
            starter.check_growth(state, &claim.id, bytes)?;
            state.admit(&claim.id, bytes)?;
            self.check_turn(claim).map(|()| true)
        };
        let grown = async {
            if decide(&member.consensus.state())? {
                // A task of its own: if the caller goes away, the next start must still see this growth in its grant's budget.
                let member = member.clone();
                let proposing = async move {
                    let _turn = turn;
                    member.propose(Command::Grow { uid }).await
                };
                tokio::spawn(proposing.in_current_span())
                    .await
                    .unwrap_or(Err(ApiError::OutcomeUnknown { leader: None }))?;
            }
            Ok(())
        };
        grown.await.map_err(|refusal| {
            let state = member.consensus.state();
            // The rounds that were in the way may all have gone since the refusal.
            let is_temporary = self
                .is_room_coming(&state, now(member, &state), starter, &claim.id, &refusal)
                .is_some_and(|is_coming| is_coming || matches!(decide(&state), Ok(_) | Err(ApiError::InLine { .. })));
            if is_temporary { ApiError::Temporary(Box::new(refusal)) } else { refusal }
        })
    }
}
