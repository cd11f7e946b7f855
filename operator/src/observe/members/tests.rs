use silhouette_proto::v1::{Addresses, GetStatusResponse, Identity};

use super::*;
use crate::observed::{Answer, Replica};

const DEMO: Subject<'_> = Subject { namespace: "team", name: "demo", replicas: 3, recorded: None };

fn member(id: u64, name: &str, state: MemberState) -> Member {
    let instance_id = format!("disk-{id}");
    Member { member_id: id, instance_id, name: name.to_owned(), state: state.into(), ..Member::default() }
}

/// Members 1, 2 and 3 of `demo-0` to `demo-2`, all voters, led by the first in term 4.
fn configuration() -> Configuration {
    Configuration {
        cluster_id: "c1".to_owned(),
        conf_index: 7,
        members: (1..=3).map(|id| member(id, &format!("demo-{}", id - 1), MemberState::Voter)).collect(),
        leader_id: 1,
        term: 4,
        ..Configuration::default()
    }
}

fn report_of(id: u64, configuration: Configuration) -> NodeReport {
    let identity = Identity {
        instance_id: format!("disk-{id}"),
        state: MemberState::Voter.into(),
        cluster_id: configuration.cluster_id.clone(),
        member_id: id,
        name: format!("demo-{}", id - 1),
        ..Identity::default()
    };
    let status = GetStatusResponse {
        term: configuration.term,
        leader_id: configuration.leader_id,
        ..GetStatusResponse::default()
    };
    NodeReport { identity, status, configuration: Some(configuration), refusal: None }
}

fn progress(member_id: u64, silent_ms: u64) -> Progress {
    Progress { member_id, active: silent_ms < 2000, silent_ms, caught_up: true, ..Progress::default() }
}

/// The reports of all three; the leader hears from the others.
fn all_reports() -> BTreeMap<Ordinal, NodeReport> {
    let mut reports: BTreeMap<Ordinal, NodeReport> =
        (1..=3).map(|id| (Ordinal(id - 1), report_of(u64::from(id), configuration()))).collect();
    reports.get_mut(&Ordinal(0)).expect("it answered").status.progress = vec![progress(2, 100), progress(3, 100)];
    reports
}

fn seen(reports: &BTreeMap<Ordinal, NodeReport>) -> ClusterSeen {
    cluster_seen(DEMO, &Observed::default(), reports).expect("all members are in pods").expect("a cluster")
}

fn change(
    reports: &mut BTreeMap<Ordinal, NodeReport>,
    ordinal: u32,
    change: impl FnOnce(&mut NodeReport, &mut Configuration),
) {
    let report = reports.get_mut(&Ordinal(ordinal)).expect("it answered");
    let mut configuration = report.configuration.take().expect("it reported");
    change(report, &mut configuration);
    report.configuration = Some(configuration);
}

#[test]
fn the_leaders_view_is_preferred() {
    let mut reports = all_reports();
    change(&mut reports, 0, |report, _| report.status.rounds_at_risk = 2);
    // A follower that knows more than its leader has applied.
    change(&mut reports, 1, |_, configuration| configuration.conf_index = 9);
    let seen = seen(&reports);
    assert_eq!((seen.id.0.as_str(), seen.index, seen.joint), ("c1", ConfigurationIndex(7), false));
    assert_eq!((seen.leader, seen.rounds_at_risk), (Some(MemberId(1)), 2));
    assert!(seen.members.iter().all(|member| member.active && member.caught_up && !member.silent));
    let members: Vec<_> = seen.members.iter().map(|member| (member.id.0, member.ordinal.0, member.role)).collect();
    assert_eq!(members, [(1, 0, Role::Voter), (2, 1, Role::Voter), (3, 2, Role::Voter)]);
    assert_eq!(seen.members[2].instance, InstanceId::from("disk-3"));
}

#[test]
fn a_member_is_silent_after_thirty_seconds() {
    let mut reports = all_reports();
    let followers = vec![progress(2, 29_999), progress(3, 30_000)];
    change(&mut reports, 0, |report, _| report.status.progress = followers);
    let seen = seen(&reports);
    let activity: Vec<_> = seen.members.iter().map(|member| (member.active, member.silent)).collect();
    assert_eq!(activity, [(true, false), (false, false), (false, true)]);
}

#[test]
fn an_active_member_is_never_silent() {
    let mut reports = all_reports();
    let followers = vec![progress(2, 100), Progress { active: true, ..progress(3, 60_000) }];
    change(&mut reports, 0, |report, _| report.status.progress = followers);
    assert!(!seen(&reports).members[2].silent);
}

