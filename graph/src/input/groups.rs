//! Public groups of vertices, such as departments or regions.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use silhouette_text::SizeLimit;

use crate::{
    VertexListProblem, Vertices,
    input::vertex_list::{Attribute, read_entries},
    vertices::{find_alike, hash_numbers},
};

/// A worker publishes a total for each pair of groups.
const MAX_GROUPS: usize = 256;

/// The group of each vertex of a graph. It is public, so it must not follow from the edges.
///
/// ```
/// use silhouette_graph::{Groups, Vertices};
///
/// let people = Vertices::of_names(["ann", "bo", "cy"]);
/// let teams = Groups::parse(b"name,worker,team\nann,north,red\nbo,north,blue\ncy,south,red\n", Some("team"), &people)?;
/// assert_eq!(teams.names(), ["blue", "red"]);
/// # Ok::<(), silhouette_graph::GroupsError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Groups {
    vertices: Vertices,
    names: Vec<String>,
    of_vertex: Vec<u64>,
}

/// Why vertices cannot be put into groups.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum GroupsError {
    /// A file has one of the other problems.
    #[error("{}: {problem}", .path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        problem: Box<GroupsError>,
    },
    /// It is not a list of vertices with their groups.
    #[error(transparent)]
    List(#[from] VertexListProblem),
    /// Some vertices are not listed.
    #[error("{count} of the graph's vertices have no group, such as {vertex}")]
    Missing {
        /// The name of the first.
        vertex: String,
        /// How many there are.
        count: usize,
    },
    /// Two groups are probably one, with two spellings.
    #[error(
        "the groups {0:?} and {1:?} differ only in spelling; write them alike, or give them clearly different names"
    )]
    Alike(String, String),
    /// There are too many groups.
    #[error("there are {0} groups, but at most {MAX_GROUPS} are allowed; is this the right column?")]
    TooMany(usize),
}

impl Groups {
    /// The groups of a graph's vertices, given the name of each vertex and that of its group. Vertices that the graph
    /// lacks are ignored.
    pub fn new(vertices: &Vertices, entries: impl IntoIterator<Item = (String, String)>) -> Result<Self, GroupsError> {
        let mut members = BTreeMap::<_, Vec<_>>::new();
        for (vertex, group) in entries {
            members.entry(group).or_default().extend(vertices.find(&vertex).map(|vertex| vertices.index(vertex)));
        }
        members.retain(|_, members| !members.is_empty());
        let mut members: Vec<_> = members.into_iter().collect();
        // Group 10 comes after group 9.
        members.sort_by_key(|(name, _)| name.parse::<u64>().ok());
        let mut of_vertex = vec![None; vertices.numbers().len()];
        for (group, (_, members)) in (0..).zip(&members) {
            for &vertex in members {
                of_vertex[vertex] = Some(group);
            }
        }
        if let Some(first) = of_vertex.iter().position(Option::is_none) {
            let count = of_vertex.iter().filter(|group| group.is_none()).count();
            return Err(GroupsError::Missing { vertex: vertices.name(vertices.numbers()[first]).to_string(), count });
        }
        if members.len() > MAX_GROUPS {
            return Err(GroupsError::TooMany(members.len()));
        }
        let names: Vec<_> = members.into_iter().map(|(name, _)| name).collect();
        if let Some([one, other]) = find_alike(&names) {
            return Err(GroupsError::Alike(one.clone(), other.clone()));
        }
        Ok(Self { vertices: vertices.clone(), names, of_vertex: of_vertex.into_iter().flatten().collect() })
    }

    /// Reads a file; see [`parse`](Self::parse).
    pub fn read(path: impl AsRef<Path>, column: Option<&str>, vertices: &Vertices) -> Result<Self, GroupsError> {
        let content =
            SizeLimit::half_of_memory().read_file(&path).map_err(|error| VertexListProblem::Unreadable(error).into());
        let groups = content.and_then(|content| Self::parse(&content, column, vertices));
        groups.map_err(|problem| GroupsError::File { path: path.as_ref().to_owned(), problem: Box::new(problem) })
    }

    /// Parses a list with a vertex and its group in each line. The group is in the column with the given name, or else
    /// in one named `group`, or else in the second of two.
    pub fn parse(content: &[u8], column: Option<&str>, vertices: &Vertices) -> Result<Self, GroupsError> {
        let entries = read_entries(content, Attribute::Group(column))?;
        Self::new(vertices, entries.into_iter().filter_map(|(vertex, group)| Some((vertex, group?))))
    }

    /// Four groups of equal size, in the order of the vertices, for simulations.
    pub(crate) fn quarters(vertices: &Vertices) -> Self {
        let count = vertices.numbers().len() as u64;
        let names = (1..=4).map(|quarter| quarter.to_string()).collect();
        Self { vertices: vertices.clone(), names, of_vertex: (0..count).map(|index| index * 4 / count).collect() }
    }

    /// The names of the groups, sorted.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// The group of the vertex with this index.
    pub(crate) fn of(&self, vertex: usize) -> usize {
        self.of_vertex[vertex] as usize
    }

    pub(crate) fn are_of(&self, vertices: &Vertices) -> bool {
        self.vertices == *vertices
    }

    /// A digest by which workers compare their groups.
    pub(crate) fn short_digest(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        hash_numbers(&mut hasher, &self.of_vertex);
        hasher.finalize().to_hex()[..12].to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str, column: Option<&str>) -> Result<Vec<String>, String> {
        let groups = Groups::parse(text.as_bytes(), column, &Vertices::of_names(["ann", "bo", "cy"]));
        let groups = groups.map_err(|error| error.to_string())?;
        Ok((0..3).map(|vertex| groups.names[groups.of(vertex)].clone()).collect())
    }

    #[test]
    fn groups_are_found_with_and_without_column_names() {
        for (text, column) in [
            ("ann Red\nbo Blue\ncy Red\n", None),
            ("\u{feff}name;team\r\ncy;Red\r\nbo;Blue\r\nann;Red\r\ndi;Green", None),
            ("name,worker,Group\nann,a,Red\nbo,a,Blue\ncy,b,Red\n", None),
            ("Home Team,age,name\nRed,1,ann\nBlue,2,bo\nRed,3,cy\n", Some("home team")),
            ("Teams in March\n\nname,team\nann,Red\nbo,Blue\ncy,Red\n", None),
            ("team,name\nRed,ann\nBlue,bo\nRed,cy\n", None),
            (",id,team\n0,ann,Red\n1,bo,Blue\n2,cy,Red\n", None),
        ] {
            assert_eq!(parse(text, column), Ok(["Red", "Blue", "Red"].map(String::from).to_vec()), "{text}");
        }
    }

    #[test]
    fn a_missing_group_or_an_unclear_column_is_explained() {
        for (text, column, message) in [
            ("ann a\nbo b\n", None, "1 of the graph's vertices have no group, such as cy"),
            ("name,team\nann,a\nbo,\ncy,a\n", None, "line 3 does not have"),
            ("name,team,age\nann,a,1\n", None, "choose it with --by (by= in Python); the columns are name, team, age"),
            ("name,team\nann,a\n", Some("taem"), "the columns are name, team"),
            ("ann red\nbo RED.\ncy blue\n", None, "\"RED.\" and \"red\" differ only in spelling"),
            ("ann \u{e9}\nbo e\u{301}\ncy blue\n", None, "differ only in spelling"),
            ("ann\nbo\ncy\n", None, "cannot tell which column has the groups"),
        ] {
            assert!(
                parse(text, column).is_err_and(|error| error.contains(message)),
                "{text}: {:?}",
                parse(text, column)
            );
        }
    }
}
