//! Reads and checks a node's configuration: defaults, overridden by a YAML file, then by environment variables, then by
//! flags.
//!
//! Every key except `storage.data_dir` has a default. Unknown keys and variables are errors that suggest the nearest
//! known one. All errors are reported at once, each with its source. `silhouette-server --print-config` prints the
//! resulting configuration, and `docs/reference/configuration.md` is generated from the types here. The configuration is read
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
mod lowering;
mod mirror;
mod origin;
mod reference;
mod sections;
mod silhouette_db;
mod yaml;

use std::{env, net::SocketAddr, num::NonZeroUsize, path::PathBuf, thread};

pub use arguments::{Arguments, Mode};
pub(crate) use checks::MAX_REQUEST_BYTES;
use checks::is_name;
pub use effective::{EffectiveConfiguration, Origins};
pub use error::{ConfigurationError, Problem};
use kind::WithUnit;
pub(crate) use lowering::{CONNECTIONS_PER_SPARE, RESERVED_CONNECTIONS, STREAM_WINDOW_BYTES};
pub(crate) use mirror::{ContactTimeouts, MAX_MIRROR_PATTERNS};
pub use mirror::{MirrorArguments, MirrorSection};
pub use origin::Origin;
pub use reference::reference;
pub use sections::{
    Configuration, EncodingSection, EndpointSection, LimitsSection, LivenessSection, LogFormat, LogSection,
    MemorySection, PublishingSection, RaftSection, ReadinessSection, RetrievalSection, ShutdownSection, StorageSection,
    TlsSection, WatchingSection, WebSection,
};
pub use silhouette_db::advice_for_silhouette_db;

use crate::{memory_shares::MemoryShares, process::Allowance};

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
    /// Whether the process is a mirror, which has neither a data directory nor a peer address.
    pub is_mirror: bool,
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

impl Settings {
    /// Reads the command line, the file that it names and the environment, and checks the result. All errors are
    /// reported at once.
    pub fn new(arguments: &Arguments) -> Result<Self, ConfigurationError> {
        Self::of(EffectiveConfiguration::read(arguments, env::vars_os())?, arguments.dev)
    }

    /// Checks a configuration. All errors are reported at once.
    pub fn of(effective: EffectiveConfiguration, dev: bool) -> Result<Self, ConfigurationError> {
        let problems = checks::problems(&effective, dev);
        let EffectiveConfiguration { configuration, origins, is_mirror } = effective;
        if !problems.is_empty() {
            return Err(ConfigurationError { problems });
        }
        let cores = thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
        Ok(Self {
            name: configuration.name.clone().unwrap_or_else(|| default_name(configuration.client.addr)),
            is_mirror,
            data_dir: configuration.storage.data_dir.clone().unwrap_or_default(),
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

    pub(crate) fn memory_shares(&self) -> MemoryShares {
        MemoryShares { budget_bytes: self.memory_budget_bytes }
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
    silhouette_proto::default_budget_bytes(Allowance::read().memory_bytes)
}

#[cfg(test)]
mod tests;
