//! Runs: who may join, when a step is sealed, and what is deleted.

use std::collections::BTreeMap;

use silhouette_server::{
    ids::{LogIndex, RunUid},
    state::{
        Attendance, Command, Due, ExpectedWorkers, Joining, PhaseName, Rejection, Reply, RoundSpec, RunCommand,
        RunSpec, RunState, StepOf,
    },
};

use crate::machine::{Machine, encoded, limits, publish, uid, worker};

pub(crate) const RUN: RunUid = RunUid([0xaa; 16]);
pub(crate) const WORKERS: [&str; 3] = ["a", "b", "c"];
const GRACE_MS: u64 = 5_000;

fn run_spec(min_workers: u32) -> RunSpec {
    let round = RoundSpec::new(ExpectedWorkers::Names(WORKERS.map(worker).into()), &limits());
    let workers = WORKERS.map(worker).into();
    RunSpec { workers, settings: BTreeMap::new(), round, array: None, min_workers, grace_period_ms: GRACE_MS }
}

impl Machine {
    /// A cluster with a run that all workers have joined, and their sessions.
    pub(crate) fn with_run(min_workers: u32) -> (Self, [LogIndex; 3]) {
        let mut machine = Self::latest_cluster();
        let sessions = WORKERS.map(|name| machine.join(name, run_spec(min_workers), None).unwrap());
        (machine, sessions)
    }

    fn join(&mut self, name: &str, spec: RunSpec, saved_step: Option<u64>) -> Result<LogIndex, Rejection> {
        let (saved_uid, saved_step) = (saved_step.map(|_| RUN), saved_step.unwrap_or(0));
        let joining =
            Box::new(Joining { name: "run".parse().unwrap(), worker: worker(name), spec, saved_uid, saved_step });
        match self.apply(Command::Run(RunCommand::Join { new_uid: RUN, joining }))? {
            Reply::Joined { session, .. } => Ok(session),
            Reply::Disagreed { why } => Err(Rejection::WorkersDisagree { why }),
            other => panic!("{other:?}"),
        }
    }

    fn leave(&mut self, name: &str, session: LogIndex, how: Attendance) {
        self.apply(Command::Run(RunCommand::Leave { uid: RUN, worker: worker(name), session, how })).unwrap();
    }

    fn start_step(&mut self, n: u8) -> Result<Reply, Rejection> {
        let spec = self.live_run(RUN)?.spec.of_step(StepOf { run: RUN, number: n.into() });
        self.apply(Command::StartRound { uid: uid(n), id: format!("run/step-{n}").parse().unwrap(), spec })
    }

    fn publish_step(&mut self, n: u8, names: &[&str]) {
        self.start_step(n).unwrap();
        for name in names {
            self.apply(publish(n, name, name.as_bytes()[0], &[(name, "value")])).unwrap();
        }
    }

    fn encode_step(&mut self, n: u8) {
        for member in [1, 2] {
            self.report(n, 0, member, encoded(1));
        }
        assert_eq!(self.phase(n), PhaseName::Ready);
    }

    fn state_of_run(&self) -> RunState {
        self.run_state(self.live_run(RUN).unwrap())
    }

    fn wait_of(&self, name: &str, step: u64) -> Result<bool, Rejection> {
        self.has_reached_step(self.live_run(RUN)?, &worker(name), step)
    }

    fn kept_steps(&self) -> Vec<u8> {
        (1..10).filter(|n| self.round(uid(*n)).is_some_and(|round| round.ready().is_some())).collect()
    }
}

#[test]
fn no_step_starts_before_the_workers_agree_or_after_they_have_disagreed() {
    let mut machine = Machine::latest_cluster();
    machine.join("a", run_spec(3), None).unwrap();
    assert!(matches!(machine.start_step(1), Err(Rejection::StepTooEarly { .. })));
    assert!(matches!(machine.join("b", run_spec(2), None), Err(Rejection::WorkersDisagree { .. })));
    machine.restart();
    assert!(matches!(machine.wait_of("a", 0), Err(Rejection::WorkersDisagree { .. })));
    assert!(matches!(machine.start_step(1), Err(Rejection::WorkersDisagree { .. })));
    assert_eq!(machine.state_of_run(), RunState::Failed);
}

#[test]
fn once_a_run_has_begun_only_the_newcomer_with_another_spec_is_refused() {
    let (mut machine, _) = Machine::with_run(3);
    let refused = machine.unchanged(|machine| machine.join("b", run_spec(2), None));
    assert!(matches!(refused, Err(Rejection::WorkersDisagree { .. })));
}

#[test]
fn two_steps_are_kept_until_the_last_worker_finishes() {
    let (mut machine, _) = Machine::with_run(3);
    for n in 1..=5 {
        machine.publish_step(n, &WORKERS);
        assert!(matches!(machine.start_step(n + 1), Err(Rejection::StepTooEarly { .. })));
        machine.encode_step(n);
        if n % 2 == 0 { machine.restart() } else { machine.replace_from_snapshot() }
    }
    assert!(matches!(machine.check_next_step(StepOf { run: RUN, number: 2 }), Err(Rejection::StepClosed { .. })));
    for name in WORKERS {
        assert_eq!(machine.kept_steps(), [4, 5]);
        machine.leave(name, LogIndex(0), Attendance::Finished);
    }
    machine.restart();
    assert!(machine.kept_steps().is_empty());
    for saved_step in [None, Some(5)] {
        assert!(matches!(machine.join("a", run_spec(3), saved_step), Err(Rejection::RunEnded { .. })));
    }
}

