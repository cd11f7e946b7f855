//! Decides who may call what, on nodes with `--tls-dir`. Without it, every call is allowed, except that a mirror
//! gives browsers only its `--public-series` if it has any, and that browsers download only the `--public-downloads`.
//!
//! ```text
//!  connection ──> first byte: TLS or plaintext ──> certificate ─┐
//!  call ────────> token ────────────────────────────────────────┴─> grants ──> method, round, worker name, memory
//! ```
//!
//! The node that receives a call verifies its credentials. Rounds and worker names are checked where the call is
//! carried out, since a follower may not know the round yet: nodes pass the caller on with the call.
//!
//! The rules change when the files of the directory do, which take effect all together or not at all, and when the
//! cluster commits a revocation. Then every open call and every connection to another node is judged again.

mod caller;
mod facts;
mod files;
mod principal;
mod rules;
mod status;

use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    time::{Duration, SystemTime},
};

pub(crate) use caller::Caller;
pub(crate) use facts::{CallRecord, Facts};
use files::{AccessFiles, Contents};
use futures::{FutureExt as _, future::BoxFuture};
use http::{HeaderMap, header::AUTHORIZATION};
use parking_lot::{Mutex, RwLock};
pub(crate) use principal::{
    DOWNLOAD_METHOD, EXCHANGE_METHOD, FORWARDED, LOOKUP_METHODS, WAIT_FOR_STEP_METHOD, WATCH_METHOD,
};
use principal::{PRINCIPAL, Principal, is_public};
pub(crate) use rules::Protection;
use rules::{Presented, RemoteCertificate, Replicated, Rules, Standing};
use silhouette_proto::v1;
use silhouette_tls::{
    Connector, Dialing, Grant, Revocations, Rights, Role, Stream, TlsError, WriteCheck, accept, series_pattern,
};
pub(crate) use status::AccessStatus;
use status::RecentAddresses;
use tokio::{net::TcpStream, sync::watch, time::sleep};
use tokio_util::sync::CancellationToken;

use crate::{
    error::ApiError,
    ids::RoundId,
    state::{MemberState, RevokedEntries, State},
};

/// How long an address counts as a caller in plaintext: somewhat longer than connections live.
const PLAINTEXT_MEMORY: Duration = Duration::from_mins(15);
/// How long a peer counts as revoked after it was last dialled. A leader dials it several times per second.
const PEER_MEMORY: Duration = Duration::from_secs(10);

/// Methods with a short request that names a round. Their service refuses a wrong role, so that the audit log can say
/// which round was asked for.
const REFUSED_BY_SERVICE: [&str; 4] = [
    "/silhouette.v1.Rounds/StartRound",
    "/silhouette.v1.Rounds/SealRound",
    "/silhouette.v1.Rounds/AttachManifest",
    "/silhouette.v1.Rounds/DeleteRound",
];

/// Not cut off, since callers may revoke themselves. The service asks [`Access::check_unchanged`] instead.
const REVOKE: &str = "/silhouette.v1.Cluster/Revoke";

/// Resolves once the rules no longer allow a call that is in progress, with the error that ends it.
pub(crate) type CutOff = BoxFuture<'static, ApiError>;

/// The access control of a node. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Access {
    /// `None` without `--tls-dir`.
    shared: Option<Arc<Shared>>,
    /// The grant for a mirror's `--public-series`, if it has any.
    public_series: Option<Arc<Grant>>,
    /// Covers the series of `--public-downloads`, if there are any.
    public_downloads: Option<Arc<Rights>>,
}

#[derive(Debug)]
struct Shared {
    directory: PathBuf,
    is_for_mirror: bool,
    rules: watch::Sender<Arc<Rules>>,
    /// Why the files that are in the directory now cannot be used.
    problem: RwLock<Option<String>>,
    /// Addresses whose calls will be refused once plaintext is: they used it, or no credentials.
    plaintext_callers: RecentAddresses<IpAddr>,
    revoked_peers: RecentAddresses<String>,
    /// The certificates of connections that others have opened.
    certificates: Mutex<Vec<Weak<RemoteCertificate>>>,
}

