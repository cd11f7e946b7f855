//! Names the flags that would read a file whose form does not suit the given ones.

use super::{
    error::FileError,
    finding::Source,
    form::{Form, SAMPLE_LINES},
    line,
    table::{self, Table},
};
use crate::KeyKind;

/// For a file that is published without `--keys`: says so if its lines are not keys as they stand, and names the flags
/// that would read it.
#[doc(hidden)]
pub fn suggest_flags(text: &str) -> Option<String> {
    let beginning = &text[..text.floor_char_boundary(silhouette_text::MAX_LINE_BYTES)];
    let advice = Form::of_lines(beginning).advice().map(str::to_owned).or_else(|| {
        let table = Table::detect(beginning, KeyKind::Host);
        let has_hosts = table.has_columns() && table.is_numbered() && table.key_column().is_some();
        has_hosts.then(|| format!("{} and --keys host", table.describe()))
    })?;
    Some(format!("readers would not find the entries, since this looks like {advice}"))
}

/// For a file whose lines are read as `text`: a warning if they seem to be more than keys.
pub(super) fn text_warning(text: &str, form: Form, table: Option<&Table<'_>>) -> Option<String> {
    let mut lines = (1..).zip(silhouette_text::lines(text)).filter(|(_, text)| !text.trim().is_empty());
    let first = lines.next().map(|(line, text)| Source { line, text })?;
    let is_quoted = |text: &str| text.len() > 1 && text.starts_with('"') && text.ends_with('"');
    let advice = if let Some(advice) = form.advice() {
        format!("this looks like {advice}")
    } else if let Some(table) = table {
        format!("this looks like {}", table.describe())
    } else if table::is_title(first.text) {
        format!("{first} looks like a column name; to skip it, use --column {}", first.text.trim())
    } else if first.text.starts_with("# ") || first.text.starts_with("##") {
        format!("{first} looks like a comment; remove it, or use another kind of --keys")
    } else if is_quoted(first.text) && lines.take(SAMPLE_LINES).all(|(_, text)| is_quoted(text)) {
        "the lines are in quotes; to remove those, use --column 1".to_owned()
    } else {
        return None;
    };
    Some(format!("each whole line is read as a key, but {advice}"))
}

/// For a file whose lines are mostly invalid: a refusal that names a better kind, if its form suggests one.
pub(super) fn other_kind(text: &str, form: Form, kind: KeyKind) -> Option<FileError> {
    let has_wallets =
        || silhouette_text::lines(text).take(SAMPLE_LINES).any(|text| line::is_caseless_wallet(line::trim(text)));
    match form {
        Form::Plain if kind == KeyKind::Hex && has_wallets() => {
            Some(FileError::OtherKind { kind, form: "wallet addresses of several chains; use --keys text" })
        }
        _ if form.suits(kind) => None,
        Form::Zone => Some(FileError::Zone),
        Form::Unbound => Some(FileError::Unbound),
        _ => form.advice().map(|form| FileError::OtherKind { kind, form }),
    }
}
