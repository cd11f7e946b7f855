//! `silhouettectl cluster`: commands for administrators.

pub(crate) mod limits;
pub(crate) mod members;
mod recover;
pub(crate) mod status;

use std::collections::BTreeMap;

use clap::{Args, Subcommand};
use futures::future::try_join_all;
use members::{ConfigurationDocument, member_name, name};
use serde::Serialize;
use silhouette_client::{Address, ClusterId, Configuration, MemberId, MemberState};

use crate::{
    failure::{Exit, Failure},
    output::DryRun,
    session::Session,
};

/// The cluster commands.
#[derive(Debug, Subcommand)]
#[command(before_help = "\
Examples:
  silhouettectl cluster create \\
    --endpoints 127.0.0.1:7611,127.0.0.1:7612,127.0.0.1:7613
  silhouettectl cluster status
  silhouettectl cluster add 127.0.0.1:7614 --replaces 2")]
pub(crate) enum ClusterCommand {
    /// Create a cluster from the endpoints: 1, 3 or 5 uninitialised nodes
    Create(Create),
    /// Show the state of every node, and what to do about problems
    Status(status::Status),
    /// List the members
    Members(members::Members),
    /// Add nodes as voters, or replace a member with a new node
    Add(Add),
    /// Remove members
    #[command(visible_alias = "rm")]
    Remove(Remove),
    /// Reconnect the members after all of their addresses have changed
    Reconnect(Reconnect),
    /// Recover from one surviving member after a majority of the disks is lost
    ///
    /// Start the nodes that have lost their disks with empty data directories, and pass them and the survivor in --endpoints. This
    /// command discovers no other nodes. If it is interrupted, run it again.
    Recover(recover::Recover),
    /// Transfer leadership to another voter
    TransferLeader(TransferLeader),
    /// Enable the features of a newer version now, once every node runs it
    Upgrade(Upgrade),
    /// Show or change the limits of rounds
    Limits(limits::Limits),
    /// Change what the nodes log, without restarting them
    LogLevel(LogLevel),
}

impl ClusterCommand {
    /// Runs the command.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        match self {
            Self::Create(command) => command.run(session).await,
            Self::Status(command) => command.run(session).await,
            Self::Members(command) => command.run(session).await,
            Self::Add(command) => command.run(session).await,
            Self::Remove(command) => command.run(session).await,
            Self::Reconnect(command) => command.run(session).await,
            Self::Recover(command) => command.run(session).await,
            Self::TransferLeader(command) => command.run(session).await,
            Self::Upgrade(command) => command.run(session).await,
            Self::Limits(command) => command.run(session).await,
            Self::LogLevel(command) => command.run(session).await,
        }
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl cluster create \\
    --endpoints 127.0.0.1:7611,127.0.0.1:7612,127.0.0.1:7613
  silhouettectl cluster create \\
    --endpoints 127.0.0.1:7611,127.0.0.1:7612,127.0.0.1:7613 --cluster-id blue
  silhouettectl cluster create \\
    --endpoints 127.0.0.1:7611,127.0.0.1:7612,127.0.0.1:7613 --dry-run")]
pub(crate) struct Create {
    /// Id of the new cluster: up to 64 lower-case letters, digits and `-`. To resume an interrupted creation, pass the
    /// same id again [default: random]
    #[arg(long, value_name = "ID")]
    cluster_id: Option<ClusterId>,
    #[command(flatten)]
    dry: DryRun,
}

/// The cluster that a dry run would create, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct PlanDocument {
    /// Null if it would be random.
    cluster_id: Option<String>,
    endpoints: Vec<String>,
}

