//! Reads JSON whose fields are not just `key` and `value`: a dictionary, or records whose fields `--column` selects.

use std::fmt;

use serde::{
    Deserializer as _,
    de::{IgnoredAny, MapAccess, SeqAccess, Visitor},
};
use serde_json::{Deserializer, value::RawValue};
use silhouette_table::{Column, Columns};
use silhouette_text::LineNumbers;

use super::{
    items::{Read, Values},
    jsonl::{self, begin, parse_value, place},
    problem::{LocatedProblem, Place, Problem},
};
use crate::value_type::{Notation as _, ValueType};

/// Passes the fields of an object to a function, in their order and with their repeats. There may be millions, so none is kept.
struct Fields<F>(F);

impl<'a, F: FnMut(&str, &'a RawValue)> Visitor<'a> for Fields<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<M: MapAccess<'a>>(mut self, mut map: M) -> Result<(), M::Error> {
        while let Some((name, value)) = map.next_entry::<String, _>()? {
            self.0(&name, value);
        }
        Ok(())
    }
}

/// Finds the element of an array that has this index.
struct Element(usize);

impl<'a> Visitor<'a> for Element {
    type Value = Option<&'a RawValue>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<S: SeqAccess<'a>>(self, mut array: S) -> Result<Self::Value, S::Error> {
        let element = std::iter::from_fn(|| array.next_element().transpose()).nth(self.0).transpose()?;
        while array.next_element::<IgnoredAny>()?.is_some() {}
        Ok(element)
    }
}

/// Visits the fields of an object, and returns whether the text is exactly one object.
fn for_each_field<'a>(text: &'a str, visit: impl FnMut(&str, &'a RawValue)) -> bool {
    let mut reader = Deserializer::from_str(text);
    reader.deserialize_map(Fields(visit)).is_ok() && reader.end().is_ok()
}

/// Reads each field of an object as a pair. Returns `None` if the text is not one object, or is meant as a record: a pair, perhaps with
/// a mistake or further fields. A dictionary that counts words may well have an entry `key`, but its value is then a number.
pub(super) fn dictionary(text: &str, kind: ValueType, values: Values) -> Option<Result<Read, LocatedProblem>> {
    let mut read = Read { form: Some("as a JSON dictionary"), has_closing_marks: true, ..Read::sized_for(text) };
    let mut numbers = LineNumbers::new(text);
    let mut add = |key: &str, value: &RawValue| {
        let line = numbers.at(begin(text, value.get()));
        let is_nested = || value.get().starts_with(['[', '{']) && kind.parse_json(value).is_err();
        let bytes = match values {
            _ if key.is_empty() => return Err(Place::line(line).with(Problem::EmptyKey)),
            Values::Ignored if is_nested() => return Err(place(text, value.get()).with(Problem::Nested)),
            Values::Ignored => Vec::new().into(),
            _ => parse_value(text, value, kind)?,
        };
        read.pairs.push(line, key.as_bytes(), &bytes);
        Ok(())
    };
    let (mut outcome, mut key, mut has_other_fields) = (Ok(()), None, false);
    let is_object = for_each_field(text, |name, value| {
        key = key.or((name == "key").then_some(value));
        has_other_fields |= name != "key" && name != "value";
        if outcome.is_ok() {
            outcome = add(name, value);
        }
    });
    let is_record = key.is_some_and(|key| key.get().starts_with(['"', '{']) || !has_other_fields);
    (is_object && !is_record).then(|| outcome.map(|()| read))
}

/// Reads a pair from each record. Names select the fields of objects, and numbers the elements of arrays.
pub(super) fn read(text: &str, columns: &Columns, kind: ValueType, values: Values) -> Result<Read, LocatedProblem> {
    let value_column = columns.value.as_ref().filter(|_| values != Values::Ignored);
    let mut read = Read { has_closing_marks: true, has_bare_keys: value_column.is_none(), ..Read::sized_for(text) };
    for (line, record) in jsonl::elements(text)? {
        let find = |column| field(record, column).ok_or_else(|| place(text, record).with(Problem::lacks_field(column)));
        let key = jsonl::key(text, find(&columns.key)?.get())?;
        let value = value_column.map(|column| parse_value(text, find(column)?, kind));
        read.pairs.push(line, &key, &value.transpose()?.unwrap_or_default());
    }
    Ok(read)
}

fn field<'a>(record: &'a str, column: &Column) -> Option<&'a RawValue> {
    match column {
        Column::Name(wanted) => {
            let mut found = None;
            for_each_field(record, |name, value| found = found.or((name == wanted).then_some(value)));
            found
        }
        Column::Number(number) => Deserializer::from_str(record).deserialize_seq(Element(number.get() - 1)).ok()?,
    }
}
