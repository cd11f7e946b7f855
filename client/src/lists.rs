//! The entries of hashed lists, the files that they come from, and the keys that sign them. See
//! [`Series::publish_hashed`](crate::Series::publish_hashed) and [`Series::verified_by`](crate::Series::verified_by).

pub use silhouette_lists::{
    AddError, Columns, FileError, Hit, InvalidKey, KeyError, KeyKind, List, ListBuilder, ListFile, ListSummary,
    PublicKey, ReadProgress, SigningKey, SpillError, Tally, UnknownKeyKind, is_html, read_file,
    read_file_with_progress, suggest_flags,
};
