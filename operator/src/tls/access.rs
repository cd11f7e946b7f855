//! Turns `spec.access` and `tls.revoked` into entries of `access.yaml`, and withholds those that would harm the nodes.

use std::{collections::BTreeSet, time::SystemTime};

use kube::ResourceExt as _;
use serde_json::{Value, json};
use silhouette_tls::{Chain, Fingerprint, NamePattern, Policy, Revocation, Revocations, Role};

use super::{
    credentials::{Outcome, Reply},
    releases::Releases,
};
use crate::{
    api::{AccessRule, SilhouetteCluster},
    resources::{self, ResourcesError},
};

/// What a cluster's nodes have said about themselves.
#[derive(Debug, Clone, Default)]
pub(super) struct NodesSeen {
    pub(super) releases: Releases,
    /// The certificates that they use.
    certificates: BTreeSet<Fingerprint>,
}

impl NodesSeen {
    pub(super) fn learn(&mut self, replies: Vec<Reply>) {
        self.releases.learn(&replies);
        let certificates = replies.into_iter().filter_map(|reply| match reply.outcome {
            Outcome::Answered { certificate, .. } => Some(certificate),
            Outcome::Silent | Outcome::Refused => None,
        });
        self.certificates = certificates.collect();
    }
}

/// The nodes that are to get the entries.
pub(super) struct Readers<'a> {
    pub(super) nodes: &'a NodesSeen,
    /// Whether they read the entries that came after version 0.2.
    pub(super) read_new_entries: bool,
    /// Likewise, those that came with version 0.4.
    pub(super) read_entries_of_0_4: bool,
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
        let (mut too_new, mut harmful) = (BTreeSet::new(), Vec::new());
        access.grants.push(json!({ "serviceAccount": operator, "role": Role::Operator }));
        // Says whether the nodes may get something, and otherwise notes that it is withheld.
        let mut needs = |what: &'static str, release: &'static str, is_read: bool| {
            too_new.extend((!is_read).then_some((what, release)));
            is_read
        };
        let Readers { read_new_entries, read_entries_of_0_4, .. } = *readers;
        let namespace = cluster.namespace().unwrap_or_default();
        if cluster.spec.tls.clients.is_some() {
            needs("tls.clients", "0.4", read_entries_of_0_4);
        }
        if let Some(mirrors) = &cluster.spec.mirrors_with_lists()
            && needs("the grant for mirrors", "0.4", read_entries_of_0_4)
        {
            let account = format!("{namespace}/{}", resources::mirror(&cluster.name_any()));
            let (rounds, series) = (&mirrors.rounds, mirrors.all_series());
            access
                .grants
                .push(json!({ "serviceAccount": account, "role": Role::Mirror, "rounds": rounds, "series": series }));
        }
        for list in &cluster.spec.lists {
            if needs("the grant for a list's Jobs", "0.4", read_entries_of_0_4) {
                let account = format!("{namespace}/{}", resources::list(&cluster.name_any(), &list.name));
                access
                    .grants
                    .push(json!({ "serviceAccount": account, "role": Role::Publisher, "series": [list.name] }));
            }
        }
        for rule in &cluster.spec.access {
            if !rule.series.is_empty() && !needs("a rule with access[].series", "0.4", read_entries_of_0_4) {
                continue;
            }
            let mut grant = grant(rule, &namespace);
            if let Some(memory) = rule.memory.as_ref().filter(|_| needs("access[].memory", "0.3", read_new_entries)) {
                grant["memory"] = memory.bytes()?.into();
            }
            if let Some(count) = rule.open_rounds.filter(|_| needs("access[].openRounds", "0.4", read_entries_of_0_4)) {
                grant["openRounds"] = count.into();
            }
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
                Ok(entry) if entry.is_read_by_0_2() || needs("NAME@TIME in tls.revoked", "0.3", read_new_entries) => {
                    access.revoked.push(entry.to_string());
                }
                Ok(_) => {}
            }
        }
        // One is enough for the status, which has to stay small.
        access.withheld.extend(harmful.into_iter().next());
        access.withheld.extend(too_new.into_iter().map(|(what, release)| {
            format!(
                "{what} is withheld until every node runs version {release} or later, since older nodes cannot use it"
            )
        }));
        Ok(access)
    }
}

fn grant(rule: &AccessRule, namespace: &str) -> Value {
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
    grant
}

#[cfg(test)]
mod tests;
