//! Turns `spec.access` and `tls.revoked` into entries of `access.yaml`, and withholds those that would harm the nodes.

use std::{collections::BTreeSet, time::SystemTime};

use kube::ResourceExt as _;
use serde_json::{Value, json};
use silhouette_tls::{Chain, Fingerprint, NamePattern, Policy, Revocation, Revocations, Role};

use super::credentials::Outcome;
use crate::{
    api::{AccessRule, SilhouetteCluster},
    resources::{self, ResourcesError},
};

/// What a cluster's nodes have said about themselves.
#[derive(Debug, Clone, Default)]
pub(super) struct NodesSeen {
    /// The certificates that they use.
    certificates: BTreeSet<Fingerprint>,
}

impl NodesSeen {
    pub(super) fn learn(&mut self, replies: Vec<Outcome>) {
        let certificates = replies.into_iter().filter_map(|reply| match reply {
            Outcome::Answered { certificate } => Some(certificate),
            Outcome::Silent | Outcome::Refused => None,
        });
        self.certificates = certificates.collect();
    }
}

/// The nodes that are to get the entries.
pub(super) struct Readers<'a> {
    pub(super) nodes: &'a NodesSeen,
    /// Their certificate, the hosts that make it that of a node, and the authorities that they trust.
    pub(super) chain: &'a Chain,
    pub(super) node_hosts: &'a BTreeSet<String>,
    pub(super) authorities: BTreeSet<Fingerprint>,
    /// The entries of `revoked` that they have already.
    pub(super) revoked: Vec<String>,
}

impl Readers<'_> {
    /// Whether nodes would refuse each other with this entry.
    fn are_revoked_by(&self, entry: &Revocation) -> bool {
        let patterns: Vec<_> = self.node_hosts.iter().cloned().map(NamePattern::Host).collect();
        let own = self.chain.credential().admitted_by(&patterns, self.chain.own());
        let covers = |entry: Revocation| Revocations::from_iter([entry]).covers(&own);
        let covers_older = match entry {
            Revocation::Id(id) => {
                self.nodes.certificates.iter().chain(&self.authorities).any(|used| used.as_str() == id)
            }
            // The date of a certificate that was replaced is not known.
            Revocation::Holder { name, .. } => {
                let has_older = self.nodes.certificates.iter().any(|used| *used != self.chain.own().fingerprint);
                has_older && covers(Revocation::Holder { name: name.clone(), until: SystemTime::now() })
            }
        };
        covers(entry.clone()) || (covers_older && !self.revoked.contains(&entry.to_string()))
    }
}

/// Who may do what.
#[derive(Debug, Default)]
pub(super) struct Access {
    pub(super) grants: Vec<Value>,
    pub(super) revoked: Vec<String>,
    /// What the spec asks for and is left out, each with the reason, as sentences.
    pub(super) withheld: Vec<String>,
}

impl Access {
    /// `operator` is the operator's service account, which it uses until its own key has reached the nodes.
    pub(super) fn of(
        cluster: &SilhouetteCluster,
        operator: &str,
        readers: &Readers<'_>,
    ) -> Result<Self, ResourcesError> {
        let mut access = Self::default();
        let mut harmful = Vec::new();
        access.grants.push(json!({ "serviceAccount": operator, "role": Role::Operator }));
        let namespace = cluster.namespace().unwrap_or_default();
        if let Some(mirrors) = &cluster.spec.mirrors_with_lists() {
            let account = format!("{namespace}/{}", resources::mirror(&cluster.name_any()));
            let (rounds, series) = (&mirrors.rounds, mirrors.all_series());
            access
                .grants
                .push(json!({ "serviceAccount": account, "role": Role::Mirror, "rounds": rounds, "series": series }));
        }
        for list in &cluster.spec.lists {
            let account = format!("{namespace}/{}", resources::list(&cluster.name_any(), &list.name));
            access.grants.push(json!({ "serviceAccount": account, "role": Role::Publisher, "series": [list.name] }));
        }
        for rule in &cluster.spec.access {
            let grant = grant(rule, &namespace)?;
            match Policy::check_grant(&grant) {
                Ok(()) => access.grants.push(grant),
                Err(problem) => {
                    let account = &rule.service_account.name;
                    harmful.push(format!("the rule for {account} is withheld, since with it access.yaml {problem}"));
                }
            }
        }
        for entry in &cluster.spec.tls.revoked {
            match entry.0.parse::<Revocation>() {
                Err(problem) => harmful.push(format!("in tls.revoked, {problem}")),
                Ok(entry) if readers.are_revoked_by(&entry) => harmful.push(format!(
                    "{entry} in tls.revoked is withheld until the nodes no longer use that certificate or CA; replace it"
                )),
                Ok(entry) => access.revoked.push(entry.to_string()),
            }
        }
        // One is enough for the status, which has to stay small.
        access.withheld.extend(harmful.into_iter().next());
        Ok(access)
    }
}

fn grant(rule: &AccessRule, namespace: &str) -> Result<Value, ResourcesError> {
    let namespace = rule.service_account.namespace.as_deref().unwrap_or(namespace);
    let mut grant = json!({
        "serviceAccount": format!("{namespace}/{}", rule.service_account.name),
        "role": rule.role.role(),
    });
    if let Some(worker) = &rule.worker {
        grant["worker"] = json!(worker);
    }
    if !rule.rounds.is_empty() {
        grant["rounds"] = json!(rule.rounds);
    }
    if !rule.series.is_empty() {
        grant["series"] = json!(rule.series);
    }
    if let Some(storage) = rule.storage.as_ref().or(rule.memory.as_ref()) {
        // Nodes of 0.10 know only this name.
        grant["memory"] = storage.bytes()?.into();
    }
    if let Some(count) = rule.open_rounds {
        grant["openRounds"] = count.into();
    }
    Ok(grant)
}

#[cfg(test)]
mod tests;
