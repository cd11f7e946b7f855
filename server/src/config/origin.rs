//! Where a value of the configuration came from.

use std::{fmt, path::PathBuf};

use serde_json::Value;

/// A value that was set for a key, and its source.
#[derive(Debug, Clone)]
pub(super) struct Assignment {
    pub(super) path: String,
    pub(super) value: Value,
    pub(super) origin: Origin,
}

/// Where a configuration value came from.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Origin {
    Default,
    File {
        /// The file's path, as it was given.
        path: PathBuf,
        /// Line, from 1.
        line: usize,
        /// Column in characters, from 1.
        column: usize,
    },
    /// An environment variable, by its name.
    Variable(String),
    /// A command-line flag, with its dashes.
    Flag(&'static str),
    /// The node lowered the value, since more was configured than the machine allows.
    Lowered {
        from: u32,
        /// Where the higher value came from.
        given: Box<Self>,
        /// What the machine allows, and what the value would need.
        why: String,
    },
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::File { path, line, column } => write!(f, "file {}:{line}:{column}", path.display()),
            Self::Variable(name) => f.write_str(name),
            Self::Flag(flag) => f.write_str(flag),
            Self::Lowered { from, given, why } => write!(f, "lowered from {from} ({given}): {why}"),
        }
    }
}
