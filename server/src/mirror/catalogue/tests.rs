use std::sync::Arc;

use silhouette_okvs::ValueLayout;

use super::*;
use crate::{consensus::ReadyRound, encoding::fixture, error::Reason, state::Downloads};

const GRACE: Duration = Duration::from_mins(1);
const RETENTION: Duration = Duration::from_hours(100);
const TIMEOUTS: ContactTimeouts =
    ContactTimeouts { default: Duration::from_hours(1), public: Duration::from_hours(24) };

/// Numbers below 100 are lists of the public series `list`, and the others of `other`.
fn listed(number: u8) -> Listed {
    let series = if number < 100 { "list" } else { "other" };
    Listed {
        uid: uid(number),
        id: format!("{series}/{number}").parse().expect("an id"),
        parts: Vec::new(),
        is_for_nodes: false,
        is_public: number < 100,
        retention_left: RETENTION,
        age: Duration::ZERO,
        signature_expiry: None,
    }
}

/// A list whose other parts are the two rounds before it.
fn in_parts(number: u8) -> Listed {
    Listed { parts: vec![uid(number - 2), uid(number - 1)], ..listed(number) }
}

const fn uid(number: u8) -> RoundUid {
    RoundUid([number; 16])
}

fn empty() -> Catalogue {
    Catalogue::new(TIMEOUTS, u64::MAX)
}

/// A catalogue that lists and holds these rounds.
fn holding(numbers: &[u8], now: Instant) -> Catalogue {
    let mut catalogue = empty();
    confirm(&mut catalogue, numbers, now);
    for number in numbers {
        hold(&mut catalogue, *number);
    }
    catalogue
}

/// Returns the ids of the rounds that are dropped.
fn confirm(catalogue: &mut Catalogue, numbers: &[u8], now: Instant) -> Vec<String> {
    adopt(catalogue, numbers.iter().copied().map(listed).collect(), now)
}

fn adopt(catalogue: &mut Catalogue, rounds: Vec<Listed>, now: Instant) -> Vec<String> {
    ids(&catalogue.confirm(now, rounds, Vec::new()))
}

fn ids(copies: &[RoundCopy]) -> Vec<String> {
    copies.iter().map(|copy| copy.round.ready.id.to_string()).collect()
}

fn to_copy(catalogue: &Catalogue, lane: Lane) -> Vec<String> {
    catalogue.to_copy(lane).iter().map(|listed| listed.id.to_string()).collect()
}

fn hold(catalogue: &mut Catalogue, number: u8) {
    hold_all(catalogue, &listed(number));
}

/// Returns the ids of the rounds that are dropped.
fn hold_all(catalogue: &mut Catalogue, listed: &Listed) -> Vec<String> {
    let held = Arc::new(fixture::round(1));
    let round = |uid: &RoundUid| {
        let ready = ReadyRound {
            uid: *uid,
            id: listed.id.clone(),
            expected_lookups: 1,
            downloads: Downloads::Allowed,
            values: ValueLayout::Fixed { bytes: 8 },
            value_type: None,
            row_type: None,
            hashed: false,
            is_for_list: false,
            manifest: None,
            parts: Vec::new(),
        };
        MirroredRound { ready, held: Arc::clone(&held) }
    };
    let copy = RoundCopy { round: round(&listed.uid), parts: listed.parts.iter().map(round).collect() };
    ids(catalogue.record(Lane::Small, listed.uid, Ok(copy)).as_slice())
}

fn by_uid(catalogue: &Catalogue, number: u8, now: Instant) -> Option<Result<RoundUid, Reason>> {
    let found = catalogue.round(&RoundName::Uid(uid(number)), OldLists::Accepted, now, |_| true);
    found.map(|found| found.map(|round| round.ready.uid).map_err(|error| error.reason()))
}

fn served(catalogue: &Catalogue) -> Option<Result<String, Reason>> {
    served_at(catalogue, OldLists::Accepted, Instant::now())
}

