//! A node's services through generated clients, without retries or client-side checks.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context as _, Result, bail, ensure};
use silhouette_proto::v1::{
    self, cluster_client::ClusterClient, retrieval_client::RetrievalClient, rounds_client::RoundsClient,
};
use silhouette_tls::{ClientFiles, Connector};
use tonic::{
    Code, Status,
    transport::{Channel, Endpoint},
};
use tonic_types::StatusExt as _;

/// A call that takes longer than this fails.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// On a busy machine, a TLS handshake with an unoptimised node can take seconds.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The generated clients of one node, which share a connection.
#[derive(Debug, Clone)]
pub struct Wire {
    /// The connection, for calls that no generated client makes.
    pub channel: Channel,
    pub rounds: RoundsClient<Channel>,
    pub retrieval: RetrievalClient<Channel>,
    pub cluster: ClusterClient<Channel>,
}

/// The services at `host:port`; connects when first used.
pub fn connect(address: &str) -> Result<Wire> {
    connect_as(address, None)
}

/// The services over TLS, with these credentials.
pub fn connect_as(address: &str, files: Option<ClientFiles>) -> Result<Wire> {
    let endpoint =
        Endpoint::from_shared(format!("http://{address}"))?.connect_timeout(CONNECT_TIMEOUT).timeout(CALL_TIMEOUT);
    let channel = match files {
        Some(files) => Connector::new(move || files.read()).channel(&endpoint),
        None => endpoint.connect_lazy(),
    };
    Ok(Wire {
        rounds: RoundsClient::new(channel.clone()),
        retrieval: RetrievalClient::new(channel.clone()),
        cluster: ClusterClient::new(channel.clone()),
        channel,
    })
}

impl Wire {
    /// The node's identity.
    pub async fn identity(&self) -> Result<v1::Identity> {
        let response = self.cluster.clone().get_identity(v1::GetIdentityRequest {}).await?;
        response.into_inner().identity.context("a node has an identity")
    }

    /// The node's own view of itself.
    pub async fn status(&self) -> Result<v1::GetStatusResponse> {
        Ok(self.cluster.clone().get_status(v1::GetStatusRequest::default()).await?.into_inner())
    }

    /// The configuration that the node has applied.
    pub async fn configuration(&self) -> Result<v1::Configuration> {
        let response = self.cluster.clone().list_members(v1::ListMembersRequest {}).await?;
        response.into_inner().configuration.context("a cluster has a configuration")
    }

    /// A keyed digest of the node's replicated state, and the index at which it was taken.
    pub async fn state_digest(&self, comparison_key: &[u8; 32]) -> Result<(u64, Vec<u8>)> {
        let request = v1::InspectStateRequest { comparison_key: comparison_key.to_vec().into() };
        let response = self.cluster.clone().inspect_state(request).await?.into_inner();
        ensure!(response.digest.len() == 32, "a state's digest has 32 bytes");
        Ok((response.applied_index, response.digest.to_vec()))
    }

    /// A round by its uid.
    pub async fn round(&self, uid: &str) -> Result<v1::Round> {
        let round = Some(v1::get_round_request::Round::RoundUid(uid.to_owned()));
        let response = self.rounds.clone().get_round(v1::GetRoundRequest { round, ..Default::default() }).await?;
        response.into_inner().round.context("the answer holds the round")
    }

    /// All rounds, oldest first.
    pub async fn list(&self) -> Result<Vec<v1::Round>> {
        Ok(self.rounds.clone().list_rounds(v1::ListRoundsRequest::default()).await?.into_inner().rounds)
    }

    /// Returns once the node has applied all entries that are committed now.
    pub async fn catch_up(&self) -> Result<()> {
        self.list().await.map(drop)
    }

    pub async fn start(&self, id: &str, spec: v1::RoundSpec) -> Result<v1::Round, Status> {
        let request = v1::StartRoundRequest { round_id: id.to_owned(), spec: Some(spec), ..Default::default() };
        let response = self.rounds.clone().start_round(request).await?;
        response.into_inner().round.ok_or_else(|| Status::internal("the answer holds no round"))
    }

