//! Decides who may call what, on nodes with `--tls-dir`. Without it, every call is allowed.
//!
//! ```text
//!  connection ──> first byte: TLS or plaintext ──> certificate ─┐
//!  call ────────> token ────────────────────────────────────────┴─> Rights ──> method, round, worker name
//! ```
//!
//! The node that receives a call verifies its credentials. Rounds and worker names are checked where the call is
//! carried out, since a follower may not know the round yet: nodes pass the caller's rights on with the call.
//!
//! The files of the directory are read again at intervals, and either all take effect or none. Connections stay open,
//! and each call is checked against the files that are in use when it arrives.

mod caller;

use std::{
    collections::HashMap,
    fs, io,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant, SystemTime},
};

use caller::{CALLER, is_public};
pub(crate) use caller::{Caller, FORWARDED};
use http::{HeaderMap, HeaderValue, header::AUTHORIZATION};
use parking_lot::{Mutex, RwLock};
use silhouette_tls::{
    Certificate, CertificateDer, Connector, Denied, Dialing, Identity, NodeCredentials, NodeFiles, Policy, Rights,
    Role, Stream, TlsError, VerifiedToken, accept,
};
use tokio::{net::TcpStream, time::sleep};
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use crate::error::ApiError;

/// How a connection is protected, and by whom it was opened.
#[derive(Debug, Clone, Default)]
pub(crate) enum Protection {
    #[default]
    Plaintext,
    Tls(Option<Arc<CallerCertificate>>),
}

/// The certificate of a caller, which was trusted when the connection began.
#[derive(Debug)]
pub(crate) struct CallerCertificate {
    chain: Vec<CertificateDer<'static>>,
    leaf: Certificate,
    identity: Option<Identity>,
    since: SystemTime,
    /// Generation of the files that last accepted it.
    accepted_by: AtomicU64,
    /// Cancelled once it is no longer accepted.
    distrusted: CancellationToken,
}

/// The access control of a node. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Access(Option<Arc<Shared>>);

#[derive(Debug)]
struct Shared {
    directory: PathBuf,
    files: RwLock<Arc<AccessFiles>>,
    /// Why the files that are in the directory now cannot be used.
    problem: RwLock<Option<String>>,
    /// Addresses whose calls will be refused once plaintext is: they used it, or no credentials.
    plaintext_callers: Mutex<HashMap<IpAddr, Instant>>,
    /// The certificates of open connections.
    certificates: Mutex<Vec<Weak<CallerCertificate>>>,
}

/// The contents of `--tls-dir` that are in use.
#[derive(Debug)]
struct AccessFiles {
    generation: u64,
    digest: blake3::Hash,
    credentials: NodeCredentials,
    policy: Policy,
    /// Tokens that were verified, by their digests: a signature takes longer to verify than many calls take.
    tokens: Mutex<HashMap<blake3::Hash, VerifiedToken>>,
}

/// Beyond this number of remembered tokens or addresses, all are forgotten.
const MAX_REMEMBERED: usize = 4_096;

/// How long an address counts as a caller in plaintext: somewhat longer than connections live.
const PLAINTEXT_MEMORY: Duration = Duration::from_mins(15);

/// What a node reports about its files.
#[derive(Debug)]
pub(crate) struct AccessStatus {
    pub(crate) accepts_plaintext: bool,
    pub(crate) plaintext_callers: usize,
    pub(crate) certificate: Certificate,
    pub(crate) authorities: Vec<Certificate>,
    pub(crate) problem: Option<String>,
}

impl Access {
    /// Reads the files of `--tls-dir`.
    pub(crate) fn open(directory: &Path) -> Result<Self, TlsError> {
        let files = AccessFiles::read(directory, 1)?;
        files.log_use("using the TLS files");
        Ok(Self(Some(Arc::new(Shared {
            directory: directory.to_owned(),
            files: RwLock::new(Arc::new(files)),
            problem: RwLock::default(),
            plaintext_callers: Mutex::default(),
            certificates: Mutex::default(),
        }))))
    }

    /// Reads the files again at intervals. Polling also notices changes on mounted volumes, which change by renamed
    /// links.
    pub(crate) async fn watch(self, interval: Duration) {
        let Some(shared) = self.0 else { return };
        loop {
            sleep(interval).await;
            let shared = Arc::clone(&shared);
            tokio::task::spawn_blocking(move || shared.reload()).await.ok();
        }
    }

    /// Changes whenever new files take effect.
    pub(crate) fn generation(&self) -> u64 {
        self.0.as_ref().map_or(0, |shared| shared.files.read().generation)
    }

