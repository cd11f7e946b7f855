//! Finds out how a table holds its graph: an edge per row or per column, lists of neighbours, or a matrix.

use std::{
    borrow::Cow,
    cmp::Ordering,
    collections::{HashMap, HashSet},
};

use silhouette_text::lines;

use super::{
    Columns, EdgeList, EdgeListError, Hints, Reading,
    columns::Body,
    doubts::{has_row_numbers, weight},
    ends::{self, Ends},
    titles,
};
use crate::{
    table::{Row, SAMPLE_ROWS, Table},
    vertices::number,
};

/// The line that `NetworkX` writes above an adjacency list, up to the date.
const NETWORKX: &str = "# GMT ";
/// An edge with a weight has this many fields; wider rows may be something else.
const WEIGHTED_EDGE: usize = 3;
/// Rows of up to this many fields are usually edges, with a weight, a time and a type, even if there are only a few.
const WIDE_EDGE: usize = 5;

type Read = Result<(EdgeList, Reading), EdgeListError>;

/// Reads the graph of a table.
pub(super) fn read(text: &str, hints: Hints<'_>) -> Read {
    let table = Table::new(text);
    if let Some(line) = table.open_quote() {
        return Err(EdgeListError::OpenQuote(line));
    }
    let body = body(&table, hints.columns)?;
    if hints.columns.is_some() {
        return body.read_edges(hints);
    }
    if let Some(read) = matrix(&body).or_else(|| edge_index(&body, hints)) {
        return read;
    }
    if body.titles.is_empty()
        && let Some(read) = neighbours(&body, hints)
    {
        return read;
    }
    if is_other_matrix(&body) {
        let advice = "write one edge per line, or choose two columns with --columns";
        return Err(EdgeListError::Foreign { format: "a matrix, but not like an adjacency matrix", advice });
    }
    body.read_edges(hints)
}

/// Separates the titles, or a line with sizes, from the rows.
fn body<'t, 'a>(table: &'t Table<'a>, chosen: Option<&Columns>) -> Result<Body<'t, 'a>, EdgeListError> {
    let mut sample: Vec<_> = table.rows().take(SAMPLE_ROWS).collect();
    let titles = chosen.and_then(|chosen| chosen.find_titles(table, &sample)).or_else(|| titles::find(table, &sample));
    let (above, titles) = match titles {
        Some(row) => (row.line, row.fields),
        None if is_metis(table, &sample) => return Err(EdgeListError::Metis),
        None => (sample.first().filter(|first| has_sizes(table, first)).map_or(0, |first| first.line), Vec::new()),
    };
    sample.retain(|row| row.line > above && row.fields != titles);
    let first = sample.first().ok_or(EdgeListError::Empty)?;
    let is_quoted = lines(table.text()).nth(first.line - 1).is_some_and(|line| line.starts_with('"'));
    let mut body = Body { table, titles, above, sample };
    // R gives its row names no title.
    let names: HashSet<_> = body.sample.iter().map(|row| &row.fields[0]).collect();
    let has_row_names = has_row_numbers(&body.sample) || is_quoted && names.len() == body.sample.len();
    let lacks_a_title = body.sample.iter().all(|row| row.fields.len() == body.titles.len() + 1);
    if !body.titles.is_empty() && lacks_a_title && has_row_names {
        body.titles.insert(0, Cow::Borrowed(""));
    }
    Ok(body)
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
    let is_count = |&count: &u64| match count.cmp(&rows) {
        Ordering::Less => false,
        Ordering::Equal => is_alone || count > greatest,
        Ordering::Greater => is_alone && count > greatest,
    };
    // The first line of an `edge_index` is much longer.
    rows > 0 && first.fields.len() <= 2 * WEIGHTED_EDGE && counts.iter().any(is_count)
}