impl Access {
    /// Reads the files of `--tls-dir`.
    pub(crate) fn open(directory: &Path, is_for_mirror: bool) -> Result<Self, TlsError> {
        let files = AccessFiles::parse(&Contents::read(directory)?, is_for_mirror)?;
        files.log_use("using the TLS files");
        let shared = Shared {
            directory: directory.to_owned(),
            is_for_mirror,
            rules: watch::Sender::new(Arc::new(Rules::new(1, Arc::new(files), Arc::default()))),
            problem: RwLock::default(),
            plaintext_callers: RecentAddresses::new(PLAINTEXT_MEMORY),
            revoked_peers: RecentAddresses::new(PEER_MEMORY),
            certificates: Mutex::default(),
        };
        Ok(Self { shared: Some(Arc::new(shared)), ..Self::default() })
    }

    /// Opens these series to anyone, in place of the grants for anyone in `access.yaml`. Without any, nothing changes.
    pub(crate) fn with_public_series(self, series: &[String]) -> Self {
        Self { public_series: reader_of(series).map(|rights| Arc::new(rights.into())), ..self }
    }

    /// Lets every caller who may look keys up in one of these series download it, too.
    pub(crate) fn with_public_downloads(self, series: &[String]) -> Self {
        Self { public_downloads: reader_of(series).map(Arc::new), ..self }
    }

    /// Reads the files again at intervals. Polling also notices changes on mounted volumes, which change by renamed
    /// links. `advertised` is the node's `host:port` for clients.
    pub(crate) async fn watch_files(self, interval: Duration, advertised: String) {
        let Some(shared) = self.shared else { return };
        let host = host_of(&advertised);
        loop {
            sleep(interval).await;
            let (shared, host) = (Arc::clone(&shared), host.to_owned());
            tokio::task::spawn_blocking(move || shared.reload(&host)).await.ok();
        }
    }

    /// Enforces a member's replicated revocations: those that it has now at once, and later ones while the returned
    /// future runs.
    pub(crate) fn follow(self, mut revoked: watch::Receiver<RevokedEntries>) -> impl Future<Output = ()> {
        let enforce = move |entries: RevokedEntries| self.enforce(entries.iter());
        // Copied first: the apply thread waits for as long as the entries are borrowed.
        let latest = |revoked: &mut watch::Receiver<RevokedEntries>| Arc::clone(&revoked.borrow_and_update());
        enforce(latest(&mut revoked));
        async move {
            while revoked.changed().await.is_ok() {
                enforce(latest(&mut revoked));
            }
        }
    }

