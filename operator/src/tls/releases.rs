//! Finds out whether nodes of version 0.2 read a cluster's files. They refuse a file with entries that they do not know.

use std::collections::BTreeMap;

use silhouette_proto::Feature;

use super::credentials::{Outcome, Reply};
use crate::labels;

/// What the nodes have said about their images.
#[derive(Debug, Clone, Default)]
pub(super) struct Releases {
    /// Whether each image of a pod is of version 0.2; `None` if no node with it has answered yet.
    is_old: BTreeMap<String, Option<bool>>,
}

impl Releases {
    /// Takes in the replies of all pods. What is known about an image stays while its nodes are silent.
    pub(super) fn learn(&mut self, replies: &[Reply]) {
        self.is_old.retain(|image, _| replies.iter().any(|reply| reply.image == *image));
        for Reply { image, outcome } in replies {
            let is_old = self.is_old.entry(image.clone()).or_default();
            if let Outcome::Answered { latest_cluster_version, .. } = outcome {
                *is_old = Some(!Feature::ExtendedAccessRules.is_in(*latest_cluster_version));
            }
        }
    }

    /// Whether all nodes read the entries that came after version 0.2, including those that will start from the image
    /// of the spec. `None` if that is not known yet.
    pub(super) fn read_new_entries(&self, image_of_spec: &str) -> Option<bool> {
        let is_old = |image: &str| self.is_old.get(image).copied().flatten().unwrap_or_else(|| has_tag_of_0_2(image));
        if is_old(image_of_spec) || self.is_old.keys().any(|image| is_old(image)) {
            return Some(false);
        }
        // Without pods, as during hibernation, no node has shown its version.
        (!self.is_old.is_empty() && self.is_old.values().all(Option::is_some)).then_some(true)
    }
}

fn has_tag_of_0_2(image: &str) -> bool {
    labels::version(image).is_some_and(|tag| {
        let tag = tag.trim_start_matches('v');
        tag == "0.2" || tag.starts_with("0.2.")
    })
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
    fn one_old_node_is_enough_also_while_it_restarts() {
        let mut releases = Releases::default();
        for old in [Some(3), None] {
            releases.learn(&[reply("s:new", Some(4)), reply("s:old", old)]);
            assert_eq!(releases.read_new_entries("s:new"), Some(false));
        }
        releases.learn(&[reply("s:new", Some(4)), reply("s:new", None)]);
        assert_eq!(releases.read_new_entries("s:new"), Some(true));
    }

    #[test]
    fn a_tag_counts_until_a_node_has_answered() {
        let mut releases = Releases::default();
        assert_eq!(releases.read_new_entries("s:0.2.0"), Some(false));
        assert_eq!(releases.read_new_entries("s:0.20.0"), None, "no node has answered");
        releases.learn(&[reply("s:0.2.7", Some(4))]);
        assert_eq!(releases.read_new_entries("s:0.2.7"), Some(true));
        assert_eq!(releases.read_new_entries("s:v0.2.0"), Some(false), "the cluster is about to go back");
        releases.learn(&[reply("s:other", None)]);
        assert_eq!(releases.read_new_entries("s:other"), None);
    }
}
