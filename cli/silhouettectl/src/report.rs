//! `silhouettectl report`: collects diagnostics of a cluster in one document, for example for a bug report.
//!
//! It works even while the cluster does not: each node is asked separately, no node has to be healthy, and the report
//! lists what a node could not provide.
//!
//! A report cannot contain a published key or value, because none of the types of [`Document`] can hold one. Each of
//! their fields is a number, a fixed word, the name of a node or round, an address, or text that a node writes about
//! itself (its configuration, its metrics, the messages of its checks), in which it never includes a key or a value.
//! Rounds are not copied as a whole: workers are only counted, because users choose their names.

use std::{path::PathBuf, time::SystemTime};

use clap::Args;
use futures::future::join;
use serde::Serialize;
use silhouette_client::{Address, Diagnostics, Error, LoggedChange, MemberId, Reason, Round};

use crate::{
    cluster::{
        members::ConfigurationDocument,
        status::{Check, Finding, Node, distinct, findings},
    },
    destination::check_replaceable,
    failure::{Exit, Failure},
    output::{self, Format, milliseconds},
    round::view::{encoding, plaintext},
    session::Session,
    terminal,
};

/// The command's arguments.
#[derive(Debug, Args)]
#[command(
    before_help = "\
Examples:
  silhouettectl report > report.yaml
  silhouettectl report --to report.json -o json
  silhouettectl report --redact-names --to report.yaml",
    after_help = "\
The report lists problems found in the cluster and, for every node that answers,
its version, effective configuration, state, checks, known members, logged
membership changes, rounds and metrics. Nodes that do not answer are listed with
the error. The report contains no published keys or values, no queries and no
worker names. It does contain the names of rounds, nodes and hosts;
--redact-names leaves out the names of rounds."
)]
pub(crate) struct Report {
    /// File to write the report to; it replaces only an earlier report [default: standard output]
    #[arg(long, value_name = "FILE")]
    to: Option<PathBuf>,
    /// Leave out the names of rounds and any message that may contain one
    #[arg(long)]
    redact_names: bool,
}

impl Report {
    /// Asks every endpoint and every member that they list, and writes the report whatever they answer.
    pub(crate) async fn run(self, session: &Session) -> Result<Exit, Failure> {
        session.refuse_names("a report has no names")?;
        self.to.iter().try_for_each(|path| check_replaceable(path, "a report", is_report))?;
        let cluster = session.client()?.cluster();
        let (nodes, configuration) = join(cluster.all_diagnostics(), cluster.present_members()).await;
        let reached = nodes.iter().any(|(_, diagnostics)| diagnostics.is_ok());
        let configuration = configuration.as_ref().map(ConfigurationDocument::from);
        let names = if self.redact_names { Names::Redacted } else { Names::Kept };
        let text =
            Document::new(nodes, configuration.as_ref(), names).render(session.globals.output == Format::Json)?;
        match &self.to {
            Some(path) => {
                tokio::fs::write(path, text).await?;
                session.terminal.report_step(format!("report written to {}", path.display()));
            }
            None => terminal::print(&text)?,
        }
        Ok(if reached { Exit::Done } else { Exit::Unreachable })
    }
}

/// Whether a text begins like a [`Document`], in YAML or JSON.
fn is_report(start: &str) -> bool {
    let keys = start.lines().filter_map(|line| Some(line.split_once(':')?.0.trim_matches([' ', '"'])));
    keys.take(3).eq(["format", "created", "clientVersion"])
}

/// Format version. It changes when a field is renamed or its meaning changes.
const FORMAT: u32 = 1;

/// Whether the report contains the names of rounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Names {
    /// Names are kept.
    Kept,
    /// Names are left out, and so are messages that may contain one.
    Redacted,
}

/// What is written: the findings, and the diagnostics of each node.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    format: u32,
    /// Creation time, by the clock of the machine that runs the command.
    created: String,
    client_version: &'static str,
    round_names: Names,
    findings: Vec<Finding>,
    nodes: Vec<NodeReport>,
}