impl Create {
    /// Creates the cluster. Asks every endpoint first and changes nothing if one already belongs to a cluster.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let cluster = session.client()?.cluster();
        let endpoints = cluster.endpoints();
        let before = try_join_all(endpoints.iter().map(|endpoint| cluster.identity(endpoint))).await;
        let formed = before.is_ok_and(|nodes| nodes.iter().all(|node| node.state == MemberState::Voter));
        let mut create = cluster.create().on_step(|step| session.terminal.report_step(step));
        if let Some(id) = &self.cluster_id {
            create = create.cluster_id(id.clone());
        }
        if self.dry.dry_run {
            create.check().await?;
            let cluster_id = self.cluster_id.map(|id| id.to_string());
            let object = cluster_id.as_ref().map_or_else(|| "cluster".to_owned(), |id| format!("cluster/{id}"));
            let endpoints = endpoints.iter().map(ToString::to_string).collect();
            return session.show_dry_run(object, "created", !formed, PlanDocument { cluster_id, endpoints });
        }
        let configuration = create.await?;
        session.show_change(name(&configuration), "created", !formed, ConfigurationDocument::from(&configuration))
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl cluster add 127.0.0.1:7614 127.0.0.1:7615
  silhouettectl cluster add 127.0.0.1:7614 --replaces 2
  silhouettectl cluster add 127.0.0.1:7614 --replaces 2 --dry-run")]
pub(crate) struct Add {
    /// Client addresses of uninitialised nodes
    #[arg(value_name = "ENDPOINT", required = true)]
    nodes: Vec<Address>,
    /// Member that the new node replaces; it is removed in the same change
    #[arg(long, value_name = "ID")]
    replaces: Option<MemberId>,
    #[command(flatten)]
    dry: DryRun,
}

impl Add {
    /// Adds all nodes in one change and waits until they vote.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        if self.replaces.is_some() && self.nodes.len() > 1 {
            return Err(Failure::Usage("--replaces can only be used with a single node".to_owned()));
        }
        let cluster = session.client()?.cluster();
        let before = try_join_all(self.nodes.iter().map(|node| cluster.identity(node))).await;
        let voted = before.is_ok_and(|nodes| nodes.iter().all(|node| node.state == MemberState::Voter));
        let mut add = cluster.add(self.nodes.clone()).on_step(|step| session.terminal.report_step(step));
        if let Some(member) = self.replaces {
            add = add.replaces(member);
        }
        let nodes: Vec<_> = self.nodes.iter().map(ToString::to_string).collect();
        let happened = format!("has the voter{} {}", if nodes.len() == 1 { "" } else { "s" }, nodes.join(", "));
        if self.dry.dry_run {
            let configuration = add.check().await?;
            let document = ConfigurationDocument::from(&configuration);
            return session.show_dry_run(name(&configuration), &happened, !voted, document);
        }
        let configuration: Configuration = add.await?;
        session.show_change(name(&configuration), &happened, !voted, ConfigurationDocument::from(&configuration))
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl cluster remove 4 5
  silhouettectl cluster remove 4 5 --yes
  silhouettectl cluster remove 4 5 --dry-run")]
pub(crate) struct Remove {
    /// Ids of the members to remove, all in one change
    #[arg(value_name = "ID", required = true)]
    members: Vec<MemberId>,
    #[command(flatten)]
    dry: DryRun,
}

impl Remove {
    /// Removes the members. Their ids are never used again.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let cluster = session.client()?.cluster();
        let before = cluster.members().await?;
        let names: Vec<_> = self.members.iter().copied().map(member_name).collect();
        let names = names.join(",");
        let changed = self.members.iter().any(|member| before.member(*member).is_some());
        if self.dry.dry_run {
            self.check(&before)?;
            return session.show_dry_run(names, "removed", changed, ConfigurationDocument::from(&before));
        }
        let consequence = "their data directories must be emptied before these nodes can join a cluster again";
        session.confirm(&format!("removing {names} from cluster {}", before.cluster), consequence).await?;
        let configuration = cluster.remove(self.members.clone()).await?;
        session.show_change(names, "removed", changed, ConfigurationDocument::from(&configuration))
    }
    /// Finds changes that the cluster is certain to refuse. Only the cluster itself can check that a live quorum and
    /// every Ready round would remain.
    fn check(&self, current: &Configuration) -> Result<(), Failure> {
        match current.voters().filter(|voter| !self.members.contains(&voter.id)).count() {
            0 => Err(Failure::WouldBeRefused("no voter would be left".to_owned())),
            2 if self.members.iter().any(|member| current.member(*member).is_some()) => {
                let why = "two voters would be left, which are less reliable than one";
                Err(Failure::WouldBeRefused(why.to_owned()))
            }
            _ => Ok(()),
        }
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl cluster transfer-leader
  silhouettectl cluster transfer-leader 3
  silhouettectl cluster transfer-leader 3 --dry-run")]
pub(crate) struct TransferLeader {
    /// Id of the voter to make leader [default: the most up-to-date one]
    #[arg(value_name = "ID")]
    to: Option<MemberId>,
    #[command(flatten)]
    dry: DryRun,
}

/// The leader, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct LeaderDocument {
    /// In a dry run, null if the cluster would choose the leader.
    leader_id: Option<u64>,
}

impl TransferLeader {
    /// Transfers leadership and waits until the new leader leads.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let cluster = session.client()?.cluster();
        let current = cluster.members().await?;
        if self.dry.dry_run {
            return self.show_dry_run(session, &current);
        }
        let before = current.leader;
        let leader = cluster.transfer_leader(self.to).await?;
        let document = LeaderDocument { leader_id: Some(leader.get()) };
        session.show_change(member_name(leader), "leads", before != Some(leader), document)
    }
    fn show_dry_run(&self, session: &Session, current: &Configuration) -> Result<Exit, Failure> {
        let voters = || current.voters().map(|voter| voter.id);
        let document = LeaderDocument { leader_id: self.to.map(MemberId::get) };
        match self.to {
            Some(to) if !voters().any(|voter| voter == to) => {
                Err(Failure::WouldBeRefused(format!("member {to} is not a voter of cluster {}", current.cluster)))
            }
            Some(to) => session.show_dry_run(member_name(to), "leads", current.leader != Some(to), document),
            None if voters().count() < 2 => Err(Failure::WouldBeRefused("there is no other voter".to_owned())),
            None => session.show_dry_run(name(current), "led by another voter", true, document),
        }
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl cluster reconnect \\
    --endpoints 10.0.1.1:7601,10.0.1.2:7601,10.0.1.3:7601")]
pub(crate) struct Reconnect {}

impl Reconnect {
    /// Sends each endpoint the addresses of the others and waits until they have a leader.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let cluster = session.client()?.cluster();
        let before = cluster.present_members().await;
        let after = cluster.reconnect().await?;
        let changed = before.is_none_or(|before| before.leader.is_none() || before.members != after.members);
        session.show_change(name(&after), "reconnected", changed, ConfigurationDocument::from(&after))
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl cluster upgrade --dry-run
  silhouettectl cluster upgrade
  silhouettectl cluster upgrade --yes",
    after_help = "\
The leader raises the version by itself once all members have supported it for
upgrade.delay, by default an hour. Until then, nodes can go back to the earlier
release. This command skips that wait, and cannot be undone. Every member must
answer, and support the new version.

The leader of a cluster below version 7 raises it to 7 at once, and writes wait
until then."
)]
pub(crate) struct Upgrade {
    #[command(flatten)]
    dry: DryRun,
}

/// A cluster's version, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct VersionDocument {
    cluster_id: String,
    version: u32,
}

