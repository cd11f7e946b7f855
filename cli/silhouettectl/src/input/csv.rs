//! Reads tables: comma-separated values as in RFC 4180, and the variants that spreadsheets save.
//!
//! Fields may also be separated by semicolons or tabs. A record has a key and a value; below a title line, these are
//! the fields in the columns with these titles. A quoted field may contain separators, quotes (doubled) and line ends.
//! Errors give the line in which the record begins.

use csv::StringRecord;
use silhouette_text::records;

use super::{
    items::{Pair, Read},
    problem::{LocatedProblem, Place, Problem, Warning},
    titles::title_above,
};
use crate::value_type::{Notation as _, ValueType};

const KEY: &str = "key";
const VALUE: &str = "value";
/// Equivalent titles in tables of other programs, mainly Gephi's tables of vertices.
const OTHER_TITLES: [(&str, &str); 2] = [(KEY, "id"), (VALUE, "label")];
/// How many lines are searched for titles: exports may have a few other lines above them.
pub(super) const TITLES_WITHIN: usize = 20;
/// A record appended to the table. If it is missing afterwards, an open quoted field has swallowed it.
const END: &str = "\n\u{0}end";

/// The warning about a table without titles that has more columns than keys and values need.
const FIRST_OF_MANY: &str = "the keys are taken from the first of several columns; choose the column with --column";

/// A table's records, except blank ones, each with the line that it begins in.
#[derive(Debug)]
pub(super) struct Table {
    pub(super) records: Vec<(usize, StringRecord)>,
    /// The separator between fields.
    pub(super) separator: u8,
}

/// The columns of key and value.
#[derive(Debug, Clone, Copy)]
struct Columns {
    key: usize,
    /// `None` if values are ignored.
    value: Option<usize>,
}

/// Reads pairs.
pub(super) fn pairs(text: &str, header: bool, kind: ValueType) -> Result<Read<Pair>, LocatedProblem> {
    Table::of(text)?.pairs(header, kind)
}

/// Reads keys: the column titled `key`, or else the first.
pub(super) fn keys(text: &str, header: bool) -> Result<Read<Vec<u8>>, LocatedProblem> {
    let mut table = Table::of(text)?;
    let records = table.records.len();
    let (columns, mut warnings) = table.columns(header, false)?;
    if let Some((line, first)) = table.records.first().filter(|_| table.records.len() == records)
        && first.iter().skip(2).any(|field| !field.trim().is_empty())
    {
        warnings.push(Warning::new(*line, FIRST_OF_MANY));
    }
    let key = |(line, record): &(usize, StringRecord)| Ok((*line, columns.key(record, *line)?));
    let items: Vec<_> = table.records.iter().map(key).collect::<Result<_, LocatedProblem>>()?;
    Ok(Read { warnings, ..items.into() })
}

impl Table {
    /// Reads a table with the separator that divides most of its records.
    pub(super) fn of(text: &str) -> Result<Self, LocatedProblem> {
        if let Some(named) = named_separator(text) {
            return Self::separated(text, named);
        }
        let by = |separator| {
            // With the wrong separator, a quoted field may never end.
            text.contains(char::from(separator)).then(|| Self::separated(text, separator).ok()).flatten()
        };
        let (tabs, commas, semicolons) = (by(b'\t'), by(b','), by(b';'));
        let divided = |table: &Option<Self>| table.as_ref().map_or(0, Self::divided);
        let (by_tabs, by_commas, by_semicolons) = (divided(&tabs), divided(&commas), divided(&semicolons));
        let best = if by_tabs > 0 && by_tabs >= by_commas.max(by_semicolons) {
            tabs
        } else if by_semicolons > by_commas {
            semicolons
        } else if by_commas > 0 && by_commas == by_semicolons && commas.as_ref().is_some_and(Self::may_be_decimal) {
            // `vertex-17;2,5` is a number with a decimal comma, or a key with a semicolon.
            return Err(Place::line(1).with(Problem::Separator));
        } else {
            commas
        };
        best.map_or_else(|| Self::separated(text, b','), Ok)
    }

    /// Reads a table with the given separator.
    pub(super) fn separated(text: &str, separator: u8) -> Result<Self, LocatedProblem> {
        let mut table = Self { records: Vec::new(), separator };
        let mut ends = false;
        for (line, record) in records(text, END, separator) {
            ends = record.len() == 1 && record.get(0) == Some(END.trim_start());
            if !ends && record.iter().any(|field| !field.trim().is_empty()) {
                table.records.push((line, record));
            }
        }
        if let Some((line, _)) = table.records.last().filter(|_| !ends) {
            return Err(Place::line(*line).with(Problem::OpenQuote));
        }
        if named_separator(text).is_some() {
            table.records.remove(0);
        }
        Ok(table)
    }

