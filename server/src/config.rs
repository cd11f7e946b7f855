//! Reads and checks a node's configuration: defaults, overridden by a YAML file, then by environment variables, then by
//! flags.
//!
//! Every key except `storage.data_dir` has a default. Unknown keys and variables are errors that suggest the nearest
//! known one. All errors are reported at once, each with its source. `silhouette-server --print-config` prints the
//! resulting configuration, and `docs/configuration.md` is generated from the types here. The configuration is read
//! only once, when the node starts.
//!
//! The `config` crate would do less: it stops at the first error, and does not say at which line and column it is.

mod arguments;
mod checks;
mod effective;
mod environment;
mod error;
mod file;
mod keys;
mod kind;
mod sections;
mod yaml;

use std::{
    env,
    net::SocketAddr,
    num::{NonZeroU32, NonZeroUsize},
    path::PathBuf,
    thread,
};

pub use arguments::Arguments;
use checks::is_name;
pub use effective::{Effective, Origin, Origins};
pub use error::{ConfigurationError, Problem};
pub use keys::reference;
use kind::WithUnit;
pub use sections::{
    Configuration, EncodingSection, EndpointSection, LimitsSection, LivenessSection, LogFormat, LogSection,
    MemorySection, PublishingSection, RaftSection, ReadinessSection, RetrievalSection, ShutdownSection, StorageSection,
    TlsSection, WatchingSection,
};

use crate::process::Allowance;

/// An address to listen on, and the one to advertise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    pub addr: SocketAddr,
    /// The address that others are given, if it differs from the bound one.
    pub advertise: Option<String>,
}

/// Everything that a node needs to start: a configuration that has passed all checks.
#[derive(Debug, Clone)]
pub struct Settings {
    /// Name of the node in logs and listings.
    pub name: String,
    pub data_dir: PathBuf,
    /// Whether an empty data directory is bootstrapped automatically as a single-node cluster.
    pub dev: bool,
    /// For clients and administrators.
    pub client: Endpoint,
    pub peer: Endpoint,
    /// For probes and metrics.
    pub http: Endpoint,
    /// Memory available to rounds, in bytes.
    pub memory_budget_bytes: u64,
    /// Threads that encode a round.
    pub encoding_threads: NonZeroUsize,
    /// Threads that answer queries.
    pub query_threads: NonZeroUsize,
    /// The whole configuration, for all other settings.
    pub configuration: Configuration,
    /// Where each value came from.
    pub origins: Origins,
}

/// Default share of the available memory that is offered to rounds, in percent. The rest is for the database,
/// connections and the process itself.
const MEMORY_SHARE_PERCENT: u64 = 70;

impl Settings {
    /// Reads the command line, the file that it names and the environment, and checks the result. All errors are
    /// reported at once.
    pub fn new(arguments: &Arguments) -> Result<Self, ConfigurationError> {
        Self::of(Effective::read(arguments, env::vars_os())?, arguments.dev)
    }

    /// Checks a configuration. All errors are reported at once.
    pub fn of(effective: Effective, dev: bool) -> Result<Self, ConfigurationError> {
        let problems = checks::problems(&effective, dev);
        let Effective { configuration, origins } = effective;
        let Some(data_dir) = configuration.storage.data_dir.clone().filter(|_| problems.is_empty()) else {
            return Err(ConfigurationError { problems });
        };
        let cores = thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
        Ok(Self {
            name: configuration.name.clone().unwrap_or_else(|| default_name(configuration.client.addr)),
            data_dir,
            dev,
            client: endpoint(&configuration.client),
            peer: endpoint(&configuration.peer),
            http: endpoint(&configuration.http),
            memory_budget_bytes: configuration.memory.budget_bytes.unwrap_or_else(default_budget),
            encoding_threads: configuration
                .encoding
                .threads
                .and_then(|threads| NonZeroUsize::new(threads as usize))
                .unwrap_or(cores),
            query_threads: configuration.retrieval.query_threads.and_then(NonZeroUsize::new).unwrap_or(cores),
            configuration,
            origins,
        })
    }

