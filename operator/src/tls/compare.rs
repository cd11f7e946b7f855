//! Compares the existing certificates and access rules with the spec.

use std::{
    cmp::Reverse,
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};

use k8s_openapi::{api::core::v1::Secret, jiff::Timestamp};
use kube::{Client, ResourceExt as _};
use silhouette_tls::{Certificate, TokenKey};

use super::{
    CacheEntry, Credentials, Error, Security, Subject, Survey,
    access::NodesSeen,
    bundle::{AUTHORITIES, Bundle},
    credentials::signing_key,
    files::Files,
    objects::Objects,
    request,
    source::{Source, lacks_authority},
};
use crate::{
    api::{SilhouetteCluster, TlsMode},
    ids::ResourceVersion,
    labels,
    observed::{FilesSeen, SourceSeen, TlsSeen, Validity},
};

/// How long clients outside have to learn of a new authority, unless the spec says otherwise.
const CLIENT_GRACE_SECONDS: u32 = 7 * 24 * 3600;

/// That time ends this long before the nodes' certificate does, since the next one takes minutes to reach them.
const DELIVERY_MARGIN: Duration = Duration::from_mins(15);

impl Security {
    /// Observes the certificates of a cluster, without its pods. `has_tls_pods` says whether some were created with
    /// TLS: without them and without TLS in the spec, nothing is read. A result that is younger than `max_age` is
    /// reused.
    pub async fn observe(
        &self,
        client: &Client,
        cluster: &SilhouetteCluster,
        has_tls_pods: bool,
        survey: &Survey<'_>,
        max_age: Duration,
    ) -> Result<TlsSeen, Error> {
        let subject = Subject::new(client, cluster);
        if cluster.spec.tls.mode == TlsMode::Disabled && !has_tls_pods {
            self.forget(subject.namespace, subject.name);
            return Ok(TlsSeen::default());
        }
        let (spec_version, max_age) = (Some(subject.spec_version()), max_age.min(self.0.key_source.interval));
        let mut nodes = match self.cached(&subject) {
            Some(entry) if entry.spec_version == spec_version && entry.at.elapsed() < max_age => return Ok(entry.seen),
            entry => entry.map_or_default(|entry| entry.nodes),
        };
        let (seen, credentials) = self.read(&subject, survey, &mut nodes).await?;
        let entry = CacheEntry { at: Instant::now(), spec_version, seen: seen.clone(), credentials, nodes };
        self.0.clusters.lock().insert((subject.namespace.to_owned(), subject.name.to_owned()), entry);
        Ok(seen)
    }

    async fn read(
        &self,
        subject: &Subject<'_>,
        survey: &Survey<'_>,
        nodes: &mut NodesSeen,
    ) -> Result<(TlsSeen, Option<Arc<Credentials>>), Error> {
        let (mode, cluster) = (subject.cluster.spec.tls.mode, subject.cluster_name()?);
        let objects = Objects::read(subject).await?;
        let request = if mode == TlsMode::CertManager { Some(request::observe(subject).await?) } else { None };
        let mut seen = TlsSeen {
            version: objects.files.as_ref().and_then(Secret::resource_version).map(ResourceVersion),
            lacks_authority: mode == TlsMode::Managed && lacks_authority(subject, objects.authority.as_ref()),
            lacks_request: request.as_ref().is_some_and(|request| !request.is_current),
            lacks_metadata: !objects.is_metadata_current(subject)?,
            has_grants: !subject.cluster.spec.access.is_empty() || !subject.cluster.spec.lists.is_empty(),
            ..TlsSeen::default()
        };
        let files = objects.files.as_ref().and_then(|secret| Files::read(secret, &cluster));
        let mut credentials = None;
        if let (Some(secret), Some(files)) = (&objects.files, &files) {
            let key = objects.signing_key.as_ref().and_then(signing_key);
            let (chosen, replies) = self.choose_credentials(subject, &files.bundle, key.as_ref(), survey).await?;
            credentials = Some(chosen);
            nodes.learn(replies);
            self.compare_keys(subject, files, key.as_ref(), &mut seen).await?;
            self.compare_files(subject, secret, files, nodes, &mut seen).await?;
            let published = objects.trust.as_ref().and_then(|map| map.data.as_ref()?.get(AUTHORITIES));
            seen.is_trust_published = published == Some(&files.bundle.authorities_text());
        }
        let present = files.as_ref().map(|files| &files.bundle);
        match Source::read(subject, objects.authority.as_ref(), present).await {
            Ok(Some(source)) => compare_source(subject, &source, present, &mut seen)?,
            Ok(None) => {}
            // Nodes keep their current files until it is repaired.
            Err(Error::Invalid(problem)) => seen.problem = Some(problem),
            Err(error) => return Err(error),
        }
        if let Some(refusal) = request.filter(|request| request.is_current).and_then(|request| request.refusal) {
            seen.problem = Some(format!("cert-manager does not issue the certificate {}: {refusal}", subject.name));
            seen.is_request_refused = true;
        }
        Ok((seen, credentials))
    }

