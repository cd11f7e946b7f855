//! Reads the columns that `--column` selects, from a table or from JSON records.
//!
//! A column that is selected by name implies a header row. No line is taken for a comment, since a key may begin with `#`.

use csv::StringRecord;
use silhouette_client::lists::{Column, Columns};

use super::{
    csv::{TITLES_WITHIN, Table},
    format::Format,
    items::{Pair, Read},
    jsonl,
    problem::{LocatedProblem, Place, Problem, Warning},
    records,
};
use crate::value_type::{Notation as _, ValueType};

/// Reads pairs. Without a column of values, each key gets an empty value.
pub(super) fn pairs(
    text: &str,
    format: Option<Format>,
    header: bool,
    columns: &Columns,
    kind: ValueType,
) -> Result<Read<Pair>, LocatedProblem> {
    let (key, value) = columns.key_and_value();
    read(text, format, header, key, value.map(|value| (value, kind)))
}

/// Reads keys, and ignores a column of values.
pub(super) fn keys(
    text: &str,
    format: Option<Format>,
    header: bool,
    columns: &Columns,
) -> Result<Read<Vec<u8>>, LocatedProblem> {
    read(text, format, header, columns.key_and_value().0, None).map(Read::without_values)
}

fn read(
    text: &str,
    format: Option<Format>,
    header: bool,
    key: &Column,
    value: Option<(&Column, ValueType)>,
) -> Result<Read<Pair>, LocatedProblem> {
    if format == Some(Format::Jsonl) || format.is_none() && jsonl::begins(text) {
        return if header { Err(Place::line(1).with(Problem::JsonHeader)) } else { records::pairs(text, key, value) };
    }
    let selected: Vec<_> = [key].into_iter().chain(value.map(|(column, _)| column)).collect();
    let (mut table, selection) = find_table(text, format, header, &selected)?;
    let mut warnings = Vec::new();
    if let Some(titles) = selection.titles {
        let (line, record) = table.records.drain(..=titles).next_back().unwrap_or_default();
        warnings.extend((titles > 0).then_some(Warning::new(line, "the lines above this header row are ignored")));
        // Concatenated tables repeat their titles. In a single column, a key may well equal the title.
        table.records.retain(|(_, other)| *other != record || record.len() == 1);
    }
    table.trim_after_separators();
    let pair = |(line, record): &(usize, StringRecord)| {
        // A separator too many or too few would shift the fields into other columns.
        if record.len() < selection.width || record.iter().skip(selection.width).any(|field| !field.is_empty()) {
            return Err(Place::line(*line).with(Problem::Fields { found: record.len(), expected: selection.width }));
        }
        let key = Some(&record[selection.positions[0]]).filter(|key| !key.is_empty());
        let key = key.ok_or_else(|| Place::field(*line, "key").with(Problem::EmptyKey))?;
        let value = value.map(|(_, kind)| kind.parse_field(&record[selection.positions[1]])).transpose();
        let value = value.map_err(|error| Place::field(*line, "value").with_value_error(error))?;
        Ok((*line, (key.into(), value.unwrap_or_default())))
    };
    let items = table.records.iter().map(pair).collect::<Result<_, _>>()?;
    Ok(Read { items, warnings, form: None, is_untitled_table: selection.titles.is_none() })
}

/// Where the selected columns are in a table.
#[derive(Default)]
struct Selection {
    /// The index of the header row among the records, if there is one.
    titles: Option<usize>,
    /// The index of each selected column.
    positions: Vec<usize>,
    /// The number of fields in each record.
    width: usize,
}

/// Reads the table with the first separator that gives it the selected columns.
fn find_table(
    text: &str,
    format: Option<Format>,
    header: bool,
    selected: &[&Column],
) -> Result<(Table, Selection), LocatedProblem> {
    let table = if format == Some(Format::Tsv) { Table::unquoted(text) } else { Table::of(text)? };
    let selection = select(&table, header, selected);
    let is_settled = match format {
        Some(Format::Tsv) => true,
        Some(_) => selection.is_ok(),
        None => selection.is_ok() && table.is_mostly_divided(),
    };
    if !is_settled {
        // Keys often contain these separators, so they count only if they divide all lines alike.
        let others = [Table::separated(text, b'|'), Table::separated_by_spaces(text)];
        for other in others.into_iter().flatten().filter(Table::is_evenly_divided) {
            if let Ok(selection) = select(&other, header, selected) {
                return Ok((other, selection));
            }
        }
    }
    Ok((table, selection?))
}

fn select(table: &Table, header: bool, selected: &[&Column]) -> Result<Selection, LocatedProblem> {
    let has_names = selected.iter().any(|column| matches!(column, Column::Title(_)));
    let candidates = &table.records[..table.records.len().min(if has_names { TITLES_WITHIN } else { 1 })];
    let found_in = |record: &StringRecord| selected.iter().filter(|column| position(record, column).is_some()).count();
    // The first record with the most columns, so that an error names one that is really missing.
    let best = candidates.iter().enumerate().rev().max_by_key(|(_, (_, record))| found_in(record));
    let Some((index, (line, record))) = best else { return Ok(Selection::default()) };
    let find =
        |column: &&Column| position(record, column).ok_or_else(|| Place::line(*line).with(Problem::lacks(column)));
    let positions = selected.iter().map(find).collect::<Result<_, _>>()?;
    Ok(Selection { titles: (has_names || header).then_some(index), positions, width: record.len() })
}

fn position(record: &StringRecord, column: &Column) -> Option<usize> {
    match column {
        Column::Number(number) => (number.get() <= record.len()).then(|| number.get() - 1),
        Column::Title(name) => {
            let titles = || record.iter().map(str::trim);
            // numpy writes `# ` in front of the first name.
            let is_similar = |title: &str| title.trim_start_matches(['#', ' ']).to_lowercase() == name.to_lowercase();
            titles().position(|title| title == name).or_else(|| titles().position(is_similar))
        }
    }
}
