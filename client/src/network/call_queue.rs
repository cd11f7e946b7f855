//! Limits how many of a client's changes are under way at once.
//!
//! A program may begin thousands of publications together. If they were all sent, the nodes would refuse most of them, and the
//! others would time out behind each other. So they wait here, in the order of their arrival.

use std::{pin::pin, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, timeout},
};

/// Enough calls to fill a leader's commits. Two queues take half of what a node allows for one connection, which leaves room for lookups.
const CONCURRENT_CALLS: usize = 64;

#[derive(Debug)]
pub(super) struct CallQueue {
    permits: Arc<Semaphore>,
    /// When one of its calls last made progress.
    progressed_at: Mutex<Instant>,
}

impl Default for CallQueue {
    fn default() -> Self {
        Self { permits: Arc::new(Semaphore::new(CONCURRENT_CALLS)), progressed_at: Mutex::new(Instant::now()) }
    }
}

impl CallQueue {
    /// Waits for a call's turn. Returns its permit, and for how long the queue kept moving while it waited; that time does not count
    /// towards the call's timeout. Returns `None` if the queue stands still for `time_limit`.
    pub(super) async fn acquire(&self, time_limit: Duration) -> Option<(OwnedSemaphorePermit, Duration)> {
        let (begun, mut permit) = (Instant::now(), pin!(Arc::clone(&self.permits).acquire_owned()));
        let moving_time = || self.progressed_at.lock().saturating_duration_since(begun);
        loop {
            let left = time_limit.saturating_add(moving_time()).checked_sub(begun.elapsed());
            if let Ok(permit) = timeout(left.filter(|left| !left.is_zero())?, &mut permit).await {
                return Some((permit.expect("it is never closed"), moving_time()));
            }
        }
    }

    pub(super) fn note_progress(&self) {
        *self.progressed_at.lock() = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use tokio::time::sleep;

    use super::*;

    const TIME_LIMIT: Duration = Duration::from_secs(30);
    const CALL_TIME: Duration = Duration::from_secs(20);

    /// Makes four times as many calls as may be under way, and returns the time with which each was credited.
    async fn burst(are_answered: bool) -> Vec<Option<Duration>> {
        let queue = CallQueue::default();
        let call = async |_| {
            let (_permit, credit) = queue.acquire(TIME_LIMIT).await?;
            sleep(CALL_TIME).await;
            if are_answered {
                queue.note_progress();
            }
            Some(credit)
        };
        join_all((0..4 * CONCURRENT_CALLS).map(call)).await.into_iter().step_by(CONCURRENT_CALLS).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_outwaits_its_timeout_while_those_before_it_are_answered() {
        assert_eq!(burst(true).await, [0, 1, 2, 3].map(|calls| Some(calls * CALL_TIME)));
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_calls_time_out_together_if_none_is_answered() {
        assert_eq!(burst(false).await, [Some(Duration::ZERO), Some(Duration::ZERO), None, None]);
    }
}
