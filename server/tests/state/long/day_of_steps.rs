//! The steps of a run count as ended rounds for only ten minutes of simulated time, however long it goes on.

use silhouette_server::{
    ids::{MemberId, RoundUid},
    state::{Command, Due, StepOf},
};

use crate::{
    machine::{Machine, encoded, publish},
    runs::{RUN, WORKERS},
};

const MINUTE_MS: u64 = 60_000;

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
}

fn keep_stepping(minutes: u64, steps_per_minute: u64) {
    let ((mut machine, _), most) = (Machine::with_run(3), 11 * steps_per_minute as usize);
    for number in 1..=minutes * steps_per_minute {
        take_step(&mut machine, number);
        machine.wait(MINUTE_MS / steps_per_minute);
        assert!(machine.live_round_count() <= 2 && machine.ended_round_count() <= most, "step {number}");
    }
}

#[test]
fn ended_steps_do_not_pile_up_in_a_day() {
    keep_stepping(24 * 60, 2);
}

/// That leaves at most 66,000 ended rounds, and a default pod admits 500,000. Their number is steady after ten minutes.
#[test]
#[ignore = "make soak PARTS=day"]
fn ended_steps_are_freed_as_fast_as_a_hundred_per_second_come() {
    keep_stepping(12, 6_000);
}
