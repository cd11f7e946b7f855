//! `silhouettectl certificates`: creates, renews and replaces the certificates of a cluster on your own machines.

mod folder;

use std::{
    path::PathBuf,
    time::{Duration, SystemTime},
};

use clap::{Args, Subcommand};
pub(crate) use folder::Folder;
use folder::{Entry, Rotation};
use serde::Serialize;
use silhouette_client::NodeStatus;
use silhouette_connection::with_flag_names;
use silhouette_tls::{ClusterName, Identity, Role, ServerName};

use crate::{
    failure::{Exit, Failure},
    output::{Table, View, or_none},
    session::Session,
};

/// The certificate commands.
#[derive(Debug, Subcommand)]
#[command(before_help = "\
Examples:
  silhouettectl certificates create a.example b.example c.example
  silhouettectl certificates show
  silhouettectl certificates rotate \\
    --endpoints a.example:7601,b.example:7601,c.example:7601")]
pub(crate) enum CertificatesCommand {
    /// Create certificates for nodes and callers, and renew those that expire soon
    Create(Create),
    /// List the certificates
    Show(Show),
    /// Replace the certificate authority, in three steps
    Rotate(Rotate),
}

impl CertificatesCommand {
    /// Runs the command.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        match self {
            Self::Create(command) => command.run(session),
            Self::Show(command) => command.run(session),
            Self::Rotate(command) => command.run(session).await,
        }
    }
}

/// The directory that the commands share.
#[derive(Debug, Args)]
pub(crate) struct Directory {
    /// Directory of the certificate authority and everything that it has issued; keep it secret
    #[arg(long, value_name = "DIR", default_value = "certs")]
    pub(crate) dir: PathBuf,
}

/// How long a certificate is valid. Administrators copy the files by hand, so this must not be too short.
const VALID: &str = "365d";

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl certificates create a.example b.example c.example
  silhouettectl certificates create --name blue \\
    node-1,10.0.0.1 node-2,10.0.0.2 node-3,10.0.0.3
  silhouettectl certificates create --client worker/w0 --client reader
  silhouettectl certificates create",
    after_help = "\
Each node gets a directory of its own, which it needs as --tls-dir. An
administrator's is beside them. Without arguments, the command renews
certificates that have used two thirds of their time, and copies access.yaml to
the nodes' directories."
)]
pub(crate) struct Create {
    /// Host names and addresses by which clients reach a node, separated by commas; one argument for each node
    #[arg(value_name = "HOST,..")]
    nodes: Vec<String>,
    /// Create a certificate for a caller: reader, coordinator, operator, administrator, metrics, or worker/NAME
    #[arg(long = "client", value_name = "ROLE[/NAME]")]
    clients: Vec<String>,
    /// Name of the cluster in its certificates, when they are first created [default: silhouette]
    #[arg(long, value_name = "NAME")]
    name: Option<ClusterName>,
    /// How long new certificates are valid
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = VALID)]
    valid_for: Duration,
    #[command(flatten)]
    directory: Directory,
}

/// What a command did with the certificates.
#[derive(Debug, Serialize)]
struct Listing {
    /// Whether the command could change something.
    #[serde(skip)]
    changes: bool,
    certificates: Vec<Row>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    name: String,
    role: String,
    hosts: Vec<String>,
    expires: String,
    fingerprint: String,
    /// What was done, or null.
    change: Option<&'static str>,
}

impl Row {
    fn new(entry: &Entry, change: Option<&'static str>) -> Self {
        let certificate = &entry.certificate;
        Self {
            name: entry.name.clone(),
            role: certificate.identity().map(|identity| identity.role.to_string()).unwrap_or_default(),
            hosts: certificate.hosts.clone(),
            expires: humantime::format_rfc3339_seconds(certificate.not_after).to_string(),
            fingerprint: certificate.fingerprint.to_string(),
            change,
        }
    }
}