    async fn compare_keys(
        &self,
        subject: &Subject<'_>,
        files: &Files,
        own: Option<&TokenKey>,
        seen: &mut TlsSeen,
    ) -> Result<(), Error> {
        let keys = self.keys(subject.client).await;
        seen.lacks_keys = match own {
            Some(own) => files.rules.clone().with_keys(&keys, own)? != files.rules,
            None => true,
        };
        seen.keys_problem = keys.problem;
        Ok(())
    }

    async fn compare_files(
        &self,
        subject: &Subject<'_>,
        secret: &Secret,
        files: &Files,
        nodes: &NodesSeen,
        seen: &mut TlsSeen,
    ) -> Result<(), Error> {
        let (Files { bundle, rules, .. }, cluster) = (files, subject.cluster_name()?);
        let mut are_rules_current = true;
        // While TLS is being disabled, the existing rules stay in force.
        if subject.cluster.spec.tls.mode != TlsMode::Disabled {
            let (desired, withheld) = self.files_of_spec(subject, files, nodes).await?;
            (are_rules_current, seen.withheld) = (desired.has_same_access(files), withheld);
        }
        let credentials = bundle.check(&cluster)?;
        // An intermediate of a year may be overdue while a certificate of a day, which ends before it, is not.
        let renew_before = request::renew_before(subject.cluster);
        let validity = |link: &Certificate| validity(link, renew_before.filter(|_| *link == credentials.certificate));
        let links = credentials.for_peers().links().map(|(_, link)| link);
        let first =
            links.min_by_key(|link| (Reverse(validity(link)), link.not_after)).unwrap_or(&credentials.certificate);
        seen.expiring_issuer = (*first != credentials.certificate).then(|| first.subject.clone());
        seen.node_hosts.clone_from(&bundle.node_hosts);
        seen.node_host = bundle.node_host_among(&bundle.node_hosts);
        seen.rules_digest = rules.digest()?;
        seen.files = Some(FilesSeen {
            certificate: credentials.certificate.fingerprint.clone(),
            issuer: bundle.issuer(&cluster)?,
            authorities: bundle.fingerprints(),
            expires: first.not_after.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs(),
            validity: validity(first),
            is_client_grace_over: is_client_grace_over(subject, secret, credentials.first_to_end()),
            accepts_plaintext: rules.accepts_plaintext(),
            are_rules_current,
        });
        Ok(())
    }
}

/// If the issuer was asked to renew the certificate only `renew_before` its end, it gets half of that time to do so.
fn validity(certificate: &Certificate, renew_before: Option<Duration>) -> Validity {
    match SystemTime::now() {
        now if certificate.not_after < now => Validity::Expired,
        now if renew_before.is_some_and(|before| now + before / 2 < certificate.not_after) => Validity::Valid,
        now if certificate.life().ends_soon(now) => Validity::Expiring,
        _ => Validity::Valid,
    }
}

/// What a source offers to nodes with these files.
fn compare_source(
    subject: &Subject<'_>,
    source: &Source,
    present: Option<&Bundle>,
    seen: &mut TlsSeen,
) -> Result<(), Error> {
    let is_due = match present {
        Some(present) => source.replaces(&present.leaf()?, subject)?,
        None => true,
    };
    let cluster = subject.cluster_name()?;
    let issuer = source.issuer(&cluster)?;
    if let Some(files) = &mut seen.files
        && present.is_some_and(|present| present.is_verified_by(&issuer, &cluster))
    {
        files.issuer.clone_from(&issuer);
    }
    seen.source = Some(SourceSeen { issuer, authorities: source.fingerprints(), is_due });
    seen.next_node_host = source.node_host();
    if matches!(source, Source::Issued { has_revocation_list: true, .. }) {
        let advice = "nodes do not get the revocation list in the certificate's Secret; use tls.revoked instead";
        seen.withheld.push(advice.to_owned());
    }
    Ok(())
}

fn is_client_grace_over(subject: &Subject<'_>, secret: &Secret, first_to_end: &Certificate) -> bool {
    if first_to_end.not_after < SystemTime::now() + DELIVERY_MARGIN {
        return true;
    }
    let changed = secret.annotations().get(labels::TRUST_CHANGED).and_then(|time| time.parse::<Timestamp>().ok());
    let grace = subject.cluster.spec.tls.client_grace_seconds.unwrap_or(CLIENT_GRACE_SECONDS);
    changed.is_none_or(|changed| Timestamp::now().duration_since(changed).as_secs() >= i64::from(grace))
}
