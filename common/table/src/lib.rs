//! Reads tables: comma-separated values as in RFC 4180, and the variants that spreadsheets, R, graph tools and logs write.
//!
//! Rounds, lists, checks and graphs all read their tables here, so that a file means the same to every command. [`Table::new`] decides
//! the separator, the quoting, the comments and the header row. It follows what the user has stated in a [`Layout`], and asks the
//! reader's [`Content`] only what its keys look like. What a field means is left to the reader.
//!
//! # Invariants
//! - If two readings are plausible, [`Table::check`] fails, and its message names the way to choose each.
//! - No message quotes the file, since its keys may be secret.
//!
//! ```
//! use silhouette_table::{Columns, Keys, Layout, RowKind, Table};
//!
//! let columns: Columns = "name,share".parse()?;
//! let layout = Layout { columns: Some(&columns), ..Layout::default() };
//! let table = Table::new("# an export\nName;Share\nann;0,5\n", layout, &Keys::Text);
//! let (key, value) = table.select(&columns)?;
//! let (_, row) = table.rows().find(|(kind, _)| *kind == RowKind::Data).expect("there is one");
//! assert_eq!((row.line, row.field(key), value), (3, "ann", Some(1)));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![forbid(unsafe_code)]

mod columns;
mod comments;
mod content;
mod error;
mod header;
mod layout;
mod quoting;
mod row;
mod sample;
mod separator;
mod splitter;
mod table;

pub use columns::{Column, Columns, ColumnsError};
pub use comments::{SPREADSHEET_ERRORS, is_comment};
pub use content::{Content, Fit};
pub use error::{Problem, TableError};
pub use header::{Likelihood, SLIGHT_HEADER, is_column_name, simplified};
pub use layout::{Format, Keys, Layout};
pub use quoting::QuotedLines;
pub use row::{MISQUOTED, MISSING, Row, is_number, is_word};
pub use sample::{RowKind, Rows, Sample};
pub use splitter::{RowError, Separator, Splitter, unquoted, words};
pub use table::Table;
