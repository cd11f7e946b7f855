//! How many queries a lookup has in flight: few at first, and more while answers are quick. Pure.
//!
//! On a slow link, large calls would all take longer than an attempt may, and none would ever finish.

use std::time::Duration;

/// An answer within this time doubles the window, and one after more than [`SLOW`] halves it. Neither includes the time
/// that a server may take to compute it.
const QUICK: Duration = Duration::from_millis(500);
const SLOW: Duration = Duration::from_secs(2);

/// A number of queries. They share one call as far as they can, since a server answers those in one pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Window {
    queries: usize,
    most_per_call: usize,
    most_calls: usize,
}

impl Window {
    pub(super) fn new(queries: usize, most_per_call: usize, most_calls: usize) -> Self {
        Self { queries: queries.clamp(1, most_per_call.saturating_mul(most_calls)), most_per_call, most_calls }
    }

    pub(super) const fn queries(&self) -> usize {
        self.queries
    }

    /// The number of queries for the next call.
    pub(super) fn per_call(&self) -> usize {
        self.queries.min(self.most_per_call)
    }

    /// Whether calls have as many queries as they can.
    pub(super) const fn has_full_calls(&self) -> bool {
        self.queries >= self.most_per_call
    }

    /// The number of calls that may be in flight.
    pub(super) fn calls(&self) -> usize {
        self.queries / self.per_call()
    }

    /// The window after a call that took this long, apart from its computation.
    pub(super) fn after(self, time: Duration) -> Self {
        let queries = match time {
            _ if time <= QUICK => self.queries.saturating_mul(2),
            _ if time <= SLOW => self.queries,
            _ => self.queries / 2,
        };
        Self::new(queries, self.most_per_call, self.most_calls)
    }
}

#[cfg(test)]
mod tests {
    use std::iter::successors;

    use super::*;

    /// The calls and their sizes on a link that takes this long for each query.
    fn windows(first: usize, per_query: Duration) -> Vec<(usize, usize)> {
        let next = |window: &Window| Some(window.after(per_query * window.queries() as u32));
        let windows = successors(Some(Window::new(first, 8, 4)), next);
        windows.take(7).map(|window| (window.calls(), window.per_call())).collect()
    }

    #[test]
    fn calls_grow_to_their_full_size_before_they_overlap() {
        assert_eq!(windows(0, Duration::from_millis(1)), [(1, 1), (1, 2), (1, 4), (1, 8), (2, 8), (4, 8), (4, 8)]);
    }

    #[test]
    fn calls_stay_small_on_a_slow_link_and_shrink_on_one_that_has_become_slow() {
        let per_query = Duration::from_millis(300);
        assert_eq!(windows(1, per_query)[1..], [(1, 2); 6]);
        assert_eq!(windows(1_000, per_query)[..5], [(4, 8), (2, 8), (1, 8), (1, 4), (1, 4)]);
        assert_eq!(windows(1, Duration::from_secs(9)), [(1, 1); 7]);
    }
}
