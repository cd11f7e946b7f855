//! Tests each finding with the state that causes it.

use silhouette_client::Reason;
use silhouette_proto::v1::CheckReason;

use super::*;
use crate::cluster::{
    members::{AddressesDocument, MemberDocument, UpgradeDocument},
    status::{Answer, Check, Degradation, Expiring, Replication, Tls},
};

/// A leader's report of a member that has all entries.
fn replication(member_id: u64, active: bool) -> Replication {
    Replication { member_id, matched_index: 5_000, active, rounds_missing: 0, silent_ms: 0, caught_up: true }
}

/// A healthy voter; member 1 leads the others.
fn node(member: u64) -> Node {
    let others = (1..=3).filter(|other| *other != member);
    let answer = Answer {
        instance_id: format!("{member:032x}"),
        cluster_id: Some("c1".to_owned()),
        member_id: Some(member),
        name: format!("node-{member}"),
        version: "1.0.0".to_owned(),
        addresses: addresses(member),
        role: if member == 1 { "leader" } else { "voter" }.to_owned(),
        term: 3,
        leader_id: Some(1),
        first_index: 1,
        last_index: 5_000,
        commit_index: 5_000,
        applied_index: 5_000,
        disk_bytes: 1 << 20,
        disk_free_bytes: Some(50 << 30),
        disk_total_bytes: Some(100 << 30),
        stored_bytes: 5 << 20,
        cache_bytes: 1 << 20,
        cache_capacity_bytes: 1 << 29,
        cache_misses: 7,
        oversized_rounds: Vec::new(),
        needed_budget_bytes: 0,
        rounds_held: 2,
        rounds_known: 3,
        rounds_at_risk: 0,
        lost_rounds: Vec::new(),
        blocking_rounds: 0,
        blocks_all_rounds: false,
        draining: false,
        checks: Vec::new(),
        fence: None,
        storage_damage: None,
        degradations: Vec::new(),
        tls: None,
        replication: if member == 1 { others.map(|other| replication(other, true)).collect() } else { Vec::new() },
        upgrade_blocker_ids: Vec::new(),
    };
    Node { endpoint: addresses(member).client, ready: true, answer: Some(answer), ..Node::default() }
}

fn addresses(member: u64) -> AddressesDocument {
    let address = |kind: u64| format!("127.0.0.1:76{kind}{member}");
    AddressesDocument { client: address(1), peer: address(2), http: address(3) }
}

/// A node that does not answer.
fn silent(member: u64) -> Node {
    Node { error: Some(Reason::Unreachable.to_string()), endpoint: addresses(member).client, ..Node::default() }
}

/// A node with a modified report.
fn with(member: u64, change: impl FnOnce(&mut Answer)) -> Node {
    let mut node = node(member);
    change(node.answer.as_mut().expect("it answers"));
    node
}

fn failed_check(name: &str, reason: CheckReason) -> Check {
    Check { name: name.to_owned(), ok: false, message: "a sentence".to_owned(), reason }
}

fn failing(member: u64, check: &str) -> Node {
    Node { ready: false, ..with(member, |answer| answer.checks.push(failed_check(check, CheckReason::Unspecified))) }
}

/// A node with an empty disk where a member was.
fn uninitialised(member: u64) -> Node {
    let mut node = failing(member, "voter");
    let answer = node.answer.as_mut().expect("it answers");
    "uninitialised".clone_into(&mut answer.role);
    (answer.cluster_id, answer.member_id, answer.leader_id) = (None, None, None);
    (answer.instance_id, answer.replication) = (format!("{:032x}", member + 100), Vec::new());
    node
}

/// A voter that hears no leader.
fn leaderless(member: u64) -> Node {
    let mut node = failing(member, "leader");
    let answer = node.answer.as_mut().expect("it answers");
    answer.leader_id = None;
    "voter".clone_into(&mut answer.role);
    answer.replication.clear();
    node
}

/// A voter that came back at another address, and hears no leader.
fn moved(member: u64) -> Node {
    let mut node = leaderless(member);
    let answer = node.answer.as_mut().expect("it answers");
    answer.addresses = addresses(member + 4);
    node.endpoint.clone_from(&answer.addresses.client);
    node
}

/// Three voters.
fn configuration() -> ConfigurationDocument {
    let member = |member_id| MemberDocument {
        member_id,
        instance_id: format!("{member_id:032x}"),
        name: format!("node-{member_id}"),
        state: "voter".to_owned(),
        addresses: addresses(member_id),
        replaces: None,
        encoding_version: 8,
        memory_budget_bytes: 1 << 30,
    };
    ConfigurationDocument {
        cluster_id: "c1".to_owned(),
        conf_index: 9,
        leader_id: Some(1),
        term: 3,
        joint: false,
        initial_members: 3,
        formed: true,
        version: 8,
        upgrade: None,
        members: (1..=3).map(member).collect(),
    }
}

