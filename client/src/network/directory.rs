//! Keeps track of the nodes that a client knows, with their connections and health.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::Address;
use crate::request::Connection;

/// How long a node that failed is asked only after all others.
const PENALTY: Duration = Duration::from_secs(5);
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
    /// Index of the node that comes first. It advances to spread calls over the nodes.
    turn: usize,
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
    connection: Option<Connection>,
    failed: Option<Instant>,
}

impl Node {
    fn new(address: Address, endpoint: bool) -> Self {
        Self { address, endpoint, connection: None, failed: None }
    }

    fn has_just_failed(&self, now: Instant) -> bool {
        self.failed.is_some_and(|failed| now.duration_since(failed) < PENALTY)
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
            turn,
            refreshed: None,
            knows_members: false,
            failed_since: false,
            members_withheld: false,
        };
        Self { inner: Mutex::new(inner) }
    }

    /// All nodes, best first: the leader if it is preferred, then the others in turn, with recently failed nodes last.
    pub(crate) fn candidates(&self, prefer_leader: bool, now: Instant) -> Vec<Address> {
        let mut inner = self.inner.lock();
        inner.turn = inner.turn.wrapping_add(1);
        let first = inner.turn % inner.nodes.len();
        let mut nodes: Vec<&Node> = inner.nodes[first..].iter().chain(&inner.nodes[..first]).collect();
        let leader = inner.leader.as_ref().filter(|_| prefer_leader);
        nodes.sort_by_key(|node| (node.has_just_failed(now), Some(&node.address) != leader));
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
        let is_reachable = |node: &&Node| node.connection.is_some() || !node.has_just_failed(now);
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

    /// The connection to a node, if there is one.
    pub(crate) fn connection(&self, address: &Address) -> Option<Connection> {
        self.inner.lock().nodes.iter().find(|node| node.address == *address)?.connection.clone()
    }

    /// Opens new connections from now on.
    pub(crate) fn disconnect(&self) {
        self.inner.lock().nodes.iter_mut().for_each(|node| node.connection = None);
    }

    /// Keeps a connection for further calls if the node is known. A node that is only asked whether it could become a
    /// member is not known: it may belong to another cluster.
    pub(crate) fn keep(&self, address: &Address, connection: Connection) {
        if let Some(node) = self.inner.lock().known(address) {
            node.connection = Some(connection);
        }
    }

    /// Records that a node answered.
    pub(crate) fn answered(&self, address: &Address) {
        if let Some(node) = self.inner.lock().known(address) {
            node.failed = None;
        }
    }

    /// Records that a node could not be reached or did not answer. Its connection is not used again.
    pub(crate) fn failed(&self, address: &Address, now: Instant) {
        let mut inner = self.inner.lock();
        let Some(node) = inner.known(address) else { return };
        node.connection = None;
        node.failed = Some(now);
        inner.suspect(address);
    }

    /// Records that a node answered that it cannot serve calls. It is asked last for a while.
    pub(crate) fn refused(&self, address: &Address, now: Instant) {
        let mut inner = self.inner.lock();
        let Some(node) = inner.known(address) else { return };
        node.failed = Some(now);
        inner.suspect(address);
    }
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

    #[test]
    fn calls_are_spread_over_the_nodes() {
        let directory = directory(&["a", "b", "c"]);
        let orders: Vec<_> = (0..4).map(|_| names(&directory.candidates(false, Instant::now()))).collect();
        assert_eq!(orders, ["abc", "bca", "cab", "abc"]);
    }

    #[test]
    fn the_leader_comes_first_where_it_is_preferred() {
        let directory = directory(&["a", "b", "c"]);
        directory.set_leader(&address("b"));
        assert_eq!(names(&directory.candidates(true, Instant::now())), "bac");
        assert_eq!(names(&directory.candidates(false, Instant::now())), "bca");
        directory.failed(&address("b"), Instant::now());
        assert_eq!(directory.leader(), None);
    }

    #[test]
    fn a_node_that_failed_comes_last_for_a_while() {
        let directory = directory(&["a", "b", "c"]);
        let now = Instant::now();
        directory.failed(&address("a"), now);
        assert_eq!(names(&directory.candidates(false, now)), "bca");
        assert_eq!(names(&directory.candidates(false, now)), "bca");
        assert_eq!(names(&directory.candidates(false, now + PENALTY)), "cab");
        directory.answered(&address("a"));
        assert_eq!(names(&directory.candidates(false, now)), "abc");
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
