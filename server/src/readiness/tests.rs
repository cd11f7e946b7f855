//! Tests exact delays with a simulated clock.

use super::*;

const SECOND: Duration = Duration::from_secs(1);
const MOMENT: Duration = Duration::from_millis(1);

/// A node whose observations and clock are set by the test.
struct Node {
    readiness: Readiness,
    now: Instant,
    observation: Observation,
    /// Whether the node hears from a leader at every step.
    hears_leader: bool,
    /// Whether a leader that the node hears also answers it.
    reaches_leader: bool,
    /// The commit index that the leader names.
    leader_commit: LogIndex,
}

impl Node {
    /// A node that has just started: it is a voter and hears from a leader, but has not caught up.
    fn starting() -> Self {
        let now = Instant::now();
        Self {
            readiness: Readiness::new(ReadinessSection::default()),
            now,
            observation: Observation {
                membership: Membership::Voter,
                leader_heard: Some(now),
                commit: LogIndex(4),
                applied: LogIndex(4),
                confirmation: None,
                ready_rounds: 0,
                held_rounds: 0,
                missing_rounds: BTreeMap::new(),
                load_obstacle: None,
                disk_fault: None,
                fence: None,
                draining: false,
            },
            hears_leader: true,
            reaches_leader: true,
            leader_commit: LogIndex(5),
        }
    }

    /// A node that has been ready for a while.
    fn ready() -> Self {
        let mut node = Self::starting();
        node.catch_up();
        node.advance(3 * SECOND);
        assert!(node.is_ready());
        node
    }

    fn catch_up(&mut self) {
        (self.observation.commit, self.observation.applied) = (self.leader_commit, self.leader_commit);
    }

    fn verdict(&mut self) -> Verdict {
        if self.hears_leader {
            self.observation.leader_heard = Some(self.now);
        }
        if self.hears_leader && self.reaches_leader {
            self.observation.confirmation = Some(Confirmation { commit: self.leader_commit, received: self.now });
        }
        self.readiness.observe(self.now, &self.observation)
    }

    fn is_ready(&mut self) -> bool {
        self.verdict().ready
    }

    fn failing(&mut self) -> Vec<CheckName> {
        self.verdict().checks.into_iter().filter(|check| !check.ok).map(|check| check.name).collect()
    }

    /// Advances the clock, with frequent observations.
    fn advance(&mut self, time: Duration) {
        let end = self.now + time;
        while self.now < end {
            self.verdict();
            self.now = (self.now + SECOND / 10).min(end);
        }
    }

    /// Checks that the node becomes unready exactly `hold` from now, and not earlier.
    fn assert_unready_after(&mut self, hold: Duration) {
        assert!(self.is_ready());
        self.advance(hold.saturating_sub(MOMENT));
        assert!(self.is_ready(), "{:?}", self.verdict());
        self.advance(MOMENT);
        assert!(!self.is_ready());
    }

    /// Checks that the node becomes ready exactly `hold` from now, and not earlier.
    fn assert_ready_after(&mut self, hold: Duration) {
        assert!(!self.is_ready());
        self.advance(hold.saturating_sub(MOMENT));
        assert!(!self.is_ready());
        self.advance(MOMENT);
        assert!(self.is_ready(), "{:?}", self.verdict());
    }

    fn serves(&mut self, uid: u8, held: bool) {
        let (Observation { ready_rounds, missing_rounds, .. }, round) = (&mut self.observation, RoundUid([uid; 16]));
        *ready_rounds += usize::from(missing_rounds.remove(&round).is_none());
        missing_rounds.extend((!held).then_some((round, Absence::Pending)));
    }
}

#[test]
fn a_node_becomes_ready_two_seconds_after_it_has_caught_up() {
    let mut node = Node::starting();
    node.advance(4 * SECOND);
    assert_eq!(node.failing(), [CheckName::CaughtUp]);
    node.catch_up();
    node.assert_ready_after(2 * SECOND);
}

#[test]
fn a_node_that_has_only_reached_an_earlier_commit_index_has_not_caught_up() {
    let mut node = Node::starting();
    for _ in 0..20 {
        // As after a snapshot that was outdated by the time it was installed.
        node.catch_up();
        node.leader_commit.0 += 300;
        node.advance(3 * SECOND);
        assert_eq!((node.is_ready(), node.failing()), (false, vec![CheckName::CaughtUp]));
    }
}

#[test]
fn a_node_that_finds_a_leader_again_must_catch_up_again() {
    let mut node = Node::ready();
    node.hears_leader = false;
    node.advance(14 * SECOND);
    (node.hears_leader, node.leader_commit) = (true, LogIndex(500));
    node.advance(4 * SECOND);
    assert_eq!((node.is_ready(), node.failing()), (false, vec![CheckName::CaughtUp]));
    node.catch_up();
    node.assert_ready_after(2 * SECOND);
}

#[test]
fn a_node_that_hears_its_leader_but_gets_no_answer_becomes_unready() {
    let mut node = Node::ready();
    node.verdict();
    node.reaches_leader = false;
    node.advance(3 * SECOND + MOMENT);
    assert_eq!(node.failing(), [CheckName::Leader]);
    node.assert_unready_after(10 * SECOND);
}

#[test]
fn committed_entries_that_never_arrive_count_as_lag() {
    let mut node = Node::ready();
    node.leader_commit.0 += 1;
    node.advance(5 * SECOND + MOMENT);
    assert_eq!(node.failing(), [CheckName::ApplyLag]);
}