    fn files(&self) -> Option<Arc<AccessFiles>> {
        self.0.as_ref().map(|shared| Arc::clone(&shared.files.read()))
    }

    /// `None` without `--tls-dir`.
    pub(crate) fn status(&self) -> Option<AccessStatus> {
        let (shared, files) = (self.0.as_ref()?, self.files()?);
        let callers = shared.plaintext_callers.lock();
        Some(AccessStatus {
            accepts_plaintext: files.policy.accepts_plaintext(),
            plaintext_callers: callers.values().filter(|called| called.elapsed() < PLAINTEXT_MEMORY).count(),
            certificate: files.credentials.certificate.clone(),
            authorities: files.credentials.authorities.clone(),
            problem: shared.problem.read().clone(),
        })
    }

    /// Opens connections to other nodes. `None` without `--tls-dir`: then they are in plaintext.
    pub(crate) fn connector(&self) -> Option<Connector> {
        let shared = Arc::clone(self.0.as_ref()?);
        Some(Connector::new(move || {
            let files = shared.files.read();
            Ok(Dialing {
                config: Arc::clone(&files.credentials.client),
                certificate: Some(files.credentials.certificate.clone()),
                server_name: None,
                plaintext: files.policy.accepts_plaintext(),
            })
        }))
    }

    /// Completes the TLS handshake if the other end begins one. `asks_for_certificate` says whether it is asked for a
    /// certificate, and `distrusted` is cancelled once that is no longer accepted.
    pub(crate) async fn secure(
        &self,
        stream: TcpStream,
        asks_for_certificate: bool,
        distrusted: CancellationToken,
    ) -> io::Result<(Stream, Protection)> {
        /// The first byte of a TLS handshake. HTTP begins with a letter.
        const HANDSHAKE: u8 = 0x16;
        let Some(files) = self.files() else { return Ok((Stream::Plain(stream), Protection::Plaintext)) };
        let mut first = [0];
        stream.peek(&mut first).await?;
        if first != [HANDSHAKE] {
            return Ok((Stream::Plain(stream), Protection::Plaintext));
        }
        let config = if asks_for_certificate { &files.credentials.grpc } else { &files.credentials.http };
        let since = SystemTime::now();
        let stream = accept(Arc::clone(config), stream).await?;
        let chain = stream
            .get_ref()
            .1
            .peer_certificates()
            .map(|chain| chain.iter().map(|certificate| certificate.clone().into_owned()).collect::<Vec<_>>());
        let certificate = chain.and_then(|chain| {
            let leaf = Certificate::parse(chain.first()?)?;
            let identity = leaf.identity();
            let accepted_by = AtomicU64::new(files.generation);
            Some(Arc::new(CallerCertificate { chain, leaf, identity, since, accepted_by, distrusted }))
        });
        if let (Some(certificate), Some(shared)) = (&certificate, &self.0) {
            let mut open = shared.certificates.lock();
            if open.len() == open.capacity() {
                open.retain(|certificate| certificate.strong_count() > 0);
            }
            open.push(Arc::downgrade(certificate));
        }
        Ok((Stream::Tls(Box::new(stream.into())), Protection::Tls(certificate)))
    }

    /// Removes the headers that only other nodes may set, unless the caller is one.
    pub(crate) fn strip_node_headers(&self, protection: &Protection, headers: &mut HeaderMap) {
        let Some(files) = self.files() else { return };
        let by_node = files.is_node(protection);
        // Nodes of Silhouette 0.1 forward calls in plaintext, without the caller's rights.
        if !by_node {
            headers.remove(CALLER);
        }
        if !by_node && (matches!(protection, Protection::Tls(_)) || !files.policy.accepts_plaintext()) {
            headers.remove(FORWARDED);
        }
    }

    /// Verifies the credentials of a client's call, and decides whether the caller may call this method.
    pub(crate) fn authorise(
        &self,
        protection: &Protection,
        address: Option<IpAddr>,
        path: &str,
        headers: &HeaderMap,
    ) -> Result<Caller, ApiError> {
        let Some(files) = self.files() else { return Ok(Caller::unrestricted()) };
        let plaintext = matches!(protection, Protection::Plaintext);
        if is_public(path) {
            return Ok(Caller::unrestricted());
        }
        if plaintext && !files.policy.accepts_plaintext() {
            return Err(ApiError::TlsRequired);
        }
        let caller = files.identify(protection, headers)?;
        if let Some(address) = address.filter(|_| plaintext || (caller.0.is_none() && !files.is_node(protection))) {
            self.record_plaintext_caller(address);
        }
        caller.check_method(path)?;
        Ok(caller)
    }

