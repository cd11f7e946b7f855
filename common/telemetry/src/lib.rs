//! Logging and metrics code shared by the server and the operator.

mod exposition;
mod logs;

pub use exposition::Family;
pub use logs::{LogError, LogFormat, LogWriter, Logs, dropped_lines, replace_filter, write_or_give_up};
