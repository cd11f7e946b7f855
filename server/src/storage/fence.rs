//! The fence: marks a member that no longer serves requests because it lacks pairs that its cluster agreed on.
//!
//! A fenced member does not answer reads or writes, and provides neither snapshots nor encodings,
//! because the rest of its state may be just as wrong. A restart does not change that. The member still votes and
//! replicates (its log is checked entry by entry), so that the cluster keeps its majority until an administrator
//! replaces the member. It leads only if no other member is elected, and only to pass on its log and hand over. Pairs
//! that cannot be read fence a member like pairs that differ.

use std::{fmt, path::Path, sync::OnceLock};

use serde::{Deserialize, Serialize};

use super::{StorageError, Store, files};
use crate::ids::RoundUid;

/// Why a member is fenced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", tag = "cause")]
pub enum Fence {
    /// A majority encoded pairs that differ from this member's.
    InputDiffers {
        /// The round whose pairs differ.
        round: RoundUid,
    },
    /// Pairs that this member has acknowledged can no longer be read.
    PairsUnreadable {
        /// The round whose pairs they are.
        round: RoundUid,
        why: String,
    },
}

impl fmt::Display for Fence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InputDiffers { round } => {
                write!(f, "its pairs of round {round} differ from those that a majority encoded")
            }
            Self::PairsUnreadable { round, why } => write!(f, "its pairs of round {round} cannot be read: {why}"),
        }
    }
}

/// Name of the file in the data directory.
const FILE: &str = "fence.json";

/// Name of the record in errors.
const RECORD: &str = "fence";

pub(super) fn read(directory: &Path) -> Result<OnceLock<Fence>, StorageError> {
    Ok(files::read::<Fence>(directory, FILE, RECORD)?.map_or_else(OnceLock::new, OnceLock::from))
}

impl Store {
    /// Why the member of this directory is fenced, if it is.
    pub fn fence(&self) -> Option<&Fence> {
        self.fence.get()
    }

    /// Fences the member of this directory permanently; the first reason stays. It also stays fenced after a restart,
    /// unless the fence cannot be written: then it is fenced only until the process ends.
    pub(crate) fn raise_fence(&self, fence: Fence) {
        let _writing = self.fence_file.lock();
        if self.fence.set(fence).is_err() {
            return;
        }
        let Some(fence) = self.fence() else { return };
        tracing::error!(%fence, "this member is fenced and no longer serves requests; replace it with silhouettectl cluster add --replaces");
        if let Err(error) = files::write(self.directory(), FILE, RECORD, fence) {
            tracing::error!(%error, "cannot save the fence; a restart would lift it");
        }
    }

    /// Writes the fence again if its file differs. Returns whether it did.
    pub(super) fn repair_fence(&self) -> Result<bool, StorageError> {
        let _writing = self.fence_file.lock();
        self.fence().map_or(Ok(false), |fence| files::repair(self.directory(), FILE, RECORD, fence))
    }
}
