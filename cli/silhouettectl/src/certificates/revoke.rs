//! `silhouettectl certificates revoke`: finds out which certificates a name stands for, and what revoking them entails.

use std::{
    path::Path,
    time::{Duration, SystemTime},
};

use clap::Args;
use silhouette_tls::{Certificate, Revocation, Revocations};

use super::{
    access::AccessFile,
    folder::ADMINISTRATOR,
    holders::Holders,
    revocation::{Delivery, FINGERPRINT_DIGITS, Plan, Target, nearest},
};
use crate::{
    failure::{Exit, Failure},
    output::printable,
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl certificates revoke worker-w0 --endpoints a.example:7601
  silhouettectl certificates revoke reader --offline
  silhouettectl certificates revoke \\
    \"$(openssl x509 -in lost.crt -noout -fingerprint -sha256)\"
  silhouettectl certificates revoke --resend",
    after_help = "\
A name stands for every certificate that its holder was ever issued. The command
adds them to access.yaml and replicates the revocation in the cluster, which
cannot be undone. It calls the nodes as the administrator of --dir, unless you
give other credentials. To let the holder in again, name it in
`certificates create`."
)]
pub(crate) struct Revoke {
    /// Name as in `certificates show`, SHA-256 fingerprint of any certificate, or HOST@TIME or URI@TIME for all that
    /// became valid up to that time
    #[arg(value_name = "NAME", required_unless_present = "resend")]
    names: Vec<String>,
    /// Send everything that was revoked with this directory to the cluster again, tokens too, as after --offline
    #[arg(long, conflicts_with_all = ["names", "offline"])]
    resend: bool,
    #[command(flatten)]
    delivery: Delivery,
}

impl Revoke {
    pub(super) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let folder = self.delivery.directory.optional_folder()?;
        let mut plan = Plan { folder: folder.clone(), ..Plan::default() };
        let Some(folder) = folder else {
            if self.resend {
                return Err(Failure::Usage("--resend needs the directory of the certificates; see --dir".to_owned()));
            }
            for name in &self.names {
                plan.targets.push(typed_entry(name, None)?);
            }
            return self.delivery.run(session, &plan).await;
        };
        let access = AccessFile::read(&folder)?;
        let holders = Holders::read(&folder, access.revocations())?;
        session.terminal.warn(holders.record.damage.as_slice());
        if self.resend {
            let (object, comment) = ("certificates and tokens".to_owned(), "revoked earlier".to_owned());
            let entries: Vec<_> = holders.record.revocations().collect();
            if entries.is_empty() {
                session.terminal.report_step("no command has revoked anything with this directory");
                return Ok(session.exit_after(false));
            }
            plan.targets.push(Target { object, comment, entries });
        }
        for typed in &self.names {
            let target = match holder_name(&holders, typed) {
                Some(name) => holder(session, &holders, &name),
                None => typed_entry(typed, Some(&holders))?,
            };
            session.terminal.warn(unknown_name(typed, &access, &holders).as_slice());
            plan.targets.push(target);
        }
        plan.consequences = consequences(&holders, &plan.targets)?;
        self.delivery.run(session, &plan).await
    }
}

/// The holder that was meant, also by `worker/w0`, `certificate/worker-w0` or the path of its directory.
fn holder_name(holders: &Holders<'_>, typed: &str) -> Option<String> {
    let in_folder = Path::new(typed).strip_prefix(holders.folder.path()).ok().and_then(Path::to_str);
    let name = in_folder.or_else(|| typed.strip_prefix("certificate/")).unwrap_or(typed);
    let name = name.trim().trim_end_matches('/').replace('/', "-");
    (!holders.history(&name).is_empty()).then_some(name)
}

/// A warning if the name in `NAME@TIME` is probably mistyped.
fn unknown_name(typed: &str, access: &AccessFile, holders: &Holders<'_>) -> Option<String> {
    let Ok(Revocation::Holder { name, .. }) = typed.parse() else { return None };
    let present = holders.entries.iter().filter_map(|entry| entry.certificate.hosts.first());
    let mut known = present.chain(holders.record.certificates().filter_map(|issued| issued.holder.as_ref()));
    (!access.knows(&name) && !known.any(|known| known.eq_ignore_ascii_case(&name))).then(|| {
        let file = holders.folder.name_of("access.yaml");
        format!("{name} fits no rule of {file}, so this may not revoke anyone; use the caller's name in the audit log")
    })
}

