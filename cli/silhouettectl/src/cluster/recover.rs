//! `silhouettectl cluster recover`: founds a cluster from one surviving member.

use clap::Args;
use serde::Serialize;
use silhouette_client::{Address, Recovery};

use super::members::{ConfigurationDocument, name};
use crate::{
    failure::{Exit, Failure},
    output::DryRun,
    session::Session,
};

/// More lost rounds than this are counted, but not named.
const MAX_NAMED_ROUNDS: usize = 10;

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl cluster recover --dry-run \\
    --endpoints 127.0.0.1:7611,127.0.0.1:7612,127.0.0.1:7613
  silhouettectl cluster recover \\
    --endpoints 127.0.0.1:7611,127.0.0.1:7612,127.0.0.1:7613
  silhouettectl cluster recover --lost 2,3 \\
    --endpoints 127.0.0.1:7611,127.0.0.1:7614,127.0.0.1:7615")]
pub(crate) struct Recover {
    /// Members whose disks can never return, by id or name. This is needed only for those that have no empty node at their address
    #[arg(long, value_name = "MEMBER", value_delimiter = ',')]
    lost: Vec<String>,
    #[command(flatten)]
    dry: DryRun,
}

/// The recovery that a dry run would make, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct PlanDocument {
    cluster_id: String,
    survivor: String,
    /// The ids of the members that the new cluster would not have.
    given_up: Vec<u64>,
    lost_rounds: Vec<String>,
    added: Vec<String>,
}

impl Recover {
    /// Says what would be kept and lost, asks, and then recovers. After an interruption, it does what is left.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let recovery = session.client()?.cluster().plan_recovery(&self.lost).await?;
        let cluster_id = recovery.identity.cluster.as_ref().map_or_default(ToString::to_string);
        session.terminal.report_step(summary(&recovery));
        session.terminal.warn(&warnings(&recovery));
        if self.dry.dry_run {
            let document = PlanDocument {
                cluster_id: cluster_id.clone(),
                survivor: recovery.survivor.to_string(),
                given_up: recovery.given_up.iter().map(|member| member.id.get()).collect(),
                added: recovery.added.iter().map(ToString::to_string).collect(),
                lost_rounds: recovery.lost_rounds,
            };
            return session.show_dry_run(format!("cluster/{cluster_id}"), "recovered", true, document);
        }
        let consequence = if recovery.is_resumed {
            "the empty nodes become its voters"
        } else {
            "it gets a new id, and this cannot be undone"
        };
        session.confirm(&format!("recovering cluster {cluster_id}"), consequence).await?;
        let configuration = recovery.run(|step| session.terminal.report_step(step)).await?;
        let happened = format!("recovered from cluster {cluster_id}");
        let happened = if configuration.cluster.to_string() == cluster_id { "recovered" } else { &happened };
        session.show_change(name(&configuration), happened, true, ConfigurationDocument::from(&configuration))
    }
}

fn summary(Recovery { survivor, identity, rounds, added, is_resumed, is_copy, .. }: &Recovery) -> String {
    let role = match (is_resumed, is_copy) {
        (true, _) => "is already the only voter",
        (false, true) => "is a copy or was given up, and founds a cluster apart from the running one",
        (false, false) => "is the survivor",
    };
    let added = if added.is_empty() { "none".to_owned() } else { join(added) };
    format!("{survivor} ({}) {role}; rounds that it knows: {rounds}; empty nodes to add: {added}", identity.name)
}

/// What can be lost, and what to do about it.
fn warnings(recovery: &Recovery) -> Vec<String> {
    let mut warnings = Vec::new();
    if !recovery.is_resumed {
        warnings.push(
            "writes that the survivor has missed are lost, so deleted rounds, revoked tokens and older lists can return, also at \
             mirrors; afterwards, check round list and series list, and repeat recent deletions and revocations"
                .to_owned(),
        );
    }
    if !recovery.is_copy && !recovery.given_up.is_empty() {
        let names: Vec<_> = recovery.given_up.iter().map(|member| member.name.as_str()).collect();
        warnings.push(format!(
            "keep the survivor running at its address, where the old disks of {} learn that they must stop if they turn up",
            names.join(", ")
        ));
    }
    let lost = &recovery.lost_rounds;
    if !lost.is_empty() {
        let named = lost[..lost.len().min(MAX_NAMED_ROUNDS)].join(", ");
        warnings.push(format!(
            "the survivor lacks {} of the Ready rounds, which have to be published again: {named}",
            lost.len()
        ));
    }
    if !recovery.left_out.is_empty() {
        warnings
            .push(format!("{} will not be added, since a cluster needs 1, 3 or 5 voters", join(&recovery.left_out)));
    }
    if recovery.added.is_empty() {
        warnings.push("the new cluster has only one copy of its data; add two empty nodes with cluster add".to_owned());
    }
    warnings
}

fn join(nodes: &[Address]) -> String {
    nodes.iter().map(Address::as_str).collect::<Vec<_>>().join(", ")
}
