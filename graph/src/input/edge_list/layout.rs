//! Finds out how a table holds its graph: an edge per row or per column, lists of neighbours, or a matrix.

use std::{
    borrow::Cow,
    collections::{HashMap, HashSet},
};

use silhouette_table::{Keys, Layout, MISQUOTED, RowError};
use silhouette_text::lines;

use super::{
    Columns, EdgeList, EdgeListError, Hints, Read, Reading,
    body::{Body, weight},
    ends,
    formats::NETWORKX,
    metis::is_metis,
};
use crate::{
    Vertices,
    input::table::{Row, SAMPLE_ROWS, Table, is_digits},
    vertices::number,
};

/// An edge with a weight has this many fields; wider rows may be something else.
const WEIGHTED_EDGE: usize = 3;
/// Rows of up to this many fields are usually edges, with a weight, a time and a type, even if there are only a few.
const WIDE_EDGE: usize = 5;

/// How a table holds its graph.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Shape {
    /// An edge in each row, with its ends in the columns of these indices.
    Rows([usize; 2]),
    /// Two rows with an edge in each column, as in an `edge_index`.
    Columns,
    /// The adjacency matrix of this graph.
    Matrix(EdgeList),
}

impl Shape {
    /// How many rows are looked at to check a choice of columns.
    pub const CHECKED_ROWS: usize = 20_000;

    /// The shape of a table in memory and the [doubts](Reading::doubts) about it, by the rules for files. `column_names` may
    /// be empty, and the first rows suffice. Two short rows have an edge in each column only if the table `is_array`.
    /// With `declared` vertices, the table is taken for one party's edges, as in [`EdgeList::parse_own`].
    pub fn of(
        column_names: &[String],
        rows: &[Vec<String>],
        is_array: bool,
        columns: Option<&Columns>,
        declared: Option<&Vertices>,
    ) -> Result<(Self, Vec<String>), EdgeListError> {
        Self::with_hints(column_names, rows, is_array, Hints { columns, declared, is_of_party: declared.is_some() })
    }

    /// Like [`of`](Self::of), for a table that has the whole graph even if its vertices are declared.
    pub fn of_whole(
        column_names: &[String],
        rows: &[Vec<String>],
        is_array: bool,
        columns: Option<&Columns>,
        declared: Option<&Vertices>,
    ) -> Result<(Self, Vec<String>), EdgeListError> {
        Self::with_hints(column_names, rows, is_array, Hints { columns, declared, is_of_party: false })
    }

    fn with_hints(
        column_names: &[String],
        rows: &[Vec<String>],
        is_array: bool,
        hints: Hints<'_>,
    ) -> Result<(Self, Vec<String>), EdgeListError> {
        let rows = (1..).zip(rows).filter_map(|(line, row)| Row::new(line, row.iter().map(Cow::from).collect()));
        let (column_names, sample): (_, Vec<_>) = (column_names.iter().map(Cow::from).collect(), rows.collect());
        sample.first().ok_or(EdgeListError::Empty)?;
        let table = &Table::new("", Layout::default(), &Keys::Names);
        shape(&Body { table, column_names, above: 0, sample, hints }, is_array)
    }
}

/// Reads the graph of a table.
pub(super) fn read(table: &Table<'_>, hints: Hints<'_>) -> Read {
    match table.bad_row() {
        Some((line, RowError::OpenQuote)) => return Err(EdgeListError::OpenQuote(line)),
        Some((line, RowError::EscapedQuote)) => return Err(EdgeListError::NotAVertex(line, MISQUOTED)),
        Some((line, RowError::TooWide(limit))) => return Err(EdgeListError::TooWide { line, limit }),
        None => {}
    }
    table.check(0)?;
    let body = body(table, hints)?;
    if let Some(read) = neighbours(&body) {
        return read;
    }
    match shape(&body, false)? {
        (Shape::Rows(columns), doubts) => body.read_edges(columns, doubts),
        (Shape::Matrix(graph), doubts) => Ok((graph, Reading::of("an adjacency matrix", doubts))),
        (Shape::Columns, doubts) => {
            let (rows, skip) = (&body.sample, row_names(&body));
            let ends = |column: usize| Ok((rows[0].line, [0, 1].map(|row| rows[row].fields[column].clone())));
            let graph = ends::graph(|| (skip..rows[0].fields.len()).map(ends), hints, false)?;
            Ok((graph, Reading::of("two lines with an edge in each column", doubts)))
        }
    }
}

