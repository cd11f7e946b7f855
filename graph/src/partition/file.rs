//! The file of a partition: two comments, then a vertex and its neighbours in each line.
//!
//! ```text
//! # silhouette-graph partition 1
//! # all vertices: 0-4038 5000
//! 17 4 18 22
//! ```
//!
//! Names take the place of numbers, in double quotes if they contain a space or could be taken for numbers. A `+` before
//! the list of all vertices says that they were not declared.

use std::{
    collections::HashSet,
    fs::{self, File},
    io::{self, BufWriter, Read as _, Write},
    iter,
    path::Path,
};

use silhouette_files::{PRIVATE, StagedFile};
use silhouette_table::{simplified, words};
use silhouette_text::{SizeLimit, decode, lines};

use super::{Origin, Partition, PartitionError, error::unusable};
use crate::{
    Columns, EdgeList, Name, Reading, Vertices,
    input::{
        edge_list::Hints,
        table::{FIRST_ROWS, is_digits},
    },
};

const HEADER: &str = "# silhouette-graph partition 1";
const VERTICES: &str = "# all vertices:";
/// Marks the partitions of a graph whose vertices were not declared.
const NOT_DECLARED: char = '+';
/// How many letters of a comment may be wrong, for it still to be recognised.
const MAX_TYPOS: usize = 2;

/// Whether a text is meant to be a partition, even if its first lines are not quite right. It must never be read as an
/// edge list.
pub(crate) fn is_part(text: &str) -> bool {
    let mut first = lines(text).filter(|line| !line.trim().is_empty()).take(FIRST_ROWS);
    first.any(|line| is_header(line) || listed_vertices(line).is_some())
}

fn is_header(line: &str) -> bool {
    // The comment above another file may well begin with the name of the program.
    line.len() < 2 * HEADER.len() && {
        let letters = |text| simplified(text).replace(|character: char| character.is_ascii_digit(), "");
        let line = letters(line);
        strsim::osa_distance(&line, &letters(HEADER)) <= MAX_TYPOS
            || line.starts_with("silhouette") && line.contains("part")
    }
}

/// The text after `# all vertices:`.
fn listed_vertices(line: &str) -> Option<&str> {
    let (title, listed) = line.split_once(':').filter(|(title, _)| title.len() < 2 * VERTICES.len())?;
    (strsim::osa_distance(&simplified(title), &simplified(VERTICES)) <= MAX_TYPOS).then_some(listed)
}

/// Reads enough of a file to tell whether it is [a partition](Partition::is_part) or a result.
pub fn read_start(path: &Path) -> io::Result<Vec<u8>> {
    const START_BYTES: u64 = 1 << 16;
    let mut start = Vec::new();
    File::open(path)?.take(START_BYTES).read_to_end(&mut start)?;
    Ok(start)
}

impl Partition {
    /// Reads a partition, or any edge list as a partition that has the whole graph.
    pub fn open(path: impl AsRef<Path>) -> Result<Self, PartitionError> {
        Ok(Self::open_among(path, None, None)?.0)
    }

    /// Like [`open`](Self::open), with the ends of an edge list's edges in these columns if they are given. It also says
    /// how an edge list was understood; for a partition file, that is `None`.
    ///
    /// Declared vertices settle some doubts about an edge list; see [`among`](Self::among) for making them the graph's.
    pub fn open_among(
        path: impl AsRef<Path>,
        columns: Option<&Columns>,
        declared: Option<&Vertices>,
    ) -> Result<(Self, Option<Reading>), PartitionError> {
        let path = path.as_ref();
        let content = SizeLimit::half_of_memory().read_file(path).map_err(unusable(path))?;
        let not_a_graph = |source| PartitionError::NotAGraph { path: path.to_owned(), source };
        let text = decode(&content).map_err(|error| not_a_graph(error.into()))?;
        if is_part(&text) {
            let invalid = |(line, problem)| PartitionError::Invalid { path: path.to_owned(), line, problem };
            let (all, origin) = read_comments(&text).map_err(invalid)?;
            let lists = read_lists(&text, &all).map_err(invalid)?;
            return Ok((Self::of_lists(all, origin, lists)?, None));
        }
        let (graph, reading) =
            EdgeList::of_text(&text, Hints { columns, declared, is_of_party: false }).map_err(not_a_graph)?;
        drop(text);
        drop(content);
        Ok((Self::whole(&graph), Some(reading)))
    }

    /// Whether a file's first bytes are those of a partition.
    pub fn is_part(start: &[u8]) -> bool {
        // The last character may have been cut off.
        decode(start).map_or_else(|_| is_part(&String::from_utf8_lossy(start)), |text| is_part(&text))
    }

    /// Whether there is a partition at this path.
    pub fn is_part_file(path: &Path) -> bool {
        // Opening a pipe would wait for a writer.
        path.is_file() && read_start(path).is_ok_and(|start| Self::is_part(&start))
    }

    /// Writes the partition to a new file, completely or not at all. Only its owner may read it.
    ///
    /// # Errors
    /// If the file exists or cannot be written.
    pub fn write(&self, path: impl AsRef<Path>) -> Result<(), PartitionError> {
        let path = path.as_ref();
        self.stage(path).and_then(StagedFile::create).map_err(unusable(path))
    }

    /// Like [`write`](Self::write), in place of any file that is there. A link to it stays a link.
    pub(super) fn overwrite(&self, path: &Path) -> Result<(), PartitionError> {
        let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        self.stage(&target).and_then(StagedFile::replace).map_err(unusable(path))
    }

