//! What the member does, and does not do, in each phase of a round.

use super::*;

const ME: MemberId = MemberId(1);
const FILES: FileDigests = FileDigests { encoding: Digest([1; 32]), hint: Digest([2; 32]) };
const INPUT: Digest = Digest([9; 32]);
const OTHERS: FileDigests = FileDigests { encoding: Digest([3; 32]), hint: Digest([4; 32]) };

fn uid(number: u8) -> RoundUid {
    RoundUid([number; 16])
}

fn outcome(files: FileDigests) -> EncodingOutcome {
    EncodingOutcome::Encoded { input: INPUT, encoding: files.encoding, hint: files.hint }
}

fn sealed(number: u8, sealed_at: u64) -> RoundView {
    let phase = PhaseView::Sealed { sealed_at: ClusterTime(sealed_at), readable: true };
    RoundView {
        uid: uid(number),
        order: number.into(),
        reseal: 0,
        reported: None,
        phase,
        lane: Lane::Large,
        is_oversized: false,
    }
}

fn ready(number: u8, is_listed_holder: bool) -> RoundView {
    let phase = PhaseView::Ready {
        agreed: FILES,
        input: INPUT,
        is_listed_holder,
        sources: vec![MemberId(2), MemberId(3)],
        awaits_storage: false,
        needs_encoding: false,
        quick_encode: None,
    };
    RoundView {
        uid: uid(number),
        order: number.into(),
        reseal: 0,
        reported: None,
        phase,
        lane: Lane::Large,
        is_oversized: false,
    }
}

fn view(rounds: Vec<RoundView>) -> View {
    View { member: ME, in_configuration: true, fenced: false, reports_early: true, rounds, destroyed: Vec::new() }
}

fn with_result(number: u8, reseal: u32, outcome: EncodingOutcome) -> LocalEncodings {
    LocalEncodings { results: BTreeMap::from([(uid(number), (reseal, outcome))]), ..LocalEncodings::default() }
}

/// A sealing in the lane for large rounds.
fn large(number: u8, reseal: u32) -> BTreeMap<Lane, Vec<SealingId>> {
    [(Lane::Large, vec![(uid(number), reseal)])].into()
}

fn held(number: u8) -> LocalEncodings {
    LocalEncodings { held: BTreeMap::from([(uid(number), FILES)]), ..LocalEncodings::default() }
}

#[test]
fn there_is_no_work_without_rounds() {
    let local = LocalEncodings { held: held(1).held, ..with_result(2, 0, outcome(FILES)) };
    assert_eq!(decide(&view(Vec::new()), &local), Work::default());
}

#[test]
fn rounds_are_encoded_one_at_a_time_in_the_order_in_which_they_were_sealed() {
    let view = view(vec![sealed(1, 20), sealed(2, 10), sealed(3, 30)]);
    assert_eq!(decide(&view, &LocalEncodings::default()).encode, large(2, 0));
    let busy = LocalEncodings { encoding: large(2, 0), ..LocalEncodings::default() };
    assert_eq!(decide(&view, &busy).encode, BTreeMap::new());
    assert_eq!(decide(&view, &with_result(2, 0, outcome(FILES))).encode, large(1, 0));
}

#[test]
fn small_and_large_rounds_wait_only_for_their_own_kind() {
    let small = |number, sealed_at| RoundView { lane: Lane::Small, ..sealed(number, sealed_at) };
    let view = view(vec![sealed(1, 10), sealed(2, 20), small(3, 40), small(4, 30)]);
    let next = |encoding| decide(&view, &LocalEncodings { encoding, ..LocalEncodings::default() }).encode;
    let both_small = || (Lane::Small, vec![(uid(4), 0), (uid(3), 0)]);
    let first_large = || (Lane::Large, vec![(uid(1), 0)]);
    assert_eq!(next([].into()), [both_small(), first_large()].into());
    assert_eq!(next([first_large()].into()), [both_small()].into());
    assert_eq!(next([both_small()].into()), [first_large()].into());
    assert_eq!(next([both_small(), first_large()].into()), [].into());
}