fn served_at(catalogue: &Catalogue, old_lists: OldLists, now: Instant) -> Option<Result<String, Reason>> {
    let found = catalogue.newest_round(&"list".parse().expect("an id"), old_lists, now, |_| true);
    found.map(|found| found.map(|round| round.ready.id.to_string()).map_err(|error| error.reason()))
}

#[test]
fn the_previous_list_is_served_until_the_next_one_is_held() {
    let (mut catalogue, now) = (empty(), Instant::now());
    assert_eq!(served(&catalogue), None);
    confirm(&mut catalogue, &[9], now);
    assert_eq!(served(&catalogue), Some(Err(Reason::RoundNotHeld)));
    hold(&mut catalogue, 9);
    confirm(&mut catalogue, &[9, 10], now);
    assert_eq!(served(&catalogue), Some(Ok("list/9".to_owned())));
    assert!(catalogue.has_newer_list(&listed(9).id) && !catalogue.has_newer_list(&listed(10).id));
    hold(&mut catalogue, 10);
    assert_eq!(served(&catalogue), Some(Ok("list/10".to_owned())));
    assert_eq!(confirm(&mut catalogue, &[9], now).len(), 1, "a rollback drops the newer list");
    assert_eq!(served(&catalogue), Some(Ok("list/9".to_owned())));
}

#[test]
fn a_round_that_is_deleted_while_it_is_copied_is_not_served() {
    let (mut catalogue, now) = (empty(), Instant::now());
    confirm(&mut catalogue, &[1], now);
    confirm(&mut catalogue, &[], now);
    hold(&mut catalogue, 1);
    assert_eq!((served(&catalogue), catalogue.held_bytes()), (None, 0));
}

#[test]
fn only_rounds_that_come_after_a_complete_copy_get_a_grace_period() {
    let (mut catalogue, now) = (empty(), Instant::now());
    confirm(&mut catalogue, &[1], now);
    assert_eq!(catalogue.overdue(now, GRACE), ["round list/1 is being copied"]);
    hold(&mut catalogue, 1);
    confirm(&mut catalogue, &[1, 101], now);
    assert!(catalogue.overdue(now, GRACE).is_empty());
    assert_eq!(catalogue.overdue(now + GRACE, GRACE).len(), 1);
    catalogue.drop_unconfirmed(now + TIMEOUTS.public);
    confirm(&mut catalogue, &[1], now);
    assert_eq!(catalogue.overdue(now, GRACE).len(), 1, "after a loss of contact it starts over");
}

#[test]
fn a_mirror_that_holds_any_list_of_a_series_is_ready() {
    let now = Instant::now();
    let mut behind = holding(&[1], now);
    confirm(&mut behind, &[1, 2], now);
    assert!(behind.overdue(now + GRACE, GRACE).is_empty());
    assert_eq!(behind.backlog(), 1);

    let mut new = empty();
    confirm(&mut new, &[2, 3], now);
    hold(&mut new, 3);
    assert!(new.overdue(now, GRACE).is_empty());
    assert_eq!(new.backlog(), 0, "the previous list counts as missing");
}

#[test]
fn a_round_that_is_too_large_keeps_only_a_new_and_empty_mirror_unready() {
    let (mut catalogue, now) = (empty(), Instant::now());
    confirm(&mut catalogue, &[101], now);
    catalogue.budget_bytes = 1;
    assert_eq!(catalogue.reserve(Lane::Small, uid(101), 2).err(), Some(1));
    assert_eq!(catalogue.overdue(now, GRACE).len(), 1);
    confirm(&mut catalogue, &[1, 101], now);
    hold(&mut catalogue, 1);
    catalogue.record(Lane::Small, uid(101), Err("the node is away".to_owned()));
    assert!(catalogue.overdue(now + GRACE, GRACE).is_empty());
}

