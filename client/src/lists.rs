//! The entries of hashed lists, the files that they come from, and the keys that sign them. See
//! [`Series::publish_hashed`](crate::Series::publish_hashed) and [`Series::verified_by`](crate::Series::verified_by).

pub use silhouette_lists::{
    AddError, Allowlist, CheaperLimit, Columns, FileError, FileSummary, Hit, InvalidKey, KeyError, KeyKind, List,
    ListBuilder, ListCost, ListFile, ListSummary, PublicKey, ReadProgress, SigningKey, SourceSize, SpillError, Tally,
    UnknownKeyKind, Verdict, read_file,
};
#[doc(hidden)]
pub use silhouette_lists::{
    Compilation, Input, KeyFile, Layout, Report, arrange, is_html, read_file_with_progress, read_keys, suggest_flags,
};