/// Every certificate that a holder has had.
fn holder(session: &Session, holders: &Holders<'_>, name: &str) -> Target {
    let history = holders.history(name);
    let mut entries: Vec<_> = history.iter().map(|issued| Revocation::Id(issued.fingerprint.clone())).collect();
    let latest = history.iter().map(|issued| issued.not_before).max().unwrap_or(SystemTime::UNIX_EPOCH);
    // A clock that was once wrong must not delay the replacement.
    let until = latest.min(SystemTime::now() - Duration::from_secs(1));
    let holder = history.last().and_then(|issued| issued.holder.as_ref());
    match holder.and_then(|holder| format!("{holder}@{}", humantime::format_rfc3339_seconds(until)).parse().ok()) {
        Some(all) => {
            let covered: Revocations = [Revocation::clone(&all)].into_iter().collect();
            let mut others = holders.entries.iter().filter(|other| other.name != name && !holders.is_revoked(other));
            if let Some(other) = others.find(|other| other.is_covered_by(&covered)) {
                session.terminal.warn(&[format!(
                    "nodes know {name} and {} by the same name, so only the recorded certificates of {name} are revoked",
                    other.name
                )]);
            } else {
                entries.push(all);
            }
        }
        None => session.terminal.warn(&[format!(
            "another CA has issued the certificate of {name}, so any earlier ones are not known; revoke those by \
             their fingerprints, by NAME@TIME or by a CRL"
        )]),
    }
    Target { object: format!("certificate/{name}"), comment: printable(name), entries }
}

/// A fingerprint or `NAME@TIME`.
fn typed_entry(typed: &str, holders: Option<&Holders<'_>>) -> Result<Target, Failure> {
    let entries = holders.iter().flat_map(|holders| &holders.entries);
    let present = entries.map(|entry| (entry.name.as_str(), entry.certificate.fingerprint.as_str()));
    let recorded = holders.iter().flat_map(|holders| holders.record.certificates());
    let known: Vec<_> = present.chain(recorded.map(|issued| (&*issued.name, &*issued.fingerprint))).collect();
    let refuse = |problem: String| Err(Failure::Usage(format!("{problem}; nothing was revoked")));
    let entry = match typed.parse::<Revocation>() {
        Ok(entry) => entry,
        Err(problem) if typed.contains('@') => return refuse(problem),
        Err(_) => {
            let advice = match (nearest(typed, known.iter().flat_map(|(name, id)| [*name, *id])), holders) {
                (Some(meant), _) => format!("did you mean {meant}?"),
                (None, Some(_)) => "see silhouettectl certificates show".to_owned(),
                (None, None) => "names need the directory of the certificates, see --dir".to_owned(),
            };
            let typed = printable(typed);
            return Err(Failure::Usage(format!("\"{typed}\" is neither a holder nor a SHA-256 fingerprint; {advice}")));
        }
    };
    let comment = match &entry {
        Revocation::Holder { .. } => entry.to_string(),
        Revocation::Id(id) if id.len() != FINGERPRINT_DIGITS => {
            return refuse(format!("{id} is the id of a token, for silhouettectl token revoke"));
        }
        Revocation::Id(id) => {
            let meant = nearest(id, known.iter().map(|(_, id)| *id));
            match known.iter().find(|(_, known)| Some(*known) == meant) {
                Some((name, known)) if known == id => format!("one certificate of {}", printable(name)),
                Some((name, known)) => return refuse(format!("{id} is almost {known}, a fingerprint of {name}")),
                None => "a certificate from elsewhere".to_owned(),
            }
        }
    };
    Ok(Target { object: format!("certificate/{entry}"), comment, entries: vec![entry] })
}

/// What the user has to know before these targets are revoked. Fails if they include the folder's own authority.
fn consequences(holders: &Holders<'_>, targets: &[Target]) -> Result<Vec<String>, Failure> {
    let folder = holders.folder;
    let revoked: Revocations = targets.iter().flat_map(|target| target.entries.iter().cloned()).collect();
    let is_newly_revoked = |certificate: &Certificate| {
        revoked.covers_certificate(certificate) && !holders.is_fingerprint_revoked(certificate.fingerprint.as_str())
    };
    let mut own = ["ca.key", "ca-next.key"].into_iter().filter_map(|key| folder.authority_of(key).ok());
    if own.any(|authority| is_newly_revoked(authority.certificate())) {
        return Err(Failure::Usage(
            "revoking this directory's own CA would lock out every node and caller for good; replace it with \
             silhouettectl certificates rotate"
                .to_owned(),
        ));
    }
    let trusted = if folder.has("ca.crt") { folder.trusted()? } else { Vec::new() };
    let authorities = trusted.iter().filter(|authority| is_newly_revoked(authority)).map(|authority| {
        format!(
            "nodes will refuse every node and caller whose certificate comes from \"{}\"",
            printable(&authority.subject)
        )
    });
    let affected = holders.entries.iter().filter(|entry| entry.is_covered_by(&revoked) && !holders.is_revoked(entry));
    let affected = affected.filter_map(|entry| match entry.name.as_str() {
        ADMINISTRATOR => Some(
            "commands call the nodes as this administrator; afterwards, issue a new one with silhouettectl certificates \
             create --client administrator"
                .to_owned(),
        ),
        name if entry.is_node => Some(format!(
            "if {name} is still a member, the others cut it off, and the cluster stops unless a majority remains. Then \
             replace that member, or give it a new certificate: silhouettectl certificates create {name}"
        )),
        _ => None,
    });
    Ok(authorities.chain(affected).collect())
}
