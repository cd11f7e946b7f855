//! Reads a table with one edge per row: chooses the two columns of its ends.

use std::{borrow::Cow, fmt, str::FromStr};

use silhouette_text::lines;

use super::{
    EdgeList, EdgeListError, Hints, Reading,
    doubts::{Choice, MIN_ROWS, has_row_numbers},
    ends::{self, Ends, MISSING},
    titles,
};
use crate::{
    Vertices,
    table::{FIRST_ROWS, Row, Table, data_test, is_numeric},
    vertices::number,
};

/// The columns with the two ends of an edge: their titles, as in `from,to`, or their numbers from 1, as in `2,3`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Columns([String; 2]);

/// A text does not name two columns.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("give two different columns, by title or by number from 1, such as from,to or 2,3")]
#[non_exhaustive]
pub struct ColumnsError;

impl Columns {
    /// How many rows are looked at to check a choice of columns.
    pub const CHECKED_ROWS: usize = 20_000;

    /// Two columns, each by its title or its number from 1.
    pub fn new(one: &str, other: &str) -> Result<Self, ColumnsError> {
        let (one, other) = (one.trim(), other.trim());
        if one.is_empty() || other.is_empty() || one == other {
            return Err(ColumnsError);
        }
        Ok(Self([one.to_owned(), other.to_owned()]))
    }

    /// The indices of the two titles that name the ends of an edge, or else of the only two that do not describe it.
    pub fn find(titles: &[impl AsRef<str>]) -> Option<[usize; 2]> {
        let titles: Vec<_> = titles.iter().map(|title| Cow::Borrowed(title.as_ref())).collect();
        titles::ends(&titles).or_else(|| titles::candidates(&titles).try_into().ok())
    }

    /// The indices of the ends of an edge in a table that is in memory, and the [doubts](Reading::doubts) about them, as
    /// for a file. `titles` may be empty, and `rows` are the first [`CHECKED_ROWS`](Self::CHECKED_ROWS).
    pub fn choose(
        titles: &[String],
        rows: &[Vec<String>],
        chosen: Option<&Self>,
        declared: Option<&Vertices>,
    ) -> Result<([usize; 2], Vec<String>), EdgeListError> {
        let rows = (1..).zip(rows).filter_map(|(line, row)| Row::new(line, row.iter().map(Cow::from).collect()));
        let (titles, sample) = (titles.iter().map(Cow::from).collect(), rows.collect());
        let body = Body { table: &Table::new(""), titles, above: 0, sample };
        body.choose(&body.sample, Hints { columns: chosen, declared })
    }

    fn by_number(&self) -> Option<[usize; 2]> {
        let [one, other] = self.0.each_ref().map(|column| column.parse::<usize>().ok()?.checked_sub(1));
        Some([one?, other?])
    }

