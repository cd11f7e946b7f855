//! The issuer of the nodes' certificate: the operator's authority, or an external one that writes another Secret.

use std::{
    collections::BTreeSet,
    time::{Duration, SystemTime},
};

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt as _;
use silhouette_tls::{
    Authority, Certificate, ClusterName, Fingerprint, Identity, Issued, Revocations, is_revocation_list,
};

use super::{
    Error, Subject,
    bundle::{AUTHORITIES, Bundle, CERTIFICATE, KEY, read_authorities, text},
    hosts,
};
use crate::{api::TlsMode, labels, resources};

/// How long the operator's certificates are valid. They are renewed after two thirds of that time.
pub(super) const CERTIFICATE_LIFETIME: Duration = Duration::from_hours(90 * 24);

/// How long the operator's authorities are valid, and how long before they expire they are replaced.
pub(super) const AUTHORITY_LIFETIME: Duration = Duration::from_hours(10 * 365 * 24);
const AUTHORITY_RENEW_BEFORE: Duration = Duration::from_hours(365 * 24);

/// How far the clock of an issuer may be ahead of the operator's.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(5);

/// Who issues certificates.
pub(super) enum Source {
    /// The operator, with this authority.
    Managed { authority: Box<Authority>, text: String },
    /// A certificate from an external issuer.
    Issued {
        bundle: Bundle,
        /// Whether its Secret also has a revocation list, which nodes do not get.
        has_revocation_list: bool,
    },
}

impl Source {
    /// The source that the spec names, for nodes that have the `present` files. There may be none yet.
    ///
    /// # Errors
    /// [`Error::Invalid`] if nodes could not use its certificate, or if that would lock clients out.
    pub(super) async fn read(
        subject: &Subject<'_>,
        authority: Option<&Secret>,
        present: Option<&Bundle>,
    ) -> Result<Option<Self>, Error> {
        let tls = &subject.cluster.spec.tls;
        let name = match tls.mode {
            // While TLS is being disabled, nodes still need the existing authority.
            TlsMode::Managed | TlsMode::Disabled => return Ok(authority.and_then(Self::managed)),
            TlsMode::CertManager => resources::issued_secret(subject.name),
            TlsMode::Provided => tls.secret_name.clone().unwrap_or_default(),
        };
        let secret = subject.api::<Secret>().get_opt(&name).await.map_err(Error::of(format!("secret {name}")))?;
        let secret = secret.ok_or_else(|| Error::Invalid(format!("secret {name} does not exist yet")))?;
        let bundle = usable(subject, &secret, present);
        let bundle = bundle.map_err(|error| Error::Invalid(format!("secret {name} cannot be used: {error}")))?;
        let has_revocation_list =
            secret.data.as_ref().is_some_and(|data| data.keys().any(|name| is_revocation_list(name)))
                || text(&secret, AUTHORITIES).is_some_and(|text| text.contains("BEGIN X509 CRL"));
        Ok(Some(Self::Issued { bundle, has_revocation_list }))
    }

    /// `None` if the Secret is damaged: the operator then creates another authority.
    pub(super) fn managed(secret: &Secret) -> Option<Self> {
        let certificate = text(secret, CERTIFICATE)?;
        let authority = Authority::read(certificate, text(secret, KEY)?).ok()?;
        Some(Self::Managed { authority: Box::new(authority), text: certificate.to_owned() })
    }

    /// The authority of the next certificate.
    pub(super) fn issuer(&self, cluster: &ClusterName) -> Result<Fingerprint, Error> {
        match self {
            Self::Managed { authority, .. } => Ok(authority.certificate().fingerprint.clone()),
            Self::Issued { bundle, .. } => Ok(bundle.issuer(cluster)?),
        }
    }

    /// The authorities that nodes have to trust with it.
    pub(super) fn authorities(&self) -> Result<Vec<(Certificate, String)>, Error> {
        match self {
            Self::Managed { text, .. } => Ok(read_authorities(text)?),
            Self::Issued { bundle, .. } => Ok(bundle.authorities.clone()),
        }
    }

    pub(super) fn fingerprints(&self) -> BTreeSet<Fingerprint> {
        match self {
            Self::Managed { authority, .. } => [authority.certificate().fingerprint.clone()].into(),
            Self::Issued { bundle, .. } => bundle.fingerprints(),
        }
    }

