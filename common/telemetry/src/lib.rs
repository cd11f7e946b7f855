//! Logging and metrics code shared by the server and the operator.

mod audit;
mod exposition;
mod logs;

pub use audit::{AUDIT_TARGET, AuditWriter, audit_backlog_bytes, audit_lines};
pub use exposition::Family;
pub use logs::{LogError, LogFormat, LogWriter, Logs, dropped_lines, replace_filter, write_or_give_up};
