//! The verdicts of a check as a document, which is the same for the agent and for `series check`.

use serde::Serialize;
use silhouette_client::{CheckedKeys, lists::Verdict};

use crate::{
    text::Text,
    value_type::{DisplayValue, Notation as _, ValueType},
};

/// The answer to a check, with a result for each key.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Answer<R = KeyResult> {
    pub(crate) round_id: String,
    pub(crate) possibly_old: bool,
    pub(crate) results: Vec<R>,
}

/// The verdict is a word and not a boolean, so that no default value of a caller's type can mean "unlisted".
#[derive(Serialize)]
#[serde(tag = "verdict", rename_all = "lowercase")]
pub(crate) enum KeyResult {
    Listed {
        matched: Text<'static>,
        #[serde(skip_serializing_if = "Option::is_none")]
        value: Option<DisplayValue<'static>>,
    },
    Unlisted,
    Invalid {
        problem: String,
    },
}

impl From<CheckedKeys> for Answer {
    fn from(CheckedKeys { edition, verdicts, .. }: CheckedKeys) -> Self {
        let value_type = edition.value_type().unwrap_or_default();
        let result = |verdict| match verdict {
            Verdict::Listed(hit) => {
                KeyResult::Listed { matched: Text::new(hit.entry), value: show(hit.value, value_type) }
            }
            Verdict::Unlisted => KeyResult::Unlisted,
            Verdict::Invalid(problem) => KeyResult::Invalid { problem: format!("the key is {problem}") },
        };
        let results = verdicts.into_iter().map(result).collect();
        Self { round_id: edition.round_id, possibly_old: edition.possibly_old, results }
    }
}

/// A value that is not of the list's type is shown as bytes, since its key is listed all the same.
fn show(value: Vec<u8>, value_type: ValueType) -> Option<DisplayValue<'static>> {
    if value.is_empty() {
        return None;
    }
    value_type.show(value.clone()).or_else(|_| ValueType::Bytes.show(value)).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_value_of_the_wrong_type_is_shown_as_bytes() {
        assert_eq!(json!(show(vec![255], ValueType::U64)), json!({ "base64": "/w==" }));
        assert!(show(Vec::new(), ValueType::U64).is_none());
    }
}
