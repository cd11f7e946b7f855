//! Errors that keep a node from starting, or make it stop.

use std::{io, net::SocketAddr, path::PathBuf};

use silhouette_tls::TlsError;

use crate::storage::StorageError;

/// Why a node cannot start, or had to stop.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NodeError {
    /// Another process is listening on the address.
    #[error("{section}.addr {addr} is in use by another process; stop it or set another --{section}-addr")]
    AddressInUse {
        /// `client`, `peer`, `http` or `web`.
        section: &'static str,
        addr: SocketAddr,
    },
    /// The node cannot listen on the address.
    #[error("cannot listen on {section}.addr {addr}: {source}; set another --{section}-addr")]
    Bind {
        /// `client`, `peer`, `http` or `web`.
        section: &'static str,
        addr: SocketAddr,
        /// The operating system's error.
        source: io::Error,
    },
    /// The files of `--tls-dir` cannot be used.
    #[error("--tls-dir {}: {source}; docs/operating/certificates.md says what a node needs", .directory.display())]
    Tls {
        directory: PathBuf,
        /// What is wrong with them.
        source: TlsError,
    },
    /// Another process uses the data directory.
    #[error(
        "data directory {} is in use by another process; stop it or set another --data-dir", .directory.display()
    )]
    DirectoryLocked { directory: PathBuf },
    /// The data directory is not writable.
    #[error(
        "data directory {} is not writable: {source}; make it writable or set another --data-dir", .directory.display()
    )]
    DirectoryReadOnly {
        directory: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// A later version of silhouette has written the data directory.
    #[error(
        "data directory {} belongs to a cluster of version {version}, which this binary does not support; install the \
             version of silhouette that the other members run, and keep the directory", .directory.display()
    )]
    DirectoryOfLaterVersion { directory: PathBuf, version: u32 },
    /// The disk is too full to open the data directory, which needs to write.
    #[error(
        "data directory {}: {source}; no data is lost; free some space or enlarge the disk, then start this \
             node again", .directory.display()
    )]
    DiskFull {
        directory: PathBuf,
        /// What could not be written.
        source: StorageError,
    },
    /// The operating system refuses access to a file, which says nothing about its content.
    #[error(
        "data directory {}: {source}; this does not mean that data is damaged, so keep the directory, remove the cause and \
             start this node again; if it was once started as another user, give the directory back to its own user with \
             chown -R", .directory.display()
    )]
    DirectoryInaccessible {
        directory: PathBuf,
        /// What was refused.
        source: StorageError,
    },
    /// The member stopped because it could not write, and the cause has passed. A restart reads the state from disk again.
    #[error("the data directory can be written again; this node must be restarted")]
    StorageRecovered,
    /// An administrator has asked to recover the cluster from this member, which the next start does.
    #[error("a recovery was requested; this node must be restarted")]
    RecoveryRequested,
    /// The data directory cannot be used.
    #[error(
        "data directory {}: {source}; if the other members are healthy (see silhouettectl cluster status), replace \
             this one: start it with an empty --data-dir and run silhouettectl cluster add --replaces; if others fail \
             the same way, do not change any data directory", .directory.display()
    )]
    Storage {
        directory: PathBuf,
        /// What is wrong with it.
        source: StorageError,
    },
    /// A server ended although the node was not shutting down.
    #[error("the server on {section}.addr stopped unexpectedly: {why}")]
    ServerEnded {
        /// `client`, `peer` or `http`.
        section: &'static str,
        why: String,
    },
    /// A second signal arrived before the node had finished shutting down.
    #[error("a second signal ({signal}) ended the node before it had finished its calls")]
    Interrupted {
        /// `SIGTERM` or `SIGINT`.
        signal: &'static str,
    },
    /// Signal handlers cannot be installed.
    #[error("cannot wait for signals: {0}")]
    Signals(io::Error),
    /// Threads cannot be created.
    #[error(
        "cannot start the threads that answer queries: {0}; allow this process more threads, or lower \
             retrieval.query_threads"
    )]
    Threads(io::Error),
    /// The service descriptions cannot be parsed.
    #[error("cannot describe the services: {0}")]
    Reflection(#[from] tonic_reflection::server::Error),
}

impl NodeError {
    /// Converts an error from opening the storage or starting from it.
    pub(crate) fn storage(directory: PathBuf) -> impl FnOnce(StorageError) -> Self {
        move |error| match error {
            StorageError::Locked { directory } => Self::DirectoryLocked { directory },
            StorageError::ReadOnly { directory, source } => Self::DirectoryReadOnly { directory, source },
            StorageError::LaterVersion { directory, version } => Self::DirectoryOfLaterVersion { directory, version },
            source if source.is_disk_full() => Self::DiskFull { directory, source },
            source if source.is_obstacle() => Self::DirectoryInaccessible { directory, source },
            source => Self::Storage { directory, source },
        }
    }
}
