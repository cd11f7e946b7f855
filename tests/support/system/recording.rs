//! A relay that records what a server sees of lookups.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::Arc,
};

use anyhow::{Result, ensure};
use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message as _;
use silhouette_harness::{node::Node, waiting::eventually};
use silhouette_proto::v1::QueryRequest;
use tokio::sync::oneshot;

use super::relay::{Interference, Relay};

/// What gRPC puts before each message.
const FRAME_HEADER_BYTES: usize = 5;

/// A call of the service `Retrieval`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// Its short name, such as `GetShape`.
    pub method: String,
    pub request: Bytes,
}

/// A [`Relay`] that keeps every request for a description, a hint, an encoding or an answer.
#[derive(Debug)]
pub struct RecordingRelay {
    relay: Relay,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    calls: Vec<Call>,
    held_method: Option<&'static str>,
    releases: Vec<oneshot::Sender<()>>,
    is_silent: bool,
}

impl RecordingRelay {
    /// Starts a relay to a node or a mirror.
    pub async fn to(server: &Node) -> Result<Self> {
        let state = Arc::<Mutex<State>>::default();
        let relay = Relay::start(&server.addresses().client.to_string(), Arc::clone(&state)).await?;
        Ok(Self { relay, state })
    }

    /// Its address.
    pub fn endpoint(&self) -> String {
        self.relay.endpoint().to_owned()
    }

    /// Its address for gRPC-Web.
    pub fn url(&self) -> String {
        format!("http://{}/", self.relay.endpoint())
    }

    /// Returns the calls in the order of their arrival, and forgets them.
    pub fn take_calls(&self) -> Vec<Call> {
        mem::take(&mut self.state.lock().calls)
    }

    /// How many calls of this method have arrived since they were last taken.
    pub fn count(&self, method: &str) -> usize {
        self.state.lock().calls.iter().filter(|call| call.method == method).count()
    }

    /// Waits until at least this many calls of a method have arrived.
    pub async fn has_received(&self, calls: usize, method: &str) -> Result<()> {
        eventually(&format!("{calls} calls of {method} have arrived"), async || {
            ensure!(self.count(method) >= calls, "{} have", self.count(method));
            Ok(())
        })
        .await
    }

    /// Keeps calls of this method waiting until [`Self::release`], as a busy server does.
    pub fn hold(&self, method: &'static str) {
        self.state.lock().held_method = Some(method);
    }

    pub fn release(&self) {
        let mut state = self.state.lock();
        state.held_method = None;
        for release in state.releases.drain(..) {
            // The client may have given up.
            release.send(()).ok();
        }
    }

    /// Answers no further call, and no health check.
    pub fn fall_silent(&self) {
        self.state.lock().is_silent = true;
    }
}

/// The distinct requests that a server has seen.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// How many queries it got of each size.
    pub queries: BTreeMap<usize, usize>,
    /// The other calls, with their methods.
    pub others: BTreeSet<(String, Bytes)>,
}

impl Seen {
    /// Takes the calls that the relay has recorded.
    pub fn at(relay: &RecordingRelay) -> Result<Self> {
        let (mut seen, mut queries) = (Self::default(), BTreeSet::new());
        for Call { method, request } in relay.take_calls() {
            if method == "Query" {
                let QueryRequest { query, further_queries, .. } =
                    QueryRequest::decode(request.slice(FRAME_HEADER_BYTES..))?;
                queries.extend(further_queries.into_iter().chain([query]));
            } else {
                seen.others.insert((method, request));
            }
        }
        for query in queries {
            *seen.queries.entry(query.len()).or_default() += 1;
        }
        Ok(seen)
    }

    pub fn query_count(&self) -> usize {
        self.queries.values().sum()
    }
}

impl Interference for Arc<Mutex<State>> {
    fn observe(&mut self, method: &str, request: &Bytes) {
        self.lock().calls.push(Call { method: method.to_owned(), request: request.clone() });
    }

    fn is_silent(&self) -> bool {
        self.lock().is_silent
    }

    fn hold(&mut self, method: &str) -> Option<oneshot::Receiver<()>> {
        let mut state = self.lock();
        (state.held_method == Some(method)).then(|| {
            let (release, released) = oneshot::channel();
            state.releases.push(release);
            released
        })
    }
}
