//! Reads JSON whose fields are not just `key` and `value`: a dictionary, or records whose fields `--column` selects.

use std::fmt;

use serde::{
    Deserializer as _,
    de::{MapAccess, Visitor},
};
use serde_json::{Deserializer, value::RawValue};
use silhouette_client::lists::Column;
use silhouette_text::LineNumbers;

use super::{
    items::{Pair, Read},
    jsonl::{self, begin, place},
    problem::{LocatedProblem, Place, Problem, Warning},
};
use crate::value_type::{Notation as _, ValueType};

/// The warning about an object such as `{"keys": ["a", "b"]}`.
const NESTED: &str = "the names in this JSON object are looked up, and not what is nested in it; to look that up, extract it \
                      first, as with jq -c '.NAME[]'";

/// The fields of a JSON object. Unlike a map, it keeps their order and their repeats.
pub(super) struct Fields<'a>(Vec<(String, &'a RawValue)>);

impl<'a> Fields<'a> {
    /// `None` unless the text is exactly one object.
    pub(super) fn of(text: &'a str) -> Option<Self> {
        let mut reader = Deserializer::from_str(text);
        let fields = reader.deserialize_map(FieldsVisitor).ok()?;
        reader.end().is_ok().then_some(fields)
    }

    /// Whether the object is a pair, or a record with a mistake or further fields. A dictionary that counts words may well
    /// have an entry `key`, but its value is then a number.
    pub(super) fn is_meant_as_pair(&self) -> bool {
        let has_only_pair_fields = || self.0.iter().all(|(name, _)| name == "key" || name == "value");
        self.get("key").is_some_and(|key| key.get().starts_with(['"', '{']) || has_only_pair_fields())
    }

    fn get(&self, name: &str) -> Option<&'a RawValue> {
        self.0.iter().find(|(other, _)| other == name).map(|(_, value)| *value)
    }
}

struct FieldsVisitor;

impl<'a> Visitor<'a> for FieldsVisitor {
    type Value = Fields<'a>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<M: MapAccess<'a>>(self, mut map: M) -> Result<Fields<'a>, M::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect::<Result<_, _>>().map(Fields)
    }
}

/// Reads each field of the object in `text` as a pair.
pub(super) fn dictionary(text: &str, fields: Fields<'_>, kind: ValueType) -> Result<Read<Pair>, LocatedProblem> {
    let mut numbers = LineNumbers::new(text);
    let pair = |(key, value): (String, &RawValue)| {
        let line = numbers.at(begin(text, value.get()));
        if key.is_empty() {
            return Err(Place::line(line).with(Problem::EmptyKey));
        }
        Ok((line, (key.into_bytes(), parse_value(text, value, kind)?)))
    };
    let items = fields.0.into_iter().map(pair).collect::<Result<Vec<_>, _>>()?;
    Ok(Read { form: Some("as a JSON dictionary"), ..items.into() })
}

/// Reads the names of the fields of the object in `text`, for a round whose values have this type.
pub(super) fn dictionary_keys(
    text: &str,
    fields: Fields<'_>,
    kind: ValueType,
) -> Result<Read<Vec<u8>>, LocatedProblem> {
    let is_nested = |value: &RawValue| value.get().starts_with(['[', '{']) && kind.parse_json(value).is_err();
    let is_doubtful = fields.0.iter().any(|(_, value)| is_nested(value));
    let mut read = dictionary(text, fields, ValueType::Json)?.without_values();
    read.warnings.extend(read.items.first().filter(|_| is_doubtful).map(|(line, _)| Warning::new(*line, NESTED)));
    Ok(read)
}

/// Reads a pair from each record. Names select the fields of objects, and numbers the elements of arrays.
pub(super) fn pairs(
    text: &str,
    key: &Column,
    value: Option<(&Column, ValueType)>,
) -> Result<Read<Pair>, LocatedProblem> {
    let pair = |(line, record): (usize, &str)| {
        let find = |column| field(record, column).ok_or_else(|| place(text, record).with(Problem::lacks_field(column)));
        let key = jsonl::key(text, find(key)?.get())?;
        let value = value.map(|(column, kind)| parse_value(text, find(column)?, kind)).transpose()?;
        Ok((line, (key, value.unwrap_or_default())))
    };
    Ok(jsonl::elements(text)?.into_iter().map(pair).collect::<Result<Vec<_>, LocatedProblem>>()?.into())
}

fn field<'a>(record: &'a str, column: &Column) -> Option<&'a RawValue> {
    match column {
        Column::Title(name) => Fields::of(record)?.get(name),
        Column::Number(number) => serde_json::from_str::<Vec<&RawValue>>(record).ok()?.get(number.get() - 1).copied(),
    }
}

fn parse_value(text: &str, value: &RawValue, kind: ValueType) -> Result<Vec<u8>, LocatedProblem> {
    kind.parse_json(value).map_err(|error| place(text, value.get()).with_value_error(error))
}
