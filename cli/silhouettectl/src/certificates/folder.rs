//! The directory of a certificate authority and of everything that it has issued.
//!
//! ```text
//! certs/ca.crt, ca.key        the authority; ca.crt may also have a company's authorities and their CRLs
//! certs/ca-next.key           the key of the new authority, between the first two steps of a rotation
//! certs/rotation.json         the last step of a rotation
//! certs/token.key             signs tokens
//! certs/access.yaml           who may call the nodes
//! certs/issued.jsonl          the record of what was issued and revoked
//! certs/a.example/            tls.crt and tls.key, with copies of ca.crt and access.yaml
//! ```
//!
//! A folder may [lack](super::migration) `rotation.json` and `issued.jsonl`. Beside a company's authority, there is no `ca.key`.

use std::{
    fs, io,
    os::unix::fs::{DirBuilderExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use clap::Args;
use silhouette_text::{SizeLimit, decode};
use silhouette_tls::{Authority, Certificate, Revocations, Role, TlsError};

use crate::{destination::check_replaceable, failure::Failure};

/// The directory of the folder's own administrator, with whose certificate commands call the nodes.
pub(super) const ADMINISTRATOR: &str = "administrator";

/// How long a certificate is valid. Administrators copy the files by hand, so this must not be too short.
pub(super) const VALID: &str = "365d";

/// How long an authority is valid.
pub(super) const AUTHORITY_VALID: Duration = Duration::from_hours(10 * 365 * 24);

const DEFAULT_DIRECTORY: &str = "certs";
const SECRET_MODE: u32 = 0o600;
const PUBLIC_MODE: u32 = 0o644;

/// Reads how long a certificate or token is valid. Dates after the year 9999 cannot be written.
pub(crate) fn validity(text: &str) -> Result<Duration, String> {
    const LONGEST: Duration = Duration::from_hours(5_000 * 366 * 24);
    let duration = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    if duration <= LONGEST { Ok(duration) } else { Err("at most 5000 years are possible".to_owned()) }
}

/// The directory that the commands share.
#[derive(Debug, Args)]
pub(crate) struct Directory {
    /// Directory of the CA and everything that it has issued; keep it secret
    #[arg(long, value_name = "DIR", default_value = DEFAULT_DIRECTORY)]
    dir: PathBuf,
}

impl Directory {
    pub(crate) fn folder(&self) -> Folder {
        Folder::new(self.dir.clone())
    }

    /// For commands that also work without a folder, as on Kubernetes. One that the user has named must exist.
    pub(crate) fn optional_folder(&self) -> Result<Option<Folder>, Failure> {
        let folder = self.folder();
        if ["access.yaml", "ca.key", "token.key"].into_iter().any(|file| folder.has(file)) {
            Ok(Some(folder))
        } else if self.dir == Path::new(DEFAULT_DIRECTORY) {
            Ok(None)
        } else {
            Err(Failure::Usage(format!("{} has no access.yaml; check --dir", self.dir.display())))
        }
    }
}

/// A directory of certificates.
#[derive(Debug, Clone)]
pub(crate) struct Folder {
    path: PathBuf,
    /// How many more changes succeed, to test interruptions.
    #[cfg(test)]
    pub(super) changes_left: std::rc::Rc<std::cell::Cell<usize>>,
}

/// The present certificate of a node or a caller.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    /// The name of its directory.
    pub(super) name: String,
    pub(super) certificate: Certificate,
    /// The certificates that follow it in its file.
    pub(super) intermediates: Vec<Certificate>,
    pub(super) is_node: bool,
}

impl Entry {
    pub(super) fn is_covered_by(&self, revocations: &Revocations) -> bool {
        [&self.certificate].into_iter().chain(&self.intermediates).any(|link| revocations.covers_certificate(link))
    }

    /// Whether two thirds of its time have passed.
    pub(super) fn is_due(&self) -> bool {
        let Certificate { not_before, not_after, .. } = self.certificate;
        SystemTime::now() + not_after.duration_since(not_before).unwrap_or_default() / 3 > not_after
    }
}

impl Folder {
    pub(super) fn new(path: PathBuf) -> Self {
        Self {
            path,
            #[cfg(test)]
            changes_left: std::rc::Rc::new(usize::MAX.into()),
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The path of a file, for messages.
    pub(crate) fn name_of(&self, name: &str) -> String {
        self.path.join(name).display().to_string()
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.path.join(name).exists()
    }

    /// Creates the directory if it is missing.
    pub(crate) fn create(&self) -> Result<(), Failure> {
        create_directory(&self.path).map_err(|source| Failure::Unwritable { path: self.path.clone(), source })
    }

    /// Keeps other commands from changing the folder until the result is dropped. Where a directory cannot be locked,
    /// as on NFS, the command goes on without.
    #[must_use]
    pub(crate) fn lock(&self) -> Option<fs::File> {
        fs::File::open(&self.path).ok().filter(|directory| directory.lock().is_ok())
    }

    pub(super) fn read_bytes(&self, name: &str) -> Result<Vec<u8>, Failure> {
        SizeLimit::SMALL_FILE.read_file(self.path.join(name)).map_err(|source| {
            let advice = match name {
                "ca.crt" => "create it with silhouettectl certificates create",
                "token.key" | "access.yaml" => "create it with silhouettectl token init",
                "ca.key" => {
                    "without it, certificates can be neither issued nor renewed here. With your company's CA, \
                     use silhouettectl token init, and copy access.yaml to the nodes yourself"
                }
                _ => "",
            };
            if source.kind() == io::ErrorKind::NotFound && !advice.is_empty() {
                Failure::Usage(format!("{} has no {name}; {advice}", self.path.display()))
            } else {
                TlsError::Unreadable { file: self.name_of(name), source }.into()
            }
        })
    }

    pub(crate) fn read(&self, name: &str) -> Result<String, Failure> {
        let content = self.read_bytes(name)?;
        // Editors also save as UTF-16, which nodes read as well.
        let text = decode(&content).map_err(|error| Failure::Usage(format!("{} {error}", self.name_of(name))))?;
        Ok(text.into_owned())
    }

    /// Writes a file that everyone may read who can enter its directory.
    pub(super) fn write(&self, name: &str, content: &str) -> Result<(), Failure> {
        self.replace(&self.path.join(name), content.as_bytes(), PUBLIC_MODE)
    }

    /// Refuses a file that is there although no command has written it.
    pub(super) fn check_absent(&self, name: &str) -> Result<(), Failure> {
        check_replaceable(&self.path.join(name), "a file", |_| false)
    }

    /// Writes a file that only its owner may read.
    pub(super) fn write_secret(&self, name: &str, content: &str) -> Result<(), Failure> {
        self.replace(&self.path.join(name), content.as_bytes(), SECRET_MODE)
    }

    /// Changes a file that users edit. It keeps its mode, and a link to it stays a link.
    pub(super) fn rewrite(&self, name: &str, content: &[u8]) -> Result<(), Failure> {
        let path = self.path.join(name);
        let path = fs::canonicalize(&path).unwrap_or(path);
        let mode = fs::metadata(&path).map_or(PUBLIC_MODE, |metadata| metadata.permissions().mode());
        self.replace(&path, content, mode)
    }

    /// Writes a file completely or not at all. Callers rely on files reaching the disk in the order in which they were written.
    fn replace(&self, path: &Path, content: &[u8], mode: u32) -> Result<(), Failure> {
        self.change(path, || {
            create_directory(path.parent().unwrap_or(&self.path))?;
            silhouette_files::replace(path, mode, content)
        })
    }

    pub(super) fn remove(&self, name: &str) -> Result<(), Failure> {
        let path = self.path.join(name);
        self.change(&path, || remove_if_present(&path))
    }

    /// Every change of a file goes through here.
    #[cfg_attr(not(test), expect(clippy::unused_self, reason = "tests count the changes of a folder"))]
    pub(super) fn change(&self, path: &Path, change: impl FnOnce() -> io::Result<()>) -> Result<(), Failure> {
        #[cfg(test)]
        self.changes_left.set(self.changes_left.get().checked_sub(1).ok_or(Failure::Interrupted)?);
        change().map_err(|source| Failure::Unwritable { path: path.to_owned(), source })
    }

    /// The authorities of `ca.crt`.
    pub(super) fn trusted(&self) -> Result<Vec<Certificate>, Failure> {
        Ok(Certificate::read_all(&self.name_of("ca.crt"), self.read("ca.crt")?.as_bytes())?)
    }

    /// The authority that issues certificates now.
    pub(crate) fn authority(&self) -> Result<Authority, Failure> {
        self.authority_of("ca.key")
    }

    /// The authority that has the key in this file, wherever its certificate is in `ca.crt`.
    pub(super) fn authority_of(&self, key_file: &str) -> Result<Authority, Failure> {
        let (text, key) = (self.read("ca.crt")?, self.read(key_file)?);
        let certificates = Certificate::split_all(&self.name_of("ca.crt"), text.as_bytes())?;
        let found = certificates.iter().find_map(|(_, certificate)| Authority::read(certificate, &key).ok());
        // Reading the first one again says what is wrong.
        Ok(found.map_or_else(|| Authority::read(&text, &key), Ok)?)
    }

    /// The certificate in the directory with this name.
    pub(super) fn entry(&self, name: &str) -> Result<Option<Entry>, Failure> {
        let file = format!("{name}/tls.crt");
        if !self.has(&file) {
            return Ok(None);
        }
        let mut intermediates = Certificate::read_all(&file, self.read(&file)?.as_bytes())?;
        let certificate = intermediates.remove(0);
        // A company's certificate does not say whether it is a node's, but only nodes have access.yaml.
        let is_node = match certificate.identity() {
            Some(identity) => identity.role == Role::Node,
            None => self.has(&format!("{name}/access.yaml")),
        };
        Ok(Some(Entry { name: name.to_owned(), certificate, intermediates, is_node }))
    }

    /// All certificates, by name.
    pub(super) fn entries(&self) -> Result<Vec<Entry>, Failure> {
        let unreadable = |source| TlsError::Unreadable { file: self.path.display().to_string(), source };
        let mut names = Vec::new();
        for found in fs::read_dir(&self.path).map_err(unreadable)? {
            names.extend(found.map_err(unreadable)?.file_name().into_string());
        }
        names.sort_unstable();
        names.iter().filter_map(|name| self.entry(name).transpose()).collect()
    }

    /// Copies `ca.crt` to every directory, and `access.yaml` to the nodes'. Returns whether any copy changed.
    pub(super) fn copy_shared_files(&self) -> Result<bool, Failure> {
        Ok(self.copy("ca.crt", |_| true)? | self.copy_access()?)
    }

    /// Copies `access.yaml` to the directories of nodes and mirrors. Returns whether any copy changed.
    pub(crate) fn copy_access(&self) -> Result<bool, Failure> {
        self.copy("access.yaml", |entry| {
            entry.is_node || entry.certificate.identity().is_some_and(|identity| identity.role == Role::Mirror)
        })
    }

    fn copy(&self, file: &str, needs_it: fn(&Entry) -> bool) -> Result<bool, Failure> {
        let (content, mut changed) = (self.read(file)?, false);
        for entry in self.entries()?.into_iter().filter(needs_it) {
            let copy = format!("{}/{file}", entry.name);
            if fs::read(self.path.join(&copy)).ok().as_deref() != Some(content.as_bytes()) {
                self.write(&copy, &content)?;
                changed = true;
            }
        }
        Ok(changed)
    }
}

fn create_directory(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)
}

fn remove_if_present(path: &Path) -> io::Result<()> {
    fs::remove_file(path).or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
}
