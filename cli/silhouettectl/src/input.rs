//! Reads keys and values from a file or standard input, in one of several formats.
//!
//! Error messages give line and column, never the content. Line numbers are those of the original file, even if lines
//! were skipped or corrected to read it.

mod bad_lines;
mod bare;
mod csv;
mod download;
mod jsonl;
mod key_column;
mod lines;
mod problem;
mod secret_url;
mod titles;
mod tsv;
mod unhashed;
mod url_file;

use std::{
    borrow::Cow,
    collections::HashMap,
    ffi::OsString,
    fmt,
    io::{self, Read as _},
    path::{Path, PathBuf},
};

pub(crate) use bad_lines::read_around_bad_lines;
use clap::{Args, ValueEnum};
pub(crate) use download::{Body, Download, DownloadError};
use problem::{LocatedProblem, Place, Problem, Warning};
use secret_url::SecretUrl;
pub(crate) use secret_url::Secrets;
use silhouette_client::lists::{FileError, KeyKind};
use silhouette_text::{DecodeError, decode};

use crate::value_type::ValueType;

/// A key and its value.
pub(crate) type Pair = (Vec<u8>, Vec<u8>);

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
    /// The download is an archive, which a scheduled job has no way to unpack.
    #[error(
        "{0}: this is an archive, or is compressed with something other than gzip; use the URL of the feed's plain or \
         gzipped edition, such as .txt or .csv.gz, or else unpack and publish it with a script of your own (see \
         docs/guides/list-files.md)"
    )]
    DownloadedArchive(Box<SecretUrl>),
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
        /// What to do if the first line is meant to be titles.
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
    /// The content is malformed as pairs, but may be readable as a hashed list.
    #[error("{cause}; {remedy}")]
    NeedsKeys {
        /// What is wrong with the pairs.
        cause: Box<Self>,
        /// The flags to use.
        remedy: String,
    },
}

impl InputError {
    /// Whether the same input may be valid with another type of values.
    pub(crate) fn is_about_a_value(&self) -> bool {
        matches!(self, Self::Malformed { problem, .. } if problem.is_about_a_value())
    }
}

/// The content of a file: each item with the line that it begins in.
#[derive(Debug, PartialEq, Eq)]
struct Read<T> {
    items: Vec<(usize, T)>,
    warnings: Vec<Warning>,
    /// The format that was detected, if neither the file's name nor a flag gives it.
    form: Option<&'static str>,
    /// Whether the first item is the first line of a table, where titles would be.
    is_untitled_table: bool,
}

/// One worker's pairs, read from a file.
#[derive(Debug)]
pub(crate) struct Publication {
    /// The pairs, in the file's order.
    pub(crate) pairs: Vec<Pair>,
    /// Warnings about content that may not be intended.
    pub(crate) warnings: Vec<String>,
    /// Whether the input came through a pipe and nothing shows that the last value is complete.
    pub(crate) may_be_cut_off: bool,
    /// Whether the input has keys without values, each of which was given an empty one.
    pub(crate) has_bare_keys: bool,
    /// The number of pairs that were dropped because they repeat an earlier one.
    pub(crate) repeats: usize,
    source_name: String,
    lines: Vec<usize>,
    form: Option<&'static str>,
}

/// Keys to look up, read from a file.
#[derive(Debug, Default)]
pub(crate) struct KeysToFind {
    /// The keys, in the file's order.
    pub(crate) keys: Vec<Vec<u8>>,
    /// The line of each key.
    pub(crate) lines: Vec<usize>,
    /// Warnings about content that may not be intended.
    pub(crate) warnings: Vec<String>,
}

impl<T> From<Vec<(usize, T)>> for Read<T> {
    fn from(items: Vec<(usize, T)>) -> Self {
        Self { items, warnings: Vec::new(), form: None, is_untitled_table: false }
    }
}