    /// The configuration as YAML, with the source of each value. It contains no secrets.
    pub fn annotated_yaml(&self) -> String {
        self.origins.annotate(&self.configuration)
    }
}

fn endpoint<const PORT: u16>(section: &EndpointSection<PORT>) -> Endpoint {
    Endpoint { addr: section.addr, advertise: section.advertise_addr.clone() }
}

/// The port distinguishes nodes on the same machine.
fn default_name(client: SocketAddr) -> String {
    let host = hostname::get().unwrap_or_default();
    let host = host.to_str().unwrap_or_default();
    format!("{}-{}", if is_name(host) { host } else { "silhouette" }, client.port())
}

/// A share of the cgroup's memory limit, or of the machine's memory.
fn default_budget() -> u64 {
    Allowance::read().memory_bytes / 100 * MEMORY_SHARE_PERCENT
}

// Lowering of limits to what the process may use of its machine. The source of each lowered value says why.

/// Files that a node has open in addition to incoming connections: 256 tables of the database, its logs, keys,
/// encodings and their transfers, and its own connections to other members.
const OWN_FILES: u64 = 384;

/// Extra connections to the client address, beyond its limit, for calls that must always be answered.
pub(crate) const RESERVED_CONNECTIONS: u32 = 64;

/// Smallest useful limit on the connections to an address. If there are too few files even for this, the node waits
/// whenever it needs one.
const LEAST_CONNECTIONS: u64 = 16;

/// How much of a stream a client may send before the node reads it: one chunk of the client library. The node holds
/// this much in memory for each worker that is waiting to publish.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 256 << 10;

/// Memory that a waiting worker takes up: its window, the chunk that waits, and twice as much for the buffer that it
/// was read into.
const PUBLICATION_BYTES: u64 = 4 * STREAM_WINDOW_BYTES as u64;

/// The fraction of memory, one half, that waiting workers may use: the part that is not offered to rounds, and some of
/// what their own round needs only once it is encoded, when they no longer wait.
const PUBLICATIONS_SHARE: u64 = 2;

/// Publications that a node always accepts at a time, however little memory it has.
const LEAST_PUBLICATIONS: u64 = 64;

impl Effective {
    /// Lowers the limits to what the process is allowed.
    #[must_use]
    pub fn fitted(mut self, Allowance { open_files, memory_bytes }: Allowance) -> Self {
        let limits = &self.configuration.limits;
        let [clients, peers, probes] =
            [limits.connections, limits.peer_connections, limits.http_connections].map(|limit| u64::from(limit.get()));
        let reserved = OWN_FILES + u64::from(RESERVED_CONNECTIONS);
        let wanted = reserved + clients + peers + probes;
        if wanted > open_files {
            let why = format!("this process may open {open_files} files but needs {wanted} (ulimit -Hn)");
            let room = open_files.saturating_sub(reserved);
            let (peers, probes) = (peers.min(room / 8), probes.min(room / 8));
            self.lower("limits.peer_connections", |limits| &mut limits.peer_connections, peers, &why);
            self.lower("limits.http_connections", |limits| &mut limits.http_connections, probes, &why);
            self.lower("limits.connections", |limits| &mut limits.connections, room - peers - probes, &why);
        }
        let publications = (memory_bytes / PUBLICATIONS_SHARE / PUBLICATION_BYTES).max(LEAST_PUBLICATIONS);
        let why = format!("only {} MiB of memory available", memory_bytes >> 20);
        self.lower("limits.publications", |limits| &mut limits.publications, publications, &why);
        self
    }

    /// Lowers a limit to `most` if it is higher.
    fn lower(&mut self, path: &str, limit: fn(&mut LimitsSection) -> &mut NonZeroU32, most: u64, why: &str) {
        let limit = limit(&mut self.configuration.limits);
        let from = limit.get();
        let most = u32::try_from(most.max(LEAST_CONNECTIONS)).ok().and_then(NonZeroU32::new);
        if let Some(most) = most.filter(|most| most.get() < from) {
            *limit = most;
            let given = Box::new(self.origins.of(path).clone());
            self.origins.set(path.to_owned(), Origin::Lowered { from, given, why: why.to_owned() });
        }
    }
}

#[cfg(test)]
mod tests;
