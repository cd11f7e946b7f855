//! Reads a table with one edge per row: chooses the two columns of its ends.

use std::{borrow::Cow, collections::HashSet, fmt, str::FromStr};

use silhouette_table::{Column, MISQUOTED, MISSING, is_number, is_word};
use silhouette_text::lines;

use super::{
    EdgeList, EdgeListError, Read, Reading,
    body::{Body, MIN_ROWS, weight},
    column_names, doubts, ends,
};
use crate::{input::table::Row, vertices::number};

/// The columns with the two ends of an edge: their names, as in `from,to`, or their numbers from 1, as in `2,3`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Columns([String; 2]);

/// A text does not name two columns.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("give two different columns, by name or by number from 1, such as from,to or 2,3")]
#[non_exhaustive]
pub struct ColumnsError;

impl Columns {
    /// Two columns, each by its name or its number from 1.
    pub fn new(one: &str, other: &str) -> Result<Self, ColumnsError> {
        let (one, other) = (one.trim(), other.trim());
        if one.is_empty() || other.is_empty() || one == other {
            return Err(ColumnsError);
        }
        Ok(Self([one.to_owned(), other.to_owned()]))
    }

    /// The indices of the two columns whose names mark them as the ends of an edge, or else of the only two columns
    /// that are not attributes such as a weight.
    pub fn find(column_names: &[impl AsRef<str>]) -> Option<[usize; 2]> {
        let column_names: Vec<_> = column_names.iter().map(|column_name| Cow::Borrowed(column_name.as_ref())).collect();
        column_names::ends(&column_names).or_else(|| column_names::candidates(&column_names).try_into().ok())
    }

    fn by_number(&self) -> Option<[usize; 2]> {
        let [one, other] = self.0.each_ref().map(|column| column.parse::<usize>().ok()?.checked_sub(1));
        Some([one?, other?])
    }

    fn by_column_name(&self, column_names: &[Cow<'_, str>]) -> Option<[usize; 2]> {
        let position = |column: &String| {
            column_names.iter().position(|column_name| column_name.to_lowercase() == column.to_lowercase())
        };
        let [one, other] = self.0.each_ref().map(position);
        Some([one?, other?])
    }

    /// The columns, if they were given by name.
    pub(super) fn names(&self) -> Option<silhouette_table::Columns> {
        let [key, value] = self.0.clone().map(Column::Name);
        self.by_number().is_none().then_some(silhouette_table::Columns { key, value: Some(value) })
    }
}

impl FromStr for Columns {
    type Err = ColumnsError;

    fn from_str(text: &str) -> Result<Self, ColumnsError> {
        let [one, other] = text.split(',').collect::<Vec<_>>()[..] else { return Err(ColumnsError) };
        Self::new(one, other)
    }
}

impl fmt::Display for Columns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} and {}", self.0[0], self.0[1])
    }
}