/// The findings, each of which must know whether its command needs a leader.
fn findings(nodes: &[Node], configuration: Option<&ConfigurationDocument>) -> Vec<Finding> {
    let found = super::findings(nodes, configuration);
    for finding in &found {
        let through_leader = ["cluster add ", "cluster remove ", "cluster upgrade", "round "];
        let needs_leader = through_leader.iter().any(|command| finding.command.contains(command));
        assert_eq!(finding.needs_leader, needs_leader, "{finding:?}");
    }
    found
}

fn findings_of(nodes: &[Node]) -> Vec<Finding> {
    findings(nodes, Some(&configuration()))
}

/// The only finding there is.
fn only(findings: Vec<Finding>) -> Finding {
    let [finding] = <[Finding; 1]>::try_from(findings).expect("one finding");
    finding
}

#[test]
fn a_healthy_cluster_has_no_findings() {
    assert_eq!(findings_of(&[node(1), node(2), node(3)]), []);
}

#[test]
fn a_silent_member_is_reported_with_the_effect_of_another_failure() {
    let finding = only(findings_of(&[node(1), node(2), silent(3)]));
    assert_eq!((finding.severity, finding.object.as_str()), (Severity::Error, "member/3"));
    assert_eq!(finding.seen, "it does not answer at 127.0.0.1:7613 (UNREACHABLE)");
    assert_eq!(finding.matters, "the next failure of a voter stops all writes");
    assert_eq!(finding.command, "silhouettectl cluster add HOST:PORT --replaces 3");
    let starting = Node { error: Some(Reason::Starting.to_string()), ..silent(3) };
    assert!(only(findings_of(&[node(1), node(2), starting])).seen.contains("opening its storage"));
    let nobody = Node { endpoint: "127.0.0.1:9".to_owned(), ..silent(3) };
    let finding = only(findings_of(&[node(1), node(2), node(3), nobody]));
    assert_eq!(finding.object, "127.0.0.1:9");
    assert!(finding.seen.contains("no known member"), "{finding:?}");
}

#[test]
fn a_lost_majority_is_reported_first_and_the_missing_leader_is_not() {
    let alone = with(2, |answer| answer.leader_id = None);
    let mut alone = Node { ready: false, ..alone };
    let leaderless = failed_check("leader", CheckReason::Unspecified);
    alone.answer.as_mut().expect("it answers").checks.push(leaderless);
    let findings = findings_of(&[silent(1), alone, silent(3)]);
    let objects: Vec<_> = findings.iter().map(|finding| finding.object.as_str()).collect();
    assert_eq!(objects, ["cluster/c1", "member/1", "member/3"]);
    assert_eq!(findings[0].seen, "1 of 3 voters answer, and a majority is 2");
    assert!(findings[0].advice.contains(": 1 (127.0.0.1:7611), 3 (127.0.0.1:7613);"), "{}", findings[0].advice);
    assert_eq!(findings[1].matters, "its vote is needed for a majority");
}

#[test]
fn no_replacement_is_advised_before_the_leader_has_noticed_that_both_others_have_died() {
    for leader in [node(1), with(1, |answer| answer.replication[0].active = false)] {
        let commands: Vec<_> =
            findings_of(&[leader, silent(2), silent(3)]).into_iter().map(|found| found.command).collect();
        assert_eq!(commands, ["silhouettectl cluster status"; 2]);
    }
}

#[test]
fn a_majority_without_a_leader_is_reported_once() {
    let finding = only(findings_of(&[leaderless(1), leaderless(2), leaderless(3)]));
    assert_eq!(finding.seen, "3 of 3 voters answer, but none knows a leader");
}

#[test]
fn a_node_that_refuses_this_client_is_not_to_be_replaced() {
    let refusing = |member| Node { refusal: Some("the call has no credentials".to_owned()), ..silent(member) };
    for nodes in [[refusing(1), refusing(2), refusing(3)], [node(1), node(2), refusing(3)]] {
        let finding = only(findings_of(&nodes));
        assert!(finding.seen.ends_with("the call has no credentials"), "{finding:?}");
        assert!(finding.command.contains("--cert"), "{finding:?}");
    }
}

