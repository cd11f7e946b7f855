//! Reads `access.yaml`: the cluster's name, the keys that sign tokens, and the rights of callers whom others vouch for.

use std::num::NonZeroU32;

use aws_lc_rs::digest::{SHA256, digest};
use serde::{Deserialize, Deserializer, Serialize, de::Error as _};
use serde_json::Value;

use crate::{
    ANY_NAME, Certificate, ClusterName, Grant, Identity, NamePattern, NodeNames, Revocation, Revocations, Rights, Role,
    Subject, TokenError, TokenKeys, VerifiedToken, series_pattern,
};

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
    revoked: Revocations,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct File {
    cluster: ClusterName,
    #[serde(default)]
    plaintext: Plaintext,
    #[serde(default)]
    metrics: Metrics,
    #[serde(default)]
    keys: Keys,
    /// Names that make the holder of a certificate a node, besides the cluster's own URI.
    #[serde(default)]
    nodes: Vec<NamePattern>,
    #[serde(default)]
    grants: Vec<Rule>,
    /// Required, and last by custom: without it, a file that was cut off would restore what was revoked.
    #[serde(skip_serializing)]
    revoked: Vec<String>,
}

/// Whether callers may still use plaintext. If so, callers without credentials may do everything.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Plaintext {
    #[default]
    Refused,
    Accepted,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Metrics {
    #[default]
    Open,
    Closed,
}

/// JSON Web Key Sets.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Keys {
    /// Of those who may sign rights.
    #[serde(default)]
    silhouette: Value,
    /// Of the Kubernetes API server, whose tokens only say who a pod is.
    #[serde(default)]
    kubernetes: Value,
}

/// Gives rights to a caller whom Kubernetes or a corporate authority names, or to callers without credentials.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Rule {
    /// `NAMESPACE/NAME` of a Kubernetes service account.
    service_account: Option<String>,
    /// A pattern for a host name in the caller's certificate.
    host: Option<String>,
    /// A pattern for a URI in the caller's certificate.
    uri: Option<String>,
    /// Whether the rule is for callers without credentials. Like `series`, it is left out of the digest unless it is set,
    /// so that nodes of 0.9 compute the same digest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    anyone: bool,
    role: Role,
    /// The worker's name, in which `{any}` stands for any text. For a pod, `{completion}` is its index in an indexed Job, `{job}`
    /// the Job and `{pod}` the pod.
    worker: Option<String>,
    /// Patterns of rounds.
    rounds: Option<Vec<String>>,
    /// Names of series, whose rounds the rule covers as well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    series: Option<Vec<String>>,
    /// The disk space that these rounds may take together. The digest has it under the name that nodes of 0.10 know.
    #[serde(default, rename(serialize = "memory"), alias = "memory", deserialize_with = "size")]
    storage: Option<u64>,
    /// How many of these rounds may be open at a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    open_rounds: Option<NonZeroU32>,
}

/// Reads a size, which is a number or a text with a unit.
fn size<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    let size = Value::deserialize(deserializer)?;
    silhouette_memory::parse_size(&size.as_str().map_or_else(|| size.to_string(), str::to_owned))
        .map(Some)
        .map_err(D::Error::custom)
}

impl Policy {
    /// The error continues a sentence that begins with the file's name.
    pub fn read(yaml: &[u8]) -> Result<Self, String> {
        let text = silhouette_text::decode(yaml).map_err(|error| format!("cannot be read: {error}"))?;
        // An empty file lacks everything that is required, too.
        let text = if text.trim().is_empty() { "{}" } else { &text };
        let file: File = serde_yaml::from_str(text).map_err(|error| format!("is invalid: {error}"))?;
        file.grants.iter().try_for_each(Rule::check)?;
        let keys = TokenKeys::read(file.keys.silhouette.clone(), file.keys.kubernetes.clone())
            .map_err(|problem| format!("is invalid: a key set {problem}"))?;
        let revoked: Result<_, _> = file.revoked.iter().map(|text| text.parse::<Revocation>()).collect();
        let revoked = revoked.map_err(|problem| format!("is invalid: in revoked, {problem}"))?;
        Ok(Self { file, keys, revoked })
    }

    /// Checks one entry of `grants`.
    ///
    /// # Errors
    /// What [`Policy::read`] would say about a file with it.
    pub fn check_grant(grant: &serde_json::Value) -> Result<(), String> {
        Rule::deserialize(grant).map_err(|error| format!("is invalid: {error}"))?.check()
    }