#[test]
fn a_round_that_is_quick_to_encode_is_fetched_only_if_that_fails() {
    let work = |quick, local: &LocalEncodings| {
        let mut round = ready(1, false);
        if let PhaseView::Ready { quick_encode, .. } = &mut round.phase {
            *quick_encode = Some(quick);
        }
        let work = decide(&view(vec![round]), local);
        (work.encode.len(), work.obtain.len())
    };
    assert_eq!(work(QuickEncode::Now, &LocalEncodings::default()), (1, 0));
    assert_eq!(work(QuickEncode::Soon, &LocalEncodings::default()), (0, 0));
    assert_eq!(work(QuickEncode::Now, &held(1)), (0, 0));
    for own in [EncodingOutcome::Failed, outcome(OTHERS)] {
        assert_eq!(work(QuickEncode::Now, &with_result(1, 0, own)), (0, 1));
    }
    let without_room = LocalEncodings { postponed: [uid(1)].into(), ..LocalEncodings::default() };
    assert_eq!(work(QuickEncode::Now, &without_room), (0, 1));
}

#[test]
fn a_round_that_lacks_memory_or_disk_neither_fails_nor_holds_up_others() {
    let view = view(vec![RoundView { is_oversized: true, ..sealed(1, 10) }, sealed(2, 20), sealed(3, 30)]);
    let work = decide(&view, &LocalEncodings { postponed: [uid(2)].into(), ..LocalEncodings::default() });
    assert_eq!((work.encode, work.reports), (large(3, 0), Vec::new()));
}

#[test]
fn a_result_is_stored_before_its_round_is_ready_only_if_its_memory_is_awaited() {
    let stores = |is_memory_awaited| {
        let unstored = [(uid(1), 0)].into();
        let local = LocalEncodings { unstored, is_memory_awaited, ..with_result(1, 0, outcome(FILES)) };
        decide(&view(vec![sealed(1, 10)]), &local).store
    };
    assert_eq!((stores(false), stores(true)), (Vec::new(), vec![(uid(1), 0)]));
}

#[test]
fn a_round_whose_pairs_are_not_here_is_not_encoded() {
    let mut round = sealed(1, 10);
    round.phase = PhaseView::Sealed { sealed_at: ClusterTime(10), readable: false };
    assert_eq!(decide(&view(vec![round]), &LocalEncodings::default()), Work::default());
}

#[test]
fn a_result_is_reported_until_the_state_has_it() {
    let mut round = sealed(1, 10);
    let local = with_result(1, 0, outcome(FILES));
    let report = Command::ReportEncoding { uid: uid(1), reseal: 0, member: ME, outcome: outcome(FILES) };
    assert_eq!(decide(&view(vec![round.clone()]), &local).reports, vec![report]);
    round.reported = Some(outcome(FILES));
    assert_eq!(decide(&view(vec![round]), &local).reports, Vec::new());
}

#[test]
fn a_failure_is_reported_and_not_tried_again() {
    let work = decide(&view(vec![sealed(1, 10)]), &with_result(1, 0, EncodingOutcome::Failed));
    let failed = EncodingOutcome::Failed;
    assert_eq!(work.reports, [Command::ReportEncoding { uid: uid(1), reseal: 0, member: ME, outcome: failed }]);
    assert_eq!(work.encode, BTreeMap::new());
}

#[test]
fn a_resealed_round_is_encoded_again_and_the_old_result_is_dropped() {
    let round = RoundView { reseal: 1, ..sealed(1, 10) };
    let work = decide(&view(vec![round]), &with_result(1, 0, outcome(FILES)));
    assert_eq!(work, Work { encode: large(1, 1), ..Work::default() });
}

#[test]
fn a_round_reported_before_a_restart_keeps_its_files_and_is_not_encoded_again() {
    let round = RoundView { reported: Some(outcome(FILES)), ..sealed(1, 10) };
    let work = decide(&view(vec![round]), &LocalEncodings::default());
    assert_eq!(work, Work { keep_files: FILES.digests().into(), ..Work::default() });
}

#[test]
fn a_result_is_held_once_the_majority_agrees() {
    let work = decide(&view(vec![ready(1, true)]), &with_result(1, 0, outcome(FILES)));
    assert_eq!(work.hold, [uid(1)]);
    assert_eq!((work.divergent, work.obtain), (Vec::new(), Vec::new()));
    assert_eq!(work.keep_files, FILES.digests().into());
}

