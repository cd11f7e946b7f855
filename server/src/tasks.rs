//! Background tasks of a member.
//!
//! * [`lead`]: on the leader, proposes what is due: sealings, deadlines, shredding, the end of retention, and ticks of
//!   cluster time if nothing else advances it;
//! * [`register`]: registers the member's addresses, supported versions and memory with the cluster;
//! * [`observe_rounds`]: counts phase changes of rounds, and measures how long they take from sealing to Ready.

mod rounds;

use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

pub(crate) use rounds::observe_rounds;
use tokio::{
    select,
    task::{Id, JoinError, JoinSet},
    time::sleep,
};

use crate::{
    consensus::{Consensus, RaftStatus},
    ids::{ClusterTime, MemberId},
    sealing,
    state::{Command, Due, LeaderView, MemberRecord, MemberState, RaftConfiguration, State},
};

/// How often the leader looks for what is due, and the pause before a failed proposal is retried. The rounds that are shredded
/// meanwhile share their syncs.
const PAUSE: Duration = Duration::from_millis(100);

/// How often an idle leader advances cluster time while timers are armed, in milliseconds.
const TICK_MS: u64 = 1_000;

/// The same while only the names of ended rounds wait to be freed. Without any ticks, each new leader would begin their wait anew.
const SLOW_TICK_MS: u64 = 60_000;

/// Maximum number of proposals in progress. More would only delay each other.
const MAX_IN_PROGRESS: usize = 32;

/// Proposes what is due while `consensus` is the leader and has applied an entry of its own term. A voter that the
/// leader has not heard from for `silence` counts as absent.
pub(crate) async fn lead(consensus: Consensus, silence: Duration) {
    let mut in_progress = PendingProposals::default();
    let mut proposals = JoinSet::new();
    loop {
        while let Some(ended) = proposals.try_join_next_with_id() {
            in_progress.end(task_of(ended));
        }
        for due in in_progress.select(due_now(&consensus, silence)) {
            let task = proposals.spawn(propose(consensus.clone(), due.clone()));
            in_progress.begin(task.id(), due);
        }
        select! {
            () = sleep(PAUSE) => {}
            // More may be due than could begin.
            Some(ended) = proposals.join_next_with_id(), if in_progress.is_full() => in_progress.end(task_of(ended)),
        }
    }
}

fn task_of(ended: Result<(Id, ()), JoinError>) -> Id {
    ended.map_or_else(|error| error.id(), |(id, ())| id)
}

/// The proposals that are due; none if this member is not the leader.
fn due_now(consensus: &Consensus, silence: Duration) -> Vec<Due> {
    let Some(now) = consensus.leader_time() else { return Vec::new() };
    let state = consensus.state();
    let member = consensus.member_id();
    let active_voters = active_voters(member, &consensus.status().borrow(), &state.configuration().raft, silence);
    due_at(&state, now, &LeaderView { active_voters })
}

/// The proposals that a leader should make at `now`.
fn due_at(state: &State, now: ClusterTime, view: &LeaderView) -> Vec<Due> {
    let mut due = state.due(now, view);
    if state.awaits_upgrade() {
        // The others would be refused, and could take all permits for proposals.
        due.retain(|due| matches!(due, Due::Command(command) if command.may_precede_upgrade()));
    }
    if is_tick_due(state, now) {
        due.push(Due::Command(Command::Tick));
    }
    due
}

/// Whether a timer is armed and no entry has advanced cluster time recently. A new leader continues from that time.
fn is_tick_due(state: &State, now: ClusterTime) -> bool {
    let is_reuse_due = |until| until <= now || state.clock().after(SLOW_TICK_MS) <= now;
    let is_armed = state.next_deadline().is_some() || state.next_reuse().is_some_and(is_reuse_due);
    is_armed && state.clock().after(TICK_MS) <= now
}

/// Returns when the proposal has been applied, or when it should be checked again.
async fn propose(consensus: Consensus, due: Due) {
    let (kind, outcome) = match due {
        Due::Command(command) => {
            (command.kind(), consensus.propose(command).await.map(drop).map_err(|error| error.to_string()))
        }
        Due::Seal { uid, reseal } => {
            ("seal", sealing::seal(&consensus, uid, reseal).await.map(drop).map_err(|error| error.to_string()))
        }
    };
    if let Err(error) = outcome {
        tracing::debug!(kind, error, "proposal failed; it is retried if it is still due");
        sleep(PAUSE).await;
    }
}

/// The proposals in progress, so that none is made twice at the same time.
#[derive(Debug, Default)]
struct PendingProposals {
    by_task: HashMap<Id, Due>,
}

impl PendingProposals {
    /// Selects the due proposals that should start now.
    fn select(&self, due: Vec<Due>) -> Vec<Due> {
        let room = MAX_IN_PROGRESS.saturating_sub(self.by_task.len());
        due.into_iter().filter(|due| !self.by_task.values().any(|begun| begun == due)).take(room).collect()
    }

    fn is_full(&self) -> bool {
        self.by_task.len() >= MAX_IN_PROGRESS
    }

    fn begin(&mut self, task: Id, due: Due) {
        self.by_task.insert(task, due);
    }

    fn end(&mut self, task: Id) {
        self.by_task.remove(&task);
    }
}

