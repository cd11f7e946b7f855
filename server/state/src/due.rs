//! What a leader has to propose now: seals, failed deadlines, shreds, the end of retention.

use std::collections::BTreeSet;

use super::{
    AgreedEncoding, Command, ExpectedPhase, Limits, OnDeadline, Phase, Round, RunCommand, Sealing, State,
    member::Verdict,
};
use crate::ids::{ClusterTime, MemberId, RoundUid};

/// What a leader knows beyond the state.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LeaderView {
    /// Voters that the leader has heard from recently, including itself.
    pub active_voters: BTreeSet<MemberId>,
}

/// Something to propose. Proposing it twice does no harm.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "most are commands, and few exist at a time")]
pub enum Due {
    Command(Command),
    /// A sealing with fresh seeds; [`State::seal_plan`] creates its plan.
    Seal {
        uid: RoundUid,
        reseal: u32,
    },
}

impl State {
    /// What the leader has to propose at `now`: first for live rounds, in the order in which they were started, then
    /// for ended ones, and then for runs.
    pub fn due(&self, now: ClusterTime, view: &LeaderView) -> Vec<Due> {
        let has_passed = |(time, _): &(ClusterTime, RoundUid)| *time <= now;
        let timed =
            self.lookup.open_timers().take_while(has_passed).chain(self.lookup.retained().take_while(has_passed));
        let mut rounds: Vec<_> =
            self.closing_rounds().chain(timed.filter_map(|(_, uid)| self.live_round(uid))).collect();
        rounds.sort_unstable_by_key(|round| (round.is_ended(), round.record.order));
        rounds.into_iter().flat_map(|round| self.due_of(round, now, view)).chain(self.due_of_runs(now)).collect()
    }

    /// Steps that have waited long enough for their absent workers, and runs that have expired.
    fn due_of_runs(&self, now: ClusterTime) -> impl Iterator<Item = Due> {
        let waited = self.runs.in_grace().filter(move |run| self.sealing_time(run).is_some_and(|at| at <= now));
        let seals = waited.filter_map(|run| Some(Due::Seal { uid: self.open_step(run)?.uid(), reseal: 0 }));
        let expired = self.runs.by_expiry().take_while(move |(at, _)| *at <= now);
        seals.chain(expired.map(|(_, uid)| Due::Command(Command::Run(RunCommand::Expire { uid }))))
    }

    fn due_of(&self, round: &Round, now: ClusterTime, view: &LeaderView) -> Vec<Due> {
        match round.phase() {
            Phase::Open => self.due_of_open(round, now),
            Phase::Sealed(sealing) => self.due_of_sealed(round, sealing, now).into_iter().collect(),
            Phase::Ready(agreed) => {
                let mut due = Vec::new();
                if self.is_shred_due(round, agreed, now, view) {
                    due.push(Due::Command(Command::Shred { uid: round.uid() }));
                }
                if let Some(expiry) = due_expiry(round, now) {
                    // Otherwise readers would get an earlier list again. A publisher that has died has not deleted it.
                    let earlier = self.earlier_list(round).map(|list| Command::DeleteConditionally {
                        uid: list.uid(),
                        unless_in_service: false,
                        if_kept: Some(round.uid()),
                    });
                    due.push(earlier.map_or(expiry, Due::Command));
                } else if round.abandoned_at().is_some_and(|at| at <= now) {
                    let deletion =
                        Command::DeleteConditionally { uid: round.uid(), unless_in_service: true, if_kept: None };
                    due.push(Due::Command(deletion));
                }
                due
            }
            Phase::Failed { .. } | Phase::Ended { .. } => {
                let shred = (!round.is_shredded()).then(|| Due::Command(Command::Shred { uid: round.uid() }));
                shred.into_iter().chain(due_expiry(round, now)).collect()
            }
        }
    }

    fn due_of_open(&self, round: &Round, now: ClusterTime) -> Vec<Due> {
        let uid = round.uid();
        if round.has_missed_deadline(now) {
            let (published, expected) = (round.record.published.len(), round.spec().expected.workers());
            let reason = format!("its deadline passed when only {published} of {expected} workers had published");
            return vec![Due::Command(Command::Fail { uid, expected: ExpectedPhase::Open, reason })];
        }
        if round.is_complete() || round.is_past_deadline(now) {
            return vec![Due::Seal { uid, reseal: 0 }];
        }
        let idle = round.staging.iter().take_while(|(since, _)| since.after(self.limits().staging_idle_ms) <= now);
        let abort = |(idle_since, worker): (ClusterTime, _)| {
            let upload = round.staged(&worker)?.upload;
            Some(Due::Command(Command::AbortPublication { uid, worker, upload, idle_since }))
        };
        idle.cloned().filter_map(abort).collect()
    }

