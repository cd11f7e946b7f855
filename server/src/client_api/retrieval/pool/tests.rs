//! Threads and their queue over a matrix that answers on demand.

use std::{
    net::SocketAddr,
    sync::mpsc::{Receiver, Sender, channel},
};

use prometheus_client::registry::Registry;
use tokio::{task::JoinHandle, time::timeout};

use super::*;

/// Longer than anything here takes on a busy machine.
const TIME_LIMIT: Duration = Duration::from_mins(1);

/// A matrix whose answers are the queries themselves. Each pass reports its numbers of queries and threads, and then waits to be
/// released.
struct BlockingMatrix {
    bytes: u64,
    begun: Mutex<Sender<(usize, usize)>>,
    pass: Mutex<Receiver<()>>,
}

impl Matrix for BlockingMatrix {
    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn answer_bytes(&self) -> u64 {
        0
    }

    fn answer_many(&self, queries: &[&[u8]], threads: NonZeroUsize) -> Vec<Result<Vec<u8>, QueryError>> {
        self.begun.lock().send((queries.len(), threads.get())).expect("the test listens");
        self.pass.lock().recv_timeout(TIME_LIMIT).expect("the test lets it go");
        assert!(!queries.contains(&&b"panic"[..]), "as the test wants");
        let answer = |query: &&[u8]| if *query == b"stray" { Err(QueryError::StrayBits) } else { Ok(query.to_vec()) };
        queries.iter().map(answer).collect()
    }
}

/// A pool, and the channels that control its matrix.
struct Fixture {
    pool: Arc<QueryPool<BlockingMatrix>>,
    matrix: Arc<BlockingMatrix>,
    begun: Receiver<(usize, usize)>,
    go: Sender<()>,
}

const AMPLE: Bounds =
    Bounds { queries: 1_000, queries_per_connection: 1_000, bytes: 1 << 20, time: Duration::from_hours(24) };

fn fixture(batch_queries: usize, bounds: Bounds) -> Fixture {
    fixture_with(PoolSettings { threads: NonZeroUsize::MIN, batch_queries, bounds }, 1)
}

fn fixture_with(settings: PoolSettings, bytes: u64) -> Fixture {
    let metrics = RetrievalMetrics::register(&mut Registry::default());
    let pool = Arc::new(QueryPool::start(settings, metrics).expect("threads start"));
    let ((begin, begun), (go, pass)) = (channel(), channel());
    let matrix = Arc::new(BlockingMatrix { bytes, begun: Mutex::new(begin), pass: Mutex::new(pass) });
    Fixture { pool, matrix, begun, go }
}

impl Fixture {
    /// Sends a query on the connection with this number.
    fn send_query(&self, connection: u16, query: &'static [u8]) -> JoinHandle<Result<Vec<u8>, PoolError>> {
        self.send_queries(connection, vec![Bytes::from_static(query)])
    }

    /// Sends several in one call. The answers are joined.
    fn send_queries(&self, connection: u16, queries: Vec<Bytes>) -> JoinHandle<Result<Vec<u8>, PoolError>> {
        let (pool, matrix) = (Arc::clone(&self.pool), Arc::clone(&self.matrix));
        let origin = Origin { connection: SocketAddr::from(([127, 0, 0, 1], connection)), is_anonymous: false };
        tokio::spawn(async move { Ok(pool.answer(origin, &[matrix], &queries).await?.concat()) })
    }

    /// Waits until a pass begins, and returns its number of queries.
    fn next_pass(&self) -> usize {
        self.next_pass_and_threads().0
    }

    fn next_pass_and_threads(&self) -> (usize, usize) {
        self.begun.recv_timeout(TIME_LIMIT).expect("a pass begins")
    }

    fn finish_pass(&self) {
        self.go.send(()).expect("the matrix waits");
    }

    /// Waits until this many queries wait.
    async fn waiting(&self, queries: usize) {
        let reached = async {
            while self.pool.shared.queue_state.lock().queue.len() != queries {
                tokio::task::yield_now().await;
            }
        };
        timeout(TIME_LIMIT, reached).await.expect("the queries are waiting");
    }
}

