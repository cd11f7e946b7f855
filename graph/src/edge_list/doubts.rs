//! Checks a reading by its result, whatever the format: do the columns fit together, and do the names look like vertices?

use std::{
    borrow::{Borrow, Cow},
    collections::HashSet,
};

use super::{
    ends::{MISSING, is_id},
    titles,
};
use crate::{
    Vertices,
    table::Row,
    vertices::{find_alike, number},
};

/// The values of fewer rows show nothing about their columns.
pub(super) const MIN_ROWS: usize = 6;

/// The first rows of a table, and the two columns that were taken for the ends of its edges.
#[derive(Debug)]
pub(super) struct Choice<'r, 'a> {
    pub(super) titles: &'r [Cow<'a, str>],
    /// Only those that have both ends.
    pub(super) rows: Vec<&'r Row<'a>>,
    pub(super) ends: [usize; 2],
}

impl Choice<'_, '_> {
    fn values(&self, column: usize) -> HashSet<&str> {
        self.rows.iter().map(|row| row.field(column)).filter(|field| !field.is_empty()).collect()
    }

    /// The other columns, apart from those whose titles say that they describe the edge.
    fn unused(&self) -> impl Iterator<Item = usize> {
        let is_unused = |column: &usize| {
            !self.ends.contains(column) && !self.titles.get(*column).is_some_and(|title| titles::is_attribute(title))
        };
        (0..self.rows.first().map_or(0, |row| row.width)).filter(is_unused)
    }

    fn is_sorted(&self, column: usize) -> bool {
        self.rows.iter().map(|row| weight(row.field(column))).is_sorted()
    }

    /// The two ends of an edge are vertices of one graph, so their columns are alike, and no other column is more so.
    ///
    /// That they share few vertices shows nothing by itself: the first lines of a sorted list have only a few sources.
    pub(super) fn doubt(&self) -> Option<String> {
        const KINDS_DIFFER: &str = "one end of the edges has numbers and the other has text; check that both are vertices, \
                                    and choose them with --columns";
        let [one, other] = self.ends.map(|column| self.values(column));
        let overlap = overlap(&one, &other);
        let is_numeric = |values: &HashSet<&str>| values.iter().filter(|value| is_id(value)).count() * 2 > values.len();
        self.doubt_about_unused(overlap).or_else(|| match self.ends.map(|column| self.titles.get(column)) {
            _ if overlap <= 0.05 && is_numeric(&one) != is_numeric(&other) => Some(KINDS_DIFFER.to_owned()),
            [Some(first), Some(second)] => titles::doubt(first, second, overlap > 0.0 && is_numeric(&one)),
            _ => None,
        })
    }

    fn doubt_about_unused(&self, of_ends: f64) -> Option<String> {
        let pairs = |one, other| self.rows.iter().map(|row| (row.field(one), row.field(other))).collect::<HashSet<_>>();
        let fits_better = |column: usize, [replaced, kept]: [usize; 2]| {
            let [new, old, other] = [column, replaced, kept].map(|column| self.values(column));
            let share = overlap(&new, &other);
            let fits = share > 2.0 * of_ends && (share > 0.5 || share >= 0.2 && new.intersection(&other).count() >= 10);
            // Times and ids come first, and a relation makes different edges look like one. Weights do neither.
            let is_key = replaced == 0
                && old.len() >= MIN_ROWS
                && (old.is_disjoint(&other) || old.len() >= new.len() && self.is_sorted(0));
            fits && (is_key || new.len() > old.len() && pairs(column, kept).len() > pairs(replaced, kept).len())
        };
        let [one, other] = self.ends;
        let mut swaps = self.unused().flat_map(|column| [(column, [one, other]), (column, [other, one])]);
        let (column, [replaced, kept]) =
            swaps.find(|&(column, ends)| self.rows.len() >= MIN_ROWS && fits_better(column, ends))?;
        Some(wrong_column(replaced, [kept, column]))
    }

    /// Row numbers can look like vertices, even like declared ones.
    pub(super) fn doubt_about_row_numbers(&self) -> Option<String> {
        let column = self.unused().next().filter(|_| self.ends == [0, 1] && self.rows.len() >= MIN_ROWS)?;
        let values = self.values(column);
        (has_row_numbers(&self.rows) && values.len() > 1 && !values.is_disjoint(&self.values(1)))
            .then(|| wrong_column(0, [1, column]))
    }

    /// A table with a row for every pair of vertices marks those without an edge by a weight of 0.
    pub(super) fn doubt_about_zeros(&self) -> Option<String> {
        let unused: Vec<_> = self.unused().collect();
        // Times may begin with 0.
        let only_other = unused.first().copied().filter(|&column| unused.len() == 1 && !self.is_sorted(column));
        let column = self.titles.iter().position(|title| titles::is_weight(title)).or(only_other)?;
        let is_zero = |row: &&Row<'_>| !row.field(column).is_empty() && weight(row.field(column)) == Some(0.0);
        self.rows.iter().any(is_zero).then(|| {
            format!(
                "rows with a weight of 0 in column {} were read as edges; if 0 means no edge, remove them",
                column + 1
            )
        })
    }
}

/// The share of all values that are in both columns.
fn overlap(one: &HashSet<&str>, other: &HashSet<&str>) -> f64 {
    one.intersection(other).count() as f64 / one.union(other).count().max(1) as f64
}

fn wrong_column(wrong: usize, [one, other]: [usize; 2]) -> String {
    let [wrong, one, other] = [wrong, one.min(other), one.max(other)].map(|column| column + 1);
    format!(
        "column {wrong} may have row numbers, times or relations instead of vertices; if so, pass --columns {one},{other}"
    )
}

/// Whether the first column numbers the rows.
pub(super) fn has_row_numbers<'a>(rows: &[impl Borrow<Row<'a>>]) -> bool {
    let numbers = || rows.iter().map(|row| number(row.borrow().field(0)));
    [0, 1].iter().any(|&first| numbers().zip(first..).all(|(found, expected)| found == Some(expected)))
}

/// Reads a weight, or an entry of a matrix.
pub(super) fn weight(field: &str) -> Option<f64> {
    match &*field.to_lowercase() {
        "" | "false" => Some(0.0),
        "true" => Some(1.0),
        field => field.replacen(',', ".", 1).parse().ok(),
    }
}

/// Points out names that may be one vertex, several, or none.
pub(super) fn about_names(vertices: &Vertices) -> Vec<String> {
    let names = vertices.names().unwrap_or_default();
    let alike = find_alike(names).map(|[one, other]| {
        format!("{one:?} and {other:?} were read as two vertices; if they are one, spell them alike")
    });
    // Names often have spaces, and sometimes a comma, so more of their parts must be vertices.
    let is_list = |name: &&String| {
        [(';', 1), ('|', 1), (',', 2), (' ', 2)].into_iter().any(|(separator, least)| {
            let parts = name.split(separator).map(|part| part.trim_matches([' ', '[', ']', '{', '}', '\'', '"']));
            name.contains(separator) && parts.filter(|part| vertices.find(part).is_some()).count() >= least
        })
    };
    let list = names.iter().filter(is_list).min_by_key(|name| name.len()).map(|name| {
        format!("{name:?} was read as one vertex, but looks like a list of several; if it is, write one edge per line")
    });
    let missing = MISSING.iter().find(|name| vertices.find(name).is_some());
    let missing =
        missing.map(|name| format!("{name:?} was read as a vertex; if it means that there is none, leave it empty"));
    [alike, list, missing].into_iter().flatten().collect()
}
