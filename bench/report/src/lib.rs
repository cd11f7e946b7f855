//! What the benchmarks have in common: [rows](report::Row) of one `report.json`, each a figure beside its peer's and its
//! goal, and the [rounds] that they measure with.
//!
//! | place | measures |
//! |---|---|
//! | `bench/kernels` | encoding and retrieval within one process, beside other crates; a workspace of its own, since tests shall not compile those |
//! | `bench/system` | clusters of real nodes, beside etcd |

pub mod bandwidth;
pub mod machine;
pub mod parts;
pub mod report;
pub mod rounds;
pub mod turns;
