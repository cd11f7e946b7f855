//! Reads list files as they are published: hosts files, Adblock rules, tables and others.
//!
//! A file that is misread gives wrong verdicts, and nobody notices. So every line is read, or counted as skipped, and
//! whatever may mean something else leads to a warning or a refusal. docs/guides/list-files.md describes the forms.
//!
//! A file is read once, as a stream. Its first two megabytes decide its form. Strangers write the lines of a feed, so a bad line
//! is skipped with a warning, and only a bad file is refused.

mod adblock;
mod advice;
mod column_choice;
mod dialect;
mod dns;
mod document;
mod entries;
mod error;
mod finding;
mod form;
mod json;
mod key;
mod key_file;
mod line;
mod range_columns;
mod reading;
mod selection;
mod table;

use std::io::{self, Read};

pub use advice::suggest_flags;
pub use document::is_html;
use entries::{Entries, ParseValue, Role};
pub use error::FileError;
pub use key_file::{KeyFile, read_keys};
use reading::read;
pub use silhouette_table::{Columns, Layout};
pub use silhouette_text::ReadProgress;

use crate::{Allowlist, FileSummary, KeyKind, List, ListBuilder, Tally};

/// A list, and how it was read from its file.
#[derive(Debug)]
pub struct ListFile {
    /// The entries.
    pub list: List,
    /// The entries that the file has, including repeated and covered ones.
    pub read: Tally,
    /// The lines that gave neither an entry nor an exception, apart from blank lines and comments.
    pub skipped: Tally,
    /// What may not be intended, including [`List::warnings`].
    pub warnings: Vec<String>,
}

impl ListFile {
    /// Lines for people: how many entries were read, skipped and covered by others, with an example of each.
    pub fn summary(&self) -> Vec<String> {
        let file = FileSummary { read: self.read.clone(), skipped: self.skipped.clone(), ..FileSummary::default() };
        [file.lines(), self.list.summary_lines()].concat()
    }
}

impl ListBuilder {
    /// Adds the entries and exceptions of a file, whose form is recognised on its own. `on_progress` is called for every
    /// 64 KiB, and can end the reading with an error. See [`read_file`] for the other arguments. An error ends the builder, so
    /// that a list never lacks a part of a source.
    ///
    /// ```
    /// use silhouette_lists::{KeyKind, ListBuilder};
    ///
    /// let mut builder = ListBuilder::new(KeyKind::Domain)?;
    /// for (name, content) in [("hosts.txt", "0.0.0.0 a.example\n"), ("rules.txt", "||b.example^\n")] {
    ///     builder.begin_source(name, name);
    ///     (builder, _) = builder.read_file(content.as_bytes(), None, |value| Ok(value.into()), |_| Ok(()))?;
    /// }
    /// assert_eq!(builder.finish()?.kept(), 2);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn read_file(
        self,
        content: impl Read,
        columns: Option<&Columns>,
        parse_value: impl Fn(&str) -> Result<Vec<u8>, String>,
        on_progress: impl FnMut(ReadProgress) -> io::Result<()>,
    ) -> Result<(Self, FileSummary), FileError> {
        self.read_file_as(content, Layout { columns, ..Layout::default() }, parse_value, on_progress)
    }

    pub(crate) fn read_file_as(
        mut self,
        content: impl Read,
        layout: Layout<'_>,
        parse_value: impl Fn(&str) -> Result<Vec<u8>, String>,
        on_progress: impl FnMut(ReadProgress) -> io::Result<()>,
    ) -> Result<(Self, FileSummary), FileError> {
        let summary = read(content, layout, Entries::new(&mut self, Role::Source, &parse_value), on_progress)?;
        Ok((self, summary))
    }
}

impl Allowlist {
    /// Exempts the keys of a file, which may have any form that a source has. A plain name exempts only itself. `@@||name^` and
    /// `*.name` also exempt all names below it, and `||name^$badfilter` cancels the entry for exactly that name.
    pub fn read_file(
        self,
        content: impl Read,
        columns: Option<&Columns>,
        on_progress: impl FnMut(ReadProgress) -> io::Result<()>,
    ) -> Result<(Self, FileSummary), FileError> {
        self.read_file_as(content, Layout { columns, ..Layout::default() }, on_progress)
    }

    pub(crate) fn read_file_as(
        mut self,
        content: impl Read,
        layout: Layout<'_>,
        on_progress: impl FnMut(ReadProgress) -> io::Result<()>,
    ) -> Result<(Self, FileSummary), FileError> {
        let ignore_value: ParseValue<'_> = &|_| Ok(Vec::new());
        let entries = Entries::new(&mut self.builder, Role::Allowlist, ignore_value);
        let mut summary = read(content, layout, entries, on_progress)?;
        self.builder.end_allowlist(&mut summary, self.is_downloaded);
        Ok((Self { is_downloaded: false, ..self }, summary))
    }
}

/// Reads a list file to its end. It may be gzipped or in UTF-16, and of any length. The reader needs no buffer.
///
/// `columns` selects the keys, and optionally the values, of a table. `parse_value` converts the text of a value to
/// bytes; an entry without a value gets an empty one. A file without entries gives an empty list. If a file is refused
/// because it can be read in two ways, parse it yourself, and [add](ListBuilder::add) its keys.
///
/// ```
/// use silhouette_lists::{KeyKind, read_file};
///
/// let hosts = b"127.0.0.1 localhost\n0.0.0.0 Ads.example tracker.example # since May\n";
/// let file = read_file(&hosts[..], KeyKind::Host, None, |value| Ok(value.into()))?;
/// assert_eq!((file.read.count, file.skipped.count), (2, 1));
/// # Ok::<(), silhouette_lists::FileError>(())
/// ```
///
/// # Errors
/// If the content is not a list, has a form that is not supported, is mostly invalid or cannot be read; or if the list's
/// temporary files cannot be written.
pub fn read_file(
    content: impl Read,
    kind: KeyKind,
    columns: Option<&Columns>,
    parse_value: impl Fn(&str) -> Result<Vec<u8>, String>,
) -> Result<ListFile, FileError> {
    read_file_with_progress(content, kind, columns, parse_value, |_| Ok(()))
}

/// Like [`read_file`], but calls `on_progress` for every 64 KiB.
///
/// # Errors
/// As for [`read_file`]. An error of `on_progress` ends the reading, and is returned as [`FileError::Unreadable`].
#[doc(hidden)]
pub fn read_file_with_progress(
    content: impl Read,
    kind: KeyKind,
    columns: Option<&Columns>,
    parse_value: impl Fn(&str) -> Result<Vec<u8>, String>,
    on_progress: impl FnMut(ReadProgress) -> io::Result<()>,
) -> Result<ListFile, FileError> {
    let builder = ListBuilder::new(kind).map_err(FileError::Random)?;
    let (builder, FileSummary { read, skipped, mut warnings, .. }) =
        builder.read_file(content, columns, parse_value, on_progress)?;
    let list = builder.finish()?;
    warnings.extend(list.warnings());
    Ok(ListFile { list, read, skipped, warnings })
}
