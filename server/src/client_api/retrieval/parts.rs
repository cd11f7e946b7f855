//! Finds the further parts of a list that a call names beside its round.

use silhouette_proto::{MAX_LIST_PARTS, series_of, v1::PartEncoding};

use super::{RetrievalService, ServableRound};
use crate::{access::Caller, error::ApiError};

const FIELD: &str = "further_parts";

impl RetrievalService {
    /// The rounds with these encodings, which must be different hashed rounds in the series of the first. They need not have
    /// a manifest here, since this node may be behind the one that gave it to the caller.
    pub(super) async fn further_parts(
        &self,
        caller: &Caller,
        first: &ServableRound,
        named: Vec<PartEncoding>,
    ) -> Result<Vec<ServableRound>, ApiError> {
        if named.len() >= MAX_LIST_PARTS {
            return Err(ApiError::field(FIELD, format!("a list has at most {MAX_LIST_PARTS} parts")));
        }
        let mut parts: Vec<ServableRound> = Vec::new();
        for PartEncoding { round_uid, encoding_digest } in named {
            let part = self.round_with_encoding(caller, &round_uid, &encoding_digest).await?;
            let (id, uid) = (&part.ready.id, part.ready.uid);
            if series_if_hashed(&part).is_none_or(|series| Some(series) != series_if_hashed(first)) {
                let sentence = format!("rounds {} and {id} are not hashed rounds of one series", first.ready.id);
                return Err(ApiError::field(FIELD, sentence));
            }
            if parts.iter().chain([first]).any(|earlier| earlier.ready.uid == uid) {
                return Err(ApiError::field(FIELD, format!("round {id} is named twice")));
            }
            parts.push(part);
        }
        Ok(parts)
    }
}

fn series_if_hashed(round: &ServableRound) -> Option<&str> {
    series_of(round.ready.id.as_str()).filter(|_| round.ready.hashed).map(|(series, _)| series)
}

/// Fails unless a query that was made for the first round suits all of these parts.
pub(super) fn check_alike(first: &ServableRound, parts: &[ServableRound]) -> Result<(), ApiError> {
    let own = first.table()?;
    for part in parts {
        let other = part.table()?;
        if other != own {
            let (first, part) = (&first.ready.id, &part.ready.id);
            let sentence =
                format!("rounds {first} and {part} differ in seed or dimensions, so each needs its own query");
            return Err(ApiError::field(FIELD, sentence));
        }
    }
    Ok(())
}
