//! Runs real `silhouette-server` processes, on loopback ports or in network namespaces.
//!
//! Each node has its own data directory, and can be killed, paused, cut off from its peers or from power, put behind
//! slow links, or given a full, an empty or a hanging disk. The harness waits for states, and never for a guessed time.
//!
//! ```no_run
//! use silhouette_client::RoundSpec;
//! use silhouette_harness::cluster::Cluster;
//!
//! # async fn example() -> anyhow::Result<()> {
//! let mut cluster = Cluster::of_three().await?;
//! let client = cluster.client()?;
//! let round = client.start_round("r1", &RoundSpec::for_workers(1)).await?;
//! let leader = cluster.leader().await?;
//! cluster.node_mut(leader).kill()?;
//! client.publish(round.uid, "w0", [("vertex-17", "3")]).await?;
//! cluster.passed();
//! # Ok(())
//! # }
//! ```

pub mod addresses;
pub mod agent;
pub mod binaries;
pub mod certificates;
pub mod cgroup;
pub mod cluster;
pub mod command;
pub mod configuration;
pub mod control;
pub mod hanging_syncs;
pub mod isolation;
pub mod keys;
pub mod links;
pub mod machine;
mod namespaces;
pub mod needs;
pub mod node;
pub mod power;
pub mod probe;
pub mod process;
pub mod rounds;
mod slow_link;
pub mod traffic;
pub mod waiting;
pub mod wire;

pub use agent::Agent;
pub use slow_link::SlowLink;
