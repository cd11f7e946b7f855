//! Reads how long a server asks its client to stay away (RFC 9110, section 10.2.3).

use std::time::{Duration, SystemTime};

use http::header::{DATE, HeaderMap, RETRY_AFTER};
use httpdate::parse_http_date;

/// The pause that `Retry-After` asks for, in whole seconds and at least one. `None` if the header is missing or invalid.
pub fn retry_after(headers: &HeaderMap, now: SystemTime) -> Option<Duration> {
    let header = |name| headers.get(name)?.to_str().ok().map(str::trim);
    let text = header(RETRY_AFTER)?;
    let seconds = match parse_http_date(text) {
        Ok(date) => {
            // The date is by the server's clock, which may differ from ours.
            let now = header(DATE).and_then(|text| parse_http_date(text).ok()).unwrap_or(now);
            date.duration_since(now).unwrap_or_default().as_secs_f64()
        }
        // Some servers send fractions.
        Err(_) => text.parse().ok().filter(|seconds: &f64| *seconds >= 0.0)?,
    };
    Some(Duration::from_secs(seconds.ceil().clamp(1.0, u32::MAX.into()) as u64))
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn a_pause_is_given_in_seconds_or_as_a_date_by_the_servers_clock() {
        let now = parse_http_date("Fri, 01 Jan 2027 12:00:00 GMT").expect("a date");
        for (value, date, seconds) in [
            ("120", "", Some(120)),
            ("0", "", Some(1)),
            ("1.5", "", Some(2)),
            ("99999999999999999999999", "", Some(u32::MAX.into())),
            ("Fri, 01 Jan 2027 12:00:30 GMT", "", Some(30)),
            ("Friday, 01-Jan-27 12:00:30 GMT", "", Some(30)),
            ("Fri Jan  1 12:00:30 2027", "", Some(30)),
            ("Fri, 01 Jan 2027 11:00:00 GMT", "", Some(1)),
            ("Fri, 01 Jan 2027 11:00:00 GMT", "Fri, 01 Jan 2027 10:00:00 GMT", Some(3_600)),
            ("-5", "", None),
            ("NaN", "", None),
            ("soon", "", None),
        ] {
            let headers = [(RETRY_AFTER, value), (DATE, date)];
            let headers = headers.into_iter().map(|(name, text)| (name, HeaderValue::from_static(text))).collect();
            assert_eq!(retry_after(&headers, now), seconds.map(Duration::from_secs), "{value}");
        }
    }
}
