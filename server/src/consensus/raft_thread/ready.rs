//! Carries out what raft returns as ready, in the order that raft's safety depends on.

use std::{
    collections::BTreeSet,
    sync::{Arc, mpsc},
};

use prost011::Message as _;
use raft::{
    StateRole,
    prelude::{ConfChangeV2, Entry, EntryType, HardState, Message, MessageType, Snapshot},
};

use super::{RaftThread, StopReason};
use crate::{
    consensus::{
        messages::{CommittedEntry, Input, Task},
        snapshots::{FetchedSnapshot, fetch},
    },
    ids::LogIndex,
    state::ChunkKey,
    storage::Fault,
    storage::changes_configuration,
};

impl RaftThread {
    /// The order is: send a leader's messages; write and sync entries and hard state in one batch; send the messages
    /// that depend on them; advance raft; and pass committed entries to the apply thread.
    pub(super) fn handle_ready(&mut self) -> Result<(), StopReason> {
        let mut ready = self.node.ready();
        self.send(ready.take_messages());
        let hard_state = ready.hs().copied();
        let installed = if ready.snapshot().is_empty() {
            None
        } else {
            self.install(ready.snapshot(), hard_state.as_ref())?;
            Some(ready.snapshot().get_metadata().index)
        };
        let entries = ready.take_entries();
        if ready.must_sync() {
            self.log.append(&entries, hard_state.as_ref())?;
        } else if let Some(hard_state) = &hard_state {
            self.log.write_hard_state(hard_state)?;
        }
        self.counters.entries_appended += entries.len() as u64;
        self.node.mut_store().keep(entries);
        self.send(ready.take_persisted_messages());
        for read in ready.take_read_states() {
            self.replica.suspicion = None;
            let confirmed = LogIndex(read.index);
            if let Some(committed) = self.reads.committed_before(&read.request_ctx) {
                self.check_read_index(confirmed, committed)?;
            }
            self.reads.answer(&read.request_ctx, confirmed);
        }
        let mut committed = ready.take_committed_entries();
        let mut light = self.node.advance_append(ready);
        if let Some(index) = installed {
            self.node.advance_apply_to(index);
        }
        self.send(light.take_messages());
        committed.append(&mut light.take_committed_entries());
        self.observe_commits();
        self.send_to_apply_thread(committed);
        // The order of these conditions matters: a request that is taken but not carried out would block all later
        // ones.
        let offers = self.node.raft.state == StateRole::Leader && !self.is_fenced();
        if offers && self.shared.snapshots.take_wanted() {
            self.tasks.send(Task::Prepare).ok();
        }
        Ok(())
    }

    fn send(&mut self, messages: Vec<Message>) {
        if messages.is_empty() {
            return;
        }
        self.counters.messages_sent += messages.len() as u64;
        for message in messages.iter().filter(|message| message.msg_type() == MessageType::MsgSnapshot) {
            self.counters.snapshots_sent += 1;
            self.record_announcement(message.to);
        }
        self.network.send(messages);
    }

    /// Passes committed entries to the apply thread. Changes of the configuration are applied to raft here, and the
    /// apply thread gets the result with the entry, so that neither thread has to wait for the other.
    fn send_to_apply_thread(&mut self, entries: Vec<Entry>) {
        let Some(last) = entries.last() else { return };
        self.node.mut_store().release(last.index);
        self.shared.backlog.add(entries.iter());
        let committed = entries.into_iter().map(|entry| {
            let configuration = if changes_configuration(&entry) { self.reconfigure(&entry) } else { None };
            CommittedEntry { entry, configuration }
        });
        let committed = committed.collect();
        self.tasks.send(Task::Apply(committed)).ok();
    }

    /// Returns the configuration that results from a committed change; `None` if raft rejects it, which then happens on
    /// every member.
    fn reconfigure(&mut self, entry: &Entry) -> Option<raft::prelude::ConfState> {
        if entry.entry_type() != EntryType::EntryConfChangeV2 {
            return None;
        }
        let change = ConfChangeV2::decode(&entry.data[..]).ok()?;
        match self.node.apply_conf_change(&change) {
            Ok(conf_state) => {
                self.conf_state = conf_state.clone();
                self.step_down_if_removed();
                Some(conf_state)
            }
            Err(error) => {
                tracing::warn!(%error, index = entry.index, "raft rejected a committed membership change");
                None
            }
        }
    }