    fn by_title(&self, titles: &[Cow<'_, str>]) -> Option<[usize; 2]> {
        let position = |column: &String| titles.iter().position(|title| title.to_lowercase() == column.to_lowercase());
        let [one, other] = self.0.each_ref().map(position);
        Some([one?, other?])
    }

    /// The row with these titles, if they are titles.
    pub(super) fn find_titles<'a>(&self, table: &Table<'a>, rows: &[Row<'a>]) -> Option<Row<'a>> {
        let mut candidates = rows.iter().take(FIRST_ROWS).cloned().chain(table.last_comment());
        candidates.find(|row| self.by_number().is_none() && self.by_title(&row.fields).is_some())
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

/// The rows of a table below its titles.
#[derive(Debug)]
pub(super) struct Body<'t, 'a> {
    pub(super) table: &'t Table<'a>,
    /// A title for each column, or none at all. That of row numbers is empty.
    pub(super) titles: Vec<Cow<'a, str>>,
    /// The last line that is not a part of the body.
    pub(super) above: usize,
    /// The first rows; a file has at least one.
    pub(super) sample: Vec<Row<'a>>,
}

impl<'a> Body<'_, 'a> {
    pub(super) fn rows(&self) -> impl Iterator<Item = Row<'a>> {
        // Tables that were joined repeat their titles. Numbers as titles could also be an edge.
        let titles = self.titles.iter().skip_while(|title| title.is_empty());
        let may_repeat = !titles.clone().all(|title| is_numeric(title));
        let is_titles = move |row: &Row<'_>| row.fields.iter().skip_while(|field| field.is_empty()).eq(titles.clone());
        self.table.rows().filter(move |row| row.line > self.above && !(may_repeat && is_titles(row)))
    }

    /// Chooses the columns of the ends, and checks them against these rows.
    fn choose(&self, rows: &[Row<'a>], hints: Hints<'_>) -> Result<([usize; 2], Vec<String>), EdgeListError> {
        let (ends, of_titles) = match hints.columns {
            Some(chosen) => (self.find(chosen)?, None),
            None if self.titles.is_empty() => ([0, 1], None),
            None => self.choose_by_titles()?,
        };
        let rows = rows.iter().filter(|row| ends.iter().all(|&end| !row.field(end).is_empty())).collect();
        let choice = Choice { titles: &self.titles, rows, ends };
        // With declared vertices, a wrong column shows as vertices that are not declared.
        let of_values = || hints.declared.is_none().then(|| choice.doubt()).flatten();
        let of_ends = hints.columns.is_none().then(|| choice.doubt_about_row_numbers().or_else(of_values)).flatten();
        Ok((ends, [of_titles, of_ends, choice.doubt_about_zeros()].into_iter().flatten().collect()))
    }

    /// Reads an edge from each row, or a vertex without one if its other end is missing.
    pub(super) fn read_edges(&self, hints: Hints<'_>) -> Result<(EdgeList, Reading), EdgeListError> {
        let (columns, doubts) = self.choose(&self.rows().take(Columns::CHECKED_ROWS).collect::<Vec<_>>(), hints)?;
        let [one, other] = columns.map(|column| self.column_name(column));
        let mut reading = Reading { source: format!("columns {one} and {other}"), doubts };
        // KONECT numbers both sides of a bipartite graph from 1.
        let banner = lines(self.table.text()).next().unwrap_or_default();
        let is_bipartite = banner.strip_prefix('%').is_some_and(|rest| rest.split_whitespace().next() == Some("bip"));
        if is_bipartite {
            reading.source.push_str(" of a bipartite graph, as left-N and right-N");
        }
        let has_vertex_rows = self.has_vertex_rows();
        let counts_fields = !self.titles.is_empty() && hints.columns.is_none_or(|chosen| chosen.by_number().is_none());
        let ends = |row: Row<'a>| {
            if counts_fields {
                self.check_fields(&row, columns)?;
            }
            let field = |column: usize| row.fields.get(column).cloned().unwrap_or_default();
            let side =
                |side: &str, name: Cow<'a, str>| if is_bipartite { format!("{side}-{name}").into() } else { name };
            let is_missing = |name: &str| name.is_empty() || MISSING.contains(&name) && !hints.vouch_for(name);
            let names = match columns.map(field) {
                [one, other] if one.is_empty() && other.is_empty() && has_vertex_rows => [field(0), field(0)],
                _ if row.width <= columns[0].max(columns[1]) => return Err(EdgeListError::NotAnEdge(row.line)),
                [one, other] if is_missing(&other) => [side("left", one.clone()), side("left", one)],
                [one, other] if one.is_empty() => [side("right", other.clone()), side("right", other)],
                [one, other] => [side("left", one), side("right", other)],
            };
            Ok(Ends { line: row.line, names })
        };
        let graph = ends::graph(|| self.rows().map(ends), hints)?;
        if graph.edges().is_empty() {
            reading.doubts.push(format!("no row has two different vertices in {}", reading.source));
        }
        if self.titles.is_empty() && hints.columns.is_none() {
            reading.doubts.extend(self.doubt_without_titles()?);
            reading.doubts.extend(self.doubt_about_first_row(&graph, hints));
        }
        if graph.vertex_set().names().is_some() && !is_bipartite {
            reading.doubts.extend(self.doubt_about_comments());
        }
        Ok((graph, reading))
    }

    /// Neo4j exports rows of vertices, which have no ends, above those of edges.
    fn has_vertex_rows(&self) -> bool {
        self.titles.starts_with(&["_id".into(), "_labels".into()])
    }

    fn column_name(&self, column: usize) -> String {
        let title = self.titles.get(column).filter(|title| !title.is_empty());
        title.map_or_else(|| (column + 1).to_string(), |title| title.escape_debug().to_string())
    }

    /// The columns, for a message.
    fn all_columns(&self) -> String {
        match self.titles.len() {
            0 => format!("{} columns without titles", self.sample.first().map_or(0, |row| row.fields.len())),
            all => format!("the columns {}", (0..all).map(|at| self.column_name(at)).collect::<Vec<_>>().join(", ")),
        }
    }

    fn find(&self, chosen: &Columns) -> Result<[usize; 2], EdgeListError> {
        let exists = |&column: &usize| self.sample.iter().any(|row| column < row.fields.len());
        let by_number = chosen.by_number().filter(|columns| columns.iter().all(exists));
        by_number
            .or_else(|| chosen.by_title(&self.titles))
            .ok_or_else(|| EdgeListError::NoSuchColumns { wanted: chosen.to_string(), found: self.all_columns() })
    }

    /// The columns whose titles name the ends, or else the only two that do not describe the edge.
    fn choose_by_titles(&self) -> Result<([usize; 2], Option<String>), EdgeListError> {
        const DOUBT: &str = "the titles leave open which columns are the ends of an edge; if these are the wrong ones, \
                             choose others with --columns";
        if let Some(columns) = titles::ends(&self.titles) {
            let others = self.titles.iter().enumerate().filter(|(column, _)| !columns.contains(column));
            let others: Vec<_> = others.map(|(_, title)| title.clone()).collect();
            let has_rivals = titles::ends(&others).is_some()
                || columns[0] > 0 && titles::candidates(&others).len() >= 2 && !self.has_vertex_rows();
            return Ok((columns, has_rivals.then(|| DOUBT.to_owned())));
        }
        let mut candidates = titles::candidates(&self.titles);
        if candidates.len() > 2 && candidates[0] == 0 && self.sample.len() >= MIN_ROWS && has_row_numbers(&self.sample)
        {
            candidates.remove(0);
        }
        match candidates[..] {
            _ if self.titles.len() == 2 => Ok(([0, 1], None)),
            [one, other] => Ok(([one, other], Some(DOUBT.to_owned()))),
            _ => Err(EdgeListError::UnknownColumns(self.all_columns())),
        }
    }

    /// Refuses a row whose ends may have moved to other columns.
    fn check_fields(&self, row: &Row<'_>, columns: [usize; 2]) -> Result<(), EdgeListError> {
        let (fields, titles) = (row.fields.len(), self.titles.len());
        // Without another separator than spaces, an empty field cannot be seen.
        let differs = fields > titles || fields < titles && self.table.is_spaced();
        let begins_with_ends = || columns == [0, 1] && row.fields.iter().take(2).all(|end| number(end).is_some());
        if differs && !begins_with_ends() {
            return Err(EdgeListError::Fields { line: row.line, fields, titles });
        }
        Ok(())
    }

    /// Why the first two columns may not be the ends of an edge.
    fn doubt_without_titles(&self) -> Result<Option<String>, EdgeListError> {
        // The names may contain spaces, or the row may be a subject, a predicate and an object.
        let has_many_names = |row: &Row<'_>| {
            row.fields.get(2).is_some_and(|third| third.contains(char::is_alphabetic) && !is_numeric(third))
                && !row.fields[..2].iter().all(|end| is_numeric(end))
        };
        if self.sample.iter().any(has_many_names) {
            return Err(EdgeListError::UnknownColumns(self.all_columns()));
        }
        let width = self.sample[0].fields.len();
        let ragged = self.sample.iter().find(|row| row.fields.len() != width).filter(|_| self.table.is_spaced());
        let ragged = ragged.map(|row| {
            let line = row.line;
            format!(
                "line {line} has another number of fields than the first edge; if that is right, pass --columns 1,2"
            )
        });
        let may_be_titles = width > 2 && !self.table.is_spaced() && titles::numbers_columns(&self.sample[0]);
        let first_row = may_be_titles
            .then(|| format!("line {} was read as an edge; if it has titles, remove it", self.sample[0].line));
        Ok(ragged.or(first_row))
    }

    /// A first row whose names occur nowhere else may have titles that are not known.
    fn doubt_about_first_row(&self, graph: &EdgeList, hints: Hints<'_>) -> Option<String> {
        let first = self.sample.first().filter(|_| graph.edges().len() > 2)?;
        let degree = |name: &str| {
            let vertex = graph.vertex_set().find(name);
            graph.edges().iter().filter(|(one, other)| vertex == Some(*one) || vertex == Some(*other)).count()
        };
        let may_be_title = |name: &Cow<'_, str>| {
            !name.contains(|letter: char| letter == '@' || letter.is_ascii_digit())
                && !hints.vouch_for(name)
                && degree(name) == 1
        };
        let doubt = || format!("line {} was read as an edge; if it has titles, pass them to --columns", first.line);
        first.fields.iter().take(2).all(may_be_title).then(doubt)
    }

    /// A name may begin like a comment, as hashtags do.
    fn doubt_about_comments(&self) -> Option<String> {
        let is_data = data_test(self.table.text());
        let above = if self.titles.is_empty() { self.sample[0].line } else { self.above };
        let mut below = (1..).zip(lines(self.table.text())).skip(above);
        let (line, _) =
            below.find(|(_, line)| !is_data(line) && line.chars().nth(1).is_some_and(char::is_alphanumeric))?;
        Some(format!("line {line} was skipped as a comment; if it begins with a name, put that in double quotes"))
    }
}
