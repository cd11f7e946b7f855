//! Checks a reading by its result, whatever the format: do the columns fit together, and do the names look like vertices?

use std::collections::{HashMap, HashSet};

use silhouette_table::{MISSING, simplified};
use unicode_normalization::UnicodeNormalization as _;

use super::{
    Shape,
    body::{Body, MIN_ROWS, weight},
    column_names::{self, WEIGHTS, is_attribute},
    ends::is_id,
};
use crate::{Vertices, input::table::Row, vertices::find_alike};

/// Checks the two columns that were taken for the ends of a table's edges.
pub(super) fn about_columns(body: &Body<'_, '_>, ends: [usize; 2]) -> Vec<String> {
    let mut rows: Vec<_> = body.rows().take(Shape::CHECKED_ROWS).collect();
    rows.retain(|row| ends.iter().all(|&end| !row.field(end).is_empty()));
    let is_unused = |column: &usize| {
        !ends.contains(column) && body.column_names.get(*column).is_none_or(|column_name| !is_attribute(column_name))
    };
    let unused: Vec<_> = (0..rows.first().map_or(0, |row| row.width)).filter(is_unused).collect();
    let mut doubts = Vec::new();
    if body.hints.columns.is_none() {
        doubts.extend(better_column(body, &rows, ends, &unused).or_else(|| different_kinds(body, &rows, ends)));
    }
    // A table with a row for every pair marks those without an edge by a weight of 0. Times may also begin with 0.
    let only_other = unused.first().copied().filter(|&column| unused.len() == 1 && !is_sorted(&rows, column));
    let only_other = only_other.filter(|_| body.column_names.is_empty() || has_every_pair(&rows, ends));
    if let Some(column) =
        body.column_names.iter().position(|column_name| WEIGHTS.contains(&&*simplified(column_name))).or(only_other)
        && values(&rows, column).into_iter().any(|field| weight(field) == Some(0.0))
    {
        let column = column + 1;
        doubts.push(format!(
            "rows with a weight of 0 in column {column} were read as edges; if 0 means no edge, remove them"
        ));
    }
    doubts
}