#[test]
fn an_unreachable_or_unformed_cluster_is_the_only_finding() {
    let finding = only(findings(&[silent(1), silent(2)], None));
    assert_eq!(finding.seen, "no node answers at 127.0.0.1:7611, 127.0.0.1:7612");
    let finding = only(findings(&[uninitialised(1), uninitialised(2), uninitialised(3)], None));
    let endpoints = "127.0.0.1:7611,127.0.0.1:7612,127.0.0.1:7613";
    assert_eq!(finding.command, format!("silhouettectl cluster create --endpoints {endpoints}"));
    let finding = only(findings(&[uninitialised(1), silent(2), uninitialised(3)], None));
    assert!(finding.advice.starts_with("start 127.0.0.1:7612 and check again"), "{}", finding.advice);
    assert_eq!(finding.command, "silhouettectl cluster status", "there may be a cluster already");
    let finding = only(findings(&[uninitialised(1), uninitialised(2), uninitialised(3), uninitialised(4)], None));
    assert_eq!(finding.command, format!("silhouettectl cluster create --endpoints {endpoints}"), "four are refused");
    // Member 3 has lost its disk; node 4 is new.
    let lost = findings(&[node(1), node(2), uninitialised(3)], Some(&configuration()));
    assert_eq!(only(lost).command, "silhouettectl cluster add 127.0.0.1:7613 --replaces 3");
    let new = findings(&[node(1), node(2), node(3), uninitialised(4)], Some(&configuration()));
    assert_eq!(only(new).command, "silhouettectl cluster add 127.0.0.1:7614 HOST:PORT", "four would be even");
    let new = findings(&[node(1), node(2), node(3), uninitialised(4), uninitialised(5)], Some(&configuration()));
    assert_eq!(new[0].command, "silhouettectl cluster add 127.0.0.1:7614 127.0.0.1:7615");
}

#[test]
fn nodes_of_two_clusters_and_removed_ones_are_reported() {
    // Problems of the other cluster are not reported for this one.
    let mut stranger = failing(3, "leader");
    stranger.answer.as_mut().expect("it answers").cluster_id = Some("c2".to_owned());
    let finding = only(findings_of(&[node(1), node(2), stranger]));
    assert!(finding.seen.ends_with("2 clusters: c1 (127.0.0.1:7611, 127.0.0.1:7612), c2 (127.0.0.1:7613)"));
    assert_eq!(finding.command, "silhouettectl cluster status --endpoints 127.0.0.1:7611,127.0.0.1:7612");
    let removed = with(3, |answer| "removed".clone_into(&mut answer.role));
    assert_eq!(only(findings_of(&[node(1), node(2), removed])).seen, "it was removed from its cluster");
}

#[test]
fn a_lost_voter_is_reported_whatever_answers_at_its_address() {
    // Member 2 has lost its disk, and the empty node there was added as member 4.
    let mut four = configuration();
    let newcomer = MemberDocument {
        member_id: 4,
        instance_id: format!("{:032x}", 4),
        addresses: addresses(2),
        ..configuration().members.remove(1)
    };
    four.members.push(newcomer);
    let fourth = Node { endpoint: addresses(2).client, ..with(4, |answer| answer.addresses = addresses(2)) };
    let nodes = [with(1, |answer| answer.replication[0].active = false), fourth, node(3)];
    let finding = only(findings(&nodes, Some(&four)));
    assert!(finding.is_error() && finding.object == "member/2", "{finding:?}");
    assert_eq!(finding.matters, "the next failure of a voter stops all writes");
    assert_eq!(finding.command, "silhouettectl cluster remove 2");

    // It does not vote yet: it can take the place.
    four.members[3].state = "learner".to_owned();
    let finding = only(findings(&nodes, Some(&four)));
    assert!(finding.is_error() && finding.object == "member/2", "{finding:?}");
    assert_eq!(finding.command, "silhouettectl cluster add 127.0.0.1:7612 --replaces 2");

    // A joining member whose disk is lost never voted, so it only causes a warning.
    four.members[3].state = "voter".to_owned();
    four.members[1].state = "joining".to_owned();
    let finding = only(findings(&nodes, Some(&four)));
    assert!(!finding.is_error() && finding.object == "member/2", "{finding:?}");
    assert_eq!(finding.command, "silhouettectl cluster remove 2");
}

#[test]
fn members_that_only_their_leader_reaches_count_towards_the_majority() {
    let found = findings_of(&[node(1), silent(2), silent(3)]);
    assert_eq!(found.iter().map(|finding| finding.object.as_str()).collect::<Vec<_>>(), ["member/2", "member/3"]);
    // Each has the same address, which only clients on its own machine reach.
    let mut alike = configuration();
    for member in &mut alike.members {
        member.addresses.client = addresses(1).client;
    }
    let found = findings(&[node(1)], Some(&alike));
    assert!(found.len() == 2 && found.iter().all(|finding| finding.seen.contains("CLIENT-ADDR")), "{found:?}");
}

