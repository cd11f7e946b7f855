//! The directory of a certificate authority and of everything that it has issued.
//!
//! ```text
//! certs/ca.crt, ca.key        the authority; while it is replaced, ca.crt has two and ca-next.key is the new one's
//! certs/token.key             signs tokens
//! certs/access.yaml           who may call the nodes
//! certs/a.example/            tls.crt and tls.key, with copies of ca.crt and access.yaml
//! ```

use std::{
    fs, io,
    io::Write as _,
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use silhouette_text::decode;
use silhouette_tls::{Authority, Certificate, ClusterName, Identity, Issued, Policy, Role, TlsError, TokenKey};

use super::is_due;
use crate::failure::Failure;

/// How long an authority is valid.
const AUTHORITY_VALID: Duration = Duration::from_hours(10 * 365 * 24);

/// A directory of certificates.
#[derive(Debug)]
pub(crate) struct Folder(PathBuf);

/// A certificate that was issued to a node or a caller.
#[derive(Debug)]
pub(super) struct Entry {
    /// The name of its directory.
    pub(super) name: String,
    pub(super) certificate: Certificate,
}

impl Entry {
    pub(super) fn is_due(&self) -> bool {
        is_due(self.certificate.not_before, self.certificate.not_after)
    }
}

/// The next step of replacing the authority.
#[derive(Debug)]
pub(super) enum Rotation {
    Trust,
    /// The new authority is the second one in `ca.crt`.
    Issue {
        authority: Certificate,
    },
    Finish,
}

impl Folder {
    pub(crate) const fn new(path: PathBuf) -> Self {
        Self(path)
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    fn read(&self, name: &str) -> Result<String, Failure> {
        let path = self.0.join(name);
        let content = fs::read(&path).map_err(|source| match source.kind() {
            io::ErrorKind::NotFound if name == "ca.crt" || name == "token.key" => {
                let directory = self.0.display();
                Failure::Usage(format!("{directory} has no {name}; create it with silhouettectl certificates create"))
            }
            _ => TlsError::Unreadable { file: path.display().to_string(), source }.into(),
        })?;
        // Editors also save as UTF-16, which nodes read as well.
        let text = decode(&content).map_err(|error| Failure::Usage(format!("{} {error}", path.display())))?;
        Ok(text.into_owned())
    }

    /// Writes a file completely or not at all. Only its owner may read it if it is secret.
    fn write(&self, name: &str, content: &str, secret: bool) -> Result<(), Failure> {
        let path = self.0.join(name);
        let unwritable = |source| Failure::Unwritable { path: path.clone(), source };
        let parent = path.parent().unwrap_or(&self.0);
        fs::DirBuilder::new().recursive(true).mode(0o700).create(parent).map_err(unwritable)?;
        let unfinished = path.with_extension("new");
        let write = || {
            let mode = if secret { 0o600 } else { 0o644 };
            // A file left by an interrupted run could have another mode.
            fs::remove_file(&unfinished).or_else(|error| match error.kind() {
                io::ErrorKind::NotFound => Ok(()),
                _ => Err(error),
            })?;
            let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(mode).open(&unfinished)?;
            file.write_all(content.as_bytes())?;
            file.sync_all()?;
            fs::rename(&unfinished, &path)?;
            // Callers rely on files reaching the disk in the order in which they were written.
            fs::File::open(parent)?.sync_all()
        };
        write().map_err(unwritable)
    }

    /// Creates the authority, the key for tokens and the access rules, if there are none. Returns whether there were none.
    pub(super) fn initialise(&self, name: Option<&ClusterName>) -> Result<bool, Failure> {
        if self.0.join("ca.crt").exists() {
            let cluster = self.authority()?.cluster().clone();
            if let Some(name) = name.filter(|name| **name != cluster) {
                let directory = self.0.display();
                return Err(Failure::Usage(format!(
                    "{directory} has the certificates of cluster {cluster}; use another --dir for cluster {name}"
                )));
            }
            return self.replace_token_key();
        }
        if self.0.join("access.yaml").exists() {
            let directory = self.0.display();
            return Err(Failure::Usage(format!(
                "{directory} has an access.yaml but no ca.crt; move it away, and edit the one that this command creates"
            )));
        }
        let cluster = match name {
            Some(name) => name.clone(),
            None => "silhouette".parse().map_err(Failure::Usage)?,
        };
        let Issued { certificate, key } = Authority::create(&cluster, AUTHORITY_VALID)?;
        let token_key = TokenKey::create()?;
        let public = TokenKey::read("token.key", &token_key)?.public()?;
        self.write("token.key", &token_key, true)?;
        self.write("ca.key", &key, true)?;
        self.write("access.yaml", &access_rules(&cluster, &public), false)?;
        // Last, because its presence marks the directory as complete.
        self.write("ca.crt", &certificate, false)?;
        Ok(true)
    }

    /// Creates a new key for tokens if there is none: administrators delete one that has leaked. Returns whether there
    /// was none.
    fn replace_token_key(&self) -> Result<bool, Failure> {
        const KEY: &str = "\n  silhouette: ";
        if self.0.join("token.key").exists() {
            return Ok(false);
        }
        let key = TokenKey::create()?;
        let public = TokenKey::read("token.key", &key)?.public()?;
        let access = self.read("access.yaml")?;
        let (before, after) = access.split_once(KEY).ok_or_else(|| {
            Failure::Usage(format!("{}/access.yaml has no key `silhouette` to replace", self.0.display()))
        })?;
        let after = after.split_once('\n').map_or("", |(_, after)| after);
        self.write("access.yaml", &format!("{before}{KEY}{public}\n{after}"), false)?;
        self.write("token.key", &key, true)?;
        Ok(true)
    }

    /// The authority that issues certificates now.
    pub(super) fn authority(&self) -> Result<Authority, Failure> {
        Ok(Authority::read(&self.read("ca.crt")?, &self.read("ca.key")?)?)
    }

    /// The key that signs tokens, and the cluster that they are for.
    pub(crate) fn token_key(&self) -> Result<(TokenKey, ClusterName), Failure> {
        let key = TokenKey::read("token.key", &self.read("token.key")?)?;
        Ok((key, self.authority()?.cluster().clone()))
    }

    /// The certificate in the directory with this name.
    pub(super) fn entry(&self, name: &str) -> Result<Option<Entry>, Failure> {
        if !self.0.join(name).join("tls.crt").exists() {
            return Ok(None);
        }
        let file = format!("{name}/tls.crt");
        let certificate = Certificate::read_all(&file, self.read(&file)?.as_bytes())?.swap_remove(0);
        Ok(Some(Entry { name: name.to_owned(), certificate }))
    }

    /// All certificates, by name.
    pub(super) fn entries(&self) -> Result<Vec<Entry>, Failure> {
        // Says how to create the directory if there is none.
        self.read("ca.crt")?;
        let unreadable = |source| TlsError::Unreadable { file: self.0.display().to_string(), source };
        let mut names = Vec::new();
        for found in fs::read_dir(&self.0).map_err(unreadable)? {
            names.extend(found.map_err(unreadable)?.file_name().into_string());
        }
        names.sort_unstable();
        names.iter().filter_map(|name| self.entry(name).transpose()).collect()
    }

    pub(super) fn issue(
        &self,
        authority: &Authority,
        name: &str,
        identity: &Identity,
        hosts: &[String],
        valid: Duration,
    ) -> Result<Entry, Failure> {
        let Issued { certificate, key } = authority.issue(identity, hosts, &Authority::valid_for(valid))?;
        self.write(&format!("{name}/tls.key"), &key, true)?;
        self.write(&format!("{name}/tls.crt"), &certificate, false)?;
        let certificate = Certificate::read_all("tls.crt", certificate.as_bytes())?.swap_remove(0);
        Ok(Entry { name: name.to_owned(), certificate })
    }

    /// Issues a certificate again, to the same holder.
    pub(super) fn renew(&self, authority: &Authority, entry: &Entry, valid: Duration) -> Result<Entry, Failure> {
        let Entry { name, certificate } = entry;
        let identity = certificate.identity();
        let identity = identity.ok_or_else(|| Failure::Usage(format!("{name}/tls.crt names no node and no caller")))?;
        self.issue(authority, name, &identity, &certificate.hosts, valid)
    }

    /// Fails if nodes could not use `access.yaml`.
    pub(super) fn check_access(&self) -> Result<(), Failure> {
        let path = self.0.join("access.yaml").display().to_string();
        let content = self.read("access.yaml")?;
        let checked = Policy::read(content.as_bytes());
        checked.map(|_| ()).map_err(|problem| Failure::Usage(format!("{path} {problem}; nothing was changed")))
    }

    /// Copies `ca.crt` to every directory, and `access.yaml` to the nodes'. Returns whether any copy changed.
    pub(super) fn copy_shared_files(&self) -> Result<bool, Failure> {
        let (entries, mut changed) = (self.entries()?, false);
        for file in ["ca.crt", "access.yaml"] {
            let content = self.read(file)?;
            for Entry { name, certificate } in &entries {
                let is_node = certificate.identity().is_some_and(|identity| identity.role == Role::Node);
                let copy = format!("{name}/{file}");
                if (is_node || file == "ca.crt")
                    && fs::read(self.0.join(&copy)).ok().as_deref() != Some(content.as_bytes())
                {
                    self.write(&copy, &content, false)?;
                    changed = true;
                }
            }
        }
        Ok(changed)
    }

    /// The next step of a rotation, from what the files say.
    pub(super) fn rotation(&self) -> Result<Rotation, Failure> {
        if self.0.join("ca-next.key").exists() {
            let (next, ..) = self.next_authority()?;
            return Ok(Rotation::Issue { authority: next.certificate().clone() });
        }
        let authorities = Certificate::read_all("ca.crt", self.read("ca.crt")?.as_bytes())?;
        Ok(if authorities.len() > 1 { Rotation::Finish } else { Rotation::Trust })
    }

    /// The authority of `ca-next.key`, its certificate, and those of the others.
    fn next_authority(&self) -> Result<(Authority, String, String), Failure> {
        let (authorities, key) = (self.read("ca.crt")?, self.read("ca-next.key")?);
        let mut certificates: Vec<String> =
            authorities.split("-----BEGIN").skip(1).map(|rest| format!("-----BEGIN{}\n", rest.trim_end())).collect();
        let found = certificates
            .iter()
            .enumerate()
            .find_map(|(index, certificate)| Some((index, Authority::read(certificate, &key).ok()?)));
        let missing = || Failure::Usage("ca.crt has no authority whose key is ca-next.key".to_owned());
        let (index, authority) = found.ok_or_else(missing)?;
        let certificate = certificates.remove(index);
        Ok((authority, certificate, certificates.concat()))
    }

    /// Creates a new authority, which everyone is to trust beside the old one.
    pub(super) fn trust(&self) -> Result<(), Failure> {
        let Issued { certificate, key } = Authority::create(self.authority()?.cluster(), AUTHORITY_VALID)?;
        self.write("ca-next.key", &key, true)?;
        self.write("ca.crt", &format!("{}\n{certificate}", self.read("ca.crt")?.trim_end()), false)?;
        self.copy_shared_files().map(|_| ())
    }

    /// Lets the new authority issue every certificate again.
    pub(super) fn reissue(&self, valid: Duration) -> Result<(), Failure> {
        let (authority, new, old) = self.next_authority()?;
        for entry in self.entries()? {
            self.renew(&authority, &entry, valid)?;
        }
        // If it is interrupted before this, everything is issued once more.
        self.write("ca.key", &self.read("ca-next.key")?, true)?;
        self.write("ca.crt", &format!("{new}{old}"), false)?;
        let next = self.0.join("ca-next.key");
        fs::remove_file(&next).map_err(|source| Failure::Unwritable { path: next, source })?;
        self.copy_shared_files().map(|_| ())
    }

    /// Removes all authorities but the first, which issues certificates.
    pub(super) fn finish(&self) -> Result<(), Failure> {
        let authorities = self.read("ca.crt")?;
        let second = authorities.match_indices("-----BEGIN").nth(1).map_or(authorities.len(), |(at, _)| at);
        self.write("ca.crt", &authorities[..second], false)?;
        self.copy_shared_files().map(|_| ())
    }
}

/// The first `access.yaml` of a cluster.
fn access_rules(cluster: &ClusterName, token_keys: &str) -> String {
    format!(
        "\
# Who may call the nodes of this cluster; see docs/access.md. Change this file, run `silhouettectl certificates create`
# and copy the directories to the nodes. They read it again within seconds.
cluster: {cluster}

# `accepted` lets everyone who has no credentials do everything, in plaintext too. Only while callers move to TLS.
plaintext: refused

# `closed`: reading /metrics takes a token of the role metrics, over TLS.
metrics: open

keys:
  # Verifies the tokens of `silhouettectl token create`.
  silhouette: {token_keys}

# Rights of callers whom others vouch for, for example:
# - {{serviceAccount: graphs/worker, role: worker, worker: \"w{{completion}}\", rounds: [\"levels-*\"]}}
grants: []

# Fingerprints of certificates and ids of tokens that no longer count.
revoked: []
"
    )
}
