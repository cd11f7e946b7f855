//! Keeps track of the nodes that a client knows, with their connections and health.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::{Address, Link};

/// How long a node that cannot serve calls, for example because it is overloaded, is asked only after those that can.
const PENALTY: Duration = Duration::from_secs(5);
/// The pause between health checks of a node that has failed.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// How long a failure is taken to last. Health checks renew it while the client makes calls.
const FAILURE_MEMORY: Duration = Duration::from_secs(10);
/// The shortest time between new connections that only serve to reach another server behind a load balancer.
const RECONNECTION_INTERVAL: Duration = Duration::from_secs(1);
/// How often the list of members is refreshed while there are no failures.
const REFRESH_INTERVAL: Duration = Duration::from_secs(30);
/// How often the list of members is refreshed after a failure.
const REFRESH_INTERVAL_AFTER_FAILURE: Duration = Duration::from_secs(1);

/// Nodes by address: the endpoints that the user passed, and the members that these listed.
#[derive(Debug)]
pub(crate) struct Directory {
    inner: Mutex<Inner>,
}

#[derive(Debug)]
struct Inner {
    nodes: Vec<Node>,
    leader: Option<Address>,
    /// These advance to spread calls and lookups over the nodes. With one counter, regular calls could make lookups skip nodes.
    call_turn: usize,
    lookup_turn: usize,
    reconnected: Option<Instant>,
    refreshed: Option<Instant>,
    /// Whether a node has ever listed the cluster's members.
    knows_members: bool,
    failed_since: bool,
    /// Whether a server has refused to list the members since they were last listed.
    members_withheld: bool,
}

#[derive(Debug)]
struct Node {
    address: Address,
    endpoint: bool,
    link: Option<Arc<Link>>,
    refused: Option<Instant>,
    /// Present from a failure until the node answers again.
    outage: Option<Outage>,
    /// The series in which its last answer to a query without a key was invalid.
    spoilt_series: BTreeSet<String>,
}

#[derive(Debug, Clone, Copy)]
struct Outage {
    last_failure: Instant,
    /// The pause from then until the next health check.
    probe_after: Duration,
}

impl Node {
    fn new(address: Address, endpoint: bool) -> Self {
        Self { address, endpoint, link: None, refused: None, outage: None, spoilt_series: BTreeSet::new() }
    }

    /// Lower is better.
    fn rank(&self, now: Instant) -> (bool, bool, bool) {
        let has_refused = self.refused.is_some_and(|refused| now.duration_since(refused) < PENALTY);
        // Invalid answers are worst, since a lookup that gets one must not try again.
        (!self.spoilt_series.is_empty(), self.outage.is_some(), has_refused)
    }

    fn fail(&mut self, now: Instant) {
        self.link = None;
        self.outage = Some(Outage { last_failure: now, probe_after: PROBE_INTERVAL });
    }
}

impl Directory {
    /// Creates a directory of the endpoints. Calls begin with the `turn`-th.
    pub(crate) fn new(endpoints: Vec<Address>, turn: usize) -> Self {
        let mut nodes: Vec<Node> = Vec::new();
        for address in endpoints {
            if nodes.iter().all(|node| node.address != address) {
                nodes.push(Node::new(address, true));
            }
        }
        let inner = Inner {
            nodes,
            leader: None,
            call_turn: turn,
            lookup_turn: turn,
            reconnected: None,
            refreshed: None,
            knows_members: false,
            failed_since: false,
            members_withheld: false,
        };
        Self { inner: Mutex::new(inner) }
    }

    /// The turn of the next call that belongs to no lookup.
    pub(super) fn next_call(&self) -> usize {
        advance(&mut self.inner.lock().call_turn)
    }

    /// The turn of the next lookup.
    pub(super) fn next_lookup(&self) -> usize {
        advance(&mut self.inner.lock().lookup_turn)
    }

    /// All nodes, best first: the leader if it is preferred, then the others, those that have refused, those that have failed,
    /// and those that spoil their answers. Equally good nodes take turns.
    pub(super) fn candidates(&self, turn: usize, prefer_leader: bool, now: Instant) -> Vec<Address> {
        let inner = self.inner.lock();
        let leader = inner.leader.as_ref().filter(|_| prefer_leader);
        let rank = |node: &&Node| (node.rank(now), Some(&node.address) != leader);
        let mut nodes: Vec<&Node> = inner.nodes.iter().collect();
        nodes.sort_by_key(rank);
        for equals in nodes.chunk_by_mut(|one, other| rank(one) == rank(other)) {
            equals.rotate_left(turn % equals.len());
        }
        nodes.into_iter().map(|node| node.address.clone()).collect()
    }