/// Tells a matrix and an `edge_index` from rows of edges. A table that is small enough to be either gets a doubt.
fn shape(body: &Body<'_, '_>, is_array: bool) -> Result<(Shape, Vec<String>), EdgeListError> {
    const AS_COLUMNS: &str = "each column was read as an edge; if each of the two rows is one, pass --columns 1,2 \
                              (in Python, columns=(1, 2), or their names for a data frame)";
    const AS_ROWS: &str = "each row was read as an edge, but the table may be a matrix or have an edge in each column; \
                           if the rows are edges, choose their ends with --columns (columns= in Python)";
    let as_rows = |is_in_doubt: bool| {
        let (ends, mut doubts) = body.choose()?;
        doubts.extend(is_in_doubt.then(|| AS_ROWS.to_owned()));
        Ok((Shape::Rows(ends), doubts))
    };
    if let Some(found) = body.hints.columns.is_none().then(|| matrix(body)).flatten() {
        return Ok(found);
    }
    let (skip, is_file) = (row_names(body), !body.table.text.is_empty());
    let (height, width) = (body.sample.len(), body.sample[0].fields.len() - skip);
    let has_column_names = !body
        .column_names
        .iter()
        .skip(skip)
        .all(|column_name| column_name.ends_with(|last: char| last.is_ascii_digit()));
    if body.hints.columns.is_some() || has_column_names || width < WEIGHTED_EDGE + usize::from(is_file) {
        return as_rows(false);
    }
    let cells = || body.sample.iter().flat_map(|row| &row.fields[skip..]);
    let is_whole = |field: &Cow<'_, str>| number(field.trim_start_matches('-')).is_some();
    let is_uniform = |row: &Row<'_>| row.fields.iter().all(|field| is_whole(field) == is_whole(&row.fields[0]));
    let may_have_names = !is_file && body.column_names.iter().all(|column_name| is_digits(column_name));
    let are_vertices =
        cells().all(is_whole) || may_have_names && (width > WIDE_EDGE || body.sample.iter().all(is_uniform));
    if height == 2 && !is_ragged(&body.sample) && are_vertices {
        // Short rows could also be two edges with weights and times, whose numbers are not small or not declared.
        let is_short = width <= 2 * WEIGHTED_EDGE;
        let fits = !is_short || body.hints.declared.is_none() || cells().all(|cell| body.hints.vouch_for(cell));
        if fits && (width > WIDE_EDGE || is_array || width > WEIGHTED_EDGE && !body.column_names.is_empty()) {
            return Ok((Shape::Columns, is_short.then(|| AS_COLUMNS.to_owned()).into_iter().collect()));
        }
        let are_small = cells().filter_map(|cell| number(cell)).all(|vertex| vertex < 4 * width as u64);
        return as_rows(fits && (are_small || !is_file));
    }
    // The first row and the first column of a wide matrix may number the others.
    let margin = usize::from(width > WEIGHTED_EDGE);
    let mut entries = body.sample.iter().skip(margin).flat_map(|row| row.fields.iter().skip(margin));
    let is_binary = height > 2 && entries.all(|entry| matches!(weight(entry), Some(0.0 | 1.0)));
    let is_sparse = 3 * cells().filter(|cell| weight(cell) == Some(0.0)).count() > width * height;
    if is_binary || width >= height && (width > WIDE_EDGE || width == WIDE_EDGE && is_sparse) {
        let advice = "write one edge per line, or choose two columns with --columns (columns= in Python)";
        return Err(EdgeListError::Foreign { format: "a matrix, but not like an adjacency matrix", advice });
    }
    as_rows(width == height && (is_sparse || !body.column_names.is_empty()))
}