#[test]
fn only_superseded_lists_make_room_and_only_if_that_is_enough() {
    let now = Instant::now();
    let mut catalogue = holding(&[2, 3], now);
    let one = catalogue.held_bytes() / 2;
    catalogue.budget_bytes = 2 * one;
    confirm(&mut catalogue, &[1, 2, 3, 4], now);
    let mut make_room = |number, needed| catalogue.reserve(Lane::Small, uid(number), needed).map(|spare| ids(&spare));
    assert_eq!(make_room(4, one + 1), Err(one));
    assert_eq!(make_room(1, one), Err(0), "a superseded list displaces another");
    assert_eq!(make_room(4, 0), Ok(Vec::new()));
    assert_eq!(make_room(4, one), Ok(vec!["list/2".to_owned()]));
    assert_eq!((served(&catalogue), catalogue.held_bytes()), (Some(Ok("list/3".to_owned())), one));
}

#[test]
fn a_pruned_list_stands_in_until_a_later_one_is_held() {
    let now = Instant::now();
    let mut catalogue = holding(&[1, 2], now);
    assert_eq!(confirm(&mut catalogue, &[3, 4], now), ["list/1"]);
    assert_eq!(served(&catalogue), Some(Ok("list/2".to_owned())));
    assert!(catalogue.has_newer_list(&listed(2).id), "it is not marked");
    assert_eq!(served_at(&catalogue, OldLists::Refused, now), Some(Err(Reason::RoundNotHeld)));
    assert_eq!(hold_all(&mut catalogue, &listed(3)), ["list/2"]);
}

#[test]
fn the_spare_list_is_not_served_while_an_unchanged_list_replaces_its_twin() {
    let now = Instant::now();
    let mut catalogue = holding(&[1, 2], now);
    assert!(confirm(&mut catalogue, &[1, 3], now).is_empty());
    assert_eq!(served(&catalogue), Some(Ok("list/2".to_owned())));
    assert_eq!(served_at(&catalogue, OldLists::Refused, now), Some(Err(Reason::RoundNotHeld)));
    catalogue.budget_bytes = catalogue.held_bytes();
    assert_eq!(ids(&catalogue.reserve(Lane::Small, uid(3), 1).expect("the rollback list makes room")), ["list/1"]);
    assert_eq!(hold_all(&mut catalogue, &listed(3)), ["list/2"]);
}

#[test]
fn no_list_stands_in_after_a_rollback_or_the_deletion_of_its_series() {
    let now = Instant::now();
    for remaining in [&[1][..], &[101], &[]] {
        assert_eq!(confirm(&mut holding(&[2], now), remaining, now), ["list/2"], "beside {remaining:?}");
    }
}

#[test]
fn no_list_stands_in_past_its_retention_or_without_a_known_one() {
    let now = Instant::now();
    let mut catalogue = holding(&[1], now);
    assert!(confirm(&mut catalogue, &[2], now + RETENTION.mul_f64(0.999)).is_empty());
    assert_eq!(served_at(&catalogue, OldLists::Accepted, now + RETENTION), Some(Err(Reason::RoundNotHeld)));
    assert_eq!(confirm(&mut catalogue, &[2], now + RETENTION), ["list/1"]);
}

#[test]
fn the_lanes_share_the_budget_even_while_one_copies_a_deleted_round() {
    let (mut catalogue, now) = (Catalogue::new(TIMEOUTS, 100), Instant::now());
    confirm(&mut catalogue, &[1, 101], now);
    catalogue.assign(uid(101), Lane::Large);
    assert_eq!([Lane::Small, Lane::Large].map(|lane| to_copy(&catalogue, lane)), [["list/1"], ["other/101"]]);
    assert!(catalogue.reserve(Lane::Large, uid(101), 70).is_ok());
    confirm(&mut catalogue, &[1], now);
    assert_eq!(catalogue.reserve(Lane::Small, uid(1), 40).err(), Some(30));
    assert!(to_copy(&catalogue, Lane::Small).is_empty(), "it is tried again although it cannot fit");
    catalogue.record(Lane::Large, uid(101), Err("it is deleted".to_owned()));
    assert_eq!(to_copy(&catalogue, Lane::Small), ["list/1"]);
    assert!(catalogue.reserve(Lane::Small, uid(1), 40).is_ok());
}