async fn outcome(query_task: JoinHandle<Result<Vec<u8>, PoolError>>) -> Result<Vec<u8>, PoolError> {
    timeout(TIME_LIMIT, query_task).await.expect("it is answered").expect("the call ends by itself")
}

// Two threads: a test blocks one of them while it waits for a pass.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_query_does_not_wait_for_others() {
    let fixture = fixture(8, AMPLE);
    for query in [&b"first"[..], b"second"] {
        let query_task = fixture.send_query(1, query);
        assert_eq!(fixture.next_pass(), 1);
        fixture.finish_pass();
        assert_eq!(outcome(query_task).await, Ok(query.to_vec()));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_query_uses_all_idle_threads_if_the_matrix_is_large() {
    let settings = PoolSettings { threads: NonZeroUsize::new(4).expect("not zero"), batch_queries: 8, bounds: AMPLE };
    for (bytes, threads) in [(1 << 20, 1), (16 << 20, 2), (1 << 30, 4)] {
        let fixture = fixture_with(settings, bytes);
        for _ in 0..2 {
            let lone = fixture.send_query(1, b"lone");
            assert_eq!(fixture.next_pass_and_threads(), (1, threads));
            fixture.finish_pass();
            assert_eq!(outcome(lone).await, Ok(b"lone".to_vec()));
        }
    }
    let fixture = fixture_with(settings, 1 << 30);
    let two_passes = fixture.send_queries(1, vec![Bytes::new(); 16]);
    assert_eq!([fixture.next_pass_and_threads(), fixture.next_pass_and_threads()], [(8, 2); 2]);
    let late = fixture.send_query(2, b"late");
    assert_eq!(fixture.next_pass_and_threads(), (1, 1), "no core is idle");
    (0..3).for_each(|_| fixture.finish_pass());
    assert!(outcome(two_passes).await.is_ok() && outcome(late).await.is_ok());
}

#[test]
fn the_speed_follows_the_passes_that_do_most_work() {
    let mut speed = Speed::ASSUMED;
    speed.observe(4_000_000_000, Duration::from_millis(500));
    speed.observe(100_000, Duration::from_millis(1));
    assert!((7.5e9..8e9).contains(&speed.of(1)), "{speed:?}");
    (0..50).for_each(|_| speed.observe(1_000_000_000, Duration::from_secs(1)));
    assert!((4e9..4.1e9).contains(&speed.of(4)), "{speed:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queries_that_arrive_during_a_pass_share_the_next() {
    let fixture = fixture(8, AMPLE);
    let first = fixture.send_query(0, b"first");
    assert_eq!(fixture.next_pass(), 1);
    let others: Vec<_> = (1..=10).map(|connection| fixture.send_query(connection, b"other")).collect();
    fixture.waiting(10).await;
    for expected in [8, 2] {
        fixture.finish_pass();
        assert_eq!(fixture.next_pass(), expected);
    }
    fixture.finish_pass();
    assert_eq!(outcome(first).await, Ok(b"first".to_vec()));
    for other in others {
        assert_eq!(outcome(other).await, Ok(b"other".to_vec()));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_queries_of_a_call_share_passes_and_leave_room_for_other_clients() {
    let fixture = fixture(8, Bounds { queries_per_connection: 4, ..AMPLE });
    let many = fixture.send_queries(1, (0..30).map(|number| vec![number].into()).collect());
    assert_eq!(fixture.next_pass(), 8);
    assert!(matches!(outcome(fixture.send_query(1, b"one more")).await, Err(PoolError::Full(_))));
    let other = fixture.send_query(2, b"other");
    fixture.waiting(23).await;
    fixture.finish_pass();
    assert_eq!(fixture.next_pass(), 8);
    fixture.finish_pass();
    assert_eq!(outcome(other).await, Ok(b"other".to_vec()));
    for expected in [8, 7] {
        assert_eq!(fixture.next_pass(), expected);
        fixture.finish_pass();
    }
    assert_eq!(outcome(many).await, Ok((0..30).collect()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_query_about_several_parts_waits_once_for_each() {
    let parts = [fixture(8, Bounds { queries: 2, ..AMPLE }), fixture(8, AMPLE), fixture(8, AMPLE)];
    let (pool, matrices) = (Arc::clone(&parts[0].pool), parts.each_ref().map(|part| Arc::clone(&part.matrix)));
    let origin = Origin { connection: SocketAddr::from(([127, 0, 0, 1], 1)), is_anonymous: false };
    let shared = tokio::spawn(async move { Ok(pool.answer(origin, &matrices, &["q".into()]).await?.concat()) });
    assert_eq!(parts[0].next_pass(), 1);
    let refused = outcome(parts[0].send_query(2, b"other")).await;
    assert!(matches!(refused, Err(PoolError::Full(QueueFull { setting: "waiting_queries", .. }))), "{refused:?}");
    parts.iter().for_each(Fixture::finish_pass);
    assert_eq!(outcome(shared).await, Ok(b"qqq".to_vec()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invalid_query_does_not_affect_others_in_the_same_pass() {
    let fixture = fixture(8, AMPLE);
    let first = fixture.send_query(1, b"first");
    assert_eq!(fixture.next_pass(), 1);
    let (stray, other) = (fixture.send_query(1, b"stray"), fixture.send_query(2, b"other"));
    fixture.waiting(2).await;
    fixture.finish_pass();
    assert_eq!(fixture.next_pass(), 2);
    fixture.finish_pass();
    assert_eq!(outcome(first).await, Ok(b"first".to_vec()));
    assert_eq!(outcome(stray).await, Err(PoolError::Malformed));
    assert_eq!(outcome(other).await, Ok(b"other".to_vec()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_query_whose_caller_has_gone_is_not_answered() {
    let fixture = fixture(8, AMPLE);
    let first = fixture.send_query(1, b"first");
    assert_eq!(fixture.next_pass(), 1);
    let (gone, other) = (fixture.send_query(1, b"gone"), fixture.send_query(2, b"other"));
    fixture.waiting(2).await;
    gone.abort();
    fixture.waiting(1).await;
    fixture.finish_pass();
    assert_eq!(fixture.next_pass(), 1, "the other is alone");
    fixture.finish_pass();
    assert_eq!(outcome(first).await, Ok(b"first".to_vec()));
    assert_eq!(outcome(other).await, Ok(b"other".to_vec()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_query_beyond_a_bound_is_refused_at_once_and_accepted_later() {
    let fixture = fixture(8, Bounds { queries: 1, ..AMPLE });
    let first = fixture.send_query(1, b"first");
    assert_eq!(fixture.next_pass(), 1);
    let second = fixture.send_query(1, b"second");
    fixture.waiting(1).await;
    let refused = outcome(fixture.send_query(2, b"third")).await;
    assert!(matches!(refused, Err(PoolError::Full(QueueFull { setting: "waiting_queries", .. }))), "{refused:?}");
    fixture.finish_pass();
    assert_eq!(fixture.next_pass(), 1);
    let third = fixture.send_query(2, b"third");
    fixture.waiting(1).await;
    fixture.finish_pass();
    assert_eq!(fixture.next_pass(), 1);
    fixture.finish_pass();
    for (query_task, answer) in [(first, b"first".to_vec()), (second, b"second".to_vec()), (third, b"third".to_vec())] {
        assert_eq!(outcome(query_task).await, Ok(answer));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_panic_ends_one_pass_and_no_thread() {
    let fixture = fixture(8, AMPLE);
    for (query, expected) in [(&b"panic"[..], Err(PoolError::Panicked)), (b"after it", Ok(b"after it".to_vec()))] {
        let query_task = fixture.send_query(1, query);
        assert_eq!(fixture.next_pass(), 1);
        fixture.finish_pass();
        assert_eq!(outcome(query_task).await, expected);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn threads_end_with_the_service() {
    let Fixture { pool, .. } = fixture(8, AMPLE);
    let shared = Arc::downgrade(&pool.shared);
    drop(pool);
    let ended = async {
        while shared.strong_count() > 0 {
            tokio::task::yield_now().await;
        }
    };
    timeout(TIME_LIMIT, ended).await.expect("the threads end");
}
