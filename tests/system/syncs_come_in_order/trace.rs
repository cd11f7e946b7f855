//! Reads the output of `strace`.

use std::path::{Path, PathBuf};

/// The flags whose output [`parse`] reads: successful calls of all threads, with the paths of descriptors. With `-D`
/// the traced program keeps the process id.
pub(super) const STRACE: &str = "strace -D -f -z -y -s 4096 -e signal=none -e trace=/^(write|writev|pwrite64|sendto|sendmsg|fsync|fdatasync|rename.*|unlink.*)$";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Write,
    Sync,
    Rename,
    Unlink,
}

/// A system call that has returned.
#[derive(Debug)]
pub(super) struct Call<'a> {
    pub(super) thread: &'a str,
    pub(super) action: Action,
    /// Relative to the data directory if it is in there. For a rename, the old name.
    pub(super) path: PathBuf,
    /// The arguments after the path. They include what was written, with escapes for bytes that are not printable.
    pub(super) rest: &'a str,
}

impl Call<'_> {
    pub(super) fn is(&self, action: Action, path: impl AsRef<Path>) -> bool {
        self.action == action && self.path == path.as_ref()
    }

    /// Whether it does this to the database's write-ahead log.
    pub(super) fn is_on_log(&self, action: Action) -> bool {
        self.action == action && self.path.starts_with("db") && self.path.extension().is_some_and(|end| end == "log")
    }

    /// Whether it sends these bytes over the network.
    pub(super) fn sends(&self, bytes: &str) -> bool {
        self.action == Action::Write && self.path.to_string_lossy().starts_with("socket:") && self.rest.contains(bytes)
    }
}

/// The calls of a node with this data directory, in the order in which they returned.
pub(super) fn parse<'a>(trace: &'a str, data: &Path) -> Vec<Call<'a>> {
    let call = |line: &'a str| {
        let (thread, call) = line.split_once(' ')?;
        let (name, arguments) = call.trim_start().split_once('(')?;
        let (action, [opening, closing]) = match name {
            "fsync" | "fdatasync" => (Action::Sync, ['<', '>']),
            _ if name.starts_with("rename") => (Action::Rename, ['"', '"']),
            _ if name.starts_with("unlink") => (Action::Unlink, ['"', '"']),
            _ => (Action::Write, ['<', '>']),
        };
        let (path, rest) = arguments.split_once(opening)?.1.split_once(closing)?;
        let path = Path::new(path);
        Some(Call { thread, action, path: path.strip_prefix(data).unwrap_or(path).to_owned(), rest })
    };
    trace.lines().filter_map(call).collect()
}
