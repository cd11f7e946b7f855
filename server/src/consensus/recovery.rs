//! Recovers a cluster from one surviving member, before that member starts. docs/internals/architecture.md explains why this is safe.
//!
//! Each step may be interrupted, since the next start finds out from the disk which steps are left:
//!
//! 1. The rest of the log is applied. Its last entries may have been acknowledged, although this member never heard so.
//! 2. One synced write gives the state the new cluster id and a single voter, and empties the log.
//! 3. The identity gets the new id, and the intent is removed.

use std::sync::{Arc, mpsc};

use raft::prelude::{ConfState, Entry, HardState, SnapshotMetadata};

use super::{
    Consensus, NoNetwork, RaftSettings,
    apply_thread::ApplyThread,
    log::decode_command,
    messages::{CommittedEntry, Shared},
};
use crate::{
    ids::{ClusterId, LogIndex},
    state::{Command, MemberRecord},
    storage::{StorageError, Store, StoredState, changes_configuration},
};

impl Consensus {
    /// Completes the recovery that was requested of this data directory, if there is one. `survivor` describes this node. Blocks.
    pub(crate) fn recover(
        store: &Arc<Store>,
        survivor: MemberRecord,
        settings: &RaftSettings,
    ) -> Result<(), StorageError> {
        let Some(new) = store.pending_recovery()? else { return Ok(()) };
        if let Some(stored) = store.cluster_record()?.filter(|stored| *stored.id() != new) {
            tracing::warn!(lost = %stored.id(), %new, "recovering: this member becomes the only voter of a new cluster");
            // At another address, this is a copy, and the old cluster may rightly go on.
            if stored.member(survivor.id).is_some_and(|recorded| recorded.peer_address == survivor.peer_address) {
                store.give_up_cluster()?;
            }
            found(store, stored.id(), new.clone(), survivor, settings)?;
        }
        store.finish_recovery(new)
    }
}

/// The first two steps.
fn found(
    store: &Arc<Store>,
    lost: &ClusterId,
    new: ClusterId,
    survivor: MemberRecord,
    settings: &RaftSettings,
) -> Result<(), StorageError> {
    let StoredState { state, applied, .. } = store.load_state(lost)?;
    let (member, applied_index) = (survivor.id, LogIndex(applied.index));
    let shared = Arc::new(Shared::new(member, Arc::clone(store), state, applied_index, settings));
    // No raft thread listens to its progress.
    let (inputs, _) = mpsc::channel();
    let mut apply_thread =
        ApplyThread::new(Arc::clone(&shared), Arc::new(NoNetwork), inputs, applied, settings.index_bytes);
    let (mut next, end) = (applied_index.0 + 1, store.log().last_index().0 + 1);
    while next < end {
        let entries = store.log().entries(LogIndex(next), LogIndex(end), settings.committed_bytes)?;
        let gap = || StorageError::Gap { found: LogIndex(end), last: LogIndex(next - 1) };
        next = entries.last().ok_or_else(gap)?.index + 1;
        let entries: Vec<_> = entries.into_iter().map(without_destruction).collect();
        shared.backlog.add(entries.iter().map(|committed| &committed.entry));
        apply_thread.apply(entries)?;
    }

    let mut state = shared.state.write();
    state.recover(new, survivor, LogIndex(end));
    let term = store.log().hard_state()?.term + 1;
    let conf_state = Some(ConfState { voters: vec![member.0], ..ConfState::default() });
    let hard_state = HardState { term, vote: member.0, commit: end };
    // The tombstones have not changed since the state was stored.
    store.install_state(&state, &state, &SnapshotMetadata { index: end, term, conf_state }, Some(&hard_state))?;
    store.destroy_ended_keys(&state).map(drop)
}

/// Empties an entry that could destroy the last copy of a round. A removal of the survivor would destroy its keys, and the members are
/// all replaced anyway. A `Shred` relies on encodings that only the lost members may have, and the new leader repeats it when it is due.
fn without_destruction(entry: Entry) -> CommittedEntry {
    let is_shred = || decode_command(&entry.data).is_ok_and(|decoded| matches!(decoded.command, Command::Shred { .. }));
    let empty = Entry { index: entry.index, term: entry.term, ..Entry::default() };
    CommittedEntry {
        entry: if changes_configuration(&entry) || is_shred() { empty } else { entry },
        configuration: None,
    }
}