    /// The endpoints that the user passed.
    pub(crate) fn endpoints(&self) -> Vec<Address> {
        self.inner.lock().nodes.iter().filter(|node| node.endpoint).map(|node| node.address.clone()).collect()
    }

    /// All nodes, in the order in which they were discovered.
    pub(crate) fn addresses(&self) -> Vec<Address> {
        self.inner.lock().nodes.iter().map(|node| node.address.clone()).collect()
    }

    /// The same without those that have recently not answered.
    pub(crate) fn reachable(&self, now: Instant) -> Vec<Address> {
        let is_reachable =
            |node: &&Node| node.outage.is_none_or(|outage| now.duration_since(outage.last_failure) >= FAILURE_MEMORY);
        self.inner.lock().nodes.iter().filter(is_reachable).map(|node| node.address.clone()).collect()
    }

    /// The last known leader.
    pub(crate) fn leader(&self) -> Option<Address> {
        self.inner.lock().leader.clone()
    }

    /// Whether a node has ever listed the cluster's members, which means that there is a cluster.
    pub(crate) fn knows_members(&self) -> bool {
        self.inner.lock().knows_members
    }

    /// Whether no server has listed the members yet, and none has refused to.
    pub(super) fn may_learn_members(&self) -> bool {
        let inner = self.inner.lock();
        !inner.knows_members && !inner.members_withheld
    }

    /// Records the leader that a node has named.
    pub(crate) fn set_leader(&self, leader: &Address) {
        let mut inner = self.inner.lock();
        inner.node(leader);
        inner.leader = Some(leader.clone());
    }

    /// Records the cluster's members. Nodes that are neither members nor endpoints are removed.
    pub(crate) fn set_members(&self, members: &[Address], leader: Option<Address>, now: Instant) {
        let mut inner = self.inner.lock();
        inner.nodes.retain(|node| node.endpoint || members.contains(&node.address));
        for member in members {
            inner.node(member);
        }
        inner.leader = leader.filter(|leader| members.contains(leader));
        inner.refreshed = Some(now);
        inner.knows_members = true;
        inner.failed_since = false;
        inner.members_withheld = false;
    }

    /// Records that a server does not list the members for this client. Asking again after each failure would only add to
    /// the load of a server that is refusing a crowd.
    pub(crate) fn note_members_withheld(&self) {
        self.inner.lock().members_withheld = true;
    }

    /// Whether to refresh the list of members now. Returns true once per interval.
    pub(crate) fn begin_refresh(&self, now: Instant) -> bool {
        let mut inner = self.inner.lock();
        let is_urgent = inner.failed_since && !inner.members_withheld;
        let interval = if is_urgent { REFRESH_INTERVAL_AFTER_FAILURE } else { REFRESH_INTERVAL };
        let due = inner.refreshed.is_none_or(|refreshed| now.duration_since(refreshed) >= interval);
        if due {
            inner.refreshed = Some(now);
        }
        due
    }

    /// The link to a node, which is kept for further calls if the node is known. A node that is only asked whether it could
    /// become a member is not known: it may belong to another cluster.
    pub(super) fn link(&self, address: &Address) -> Arc<Link> {
        let mut inner = self.inner.lock();
        let Some(node) = inner.known(address) else { return Link::new(address.clone()) };
        node.link.take_if(|link| link.has_failed());
        Arc::clone(node.link.get_or_insert_with(|| Link::new(address.clone())))
    }

    /// Uses this link for its node from now on.
    pub(super) fn replace_link(&self, link: Arc<Link>) {
        if let Some(node) = self.inner.lock().known(&link.address) {
            node.link = Some(link);
        }
    }

    /// Gives later calls a new link instead of this one. Those that are using it go on.
    pub(super) fn retire_link(&self, link: &Arc<Link>) {
        if let Some(node) = self.inner.lock().known(&link.address) {
            node.link.take_if(|current| Arc::ptr_eq(current, link));
        }
    }

    /// Opens new connections from now on.
    pub(crate) fn disconnect(&self) {
        self.inner.lock().nodes.iter_mut().for_each(|node| node.link = None);
    }

    /// Connects again if the only address may be a load balancer's, which chooses a server for each connection. A reader with
    /// many lookups does so only now and then.
    pub(crate) fn seek_other_server(&self, now: Instant) {
        let inner = &mut *self.inner.lock();
        let is_due = inner.reconnected.is_none_or(|last| now.duration_since(last) >= RECONNECTION_INTERVAL);
        if let ([only], true) = (&mut inner.nodes[..], is_due) {
            (only.link, inner.reconnected) = (None, Some(now));
        }
    }

    /// Records that a node answered.
    pub(crate) fn answered(&self, address: &Address) {
        if let Some(node) = self.inner.lock().known(address) {
            (node.refused, node.outage) = (None, None);
        }
    }

