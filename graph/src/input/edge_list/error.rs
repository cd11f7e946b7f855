//! Why a file is not an edge list. No message has text from the file, apart from column names.

use std::io;

use silhouette_table::TableError;
use silhouette_text::DecodeError;

/// Why a file is not an edge list.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum EdgeListError {
    /// The file cannot be read.
    #[error("cannot read the file: {0}")]
    Unreadable(io::Error),
    /// The file is not text.
    #[error(transparent)]
    NotText(#[from] DecodeError),
    /// A line does not contain an edge.
    #[error("line {0} does not have two valid vertices; correct or remove it")]
    NotAnEdge(usize),
    /// A field in this line is probably not meant to be a vertex, for this reason.
    #[error("line {0} does not have two vertices: {1}")]
    NotAVertex(usize, &'static str),
    /// A program has rounded a vertex number.
    #[error(
        "line {0} has a rounded number such as 4.91510E+11, as spreadsheets save long ids; the lost digits cannot be \
         recovered, so export the file again with the ids as text"
    )]
    Rounded(usize),
    /// A line has more or fewer fields than there are column names.
    #[error(
        "line {line} has {fields} fields, but there are {column_names} column names; put names that contain the separator in \
         double quotes, or choose columns by number with --columns (columns= in Python)"
    )]
    Fields {
        /// The line.
        line: usize,
        /// The number of its fields.
        fields: usize,
        /// The number of column names.
        column_names: usize,
    },
    /// The table's separator or header row is unclear.
    #[error(transparent)]
    Unclear(#[from] TableError),
    /// A quoted field does not end.
    #[error("line {0} opens a quote that is never closed")]
    OpenQuote(usize),
    /// A line has more fields than fit into memory.
    #[error("line {line} exceeds the limit of {limit} fields, which follows from the memory; write one edge per line")]
    TooWide {
        /// The line.
        line: usize,
        /// The most fields.
        limit: usize,
    },
    /// It is not clear which columns have the ends of an edge.
    #[error("cannot tell which two of {0} are the ends of an edge; choose them with --columns (columns= in Python)")]
    UnknownColumns(String),
    /// The columns that were asked for are not in the file.
    #[error("there are no columns {wanted}; the file has {found}")]
    NoSuchColumns {
        /// The columns that were asked for.
        wanted: String,
        /// The columns of the file.
        found: String,
    },
    /// The file contains a matrix that does not represent a graph.
    #[error("line {line} declares {what}; a graph needs a square matrix in coordinate format")]
    NotAGraph {
        /// The line that declares it.
        line: usize,
        /// What the line declares.
        what: &'static str,
    },
    /// The number of entries differs from the declared one.
    #[error("the file declares {announced} entries but has {found}; it may be incomplete")]
    Incomplete {
        /// The declared number of entries.
        announced: u64,
        /// The actual number of entries.
        found: u64,
    },
    /// Each line lists the neighbours of a vertex that it does not name.
    #[error("the file looks like a METIS graph, whose lines do not name their vertex; convert it to an edge list")]
    Metis,
    /// The file has a format that is not read.
    #[error("the file looks like {format}; {advice}")]
    Foreign {
        /// The format.
        format: &'static str,
        /// What to do.
        advice: &'static str,
    },
    /// The lines have different lengths, but some neighbours have no line of their own.
    #[error(
        "the lines could be edges or vertices with their neighbours; write one edge per line, or choose columns with \
         --columns (columns= in Python)"
    )]
    Ambiguous,
    /// The file has no edges.
    #[error("the file has no edges")]
    Empty,
}

// Not `#[from]`: the message ends with the cause already, and a source would have it printed twice.
impl From<io::Error> for EdgeListError {
    fn from(error: io::Error) -> Self {
        Self::Unreadable(error)
    }
}