    /// Replaces the replicated revocations.
    pub(crate) fn enforce<'a>(&self, entries: impl ExactSizeIterator<Item = &'a String>) {
        let Some(shared) = &self.shared else { return };
        let count = entries.len() as u64;
        // The leader has parsed each entry before it proposed it.
        let revocations = Arc::new(entries.filter_map(|entry| entry.parse().ok()).collect());
        shared.change_replicated(|before| Replicated { revocations, count, ..before });
    }

    /// Notes the addresses of the members, whose certificates stay those of nodes whatever a grant says.
    pub(crate) fn note_members(&self, state: &State) {
        let Some(shared) = &self.shared else { return };
        let members = state.members().filter(|member| member.state != MemberState::Removed);
        let addresses = members.flat_map(|member| [&member.client_address, &member.peer_address]);
        let member_hosts: BTreeSet<_> = addresses.map(|address| host_of(address).to_owned()).collect();
        if member_hosts != shared.rules().replicated.member_hosts {
            shared.change_replicated(|before| Replicated { member_hosts, ..before });
        }
    }

    /// Changes whenever the rules do.
    pub(crate) fn generation(&self) -> u64 {
        self.rules().map_or(0, |rules| rules.generation)
    }

    fn rules(&self) -> Option<Arc<Rules>> {
        self.shared.as_ref().map(|shared| shared.rules())
    }

    /// `None` without `--tls-dir`.
    pub(crate) fn status(&self) -> Option<AccessStatus> {
        let shared = self.shared.as_ref()?;
        let (plaintext_callers, plaintext_addresses) = shared.plaintext_callers.summary();
        let message = v1::TlsStatus {
            plaintext_callers,
            plaintext_addresses,
            revoked_peers: shared.revoked_peers.summary().1,
            problem: shared.problem.read().clone().unwrap_or_default(),
            ..v1::TlsStatus::default()
        };
        Some(AccessStatus::of(&shared.rules(), message))
    }

    /// Opens connections to other nodes, which send nothing more once the other node is no longer accepted. `None`
    /// without `--tls-dir`: then they are in plaintext.
    pub(crate) fn connector(&self) -> Option<Connector> {
        let shared = Arc::clone(self.shared.as_ref()?);
        let access = Arc::clone(&shared);
        let connector = Connector::new(move || {
            let AccessFiles { credentials, policy, .. } = &*access.rules().files;
            Ok(Dialing {
                config: Arc::clone(&credentials.client),
                certificate: Some(credentials.certificate.clone()),
                server_name: None,
                plaintext: policy.accepts_plaintext(),
            })
        });
        Some(connector.checking(move |address, chain| {
            let (shared, address) = (Arc::clone(&shared), address.to_owned());
            shared.revoked_peers.remove(&address);
            let certificate = RemoteCertificate::new(chain, SystemTime::now(), CancellationToken::new());
            WriteCheck(Box::new(move || match certificate.as_ref().map(|own| shared.rules().judge(own)) {
                Some(Standing::Accepted { is_node: true, .. }) => Ok(()),
                Some(Standing::Revoked) => {
                    shared.revoked_peers.add(address.clone());
                    Err(TlsError::Refused(format!("the certificate of {address} was revoked")))
                }
                _ => Err(TlsError::Refused(format!("the certificate of {address} is no longer that of a node"))),
            }))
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
        let Some(shared) = &self.shared else { return Ok((Stream::Plain(stream), Protection::Plaintext)) };
        let mut first = [0];
        stream.peek(&mut first).await?;
        if first != [HANDSHAKE] {
            return Ok((Stream::Plain(stream), Protection::Plaintext));
        }
        let credentials = &shared.rules().files.credentials;
        let config = if asks_for_certificate { &credentials.grpc } else { &credentials.http };
        let stream = accept(Arc::clone(config), stream).await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let certificate = RemoteCertificate::new(chain, SystemTime::now(), distrusted).map(Arc::new);
        if let Some(certificate) = &certificate {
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
        let Some(rules) = self.rules().filter(|rules| !rules.is_node(protection)) else { return };
        headers.remove(PRINCIPAL);
        // While a cluster switches to TLS, nodes that have no certificate yet forward calls in plaintext.
        if matches!(protection, Protection::Tls(_)) || !rules.files.policy.accepts_plaintext() {
            headers.remove(FORWARDED);
        }
    }

    /// Whether tokens and certificates mean anything, which they do only with `--tls-dir`.
    pub(crate) const fn verifies_credentials(&self) -> bool {
        self.shared.is_some()
    }

    /// Whether callers without credentials are limited to the grants for anyone, and there are some.
    pub(crate) fn admits_anyone(&self) -> bool {
        self.rules().is_some_and(|rules| !rules.files.policy.accepts_plaintext()) && !self.grants_of_anyone().is_empty()
    }

    /// Whether anyone may look keys up in this round, by a grant or by `--public-series`.
    pub(crate) fn is_public(&self, round: &RoundId) -> bool {
        self.grants_of_anyone().iter().any(|grant| grant.rights.cover_round(round.as_str()))
    }

    fn grants_of_anyone(&self) -> Vec<Grant> {
        let public_series = self.public_series.as_deref();
        match self.rules() {
            Some(rules) => rules.grants_of_anyone(public_series),
            None => public_series.cloned().into_iter().collect(),
        }
    }

    /// Limits a browser to a node's lists, or to a mirror's `--public-series`, where it would need no credentials at all: without TLS,
    /// or while plaintext is accepted.
    pub(crate) fn limit_browser(&self, caller: Caller) -> Caller {
        match &self.public_series {
            Some(grant) => caller.limited_to(grant),
            None => caller.limited_to_lists(),
        }
    }

    /// Lets a caller download those of the `--public-downloads` that it may see.
    pub(crate) fn allow_public_downloads(&self, caller: Caller) -> Caller {
        caller.with_public_downloads(self.public_downloads.clone())
    }

    /// Verifies the credentials of a client's call, and decides whether the caller may call this method.
    pub(crate) fn authorise(
        &self,
        protection: &Protection,
        address: Option<SocketAddr>,
        path: &str,
        headers: &HeaderMap,
        facts: Facts,
    ) -> Result<(Caller, Option<CutOff>), ApiError> {
        let Some(shared) = self.shared.as_ref().filter(|_| !is_public(path)) else {
            // Anyone may claim to forward a call here, so the audit log keeps the connection's address, too.
            let address = Principal::from_headers(headers).map_or(address, |forwarded| forwarded.address.or(address));
            let principal = Principal { address, ..Principal::default() };
            principal.record(&facts);
            return Ok((Caller::new(principal, facts, self.generation()), None));
        };
        let mut changes = shared.rules.subscribe();
        let rules = Arc::clone(&changes.borrow_and_update());
        let mut presented = Presented::read(protection, address, headers);
        presented.is_lookup =
            LOOKUP_METHODS.contains(&path) || (path == DOWNLOAD_METHOD && self.public_downloads.is_some());
        presented.public_series.clone_from(&self.public_series);
        let principal = identify_client(&rules, &presented, &facts)?;
        let needs_plaintext =
            matches!(protection, Protection::Plaintext) || (principal.grants.is_none() && !rules.is_node(protection));
        if let Some(address) = address.filter(|_| needs_plaintext) {
            shared.plaintext_callers.add(address.ip());
        }
        if rules.revokes_self && !path.starts_with("/silhouette.v1.Cluster/") {
            return Err(ApiError::NodeRevoked);
        }
        let cut_off = (path != REVOKE).then(|| {
            let admitted = (principal.grants.clone(), principal.public_grants.clone());
            cut_off(changes, move |rules| match identify_client(rules, &presented, &Facts::default()) {
                Ok(principal) if (&principal.grants, &principal.public_grants) == (&admitted.0, &admitted.1) => Ok(()),
                Err(revoked @ ApiError::Revoked { .. }) => Err(revoked),
                // The client may have newer credentials by now. If it does not, the repeated call is refused.
                _ => Err(ApiError::RulesChanged),
            })
        });
        match principal.for_method(path) {
            Ok(principal) => Ok((Caller::new(principal, facts, rules.generation), cut_off)),
            Err(refusal) if REFUSED_BY_SERVICE.contains(&path) => Ok((Caller::refused(Some(refusal), facts), cut_off)),
            Err(refusal) => Err(refusal),
        }
    }

    /// Fails unless the other end of a connection is a node of this cluster.
    pub(crate) fn authorise_peer(&self, protection: Protection, facts: &Facts) -> Result<Option<CutOff>, ApiError> {
        let Some(shared) = &self.shared else { return Ok(None) };
        let mut changes = shared.rules.subscribe();
        let rules = Arc::clone(&changes.borrow_and_update());
        rules.check_peer(&protection, facts)?;
        Ok(Some(cut_off(changes, move |rules| rules.check_peer(&protection, &Facts::default()))))
    }

    /// Fails unless a scraper may read `/metrics`.
    pub(crate) fn authorise_scrape(
        &self,
        protection: &Protection,
        headers: &HeaderMap,
        facts: &Facts,
    ) -> Result<(), ApiError> {
        let Some(rules) = self.rules().filter(|rules| !rules.files.policy.has_public_metrics()) else { return Ok(()) };
        if matches!(protection, Protection::Plaintext) {
            return Err(ApiError::TlsRequired);
        }
        if !headers.contains_key(AUTHORIZATION) && !rules.files.policy.accepts_plaintext() {
            let why = "the call has no credentials; send a token of the role metrics, since this address asks for no \
                       certificate";
            return Err(ApiError::Unauthenticated { why: why.to_owned() });
        }
        let principal = rules.identify(&Presented::read(protection, None, headers), facts)?;
        let mut roles = principal.grants.into_iter().flatten().map(|grant| grant.rights.role);
        if roles.any(|role| matches!(role, Role::Metrics | Role::Operator | Role::Administrator)) {
            return Ok(());
        }
        Err(ApiError::Forbidden { why: "reading metrics requires the role metrics".to_owned() })
    }

    /// Fails if the rules have changed since a caller was admitted, which may have been long before its request arrived.
    pub(crate) fn check_unchanged(&self, caller: &Caller) -> Result<(), ApiError> {
        if caller.generation == self.generation() { Ok(()) } else { Err(ApiError::RulesChanged) }
    }

    /// Whether these revocations cover this node and all nodes that are connected to it.
    pub(crate) fn would_revoke_all_nodes(&self, revocations: &Revocations) -> bool {
        let Some(shared) = &self.shared else { return false };
        let rules = shared.rules();
        let is_spared = |certificate: &Arc<RemoteCertificate>| match rules.judge(certificate) {
            Standing::Accepted { credential, is_node } => is_node && !revocations.covers(&credential),
            _ => false,
        };
        revocations.covers(&rules.own_credential()) && !shared.open_certificates().iter().any(is_spared)
    }
}

/// The rights of a reader of these series; `None` if there are none.
fn reader_of(series: &[String]) -> Option<Rights> {
    let patterns = series.iter().filter_map(|series| series_pattern(series).ok()).collect();
    (!series.is_empty()).then(|| Rights { rounds: Some(patterns), ..Rights::of(Role::Reader) })
}

/// The host in `host:port`.
fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']'])
}

