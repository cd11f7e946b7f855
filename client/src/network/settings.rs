//! Defines a client's settings and their defaults.

use std::{sync::Arc, time::Duration};

use silhouette_tls::Connector;

use super::{Address, Dialer, Web};
use crate::request::TokenFile;

/// How many nodes must give the same description of a round, and the same answer to a query, before a client trusts it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum Agreement {
    /// The client trusts the node that it asks. It can read while a majority is down.
    #[default]
    AnyNode,
    /// A majority must give the same description, including the digests, and the same encrypted answer to each query.
    /// With three nodes, queries take twice the traffic; hints and downloads take the same.
    ///
    /// Pass every voter as an endpoint, and each only once: with three or more endpoints, a majority of these decides.
    /// With fewer, a majority of the voters that one node lists decides, so in effect the client trusts that node.
    Majority,
}

impl Agreement {
    /// With at least this many endpoints, a majority of them decides. With one or two, a majority would be all of them,
    /// and a single endpoint may be the address of a Kubernetes service with many nodes behind it.
    pub const ENOUGH_ENDPOINTS: usize = 3;
}

/// All settings of a client.
#[derive(Debug, Clone)]
pub(crate) struct Settings {
    /// How long a call may go without progress before it fails.
    pub(crate) timeout: Duration,
    /// How long a node may take to respond before another one is asked.
    pub(crate) attempt_timeout: Duration,
    /// Timeout for connecting to a node.
    pub(crate) connect_timeout: Duration,
    /// First pause after every node was asked without success.
    pub(crate) first_pause: Duration,
    /// Longest pause.
    pub(crate) longest_pause: Duration,
    /// Whether members beyond the given endpoints are discovered and used.
    pub(crate) discover_members: bool,
    /// How long a watch stays at one node without a change before it moves on: that node may be cut off from the rest.
    pub(crate) watch_refresh: Duration,
    /// Approximate size of a chunk of pairs, in bytes.
    pub(crate) chunk_bytes: usize,
    /// How many chunks may be sent before the first of them is durable.
    pub(crate) chunks_in_flight: usize,
    /// Maximum number of concurrent calls with queries.
    pub(crate) queries_in_flight: usize,
    /// How many nodes must agree on what is read, if the user has chosen that.
    pub(crate) agreement: Option<Agreement>,
    /// The files that secure connections; without them, connections are in plaintext.
    pub(crate) tls: Option<Connector>,
    /// Opens the TCP connections that `tls` does not.
    pub(crate) dialer: Dialer,
    /// Present if an endpoint is a URL.
    pub(crate) web: Option<Arc<Web>>,
    /// The token that requests carry.
    pub(crate) token: Option<TokenFile>,
    /// The bound on cached hints and encodings, in bytes, if the user has set one.
    pub(crate) cache_bytes: Option<u64>,
}

impl Settings {
    /// Whether requests to this server are encrypted, or stay on this machine.
    pub(crate) fn keeps_secrets(&self, address: &Address) -> bool {
        let is_encrypted = if address.is_url() { address.is_https() } else { self.tls.is_some() };
        is_encrypted || address.is_loopback()
    }

    /// A server's name for errors, with the proxy that is on the way to it.
    pub(crate) fn describe(&self, address: &Address) -> String {
        match self.web.as_ref().and_then(|web| web.proxy_name(address)) {
            Some(proxy) => format!("{address} (through the proxy {proxy})"),
            None => address.to_string(),
        }
    }

    /// How long a lookup's call waits for a busy server or a stalled stream before a second attempt, apart from the time for its
    /// bytes and its computation.
    pub(crate) fn second_attempt_after(&self) -> Duration {
        self.attempt_timeout / 5
    }

    /// With less time left than this, a call begins no further attempt. It would probably get no answer, and that would
    /// turn a clear refusal into an unknown outcome.
    pub(crate) fn shortest_attempt(&self) -> Duration {
        self.attempt_timeout.min(self.timeout) / 10
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            // Longer than two elections.
            timeout: Duration::from_secs(30),
            attempt_timeout: Duration::from_secs(5),
            connect_timeout: Duration::from_secs(2),
            first_pause: Duration::from_millis(50),
            // An election takes about as long.
            longest_pause: Duration::from_secs(1),
            discover_members: true,
            watch_refresh: Duration::from_secs(15),
            chunk_bytes: 256 << 10,
            // 2 MiB: a few round trips' worth on a local network.
            chunks_in_flight: 8,
            queries_in_flight: 4,
            agreement: None,
            tls: None,
            dialer: Dialer::default(),
            web: None,
            token: None,
            cache_bytes: None,
        }
    }
}
