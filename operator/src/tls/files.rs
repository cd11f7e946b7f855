//! The content of the Secret that nodes mount.

use k8s_openapi::api::core::v1::Secret;
use kube::api::ObjectMeta;
use silhouette_tls::ClusterName;

use super::{
    Error, Security, Subject,
    access::{Access, NodesSeen, Readers},
    bundle::{ACCESS, AUTHORITIES, Bundle, CERTIFICATE, KEY, text},
    objects,
    rules::Rules,
};

#[derive(Clone)]
pub(super) struct Files {
    pub(super) bundle: Bundle,
    pub(super) rules: Rules,
}

impl Files {
    /// `None` if nodes of this cluster could not use them.
    pub(super) fn read(secret: &Secret, cluster: &ClusterName) -> Option<Self> {
        let rules = Rules::read(text(secret, ACCESS)?)?;
        let bundle = Bundle { node_hosts: rules.node_hosts(), ..Bundle::read(secret).ok()? };
        bundle.issuer(cluster).ok()?;
        Some(Self { bundle, rules })
    }

    /// The Secret, if the files fit together: otherwise every node would refuse them.
    pub(super) fn into_secret(self, cluster: &ClusterName, metadata: ObjectMeta) -> Result<Secret, Error> {
        let Self { bundle, rules } = self;
        bundle.issuer(cluster)?;
        let (authorities, access) = (bundle.authorities_text(), rules.with_node_hosts(&bundle.node_hosts).text()?);
        let files = [
            (CERTIFICATE, &*bundle.certificate),
            (KEY, &*bundle.key),
            (AUTHORITIES, &*authorities),
            (ACCESS, &*access),
        ];
        Ok(objects::secret(metadata, files))
    }
}

/// Whether the nodes may get entries that version 0.2 does not know. While their version is unknown, those that they
/// have stay, and a cluster without files starts with all.
pub(super) fn reads_new_entries(subject: &Subject<'_>, nodes: &NodesSeen, present: Option<&Files>) -> bool {
    let known = nodes.releases.read_new_entries(&subject.cluster.spec.image.name);
    known.unwrap_or_else(|| present.is_none_or(|files| files.rules.has_new_entries()))
}

impl Security {
    /// The rules of these files with the rights of the spec, and what is withheld from them.
    pub(super) async fn rules_of_spec(
        &self,
        subject: &Subject<'_>,
        files: &Files,
        nodes: &NodesSeen,
        read_new_entries: bool,
    ) -> Result<(Rules, Vec<String>), Error> {
        let (cluster, operator) = (subject.cluster_name()?, self.account(subject.client).await?.full_name());
        let credentials = files.bundle.check(&cluster)?;
        let (authorities, revoked) = (files.bundle.fingerprints(), files.rules.revoked());
        let readers = Readers { nodes, read_new_entries, chain: credentials.for_peers(), authorities, revoked };
        let access = Access::of(subject.cluster, &operator, &readers)?;
        Ok((files.rules.with_access(&cluster, &access), access.withheld))
    }
}