    /// The cluster whose nodes the file is for.
    pub const fn cluster(&self) -> &ClusterName {
        &self.file.cluster
    }

    /// Which certificates are those of nodes.
    pub fn nodes(&self) -> NodeNames {
        NodeNames { cluster: self.cluster().clone(), patterns: self.file.nodes.clone() }
    }

    /// The patterns of `nodes` and of all grants.
    pub fn name_patterns(&self) -> Vec<NamePattern> {
        self.file.nodes.iter().cloned().chain(self.file.grants.iter().filter_map(Rule::pattern)).collect()
    }

    /// Whether a grant spells out a name of this certificate, and `nodes` does not. Then a wildcard in `nodes` was
    /// not meant for it.
    pub fn names_as_caller(&self, certificate: &Certificate) -> bool {
        let spells_out = |pattern: &NamePattern| pattern.is_exact() && pattern.find(certificate).is_some();
        self.file.grants.iter().filter_map(Rule::pattern).any(|pattern| spells_out(&pattern))
            && !self.file.nodes.iter().any(spells_out)
    }

    /// Whether the rules could admit a holder under this name, as `NAME@TIME` gives it.
    pub fn knows(&self, name: &str) -> bool {
        Identity::from_uri(name).is_some_and(|identity| identity.cluster == *self.cluster())
            || self.name_patterns().iter().any(|pattern| pattern.fits(name))
            || self.file.grants.iter().any(|rule| rule.service_account.as_deref() == Some(name))
    }

    /// A short digest of the rules and of what revocation lists add to them, in which comments and layout do not count.
    pub fn digest(&self, listed: &Revocations) -> String {
        let content = serde_json::to_vec(&(&self.file, &self.revoked, listed)).unwrap_or_default();
        hex::encode(&digest(&SHA256, &content).as_ref()[..8])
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

    /// The entries of `revoked`.
    pub const fn revocations(&self) -> &Revocations {
        &self.revoked
    }

    /// Verifies a token. [`Self::grants_of_token`] says whether it was revoked.
    pub fn verify(&self, token: &str) -> Result<VerifiedToken, TokenError> {
        self.keys.verify(token, self.cluster())
    }

    /// All rights that a certificate gives, and the name for which it has the first of them. `None` if it names no node
    /// and no caller of this cluster.
    pub fn grants_of_certificate(&self, certificate: &Certificate) -> Option<(String, Vec<Grant>)> {
        if let Some(identity) = certificate.identity().filter(|identity| identity.cluster == *self.cluster()) {
            return Some((identity.to_string(), vec![Rights::from(identity).into()]));
        }
        if let Some(name) = self.file.nodes.iter().find_map(|pattern| pattern.find(certificate))
            && !self.names_as_caller(certificate)
        {
            return Some((name.to_owned(), vec![Rights::of(Role::Node).into()]));
        }
        let fitting = self.file.grants.iter().filter_map(|rule| Some((rule.pattern()?.find(certificate)?, rule)));
        let (names, grants): (Vec<_>, _) = fitting.map(|(name, rule)| (name, rule.grant(rule.worker.clone()))).unzip();
        Some((names.first().copied()?.to_owned(), grants))
    }

    /// All rights that a token gives; at least one grant.
    pub fn grants_of_token(&self, token: VerifiedToken) -> Result<Vec<Grant>, Denied> {
        if self.revoked.covers(&token.credential()) {
            return Err(Denied::Revoked);
        }
        let (account, pod) = match token.subject {
            Subject::Rights(rights) => {
                return Ok(vec![Grant { rights, memory: token.memory, open_rounds: token.open_rounds }]);
            }
            Subject::ServiceAccount { account, pod } => (account, pod),
        };
        let cluster = self.cluster();
        let mut denied = Denied::Forbidden(format!(
            "service account {account} has no rights in cluster {cluster}; see spec.access, or access.yaml"
        ));
        let mut grants = Vec::new();
        for rule in self.file.grants.iter().filter(|rule| rule.service_account.as_ref() == Some(&account)) {
            // A token that gives no worker's name still has the rights of the account's other rules.
            match rule.worker.as_ref().map(|template| worker_of_pod(template, pod.as_deref())).transpose() {
                Ok(worker) => grants.push(rule.grant(worker)),
                Err(why) => denied = why,
            }
        }
        if grants.is_empty() { Err(denied) } else { Ok(grants) }
    }

    /// The rights of callers without credentials, who may only look keys up.
    pub fn grants_of_anyone(&self) -> impl Iterator<Item = Grant> {
        self.file.grants.iter().filter(|rule| rule.anyone).map(|rule| rule.grant(None))
    }

    /// The first of [`Self::grants_of_certificate`].
    pub fn rights_of_certificate(&self, certificate: &Certificate) -> Option<Rights> {
        self.grants_of_certificate(certificate).map(|(_, mut grants)| grants.swap_remove(0).rights)
    }
}

impl Rule {
    fn check(&self) -> Result<(), String> {
        match (&self.service_account, &self.host, &self.uri, self.anyone) {
            (Some(account), None, None, false) if account.split('/').filter(|part| !part.is_empty()).count() == 2 => {}
            (Some(account), None, None, false) => {
                return Err(format!("is invalid: serviceAccount {account:?} is not NAMESPACE/NAME"));
            }
            (None, Some(_), None, false) | (None, None, Some(_), false) | (None, None, None, true) => {}
            _ => {
                return Err(
                    "is invalid: each grant needs exactly one of anyone, serviceAccount, host and uri".to_owned()
                );
            }
        }
        for series in self.series.iter().flatten() {
            series_pattern(series).map_err(|problem| format!("is invalid: {problem}"))?;
        }
        let has_only_series = self.series.is_some() && self.rounds.is_none();
        let problem = match (self.role, &self.worker) {
            (role, _) if self.anyone && (role != Role::Reader || !has_only_series) => {
                "a grant for anyone needs the role reader and `series`, and cannot have `rounds`"
            }
            (Role::Node, _) => "a grant cannot make a caller a node; list its name under `nodes`",
            (Role::Worker, None) => "a grant of the role worker needs worker, its name",
            (Role::Publisher, _) if !has_only_series => "a grant of the role publisher needs `series`, not `rounds`",
            _ if (self.storage.is_some() || self.open_rounds.is_some()) && self.patterns().is_none() => {
                "a grant with storage or openRounds needs the rounds that share it"
            }
            _ => return Ok(()),
        };
        Err(format!("is invalid: {problem}"))
    }

