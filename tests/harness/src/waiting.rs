//! Waiting for states: nothing in a test sleeps for a guessed time.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};

/// How long a test waits for a state. It is generous, because only a failing test waits that long.
pub const TIME_LIMIT: Duration = Duration::from_mins(1);

const PAUSE: Duration = Duration::from_millis(20);

/// Repeats `attempt` until it succeeds, and returns its result. After [`TIME_LIMIT`], returns its last error.
pub async fn eventually<T>(what: &str, attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    within(TIME_LIMIT, what, attempt).await
}

/// [`eventually`] with another time limit.
pub async fn within<T>(time_limit: Duration, what: &str, mut attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    let begun = Instant::now();
    loop {
        let left = time_limit.saturating_sub(begun.elapsed());
        // An attempt that hangs must not outlive the time limit.
        let outcome = match tokio::time::timeout(left.max(PAUSE), attempt()).await {
            Ok(outcome) => outcome,
            Err(elapsed) => Err(elapsed.into()),
        };
        match outcome {
            Ok(value) => return Ok(value),
            Err(error) if begun.elapsed() >= time_limit => {
                return Err(error).with_context(|| format!("timed out after {time_limit:?} waiting until {what}"));
            }
            Err(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}
