//! Seals a round, when a user requests it or when it is due: draws the seeds, plans the encoding and proposes both.

use zeroize::Zeroizing;

use crate::{
    consensus::{Consensus, ProposeError},
    ids::RoundUid,
    state::{Command, EncodingPlanError, Rejection, Seeds},
};

/// How often to plan again when a publication invalidates the plan. Each attempt can fail only because of a commit that
/// was applied between planning and sealing, and a round has few commits left when it is sealed.
const ATTEMPTS: usize = 5;

/// Why a round was not sealed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SealError {
    /// No encoding can be planned for the round in its current state.
    #[error(transparent)]
    Plan(#[from] EncodingPlanError),
    /// The proposal failed, or its outcome is unknown.
    #[error(transparent)]
    Propose(#[from] ProposeError),
    /// The operating system provided no randomness.
    #[error("cannot get randomness from the operating system: {0}")]
    Randomness(#[from] getrandom::Error),
}

/// Draws seeds for an entry that may seal a round. They leave the leader only with that entry, which follows all
/// publications of the round, so no worker can choose its publication with them in view. The parts of a
/// list may share a public seed, since their keys are only the numbers of buckets.
pub(crate) fn draw_seeds() -> Result<Seeds, getrandom::Error> {
    let mut bytes = Zeroizing::new([[0; 32]; 2]);
    getrandom::fill(bytes.as_flattened_mut())?;
    Ok(Seeds::from_bytes(&bytes))
}

/// Closes an open round to publications (`reseal` 0), or gives a sealed round new seeds (`reseal` > 0). Only for
/// leaders. Does nothing if the round has moved on from the state that `reseal` implies.
pub(crate) async fn seal(consensus: &Consensus, uid: RoundUid, reseal: u32) -> Result<(), SealError> {
    let mut attempt = 1;
    loop {
        let Seeds { hash, cell } = draw_seeds()?;
        let plan = consensus.state().seal_plan(uid, *hash.expose(), *cell.expose())?;
        match consensus.propose(Command::Seal { uid, reseal, plan }).await {
            Ok(_) => return Ok(()),
            Err(ProposeError::Rejected(Rejection::PlanOutdated { .. })) if attempt < ATTEMPTS => attempt += 1,
            Err(error) => return Err(error.into()),
        }
    }
}
