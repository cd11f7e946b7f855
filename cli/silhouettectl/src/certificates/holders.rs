//! The nodes and callers of a folder: which certificates each has had, which are revoked, and issuing the next one.

use std::{
    ops::Range,
    time::{Duration, SystemTime},
};

use silhouette_client::Configuration;
use silhouette_tls::{Authority, Certificate, Identity, Issued, Revocation, Revocations, Role};

use super::{
    folder::{Entry, Folder},
    record::{Event, IssuedCertificate, Record},
};
use crate::failure::Failure;

/// The certificates of a folder, as they were when it was read.
#[derive(Debug)]
pub(super) struct Holders<'a> {
    pub(super) folder: &'a Folder,
    pub(super) entries: Vec<Entry>,
    pub(super) record: Record,
    /// Those of `access.yaml` and of the record.
    revoked: Vec<Revocation>,
    revocations: Revocations,
}

impl<'a> Holders<'a> {
    /// `listed` are the revocations of `access.yaml`.
    pub(super) fn read(folder: &'a Folder, listed: impl Iterator<Item = Revocation>) -> Result<Self, Failure> {
        let record = Record::read(folder)?;
        let revoked: Vec<_> = listed.chain(record.revocations()).collect();
        let revocations = revoked.iter().cloned().collect();
        Ok(Self { folder, entries: folder.entries()?, record, revoked, revocations })
    }

