//! `silhouettectl certificates create`: creates what is missing, and renews what is due.

use std::time::Duration;

use clap::Args;
use silhouette_tls::{Authority, ClusterName, Identity, Issued, Role, ServerName};

use super::{
    access::AccessFile,
    folder::{ADMINISTRATOR, AUTHORITY_VALID, Directory, Folder, VALID, validity},
    holders::Holders,
    rotation,
    show::Listing,
};
use crate::{
    failure::{Exit, Failure},
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl certificates create a.example b.example c.example
  silhouettectl certificates create --name blue \\
    node-1,10.0.0.1 node-2,10.0.0.2 node-3,10.0.0.3
  silhouettectl certificates create --client worker/w0 --client reader
  silhouettectl certificates create --mirror lists.example
  silhouettectl certificates create --mirror lists.example --no-role
  silhouettectl certificates create",
    after_help = "\
Each node gets a directory of its own, which it needs as --tls-dir. An
administrator gets one too. Without arguments, the command renews
certificates that have used two thirds of their time, and copies access.yaml to
the nodes' directories. A revoked certificate is replaced only if you name its
holder. Reading /metrics takes a token, not a certificate: see `token create`."
)]
pub(crate) struct Create {
    /// Host names and addresses by which clients reach a node, separated by commas; one argument for each node
    #[arg(value_name = "HOST,..")]
    nodes: Vec<String>,
    /// Create a certificate for a caller: reader, coordinator, operator, administrator, or worker/NAME
    #[arg(long = "client", value_name = "ROLE[/NAME]")]
    clients: Vec<String>,
    /// Create a certificate for a mirror that clients reach by these host names and addresses
    #[arg(long = "mirror", value_name = "HOST,..")]
    mirrors: Vec<String>,
    /// Give these mirrors no role, now and at renewals; each then needs a token from `token create --role mirror --series NAME`
    #[arg(long, requires = "mirrors")]
    no_role: bool,
    /// Name of the cluster in its certificates, when they are first created [default: silhouette]
    #[arg(long, value_name = "NAME")]
    name: Option<ClusterName>,
    /// How long new certificates are valid
    #[arg(long, value_name = "DURATION", value_parser = validity, default_value = VALID)]
    valid_for: Duration,
    #[command(flatten)]
    directory: Directory,
}

/// For commands on the node itself, and through a tunnel.
const LOCAL_HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// A holder that the command line names.
#[derive(Debug)]
struct Request {
    /// The name of its directory.
    name: String,
    role: Role,
    worker: Option<String>,
    /// As they were typed.
    hosts: Vec<String>,
    without_role: bool,
}

impl Request {
    fn node(text: &str) -> Result<Self, Failure> {
        let hosts: Vec<String> = text.split(',').map(str::trim).map(str::to_owned).collect();
        let name = hosts.first().filter(|name| !name.is_empty()).cloned();
        let name = name.ok_or_else(|| Failure::Usage(format!("\"{text}\" names no host")))?;
        if let Some(host) = hosts.iter().find(|host| ServerName::try_from(host.as_str()).is_err()) {
            return Err(Failure::Usage(format!("\"{host}\" is not a host name or address; leave out ports")));
        }
        Ok(Self { name, role: Role::Node, worker: None, hosts, without_role: false })
    }

    fn mirror(text: &str, without_role: bool) -> Result<Self, Failure> {
        let Self { name, hosts, .. } = Self::node(text)?;
        // Its own name in the URI lets it be revoked alone.
        let name = name.replace(':', "-");
        Ok(Self { name: format!("mirror-{name}"), role: Role::Mirror, worker: Some(name), hosts, without_role })
    }

    fn caller(text: &str) -> Result<Self, Failure> {
        let (role, worker) = text.split_once('/').map_or((text, None), |(role, worker)| (role, Some(worker)));
        if role == Role::Publisher.as_str() {
            let advice = "a certificate cannot name a series; use silhouettectl token create --role publisher";
            return Err(Failure::Usage(advice.to_owned()));
        }
        let role = role.parse().ok().filter(|role| {
            !matches!(role, Role::Node | Role::Mirror)
                && (*role == Role::Worker) == worker.is_some()
                && worker.is_none_or(Identity::allows_name)
        });
        let role = role.ok_or_else(|| Failure::Usage(format!("--client {text} is not ROLE or worker/NAME")))?;
        let (name, worker) = (text.replace('/', "-"), worker.map(str::to_owned));
        Ok(Self { name, role, worker, hosts: Vec::new(), without_role: false })
    }

