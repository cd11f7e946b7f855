//! `silhouettectl round pairs`: prints all pairs of a plain round, in a form that `round publish` reads.

use clap::Args;
use serde::Serialize;
use silhouette_text::printable_json;

use super::get::Entries;
use crate::{
    failure::{Exit, Failure},
    output::Text,
    session::Session,
    terminal::{self, Bar},
    value_type::{Notation as _, ValueError, ValueType, choose_type, type_flag},
};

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
        if session.globals.output.is_document() {
            let (keys, values) = pairs.iter().map(|(key, value)| (key.to_vec(), Some(value.to_vec()))).unzip();
            session.show(&Entries::new(keys, values, kind, false)?)?;
        } else {
            let to_line =
                |(position, (key, value))| line(key, value, kind).map_err(|error| Failure::Value { position, error });
            terminal::print(&(1..).zip(pairs.iter()).map(to_line).collect::<Result<String, _>>()?)?;
        }
        Ok(Exit::Done)
    }
}

/// A pair as a line of JSON.
fn line(key: &[u8], value: &[u8], kind: ValueType) -> Result<String, ValueError> {
    let value = json(&kind.show(value.to_vec())?);
    Ok(printable_json(&format!("{{\"key\":{},\"value\":{value}}}", json(&Text::from(key.to_vec())))) + "\n")
}

fn json(shown: &impl Serialize) -> String {
    serde_json::to_string(shown).expect("text and numbers can be written as JSON")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::{Layout, RoundFile, Source};

    #[test]
    fn a_line_is_published_as_the_same_pair() {
        let layout = Layout { format: None, header: false };
        let file = RoundFile { source: &Source::StandardInput, layout, columns: None };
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
                let line = line(key, value, kind).expect("the value has this type");
                let read = file.publication(line.as_bytes(), kind).expect(&line);
                assert_eq!(read.pairs, [(key.to_vec(), value.to_vec())], "{line}");
            }
        }
    }
}
