//! Tests of the objects other than pods.

use crate::{
    fixture::Demo,
    ids::Ordinal,
    observed::{Answer, Child, Replica},
    plan::Action,
};

#[test]
fn outdated_objects_are_applied_one_after_another() {
    let mut demo = Demo::settled(3);
    demo.observed.outdated = vec![Child::ConfigMap, Child::Service];
    assert_eq!(
        demo.lines(),
        [
            "apply configmap: it is missing or differs from the spec",
            "apply service: it is missing or differs from the spec"
        ]
    );
}

#[test]
fn a_new_template_is_applied_with_the_current_size() {
    let mut demo = Demo::settled(3);
    demo.desired.replicas = 5;
    demo.observed.set.as_mut().expect("it is there").is_outdated = true;
    let sizes: Vec<u32> = demo
        .plan()
        .steps
        .iter()
        .filter_map(|step| match step.action {
            Action::ApplySet { replicas, .. } => Some(replicas),
            _ => None,
        })
        .collect();
    assert_eq!(sizes, [5, 3], "another size is a step of its own");
}

#[test]
fn a_missing_budget_is_created_first() {
    let mut demo = Demo::settled(3);
    demo.outdate(0..3);
    demo.observed.budget = None;
    assert_eq!(demo.next(), "apply poddisruptionbudget: 3 members vote, 0 other pods are Ready");
}

#[test]
fn a_recreated_budget_counts_pods_of_removed_members_while_they_are_ready() {
    let mut demo = Demo::settled(5);
    demo.desired.replicas = 3;
    demo.cluster().members.truncate(3);
    demo.observed.budget = None;
    let plan = demo.plan();
    let Some(Action::SetBudget { min_available, .. }) = plan.next().map(|step| &step.action) else {
        panic!("a budget")
    };
    assert_eq!(*min_available, Some(4));
}

#[test]
fn one_voter_needs_no_budget() {
    let mut demo = Demo::settled(1);
    demo.observed.budget = None;
    assert_eq!(demo.lines(), [""; 0]);
}

#[test]
fn a_recreated_statefulset_gets_its_budget_before_its_pods() {
    let mut demo = Demo::settled(3);
    demo.observed.set = None;
    demo.observed.budget.as_mut().expect("it is there").is_observed = false;
    assert_eq!(
        demo.line("apply/statefulset"),
        "apply statefulset: blocked, the budget for 3 voters (2 Ready pods) is not in force yet"
    );
}

#[test]
fn an_eviction_names_the_observed_pod() {
    let mut demo = Demo::settled(3);
    demo.outdate([2]);
    let plan = demo.plan();
    let Some(Action::Evict { pod, .. }) = plan.next().map(|step| &step.action) else { panic!("a pod is evicted") };
    assert_eq!(pod.0, "pod-2");
}

/// The size of a StatefulSet that is recreated while no member answers, with one additional claim.
fn size_beside_a_claim_at(ordinal: u32, is_annotated: bool) -> u32 {
    let mut demo = Demo::settled(3);
    (demo.observed.set, demo.observed.cluster) = (None, None);
    let mut claim = demo.claim(0).clone();
    if !is_annotated {
        (claim.cluster, claim.member) = (None, None);
    }
    demo.observed.replicas.insert(Ordinal(ordinal), Replica { claim: Some(claim), ..Replica::default() });
    for replica in demo.observed.replicas.values_mut() {
        (replica.pod, replica.answer) = (None, Answer::Silent);
    }
    let size = demo.plan().steps.into_iter().find_map(|step| match step.action {
        Action::ApplySet { replicas, seen: None } => Some(replicas),
        _ => None,
    });
    size.expect("it is recreated")
}

#[test]
fn a_recreated_statefulset_covers_only_claims_that_may_belong_to_voters() {
    assert_eq!(size_beside_a_claim_at(4, false), 5, "five voters can be asked for");
    assert_eq!(size_beside_a_claim_at(40, false), 3, "it has no voter and no record");
    assert_eq!(size_beside_a_claim_at(7, true), 8, "it had a member");
    assert_eq!(size_beside_a_claim_at(u32::MAX, true), u32::MAX, "it does not panic");
}

#[test]
fn a_claim_with_a_high_ordinal_creates_no_voter() {
    let mut demo = Demo::settled(3);
    demo.observed.cluster = None;
    let claim = crate::observed::ClaimSeen { cluster: None, member: None, ..demo.claim(0).clone() };
    demo.observed.replicas.insert(Ordinal(40), Replica { claim: Some(claim), ..Replica::default() });
    for replica in demo.observed.replicas.values_mut() {
        replica.answer = Answer::Silent;
    }
    assert!(demo.lines().iter().all(|line| !line.contains("poddisruptionbudget")), "{:?}", demo.lines());
}

#[test]
fn messages_stay_short_if_a_user_makes_the_set_huge() {
    let mut demo = Demo::settled(3);
    demo.observed.set.as_mut().expect("it is there").replicas = 1_000_000;
    demo.lose_leader();
    demo.silence(3);
    let conditions = crate::status::Conditions::derive(&demo.desired, &demo.observed, &demo.plan());
    let quorate = &conditions.get(crate::status::ConditionKind::Quorate).message;
    assert!(
        quorate.ends_with(
            "demo-2, demo-3, demo-4, demo-5, demo-6, demo-7, demo-8, demo-9, demo-10, demo-11, others did not answer"
        ),
        "{quorate:.500}"
    );
    demo.observed.set.as_mut().expect("it is there").replicas = u32::MAX;
    demo.plan();
}

#[test]
fn limits_that_differ_from_the_spec_are_set_unless_the_nodes_report_none() {
    let mut demo = Demo::settled(3);
    let limits = |pairs| [("max_pairs".to_owned(), pairs), ("max_workers".to_owned(), 8)].into();
    demo.desired.limits = limits(2_000);
    assert_eq!(crate::plan::plan(&demo.desired, &demo.observed).steps, []);
    demo.cluster().limits = limits(1_000);
    assert_eq!(demo.next(), "set-limits rounds: the spec asks for max_pairs=2000");
    demo.cluster().limits = limits(2_000);
    assert_eq!(crate::plan::plan(&demo.desired, &demo.observed).steps, []);
}
