use silhouette_okvs::ValueLayout;

use super::*;
use crate::{encoding::fixture, error::Reason, state::Downloads};

const GRACE: Duration = Duration::from_mins(1);
const RETENTION: Duration = Duration::from_hours(1);

/// Numbers below 100 are lists of the series `list`, and the others of `other`.
fn listed(number: u8) -> Listed {
    let series = if number < 100 { "list" } else { "other" };
    Listed {
        uid: uid(number),
        id: format!("{series}/{number}").parse().expect("an id"),
        is_for_nodes: false,
        retention_left: Some(RETENTION),
    }
}

const fn uid(number: u8) -> RoundUid {
    RoundUid([number; 16])
}

/// A catalogue that lists and holds these rounds.
fn holding(numbers: &[u8], now: Instant) -> Catalogue {
    let mut catalogue = Catalogue::default();
    confirm(&mut catalogue, numbers, now);
    for number in numbers {
        hold(&mut catalogue, *number);
    }
    catalogue
}

/// Returns the ids of the rounds that are dropped.
fn confirm(catalogue: &mut Catalogue, numbers: &[u8], now: Instant) -> Vec<String> {
    ids(&catalogue.confirm(now, numbers.iter().copied().map(listed).collect()))
}

fn ids(rounds: &[MirroredRound]) -> Vec<String> {
    rounds.iter().map(|round| round.ready.id.to_string()).collect()
}

fn hold(catalogue: &mut Catalogue, number: u8) {
    let Listed { uid, id, .. } = listed(number);
    let (downloads, values) = (Downloads::Allowed, ValueLayout::Fixed { bytes: 8 });
    let ready = ReadyRound {
        uid,
        id,
        expected_lookups: 1,
        downloads,
        values,
        value_type: None,
        hashed: false,
        manifest: None,
        parts: Vec::new(),
        is_part: false,
        signature_expires_ms: None,
        ready_at: crate::ids::ClusterTime::default(),
    };
    catalogue.record(uid, Ok(MirroredRound { ready, held: Arc::new(fixture::round(1)) }));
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
    let (mut catalogue, now) = (Catalogue::default(), Instant::now());
    assert_eq!(served(&catalogue), None);
    catalogue.confirm(now, vec![listed(9)]);
    assert_eq!(served(&catalogue), Some(Err(Reason::RoundNotHeld)));
    hold(&mut catalogue, 9);
    catalogue.confirm(now, vec![listed(9), listed(10)]);
    assert_eq!(served(&catalogue), Some(Ok("list/9".to_owned())));
    assert!(catalogue.has_newer_list(&listed(9).id) && !catalogue.has_newer_list(&listed(10).id));
    hold(&mut catalogue, 10);
    assert_eq!(served(&catalogue), Some(Ok("list/10".to_owned())));
    assert_eq!(catalogue.confirm(now, vec![listed(9)]).len(), 1, "a rollback drops the newer list");
    assert_eq!(served(&catalogue), Some(Ok("list/9".to_owned())));
}

#[test]
fn a_round_that_is_deleted_while_it_is_copied_is_not_served() {
    let (mut catalogue, now) = (Catalogue::default(), Instant::now());
    catalogue.confirm(now, vec![listed(1)]);
    catalogue.confirm(now, Vec::new());
    hold(&mut catalogue, 1);
    assert_eq!((served(&catalogue), catalogue.held_bytes()), (None, 0));
}

#[test]
fn only_rounds_that_come_after_a_complete_copy_get_a_grace_period() {
    let (mut catalogue, now) = (Catalogue::default(), Instant::now());
    catalogue.confirm(now, vec![listed(1)]);
    assert_eq!(catalogue.overdue(now, GRACE), ["round list/1 is being copied"]);
    hold(&mut catalogue, 1);
    catalogue.confirm(now, vec![listed(1), listed(101)]);
    assert!(catalogue.overdue(now, GRACE).is_empty());
    assert_eq!(catalogue.overdue(now + GRACE, GRACE).len(), 1);
    catalogue.clear();
    catalogue.confirm(now, vec![listed(1)]);
    assert_eq!(catalogue.overdue(now, GRACE).len(), 1, "after a loss of contact it starts over");
}

#[test]
fn a_mirror_that_holds_any_list_of_a_series_is_ready() {
    let now = Instant::now();
    let mut behind = holding(&[1], now);
    confirm(&mut behind, &[1, 2], now);
    assert!(behind.overdue(now + GRACE, GRACE).is_empty());
    assert_eq!(behind.backlog(), 1);

    let mut new = Catalogue::default();
    confirm(&mut new, &[2, 3], now);
    hold(&mut new, 3);
    assert!(new.overdue(now, GRACE).is_empty());
    assert_eq!(new.backlog(), 0, "the previous list counts as missing");
}

#[test]
fn a_round_that_is_too_large_keeps_only_a_new_and_empty_mirror_unready() {
    let (mut catalogue, now) = (Catalogue::default(), Instant::now());
    confirm(&mut catalogue, &[101], now);
    assert_eq!(catalogue.make_room(uid(101), 2, 1).err(), Some(1));
    assert_eq!(catalogue.overdue(now, GRACE).len(), 1);
    confirm(&mut catalogue, &[1, 101], now);
    hold(&mut catalogue, 1);
    catalogue.record(uid(101), Err("the node is away".to_owned()));
    assert!(catalogue.overdue(now + GRACE, GRACE).is_empty());
}

#[test]
fn only_superseded_lists_make_room_and_only_if_that_is_enough() {
    let now = Instant::now();
    let mut catalogue = holding(&[2, 3], now);
    let (budget, one) = (catalogue.held_bytes(), catalogue.held_bytes() / 2);
    confirm(&mut catalogue, &[1, 2, 3, 4], now);
    let mut make_room = |number, needed| catalogue.make_room(uid(number), needed, budget).map(|spare| ids(&spare));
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
    hold(&mut catalogue, 3);
    assert_eq!(confirm(&mut catalogue, &[3, 4], now), ["list/2"]);
}

#[test]
fn no_list_stands_in_after_a_rollback_or_the_deletion_of_its_series() {
    let now = Instant::now();
    for remaining in [&[1, 3][..], &[1], &[101], &[]] {
        assert_eq!(confirm(&mut holding(&[2], now), remaining, now), ["list/2"], "beside {remaining:?}");
    }
}

#[test]
fn no_list_stands_in_past_its_retention_or_without_a_known_one() {
    let now = Instant::now();
    let mut catalogue = holding(&[1], now);
    assert!(confirm(&mut catalogue, &[2], now + RETENTION / 2).is_empty());
    assert_eq!(served_at(&catalogue, OldLists::Accepted, now + RETENTION), Some(Err(Reason::RoundNotHeld)));
    assert_eq!(confirm(&mut catalogue, &[2], now + RETENTION), ["list/1"]);

    let mut catalogue = holding(&[1], now);
    catalogue.confirm(now, vec![Listed { retention_left: None, ..listed(1) }]);
    assert_eq!(confirm(&mut catalogue, &[2], now), ["list/1"]);
}