#[test]
fn a_member_without_reported_progress_is_neither_active_nor_silent() {
    let mut reports = all_reports();
    change(&mut reports, 0, |report, configuration| {
        report.status.progress.pop();
        configuration.members.push(member(4, "demo-3", MemberState::Joining));
    });
    let seen = seen(&reports);
    for (member, role) in [(&seen.members[2], Role::Voter), (&seen.members[3], Role::Joining)] {
        assert_eq!((member.role, member.active, member.silent, member.caught_up), (role, false, false, false));
    }
}

#[test]
fn a_learner_has_caught_up_if_its_leader_says_so() {
    let mut reports = all_reports();
    change(&mut reports, 0, |report, configuration| {
        let learner = Member { replaces: 2, ..member(5, "demo-1", MemberState::Learner) };
        configuration.members.push(learner);
        report.status.progress.push(Progress { caught_up: false, ..progress(5, 10) });
    });
    let seen = seen(&reports);
    let learner = seen.member(MemberId(5)).expect("it is a member");
    assert_eq!((learner.role, learner.replaces, learner.caught_up), (Role::Learner, Some(MemberId(2)), false));
    assert_eq!(seen.members[0].replaces, None);
}

#[test]
fn without_a_leader_the_newest_configuration_is_used_and_activity_is_unknown() {
    let mut reports = all_reports();
    reports.remove(&Ordinal(0));
    change(&mut reports, 2, |report, configuration| {
        (configuration.conf_index, configuration.joint) = (9, true);
        report.status.progress = vec![progress(2, 100)];
        report.status.rounds_at_risk = 1;
    });
    let seen = seen(&reports);
    assert_eq!((seen.index, seen.joint, seen.leader), (ConfigurationIndex(9), true, None));
    assert_eq!(seen.rounds_at_risk, 0);
    assert!(!seen.members.iter().any(|member| member.active || member.silent || member.caught_up));
}

#[test]
fn a_node_that_led_only_between_two_answers_is_not_the_leader() {
    let mut reports = all_reports();
    change(&mut reports, 0, |report, _| (report.status.leader_id, report.status.term) = (2, 5));
    assert_eq!(seen(&reports).leader, None);
    let mut reports = all_reports();
    change(&mut reports, 0, |_, configuration| configuration.term = 5);
    assert_eq!(seen(&reports).leader, None);
}

#[test]
fn the_later_of_two_leaders_counts() {
    let mut reports = all_reports();
    change(&mut reports, 2, |report, configuration| {
        (configuration.leader_id, configuration.term, configuration.conf_index) = (3, 5, 8);
        (report.status.leader_id, report.status.term) = (3, 5);
    });
    assert_eq!(seen(&reports).leader, Some(MemberId(3)));
}

#[test]
fn addresses_and_blockers_come_from_the_same_view_as_the_members() {
    let at =
        |namespace| Some(Addresses { peer: format!("demo-1.demo-headless.{namespace}.svc:7602"), ..<_>::default() });
    let mut reports = all_reports();
    change(&mut reports, 0, |_, configuration| {
        (configuration.conf_index, configuration.members[1].addresses) = (9, at("original"));
    });
    assert_eq!(seen(&reports).members[1].foreign_address.as_deref(), Some("demo-1.demo-headless.original.svc:7602"));
    change(&mut reports, 2, |report, configuration| {
        (configuration.leader_id, configuration.term, configuration.members[1].addresses) = (3, 5, at("team"));
        (report.status.leader_id, report.status.term, report.status.upgrade_blocker_ids) = (3, 5, vec![1]);
    });
    let seen = seen(&reports);
    assert_eq!((&seen.members[1].foreign_address, &seen.upgrade_blockers[..]), (&None, &[MemberId(1)][..]));
}

#[test]
fn a_node_that_does_not_take_part_is_ignored() {
    let mut alone = BTreeMap::from([(Ordinal(0), report_of(1, configuration()))]);
    let of =
        |reports: &BTreeMap<Ordinal, NodeReport>| cluster_seen(DEMO, &Observed::default(), reports).expect("no error");
    assert!(of(&alone).is_some());
    change(&mut alone, 0, |report, _| report.identity.state = MemberState::Removed.into());
    assert_eq!(of(&alone), None, "it was removed");
    let mut joining = BTreeMap::from([(Ordinal(0), report_of(1, configuration()))]);
    change(&mut joining, 0, |_, configuration| configuration.members[0].state = MemberState::Joining.into());
    assert_eq!(of(&joining), None, "it is still joining");
    joining.get_mut(&Ordinal(0)).expect("it answered").configuration = None;
    assert_eq!(of(&joining), None, "it knows no members");
}

#[test]
fn the_recorded_one_of_two_clusters_is_observed() {
    let other = |id| report_of(id, Configuration { cluster_id: "c2".to_owned(), ..configuration() });
    let reports =
        BTreeMap::from([(Ordinal(0), report_of(1, configuration())), (Ordinal(1), other(2)), (Ordinal(2), other(3))]);
    assert_eq!(seen(&reports).id.0, "c2", "most nodes belong to it");
    let observed = Observed { recorded: Some("c1".into()), ..Observed::default() };
    let seen = cluster_seen(DEMO, &observed, &reports).expect("all members are in pods").expect("a cluster");
    assert_eq!(seen.id.0, "c1");
}

