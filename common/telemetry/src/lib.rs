//! Logging and metrics code shared by the server and the operator.

mod logs;
mod scrape;

pub use logs::{LogError, LogFormat, LogWriter, Logs, dropped_lines, replace_filter, write_or_give_up};
pub use scrape::Family;
