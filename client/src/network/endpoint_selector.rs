//! Decides which node to ask next and when to pause. Pure.

use std::time::Duration;

use super::Address;

/// How many new connections one call tries at once if the node behind its only address cannot serve it. A load balancer
/// with one such node in three leads to no other with a probability of 10^-12, and with two in three of 4 * 10^-5.
const MAX_RECONNECTIONS: u32 = 24;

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
    suggested: Vec<Address>,
    asked: Vec<Address>,
    retryable: bool,
    /// Whether a node in this pass said that it does not belong to a cluster.
    uninitialised: bool,
    /// Whether there is known to be a cluster, whatever a node that lost its disk says.
    cluster_exists: bool,
    reconnections: u32,
    pauses: u32,
    minimum_pause: Duration,
    /// Until the next progress, pauses may grow up to this, if it is more than usual.
    longest_pause: Duration,
}

impl EndpointSelector {
    pub(crate) fn new(backoff: Backoff) -> Self {
        Self {
            backoff,
            suggested: Vec::new(),
            asked: Vec::new(),
            retryable: false,
            uninitialised: false,
            cluster_exists: false,
            reconnections: 0,
            pauses: 0,
            minimum_pause: Duration::ZERO,
            longest_pause: Duration::ZERO,
        }
    }

    /// Returns the next step, given the nodes that could be asked, best first.
    pub(crate) fn step(&mut self, candidates: Vec<Address>, jitter: f64) -> Step {
        let suggested = std::mem::take(&mut self.suggested);
        match suggested.into_iter().chain(candidates).find(|address| !self.asked.contains(address)) {
            Some(address) => {
                self.asked.push(address.clone());
                Step::Ask(address)
            }
            None if !self.is_retryable() => Step::GiveUp,
            None => {
                let backoff = Backoff { longest: self.backoff.longest.max(self.longest_pause), ..self.backoff };
                let pause = backoff.pause(self.pauses, jitter).max(self.minimum_pause);
                self.asked.clear();
                self.retryable = false;
                self.uninitialised = false;
                self.pauses += 1;
                self.minimum_pause = Duration::ZERO;
                Step::Pause(pause)
            }
        }
    }

    /// Records that retrying may help.
    pub(crate) fn mark_retryable(&mut self) {
        self.retryable = true;
    }

    fn is_retryable(&self) -> bool {
        self.retryable || (self.uninitialised && self.cluster_exists)
    }

    /// Records that a node does not belong to a cluster, or that it forwarded the call to such a leader. If there is a
    /// cluster, that leader has lost its disk, and until the others notice, every node may give this answer.
    pub(crate) fn mark_uninitialised(&mut self) {
        self.uninitialised = true;
    }

    /// Asks the same address again without a pause, as a new connection may lead to another node.
    pub(crate) fn mark_reconnected(&mut self) {
        if self.reconnections < MAX_RECONNECTIONS {
            self.reconnections += 1;
            self.asked.clear();
        }
    }

    /// Records that there is a cluster to wait for.
    pub(crate) fn mark_cluster_exists(&mut self) {
        self.cluster_exists = true;
    }

    /// Adds nodes that a refusal recommended for the call. They are asked next.
    pub(crate) fn suggest(&mut self, addresses: impl IntoIterator<Item = Address>) {
        self.suggested.extend(addresses);
    }

    /// Sets the minimum pause before the next pass, as a refusal requested.
    pub(crate) fn pause_at_least(&mut self, pause: Duration) {
        self.minimum_pause = self.minimum_pause.max(pause);
    }

    pub(crate) fn allow_pauses_of(&mut self, pause: Duration) {
        self.longest_pause = pause;
    }

    /// Asks these nodes only after the next pause.
    pub(crate) fn postpone(&mut self, addresses: Vec<Address>) {
        self.asked.extend(addresses);
    }

    /// Starts over after progress, with the shortest pause.
    pub(crate) fn restart(&mut self) {
        *self = Self { cluster_exists: self.cluster_exists, ..Self::new(self.backoff) };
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
    fn a_suggested_node_comes_first_and_circular_suggestions_end_in_a_pause() {
        let mut selector = selector();
        assert_eq!(selector.step(addresses(&["a", "b", "c"]), 1.0), ask("a"));
        selector.mark_retryable();
        selector.suggest(addresses(&["c"]));
        assert_eq!(selector.step(addresses(&["a", "b", "c"]), 1.0), ask("c"));
        selector.suggest(addresses(&["a"]));
        assert_eq!(selector.step(addresses(&["a", "b", "c"]), 1.0), ask("b"));
        selector.suggest(addresses(&["c", "a"]));
        assert!(matches!(selector.step(addresses(&["a", "b", "c"]), 1.0), Step::Pause(_)));
    }

    #[test]
    fn a_call_gives_up_once_every_node_has_refused_it_for_good() {
        let mut selector = selector();
        assert_eq!(selector.step(addresses(&["a"]), 1.0), ask("a"));
        assert_eq!(selector.step(addresses(&["a"]), 1.0), Step::GiveUp);
    }

    #[test]
    fn a_call_gives_up_if_new_connections_lead_to_no_other_node() {
        let mut selector = selector();
        for _ in 0..=MAX_RECONNECTIONS {
            assert_eq!(selector.step(addresses(&["a"]), 1.0), ask("a"));
            selector.mark_reconnected();
        }
        assert_eq!(selector.step(addresses(&["a"]), 1.0), Step::GiveUp);
    }

    #[test]
    fn uninitialised_nodes_are_retried_only_if_a_cluster_is_known_to_exist() {
        let mut selector = selector();
        for name in ["a", "b"] {
            assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), ask(name));
            selector.mark_uninitialised();
        }
        assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), Step::GiveUp);
        selector.mark_cluster_exists();
        assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), Step::Pause(Duration::from_millis(10)));
    }

    #[test]
    fn a_known_cluster_is_retried_while_all_nodes_answer_uninitialised() {
        let mut selector = selector();
        selector.mark_cluster_exists();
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
        selector.mark_cluster_exists();
        assert_eq!(selector.step(addresses(&["a"]), 1.0), ask("a"));
        assert_eq!(selector.step(addresses(&["a"]), 1.0), Step::GiveUp);
    }

    #[test]
    fn one_uninitialised_node_does_not_end_a_call_that_another_may_answer() {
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
    fn a_pause_can_come_before_the_other_nodes() {
        let mut selector = selector();
        assert_eq!(selector.step(addresses(&["a", "b"]), 1.0), ask("a"));
        selector.mark_retryable();
        selector.postpone(addresses(&["a", "b"]));
        assert_eq!(selector.step(addresses(&["b", "a"]), 1.0), Step::Pause(Duration::from_millis(10)));
        assert_eq!(selector.step(addresses(&["b", "a"]), 1.0), ask("b"));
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
    fn jitter_shortens_a_pause_by_up_to_half() {
        let backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(1));
        assert_eq!(backoff.pause(1, 0.0), Duration::from_millis(50));
        assert_eq!(backoff.pause(1, 0.5), Duration::from_millis(75));
    }
}
