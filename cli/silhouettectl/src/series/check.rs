//! `silhouettectl series check`: gives each key its own verdict from a signed list.

use std::collections::HashMap;

use clap::Args;
use serde::Serialize;
use silhouette_client::{Series, lists::Columns};

use super::{get::verification, parse_public_key};
use crate::{
    failure::{Exit, Failure},
    input::{InputFile, Layout, Source},
    output::{Table, Text, View, or_none},
    round::get::ReadMode,
    session::Session,
    terminal::Bar,
    verdicts::{Answer, KeyResult},
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl series check blocklist https://www.phishing.example/login \\
    --endpoints https://lists.example/ --public-key \"$KEY\"
  silhouettectl series check blocklist --from visited.txt --lookups 100 \\
    --public-key \"$KEY\" -o json",
    after_help = "\
Each key is listed, unlisted or invalid. An invalid key is not of the list's
kind, such as a malformed URL. Do not treat it as unlisted.

Exit codes:
    0  every key is unlisted
    8  a key is listed
    9  a key is invalid, and none is listed
With any other code the check has failed, and nothing is known about the keys."
)]
pub(crate) struct Check {
    /// Name of the series
    #[arg(value_name = "SERIES")]
    name: String,
    /// Keys to check, spelt as people type them. In a script, put `--` before them, so that none is mistaken for a flag
    #[arg(value_name = "KEY", required_unless_present = "from")]
    keys: Vec<String>,
    /// Accept only a list that is signed with this key and has not expired; repeat the flag to accept several keys
    #[arg(long = "public-key", value_name = "KEY", required = true, allow_hyphen_values = true)]
    public_keys: Vec<String>,
    /// File with more keys, one per line; `-` reads standard input
    #[arg(long, value_name = "FILE")]
    from: Option<Source>,
    /// Column of the table in --from that has the keys: its name, or its number, counting from 1
    #[arg(long, value_name = "COLUMN", requires = "from")]
    column: Option<Columns>,
    #[command(flatten)]
    layout: Layout,
    /// Make exactly this many lookups, so that servers do not learn the number of keys. Fails if there are more keys
    #[arg(long, value_name = "N")]
    lookups: Option<u32>,
    /// How to read the list
    #[arg(long, value_name = "HOW", value_enum, default_value_t = ReadMode::Auto)]
    mode: ReadMode,
}

/// A key, or a line of the file that should have had one.
struct Item {
    line: Option<usize>,
    /// The error says why the line cannot be read.
    key: Result<Vec<u8>, String>,
    /// Why the key may not be whole, so that it cannot be called unlisted.
    doubt: Option<String>,
}

/// An [`Item`] with its verdict.
#[derive(Serialize)]
struct Row {
    key: Option<Text<'static>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<usize>,
    #[serde(flatten)]
    result: KeyResult,
}

impl Check {
    pub(super) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        session.refuse_names("verdicts have no names")?;
        let public_keys: Vec<_> = self.public_keys.iter().map(|key| parse_public_key(key)).collect::<Result<_, _>>()?;
        let client = session.reader()?;
        let series = client.series(&self.name).verified_by(public_keys)?.mode(self.mode.into());
        let mut items: Vec<_> =
            self.keys.iter().map(|key| Item { line: None, key: Ok(key.clone().into()), doubt: None }).collect();
        if let Some(source) = &self.from {
            items.extend(self.read_file(session, source, &series).await?);
        }

        // An unreadable line becomes the empty key, which is invalid in every list, so that servers cannot tell it from others.
        let mut check = series.check(items.iter().map(|item| item.key.clone().unwrap_or_default()));
        if let Some(lookups) = self.lookups {
            check = check.exactly(lookups);
        }
        let bar = Bar::of_bytes(session.terminal, "checking");
        let checked = check.on_progress(|progress| bar.advance(progress)).await;
        drop(bar);
        // Refused only now, so that --lookups hides an empty file from the servers too.
        if let Some(source) = self.from.as_ref().filter(|_| items.len() == self.keys.len()) {
            return Err(Failure::Usage(format!("{source} has no keys, so nothing was checked")));
        }
        let checked = checked?;
        session.terminal.warn(&client.take_warnings());
        session.terminal.warn(checked.edition.warning().as_slice());
        if let Some(verification) = verification(&checked.edition) {
            session.terminal.report_step(verification);
        }

        let Answer { round_id, possibly_old, results } = Answer::<KeyResult>::from(checked);
        let results: Vec<_> = items.into_iter().zip(results).map(|(item, result)| item.with(result)).collect();
        let exit = exit_code(&results);
        session.show(&Answer { round_id, possibly_old, results })?;
        Ok(exit)
    }

    async fn read_file(&self, session: &Session, source: &Source, series: &Series) -> Result<Vec<Item>, Failure> {
        if let Some(contradiction) = self.layout.contradiction(source.format()) {
            return Err(Failure::Usage(contradiction.to_owned()));
        }
        let file = InputFile { source, layout: self.layout, columns: self.column.as_ref(), is_for_round: false };
        let content = file.read_keys().await?;
        // What a whole key is depends on the list's kind.
        let found = file.keys_for_series(&content, series.newest().await?.hashed.map(|list| list.key_kind))?;
        session.terminal.warn(&found.warnings);
        let keys = found.keys.numbered_keys().map(|(line, key)| (line, Ok(key.to_vec())));
        let bad_lines = found.bad_lines.into_iter().map(|(line, error)| (line, Err(error.to_string())));
        let doubts: HashMap<_, _> = found.doubtful_lines.into_iter().collect();
        let item = |(line, key)| Item { line: Some(line), key, doubt: doubts.get(&line).map(ToString::to_string) };
        let mut items: Vec<_> = keys.chain(bad_lines).map(item).collect();
        items.sort_by_key(|item| item.line);
        Ok(items)
    }
}

impl Item {
    fn with(self, result: KeyResult) -> Row {
        let result = match (result, self.doubt) {
            (KeyResult::Unlisted, Some(problem)) => KeyResult::Invalid { problem },
            (result, _) => result,
        };
        match self.key {
            Ok(key) => Row { key: Some(Text::new(key)), line: self.line, result },
            Err(problem) => Row { key: None, line: self.line, result: KeyResult::Invalid { problem } },
        }
    }
}

fn exit_code(rows: &[Row]) -> Exit {
    if rows.iter().any(|row| matches!(row.result, KeyResult::Listed { .. })) {
        Exit::Listed
    } else if rows.iter().any(|row| matches!(row.result, KeyResult::Invalid { .. })) {
        Exit::InvalidKey
    } else {
        Exit::Done
    }
}

impl View for Answer<Row> {
    /// The verdict comes first, so that no key can pass for one in a script's `grep ^listed`.
    fn table(&self, _wide: bool) -> String {
        let mut table = Table::new(["VERDICT", "KEY"], None, "DETAIL");
        for Row { key, result, .. } in &self.results {
            let (verdict, detail) = match result {
                KeyResult::Listed { matched, value } => {
                    let value = value.as_ref().map(|value| format!(", with the value {value}"));
                    ("listed", format!("matches {matched}{}", value.unwrap_or_default()))
                }
                KeyResult::Unlisted => ("unlisted", String::new()),
                KeyResult::Invalid { problem } => ("invalid", problem.clone()),
            };
            table.row([verdict.to_owned(), or_none(key.as_ref())], None, detail);
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        None
    }

    fn has_json_text(&self) -> bool {
        self.results
            .iter()
            .any(|row| matches!(&row.result, KeyResult::Listed { value: Some(value), .. } if value.is_json()))
    }
}
