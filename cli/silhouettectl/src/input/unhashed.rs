//! Reads a list for `series publish` without `--keys`, and points to that flag where it would read the file better.

use silhouette_client::lists::{is_html, suggest_flags};
use silhouette_text::decode;

use super::{
    error::InputError,
    lines::SEPARATED_BY_SPACES,
    parsing::{InputFile, Publication},
    whole::Content,
};
use crate::value_type::ValueType;

/// The remedy for a file that is neither keys nor pairs, and has no known form.
const OTHER_READINGS: &str = "if each whole line is a key, use --keys text; to choose the columns of a table, add \
                              --column KEY[,VALUE] to that";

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
        let (source, text) = (self.source, decode(&content.bytes).unwrap_or_default());
        if self.layout.format.is_none() && is_html(&text) {
            return Err(InputError::Html { source_name: source.to_string() });
        }
        let suggestion = suggest_flags(&text);
        match self.publication(content, value_type.unwrap_or_default(), value_type.is_none()) {
            Ok(mut publication) => {
                let is_split = value_type.is_none() && publication.form == Some(SEPARATED_BY_SPACES);
                let warning = suggestion.or_else(|| is_split.then(|| SPLIT_AT_SPACES.to_owned()));
                publication.warnings.extend(warning.map(|warning| format!("{source}: {warning}")));
                // Unlike a round, a list can be replaced.
                publication.warnings.extend(publication.suspected_header.take());
                Ok(publication)
            }
            Err(error @ InputError::Malformed { .. }) if suggestion.is_some() || !error.is_about_a_value() => {
                let remedy = suggestion.unwrap_or_else(|| OTHER_READINGS.to_owned());
                Err(InputError::NeedsKeys { cause: Box::new(error), remedy })
            }
            Err(error) => Err(error),
        }
    }
}
