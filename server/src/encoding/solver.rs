//! Solves a sorted round when a client first needs its table or its hint.
//!
//! Members agree only on the sorted file, so no other member confirms the result, and a wrong hint would make keys read as absent.
//! A trial query alone would miss a small error. So the table and the hint are derived twice and compared, and then queried.

use std::{num::NonZeroUsize, panic::resume_unwind, sync::Arc, thread};

use bytes::Bytes;
use silhouette_pir::{
    Client, ClientError, Hint, Plan,
    okvs::{
        self,
        sorted::{self, SolveError},
    },
};
use tokio::task::spawn_blocking;

use super::{
    LoadedRound,
    held::{HeldRound, MismatchError, RoundFile},
    loader::Loader,
};
use crate::{ids::RoundUid, state::solving_bytes};

const ONE_THREAD: NonZeroUsize = NonZeroUsize::MIN;

/// Why this member has no table for a sorted round.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SolverError {
    /// Another member may have it.
    #[error("its file cannot be loaded")]
    NotLoaded,
    /// The file is not the agreed one.
    #[error(transparent)]
    Damaged(#[from] MismatchError),
    /// No member can solve it. Its records can still be read.
    #[error(transparent)]
    Unsolvable(#[from] SolveError),
    #[error("its table or hint came out wrong, so this machine's memory or processor may be faulty")]
    Miscomputed,
    #[error(transparent)]
    Trial(#[from] ClientError),
}

impl Loader {
    /// The table of a sorted round with this plan. It is cached together with the round's file.
    pub(super) async fn solution(&self, held: &Arc<HeldRound>, plan: Plan) -> Result<Arc<LoadedRound>, SolverError> {
        let cached = || self.pool.get(held)?.solution().cloned();
        if let Some(solution) = cached() {
            return Ok(solution);
        }
        // The workers of a round ask together, and all but the first find the result in the cache.
        let _turn = self.solving_turn.lock().await;
        if let Some(solution) = cached() {
            return Ok(solution);
        }
        let permit = self.pool.acquire(solving_bytes(&plan)).await.map_err(|_| SolverError::NotLoaded)?;
        let file = self.part(held.uid, RoundFile::Encoding, 0..held.encoding_bytes as usize).await;
        let (file, round) = (file.ok_or(SolverError::NotLoaded)?, Arc::clone(held));
        let solving = spawn_blocking(move || (solve(&round, &plan, file), permit));
        let (solved, permit) = solving.await.map_err(|_| SolverError::NotLoaded)?;
        if let Err(SolverError::Damaged(error)) = &solved {
            self.suspect(held, error);
        }
        let (round, solution) = solved?;
        self.cache(Arc::new(round.with_solution(Arc::clone(&solution))), permit);
        Ok(solution)
    }
}

/// The solution of a sorted round, and the table and hint that were made of it.
type Derivation = (okvs::Encoding, LoadedRound);

/// Checks the file of a sorted round, and returns the round and its table.
fn solve(held: &HeldRound, plan: &Plan, file: Bytes) -> Result<(LoadedRound, Arc<LoadedRound>), SolverError> {
    let files = held.files;
    let round = LoadedRound::read(held.uid, &held.format(), (file, files.encoding), (None, files.hint), ONE_THREAD)?;
    let derive = || derive(held.uid, plan, round.content());
    // Readers are waiting, so the two derivations run side by side.
    let (first, second) = thread::scope(|scope| {
        let second = scope.spawn(derive);
        (derive(), second.join().unwrap_or_else(|panic| resume_unwind(panic)))
    });
    let solution = check(first?, second?)?;
    Ok((round, Arc::new(solution)))
}

fn derive(uid: RoundUid, plan: &Plan, file: &[u8]) -> Result<Derivation, SolverError> {
    let encoding = sorted::solve(file, |encoding| plan.accepts(encoding, ONE_THREAD))?;
    let table = LoadedRound::make(uid, plan, &encoding, ONE_THREAD)?;
    Ok((encoding, table))
}

/// Returns a table if two derivations give the same bytes, and it answers a query correctly.
fn check((encoding, solution): Derivation, (_, other): Derivation) -> Result<LoadedRound, SolverError> {
    let digests = |table: &LoadedRound| (table.files(), table.content_digest());
    let table = solution.table().filter(|_| digests(&solution) == digests(&other)).ok_or(SolverError::Miscomputed)?;
    let hint = Hint::from_bytes(&table.shape.plan, &solution.hint()).map_err(|_| SolverError::Miscomputed)?;
    let client = Client::new(table.shape.plan, table.shape.parameters, hint)?;
    if client.reads_every_column(&table.database, &encoding)? { Ok(solution) } else { Err(SolverError::Miscomputed) }
}

#[cfg(test)]
mod tests {
    use silhouette_pir::{
        hint_digest,
        okvs::{CellSeed, HashSeed},
    };

    use super::*;
    use crate::{
        encoding::{
            Format,
            fixture::{UID, plan},
        },
        ids::Digest,
    };

    fn file() -> Vec<u8> {
        let (hash_seed, cell_seed) = (HashSeed::from_bytes([1; 32]), CellSeed::from_bytes([2; 32]));
        sorted::encode(&[(b"key", [3; 8])], plan().shape(), &hash_seed, &cell_seed).expect("it is encoded")
    }

    /// A derivation whose hint was altered before its digest was taken.
    fn derive_wrongly(alter: fn(&mut [u8])) -> Result<Derivation, SolverError> {
        let (encoding, sound) = derive(UID, &plan(), &file())?;
        let mut hint = sound.hint().to_vec();
        alter(&mut hint);
        let hint = (Some(hint.clone().into()), Digest(hint_digest(&hint)));
        let table = (sound.encoding(), sound.encoding_digest());
        Ok((encoding, LoadedRound::read(UID, &Format::Table(plan()), table, hint, ONE_THREAD)?))
    }

    /// Members of different releases answer for one round, and stored rounds are solved by later ones.
    #[test]
    fn every_release_derives_the_same_bytes() {
        let sorted = LoadedRound::sorted(UID, &plan(), file().into()).expect("it has the plan's length");
        let (_, solution) = solve(&sorted.held(), &plan(), file().into()).expect("it is solved");
        let digests = [sorted.encoding_digest(), solution.encoding_digest(), solution.hint_digest()];
        assert_eq!(
            digests.map(|digest| digest.to_string()),
            [
                "4a79ac0d53e573035397509db2b2dd206b3fdc6509c6d1eaa87f17351db7697e",
                "1e828109a2032bf99c290241a12182d79610a5ae701cd5be7f307a38e238a608",
                "97b0d5b795670a6863331429194de3bdfe0f705c8f9fd062c034e93e28c6c9ac"
            ]
        );
    }

    #[test]
    fn a_low_bit_that_differs_in_either_derivation_is_noticed() -> Result<(), SolverError> {
        let (sound, wrong) = (|| derive(UID, &plan(), &file()), || derive_wrongly(|hint| hint[0] ^= 1));
        assert!(matches!(check(sound()?, wrong()?), Err(SolverError::Miscomputed)));
        assert!(matches!(check(wrong()?, sound()?), Err(SolverError::Miscomputed)));
        Ok(())
    }

    #[test]
    fn the_same_gross_error_in_both_derivations_is_noticed() -> Result<(), SolverError> {
        let wrong = || derive_wrongly(|hint| hint.fill(0));
        assert!(matches!(check(wrong()?, wrong()?), Err(SolverError::Miscomputed)));
        Ok(())
    }

    #[test]
    fn a_file_that_differs_from_the_agreed_one_is_not_solved() {
        let held = LoadedRound::sorted(UID, &plan(), file().into()).expect("it has the plan's length").held();
        let mut damaged = file();
        damaged[500] ^= 1;
        assert!(matches!(solve(&held, &plan(), damaged.into()), Err(SolverError::Damaged(_))));
    }
}