/// The diagnostics of one node. Everything but its endpoint and the error is null or empty if it did not answer.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct NodeReport {
    endpoint: String,
    /// Why the node did not answer.
    error: Option<ErrorReport>,
    version: Option<String>,
    /// The node's status; null while its storage is not open.
    status: Option<Node>,
    /// Present even if the rest of the status is not.
    checks: Vec<Check>,
    /// The members, as the node knows them.
    configuration: Option<ConfigurationDocument>,
    /// Membership changes that are still in the node's log, oldest first.
    configuration_log: Vec<ChangeReport>,
    first_index: Option<u64>,
    rounds: Vec<RoundReport>,
    settings: String,
    metrics: String,
    /// What the node could not read, and why.
    gaps: Vec<String>,
}

/// Why a node did not answer.
#[derive(Debug, Serialize)]
struct ErrorReport {
    reason: String,
    message: String,
}

/// A membership change.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ChangeReport {
    index: u64,
    term: u64,
    /// Null for the entry that ends a joint configuration, which has no parts either.
    cluster_time_ms: Option<u64>,
    parts: Vec<PartReport>,
}

/// A part of a membership change.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct PartReport {
    member_id: u64,
    action: String,
}

/// The public state of a round.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct RoundReport {
    /// Null if names are redacted.
    round_id: Option<String>,
    round_uid: String,
    phase: String,
    /// The cluster's own message.
    failure_reason: Option<String>,
    workers_published: u32,
    workers_expected: u32,
    /// Workers that have started but not finished publishing.
    workers_uploading: usize,
    capacity: Option<u64>,
    encoding_digest: Option<String>,
    reseal: u32,
    members: Vec<MemberReport>,
    started_ms: u64,
    sealed_ms: Option<u64>,
    ready_ms: Option<u64>,
    cluster_time_ms: u64,
}

/// A member's progress with a round.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct MemberReport {
    member_id: u64,
    encoding: &'static str,
    plaintext: &'static str,
}

impl Document {
    /// Creates the document from the nodes' diagnostics.
    fn new(
        nodes: Vec<(Address, Result<Diagnostics, Error>)>,
        configuration: Option<&ConfigurationDocument>,
        names: Names,
    ) -> Self {
        let mut statuses: Vec<_> = nodes.iter().map(|(endpoint, answer)| status(endpoint, answer.as_ref())).collect();
        let mut nodes: Vec<_> =
            nodes.into_iter().map(|(endpoint, answer)| NodeReport::new(&endpoint, answer)).collect();
        if names == Names::Redacted {
            statuses.iter_mut().for_each(redact_status);
            nodes.iter_mut().for_each(NodeReport::redact);
        }
        // Findings repeat messages of the statuses, so they are made from the redacted ones.
        let findings = findings(&distinct(statuses), configuration);
        Self {
            format: FORMAT,
            created: humantime::format_rfc3339_seconds(SystemTime::now()).to_string(),
            client_version: env!("CARGO_PKG_VERSION"),
            round_names: names,
            findings,
            nodes,
        }
    }

    /// Renders the document as YAML, which keeps configurations and metrics readable, or as JSON.
    fn render(&self, json: bool) -> Result<String, Failure> {
        if json { output::json(self) } else { output::yaml(self) }
    }
}

/// A node as `cluster status` shows it: a node whose storage is not open has an error there, too.
fn status(endpoint: &Address, answer: Result<&Diagnostics, &Error>) -> Node {
    let endpoint = endpoint.to_string();
    match answer.map(|diagnostics| diagnostics.status.clone()) {
        Ok(Some(status)) => Node::new(endpoint, Ok(status)),
        Ok(None) => Node { endpoint, error: Some(Reason::Starting.to_string()), ..Node::default() },
        Err(error) => Node::new(endpoint, Err(error.clone())),
    }
}

/// Removes the parts of a node's status that may contain names of rounds.
fn redact_status(status: &mut Node) {
    let Some(answer) = &mut status.answer else { return };
    answer.checks.iter_mut().for_each(|check| check.message.clear());
    answer.fence.iter_mut().chain(&mut answer.storage_damage).for_each(String::clear);
    for degradation in &mut answer.degradations {
        degradation.round_id.clone_from(&degradation.round_uid);
        degradation.message.clear();
    }
}