#[test]
fn members_that_all_moved_are_advised_to_reconnect() {
    let rows = [moved(1), moved(2), moved(3), silent(1), silent(2), silent(3)];
    let finding = only(findings_of(&rows));
    assert!(finding.seen.ends_with("than the cluster knows: 1, 2, 3"), "{}", finding.seen);
    let endpoints = "127.0.0.1:7615,127.0.0.1:7616,127.0.0.1:7617";
    assert_eq!(finding.command, format!("silhouettectl cluster reconnect --endpoints {endpoints}"));
    // A member that was away during the change finds no other member, either.
    let finding = only(findings_of(&[node(1), node(2), moved(3), silent(3)]));
    assert_eq!(finding.matters, "their votes do not count until they find the others");
}

#[test]
fn old_members_are_not_advised_to_reconnect_beside_a_recovered_cluster() {
    let successor = with(3, |answer| answer.cluster_id = Some("recovered-1".to_owned()));
    let found = findings_of(&[moved(1), moved(2), successor]);
    assert!(found[0].advice.contains("if a recovery has given one up"), "{found:?}");
    assert!(found.iter().all(|finding| !finding.command.contains("reconnect")), "{found:?}");
}

#[test]
fn a_partly_created_cluster_is_reported_with_the_command_that_resumes_it() {
    let mut forming = ConfigurationDocument { formed: false, ..configuration() };
    forming.members[1].state = "learner".to_owned();
    forming.members[2].state = "learner".to_owned();
    let joining = |member| with(member, |answer| "joining".clone_into(&mut answer.role));
    let endpoints = "127.0.0.1:7611,127.0.0.1:7612,127.0.0.1:7613";
    let command = format!("silhouettectl cluster create --cluster-id c1 --endpoints {endpoints}");
    assert_eq!(only(findings(&[node(1), joining(2), uninitialised(3)], Some(&forming))).command, command);

    // The leader dials an address of member 3 where nothing listens.
    let leader = with(1, |answer| answer.replication[1].active = false);
    forming.members[2].addresses.peer = "127.0.0.1:9".to_owned();
    let found = findings(&[leader, joining(2), joining(3)], Some(&forming));
    assert_eq!(found.iter().map(|finding| finding.object.as_str()).collect::<Vec<_>>(), ["cluster/c1", "member/3"]);
    assert!(found[1].is_error() && found[1].seen.ends_with("PEER-ADDR, 127.0.0.1:9"), "{found:?}");
    assert_eq!(found[1].command, command);

    // Its first node, the only voter, is gone.
    let waits = |member| {
        with(member, |answer| {
            "joining".clone_into(&mut answer.role);
            answer.leader_id = None;
        })
    };
    let found = findings(&[silent(1), waits(2), waits(3)], None);
    assert_eq!(found.iter().map(|finding| finding.object.as_str()).collect::<Vec<_>>(), ["cluster", "127.0.0.1:7611"]);
    assert!(found[0].advice.contains("empty the data directories of the others"), "{found:?}");
}

#[test]
fn clusters_with_one_name_are_told_apart_by_their_member_ids() {
    let other = with(2, |answer| answer.member_id = Some(1));
    let finding = only(findings_of(&[node(1), other, uninitialised(3)]));
    assert!(finding.is_error() && finding.seen.contains("127.0.0.1:7611 and 127.0.0.1:7612"), "{finding:?}");
    assert!(finding.command.starts_with("silhouettectl cluster create --cluster-id c1 "), "{}", finding.command);
}

#[test]
fn a_node_that_has_not_heard_of_its_removal_is_told_to_be_emptied() {
    let finding = only(findings_of(&[node(1), node(2), node(3), leaderless(4)]));
    assert_eq!((finding.object.as_str(), finding.seen.as_str()), ("member/4", "it was removed from its cluster"));
}

/// Each of three nodes is healthy, silent, empty or at a new address.
#[test]
fn every_loss_is_reported_and_nodes_are_added_only_with_a_majority() {
    let kinds = [node as fn(u64) -> Node, silent, uninitialised, moved];
    for case in 0..kinds.len().pow(3) {
        let kind = |member: usize| case / kinds.len().pow(member as u32 - 1) % kinds.len();
        let healthy: Vec<_> = (1..=3).filter(|member| kind(*member) == 0).collect();
        let elsewhere = (1..=3).filter(|member| kind(*member) == 3).count();
        let leads = |member: usize| healthy.len() > 1 && healthy[0] == member;
        let nodes = (1..=3).map(|member| {
            let number = member as u64;
            match kind(member) {
                0 if healthy.len() < 2 => leaderless(number),
                0 => with(number, |answer| {
                    answer.role = if leads(member) { "leader" } else { "voter" }.to_owned();
                    answer.leader_id = Some(healthy[0] as u64);
                    let others = (1..=3_u64).filter(|other| leads(member) && *other != number);
                    answer.replication =
                        others.map(|other| replication(other, healthy.contains(&(other as usize)))).collect();
                }),
                kind => kinds[kind](number),
            }
        });
        let nodes: Vec<_> = nodes.collect();
        let known = (healthy.len() + elsewhere > 0).then(configuration);
        let found = findings(&nodes, known.as_ref());
        assert_eq!(found.iter().any(Finding::is_error), healthy.len() < 3, "{case}: {found:?}");
        let adds = found.iter().any(|finding| finding.command.starts_with("silhouettectl cluster add"));
        assert!(!adds || healthy.len() + elsewhere > 1, "{case}: {found:?}");
    }
}

