//! A mirror's connection to the cluster. It stays with one node until a call fails, and then tries the next.

use std::{error::Error, fmt::Display, io, iter::successors, path::PathBuf};

use silhouette_text::SizeLimit;
use silhouette_tls::Connector;
use tokio::{task::spawn_blocking, time::timeout};
use tonic::{
    Code, Request, Response, Status,
    metadata::AsciiMetadataValue,
    transport::{Channel, Endpoint},
};

use crate::config::MirrorSection;

/// Flow-control window, so that an encoding arrives at more than 64 KiB per round trip.
const WINDOW_BYTES: u32 = 4 << 20;

pub(super) const NODE_TOO_OLD: &str = "the node runs a release that is too old for this mirror; update the nodes first";

/// Why a mirror did not get what it asked for.
#[derive(Debug, thiserror::Error)]
pub(super) enum UpstreamError {
    #[error("cannot use the token in {}: {source}", .file.display())]
    Token { file: PathBuf, source: io::Error },
    #[error("{node}: {problem}")]
    Node { node: String, problem: String },
    #[error("copying it takes {needed} bytes of memory, and only {room} are left of memory.budget_bytes")]
    TooLarge { needed: u64, room: u64 },
}

pub(super) struct Upstream {
    section: MirrorSection,
    /// `None` for plaintext.
    connector: Option<Connector>,
    /// Selects the node among `mirror.of`.
    turn: usize,
    channel: Option<Channel>,
}

impl Upstream {
    pub(super) fn new(section: MirrorSection, connector: Option<Connector>) -> Self {
        // At random, so that mirrors spread over the nodes.
        let turn = getrandom::u32().unwrap_or_default() as usize % section.of.len();
        Self { section, connector, turn, channel: None }
    }

    /// Sends a request with the mirror's token.
    pub(super) async fn call<Q, R, A: Future<Output = Result<Response<R>, Status>>>(
        &mut self,
        message: Q,
        send: impl FnOnce(Channel, Request<Q>) -> A,
    ) -> Result<R, UpstreamError> {
        let mut request = Request::new(message);
        if let Some(file) = &self.section.token_file {
            // For each call, since Kubernetes replaces the file before its token expires.
            let path = file.clone();
            let content = spawn_blocking(|| SizeLimit::SMALL_FILE.read_file(path)).await.map_err(io::Error::other);
            let token = content.flatten().and_then(|content| authorization(&content));
            let token = token.map_err(|source| UpstreamError::Token { file: file.clone(), source })?;
            request.metadata_mut().insert("authorization", token);
        }
        let channel = self.channel()?;
        self.wait(send(channel, request)).await.map(Response::into_inner)
    }

    /// Waits for a response, or for the next message of a stream.
    pub(super) async fn wait<T>(
        &mut self,
        answer: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, UpstreamError> {
        match timeout(self.section.call_timeout, answer).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(status)) => Err(self.reject(describe(&status))),
            Err(_) => Err(self.reject("no answer within mirror.call_timeout")),
        }
    }

    /// Moves on from the current node because of this problem.
    pub(super) fn reject(&mut self, problem: impl Display) -> UpstreamError {
        let node = self.section.of[self.turn].clone();
        (self.turn, self.channel) = ((self.turn + 1) % self.section.of.len(), None);
        UpstreamError::Node { node, problem: problem.to_string() }
    }

    fn channel(&mut self) -> Result<Channel, UpstreamError> {
        if let Some(channel) = &self.channel {
            return Ok(channel.clone());
        }
        let endpoint = Endpoint::from_shared(format!("http://{}", self.section.of[self.turn]));
        let endpoint = endpoint.map_err(|error| self.reject(error))?;
        let endpoint = endpoint.initial_stream_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES);
        let channel = self.connector.clone().map_or_else(|| endpoint.connect_lazy(), |tls| tls.channel(&endpoint));
        Ok(self.channel.insert(channel).clone())
    }
}

fn authorization(content: &[u8]) -> io::Result<AsciiMetadataValue> {
    let text = silhouette_text::decode(content).map_err(io::Error::other)?;
    let header = AsciiMetadataValue::try_from(format!("Bearer {}", text.trim()));
    let mut header = header.map_err(|_| io::Error::other("it does not contain a token on one line"))?;
    header.set_sensitive(true);
    Ok(header)
}

/// A node's message, or the innermost cause if no node has answered.
fn describe(status: &Status) -> String {
    match (status.code(), successors(status.source(), |&error| error.source()).last()) {
        (Code::Unimplemented, _) => format!("this is not the client address of a node, or {NODE_TOO_OLD}"),
        (_, Some(cause)) => cause.to_string(),
        (_, None) => status.message().to_owned(),
    }
}