#[test]
fn a_divergent_encoding_is_set_aside_and_the_agreed_one_is_fetched() {
    let round = RoundView { reported: Some(outcome(OTHERS)), ..ready(1, false) };
    let work = decide(&view(vec![round.clone()]), &with_result(1, 0, outcome(OTHERS)));
    assert_eq!(work.divergent, [(uid(1), OTHERS)]);
    assert_eq!(work.diverged_round, None);
    assert_eq!(work.hold, Vec::new());
    assert!(work.keep_results.is_empty());
    let sources = vec![MemberId(2), MemberId(3)];
    assert_eq!(work.obtain, [MissingRound { uid: uid(1), agreed: FILES, sources }]);
    assert_eq!(work.keep_files, FILES.digests().into());
    assert_eq!(work.keep_damaged, FILES.digests().into_iter().chain(OTHERS.digests()).collect());
    // After a restart only the report is known. Once the agreed encoding is held, nothing is left to do.
    assert_eq!(decide(&view(vec![round.clone()]), &LocalEncodings::default()).divergent, [(uid(1), OTHERS)]);
    let work = decide(&view(vec![round]), &held(1));
    assert_eq!((work.divergent, work.obtain), (Vec::new(), Vec::new()));
    assert_eq!(work.keep_damaged, FILES.digests().into_iter().chain(OTHERS.digests()).collect());
}

#[test]
fn a_late_result_is_reported_if_it_differs() {
    let round = ready(1, false);
    for late in [outcome(OTHERS), EncodingOutcome::Failed] {
        let work = decide(&view(vec![round.clone()]), &with_result(1, 0, late));
        assert_eq!(work.reports, [Command::ReportEncoding { uid: uid(1), reseal: 0, member: ME, outcome: late }]);
        assert!(work.keep_results.contains(&uid(1)), "until the state says so");
        let with_report = RoundView { reported: Some(late), ..round.clone() };
        assert_eq!(decide(&view(vec![with_report]), &with_result(1, 0, late)).reports, []);
    }
}

#[test]
fn a_member_with_other_pairs_than_the_majority_is_to_be_fenced() {
    let EncodingOutcome::Encoded { encoding, hint, .. } = outcome(OTHERS) else { unreachable!() };
    let other = EncodingOutcome::Encoded { input: Digest([8; 32]), encoding, hint };
    assert_eq!(decide(&view(vec![ready(1, false)]), &with_result(1, 0, other)).diverged_round, Some(uid(1)));
    let reported = RoundView { reported: Some(other), ..ready(1, false) };
    assert_eq!(decide(&view(vec![reported.clone()]), &LocalEncodings::default()).diverged_round, Some(uid(1)));
    assert_eq!(
        decide(&view(vec![reported]), &held(1)).diverged_round,
        Some(uid(1)),
        "even if it has fetched what is right"
    );
    assert_eq!(
        decide(&view(vec![ready(1, false)]), &with_result(1, 1, other)).diverged_round,
        None,
        "of another sealing"
    );
}

#[test]
fn a_fenced_member_reports_failures_and_losses_and_keeps_its_files() {
    let reported = RoundView { reported: Some(outcome(OTHERS)), ..sealed(2, 10) };
    let rounds = vec![sealed(1, 20), reported, ready(3, true)];
    let view = View { fenced: true, destroyed: vec![uid(4)], ..view(rounds) };
    let local = LocalEncodings { held: held(3).held, ..with_result(1, 0, outcome(FILES)) };
    let files: BTreeSet<_> = FILES.digests().into_iter().chain(OTHERS.digests()).collect();
    let reports = vec![
        Command::ReportEncoding { uid: uid(1), reseal: 0, member: ME, outcome: EncodingOutcome::Failed },
        Command::ReportLost { uid: uid(3), member: ME },
        Command::ReportDestroyed { uid: uid(4), member: ME },
    ];
    assert_eq!(
        decide(&view, &local),
        Work { reports, keep_files: files.clone(), keep_damaged: files, ..Work::default() }
    );
}

#[test]
fn the_newest_ready_round_is_obtained_first() {
    let work = decide(&view(vec![ready(1, false), ready(3, false), ready(2, false)]), &LocalEncodings::default());
    assert_eq!(work.obtain.iter().map(|missing| missing.uid).collect::<Vec<_>>(), [uid(3), uid(2), uid(1)]);
}

#[test]
fn a_ready_round_that_is_being_encoded_here_is_not_fetched() {
    let local = LocalEncodings { encoding: large(1, 0), ..LocalEncodings::default() };
    assert_eq!(decide(&view(vec![ready(1, false)]), &local).obtain, Vec::new());
}

#[test]
fn a_held_round_is_reported_until_the_state_lists_this_member() {
    let work = decide(&view(vec![ready(1, false)]), &held(1));
    assert_eq!(work.reports, [Command::ReportHeld { uid: uid(1), member: ME }]);
    assert_eq!(work.keep_held, BTreeSet::from([uid(1)]));
    assert_eq!(decide(&view(vec![ready(1, true)]), &held(1)).reports, Vec::new());
}

