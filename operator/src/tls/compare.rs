//! Compares the existing certificates and access rules with the spec.

use std::{
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};

use k8s_openapi::{
    api::core::v1::{ConfigMap, Secret},
    jiff::Timestamp,
};
use kube::{Client, ResourceExt as _};
use silhouette_tls::Policy;

use super::{
    CacheEntry, Credentials, Error, Security, Subject,
    bundle::{ACCESS, AUTHORITIES, Bundle, text},
    request, rules,
    source::Source,
};
use crate::{
    api::{SilhouetteCluster, TlsMode},
    ids::ResourceVersion,
    labels,
    observed::{FilesSeen, SourceSeen, TlsSeen, Validity},
    resources,
};

/// How long before it expires a certificate is reported: it should have been renewed ten days before.
const EXPIRY_WARNING: Duration = Duration::from_hours(20 * 24);

/// How long clients outside have to learn of a new authority, unless the spec says otherwise.
const CLIENT_GRACE_SECONDS: u32 = 7 * 24 * 3600;

impl Security {
    /// Observes the certificates of a cluster, without its pods. `has_tls_pods` says whether some were created with
    /// TLS: without them and without TLS in the spec, nothing is read. A result that is younger than `max_age` is
    /// reused.
    pub async fn observe(
        &self,
        client: &Client,
        cluster: &SilhouetteCluster,
        has_tls_pods: bool,
        max_age: Duration,
    ) -> Result<TlsSeen, Error> {
        let subject = Subject::new(client, cluster);
        if cluster.spec.tls.mode == TlsMode::Disabled && !has_tls_pods {
            self.forget(subject.namespace, subject.name);
            return Ok(TlsSeen::default());
        }
        let key = (subject.namespace.to_owned(), subject.name.to_owned());
        let spec_version = (cluster.metadata.generation, subject.rotation().cloned());
        let entry = self.0.clusters.lock().get(&key).cloned();
        if let Some(entry) =
            entry.as_ref().filter(|entry| entry.spec_version == spec_version && entry.at.elapsed() < max_age)
        {
            return Ok(entry.seen.clone());
        }
        let last = entry.and_then(|entry| entry.credentials);
        let (seen, credentials) = self.read(&subject, last).await?;
        let entry = CacheEntry { at: Instant::now(), spec_version, seen: seen.clone(), credentials };
        self.0.clusters.lock().insert(key, entry);
        Ok(seen)
    }

    async fn read(
        &self,
        subject: &Subject<'_>,
        last: Option<Arc<Credentials>>,
    ) -> Result<(TlsSeen, Option<Arc<Credentials>>), Error> {
        let mut seen = TlsSeen::default();
        let uses_cert_manager = subject.cluster.spec.tls.mode == TlsMode::CertManager;
        seen.lacks_request = uses_cert_manager && !request::is_current(subject).await?;
        let source = match Source::read(subject).await {
            // Nodes keep their current files until it is repaired.
            Err(Error::Invalid(problem)) => {
                seen.problem = Some(problem);
                None
            }
            source => {
                let (source, lacks_authority) = source?;
                seen.lacks_authority = lacks_authority;
                source
            }
        };
        let Some(secret) = subject.own::<Secret>(&resources::tls_secret(subject.name)).await? else {
            seen.source = source.map(|source| source_seen(&source, None, subject)).transpose()?;
            return Ok((seen, None));
        };
        seen.version = secret.resource_version().map(ResourceVersion);
        let files = self.files(subject, &secret).await?;
        let present = files.as_ref().map(|(bundle, _)| bundle);
        seen.source = source.map(|source| source_seen(&source, present, subject)).transpose()?;
        let Some((bundle, files)) = files else { return Ok((seen, None)) };
        let published = subject.own::<ConfigMap>(&resources::trust_config_map(subject.name)).await?;
        let published = published.and_then(|map| map.data?.remove(AUTHORITIES));
        let authorities = bundle.authorities_text();
        seen.is_trust_published = published.as_ref() == Some(&authorities);
        seen.files = Some(files);
        let credentials = self.credentials_for(subject.client, &subject.cluster_name()?, &authorities, last).await?;
        Ok((seen, Some(credentials)))
    }

    /// The files of the Secret that nodes mount. `None` if nodes could not use them.
    async fn files(&self, subject: &Subject<'_>, secret: &Secret) -> Result<Option<(Bundle, FilesSeen)>, Error> {
        let Ok(bundle) = Bundle::read(secret) else { return Ok(None) };
        let (Ok(issuer), Ok(certificate)) = (bundle.issuer(&subject.cluster_name()?), bundle.leaf()) else {
            return Ok(None);
        };
        let access = text(secret, ACCESS).unwrap_or_default();
        let Ok(policy) = Policy::read(access.as_bytes()) else { return Ok(None) };
        let accepts_plaintext = policy.accepts_plaintext();
        // While TLS is being disabled, the existing rules stay in force.
        let is_disabling = subject.cluster.spec.tls.mode == TlsMode::Disabled;
        let are_rules_current = is_disabling || self.rules(subject, accepts_plaintext).await? == access;
        let now = SystemTime::now();
        let validity = match certificate.not_after {
            end if end < now => Validity::Expired,
            end if end < now + EXPIRY_WARNING => Validity::Expiring,
            _ => Validity::Valid,
        };
        let files = FilesSeen {
            issuer,
            authorities: bundle.fingerprints(),
            expires: certificate.not_after.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs(),
            validity,
            is_client_grace_over: is_client_grace_over(subject, secret),
            accepts_plaintext,
            are_rules_current,
            certificate: certificate.fingerprint,
        };
        Ok(Some((bundle, files)))
    }

    /// The access rules of the spec.
    pub(super) async fn rules(&self, subject: &Subject<'_>, accepts_plaintext: bool) -> Result<String, Error> {
        let keys = self.keys(subject.client).await?;
        let operator = self.account(subject.client).await?.full_name();
        let access = &subject.cluster.spec.access;
        rules::render(&subject.cluster_name()?, subject.namespace, accepts_plaintext, &keys, &operator, access)
    }
}

/// What a source offers to nodes with these files.
fn source_seen(source: &Source, present: Option<&Bundle>, subject: &Subject<'_>) -> Result<SourceSeen, Error> {
    let is_due = match present {
        Some(present) => source.replaces(&present.leaf()?, subject)?,
        None => true,
    };
    Ok(SourceSeen { issuer: source.issuer(&subject.cluster_name()?)?, authorities: source.fingerprints(), is_due })
}

fn is_client_grace_over(subject: &Subject<'_>, secret: &Secret) -> bool {
    let changed = secret.annotations().get(labels::TRUST_CHANGED).and_then(|time| time.parse::<Timestamp>().ok());
    let grace = subject.cluster.spec.tls.client_grace_seconds.unwrap_or(CLIENT_GRACE_SECONDS);
    changed.is_none_or(|changed| Timestamp::now().duration_since(changed).as_secs() >= i64::from(grace))
}
