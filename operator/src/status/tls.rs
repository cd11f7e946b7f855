//! Whether connections are encrypted, and what is wrong with certificates, keys and access rules.

use std::time::{Duration, SystemTime};

use super::{Explanation, Truth};
use crate::{
    observed::{FilesSeen, TlsSeen, Validity},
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
    let notes = tls.problem.iter().cloned().chain(stale_keys(tls)).chain(tls.withheld.iter().cloned());
    let notes = notes.chain(waiting_authority(tls, files)).map(|note| format!("; {note}")).collect::<Vec<_>>().concat();
    // Nodes read new files up to two minutes after the operator has written them.
    let reports = || tls.pods.values().filter_map(|pod| pod.report.as_ref());
    let accepts_plaintext = files.accepts_plaintext || reports().any(|node| node.accepts_plaintext);
    if !accepts_plaintext && tls.pods.values().all(|pod| pod.has_tls) {
        return (Truth::True, ("TlsOnly", format!("every connection takes TLS and credentials{notes}")));
    }
    let callers: u32 = reports().map(|node| node.plaintext_callers).sum();
    let noun = if callers == 1 { "caller" } else { "callers" };
    let message = format!(
        "nodes also accept plaintext, and {callers} {noun} used it, or no credentials, within the last 15 minutes{notes}"
    );
    (Truth::False, ("PlaintextAccepted", message))
}

/// The wait for clients is not a step of the plan, so nothing else shows it.
fn waiting_authority(tls: &TlsSeen, files: &FilesSeen) -> Option<String> {
    let note = "the CA is being replaced, and the old one stays trusted until clients have had tls.clientGraceSeconds to \
                copy the new one";
    (tls.source.as_ref()?.issuer != files.issuer && !files.is_client_grace_over).then(|| note.to_owned())
}

/// The condition `Degraded`, also because of a certificate that is about to expire, or rules that are not in force. Once
/// the certificate has expired, nothing else can be observed.
pub(super) fn with_certificate(situation: &Situation<'_>, degraded: (Truth, Explanation)) -> (Truth, Explanation) {
    let tls = &situation.observed.tls;
    let Some(files) = &tls.files else { return degraded };
    let explanation = match files.validity {
        Validity::Expired => Some(expires(tls, files, "expired at")),
        _ if degraded.0 == Truth::True => None,
        Validity::Expiring => Some(expires(tls, files, "expires at")),
        Validity::Valid => {
            let stale = stale_keys(tls).filter(|_| tls.has_grants).map(|message| ("TokenKeysStale", message));
            stale.or_else(|| (!tls.withheld.is_empty()).then(|| ("RulesWithheld", tls.withheld.join("; "))))
        }
    };
    explanation.map_or(degraded, |explanation| (Truth::True, explanation))
}

fn expires(tls: &TlsSeen, files: &FilesSeen, verb: &str) -> Explanation {
    let at = humantime::format_rfc3339_seconds(SystemTime::UNIX_EPOCH + Duration::from_secs(files.expires));
    let issuer = tls.expiring_issuer.as_ref().map_or_default(|name| format!("the issuer {name:?} of "));
    let why = tls.problem.as_ref().map_or_default(|problem| format!(": {problem}"));
    ("CertificateExpires", format!("{issuer}the nodes' certificate {verb} {at}, and was not renewed{why}"))
}

fn stale_keys(tls: &TlsSeen) -> Option<String> {
    let problem = tls.keys_problem.as_ref()?;
    Some(format!("nodes keep their last keys for tokens of service accounts, and may refuse new tokens: {problem}"))
}