    /// Reads a table whose fields are separated by any number of spaces.
    pub(super) fn separated_by_spaces(text: &str) -> Result<Self, LocatedProblem> {
        let mut table = Self::separated(text, b' ')?;
        for (_, record) in &mut table.records {
            *record = record.iter().filter(|field| !field.is_empty()).collect();
        }
        Ok(table)
    }

    /// Reads a table whose fields are separated by tabs, and in which quotes are ordinary characters.
    pub(super) fn unquoted(text: &str) -> Self {
        let lines = (1..).zip(silhouette_text::lines(text)).filter(|(_, line)| !line.trim().is_empty());
        Self { records: lines.map(|(number, line)| (number, line.split('\t').collect())).collect(), separator: b'\t' }
    }

    /// Whether all records have the same number of fields, and more than one.
    pub(super) fn is_evenly_divided(&self) -> bool {
        let width = self.records.first().map_or(0, |(_, record)| record.len());
        width > 1 && self.records.iter().all(|(_, record)| record.len() == width)
    }

    /// How many records contain the separator.
    fn divided(&self) -> usize {
        self.records.iter().filter(|(_, record)| record.len() > 1).count()
    }

    /// Whether the separator occurs in every record and always between digits, like a decimal comma.
    fn may_be_decimal(&self) -> bool {
        let ends = |field: &str| field.ends_with(|last: char| last.is_ascii_digit());
        let begins = |field: &str| field.starts_with(|first: char| first.is_ascii_digit());
        self.records.iter().all(|(_, record)| {
            record.len() > 1 && record.iter().zip(record.iter().skip(1)).all(|(one, next)| ends(one) && begins(next))
        })
    }

    /// Whether no record has a second field, except for a spreadsheet's empty columns.
    pub(super) fn has_one_column(&self) -> bool {
        self.records.iter().all(|(_, record)| record.iter().skip(1).all(|field| field.trim().is_empty()))
    }

    /// Whether this is a table, and not text with an occasional comma.
    pub(super) fn is_mostly_divided(&self) -> bool {
        self.divided() * 2 >= self.records.len()
    }

    /// Reads the pairs of the records.
    pub(super) fn pairs(mut self, header: bool, kind: ValueType) -> Result<Read<Pair>, LocatedProblem> {
        let records = self.records.len();
        let (columns, warnings) = self.columns(header, true)?;
        let mut items = Vec::with_capacity(self.records.len());
        for (line, record) in &self.records {
            let key = columns.key(record, *line)?;
            let value = columns.value.and_then(|column| record.get(column)).unwrap_or_default();
            let value = kind.parse_field(value).map_err(|error| Place::field(*line, VALUE).with_value_error(error))?;
            items.push((*line, (key, value)));
        }
        let is_untitled_table = items.len() == records;
        Ok(Read { items, warnings, form: None, is_untitled_table })
    }

    /// Finds the columns, and removes the titles and everything above them from the records.
    fn columns(&mut self, header: bool, values: bool) -> Result<(Columns, Vec<Warning>), LocatedProblem> {
        let titled = self.records.iter().take(TITLES_WITHIN).position(|(_, record)| is_titled(record));
        // A list of keys may have `key` as its only title, in the first line.
        let is_key = |field: &str| field.trim().eq_ignore_ascii_case(KEY);
        let has_keys = || !values && self.records.first().is_some_and(|(_, record)| record.iter().any(is_key));
        let titles = match titled.or_else(|| has_keys().then_some(0)) {
            Some(above) => above,
            None if header && !self.records.is_empty() => 0,
            None => return self.untitled(values).map(|columns| (columns, Vec::new())),
        };
        // A line with several fields is more than a note, so it is not skipped silently.
        let is_note = |record: &StringRecord| record.iter().filter(|field| !field.trim().is_empty()).count() < 2;
        if let Some((line, _)) = self.records[..titles].iter().find(|(_, record)| !is_note(record)) {
            return Err(Place::line(*line).with(Problem::AboveTitles(self.records[titles].0)));
        }
        let (line, record) = self.records.drain(..=titles).next_back().unwrap_or_default();
        let titled = |title| column(&record, title).ok_or_else(|| Place::line(line).with(Problem::NoColumn(title)));
        let has_two_columns = record.len() >= 2 && record.iter().skip(2).all(|title| title.trim().is_empty());
        let columns = match (values, column(&record, KEY)) {
            (false, Some(key)) => Columns { key, value: None },
            _ if has_two_columns && !is_titled(&record) => {
                // Only the exact titles turn the columns around: in `email,id`, the key comes first.
                let has_title = |index: usize, title| record[index].trim().eq_ignore_ascii_case(title);
                let key = usize::from(has_title(0, VALUE) || has_title(1, KEY));
                Columns { key, value: values.then_some(1 - key) }
            }
            (false, None) if record.len() == 1 => Columns { key: 0, value: None },
            _ => Columns { key: titled(KEY)?, value: Some(titled(VALUE)?) },
        };
        // Concatenated tables repeat their titles.
        self.records.retain(|(_, other)| *other != record);
        self.trim_after_separators();
        let width = record.len();
        for (line, record) in &self.records {
            if record.len() < width || record.iter().skip(width).any(|field| !field.is_empty()) {
                return Err(Place::line(*line).with(Problem::Fields { found: record.len(), expected: width }));
            }
        }
        let above = (titles > 0).then_some(Warning::new(line, "the lines above this header row are ignored"));
        Ok((columns, above.into_iter().collect()))
    }