impl<'a> Body<'_, 'a> {
    /// The columns of the ends, and the doubts about them.
    pub(super) fn choose(&self) -> Result<([usize; 2], Vec<String>), EdgeListError> {
        const DOUBT: &str = "the column names leave open which columns are the ends of an edge; if these are \
                             the wrong ones, choose others with --columns (columns= in Python)";
        let mut candidates = column_names::candidates(&self.column_names);
        if candidates.len() > 2 && candidates[0] == 0 && self.sample.len() >= MIN_ROWS && self.has_row_numbers() {
            candidates.remove(0);
        }
        if candidates.len() > 2 {
            candidates.retain(|column| !self.is_binary(*column));
        }
        let (ends, is_open) = match (self.hints.columns, column_names::ends(&self.column_names), &candidates[..]) {
            (Some(chosen), ..) => (self.find(chosen)?, false),
            (None, Some(ends), _) => {
                let others = (0..self.column_names.len()).filter(|column| !ends.contains(column));
                let others: Vec<_> = others.map(|column| self.column_names[column].clone()).collect();
                let has_rivals = ends[0] > 0 && column_names::candidates(&others).len() >= 2 && !self.has_vertex_rows();
                (
                    ends,
                    has_rivals && !column_names::is_certain_source(&self.column_names, ends[0])
                        || column_names::ends(&others).is_some(),
                )
            }
            _ if matches!(self.column_names.len(), 0 | 2) => ([0, 1], false),
            (.., &[one, other]) => ([one, other], self.columns_of_declared_vertices() != [one, other]),
            _ => return Err(EdgeListError::UnknownColumns(self.all_columns())),
        };
        if self.hints.columns.is_none() && self.has_further_vertices(ends) {
            return Err(EdgeListError::UnknownColumns(self.all_columns()));
        }
        Ok((ends, is_open.then(|| DOUBT.to_owned()).into_iter().chain(doubts::about_columns(self, ends)).collect()))
    }

    /// The fields of a column in the first rows, apart from missing ones.
    fn cells(&self, column: usize) -> impl Iterator<Item = &str> + Clone {
        self.sample.iter().map(move |row| row.field(column)).filter(|cell| !cell.is_empty() && !MISSING.contains(cell))
    }

    /// Whether a column says only yes or no.
    fn is_binary(&self, column: usize) -> bool {
        let has = |answer| self.cells(column).any(|cell| weight(cell) == Some(answer));
        self.cells(column).all(|cell| matches!(weight(cell), Some(0.0 | 1.0)))
            && (has(0.0) && has(1.0) || self.sample.len() >= MIN_ROWS)
    }

    /// The columns in which most fields are vertices. Small numbers are often vertices by chance, so a column of numbers counts only
    /// below a name that leaves its meaning open.
    fn columns_of(&self, is_vertex: impl Fn(&str) -> bool) -> Vec<usize> {
        let has_vertices = |&column: &usize| {
            let may_have_numbers =
                self.column_names.get(column).is_some_and(|column_name| !column_names::is_attribute(column_name));
            let counts = |cell: &&str| is_vertex(cell) && (may_have_numbers || !is_number(cell));
            !self.is_binary(column) && self.cells(column).filter(counts).count() * 2 > self.cells(column).count()
        };
        (0..self.column_names.len().max(self.sample[0].fields.len())).filter(has_vertices).collect()
    }

    fn columns_of_declared_vertices(&self) -> Vec<usize> {
        self.hints.declared.map_or_default(|declared| self.columns_of(|cell| declared.find(cell).is_some()))
    }

    /// Whether a third column has vertices too, as in `name,friend1,friend2`. Without declared vertices, those of the ends stand for them.
    fn has_further_vertices(&self, ends: [usize; 2]) -> bool {
        let columns = if self.hints.declared.is_some() {
            self.columns_of_declared_vertices()
        } else {
            let names: HashSet<_> =
                ends.iter().flat_map(|end| self.cells(*end)).filter(|cell| !is_number(cell)).collect();
            self.columns_of(|cell| names.contains(cell))
        };
        // Numbers beside `source` and `target` are ids or properties of the edges.
        let are_ends_certain =
            !self.column_names.is_empty() && column_names::is_certain_source(&self.column_names, ends[0]);
        let is_rival =
            |column: &usize| !(ends.contains(column) || are_ends_certain && self.cells(*column).all(is_number));
        !self.has_vertex_rows() && columns.iter().any(is_rival)
    }

    /// Reads an edge from each row, or a vertex without one if its other end is missing.
    pub(super) fn read_edges(&self, columns: [usize; 2], mut doubts: Vec<String>) -> Read {
        // KONECT numbers both sides of a bipartite graph from 1.
        let banner = lines(self.table.text).next().unwrap_or_default();
        let is_bipartite = banner.strip_prefix('%').is_some_and(|rest| rest.split_whitespace().next() == Some("bip"));
        let side = |side: &str, name: Cow<'a, str>| if is_bipartite { format!("{side}-{name}").into() } else { name };
        let is_missing = |name: &str| name.is_empty() || MISSING.contains(&name) && !self.hints.vouch_for(name);
        let counts_fields = !self.column_names.is_empty() && self.hints.columns.and_then(Columns::by_number).is_none();
        let ends = |row: Row<'a>| {
            // The ends may have moved to other columns. Between spaces, an empty field cannot be seen.
            let (fields, column_names) = (row.fields.len(), self.column_names.len());
            let begins_with_ends = || columns == [0, 1] && row.fields.iter().take(2).all(|end| number(end).is_some());
            if counts_fields
                && (fields > column_names || fields < column_names && self.table.separator.is_blank())
                && !begins_with_ends()
            {
                return Err(EdgeListError::Fields { line: row.line, fields, column_names });
            }
            if row.misquoted.iter().any(|column| columns.contains(column)) {
                return Err(EdgeListError::NotAVertex(row.line, MISQUOTED));
            }
            let field = |column: usize| row.fields.get(column).cloned().unwrap_or_default();
            let names = match columns.map(field) {
                [one, other] if one.is_empty() && other.is_empty() && self.has_vertex_rows() => [field(0), field(0)],
                _ if row.width <= columns[0].max(columns[1]) => return Err(EdgeListError::NotAnEdge(row.line)),
                [one, other] if is_missing(&other) => [side("left", one.clone()), side("left", one)],
                [one, other] if one.is_empty() => [side("right", other.clone()), side("right", other)],
                [one, other] => [side("left", one), side("right", other)],
            };
            Ok((row.line, names))
        };
        let graph =
            ends::graph(|| self.rows().map(ends), self.hints, column_names::ends(&self.column_names).is_some())?;
        let [one, other] = columns.map(|column| self.column_name(column));
        let sides = if is_bipartite { " of a bipartite graph, as left-N and right-N" } else { "" };
        let source = format!("columns {one} and {other}{sides}");
        doubts.extend(graph.edges().is_empty().then(|| format!("no row has two different vertices in {source}")));
        if self.column_names.is_empty() && self.hints.columns.is_none() {
            doubts.extend(self.doubt_without_column_names(&graph)?);
        }
        if graph.vertex_set().names().is_some() && !is_bipartite {
            doubts.extend(self.doubt_about_comments());
        }
        Ok((graph, Reading { source, doubts }))
    }

    /// Neo4j exports rows of vertices, which have no ends, above those of edges.
    fn has_vertex_rows(&self) -> bool {
        self.column_names.starts_with(&["_id".into(), "_labels".into()])
    }

    fn column_name(&self, column: usize) -> String {
        let column_name = self.column_names.get(column).filter(|column_name| !column_name.is_empty());
        column_name.map_or_else(|| (column + 1).to_string(), |column_name| column_name.escape_debug().to_string())
    }

    /// The columns, for a message.
    fn all_columns(&self) -> String {
        match self.column_names.len() {
            0 => format!("{} columns without a header row", self.sample[0].fields.len()),
            all => format!("the columns {}", (0..all).map(|at| self.column_name(at)).collect::<Vec<_>>().join(", ")),
        }
    }

    fn find(&self, chosen: &Columns) -> Result<[usize; 2], EdgeListError> {
        let exists = |&column: &usize| self.sample.iter().any(|row| column < row.fields.len());
        let found = chosen
            .by_number()
            .filter(|ends| ends.iter().all(exists))
            .or_else(|| chosen.by_column_name(&self.column_names));
        found.ok_or_else(|| EdgeListError::NoSuchColumns { wanted: chosen.to_string(), found: self.all_columns() })
    }

    /// Why a table without a header row may not have an edge at the beginning of each row.
    fn doubt_without_column_names(&self, graph: &EdgeList) -> Result<Option<String>, EdgeListError> {
        // The names may contain spaces, or the row may be a subject, a predicate and an object.
        if self.sample.iter().any(|row| is_word(row.field(2)) && !row.fields[..2].iter().all(|end| is_number(end))) {
            return Err(EdgeListError::UnknownColumns(self.all_columns()));
        }
        let (first, is_spaced) = (&self.sample[0], self.table.separator.is_blank());
        if let Some(Row { line, .. }) = self.sample.iter().find(|row| is_spaced && row.width != first.width) {
            return Ok(Some(format!(
                "line {line} has more or fewer fields than the first edge; if that is right, pass --columns 1,2 \
                 (columns=(1, 2) in Python)"
            )));
        }
        // Column names that are not known occur nowhere else.
        let is_alone =
            |vertex| graph.edges().iter().filter(|&&(one, other)| vertex == one || vertex == other).count() == 1;
        let may_be_column_name = |name: &Cow<'_, str>| {
            !name.contains(|letter: char| letter == '@' || letter.is_ascii_digit())
                && !self.hints.vouch_for(name)
                && graph.vertex_set().find(name).is_some_and(is_alone)
        };
        let may_be_column_names = graph.edges().len() > 2 && first.fields.iter().take(2).all(may_be_column_name)
            || first.fields.len() > 2 && !is_spaced && column_names::numbers_columns(first);
        Ok(may_be_column_names.then(|| {
            format!(
                "line {} was read as an edge; if it is a header row, remove it or pass its names to --columns \
                 (columns= in Python)",
                first.line
            )
        }))
    }

    /// A name may begin like a comment, as hashtags do.
    fn doubt_about_comments(&self) -> Option<String> {
        // Above the first edge, only a line with all its fields may be another.
        let first = || self.table.commented_row().map_or(self.sample[0].line, |row| row.line - 1);
        let above = if self.column_names.is_empty() { first() } else { self.above };
        let is_name =
            |line: &str| self.table.is_comment(line) && line.chars().nth(1).is_some_and(char::is_alphanumeric);
        let (line, _) = (1..).zip(lines(self.table.text)).skip(above).find(|(_, line)| is_name(line))?;
        Some(format!("line {line} was skipped as a comment; if it begins with a name, put that in double quotes"))
    }
}
