//! Who gets memory when, and which tables make room.

use std::{pin::pin, time::Duration};

use futures::{FutureExt as _, future::join_all};
use tokio::{task::yield_now, time::timeout};

use super::*;
use crate::encoding::fixture::round_of;

/// A pool whose sizes are multiples of one table's: a budget of 16, of which indexes and small jobs get 2 each.
struct Tables {
    pool: Pool,
    size: u64,
}

const fn uid(round: u8) -> RoundUid {
    RoundUid([round; 16])
}

impl Tables {
    fn new() -> Self {
        let size = round_of(uid(0), 0).memory_bytes();
        Self { pool: Pool::new(MemoryShares { budget_bytes: 16 * size }), size }
    }

    /// The permit for a job of this many tables, unless it has to wait.
    fn try_job(&self, tables: u64) -> Option<Permit> {
        self.pool.acquire(tables * self.size).now_or_never().map(|permit| permit.expect("it is within the budget"))
    }

    /// Caches the tables of these rounds, as small jobs do.
    fn fill(&self, rounds: impl IntoIterator<Item = u8>) {
        for round in rounds {
            self.pool.insert(Arc::new(round_of(uid(round), round)), self.try_job(1).expect("a small job"));
        }
    }

    fn cached(&self) -> Vec<u8> {
        let mut rounds: Vec<_> = self.pool.cache.lock().tables().map(|table| table.uid().0[0]).collect();
        rounds.sort_unstable();
        rounds
    }
}

#[tokio::test]
async fn the_least_recently_used_tables_make_room_and_no_more() {
    let tables = Tables::new();
    tables.fill(1..=12);
    tables.pool.get(&round_of(uid(1), 1).held()).expect("it is cached");
    tables.fill([13]);
    let _job = tables.try_job(7).expect("tables make room");
    assert_eq!(tables.cached(), [1, 10, 11, 12, 13]);
}

#[tokio::test]
async fn a_table_of_other_files_is_not_returned() {
    let tables = Tables::new();
    tables.fill([1]);
    assert!(tables.pool.get(&round_of(uid(1), 2).held()).is_none());
}

#[tokio::test]
async fn an_evicted_table_counts_until_its_last_query_has_ended() {
    let tables = Tables::new();
    tables.fill(1..=5);
    let queries: Vec<_> = tables.pool.cache.lock().tables().cloned().collect();
    let mut job = pin!(tables.pool.acquire(10 * tables.size));
    assert!(job.as_mut().now_or_never().is_none() && tables.pool.is_awaited());
    drop(queries);
    assert!(job.await.is_ok() && !tables.pool.is_awaited());
}

#[tokio::test]
async fn large_jobs_go_in_order_and_small_ones_never_wait_for_them() {
    let tables = Tables::new();
    let running = tables.try_job(8).expect("the pool is empty");
    let mut next = pin!(tables.pool.acquire(8 * tables.size));
    assert!(next.as_mut().now_or_never().is_none());
    assert!(tables.try_job(2).is_none(), "it would fit, but must not overtake");
    tables.fill(1..=20);
    drop(running);
    assert!(next.await.is_ok());
}

#[tokio::test]
async fn a_job_above_the_pool_runs_alone_and_one_above_the_budget_holds_up_nobody() {
    let tables = Tables::new();
    assert!(tables.pool.acquire(16 * tables.size + 1).await.is_err());
    let other = tables.try_job(3).expect("the pool is empty");
    assert!(tables.try_job(16).is_none());
    drop(other);
    let _alone = tables.try_job(16).expect("no other job runs");
    assert!(tables.try_job(2).is_none());
}

#[tokio::test]
async fn lists_are_evicted_only_for_a_job_that_cannot_fit_beside_them() {
    let tables = Tables::new();
    tables.pool.set_lists(&[uid(1), uid(2), uid(3)]);
    tables.fill(1..=30);
    drop(tables.try_job(13).expect("other tables make room"));
    assert_eq!(tables.cached(), [1, 2, 3, 29, 30]);
    let wanted = [uid(1)];
    let _wanted = tables.pool.want(&wanted);
    drop(tables.try_job(15).expect("lists make room"));
    assert_eq!(tables.cached(), [1, 29, 30]);
}

#[tokio::test]
async fn the_records_of_rounds_take_their_memory_from_the_cache() {
    let tables = Tables::new();
    tables.pool.set_round_count((8 * tables.size / crate::state::RECORD_BYTES) as usize);
    tables.fill(1..=12);
    assert_eq!(tables.cached(), [9, 10, 11, 12]);
}

#[tokio::test]
async fn random_jobs_all_finish_within_the_budget() {
    let (tables, mut random) = (Tables::new(), fastrand::Rng::with_seed(silhouette_fuzz::next_seed()));
    tables.pool.set_lists(&[uid(0), uid(1)]);
    let job = async |size: u64, round: u8, pauses: u8| {
        let permit = tables.pool.acquire(size * tables.size).await.expect("it is within the budget");
        let limit = tables.pool.shares.budget_bytes + 2 * tables.pool.shares.small_jobs_bytes();
        assert!(tables.pool.usage.bytes() <= limit, "{} of {limit} bytes", tables.pool.usage.bytes());
        for _ in 0..pauses {
            yield_now().await;
        }
        let table = Arc::new(round_of(uid(round), round));
        tables.pool.insert(Arc::clone(&table), permit);
        // A query still uses it.
        yield_now().await;
    };
    let jobs = (0..200).map(|_| job(random.u64(1..=16), random.u8(..30), random.u8(..5)));
    timeout(Duration::from_mins(2), join_all(jobs)).await.expect("no job waits for ever");
}