impl Upgrade {
    /// Raises the cluster's version, provided that every member runs a binary that supports the new one.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let cluster = session.client()?.cluster();
        let before = cluster.members().await?;
        let version = cluster.check_upgrade().await?;
        let (changed, happened) = (version > before.version, format!("has version {version}"));
        let document = VersionDocument { cluster_id: before.cluster.to_string(), version };
        if self.dry.dry_run {
            return session.show_dry_run(name(&before), &happened, changed, document);
        }
        if changed {
            let action = format!("raising cluster {} to version {version}", before.cluster);
            let consequence = "afterwards no member can be downgraded to a release that lacks this version";
            session.confirm(&action, consequence).await?;
            cluster.upgrade().await?;
        }
        session.show_change(name(&before), &happened, changed, document)
    }
}

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl cluster log-level info,silhouette_server=debug
  silhouettectl cluster log-level debug --endpoints 127.0.0.1:7612 \\
    --no-discovery
  silhouettectl cluster log-level default")]
pub(crate) struct LogLevel {
    /// `error`, `warn`, `info`, `debug`, a filter by module, or `default` for each node's configured level. It lasts until
    /// the node restarts
    #[arg(value_name = "LEVEL")]
    level: String,
}

/// The nodes whose log level was changed, as a document.
#[derive(Debug, Serialize)]
struct LevelsDocument {
    /// By the node's address.
    levels: BTreeMap<String, String>,
}

impl LogLevel {
    /// Changes the level of every node that answers, and then fails if one did not.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let level = Some(self.level.as_str()).filter(|level| *level != "default");
        let (mut levels, mut failure) = (BTreeMap::new(), None);
        for (node, outcome) in session.client()?.cluster().set_log_level(level).await {
            match outcome {
                Ok(level) => drop(levels.insert(node.to_string(), level)),
                Err(error) => failure = Some(error),
            }
        }
        if !levels.is_empty() {
            let nodes: Vec<_> = levels.keys().map(|node| format!("node/{node}")).collect();
            session.show_change(nodes.join(","), &format!("set to {}", self.level), true, LevelsDocument { levels })?;
        }
        failure.map_or(Ok(Exit::Done), |error| Err(error.into()))
    }
}
