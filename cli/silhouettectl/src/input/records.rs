//! Reads JSON whose fields are not just `key` and `value`: a dictionary, or records whose fields `--column` selects.

use std::fmt;

use serde::{
    Deserializer as _,
    de::{MapAccess, Visitor},
};
use serde_json::{Deserializer, value::RawValue};
use silhouette_table::{Column, Columns};
use silhouette_text::LineNumbers;

use super::{
    format::Header,
    items::Read,
    jsonl::{self, begin, parse_value, place},
    problem::{LocatedProblem, Place, Problem},
};
use crate::value_type::{Notation as _, ValueType};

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
pub(super) fn dictionary(text: &str, fields: Fields<'_>, kind: ValueType) -> Result<Read, LocatedProblem> {
    let mut read = Read { form: Some("as a JSON dictionary"), has_closing_marks: true, ..Read::sized_for(text) };
    let mut numbers = LineNumbers::new(text);
    for (key, value) in fields.0 {
        let line = numbers.at(begin(text, value.get()));
        if key.is_empty() {
            return Err(Place::line(line).with(Problem::EmptyKey));
        }
        read.pairs.push(line, key.as_bytes(), &parse_value(text, value, kind)?);
    }
    Ok(read)
}

/// Reads the names of the fields of the object in `text`, for a round whose values have this type.
pub(super) fn dictionary_keys(text: &str, fields: Fields<'_>, kind: ValueType) -> Result<Read, LocatedProblem> {
    let is_nested = |value: &&RawValue| value.get().starts_with(['[', '{']) && kind.parse_json(value).is_err();
    match fields.0.iter().map(|(_, value)| *value).find(is_nested) {
        Some(value) => Err(place(text, value.get()).with(Problem::Nested)),
        None => dictionary(text, fields, ValueType::Json),
    }
}

/// Reads a pair from each record. Names select the fields of objects, and numbers the elements of arrays.
pub(super) fn read(
    text: &str,
    header: Header,
    columns: &Columns,
    values: Option<ValueType>,
) -> Result<Read, LocatedProblem> {
    if header == Header::Present {
        return Err(Place::line(1).with(Problem::JsonHeader));
    }
    let mut read = Read { has_closing_marks: true, ..Read::sized_for(text) };
    for (line, record) in jsonl::elements(text)? {
        let find = |column| field(record, column).ok_or_else(|| place(text, record).with(Problem::lacks_field(column)));
        let key = jsonl::key(text, find(&columns.key)?.get())?;
        let value = columns.value.as_ref().zip(values).map(|(column, kind)| parse_value(text, find(column)?, kind));
        read.pairs.push(line, &key, &value.transpose()?.unwrap_or_default());
    }
    Ok(read)
}

fn field<'a>(record: &'a str, column: &Column) -> Option<&'a RawValue> {
    match column {
        Column::Title(name) => Fields::of(record)?.get(name),
        Column::Number(number) => serde_json::from_str::<Vec<&RawValue>>(record).ok()?.get(number.get() - 1).copied(),
    }
}
