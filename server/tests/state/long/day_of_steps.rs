//! A hundred steps per second, in simulated time, never bring a default pod near its limit on ended rounds.

use silhouette_server::{
    ids::{MemberId, RoundUid},
    state::{Command, Due, StepOf},
};

use crate::{
    machine::{Machine, encoded, publish},
    runs::{RUN, WORKERS},
};

const STEP_MS: u64 = 10;
const STEPS_PER_MINUTE: u64 = 60_000 / STEP_MS;

/// The steps of eleven minutes. A default pod admits 500,000 ended rounds.
const MAX_ENDED_ROUNDS: usize = 66_000;

fn take_step(machine: &mut Machine, number: u64) {
    let (uid, run) = (RoundUid(u128::from(number).to_le_bytes()), machine.live_run(RUN).unwrap());
    let (id, spec) = (run.name.step_id(number), run.spec.of_step(StepOf { run: RUN, number }));
    machine.apply(Command::StartRound { uid, id, spec }).unwrap();
    for name in WORKERS {
        let mut publication = publish(0, name, name.as_bytes()[0], &[(name, "value")]);
        let Command::Publish { uid: round, .. } = &mut publication else { panic!() };
        *round = uid;
        machine.apply(publication).unwrap();
    }
    for member in (1..=3).map(MemberId) {
        machine.apply(Command::ReportEncoding { uid, reseal: 0, member, outcome: encoded(1) }).unwrap();
    }
    for due in machine.due() {
        let Due::Command(command) = due else { panic!("the last publication seals a step") };
        machine.apply(command).unwrap();
    }
    machine.wait(STEP_MS);
}

/// Nothing changes after the first ten minutes, so only `make soak PARTS=day` takes the whole day.
#[test]
fn ended_steps_do_not_pile_up() {
    let minutes = if std::env::var_os("SILHOUETTE_SOAK").is_some() { 24 * 60 } else { 12 };
    let (mut machine, _) = Machine::with_run(3);
    for number in 1..=minutes * STEPS_PER_MINUTE {
        take_step(&mut machine, number);
        assert!(machine.live_round_count() <= 2 && machine.ended_round_count() <= MAX_ENDED_ROUNDS, "step {number}");
    }
}
