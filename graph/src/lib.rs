//! Graph analysis with local differential privacy, for graphs whose edges are spread over several workers.
//!
//! Each worker holds the neighbours of some vertices: a [`Partition`]. In each step it publishes a value for each of its
//! vertices and reads those of their neighbours. What it publishes is protected by *local differential privacy* for
//! edges: epsilon limits what others can learn about any one edge. A [`Ledger`] beside the partition adds up the
//! epsilon of all runs, and keeps the total within a privacy budget. The vertices, and which worker holds them, are
//! public. So they are declared, and never taken from a worker's own edges.
//!
//! | module or type | purpose |
//! |---|---|
//! | [`EdgeList`], [`VertexList`], [`Groups`], [`Partition`] | graphs from files, their declared vertices and groups, and their partitions |
//! | [`privacy`] | [`Epsilon`], [`Ledger`], [`Plan`], and [`Private`] values, which only a ledger makes |
//! | [`exchange`] | how workers agree and exchange values: through a cluster ([`Run`]) or in memory ([`Local`]) |
//! | [`Computation`] | carries out a plan: agree, then charge, then publish |
//! | [`algorithms`] | degrees, core numbers (k-core decomposition), low out-degree order, densest subgraph, triangles, clustering, edges between groups, Katz centrality |
//! | [`simulation`], [`exact`] | measure the accuracy of the algorithms |
//!
//! # An algorithm of your own
//! Declare a plan, then publish and read the neighbours' values. Here each vertex learns how many of its neighbours have
//! more neighbours than it has itself:
//!
//! ```
//! use silhouette_graph::{Computation, EdgeList, Ledger, Local, Partition, Plan, Sensitivity};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let graph = Partition::whole(&EdgeList::parse(b"1 2\n1 3\n1 4\n2 3\n")?);
//! // An epsilon of 100 is no protection; it keeps this example's result the same.
//! let epsilon = "100".parse()?;
//! let (run, mut ledger) = (Local::alone("friends-1"), Ledger::in_memory(epsilon));
//!
//! let plan = Plan::new("better-connected", epsilon).release("degrees", epsilon);
//! let mut computation = Computation::begin(&run, &graph, &mut ledger, &plan).await?;
//! // One more edge changes a degree by 1.
//! computation.publish("degrees", graph.degrees(), &Sensitivity::ONE).await?;
//! let neighbours = computation.neighbours("degrees").await?;
//!
//! let better_connected = |(own, others): (i64, &[i64])| others.iter().filter(|&&other| other > own).count();
//! let counts: Vec<_> = graph.degrees().into_iter().zip(neighbours.iter()).map(better_connected).collect();
//! assert_eq!(counts, [0, 1, 1, 1]);
//! # Ok(())
//! # }
//! ```
//!
//! Values that a ledger has not made private cannot be published:
//!
//! ```compile_fail,E0308
//! # use silhouette_graph::{Exchange, ExchangeError, Local, Partition};
//! # async fn run(run: Local, graph: Partition) -> Result<(), ExchangeError> {
//! run.publish(&graph, graph.degrees()).await
//! # }
//! ```

#![warn(missing_docs)]
#![forbid(unsafe_code)]

pub mod algorithms;
mod computation;
pub mod exact;
pub mod exchange;
mod input;
mod migration;
mod partition;
pub mod privacy;
pub mod simulation;
mod vertices;

pub use computation::{AgreedPlan, AlgorithmError, Computation};
pub use exchange::{Exchange, ExchangeError, Local, Neighbours, Run};
pub use input::{
    edge_list::{Columns, ColumnsError, EdgeList, EdgeListError, Reading, Shape},
    groups::{Groups, GroupsError},
    vertex_list::{VertexList, VertexListError, VertexListProblem},
};
pub use partition::{Findings, Origin, Partition, PartitionError, Undeclared, read_start};
pub use privacy::{Epsilon, EpsilonError, Ledger, LedgerError, Plan, Private, Sensitivity};
pub use vertices::{Name, Vertices};