    /// The first two columns, for a table without titles.
    fn untitled(&mut self, values: bool) -> Result<Columns, LocatedProblem> {
        self.trim_after_separators();
        let columns = Columns { key: 0, value: values.then_some(1) };
        if !values {
            return Ok(columns);
        }
        for (line, record) in &self.records {
            // Spreadsheets also save empty columns.
            if record.len() < 2 || record.iter().skip(2).any(|field| !field.trim().is_empty()) {
                return Err(Place::line(*line).with(Problem::Fields { found: record.len(), expected: 2 }));
            }
        }
        match title_above(self.records.iter().map(|(line, record)| (*line, record[1].is_empty()))) {
            Some(line) => Err(Place::line(line).with(Problem::Title)),
            None => Ok(columns),
        }
    }

    /// Removes the spaces after separators if every separator is followed by one.
    pub(super) fn trim_after_separators(&mut self) {
        let mut later_fields =
            self.records.iter().flat_map(|(_, record)| record.iter().skip(1)).filter(|field| !field.is_empty());
        if later_fields.clone().next().is_some() && later_fields.all(|field| field.starts_with(' ')) {
            for (_, record) in &mut self.records {
                let trimmed =
                    |(index, field): (usize, &str)| if index == 0 { field } else { field.trim_start() }.to_owned();
                *record = record.iter().enumerate().map(trimmed).collect();
            }
        }
    }
}

impl Columns {
    fn key(self, record: &StringRecord, line: usize) -> Result<Vec<u8>, LocatedProblem> {
        match record.get(self.key) {
            None | Some("") => Err(Place::field(line, KEY).with(Problem::EmptyKey)),
            Some(key) => Ok(key.as_bytes().to_vec()),
        }
    }
}

/// Whether a record contains the titles of both columns.
fn is_titled(record: &StringRecord) -> bool {
    column(record, KEY).is_some() && column(record, VALUE).is_some()
}

/// Whether these titles name columns for key and value that are not simply the first and the rest.
pub(super) fn selects_columns(titles: &StringRecord) -> bool {
    is_titled(titles) && (titles.len() > 2 || column(titles, KEY) != Some(0))
}

/// The column with a title, or else with an equivalent one.
fn column(titles: &StringRecord, title: &'static str) -> Option<usize> {
    let other = OTHER_TITLES.iter().filter(|(known, _)| *known == title).map(|(_, other)| *other);
    let position = |title: &str| titles.iter().position(|found| found.trim().eq_ignore_ascii_case(title));
    std::iter::once(title).chain(other).find_map(position)
}