impl View for Listing {
    fn table(&self, wide: bool) -> String {
        let titles = ["NAME", "ROLE", "EXPIRES"].into_iter().chain(self.changes.then_some("CHANGE"));
        let mut table = Table::new(titles, wide.then_some("FINGERPRINT"), "HOSTS");
        for row in &self.certificates {
            let change = self.changes.then(|| or_none(row.change));
            let cells = [row.name.clone(), row.role.clone(), row.expires.clone()].into_iter().chain(change);
            table.row(cells, wide.then(|| row.fingerprint.clone()), or_none(Some(row.hosts.join(","))));
        }
        table.render()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.certificates.iter().map(|row| format!("certificate/{}", row.name)).collect())
    }
}

impl Create {
    /// Creates what is missing and renews what is due.
    fn run(self, session: &Session) -> Result<Exit, Failure> {
        let folder = Folder::new(self.directory.dir);
        let initialised = folder.initialise(self.name.as_ref())?;
        folder.check_access()?;
        let authority = folder.authority()?;
        let mut wanted = vec![("administrator".to_owned(), role(authority.cluster(), Role::Administrator), Vec::new())];
        for node in &self.nodes {
            let mut hosts: Vec<String> = node.split(',').map(str::trim).map(str::to_owned).collect();
            let name = hosts.first().filter(|name| !name.is_empty()).cloned();
            let name = name.ok_or_else(|| Failure::Usage(format!("\"{node}\" names no host")))?;
            if let Some(host) = hosts.iter().find(|host| ServerName::try_from(host.as_str()).is_err()) {
                return Err(Failure::Usage(format!("\"{host}\" is not a host name or address; leave out ports")));
            }
            // For commands on the node itself, and through a tunnel.
            hosts.extend(["localhost", "127.0.0.1", "::1"].map(str::to_owned));
            hosts.dedup();
            wanted.push((name, Identity::node(authority.cluster().clone()), hosts));
        }
        for client in &self.clients {
            let uri = format!("spiffe://silhouette/{}/{client}", authority.cluster());
            let identity = Identity::from_uri(&uri).filter(|identity| {
                identity.role != Role::Node && (identity.role == Role::Worker) == identity.name.is_some()
            });
            let identity =
                identity.ok_or_else(|| Failure::Usage(format!("--client {client} is not ROLE or worker/NAME")))?;
            wanted.push((client.replace('/', "-"), identity, Vec::new()));
        }
        let mut rows = Vec::new();
        for (name, identity, hosts) in wanted {
            let known = folder.entry(&name)?;
            if known.is_none_or(|known| known.certificate.hosts != hosts && !hosts.is_empty()) {
                let entry = folder.issue(&authority, &name, &identity, &hosts, self.valid_for)?;
                rows.push(Row::new(&entry, Some("created")));
            }
        }
        for entry in folder.entries()? {
            if rows.iter().any(|row| row.name == entry.name) {
                continue;
            }
            if entry.is_due() {
                let renewed = folder.renew(&authority, &entry, self.valid_for)?;
                rows.push(Row::new(&renewed, Some("renewed")));
            } else {
                rows.push(Row::new(&entry, None));
            }
        }
        let shared = folder.copy_shared_files()?;
        rows.sort_by(|left, right| left.name.cmp(&right.name));
        let changed = initialised || shared || rows.iter().any(|row| row.change.is_some());
        session.show(&Listing { changes: true, certificates: rows })?;
        if changed {
            let directory = folder.path().display();
            session.terminal.report_step(format!(
                "\nCopy each node's directory from {directory} to that node, and start it with --tls-dir DIRECTORY.\n\
                 For commands: export SILHOUETTECTL_CACERT={directory}/ca.crt \\\n  \
                 SILHOUETTECTL_CERT={directory}/administrator/tls.crt \
                 SILHOUETTECTL_KEY={directory}/administrator/tls.key"
            ));
        }
        Ok(session.exit_after(changed))
    }
}

