//! Carries out a revocation of certificates or tokens: in the folder, in the cluster, and in the nodes' directories.
//!
//! The folder comes first, so that it knows everything that the cluster does. The nodes' directories come last: nodes
//! on this machine read them at once, and would lock out an administrator who revokes their own certificate.

use std::time::SystemTime;

use clap::Args;
use serde::Serialize;
use silhouette_client::{Client, Reason};
use silhouette_tls::{Revocation, Revocations};

use super::{
    access::AccessFile,
    folder::{ADMINISTRATOR, Directory, Folder},
    holders::Holders,
    record::{Event, Record},
};
use crate::{
    failure::{Exit, Failure},
    output::{DryRun, View},
    session::Session,
};

/// Digits of a SHA-256 fingerprint. The ids of tokens are shorter.
pub(crate) const FINGERPRINT_DIGITS: usize = 64;

/// The flags of the commands that revoke.
#[derive(Debug, Args)]
pub(crate) struct Delivery {
    /// Change only the files, and call no node; you then copy access.yaml to the nodes
    #[arg(long)]
    offline: bool,
    #[command(flatten)]
    dry: DryRun,
    #[command(flatten)]
    pub(crate) directory: Directory,
}

/// A holder, certificate or token that is to be revoked.
#[derive(Debug)]
pub(crate) struct Target {
    /// Such as `certificate/worker-w0`.
    pub(crate) object: String,
    /// Says in `access.yaml` whose ids these are.
    pub(crate) comment: String,
    pub(crate) entries: Vec<Revocation>,
}

/// What a command is about to revoke.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub(crate) folder: Option<Folder>,
    pub(crate) targets: Vec<Target>,
    /// What follows from it, if the user has to confirm that.
    pub(crate) consequences: Vec<String>,
}

/// Whether the folder's files are written, or a change to them is only tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    Check,
    Write,
}

/// What a command has revoked.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    #[serde(skip)]
    objects: Vec<String>,
    #[serde(skip)]
    happened: String,
    entries: Vec<String>,
    /// Whether the cluster has them.
    replicated: bool,
    /// Nodes that could not confirm it.
    unconfirmed_nodes: Vec<String>,
}

impl View for Report {
    fn table(&self, _wide: bool) -> String {
        self.objects.iter().map(|object| [object, " ", &self.happened, "\n"].concat()).collect()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.objects.clone())
    }
}

impl Delivery {
    /// Revokes the targets of a plan. Whatever fails, the same command can finish the job.
    pub(crate) async fn run(&self, session: &Session, plan: &Plan) -> Result<Exit, Failure> {
        let client = if self.offline { None } else { Some(plan.client(session)?) };
        plan.check(self.offline)?;
        let mut changed = plan.change_folder(Change::Check)?;
        let mut report = Report {
            objects: plan.targets.iter().map(|target| target.object.clone()).collect(),
            happened: "revoked".to_owned(),
            entries: plan.entries().map(ToString::to_string).collect(),
            replicated: false,
            unconfirmed_nodes: Vec::new(),
        };
        if self.dry.dry_run {
            if let Some(client) = &client {
                client.cluster().members().await?;
            }
            session.terminal.warn(&plan.consequences);
            report.happened.push_str(" (dry run)");
            return report.show(session).map(|()| Exit::Done);
        }
        if !plan.consequences.is_empty() {
            session.terminal.warn(&plan.consequences);
            session.confirm(&format!("revoking {}", report.objects.join(", ")), "this cannot be undone").await?;
        }
        if changed {
            plan.change_folder(Change::Write)?;
        }
        let replicated = match &client {
            Some(client) => replicate(session, client, plan, &mut report).await,
            None => Ok(false),
        };
        if let Some(folder) = &plan.folder {
            let _lock = folder.lock();
            changed |= folder.copy_access()?;
        }
        changed |= replicated.inspect_err(|failure| session.terminal.warn(&[plan.what_remains(failure)]))?;
        if !changed {
            "unchanged".clone_into(&mut report.happened);
        }
        report.show(session)?;
        session.terminal.report_step(plan.next_step(self.offline));
        Ok(session.exit_after(changed))
    }
}

