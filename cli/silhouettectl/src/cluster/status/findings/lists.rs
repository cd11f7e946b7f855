//! Finds lists whose signature has expired or is about to.

use std::{collections::BTreeMap, time::SystemTime};

use humantime::format_rfc3339_seconds;
use silhouette_client::Round;

use super::{Finding, Severity};

/// A warning for each series whose list in service has less than a quarter of its validity left, as in the shipped alerts.
/// None is an error: the cluster itself is healthy, and scripts wait for that before they restart a node.
pub(crate) fn expiring_lists(series: &BTreeMap<String, Vec<Round>>, now: SystemTime) -> Vec<Finding> {
    let of_series = |(name, rounds): (&String, &Vec<Round>)| {
        let signature = rounds.iter().rfind(|round| round.is_readable_list())?.hashed_list()?.signature?;
        Some(Finding {
            severity: Severity::Warning,
            object: format!("series/{name}"),
            seen: describe_expiry(signature.signed_at, signature.expires_at, now)?,
            matters: "once it has expired, readers who have the public key get errors instead of verdicts",
            advice: "find out why its publishing job fails, and publish the list again".to_owned(),
            command: "silhouettectl series list".to_owned(),
            needs_leader: false,
        })
    };
    series.iter().filter_map(of_series).collect()
}

/// `None` while at least a quarter of the validity is left.
fn describe_expiry(signed_at: SystemTime, expires_at: SystemTime, now: SystemTime) -> Option<String> {
    let validity = expires_at.duration_since(signed_at).unwrap_or_default();
    let verb = match expires_at.duration_since(now) {
        Ok(left) if left >= validity / 4 => return None,
        Ok(_) => "expires",
        Err(_) => "expired",
    };
    Some(format!("the signature of its list {verb} at {}", format_rfc3339_seconds(expires_at)))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_signature_is_reported_from_the_last_quarter_of_its_validity() {
        let hour = |number| SystemTime::UNIX_EPOCH + Duration::from_hours(number);
        let seen_at = |number| describe_expiry(hour(2), hour(10), hour(number));
        assert_eq!([seen_at(0), seen_at(2), seen_at(8)], [None, None, None]);
        assert_eq!(seen_at(9).as_deref(), Some("the signature of its list expires at 1970-01-01T10:00:00Z"));
        assert_eq!(seen_at(11).as_deref(), Some("the signature of its list expired at 1970-01-01T10:00:00Z"));
    }
}
