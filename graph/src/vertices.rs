//! The vertices of a graph, and their names.

use std::{collections::HashMap, fmt, sync::Arc};

use serde::Serialize;
use unicode_normalization::UnicodeNormalization as _;

/// All vertices of a graph. They are public.
///
/// Algorithms know a vertex by its number. Vertices with names are numbered from 0 in the sorted order of the names, since
/// the order in which they appear in an edge list would show edges.
///
/// ```
/// use silhouette_graph::Vertices;
///
/// let people = Vertices::of_names(["bob", "alice"]);
/// assert_eq!((people.find("bob"), people.name(0).to_string()), (Some(1), "alice".to_owned()));
/// assert_eq!(Vertices::of_names(["17", "4"]).numbers(), [4, 17]);
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Vertices {
    numbers: Arc<[u64]>,
    names: Option<Arc<[String]>>,
}

/// What people call a vertex.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Name<'a> {
    /// Its number, in a graph without names.
    Number(u64),
    /// Its name.
    Text(&'a str),
}

impl Vertices {
    /// Vertices with these numbers, in any order.
    pub fn of_numbers(numbers: impl IntoIterator<Item = u64>) -> Self {
        let mut numbers: Vec<_> = numbers.into_iter().collect();
        numbers.sort_unstable();
        numbers.dedup();
        Self { numbers: numbers.into(), names: None }
    }

    /// Vertices with these names, in any order. If every name is a number below 2^64 without leading zeros, the vertices
    /// have these numbers instead.
    pub fn of_names(names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let mut names: Vec<String> = names.into_iter().map(Into::into).collect();
        if let Some(numbers) = names.iter().map(|name| plain_number(name)).collect::<Option<Vec<_>>>() {
            return Self::of_numbers(numbers);
        }
        names.sort_unstable();
        names.dedup();
        Self { numbers: (0..names.len() as u64).collect(), names: Some(names.into()) }
    }

    /// Their numbers, in ascending order.
    pub fn numbers(&self) -> &[u64] {
        &self.numbers
    }

    /// Their names in the same order, if they have names.
    pub fn names(&self) -> Option<&[String]> {
        self.names.as_deref()
    }

    /// What people call the vertex with this number.
    pub fn name(&self, vertex: u64) -> Name<'_> {
        let name = self.names().and_then(|names| names.get(vertex as usize));
        name.map_or(Name::Number(vertex), |name| Name::Text(name))
    }

    /// The number of the vertex with this name, if there is one.
    pub fn find(&self, name: &str) -> Option<u64> {
        match self.names() {
            Some(names) => names.binary_search_by(|other| other.as_str().cmp(name)).ok().map(|index| index as u64),
            None => number(name).filter(|&vertex| self.contains(vertex)),
        }
    }

    pub(crate) fn contains(&self, vertex: u64) -> bool {
        self.position(vertex).is_some()
    }

    /// The [index](Self::index) of a number that may not be a vertex.
    pub(crate) fn position(&self, vertex: u64) -> Option<usize> {
        Some(self.index(vertex)).filter(|&index| self.numbers.get(index) == Some(&vertex))
    }

    /// Where a vertex is in [`numbers`](Self::numbers).
    pub(crate) fn index(&self, vertex: u64) -> usize {
        match *self.numbers {
            // Most graphs number their vertices without gaps, which needs no search.
            [first, .., last] if last - first == self.numbers.len() as u64 - 1 => vertex.wrapping_sub(first) as usize,
            _ => self.numbers.partition_point(|&other| other < vertex),
        }
    }

    /// A digest by which workers compare their vertices.
    pub(crate) fn digest(&self) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new();
        hash_numbers(&mut hasher, &self.numbers);
        for name in self.names().unwrap_or_default() {
            hasher.update(&(name.len() as u64).to_le_bytes()).update(name.as_bytes());
        }
        hasher.finalize()
    }
}

impl fmt::Display for Name<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Text(name) => name.fmt(f),
        }
    }
}

/// Two names that differ only in capitals, spaces, a final full stop, the encoding of accents, or how a number is written.
pub(crate) fn find_alike<'a>(names: impl IntoIterator<Item = &'a String>) -> Option<[&'a String; 2]> {
    let mut seen = HashMap::new();
    names.into_iter().find_map(|name| {
        let composed =
            if name.is_ascii() { name.to_lowercase() } else { name.nfkc().collect::<String>().to_lowercase() };
        let plain = composed.trim_end_matches(['.', ' ']).split_whitespace().collect::<Vec<_>>().join(" ");
        let number = plain.parse().ok().or_else(|| number(&plain));
        Some([seen.insert(number.map_or(plain, |number| number.to_string()), name)?, name])
    })
}

/// Adds a list and its length to a digest.
pub(crate) fn hash_numbers(hasher: &mut blake3::Hasher, numbers: &[u64]) {
    /// BLAKE3 is many times faster on long inputs.
    const AT_ONCE: usize = 1 << 11;
    hasher.update(&(numbers.len() as u64).to_le_bytes());
    for chunk in numbers.chunks(AT_ONCE) {
        hasher.update(chunk.iter().map(|number| number.to_le_bytes()).collect::<Vec<_>>().as_flattened());
    }
}

/// Parses digits without a sign or leading zeros: `007` and `+49` are names.
fn plain_number(text: &str) -> Option<u64> {
    if text.len() > 1 && text.starts_with(['0', '+']) { None } else { text.parse().ok() }
}

/// Parses a vertex number: `17`, or the forms in which programs write integers that they stored as floats, `17.0` and
/// `1.7e+01`. A float that may have lost digits is not a number.
pub(crate) fn number(text: &str) -> Option<u64> {
    /// Above this, not every integer can be represented as a float.
    const EXACT: f64 = 9_007_199_254_740_992.0;
    /// R writes round numbers as `1e+05` or `1.2e+07`, and only if that is exact.
    const SHORT_MANTISSA: usize = "1.23".len();
    plain_number(text).or_else(|| {
        let (mantissa, exponent) = text.split_once("e+").or_else(|| text.split_once("E+")).unwrap_or((text, "0"));
        let (whole, places) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        plain_number(whole)?;
        let has_all_digits = places.len() >= exponent.parse().ok()?;
        let is_round = text.contains('e') && mantissa.len() <= SHORT_MANTISSA;
        let is_float = places.bytes().all(|digit| digit.is_ascii_digit()) && (has_all_digits || is_round);
        let number: f64 = text.parse().ok().filter(|_| is_float)?;
        (number.fract() == 0.0 && number < EXACT).then_some(number as u64)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_float_is_a_number_only_if_it_has_all_digits() {
        for (text, expected) in [("0", 0), ("17.0", 17), ("1.700000e+01", 17), ("1e+05", 100_000), ("1.7E+01", 17)] {
            assert_eq!(number(text), Some(expected), "{text}");
        }
        for text in ["007", "+49", "-1", "1e5", "17.5", "4.91510E+11", "5E+11", "1.23457e+06", "9007199254740993.0"] {
            assert_eq!(number(text), None, "{text}");
        }
    }

    #[test]
    fn vertices_are_found_with_and_without_gaps() {
        for numbers in [vec![], vec![5], vec![3, 4, 5], vec![0, 4, u64::MAX]] {
            let vertices = Vertices::of_numbers(numbers.clone());
            for vertex in [0, 2, 3, 4, 5, 6, u64::MAX] {
                let index = numbers.iter().position(|&other| other == vertex);
                assert_eq!(vertices.position(vertex), index, "{vertex} in {numbers:?}");
            }
        }
    }
}
