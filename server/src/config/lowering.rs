//! Lowers limits to what the process may use of its machine. The origin of each lowered value says why.

use std::num::NonZeroU32;

use super::{effective::EffectiveConfiguration, origin::Origin, sections::LimitsSection};
use crate::process::Allowance;

/// Files that a node has open in addition to incoming connections: 256 tables of the database; 128 that the integrity check
/// opens a second time, which hold several GiB; and its logs, keys, encodings, transfers and connections to other members.
pub(super) const OWN_FILES: u64 = 512;

/// Extra connections to the client address, beyond its limit, for calls that must always be answered.
pub(crate) const RESERVED_CONNECTIONS: u32 = 64;

/// A limit on connections has one spare connection for this many, so that a caller who fills it keeps nobody else out.
pub(crate) const CONNECTIONS_PER_SPARE: u64 = 8;

/// Smallest useful limit on the connections to an address. If there are too few files even for this, the node waits
/// whenever it needs one.
const MIN_CONNECTIONS: u64 = 16;

/// How much of a stream a client may send before the node reads it: one chunk of the client library. The node holds
/// this much in memory for each worker that is waiting to publish.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 256 << 10;

/// Memory that a waiting worker takes up: its window, the chunk that waits, and twice as much for the buffer that it
/// was read into.
const PUBLICATION_BYTES: u64 = 4 * STREAM_WINDOW_BYTES as u64;

/// Waiting workers may use half of the memory: the part that is not offered to rounds, and some of their own round's
/// reservation, which the round needs only for encoding, when they no longer wait.
const PUBLICATIONS_DIVISOR: u64 = 2;

/// Publications that a node always accepts at a time, however little memory it has.
const MIN_PUBLICATIONS: u64 = 64;

/// Room for the longest request, and for what it must leave to others.
pub(super) const MIN_TRANSFER_BYTES: u64 = 8 << 20;

/// Lookups in transit may use a sixteenth of the memory, and those without credentials another.
const TRANSFERS_DIVISOR: u64 = 16;

/// The rounds of a mirror may fill their budget, so its connections and lookups must fit into the other 30 % of its memory. It
/// accepts one client's connection for this much memory. Without TLS, one in mid-upload takes 60 KiB besides its request.
const MIRROR_BYTES_PER_CONNECTION: u64 = 1 << 20;

/// The same for a browser's connection, which takes 30 KiB.
const MIRROR_BYTES_PER_WEB_CONNECTION: u64 = 512 << 10;

/// The same for a stream of health or reflection, which may hold its window and as much again of responses.
const MIRROR_BYTES_PER_PUBLIC_STREAM: u64 = 16 << 20;

/// A download whose client does not read holds up to 0.6 MiB, so downloads without credentials take at most 2 % of the memory.
const BYTES_PER_ANONYMOUS_DOWNLOAD: u64 = 32 << 20;

/// Each such download may hold a connection, and must leave the others to lookups.
const CONNECTIONS_PER_ANONYMOUS_DOWNLOAD: u64 = 4;

impl EffectiveConfiguration {
    /// Lowers the limits to what the process is allowed.
    #[must_use]
    pub fn fitted(mut self, Allowance { open_files, memory_bytes }: Allowance) -> Self {
        let limits = &self.configuration.limits;
        let [clients, peers, probes] =
            [limits.connections, limits.peer_connections, limits.http_connections].map(|limit| u64::from(limit.get()));
        let browsers = self.configuration.web.addr.map_or(0, |_| u64::from(limits.web_connections.get()));
        let reserved = OWN_FILES + u64::from(RESERVED_CONNECTIONS);
        let connections = clients + peers + probes + browsers;
        let wanted = reserved + connections + connections / CONNECTIONS_PER_SPARE;
        if wanted > open_files {
            let why = format!("this process may open {open_files} files but needs {wanted} (ulimit -Hn)");
            let room = open_files.saturating_sub(reserved) * CONNECTIONS_PER_SPARE / (CONNECTIONS_PER_SPARE + 1);
            let (peers, probes) = (peers.min(room / 8), probes.min(room / 8));
            self.lower("limits.peer_connections", |limits| &mut limits.peer_connections, peers, &why);
            self.lower("limits.http_connections", |limits| &mut limits.http_connections, probes, &why);
            let browsers = browsers.min(room / 4);
            if self.configuration.web.addr.is_some() {
                self.lower("limits.web_connections", |limits| &mut limits.web_connections, browsers, &why);
            }
            self.lower("limits.connections", |limits| &mut limits.connections, room - peers - probes - browsers, &why);
        }
        let publications = (memory_bytes / PUBLICATIONS_DIVISOR / PUBLICATION_BYTES).max(MIN_PUBLICATIONS);
        let why = format!("only {} MiB of memory available", memory_bytes >> 20);
        self.lower("limits.publications", |limits| &mut limits.publications, publications, &why);
        let transfers = (memory_bytes / TRANSFERS_DIVISOR).max(MIN_TRANSFER_BYTES);
        self.lower("limits.transfer_bytes", |limits| &mut limits.transfer_bytes, transfers, &why);
        if self.is_mirror {
            let connections = memory_bytes / MIRROR_BYTES_PER_CONNECTION;
            self.lower("limits.connections", |limits| &mut limits.connections, connections, &why);
            let browsers = memory_bytes / MIRROR_BYTES_PER_WEB_CONNECTION;
            self.lower("limits.web_connections", |limits| &mut limits.web_connections, browsers, &why);
            let streams = memory_bytes / MIRROR_BYTES_PER_PUBLIC_STREAM;
            self.lower("limits.public_streams", |limits| &mut limits.public_streams, streams, &why);
        }
        if !self.configuration.retrieval.public_downloads.is_empty() {
            self.lower_anonymous_downloads(memory_bytes / BYTES_PER_ANONYMOUS_DOWNLOAD, &why);
            let limits = &self.configuration.limits;
            let browsers = self.configuration.web.addr.map_or(NonZeroU32::MAX, |_| limits.web_connections);
            let connections = u64::from(limits.connections.min(browsers).get());
            let why = format!("only {connections} connections allowed");
            self.lower_anonymous_downloads(connections / CONNECTIONS_PER_ANONYMOUS_DOWNLOAD, &why);
        }
        self
    }

    fn lower_anonymous_downloads(&mut self, max: u64, why: &str) {
        self.lower("limits.anonymous_downloads", |limits| &mut limits.anonymous_downloads, max, why);
    }

    /// Lowers a limit to `max` if it is higher.
    fn lower(&mut self, path: &str, limit: fn(&mut LimitsSection) -> &mut NonZeroU32, max: u64, why: &str) {
        let limit = limit(&mut self.configuration.limits);
        let from = limit.get();
        let max = u32::try_from(max.max(MIN_CONNECTIONS)).ok().and_then(NonZeroU32::new);
        if let Some(max) = max.filter(|max| max.get() < from) {
            *limit = max;
            let given = Box::new(self.origins.of(path).clone());
            self.origins.set(path.to_owned(), Origin::Lowered { from, given, why: why.to_owned() });
        }
    }
}