    /// Whether this certificate should be replaced.
    pub(super) fn replaces(&self, present: &Certificate, subject: &Subject<'_>) -> Result<bool, Error> {
        match self {
            Self::Managed { .. } => {
                let names = |hosts: &[String]| hosts.iter().cloned().collect::<BTreeSet<_>>();
                let is_due = SystemTime::now() + CERTIFICATE_LIFETIME / 3 > present.not_after;
                Ok(is_due || names(&present.hosts) != names(&hosts::requested(subject.cluster)))
            }
            Self::Issued { bundle, .. } => Ok(bundle.leaf()?.fingerprint != present.fingerprint),
        }
    }

    /// The next certificate.
    pub(super) fn issue(&self, subject: &Subject<'_>) -> Result<Bundle, Error> {
        match self {
            Self::Managed { authority, .. } => {
                let identity = Identity::node(subject.cluster_name()?);
                let Issued { certificate, key } = authority.issue(
                    &identity,
                    &hosts::requested(subject.cluster),
                    &Authority::valid_for(CERTIFICATE_LIFETIME),
                )?;
                Ok(Bundle { certificate, key, authorities: self.authorities()?, node_hosts: BTreeSet::new() })
            }
            Self::Issued { bundle, .. } => Ok(bundle.clone()),
        }
    }

    /// The host that makes the next certificate that of a node, if it has no URI for that.
    pub(super) fn node_host(&self) -> Option<String> {
        match self {
            Self::Managed { .. } => None,
            Self::Issued { bundle, .. } => bundle.node_hosts.first().cloned(),
        }
    }
}

/// The files of an external issuer, if they can replace the `present` ones.
fn usable(subject: &Subject<'_>, secret: &Secret, present: Option<&Bundle>) -> Result<Bundle, Error> {
    let (mut bundle, cluster) = (Bundle::read(secret)?, subject.cluster_name()?);
    let leaf = bundle.leaf()?;
    if leaf.uris.iter().all(|uri| Identity::from_uri(uri).is_none()) {
        let listed = present.and_then(|present| bundle.node_host_among(&present.node_hosts));
        let host = listed.or_else(|| hosts::of_nodes(subject.cluster, &leaf.hosts));
        let node = Identity::node(cluster.clone());
        let problem = || format!("{CERTIFICATE} must name {node}, or a host with a domain and without a wildcard");
        bundle.node_hosts.insert(host.ok_or_else(|| Error::Invalid(problem()))?);
    }
    bundle.issuer(&cluster)?;
    if let Some(present) = present
        && present.certificate != bundle.certificate
        && let Some(problem) = lock_out(subject, present, &bundle)?
    {
        return Err(Error::Invalid(problem));
    }
    Ok(bundle)
}

/// Why clients that reach the nodes now could not with the next certificate.
fn lock_out(subject: &Subject<'_>, present: &Bundle, next: &Bundle) -> Result<Option<String>, Error> {
    let (cluster, now) = (subject.cluster_name()?, SystemTime::now());
    let (present, next) = (present.check(&cluster)?, next.check(&cluster)?);
    if present.first_to_end().not_after < now {
        // No client accepts it anymore.
        return Ok(None);
    }
    let chain = next.for_peers();
    let at = humantime::format_rfc3339_seconds;
    for (name, link) in chain.links() {
        if link.not_after < now {
            return Ok(Some(format!("{name} expired at {}", at(link.not_after))));
        } else if link.not_before > now + CLOCK_TOLERANCE {
            return Ok(Some(format!("{name} is not valid before {}", at(link.not_before))));
        }
    }
    let revoked: Revocations =
        subject.cluster.spec.tls.revoked.iter().filter_map(|entry| entry.0.parse().ok()).collect();
    if revoked.covers(&chain.credential()) {
        return Ok(Some(format!("tls.revoked covers {CERTIFICATE}")));
    }
    let lost = hosts::lost(subject.cluster, &present.certificate.hosts, &next.certificate.hosts);
    let advice = match subject.cluster.spec.tls.mode {
        TlsMode::Provided => "to give up a host of your own, list those that clients still use in tls.names",
        _ => "to give up a host, change tls.names, tls.certificateTemplate.omittedNames or network.advertisedAddress",
    };
    let lacks = || format!("{CERTIFICATE} lacks {}, which the nodes' certificate has; {advice}", lost.join(", "));
    Ok((!lost.is_empty()).then(lacks))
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