#[test]
fn a_dead_worker_costs_one_grace_period_even_across_a_restart() {
    let (mut machine, _) = Machine::with_run(2);
    machine.publish_step(1, &["a"]);
    machine.wait(2 * GRACE_MS);
    assert_eq!(machine.due(), [], "a step below its minimum waits");
    machine.publish_step(1, &["b"]);
    machine.wait(GRACE_MS - 1);
    machine.restart();
    assert_eq!(machine.due(), []);
    machine.wait(1);
    assert_eq!(machine.due(), [Due::Seal { uid: uid(1), reseal: 0 }]);
    machine.seal(1, 0).unwrap();
    machine.encode_step(1);

    machine.publish_step(2, &["a", "b"]);
    machine.encode_step(2);
    machine.apply(Command::Run(RunCommand::Return { uid: RUN, worker: worker("c") })).unwrap();
    machine.publish_step(3, &["a", "b"]);
    assert_eq!(machine.phase(3), PhaseName::Open, "a worker that is back is awaited");
}

#[test]
fn a_failure_stops_those_who_wait_but_not_a_worker_that_has_resumed_since() {
    let (mut machine, [of_a, of_b, _]) = Machine::with_run(3);
    machine.publish_step(1, &["a"]);
    machine.leave("b", of_b, Attendance::Failed);
    assert!(matches!(machine.wait_of("a", 1), Err(Rejection::WorkersFailed { .. })));
    assert_eq!(machine.state_of_run(), RunState::Stalled);
    machine.leave("a", of_a, Attendance::Stopped);
    machine.join("a", run_spec(3), Some(1)).unwrap();
    assert_eq!(machine.wait_of("a", 1), Ok(false));

    machine.join("b", run_spec(3), None).unwrap();
    machine.unchanged(|machine| machine.leave("b", of_b, Attendance::Failed));
    assert_eq!(machine.state_of_run(), RunState::Running);
}

#[test]
fn a_run_whose_workers_are_all_silent_is_stalled_unless_its_steps_take_that_long() {
    const MINUTE_MS: u64 = 60_000;
    let (mut machine, _) = Machine::with_run(3);
    let state_after = |machine: &mut Machine, minutes| {
        machine.wait(minutes * MINUTE_MS);
        machine.apply(Command::Tick).unwrap();
        machine.state_of_run()
    };
    assert_eq!(state_after(&mut machine, 60), RunState::Running);
    machine.publish_step(1, &WORKERS);
    machine.encode_step(1);
    assert_eq!(state_after(&mut machine, 599), RunState::Running);
    assert_eq!(state_after(&mut machine, 1), RunState::Stalled);

    for n in [2, 3] {
        machine.publish_step(n, &WORKERS);
        machine.encode_step(n);
    }
    assert_eq!(state_after(&mut machine, 9), RunState::Running);
    assert_eq!(state_after(&mut machine, 1), RunState::Stalled);
}

/// Starts an ordinary round with the id of a step, as release 0.10 did.
fn start_by_hand(machine: &mut Machine, n: u8, step: &str, expected: ExpectedWorkers) {
    let (id, spec) = (format!("run/step-{step}").parse().unwrap(), RoundSpec::new(expected, &limits()));
    machine.apply(Command::StartRound { uid: uid(n), id, spec }).unwrap();
}

/// Joins as a worker that has a step which release 0.10 has saved.
fn resume_from_0_10(machine: &mut Machine, saved_step: u64) -> Result<Reply, Rejection> {
    let joining =
        Joining { name: "run".parse().unwrap(), worker: worker("a"), spec: run_spec(3), saved_uid: None, saved_step };
    machine.apply(Command::Run(RunCommand::Join { new_uid: RUN, joining: Box::new(joining) }))
}

#[test]
fn a_run_adopts_no_round_of_other_workers() {
    let mut machine = Machine::latest_cluster();
    start_by_hand(&mut machine, 1, "1", ExpectedWorkers::Count(2));
    start_by_hand(&mut machine, 2, "99", run_spec(3).round.expected);
    let refused = machine.unchanged(|machine| resume_from_0_10(machine, 99));
    assert!(matches!(refused, Err(Rejection::WorkersDisagree { .. })));
}

#[test]
fn a_run_adopts_no_round_whose_number_it_could_not_count_on_from() {
    let mut machine = Machine::latest_cluster();
    start_by_hand(&mut machine, 1, "0", run_spec(3).round.expected);
    start_by_hand(&mut machine, 2, &u64::MAX.to_string(), run_spec(3).round.expected);
    assert!(matches!(resume_from_0_10(&mut machine, u64::MAX), Err(Rejection::StepGone { .. })));
    resume_from_0_10(&mut machine, 0).unwrap();
    assert_eq!(machine.state_of_run(), RunState::Joining);
}

#[test]
fn a_publication_of_0_10_that_arrives_after_the_adoption_gets_no_note() {
    let mut machine = Machine::latest_cluster();
    start_by_hand(&mut machine, 1, "3", run_spec(3).round.expected);
    resume_from_0_10(&mut machine, 3).unwrap();
    machine.apply(publish(1, "b", 1, &[("b", "value")])).unwrap();
    assert_eq!(machine.round(uid(1)).unwrap().note(&worker("b")), None);
}

#[test]
fn a_worker_that_has_published_more_than_it_has_saved_cannot_join() {
    let (mut machine, _) = Machine::with_run(3);
    machine.publish_step(1, &["a"]);
    assert!(matches!(machine.join("a", run_spec(3), None), Err(Rejection::StateLost { .. })));
    machine.join("a", run_spec(3), Some(1)).unwrap();
}
