//! Reads a list for `series publish` without `--keys`, and refuses a file that needs that flag.

use silhouette_client::lists::{is_html, suggest_flags};
use silhouette_text::decode;

use super::{
    error::InputError,
    parsing::{InputFile, Publication},
    source::Content,
    table::SEPARATED_BY_SPACES,
};
use crate::value_type::ValueType;

/// The warning about lines such as `+1 2025550100`.
const SPLIT_AT_SPACES: &str =
    "each line was split into a key and a number; if each whole line is a key, use --keys text";

impl InputFile<'_> {
    /// Finds the pairs, or the keys if no line has a value and no type of values is given.
    pub(crate) fn unhashed_list(
        self,
        content: &Content,
        value_type: Option<ValueType>,
    ) -> Result<Publication, InputError> {
        let source = self.source;
        if self.layout.format.is_none() {
            let text = decode(&content.bytes).unwrap_or_default();
            if is_html(&text) {
                return Err(InputError::Html { source_name: source.to_string() });
            }
            if let Some(advice) = suggest_flags(&text) {
                return Err(InputError::Feed { source_name: source.to_string(), advice });
            }
        }
        match self.publication(content, value_type.unwrap_or_default(), value_type.is_none()) {
            Ok(mut publication) => {
                if value_type.is_none() && publication.form == Some(SEPARATED_BY_SPACES) {
                    publication.warnings.push(format!("{source}: {SPLIT_AT_SPACES}"));
                }
                publication.suspected_header.take().map_or(Ok(publication), Err)
            }
            Err(error @ InputError::Malformed { .. }) if !error.is_about_a_value() => {
                Err(InputError::NeedsKeys(error.into()))
            }
            Err(error) => Err(error),
        }
    }
}
