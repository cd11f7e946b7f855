//! Names of clusters and callers, and what callers may do.

use std::{fmt, num::NonZeroU32, str::FromStr};

use serde::{Deserialize, Serialize};

/// What a caller is, which decides the calls that it may make.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Looks values up.
    Reader,
    /// Publishes, and looks values up.
    Worker,
    /// Starts, seals and deletes rounds.
    Coordinator,
    /// Manages the members of the cluster, as the Kubernetes operator does.
    Operator,
    /// Manages members and rounds, but reads no values.
    Administrator,
    /// Reads metrics where they are not public.
    Metrics,
    /// Another node of the cluster.
    Node,
    /// Publishes, reads and deletes the rounds of a series.
    Publisher,
    /// Copies Ready rounds, even those that forbid downloads, and learns what is revoked.
    Mirror,
}

impl Role {
    pub const ALL: [Self; 9] = [
        Self::Reader,
        Self::Worker,
        Self::Publisher,
        Self::Coordinator,
        Self::Operator,
        Self::Administrator,
        Self::Metrics,
        Self::Mirror,
        Self::Node,
    ];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Reader => "reader",
            Self::Worker => "worker",
            Self::Publisher => "publisher",
            Self::Coordinator => "coordinator",
            Self::Operator => "operator",
            Self::Administrator => "administrator",
            Self::Metrics => "metrics",
            Self::Mirror => "mirror",
            Self::Node => "node",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Role {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|role| role.as_str() == text).ok_or_else(|| {
            let names = Self::ALL.map(Self::as_str).join(", ");
            format!("\"{}\" is not a role; the roles are {names}", text.escape_debug())
        })
    }
}

/// The name of a cluster in certificates and tokens. Unlike the cluster's id, it is chosen before the cluster exists.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct ClusterName(String);

impl ClusterName {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The audience of tokens for this cluster. On Kubernetes the name is `NAMESPACE.NAME`.
    pub fn audience(&self) -> String {
        format!("silhouette.dev/{}", self.0.replacen('.', "/", 1))
    }
}

impl TryFrom<String> for ClusterName {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let is_name = (1..=253).contains(&text.len())
            && text.starts_with(|c: char| c.is_ascii_alphanumeric())
            && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c));
        if is_name {
            Ok(Self(text))
        } else {
            Err("the name of a cluster must be lower-case letters, digits, '-' and '.', at most 253".to_owned())
        }
    }
}

impl FromStr for ClusterName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.to_owned().try_into()
    }
}

impl From<ClusterName> for String {
    fn from(name: ClusterName) -> Self {
        name.0
    }
}

impl fmt::Display for ClusterName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Whom a certificate names: a URI such as `spiffe://silhouette/blue/worker/w3`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub cluster: ClusterName,
    pub role: Role,
    /// The name of a worker or a mirror.
    pub name: Option<String>,
}

const SCHEME: &str = "spiffe://silhouette/";

impl Identity {
    /// Another node of this cluster.
    pub const fn node(cluster: ClusterName) -> Self {
        Self { cluster, role: Role::Node, name: None }
    }

    /// Whether a worker's name can be part of a URI. Others need a token.
    pub fn allows_name(name: &str) -> bool {
        !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
    }

    pub fn from_uri(uri: &str) -> Option<Self> {
        let mut parts = uri.strip_prefix(SCHEME)?.split('/');
        let (cluster, role) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        let name = parts.next().map(str::to_owned);
        (parts.next().is_none() && name.as_deref().is_none_or(Self::allows_name)).then_some(Self {
            cluster,
            role,
            name,
        })
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SCHEME}{}/{}", self.cluster, self.role)?;
        self.name.as_ref().map_or(Ok(()), |name| write!(f, "/{name}"))
    }
}

/// What a caller may do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rights {
    pub role: Role,
    /// The name under which it may publish, in which [`ANY_NAME`] stands for any text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worker: Option<String>,
    /// Patterns of the rounds that it may use, such as `levels-*`; `None` for all rounds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rounds: Option<Vec<String>>,
}

impl Rights {
    /// All rights of a role.
    pub const fn of(role: Role) -> Self {
        Self { role, worker: None, rounds: None }
    }

    /// Whether it may use the round with this id.
    pub fn cover_round(&self, id: &str) -> bool {
        let covers = |pattern: &String| match pattern.strip_suffix(ANY_NUMBER).zip(id.rsplit_once('/')) {
            Some((series, (name, number))) => name == series && number.parse::<u64>().is_ok(),
            None => matches(pattern, id),
        };
        self.rounds.as_ref().is_none_or(|patterns| patterns.iter().any(covers))
    }

    /// Whether it may publish under this name.
    pub fn cover_worker(&self, name: &str) -> bool {
        self.worker.as_deref().is_some_and(|pattern| matches_with(ANY_NAME, pattern, name))
    }
}