#[test]
fn the_newest_list_of_every_series_is_copied_before_any_previous_one() {
    let mut catalogue = empty();
    confirm(&mut catalogue, &[1, 2, 101, 102], Instant::now());
    assert_eq!(to_copy(&catalogue, Lane::Small), ["other/102", "list/2", "other/101", "list/1"]);
}

#[test]
fn the_parts_of_a_list_are_served_counted_and_dropped_together() {
    let (mut catalogue, now) = (empty(), Instant::now());
    adopt(&mut catalogue, vec![in_parts(3)], now);
    assert_eq!(by_uid(&catalogue, 1, now), Some(Err(Reason::RoundNotHeld)));
    assert_eq!((catalogue.backlog(), catalogue.overdue(now, GRACE).len()), (1, 1));
    hold_all(&mut catalogue, &in_parts(3));
    assert_eq!([1, 2, 3].map(|part| by_uid(&catalogue, part, now)), [1, 2, 3].map(|part| Some(Ok(uid(part)))));
    assert_eq!((catalogue.held_rounds(), catalogue.held_bytes()), (1, 3 * holding(&[1], now).held_bytes()));
    assert!(catalogue.round(&RoundName::Uid(uid(1)), OldLists::Accepted, now, |_| false).is_none());

    assert!(adopt(&mut catalogue, vec![in_parts(6)], now).is_empty(), "the pruned list does not stand in");
    assert_eq!((served(&catalogue), by_uid(&catalogue, 1, now)), (Some(Ok("list/3".to_owned())), Some(Ok(uid(1)))));
    assert_eq!(hold_all(&mut catalogue, &in_parts(6)), ["list/3"]);
    adopt(&mut catalogue, vec![in_parts(6), in_parts(9)], now);
    assert_eq!(by_uid(&catalogue, 1, now), None);

    hold_all(&mut catalogue, &in_parts(9));
    adopt(&mut catalogue, vec![in_parts(6), in_parts(9), listed(101)], now);
    catalogue.budget_bytes = catalogue.held_bytes();
    assert_eq!(catalogue.reserve(Lane::Small, uid(101), 1).map(|spare| ids(&spare)), Ok(vec!["list/6".to_owned()]));
    assert_eq!(catalogue.held_bytes(), catalogue.budget_bytes / 2);
}

#[test]
fn only_public_lists_outlast_the_timeout_and_only_for_clients_that_see_the_mark() {
    let now = Instant::now();
    let (mut catalogue, later) = (holding(&[1, 101], now), now + TIMEOUTS.default);
    assert_eq!(by_uid(&catalogue, 101, later), None);
    assert_eq!(served_at(&catalogue, OldLists::Refused, later), None);
    assert_eq!(ids(&catalogue.drop_unconfirmed(later)), ["other/101"]);
    assert_eq!(served_at(&catalogue, OldLists::Accepted, later), Some(Ok("list/1".to_owned())));
    assert!(catalogue.is_serving(later) && !catalogue.is_serving(now + TIMEOUTS.public));
    assert_eq!(served_at(&catalogue, OldLists::Accepted, now + TIMEOUTS.public), None);

    confirm(&mut catalogue, &[1, 101], later);
    assert!(catalogue.overdue(later, GRACE).is_empty(), "all mirrors become unready when the cluster is back");
}

#[test]
fn a_public_list_does_not_outlast_its_retention_without_contact() {
    let now = Instant::now();
    let mut catalogue = holding(&[1], now);
    adopt(&mut catalogue, vec![Listed { retention_left: 2 * TIMEOUTS.default, ..listed(1) }], now);
    assert_eq!(ids(&catalogue.drop_unconfirmed(now + 2 * TIMEOUTS.default)), ["list/1"]);
}

#[test]
fn a_refused_pattern_keeps_only_a_new_mirror_unready() {
    let (mut catalogue, now) = (empty(), Instant::now());
    let refusals = || vec!["this caller may not use all rounds other/#".to_owned()];
    catalogue.confirm(now, Vec::new(), refusals());
    assert_eq!(catalogue.overdue(now, GRACE), refusals());
    confirm(&mut catalogue, &[], now);
    catalogue.confirm(now, Vec::new(), refusals());
    assert!(catalogue.overdue(now + GRACE, GRACE).is_empty());
}

