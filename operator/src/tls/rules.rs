//! `access.yaml`, which says who may call the nodes. Each step changes one part of it, and leaves the others as they are.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use silhouette_tls::{ClusterName, Policy, Revocations, Role, TokenKey};

use super::{
    Error,
    access::Access,
    keys::{KeySet, Keys},
};

/// The content of the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rules(Value);

impl Rules {
    /// Rules that let nobody in, unless plaintext is accepted.
    pub(super) fn new(cluster: &ClusterName, accepts_plaintext: bool) -> Self {
        Self(json!({ "cluster": cluster, "revoked": [] })).with_plaintext(accepts_plaintext)
    }

    /// `None` if nodes could not use the file.
    pub(super) fn read(text: &str) -> Option<Self> {
        Policy::read(text.as_bytes()).ok()?;
        serde_yaml::from_str(text).ok().filter(Value::is_object).map(Self)
    }

    /// The file, if nodes can use it.
    pub(super) fn text(&self) -> Result<String, Error> {
        // `revoked` is required and comes last, so that nodes notice a file that was cut off.
        let mut others = self.0.clone();
        let revoked = others.as_object_mut().and_then(|fields| fields.remove("revoked"));
        let parts = [others, json!({ "revoked": revoked })].map(|part| serde_yaml::to_string(&part));
        let text =
            parts.into_iter().collect::<Result<String, _>>().map_err(|error| Error::Invalid(error.to_string()))?;
        policy(&text)?;
        Ok(text)
    }

    /// The digest that nodes with this file report.
    pub(super) fn digest(&self) -> Result<String, Error> {
        Ok(policy(&self.text()?)?.digest(&Revocations::default()))
    }

    pub(super) fn accepts_plaintext(&self) -> bool {
        self.0["plaintext"] == "accepted"
    }

    pub(super) fn with_plaintext(mut self, accepted: bool) -> Self {
        self.0["plaintext"] = if accepted { "accepted" } else { "refused" }.into();
        self
    }

    /// The same rules with the keys that verify tokens of service accounts, and those of the operator.
    pub(super) fn with_keys(mut self, keys: &Keys, own: &TokenKey) -> Result<Self, Error> {
        let own: Value = serde_json::from_str(&own.public()?).map_err(|error| Error::Invalid(error.to_string()))?;
        let kubernetes = keys.replacing(&KeySet::read(&self.0["keys"]["kubernetes"]));
        self.0["keys"] = json!({ "kubernetes": kubernetes.to_json(), "silhouette": own });
        Ok(self)
    }

    /// Rules with these rights, which keep only what other steps have set.
    pub(super) fn with_access(&self, cluster: &ClusterName, access: &Access) -> Self {
        let mut rules = Self::new(cluster, self.accepts_plaintext()).with_node_hosts(&self.node_hosts());
        if let Some(keys) = self.0.get("keys") {
            rules.0["keys"] = keys.clone();
        }
        (rules.0["grants"], rules.0["revoked"]) = (json!(access.grants), json!(access.revoked));
        rules
    }

    /// The hosts that make a certificate that of a node.
    pub(super) fn node_hosts(&self) -> BTreeSet<String> {
        self.list("nodes").filter_map(|entry| Some(entry["host"].as_str()?.to_owned())).collect()
    }

    /// Without hosts the field is left out, so that the rules and their digest equal those in existing Secrets.
    pub(super) fn with_node_hosts(mut self, hosts: &BTreeSet<String>) -> Self {
        if !hosts.is_empty() {
            self.0["nodes"] = hosts.iter().map(|host| json!({ "host": host })).collect();
        } else if let Some(fields) = self.0.as_object_mut() {
            fields.remove("nodes");
        }
        self
    }

    pub(super) fn revoked(&self) -> Vec<String> {
        self.list("revoked").filter_map(|entry| Some(entry.as_str()?.to_owned())).collect()
    }

    /// The same rules, and a grant that opens these series to anyone.
    pub(super) fn with_public_series(mut self, series: &[String]) -> Self {
        let public = (!series.is_empty()).then(|| json!({ "anyone": true, "role": Role::Reader, "series": series }));
        self.0["grants"] = self.list("grants").cloned().chain(public).collect();
        self
    }

    fn list(&self, field: &str) -> impl Iterator<Item = &Value> {
        self.0[field].as_array().into_iter().flatten()
    }
}

fn policy(text: &str) -> Result<Policy, Error> {
    let unusable =
        |problem| Error::Invalid(format!("nodes could not use the rules of spec.access: access.yaml {problem}"));
    Policy::read(text.as_bytes()).map_err(unusable)
}
