//! `silhouettectl series get`: looks up keys in the newest list of a series.

use std::collections::HashMap;

use clap::Args;
use silhouette_client::{
    Edition, Error, Reason,
    lists::{Columns, KeyKind},
};

use super::{parse_public_key, warn_of_ignored_public_key};
use crate::{
    failure::{Exit, Failure},
    input::KeysToFind,
    round::{
        get::{Entries, Reading, compare, has_no_values},
        hashed_list::validity,
    },
    session::Session,
    terminal::Bar,
    value_type::choose_type,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl series get blocklist https://www.phishing.example/login
  silhouettectl series get blocklist phishing.example --public-key \"$KEY\"
  silhouettectl series get blocklist --from visited.txt --lookups 100 -o json
  silhouettectl series get blocklist --from visits.csv --column url
  silhouettectl series get blocklist phishing.example --trust majority",
    after_help = "\
In a list that was published with --keys, a key may be spelt as people type it,
and MATCH is the entry that was found. A key that is not valid for the list's
kind is an error, and so is a hash whose length differs from the list's.

The exit code is 0 for listed and unlisted keys alike. To tell them apart in a
script, use `series check`."
)]
pub(crate) struct Get {
    /// Name of the series
    name: String,
    #[command(flatten)]
    reading: Reading,
    /// Column of the table in --from that has the keys: its name, or its number, counting from 1
    #[arg(long, value_name = "COLUMN", requires = "from")]
    column: Option<Columns>,
    /// Accept only a list that is signed with this key and has not expired; repeat the flag to accept several keys
    #[arg(long = "public-key", value_name = "KEY", allow_hyphen_values = true)]
    public_keys: Vec<String>,
}

impl Get {
    /// Looks up the keys. A key that is not listed is a valid result, not an error.
    pub(super) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let public_keys: Vec<_> = self.public_keys.iter().map(|key| parse_public_key(key)).collect::<Result<_, _>>()?;
        let reading = &self.reading;
        let file = reading.file(self.column.as_ref(), false);
        let content = reading.read_file(session, file).await?;
        if public_keys.is_empty() {
            warn_of_ignored_public_key(session, "pass --public-key to verify the list");
        }
        let client = session.reader()?;
        let mut series = client.series(&self.name);
        if !public_keys.is_empty() {
            series = series.verified_by(public_keys)?;
        }
        let newest = series.newest().await?;
        let value_type = choose_type(reading.value_type, newest.value_type())?;
        let key_kind = newest.hashed.as_ref().map(|list| list.key_kind);
        let expected = reading.expected(value_type)?;
        // The file of a list without values has no second column to ignore.
        let file_kind = key_kind.or(has_no_values(newest.shape.value_length()).then_some(KeyKind::Text));
        let mut listed = file.map(|file| file.keys_for_series(&content, file_kind)).transpose()?.unwrap_or_default();
        if let Some((_, error)) = listed.bad_lines.drain(..).next() {
            return Err(error.into());
        }
        let mut doubtful_lines: HashMap<_, _> = listed.doubtful_lines.drain(..).collect();
        session.terminal.warn(&listed.warnings);
        reading.refuse_empty(&listed)?;
        let keys = reading.keys_before(&listed);
        let mut lookups = series.get_many(keys.clone()).mode(reading.mode.into());
        if let Some(exactly) = reading.lookups {
            lookups = lookups.exactly(exactly);
        }
        let bar = Bar::of_bytes(session.terminal, "looking up");
        let found = lookups.on_progress(|progress| bar.advance(progress)).await;
        drop(bar);
        let found = found.map_err(|error| self.locate_invalid_key(error, key_kind, &listed))?;
        session.terminal.warn(&client.take_warnings());
        let (edition, values) = (found.edition, found.answers.into_values());
        let absent = listed
            .keys
            .numbered_keys()
            .zip(&values[values.len() - listed.keys.len()..])
            .filter(|(_, value)| value.is_none());
        if let Some(error) = absent.map(|((line, _), _)| line).find_map(|line| doubtful_lines.remove(&line)) {
            return Err(error.into());
        }
        let compared = expected.map_or(Ok(()), |expected| compare(&values, &expected));
        // The series may have got a list of another type meanwhile.
        let value_type = choose_type(reading.value_type, edition.value_type())?;
        let is_set = edition.hashed.is_some() || has_no_values(edition.shape.value_length());
        let entries = Entries::new(keys.zip(values.iter().map(Option::as_deref)), value_type, is_set)?;
        let entries = entries.of_edition(&edition, &found.matched);
        session.terminal.warn(edition.warning().as_slice());
        if let Some(verification) = verification(&edition) {
            session.terminal.report_step(verification);
        }
        session.show(&entries)?;
        compared.map(|()| Exit::Done)
    }

    /// If the error is about an invalid key, names the place of that key, but never the key.
    fn locate_invalid_key(&self, error: Error, kind: Option<KeyKind>, listed: &KeysToFind) -> Failure {
        let keys: Vec<_> = self.reading.keys_before(listed).collect();
        let kind = kind.filter(|_| error.known_reason() == Some(Reason::InvalidKey));
        let invalid = keys.iter().enumerate().find_map(|(index, key)| Some((index, kind?.normal_form(key).err()?)));
        let Some((index, cause)) = invalid else { return error.into() };
        let place = match (&self.reading.from, index.checked_sub(keys.len() - listed.keys.len())) {
            (Some(source), Some(index)) => format!("the key in line {} of {source}", listed.keys.line(index)),
            _ => format!("key {}", index + 1),
        };
        Failure::InvalidKey { place, cause }
    }
}

/// Whether a hashed list was verified, and when it was signed; `None` for other lists.
pub(super) fn verification(edition: &Edition) -> Option<String> {
    let round = &edition.round_id;
    Some(match &edition.hashed.as_ref()?.signature {
        Some(signature) if edition.verified => format!("{round} is verified: {}", validity(signature)),
        Some(signature) => format!("{round} is not verified without --public-key: {}", validity(signature)),
        None => format!("{round} is not verified: it has no signature"),
    })
}