/// Stands for any text in the name of a worker. `*` cannot, since earlier tokens may have it as a part of one name.
pub const ANY_NAME: &str = "{any}";

/// Ends the pattern of a series. No id contains `#`, so it cannot be mistaken for a pattern of other rounds.
const ANY_NUMBER: &str = "/#";

/// The pattern that covers exactly the rounds of a series. The error is a sentence.
pub fn series_pattern(series: &str) -> Result<String, String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_./".contains(c);
    if series.starts_with(|c: char| c.is_ascii_alphanumeric())
        && series.chars().all(is_allowed)
        && !series.ends_with('/')
    {
        return Ok(format!("{series}{ANY_NUMBER}"));
    }
    Err(format!("{series:?} is not the name of a series, such as blocklist; it cannot be a pattern"))
}

/// Rights, with the share of a cluster that they may use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Grant {
    #[serde(flatten)]
    pub rights: Rights,
    /// The disk space that all rounds which the rights cover may take together on each node, in bytes. Users call it `storage`,
    /// but tokens and the replicated state keep this name, which nodes of 0.10 read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory: Option<u64>,
    /// How many of those rounds may be Open or Sealed at a time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_rounds: Option<NonZeroU32>,
}

impl From<Rights> for Grant {
    fn from(rights: Rights) -> Self {
        Self { rights, memory: None, open_rounds: None }
    }
}

impl From<Identity> for Rights {
    fn from(Identity { role, name, .. }: Identity) -> Self {
        Self { worker: name, ..Self::of(role) }
    }
}

/// Whether a pattern, in which `*` stands for any text, fits a whole id.
pub(crate) fn matches(pattern: &str, id: &str) -> bool {
    matches_with("*", pattern, id)
}

fn matches_with(wildcard: &str, pattern: &str, id: &str) -> bool {
    let Some((start, rest)) = pattern.split_once(wildcard) else { return pattern == id };
    let Some(mut id) = id.strip_prefix(start) else { return false };
    let mut parts: Vec<&str> = rest.split(wildcard).collect();
    let end = parts.pop().unwrap_or_default();
    for part in parts {
        // The earliest match leaves the most text for the parts that follow.
        let Some(found) = id.find(part) else { return false };
        id = &id[found + part.len()..];
    }
    id.ends_with(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_placeholder_stands_for_other_names_of_workers() {
        let covers =
            |worker: &str, name| Rights { worker: Some(worker.into()), ..Rights::of(Role::Worker) }.cover_worker(name);
        assert!(
            covers("w{any}", "w17") && covers("{any}", "north") && covers("a-{any}-*", "a-1-*") && covers("*", "*")
        );
        assert!(!covers("w{any}", "v17") && !covers("a-{any}-*", "a-1-2") && !covers("*", "w0") && !covers("w*", "w0"));
        assert!(!Rights::of(Role::Worker).cover_worker("w0"));
    }

    #[test]
    fn identities_read_back() {
        for uri in [
            "spiffe://silhouette/blue/node",
            "spiffe://silhouette/graphs.demo/worker/w3",
            "spiffe://silhouette/blue/administrator",
        ] {
            assert_eq!(Identity::from_uri(uri).expect(uri).to_string(), uri);
        }
        for uri in [
            "spiffe://other/blue/node",
            "spiffe://silhouette/blue",
            "spiffe://silhouette/blue/root",
            "spiffe://silhouette/blue/worker/",
            "spiffe://silhouette/blue/worker/a/b",
            "spiffe://silhouette/Blue/node",
            "https://silhouette/blue/node",
        ] {
            assert_eq!(Identity::from_uri(uri), None, "{uri}");
        }
    }

    #[test]
    fn a_pattern_fits_whole_ids_only() {
        for (pattern, id, fits) in [
            ("levels-*", "levels-1", true),
            ("levels-*", "levels-", true),
            ("levels-*", "my-levels-1", false),
            ("levels-1", "levels-1", true),
            ("levels-1", "levels-12", false),
            ("team-a/*", "team-a/x/y", true),
            ("team-a/*", "team-ab/x", false),
            ("*", "anything", true),
            ("*-1", "a-1-1", true),
            ("a*b*c", "a-b-b-c", true),
            ("a*b*c", "a-c-b", false),
            ("a*a", "a", false),
            ("", "a", false),
        ] {
            assert_eq!(matches(pattern, id), fits, "{pattern} {id}");
        }
    }

    #[test]
    fn the_audience_names_the_namespace_first() {
        let audience = |name: &str| name.parse::<ClusterName>().expect("a name").audience();
        assert_eq!(audience("blue"), "silhouette.dev/blue");
        assert_eq!(audience("graphs.demo.v2"), "silhouette.dev/graphs/demo.v2");
    }
}