    pub(super) fn entry(&self, name: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.name == name)
    }

    pub(super) fn is_revoked(&self, entry: &Entry) -> bool {
        entry.is_covered_by(&self.revocations)
    }

    pub(super) fn is_fingerprint_revoked(&self, fingerprint: &str) -> bool {
        self.revoked.iter().any(|revocation| matches!(revocation, Revocation::Id(id) if id == fingerprint))
    }

    /// Whether a certificate is revoked and its holder has no replacement.
    pub(super) fn is_revoked_for_good(&self, fingerprint: &str) -> bool {
        let had_it = |entry: &&Entry| self.history(&entry.name).iter().any(|issued| issued.fingerprint == fingerprint);
        let holder = self.entries.iter().find(had_it);
        holder.map_or_else(|| self.is_fingerprint_revoked(fingerprint), |holder| self.is_revoked(holder))
    }

    /// The node at a client address: the only one whose certificate has that host, or else the member's name.
    pub(super) fn node_at(&self, cluster: &Configuration, address: &str) -> Option<&Entry> {
        let only_one_with = |host: &str| {
            let has_it = |entry: &&Entry| entry.certificate.hosts.iter().any(|known| known.eq_ignore_ascii_case(host));
            let mut nodes = self.entries.iter().filter(|entry| entry.is_node).filter(has_it);
            nodes.next().filter(|_| nodes.next().is_none())
        };
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
        let member = cluster.members.iter().find(|member| member.addresses.client == address);
        only_one_with(host).or_else(|| only_one_with(&member?.name))
    }

    /// The certificates that are known to have been issued under this name, oldest first.
    pub(super) fn history(&self, name: &str) -> Vec<IssuedCertificate> {
        // A directory that was renamed has taken its certificate along.
        let has_moved = |issued: &IssuedCertificate| {
            let holds_it = |entry: &&Entry| entry.certificate.fingerprint.as_str() == issued.fingerprint;
            self.entries.iter().find(holds_it).is_some_and(|_| !self.entry(name).is_some_and(|own| holds_it(&own)))
        };
        let recorded = self.record.certificates().filter(|issued| issued.name == name && !has_moved(issued));
        recorded.cloned().chain(self.entry(name).and_then(|entry| self.unrecorded(entry))).collect()
    }

    /// The line for a certificate that the record lacks, such as one that another CA has issued.
    fn unrecorded(&self, Entry { name, certificate, .. }: &Entry) -> Option<IssuedCertificate> {
        let is_it =
            |issued: &IssuedCertificate| issued.name == *name && issued.fingerprint == certificate.fingerprint.as_str();
        (!self.record.certificates().any(is_it)).then(|| line(name, certificate))
    }

    /// Whether this authority, or one that it has replaced, has issued the certificate. Others are never overwritten
    /// by a renewal.
    pub(super) fn is_own(&self, authority: &Authority, entry: &Entry) -> Result<bool, Failure> {
        let pem = self.folder.read(&format!("{}/tls.crt", entry.name))?;
        Ok(entry.certificate.identity().is_some() && authority.is_named_by(&pem))
    }

    /// Refuses to issue a certificate into a directory that has someone else's key, such as one that a company's
    /// authority has certified or is about to.
    pub(super) fn check_replaceable(&self, name: &str) -> Result<(), Failure> {
        let is_ours = match self.entry(name) {
            Some(entry) => entry.certificate.identity().is_some(),
            None => !self.history(name).is_empty(),
        };
        if is_ours {
            return Ok(());
        }
        ["tls.key", "tls.crt"].iter().try_for_each(|file| self.folder.check_absent(&format!("{name}/{file}")))
    }

    /// Whether the holder has a certificate that gives no role.
    pub(super) fn lacks_role(&self, name: &str) -> bool {
        self.entry(name).is_some_and(|entry| !entry.certificate.allows_clients())
    }

    /// Issues a certificate and writes it to the directory with this name. A holder without a role never gains one by that.
    pub(super) fn issue(
        &self,
        authority: &Authority,
        name: &str,
        identity: &Identity,
        hosts: &[String],
        valid: Duration,
        without_role: bool,
    ) -> Result<(), Failure> {
        let issue =
            if without_role || self.lacks_role(name) { Authority::issue_without_role } else { Authority::issue };
        let Issued { certificate, key } = issue(authority, identity, hosts, &self.validity(identity, hosts, valid)?)?;
        let parsed = Certificate::read_all("tls.crt", certificate.as_bytes())?.swap_remove(0);
        let replaced = self.entry(name).and_then(|entry| self.unrecorded(entry));
        for issued in replaced.into_iter().chain([line(name, &parsed)]) {
            Record::append(self.folder, &Event::Certificate(issued))?;
        }
        self.folder.write_secret(&format!("{name}/tls.key"), &key)?;
        self.folder.write(&format!("{name}/tls.crt"), &certificate)
    }

    /// Issues a certificate again, to the same holder.
    pub(super) fn renew(&self, authority: &Authority, entry: &Entry, valid: Duration) -> Result<(), Failure> {
        let Entry { name, certificate, .. } = entry;
        let identity = certificate.identity();
        let identity = identity.ok_or_else(|| Failure::Usage(format!("{name}/tls.crt names no node and no caller")))?;
        self.issue(authority, name, &identity, &certificate.hosts, valid, false)
    }

    /// When a new certificate is valid. It begins after the time of every `NAME@TIME` that names its holder.
    pub(super) fn validity(
        &self,
        identity: &Identity,
        hosts: &[String],
        valid: Duration,
    ) -> Result<Range<SystemTime>, Failure> {
        let (mut validity, uri) = (Authority::valid_for(valid), identity.to_string());
        for revocation in &self.revoked {
            let Revocation::Holder { name, until } = revocation else { continue };
            if *name != uri && !hosts.first().is_some_and(|host| host.eq_ignore_ascii_case(name)) {
                continue;
            }
            if *until > SystemTime::now() {
                return Err(Failure::Usage(format!(
                    "{revocation} would also revoke a new certificate, since its time has not come yet; correct it in {}",
                    self.folder.name_of("access.yaml")
                )));
            }
            // Certificates count in whole seconds.
            validity.start = validity.start.max(*until + Duration::from_secs(1));
        }
        Ok(validity)
    }
}

fn line(name: &str, certificate: &Certificate) -> IssuedCertificate {
    // All nodes have the same URI.
    let holder = certificate.identity().and_then(|identity| match identity.role {
        Role::Node => certificate.hosts.first().cloned(),
        _ => Some(identity.to_string()),
    });
    IssuedCertificate {
        name: name.to_owned(),
        holder,
        fingerprint: certificate.fingerprint.to_string(),
        not_before: certificate.not_before,
        not_after: certificate.not_after,
    }
}