#[test]
fn a_silent_leader_fails_the_check_after_three_seconds_and_readiness_after_ten_more() {
    let mut node = Node::ready();
    node.verdict();
    node.hears_leader = false;
    node.advance(3 * SECOND);
    assert_eq!(node.failing(), []);
    node.advance(MOMENT);
    assert_eq!(node.failing(), [CheckName::Leader]);
    node.assert_unready_after(10 * SECOND);
    node.hears_leader = true;
    node.assert_ready_after(2 * SECOND);
}

#[test]
fn hearing_the_leader_in_time_resets_the_timer() {
    let mut node = Node::ready();
    node.hears_leader = false;
    node.advance(12 * SECOND);
    node.hears_leader = true;
    assert!(node.is_ready());
    node.advance(SECOND);
    node.hears_leader = false;
    node.advance(12 * SECOND);
    assert!(node.is_ready());
}

#[test]
fn an_interrupted_recovery_starts_over() {
    let mut node = Node::ready();
    node.hears_leader = false;
    node.advance(14 * SECOND);
    node.hears_leader = true;
    node.advance(SECOND);
    node.observation.leader_heard = None;
    node.hears_leader = false;
    assert!(!node.is_ready());
    node.hears_leader = true;
    node.assert_ready_after(2 * SECOND);
}

#[test]
fn checks_that_fail_in_turn_without_a_break_count_together() {
    let mut node = Node::ready();
    node.observation.leader_heard = None;
    node.hears_leader = false;
    node.advance(6 * SECOND);
    node.hears_leader = true;
    node.leader_commit.0 += 1;
    node.assert_unready_after(4 * SECOND);
}

#[test]
fn entries_may_wait_five_seconds_to_be_applied() {
    let mut node = Node::ready();
    node.observation.commit = LogIndex(6);
    node.verdict();
    node.advance(5 * SECOND);
    assert_eq!(node.failing(), []);
    node.advance(MOMENT);
    assert_eq!(node.failing(), [CheckName::ApplyLag]);
    node.observation.applied = LogIndex(6);
    assert_eq!(node.failing(), []);
}

#[test]
fn a_steady_apply_lag_does_not_affect_readiness() {
    let mut node = Node::ready();
    for _ in 0..200 {
        node.observation.commit.0 += 1;
        node.verdict();
        node.advance(SECOND / 10);
        node.observation.applied.0 = node.observation.applied.0.max(node.observation.commit.0.saturating_sub(10));
        assert_eq!(node.failing(), []);
    }
}

#[test]
fn a_newly_ready_round_has_sixty_seconds() {
    let mut node = Node::ready();
    node.serves(1, false);
    node.verdict();
    node.advance((60 * SECOND).saturating_sub(MOMENT));
    assert_eq!(node.failing(), []);
    node.advance(MOMENT);
    assert_eq!(node.failing(), [CheckName::RoundsHeld]);
    node.assert_unready_after(10 * SECOND);
    node.serves(1, true);
    node.assert_ready_after(2 * SECOND);
}

#[test]
fn a_series_of_new_rounds_never_makes_a_node_unready() {
    let mut node = Node::ready();
    // Ten minutes in all: far longer than one round may be missing.
    for uid in 0..20 {
        node.serves(uid, false);
        node.advance(30 * SECOND);
        assert!(node.is_ready());
        node.serves(uid, true);
    }
}

#[test]
fn at_start_a_round_has_no_grace() {
    let mut node = Node::starting();
    node.catch_up();
    node.serves(1, false);
    node.advance(30 * SECOND);
    assert_eq!(node.failing(), [CheckName::RoundsHeld]);
    node.serves(1, true);
    node.assert_ready_after(2 * SECOND);
    node.serves(2, false);
    node.advance(30 * SECOND);
    assert!(node.is_ready());
}

#[test]
fn a_round_that_is_no_longer_served_does_not_affect_readiness() {
    let mut node = Node::ready();
    node.serves(1, false);
    node.advance(65 * SECOND);
    assert_eq!(node.failing(), [CheckName::RoundsHeld]);
    node.observation.missing_rounds.clear();
    assert_eq!(node.failing(), []);
    node.serves(1, false);
    assert_eq!(node.failing(), []);
}

#[test]
fn a_damaged_round_has_no_grace_period() {
    let mut node = Node::ready();
    node.observation.missing_rounds.insert(RoundUid([1; 16]), Absence::Damaged);
    assert_eq!(node.failing(), [CheckName::RoundsHeld]);
}

#[test]
fn immediate_checks_change_readiness_without_delay() {
    type Change = fn(&mut Observation);
    let changes: [(Change, Change, CheckName); 4] = [
        (
            |observation| observation.disk_fault = Some(Fault::other("full")),
            |observation| observation.disk_fault = None,
            CheckName::Disk,
        ),
        (
            |observation| observation.fence = Some("differs".to_owned()),
            |observation| observation.fence = None,
            CheckName::Fenced,
        ),
        (|observation| observation.draining = true, |observation| observation.draining = false, CheckName::Draining),
        (
            |observation| observation.membership = Membership::NotVoting,
            |observation| observation.membership = Membership::Voter,
            CheckName::Voter,
        ),
    ];
    for (cause, clear, name) in changes {
        let mut node = Node::ready();
        cause(&mut node.observation);
        assert!(!node.is_ready());
        assert_eq!(node.failing(), [name]);
        clear(&mut node.observation);
        assert!(node.is_ready());
    }
}

#[test]
fn only_a_stalled_raft_thread_is_unhealthy() {
    let (start, stall) = (Instant::now(), Duration::from_mins(1));
    let now = start + Duration::from_secs(61);
    assert_eq!(Liveness::judge(now, None, stall), Liveness::Alive);
    assert_eq!(Liveness::judge(now, Some(start + Duration::from_secs(1)), stall), Liveness::Alive);
    assert_eq!(Liveness::judge(now, Some(start), stall), Liveness::Stalled { silence: Duration::from_secs(61) });
}