    /// Records that a node could not be reached or did not answer. Its connection is not used again, and it is asked last
    /// until it answers.
    pub(crate) fn failed(&self, address: &Address, now: Instant) {
        let mut inner = self.inner.lock();
        let Some(node) = inner.known(address) else { return };
        node.fail(now);
        inner.suspect(address);
    }

    /// Records that a node answered that it cannot serve calls. It is asked last for a while.
    pub(crate) fn refused(&self, address: &Address, now: Instant) {
        let mut inner = self.inner.lock();
        let Some(node) = inner.known(address) else { return };
        node.refused = Some(now);
        inner.suspect(address);
    }

    /// Records whether a node's answer to a query without a key was valid. Returns whether that differs from the last time.
    pub(crate) fn note_validity(&self, address: &Address, series: &str, is_valid: bool) -> bool {
        let mut inner = self.inner.lock();
        let Some(node) = inner.known(address) else { return false };
        if is_valid {
            return node.spoilt_series.remove(series);
        }
        // A new connection may lead to another server behind the same address.
        node.link = None;
        node.spoilt_series.insert(series.to_owned())
    }

    /// The nodes that have failed and are due for a health check. They are not due again while that may take.
    pub(super) fn begin_probes(&self, now: Instant, time_limit: Duration) -> Vec<Address> {
        let mut due = Vec::new();
        for node in &mut self.inner.lock().nodes {
            let Some(outage) = &mut node.outage else { continue };
            let age = now.duration_since(outage.last_failure);
            if age >= outage.probe_after {
                outage.probe_after = age.saturating_add(time_limit).saturating_add(PROBE_INTERVAL);
                due.push(node.address.clone());
            }
        }
        due
    }

    /// Records that a node has not answered its health check, unless it has answered a call meanwhile.
    pub(super) fn probe_failed(&self, address: &Address, now: Instant) {
        if let Some(node) = self.inner.lock().known(address).filter(|node| node.outage.is_some()) {
            node.fail(now);
        }
    }
}

fn advance(turn: &mut usize) -> usize {
    *turn = turn.wrapping_add(1);
    *turn
}

impl Inner {
    fn known(&mut self, address: &Address) -> Option<&mut Node> {
        self.nodes.iter_mut().find(|node| node.address == *address)
    }

    /// Marks the list of members as possibly outdated. If the node was the leader, it no longer counts as such.
    fn suspect(&mut self, address: &Address) {
        self.failed_since = true;
        if self.leader.as_ref() == Some(address) {
            self.leader = None;
        }
    }

