//! Why input cannot be used.

use std::io;

use silhouette_client::lists::FileError;
use silhouette_text::DecodeError;

use super::{download::DownloadError, problem::LocatedProblem, secret_url::SecretUrl};

/// Why input cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InputError {
    /// The source cannot be read.
    #[error("cannot read {source_name}: {cause}")]
    Unreadable {
        /// The file, or standard input.
        source_name: String,
        /// Why.
        cause: io::Error,
    },
    /// The download failed.
    #[error("cannot download from {url}: {cause}")]
    Download {
        /// Where from.
        url: Box<SecretUrl>,
        /// Why.
        cause: DownloadError,
    },
    /// The file of `--from-url-file` does not have one URL.
    #[error("--from-url-file: {0}")]
    UrlFile(String),
    /// The content is not text.
    #[error("{source_name}: {cause}{advice}")]
    NotText {
        /// The file, or standard input.
        source_name: String,
        /// Why.
        cause: DecodeError,
        /// What to do if keys and values are meant to be bytes.
        advice: &'static str,
    },
    /// The content is malformed.
    #[error("{source_name}, {problem}{advice}")]
    Malformed {
        /// The file, or standard input.
        source_name: String,
        /// Where, and what is wrong.
        problem: LocatedProblem,
        /// What to do if the first line is meant to be a header row.
        advice: &'static str,
    },
    /// The content is not a table with keys in the selected column.
    #[error("{source_name}: {cause}")]
    Table {
        /// The file, or standard input.
        source_name: String,
        /// Why.
        cause: FileError,
    },
    /// The content is a web page, as after a failed download.
    #[error(
        "{source_name} is an HTML page, not a list, so nothing was published; check the download, or give --format if \
         these lines really are keys"
    )]
    Html {
        /// The file, or standard input.
        source_name: String,
    },
    /// The content has the form of a feed, which only a hashed list reads.
    #[error(
        "{source_name}: {advice}; to publish the file as it is, give --format lines for whole lines, or its other --format"
    )]
    Feed {
        /// The file, or standard input.
        source_name: String,
        /// The form, and the flags that read it.
        advice: String,
    },
    /// The content is malformed as pairs, but may be readable as a hashed list.
    #[error(
        "{0}; if each whole line is a key, use --keys text; to choose the columns of a table, add --column KEY[,VALUE] to that"
    )]
    NeedsKeys(Box<Self>),
}

impl InputError {
    /// Whether the same input may be valid with another type of values.
    pub(crate) fn is_about_a_value(&self) -> bool {
        matches!(self, Self::Malformed { problem, .. } if problem.is_about_a_value())
    }
}
