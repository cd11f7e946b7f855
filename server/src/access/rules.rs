//! The rules in force at one moment, which say who is at the other end of a connection and who makes a call.

use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::SystemTime};

use http::{HeaderMap, HeaderValue, header::AUTHORIZATION};
use parking_lot::Mutex;
use silhouette_tls::{
    Certificate, CertificateDer, Credential, Denied, Grant, NamePattern, Revocations, Rights, Role, Subject,
};
use tokio_util::sync::CancellationToken;

use super::{
    Facts,
    files::AccessFiles,
    principal::{FORWARDED, Principal},
};
use crate::error::ApiError;

/// How a connection is protected, and by whom it was opened.
#[derive(Debug, Clone, Default)]
pub(crate) enum Protection {
    #[default]
    Plaintext,
    Tls(Option<Arc<RemoteCertificate>>),
}

/// The certificate of the other end of a connection, which was trusted when the connection began.
#[derive(Debug)]
pub(crate) struct RemoteCertificate {
    chain: Vec<CertificateDer<'static>>,
    leaf: Certificate,
    since: SystemTime,
    /// Its standing under the rules of a generation.
    judged: Mutex<Option<(u64, Standing)>>,
    /// Cancelled once it is no longer accepted.
    distrusted: CancellationToken,
}

impl RemoteCertificate {
    /// `None` if the chain is empty or cannot be parsed.
    pub(super) fn new(chain: &[CertificateDer<'_>], since: SystemTime, distrusted: CancellationToken) -> Option<Self> {
        let leaf = Certificate::parse(chain.first()?)?;
        let chain = chain.iter().map(|certificate| certificate.clone().into_owned()).collect();
        Some(Self { chain, leaf, since, judged: Mutex::default(), distrusted })
    }
}

/// Whether a certificate is accepted.
#[derive(Debug, Clone)]
pub(super) enum Standing {
    Accepted {
        credential: Arc<Credential>,
        is_node: bool,
    },
    Revoked,
    /// Its authority was removed.
    Distrusted,
}

/// What a call shows of its caller.
#[derive(Debug, Clone)]
pub(super) struct Presented {
    pub(super) protection: Protection,
    address: Option<SocketAddr>,
    authorization: Option<HeaderValue>,
    is_forwarded: bool,
    /// Whether the call is part of a lookup, which a grant may allow to anyone. So is a download, if some are public.
    pub(super) is_lookup: bool,
    /// The grant for a mirror's `--public-series`.
    pub(super) public_series: Option<Arc<Grant>>,
    /// Whose call it is, according to the node that has forwarded it.
    on_behalf_of: Option<Principal>,
}

impl Presented {
    pub(super) fn read(protection: &Protection, address: Option<SocketAddr>, headers: &HeaderMap) -> Self {
        Self {
            protection: protection.clone(),
            address,
            authorization: headers.get(AUTHORIZATION).cloned(),
            is_forwarded: headers.contains_key(FORWARDED),
            is_lookup: false,
            public_series: None,
            on_behalf_of: Principal::from_headers(headers),
        }
    }
}

/// A node's files, together with the revocations that its cluster has replicated.
#[derive(Debug)]
pub(super) struct Rules {
    /// Grows with each change.
    pub(super) generation: u64,
    pub(super) files: Arc<AccessFiles>,
    pub(super) replicated: Arc<Replicated>,
    /// Whether they revoke this node's own certificate.
    pub(super) revokes_self: bool,
}

/// What the replicated state adds to the files.
#[derive(Debug, Clone, Default)]
pub(super) struct Replicated {
    pub(super) revocations: Arc<Revocations>,
    /// Number of revocations.
    pub(super) count: u64,
    /// The hosts in the members' addresses.
    pub(super) member_hosts: BTreeSet<String>,
}

impl Rules {
    pub(super) fn new(generation: u64, files: Arc<AccessFiles>, replicated: Arc<Replicated>) -> Self {
        let rules = Self { generation, files, replicated, revokes_self: false };
        Self { revokes_self: rules.revokes(&rules.own_credential()), ..rules }
    }

    pub(super) fn own_credential(&self) -> Credential {
        let own = self.files.credentials.for_peers();
        own.credential().admitted_by(&self.files.patterns, own.own())
    }

    pub(super) fn revokes(&self, credential: &Credential) -> bool {
        let AccessFiles { policy, credentials, .. } = &*self.files;
        let all = [policy.revocations(), credentials.listed(), &*self.replicated.revocations];
        all.into_iter().any(|revocations| revocations.covers(credential))
    }