/// Separates the header row, or a line with sizes, from the rows.
fn body<'t, 'a>(table: &'t Table<'a>, hints: Hints<'t>) -> Result<Body<'t, 'a>, EdgeListError> {
    let mut sample: Vec<_> = table.rows().take(SAMPLE_ROWS).collect();
    let (above, column_names) = match table.header() {
        Some(row) => (row.line, row.fields),
        None if is_metis(table, is_ragged(sample.get(1..).unwrap_or_default())) => return Err(EdgeListError::Metis),
        None => (sample.first().filter(|first| has_sizes(table, first)).map_or(0, |first| first.line), Vec::new()),
    };
    sample.retain(|row| row.line > above);
    sample.first().ok_or(EdgeListError::Empty)?;
    Ok(Body { table, column_names, above, sample, hints })
}

/// The numbers that a row begins with.
fn numbers(row: &Row<'_>) -> impl Iterator<Item = u64> {
    row.fields.iter().map_while(|field| number(field))
}

/// Whether the first row contains the numbers of vertices and edges, as in some lists and in Matrix Market files
/// without their comments. Then no vertex below has a greater number, and there are as many edges as rows, or more
/// in an excerpt. Since the row could also be an edge, it must also differ from all other rows, in its length or by
/// a greater number.
fn has_sizes(table: &Table<'_>, first: &Row<'_>) -> bool {
    let sizes: Vec<_> = numbers(first).collect();
    let [vertices, ref counts @ ..] = sizes[..] else { return false };
    let (mut rows, mut greatest, mut widths) = (0, 0, HashSet::new());
    for row in table.rows().skip(1) {
        greatest = row.fields.iter().take(2).filter_map(|field| number(field)).fold(greatest, u64::max);
        if greatest > vertices {
            return false;
        }
        rows += 1;
        widths.insert(row.fields.len());
    }
    let is_alone = widths.len() == 1 && !widths.contains(&first.fields.len());
    let is_count =
        |&count: &u64| count == rows && (is_alone || count > greatest) || count > rows.max(greatest) && is_alone;
    // The first line of an `edge_index` is much longer.
    rows > 0 && first.fields.len() <= 2 * WEIGHTED_EDGE && counts.iter().any(is_count)
}