fn identify_client(rules: &Rules, presented: &Presented, facts: &Facts) -> Result<Principal, ApiError> {
    if matches!(presented.protection, Protection::Plaintext) && !rules.files.policy.accepts_plaintext() {
        return Err(ApiError::TlsRequired);
    }
    rules.identify(presented, facts)
}

/// Runs `check` after each change of the rules, until it fails.
fn cut_off(
    mut changes: watch::Receiver<Arc<Rules>>,
    check: impl Fn(&Rules) -> Result<(), ApiError> + Send + 'static,
) -> CutOff {
    async move {
        while changes.changed().await.is_ok() {
            let rules = Arc::clone(&changes.borrow_and_update());
            if let Err(error) = check(&rules) {
                return error;
            }
        }
        ApiError::Draining
    }
    .boxed()
}

impl Shared {
    fn rules(&self) -> Arc<Rules> {
        Arc::clone(&self.rules.borrow())
    }

    fn open_certificates(&self) -> Vec<Arc<RemoteCertificate>> {
        self.certificates.lock().iter().filter_map(Weak::upgrade).collect()
    }

    fn reload(&self, host: &str) {
        let problem = self.take_new_files(host).err();
        let mut known = self.problem.write();
        if let Some(problem) = problem.as_ref().filter(|problem| known.as_ref() != Some(problem)) {
            let directory = self.directory.display();
            tracing::warn!(%directory, problem, "cannot use the new TLS files; the previous ones stay in use");
        }
        *known = problem;
    }

