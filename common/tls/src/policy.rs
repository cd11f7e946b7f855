//! Reads `access.yaml`: the cluster's name, the keys that sign tokens, and the rights of callers whom others vouch for.

use std::collections::HashSet;

use serde::Deserialize;
use serde_json::Value;

use crate::{Certificate, ClusterName, Fingerprint, Rights, Role, Subject, TokenError, TokenKeys, VerifiedToken};

/// Why the holder of a valid token has no rights.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Denied {
    Revoked,
    /// With the reason, as a sentence.
    Forbidden(String),
}

/// The content of `access.yaml`.
#[derive(Debug)]
pub struct Policy {
    file: File,
    keys: TokenKeys,
    revoked: HashSet<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct File {
    cluster: ClusterName,
    #[serde(default)]
    plaintext: Plaintext,
    #[serde(default)]
    metrics: Metrics,
    #[serde(default)]
    keys: Keys,
    #[serde(default)]
    grants: Vec<Grant>,
    /// Required, and last by custom: without it, a file that was cut off would restore what was revoked.
    revoked: Vec<String>,
}

/// Whether callers may still use plaintext. If so, callers without credentials may do everything.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Plaintext {
    #[default]
    Refused,
    Accepted,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Metrics {
    #[default]
    Open,
    Closed,
}

/// JSON Web Key Sets.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Keys {
    /// Of those who may sign rights.
    #[serde(default)]
    silhouette: Value,
    /// Of the Kubernetes API server, whose tokens only say who a pod is.
    #[serde(default)]
    kubernetes: Value,
}

/// Gives rights to a caller whom Kubernetes or a corporate authority names.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Grant {
    /// `NAMESPACE/NAME` of a Kubernetes service account.
    service_account: Option<String>,
    /// A host name in the caller's certificate.
    host: Option<String>,
    role: Role,
    /// The worker's name. For a pod, `{completion}` is its index in an indexed Job, `{job}` the Job and `{pod}` the pod.
    worker: Option<String>,
    /// Patterns of rounds.
    rounds: Option<Vec<String>>,
}

impl Policy {
    /// The error continues a sentence that begins with the file's name.
    pub fn read(yaml: &[u8]) -> Result<Self, String> {
        let text = silhouette_text::decode(yaml).map_err(|error| format!("cannot be read: {error}"))?;
        // An empty file lacks everything that is required, too.
        let text = if text.trim().is_empty() { "{}" } else { &text };
        let mut file: File = serde_yaml::from_str(text).map_err(|error| format!("is invalid: {error}"))?;
        for grant in &file.grants {
            grant.check()?;
        }
        let Keys { silhouette, kubernetes } = std::mem::take(&mut file.keys);
        let keys =
            TokenKeys::read(silhouette, kubernetes).map_err(|problem| format!("is invalid: a key set {problem}"))?;
        let revoked = file.revoked.iter().map(|text| revoked_id(text)).collect::<Result<_, _>>()?;
        Ok(Self { file, keys, revoked })
    }

    /// The cluster whose nodes the file is for.
    pub const fn cluster(&self) -> &ClusterName {
        &self.file.cluster
    }

    /// Whether callers may use plaintext, and do everything without credentials.
    pub fn accepts_plaintext(&self) -> bool {
        self.file.plaintext == Plaintext::Accepted
    }

    /// Whether everyone may read `/metrics`.
    pub fn has_public_metrics(&self) -> bool {
        self.file.metrics == Metrics::Open
    }

    /// Whether a certificate with this fingerprint, or a token with this id, was revoked.
    pub fn revokes(&self, id: &str) -> bool {
        self.revoked.contains(id)
    }

    /// Verifies a token. Whether it was revoked, [`Self::rights_of_token`] says.
    pub fn verify(&self, token: &str) -> Result<VerifiedToken, TokenError> {
        self.keys.verify(token, self.cluster())
    }

    /// The rights that a certificate gives. `None` if it names no caller of this cluster.
    pub fn rights_of_certificate(&self, certificate: &Certificate) -> Option<Rights> {
        if !certificate.uris.is_empty() {
            return certificate.identity().filter(|identity| identity.cluster == *self.cluster()).map(Rights::from);
        }
        let granted = |grant: &&Grant| grant.host.as_ref().is_some_and(|host| certificate.hosts.contains(host));
        self.file.grants.iter().find(granted).map(|grant| grant.rights(grant.worker.clone()))
    }

    /// The rights that a token gives.
    pub fn rights_of_token(&self, token: VerifiedToken) -> Result<Rights, Denied> {
        if token.id.is_some_and(|id| self.revokes(&id)) {
            return Err(Denied::Revoked);
        }
        let (account, pod) = match token.subject {
            Subject::Rights(rights) => return Ok(rights),
            Subject::ServiceAccount { account, pod } => (account, pod),
        };
        let granted = self.file.grants.iter().find(|grant| grant.service_account.as_ref() == Some(&account));
        let grant = granted.ok_or_else(|| {
            let cluster = self.cluster();
            Denied::Forbidden(format!("service account {account} has no rights in cluster {cluster}; see access.yaml"))
        })?;
        let worker = grant.worker.as_ref().map(|template| worker_of_pod(template, pod.as_deref())).transpose()?;
        Ok(grant.rights(worker))
    }
}

