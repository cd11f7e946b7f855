//! The types of `spec.lists` and `status.lists`.

use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use kube::{KubeSchema, core::Rule};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{PodTemplate, ResourcesSection};

/// A list that a Job downloads and publishes on a schedule.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = url_rule(),
    validation = (
        "has(self.url) || has(self.secretName) || has(self.sources)",
        "set url, or name a Secret with the entry url in secretName, or set sources"
    ),
    validation = (
        "!has(self.sources) || !(has(self.url) || has(self.column) || has(self.secretName))",
        "with sources, set url, column and secretName in each source instead"
    ),
    // Not a rule of the field, which the API server would quote, since someone may paste the private key.
    validation = Rule::new("!has(self.publicKey) || self.publicKey.matches('^[0-9A-Fa-f]{64}$')")
        .message("publicKey must be the 64 hexadecimal digits that silhouettectl series keygen printed")
        .field_path(".publicKey"),
    validation = ("!has(self.publicKey) || has(self.signingKeySecretName)", "publicKey needs signingKeySecretName"),
    validation = (
        "!has(self.publicDownloads) || !self.publicDownloads || (has(self.public) && self.public)",
        "publicDownloads needs public: true"
    ),
    validation = (
        "has(self.keys) || !(has(self.column) || has(self.signingKeySecretName))",
        "column and signingKeySecretName are for hashed lists, so they need keys"
    ),
    validation = (
        "has(self.keys) || !(has(self.sources) || has(self.allowlists) || has(self.allow))",
        "sources, allowlists and allow are for hashed lists, so they need keys"
    )
)]
pub struct ListEntry {
    /// Name of the series, such as `blocklist`.
    #[schemars(length(min = 1, max = 107))]
    #[x_kube(validation = (
        "self.matches('^[0-9A-Za-z]([-_./0-9A-Za-z]*[-_.0-9A-Za-z])?$')",
        "must be the name of a series, such as blocklist, and not a pattern"
    ))]
    pub name: String,
    /// The HTTP or HTTPS URL of the list's file. Anyone who can read this resource or the Job's pod sees it. If the URL
    /// contains an API key, omit this field and put the URL into the entry `url` of the Secret `secretName`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2048))]
    pub url: Option<String>,
    /// Files to combine into one list. Use this field instead of `url`, `column` and `secretName`. If one source fails,
    /// nothing is published.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 16), extend("x-kubernetes-list-type" = "atomic"))]
    pub sources: Vec<ListSource>,
    /// Files of exceptions, with lines like those of `allow`. If one of the files cannot be read, nothing is published.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8), extend("x-kubernetes-list-type" = "atomic"))]
    pub allowlists: Vec<Allowlist>,
    /// Exceptions that remove false positives from the list, each written like a line of an allowlist. A bare name
    /// exempts only itself, and `@@||name^` also exempts its subdomains. A change starts a Job at once. Anyone who can
    /// read this resource or the Job's pod sees the exceptions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    // They reach the Job in an annotation, and those of a pod may have 256 KiB in all.
    #[schemars(length(max = 250), inner(length(min = 1, max = 1024)), extend("x-kubernetes-list-type" = "atomic"))]
    pub allow: Vec<String>,
    /// When to publish the list again, as the schedule of a `CronJob`, such as `@hourly` or `*/15 * * * *`. Times are
    /// in the time zone of the Kubernetes controller manager, and Sunday is 0.
    #[schemars(length(min = 1, max = 128))]
    #[x_kube(validation = (
        "self.startsWith('@') || self.matches('^ *[^ ]+( +[^ ]+){4} *$')",
        "must have the five fields of cron, or be a word such as @hourly"
    ))]
    pub schedule: String,
    /// `true` lets mirrors serve the list to anyone. Otherwise they serve it to the callers that `access` allows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public: Option<bool>,
    /// `true` also lets anyone download a public list from the mirrors. You pay for that traffic. A change replaces the
    /// mirrors one at a time. Default: the public can only query.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_downloads: Option<bool>,
    /// The kind of the keys: `Domain`, `Host`, `Url`, `Ip`, `Hex` or `Text`. Setting it makes the list hashed.
    /// Default: the list is not hashed, and keys are compared byte for byte.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    // The schema of an optional enum would lose this description.
    #[schemars(with = "KeyKind")]
    pub keys: Option<KeyKind>,
    /// For a table, the columns that hold the keys and the values, as `KEY` or `KEY,VALUE`. Use column names from the
    /// header row, or numbers starting at 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    pub column: Option<String>,
    /// Minimum number of keys. The Job refuses a file with fewer. Default: it refuses a file that is empty, has many
    /// bad rows, or is less than half as long as a list in service with a hundred keys or more. If the nodes have lost
    /// that list, `status.lists[].minKeys` applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1_099_511_627_776_u64))]
    pub min_keys: Option<u64>,
    /// How long after its last publication the list counts as stale. Default: as soon as an attempt fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 10, max = 31_536_000))]
    pub stale_after_seconds: Option<u32>,
    /// A Secret whose entry `signing.key` is a key from `silhouettectl series keygen`. Only this list's Jobs mount it.
    /// Default: the list is not signed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub signing_key_secret_name: Option<String>,
    /// The public key that readers have. Jobs refuse a signing key that does not match it, so update this field when
    /// you rotate the key. Default: Jobs accept only the key of the list in service.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256))]
    pub public_key: Option<String>,
    /// A Secret whose entry `headers` has headers for the download, one `Name: value` per line. If `url` is not set, the
    /// Secret has the entry `url`, and `headers` is optional.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: Option<String>,
    /// Further arguments of `silhouettectl series publish`, such as `--valid-for=2d`. They are passed as they are.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 256)), extend("x-kubernetes-list-type" = "atomic"))]
    pub args: Vec<String>,
    /// Memory and CPU of the Job's pod. Default: 2Gi and a request of 100m.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourcesSection>,
    /// A partial `PodTemplateSpec`, merged over the Job's pod template, whose container is `silhouettectl`. The cluster's
    /// `scheduling` and `podTemplate` do not apply to Jobs.
    #[serde(default, skip_serializing_if = "PodTemplate::is_empty")]
    pub pod_template: PodTemplate,
    /// `true` stops a running Job and starts no other. Set it before a rollback, or the next Job will undo the
    /// rollback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspend: Option<bool>,
}

