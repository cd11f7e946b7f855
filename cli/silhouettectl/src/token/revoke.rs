//! `silhouettectl token revoke`: finds the ids of tokens, and revokes them.

use std::io::ErrorKind;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use clap::Args;
use serde_json::Value;
use silhouette_text::SizeLimit;
use silhouette_tls::Revocation;

use crate::{
    certificates::{Delivery, FINGERPRINT_DIGITS, IssuedToken, Plan, Record, Target, nearest},
    failure::{Exit, Failure},
    output::printable,
    session::Session,
};

/// `{"` in base64.
const TOKEN_START: &str = "eyJ";

/// What `access.yaml` says about a token whose id is all that is known.
const UNRECORDED: &str = "a token that is not in the record";

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl token revoke b7c41f09e2a35d68 --endpoints a.example:7601
  silhouettectl token revoke w3.token --offline
  silhouettectl token revoke 5d1e0c7a-93b4-4f6e-8a21-0c9d7b3e6f45 \\
    --cacert ca.crt --token-file administrator.token",
    after_help = "\
The command adds the ids to access.yaml and replicates the revocation in the
cluster, which cannot be undone. It calls the nodes as the administrator of
--dir, unless you give other credentials. Without such a directory, as on
Kubernetes, it changes only the cluster."
)]
pub(crate) struct Revoke {
    /// Id as in `token list`, UUID (jti) of a Kubernetes token, file with a token, or NAMESPACE/ACCOUNT@TIME for all
    /// tokens of a service account that became valid up to that time
    #[arg(value_name = "ID", required = true)]
    ids: Vec<String>,
    #[command(flatten)]
    delivery: Delivery,
}

impl Revoke {
    pub(super) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let folder = self.delivery.directory.optional_folder()?;
        let record = folder.as_ref().map(Record::read).transpose()?.unwrap_or_default();
        let targets = self.ids.iter().map(|typed| target(typed, &record)).collect::<Result<_, _>>();
        let targets: Vec<Target> = targets.map_err(Failure::Usage)?;
        if let Some(folder) = &folder {
            let is_unrecorded = |target: &&Target| matches!(&target.entries[..], [Revocation::Id(id)] if record.tokens().all(|token| token.id != *id));
            let unknown = targets.iter().filter(is_unrecorded).map(|Target { object, .. }| {
                let record = folder.name_of("issued.jsonl");
                format!(
                    "{object} is not in {record}; check the id, unless it is from Kubernetes or older than that file"
                )
            });
            session.terminal.warn(&unknown.collect::<Vec<_>>());
        }
        self.delivery.run(session, &Plan { folder, targets, ..Plan::default() }).await
    }
}

/// The error says what is wrong with the argument.
fn target(typed: &str, record: &Record) -> Result<Target, String> {
    let file = match SizeLimit::SMALL_FILE.read_file(typed) {
        Err(error) if error.kind() == ErrorKind::FileTooLarge => return Err(format!("cannot read {typed}: {error}")),
        read => read.ok(),
    };
    let token = file.as_deref().map(|content| silhouette_text::decode(content).unwrap_or_default());
    let id = match token.as_deref().or_else(|| typed.starts_with(TOKEN_START).then_some(typed)) {
        // The message must not repeat a token.
        Some(token) => id_of(token).ok_or("the token is incomplete, or has no id (jti); nothing was revoked")?,
        None => typed.trim().trim_start_matches("token/").to_owned(),
    };
    let meant = nearest(&id, record.tokens().map(|token| token.id.as_str()));
    let known = record.tokens().find(|token| Some(token.id.as_str()) == meant);
    let (comment, entry) = match (id.parse::<Revocation>(), known) {
        (Ok(Revocation::Id(id)), Some(known)) if known.id == id => (describe(known), Revocation::Id(id)),
        (_, Some(known)) => {
            return Err(format!(
                "there is no token {}; did you mean {}, {}?",
                printable(&id),
                known.id,
                describe(known)
            ));
        }
        (Ok(Revocation::Id(id)), None) if id.len() == FINGERPRINT_DIGITS => {
            return Err(format!("{id} is a fingerprint, for silhouettectl certificates revoke"));
        }
        (Ok(id @ Revocation::Id(_)), None) => (UNRECORDED.to_owned(), id),
        (Ok(holder), None) => (holder.to_string(), holder),
        (Err(problem), None) if id.contains('@') => return Err(problem),
        (Err(_), None) => {
            return Err(format!(
                "\"{}\" is neither the id of a token (16 hexadecimal digits, or a UUID) nor a file that can be read; see \
                 silhouettectl token list",
                printable(&id)
            ));
        }
    };
    Ok(Target { object: format!("token/{entry}"), comment, entries: vec![entry] })
}

/// The id that a token claims to have.
fn id_of(token: &str) -> Option<String> {
    let claims: Value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token.trim().split('.').nth(1)?).ok()?).ok()?;
    Some(claims["jti"].as_str()?.to_owned())
}

fn describe(token: &IssuedToken) -> String {
    let rights = &token.grant.rights;
    let worker = rights.worker.as_deref().map_or_default(|name| format!(" {}", printable(name)));
    format!("the token of {}{worker} until {}", rights.role, humantime::format_rfc3339_seconds(token.expires))
}
