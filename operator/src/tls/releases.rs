//! Finds out which releases read a cluster's files. Nodes refuse a file with entries that they do not know.

use std::collections::BTreeMap;

use silhouette_proto::{Feature, LATEST_VERSION};

use super::credentials::{Outcome, Reply};
use crate::labels;

/// The earlier releases with TLS, and the latest cluster version of each.
const EARLIER_RELEASES: [(&str, u32); 3] = [("0.2", 3), ("0.3", 4), ("0.4", 5)];

/// What the nodes have said about their images.
#[derive(Debug, Clone, Default)]
pub(super) struct Releases {
    /// The latest cluster version of each image of a pod; `None` if no node with it has answered yet.
    versions: BTreeMap<String, Option<u32>>,
}

impl Releases {
    /// Takes in the replies of all pods. What is known about an image stays while its nodes are silent.
    pub(super) fn learn(&mut self, replies: &[Reply]) {
        self.versions.retain(|image, _| replies.iter().any(|reply| reply.image == *image));
        for Reply { image, outcome } in replies {
            let version = self.versions.entry(image.clone()).or_default();
            if let Outcome::Answered { latest_cluster_version, .. } = outcome {
                *version = Some(*latest_cluster_version);
            }
        }
    }

    /// Whether all nodes have a feature, including those that will start from the image of the spec. `None` if that is
    /// not known yet.
    pub(super) fn support(&self, feature: Feature, image_of_spec: &str) -> Option<bool> {
        let version =
            |image: &str| self.versions.get(image).copied().flatten().unwrap_or_else(|| version_by_tag(image));
        if !self.versions.keys().map(String::as_str).chain([image_of_spec]).all(|image| feature.is_in(version(image))) {
            return Some(false);
        }
        // Without pods, as during hibernation, no node has shown its version.
        (!self.versions.is_empty() && self.versions.values().all(Option::is_some)).then_some(true)
    }
}

/// The latest cluster version of an image, going by its tag.
fn version_by_tag(image: &str) -> u32 {
    let tag = format!("{}.", labels::version(image).unwrap_or_default().trim_start_matches('v'));
    let release = EARLIER_RELEASES.into_iter().find(|(release, _)| tag.starts_with(&format!("{release}.")));
    release.map_or(LATEST_VERSION, |(_, version)| version)
}

#[cfg(test)]
mod tests {
    use silhouette_tls::Fingerprint;

    use super::*;

    fn reply(image: &str, version: Option<u32>) -> Reply {
        let answered = |latest_cluster_version| Outcome::Answered {
            latest_cluster_version,
            certificate: Fingerprint::parse("ab"),
        };
        Reply { image: image.to_owned(), outcome: version.map_or(Outcome::Silent, answered) }
    }

    #[test]
    fn new_rules_are_withheld_while_any_node_runs_0_2() {
        let mut releases = Releases::default();
        for old in [Some(3), None] {
            releases.learn(&[reply("s:new", Some(4)), reply("s:old", old)]);
            assert_eq!(releases.support(Feature::ExtendedAccessRules, "s:new"), Some(false));
        }
        releases.learn(&[reply("s:new", Some(4)), reply("s:new", None)]);
        assert_eq!(releases.support(Feature::ExtendedAccessRules, "s:new"), Some(true));
    }

    #[test]
    fn a_tag_counts_until_a_node_has_answered() {
        let mut releases = Releases::default();
        assert_eq!(releases.support(Feature::ExtendedAccessRules, "s:0.2.0"), Some(false));
        assert_eq!(releases.support(Feature::ExtendedAccessRules, "s:0.20.0"), None, "no node has answered");
        assert_eq!(releases.support(Feature::Mirrors, "s:0.3.1"), Some(false));
        releases.learn(&[reply("s:0.2.7", Some(4))]);
        assert_eq!(releases.support(Feature::ExtendedAccessRules, "s:0.2.7"), Some(true));
        assert_eq!(
            releases.support(Feature::ExtendedAccessRules, "s:v0.2.0"),
            Some(false),
            "the cluster is about to go back"
        );
        releases.learn(&[reply("s:other", None)]);
        assert_eq!(releases.support(Feature::ExtendedAccessRules, "s:other"), None);
    }
}
