//! Keeps long computations off the threads that serve connections.

#[cfg(not(test))]
use tokio::task::spawn_blocking;

use crate::Error;
#[cfg(test)]
use crate::simulation::spawn_blocking;

/// Runs CPU-intensive work on a separate thread, so that it does not block connections.
pub(crate) async fn compute<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
    spawn_blocking(work).await.map_err(|error| Error::inconsistent("a computation", error.to_string()))
}

/// Like [`compute`], but stays on this thread if the work takes about a millisecond at most, since changing threads would add a
/// tenth to that. Only public sizes may decide which it is.
pub(crate) async fn compute_here_if<T: Send + 'static>(
    is_brief: bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Error> {
    if is_brief { Ok(work()) } else { compute(work).await }
}