    fn due_of_sealed(&self, round: &Round, sealing: &Sealing, now: ClusterTime) -> Option<Due> {
        if !self.is_without_agreement(round, sealing, now) {
            return None;
        }
        let (uid, reseal) = (round.uid(), sealing.reseal);
        if reseal < self.limits().max_reseals {
            return Some(Due::Seal { uid, reseal: reseal + 1 });
        }
        let reason = format!("its members did not agree on an encoding (attempts: {})", u64::from(reseal) + 1);
        Some(Due::Command(Command::Fail { uid, expected: ExpectedPhase::Sealed { reseal }, reason }))
    }

    /// Whether to stop waiting for members to agree on an encoding: no outcome can win any more, or none has for too
    /// long.
    pub(super) fn is_without_agreement(&self, round: &Round, sealing: &Sealing, now: ClusterTime) -> bool {
        let waited = sealing.disagreed_at.is_some_and(|since| since.after(self.limits().reseal_wait_ms) <= now);
        waited || self.configuration().raft.verdict(&round.record.reports) == Verdict::Hopeless
    }

    fn is_shred_due(&self, round: &Round, agreed: &AgreedEncoding, now: ClusterTime, view: &LeaderView) -> bool {
        let is_held_by_all = || !view.active_voters.is_empty() && view.active_voters.is_subset(&agreed.held_by);
        !round.is_shredded()
            && agreed.stored_at().is_some()
            && (self.end_of_grace(agreed).is_some_and(|end| end <= now) || is_held_by_all())
    }

    /// When the pairs are shredded although some voters lack the encoding. Never while no member holds it, because it
    /// can then only be made again from the pairs.
    fn end_of_grace(&self, agreed: &AgreedEncoding) -> Option<ClusterTime> {
        let stored_at = agreed.stored_at().filter(|_| !agreed.held_by.is_empty())?;
        Some(stored_at.after(self.limits().shred_grace_ms))
    }

    /// Whether a round's pairs still exist, although a whole grace period has passed since it became Ready.
    pub fn has_overdue_pairs(&self, round: &Round) -> bool {
        let is_overdue = |agreed: &AgreedEncoding| agreed.ready_at.after(self.limits().shred_grace_ms) < self.clock();
        !round.is_shredded() && round.ready().is_some_and(is_overdue)
    }

    pub fn rounds_with_overdue_pairs(&self) -> impl Iterator<Item = &Round> {
        self.closing_rounds().filter(|round| self.has_overdue_pairs(round))
    }

    /// When the next timer fires; `None` if none is armed and an idle leader need not log ticks.
    ///
    /// The names of ended rounds do not count, since they need far fewer ticks; see `State::next_reuse`.
    pub fn next_deadline(&self) -> Option<ClusterTime> {
        let expiry = self.lookup.retained().next().map(|(until, _)| until);
        let of_open = self.lookup.open_timers().next().map(|(at, _)| at.max(self.clock()));
        let of_steps = self.runs.in_grace().filter_map(|run| self.sealing_time(run));
        let of_runs = of_steps.chain(self.runs.by_expiry().next().map(|(at, _)| at));
        let of_closing = self.closing_rounds().filter_map(|round| self.next_deadline_of(round));
        of_closing.chain(of_open).chain(expiry).chain(of_runs).min()
    }

    /// The next timer of a round that is not shredded.
    fn next_deadline_of(&self, round: &Round) -> Option<ClusterTime> {
        let limits = self.limits();
        let at_once = self.clock();
        match round.phase() {
            Phase::Open => round.open_timer(limits),
            Phase::Sealed(sealing) => sealing.disagreed_at.map(|since| since.after(limits.reseal_wait_ms)),
            Phase::Ready(agreed) => round.retained_until().into_iter().chain(self.end_of_grace(agreed)).min(),
            Phase::Failed { .. } | Phase::Ended { .. } => Some(at_once),
        }
    }
}

impl Round {
    /// When the leader next has to propose something for this round, if it is open.
    pub(super) fn open_timer(&self, limits: &Limits) -> Option<ClusterTime> {
        if !matches!(self.phase(), Phase::Open) {
            return None;
        }
        let idle = self.staging.first().map(|(since, _)| since.after(limits.staging_idle_ms));
        idle.into_iter().chain(self.deadline()).chain(self.is_complete().then_some(self.record.started_at)).min()
    }

    fn is_past_deadline(&self, now: ClusterTime) -> bool {
        self.deadline().is_some_and(|deadline| deadline <= now)
    }

    /// Whether the round is open, past a deadline at which it fails, and still lacks a worker. A worker that is the
    /// last to publish before the round is closed completes it, even after the deadline.
    pub(super) fn has_missed_deadline(&self, now: ClusterTime) -> bool {
        self.is_past_deadline(now) && self.spec().on_deadline == OnDeadline::Fail && !self.is_complete()
    }
}

fn due_expiry(round: &Round, now: ClusterTime) -> Option<Due> {
    let passed = round.retained_until().is_some_and(|until| until <= now);
    passed.then(|| Due::Command(Command::Expire { uid: round.uid() }))
}
