//! `silhouettectl round pairs`: prints all pairs of a plain round, in a form that `round publish` reads.

use clap::Args;
use silhouette_text::printable_json;

use super::get::{Entries, Found};
use crate::{
    failure::{Exit, Failure},
    row::choose_rows,
    session::Session,
    terminal::{self, Bar},
    value_type::{ValueType, choose_type, type_flag},
};

/// Lines are printed in blocks that fit into a pipe, so that its reader works at the same time.
const BLOCK_BYTES: usize = 1 << 15;

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl round pairs words-1
  silhouettectl round pairs words-1 | jq -r '[.key, .value] | @tsv'
  silhouettectl round pairs words-1 > words.jsonl
  silhouettectl round publish words-2 --worker w0 --from words.jsonl",
    after_help = "\
Each line is a JSON object with a key and its value, sorted by key. With
--output json or yaml, they form one array."
)]
pub(crate) struct Pairs {
    /// Id of the round; it must be Ready, and have been started with --plain
    id: String,
    /// Type of the values: how their bytes are shown [default: the round's type, or else text]
    #[arg(long, value_name = "TYPE", value_parser = type_flag())]
    value_type: Option<ValueType>,
}

impl Pairs {
    /// Downloads the round, and prints its pairs.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        session.refuse_names("pairs have no names")?;
        let client = session.reader()?;
        let bar = Bar::of_waiting(session.terminal);
        bar.wait_for("downloading");
        let pairs = client.pairs(self.id.as_str()).await?;
        drop(bar);
        session.terminal.warn(&client.take_warnings());
        let kind = choose_type(self.value_type, pairs.value_type())?;
        let entries = Entries::new(pairs.iter().map(|(key, value)| (key, Some(value))), kind, false)?;
        let entries = entries.with_rows(choose_rows(self.value_type, pairs.row_type()));
        if session.globals.output.is_document() {
            session.show(&entries)?;
        } else {
            print_lines(&entries, terminal::print)?;
        }
        Ok(Exit::Done)
    }
}

fn print_lines<'a>(
    entries: &Entries<'a, impl Iterator<Item = Found<'a>> + Clone>,
    mut print: impl FnMut(&str) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let (mut entries, mut block) = (entries.iter().peekable(), Vec::new());
    while let Some(entry) = entries.next() {
        serde_json::to_writer(&mut block, &entry).expect("text and numbers can be written as JSON");
        block.push(b'\n');
        if block.len() >= BLOCK_BYTES || entries.peek().is_none() {
            let lines = printable_json(String::from_utf8(block).expect("JSON is text"));
            print(&lines)?;
            block = lines.into_bytes();
            block.clear();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::{Content, InputFile, Layout, Source};

    #[test]
    fn a_line_is_published_as_the_same_pair() {
        let file =
            InputFile { source: &Source::StandardInput, layout: Layout::default(), columns: None, is_for_round: true };
        for (kind, value) in [
            (ValueType::Text, &b"two\tlines\n\"quoted\" \xc2\x9b"[..]),
            (ValueType::Text, b"\xff\x00"),
            (ValueType::Text, b""),
            (ValueType::Bytes, b"word"),
            (ValueType::U64, &u64::MAX.to_le_bytes()),
            (ValueType::I64, &i64::MIN.to_le_bytes()),
            (ValueType::F64, &0.1_f64.to_le_bytes()),
            (ValueType::F64, &f64::NEG_INFINITY.to_le_bytes()),
            (ValueType::Json, br#"{"b": 1.10, "a": 123456789012345678901234567890}"#),
        ] {
            for key in [&b"key"[..], b"# a,b\tc\n", b"\xfe"] {
                let entries = Entries::new([(key, Some(value))].into_iter(), kind, false);
                let mut line = String::new();
                let keep = |lines: &str| {
                    line.push_str(lines);
                    Ok(())
                };
                print_lines(&entries.expect("the value has this type"), keep).expect("nothing is printed");
                let read = file.publication(&Content::from(line.as_bytes()), kind, false).expect(&line);
                assert_eq!(read.pairs.iter().collect::<Vec<_>>(), [(key, value)], "{line}");
            }
        }
    }
}
