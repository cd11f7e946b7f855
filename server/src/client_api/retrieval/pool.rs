//! The threads that answer queries. One pass over a round's matrix answers several queries.
//!
//! ```text
//!  calls ──> queue, fair and bounded ──> threads ──> answers
//! ```
//!
//! If a thread is idle, it answers the queries of a call at once. Queries that arrive while all threads are
//! busy are answered together in the next pass. A pass over a large matrix also uses the cores of idle threads. The threads are
//! separate from the runtime's, so that a flood of queries does not hold up connections or file operations.

use std::{
    io,
    num::NonZeroUsize,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use bytes::Bytes;
use parking_lot::{Condvar, Mutex};
use silhouette_pir::QueryError;
use tokio::sync::oneshot;

use super::queue::{Bounds, FairQueue, Origin, QueueFull, QueuedQuery, Ticket};
use crate::{encoding::LoadedRound, telemetry::RetrievalMetrics};

/// A pass gives each of its threads at least this much of the matrix. That takes about a millisecond, which is far longer than
/// starting the thread.
const MIN_BYTES_PER_THREAD: u64 = 8 << 20;

/// The data that queries are answered from.
pub(super) trait Matrix: Send + Sync + 'static {
    /// The bytes that a pass reads.
    fn bytes(&self) -> u64;
    /// The length of each answer.
    fn answer_bytes(&self) -> u64;
    /// Answers all queries in one pass.
    fn answer_many(&self, queries: &[&[u8]], threads: NonZeroUsize) -> Vec<Result<Vec<u8>, QueryError>>;
}

/// The service refuses queries about a plain round, which has no table, before they wait.
impl Matrix for LoadedRound {
    fn bytes(&self) -> u64 {
        self.table().map_or(0, |table| table.shape.plan.matrix_bytes())
    }

    fn answer_bytes(&self) -> u64 {
        self.table().map_or(0, |table| table.shape.plan.answer_bytes())
    }

    fn answer_many(&self, queries: &[&[u8]], threads: NonZeroUsize) -> Vec<Result<Vec<u8>, QueryError>> {
        self.table().map_or_default(|table| table.database.answer_many_on(queries, threads))
    }
}

/// Why a query was not answered.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum PoolError {
    /// It is not a valid query.
    Malformed,
    /// Too many queries are waiting already.
    Full(QueueFull),
    /// The thread that was answering it panicked.
    Panicked,
}

/// Settings of the query threads.
#[derive(Debug, Clone, Copy)]
pub(super) struct PoolSettings {
    pub(super) threads: NonZeroUsize,
    /// Maximum number of queries per pass.
    pub(super) batch_queries: usize,
    /// How much may wait.
    pub(super) bounds: Bounds,
}

/// The threads that answer queries; they end when this is dropped.
pub(super) struct QueryPool<M> {
    shared: Arc<Shared<M>>,
}

struct Shared<M> {
    queue_state: Mutex<QueueState<M>>,
    arrived: Condvar,
    threads: usize,
    batch_queries: usize,
    metrics: RetrievalMetrics,
}

struct QueueState<M> {
    queue: FairQueue<Query<M>>,
    /// The threads of all running passes.
    busy_threads: usize,
    speed: Speed,
    closed: bool,
}

/// How fast a thread has recently been. Passes weigh by their work, so that one large matrix counts more than many small ones.
#[derive(Debug)]
struct Speed {
    /// Bytes of matrices times queries.
    work: f64,
    seconds: f64,
}

impl Speed {
    /// Until the first passes: 2 GB/s, which a slow core reaches.
    const ASSUMED: Self = Self { work: 2e7, seconds: 0.01 };
    /// The weight that earlier passes keep after each new one.
    const DECAY: f64 = 0.875;

    fn observe(&mut self, work: u64, time: Duration) {
        if work > 0 {
            self.work = self.work * Self::DECAY + work as f64;
            self.seconds = self.seconds * Self::DECAY + time.as_secs_f64();
        }
    }

    /// The work that this many threads do per second.
    fn of(&self, threads: usize) -> f64 {
        self.work / self.seconds * threads as f64
    }
}

/// A query, and the channel for its answer.
struct Query<M> {
    matrix: Arc<M>,
    bytes: Bytes,
    reply: oneshot::Sender<Result<Vec<u8>, QueryError>>,
}

impl<M: Matrix> QueuedQuery for Query<M> {
    fn bytes(&self) -> u64 {
        self.matrix.answer_bytes().max(self.bytes.len() as u64)
    }

    fn work(&self) -> u64 {
        self.matrix.bytes()
    }

    fn can_share_pass(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.matrix, &other.matrix)
    }
}

impl<M: Matrix> QueryPool<M> {
    pub(super) fn start(settings: PoolSettings, metrics: RetrievalMetrics) -> io::Result<Self> {
        let PoolSettings { threads, batch_queries, bounds } = settings;
        let (queue, threads) = (FairQueue::new(bounds, batch_queries), threads.get());
        let queue_state = Mutex::new(QueueState { queue, busy_threads: 0, speed: Speed::ASSUMED, closed: false });
        let shared = Arc::new(Shared { queue_state, arrived: Condvar::new(), threads, batch_queries, metrics });
        // Created first, so that threads that have started end again if another one fails to start.
        let pool = Self { shared: Arc::clone(&shared) };
        for _ in 0..threads {
            let shared = Arc::clone(&shared);
            thread::Builder::new().name("query".to_owned()).spawn(move || shared.work())?;
        }
        Ok(pool)
    }