    fn record_plaintext_caller(&self, address: IpAddr) {
        let Some(shared) = &self.0 else { return };
        let mut callers = shared.plaintext_callers.lock();
        if callers.len() >= MAX_REMEMBERED {
            callers.retain(|_, called| called.elapsed() < PLAINTEXT_MEMORY);
        }
        if callers.len() < MAX_REMEMBERED || callers.contains_key(&address) {
            callers.insert(address, Instant::now());
        }
    }

    /// Whether the other end of a connection is a node of this cluster.
    pub(crate) fn authorise_peer(&self, protection: &Protection) -> Result<(), ApiError> {
        let Some(files) = self.files() else { return Ok(()) };
        match protection {
            _ if files.is_node(protection) => Ok(()),
            Protection::Plaintext if !files.policy.accepts_plaintext() => Err(ApiError::TlsRequired),
            Protection::Plaintext | Protection::Tls(None) if files.policy.accepts_plaintext() => Ok(()),
            Protection::Plaintext | Protection::Tls(_) => Err(ApiError::Forbidden {
                why: format!("only nodes of cluster {} may call this address", files.policy.cluster()),
            }),
        }
    }

    /// Whether a scraper may read `/metrics`.
    pub(crate) fn authorise_scrape(&self, protection: &Protection, headers: &HeaderMap) -> Result<(), ApiError> {
        let Some(files) = self.files().filter(|files| !files.policy.has_public_metrics()) else { return Ok(()) };
        if matches!(protection, Protection::Plaintext) {
            return Err(ApiError::TlsRequired);
        }
        match files.identify(protection, headers)?.0 {
            Some(Rights { role: Role::Metrics | Role::Operator | Role::Administrator, .. }) => Ok(()),
            _ => Err(ApiError::Forbidden { why: "reading metrics takes the role metrics".to_owned() }),
        }
    }
}

impl Shared {
    fn reload(&self) {
        let current = Arc::clone(&self.files.read());
        let problem = match AccessFiles::digest(&self.directory) {
            Ok(digest) if digest == current.digest => None,
            Ok(_) => match AccessFiles::read(&self.directory, current.generation + 1) {
                Ok(files) if !files.is_valid_now() && current.is_valid_now() => {
                    Some("tls.crt is not valid at the time of this node's clock".to_owned())
                }
                Ok(files) => {
                    files.log_use("using the new TLS files");
                    let files = Arc::new(files);
                    *self.files.write() = Arc::clone(&files);
                    self.close_distrusted(&files);
                    None
                }
                Err(error) => Some(error.to_string()),
            },
            Err(error) => Some(error.to_string()),
        };
        let mut known = self.problem.write();
        if let Some(problem) = problem.as_ref().filter(|problem| known.as_ref() != Some(problem)) {
            let directory = self.directory.display();
            tracing::warn!(%directory, problem, "cannot use the new TLS files; the previous ones stay in use");
        }
        *known = problem;
    }

    /// Closes connections whose certificates are no longer accepted. Callers with new ones connect again.
    fn close_distrusted(&self, files: &AccessFiles) {
        let mut open = self.certificates.lock();
        open.retain(|certificate| certificate.strong_count() > 0);
        for certificate in open.iter().filter_map(Weak::upgrade) {
            files.accepts(&certificate);
        }
    }
}

impl AccessFiles {
    const FILES: [&str; 4] = ["tls.crt", "tls.key", "ca.crt", "access.yaml"];

    fn contents(directory: &Path) -> Result<[Zeroizing<Vec<u8>>; 4], TlsError> {
        if directory.join("ca.key").exists() && !directory.join("tls.crt").exists() {
            let problem = "is the authority's directory; use the node's, which is in it".to_owned();
            return Err(TlsError::Invalid { file: directory.display().to_string(), problem });
        }
        let mut contents = Self::FILES.map(|_| Zeroizing::default());
        for (content, name) in contents.iter_mut().zip(Self::FILES) {
            let path = directory.join(name);
            *content = fs::read(&path)
                .map(Zeroizing::new)
                .map_err(|source| TlsError::Unreadable { file: path.display().to_string(), source })?;
        }
        Ok(contents)
    }

    fn digest(directory: &Path) -> Result<blake3::Hash, TlsError> {
        Self::contents(directory).map(|contents| digest(&contents))
    }

    fn read(directory: &Path, generation: u64) -> Result<Self, TlsError> {
        let contents = Self::contents(directory)?;
        let [certificate, key, authorities, access] = &contents;
        let invalid = |problem| TlsError::Invalid { file: "access.yaml".to_owned(), problem };
        let policy = Policy::read(access).map_err(invalid)?;
        let files = NodeFiles { certificate, key, authorities };
        let credentials = NodeCredentials::new(policy.cluster(), files)?;
        Ok(Self { generation, digest: digest(&contents), credentials, policy, tokens: Mutex::default() })
    }

