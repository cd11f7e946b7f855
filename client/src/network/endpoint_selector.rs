//! Decides which node to ask next and when to pause. Pure.

use std::time::Duration;

use super::Address;

/// The next step of a call.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Ask this node.
    Ask(Address),
    /// Every node was asked: wait before asking them again.
    Pause(Duration),
    /// Every node was asked, and retrying would not help.
    GiveUp,
}

/// The order in which one call asks nodes: each at most once per pass, and first those that a refusal recommended.
#[derive(Debug)]
pub(crate) struct EndpointSelector {
    backoff: Backoff,
    directed: Vec<Address>,
    asked: Vec<Address>,
    retryable: bool,
    /// Whether a node in this pass said that it does not belong to a cluster.
    uninitialised: bool,
    /// Whether there is known to be a cluster, whatever a node that lost its disk says.
    founded: bool,
    pauses: u32,
    at_least: Duration,
}

impl EndpointSelector {
    pub(crate) fn new(backoff: Backoff) -> Self {
        Self {
            backoff,
            directed: Vec::new(),
            asked: Vec::new(),
            retryable: false,
            uninitialised: false,
            founded: false,
            pauses: 0,
            at_least: Duration::ZERO,
        }
    }

    /// Returns the next step, given the nodes that could be asked, best first.
    pub(crate) fn step(&mut self, candidates: Vec<Address>, jitter: f64) -> Step {
        let directed = std::mem::take(&mut self.directed);
        match directed.into_iter().chain(candidates).find(|address| !self.asked.contains(address)) {
            Some(address) => {
                self.asked.push(address.clone());
                Step::Ask(address)
            }
            None if !self.is_retryable() => Step::GiveUp,
            None => {
                let pause = self.backoff.pause(self.pauses, jitter).max(self.at_least);
                self.asked.clear();
                self.retryable = false;
                self.uninitialised = false;
                self.pauses += 1;
                self.at_least = Duration::ZERO;
                Step::Pause(pause)
            }
        }
    }

    /// Records that retrying may help.
    pub(crate) fn mark_retryable(&mut self) {
        self.retryable = true;
    }

    fn is_retryable(&self) -> bool {
        self.retryable || (self.uninitialised && self.founded)
    }

    /// Records that a node does not belong to a cluster, or that it forwarded the call to such a leader. If there is a
    /// cluster, that leader has lost its disk, and until the others notice, every node may give this answer.
    pub(crate) fn mark_uninitialised(&mut self) {
        self.uninitialised = true;
    }

    /// Records that there is a cluster to wait for.
    pub(crate) fn founded(&mut self) {
        self.founded = true;
    }

    /// Adds nodes that a refusal recommended for the call. They are asked next.
    pub(crate) fn direct(&mut self, addresses: impl IntoIterator<Item = Address>) {
        self.directed.extend(addresses);
    }

    /// Sets the minimum pause before the next pass, as a refusal requested.
    pub(crate) fn pause_at_least(&mut self, pause: Duration) {
        self.at_least = self.at_least.max(pause);
    }

    /// Starts over after progress, with the shortest pause.
    pub(crate) fn restart(&mut self) {
        *self = Self { founded: self.founded, ..Self::new(self.backoff) };
    }
}

/// Pauses that double from a first to a longest one.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Backoff {
    first: Duration,
    longest: Duration,
}

impl Backoff {
    pub(crate) const fn new(first: Duration, longest: Duration) -> Self {
        Self { first, longest }
    }