    /// Whether a certificate is still accepted. It may have expired since the handshake, so that forgotten certificates
    /// do not end the connections of a working cluster.
    pub(super) fn judge(&self, certificate: &RemoteCertificate) -> Standing {
        let mut judged = certificate.judged.lock();
        if let Some((_, standing)) = judged.as_ref().filter(|(generation, _)| *generation >= self.generation) {
            return standing.clone();
        }
        let credential = self.files.credentials.credential(&certificate.chain, certificate.since);
        let standing =
            match credential.map(|credential| credential.admitted_by(&self.files.patterns, &certificate.leaf)) {
                None => Standing::Distrusted,
                Some(credential) if self.revokes(&credential) => Standing::Revoked,
                Some(credential) => {
                    Standing::Accepted { credential: Arc::new(credential), is_node: self.is_of_node(&certificate.leaf) }
                }
            };
        *judged = Some((self.generation, standing.clone()));
        standing
    }

    /// Whether a certificate fits `nodes`. One that a grant spells out is a caller's instead, unless it is that of a
    /// current member: a change of the rules must not cut a member off.
    fn is_of_node(&self, certificate: &Certificate) -> bool {
        let has_host = |host: &String| certificate.hosts.iter().any(|own| NamePattern::Host(own.clone()).fits(host));
        let is_of_member =
            || *certificate == self.files.credentials.certificate || self.replicated.member_hosts.iter().any(has_host);
        self.files.nodes.include(certificate) && (!self.files.policy.names_as_caller(certificate) || is_of_member())
    }

    /// Closes the connection of a certificate that is no longer accepted, once its calls have ended. The other end may
    /// have a new one by now.
    pub(super) fn close_unless_accepted(&self, certificate: &RemoteCertificate) -> Standing {
        let standing = self.judge(certificate);
        if !matches!(standing, Standing::Accepted { .. }) {
            certificate.distrusted.cancel();
        }
        standing
    }

    pub(super) fn is_node(&self, protection: &Protection) -> bool {
        let Protection::Tls(Some(certificate)) = protection else { return false };
        matches!(self.judge(certificate), Standing::Accepted { is_node: true, .. })
    }

    /// Fails unless the other end of a connection is a node of this cluster.
    pub(super) fn check_peer(&self, protection: &Protection, facts: &Facts) -> Result<(), ApiError> {
        let policy = &self.files.policy;
        match protection {
            _ if self.is_node(protection) => return Ok(()),
            Protection::Plaintext | Protection::Tls(None) if policy.accepts_plaintext() => return Ok(()),
            Protection::Plaintext => return Err(ApiError::TlsRequired),
            Protection::Tls(None) => {}
            Protection::Tls(Some(certificate)) => {
                facts.caller(&certificate.leaf.names(), Some(certificate.leaf.fingerprint.as_str()));
                if matches!(self.close_unless_accepted(certificate), Standing::Revoked) {
                    return Err(ApiError::Forbidden { why: NODE_REVOKED.to_owned() });
                }
                if self.files.nodes.include(&certificate.leaf) && policy.names_as_caller(&certificate.leaf) {
                    return Err(ApiError::Forbidden { why: NAMED_AS_CALLER.to_owned() });
                }
            }
        }
        Err(ApiError::Forbidden { why: format!("only nodes of cluster {} may call this address", policy.cluster()) })
    }

    /// The caller, by its token or else its certificate. Without either, it is unrestricted while plaintext is
    /// accepted. For a lookup, every caller also has the grants for anyone.
    pub(super) fn identify(&self, presented: &Presented, facts: &Facts) -> Result<Principal, ApiError> {
        if presented.is_forwarded && self.is_node(&presented.protection) {
            return self.identify_forwarded(presented, facts);
        }
        let public_grants =
            if presented.is_lookup { self.grants_of_anyone(presented.public_series.as_deref()) } else { Vec::new() };
        let principal = match (&presented.authorization, &presented.protection) {
            (Some(authorization), _) => self.identify_token(authorization, facts)?,
            (None, Protection::Tls(Some(certificate))) => self.identify_certificate(certificate, facts)?,
            (None, _) if self.files.policy.accepts_plaintext() => Principal::default(),
            (None, _) if !public_grants.is_empty() => Principal { grants: Some(Vec::new()), ..Principal::default() },
            (None, _) => return Err(unauthenticated(NO_CREDENTIALS)),
        };
        Ok(Principal { address: presented.address, public_grants, ..principal })
    }