fn is_ragged(rows: &[Row<'_>]) -> bool {
    rows.iter().any(|row| row.fields.len() != rows[0].fields.len())
}

/// How many fields of each row come before its data: one if rows have names.
fn row_names(body: &Body<'_, '_>) -> usize {
    let are_column_names = || body.sample.iter().all(|row| body.column_names[1..].contains(&row.fields[0]));
    usize::from(
        body.column_names
            .first()
            .is_some_and(|column_name| column_name.is_empty() || body.column_names.len() > 3 && are_column_names()),
    )
}

/// Reads a square matrix whose entries other than 0 are edges, if the table is one.
fn matrix(body: &Body<'_, '_>) -> Option<(Shape, Vec<String>)> {
    let skip = row_names(body);
    let size = body.column_names.len().max(body.sample[0].fields.len()) - skip;
    (size > 1 && body.rows().take(size + 1).count() == size).then_some(())?;
    let names = body.column_names.get(skip..).filter(|column_names| column_names.len() == size);
    // The column that has the name of each row.
    let (mut weights, mut order) = (HashMap::new(), Vec::new());
    for (one, row) in body.rows().enumerate() {
        order.extend(
            body.column_names.iter().skip(1).position(|column_name| skip == 1 && *column_name == row.fields[0]),
        );
        for (other, field) in row.fields.iter().skip(skip).enumerate() {
            let weight = weight(field).filter(|_| other < size)?;
            weights.extend((weight != 0.0).then_some(((one, other), weight.to_bits())));
        }
    }
    let (has_names, is_numbered) = (order.iter().collect::<HashSet<_>>().len() == size, body.has_row_numbers());
    let has_no_loops = weights.keys().all(|(one, other)| one != other);
    let is_symmetric =
        has_no_loops && weights.iter().all(|(&(one, other), weight)| weights.get(&(other, one)) == Some(weight));
    let has_only_ones = weights.values().all(|&weight| weight == 1.0_f64.to_bits());
    let is_sparse = size >= WIDE_EDGE && 3 * weights.len() < 2 * size * size;
    let has_entries = is_symmetric && size > 2 || size > WEIGHTED_EDGE && (has_only_ones || has_no_loops || is_sparse);
    // pandas numbers the rows and columns of any frame, also of one with a few edges and their weights.
    let is_certain = has_entries || has_names && (size > WIDE_EDGE || !is_numbered || body.column_names[1] != "0");
    let doubt = match (has_names, is_certain) {
        (true, false) if size > WEIGHTED_EDGE => {
            Some("the table was read as a matrix; if each row is an edge, pass --columns (columns= in Python)")
        }
        (_, false) => return None,
        (false, _) if is_ragged(&body.sample) => return None,
        (false, _) if skip == 1 && !is_numbered && !is_symmetric => {
            Some("rows and columns have different names, but were read as the same vertices")
        }
        _ => None,
    };
    // Row numbers are not names if the matrix is symmetric as it stands.
    let vertex = |row: usize| if has_names && !(is_numbered && is_symmetric) { order[row] } else { row };
    let edges = weights.into_keys().map(|(row, column)| (vertex(row) as u64, column as u64)).collect();
    let graph = match names {
        Some(names) => EdgeList::of_names(names, edges),
        None => EdgeList::of_numbers(0..size as u64, edges),
    };
    Some((Shape::Matrix(graph), doubt.into_iter().map(str::to_owned).collect()))
}

/// Reads rows of a vertex and its neighbours, if the table has those. Rows of equal length are usually edges, perhaps
/// with a weight that happens to be a vertex number.
fn neighbours<'a>(body: &Body<'_, 'a>) -> Option<Read> {
    const DOUBT: &str =
        "a vertex begins several lines, so they may not be lists of neighbours; write one edge per line";
    (body.column_names.is_empty() && body.hints.columns.is_none()).then_some(())?;
    let are_different = body.sample.iter().map(|row| &row.fields[0]).collect::<HashSet<_>>().len() == body.sample.len();
    if !lines(body.table.text).take(body.sample[0].line).any(|line| line.starts_with(NETWORKX)) {
        // In a tree or a road map, no vertex may begin a second row for long, and the map below would grow large.
        if are_different && body.rows().all(|row| row.width == 2 || row.fields.len() == 2) {
            return None;
        }
        let mut lists = HashMap::new();
        for mut row in body.rows() {
            // In an edge list, a vertex soon begins a second row.
            lists.insert(row.fields.remove(0), row.fields).is_none().then_some(())?;
        }
        let mut ends = lists.iter().flat_map(|(vertex, list)| list.iter().map(move |other| (vertex, other)));
        let length = body.sample[0].fields.len() - 1;
        if lists.values().all(|list| list.len() == length) {
            let is_mutual = |(vertex, other)| lists.get(other).is_some_and(|list: &Vec<_>| list.contains(vertex));
            (length > 1 && ends.all(is_mutual)).then_some(())?;
        } else if !ends.all(|(_, other)| lists.contains_key(other)) {
            // Weights, times and column names with spaces are not neighbours.
            let is_numbered = |name: &Cow<'_, str>| number(name).is_some();
            let mut names = lists.keys().chain(lists.values().flatten());
            let are_alike = names.clone().all(is_numbered) || !names.any(|name| name.parse::<f64>().is_ok());
            return are_alike.then_some(Err(EdgeListError::Ambiguous));
        }
    }
    let list = |Row { line, fields, .. }: Row<'a>| {
        let vertex = fields[0].clone();
        fields.into_iter().map(move |other| Ok((line, [vertex.clone(), other])))
    };
    let graph = ends::graph(|| body.rows().flat_map(list), body.hints, false);
    Some(graph.map(|graph| (graph, Reading::of("lists of neighbours", (!are_different).then(|| DOUBT.to_owned())))))
}
