//! Holds documents against `openapi.json`, and keeps track of the parts that none of them has shown.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail, ensure};
use regex::Regex;
use serde_json::Value;

/// A description. Its parts are named by JSON pointers.
pub(super) struct Description {
    document: Value,
    seen: BTreeSet<String>,
}

/// The pointer to a member.
fn below(pointer: &str, name: &str) -> String {
    format!("{pointer}/{}", name.replace('/', "~1"))
}

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// The reasons that a response's description has in backticks.
fn reasons(response: &Value) -> impl Iterator<Item = &str> {
    response["description"].as_str().unwrap_or_default().split('`').skip(1).step_by(2)
}

fn operation(method: &str, path: &str) -> String {
    below(&below("/paths", path), &method.to_lowercase())
}

impl Description {
    pub(super) fn new(document: Value) -> Self {
        Self { document, seen: BTreeSet::new() }
    }

    /// Such as `GET /readyz`.
    pub(super) fn routes(&self) -> BTreeSet<String> {
        let of_path =
            |(path, methods)| members(methods).map(move |(method, _)| format!("{} {path}", method.to_uppercase()));
        members(&self.document["paths"]).flat_map(of_path).collect()
    }

    pub(super) fn max_keys(&self) -> Result<u64> {
        self.part("/components/schemas/CheckRequest/properties/keys/maxItems")?.as_u64().context("it is not a number")
    }

    pub(super) fn check_request(&mut self, method: &str, path: &str, body: &Value) -> Result<()> {
        self.check(&format!("{}/requestBody/content/application~1json/schema", operation(method, path)), body)
    }

    pub(super) fn check_response(
        &mut self,
        method: &str,
        path: &str,
        status: u16,
        media_type: &str,
        body: &Value,
    ) -> Result<()> {
        let listed = format!("{}/responses/{status}", operation(method, path));
        let response = self.resolve(&listed)?;
        if (400..500).contains(&status) {
            let reason = body["error"]["reason"].as_str().unwrap_or_default();
            ensure!(reasons(self.part(&response)?).any(|named| named == reason), "{listed} does not name {reason}");
            self.seen.insert(below(&listed, reason));
        }
        self.seen.insert(listed);
        self.check(&below(&below(&below(&response, "content"), media_type), "schema"), body)
    }

    /// The statuses, reasons, fields and values of enumerations that no document had.
    pub(super) fn unseen(&self) -> BTreeSet<String> {
        let mut described = BTreeSet::new();
        self.collect("", &self.document, &mut described);
        &described - &self.seen
    }

    fn collect(&self, pointer: &str, part: &Value, described: &mut BTreeSet<String>) {
        let is_response = pointer.starts_with("/paths") && pointer.rsplit('/').nth(1) == Some("responses");
        if is_response || pointer.rsplit('/').nth(1) == Some("properties") {
            described.insert(pointer.to_owned());
        }
        if is_response && let Ok(response) = self.resolve(pointer).and_then(|response| self.part(&response)) {
            described.extend(reasons(response).map(|reason| below(pointer, reason)));
        }
        described.extend(items(&part["enum"]).map(|value| below(pointer, &value.to_string())));
        members(part).for_each(|(name, member)| self.collect(&below(pointer, name), member, described));
        items(part).enumerate().for_each(|(index, item)| self.collect(&format!("{pointer}/{index}"), item, described));
    }

    fn part(&self, pointer: &str) -> Result<&Value> {
        self.document.pointer(pointer).with_context(|| format!("the description has no {pointer}"))
    }

    /// The pointer that a part refers to, or else its own.
    fn resolve(&self, pointer: &str) -> Result<String> {
        Ok(self.part(pointer)?["$ref"].as_str().map_or(pointer, |target| target.trim_start_matches('#')).to_owned())
    }

    /// Validates a value. It knows only the keywords that the description uses, and fails on any other.
    fn check(&mut self, pointer: &str, value: &Value) -> Result<()> {
        let schema = self.part(pointer)?.clone();
        for (keyword, rule) in members(&schema) {
            let here = below(pointer, keyword);
            let holds = match keyword.as_str() {
                "description" | "format" => true,
                "$ref" => self.check(&self.resolve(pointer)?, value).map(|()| true)?,
                "type" => match rule.as_str() {
                    Some("object") => value.is_object(),
                    Some("array") => value.is_array(),
                    Some("string") => value.is_string(),
                    Some("integer") => value.is_u64(),
                    Some("boolean") => value.is_boolean(),
                    _ => bail!("{here} is an unknown type"),
                },
                "enum" => {
                    self.seen.insert(below(pointer, &value.to_string()));
                    items(rule).any(|allowed| allowed == value)
                }
                "required" => items(rule).all(|name| name.as_str().is_some_and(|name| value.get(name).is_some())),
                // Even where later versions may add fields, this one must send only those that are described.
                "additionalProperties" => members(value).all(|(name, _)| schema["properties"].get(name).is_some()),
                "properties" => {
                    for (name, field) in members(value).filter(|(name, _)| rule.get(name).is_some()) {
                        self.seen.insert(below(&here, name));
                        self.check(&below(&here, name), field)?;
                    }
                    // Generated clients would refuse a new field of a response otherwise.
                    schema["additionalProperties"] == !(pointer.contains("/CheckRequest") || pointer.contains("/Bytes"))
                }
                "items" => items(value).try_for_each(|item| self.check(&here, item)).map(|()| true)?,
                "maximum" => value.as_u64() <= rule.as_u64(),
                "pattern" => {
                    Regex::new(rule.as_str().unwrap_or_default())?.is_match(value.as_str().unwrap_or_default())
                }
                "maxItems" => rule.as_u64().is_some_and(|most| items(value).count() as u64 <= most),
                "oneOf" => {
                    let fits = |index: &usize| self.check(&format!("{here}/{index}"), value).is_ok();
                    (0..items(rule).count()).filter(fits).count() == 1
                }
                _ => bail!("{here} is an unknown keyword"),
            };
            ensure!(holds, "{value} does not meet {here}");
        }
        Ok(())
    }
}