#[test]
fn a_member_that_is_in_no_pod_is_an_error_unless_it_only_has_a_number() {
    let mut reports = all_reports();
    change(&mut reports, 0, |_, configuration| configuration.members.push(member(9, "laptop", MemberState::Joining)));
    assert_eq!(seen(&reports).member(MemberId(9)), None);
    change(&mut reports, 0, |_, configuration| configuration.members.push(member(8, "laptop", MemberState::Learner)));
    let error = cluster_seen(DEMO, &Observed::default(), &reports).expect_err("it is in no pod");
    assert!(error.to_string().starts_with("member 8 has the name \"laptop\""), "{error}");
}

#[test]
fn members_of_a_foreign_cluster_need_not_be_in_pods() {
    let mut reports = all_reports();
    change(&mut reports, 0, |_, configuration| configuration.members.push(member(8, "other-0", MemberState::Voter)));
    let answer = |id: u64| Answer::Member {
        cluster: "c1".into(),
        member: MemberId(id),
        instance: "disk".into(),
        sees_leader: true,
    };
    let replicas = BTreeMap::from([(Ordinal(0), Replica { answer: answer(1), ..Replica::default() })]);
    let observed = Observed { recorded: Some("mine".into()), replicas, ..Observed::default() };
    assert_eq!(cluster_seen(DEMO, &observed, &reports).expect("the conflict is reported elsewhere"), None);
}

fn report(state: MemberState, leader_id: u64) -> NodeReport {
    let identity = Identity {
        instance_id: "disk-1".to_owned(),
        state: state.into(),
        cluster_id: "c1".to_owned(),
        member_id: 3,
        name: "demo-1".to_owned(),
        addresses: Some(Addresses { peer: "demo-1.demo-headless.team.svc:7602".to_owned(), ..<_>::default() }),
        ..Identity::default()
    };
    let status = GetStatusResponse { leader_id, ..GetStatusResponse::default() };
    NodeReport { identity, status, configuration: None, refusal: None }
}

#[test]
fn an_uninitialised_node_reports_its_data_directory() {
    let blank = answer(&report(MemberState::Uninitialised, 0)).expect("an answer");
    assert_eq!(blank.blank(), Some(&InstanceId::from("disk-1")));
}

#[test]
fn a_member_reports_its_cluster_and_whether_it_sees_a_leader() {
    let member = |sees_leader| Answer::Member {
        cluster: "c1".into(),
        member: MemberId(3),
        instance: "disk-1".into(),
        sees_leader,
    };
    for state in [MemberState::Joining, MemberState::Learner, MemberState::Voter] {
        assert_eq!(answer(&report(state, 2)), Some(member(true)));
        assert_eq!(answer(&report(state, 0)), Some(member(false)));
    }
    let removed = Answer::Removed { cluster: "c1".into(), member: MemberId(3) };
    assert_eq!(answer(&report(MemberState::Removed, 0)), Some(removed));
}

#[test]
fn a_malformed_answer_is_ignored() {
    assert_eq!(answer(&report(MemberState::Unspecified, 0)), None);
    let corruptions: [fn(&mut Identity); 5] = [
        |identity| identity.cluster_id.clear(),
        |identity| identity.cluster_id = "c".repeat(65),
        |identity| identity.cluster_id = "c1\n".to_owned(),
        |identity| identity.member_id = 0,
        |identity| identity.instance_id.clear(),
    ];
    for corrupt in corruptions {
        let mut report = report(MemberState::Voter, 1);
        corrupt(&mut report.identity);
        assert_eq!(answer(&report), None, "{:?}", report.identity);
    }
}

#[test]
fn an_answer_counts_only_for_the_nodes_own_pod() {
    let identity = report(MemberState::Voter, 1).identity;
    assert!(is_of_pod(&identity, "team", "demo-1"));
    assert!(!is_of_pod(&identity, "team", "demo-2"), "it has got the address of another pod");
    assert!(!is_of_pod(&identity, "others", "demo-1"), "it is another cluster's");
    let renamed = Identity { name: "demo-2".to_owned(), ..identity };
    assert!(!is_of_pod(&renamed, "team", "demo-2"));
    assert!(!is_of_pod(&Identity::default(), "team", "demo-1"));
}

#[test]
fn a_node_has_an_index_of_its_own_only_while_its_configuration_lists_it() {
    let index = |member| own_index(&report_of(member, configuration()));
    assert_eq!([3, 4].map(index), [Some(ConfigurationIndex(7)), None]);
}
