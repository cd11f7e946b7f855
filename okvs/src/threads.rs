//! Divides work among threads, of which the caller's is the first.

use std::{panic::resume_unwind, thread};

/// Calls `work` with all shares at the same time, and returns the results in their order.
///
/// The caller's thread takes the first share. So work with a single share starts no thread, which would cost a small round
/// more than the work itself.
pub fn in_parallel<S: Send, R: Send>(shares: impl IntoIterator<Item = S>, work: impl Fn(S) -> R + Sync) -> Vec<R> {
    let (mut shares, work) = (shares.into_iter(), &work);
    let Some(own) = shares.next() else { return Vec::new() };
    thread::scope(|scope| {
        let others: Vec<_> = shares.map(|share| scope.spawn(move || work(share))).collect();
        let mut results = vec![work(own)];
        results.extend(others.into_iter().map(|other| other.join().unwrap_or_else(|panic| resume_unwind(panic))));
        results
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn all_shares_run_at_once_and_only_the_first_on_the_callers_thread() {
        let (caller, all_have_begun) = (thread::current().id(), Barrier::new(3));
        let work = |share| {
            all_have_begun.wait();
            (share, thread::current().id() == caller)
        };
        assert_eq!(in_parallel(0..3, work), [(0, true), (1, false), (2, false)]);
        assert_eq!(in_parallel(0..0, work), []);
    }
}