impl ListEntry {
    /// Its `sources`, or else the one that its own fields describe.
    pub(crate) fn all_sources(&self) -> Vec<ListSource> {
        if !self.sources.is_empty() {
            return self.sources.clone();
        }
        vec![ListSource { url: self.url.clone(), column: self.column.clone(), secret_name: self.secret_name.clone() }]
    }
}

/// One of the files that make up a list.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(
    validation = url_rule(),
    validation = ("has(self.url) || has(self.secretName)", "set url, or name a Secret with the entry url in secretName")
)]
pub struct ListSource {
    /// The file's HTTP or HTTPS URL. Anyone who can read this resource or the Job's pod sees it. If the URL contains an
    /// API key, omit this field and put the URL into the entry `url` of the Secret `secretName`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2048))]
    pub url: Option<String>,
    /// For a table, the columns that hold the keys and the values, as `KEY` or `KEY,VALUE`. Use column names from the
    /// header row, or numbers starting at 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    pub column: Option<String>,
    /// A Secret whose entry `headers` has headers for this download, one `Name: value` per line. If `url` is not set, the
    /// Secret has the entry `url`, and `headers` is optional.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: Option<String>,
}

/// A file with keys to remove from the list.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = url_rule())]
pub struct Allowlist {
    /// The file's HTTP or HTTPS URL. Anyone who can read this resource or the Job's pod sees it.
    #[schemars(length(min = 1, max = 2048))]
    pub url: String,
    /// For a table, the column that holds the entries. Use a column name from the header row, or a number starting at
    /// 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    pub column: Option<String>,
    /// A Secret whose entry `headers` has headers for this download, one `Name: value` per line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: Option<String>,
}

/// The rule of an object with a `url`. With a rule of the field itself, the API server would quote the URL, which may have
/// credentials.
fn url_rule() -> Rule {
    Rule::new("!has(self.url) || self.url.matches('^https?://[^[:space:]]+$')")
        .message("url must begin with http:// or https://, and have no spaces")
        .field_path(".url")
}

