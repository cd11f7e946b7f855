//! The issuer of the nodes' certificate: the operator's authority, or an external one that writes another Secret.

use std::{
    collections::BTreeSet,
    net::IpAddr,
    time::{Duration, SystemTime},
};

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt as _;
use silhouette_tls::{Authority, Certificate, ClusterName, Fingerprint, Identity, Issued};

use super::{
    Error, Subject,
    bundle::{Bundle, CERTIFICATE, KEY, read_authorities, text},
};
use crate::{api::TlsMode, desired::MAX_VOTERS, labels, resources};

/// How long the operator's certificates are valid. They are renewed after two thirds of that time.
const CERTIFICATE_LIFETIME: Duration = Duration::from_hours(90 * 24);

/// How long the operator's authorities are valid, and how long before they expire they are replaced.
pub(super) const AUTHORITY_LIFETIME: Duration = Duration::from_hours(10 * 365 * 24);
const AUTHORITY_RENEW_BEFORE: Duration = Duration::from_hours(365 * 24);

/// Who issues certificates.
pub(super) enum Source {
    /// The operator, with this authority.
    Managed { authority: Box<Authority>, text: String },
    /// A certificate from an external issuer.
    Issued(Bundle),
}

impl Source {
    /// The source that the spec names, and whether the operator has to create an authority. There may be no source yet.
    pub(super) async fn read(subject: &Subject<'_>) -> Result<(Option<Self>, bool), Error> {
        let tls = &subject.cluster.spec.tls;
        let name = match tls.mode {
            // While TLS is being disabled, nodes still need the existing authority.
            TlsMode::Managed | TlsMode::Disabled => {
                let secret = subject.own::<Secret>(&resources::authority_secret(subject.name)).await?;
                let lacks_authority = tls.mode == TlsMode::Managed && lacks_authority(subject, secret.as_ref());
                return Ok((secret.as_ref().and_then(Self::managed), lacks_authority));
            }
            TlsMode::CertManager => resources::issued_secret(subject.name),
            TlsMode::Provided => tls.secret_name.clone().unwrap_or_default(),
        };
        let secret = subject.api::<Secret>().get_opt(&name).await.map_err(Error::of(format!("secret {name}")))?;
        let secret = secret.ok_or_else(|| Error::Invalid(format!("secret {name} does not exist yet")))?;
        let unusable = |error| Error::Invalid(format!("secret {name} cannot be used: {error}"));
        let bundle = Bundle::read(&secret).map_err(unusable)?;
        bundle.issuer(&subject.cluster_name()?).map_err(unusable)?;
        Ok((Some(Self::Issued(bundle)), false))
    }

    /// `None` if the Secret is damaged: the operator then creates another authority.
    fn managed(secret: &Secret) -> Option<Self> {
        let certificate = text(secret, CERTIFICATE)?;
        let authority = Authority::read(certificate, text(secret, KEY)?).ok()?;
        Some(Self::Managed { authority: Box::new(authority), text: certificate.to_owned() })
    }

    /// The authority of the next certificate.
    pub(super) fn issuer(&self, cluster: &ClusterName) -> Result<Fingerprint, Error> {
        match self {
            Self::Managed { authority, .. } => Ok(authority.certificate().fingerprint.clone()),
            Self::Issued(bundle) => Ok(bundle.issuer(cluster)?),
        }
    }

    /// The authorities that nodes have to trust with it.
    pub(super) fn authorities(&self) -> Result<Vec<(Certificate, String)>, Error> {
        match self {
            Self::Managed { text, .. } => Ok(read_authorities(text)?),
            Self::Issued(bundle) => Ok(bundle.authorities.clone()),
        }
    }

    pub(super) fn fingerprints(&self) -> BTreeSet<Fingerprint> {
        match self {
            Self::Managed { authority, .. } => [authority.certificate().fingerprint.clone()].into(),
            Self::Issued(bundle) => bundle.fingerprints(),
        }
    }

    /// Whether this certificate should be replaced.
    pub(super) fn replaces(&self, present: &Certificate, subject: &Subject<'_>) -> Result<bool, Error> {
        match self {
            Self::Managed { .. } => {
                let names = |hosts: &[String]| hosts.iter().cloned().collect::<BTreeSet<_>>();
                let is_due = SystemTime::now() + CERTIFICATE_LIFETIME / 3 > present.not_after;
                Ok(is_due || names(&present.hosts) != names(&hosts(subject)))
            }
            Self::Issued(bundle) => Ok(bundle.leaf()?.fingerprint != present.fingerprint),
        }
    }

    /// The next certificate.
    pub(super) fn issue(&self, subject: &Subject<'_>) -> Result<Bundle, Error> {
        match self {
            Self::Managed { authority, .. } => {
                let identity = Identity::node(subject.cluster_name()?);
                let Issued { certificate, key } =
                    authority.issue(&identity, &hosts(subject), &Authority::valid_for(CERTIFICATE_LIFETIME))?;
                Ok(Bundle { certificate, key, authorities: self.authorities()? })
            }
            Self::Issued(Bundle { certificate, key, authorities }) => {
                Ok(Bundle { certificate: certificate.clone(), key: key.clone(), authorities: authorities.clone() })
            }
        }
    }
}

/// Whether the operator has to create an authority: there is none that can be used, it expires within a year, or the
/// resource asks for another one.
pub(super) fn lacks_authority(subject: &Subject<'_>, present: Option<&Secret>) -> bool {
    let Some(present) = present else { return true };
    let Some(Source::Managed { authority, .. }) = Source::managed(present) else { return true };
    let is_expiring = SystemTime::now() + AUTHORITY_RENEW_BEFORE > authority.certificate().not_after;
    let is_requested =
        subject.rotation().is_some_and(|value| present.annotations().get(labels::ROTATE_CA) != Some(value));
    is_expiring || is_requested
}

/// The names by which clients and nodes reach the nodes: those of the Services, and for tunnels and commands in a pod
/// the local ones. `cluster.local` is the default domain of a Kubernetes cluster.
pub(super) fn hosts(subject: &Subject<'_>) -> Vec<String> {
    let (name, namespace) = (subject.name, subject.namespace);
    let headless = resources::headless_service(name);
    let mut hosts = Vec::new();
    for service in
        [resources::main(name), resources::retrieval_service(name), headless.clone(), format!("*.{headless}")]
    {
        // Clients refuse a certificate with a wildcard directly below a top-level name.
        if !service.starts_with('*') {
            hosts.push(service.clone());
        }
        hosts.extend(["", ".svc", ".svc.cluster.local"].map(|domain| format!("{service}.{namespace}{domain}")));
    }
    hosts.extend(["localhost", "127.0.0.1", "::1"].map(str::to_owned));
    // For the largest cluster, so that new pods need no new certificate.
    hosts.extend((0..MAX_VOTERS).filter_map(|ordinal| {
        let address = subject.cluster.spec.network.as_ref()?.advertised(&format!("{name}-{ordinal}"))?;
        Some(address.rsplit_once(':')?.0.to_owned())
    }));
    for other in &subject.cluster.spec.tls.names {
        // As certificates show addresses: otherwise each comparison would find a difference.
        let other = other.parse::<IpAddr>().map_or_else(|_| other.clone(), |address| address.to_string());
        if !hosts.contains(&other) {
            hosts.push(other);
        }
    }
    hosts
}
