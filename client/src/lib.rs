//! The client library of Silhouette. It publishes signed lists, and checks keys in them without the servers learning
//! which keys you check.
//!
//! # Check keys in a signed list
//! ```no_run
//! use silhouette_client::{
//!     Client,
//!     lists::{KeyKind, ListBuilder, SigningKey, Verdict},
//! };
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::builder().endpoint("127.0.0.1:7601").build()?;
//!
//! // The publisher signs and uploads a list of domains.
//! let key = SigningKey::generate()?;
//! let public_key = key.public_key();
//! let mut domains = ListBuilder::new(KeyKind::Domain)?;
//! domains.add(b"phishing.example", b"")?;
//! client.series("blocklist").publish_hashed(domains.finish()?).sign_with(key).await?;
//!
//! // A reader needs the name of the series and the publisher's public key.
//! let blocklist = client.series("blocklist").verified_by([public_key])?;
//! let checked = blocklist.check(["https://www.phishing.example/login", "news.example"]).await?;
//! assert!(matches!(checked.verdicts[..], [Verdict::Listed(_), Verdict::Unlisted]));
//! # Ok(())
//! # }
//! ```
//!
//! [`Series`] has the methods for lists, and the module [`lists`] reads list files and signing keys.
//!
//! # Exchange values in a round
//! Workers can also publish key-value pairs in rounds, and then look up each other's values privately.
//!
//! ```no_run
//! use silhouette_client::{Client, RoundSpec};
//!
//! # async fn run() -> Result<(), silhouette_client::Error> {
//! let client = Client::builder().endpoints(["127.0.0.1:7611", "127.0.0.1:7612", "127.0.0.1:7613"]).build()?;
//!
//! // Every worker starts the same round: the first call creates it, the others return it as it is.
//! let round = client.start_round("degrees/1", &RoundSpec::for_workers(2)).await?;
//!
//! // Each worker publishes its pairs once. Keys and values are arbitrary bytes.
//! client.publish(round.uid, "worker-0", [("vertex-17", "3"), ("vertex-4", "11")]).await?;
//!
//! // Once all workers have published, the cluster encodes the pairs, and values can be looked up.
//! client.wait(round.uid).await?;
//! assert_eq!(client.get(round.uid, "vertex-17").await?.as_deref(), Some(&b"3"[..]));
//! assert_eq!(client.get(round.uid, "nobody's").await?, None);
//! # Ok(())
//! # }
//! ```
//!
//! For a computation of many rounds, [join a run](Client::join_run).
//!
//! # Retries
//! A [`Client`] starts with a few endpoints of a cluster and discovers the other members. It retries each call, at
//! other nodes if necessary, until a node answers it, a node refuses it for good, or it has made no progress for [the
//! timeout]. All calls of the protocol are idempotent, so a worker that got an error can simply repeat the call.
//!
//! # Invariants
//! - What a node can observe of lookups (the number, size and order of requests) depends only on the round's public
//!   shape, the padded number of keys, and which nodes are slow, fail or disagree. No answer is decrypted before the last one
//!   has arrived, so an absent key, or an answer that cannot be decrypted, never triggers another request.
//! - Each secret encrypts only one query, and is drawn within its call. A query that is retried, or sent to several nodes, is
//!   the same byte for byte.
//! - Hints and encodings are used only if their digests match the round's description; otherwise another node is asked.
//!   [`Agreement`] sets how many nodes must give the same description and the same encrypted answers.
//! - A change whose answer was lost ends with [`Error::OutcomeUnknown`], never with a refusal or a success.
//! - Keys, values, queries and seeds never appear in log lines or `Debug` output.
//! - Every error of a call that was sent to a node contains the call's [`RequestId`], which is also in the nodes' logs.
//!
//! With the feature `opentelemetry`, requests carry the application's current span, using the propagator that the
//! application has installed.
//!
//! All futures are `Send`; all types are `Send` and `Sync`. The library needs a Tokio runtime with time and I/O
//! enabled.
//!
//! [the timeout]: ClientBuilder::timeout

#![warn(missing_docs)]

mod client;
mod cluster;
mod compute;
mod error;
mod exchange;
mod identifier;
pub mod lists;
mod network;
mod publish;
mod refusal;
mod request;
mod request_id;
mod retrieval;
mod rounds;
mod run;
mod series;
#[cfg(test)]
mod simulation;
mod subscription;
mod wait;
mod watch;

pub use client::{Client, ClientBuilder};
pub use cluster::{
    Add, Addresses, ChangeKind, Cluster, ClusterStep, Configuration, Create, Diagnostics, Identity, Limits, LogIndex,
    LoggedChange, Member, MemberState, NodeStatus, Recovery, Term, Upgrade,
};
pub use error::Error;
pub use exchange::Exchange;
pub use identifier::{ClusterId, Digest, MemberId, RoundName, RoundUid, RunUid};
pub use network::{Address, Agreement, Progress};
pub use publish::{Publish, Published};
pub use refusal::Refusal;
pub use request_id::RequestId;
pub use retrieval::{Answers, GetMany, Method, Mode, Pairs, Shape, Traffic};
pub use rounds::{
    AbsentKeys, Downloads, EncodingStatus, MemberRound, OnConflict, OnDeadline, Phase, Plaintext, Round, RoundOption,
    RoundSpec, ValueLength, ValueType, WorkerProgress, Workers,
};
pub use run::{
    Attendance, PublishedStep, Run, RunChange, RunEnd, RunSpec, RunState, RunStatus, RunWatch, RunWorker, Step,
    StepCall, StepPublication,
};
#[doc(hidden)]
pub use series::ProbeHistory;
pub use series::{
    Baseline, CheckKeys, CheckedKeys, Edition, GetNewest, HashedContent, HashedDryRun, HashedList, ListPublication,
    ListSignature, Pruning, PublishHashed, PublishList, PublishStep, PublishedList, Rollback, Series, SeriesAnswers,
    UnhashedContent,
};
pub use silhouette_proto::Reason;
pub use silhouette_proto::{ArrayType, ArrayTypeError, ElementType, RowType, RowTypeError};
pub use wait::Wait;
pub use watch::{Revision, RoundChange, Watch};