/// Whether most rows have an end that is paired with every vertex of the other column. A party's rows show that for its own end.
fn has_every_pair(rows: &[Row<'_>], ends: [usize; 2]) -> bool {
    let mut partners = HashMap::<_, HashSet<_>>::new();
    for [one, other] in rows.iter().map(|row| ends.map(|end| row.field(end))) {
        partners.entry(one).or_default().extend([one, other]);
        partners.entry(other).or_default().extend([one, other]);
    }
    let columns = ends.map(|end| values(rows, end));
    let [firsts, seconds] = [1, 0].map(|other| {
        partners
            .iter()
            .filter(|(_, partners)| partners.is_superset(&columns[other]))
            .map(|(vertex, _)| *vertex)
            .collect::<HashSet<_>>()
    });
    let is_complete = |row: &&Row<'_>| firsts.contains(row.field(ends[0])) || seconds.contains(row.field(ends[1]));
    rows.iter().filter(is_complete).count() * 2 > rows.len()
}

/// The two ends of an edge are vertices of one graph, so no other column is more like one end than the other end is.
/// That they share few vertices shows nothing by itself: the first lines of a sorted list have only a few sources.
fn better_column(body: &Body<'_, '_>, rows: &[Row<'_>], [one, other]: [usize; 2], unused: &[usize]) -> Option<String> {
    let pairs = |one, other| rows.iter().map(|row| (row.field(one), row.field(other))).collect::<HashSet<_>>().len();
    let fits_better = |&[column, replaced, kept]: &[usize; 3]| {
        let [new, old, other] = [column, replaced, kept].map(|column| values(rows, column));
        let share = overlap(&new, &other);
        let fits = share > 2.0 * overlap(&old, &other)
            && (share > 0.5 || share >= 0.2 && new.intersection(&other).count() >= 10);
        // Times and ids come first, and a relation makes different edges look like one. Weights do neither.
        let is_key = replaced == 0
            && old.len() >= MIN_ROWS
            && (old.is_disjoint(&other) || old.len() >= new.len() && is_sorted(rows, 0));
        let is_relation = || new.len() > old.len() && pairs(column, kept) > pairs(replaced, kept);
        // In a party's edges, the two ends may have little in common, so only row numbers stand out.
        let counts_rows = replaced == 0 && body.has_row_numbers() && new.len() > 1 && share > 0.0;
        // The number of a layer or of a type looks like a declared vertex, but far fewer of them occur.
        let is_declared = |declared: &Vertices| new.iter().all(|name| declared.find(name).is_some());
        let has_layers = || replaced == 0 && new.len() > 2 * old.len() && body.hints.declared.is_some_and(is_declared);
        let has_column_names = !body.column_names.is_empty();
        counts_rows
            || !body.hints.is_of_party
                && (fits && is_key || (fits || !has_column_names && has_layers()) && is_relation())
    };
    let mut swaps = unused.iter().flat_map(|&column| [[column, one, other], [column, other, one]]);
    let [column, wrong, kept] =
        swaps.find(|swap| rows.len() >= MIN_ROWS && fits_better(swap))?.map(|column| column + 1);
    let (first, second) = (column.min(kept), column.max(kept));
    Some(format!(
        "column {wrong} may have row numbers, times or relations instead of vertices; if so, pass --columns \
         {first},{second} (in Python, columns=({first}, {second}), or their names for a data frame)"
    ))
}

/// Why two columns may not have vertices of one kind, by their values or their names.
fn different_kinds(body: &Body<'_, '_>, rows: &[Row<'_>], ends: [usize; 2]) -> Option<String> {
    const ADVICE: &str = "check that both are vertices, and choose them with --columns (columns= in Python)";
    const MERGED: &str = "equal numbers were read as one vertex; give one kind a prefix, or if they are one, pass --columns \
         (columns= in Python)";
    let [ones, others] = ends.map(|column| values(rows, column));
    let is_numeric = |values: &HashSet<&str>| values.iter().filter(|value| is_id(value)).count() * 2 > values.len();
    if body.hints.declared.is_none() && overlap(&ones, &others) <= 0.05 && is_numeric(&ones) != is_numeric(&others) {
        return Some(format!("one end of the edges has numbers and the other has text; {ADVICE}"));
    }
    let (one, other) = (body.column_names.get(ends[0])?, body.column_names.get(ends[1])?);
    column_names::ends(&[one.clone(), other.clone()]).is_none().then_some(())?;
    if let Some(column_name) = [one, other].into_iter().find(|column_name| is_attribute(column_name)) {
        return Some(format!("the column {column_name:?} seems to describe an edge; {ADVICE}"));
    }
    (is_numeric(&ones) && !ones.is_disjoint(&others) && column_names::name_two_kinds([one, other]))
        .then(|| format!("{one:?} and {other:?} may be two kinds of thing, but {MERGED}"))
}

fn values<'r>(rows: &'r [Row<'_>], column: usize) -> HashSet<&'r str> {
    rows.iter().map(|row| row.field(column)).filter(|field| !field.is_empty()).collect()
}

fn is_sorted(rows: &[Row<'_>], column: usize) -> bool {
    rows.iter().map(|row| weight(row.field(column))).is_sorted()
}

/// The share of all values that are in both columns.
fn overlap(one: &HashSet<&str>, other: &HashSet<&str>) -> f64 {
    one.intersection(other).count() as f64 / one.union(other).count().max(1) as f64
}

/// Points out names that may be one vertex, several, or none. Declaring a name settles that, unless nobody would choose it:
/// if it consists of other vertices, or differs from one only in the encoding of accents.
pub(crate) fn about_names(vertices: &Vertices, declared: Option<&Vertices>) -> Vec<String> {
    let is_declared = |name: &str| declared.is_some_and(|declared| declared.find(name).is_some());
    let are_distinct =
        |[one, other]: &[&String; 2]| is_declared(one) && is_declared(other) && one.nfc().ne(other.nfc());
    let names = vertices.names().unwrap_or_default();
    let alike = find_alike(names).filter(|pair| !are_distinct(pair)).map(|[one, other]| {
        format!("{one:?} and {other:?} were read as two vertices; if they are one, spell them alike")
    });
    // Names often have spaces, and sometimes a comma, so more of their parts must be vertices.
    let is_list = |name: &&String| {
        [(';', 1), ('|', 1), (',', 2), (' ', 2)].into_iter().any(|(separator, least)| {
            let parts = name.split(separator).map(|part| part.trim_matches([' ', '[', ']', '{', '}', '\'', '"']));
            let least =
                if is_declared(name) { parts.clone().filter(|part| !part.is_empty()).count().max(2) } else { least };
            name.contains(separator) && parts.filter(|part| vertices.find(part).is_some()).count() >= least
        })
    };
    let list = names.iter().filter(is_list).min_by_key(|name| name.len()).map(|name| {
        format!("{name:?} was read as one vertex, but looks like a list of several; if it is, write one edge per line")
    });
    let missing = MISSING.iter().find(|name| vertices.find(name).is_some() && !is_declared(name));
    let missing =
        missing.map(|name| format!("{name:?} was read as a vertex; if it means that there is none, leave it empty"));
    [alike, list, missing].into_iter().flatten().collect()
}
