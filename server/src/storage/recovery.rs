//! The intent to recover: a small file that makes each start continue a recovery, until that is complete.

use std::fs;

use serde::{Deserialize, Serialize};
use silhouette_proto::RECOVERED_CLUSTER_PREFIX;

use super::{StorageError, Store, files};
use crate::ids::ClusterId;

/// Name of the file in the data directory.
const FILE: &str = "recovery.json";
/// Name of the record in errors.
const RECORD: &str = "intent to recover";

#[derive(Serialize, Deserialize)]
struct Intent {
    /// The id of the new cluster.
    cluster: ClusterId,
}

impl Store {
    /// The id of the new cluster, if a recovery has begun and is not complete.
    pub(crate) fn pending_recovery(&self) -> Result<Option<ClusterId>, StorageError> {
        Ok(files::read::<Intent>(self.directory(), FILE, RECORD)?.map(|intent| intent.cluster))
    }

    /// Records that the next start is to recover, and returns the id of the new cluster. A repeated call returns the same id.
    pub(crate) fn begin_recovery(&self) -> Result<ClusterId, StorageError> {
        let cluster = self.pending_recovery()?.map_or_else(draw_cluster_id, Ok)?;
        // Even if the file exists, since an earlier call may have failed to sync it.
        files::write(self.directory(), FILE, RECORD, &Intent { cluster: cluster.clone() })?;
        Ok(cluster)
    }

    /// Assigns the directory to the new cluster, whose state it must already hold, and then removes the intent.
    pub(crate) fn finish_recovery(&self, cluster: ClusterId) -> Result<(), StorageError> {
        self.change_cluster(cluster)?;
        let path = self.directory().join(FILE);
        let removed = fs::remove_file(&path).and_then(|()| files::sync_directory(self.directory()));
        removed.map_err(StorageError::file("remove", path))
    }
}

/// The id is random, so that a second recovery of the same cluster, even from a copy of this disk, gets another one.
fn draw_cluster_id() -> Result<ClusterId, StorageError> {
    let mut bytes = [0; 8];
    getrandom::fill(&mut bytes).map_err(StorageError::Randomness)?;
    format!("{RECOVERED_CLUSTER_PREFIX}{}", hex::encode(bytes)).try_into().map_err(StorageError::damaged(RECORD))
}
