//! Finds problems with certificates, access rules and plaintext.

use super::{Evidence, Finding, Severity, list, node_name};
use crate::cluster::status::{Answer, Node, Tls};

/// Problems of the nodes that answered and do not belong to another cluster.
pub(super) fn findings(evidence: &Evidence<'_>) -> Vec<Finding> {
    evidence.own_answers().flat_map(|(node, answer)| of_node(evidence, node, answer)).collect()
}

/// Whether a node's certificate is revoked, according to itself or to a node that has tried to connect to it.
pub(super) fn is_revoked(evidence: &Evidence<'_>, answer: &Answer) -> bool {
    let reported = |tls: &Tls| tls.revoked_peers.contains(&answer.addresses.peer);
    answer.tls.as_ref().is_some_and(|tls| tls.revoked) || all_tls(evidence).any(reported)
}

fn all_tls<'a>(evidence: &Evidence<'a>) -> impl Iterator<Item = &'a Tls> {
    evidence.own_answers().filter_map(|(_, answer)| answer.tls.as_ref())
}

fn of_node(evidence: &Evidence<'_>, node: &Node, answer: &Answer) -> Vec<Finding> {
    let finding = |severity, seen, matters, advice: &str, command: &str| Finding {
        severity,
        object: node_name(node, answer),
        seen,
        matters,
        advice: advice.to_owned(),
        command: command.to_owned(),
        needs_leader: false,
    };
    let Some(tls) = &answer.tls else {
        let finding = finding(
            Severity::Warning,
            "it does not speak TLS, although other nodes do".to_owned(),
            "once the others refuse plaintext, it is cut off from them",
            "restart it with --tls-dir",
            "silhouettectl certificates show",
        );
        return all_tls(evidence).next().map(|_| finding).into_iter().collect();
    };
    if is_revoked(evidence, answer) {
        let member = answer.member_id.map_or_else(|| "ID".to_owned(), |member| member.to_string());
        return vec![Finding {
            severity: Severity::Error,
            object: node_name(node, answer),
            seen: "its certificate is revoked".to_owned(),
            matters: "other nodes send it nothing, but it still has the earlier rounds, and clients still find it among the members",
            advice: "replace it with another node; if you still trust its machine, give it a new certificate instead"
                .to_owned(),
            command: format!("silhouettectl cluster add HOST:PORT --replaces {member}"),
            needs_leader: true,
        }];
    }
    let mut findings = Vec::new();
    for link in &tls.expiring {
        let (severity, verb) =
            if link.has_expired { (Severity::Error, "expired") } else { (Severity::Warning, "expires") };
        let name = if link.name == "tls.crt" { "its certificate" } else { &link.name };
        findings.push(finding(
            severity,
            format!("{name} {verb} at {}", link.expires),
            "once it has expired, clients and other nodes open no new connections to the node",
            "renew the certificates and copy the node's directory to it",
            if link.is_authority { "silhouettectl certificates rotate" } else { "silhouettectl certificates create" },
        ));
    }
    if let Some(problem) = &tls.problem {
        findings.push(finding(
            Severity::Warning,
            format!("it cannot use its new TLS files: {problem}"),
            "it keeps using the previous files, which may expire or no longer fit those of other nodes",
            "correct the files, and copy the node's whole directory to it again",
            "silhouettectl certificates show",
        ));
    }
    if let Some((own, usual)) =
        tls.rules_digest.as_deref().zip(usual_rules(evidence)).filter(|(own, usual)| own != usual)
    {
        findings.push(finding(
            Severity::Warning,
            format!("its access rules differ from those of other nodes (digest {own}, not {usual})"),
            "it may let in callers that the others refuse, or refuse callers that they let in",
            "give all nodes the same access.yaml and revocation lists; on Kubernetes, they arrive within two minutes",
            "silhouettectl cluster status",
        ));
    }
    let known = all_tls(evidence).map(|tls| tls.revocations).max().unwrap_or_default();
    if answer.member_id.is_some() && tls.revocations < known {
        findings.push(finding(
            Severity::Warning,
            format!("it has applied only {} of {known} revocations", tls.revocations),
            "revoked callers can still read from it",
            "it applies them once it hears from its leader; until then, stop it or copy access.yaml to it",
            "silhouettectl cluster status",
        ));
    }
    if tls.accepts_plaintext {
        let matters = "anyone who reaches the node can do everything, and the traffic can be read on the way";
        let (seen, advice) = plaintext(tls);
        findings.push(finding(Severity::Warning, seen, matters, advice, "silhouettectl cluster status"));
    }
    findings
}

/// The digest of the rules that most nodes have; among equals, the leader's.
fn usual_rules<'a>(evidence: &Evidence<'a>) -> Option<&'a str> {
    let digests = || all_tls(evidence).filter_map(|tls| tls.rules_digest.as_deref());
    let of_leader = evidence.leader().and_then(|leader| leader.tls.as_ref()?.rules_digest.as_deref());
    digests().max_by_key(|digest| (digests().filter(|other| other == digest).count(), Some(*digest) == of_leader))
}

/// Who still uses plaintext, and what to do.
fn plaintext(tls: &Tls) -> (String, &'static str) {
    let (callers, listed) = (tls.plaintext_callers, &tls.plaintext_addresses);
    if callers == 0 {
        let seen = "it accepts plaintext, although it knows of no caller that needs it; it remembers up to 15 minutes";
        return (seen.to_owned(), "set `plaintext: refused` in access.yaml, or tls.plaintext on Kubernetes");
    }
    let addresses = match listed.len() {
        0 => String::new(),
        count if count < callers as usize => format!(": {} and others", list(listed)),
        _ => format!(": {}", list(listed)),
    };
    let noun = if callers == 1 { "address" } else { "addresses" };
    let seen = format!("callers from {callers} {noun} use plaintext, or no credentials{addresses}");
    (seen, "give them credentials, then set `plaintext: refused` in access.yaml, or tls.plaintext on Kubernetes")
}
