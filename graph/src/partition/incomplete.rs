//! Looks for signs that a party's export lacks edges. No other party and no node could notice that.
//!
//! The doubts are for the owner of the edges, and contain no figure.

use super::Partition;
use crate::EdgeList;

/// From this many vertices or rows, a pattern is unlikely to be chance.
const DOZENS: usize = 24;

const EMPTY: &str = "none of this party's vertices has an edge; if the export has failed, repeat it";

/// A row's ends as it has them, by their indices among the declared vertices.
type Row = [usize; 2];

/// A doubt if `edges` may not be all edges of the partition that was made from them. `declared` has the declared
/// number of each of their vertices.
pub(super) fn doubt(part: &Partition, edges: &EdgeList, declared: &[Option<u64>]) -> Option<String> {
    if part.neighbours.is_empty() {
        return (part.vertices.len() >= DOZENS).then(|| EMPTY.to_owned());
    }
    let mut is_own = vec![false; part.all_vertices().len()];
    part.indices().for_each(|index| is_own[index] = true);
    let index = |end| declared[edges.vertex_set().index(end)].map(|vertex| part.index(vertex));

    // The edges that are listed in one direction only, among this party's vertices and to other parties.
    let (mut inner, mut crossing) = (Vec::new(), Vec::new());
    for (ends, is_mutual) in edges.as_listed() {
        let [Some(one), Some(other)] = ends.map(index) else { continue };
        match (is_own[one], is_own[other]) {
            (true, true) if !is_mutual => inner.push([one, other]),
            (true, false) | (false, true) if is_mutual => return None,
            (true, false) | (false, true) => crossing.push([one, other]),
            _ => {}
        }
    }
    let is_outgoing = is_own[crossing.first()?[0]];
    // A complete list of each own vertex's neighbours also begins with the own end, but has inner edges both ways.
    if crossing.len() < DOZENS || inner.is_empty() || crossing.iter().any(|row| is_own[row[0]] != is_outgoing) {
        return None;
    }
    if !is_outgoing {
        inner.iter_mut().chain(&mut crossing).for_each(|row| row.reverse());
    }
    // Names such as user9 and user10 may have been sorted as text or by their numbers.
    let names = part.vertex_set().names().unwrap_or_default();
    let by_length = |index: usize| (names.get(index).map_or(0, String::len), index);
    if follows_from_order(&inner, &crossing, &is_own, |index| index)
        || follows_from_order(&inner, &crossing, &is_own, by_length)
    {
        return None;
    }
    let (listed, lacking) = if is_outgoing { ("begins", "incoming") } else { ("ends", "outgoing") };
    Some(format!(
        "every edge to another party {listed} at this party's vertex, so the {lacking} edges may be missing; a run \
         needs both directions"
    ))
}

/// Whether the directions only come from sorting the ends of undirected edges by `key`. Each crossing row has its own
/// end first, and there is an inner row.
fn follows_from_order<K: Ord>(inner: &[Row], crossing: &[Row], is_own: &[bool], key: impl Fn(usize) -> K) -> bool {
    let ascends = |&[one, other]: &Row| key(one) < key(other);
    let is_ascending = ascends(&inner[0]);
    if inner.iter().any(|row| ascends(row) != is_ascending) {
        return false;
    }
    // Then the export has put the own end first, and has sorted the ends only where both are its own.
    if crossing.iter().any(|row| ascends(row) != is_ascending) {
        return true;
    }
    // All rows are sorted, so a party with the first vertices begins all its rows. Another party would have rows in the
    // opposite direction, about as many as if the other end of each row were chosen at random.
    let mut others: Vec<_> = (0..is_own.len()).filter(|&index| !is_own[index]).map(&key).collect();
    others.sort_unstable();
    let opposite = |&[own, _]: &Row| {
        let before = others.partition_point(|other| *other < key(own));
        if is_ascending { before } else { others.len() - before }
    };
    crossing.iter().map(opposite).sum::<usize>() < DOZENS / 2 * others.len()
}
