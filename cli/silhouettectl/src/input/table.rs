//! Finds keys and values in the columns of a table.
//!
//! Without `--column`, a row has a key and a value; below a header row, these are the fields in the columns with these titles. A
//! column that is selected by name implies a header row. There are no comments below the first row, since a key may begin with `#`.

use silhouette_table::{Column, Columns, Row, Separator, Table, declared_separator, is_comment};

use super::{
    format::{Format, Header},
    items::Read,
    lines::check_guess,
    problem::{LocatedProblem, Place, Problem, Warning},
    titles::title_above,
};
use crate::value_type::{Notation as _, ValueType};

const KEY: &str = "key";
const VALUE: &str = "value";
/// How many rows are searched for titles: exports may have a few other lines above them.
const TITLES_WITHIN: usize = 20;
const COMMAS: Separator = Separator::Mark(b',');
const SEMICOLONS: Separator = Separator::Mark(b';');

/// Where the keys and values of a table are. Columns are numbered from 0.
#[derive(Default)]
struct Selection<'a> {
    titles: Option<Row<'a>>,
    key: usize,
    /// `None` if values are ignored.
    value: Option<usize>,
    /// The number of fields in each row.
    width: usize,
}

/// Reads a table of keys and values. Without a type, the values are ignored.
pub(super) fn read(text: &str, header: Header, values: Option<ValueType>) -> Result<Read, LocatedProblem> {
    read_pairs(text, &detect(text)?, header, values)
}

/// A text as a table of keys and values, whose separator is a comma unless another divides its rows.
pub(super) fn detect(text: &str) -> Result<Table<'_>, LocatedProblem> {
    let has_pairs = |table: &Table<'_>| table.most(|row| row.has_width(2));
    let best = choose(Table::readings(text, b",;\t", is_comment), has_pairs)?;
    Ok(best.unwrap_or_else(|| Table::new(text, COMMAS, is_comment)))
}

/// Like [`read`], with the separator of this table.
pub(super) fn read_pairs(
    text: &str,
    table: &Table<'_>,
    header: Header,
    values: Option<ValueType>,
) -> Result<Read, LocatedProblem> {
    let first = first_rows(text, table);
    let selection = Selection::of_pairs(&first, header, values.is_some(), table.width)?;
    let has_no_value = |row: &Row<'_>| (row.line, row.fields.len() > 1 && row.field(1).is_empty());
    match title_above(first.iter().map(has_no_value)) {
        Some(line) if selection.titles.is_none() && values.is_some() => Err(Place::line(line).with(Problem::Title)),
        _ => selection.read(text, table, values),
    }
}

/// Reads the columns that `--column` selects, with the first separator that gives the table these columns.
pub(super) fn read_columns(
    text: &str,
    format: Option<Format>,
    header: Header,
    columns: &Columns,
    values: Option<ValueType>,
) -> Result<Read, LocatedProblem> {
    let with = |separator| Table::new(text, separator, is_comment);
    let select = |table: &Table<'_>| Selection::of_columns(&first_rows(text, table), header, columns);
    let divided = |marks| choose(Table::readings(text, marks, is_comment), |table| select(table).is_ok());
    // Keys often contain spaces, so those count only if they divide all rows alike.
    let words = || Some(with(Separator::Blanks)).filter(|it| it.is_divided() && it.evenness() == it.sample.len());
    let candidates = match format {
        Some(Format::Tsv) => [Some(with(Separator::PlainTabs)), None, None, None],
        Some(_) => [divided(b",;\t")?, Some(with(COMMAS)), divided(b"|")?, words()],
        None => [divided(b"|,;\t")?, words(), Some(with(COMMAS)), None],
    };
    let candidates: Vec<_> = candidates.into_iter().flatten().collect();
    let table = candidates.iter().find(|table| select(table).is_ok()).unwrap_or(&candidates[0]);
    let read = select(table)?.read(text, table, values)?;
    if format.is_none() && table.separator == COMMAS && table.width == 2 && values.is_some() {
        check_guess(text, &read.pairs)?;
    }
    Ok(read)
}

/// Whether no row has a second field, except for a spreadsheet's empty columns.
pub(super) fn has_one_column(text: &str) -> bool {
    detect(text).is_ok_and(|table| rows(text, &table).all(|row| row.is_ok_and(|row| row.has_width(1))))
}

/// The best of the readings that `fits`, or else of all. `vertex-17;2,5` has a decimal comma, or a key with a semicolon.
fn choose<'a>(
    mut readings: Vec<Table<'a>>,
    fits: impl Fn(&Table<'a>) -> bool,
) -> Result<Option<Table<'a>>, LocatedProblem> {
    // A wrong separator leaves the quotes in its fields.
    let has_quotes = |table: &Table<'_>| table.most(|row| row.fields.iter().any(|field| field.contains('"')));
    let rank = |table: &Table<'a>| (!fits(table), usize::MAX - table.evenness(), has_quotes(table));
    readings.sort_by_cached_key(rank);
    match &readings[..] {
        [one, other, ..] if [one.separator, other.separator] == [SEMICOLONS, COMMAS] && rank(one) == rank(other) => {
            Err(Place::line(one.sample[0].line).with(Problem::Separator))
        }
        _ => Ok(readings.into_iter().next()),
    }
}

