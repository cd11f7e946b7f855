//! Decides whether a node is ready to serve requests. This is a pure state machine: observations and the time are
//! passed in.
//!
//! There are three kinds of checks:
//! * **immediate** checks: the member is a voter, its disk is writable, and it is neither fenced nor shutting down;
//! * **recovering** checks: the node is in contact with a leader, has caught up since the contact began, applies
//!   committed entries in time, and holds the served rounds. These recover by themselves, so the node becomes unready only when some of
//!   them have failed for `fail_hold` without a break, and ready again when all of them have passed for `return_hold`;
//! * **liveness** is separate; see [`Liveness`].
//!
//! A round that members are still encoding never makes a node unready, or every sealing would take all nodes out of
//! service.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    time::{Duration, Instant},
};

use silhouette_proto::v1::CheckReason;

use crate::{
    config::ReadinessSection,
    ids::{LogIndex, RoundUid},
    storage::Fault,
};

/// A node's status in its cluster, as far as readiness is concerned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Membership {
    /// Its data directory is not open yet.
    Starting,
    /// It does not belong to a cluster.
    Uninitialised,
    /// It is a member but not a voter.
    NotVoting,
    Voter,
    Removed,
}

/// Why a node cannot serve a Ready round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Absence {
    /// It has yet to encode, fetch or load it.
    Pending,
    /// It had the round, and has found it damaged.
    Damaged,
}

/// The leader's latest answer to the node's periodic request for the commit index.
///
/// Heartbeats show neither that the node can reach the leader, nor how far it is behind: they commit only entries that the
/// node already has.
#[derive(Debug, Clone, Copy)]
pub struct Confirmation {
    pub commit: LogIndex,
    pub received: Instant,
}

/// A node's own condition at one moment.
#[derive(Debug, Clone)]
pub struct Observation {
    /// Its status in the cluster.
    pub membership: Membership,
    /// When the node last heard from the leader of the current term.
    pub leader_heard: Option<Instant>,
    /// Highest index in the node's own log that is known to be committed.
    pub commit: LogIndex,
    pub applied: LogIndex,
    pub confirmation: Option<Confirmation>,
    /// How many rounds are Ready, and how many of them the node holds.
    pub ready_rounds: usize,
    pub held_rounds: usize,
    /// The Ready rounds whose files the node lacks, and the lists in service that it has never loaded. Lost rounds are left out,
    /// since they would keep every node unready.
    pub missing_rounds: BTreeMap<RoundUid, Absence>,
    /// Why the node cannot load a round whose files it has, if it cannot.
    pub load_obstacle: Option<String>,
    /// Why the disk is not writable, if it is not.
    pub disk_fault: Option<Fault>,
    /// Why the member is fenced, if it is.
    pub fence: Option<String>,
    /// Whether the node is shutting down.
    pub draining: bool,
}

/// How long the recovering checks have been passing or failing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Hysteresis {
    /// They count as passed.
    Ready {
        /// Since when at least one of them has been failing.
        failing_since: Option<Instant>,
    },
    NotReady {
        /// Since when all of them have been passing.
        passing_since: Option<Instant>,
    },
}

/// Decides whether a node is ready.
#[derive(Debug)]
pub struct Readiness {
    settings: ReadinessSection,
    hysteresis: Hysteresis,
    /// Whether the node has applied the latest confirmed index at some time since it was last without a leader.
    caught_up: bool,
    lag: CommitLag,
    rounds: RoundAges,
}

impl Readiness {
    /// For a node that has just started: it is not ready until the recovering checks have passed for `return_hold`.
    pub fn new(settings: ReadinessSection) -> Self {
        Self {
            settings,
            hysteresis: Hysteresis::NotReady { passing_since: None },
            caught_up: false,
            lag: CommitLag::default(),
            rounds: RoundAges::default(),
        }
    }

    /// Evaluates the checks at time `now`, which must not go back.
    pub fn observe(&mut self, now: Instant, observation: &Observation) -> Verdict {
        let leader = self.leader(now, observation);
        let is_current = observation.confirmation.is_some_and(|confirmed| confirmed.commit <= observation.applied);
        self.caught_up = leader.ok && (self.caught_up || is_current);
        let recovering = [
            leader,
            Check::new(CheckName::CaughtUp, self.caught_up || is_current, || {
                "has not caught up with the cluster since it started or lost its leader".to_owned()
            }),
            self.apply_lag(now, observation),
            self.rounds_held(now, observation),
        ];
        let all_pass = recovering.iter().all(|check| check.ok);
        self.hysteresis = self.hysteresis.next(now, all_pass, &self.settings);
        let immediate = [
            Check::new(CheckName::Voter, observation.membership == Membership::Voter, || {
                observation.membership.sentence().to_owned()
            }),
            Check::new(CheckName::Disk, observation.disk_fault.is_none(), || {
                observation.disk_fault.as_ref().map_or_default(Fault::to_string)
            })
            .with_reason(observation.disk_fault.as_ref().map(Fault::reason)),
            Check::new(CheckName::Fenced, observation.fence.is_none(), || {
                observation.fence.clone().unwrap_or_default()
            }),
            Check::new(CheckName::Draining, !observation.draining, || "is shutting down".to_owned()),
        ];
        let ready = matches!(self.hysteresis, Hysteresis::Ready { .. }) && immediate.iter().all(|check| check.ok);
        let note = self.hysteresis.note(now, all_pass, &self.settings);
        Verdict { ready, checks: immediate.into_iter().chain(recovering).collect(), note }
    }

