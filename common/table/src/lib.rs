//! Reads tables: comma-separated values as in RFC 4180, and the variants that spreadsheets, R and logs write.
//!
//! Rounds, lists and graphs all read their tables here, so that a row has the same fields for every command. A [`Table`] finds the
//! separator in the first rows, a [`Splitter`] divides a row into fields, and [`Columns`] selects among them. What a field means is
//! left to the caller.
//!
//! ```
//! use silhouette_table::{Column, Table, is_comment};
//!
//! let table = Table::readings("# an export\nname;share\nann;0,5\n", b",;\t", is_comment).remove(0);
//! let [titles, row] = &table.sample[..] else { panic!("there are two rows") };
//! let share = Column::Title("Share".into()).position(titles).expect("it has that title");
//! assert_eq!((row.line, row.field(share)), (3, "0,5"));
//! ```

#![forbid(unsafe_code)]

mod columns;
mod row;
mod splitter;
mod table;

pub use columns::{Column, Columns, ColumnsError};
pub use row::{MISQUOTED, Row};
pub use splitter::{RowError, Separator, Splitter, unquoted, words};
pub use table::{SAMPLE_ROWS, Table, declared_separator, is_comment};