#[test]
fn a_round_that_is_not_on_disk_any_more_is_reported_and_obtained() {
    let gone = LocalEncodings { not_on_disk: BTreeSet::from([uid(1)]), ..LocalEncodings::default() };
    let work = decide(&view(vec![ready(1, true)]), &gone);
    assert_eq!(work.reports, [Command::ReportLost { uid: uid(1), member: ME }]);
    assert_eq!(work.obtain.len(), 1);
    assert_eq!(decide(&view(vec![ready(1, false)]), &gone).reports, [], "the state knows");
    let unread = decide(&view(vec![ready(1, true)]), &LocalEncodings::default());
    assert_eq!((unread.reports, unread.obtain.len()), (Vec::new(), 1), "it may still be on disk");
    let again = LocalEncodings { not_on_disk: gone.not_on_disk, ..held(1) };
    assert_eq!(decide(&view(vec![ready(1, true)]), &again).reports, []);
}

#[test]
fn a_destroyed_key_is_reported() {
    let view = View { destroyed: vec![uid(1)], ..view(Vec::new()) };
    assert_eq!(
        decide(&view, &LocalEncodings::default()).reports,
        [Command::ReportDestroyed { uid: uid(1), member: ME }]
    );
}

#[test]
fn a_member_outside_of_the_configuration_encodes_and_fetches_but_does_not_report() {
    let view = View { in_configuration: false, destroyed: vec![uid(3)], ..view(vec![ready(1, false), sealed(2, 1)]) };
    let work = decide(&view, &held(1));
    assert_eq!(work.reports, Vec::new());
    assert_eq!(work.encode, large(2, 0));
}

#[test]
fn a_round_that_no_member_holds_is_encoded_once_more_even_if_that_fails() {
    let phase = PhaseView::Ready {
        awaits_storage: false,
        agreed: FILES,
        input: INPUT,
        is_listed_holder: false,
        sources: Vec::new(),
        needs_encoding: true,
        quick_encode: None,
    };
    let view = view(vec![RoundView { phase, reported: Some(outcome(FILES)), ..ready(1, false) }]);
    assert_eq!(decide(&view, &LocalEncodings::default()).encode, BTreeMap::new(), "it may be on disk");
    let missing = |local| LocalEncodings { not_on_disk: [uid(1)].into(), ..local };
    assert_eq!(decide(&view, &missing(LocalEncodings::default())).encode, large(1, 0));
    let work = decide(&view, &missing(with_result(1, 0, EncodingOutcome::Failed)));
    assert_eq!((work.encode, work.keep_results), (BTreeMap::new(), [uid(1)].into()));
}

fn unstored(local: LocalEncodings) -> LocalEncodings {
    LocalEncodings { unstored: [(uid(1), 0)].into(), ..local }
}

#[test]
fn an_encoding_is_reported_before_it_is_stored_only_if_the_version_allows_that() {
    let local = unstored(with_result(1, 0, outcome(FILES)));
    let early = decide(&view(vec![sealed(1, 10)]), &local);
    assert_eq!((early.reports.len(), early.store), (1, vec![]));
    let late = decide(&View { reports_early: false, ..view(vec![sealed(1, 10)]) }, &local);
    assert_eq!((late.reports.len(), late.store), (0, vec![(uid(1), 0)]));
}

#[test]
fn a_member_reports_that_it_holds_a_round_only_once_it_has_stored_it() {
    let work = decide(&view(vec![ready(1, false)]), &unstored(held(1)));
    assert_eq!((work.reports, work.store), (Vec::new(), vec![(uid(1), 0)]));
    let work = decide(&view(vec![ready(1, false)]), &held(1));
    assert_eq!(work.reports, [Command::ReportHeld { uid: uid(1), member: ME }]);
}

#[test]
fn the_next_round_is_encoded_while_an_encoding_is_stored() {
    let work = decide(&view(vec![ready(1, false), sealed(2, 20)]), &unstored(held(1)));
    assert_eq!((work.store, work.encode), (vec![(uid(1), 0)], large(2, 0)));
}

#[test]
fn a_fenced_member_withdraws_a_report_that_makes_it_count_as_a_holder() {
    let mut round = RoundView { reported: Some(outcome(FILES)), ..ready(1, false) };
    if let PhaseView::Ready { awaits_storage, .. } = &mut round.phase {
        *awaits_storage = true;
    }
    let work = decide(&View { fenced: true, ..view(vec![round]) }, &LocalEncodings::default());
    let outcome = EncodingOutcome::Failed;
    assert_eq!(work.reports, [Command::ReportEncoding { uid: uid(1), reseal: 0, member: ME, outcome }]);
}
