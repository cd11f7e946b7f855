//! The type of `spec.mirrors`.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{PodTemplate, ResourcesSection, SilhouetteClusterSpec};

/// Mirrors of a cluster.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct MirrorsSection {
    /// Number of mirrors. Default: the operator starts one mirror, and leaves scaling to an autoscaler or to
    /// `kubectl scale deployment/NAME-mirror`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1000))]
    pub replicas: Option<u32>,
    /// Names of the series to serve to the callers that `access` allows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 107)), extend("x-kubernetes-list-type" = "atomic"))]
    #[x_kube(validation = (
        "self.all(name, name.matches('^[0-9A-Za-z]([-_./0-9A-Za-z]*[-_.0-9A-Za-z])?$'))",
        "must be names of series, such as blocklist, and not patterns"
    ))]
    pub series: Vec<String>,
    /// Names of the series to serve to anyone who reaches a mirror. The nodes still need credentials for them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 107)), extend("x-kubernetes-list-type" = "atomic"))]
    #[x_kube(validation = (
        "self.all(name, name.matches('^[0-9A-Za-z]([-_./0-9A-Za-z]*[-_.0-9A-Za-z])?$'))",
        "must be names of series, such as blocklist, and not patterns"
    ))]
    pub public_series: Vec<String>,
    /// Patterns of further rounds to serve to the callers that `access` allows, such as `levels-*`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 128)), extend("x-kubernetes-list-type" = "atomic"))]
    #[x_kube(validation = (
        "self.all(pattern, pattern.matches('^[-_./*0-9A-Za-z]+$'))",
        "must be patterns of round ids, such as levels-*"
    ))]
    pub rounds: Vec<String>,
    /// Origins of the pages that may make lookups on port 7604, such as `https://app.example`, or `*` for all. Default:
    /// browsers get no answers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 253)), extend("x-kubernetes-list-type" = "atomic"))]
    #[x_kube(validation = (
        "self.all(origin, origin == '*' || (origin.matches('^[a-z][-a-z]*://[]_.:0-9a-z[-]+$') && \
         !origin.matches('^http:.*:80$|^https:.*:443$')))",
        "must be origins such as https://app.example: in lower case, without a path, a final slash or a default port"
    ))]
    pub origins: Vec<String>,
    /// Additional host names and IP addresses in the certificate that the operator issues to mirrors. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 253)), extend("x-kubernetes-list-type" = "atomic"))]
    #[x_kube(validation = (
        "self.all(name, name.matches('^[-*.:0-9A-Za-z]+$'))",
        "mirrors.names must be host names and IP addresses, without ports"
    ))]
    pub names: Option<Vec<String>>,
    /// A Secret with the mirrors' `tls.crt` and `tls.key`, from any issuer. Default: with `tls.mode: Managed`, the operator
    /// issues a certificate for the names of the Service, and for `names`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: Option<String>,
    /// How long a mirror continues to serve while no node confirms its rounds and the revocations. Default: 60, and
    /// one day for public series.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 5, max = 604_800))]
    pub contact_timeout_seconds: Option<u32>,
    /// Memory and CPU of each mirror. Default: 2Gi and a request of 100m. An autoscaler measures CPU against the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resources: Option<ResourcesSection>,
    /// A partial `PodTemplateSpec`, merged over the mirrors' pod template. The cluster's `scheduling` and `podTemplate` do
    /// not apply to mirrors.
    #[serde(default, skip_serializing_if = "PodTemplate::is_empty")]
    pub pod_template: PodTemplate,
}

impl MirrorsSection {
    /// The names of all series that mirrors serve.
    pub fn all_series(&self) -> Vec<String> {
        [&*self.series, &self.public_series].concat()
    }
}

impl SilhouetteClusterSpec {
    /// The section `mirrors`, with the series of `lists` added to it.
    pub fn mirrors_with_lists(&self) -> Option<MirrorsSection> {
        let mut mirrors = self.mirrors.clone()?;
        for list in &self.lists {
            if list.public == Some(true) && !mirrors.public_series.contains(&list.name) {
                mirrors.series.retain(|series| *series != list.name);
                mirrors.public_series.push(list.name.clone());
            } else if !mirrors.all_series().contains(&list.name) {
                mirrors.series.push(list.name.clone());
            }
        }
        Some(mirrors)
    }
}