    /// The certificate to issue, unless the holder has it already.
    fn order(&self, holders: &Holders<'_>, authority: &Authority) -> Result<Option<Order>, Failure> {
        let Self { name, role, without_role, .. } = self;
        let mut identity = Identity { cluster: authority.cluster().clone(), role: *role, name: self.worker.clone() };
        let mut hosts = self.hosts.clone();
        if matches!(role, Role::Node | Role::Mirror) {
            hosts.extend(LOCAL_HOSTS.map(str::to_owned));
            hosts.dedup();
        }
        let known = holders.entry(name);
        let is_revoked = known.is_some_and(|known| holders.is_revoked(known));
        // `create worker-w0` must not hand a node's rights to the caller who has that directory.
        let caller = holders.history(name).pop().and_then(|last| Identity::from_uri(&last.holder?));
        match (caller, known) {
            _ if *role == Role::Mirror => {}
            (Some(caller), known) if caller.role == Role::Mirror && self.hosts.len() == 1 => {
                (identity, hosts) = (caller, known.map_or_default(|known| known.certificate.hosts.clone()));
            }
            (Some(caller), _) if self.hosts.len() == 1 => (identity, hosts) = (caller, Vec::new()),
            (Some(_), _) if *role == Role::Node => {
                return Err(Failure::Usage(format!("{name} is a caller; give the node another first host")));
            }
            // The name alone asks for a replacement, not for fewer hosts.
            (None, Some(known)) if is_revoked && self.hosts.len() == 1 && known.certificate.hosts.contains(name) => {
                hosts.clone_from(&known.certificate.hosts);
            }
            _ => {}
        }
        // A new certificate would only seem to take the role away.
        if *without_role && known.is_some() && !is_revoked && !holders.lacks_role(name) {
            return Err(Failure::Usage(format!(
                "{name} has a certificate with a role, which would stay valid; first run silhouettectl certificates \
                 revoke {name}"
            )));
        }
        let is_needed = known.is_none_or(|known| is_revoked || known.certificate.hosts != hosts && !hosts.is_empty());
        let change = if is_revoked { "replaced" } else { "created" };
        Ok(is_needed.then(|| Order { name: name.clone(), identity, hosts, without_role: *without_role, change }))
    }
}

/// A certificate that is to be issued.
#[derive(Debug)]
struct Order {
    name: String,
    identity: Identity,
    hosts: Vec<String>,
    without_role: bool,
    change: &'static str,
}

impl Create {
    pub(super) fn run(self, session: &Session) -> Result<Exit, Failure> {
        let nodes = self.nodes.iter().map(|node| Request::node(node));
        let mirrors = self.mirrors.iter().map(|mirror| Request::mirror(mirror, self.no_role));
        let requests = nodes.chain(mirrors).chain(self.clients.iter().map(|client| Request::caller(client)));
        let requests = requests.collect::<Result<Vec<_>, _>>()?;
        let folder = self.directory.folder();
        folder.create()?;
        let _lock = folder.lock();
        let initialised = initialise(&folder, self.name.as_ref())?;
        let (access, authority) = (AccessFile::read(&folder)?, folder.authority()?);
        let holders = Holders::read(&folder, access.revocations())?;
        let orders = orders(&holders, &authority, &requests)?;
        for Order { name, identity, hosts, .. } in &orders {
            holders.check_replaceable(name)?;
            holders.validity(identity, hosts, self.valid_for)?;
        }
        let mut changes = Vec::new();
        for Order { name, identity, hosts, without_role, change } in orders {
            holders.issue(&authority, &name, &identity, &hosts, self.valid_for, without_role)?;
            changes.push((name, change));
        }
        let changed = folder.copy_shared_files()? || initialised || !changes.is_empty();
        session.show(&Listing::new(&Holders::read(&folder, access.revocations())?, Some(&changes)))?;
        if requests.iter().any(|request| request.role == Role::Metrics) {
            session.terminal.warn(&[
                "a certificate cannot read /metrics, since that port asks for none; use a token: \
                                     silhouettectl token create --role metrics"
                    .to_owned(),
            ]);
        }
        if changed {
            let directory = folder.path().display();
            let next = format!(
                "\nCopy each node's directory from {directory} to that node, and start it with --tls-dir DIRECTORY.\n\
                 For commands: export SILHOUETTECTL_CACERT={directory}/ca.crt \\\n  \
                 SILHOUETTECTL_CERT={directory}/administrator/tls.crt \
                 SILHOUETTECTL_KEY={directory}/administrator/tls.key"
            );
            next.lines().for_each(|line| session.terminal.report_step(line));
        }
        Ok(session.exit_after(changed))
    }
}