    fn leader(&self, now: Instant, observation: &Observation) -> Check {
        let since = |moment: Instant| now.saturating_duration_since(moment);
        let answered = observation.confirmation.map(|confirmed| confirmed.received);
        let limit = self.settings.leader_silence;
        let problem = match (observation.leader_heard.map(since), answered.map(since)) {
            (None, _) => Some("has not heard from a leader in the current term".to_owned()),
            (Some(silence), _) if silence > limit => {
                Some(format!("has not heard from a leader for {}", seconds(silence)))
            }
            (_, None) => Some("hears a leader, but has not got an answer from it yet".to_owned()),
            (_, Some(wait)) if wait > limit => {
                Some(format!("hears a leader, but has got no answer from it for {}", seconds(wait)))
            }
            _ => None,
        };
        Check::new(CheckName::Leader, problem.is_none(), || problem.unwrap_or_default())
    }

    fn apply_lag(&mut self, now: Instant, observation: &Observation) -> Check {
        let commit = observation.commit.max(observation.confirmation.map_or(LogIndex(0), |confirmed| confirmed.commit));
        let lag = self.lag.observe(now, commit, observation.applied);
        Check::new(CheckName::ApplyLag, lag <= self.settings.apply_lag, || {
            format!("has applied {} of {commit} committed entries, {} behind", observation.applied, seconds(lag))
        })
    }

    fn rounds_held(&mut self, now: Instant, observation: &Observation) -> Check {
        let missing =
            self.rounds.missing(now, &observation.missing_rounds, self.caught_up, self.settings.new_round_grace);
        Check::new(CheckName::RoundsHeld, missing == 0, || {
            // Without their names: probes need no credentials, and a team may not see the rounds of another.
            let cause = observation.load_obstacle.as_ref().map_or_default(|cause| format!(": {cause}"));
            format!("does not have the encodings of {missing} of {} rounds{cause}", observation.ready_rounds)
        })
        .with_reason(observation.load_obstacle.as_ref().map(|_| CheckReason::FilesUnreadable))
    }
}

impl Hysteresis {
    fn next(self, now: Instant, all_pass: bool, settings: &ReadinessSection) -> Self {
        let (failing, passing) = match self {
            Self::Ready { failing_since } => (failing_since, None),
            Self::NotReady { passing_since } => (None, passing_since),
        };
        let since = |earlier: Option<Instant>| earlier.unwrap_or(now);
        let lasted = |since: Instant, hold: Duration| now.saturating_duration_since(since) >= hold;
        match (self, all_pass) {
            (Self::Ready { .. }, true) => Self::Ready { failing_since: None },
            (Self::Ready { .. }, false) if lasted(since(failing), settings.fail_hold) => {
                Self::NotReady { passing_since: None }
            }
            (Self::Ready { .. }, false) => Self::Ready { failing_since: Some(since(failing)) },
            (Self::NotReady { .. }, false) => Self::NotReady { passing_since: None },
            (Self::NotReady { .. }, true) if lasted(since(passing), settings.return_hold) => {
                Self::Ready { failing_since: None }
            }
            (Self::NotReady { .. }, true) => Self::NotReady { passing_since: Some(since(passing)) },
        }
    }

    /// Explains a result that seems to contradict the checks, because of the holding times.
    fn note(self, now: Instant, all_pass: bool, settings: &ReadinessSection) -> Option<String> {
        let left = |since: Instant, hold: Duration| seconds(hold.saturating_sub(now.saturating_duration_since(since)));
        match self {
            Self::Ready { failing_since: Some(since) } => {
                Some(format!("a failing check is tolerated for another {}", left(since, settings.fail_hold)))
            }
            Self::NotReady { passing_since: Some(since) } if all_pass => {
                Some(format!("all checks must pass for another {}", left(since, settings.return_hold)))
            }
            _ => None,
        }
    }
}

impl Membership {
    fn sentence(self) -> &'static str {
        match self {
            Self::Starting => "the data directory is not open yet",
            Self::Uninitialised => "does not belong to a cluster yet; see silhouettectl cluster create",
            Self::NotVoting => "is not a voter yet",
            Self::Voter => "votes",
            Self::Removed => "was removed from its cluster",
        }
    }
}

fn seconds(duration: Duration) -> String {
    format!("{:.1} s", duration.as_secs_f64())
}