/// The separator that the first line declares, as spreadsheets understand it.
fn named_separator(text: &str) -> Option<u8> {
    silhouette_text::named_separator(text).filter(|named| matches!(named, b';' | b',' | b'\t' | b'|' | b':'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Vec<(usize, Pair)>, String> {
        pairs(text, false, ValueType::Text).map(|read| read.items).map_err(|problem| problem.to_string())
    }

    fn pair(line: usize, key: &str, value: &str) -> (usize, Pair) {
        (line, (key.into(), value.into()))
    }

    #[test]
    fn records_are_keys_and_values() {
        let text = "a,1\r\n\"b,\"\"c\"\"\",\"line\nend\"\nd,\n";
        assert_eq!(read(text), Ok(vec![pair(1, "a", "1"), pair(2, "b,\"c\"", "line\nend"), pair(4, "d", "")]));
        assert_eq!(read(""), Ok(vec![]));
        let found = keys(text, false).expect("it has keys").items;
        assert_eq!(found, [(1, b"a".to_vec()), (2, b"b,\"c\"".to_vec()), (4, b"d".to_vec())]);
    }

    #[test]
    fn one_table_is_read_however_it_was_saved() {
        let expected = [("a", "1"), ("b", "2,5"), ("c d", "")];
        for text in [
            "a,1\nb,\"2,5\"\nc d,\n",
            "a,1\r\rb,\"2,5\"\rc d,",
            "a;1\r\nb;2,5\r\nc d;\r\n",
            "sep=;\na;1\nb;2,5\nc d;\n",
            "a\t1\nb\t2,5\nc d\t\n",
            "\"a\",\"1\"\n\"b\",\"2,5\"\n\"c d\",\"\"\n",
            "a,1,,\nb,\"2,5\",,\n,,,\nc d,,,\n",
            "KEY , Value\na,1\nb,\"2,5\"\nc d,\n",
            "key;value\r\na;1\r\nb;2,5\r\nc d;\r\n",
            "Id,Label\na,1\nb,\"2,5\"\nc d,\n",
            "value,note,key\n1,x,a\n\"2,5\",x,b\n,x,c d\n",
            "key,value\na,1\nkey,value\nb,\"2,5\"\nc d,\n",
            "# exported today\nA report,\n,\nkey,value\na,1\nb,\"2,5\"\nc d,\n",
        ] {
            let found = read(text).unwrap_or_else(|error| panic!("{error}: {text:?}"));
            let found: Vec<_> = found.into_iter().map(|(_, pair)| pair).collect();
            assert_eq!(found, expected.map(|(key, value)| (key.into(), value.into())), "{text:?}");
        }
        assert_eq!(read("a, 1\nb, 2\n"), Ok(vec![pair(1, "a", "1"), pair(2, "b", "2")]));
        assert_eq!(read("a, 1\nb,2\n"), Ok(vec![pair(1, "a", " 1"), pair(2, "b", "2")]));
    }

    #[test]
    fn titles_select_the_columns() {
        let text = "value,note,key\n3,x,a\n4,y,b\n";
        let found = pairs(text, true, ValueType::I64).expect("it has pairs").items;
        let expected = |line, key: &str, value: i64| (line, (key.into(), value.to_le_bytes().to_vec()));
        assert_eq!(found, [expected(2, "a", 3), expected(3, "b", 4)]);
        assert_eq!(keys("key\na\n", true).expect("it has keys").items, [(2, b"a".to_vec())]);
        let missing = pairs("key,level,note\na,3,x\n", true, ValueType::Text).expect_err("no column is named value");
        assert_eq!(missing.to_string(), "line 1: no column is named \"value\"");
    }

    #[test]
    fn a_bad_record_is_named_by_line_and_field() {
        let message = |text, kind| pairs(text, false, kind).expect_err("it is wrong").to_string();
        assert_eq!(message("a,1\nb\n", ValueType::Text), "line 2: the number of fields is 1, but must be 2");
        assert_eq!(message("a,1,2\n", ValueType::Text), "line 1: the number of fields is 3, but must be 2");
        assert_eq!(message("a,1\r\n\r\nb\r\n", ValueType::Text), "line 3: the number of fields is 1, but must be 2");
        assert_eq!(message("a,1\r\rb\r", ValueType::Text), "line 3: the number of fields is 1, but must be 2");
        assert_eq!(message("a,1\n,2\n", ValueType::Text), "line 2, key: the key is empty");
        assert_eq!(message("a,1\nb,x\n", ValueType::F64), "line 2, value: the value is not a valid f64");
        assert_eq!(
            message("a,\"1\n2\"\nb,x\n", ValueType::Json),
            "line 1, value: the value is not a valid JSON document"
        );
        assert_eq!(
            message("key,value,note\na,1\n", ValueType::Text),
            "line 2: the number of fields is 2, but must be 3"
        );
    }

    #[test]
    fn ambiguous_input_is_refused_with_advice() {
        assert!(read("a,1\nb,\"2\nc,3\n").expect_err("a quote is open").starts_with("line 2: a quoted field"));
        assert!(read("1;2,5\n2;3,5\n").expect_err("commas or semicolons").contains("sep=;"));
        assert_eq!(read("sep=,\n1;2,5\n"), Ok(vec![pair(2, "1;2", "5")]));
        assert_eq!(read("x;y,5\n"), Ok(vec![pair(1, "x;y", "5")]));
        assert!(
            read("A report,\n,\na,1\n")
                .expect_err("a title is not a pair")
                .starts_with("line 1: this looks like a title")
        );
        assert!(
            read("a,1\nkey,value\nb,2\n").expect_err("a pair is not a note").contains("above the header row in line 2")
        );
    }
}
