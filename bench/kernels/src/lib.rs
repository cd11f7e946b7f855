//! Measures the encoding and the retrieval beside their peers, in the same run on the same machine, and writes the page
//! the manual's tables of performance from the report.

pub mod capacity;
pub mod encoding;
pub mod instructions;
pub mod local_round;
pub mod page;
pub mod peers;
pub mod plot;
pub mod retrieval;
pub mod scan;
pub mod stopwatch;
pub mod timing;
pub mod tuning;

pub use silhouette_report::{bandwidth, machine, parts, report, rounds};