/// The voters that are present: `member`, and those that the leader has heard from within `silence`. Pairs are
/// destroyed once every *present* voter holds their encoding.
fn active_voters(
    member: MemberId,
    status: &RaftStatus,
    configuration: &RaftConfiguration,
    silence: Duration,
) -> BTreeSet<MemberId> {
    let is_silent =
        |voter| status.progress.iter().any(|progress| progress.member == voter && progress.silence >= silence);
    let voters = configuration.voters.union(&configuration.outgoing_voters).copied();
    voters.filter(|voter| *voter == member || !is_silent(*voter)).collect()
}

/// Pause between attempts to register.
const REGISTRATION_PAUSE: Duration = Duration::from_millis(300);

/// Sends `record` to the leader until the state contains it, and again whenever the state contains a different one.
pub(crate) async fn register(consensus: Consensus, record: MemberRecord) {
    let mut applied = consensus.applied();
    let mut last_error = String::new();
    loop {
        // Mark the current state as seen before it is read, so that no change is missed between the read and the wait.
        applied.borrow_and_update();
        let known = {
            let state = consensus.state();
            if state.member_state(record.id) == Some(MemberState::Removed) {
                return;
            }
            state.member(record.id).cloned()
        };
        match known {
            Some(known) if !is_up_to_date(&known, &record) => {
                let report = Command::RegisterMember { record: record.clone() };
                match consensus.report(&[report]).await.map_err(|status| status.message().to_owned()) {
                    Ok(()) => {
                        tracing::info!(member = %record.id, "registered with the cluster");
                        warn_of_a_small_budget(record.memory_budget_bytes, consensus.state().reserved_memory_bytes());
                    }
                    // Log the same error only once.
                    Err(error) if error != last_error => {
                        tracing::info!(error, "not registered with the cluster yet; retrying");
                        last_error = error;
                    }
                    Err(_) => {}
                }
                sleep(REGISTRATION_PAUSE).await;
            }
            // Either registered, or so new that the log entry that adds this member has not arrived.
            _ => {
                if applied.changed().await.is_err() {
                    return;
                }
            }
        }
    }
}

/// Warns that no round can start for a while because of this member's budget.
fn warn_of_a_small_budget(budget: u64, reserved: u64) {
    if budget < reserved {
        tracing::warn!(
            budget,
            reserved,
            "this member offers less memory than is set aside for existing rounds; no round can be started until it has more, or lists are deleted"
        );
    }
}

/// Whether the registered record is up to date. Fields that the cluster itself sets are not compared.
fn is_up_to_date(known: &MemberRecord, own: &MemberRecord) -> bool {
    let MemberRecord { replaces, state, .. } = known.clone();
    *known == MemberRecord { replaces, state, ..own.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        consensus::MemberProgress,
        ids::{InstanceId, LogIndex, RoundUid},
    };

    fn seal(round: u8) -> Due {
        Due::Seal { uid: RoundUid([round; 16]), reseal: 0 }
    }

    #[tokio::test]
    async fn a_proposal_in_progress_is_not_started_again() {
        let mut in_progress = PendingProposals::default();
        let task = tokio::spawn(async {}).id();
        assert_eq!(in_progress.select(vec![seal(1), seal(2)]), [seal(1), seal(2)]);
        in_progress.begin(task, seal(1));
        assert_eq!(in_progress.select(vec![seal(1), seal(2)]), [seal(2)]);
        in_progress.end(task);
        assert_eq!(in_progress.select(vec![seal(1)]), [seal(1)]);
    }

    #[test]
    fn the_number_of_proposals_in_progress_is_limited() {
        let due: Vec<_> = (0..=u8::MAX).map(seal).collect();
        assert_eq!(PendingProposals::default().select(due).len(), MAX_IN_PROGRESS);
    }

    #[test]
    fn a_voter_is_absent_only_after_a_silence() {
        let progress = |member, seconds| MemberProgress {
            member: MemberId(member),
            matched: LogIndex(0),
            active: false,
            keeps_up: true,
            silence: Duration::from_secs(seconds),
            snapshot: false,
        };
        let progress = vec![progress(2, 1), progress(3, 2), progress(4, 0)];
        let status = RaftStatus { progress, ..RaftStatus::initial(LogIndex(0)) };
        let configuration =
            RaftConfiguration { voters: [1, 2, 3].map(MemberId).into(), ..RaftConfiguration::default() };
        let active = active_voters(MemberId(1), &status, &configuration, Duration::from_secs(2));
        assert_eq!(active, [1, 2].map(MemberId).into());
    }

    fn record() -> MemberRecord {
        MemberRecord {
            id: MemberId(2),
            instance: InstanceId([2; 16]),
            name: "node-2".to_owned(),
            client_address: "127.0.0.1:1".to_owned(),
            peer_address: "127.0.0.1:2".to_owned(),
            http_address: "127.0.0.1:3".to_owned(),
            encoding_version: 1,
            memory_budget_bytes: 1 << 30,
            replaces: None,
            state: MemberState::Joining,
        }
    }

    #[test]
    fn only_the_fields_that_a_member_reports_are_compared() {
        let known = MemberRecord { replaces: Some(MemberId(1)), state: MemberState::Voter, ..record() };
        assert!(is_up_to_date(&known, &record()));
        assert!(!is_up_to_date(&MemberRecord { encoding_version: 0, ..known.clone() }, &record()));
        assert!(!is_up_to_date(&MemberRecord { peer_address: "127.0.0.1:9".to_owned(), ..known }, &record()));
    }
}

#[cfg(test)]
mod leader_changes;
