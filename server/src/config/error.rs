//! Errors in a configuration.

use std::{fmt, io, path::PathBuf};

use super::{Origin, keys::Key};

/// One error in a configuration.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Problem {
    /// The file cannot be read.
    #[error("cannot read configuration file {path}: {source}")]
    Unreadable {
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The file is not YAML.
    #[error("{origin}: {why}")]
    Malformed {
        /// Where in the file.
        origin: Origin,
        /// What is wrong with the YAML.
        why: String,
    },
    /// A section is not a mapping.
    #[error("{origin}: `{section}` is a section: it must contain keys, not a value")]
    NotASection {
        /// Where in the file.
        origin: Origin,
        /// The section, or `the file` for the top level.
        section: String,
    },
    /// The file has a key that does not exist.
    #[error("{origin}: there is no key `{path}`; did you mean `{nearest}`?")]
    UnknownKey {
        /// Where in the file.
        origin: Origin,
        path: String,
        /// The most similar key or section.
        nearest: String,
    },
    /// The environment has a variable with the right prefix that is not a key.
    #[error("{name}: there is no such key; did you mean {nearest}?")]
    UnknownVariable {
        name: String,
        /// The most similar variable.
        nearest: String,
    },
    /// A value has the wrong type or is out of range.
    #[error("{origin}: `{path}` must be {expected}, not {given}")]
    WrongValue {
        /// Where it was given.
        origin: Origin,
        path: String,
        /// What the key accepts.
        expected: String,
        given: String,
    },
    /// The value of a flag is not valid UTF-8.
    #[error("{flag}: {source}")]
    NotUtf8 {
        flag: &'static str,
        /// What is wrong with it.
        source: serde_json::Error,
    },
    /// A value is invalid, by itself or in combination with others.
    #[error("{}{sentence}", prefix(.origin))]
    Invalid {
        /// Where it was given.
        origin: Origin,
        /// What is wrong; starts with the key.
        sentence: String,
    },
}

impl Problem {
    pub(super) fn wrong_value(origin: Origin, key: &Key, given: String) -> Self {
        let null = if key.optional { ", or null" } else { "" };
        Self::WrongValue { origin, path: key.path.clone(), expected: format!("{}{null}", key.kind), given }
    }
}

/// Where a value was set, as a prefix for messages. A default has no source to point to.
fn prefix(origin: &Origin) -> String {
    match origin {
        Origin::Default => String::new(),
        given => format!("{given}: "),
    }
}

/// All errors in a configuration.
#[derive(Debug)]
pub struct ConfigurationError {
    pub(super) problems: Vec<Problem>,
}

impl ConfigurationError {
    /// The errors, one by one.
    pub fn problems(&self) -> &[Problem] {
        &self.problems
    }
}

impl fmt::Display for ConfigurationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.problems.as_slice() {
            [problem] => problem.fmt(f),
            problems => {
                write!(f, "the configuration has {} errors:", problems.len())?;
                problems.iter().try_for_each(|problem| write!(f, "\n  {problem}"))
            }
        }
    }
}

impl std::error::Error for ConfigurationError {}