impl Report {
    fn show(&self, session: &Session) -> Result<(), Failure> {
        session.show_unless_quiet(self)
    }
}

impl Plan {
    fn entries(&self) -> impl Iterator<Item = &Revocation> {
        self.targets.iter().flat_map(|target| &target.entries)
    }

    /// A client with the credentials that were given, or else with those of the folder's administrator.
    fn client(&self, session: &Session) -> Result<Client, Failure> {
        match &self.folder {
            Some(folder) if !session.has_credentials() && folder.has(ADMINISTRATOR) => {
                session.client_of(&folder.path().join(ADMINISTRATOR))
            }
            _ => session.client(),
        }
    }

    fn check(&self, offline: bool) -> Result<(), Failure> {
        let is_ahead =
            |entry: &&Revocation| matches!(entry, Revocation::Holder { until, .. } if *until > SystemTime::now());
        let problem = if let Some(entry) = self.entries().find(is_ahead) {
            format!("{entry} is in the future, and would also cover every replacement until then; times are in UTC")
        } else if offline && self.folder.is_none() {
            "--offline changes only certs/access.yaml, and there is none; see --dir".to_owned()
        } else if self.revokes_every_node()? {
            "this would revoke every node of the cluster; give them other certificates first".to_owned()
        } else {
            return Ok(());
        };
        Err(Failure::Usage(problem))
    }

    /// Whether the URI that all nodes share is revoked up to a time that covers each of them. The cluster refuses that too,
    /// but only after the files have changed.
    fn revokes_every_node(&self) -> Result<bool, Failure> {
        let names_uri = |entry: &&Revocation| matches!(entry, Revocation::Holder { name, .. } if name.contains("://"));
        let revoked: Revocations = self.entries().filter(names_uri).cloned().collect();
        let Some(folder) = self.folder.as_ref().filter(|_| !revoked.is_empty()) else { return Ok(false) };
        let mut nodes = folder.entries()?.into_iter().filter(|entry| entry.is_node).peekable();
        Ok(nodes.peek().is_some() && nodes.all(|node| node.is_covered_by(&revoked)))
    }

    /// Adds entries to `access.yaml` and to the record. Returns whether any were missing.
    fn change_folder(&self, change: Change) -> Result<bool, Failure> {
        let Some(folder) = &self.folder else { return Ok(false) };
        let _lock = folder.lock();
        let mut access = AccessFile::read(folder)?;
        let commented = self.targets.iter().flat_map(|Target { entries, comment, .. }| {
            entries.iter().map(|entry| (entry.to_string(), comment.as_str()))
        });
        let writes = change == Change::Write;
        let is_edited = access.revoke(commented)?;
        let recorded: Vec<_> = Record::read(folder)?.revocations().collect();
        let entries: Vec<_> =
            self.entries().filter(|entry| !recorded.contains(entry)).map(ToString::to_string).collect();
        let is_new = !entries.is_empty();
        if writes && is_edited {
            access.save(folder)?;
        }
        if writes && is_new {
            Record::append(folder, &Event::Revocation { entries })?;
        }
        Ok(is_edited || is_new)
    }

    fn next_step(&self, offline: bool) -> String {
        match self.folder.as_ref().map(|folder| folder.name_of("access.yaml")) {
            None => {
                "the cluster has the revocation; no file was changed, since there is no certs/access.yaml".to_owned()
            }
            Some(file) if offline => {
                format!("copy {file} to every node: the revocation holds only on those that have it")
            }
            Some(file) => {
                format!("the cluster has the revocation; copy {file} to the nodes, so that it outlasts the cluster")
            }
        }
    }