    /// Has the apply thread replace the state and the log with the fetched snapshot, and waits for it.
    fn install(&mut self, snapshot: &Snapshot, hard_state: Option<&HardState>) -> Result<(), StopReason> {
        let metadata = snapshot.get_metadata().clone();
        let fetched_snapshot =
            self.replica.fetched_snapshot.take().filter(|fetched| fetched.announcement.get_snapshot() == snapshot);
        let Some(FetchedSnapshot { state, .. }) = fetched_snapshot else {
            return Err(StopReason::Failed(Fault::other("raft restored a snapshot that was not fetched")));
        };
        self.conf_state = metadata.get_conf_state().clone();
        let index = metadata.index;
        let (done, outcome) = mpsc::sync_channel(1);
        let task = Task::Install { state, metadata, hard_state: hard_state.copied(), done };
        self.tasks.send(task).ok();
        // No answer means that the apply thread has failed, and has reported why.
        outcome.recv().map_err(|_| StopReason::Failed(Fault::other("the apply thread has failed")))??;
        self.node.mut_store().release(u64::MAX);
        self.replica.on_disk = None;
        self.counters.snapshots_installed += 1;
        tracing::info!(index, "installed a snapshot");
        Ok(())
    }
}

/// Receiving a snapshot. Raft replaces the log and the configuration as soon as it steps an announcement, so the
/// snapshot is fetched and verified before that.
impl RaftThread {
    /// Whether stepping an announcement would replace the log. If not, raft answers it immediately.
    pub(super) fn needs_fetch(&self, message: &Message) -> bool {
        let metadata = message.get_snapshot().get_metadata();
        let log = &self.node.raft.raft_log;
        metadata.index > log.committed && !log.match_term(metadata.index, metadata.term)
    }

    /// Fetches an announced snapshot. Waits if another snapshot is being fetched or installed, because installing one
    /// removes all chunks that are not its own.
    pub(super) fn fetch(&mut self, announcement: Message) {
        if announcement.term < self.node.raft.term {
            return;
        }
        if self.replica.fetching || self.replica.fetched_snapshot.is_some() {
            self.replica.deferred_announcement = Some(announcement);
            return;
        }
        self.replica.fetching = true;
        let (network, shared) = (Arc::clone(&self.network), Arc::clone(&self.shared));
        let (inputs, idle) = (self.inputs.clone(), self.settings.snapshot_idle);
        let index = announcement.get_snapshot().get_metadata().index;
        let on_disk = self.replica.on_disk.take();
        self.runtime.spawn(async move {
            let mut on_disk = on_disk.unwrap_or_else(|| shared.state.read().chunk_keys().into_iter().collect());
            let published = shared.state.read().published_chunk_keys().into_iter().collect();
            let fetched =
                fetch(&*network, Arc::clone(&shared.store), announcement, idle, &published, &mut on_disk).await;
            if let Err(error) = &fetched {
                tracing::warn!(%error, index, "could not fetch a snapshot");
                if !error.is_interruption() {
                    // The cause may be damage on this disk.
                    on_disk.clear();
                }
            }
            inputs.send(Input::Fetched(fetched.ok(), on_disk)).ok();
        });
    }

    /// Steps the announcement of a snapshot that has been fetched. If it came from a former leader, it is dropped: the
    /// next leader announces its own.
    pub(super) fn finish_fetch(&mut self, fetched: Option<FetchedSnapshot>, on_disk: BTreeSet<ChunkKey>) {
        self.replica.fetching = false;
        self.replica.on_disk = Some(on_disk);
        if let Some(fetched) = fetched
            && self.needs_fetch(&fetched.announcement)
            && fetched.announcement.term == self.node.raft.term
        {
            let announcement = fetched.announcement.clone();
            self.replica.fetched_snapshot = Some(fetched);
            if let Err(error) = self.node.step(announcement) {
                tracing::debug!(%error, "raft ignored a snapshot");
            }
        }
    }

    /// Handles an announcement that arrived while another snapshot was being fetched. Its leader waits for an answer,
    /// and would repeat the announcement only after a long timeout.
    pub(super) fn step_deferred_announcement(&mut self) {
        if !self.replica.fetching
            && let Some(announcement) = self.replica.deferred_announcement.take()
        {
            self.step(announcement);
        }
    }
}