/// The stable name of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CheckName {
    Voter,
    /// The node has recently heard from a leader, and got an answer from it.
    Leader,
    /// The member has applied everything that was committed when it started, or found a leader again.
    CaughtUp,
    /// Committed entries are applied in time.
    ApplyLag,
    /// The node holds the encodings of the served rounds.
    RoundsHeld,
    /// The disk is writable.
    Disk,
    /// The member's data are what its cluster agreed on.
    Fenced,
    /// The node is not shutting down.
    Draining,
    /// A node has recently confirmed the rounds of this mirror.
    Contact,
}

impl CheckName {
    /// The name that probes and the API show.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Voter => "voter",
            Self::Leader => "leader",
            Self::CaughtUp => "caught-up",
            Self::ApplyLag => "apply-lag",
            Self::RoundsHeld => "rounds-held",
            Self::Disk => "disk",
            Self::Fenced => "not-fenced",
            Self::Draining => "not-draining",
            Self::Contact => "contact",
        }
    }
}

impl fmt::Display for CheckName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    pub name: CheckName,
    pub ok: bool,
    /// Why the check failed; empty if it passed.
    pub message: String,
    /// The same for programs, if the failure calls for a particular remedy.
    pub reason: CheckReason,
}

impl Check {
    pub(crate) fn new(name: CheckName, ok: bool, message: impl FnOnce() -> String) -> Self {
        Self { name, ok, message: if ok { String::new() } else { message() }, reason: CheckReason::Unspecified }
    }

    fn with_reason(self, reason: Option<CheckReason>) -> Self {
        Self { reason: reason.filter(|_| !self.ok).unwrap_or_default(), ..self }
    }
}

/// Whether a node is ready, with the result of each check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    pub ready: bool,
    /// All checks, passed or failed.
    pub checks: Vec<Check>,
    /// Explains a result that depends on how long checks have passed or failed.
    pub note: Option<String>,
}

impl Verdict {
    /// For a node that has not run its checks yet.
    pub fn unknown() -> Self {
        let starting = Check::new(CheckName::Voter, false, || "the node is starting".to_owned());
        Self { ready: false, checks: vec![starting], note: None }
    }
}

/// Tracks since when each index has been known to be committed.
#[derive(Debug, Default)]
struct CommitLag {
    /// Commit indices above the applied index, ascending, each with the time when it was first seen.
    waiting: VecDeque<(LogIndex, Instant)>,
}

impl CommitLag {
    /// How long the oldest unapplied committed entry has been known.
    fn observe(&mut self, now: Instant, commit: LogIndex, applied: LogIndex) -> Duration {
        if self.waiting.back().is_none_or(|(last, _)| *last < commit) {
            self.waiting.push_back((commit, now));
        }
        while self.waiting.front().is_some_and(|(index, _)| *index <= applied) {
            self.waiting.pop_front();
        }
        self.waiting.front().map_or(Duration::ZERO, |(_, since)| now.saturating_duration_since(*since))
    }
}

/// Whether the process and its Raft thread make progress; if not, a restart would help. It never depends on a quorum or
/// on a single slow fsync.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Liveness {
    Alive,
    /// Its Raft thread is stalled.
    Stalled {
        silence: Duration,
    },
}

impl Liveness {
    /// `ticked` is the time of the Raft thread's last tick, if a member is running and its storage works. A member that
    /// stopped because of a storage fault reports that elsewhere, and a restart would only fail again.
    pub fn judge(now: Instant, ticked: Option<Instant>, stall: Duration) -> Self {
        match ticked.map(|ticked| now.saturating_duration_since(ticked)) {
            Some(silence) if silence > stall => Self::Stalled { silence },
            _ => Self::Alive,
        }
    }
}

/// When this process first saw that it lacks a round.
#[derive(Debug, Clone, Copy)]
enum FirstSeen {
    /// Before the node had caught up: the round existed already, and clients expect the node to have it.
    AtStart,
    /// Later, at this time: members may still be encoding or fetching the round.
    Later(Instant),
}

/// The missing rounds, and when each was first seen.
#[derive(Debug, Default)]
struct RoundAges {
    first: BTreeMap<RoundUid, FirstSeen>,
    /// Whether the node had caught up at an earlier observation. Rounds that are first seen after that are new.
    caught_up: bool,
}

impl RoundAges {
    /// Counts the missing rounds whose grace period is over. A damaged round has none.
    fn missing(
        &mut self,
        now: Instant,
        rounds: &BTreeMap<RoundUid, Absence>,
        caught_up: bool,
        grace: Duration,
    ) -> usize {
        self.first.retain(|uid, _| rounds.contains_key(uid));
        let (first, at_start) = (&mut self.first, !self.caught_up);
        let overdue = rounds.iter().filter(|(uid, absence)| {
            let first_seen =
                *first.entry(**uid).or_insert(if at_start { FirstSeen::AtStart } else { FirstSeen::Later(now) });
            let is_new = matches!(first_seen, FirstSeen::Later(since) if now.saturating_duration_since(since) < grace);
            **absence == Absence::Damaged || !is_new
        });
        let overdue = overdue.count();
        self.caught_up |= caught_up;
        overdue
    }
}

#[cfg(test)]
mod tests;