#[test]
fn each_failing_check_says_why_it_matters_and_what_to_type() {
    let known =
        ["leader", "caught-up", "apply-lag", "rounds-held", "disk", "not-fenced", "not-draining", "unknown-check"];
    for check in known {
        let finding = only(findings_of(&[node(1), failing(2, check), node(3)]));
        assert_eq!((finding.severity, finding.object.as_str()), (Severity::Error, "member/2"), "{check}");
        assert_eq!(finding.seen, format!("{check}: a sentence"));
        assert!(!finding.command.is_empty() && !finding.matters.is_empty(), "{check}");
    }
    let fenced = only(findings_of(&[node(1), failing(2, "not-fenced"), node(3)]));
    assert_eq!(fenced.command, "silhouettectl cluster add HOST:PORT --replaces 2");
}

#[test]
fn a_disk_that_has_lost_synced_writes_is_to_be_replaced() {
    let check = failed_check("disk", CheckReason::LostWrites);
    let consequence = failed_check("leader", CheckReason::Unspecified);
    let lossy = Node { ready: false, ..with(2, |answer| answer.checks.extend([check, consequence])) };
    assert_eq!(
        only(findings_of(&[node(1), lossy, node(3)])).command,
        "silhouettectl cluster add HOST:PORT --replaces 2"
    );
}

#[test]
fn advice_follows_the_reason_of_a_check_and_not_its_message() {
    for (name, reason, advice) in [
        ("disk", CheckReason::AheadOfLeader, "to keep those writes"),
        ("disk", CheckReason::GivenUp, "add it to the recovered cluster"),
        ("disk", CheckReason::CopyOfRunningMember, "keep one copy"),
        ("disk", CheckReason::DirectoryMoved, "put the original back"),
        ("disk", CheckReason::TooManyOpenFiles, "ulimit"),
        ("disk", CheckReason::Unspecified, "repair the file system"),
        ("rounds-held", CheckReason::FilesUnreadable, "its files are kept"),
        ("rounds-held", CheckReason::Unspecified, "it fetches them"),
    ] {
        let check =
            Check { message: "it has lost synced writes, and cannot read".to_owned(), ..failed_check(name, reason) };
        let finding = only(findings_of(&[node(1), with(2, |answer| answer.checks.push(check)), node(3)]));
        assert!(finding.advice.contains(advice), "{finding:?}");
    }
}

#[test]
fn members_that_have_stopped_are_not_to_be_replaced_without_a_majority() {
    let ahead = |member| {
        let mut node = leaderless(member);
        let check = failed_check("disk", CheckReason::AheadOfLeader);
        node.answer.as_mut().expect("it answers").checks.push(check);
        node
    };
    let found = findings_of(&[leaderless(1), ahead(2), ahead(3)]);
    assert!(found.iter().any(|finding| finding.command.starts_with("silhouettectl cluster recover")), "{found:?}");
    assert!(!found.iter().any(|finding| finding.command.contains("cluster add")), "{found:?}");
}

#[test]
fn what_the_leader_sees_of_a_member_is_reported() {
    let leading = |change: fn(&mut Replication)| with(1, |answer| change(&mut answer.replication[0]));
    let lagging = only(findings_of(&[leading(|replication| replication.matched_index = 3_999), node(2), node(3)]));
    assert_eq!(lagging.seen, "it is 1001 log entries behind the leader");
    assert_eq!((lagging.severity, lagging.object.as_str()), (Severity::Warning, "member/2"));
    assert_eq!(
        findings_of(&[leading(|replication| replication.matched_index = 4_000), node(2), node(3)]),
        [],
        "it is not far behind"
    );
    let fetching = only(findings_of(&[leading(|replication| replication.rounds_missing = 2), node(2), node(3)]));
    assert_eq!(fetching.seen, "it does not hold 2 of the Ready rounds yet");
    let fenced =
        only(findings_of(&[leading(|replication| replication.rounds_missing = 2), failing(2, "not-fenced"), node(3)]));
    assert!(fenced.seen.starts_with("not-fenced: "), "{fenced:?}");
    let cut_off = only(findings_of(&[leading(|replication| replication.active = false), node(2), node(3)]));
    assert!(!cut_off.is_error() && cut_off.seen.contains("not heard from it"), "{cut_off:?}");
    let says_so_itself =
        only(findings_of(&[leading(|replication| replication.active = false), failing(2, "leader"), node(3)]));
    assert!(says_so_itself.seen.starts_with("leader: "), "{says_so_itself:?}");
}

