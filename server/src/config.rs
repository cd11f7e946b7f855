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
    env, fs,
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
    let host = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let host = host.trim();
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
mod settings_tests {
    use clap::Parser;

    use super::*;

    fn settings(flags: &[&str]) -> Result<Settings, String> {
        let flags = ["silhouette-server"].iter().chain(flags);
        Settings::new(&Arguments::try_parse_from(flags).expect("the flags parse")).map_err(|error| error.to_string())
    }

    #[test]
    fn a_data_directory_is_enough() {
        let settings = settings(&["--data-dir", "/data"]).expect("all else has defaults");
        assert_eq!(settings.client.addr.port(), 7601);
        assert_eq!(settings.peer.addr.port(), 7602);
        assert_eq!(settings.http.addr.port(), 7603);
        assert!(settings.name.ends_with("-7601"), "{}", settings.name);
        assert!(settings.memory_budget_bytes > 0);
    }

    #[test]
    fn without_a_data_directory_it_says_how_to_give_one() {
        assert!(settings(&[]).expect_err("there is no default").contains("--data-dir"));
    }

    #[test]
    fn other_addresses_than_loopback_need_insecure() {
        let open = ["--data-dir", "/data", "--client-addr", "192.0.2.1:7601"];
        assert!(settings(&open).expect_err("nothing is encrypted").contains("--insecure"));
        assert!(settings(&[open.as_slice(), &["--insecure"]].concat()).is_ok());
        let dev = settings(&[open.as_slice(), &["--insecure", "--dev"]].concat());
        assert!(dev.expect_err("a laptop's cluster stays on it").contains("--dev"));
    }

    #[test]
    fn tls_opens_other_addresses_and_contradicts_insecure() {
        let tls = ["--data-dir", "/data", "--client-addr", "192.0.2.1:7601", "--tls-dir", "/tls"];
        assert!(settings(&tls).is_ok());
        let both = settings(&[tls.as_slice(), &["--insecure"]].concat()).expect_err("they contradict each other");
        assert!(both.contains("plaintext: accepted"), "{both}");
    }

    #[test]
    fn an_address_that_nobody_can_dial_needs_another_to_advertise() {
        let any = ["--data-dir", "/data", "--insecure", "--peer-addr", "0.0.0.0:7602"];
        assert!(settings(&any).expect_err("it cannot be dialled").contains("--advertise-peer-addr"));
        let advertised = settings(&[any.as_slice(), &["--advertise-peer-addr", "node-0.example:7602"]].concat());
        assert_eq!(advertised.expect("it can be dialled").peer.advertise.as_deref(), Some("node-0.example:7602"));
        let wrong = settings(&["--data-dir", "/data", "--advertise-peer-addr", "node-0"]);
        assert!(wrong.expect_err("a port is missing").contains("HOST:PORT"));
    }

    #[test]
    fn all_problems_are_named_at_once() {
        let error = settings(&["--client-addr", "192.0.2.1:1", "--http-addr", "192.0.2.1:2", "--name", "a b"]);
        let error = error.expect_err("four things are wrong");
        for part in ["storage.data_dir", "client.addr", "http.addr", "`name` must"] {
            assert!(error.contains(part), "{part}: {error}");
        }
    }

    fn fitted(open_files: u64, memory_bytes: u64) -> Effective {
        Effective::default().fitted(Allowance { open_files, memory_bytes })
    }

    #[test]
    fn ample_resources_lower_no_limit() {
        assert_eq!(fitted(524_288, 8 << 30), Effective::default());
        assert_eq!(fitted(u64::MAX, u64::MAX), Effective::default());
    }

    #[test]
    fn connections_fit_into_the_files_that_may_be_open() {
        for files in [600, 1_024, 4_096, 5_055] {
            let effective = fitted(files, 8 << 30);
            let limits = &effective.configuration.limits;
            let connections = [limits.connections, limits.peer_connections, limits.http_connections];
            let connections = connections.map(|number| u64::from(number.get())).iter().sum::<u64>();
            let all = connections + OWN_FILES + u64::from(RESERVED_CONNECTIONS);
            assert_eq!(all, files);
            let printed = effective.annotated_yaml();
            let line = format!(
                "  connections: {}  # lowered from 4096 (default): this process may open {files} files but needs \
                 5056 (ulimit -Hn)\n",
                limits.connections
            );
            assert!(printed.contains(&line), "{line:?} is missing:\n{printed}");
        }
        assert_eq!(fitted(10, 8 << 30).configuration.limits.connections.get(), 16);
    }

    #[test]
    fn workers_of_one_large_round_may_wait_within_two_gibibytes() {
        let effective = fitted(524_288, 2 << 30);
        assert_eq!(effective.configuration.limits.publications.get(), 1_024);
        let lowered: Vec<_> = effective.origins.lowered().map(|(key, origin)| format!("{key}: {origin}")).collect();
        assert_eq!(lowered, ["limits.publications: lowered from 4096 (default): only 2048 MiB of memory available"]);
    }
}

#[cfg(test)]
mod tests;