fn role(cluster: &ClusterName, role: Role) -> Identity {
    Identity { role, ..Identity::node(cluster.clone()) }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl certificates show
  silhouettectl certificates show -o wide
  silhouettectl certificates show --dir /root/certs -o json")]
pub(crate) struct Show {
    #[command(flatten)]
    directory: Directory,
}

impl Show {
    fn run(self, session: &Session) -> Result<Exit, Failure> {
        let entries = Folder::new(self.directory.dir).entries()?;
        let certificates = entries.iter().map(|entry| Row::new(entry, None)).collect();
        session.show(&Listing { changes: false, certificates })?;
        Ok(Exit::Done)
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl certificates rotate \\
    --endpoints a.example:7601,b.example:7601,c.example:7601",
    after_help = "\
Run it three times, and after each step copy the directories to the nodes and
callers, and ca.crt to all clients:
  1. trust: everyone trusts the old and a new authority
  2. issue: every certificate is issued again by the new authority
  3. finish: the old authority is no longer trusted
The command asks every node whether it has received the previous step, and
refuses to go on until all have. Nodes read new files within seconds; nothing is
restarted."
)]
pub(crate) struct Rotate {
    /// How long new certificates are valid
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration, default_value = VALID)]
    valid_for: Duration,
    #[command(flatten)]
    directory: Directory,
}

/// A step of a rotation, as a document.
#[derive(Debug, Serialize)]
struct StepDocument {
    step: &'static str,
}

impl Rotate {
    async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let folder = Folder::new(self.directory.dir);
        let (step, next) = match folder.rotation()? {
            Rotation::Trust => {
                folder.trust()?;
                (
                    "trust",
                    "copy the directories to the nodes and callers, and ca.crt to all clients; then repeat the command",
                )
            }
            Rotation::Issue { authority } => {
                let authority = authority.fingerprint.to_string();
                require_of_every_node(session, &folder, "does not trust the new authority yet", |node| {
                    node.tls.as_ref().is_some_and(|tls| tls.authorities.contains(&authority))
                })
                .await?;
                folder.reissue(self.valid_for)?;
                ("issue", "copy the directories to the nodes and callers; then repeat the command")
            }
            Rotation::Finish => {
                let issued: Vec<_> =
                    folder.entries()?.iter().map(|entry| entry.certificate.fingerprint.to_string()).collect();
                require_of_every_node(session, &folder, "still uses a certificate of the old authority", |node| {
                    node.tls.as_ref().is_some_and(|tls| issued.contains(&tls.certificate))
                })
                .await?;
                folder.finish()?;
                (
                    "finish",
                    "copy the directories to the nodes and ca.crt to the clients; then the rotation is complete: do not \
                     repeat the command",
                )
            }
        };
        let exit = session.show_change("authority", &format!("rotated: {step}"), true, StepDocument { step })?;
        session.terminal.report_step(next);
        Ok(exit)
    }
}

/// Asks every node, as the administrator of this directory, and fails if one has not reached the previous step.
async fn require_of_every_node(
    session: &Session,
    folder: &Folder,
    problem: &str,
    holds: impl Fn(&NodeStatus) -> bool,
) -> Result<(), Failure> {
    let cluster = session.client_of(&folder.path().join("administrator"))?.cluster();
    // All members, also those that are not among the endpoints.
    cluster.members().await?;
    for (address, status) in cluster.statuses().await {
        let status = status.map_err(|error| {
            Failure::WouldBeRefused(with_flag_names(&format!("node {address} does not answer: {error}")))
        })?;
        if !holds(&status) {
            return Err(Failure::WouldBeRefused(format!(
                "node {address} {problem}; copy its directory to it, and give it ten seconds to read it"
            )));
        }
    }
    Ok(())
}

/// Whether two thirds of a certificate's time have passed.
fn is_due(from: SystemTime, until: SystemTime) -> bool {
    let total = until.duration_since(from).unwrap_or_default();
    SystemTime::now() + total / 3 > until
}
