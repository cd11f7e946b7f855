//! `silhouettectl cluster members`: lists the members.

use clap::Args;
use serde::Serialize;
use silhouette_client::{Addresses, Configuration, Member, MemberId, Upgrade};

use crate::{
    failure::{Exit, Failure},
    output::{Table, View, or_none},
    session::Session,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(before_help = "\
Examples:
  silhouettectl cluster members
  silhouettectl cluster members -o json | jq -r '.members[].addresses.client'")]
pub(crate) struct Members {}

/// The members of a cluster.
#[derive(Debug, Serialize)]
#[serde(transparent)]
struct Listing {
    document: ConfigurationDocument,
    #[serde(skip)]
    rows: Vec<Row>,
}

/// A member, as a row of a table.
#[derive(Debug)]
struct Row {
    id: u64,
    name: String,
    role: String,
    status: &'static str,
    instance: String,
    replaces: Option<u64>,
    peer: String,
    client: String,
}

impl Listing {
    fn new(configuration: &Configuration) -> Self {
        let row = |member: &Member| Row {
            id: member.id.get(),
            name: member.name.clone(),
            role: if configuration.leader == Some(member.id) { "leader".to_owned() } else { member.state.to_string() },
            // As in etcd: "started" means that the member has registered with the cluster.
            status: if member.encoding_version > 0 { "started" } else { "unstarted" },
            instance: member.instance.clone(),
            replaces: member.replaces.map(silhouette_client::MemberId::get),
            peer: member.addresses.peer.clone(),
            client: member.addresses.client.clone(),
        };
        Self { document: configuration.into(), rows: configuration.members.iter().map(row).collect() }
    }
}

fn render(rows: &[Row], wide: bool) -> String {
    let more = if wide { &["INSTANCE", "REPLACES", "PEER-ADDR"][..] } else { &["PEER-ADDR"] };
    let mut table = Table::new(["ID", "NAME", "ROLE", "STATUS"], more.iter().copied(), "CLIENT-ADDR");
    for row in rows {
        let cells = [row.id.to_string(), or_none(Some(&row.name)), row.role.clone(), row.status.to_owned()];
        let peer = or_none(Some(&row.peer));
        let more = if wide { vec![row.instance.clone(), or_none(row.replaces), peer] } else { vec![peer] };
        table.row(cells, more, or_none(Some(&row.client)));
    }
    table.render()
}

impl View for Listing {
    fn table(&self, wide: bool) -> String {
        render(&self.rows, wide)
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.rows.iter().map(|row| format!("member/{}", row.id)).collect())
    }
}

impl Members {
    /// Lists the members.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        let configuration = session.client()?.cluster().members().await?;
        session.show(&Listing::new(&configuration))?;
        Ok(Exit::Done)
    }
}

/// A cluster's name with its kind, such as `cluster/blue`.
pub(super) fn name(configuration: &Configuration) -> String {
    format!("cluster/{}", configuration.cluster)
}

/// A member's name with its kind, such as `member/3`.
pub(super) fn member_name(member: MemberId) -> String {
    format!("member/{member}")
}

/// A cluster's configuration, as a document. Names are those of the gRPC interface.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ConfigurationDocument {
    pub(crate) cluster_id: String,
    pub(crate) conf_index: u64,
    pub(crate) leader_id: Option<u64>,
    pub(crate) term: u64,
    pub(crate) joint: bool,
    pub(crate) initial_members: u32,
    pub(crate) formed: bool,
    pub(crate) version: u32,
    /// The newer version that the cluster can be raised to, if any member supports one.
    pub(crate) upgrade: Option<UpgradeDocument>,
    pub(crate) members: Vec<MemberDocument>,
}

/// A newer cluster version, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct UpgradeDocument {
    pub(crate) version: u32,
    /// Members that do not support it yet.
    pub(crate) waits_for: Vec<u64>,
}

/// A member, as a document.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct MemberDocument {
    pub(crate) member_id: u64,
    pub(crate) instance_id: String,
    pub(crate) name: String,
    pub(crate) state: String,
    pub(crate) addresses: AddressesDocument,
    pub(crate) replaces: Option<u64>,
    pub(crate) encoding_version: u32,
    pub(crate) memory_budget_bytes: u64,
}

/// A node's addresses, as a document.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct AddressesDocument {
    pub(crate) client: String,
    pub(crate) peer: String,
    pub(crate) http: String,
}

impl From<&Configuration> for ConfigurationDocument {
    fn from(configuration: &Configuration) -> Self {
        Self {
            cluster_id: configuration.cluster.to_string(),
            conf_index: configuration.index.get(),
            leader_id: configuration.leader.map(MemberId::get),
            term: configuration.term.get(),
            joint: configuration.joint,
            initial_members: configuration.initial_members,
            formed: configuration.formed,
            version: configuration.version,
            upgrade: configuration.upgrade().map(UpgradeDocument::from),
            members: configuration.members.iter().map(MemberDocument::from).collect(),
        }
    }
}

impl From<Upgrade> for UpgradeDocument {
    fn from(upgrade: Upgrade) -> Self {
        Self { version: upgrade.version, waits_for: upgrade.waits_for.into_iter().map(MemberId::get).collect() }
    }
}

impl From<&Member> for MemberDocument {
    fn from(member: &Member) -> Self {
        Self {
            member_id: member.id.get(),
            instance_id: member.instance.clone(),
            name: member.name.clone(),
            state: member.state.to_string(),
            addresses: (&member.addresses).into(),
            replaces: member.replaces.map(MemberId::get),
            encoding_version: member.encoding_version,
            memory_budget_bytes: member.memory_budget_bytes,
        }
    }
}

impl From<&Addresses> for AddressesDocument {
    fn from(addresses: &Addresses) -> Self {
        let Addresses { client, peer, http, .. } = addresses.clone();
        Self { client, peer, http }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_listed_with_role_and_addresses() {
        let row = |id, role: &str, status| Row {
            id,
            name: format!("node-{id}"),
            role: role.to_owned(),
            status,
            instance: "00ff".to_owned(),
            replaces: (id == 4).then_some(2),
            peer: format!("127.0.0.1:762{id}"),
            client: format!("127.0.0.1:761{id}"),
        };
        let rows = [row(1, "leader", "started"), row(4, "joining", "unstarted")];
        let expected = "\
ID   NAME     ROLE      STATUS      PEER-ADDR        CLIENT-ADDR
1    node-1   leader    started     127.0.0.1:7621   127.0.0.1:7611
4    node-4   joining   unstarted   127.0.0.1:7624   127.0.0.1:7614
";
        assert_eq!(render(&rows, false), expected);
        let expected = "\
ID   NAME     ROLE      STATUS      INSTANCE   REPLACES   PEER-ADDR        CLIENT-ADDR
1    node-1   leader    started     00ff       <none>     127.0.0.1:7621   127.0.0.1:7611
4    node-4   joining   unstarted   00ff       2          127.0.0.1:7624   127.0.0.1:7614
";
        assert_eq!(render(&rows, true), expected);
    }
}