    /// What holds and what remains to do, after the cluster has failed to confirm the revocation.
    fn what_remains(&self, failure: &Failure) -> String {
        let Some(folder) = &self.folder else {
            return "the cluster has not confirmed the revocation, and no file has it".to_owned();
        };
        let has_no_administrator = read_holders(folder)
            .is_ok_and(|holders| holders.entry(ADMINISTRATOR).is_some_and(|own| holders.is_revoked(own)));
        let then = match failure {
            // Repeating `revoke administrator` would revoke the new one, too.
            Failure::Call(error) if has_no_administrator && !error.is_retryable() => {
                "The directory's administrator is revoked: run silhouettectl certificates create --client administrator, \
                 and then silhouettectl certificates revoke --resend"
            }
            _ => "Repeat the command to replicate it, or add --offline to do without",
        };
        format!(
            "the revocation is in {} and the nodes' directories next to it, but the cluster has not confirmed it; until \
             it does, count on it only on nodes to which you copy that file. {then}",
            folder.name_of("access.yaml")
        )
    }
}

fn read_holders(folder: &Folder) -> Result<Holders<'_>, Failure> {
    Holders::read(folder, AccessFile::read(folder)?.revocations())
}

/// Sends the entries to the cluster, and warns of nodes on which they may not hold. Returns whether any was new.
async fn replicate(session: &Session, client: &Client, plan: &Plan, report: &mut Report) -> Result<bool, Failure> {
    let cluster = client.cluster();
    let members = cluster.members().await?;
    let changed = cluster.revoke(&report.entries).await?;
    report.replicated = true;
    let holders = plan.folder.as_ref().map(read_holders).transpose()?;
    let statuses = cluster.statuses().await;
    let applied =
        statuses.iter().filter_map(|(_, status)| Some(status.as_ref().ok()?.message.tls.as_ref()?.revocations)).max();
    for (address, status) in statuses {
        let Some(member) = members.members.iter().find(|member| match &status {
            Ok(status) => status.identity.member == Some(member.id),
            Err(_) => member.addresses.client == address.as_str(),
        }) else {
            continue;
        };
        let is_revoked = holders.as_ref().is_some_and(|holders| match &status {
            Ok(status) => status.message.tls.as_ref().is_some_and(|tls| holders.is_revoked_for_good(&tls.certificate)),
            Err(_) => holders.node_at(&members, address.as_str()).is_some_and(|node| holders.is_revoked(node)),
        });
        let id = member.id;
        let problem = match status.map(|status| status.message.tls) {
            tls if is_revoked || matches!(&tls, Ok(Some(tls)) if tls.revoked) => {
                session.terminal.warn(&[format!(
                    "node {address} is revoked, but is still member {id}; replace it with silhouettectl cluster add \
                     ADDRESS --replaces {id}, or give it a new certificate"
                )]);
                continue;
            }
            Ok(Some(tls)) if tls.accepts_plaintext => "accepts plaintext, so anyone can still use it".to_owned(),
            Ok(Some(tls)) if Some(tls.revocations) == applied => continue,
            Ok(Some(_)) => "has not applied the revocation yet; it does so when it has caught up".to_owned(),
            Ok(None) => "has no access control, so anyone can still use it".to_owned(),
            // The caller has revoked itself, and the node knows.
            Err(error) if error.known_reason() == Some(Reason::Unauthenticated) => continue,
            Err(error) => {
                format!("did not answer; it applies the revocation when it is in contact with the leader ({error})")
            }
        };
        session.terminal.warn(&[format!("node {address} {problem}")]);
        report.unconfirmed_nodes.push(address.to_string());
    }
    Ok(changed)
}

/// The known name or id that the user has probably mistyped.
pub(crate) fn nearest<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    /// Random ids differ in far more places.
    const MAX_TYPOS: usize = 2;
    let typed = typed.to_lowercase();
    let distances = known.into_iter().map(|known| (strsim::osa_distance(&typed, &known.to_lowercase()), known));
    distances.min().filter(|(distance, _)| *distance <= MAX_TYPOS).map(|(_, known)| known)
}