    /// A mirror's public series if it has any, and otherwise the grants for anyone in `access.yaml`.
    pub(super) fn grants_of_anyone(&self, public_series: Option<&Grant>) -> Vec<Grant> {
        public_series.map_or_else(|| self.files.policy.grants_of_anyone().collect(), |grant| vec![grant.clone()])
    }

    /// The node that forwards a call has verified its signatures, but may not know of a revocation yet.
    fn identify_forwarded(&self, presented: &Presented, facts: &Facts) -> Result<Principal, ApiError> {
        let principal = presented.on_behalf_of.clone();
        let principal =
            principal.ok_or_else(|| unauthenticated("a node forwarded the call without saying whose it is"))?;
        principal.record(facts);
        match &principal.credential {
            Some(credential) if self.revokes(credential) => {
                Err(ApiError::Revoked { credential: "token or certificate" })
            }
            _ => Ok(principal),
        }
    }

    fn identify_certificate(&self, certificate: &RemoteCertificate, facts: &Facts) -> Result<Principal, ApiError> {
        let (leaf, policy) = (&certificate.leaf, &self.files.policy);
        let (name, grants) = policy.grants_of_certificate(leaf).unzip();
        let name = name.unwrap_or_else(|| leaf.names());
        facts.caller(&name, Some(leaf.fingerprint.as_str()));
        match (self.close_unless_accepted(certificate), grants) {
            (Standing::Accepted { credential, is_node }, Some(grants)) => Ok(Principal {
                name: Some(name),
                grants: Some(if is_node { vec![Rights::of(Role::Node).into()] } else { grants }),
                credential: Some(Credential::clone(&credential)),
                ..Principal::default()
            }),
            (Standing::Accepted { .. }, None) => Err(unauthenticated(&format!(
                "the certificate names no caller of cluster {}; no grant in access.yaml fits {name}",
                policy.cluster()
            ))),
            // A node that forwards must not take this for a refusal of its client.
            (Standing::Revoked, _) if self.is_of_node(leaf) => Err(unauthenticated(NODE_REVOKED)),
            (Standing::Revoked, _) => Err(ApiError::Revoked { credential: "certificate" }),
            (Standing::Distrusted, _) => Err(unauthenticated("the CA of the certificate is no longer trusted")),
        }
    }

    fn identify_token(&self, authorization: &HeaderValue, facts: &Facts) -> Result<Principal, ApiError> {
        let parts = authorization.to_str().ok().and_then(|value| value.split_once(' '));
        let token = parts.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("Bearer")).map(|(_, token)| token.trim());
        let token = token.ok_or_else(|| unauthenticated("the authorization is not \"Bearer TOKEN\""))?;
        let token = self.files.verify(token).map_err(|error| match format!("the token {error}") {
            why if error.may_pass_later() => ApiError::TokenKeyUnknown { why },
            why => ApiError::Unauthenticated { why },
        })?;
        let (name, credential) = (name_of(&token.subject), token.credential());
        facts.caller(&name, credential.id());
        let grants =
            if self.revokes(&credential) { Err(Denied::Revoked) } else { self.files.policy.grants_of_token(token) };
        let grants = grants.map_err(|denied| match denied {
            Denied::Revoked => ApiError::Revoked { credential: "token" },
            Denied::Forbidden(why) => ApiError::Forbidden { why },
        })?;
        Ok(Principal { name: Some(name), grants: Some(grants), credential: Some(credential), ..Principal::default() })
    }
}

const NODE_REVOKED: &str = "the certificate of the calling node was revoked";
const NAMED_AS_CALLER: &str = "a grant spells out a name of this certificate, so it is not a node's; to make it one, list \
                               that name under `nodes` in access.yaml";
const NO_CREDENTIALS: &str = "the call has no credentials; use --token-file, or --cert and --key";

/// The holder of a token, for the audit log.
fn name_of(subject: &Subject) -> String {
    match subject {
        Subject::Rights(Rights { role, worker: Some(worker), .. }) => format!("token:{role}/{worker}"),
        Subject::Rights(Rights { role, .. }) => format!("token:{role}"),
        Subject::ServiceAccount { account, pod: Some(pod) } => format!("serviceaccount:{account} pod:{pod}"),
        Subject::ServiceAccount { account, pod: None } => format!("serviceaccount:{account}"),
    }
}

fn unauthenticated(why: &str) -> ApiError {
    ApiError::Unauthenticated { why: why.to_owned() }
}
