//! The flags, keys and defaults of `silhouette-server mirror`.

use std::{collections::BTreeSet, path::PathBuf, time::Duration};

use clap::Args;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use silhouette_tls::series_pattern;

use super::{Origin, WithUnit, origin::Assignment};

/// Maximum number of a mirror's patterns and series. Nodes match each with every Ready round at each confirmation.
pub(crate) const MAX_MIRROR_PATTERNS: usize = 128;

/// How long a mirror serves without contact, unless `mirror.contact_timeout` is set. Readers of a public list cannot be
/// revoked, so an old list serves them better than none.
const CONTACT_TIMEOUTS: ContactTimeouts =
    ContactTimeouts { default: Duration::from_mins(1), public: Duration::from_hours(24) };

const EXAMPLES: &str = "\
Examples:
  Serve a list of a node on this machine, to programs and to browsers:
    silhouette-server mirror --of 127.0.0.1:7601 --public-series blocklist \\
      --client-addr 127.0.0.1:7701 --http-addr 127.0.0.1:7703 \\
      --web-addr 127.0.0.1:7704 --web-origins '*'

  With TLS, after silhouettectl certificates create --mirror lists.example:
    silhouette-server mirror --of a.example:7601,b.example:7601 \\
      --series blocklist --tls-dir certs/mirror-lists.example \\
      --client-addr 0.0.0.0:7601";

/// Serve copies of chosen lists and rounds from memory, without joining the cluster.
///
/// A mirror copies Ready rounds from the nodes into its memory, and follows deletions and revocations. If no node
/// answers, it keeps serving public series for a day, and other rounds for a minute (`mirror.contact_timeout`).
#[derive(Debug, Clone, Default, Args)]
#[command(after_help = EXAMPLES, after_long_help = EXAMPLES)]
pub struct MirrorArguments {
    /// Client addresses of the cluster's nodes.
    #[arg(long, value_name = "HOST:PORT,..", value_delimiter = ',')]
    pub of: Option<Vec<String>>,

    /// Series to serve.
    #[arg(long, value_name = "NAME,..", value_delimiter = ',')]
    pub series: Option<Vec<String>>,

    /// Series to serve to anyone; callers without credentials then get no other rounds at --web-addr.
    #[arg(long, value_name = "NAME,..", value_delimiter = ',')]
    pub public_series: Option<Vec<String>>,

    /// Rounds to serve; `*` stands for any text.
    #[arg(long, value_name = "PATTERN,..", value_delimiter = ',')]
    pub rounds: Option<Vec<String>>,

    /// File with a token of the role mirror [default: use the certificate in --tls-dir].
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
}

/// What a mirror serves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct MirrorSection {
    /// Client addresses of the cluster's nodes.
    pub of: Vec<String>,
    /// Names of the series to serve.
    pub series: Vec<String>,
    /// Names of series to serve, in which anyone may look keys up. They replace the grants for anyone in `access.yaml`. Callers
    /// without credentials get no other rounds at `web.addr`, even without TLS. `SILHOUETTE_PUBLIC_SERIES` also sets it.
    pub public_series: Vec<String>,
    /// Patterns of the rounds to serve, such as `levels-*`.
    pub rounds: Vec<String>,
    /// File with a token of the role `mirror`. Default: the mirror authenticates with the certificate in
    /// `tls.directory`.
    pub token_file: Option<PathBuf>,
    /// How often the mirror polls the nodes for Ready rounds and revocations.
    #[serde(with = "WithUnit")]
    pub interval: Duration,
    /// Time limit for a node's answer, or for the next part of a download. Then the mirror tries another node.
    #[serde(with = "WithUnit")]
    pub call_timeout: Duration,
    /// How long the mirror keeps serving when no node answers. After that, it stops serving and drops its rounds. Until
    /// then it may serve deleted rounds and revoked callers. Default: a minute, and a day for series that anyone may
    /// read.
    #[serde(with = "optional_duration")]
    #[schemars(with = "Option<WithUnit>")]
    pub contact_timeout: Option<Duration>,
}

/// How long a mirror serves rounds that no node confirms.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ContactTimeouts {
    pub(crate) default: Duration,
    /// For lists that anyone may read.
    pub(crate) public: Duration,
}

mod optional_duration {
    use std::time::Duration;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::WithUnit;

    #[derive(Serialize, Deserialize)]
    #[serde(transparent)]
    struct Given(#[serde(with = "WithUnit")] Duration);

    #[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
    pub(super) fn serialize<S: Serializer>(duration: &Option<Duration>, serializer: S) -> Result<S::Ok, S::Error> {
        duration.map(Given).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
        Ok(Option::deserialize(deserializer)?.map(|Given(duration)| duration))
    }
}

impl Default for MirrorSection {
    fn default() -> Self {
        Self {
            of: Vec::new(),
            series: Vec::new(),
            public_series: Vec::new(),
            rounds: Vec::new(),
            token_file: None,
            interval: Duration::from_secs(1),
            call_timeout: Duration::from_secs(10),
            contact_timeout: None,
        }
    }
}

impl MirrorSection {
    /// The names of its series, whether they are public or not.
    pub(crate) fn all_series(&self) -> BTreeSet<&str> {
        self.series.iter().chain(&self.public_series).map(String::as_str).collect()
    }

    pub(crate) fn contact_timeouts(&self) -> ContactTimeouts {
        self.contact_timeout.map_or(CONTACT_TIMEOUTS, |time| ContactTimeouts { default: time, public: time })
    }

    /// The patterns of its rounds and series.
    pub(crate) fn patterns(&self) -> Vec<String> {
        let series = self.all_series().into_iter().filter_map(|series| series_pattern(series).ok());
        self.rounds.iter().cloned().chain(series).collect()
    }
}

/// The defaults in which a mirror differs from a node.
pub(super) fn defaults() -> Vec<Assignment> {
    let values = [
        // Even with the jitter, clients spread over new mirrors within a minute.
        ("limits.connection_age", "40s"),
        // The previous list is served meanwhile, and all mirrors copy a large one at the same time.
        ("readiness.new_round_grace", "10m"),
    ];
    values
        .map(|(path, value)| Assignment { path: path.to_owned(), value: value.into(), origin: Origin::Default })
        .into()
}