impl<T> Read<T> {
    /// The items of a table in which no titles were found.
    fn of_untitled_table(items: Vec<(usize, T)>) -> Self {
        Self { is_untitled_table: true, ..items.into() }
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

    /// Like [`Source::publication`], but also accepts input in which no key has a value.
    pub(crate) fn publication_or_keys(
        &self,
        content: &[u8],
        layout: Layout,
        kind: ValueType,
    ) -> Result<Publication, InputError> {
        let error = match self.publication(content, layout, kind) {
            Err(error @ InputError::Malformed { .. }) if !error.is_about_a_value() => error,
            other => return other,
        };
        let text = if layout.takes_any_bytes() { None } else { Some(self.text(content)?) };
        let keys = match &text {
            Some(text) => bare::keys(text, layout.format.or_else(|| self.format()), layout.header),
            None => (!content.contains(&b'\t')).then(|| tsv::keys(content, layout.header).map(Read::from)),
        };
        let Read { items, warnings, form, .. } = keys.ok_or(error)?.map_err(|problem| self.malformed(problem))?;
        let items: Vec<_> = items.into_iter().map(|(line, key)| (line, (key, Vec::new()))).collect();
        let publication = self.finish(Read { warnings, form, ..items.into() }, content, text.as_deref())?;
        Ok(Publication { has_bare_keys: true, ..publication })
    }

    /// Finds the pairs in what was read from this source.
    pub(crate) fn publication(
        &self,
        content: &[u8],
        layout: Layout,
        kind: ValueType,
    ) -> Result<Publication, InputError> {
        let text = if layout.takes_any_bytes() { None } else { Some(self.text(content)?) };
        let read_with = |layout: Layout| match &text {
            Some(text) => layout.pairs(self, text, kind),
            None => tsv::pairs(content, layout.header, kind).map(Read::of_untitled_table),
        };
        let mut read = read_with(layout).map_err(|problem| {
            let header_helps =
                !layout.header && read_with(Layout { header: true, ..layout }).is_ok_and(|read| !read.items.is_empty());
            let advice = if header_helps { "; if the first line has titles, add --header" } else { "" };
            InputError::Malformed { source_name: self.to_string(), problem, advice }
        })?;
        if read.is_untitled_table && !layout.header {
            read.warnings.extend(titles::warning(&read.items, kind));
        }
        self.finish(read, content, text.as_deref())
    }

    /// Drops repeated pairs, and adds the warnings that apply to every format.
    fn finish(&self, mut read: Read<Pair>, content: &[u8], text: Option<&str>) -> Result<Publication, InputError> {
        let ends_cleanly = problem::ends_cleanly(text.map_or(content, str::as_bytes));
        let open_end = read.items.last().filter(|_| !ends_cleanly).map(|(line, _)| problem::cut_off_warning(*line));
        let repeats = drop_repeats(&mut read.items).map_err(|problem| self.malformed(problem))?;
        if text.is_some() {
            read.warnings.extend(problem::key_warnings(read.items.iter().map(|(line, (key, _))| (*line, &key[..]))));
        }
        read.warnings.extend(open_end);
        let (lines, pairs) = read.items.into_iter().unzip();
        Ok(Publication {
            pairs,
            warnings: self.sentences(read.warnings),
            may_be_cut_off: open_end.is_some() && *self == Self::StandardInput,
            has_bare_keys: false,
            repeats,
            source_name: self.to_string(),
            lines,
            form: read.form,
        })
    }

    /// Finds the keys and ignores values. `key_kind` is that of the hashed list in which they are looked up.
    pub(crate) fn list(
        &self,
        content: &[u8],
        layout: Layout,
        kind: ValueType,
        key_kind: Option<KeyKind>,
    ) -> Result<KeysToFind, InputError> {
        let read = if layout.takes_any_bytes() {
            tsv::keys(content, layout.header).map(Read::from)
        } else {
            let text = self.text(content)?;
            let takes_whole_lines = key_kind == Some(KeyKind::Text) && !layout.header && self.format().is_none();
            let read = match layout.format {
                None if takes_whole_lines => Ok(lines::whole(&text)),
                _ => layout.keys(self, &text, kind),
            };
            read.map(|mut read| {
                // The other kinds are normalised, so spaces and the form of accents do not matter.
                if matches!(key_kind, None | Some(KeyKind::Text)) {
                    read.warnings.extend(problem::key_warnings(read.items.iter().map(|(line, key)| (*line, &key[..]))));
                }
                read
            })
        };
        let read = read.map_err(|problem| self.malformed(problem))?;
        let (lines, keys) = read.items.into_iter().unzip();
        Ok(KeysToFind { keys, lines, warnings: self.sentences(read.warnings) })
    }

    /// Reads the whole content.
    pub(crate) async fn read(&self) -> Result<Vec<u8>, InputError> {
        let content = match self {
            Self::StandardInput => {
                from_standard_input(|stdin| {
                    let mut content = Vec::new();
                    stdin.read_to_end(&mut content).map(|_| content)
                })
                .await
            }
            Self::File(path) => tokio::fs::read(path).await,
            Self::Url(url) => {
                return Err(InputError::Download { url: url.clone().into(), cause: DownloadError::NotSupported });
            }
        };
        content.map_err(|cause| self.unreadable(cause))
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

    /// The error for a source that has an archive in place of a list.
    pub(crate) fn archive(&self, cause: DecodeError) -> InputError {
        match self {
            Self::Url(url) => InputError::DownloadedArchive(url.clone().into()),
            _ => InputError::NotText { source_name: self.to_string(), cause, advice: "" },
        }
    }

    /// A file's content as text.
    fn text<'a>(&self, content: &'a [u8]) -> Result<Cow<'a, str>, InputError> {
        decode(content).map_err(|cause| {
            // Tables and JSON must be text.
            let may_be_bytes = matches!(cause, DecodeError::NotUtf8 { .. }) && self.format().is_none();
            let advice = if may_be_bytes { "; --format tsv accepts any bytes" } else { "" };
            InputError::NotText { source_name: self.to_string(), cause, advice }
        })
    }

