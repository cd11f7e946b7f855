//! Rounds, lists, checks and graphs read a saved table as its cells, or refuse it. They do not refuse an ordinary one.

use silhouette_client::lists::{Compilation, Input, KeyKind, List};
use silhouette_graph::EdgeList;
use silhouette_table::Columns;

use super::{
    writers::{SavedTable, saved_table},
    *,
};

/// How a user selects the first two columns, or the only one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Choice {
    ByName,
    ByNumber,
    /// Without `--column`.
    Default,
}

/// A table with the flags that a user would give for it.
#[derive(Debug)]
struct Case {
    table: SavedTable,
    source: Source,
    layout: Layout,
    columns: Option<Columns>,
}

impl Case {
    fn new(table: SavedTable, choice: Choice, states_header: bool) -> Self {
        let (selected, first) = (table.width().min(2), 1 + usize::from(table.writer.has_index()));
        let columns = match (&table.header, choice) {
            (_, Choice::Default) => None,
            (Some(names), Choice::ByName) => Some(names[..selected].join(",")),
            _ => Some((first..first + selected).map(|number| number.to_string()).collect::<Vec<_>>().join(",")),
        };
        // Nothing shows that unknown words are column names.
        let has_unknown_names = table.header.as_ref().is_some_and(|names| names[0] != "name");
        let is_stated = states_header || has_unknown_names;
        let (header, no_header) = (is_stated && table.header.is_some(), is_stated && table.header.is_none());
        Self {
            source: source(table.file_name),
            layout: Layout { format: None, header, no_header },
            columns: columns.map(|columns| columns.parse().expect("they are names or numbers")),
            table,
        }
    }

    const fn file(&self) -> InputFile<'_> {
        InputFile { source: &self.source, layout: self.layout, columns: self.columns.as_ref(), is_for_round: true }
    }

    /// Whether the table is ordinary, and the flags leave nothing open. Only a space may still be a part of the only column.
    fn must_be_read(&self) -> bool {
        let (table, is_stated) = (&self.table, self.layout.has_header().is_some());
        let has_clear_header = is_stated
            || self.columns.as_ref().map_or(table.header.is_none(), |it| it.have_names() || table.header.is_none());
        let has_clear_columns = match &self.columns {
            Some(_) => table.width() > 1,
            None => {
                table.width() == 2 && !table.writer.has_index() && table.separator != ' ' && !table.text().contains('"')
            }
        };
        table.is_ordinary && has_clear_header && has_clear_columns
    }

    /// Checks what a reader has found in the first columns.
    fn judge<T: PartialEq + std::fmt::Debug>(
        &self,
        reader: &str,
        found: Result<T, String>,
        expected: &T,
    ) -> Result<(), TestCaseError> {
        let text = self.table.text();
        match found {
            Ok(found) => prop_assert_eq!(&found, expected, "{} misread {:?}", reader, text),
            Err(refusal) => prop_assert!(!self.must_be_read(), "{reader} refused {text:?}: {refusal}"),
        }
        Ok(())
    }

    fn round(&self) -> Result<Vec<Vec<String>>, String> {
        let content = &self.table.content()[..];
        let published =
            self.file().publication(&content.into(), TEXT, self.table.width() == 1).map_err(|it| it.to_string())?;
        published.suspected_header.as_ref().map_or(Ok(()), |refusal| Err(refusal.to_string()))?;
        let cells = |(key, value): (&[u8], &[u8])| {
            [key, value][..2 - usize::from(published.has_bare_keys)].iter().map(|it| text_of(it)).collect()
        };
        Ok(published.pairs.iter().map(cells).collect())
    }

    /// A row that is skipped with a warning counts as a refusal.
    fn list(&self) -> Result<List, String> {
        let input = Input { name: "table".into(), identity: "table".into(), is_allowlist: false, is_downloaded: false };
        let compilation = Compilation::new(KeyKind::Text, vec![input]).expect("there is randomness");
        let file = self.file();
        let read =
            compilation.read_file(&self.table.content()[..], file.table_layout(), |value| Ok(value.into()), |_| Ok(()));
        let (list, report) = read.map_err(|error| error.to_string())?.finish().expect("the list is short");
        report.warnings.into_iter().find(|warning| warning.contains("skipped")).map_or(Ok(list), Err)
    }

    fn graph(&self) -> Result<Vec<[String; 2]>, String> {
        let name = |column: &silhouette_table::Column| column.to_string().replace('"', "");
        let columns = self
            .columns
            .as_ref()
            .map(|it| it.iter().map(name).collect::<Vec<_>>().join(",").parse().expect("two columns"));
        let (graph, reading) =
            EdgeList::parse_with(&self.table.content(), columns.as_ref()).map_err(|error| error.to_string())?;
        let name = |vertex| graph.vertex_set().name(vertex).to_string();
        // Most doubts are about the meaning of these arbitrary columns.
        let is_about_lines = |doubt: &String| doubt.starts_with("line ");
        reading.doubts.into_iter().find(is_about_lines).map_or(Ok(()), Err)?;
        Ok(as_edges(graph.edges().iter().map(|&(one, other)| [name(one), name(other)])))
    }
}