    /// Publishes in one message, and returns whether the worker had already published.
    pub async fn publish(&self, uid: &str, worker: &str, pairs: Vec<v1::Pair>) -> Result<bool, Status> {
        let request = v1::PublishBatchRequest {
            round_uid: uid.to_owned(),
            worker: worker.to_owned(),
            pairs,
            ..Default::default()
        };
        Ok(self.rounds.clone().publish_batch(request).await?.into_inner().already)
    }

    /// Publishes by a stream of exactly these messages, and returns everything that came back.
    pub async fn stream(
        &self,
        messages: Vec<v1::PublishValuesRequest>,
    ) -> Result<Vec<v1::publish_values_response::Event>, Status> {
        let mut answers = self.rounds.clone().publish_values(tokio_stream::iter(messages)).await?.into_inner();
        let mut events = Vec::new();
        while let Some(answer) = answers.message().await? {
            events.extend(answer.event);
        }
        Ok(events)
    }
}

/// The default spec for this many workers.
pub fn spec(workers: u32) -> v1::RoundSpec {
    v1::RoundSpec { expected: Some(v1::round_spec::Expected::WorkerCount(workers)), ..Default::default() }
}

pub fn pair(key: impl Into<Vec<u8>>, value: impl Into<Vec<u8>>) -> v1::Pair {
    v1::Pair { key: key.into().into(), value: value.into().into() }
}

/// A stream's first message.
pub fn header(uid: &str, worker: &str, upload_id: [u8; 16]) -> v1::PublishValuesRequest {
    // Relayed, so that a test need not know who leads.
    let header = v1::PublishHeader {
        round_uid: uid.to_owned(),
        worker: worker.to_owned(),
        upload_id: upload_id.to_vec().into(),
        relay: true,
        ..Default::default()
    };
    v1::PublishValuesRequest { part: Some(v1::publish_values_request::Part::Header(header)) }
}

/// A numbered part of a publication.
pub fn chunk(sequence: u64, pairs: Vec<v1::Pair>) -> v1::PublishValuesRequest {
    let chunk = v1::PublishChunk { sequence, pairs };
    v1::PublishValuesRequest { part: Some(v1::publish_values_request::Part::Chunk(chunk)) }
}

/// The last message of a stream that sent exactly `pairs` in this many chunks.
pub fn commit(chunks: u64, pairs: &[v1::Pair]) -> v1::PublishValuesRequest {
    let mut digests: Vec<_> = pairs.iter().map(|pair| silhouette_proto::pair_digest(&pair.key, &pair.value)).collect();
    let digest = silhouette_proto::content_digest(&mut digests).to_vec().into();
    let commit = v1::PublishCommit { chunks, pairs: pairs.len() as u64, digest, ..Default::default() };
    v1::PublishValuesRequest { part: Some(v1::publish_values_request::Part::Commit(commit)) }
}

/// The details of a refused call.
#[derive(Debug, Clone)]
pub struct Refused {
    pub code: Code,
    pub reason: String,
    pub message: String,
    pub metadata: BTreeMap<String, String>,
    /// The invalid fields of the request, each with a description.
    pub fields: BTreeMap<String, String>,
}

/// Parses a refusal. Fails if the call succeeded, or if the error does not come from a Silhouette node.
pub fn refused<T>(outcome: Result<T, Status>) -> Result<Refused> {
    let Err(status) = outcome else { bail!("the call succeeded instead of being refused") };
    let info = status.get_details_error_info().with_context(|| format!("no ErrorInfo in {status:?}"))?;
    ensure!(info.domain == "silhouette.dev", "the reason's domain is {}", info.domain);
    ensure!(!status.message().is_empty(), "{} has no message", info.reason);
    let fields = status.get_details_bad_request().map_or_default(|bad| bad.field_violations);
    Ok(Refused {
        code: status.code(),
        reason: info.reason,
        message: status.message().to_owned(),
        metadata: info.metadata.into_iter().collect(),
        fields: fields.into_iter().map(|violation| (violation.field, violation.description)).collect(),
    })
}
