//! What an edge list shows about its table: where a vertex ends, and which names its two ends have.

use std::collections::HashSet;

use silhouette_table::{Content, Fit, Keys, Row, Sample, Separator, is_number};

use super::column_names;
use crate::input::table::{begins_dictionary, is_digits};

/// What a list of edges expects of a table.
pub(super) struct Edges;

impl Content for Edges {
    fn keys(&self) -> Keys {
        Keys::Names
    }

    fn fit(&self, sample: &Sample<'_>) -> Fit {
        Fit::only_if(match sample.separator {
            Separator::NONE => false,
            Separator::Mark(mark) => sample.most(|row| begins_with_one_vertex(row, mark)),
            _ => true,
        })
    }

    fn has_default_columns(&self, sample: &Sample<'_>, row: &Row<'_>) -> bool {
        let is_first = sample.first_row().is_some_and(|first| first.line == row.line);
        let is_comment = sample.first_rows.first().is_some_and(|first| row.line < first.line);
        let below = sample.first_rows.iter().filter(|other| other.line > row.line && other.fields != row.fields);
        let cells: HashSet<_> = below.flat_map(|other| &other.fields).map(|cell| cell.trim()).collect();
        let is_vertex = |field: &str| is_number(field) || !field.is_empty() && cells.contains(field);
        let has_ends = if is_first {
            column_names::surely_name_ends(&row.fields, &cells)
        } else {
            is_comment && column_names::ends(&row.fields).is_some() && column_names::candidates(&row.fields).len() == 2
        };
        has_ends && !row.fields.iter().any(|field| is_vertex(field.trim()))
    }
}

/// Whether the first field is one vertex. Spaces have separated the ends already in `1 2 0,5`, in `alice bob 0,5`, before the tab that
/// KONECT writes, and before a dictionary.
fn begins_with_one_vertex(row: &Row<'_>, mark: u8) -> bool {
    let words: Vec<_> = row.field(0).split_whitespace().collect();
    match words[..] {
        _ if row.written.starts_with('"') => true,
        _ if words.iter().skip(1).any(|word| begins_dictionary(word)) => false,
        // Only a number with its digits in groups has a leading zero there, as in `1 004`.
        [one, other, ..] if is_digits(one) && is_digits(other) => other.len() == 3 && other.starts_with('0'),
        [_, _, .., last] => mark != b',' || !is_digits(last),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use silhouette_table::Layout;

    use super::*;
    use crate::input::table::Table;

    fn rows(text: &str) -> Vec<(usize, String)> {
        Table::new(text, Layout::default(), &Edges).rows().map(|row| (row.line, row.fields.join("/"))).collect()
    }

    #[test]
    fn the_separator_is_the_one_that_follows_the_first_vertex() {
        for (text, fields) in [
            ("1 2 0,5", "1/2/0,5"),
            ("alice bob 0,5", "alice/bob/0,5"),
            ("Jon Snow,Arya Stark,,", "Jon Snow/Arya Stark"),
            ("1 2 1\t1082040961", "1/2/1/1082040961"),
            ("1 004\t17", "1 004/17"),
            ("1;2;0,5", "1/2/0,5"),
            ("\"Snow, Jon\" \"a \"\"b\"\"\"", "Snow, Jon/a \"b\""),
            ("1 2 {'a': 1, 'b': 2}", "1/2"),
            ("ann bo {'a': 'x', 'b': 'y'}", "ann/bo"),
            ("1,2,\"a\nlong\nnote\"", "1/2/a\nlong\nnote"),
        ] {
            assert_eq!(rows(text), [(1, fields.to_owned())], "{text}");
        }
    }

    #[test]
    fn a_further_field_in_one_row_does_not_change_the_separator() {
        assert_eq!(rows("1;2;0,5\n2;3;0,7;x\n3;4;1,5")[0], (1, "1/2/0,5".to_owned()));
        let text = "Snow, Jon\tStark, Arya\t3\nSnow, Jon\tTully, Cat\nTully, Cat\tStark, Arya\t1";
        assert_eq!(rows(text)[0], (1, "Snow, Jon/Stark, Arya/3".to_owned()));
    }

    #[test]
    fn a_column_may_be_named_as_its_vertices_begin() {
        assert_eq!(rows("user,item,rating\nuser1,item1,5\nuser2,item1,3")[0], (2, "user1/item1/5".to_owned()));
    }

    #[test]
    fn rows_with_quotes_know_their_lines() {
        let expected = [(2, "a/b\rc".to_owned()), (6, "d/e".to_owned()), (7, "f/g".to_owned())];
        assert_eq!(rows("# \"\ra,\"b\rc\"\r\r% x\rd,e\rf,g"), expected);
    }
}
