//! The content of the Secret that nodes mount.

use std::time::SystemTime;

use k8s_openapi::api::core::v1::Secret;
use kube::api::ObjectMeta;
use silhouette_tls::ClusterName;

use super::{
    Error, Security, Subject,
    access::{Access, NodesSeen, Readers},
    bundle::{ACCESS, AUTHORITIES, Bundle, CERTIFICATE, KEY, KeyPair, text},
    objects,
    rules::Rules,
};

const CLIENTS_CERTIFICATE: &str = "clients.crt";
const CLIENTS_KEY: &str = "clients.key";

#[derive(Clone)]
pub(super) struct Files {
    pub(super) bundle: Bundle,
    pub(super) rules: Rules,
    /// The copy of `tls.clients`.
    pub(super) for_clients: Option<KeyPair>,
}

impl Files {
    /// `None` if nodes of this cluster could not use them.
    pub(super) fn read(secret: &Secret, cluster: &ClusterName) -> Option<Self> {
        let rules = Rules::read(text(secret, ACCESS)?)?;
        let bundle = Bundle { node_hosts: rules.node_hosts(), ..Bundle::read(secret).ok()? };
        bundle.issuer(cluster).ok()?;
        Some(Self { bundle, rules, for_clients: KeyPair::read(secret, CLIENTS_CERTIFICATE, CLIENTS_KEY) })
    }

    /// The Secret, if the files fit together: otherwise every node would refuse them.
    pub(super) fn into_secret(self, cluster: &ClusterName, metadata: ObjectMeta) -> Result<Secret, Error> {
        let Self { bundle, rules, for_clients } = self;
        bundle.issuer(cluster)?;
        let (authorities, access) = (bundle.authorities_text(), rules.with_node_hosts(&bundle.node_hosts).text()?);
        let mut files = vec![
            (CERTIFICATE, &*bundle.certificate),
            (KEY, &*bundle.key),
            (AUTHORITIES, &*authorities),
            (ACCESS, &*access),
        ];
        if let Some(KeyPair { certificate, key }) = &for_clients {
            files.extend([(CLIENTS_CERTIFICATE, certificate.as_str()), (CLIENTS_KEY, key.as_str())]);
        }
        Ok(objects::secret(metadata, files))
    }

    /// Whether both have the same rules and the same certificate for clients.
    pub(super) fn has_same_access(&self, other: &Self) -> bool {
        self.rules == other.rules && self.for_clients == other.for_clients
    }
}

impl Security {
    /// These files with the rights and the clients' certificate of the spec, and what is withheld from them.
    pub(super) async fn files_of_spec(
        &self,
        subject: &Subject<'_>,
        files: &Files,
        nodes: &NodesSeen,
    ) -> Result<(Files, Vec<String>), Error> {
        let (cluster, operator) = (subject.cluster_name()?, self.account(subject.client).await?.full_name());
        let credentials = files.bundle.check(&cluster)?;
        let readers = Readers {
            nodes,
            chain: credentials.for_peers(),
            node_hosts: &files.bundle.node_hosts,
            authorities: files.bundle.fingerprints(),
            revoked: files.rules.revoked(),
        };
        let mut access = Access::of(subject.cluster, &operator, &readers)?;
        let for_clients = match &subject.cluster.spec.tls.clients {
            Some(clients) => match read_for_clients(subject, &clients.secret_name, files).await {
                Err(Error::Invalid(problem)) => {
                    access.withheld.push(format!("tls.clients: secret {} {problem}", clients.secret_name));
                    files.for_clients.clone()
                }
                pair => Some(pair?),
            },
            None => None,
        };
        let rules = files.rules.with_access(&cluster, &access);
        Ok((Files { bundle: files.bundle.clone(), rules, for_clients }, access.withheld))
    }
}

/// The certificate in a user's Secret, if nodes could show it. [`Error::Invalid`] continues a sentence about the Secret.
async fn read_for_clients(subject: &Subject<'_>, name: &str, files: &Files) -> Result<KeyPair, Error> {
    let secret = subject.api::<Secret>().get_opt(name).await.map_err(Error::of(format!("secret {name}")))?;
    let secret = secret.ok_or_else(|| Error::Invalid("does not exist yet".to_owned()))?;
    let pair = KeyPair::read(&secret, CERTIFICATE, KEY);
    let pair = pair.ok_or_else(|| Error::Invalid(format!("needs {CERTIFICATE} and {KEY}")))?;
    let problem = match files.bundle.check_beside(&subject.cluster_name()?, &pair) {
        Ok(credentials) => credentials.for_clients().problem_at(SystemTime::now()),
        Err(error) => Some(error.to_string()),
    };
    problem.map_or(Ok(pair), |problem| Err(Error::Invalid(format!("cannot be used: {problem}"))))
}