impl Grant {
    fn check(&self) -> Result<(), String> {
        match (&self.service_account, &self.host) {
            (Some(account), None) if account.split('/').filter(|part| !part.is_empty()).count() == 2 => {}
            (Some(account), None) => {
                return Err(format!("is invalid: serviceAccount {account:?} is not NAMESPACE/NAME"));
            }
            (None, Some(_)) => {}
            _ => return Err("is invalid: each grant needs either serviceAccount or host".to_owned()),
        }
        match (self.role, &self.worker) {
            (Role::Node, _) => Err("is invalid: a grant cannot make a caller a node".to_owned()),
            (Role::Worker, None) => Err("is invalid: a grant of the role worker needs worker, its name".to_owned()),
            _ => Ok(()),
        }
    }

    fn rights(&self, worker: Option<String>) -> Rights {
        Rights { role: self.role, worker, rounds: self.rounds.clone() }
    }
}

/// The fingerprint or token id that an entry of `revoked` names.
fn revoked_id(text: &str) -> Result<String, String> {
    // `openssl x509 -fingerprint` prints `sha256 Fingerprint=AB:CD..`.
    let id = Fingerprint::parse(text.rsplit('=').next().unwrap_or_default().trim()).to_string();
    let is_hex = |id: &str| id.bytes().all(|byte| byte.is_ascii_hexdigit());
    // Of a certificate, of our own tokens, and of those of Kubernetes, which are UUIDs.
    let is_id = match id.len() {
        64 | 16 => is_hex(&id),
        36 => is_hex(&id.replace('-', "")),
        _ => false,
    };
    let problem =
        || format!("is invalid: {text:?} in revoked is neither the fingerprint of a certificate nor the id of a token");
    is_id.then_some(id).ok_or_else(problem)
}

/// Fills in a worker's name. The pods of an indexed Job are called `JOB-INDEX-RANDOM`.
fn worker_of_pod(template: &str, pod: Option<&str>) -> Result<String, Denied> {
    if !template.contains('{') {
        return Ok(template.to_owned());
    }
    let no_pod = || Denied::Forbidden("the token belongs to no pod, from whose name the worker's follows".to_owned());
    let pod = pod.ok_or_else(no_pod)?;
    let mut name = template.replace("{pod}", pod);
    if name.contains('{') {
        let mut parts = pod.rsplitn(3, '-').skip(1);
        let index = parts.next().filter(|index| index.parse::<u32>().is_ok());
        let (Some(index), Some(job)) = (index, parts.next()) else {
            return Err(Denied::Forbidden(format!(
                "pod {pod} is not one of an indexed Job, from whose index the worker's name follows"
            )));
        };
        name = name.replace("{completion}", index).replace("{job}", job);
    }
    Ok(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(yaml: &str) -> Result<Policy, String> {
        Policy::read(yaml.as_bytes())
    }

    #[test]
    fn the_shortest_file_grants_no_access() {
        let policy = read("cluster: blue\nrevoked: []").expect("it is complete");
        assert!(!policy.accepts_plaintext() && policy.has_public_metrics());
        assert!(policy.verify("a.b.c").is_err());
    }

    #[test]
    fn mistakes_are_named() {
        for (yaml, named) in [
            ("", "cluster"),
            ("cluster: blue", "`revoked`"),
            ("cluster: Blue", "lower-case"),
            ("cluster: blue\nplaintxt: accepted", "plaintxt"),
            ("cluster: blue\nrevoked: []\nplaintext: yes", "plaintext"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader}]", "serviceAccount or host"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: node, host: a}]", "node"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: worker, host: a}]", "needs worker"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader, serviceAccount: a}]", "NAMESPACE/NAME"),
            ("cluster: blue\nrevoked: []\nkeys: {silhouette: {keys: [{kty: oct, k: c2VjcmV0}]}}", "public keys only"),
            ("cluster: blue\nrevoked: [worker-w3]", "worker-w3"),
            ("cluster: [", "line 1"),
        ] {
            let problem = read(yaml).expect_err(yaml);
            assert!(problem.contains(named), "{yaml}: {problem}");
        }
    }

    #[test]
    fn revoked_ids_may_be_pasted_as_they_were_printed() {
        let digits = "ab".repeat(32);
        let printed = format!("sha256 Fingerprint={}", vec!["AB"; 32].join(":"));
        let token = "0123456789abcdef";
        let yaml = format!("\u{feff}cluster: blue\r\nrevoked: ['{printed}', '{token}']\r\n");
        let policy = read(&yaml).expect("it is valid");
        assert!(policy.revokes(&digits) && policy.revokes(token) && !policy.revokes("ab"));
    }

    #[test]
    fn a_worker_is_named_after_its_pod() {
        let name = |template, pod| worker_of_pod(template, pod).ok();
        assert_eq!(name("w{completion}", Some("publish-3-x7k2p")).as_deref(), Some("w3"));
        assert_eq!(name("{job}-{completion}", Some("a-b-12-x7k2p")).as_deref(), Some("a-b-12"));
        assert_eq!(name("{pod}", Some("web-0")).as_deref(), Some("web-0"));
        assert_eq!(name("fixed", None).as_deref(), Some("fixed"));
        assert_eq!(name("w{completion}", Some("publish-x7k2p")), None);
        assert_eq!(name("w{completion}", None), None);
    }
}