    fn node(&mut self, address: &Address) -> &mut Node {
        let index = self.nodes.iter().position(|node| node.address == *address).unwrap_or_else(|| {
            self.nodes.push(Node::new(address.clone(), false));
            self.nodes.len() - 1
        });
        &mut self.nodes[index]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(name: &str) -> Address {
        format!("{name}:1").parse().expect("an address")
    }

    fn directory(names: &[&str]) -> Directory {
        // The first call adds one to the turn.
        Directory::new(names.iter().map(|name| address(name)).collect(), usize::MAX)
    }

    fn names(addresses: &[Address]) -> String {
        addresses.iter().map(|address| &address.as_str()[..1]).collect()
    }

    /// The order of the next call.
    fn order(directory: &Directory, prefer_leader: bool, now: Instant) -> String {
        names(&directory.candidates(directory.next_call(), prefer_leader, now))
    }

    #[test]
    fn calls_are_spread_over_the_nodes() {
        let directory = directory(&["a", "b", "c"]);
        let orders: Vec<_> = (0..4).map(|_| order(&directory, false, Instant::now())).collect();
        assert_eq!(orders, ["abc", "bca", "cab", "abc"]);
    }

    #[test]
    fn lookups_take_turns_whatever_other_calls_come_between() {
        let directory = directory(&["a", "b"]);
        let lookup_and_call = |_| {
            directory.next_call();
            names(&directory.candidates(directory.next_lookup(), false, Instant::now()))
        };
        assert_eq!((0..3).map(lookup_and_call).collect::<Vec<_>>(), ["ab", "ba", "ab"]);
    }

    #[test]
    fn the_leader_comes_first_where_it_is_preferred() {
        let directory = directory(&["a", "b", "c"]);
        directory.set_leader(&address("b"));
        assert_eq!(order(&directory, true, Instant::now()), "bac");
        assert_eq!(order(&directory, false, Instant::now()), "bca");
        directory.failed(&address("b"), Instant::now());
        assert_eq!(directory.leader(), None);
    }

    #[test]
    fn a_node_that_refused_comes_last_for_a_while() {
        let directory = directory(&["a", "b", "c"]);
        let now = Instant::now();
        directory.refused(&address("a"), now);
        assert_eq!(order(&directory, false, now), "bca");
        assert_eq!(order(&directory, false, now), "cba");
        assert_eq!(order(&directory, false, now + PENALTY), "cab");
    }

    #[test]
    fn a_node_that_failed_comes_last_until_it_answers() {
        let directory = directory(&["a", "b", "c"]);
        let now = Instant::now();
        directory.failed(&address("a"), now);
        assert_eq!(names(&directory.reachable(now)), "bc");
        let orders: Vec<_> = (0..3).map(|_| order(&directory, false, now + Duration::from_hours(1))).collect();
        assert_eq!(orders, ["bca", "cba", "bca"]);
        directory.answered(&address("a"));
        assert_eq!(order(&directory, false, now), "abc");
    }

    #[test]
    fn a_node_that_failed_gets_one_health_check_at_a_time() {
        let directory = directory(&["a", "b"]);
        let (now, time_limit) = (Instant::now(), Duration::from_secs(5));
        let due = |seconds| names(&directory.begin_probes(now + Duration::from_secs(seconds), time_limit));
        directory.failed(&address("a"), now);
        assert_eq!([due(0), due(1), due(1), due(6)], ["", "a", "", ""]);
        directory.probe_failed(&address("a"), now + Duration::from_secs(2));
        assert_eq!([due(2), due(3)], ["", "a"]);
        directory.answered(&address("a"));
        directory.probe_failed(&address("a"), now);
        assert_eq!(due(60), "");
    }

    #[test]
    fn calls_share_a_link_and_seek_another_server_only_now_and_then() {
        let (directory, now) = (directory(&["a"]), Instant::now());
        let reconnects = |at| {
            let before = directory.link(&address("a"));
            directory.seek_other_server(at);
            !Arc::ptr_eq(&before, &directory.link(&address("a")))
        };
        assert_eq!([now, now, now + RECONNECTION_INTERVAL].map(reconnects), [true, false, true]);
    }

    #[test]
    fn discovered_members_come_and_go_but_endpoints_stay() {
        let directory = directory(&["a"]);
        let now = Instant::now();
        directory.set_members(&[address("b"), address("c")], Some(address("c")), now);
        assert_eq!(names(&directory.addresses()), "abc");
        assert_eq!(directory.leader(), Some(address("c")));
        directory.set_members(&[address("b")], None, now);
        assert_eq!(names(&directory.addresses()), "ab");
        assert_eq!(names(&directory.endpoints()), "a");
    }

    #[test]
    fn members_are_refreshed_periodically_and_sooner_after_a_failure() {
        let directory = directory(&["a"]);
        let now = Instant::now();
        assert!(directory.begin_refresh(now));
        assert!(!directory.begin_refresh(now));
        assert!(!directory.begin_refresh(now + REFRESH_INTERVAL_AFTER_FAILURE));
        directory.failed(&address("a"), now);
        assert!(directory.begin_refresh(now + REFRESH_INTERVAL_AFTER_FAILURE));
        directory.set_members(&[address("b")], None, now);
        assert!(!directory.begin_refresh(now + REFRESH_INTERVAL_AFTER_FAILURE));
        assert!(directory.begin_refresh(now + REFRESH_INTERVAL));
    }

    #[test]
    fn failures_do_not_hasten_the_refresh_while_the_members_are_withheld() {
        let directory = directory(&["a"]);
        let now = Instant::now();
        assert!(directory.begin_refresh(now));
        directory.note_members_withheld();
        directory.refused(&address("a"), now);
        assert!(!directory.begin_refresh(now + REFRESH_INTERVAL_AFTER_FAILURE));
        assert!(directory.begin_refresh(now + REFRESH_INTERVAL));
        directory.set_members(&[address("a")], None, now);
        directory.refused(&address("a"), now);
        assert!(directory.begin_refresh(now + REFRESH_INTERVAL_AFTER_FAILURE));
    }

    #[test]
    fn a_leader_that_cannot_serve_is_forgotten_and_members_are_refreshed_soon() {
        let directory = directory(&["a", "b"]);
        let now = Instant::now();
        assert!(!directory.knows_members());
        directory.set_members(&[address("a"), address("b")], Some(address("b")), now);
        directory.refused(&address("b"), now);
        assert!(directory.knows_members());
        assert_eq!(directory.leader(), None);
        assert!(directory.begin_refresh(now + REFRESH_INTERVAL_AFTER_FAILURE));
    }

    #[test]
    fn a_node_does_not_become_a_member_by_being_contacted() {
        let directory = directory(&["a"]);
        directory.answered(&address("x"));
        directory.refused(&address("x"), Instant::now());
        directory.failed(&address("x"), Instant::now());
        assert_eq!(names(&directory.addresses()), "a");
    }
}
