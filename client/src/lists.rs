//! The entries of hashed lists, the files that they come from, and the keys that sign them. See
//! [`Series::publish_hashed`](crate::Series::publish_hashed) and [`Series::verified_by`](crate::Series::verified_by).

pub use silhouette_lists::{
    AddError, Allowlist, CheaperLimit, Columns, FileError, FileSummary, Hit, InvalidKey, KeyColumn, KeyError, KeyKind,
    List, ListBuilder, ListCost, ListFile, ListSummary, PublicKey, ReadProgress, SigningKey, SourceSize, SpillError,
    Tally, UnknownKeyKind, Verdict, read_file, read_key_column,
};
#[doc(hidden)]
pub use silhouette_lists::{
    Column, Compilation, Input, KeyFile, KeyLayout, Report, arrange, is_comment, is_html, is_title,
    read_file_with_progress, read_keys, suggest_flags, wrong_column_warning,
};
