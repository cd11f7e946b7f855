//! `silhouettectl token init`: sets up tokens in a folder that has no authority of ours.

use clap::Args;
use serde::Serialize;
use silhouette_tls::{ClusterName, TokenKey};

use crate::{
    certificates::{AccessFile, Directory},
    failure::{Exit, Failure},
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl token init --name blue
  silhouettectl token init --dir /root/certs",
    after_help = "\
Creates token.key if it is missing, and writes its public key to access.yaml,
which is created too if it is missing. Copy access.yaml to the nodes afterwards.
To replace a leaked token.key, delete it first: all tokens become invalid.
You do not need this command if you use `certificates create`."
)]
pub(crate) struct Init {
    /// Name of the cluster, when access.yaml is first created [default: silhouette]
    #[arg(long, value_name = "NAME")]
    name: Option<ClusterName>,
    #[command(flatten)]
    directory: Directory,
}

#[derive(Debug, Serialize)]
struct Document {
    cluster: ClusterName,
}

impl Init {
    pub(super) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let folder = self.directory.folder();
        let file = folder.name_of("access.yaml");
        let read = || {
            if folder.has("access.yaml") {
                return AccessFile::read(&folder);
            }
            let named = folder.authority().ok().map(|authority| authority.cluster().clone()).or(self.name.clone());
            AccessFile::first(&folder, &named.map_or_else(|| "silhouette".parse(), Ok).map_err(Failure::Usage)?)
        };
        let access = read()?;
        let cluster = access.cluster().clone();
        if let Some(name) = self.name.as_ref().filter(|name| **name != cluster) {
            return Err(Failure::Usage(format!(
                "{file} is for cluster {cluster}; use another --dir for cluster {name}"
            )));
        }
        let is_done = folder.has("token.key")
            && access.accepts(&TokenKey::read(&folder.name_of("token.key"), &folder.read("token.key")?)?)?;
        if !is_done {
            if access.has_token_keys() {
                let action = format!("replacing the key for tokens in {file}");
                session.confirm(&action, "all tokens of the present key become invalid").await?;
            }
            folder.create()?;
            let _lock = folder.lock();
            read()?.adopt_token_key(&folder)?;
        }
        let changed = folder.copy_access()? || !is_done;
        let exit = session.show_change("tokens", "set up", changed, Document { cluster })?;
        if changed {
            session.terminal.report_step(format!("copy {file} to each node's --tls-dir, and keep token.key secret"));
        }
        Ok(exit)
    }
}
