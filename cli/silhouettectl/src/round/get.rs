//! `silhouettectl round get`: looks up values without revealing the keys.

mod entries;

use clap::Args;
use silhouette_client::{Mode, ValueLength, lists::Columns};

pub(crate) use self::entries::{Entries, compare};
use crate::{
    failure::{Exit, Failure},
    input::{KeysToFind, Layout, RoundFile, Source},
    session::Session,
    terminal::Bar,
    value_type::{Notation as _, ValueType, choose_type, type_flag},
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl round get levels-1 vertex-17 vertex-18
  silhouettectl round get levels-1 --from neighbours.txt -o json
  silhouettectl round get levels-1 --from people.csv --column name
  silhouettectl round get levels-1 vertex-17 --value-type f64
  silhouettectl round get levels-1 vertex-17 --expect 3 && echo as published
  silhouettectl round get levels-1 vertex-17 --lookups 1
  silhouettectl round get levels-1 vertex-17 --mode pir
  silhouettectl round get levels-1 vertex-17 --trust majority
  silhouettectl round get levels-1 --from neighbours.txt --lookups 100")]
pub(crate) struct Get {
    /// Id of the round; it must be Ready
    id: String,
    #[command(flatten)]
    reading: Reading,
    /// Column of the table in --from, or field of its JSON records, that has the keys: by name, or by number from 1
    #[arg(long, value_name = "COLUMN", requires = "from")]
    column: Option<Columns>,
}

/// What to look up, and how. `series get` has these arguments too.
#[derive(Debug, Args)]
pub(crate) struct Reading {
    /// Keys to look up. In JSON and YAML output, keys and values that are not UTF-8 are shown as {"base64": ".."}
    #[arg(value_name = "KEY", required_unless_present_any = ["from", "lookups"])]
    keys: Vec<String>,
    /// File with more keys, looked up after KEY; any values in it are ignored; `-` reads standard input
    #[arg(long, value_name = "FILE")]
    pub(crate) from: Option<Source>,
    #[command(flatten)]
    pub(crate) layout: Layout,
    /// Type of the values: how their bytes are shown [default: the round's type, or else text]
    #[arg(long, value_name = "TYPE", value_parser = type_flag())]
    pub(crate) value_type: Option<ValueType>,
    /// Make exactly this many lookups, even without keys, so that nodes do not learn the number of keys. Fails if there
    /// are more keys [default: the next multiple of the expected lookups, even for one key]
    #[arg(long, value_name = "N")]
    pub(crate) lookups: Option<u32>,
    /// How to read the values
    #[arg(long, value_name = "HOW", value_enum, default_value_t = ReadMode::Auto)]
    pub(crate) mode: ReadMode,
    /// Fail with exit code 1 unless every key has this value, written as for `round publish`
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    expect: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum ReadMode {
    /// A download if it takes at most 1.5 times the bytes of queries, or for a list, fewer bytes
    Auto,
    /// Private queries
    Pir,
    /// Download of the whole masked encoding
    Download,
}

impl From<ReadMode> for Mode {
    fn from(mode: ReadMode) -> Self {
        match mode {
            ReadMode::Auto => Self::Auto,
            ReadMode::Pir => Self::Pir,
            ReadMode::Download => Self::Download,
        }
    }
}

impl Get {
    /// Looks up the keys in the round. A key that was not published is a valid result, not an error.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let reading = &self.reading;
        let content = reading.read_file(session).await?;
        // Mistakes are reported without waiting for a node.
        self.keys_in(&content, reading.value_type.unwrap_or_default())?;
        let client = session.reader()?;
        let shape = client.shape(self.id.as_str()).await?;
        let value_type = choose_type(reading.value_type, shape.value_type())?;
        let expected = reading.expected(value_type)?;
        let listed = self.keys_in(&content, value_type)?;
        session.terminal.warn(&listed.warnings);
        let keys = reading.keys_before(listed.keys);
        let mut lookups = client.get_many(shape.uid(), keys.clone()).mode(reading.mode.into());
        if let Some(exactly) = reading.lookups {
            lookups = lookups.exactly(exactly);
        }
        let bar = Bar::of_bytes(session.terminal, "looking up");
        let values = lookups.on_progress(|progress| bar.advance(progress)).await?.into_values();
        drop(bar);
        session.terminal.warn(&client.take_warnings());
        let compared = expected.map_or(Ok(()), |expected| compare(&values, &expected));
        // The values are shown in any case, so that users can see an unexpected one.
        session.show(&Entries::new(keys, values, value_type, has_no_values(shape.value_length()))?)?;
        compared.map(|()| Exit::Done)
    }

    /// Finds the keys in the content of `--from`.
    fn keys_in(&self, content: &[u8], value_type: ValueType) -> Result<KeysToFind, Failure> {
        let Some(source) = &self.reading.from else { return Ok(KeysToFind::default()) };
        Ok(RoundFile { source, layout: self.reading.layout, columns: self.column.as_ref() }
            .keys(content, value_type)?)
    }
}

impl Reading {
    /// Checks the flags, and returns the content of `--from`.
    pub(crate) async fn read_file(&self, session: &Session) -> Result<Vec<u8>, Failure> {
        session.refuse_names("looked-up keys have no names")?;
        if let Some(contradiction) = self.layout.contradiction(self.from.as_ref()) {
            return Err(Failure::Usage(contradiction.to_owned()));
        }
        self.expected(self.value_type.unwrap_or_default())?;
        Ok(match &self.from {
            Some(source) => source.read(self.layout).await?,
            None => Vec::new(),
        })
    }

    /// The value of `--expect`.
    pub(crate) fn expected(&self, value_type: ValueType) -> Result<Option<Vec<u8>>, Failure> {
        let expected = self.expect.as_ref().map(|text| value_type.parse(text.as_bytes())).transpose();
        expected.map_err(|error| Failure::Usage(format!("--expect: {error}; see --value-type")))
    }

    /// The keys on the command line, followed by those of `--from`.
    pub(crate) fn keys_before(&self, listed: Vec<Vec<u8>>) -> Vec<Vec<u8>> {
        self.keys.iter().map(|key| key.as_bytes().to_vec()).chain(listed).collect()
    }
}

pub(crate) const fn has_no_values(length: ValueLength) -> bool {
    matches!(length, ValueLength::Exactly(0) | ValueLength::UpTo(0))
}
