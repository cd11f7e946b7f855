//! Names the flags that would read a file whose form does not suit the given ones.

use silhouette_table::{Format, Layout, Problem, Table};

use super::{
    error::FileError,
    finding::excerpt,
    form::{Form, SAMPLE_LINES},
    line,
    selection::MissedPaths,
    table::{KeyTable, detect},
};
use crate::KeyKind;

/// The most columns that a message lists.
const SHOWN_COLUMNS: usize = 20;
pub(super) const ONLY_HOSTS: &str = "the selected column has only hosts, so whole sites would be listed instead of the pages in these \
                                     rows; write whole URLs to a file first, or give --format csv to list whole sites";

/// For a file that is published without `--keys`: says so if its lines are not keys as they stand, and names the flags
/// that would read it.
#[doc(hidden)]
pub fn suggest_flags(text: &str) -> Option<String> {
    let beginning = &text[..text.floor_char_boundary(silhouette_text::MAX_LINE_BYTES)];
    let advice = Form::of_lines(beginning).advice().map(str::to_owned).or_else(|| {
        let table = detect(beginning, KeyKind::Host, Layout::default());
        let hosts = KeyTable { kind: KeyKind::Host, sample: &table };
        let is_ranking = hosts.has_columns() && hosts.most(|row| line::is_number(row.field(0)));
        (is_ranking && hosts.key_column().is_some())
            .then(|| format!("{} and --keys host", describe(&table, hosts.kind)))
    })?;
    Some(format!("readers would not find the entries, since this looks like {advice}"))
}

/// Refuses a file whose lines would be published as `text`, if they seem to be more than keys.
pub(super) fn check_lines_of_text(table: &Table<'_>, form: Form, layout: Layout<'_>) -> Result<(), FileError> {
    let looks_like = match (form.advice().filter(|_| layout.format != Some(Format::Lines)), table.check_lines()) {
        (Some(advice), _) => advice.to_owned(),
        (None, Err(error)) if error.problem == Problem::Columns => describe(table, KeyKind::Text),
        (None, checked) => return Ok(checked?),
    };
    Err(FileError::NotLines(looks_like))
}

/// Names the columns of a table, and says how to select one. It continues "this is".
pub(super) fn describe(table: &Table<'_>, kind: KeyKind) -> String {
    let keyed = KeyTable { kind, sample: table };
    let suspected = table.suspected_header().and(table.first_row());
    let header = table.header().or(suspected).cloned().or_else(|| table.commented_row());
    let fields = header.as_ref().or(table.first_row()).map_or(&[][..], |row| &row.fields);
    let shown: Vec<_> = fields.iter().take(SHOWN_COLUMNS).map(|field| excerpt(field.trim())).collect();
    let columns = if header.is_some() { "with the columns" } else { "that begins with the fields" };

    let (ranges, mut paths) = (keyed.range_column(), MissedPaths::default());
    let column = ranges.or_else(|| keyed.key_column());
    if let Some(column) = column {
        table.body().for_each(|row| paths.add(kind, row, column));
    }
    let choice = match column {
        Some(_) if paths.are_missed() => {
            "its hosts and paths are in separate columns, so write whole URLs to a file first".to_owned()
        }
        Some(index) => {
            let flag = if ranges.is_some() && kind != KeyKind::Ip { "--keys ip " } else { "" };
            let is_word = |name: &&str| !name.is_empty() && name.chars().all(|it| it.is_alphanumeric() || it == '_');
            let selects = |name: &&str| header.as_ref().is_some_and(|row| row.position(name).is_some());
            let name = fields.get(index).map(|name| name.trim()).filter(is_word).filter(selects);
            format!("select the keys with {flag}--column {}", name.map_or((index + 1).to_string(), str::to_owned))
        }
        None => "select the keys with --column and a column's name or number".to_owned(),
    };
    format!("a table {columns} {}; {choice}", shown.join(", "))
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