    fn stage<'a>(&self, path: &'a Path) -> io::Result<StagedFile<'a>> {
        StagedFile::write(path, PRIVATE, |file| {
            let mut writer = BufWriter::new(file);
            self.write_text(&mut writer)?;
            writer.flush()
        })
    }

    fn write_text(&self, to: &mut impl Write) -> io::Result<()> {
        write!(to, "{HEADER}\n{VERTICES} ")?;
        if self.origin != Origin::Declared {
            write!(to, "{NOT_DECLARED}")?;
        }
        let gaps = iter::once("").chain(iter::repeat(" "));
        if self.all.names().is_some() {
            gaps.zip(self.all_vertices()).try_for_each(|(gap, &vertex)| write_name(to, gap, self.all.name(vertex)))?;
        } else {
            for (gap, run) in gaps.zip(self.all_vertices().chunk_by(|one, next| one + 1 == *next)) {
                match run {
                    [first, .., last] => write!(to, "{gap}{first}-{last}")?,
                    one => write!(to, "{gap}{}", one[0])?,
                }
            }
        }
        for (&vertex, neighbours) in self.vertices.iter().zip(self.lists()) {
            write_name(to, "\n", self.all.name(vertex))?;
            neighbours.iter().try_for_each(|&neighbour| write_name(to, " ", self.all.name(neighbour)))?;
        }
        writeln!(to)
    }
}

fn write_name(to: &mut impl Write, before: &str, name: Name<'_>) -> io::Result<()> {
    let is_plain = |name: &str| {
        name.starts_with(char::is_alphabetic)
            && !name.contains(|character: char| character.is_whitespace() || "\":".contains(character))
    };
    match name {
        Name::Text(name) if !is_plain(name) => write!(to, "{before}\"{}\"", name.replace('"', "\"\"")),
        name => write!(to, "{before}{name}"),
    }
}

/// A line, and what is wrong with it.
type Problem = (usize, &'static str);

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

fn read_comments(text: &str) -> Result<(Vertices, Origin), Problem> {
    let (mut all, mut origin, mut has_header) = (None, Origin::Declared, false);
    for (number, line) in (1..).zip(lines(text)).filter(|(_, line)| !line.trim().is_empty()) {
        match listed_vertices(line).filter(|_| is_comment(line)) {
            Some(_) if all.is_some() => return Err((number, "all vertices must be listed in one line")),
            Some(listed) => {
                // Telephone numbers all begin with that sign.
                let is_name =
                    |rest: &str| rest.split_whitespace().nth(1).is_some_and(|next| next.starts_with(NOT_DECLARED));
                let marked = listed.trim_start().strip_prefix(NOT_DECLARED).filter(|rest| !is_name(rest));
                origin = marked.map_or(Origin::Declared, |_| Origin::Split);
                all = Some(read_vertices(marked.unwrap_or(listed)).ok_or((number, "not the vertices of the graph"))?);
            }
            None if all.is_none() && is_header(line) => {
                has_header = true;
                if !simplified(line).trim_start_matches(|character: char| !character.is_ascii_digit()).eq("1") {
                    return Err((number, "a partition of this version begins with \"# silhouette-graph partition 1\""));
                }
            }
            None if is_comment(line) => {}
            None if all.is_some() => break,
            None => return Err((number, "the line \"# all vertices: ...\" must come first")),
        }
    }
    let missing = (if has_header { 2 } else { 1 }, "the line \"# all vertices: ...\" is missing");
    Ok((all.ok_or(missing)?, origin))
}

/// Reads numbers and ranges, as in `0-4038 5000`, or names; `None` if a range is invalid or a vertex is there twice.
fn read_vertices(listed: &str) -> Option<Vertices> {
    /// 2 GiB: a damaged number must not take all memory.
    const MAX_VERTICES: u64 = 1 << 28;
    let is_range = |word: &str| match word.split_once('-') {
        Some((first, last)) => is_digits(first) && is_digits(last),
        None => is_digits(word) && word.parse::<u64>().is_ok(),
    };
    let (all, count) = if listed.split_whitespace().all(is_range) {
        let mut numbers = Vec::new();
        for range in listed.split_whitespace() {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            let (first, last): (u64, u64) = (first.parse().ok()?, last.parse().ok()?);
            if last.checked_sub(first)? >= MAX_VERTICES - numbers.len() as u64 {
                return None;
            }
            numbers.extend(first..=last);
        }
        let count = numbers.len();
        (Vertices::of_numbers(numbers), count)
    } else {
        (Vertices::of_names(words(listed)), words(listed).count())
    };
    (all.numbers().len() == count).then_some(all)
}

fn read_lists(text: &str, all: &Vertices) -> Result<Vec<(u64, Vec<u64>)>, Problem> {
    let find = |word: &str| match (all.names(), word.parse()) {
        (None, Ok(vertex)) => Some(vertex).filter(|&vertex| all.contains(vertex)),
        _ => all.find(word),
    };
    let (mut lists, mut seen) = (Vec::new(), HashSet::new());
    let below_header = (1..).zip(lines(text)).skip_while(|(_, line)| listed_vertices(line).is_none());
    for (number, line) in below_header.filter(|(_, line)| !is_comment(line)) {
        // The message names no vertex, since it may end up in a log.
        let unknown = (number, "a vertex is not among the vertices of the graph");
        let mut vertices = words(line).map(|word| find(&word).ok_or(unknown));
        let Some(vertex) = vertices.next().transpose()? else { continue };
        if !seen.insert(vertex) {
            return Err((number, "a vertex has two lists of neighbours; write all of them in one line"));
        }
        lists.push((vertex, vertices.collect::<Result<_, _>>()?));
    }
    Ok(lists)
}