    /// The pause after `pauses` others, shortened by up to half: the full pause at jitter 1, half of it at jitter 0.
    pub(crate) fn pause(&self, pauses: u32, jitter: f64) -> Duration {
        let doubled = self.first.saturating_mul(1_u32.checked_shl(pauses).unwrap_or(u32::MAX));
        doubled.min(self.longest).mul_f64(0.5 + jitter.clamp(0.0, 1.0) / 2.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addresses(names: &[&str]) -> Vec<Address> {
        names.iter().map(|name| format!("{name}:1").parse().expect("an address")).collect()
    }

    fn selector() -> EndpointSelector {
        EndpointSelector::new(Backoff::new(Duration::from_millis(10), Duration::from_millis(40)))
    }

    fn ask(name: &str) -> Step {
        Step::Ask(addresses(&[name]).remove(0))
    }

    #[test]
    fn every_node_is_asked_once_before_a_pause_and_pauses_grow() {
        let mut selector = selector();
        for pause in [10, 20, 40, 40] {
            assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), ask("a"));
            selector.mark_retryable();
            assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), ask("b"));
            assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), Step::Pause(Duration::from_millis(pause)));
        }
    }

    #[test]
    fn a_node_that_was_named_comes_first_and_a_circle_ends_in_a_pause() {
        let mut selector = selector();
        assert_eq!(selector.step(addresses(&["a", "b", "c"]), 1.0), ask("a"));
        selector.mark_retryable();
        selector.direct(addresses(&["c"]));
        assert_eq!(selector.step(addresses(&["a", "b", "c"]), 1.0), ask("c"));
        selector.direct(addresses(&["a"]));
        assert_eq!(selector.step(addresses(&["a", "b", "c"]), 1.0), ask("b"));
        selector.direct(addresses(&["c", "a"]));
        assert!(matches!(selector.step(addresses(&["a", "b", "c"]), 1.0), Step::Pause(_)));
    }

    #[test]
    fn it_ends_once_every_node_has_refused_for_reasons_of_its_own() {
        let mut selector = selector();
        assert_eq!(selector.step(addresses(&["a"]), 1.0), ask("a"));
        assert_eq!(selector.step(addresses(&["a"]), 1.0), Step::GiveUp);
    }

    #[test]
    fn nodes_without_a_cluster_are_given_up_unless_there_is_one() {
        let mut selector = selector();
        for name in ["a", "b"] {
            assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), ask(name));
            selector.mark_uninitialised();
        }
        assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), Step::GiveUp);
        selector.founded();
        assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), Step::Pause(Duration::from_millis(10)));
    }

    #[test]
    fn a_cluster_is_waited_for_however_often_all_its_nodes_say_that_there_is_none() {
        let mut selector = selector();
        selector.founded();
        selector.restart();
        for pause in [10, 20, 40] {
            assert_eq!(selector.step(addresses(&["a"]), 1.0), ask("a"));
            selector.mark_uninitialised();
            assert_eq!(selector.step(addresses(&["a"]), 1.0), Step::Pause(Duration::from_millis(pause)));
        }
    }

    #[test]
    fn a_cluster_is_not_waited_for_when_all_its_nodes_refuse_for_other_reasons() {
        let mut selector = selector();
        selector.founded();
        assert_eq!(selector.step(addresses(&["a"]), 1.0), ask("a"));
        assert_eq!(selector.step(addresses(&["a"]), 1.0), Step::GiveUp);
    }

    #[test]
    fn one_node_without_a_cluster_ends_nothing_while_another_may_answer() {
        let mut selector = selector();
        for _ in 0..3 {
            assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), ask("a"));
            selector.mark_uninitialised();
            assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), ask("b"));
            selector.mark_retryable();
            assert!(matches!(selector.step(addresses(&["a", "b"]), 1.0), Step::Pause(_)));
        }
    }

    #[test]
    fn a_pause_is_as_long_as_a_server_asks() {
        let mut selector = selector();
        selector.step(addresses(&["a"]), 1.0);
        selector.mark_retryable();
        selector.pause_at_least(Duration::from_secs(3));
        assert_eq!(selector.step(addresses(&["a"]), 1.0), Step::Pause(Duration::from_secs(3)));
    }

    #[test]
    fn progress_restarts_the_selection() {
        let mut selector = selector();
        selector.step(addresses(&["a"]), 1.0);
        selector.restart();
        assert_eq!(selector.step(addresses(&["a"]), 1.0), ask("a"));
    }

    #[test]
    fn pauses_double_up_to_the_longest() {
        let backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));
        let pauses: Vec<_> = [0, 1, 4, 5, 31, 32, u32::MAX].map(|n| backoff.pause(n, 1.0).as_millis()).into();
        assert_eq!(pauses, [50, 100, 800, 1_000, 1_000, 1_000, 1_000]);
    }

    #[test]
    fn jitter_takes_up_to_a_half() {
        let backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));
        assert_eq!(backoff.pause(1, 0.0), Duration::from_millis(50));
        assert_eq!(backoff.pause(1, 0.5), Duration::from_millis(75));
    }
}