/// Lists the certificates to issue: the requested ones, a missing administrator's, and any that are due for renewal. A
/// revoked holder gets one only on request.
fn orders(holders: &Holders<'_>, authority: &Authority, requests: &[Request]) -> Result<Vec<Order>, Failure> {
    let last = holders.history(ADMINISTRATOR).pop();
    let lacks_administrator = holders.entry(ADMINISTRATOR).is_none()
        && !last.is_some_and(|last| holders.is_fingerprint_revoked(&last.fingerprint));
    let administrator = lacks_administrator.then(|| Request::caller(ADMINISTRATOR)).transpose()?;
    let mut orders: Vec<Order> = Vec::new();
    for request in administrator.iter().chain(requests) {
        let Some(order) = request.order(holders, authority)? else { continue };
        match orders.iter().position(|earlier| earlier.name == order.name) {
            Some(earlier) if orders[earlier].identity != order.identity => {
                return Err(Failure::Usage(format!("{} is a caller; give the node another first host", order.name)));
            }
            Some(earlier) => orders[earlier] = order,
            None => orders.push(order),
        }
    }
    for entry in holders.entries.iter().filter(|entry| entry.is_due() && !holders.is_revoked(entry)) {
        if let Some(identity) = entry.certificate.identity()
            && holders.is_own(authority, entry)?
            && orders.iter().all(|order| order.name != entry.name)
        {
            let hosts = entry.certificate.hosts.clone();
            orders.push(Order { name: entry.name.clone(), identity, hosts, without_role: false, change: "renewed" });
        }
    }
    Ok(orders)
}

/// Creates the authority, the key for tokens and the access rules, where they are missing. Returns whether any were.
pub(super) fn initialise(folder: &Folder, name: Option<&ClusterName>) -> Result<bool, Failure> {
    let directory = folder.path().display();
    if folder.has("ca.crt") {
        let cluster = folder.authority()?.cluster().clone();
        if let Some(name) = name.filter(|name| **name != cluster) {
            return Err(Failure::Usage(format!(
                "{directory} has the certificates of cluster {cluster}; use another --dir for cluster {name}"
            )));
        }
        // Administrators delete a key that has leaked.
        let lacks_key = !folder.has("token.key");
        if lacks_key {
            AccessFile::read(folder)?.adopt_token_key(folder)?;
        }
        return Ok(lacks_key);
    }
    if folder.has("access.yaml") {
        return Err(Failure::Usage(format!(
            "{directory} has an access.yaml but no ca.crt; move it away, and edit the one that this command creates"
        )));
    }
    let cluster = match name {
        Some(name) => name.clone(),
        None => "silhouette".parse().map_err(Failure::Usage)?,
    };
    let Issued { certificate, key } = Authority::create(&cluster, AUTHORITY_VALID)?;
    // The record comes before the key, so a key without it is not that of an interrupted command.
    if !rotation::is_recorded(folder)? {
        folder.check_absent("ca.key")?;
    }
    rotation::record_first_authority(folder, &Authority::read(&certificate, &key)?)?;
    folder.write_secret("ca.key", &key)?;
    AccessFile::first(folder, &cluster)?.adopt_token_key(folder)?;
    // Last, because its presence marks the directory as complete.
    folder.write("ca.crt", &certificate)?;
    Ok(true)
}