/// The kind of the keys of a hashed list.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyKind {
    /// Domains, each with all names below it.
    Domain,
    /// Host names and IP addresses that match only themselves.
    Host,
    /// URLs, each with all pages below it.
    Url,
    /// IP addresses and their ranges.
    Ip,
    /// Hashes or addresses in hexadecimal.
    Hex,
    /// Whole lines or fields, byte for byte.
    Text,
}

impl KeyKind {
    /// The value for `silhouettectl series publish --keys`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Domain => "domain",
            Self::Host => "host",
            Self::Url => "url",
            Self::Ip => "ip",
            Self::Hex => "hex",
            Self::Text => "text",
        }
    }
}

/// The list in service, as the leader last described it, and what its Jobs have done.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Default, Clone, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ListStatus {
    /// Name of the series.
    pub name: String,
    /// Name of the list's `CronJob`.
    pub cron_job: String,
    /// The reason that `ListsFresh` would have for this list alone, such as `Fresh` or `Expired`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// What to do about a problem of the list or its Jobs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// The round that readers get.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<String>,
    /// An upper bound on the number of entries in the list. Short lists show 1,024.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub entries: Option<i64>,
    /// The fewest keys that a Job accepts while the list is missing, as after a rebuild. It follows from the size of the last
    /// list in service. The entry's `minKeys` overrides it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_keys: Option<u64>,
    /// The public key of the list's signer. While the list is missing, this is the key of the last list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signer: Option<String>,
    /// When the list was signed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "timestamp")]
    pub signed_time: Option<Time>,
    /// When the list's signature expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "timestamp")]
    pub expiry_time: Option<Time>,
    /// When the entries of a hashed list last changed. An old time may mean that the source is abandoned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "timestamp")]
    pub last_change_time: Option<Time>,
    /// When the list went missing from the nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "timestamp")]
    pub missing_since: Option<Time>,
    /// When the signer last changed. Absent if the entry has `publicKey`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "timestamp")]
    pub signer_change_time: Option<Time>,
    /// When a Job last published the list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "timestamp")]
    pub last_published_time: Option<Time>,
    /// Identifies the version of the entry in `spec.lists` that was last published. The list is outdated while the
    /// entry differs from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<String>,
    /// Why the last attempt failed; absent if it succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_failure: Option<ListFailure>,
    /// The warnings of the last Job that succeeded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "atomic"))]
    pub warnings: Vec<String>,
    /// Why the list's `CronJob` or its Jobs cannot be created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
}

impl ListStatus {
    /// The fewest keys to accept while the nodes have no list to compare with. Mirrors may still serve the last one.
    pub(crate) fn min_keys_while_missing(&self) -> Option<u64> {
        self.min_keys.filter(|_| self.missing_since.is_some())
    }

    /// When the last attempt succeeded or failed.
    pub(crate) fn last_attempt_time(&self) -> Option<Timestamp> {
        let failed = self.last_failure.as_ref().map(|failure| failure.time.0);
        failed.max(self.last_published_time.as_ref().map(|time| time.0))
    }
}

/// An attempt that did not publish a list.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct ListFailure {
    /// When it failed, or since when its pod has been waiting.
    #[schemars(schema_with = "timestamp")]
    pub time: Time,
    /// The error of `silhouettectl`, or why the pod cannot run. If it names a flag, set the entry's field of the same
    /// meaning, or else add the flag to `args`.
    pub message: String,
    /// The stable reason that the Job reported, such as `WRONG_SIGNER` or `FEED_RATE_LIMITED`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The pause that the source has asked for with `Retry-After`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pause_seconds: Option<i64>,
}

impl ListFailure {
    pub(crate) fn has_reason(&self, reason: &str) -> bool {
        self.reason.as_deref() == Some(reason)
    }

    /// Whether the source has asked for fewer requests.
    pub(crate) fn is_rate_limit(&self) -> bool {
        self.has_reason("FEED_RATE_LIMITED")
    }
}

fn timestamp(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
    schemars::json_schema!({ "type": "string", "format": "date-time" })
}