    fn malformed(&self, problem: LocatedProblem) -> InputError {
        InputError::Malformed { source_name: self.to_string(), problem, advice: "" }
    }

    fn sentences(&self, warnings: Vec<Warning>) -> Vec<String> {
        warnings.into_iter().map(|warning| format!("{self}, {warning}")).collect()
    }
}

impl Publication {
    /// The number of pairs and the detected format, for the user.
    pub(crate) fn summary(&self) -> String {
        let form = self.form.map(|form| format!(", {form}")).unwrap_or_default();
        let repeats = match self.repeats {
            0 => String::new(),
            1 => ", and 1 repeat that was dropped".to_owned(),
            many => format!(", and {many} repeats that were dropped"),
        };
        format!("{}: {}{form}{repeats}", self.source_name, self.count())
    }

    /// How many pairs there are, in words.
    pub(crate) fn count(&self) -> String {
        let noun = if self.has_bare_keys { "key" } else { "pair" };
        match self.pairs.len() {
            1 => format!("1 {noun}"),
            many => format!("{many} {noun}s"),
        }
    }

    /// The place of a pair in the input.
    pub(crate) fn place(&self, index: usize) -> String {
        let line = self.lines.get(index).copied().unwrap_or_default();
        format!("{}, line {line}", self.source_name)
    }
}

/// Reads standard input on a separate thread, so that Ctrl-C still works.
pub(crate) async fn from_standard_input<T: Send + 'static>(
    read: impl FnOnce(&mut io::StdinLock<'static>) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(move || read(&mut io::stdin().lock())).await.map_err(io::Error::other)?
}

/// Drops the pairs that repeat an earlier one, and returns their number. A key with two different values is an error.
fn drop_repeats(items: &mut Vec<(usize, Pair)>) -> Result<usize, LocatedProblem> {
    let count = items.len();
    let (mut first_of, mut is_first) = (HashMap::with_capacity(count), Vec::with_capacity(count));
    for (index, (line, (key, value))) in items.iter().enumerate() {
        let first = *first_of.entry(key).or_insert(index);
        let (earlier, (_, earlier_value)) = &items[first];
        if earlier_value != value {
            return Err(Place::line(*line).with(Problem::Repeated(*earlier)));
        }
        is_first.push(first == index);
    }
    drop(first_of);
    let mut is_first = is_first.into_iter();
    items.retain(|_| is_first.next() == Some(true));
    Ok(count - items.len())
}

