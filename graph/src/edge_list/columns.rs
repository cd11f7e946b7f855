//! Reads a table with one edge per row: chooses the two columns of its ends.

use std::{borrow::Cow, collections::HashSet, fmt, str::FromStr};

use silhouette_text::lines;

use super::{
    EdgeList, EdgeListError, Reading,
    ends::{self, Ends},
    titles,
};
use crate::{
    table::{FIRST_ROWS, Row, Table, is_data, is_numeric},
    vertices::number,
};

/// The values of fewer rows show nothing about their columns.
const MIN_ROWS: usize = 6;
/// The doubt about a first row, after its line's number.
pub(super) const MAY_BE_TITLES: &str = "was read as an edge; if it has titles, pass them to --columns";

/// The columns with the two ends of an edge: their titles, as in `from,to`, or their numbers from 1, as in `2,3`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Columns([String; 2]);

/// A text does not name two columns.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("give two different columns, by title or by number from 1, such as from,to or 2,3")]
#[non_exhaustive]
pub struct ColumnsError;

impl Columns {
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
    /// The first rows; there is at least one.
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

    /// Whether the first column numbers the rows.
    pub(super) fn has_row_numbers(&self) -> bool {
        let numbers = || self.sample.iter().map(|row| number(&row.fields[0]));
        [0, 1].iter().any(|&first| numbers().zip(first..).all(|(found, expected)| found == Some(expected)))
    }

    /// Reads an edge from each row.
    pub(super) fn read_edges(&self, chosen: Option<&Columns>) -> Result<(EdgeList, Reading), EdgeListError> {
        let (columns, doubt) = match chosen {
            Some(chosen) => (self.find(chosen)?, None),
            None if self.titles.is_empty() => ([0, 1], self.doubt_without_titles()?),
            None => self.choose_by_titles()?,
        };
        let [one, other] = columns.map(|column| self.column_name(column));
        let mut reading = Reading { source: format!("columns {one} and {other}"), doubts: doubt.into_iter().collect() };
        // KONECT numbers both sides of a bipartite graph from 1.
        let banner = lines(self.table.text()).next().unwrap_or_default();
        let is_bipartite = banner.strip_prefix('%').is_some_and(|rest| rest.split_whitespace().next() == Some("bip"));
        if is_bipartite {
            reading.source.push_str(" of a bipartite graph, as left-N and right-N");
        }
        let has_vertex_rows = self.has_vertex_rows();
        let counts_fields = !self.titles.is_empty() && chosen.is_none_or(|chosen| chosen.by_number().is_none());
        let ends = |row: Row<'a>| {
            if counts_fields {
                self.check_fields(&row, columns)?;
            }
            let field = |column: usize| row.fields.get(column).cloned().unwrap_or_default();
            let names = match columns.map(field) {
                [one, other] if one.is_empty() && other.is_empty() && has_vertex_rows => [field(0), field(0)],
                [one, other] if one.is_empty() || other.is_empty() => return Err(EdgeListError::NotAnEdge(row.line)),
                [one, other] if is_bipartite => [format!("left-{one}").into(), format!("right-{other}").into()],
                names => names,
            };
            Ok(Ends { line: row.line, names })
        };
        let graph = ends::graph(|| self.rows().map(ends), chosen.is_some())?;
        if let Some(names) = graph.vertex_set().names().filter(|_| !is_bipartite) {
            reading.doubts.extend(ends::doubt_about_spelling(names));
            reading.doubts.extend(self.doubt_about_first_row(&graph).filter(|_| chosen.is_none()));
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
            0 => format!("{} columns without titles", self.sample[0].fields.len()),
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
            // Titles such as `V1 V2 V3` or `0 1 2` only number the columns.
            let is_numbered = others.iter().any(|title| title.ends_with(['2', '3']));
            let has_rivals = titles::ends(&others).is_some()
                || columns[0] > 0 && titles::candidates(&others).len() >= 2 && !self.has_vertex_rows();
            let doubt = self.doubt_about_values(columns[0]).filter(|_| is_numbered);
            return Ok((columns, doubt.or_else(|| has_rivals.then(|| DOUBT.to_owned()))));
        }
        let mut candidates = titles::candidates(&self.titles);
        if candidates.len() > 2 && candidates[0] == 0 && self.sample.len() >= MIN_ROWS && self.has_row_numbers() {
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
        let first = &self.sample[0].fields;
        let has_relation =
            |row: &Row<'_>| row.fields.len() > 2 && row.fields.get(1) == first.get(1) && !is_numeric(&row.fields[1]);
        if self.sample.len() > 1 && self.sample.iter().all(has_relation) || self.sample.iter().any(has_many_names) {
            return Err(EdgeListError::UnknownColumns(self.all_columns()));
        }
        let width = first.len();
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
        Ok(ragged.or(first_row).or_else(|| self.doubt_about_values(0)))
    }

    /// Whether the values suggest that the ends are one column further right than `first` and the next.
    fn doubt_about_values(&self, first: usize) -> Option<String> {
        let values = |column| self.sample.iter().filter_map(|row| row.fields.get(column)).collect::<HashSet<_>>();
        let [one, two, three] = [first, first + 1, first + 2].map(values);
        let shared = |one: &HashSet<_>, other| one.intersection(other).count() as f64 / one.union(other).count() as f64;
        let counts_rows = first == 0 && self.has_row_numbers() && three.len() > 1 && !two.is_disjoint(&three);
        let fits_better = shared(&two, &three) > f64::max(2.0 * shared(&one, &two), 0.2);
        (self.sample.len() >= MIN_ROWS && (counts_rows || fits_better)).then(|| {
            let [one, two, three] = [1, 2, 3].map(|step| first + step);
            format!(
                "column {one} may have row numbers or times instead of vertices; if so, pass --columns {two},{three}"
            )
        })
    }

    /// A first row whose names occur nowhere else may have titles that are not known.
    fn doubt_about_first_row(&self, graph: &EdgeList) -> Option<String> {
        let first = self.sample.first().filter(|_| self.titles.is_empty() && graph.edges().len() > 2)?;
        let degree = |name: &str| {
            let vertex = graph.vertex_set().find(name);
            graph.edges().iter().filter(|(one, other)| vertex == Some(*one) || vertex == Some(*other)).count()
        };
        let may_be_title = |name: &Cow<'_, str>| !name.contains('@') && !is_numeric(name) && degree(name) == 1;
        first.fields.iter().take(2).all(may_be_title).then(|| format!("line {} {MAY_BE_TITLES}", first.line))
    }

    /// A name may begin like a comment, as hashtags do.
    fn doubt_about_comments(&self) -> Option<String> {
        let is_name = |line: &str| !is_data(line) && line.chars().nth(1).is_some_and(char::is_alphanumeric);
        let mut below = (1..).zip(lines(self.table.text())).skip(self.sample[0].line);
        let (line, _) = below.find(|(_, line)| is_name(line))?;
        Some(format!("line {line} was skipped as a comment; if it begins with a name, put that in double quotes"))
    }
}