    /// Refuses to begin a lookup whose queries would probably find no room.
    pub(super) fn admit_lookup(&self, origin: Origin) -> Result<(), QueueFull> {
        let QueueState { queue, speed, .. } = &mut *self.shared.queue_state.lock();
        let admitted = queue.admit_lookup(origin, speed.of(self.shared.threads));
        admitted.inspect_err(|full| self.shared.metrics.refuse(full.setting))
    }

    /// Waits for the answers to the queries of one call: all those of the first matrix, then those of the next. If the caller
    /// stops waiting, they leave the queue.
    pub(super) async fn answer(
        &self,
        origin: Origin,
        matrices: &[Arc<M>],
        queries: &[Bytes],
    ) -> Result<Vec<Vec<u8>>, PoolError> {
        let arrived = Instant::now();
        let (mut entries, mut replies) = (Vec::new(), Vec::new());
        for matrix in matrices {
            for bytes in queries {
                let (reply, answer) = oneshot::channel();
                entries.push(Query { matrix: Arc::clone(matrix), bytes: bytes.clone(), reply });
                replies.push(answer);
            }
        }
        let passes = matrices.len() * queries.len().div_ceil(self.shared.batch_queries);
        let _waiter = Waiter { shared: &*self.shared, ticket: self.shared.put(origin, entries, passes)? };
        let mut answers = Vec::with_capacity(replies.len());
        for answer in replies {
            answers.push(answer.await.map_err(|_| PoolError::Panicked)?.map_err(|_| PoolError::Malformed)?);
            self.shared.metrics.observe_query(arrived.elapsed());
        }
        Ok(answers)
    }
}

impl<M> Drop for QueryPool<M> {
    fn drop(&mut self) {
        self.shared.queue_state.lock().closed = true;
        self.shared.arrived.notify_all();
    }
}

impl<M: Matrix> Shared<M> {
    fn put(&self, origin: Origin, queries: Vec<Query<M>>, passes: usize) -> Result<Ticket, PoolError> {
        let mut queue_state = self.queue_state.lock();
        let speed = queue_state.speed.of(self.threads);
        let ticket = queue_state.queue.push(origin, queries, speed).map_err(|full| {
            self.metrics.refuse(full.setting);
            PoolError::Full(full)
        })?;
        self.metrics.set_waiting(queue_state.queue.len());
        drop(queue_state);
        for _ in 0..passes {
            self.arrived.notify_one();
        }
        Ok(ticket)
    }

    fn withdraw(&self, ticket: Ticket) {
        let mut queue_state = self.queue_state.lock();
        let queries = queue_state.queue.remove(ticket);
        self.metrics.set_waiting(queue_state.queue.len());
        drop(queue_state);
        drop(queries);
    }

    /// The queries of the next pass, and its number of threads; `None` once the pool is closed.
    fn begin_pass(&self) -> Option<(Vec<Query<M>>, NonZeroUsize)> {
        let mut queue_state = self.queue_state.lock();
        while !queue_state.closed && queue_state.queue.len() == 0 {
            self.arrived.wait(&mut queue_state);
        }
        let batch = queue_state.queue.take();
        let waiting = queue_state.queue.len();
        self.metrics.set_waiting(waiting);
        // The passes that are waiting get their share of the idle threads, too.
        let idle = self.threads.saturating_sub(queue_state.busy_threads) / (1 + waiting.div_ceil(self.batch_queries));
        let useful = (batch.first()?.matrix.bytes() / MIN_BYTES_PER_THREAD) as usize;
        let threads = NonZeroUsize::new(idle.min(useful)).unwrap_or(NonZeroUsize::MIN);
        queue_state.busy_threads += threads.get();
        Some((batch, threads))
    }

    fn end_pass(&self, threads: NonZeroUsize, work: u64, duration: Duration) {
        let mut queue_state = self.queue_state.lock();
        queue_state.busy_threads -= threads.get();
        queue_state.speed.observe(work, duration * threads.get() as u32);
    }

    /// Answers queries until the pool is closed.
    fn work(&self) {
        while let Some((batch, threads)) = self.begin_pass() {
            let matrix = Arc::clone(&batch[0].matrix);
            let queries: Vec<&[u8]> = batch.iter().map(|query| &*query.bytes).collect();
            self.metrics.observe_batch(queries.len());
            let begun = Instant::now();
            let answers = catch_unwind(AssertUnwindSafe(|| matrix.answer_many(&queries, threads)));
            let duration = begun.elapsed();
            // Invalid queries take no time, so they would make the server seem faster than it is.
            let answered = answers.iter().flatten().flatten().count() as u64;
            self.end_pass(threads, answered * matrix.bytes(), duration);
            // The panic hook has logged the panic itself. The callers notice that their reply channels were dropped.
            let Ok(answers) = answers else { continue };
            self.metrics.observe_pass(duration);
            for (query, answer) in batch.into_iter().zip(answers) {
                // The caller may have stopped waiting.
                query.reply.send(answer).ok();
            }
        }
    }
}

/// A caller that waits for answers. Dropping it removes their queries from the queue.
struct Waiter<'a, M: Matrix> {
    shared: &'a Shared<M>,
    ticket: Ticket,
}

impl<M: Matrix> Drop for Waiter<'_, M> {
    fn drop(&mut self) {
        self.shared.withdraw(self.ticket);
    }
}

#[cfg(test)]
mod tests;