#[test]
fn a_member_that_does_not_vote_is_reported_with_the_command_that_finishes_it() {
    let mut grown = configuration();
    grown.members[2].state = "learner".to_owned();
    grown.members[2].replaces = Some(7);
    let learner = Node { ready: false, ..with(3, |answer| "learner".clone_into(&mut answer.role)) };
    let found = findings(&[node(1), node(2), learner], Some(&grown));
    // Two voters are left until then, which needs no other command.
    assert_eq!(only(found).command, "silhouettectl cluster add 127.0.0.1:7613 --replaces 7");
    // Beside one voter, neither of two learners could be promoted alone.
    for member in &mut grown.members[1..] {
        "learner".clone_into(&mut member.state);
        member.replaces = None;
    }
    let learner = |member| Node { ready: false, ..with(member, |answer| "learner".clone_into(&mut answer.role)) };
    for finding in findings(&[node(1), learner(2), learner(3)], Some(&grown)) {
        assert_eq!(finding.command, "silhouettectl cluster add 127.0.0.1:7612 127.0.0.1:7613");
    }
    // A member that only has an id was not asked, so it is not reported as silent.
    for member in &mut grown.members[1..] {
        "joining".clone_into(&mut member.state);
    }
    let found = findings(&[node(1)], Some(&grown));
    assert_eq!(found.len(), 2, "{found:?}");
    for finding in found {
        assert_eq!(finding.seen, "it is joining and does not vote");
        assert_eq!(finding.command, "silhouettectl cluster add 127.0.0.1:7612 127.0.0.1:7613");
    }
    "voter".clone_into(&mut grown.members[1].state);
    grown.members.remove(2);
    let even = only(findings(&[node(1), node(2)], Some(&grown)));
    assert_eq!(even.seen, "it has 2 voters, an even number");
}

#[test]
fn problems_of_the_configuration_are_reported() {
    let nodes = [node(1), node(2), node(3)];
    let joint = ConfigurationDocument { joint: true, ..configuration() };
    assert_eq!(only(findings(&nodes, Some(&joint))).seen, "a membership change is not finished");
    let forming = ConfigurationDocument { formed: false, initial_members: 5, ..configuration() };
    let forming = only(findings(&nodes, Some(&forming)));
    assert!(forming.is_error());
    assert_eq!(forming.seen, "it has 3 of its 5 initial voters");
}

#[test]
fn a_later_version_is_reported_with_the_members_that_it_waits_for() {
    let nodes = |second: &str| [node(1), with(2, |answer| second.clone_into(&mut answer.version)), node(3)];
    let known = |waits_for| ConfigurationDocument {
        upgrade: Some(UpgradeDocument { version: 9, waits_for }),
        ..configuration()
    };
    let waiting = only(findings(&nodes("1.1.0"), Some(&known(vec![1, 3]))));
    assert_eq!(waiting.advice, "finish the update, one node at a time; members 1, 3 still need it");
    // Both know version 9, and the later program is not everywhere yet.
    let updating = only(findings(&nodes("1.2.0"), Some(&known(vec![]))));
    assert_eq!(updating.advice, "finish the update, one node at a time");
    assert_eq!(findings(&nodes("1.0.0"), Some(&known(vec![]))), [], "the leader raises it by itself");
}

#[test]
fn members_that_keep_the_cluster_below_the_minimum_version_are_named() {
    let found = |version, blockers: &[u64], release_of_third: &str| {
        let leader = with(1, |answer| answer.upgrade_blocker_ids = blockers.to_vec());
        let third = with(3, |answer| release_of_third.clone_into(&mut answer.version));
        let upgrade = Some(UpgradeDocument { version: version + 1, waits_for: Vec::new() });
        only(findings(&[leader, node(2), third], Some(&ConfigurationDocument { version, upgrade, ..configuration() })))
    };
    let pending = found(6, &[2, 3], "0.9.0");
    assert_eq!((pending.severity, pending.object.as_str()), (Severity::Error, "cluster/c1"));
    assert_eq!(pending.seen, "it has version 6, and cannot be raised to 8 because of members 2, 3");
    assert!(pending.matters.starts_with("writes wait"), "{pending:?}");
    assert!(["start", "update", "replace"].iter().all(|remedy| pending.advice.contains(remedy)), "{pending:?}");
    assert!(found(6, &[3], "1.0.0").seen.ends_with("because of member 3"));

    let unhindered = found(6, &[], "1.0.0");
    assert!(!unhindered.is_error() && unhindered.advice.contains("by itself"), "{unhindered:?}");
    assert!(!found(8, &[3], "0.10.0").is_error(), "writes do not wait at the minimum version");
}