fn text_of(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Sorted, and without loops.
fn as_edges(rows: impl Iterator<Item = [String; 2]>) -> Vec<[String; 2]> {
    let mut edges: Vec<_> = rows.filter(|[one, other]| one != other).collect();
    for edge in &mut edges {
        edge.sort();
    }
    edges.sort();
    edges
}

proptest! {
    #![proptest_config(config(3_000))]

    #[test]
    fn a_saved_table_is_read_as_its_cells_or_refused(
        table in saved_table(),
        choice in prop::sample::select(vec![Choice::ByName, Choice::ByNumber, Choice::Default]),
        states_header: bool,
    ) {
        // A byte-order mark at the very beginning belongs to the file.
        prop_assume!(!table.text().starts_with('\u{feff}'));
        let case = Case::new(table, choice, states_header);
        let (table, content) = (&case.table, case.table.content());
        // Without a choice of columns, words between spaces are one key.
        let is_one_key = table.separator == ' ' && choice == Choice::Default && (table.width() > 1 || table.writer.has_index());
        let keys = table.column(0);
        let selected = if choice == Choice::Default { table.width() } else { table.width().min(2) };
        let rows: Vec<_> = table.rows.iter().map(|row| row[..selected].to_vec()).collect();

        let round = case.round();
        if round.is_ok() && !is_one_key {
            let found = case.file().keys(&content, TEXT).map(|found| found.keys.keys().map(text_of).collect::<Vec<_>>());
            if let Ok(found) = found.or_else(|refusal| if case.columns.is_some() { Ok(vec![refusal.to_string()]) } else { Err(()) }) {
                prop_assert_eq!(&found, &keys, "round get misread {:?}", table.text());
            }
        }
        if !is_one_key || table.width() > 1 {
            case.judge("round publish", round, &rows)?;
        }

        match case.list() {
            _ if is_one_key => {}
            Ok(list) => {
                let value = |key: &&str| list.vartime_find(key.as_bytes()).expect("any text is valid").map(|hit| text_of(&hit.value));
                let found = (list.kept(), keys.iter().map(value).collect::<Vec<_>>());
                let values = rows.iter().map(|row| Some(row.get(1).cloned().unwrap_or_default())).collect();
                case.judge("series publish", Ok(found), &(keys.len() as u64, values))?;
                let checked = case.file().keys_for_series(&content, Some(KeyKind::Text)).map_err(|error| error.to_string());
                let checked = checked.map(|found| found.keys.keys().map(text_of).collect::<Vec<_>>());
                prop_assert_eq!(checked, Ok(keys.iter().map(ToString::to_string).collect()), "series check misread {:?}", table.text());
            }
            Err(refusal) => prop_assert!(!case.must_be_read() || case.columns.is_none(), "series publish refused {:?}: {refusal}", table.text()),
        }

        // Graphs have no flag for a header row, take `# ` for a comment, and have no dates or fractions as vertices.
        let are_vertices = rows.iter().flatten().all(|cell| !cell.starts_with("# ") && !cell.ends_with(".5") && !cell.starts_with("2027"));
        // Among numbers, `#a` is a comment too.
        let are_vertices = are_vertices && rows.iter().all(|row| !row[0].starts_with('#') || rows.iter().flatten().any(|it| it.starts_with(char::is_alphabetic)));
        let has_known_header = table.header.as_ref().is_none_or(|names| names[0] == "name" || choice == Choice::ByName);
        if table.width() > 1 && choice != Choice::Default && are_vertices && has_known_header {
            let edges = as_edges(rows.iter().map(|row| [0, 1].map(|end| row[end].trim().to_owned())));
            case.judge("silhouette-graph", case.graph(), &edges)?;
        }
    }
}
