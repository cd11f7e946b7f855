//! Stops a member that has entries which its leader does not have, and which raft would never replace.
//!
//! Raft assumes that no member forgets what it has synced. Disks that are restored from snapshots of different moments break
//! that assumption: the older ones can elect a leader without the newest, even for a term that already had a leader. raft-rs
//! does not notice. It answers an append below the commit index with that index, and takes entries with the same term for
//! the same entry. The newest member would therefore keep its own history, and the leader would count its answers as
//! acknowledgements.
//!
//! # Why no correct member is stopped
//!
//! A member stops in three cases. Each contradicts a guarantee of Raft that holds however messages are delayed, reordered
//! or lost.
//!
//! **The read index is below the index that the member had committed before it asked.** That entry was committed in some
//! term `T`, and the answer comes from the leader of a term `L`. A leader answers only once it has committed an entry of its
//! own term, and names its commit index at the arrival of the request.
//! - If `L = T`, this leader had committed the entry itself.
//! - If `L > T`, the leader has the entry (leader completeness), before the entry of its own term.
//! - If `L < T`, a majority had left term `L` before the request was made. A leader answers only after a majority has
//!   confirmed a heartbeat that it sent after the request, so a deposed leader does not answer at all. A sole voter does answer
//!   at once, but no successor is elected without it, and it applies a membership change before it takes its next input.
//!
//! A late confirmation or answer counts only for its own request, since the transport never duplicates a request, and
//! [no context is used twice](super::Reads). A snapshot in flight raises the commit index only to an index that its sender had committed.
//!
//! **A message calls an entry committed, and the member has committed another term at that index.** No two members ever
//! commit different entries at one index (state machine safety), whatever the term or the age of the message. An append
//! calls its entries committed up to its field `commit`, and a snapshot calls its last entry committed. If the member has
//! compacted the index, it only knows that terms never decrease along a log, so only a later term contradicts it.
//!
//! A contradiction in an entry that the sender has *not* committed proves nothing. raft-rs takes a commit index from a
//! pre-vote without adopting its term, so a correct member may still get an append from a leader that is long deposed. Such
//! an append is dropped, like the acknowledgement of an entry that the leader does not have. Raft tolerates lost messages.
//!
//! **An append has another proposal at an index and term that the member has too.** A term has one leader, which writes each
//! index once (log matching). The proposal's id is the entry's context.
//!
//! # What stays undetected
//!
//! A snapshot beyond the member's commit index replaces its history, so the member follows the leader and loses its newer
//! writes. And if both histories have the same term at the member's last entry, the member notices only while the leader
//! has committed less, or sends an entry that the member still has. The first leader after a restore does one or the other
//! until it compacts its log, as it does after a publication. From then on, or under a later leader, the entries that the member
//! gets may all come after its own, and it keeps its own history.

use raft::{
    GetEntriesContext, StateRole,
    prelude::{Entry, Message, MessageType},
};

use super::{RaftThread, StopReason};
use crate::{ids::LogIndex, storage::StorageError};

impl RaftThread {
    /// Compares the leader's answer with the commit index that this member had before it asked.
    pub(super) fn check_read_index(&self, confirmed: LogIndex, committed: LogIndex) -> Result<(), StorageError> {
        if confirmed < committed {
            tracing::error!(%confirmed, %committed, "the leader has committed fewer entries than this member");
            return Err(self.log.record_split());
        }
        Ok(())
    }

    /// Returns whether a message fits this member's log, so that raft may step it. Fails if it shows that the histories of
    /// this member and its leader have split.
    pub(super) fn fits_history(&mut self, message: &Message) -> Result<bool, StopReason> {
        let raft = &self.node.raft;
        if message.term < raft.term {
            // Raft only tells the sender about the later term.
            return Ok(true);
        }
        let (contradicted, committed_by_sender) = match message.msg_type() {
            MessageType::MsgAppend => {
                if self.has_other_proposal(&message.entries)? {
                    tracing::error!(term = message.term, "two leaders have written entries in the same term");
                    return Err(self.log.record_split().into());
                }
                let entries = message.entries.iter().map(|entry| (entry.index, entry.term));
                let positions = [(message.index, message.log_term)].into_iter().chain(entries);
                (self.first_contradiction(positions), message.commit)
            }
            MessageType::MsgSnapshot => {
                let last = message.get_snapshot().get_metadata();
                (self.first_contradiction([(last.index, last.term)].into_iter()), last.index)
            }
            MessageType::MsgAppendResponse if raft.state == StateRole::Leader && message.term == raft.term => {
                return Ok(message.reject || message.index <= raft.raft_log.last_index());
            }
            _ => return Ok(true),
        };
        match contradicted {
            Some(index) if index <= committed_by_sender => {
                tracing::error!(
                    index,
                    leader = message.from,
                    "the leader has committed another entry than this member"
                );
                Err(self.log.record_split().into())
            }
            Some(index) => {
                // A leader that needs this member for its majority would otherwise stall without any sign of the cause.
                if self.replica.contradicted_in.replace(message.term) != Some(message.term) {
                    tracing::warn!(
                        index,
                        leader = message.from,
                        "ignoring entries that contradict committed ones; if this lasts, check whether disks were restored"
                    );
                }
                Ok(false)
            }
            None => Ok(true),
        }
    }

    /// Compares the last of these entries whose index this member has too. Only repeated appends have such an entry.
    fn has_other_proposal(&self, entries: &[Entry]) -> raft::Result<bool> {
        let log = &self.node.raft.raft_log;
        let shared = entries.iter().rfind(|entry| (log.first_index()..=log.last_index()).contains(&entry.index));
        let Some(sent) = shared.filter(|sent| log.match_term(sent.index, sent.term)) else { return Ok(false) };
        let own = log.slice(sent.index, sent.index + 1, None, GetEntriesContext::empty(false))?;
        Ok(own.first().is_some_and(|own| own.context != sent.context))
    }

    /// Takes ascending indices with their terms. Returns the first index at which this member has committed another term.
    fn first_contradiction(&self, positions: impl Iterator<Item = (u64, u64)>) -> Option<u64> {
        let log = &self.node.raft.raft_log;
        // The log remembers the term of the last entry that it has compacted.
        let oldest_known = log.first_index() - 1;
        let contradicts = |&(index, term): &(u64, u64)| {
            log.term(index.max(oldest_known))
                .is_ok_and(|own| if index < oldest_known { term > own } else { term != own })
        };
        positions.take_while(|(index, _)| *index <= log.committed).find(contradicts).map(|(index, _)| index)
    }
}