#[test]
fn the_figures_of_a_series_are_those_of_the_list_that_is_served() {
    let now = Instant::now();
    let mut catalogue = holding(&[1], now);
    adopt(&mut catalogue, vec![Listed { age: RETENTION, ..listed(1) }, listed(2)], now);
    let figures =
        |catalogue: &Catalogue| catalogue.list_figures("list", now + GRACE).map(|list| (list.number, list.age));
    assert_eq!(figures(&catalogue), Some((1, RETENTION + GRACE)));
    hold(&mut catalogue, 2);
    assert_eq!(figures(&catalogue), Some((2, GRACE)));
    assert!(catalogue.list_figures("other", now).is_none());
}

/// Confirms the empty catalogue of a cluster with this founder. Returns the ids of the rounds that are dropped.
fn rebuild(catalogue: &mut Catalogue, founder: &str, now: Instant) -> Vec<String> {
    let founding = |founder| Founding::from_wire(&format!("blue/{founder}")).expect("a founding");
    catalogue.founding.get_or_insert_with(|| founding("first"));
    assert!(catalogue.note_founding(founding(founder)));
    confirm(catalogue, &[], now)
}

#[test]
fn the_newest_public_list_stays_until_one_of_the_rebuilt_cluster_is_held_whatever_its_number() {
    for number in [1, 7, 9] {
        let (now, old, new) = (Instant::now(), listed(7), Listed { uid: uid(50), ..listed(number) });
        let mut catalogue = holding(&[6, 7, 101], now);
        let newest = |catalogue: &Catalogue| {
            let found = catalogue.newest_round(&"list".parse().expect("an id"), OldLists::Accepted, now, |_| true);
            let list = found.expect("there is a list").expect("it is held").ready;
            let named = catalogue.round(&RoundName::Id(list.id), OldLists::Accepted, now, |_| true);
            assert_eq!(named.expect("it has an id").expect("it is held").ready.uid, list.uid);
            list.uid
        };
        assert_eq!(rebuild(&mut catalogue, "second", now), ["other/101", "list/6"]);
        assert!(rebuild(&mut catalogue, "third", now).is_empty());
        assert_eq!(served_at(&catalogue, OldLists::Refused, now), None);
        assert!(adopt(&mut catalogue, vec![new.clone()], now).is_empty());
        assert_eq!((newest(&catalogue), catalogue.backlog()), (old.uid, 1));
        assert!(catalogue.is_of_earlier_founding(&old.id) && !catalogue.has_newer_list(&new.id));
        assert_eq!(hold_all(&mut catalogue, &new), ["list/7"]);
        assert_eq!(newest(&catalogue), new.uid);
        assert!(!catalogue.is_of_earlier_founding(&new.id));
        assert_eq!(confirm(&mut catalogue, &[], now), [new.id.as_str()], "the new cluster can delete its own series");
        assert_eq!(served(&catalogue), None, "the list from before the rebuild is back");
    }
}

#[test]
fn a_rebuilt_cluster_does_not_prolong_the_day_of_an_earlier_list() {
    let now = Instant::now();
    let (mut catalogue, end) = (holding(&[7], now), now + TIMEOUTS.public);
    assert!(rebuild(&mut catalogue, "second", now + TIMEOUTS.public.mul_f64(0.999)).is_empty());
    assert_eq!(served_at(&catalogue, OldLists::Accepted, end), None);
    assert_eq!(confirm(&mut catalogue, &[], end), ["list/7"]);
}

#[test]
fn a_damaged_list_is_copied_again_and_does_not_bring_its_predecessor_back() {
    let mut catalogue = holding(&[1, 2, 100], Instant::now());
    assert_eq!(ids(&catalogue.drop_damaged(uid(2))), ["list/1", "list/2"]);
    assert_eq!(to_copy(&catalogue, Lane::Small)[0], "list/2");
    assert_eq!(catalogue.held_rounds(), 1);
}