    fn take_new_files(&self, host: &str) -> Result<(), String> {
        let current = &self.rules().files;
        let contents = Contents::read(&self.directory).map_err(|error| error.to_string())?;
        if contents.digest() == current.digest {
            return Ok(());
        }
        let files = AccessFiles::parse(&contents, self.is_for_mirror).map_err(|error| error.to_string())?;
        files.check_replacing(current, host)?;
        let files = Arc::new(files);
        self.change(|rules| (Arc::clone(&files), Arc::clone(&rules.replicated)));
        files.log_use("using the new TLS files");
        Ok(())
    }

    fn change_replicated(&self, change: impl FnOnce(Replicated) -> Replicated) {
        self.change(|rules| (Arc::clone(&rules.files), Arc::new(change(Replicated::clone(&rules.replicated)))));
    }

    /// Puts new rules in force, and closes the connections whose certificates they do not accept.
    fn change(&self, parts: impl FnOnce(&Rules) -> (Arc<AccessFiles>, Arc<Replicated>)) {
        self.rules.send_modify(|rules| {
            let (files, replicated) = parts(rules);
            *rules = Arc::new(Rules::new(rules.generation + 1, files, replicated));
        });
        let rules = self.rules();
        for certificate in self.open_certificates() {
            rules.close_unless_accepted(&certificate);
        }
    }
}
