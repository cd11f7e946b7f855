//! `silhouettectl series keygen` and `series public-key`: create and read the file with a publisher's signing key.

use std::{
    fs,
    io::{self, Write as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use clap::Args;
use serde::Serialize;
use silhouette_client::{Error, lists::SigningKey};
use silhouette_files::{PRIVATE, StagedFile};
use zeroize::Zeroizing;

use crate::{
    failure::{Exit, Failure},
    input::read_small_file,
    output::View,
    session::Session,
};

/// The bits of a file's mode that let its group, and all users, read it.
const READABLE_BY_GROUP: u32 = 0o040;
const READABLE_BY_ALL: u32 = 0o004;

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl series keygen blocklist.key
  KEY=$(silhouettectl series keygen blocklist.key)",
    after_help = "\
Keep the file secret, and publish with --sign-with FILE. Give the public key to
readers through a channel that the nodes and mirrors do not control. The file is
an Ed25519 key in PKCS#8 PEM, as from `openssl genpkey -algorithm ed25519`.
This command needs no node."
)]
pub(crate) struct Keygen {
    /// File to create, which only its owner may read; it must not exist
    file: PathBuf,
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl series public-key blocklist.key")]
pub(crate) struct ShowPublicKey {
    /// File with a signing key, from `series keygen` or `openssl genpkey -algorithm ed25519`
    file: PathBuf,
}

/// A public key, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct PublicKeyDocument {
    public_key: String,
}

impl View for PublicKeyDocument {
    fn table(&self, _wide: bool) -> String {
        format!("{}\n", self.public_key)
    }

    fn names(&self) -> Option<Vec<String>> {
        None
    }
}

impl Keygen {
    pub(super) fn run(self, session: &Session) -> Result<Exit, Failure> {
        session.refuse_names("a key has no name")?;
        let file = self.file.display();
        if self.file.as_os_str() == "-" {
            return Err(Failure::Usage("a signing key is never printed; give the name of a file".to_owned()));
        }
        let key = SigningKey::generate().map_err(|_| Error::Randomness)?;
        create(&self.file, &key.to_pem()).map_err(|error| {
            let source = match error.kind() {
                io::ErrorKind::AlreadyExists => io::Error::other(format!(
                    "it exists, and is never overwritten; choose another name, or print its public key with \
                     silhouettectl series public-key {file}"
                )),
                // The error's own message names the temporary file.
                kind @ (io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied) => io::Error::other(format!(
                    "its directory {}",
                    if kind == io::ErrorKind::NotFound { "does not exist" } else { "is not writable" }
                )),
                _ => error,
            };
            Failure::Unwritable { path: self.file.clone(), source }
        })?;
        session.terminal.report_step(format_args!("created {file}; keep it secret, and give readers the public key"));
        show(session, &key)
    }
}

impl ShowPublicKey {
    pub(super) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        show(session, &read(session, &self.file).await?)
    }
}

fn show(session: &Session, key: &SigningKey) -> Result<Exit, Failure> {
    session.show(&PublicKeyDocument { public_key: key.public_key().to_string() })?;
    Ok(Exit::Done)
}

/// Creates a file with mode 0600, completely or not at all, unless the path exists.
fn create(path: &Path, content: &str) -> io::Result<()> {
    if path.symlink_metadata().is_ok() {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    StagedFile::write(path, PRIVATE, |file| file.write_all(content.as_bytes()))?.create()
}

/// Reads a signing key. A file that others can read only causes a warning, since that is the default for a Secret.
pub(super) async fn read(session: &Session, path: &Path) -> Result<SigningKey, Failure> {
    let file = path.display();
    let refusal =
        |problem: &dyn std::error::Error| Failure::Usage(format!("cannot read the signing key {file}: {problem}"));
    let content = Zeroizing::new(read_small_file(path).await.map_err(|error| refusal(&error))?);
    let key = SigningKey::from_pem(str::from_utf8(&content).unwrap_or_default()).map_err(|error| refusal(&error))?;
    if fs::metadata(path).is_ok_and(|found| found.is_file() && is_exposed(found.uid(), found.mode())) {
        session.terminal.warn(&[format!("other users can read the signing key {file}; run chmod 600 {file}")]);
    }
    Ok(key)
}

/// A file of root may be readable by its group: that is how Kubernetes gives a Secret to a pod that does not run as root.
const fn is_exposed(owner: u32, mode: u32) -> bool {
    mode & READABLE_BY_ALL != 0 || mode & READABLE_BY_GROUP != 0 && owner != 0
}
