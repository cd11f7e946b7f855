//! Tests which calls the queue admits, and in which order it hands them out.

use super::*;

/// A query of a round, with a name.
type Query = (u8, &'static str);

/// Ten queries per second.
const SPEED: f64 = 1_000.0;

const AMPLE: Bounds =
    Bounds { queries: 10_000, queries_per_connection: 10_000, bytes: 1 << 20, time: Duration::from_hours(1) };

/// Room for 60 queries.
const SIX_SECONDS: Bounds = Bounds { time: Duration::from_secs(6), ..AMPLE };

impl QueuedQuery for Query {
    fn bytes(&self) -> u64 {
        10
    }

    fn work(&self) -> u64 {
        100
    }

    fn can_share_pass(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

fn client(host: u8, port: u16) -> Origin {
    Origin { connection: SocketAddr::from(([192, 0, 2, host], port)), is_anonymous: false }
}

fn visitor(host: u8, port: u16) -> Origin {
    Origin { is_anonymous: true, ..client(host, port) }
}

impl FairQueue<Query> {
    fn add(&mut self, origin: Origin, query: Query, copies: usize) -> Ticket {
        self.push(origin, vec![query; copies], SPEED).expect("there is room")
    }

    fn offer(&mut self, origin: Origin) -> Result<Ticket, QueueFull> {
        self.push(origin, vec![(1, "any")], SPEED)
    }

    /// Adds single queries, each from the origin for its number, until one is refused. Returns how many were accepted, and why.
    fn fill(&mut self, origin: impl Fn(u8) -> Origin) -> (u8, &'static str) {
        let refused = (0..u8::MAX).find_map(|number| Some((number, self.offer(origin(number)).err()?.setting)));
        refused.expect("the queue is bounded")
    }

    fn next_names(&mut self) -> Vec<&'static str> {
        self.take().into_iter().map(|(_, name)| name).collect()
    }
}

#[test]
fn calls_are_finished_one_after_another() {
    let mut queue = FairQueue::new(AMPLE, 2);
    for (port, name) in [(1, "a"), (2, "b"), (3, "c")] {
        queue.add(client(1, port), (1, name), 3);
    }
    let passes: Vec<_> = (0..6).map(|_| queue.next_names().concat()).collect();
    assert_eq!(passes, ["aa", "ab", "bb", "cc", "c", ""]);
    assert!(queue.loads.is_empty() && queue.calls.is_empty());
}

#[test]
fn a_small_call_passes_the_backlog_of_a_connection_or_of_all_visitors() {
    let busy: [fn(u8) -> Origin; 2] = [|_| client(1, 1), |number| visitor(number, 1)];
    for origin in busy {
        let mut queue = FairQueue::new(AMPLE, 8);
        for number in 0..100 {
            queue.add(origin(number), (1, "many"), 10);
        }
        queue.take();
        queue.add(client(1, 2), (1, "one"), 1);
        assert!(queue.next_names().contains(&"one"), "it is in the next pass");
    }
}

#[test]
fn a_stream_of_small_calls_delays_a_large_one_by_no_more_than_its_own_size() {
    let mut queue = FairQueue::new(AMPLE, 1);
    queue.add(client(1, 0), (1, "large"), 10);
    let mut answered = Vec::new();
    for port in 1..=20 {
        queue.add(client(2, port), (1, "small"), 1);
        answered.extend(queue.next_names());
    }
    assert_eq!(answered.iter().filter(|name| **name == "large").count(), 10, "{answered:?}");
}

#[test]
fn a_pass_is_filled_from_behind_queries_about_another_round() {
    let mut queue = FairQueue::new(AMPLE, 3);
    for (round, name) in [(1, "a"), (2, "b"), (1, "c"), (2, "d"), (1, "e"), (1, "f")] {
        queue.add(visitor(1, 1), (round, name), 1);
    }
    let passes: Vec<_> = (0..3).map(|_| queue.next_names().concat()).collect();
    assert_eq!(passes, ["ace", "bd", "f"]);
}

#[test]
fn a_refusal_names_the_bound_that_is_reached() {
    for (bounds, setting, limit) in [
        (Bounds { queries: 3, ..AMPLE }, "waiting_queries", "3"),
        (Bounds { queries_per_connection: 3, ..AMPLE }, "waiting_queries_per_connection", "3"),
        (Bounds { bytes: 30, ..AMPLE }, "waiting_bytes", "30"),
        (Bounds { time: Duration::from_millis(750), ..AMPLE }, "waiting_time", "750ms"),
    ] {
        let mut queue = FairQueue::new(bounds, 1);
        assert_eq!(queue.fill(|_| client(1, 1)), (3, setting));
        assert_eq!(queue.offer(client(1, 1)).expect_err("there is no room").limit, limit);
        assert_eq!(queue.len(), 3, "what was refused does not wait");
    }
}

#[test]
fn a_busy_connection_and_a_busy_address_leave_time_for_others() {
    let mut queue = FairQueue::new(SIX_SECONDS, 1);
    assert_eq!(queue.fill(|_| client(1, 0)).0, 20);
    assert_eq!(queue.fill(|number| client(1, 1 + u16::from(number))).0, 10);
    assert_eq!(queue.fill(|number| client(2 + number, 0)).0, 30);
}

#[test]
fn a_busy_visitor_leaves_room_for_others_and_all_visitors_leave_half_of_it() {
    for bounds in [SIX_SECONDS, Bounds { queries: 60, ..AMPLE }, Bounds { bytes: 600, ..AMPLE }] {
        let mut queue = FairQueue::new(bounds, 1);
        assert_eq!(queue.fill(|number| visitor(1, number.into())).0, 20);
        assert_eq!(queue.admit_lookup(visitor(2, 0), SPEED), Ok(()));
        assert_eq!(queue.fill(|number| visitor(2 + number, 0)).0, 10);
        assert_eq!(queue.fill(|number| client(number, 0)).0, 30);
    }
}

#[test]
fn new_lookups_are_refused_while_those_that_have_begun_still_find_room() {
    let mut queue = FairQueue::new(SIX_SECONDS, 1);
    while queue.admit_lookup(visitor(1, 0), SPEED).is_ok() {
        queue.add(visitor(1, 0), (1, "early"), 1);
    }
    assert_eq!((queue.len(), queue.fill(|_| visitor(1, 0)).0), (12, 8));
}

#[test]
fn single_lookups_pass_a_bulk_reader_with_their_address() {
    // A call of 64 queries exceeds the whole bound on time.
    for (bounds, queries) in [(SIX_SECONDS, 2), (SIX_SECONDS, 64), (Bounds { queries: 1_024, ..AMPLE }, 29)] {
        let mut queue = FairQueue::new(bounds, 8);
        while queue.push(visitor(1, 1), vec![(1, "bulk"); queries], SPEED).is_ok() {}
        for origin in [visitor(1, 1), client(1, 2)] {
            assert_eq!(queue.admit_lookup(origin, SPEED), Ok(()));
            queue.add(origin, (1, "single"), 1);
        }
        assert_eq!(queue.next_names()[..2], ["single"; 2]);
    }
}

#[test]
fn a_bulk_reader_lengthens_only_the_pauses_of_bulk_readers() {
    let refusal_after = |bulk_calls| {
        let mut queue = FairQueue::new(SIX_SECONDS, 1);
        let refusals = (0..bulk_calls).filter_map(|_| queue.push(visitor(1, 1), vec![(1, "bulk"); 9], SPEED).err());
        let longest = refusals.map(|full| full.backlog).max();
        (longest, queue.fill(|_| visitor(1, 2)), queue.admit_lookup(visitor(1, 2), SPEED))
    };
    let (_, room, refusal) = refusal_after(0);
    assert!(refusal.is_err());
    assert_eq!(refusal_after(1_000), (Some(MAX_DEFERRED), room, refusal));
}

#[test]
fn bulk_readers_leave_memory_for_each_other_for_single_lookups_and_for_clients() {
    let mut queue = FairQueue::new(Bounds { queries: 120, ..AMPLE }, 1);
    let mut fill_in_bulk = |host| {
        while queue.push(visitor(host, 1), vec![(1, "bulk"); 2], SPEED).is_ok() {}
        queue.len()
    };
    assert_eq!([1, 2, 3, 4, 5].map(&mut fill_in_bulk), [40, 54, 58, 60, 60]);
    assert_eq!(queue.fill(|number| visitor(number, 0)).0, 30);
    assert_eq!(queue.fill(|number| client(number, 0)).0, 30);
}

#[test]
fn a_slow_server_still_admits_a_whole_pass() {
    let mut queue = FairQueue::new(Bounds { time: Duration::from_millis(1), ..AMPLE }, 8);
    assert_eq!(queue.fill(|_| visitor(1, 0)), (8, "waiting_time"));
}

#[test]
fn the_backlog_grows_with_each_refusal_up_to_a_limit_and_fades_once_there_is_room() {
    let mut queue = FairQueue::new(Bounds { queries: 10, ..AMPLE }, 10);
    let backlog = |queue: &mut FairQueue<Query>| queue.offer(client(1, 1)).expect_err("it is full").backlog;
    queue.add(client(1, 1), (1, "any"), 10);
    let backlogs: Vec<_> = (0..1_000).map(|_| backlog(&mut queue)).collect();
    assert_eq!([backlogs[0], backlogs[10], backlogs[999]], [1, 2, 40].map(Duration::from_secs));
    for _ in 0..5 {
        queue.take();
        queue.add(client(1, 1), (1, "any"), 10);
    }
    assert_eq!(backlog(&mut queue), Duration::from_secs(1));
}

#[test]
fn a_withdrawn_call_gives_back_the_room_of_its_remaining_queries() {
    let mut queue = FairQueue::new(Bounds { queries: 3, ..AMPLE }, 2);
    let ticket = queue.add(client(1, 1), (1, "gone"), 5);
    queue.take();
    assert!(queue.offer(client(2, 1)).is_err());
    assert_eq!((queue.remove(ticket).len(), queue.remove(ticket).len()), (3, 0));
    assert_eq!(queue.fill(|_| client(1, 1)).0, 3);
}

#[test]
fn a_visitors_query_about_several_parts_counts_the_work_of_all_and_is_no_bulk_call() {
    let mut queue = FairQueue::new(AMPLE, 8);
    queue.push(visitor(1, 1), (1..=4).map(|part| (part, "one key")).collect(), SPEED).expect("there is room");
    assert_eq!([Account::Anonymous, Account::Bulk].map(|account| queue.load(account).work), [400, 0]);
    let two_keys = (1..=4).flat_map(|part| [(part, "two keys"); 2]).collect();
    queue.push(visitor(2, 1), two_keys, SPEED).expect("there is room");
    assert_eq!([Account::Anonymous, Account::Bulk].map(|account| queue.load(account).work), [400, 800]);
}

#[test]
fn a_slow_server_fills_the_pass_of_each_part() {
    let mut queue = FairQueue::new(Bounds { time: Duration::from_millis(1), ..AMPLE }, 8);
    let mut offer = |host| queue.push(client(host, 1), (1..=4).map(|part| (part, "one key")).collect(), SPEED);
    assert_eq!((1..20).take_while(|host| offer(*host).is_ok()).count(), 8);
}