    /// The patterns of its rounds and series; `None` for all rounds.
    fn patterns(&self) -> Option<Vec<String>> {
        let series = self.series.iter().flatten().filter_map(|series| series_pattern(series).ok());
        let is_limited = self.rounds.is_some() || self.series.is_some();
        is_limited.then(|| self.rounds.iter().flatten().cloned().chain(series).collect())
    }

    /// `None` unless the rule is for certificates.
    fn pattern(&self) -> Option<NamePattern> {
        self.host.clone().map(NamePattern::Host).or_else(|| self.uri.clone().map(NamePattern::Uri))
    }

    fn grant(&self, worker: Option<String>) -> Grant {
        let rights = Rights { role: self.role, worker, rounds: self.patterns() };
        Grant { rights, memory: self.storage, open_rounds: self.open_rounds }
    }
}

/// Fills in a worker's name. The pods of an indexed Job are called `JOB-INDEX-RANDOM`.
fn worker_of_pod(template: &str, pod: Option<&str>) -> Result<String, Denied> {
    let depends_on_pod = |name: &str| name.replace(ANY_NAME, "").contains('{');
    if !depends_on_pod(template) {
        return Ok(template.to_owned());
    }
    let no_pod = || Denied::Forbidden("the token belongs to no pod, from whose name the worker's follows".to_owned());
    let pod = pod.ok_or_else(no_pod)?;
    let mut name = template.replace("{pod}", pod);
    if depends_on_pod(&name) {
        let mut parts = pod.rsplitn(3, '-').skip(1);
        let index = parts.next().filter(|index| index.parse::<u32>().is_ok());
        let (Some(index), Some(job)) = (index, parts.next()) else {
            return Err(Denied::Forbidden(format!(
                "pod {pod} is not one of an indexed Job, from whose index the worker's name follows; a rule with a name such as \
                 w{ANY_NAME} lets any pod publish any part"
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
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader}]", "serviceAccount, host and uri"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader, host: a, storage: 1Gi}]", "needs the rounds"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader, host: a, memory: 1, storage: 1}]", "duplicate"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader, host: a, rounds: [a], storage: lots}]", "lots"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader, host: a, openRounds: 4}]", "needs the rounds"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader, host: a, rounds: [a], openRounds: 0}]", "nonzero"),
            ("cluster: blue\nrevoked: []\nnodes: [a.example]", "{host: NAME} or {uri: URI}"),
            ("cluster: blue\nrevoked: []\nnodes: [{host: a, uri: b}]", "either host or uri"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: node, host: a}]", "node"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: worker, host: a}]", "needs worker"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader, serviceAccount: a}]", "NAMESPACE/NAME"),
            ("cluster: blue\nrevoked: []\nkeys: {silhouette: {keys: [{kty: oct, k: c2VjcmV0}]}}", "public keys only"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader, anyone: true}]", "`series`"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader, anyone: true, rounds: ['*']}]", "`series`"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: publisher, anyone: true, series: [a]}]", "role reader"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: reader, anyone: true, series: ['*']}]", "a pattern"),
            ("cluster: blue\nrevoked: []\ngrants: [{role: publisher, host: a}]", "`series`"),
            ("cluster: blue\nrevoked: [worker-w3]", "worker-w3"),
            ("cluster: [", "line 1"),
        ] {
            let problem = read(yaml).expect_err(yaml);
            assert!(problem.contains(named), "{yaml}: {problem}");
        }
    }

    #[test]
    fn a_grant_for_a_series_covers_its_rounds_and_no_others() {
        let rights = |series| {
            let yaml =
                format!("cluster: blue\nrevoked: []\ngrants: [{{anyone: true, role: reader, series: {series}}}]");
            read(&yaml).expect("it is valid").grants_of_anyone().next().expect("there is one").rights
        };
        assert!(rights("[blocklist]").cover_round("blocklist/7"));
        for other in ["blocklist", "blocklist/eu/1", "blocklist/secret", "blocklists/1", "old/blocklist/1"] {
            assert!(!rights("[blocklist]").cover_round(other), "{other}");
        }
        assert!(!rights("[]").cover_round("blocklist/7"));
    }

    #[test]
    fn memory_is_another_name_for_storage() {
        let [storage, memory] = ["storage", "memory"].map(|name| {
            let grant = format!("{{anyone: true, role: reader, series: [a], {name}: 1Gi}}");
            read(&format!("cluster: blue\nrevoked: []\ngrants: [{grant}]")).expect(name)
        });
        assert_eq!(storage.grants_of_anyone().next().expect("there is one").memory, Some(1 << 30));
        assert_eq!(storage.digest(&Revocations::default()), memory.digest(&Revocations::default()));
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
    fn the_digest_depends_on_the_rules_and_not_on_their_layout() {
        let digest = |yaml| read(yaml).expect(yaml).digest(&Revocations::default());
        let plain = digest("cluster: blue\nrevoked: [a123456789abcdef, b123456789abcdef]");
        assert_eq!(
            plain,
            digest("# Blue\r\nmetrics: open\r\ncluster: blue\r\nrevoked:\r\n- B123456789ABCDEF\r\n- a123456789abcdef")
        );
        assert_ne!(plain, digest("cluster: blue\nrevoked: [a123456789abcdef]"));
        assert_ne!(plain, digest("cluster: blue\nmetrics: closed\nrevoked: [a123456789abcdef, b123456789abcdef]"));
    }

    #[test]
    fn a_worker_is_named_after_its_pod() {
        let name = |template, pod| worker_of_pod(template, pod).ok();
        assert_eq!(name("w{completion}", Some("publish-3-x7k2p")).as_deref(), Some("w3"));
        assert_eq!(name("{job}-{completion}", Some("a-b-12-x7k2p")).as_deref(), Some("a-b-12"));
        assert_eq!(name("{pod}", Some("web-0")).as_deref(), Some("web-0"));
        assert_eq!(name("w{any}", None).as_deref(), Some("w{any}"));
        assert_eq!(name("{pod}-{any}", Some("solver-0")).as_deref(), Some("solver-0-{any}"));
        assert_eq!(name("fixed", None).as_deref(), Some("fixed"));
        assert_eq!(name("w{completion}", Some("publish-x7k2p")), None);
        assert_eq!(name("w{completion}", None), None);
    }
}