#[test]
fn problems_of_disks_and_versions_are_reported() {
    let full = |free: u64| with(3, move |answer| answer.disk_free_bytes = Some(free));
    let nearly = only(findings_of(&[node(1), node(2), full((4 << 30) - 1)]));
    assert_eq!(nearly.severity, Severity::Warning);
    assert!(nearly.seen.ends_with("4.00 GiB of 100.00 GiB left"), "{}", nearly.seen);
    assert_eq!(findings_of(&[node(1), node(2), full(4 << 30)]), [], "a small share of a large disk is enough");
    let small = with(3, |answer| (answer.disk_free_bytes, answer.disk_total_bytes) = (Some(1 << 29), Some(2 << 30)));
    assert_eq!(findings_of(&[node(1), node(2), small]), [], "a quarter of a small disk is enough");
    let newer = with(2, |answer| "1.1.0".clone_into(&mut answer.version));
    assert_eq!(only(findings_of(&[node(1), newer, node(3)])).seen, "its nodes run different versions: 1.0.0, 1.1.0");
}

#[test]
fn a_round_that_is_damaged_at_a_member_is_reported() {
    let degradation = Degradation {
        round_id: "levels-1".to_owned(),
        round_uid: "00".to_owned(),
        message: "its encoding is damaged; it is fetched again".to_owned(),
    };
    let finding = only(findings_of(&[node(1), with(2, |answer| answer.degradations.push(degradation)), node(3)]));
    assert_eq!((finding.severity, finding.object.as_str()), (Severity::Warning, "member/2"));
    assert_eq!(finding.seen, "round levels-1 is damaged: its encoding is damaged; it is fetched again");
}

#[test]
fn a_fenced_member_with_the_longest_log_explains_why_there_is_no_leader() {
    for (compacted_entries, advice) in [(0, "sends them its log"), (1, "they need a snapshot")] {
        let mut fenced = leaderless(2);
        let answer = fenced.answer.as_mut().expect("it answers");
        answer.fence = Some("its pairs differ".to_owned());
        answer.first_index = answer.last_index + 1 + compacted_entries;
        answer.last_index += 10;
        let mut findings = findings_of(&[silent(1), fenced, leaderless(3)]);
        findings.retain(|finding| finding.object == "cluster/c1");
        assert!(only(findings).advice.contains(advice));
    }
}

#[test]
fn rounds_held_by_a_minority_are_reported_by_the_leader() {
    let finding = only(findings_of(&[with(1, |answer| answer.rounds_at_risk = 2), node(2), node(3)]));
    assert_eq!((finding.severity, finding.object.as_str()), (Severity::Warning, "cluster/c1"));
    assert_eq!(finding.seen, "2 of its Ready rounds are held by less than a majority of the voters");
    assert_eq!(findings_of(&[node(1), with(2, |answer| answer.rounds_at_risk = 2), node(3)]), [], "others may lag");
}

#[test]
fn whatever_keeps_a_node_from_being_ready_is_reported() {
    for role in ["leader", "voter", "learner", "joining", "removed", "uninitialised"] {
        for check in ["voter", "leader", "caught-up", "apply-lag", "rounds-held", "disk", "not-fenced", "unknown-check"]
        {
            for (leader, known) in [(Some(1), true), (Some(1), false), (None, true), (None, false)] {
                let mut node = failing(2, check);
                let answer = node.answer.as_mut().expect("it answers");
                role.clone_into(&mut answer.role);
                answer.leader_id = leader;
                let configuration = configuration();
                let found = findings(&[node], known.then_some(&configuration));
                assert!(!found.is_empty(), "{role}, {check}, leader {leader:?}, configuration {known}");
            }
        }
    }
}

#[test]
fn errors_come_before_warnings_and_control_characters_are_escaped() {
    let newer = with(2, |answer| "1.1.0".clone_into(&mut answer.version));
    let found = findings_of(&[node(1), newer, silent(3)]);
    assert_eq!(found.iter().map(|finding| finding.severity).collect::<Vec<_>>(), [Severity::Error, Severity::Warning]);
    let check = Check { message: "no\u{1b}[2Jspace".to_owned(), ..failed_check("disk", CheckReason::Unspecified) };
    let hostile = with(2, |answer| answer.checks.push(check));
    let paragraph = only(findings_of(&[node(1), hostile, node(3)])).paragraph();
    assert!(paragraph.contains("member/2: disk: no\\u{1b}[2Jspace\n"), "{paragraph}");
    assert!(paragraph.ends_with("\n  $ df -h\n"), "{paragraph}");
}

