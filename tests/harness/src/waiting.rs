//! Waiting for states: nothing in a test sleeps for a guessed time.

use std::time::{Duration, Instant};

use anyhow::{Error, Result};

/// How long a test waits for a state. It is generous, because only a failing test waits that long.
pub const TIME_LIMIT: Duration = Duration::from_mins(1);

/// The pause between attempts is a fifth of the time waited so far, within these bounds. Attempts such as lookups and scrapes are
/// costly for unoptimised programs, and would take the processor from the work that the test waits for.
const MIN_PAUSE: Duration = Duration::from_millis(20);
const MAX_PAUSE: Duration = Duration::from_millis(200);

/// Repeats `attempt` until it succeeds, and returns its result. After [`TIME_LIMIT`], returns its last error.
pub async fn eventually<T>(what: &str, attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    within(TIME_LIMIT, what, attempt).await
}

/// [`eventually`] with another time limit.
pub async fn within<T>(time_limit: Duration, what: &str, mut attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    let (begun, mut last_error) = (Instant::now(), None::<Error>);
    loop {
        let left = time_limit.saturating_sub(begun.elapsed());
        // An attempt that hangs must not outlive the time limit.
        let error = match (tokio::time::timeout(left.max(MIN_PAUSE), attempt()).await, last_error) {
            (Ok(Ok(value)), _) => return Ok(value),
            (Ok(Err(error)), _) => error,
            (Err(_), Some(error)) => error.context("the last attempt was cut short, and the one before it failed"),
            (Err(elapsed), None) => elapsed.into(),
        };
        if begun.elapsed() >= time_limit {
            return Err(error.context(format!("timed out after {time_limit:?} waiting until {what}")));
        }
        last_error = Some(error);
        tokio::time::sleep((begun.elapsed() / 5).clamp(MIN_PAUSE, MAX_PAUSE)).await;
    }
}