/// Whether the first row contains the numbers of vertices and edges, and each other row lists the neighbours of a
/// vertex that it does not name.
fn is_metis(table: &Table<'_>, sample: &[Row<'_>]) -> bool {
    let Some((first, rest)) = sample.split_first().filter(|(_, rest)| is_ragged(rest)) else { return false };
    let [vertices, edges, ..] = numbers(first).collect::<Vec<_>>()[..] else { return false };
    let (rows, ends) = table.rows().skip(1).fold((0, 0), |(rows, ends), row| (rows + 1, ends + row.fields.len()));
    rows <= vertices
        && edges.checked_mul(2) == Some(ends as u64)
        && rest.iter().flat_map(numbers).all(|neighbour| neighbour <= vertices)
}

fn is_ragged(rows: &[Row<'_>]) -> bool {
    rows.iter().any(|row| row.fields.len() != rows[0].fields.len())
}

/// How many fields of each row come before its data: one if rows have names.
fn row_names(body: &Body<'_, '_>) -> usize {
    let are_titles = || body.sample.iter().all(|row| body.titles[1..].contains(&row.fields[0]));
    usize::from(body.titles.first().is_some_and(|title| title.is_empty() || body.titles.len() > 3 && are_titles()))
}

/// Reads a square matrix whose entries other than 0 are edges, if the table is one.
fn matrix(body: &Body<'_, '_>) -> Option<Read> {
    let skip = row_names(body);
    let size = body.titles.len().max(body.sample[0].fields.len()) - skip;
    if size < WEIGHTED_EDGE || body.rows().take(size + 1).count() != size {
        return None;
    }
    let mut weights = HashMap::new();
    for (one, row) in body.rows().enumerate() {
        for (other, field) in row.fields.iter().skip(skip).enumerate() {
            let weight = weight(field).filter(|_| other < size)?;
            weights.extend((weight != 0.0).then_some(((one, other), weight.to_bits())));
        }
    }
    let names = body.titles.get(skip..).filter(|titles| titles.len() == size);
    let is_symmetric = |weights: &HashMap<(usize, usize), u64>| {
        weights.iter().all(|(&(one, other), weight)| one != other && weights.get(&(other, one)) == Some(weight))
    };
    // Rows may be in another order than columns. Row numbers are not names if the matrix is symmetric as it stands.
    let position = |row: Row<'_>| names.filter(|_| skip == 1)?.iter().position(|name| *name == row.fields[0]);
    let order: Option<Vec<_>> = body.rows().map(position).collect();
    let order = order.filter(|order| order.iter().collect::<HashSet<_>>().len() == size);
    let (has_names, is_numbered) = (order.is_some(), has_row_numbers(&body.sample));
    if let Some(order) = order.filter(|_| !(is_numbered && is_symmetric(&weights))) {
        weights = weights.into_iter().map(|((one, other), weight)| ((order[one], other), weight)).collect();
    }
    let has_only_ones = weights.values().all(|&weight| weight == 1.0_f64.to_bits());
    let has_no_loops = weights.keys().all(|(one, other)| one != other);
    // Row numbers and column numbers look like names, also in a list of three edges with weights.
    let is_matrix = is_symmetric(&weights)
        || has_names && !is_numbered
        || size > WEIGHTED_EDGE && (has_names || has_only_ones || has_no_loops);
    if !is_matrix || !has_names && is_ragged(&body.sample) {
        return None;
    }
    let mut reading = Reading::of("an adjacency matrix");
    if skip == 1 && !has_names && !is_numbered && !is_symmetric(&weights) {
        reading.doubts.push("rows and columns have different names, but were read as the same vertices".to_owned());
    }
    let edges = weights.into_keys().map(|(one, other)| (one as u64, other as u64)).collect();
    let graph = match names {
        Some(names) => EdgeList::of_names(names, edges),
        None => EdgeList::of_numbers(0..size as u64, edges),
    };
    Some(Ok((graph, reading)))
}

/// Reads two long rows with an edge in each column, if the table is that.
fn edge_index(body: &Body<'_, '_>, hints: Hints<'_>) -> Option<Read> {
    let [ones, others] = &body.sample[..] else { return None };
    let skip = row_names(body);
    let are_numbered = body.titles.iter().skip(skip).all(|title| title.ends_with(|last: char| last.is_ascii_digit()));
    let are_vertices = body.sample.iter().flat_map(|row| &row.fields[skip..]).all(|field| number(field).is_some());
    let width = ones.fields.len() - skip;
    if width <= WEIGHTED_EDGE || is_ragged(&body.sample) || !are_numbered || !are_vertices {
        return None;
    }
    let edge = |(one, other): (&Cow<'_, str>, &Cow<'_, str>)| number(one).zip(number(other));
    let edges = ones.fields.iter().zip(&others.fields).skip(skip).filter_map(edge).collect();
    let (graph, mut reading) = (EdgeList::of_numbers([], edges), Reading::of("two lines with an edge in each column"));
    if width > 2 * WEIGHTED_EDGE {
        return Some(Ok((graph, reading)));
    }
    // These could also be two edges with weights and times.
    let fits = |vertex: &u64| hints.declared.is_none() || hints.vouch_for(&vertex.to_string());
    graph.vertices().iter().all(fits).then_some(())?;
    if width > WIDE_EDGE || !body.titles.is_empty() {
        reading.doubts.push("if each line is an edge instead, pass --columns 1,2".to_owned());
        return Some(Ok((graph, reading)));
    }
    // So few edges have vertices with small numbers, unlike times and ids.
    graph.vertices().iter().all(|&vertex| vertex < 4 * width as u64).then_some(())?;
    Some(body.read_edges(hints).map(|(graph, mut reading)| {
        reading
            .doubts
            .push("each of the two lines was read as an edge; if each column is one, write one per line".into());
        (graph, reading)
    }))
}

/// Whether a table is too wide for an edge per row: it has only zeros and ones, or at least as many columns as rows.
fn is_other_matrix(body: &Body<'_, '_>) -> bool {
    let skip = row_names(body);
    let width = body.sample[0].fields.len() - skip;
    let has_no_titles = body.titles.iter().skip(skip).all(|title| title.ends_with(|last: char| last.is_ascii_digit()));
    // The first row and the first column may number the others.
    let mut entries = body.sample.iter().skip(1).flat_map(|row| row.fields.iter().skip(1));
    let is_binary = body.sample.len() > 2 && entries.all(|entry| number(entry).is_some_and(|entry| entry <= 1));
    let zeros = body.sample.iter().flat_map(|row| &row.fields).filter(|field| weight(field) == Some(0.0)).count();
    let is_wide = width > WIDE_EDGE || width == WIDE_EDGE && 3 * zeros > width * body.sample.len();
    has_no_titles && width > WEIGHTED_EDGE && (is_binary || is_wide && width >= body.sample.len())
}

/// Reads rows of a vertex and its neighbours, if the table has those. Rows of equal length are usually edges, perhaps
/// with a weight that happens to be a vertex number.
fn neighbours<'a>(body: &Body<'_, 'a>, hints: Hints<'_>) -> Option<Read> {
    let mut comments = lines(body.table.text()).take(body.sample[0].line);
    let beginnings: HashSet<_> = body.sample.iter().map(|row| &row.fields[0]).collect();
    let (mut reading, are_different) = (Reading::of("lists of neighbours"), beginnings.len() == body.sample.len());
    if comments.any(|line| line.starts_with(NETWORKX)) {
        let doubt = "a vertex begins several lines, so they may not be lists of neighbours; write one edge per line";
        reading.doubts.extend((!are_different).then(|| doubt.to_owned()));
    } else {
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
            // Weights, times and titles with spaces are not neighbours.
            let is_numbered = |name: &Cow<'_, str>| number(name).is_some();
            let mut names = lists.keys().chain(lists.values().flatten());
            let are_alike = names.clone().all(is_numbered) || !names.any(|name| name.parse::<f64>().is_ok());
            return are_alike.then_some(Err(EdgeListError::Ambiguous));
        }
    }
    let list = |Row { line, fields, .. }: Row<'a>| {
        let vertex = fields[0].clone();
        fields.into_iter().map(move |other| Ok(Ends { line, names: [vertex.clone(), other] }))
    };
    let graph = ends::graph(|| body.rows().flat_map(list), hints);
    Some(graph.map(|graph| (graph, reading)))
}