/// Finds a title above the pairs: a line without a value, with a blank line between it and the first line that has one.
/// The argument has, for each line that is not blank, its number and whether it has no value.
fn title_above(lines: impl Iterator<Item = (usize, bool)>) -> Option<usize> {
    let (mut title, mut previous, mut has_gap) = (None, 0, false);
    for (line, has_no_value) in lines {
        has_gap |= title.is_some() && line > previous + 1;
        if !has_no_value {
            return title.filter(|_| has_gap);
        }
        title = title.or(Some(line));
        previous = line;
    }
    None
}

/// A format of input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// One key, tab and value per line, taken byte for byte; values may contain tabs
    Tsv,
    /// One key and value per record, separated by a comma, semicolon or tab
    Csv,
    /// JSON objects {"key": .., "value": ..}, one per line or in an array; non-text bytes are {"base64": ".."}
    #[value(alias = "json", alias = "ndjson")]
    Jsonl,
}

/// The flags for the format of input.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Layout {
    /// Format of the input [default: detected from the file name or the content]
    #[arg(long, value_name = "FORMAT", value_enum)]
    pub(crate) format: Option<Format>,
    /// The first line has the titles of the columns. Of more than two columns, those titled `key` and `value` are read
    #[arg(long)]
    pub(crate) header: bool,
}

impl Format {
    /// The format that a file name implies, with or without `.gz`. Names such as `levels.tsv` and `levels.txt` imply
    /// none, because files in several formats have them.
    fn of_name(path: &Path) -> Option<Self> {
        let name = path.file_name()?.to_string_lossy().to_ascii_lowercase();
        let (_, extension) = name.strip_suffix(".gz").unwrap_or(&name).rsplit_once('.')?;
        match extension {
            "csv" => Some(Self::Csv),
            "jsonl" | "ndjson" | "json" => Some(Self::Jsonl),
            _ => None,
        }
    }
}

impl Layout {
    /// Why the flags contradict each other or the file name, if they do.
    pub(crate) fn contradiction(self, source: Option<&Source>) -> Option<&'static str> {
        let format = self.format.or_else(|| source?.format());
        (self.header && format == Some(Format::Jsonl)).then_some("JSON has no title line; omit --header")
    }

    /// Reads the pairs of a text.
    fn pairs(self, source: &Source, text: &str, kind: ValueType) -> Result<Read<Pair>, LocatedProblem> {
        match self.format.or_else(|| source.format()) {
            Some(Format::Csv) => csv::pairs(text, self.header, kind),
            Some(Format::Jsonl) => jsonl::pairs(text, kind),
            _ if self.header && lines::has_titled_columns(text) => csv::pairs(text, true, kind),
            _ if self.header => lines::pairs(&lines::without_titles(text), kind),
            Some(Format::Tsv) | None => lines::pairs(text, kind),
        }
    }

    /// Reads the keys of a text, with or without values.
    fn keys(self, source: &Source, text: &str, kind: ValueType) -> Result<Read<Vec<u8>>, LocatedProblem> {
        match self.format.or_else(|| source.format()) {
            Some(Format::Csv) => csv::keys(text, self.header),
            Some(Format::Jsonl) => jsonl::keys(text),
            _ if self.header && lines::has_titled_columns(text) => csv::keys(text, true),
            _ if self.header => lines::keys(&lines::without_titles(text), kind),
            Some(Format::Tsv) | None => lines::keys(text, kind),
        }
    }

    /// Whether any bytes are accepted, even if they are not text: only if `--format tsv` was given explicitly.
    fn takes_any_bytes(self) -> bool {
        self.format == Some(Format::Tsv)
    }
}

impl Source {
    /// The format that the file name implies.
    fn format(&self) -> Option<Format> {
        match self {
            Self::StandardInput => None,
            Self::File(path) => Format::of_name(path),
            Self::Url(url) => Format::of_name(url.path()?),
        }
    }
}

#[cfg(test)]
mod tests;
