//! Tests of the planner's decisions for single observations. The simulator tests sequences of them.

mod found;
mod grow;
mod hibernate;
mod identity;
mod memory;
mod objects;
mod replace;
mod restore;
mod roll;
mod shrink;
mod tls;
mod unstick;
mod volumes;

use crate::fixture::Demo;

#[test]
fn nothing_is_planned_for_a_cluster_that_matches_its_spec() {
    for replicas in [1, 3, 5] {
        assert_eq!(Demo::settled(replicas).lines(), [""; 0]);
    }
}

#[test]
fn the_same_input_gives_the_same_plan() {
    let mut demo = Demo::settled(3);
    demo.outdate(0..3);
    demo.wipe(1);
    assert_eq!(demo.plan(), demo.plan());
}

#[test]
fn a_status_shows_at_most_eight_steps_and_always_the_one_that_is_carried_out() {
    let mut demo = Demo::settled(5);
    demo.outdate(0..5);
    demo.observed.outdated = vec![crate::observed::Child::ConfigMap; 9];
    for ordinal in 0..5 {
        demo.claim(ordinal).member = None;
    }
    demo.cluster().joint = true;
    let plan = demo.plan();
    assert_eq!(plan.steps.len(), 8);
    assert!(plan.next().is_some());
}
