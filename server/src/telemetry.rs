//! Writes logs to standard error, and exposes metrics to Prometheus and traces to a collector.
//!
//! No log line, metric or label contains a key, a value, a query or a seed, and only the audit log distinguishes clients.

mod context;
mod logs;
mod metrics;
mod traces;

pub(crate) use context::{CallSpan, propagate_context, record_round};
pub use logs::{LogError, LogWriter, start_logs, write_or_give_up};
pub(crate) use logs::{change_filter, is_allowed_filter};
pub(crate) use metrics::{CountedCall, Exposition, Figures, ListFigures, MirrorFigures, Port, RetrievalMetrics};
pub use metrics::{DivergenceMetrics, Metrics};
pub use traces::Traces;
pub(crate) use traces::code_name;