    fn is_valid_now(&self) -> bool {
        let Certificate { not_before, not_after, .. } = self.credentials.certificate;
        (not_before..=not_after).contains(&SystemTime::now())
    }

    fn log_use(&self, message: &str) {
        let expires = humantime::format_rfc3339_seconds(self.credentials.certificate.not_after);
        let plaintext = self.policy.accepts_plaintext();
        tracing::info!(cluster = %self.policy.cluster(), certificate_expires = %expires, plaintext, "{message}");
    }

    /// Whether a certificate is still accepted: its authority may have been removed since, or it may have been revoked.
    /// It may have expired since the handshake, so that forgotten certificates do not end the connections of a working
    /// cluster.
    ///
    /// If it is not accepted, its connection is closed after the calls in progress: the caller may have a new one by
    /// now.
    fn accepts(&self, certificate: &CallerCertificate) -> bool {
        let is_known = certificate.accepted_by.load(Ordering::Relaxed) == self.generation;
        let accepted = (is_known || self.credentials.trusts(&certificate.chain, certificate.since))
            && !self.policy.revokes(certificate.leaf.fingerprint.as_str());
        if accepted {
            certificate.accepted_by.store(self.generation, Ordering::Relaxed);
        } else {
            certificate.distrusted.cancel();
        }
        accepted
    }

    fn is_node(&self, protection: &Protection) -> bool {
        let Protection::Tls(Some(certificate)) = protection else { return false };
        let is_named = |identity: &Identity| identity.role == Role::Node && identity.cluster == *self.policy.cluster();
        certificate.identity.as_ref().is_some_and(is_named) && self.accepts(certificate)
    }

    /// The caller, by its token or else its certificate. Without either, it is unrestricted while plaintext is
    /// accepted.
    fn identify(&self, protection: &Protection, headers: &HeaderMap) -> Result<Caller, ApiError> {
        if headers.contains_key(FORWARDED) && self.is_node(protection) {
            return Caller::from_header(headers)
                .ok_or_else(|| unauthenticated("a node forwarded the call without saying whose it is"));
        }
        if let Some(value) = headers.get(AUTHORIZATION) {
            return self.rights_of_token(value).map(|rights| Caller(Some(rights)));
        }
        match protection {
            Protection::Tls(Some(certificate)) => {
                if !self.accepts(certificate) {
                    return Err(unauthenticated("the certificate was revoked, or its authority is no longer trusted"));
                }
                let rights = self.policy.rights_of_certificate(&certificate.leaf);
                let rights = rights.ok_or_else(|| {
                    unauthenticated(&format!("the certificate names no caller of cluster {}", self.policy.cluster()))
                })?;
                Ok(Caller(Some(rights)))
            }
            Protection::Plaintext | Protection::Tls(None) if self.policy.accepts_plaintext() => {
                Ok(Caller::unrestricted())
            }
            Protection::Plaintext | Protection::Tls(None) => {
                Err(unauthenticated("the call has no credentials; use --token-file, or --cert and --key"))
            }
        }
    }

    fn rights_of_token(&self, value: &HeaderValue) -> Result<Rights, ApiError> {
        let token = value.to_str().ok().and_then(|value| value.strip_prefix("Bearer ")).map(str::trim);
        let token = token.ok_or_else(|| unauthenticated("the authorization is not \"Bearer TOKEN\""))?;
        let digest = blake3::hash(token.as_bytes());
        let known = self.tokens.lock().get(&digest).cloned();
        let verified = if let Some(verified) = known.filter(|token| token.expires > SystemTime::now()) {
            verified
        } else {
            let verified = self.policy.verify(token).map_err(|error| unauthenticated(&format!("the token {error}")))?;
            let mut tokens = self.tokens.lock();
            if tokens.len() >= MAX_REMEMBERED {
                tokens.clear();
            }
            tokens.insert(digest, verified.clone());
            verified
        };
        self.policy.rights_of_token(verified).map_err(|denied| match denied {
            Denied::Revoked => unauthenticated("the token was revoked"),
            Denied::Forbidden(why) => ApiError::Forbidden { why },
        })
    }
}

fn digest(contents: &[Zeroizing<Vec<u8>>; 4]) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    for content in contents {
        hasher.update(&(content.len() as u64).to_le_bytes()).update(content);
    }
    hasher.finalize()
}

fn unauthenticated(why: &str) -> ApiError {
    ApiError::Unauthenticated { why: why.to_owned() }
}