/// What is found if member 2 has this transport security, and nothing is wrong with that of the others.
fn seen_with(tls: Tls) -> Vec<(Severity, String)> {
    let fine = Tls { rules_digest: Some("aa".to_owned()), revocations: 2, ..Tls::default() };
    let fine = |member| with(member, |answer| answer.tls = Some(fine.clone()));
    let findings = findings_of(&[fine(1), with(2, |answer| answer.tls = Some(tls)), fine(3)]);
    assert!(findings.iter().all(|finding| finding.object == "member/2"), "{findings:?}");
    findings.into_iter().map(|finding| (finding.severity, finding.seen)).collect()
}

#[test]
fn transport_security_that_needs_attention_is_named() {
    let fine = || Tls { revocations: 2, ..Tls::default() };
    let expiring = |name: &str, has_expired| {
        let link = Expiring {
            name: name.to_owned(),
            expires: "2027-01-01T00:00:00Z".to_owned(),
            has_expired,
            is_authority: false,
        };
        Tls { expiring: vec![link], ..fine() }
    };
    let plaintext =
        Tls { accepts_plaintext: true, plaintext_callers: 3, plaintext_addresses: vec!["::1".to_owned()], ..fine() };
    assert_eq!(seen_with(fine()), []);
    for (tls, severity, seen) in [
        (expiring("tls.crt", false), Severity::Warning, "its certificate expires at 2027-01-01T00:00:00Z"),
        (expiring("the intermediate", true), Severity::Error, "the intermediate expired at 2027-01-01T00:00:00Z"),
        (
            Tls { problem: Some("it is cut".to_owned()), ..fine() },
            Severity::Warning,
            "it cannot use its new TLS files: it is cut",
        ),
        (plaintext, Severity::Warning, "callers from 3 addresses use plaintext, or no credentials: ::1 and others"),
        (
            Tls { rules_digest: Some("bb".to_owned()), ..fine() },
            Severity::Warning,
            "its access rules differ from those of other nodes (digest bb, not aa)",
        ),
        (Tls { revocations: 1, ..fine() }, Severity::Warning, "it has applied only 1 of 2 revocations"),
    ] {
        assert_eq!(seen_with(tls), [(severity, seen.to_owned())]);
    }
    let one = findings_of(&[with(1, |answer| answer.tls = Some(fine())), node(2), node(3)]);
    assert_eq!(one.iter().filter(|finding| finding.seen.contains("does not speak TLS")).count(), 2);
}

#[test]
fn an_expiring_ca_is_rotated_and_an_expiring_certificate_is_created_again() {
    for (is_authority, command) in [(true, "rotate"), (false, "create")] {
        let (name, expires) = ("a certificate".to_owned(), "2027-01-01T00:00:00Z".to_owned());
        let link = Expiring { name, expires, has_expired: false, is_authority };
        let node = |member, expiring| with(member, |answer| answer.tls = Some(Tls { expiring, ..Tls::default() }));
        let finding = only(findings_of(&[node(1, vec![]), node(2, vec![link]), node(3, vec![])]));
        assert_eq!(finding.command, format!("silhouettectl certificates {command}"));
    }
}

#[test]
fn a_node_that_lacks_the_memory_for_rounds_is_reported_with_their_names() {
    let small = with(2, |answer| answer.oversized_rounds = vec!["large".to_owned(), "larger".to_owned()]);
    let finding = only(findings_of(&[node(1), small, node(3)]));
    assert_eq!((finding.severity, finding.object.as_str()), (Severity::Error, "member/2"));
    assert_eq!(finding.seen, "it has too little memory to encode or load some rounds, such as large, larger");
    assert_eq!(finding.command, "silhouettectl round describe large");
}

#[test]
fn a_revoked_node_is_not_mistaken_for_a_network_problem() {
    let leader = with(1, |answer| {
        answer.tls = Some(Tls { revoked_peers: vec![addresses(2).peer], ..Tls::default() });
        answer.replication[0].active = false;
    });
    let [mut revoked, mut other] = [failing(2, "leader"), node(3)];
    for node in [&mut revoked, &mut other] {
        node.answer.as_mut().expect("it answers").tls = Some(Tls::default());
    }
    let seen: Vec<_> = findings_of(&[leader, revoked, other]).into_iter().map(|finding| finding.seen).collect();
    assert_eq!(seen, ["its certificate is revoked"]);
}