/// The rows that are not blank. A comment above them is a row too if it has their number of fields: it may be a pair, or titles.
fn rows<'a>(text: &'a str, table: &Table<'_>) -> impl Iterator<Item = Result<Row<'a>, LocatedProblem>> + use<'a> {
    let (comments, width) = (silhouette_text::lines(table.comments).count(), table.width);
    let declarations = usize::from(declared_separator(text).is_some());
    table.splitter().rows(text, 1).skip(declarations).filter_map(move |row| match row {
        Ok(row) => (!row.is_blank() && (row.line > comments || row.fields.len() == width)).then_some(Ok(row)),
        Err((line, error)) => (line > comments).then(|| Err(Place::line(line).with(error))),
    })
}

fn first_rows<'a>(text: &'a str, table: &Table<'_>) -> Vec<Row<'a>> {
    rows(text, table).take(TITLES_WITHIN).flatten().collect()
}

impl<'a> Selection<'a> {
    /// The columns with the usual titles, or else the first two.
    fn of_pairs(first: &[Row<'a>], header: Header, has_values: bool, width: usize) -> Result<Self, LocatedProblem> {
        // A list of keys may have `key` as its only title, in the first line.
        let has_keys = !has_values && first.first().is_some_and(|row| row.position(KEY).is_some());
        let titled = first.iter().position(is_titled).or(has_keys.then_some(0)).filter(|_| header != Header::Absent);
        let Some(above) = titled.or((header == Header::Present && !first.is_empty()).then_some(0)) else {
            let width = if has_values { 2 } else { width.min(2) };
            return Ok(Self { titles: None, key: 0, value: has_values.then_some(1), width });
        };
        let titles = &first[above];
        // A line with several fields is more than a note, so it is not skipped silently.
        if let Some(row) = first[..above].iter().find(|row| row.filled() > 1 && !is_comment(row.field(0))) {
            return Err(Place::line(row.line).with(Problem::AboveTitles(titles.line)));
        }
        let titled =
            |title| column(titles, title).ok_or_else(|| Place::line(titles.line).with(Problem::NoColumn(title)));
        let (key, value) = match column(titles, KEY) {
            Some(key) if !has_values && (titles.position(KEY).is_some() || !titles.has_width(2)) => (key, 0),
            _ if titles.has_width(2) && !is_titled(titles) => {
                // Only the exact titles turn the columns around: in `email,id`, the key comes first.
                let key = usize::from(titles.position(VALUE) == Some(0) || titles.position(KEY) == Some(1));
                (key, 1 - key)
            }
            _ if !has_values && titles.has_width(1) => (0, 0),
            _ => (titled(KEY)?, titled(VALUE)?),
        };
        Ok(Self { titles: Some(titles.clone()), key, value: has_values.then_some(value), width: titles.fields.len() })
    }

    fn of_columns(first: &[Row<'a>], header: Header, columns: &Columns) -> Result<Self, LocatedProblem> {
        let candidates = first.iter().take(if columns.have_titles() { TITLES_WITHIN } else { 1 });
        let found_in = |row: &&Row<'_>| columns.iter().filter(|column| column.position(row).is_some()).count();
        // The first row with the most columns, so that an error names one that is really missing.
        let Some(row) = candidates.rev().max_by_key(found_in) else { return Ok(Self::default()) };
        let find =
            |column: &Column| column.position(row).ok_or_else(|| Place::line(row.line).with(Problem::lacks(column)));
        Ok(Self {
            titles: (columns.have_titles() || header == Header::Present).then(|| row.clone()),
            key: find(&columns.key)?,
            value: columns.value.as_ref().map(find).transpose()?,
            width: row.fields.len(),
        })
    }

    fn read(&self, text: &str, table: &Table<'_>, values: Option<ValueType>) -> Result<Read, LocatedProblem> {
        let mut read = Read { is_untitled: self.titles.is_none(), has_closing_marks: true, ..Read::sized_for(text) };
        let mut has_lines_above = false;
        for row in rows(text, table) {
            let row = row?;
            if let Some(titles) = &self.titles {
                has_lines_above |= row.line < titles.line;
                // Concatenated tables repeat their titles. In a single column, a key may well equal the title.
                if row.line <= titles.line || self.width > 1 && row.fields == titles.fields {
                    continue;
                }
            }
            // A separator too many or too few would shift the fields into other columns.
            if !row.has_width(self.width) {
                let problem = Problem::Fields { found: row.fields.len(), expected: self.width };
                return Err(Place::line(row.line).with(problem));
            }
            if row.misquoted.iter().any(|column| *column == self.key || values.and(self.value) == Some(*column)) {
                return Err(Place::line(row.line).with(Problem::Misquoted));
            }
            let key = Some(row.field(self.key)).filter(|key| !key.is_empty());
            let key = key.ok_or_else(|| Place::field(row.line, KEY).with(Problem::EmptyKey))?;
            let value = self.value.zip(values).map(|(column, kind)| kind.parse_field(row.field(column))).transpose();
            let value = value.map_err(|error| Place::field(row.line, VALUE).with_value_error(error))?;
            read.pairs.push(row.line, key.as_bytes(), &value.unwrap_or_default());
        }
        let titles = self.titles.as_ref().filter(|_| has_lines_above);
        read.warnings
            .extend(titles.map(|titles| Warning::new(titles.line, "the lines above this header row are ignored")));
        Ok(read)
    }
}

/// Whether a row contains the titles of both columns.
fn is_titled(row: &Row<'_>) -> bool {
    column(row, KEY).is_some() && column(row, VALUE).is_some()
}

/// Whether these titles name columns for key and value that are not simply the first and the rest.
pub(super) fn selects_columns(titles: &Row<'_>) -> bool {
    is_titled(titles) && (titles.fields.len() > 2 || column(titles, KEY) != Some(0))
}

/// The column of the keys or the values. Gephi's tables of vertices have other titles for them.
fn column(titles: &Row<'_>, title: &'static str) -> Option<usize> {
    titles.position(title).or_else(|| titles.position(if title == KEY { "id" } else { "label" }))
}

#[cfg(test)]
mod tests {
    use super::*;

    type Listed = Result<Vec<(usize, String, String)>, String>;

    fn listed(text: &str, header: Header, values: Option<ValueType>) -> Listed {
        super::read(text, header, values).map(|read| read.listed()).map_err(|problem| problem.to_string())
    }

    fn read(text: &str) -> Listed {
        listed(text, Header::Unknown, Some(ValueType::Text))
    }

    fn pair(line: usize, key: &str, value: &str) -> (usize, String, String) {
        (line, key.into(), value.into())
    }

    #[test]
    fn records_are_keys_and_values() {
        let text = "a,1\r\n\"b,\"\"c\"\"\",\"line\nend\"\nd,\n";
        assert_eq!(read(text), Ok(vec![pair(1, "a", "1"), pair(2, "b,\"c\"", "line\nend"), pair(4, "d", "")]));
        assert_eq!(read(""), Ok(vec![]));
        let keys = vec![pair(1, "a", ""), pair(2, "b,\"c\"", ""), pair(4, "d", "")];
        assert_eq!(listed(text, Header::Unknown, None), Ok(keys));
    }

    #[test]
    fn one_table_is_read_however_it_was_saved() {
        let expected = [("a", "1"), ("b", "2,5"), ("c d", "")];
        for text in [
            "a,1\nb,\"2,5\"\nc d,\n",
            "a,1\r\rb,\"2,5\"\rc d,",
            "a;1\r\nb;2,5\r\nc d;\r\n",
            "# exported today\na,1\nb,\"2,5\"\nc d,\n",
            "\"a\", \"1\"\n\"b\", \"2,5\"\n\"c d\", \"\"\n",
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
            let found: Vec<_> = found.into_iter().map(|(_, key, value)| (key, value)).collect();
            assert_eq!(found, expected.map(|(key, value)| (key.into(), value.into())), "{text:?}");
        }
        assert_eq!(read("a, 1\nb, 2\n"), Ok(vec![pair(1, "a", "1"), pair(2, "b", "2")]));
        assert_eq!(read("a, 1\nb,2\n"), Ok(vec![pair(1, "a", " 1"), pair(2, "b", "2")]));
    }

    #[test]
    fn titles_select_the_columns() {
        let text = "value,note,key\n3,x,a\n4,y,b\n";
        let titled = |text, values| listed(text, Header::Present, values);
        assert_eq!(titled(text, Some(ValueType::Text)), Ok(vec![pair(2, "a", "3"), pair(3, "b", "4")]));
        assert_eq!(titled("key\na\n", None), Ok(vec![pair(2, "a", "")]));
        assert_eq!(titled("email,id\na,1\n", None), Ok(vec![pair(2, "a", "")]));
        let missing = titled("key,level,note\na,3,x\n", Some(ValueType::Text));
        assert_eq!(missing, Err("line 1: no column is named \"value\"".to_owned()));
        assert_eq!(listed("key,value\n", Header::Absent, Some(ValueType::Text)), Ok(vec![pair(1, "key", "value")]));
    }

    #[test]
    fn a_bad_record_is_named_by_line_and_field() {
        let message = |text, kind| listed(text, Header::Unknown, Some(kind)).expect_err("it is wrong");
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
        for text in ["1;2,5\n2;3,5\n", "Alder, Ann;red\n"] {
            assert!(read(text).expect_err("commas or semicolons").contains("sep=;"));
        }
        assert_eq!(read("sep=,\n1;2,5\n"), Ok(vec![pair(2, "1;2", "5")]));
        assert_eq!(read("\"x;y\",5\n"), Ok(vec![pair(1, "x;y", "5")]));
        assert_eq!(read("a,\"x;y\"\n"), Ok(vec![pair(1, "a", "x;y")]));
        assert_eq!(read("a,x;y;z\n"), Ok(vec![pair(1, "a", "x;y;z")]));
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
