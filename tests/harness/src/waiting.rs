//! Waiting for states: nothing in a test sleeps for a guessed time.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};

/// How long any state may take to come about. Generous: it only bounds how long a broken system is watched.
pub const TIME_LIMIT: Duration = Duration::from_mins(1);

const PAUSE: Duration = Duration::from_millis(20);

/// Repeats `attempt` until it succeeds, and returns what it gave; its last error after [`TIME_LIMIT`].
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
                return Err(error).with_context(|| format!("within {time_limit:?} it did not happen that {what}"));
            }
            Err(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}
