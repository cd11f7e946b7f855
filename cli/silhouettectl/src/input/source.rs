//! Where input comes from: a file, standard input or a URL.

use std::{
    borrow::Cow,
    ffi::OsString,
    fmt, io,
    os::unix::fs::FileTypeExt as _,
    path::{Path, PathBuf},
};

use silhouette_text::{DecodeError, decode};

use super::{
    download::DownloadError, error::InputError, format::Format, problem::LocatedProblem, secret_url::SecretUrl,
};

/// The source of input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Source {
    /// `-`.
    StandardInput,
    /// A file.
    File(PathBuf),
    /// A URL, unless a file has that name.
    Url(SecretUrl),
}

/// The content of a source, after any decompression.
#[derive(Debug, Default)]
pub(crate) struct Content {
    pub(crate) bytes: Vec<u8>,
    /// Compressed data has a checksum, which shows that it is complete.
    pub(super) was_compressed: bool,
}

#[cfg(test)]
impl From<&[u8]> for Content {
    fn from(bytes: &[u8]) -> Self {
        Self { bytes: bytes.to_vec(), was_compressed: false }
    }
}

impl From<OsString> for Source {
    fn from(name: OsString) -> Self {
        match SecretUrl::recognise(&name.to_string_lossy()) {
            _ if name == "-" => Self::StandardInput,
            Some(url) if !Path::new(&name).exists() => Self::Url(url),
            _ => Self::File(name.into()),
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StandardInput => f.write_str("standard input"),
            Self::File(path) => path.display().fmt(f),
            Self::Url(url) => url.fmt(f),
        }
    }
}

impl Source {
    /// What stays the same in every publication from this source. It must not be shown.
    pub(crate) fn identity(&self) -> String {
        if let Self::Url(url) = self { url.identity() } else { self.to_string() }
    }

    /// The format that the file name implies.
    pub(crate) fn format(&self) -> Option<Format> {
        match self {
            Self::StandardInput => None,
            Self::File(path) => Format::of_name(path),
            Self::Url(url) => Format::of_name(url.path()?),
        }
    }

    /// The error for a reader of this source that has failed.
    pub(crate) fn unreadable(&self, cause: io::Error) -> InputError {
        match (self, cause.downcast::<DownloadError>()) {
            (Self::Url(url), Ok(cause)) => InputError::Download { url: url.clone().into(), cause },
            (_, cause) => {
                let cause = cause.map_or_else(|cause| cause, io::Error::other);
                InputError::Unreadable { source_name: self.to_string(), cause }
            }
        }
    }

    /// Whether another program writes the content as it is read, and so may have failed halfway.
    pub(super) fn is_pipe(&self) -> bool {
        let is_pipe = |path: &Path| path == "/dev/stdin" || path.metadata().is_ok_and(|it| it.file_type().is_fifo());
        *self == Self::StandardInput || matches!(self, Self::File(path) if is_pipe(path))
    }

    /// Whether this is `/dev/null`, with which a user says that there is no input.
    pub(crate) fn is_null_device(&self) -> bool {
        matches!(self, Self::File(path) if path == "/dev/null")
    }

    /// A file's content as text.
    pub(super) fn text<'a>(&self, content: &'a [u8]) -> Result<Cow<'a, str>, InputError> {
        decode(content).map_err(|cause| {
            // Tables and JSON must be text.
            let may_be_bytes = matches!(cause, DecodeError::NotUtf8 { .. } | DecodeError::ZeroByte { .. })
                && self.format().is_none()
                && !matches!(self, Self::Url(_));
            let advice = if may_be_bytes { "; --format tsv accepts any bytes" } else { "" };
            InputError::NotText { source_name: self.to_string(), cause, advice }
        })
    }

    pub(super) fn malformed(&self, problem: LocatedProblem) -> InputError {
        InputError::Malformed { source_name: self.to_string(), problem, advice: "" }
    }
}
