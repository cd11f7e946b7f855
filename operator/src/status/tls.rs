//! Whether connections are encrypted, and for how long the certificate still lasts.

use std::time::{Duration, SystemTime};

use super::{Explanation, Truth};
use crate::{
    observed::{FilesSeen, Validity},
    plan::Situation,
};

/// Whether every connection takes TLS.
pub(super) fn encrypted(situation: &Situation<'_>) -> (Truth, Explanation) {
    let tls = &situation.observed.tls;
    let has_tls = tls.pods.values().any(|pod| pod.has_tls);
    if situation.desired.tls.is_none() && !has_tls {
        return (Truth::False, ("Disabled", "tls.mode is Disabled: connections are not encrypted".to_owned()));
    }
    let Some(files) = &tls.files else {
        let message = tls.problem.clone().unwrap_or_else(|| "the nodes' certificate is not issued yet".to_owned());
        return (Truth::False, ("CertificateMissing", message));
    };
    let problem = tls.problem.as_ref().map(|problem| format!("; {problem}")).unwrap_or_default();
    if !files.accepts_plaintext && tls.pods.values().all(|pod| pod.has_tls) {
        return (Truth::True, ("TlsOnly", format!("every connection takes TLS and credentials{problem}")));
    }
    let callers: u32 = tls.pods.values().filter_map(|pod| Some(pod.report.as_ref()?.plaintext_callers)).sum();
    let message = format!(
        "nodes also accept plaintext, and {callers} callers used it, or no credentials, within the last 15 minutes{problem}"
    );
    (Truth::False, ("PlaintextAccepted", message))
}

/// The condition `Degraded`, also because of a certificate that is about to expire. Once it has expired, nothing else
/// can be observed.
pub(super) fn with_certificate(situation: &Situation<'_>, degraded: (Truth, Explanation)) -> (Truth, Explanation) {
    match &situation.observed.tls.files {
        Some(files) if files.validity == Validity::Expired => (Truth::True, expires(files, "expired at")),
        Some(files) if files.validity == Validity::Expiring && degraded.0 != Truth::True => {
            (Truth::True, expires(files, "expires at"))
        }
        _ => degraded,
    }
}

fn expires(files: &FilesSeen, verb: &str) -> Explanation {
    let at = humantime::format_rfc3339_seconds(SystemTime::UNIX_EPOCH + Duration::from_secs(files.expires));
    ("CertificateExpires", format!("the nodes' certificate {verb} {at}, and was not renewed"))
}