impl NodeReport {
    fn new(endpoint: &Address, answer: Result<Diagnostics, Error>) -> Self {
        let status = status(endpoint, answer.as_ref());
        let endpoint = endpoint.to_string();
        match answer {
            Ok(answer) => Self {
                endpoint,
                error: None,
                version: Some(answer.version),
                status: Some(status),
                checks: answer.checks.into_iter().map(Check::from).collect(),
                first_index: answer.configuration.as_ref().map(|_| answer.first_index.get()),
                configuration: answer.configuration.as_ref().map(ConfigurationDocument::from),
                configuration_log: answer.changes.iter().map(ChangeReport::from).collect(),
                rounds: answer.rounds.iter().map(RoundReport::from).collect(),
                settings: answer.settings,
                metrics: answer.metrics,
                gaps: answer.gaps,
            },
            Err(error) => {
                let error = ErrorReport { reason: error.reason().to_owned(), message: error.to_string() };
                Self { endpoint, error: Some(error), ..Self::default() }
            }
        }
    }

    /// Removes everything that may contain the name of a round.
    fn redact(&mut self) {
        self.status.iter_mut().for_each(redact_status);
        self.checks.iter_mut().for_each(|check| check.message.clear());
        for round in &mut self.rounds {
            (round.round_id, round.failure_reason) = (None, None);
        }
    }
}

impl From<&LoggedChange> for ChangeReport {
    fn from(change: &LoggedChange) -> Self {
        let parts = change.parts.iter();
        Self {
            index: change.index.get(),
            term: change.term.get(),
            cluster_time_ms: change.time.map(milliseconds),
            parts: parts.map(|(id, kind)| PartReport { member_id: id.get(), action: kind.to_string() }).collect(),
        }
    }
}

impl From<&Round> for RoundReport {
    fn from(round: &Round) -> Self {
        let members = round.members.iter().map(|member| MemberReport {
            member_id: MemberId::get(member.member),
            encoding: encoding(member.encoding),
            plaintext: plaintext(member.plaintext),
        });
        Self {
            round_id: Some(round.id.clone()),
            round_uid: round.uid.to_string(),
            phase: round.phase.to_string(),
            failure_reason: round.failure.clone(),
            workers_published: round.workers_published,
            workers_expected: round.workers_expected,
            workers_uploading: round.workers.iter().filter(|worker| !worker.published).count(),
            capacity: round.capacity,
            encoding_digest: round.encoding_digest.map(|digest| digest.to_string()),
            reseal: round.reseal,
            members: members.collect(),
            started_ms: milliseconds(round.started),
            sealed_ms: round.sealed.map(milliseconds),
            ready_ms: round.ready.map(milliseconds),
            cluster_time_ms: milliseconds(round.cluster_time),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round() -> RoundReport {
        RoundReport {
            round_id: Some("levels-1".to_owned()),
            round_uid: "00112233445566778899aabbccddeeff".to_owned(),
            phase: "Failed".to_owned(),
            failure_reason: Some("round levels-1 could not be encoded".to_owned()),
            workers_published: 1,
            workers_expected: 2,
            workers_uploading: 1,
            capacity: None,
            encoding_digest: None,
            reseal: 0,
            members: Vec::new(),
            started_ms: 1,
            sealed_ms: None,
            ready_ms: None,
            cluster_time_ms: 2,
        }
    }

    #[test]
    fn redaction_removes_round_names_and_messages_that_may_contain_them() {
        let check = Check {
            name: "rounds-held".to_owned(),
            ok: false,
            message: "does not hold levels-1".to_owned(),
            reason: silhouette_proto::v1::CheckReason::Unspecified,
        };
        let mut node = NodeReport { rounds: vec![round()], checks: vec![check], ..NodeReport::default() };
        let text = |node: &NodeReport| serde_json::to_string(node).expect("serialises");
        assert!(text(&node).contains("levels-1"));
        node.redact();
        assert!(!text(&node).contains("levels-1"), "{}", text(&node));
        assert!(text(&node).contains("rounds-held") && text(&node).contains("00112233445566778899aabbccddeeff"));
    }

    #[test]
    fn a_node_that_does_not_answer_is_reported_with_the_reason() {
        let endpoint: Address = "127.0.0.1:9".parse().expect("an address");
        let report = Document::new(vec![(endpoint, Err(Error::Randomness))], None, Names::Kept);
        let document = serde_json::to_value(&report).expect("serialises");
        assert_eq!(document["nodes"][0]["endpoint"], "127.0.0.1:9");
        assert_eq!(document["nodes"][0]["error"]["reason"], "NO_RANDOMNESS");
        assert_eq!(document["findings"][0]["severity"], "error");
        assert!(report.render(false).expect("renders").contains("reason: NO_RANDOMNESS"));
    }
}
