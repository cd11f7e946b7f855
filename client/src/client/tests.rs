//! What all calls of a client have in common, and its refusal of nodes that are too old.

use std::{convert::Infallible, future::ready};

use bytes::Bytes;
use futures_util::StreamExt as _;
use http_body_util::{BodyExt as _, Full};
use prost::Message as _;
use silhouette_proto::v1;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::{body::Body, transport::Server};

use super::*;
use crate::{
    Add, Answers, Configuration, Create, Published,
    lists::{KeyKind, ListBuilder},
    simulation::{Host, Simulation},
};

const fn is_send_and_sync<T: Send + Sync>() {}

fn is_send<T: Send>(_: &T) {}

#[test]
fn handles_errors_and_results_are_send_and_sync() {
    is_send_and_sync::<Client>();
    is_send_and_sync::<ClientBuilder>();
    is_send_and_sync::<Cluster>();
    is_send_and_sync::<Error>();
    is_send_and_sync::<Round>();
    is_send_and_sync::<Answers>();
    is_send_and_sync::<Published>();
    is_send_and_sync::<Configuration>();
    is_send_and_sync::<Watch>();
}

#[tokio::test]
async fn futures_may_be_spawned() -> Result<(), Error> {
    let client = Client::builder().endpoint("127.0.0.1:1").build()?;
    let uid = RoundUid::from_bytes([0; 16]);
    let spec = RoundSpec::for_workers(1);
    is_send(&client.start_round("r", &spec));
    is_send(&client.publish(uid, "w", [("key", "value")]).on_progress(|_| ()).into_future());
    is_send(&client.wait(uid).on_change(|_| ()).into_future());
    is_send(&client.exchange("round", &RoundSpec::for_workers(1), "worker", [("key", "value")]).into_future());
    is_send(&client.watch(uid).next());
    is_send(&client.get_round("r"));
    is_send(&client.list_rounds());
    is_send(&client.seal_round(uid));
    is_send(&client.delete_round(uid));
    is_send(&client.get(uid, "key"));
    is_send(&client.get_many(uid, ["key"]).on_progress(|_| ()).into_future());
    is_send(&client.shape(uid));
    is_send(&client.pairs(uid));
    let series = client.series("list");
    is_send(&series.publish([("key", "value")]).into_future());
    let list = ListBuilder::new(KeyKind::Text).expect("a salt").finish().expect("it is in memory");
    is_send(&series.publish_hashed(list).into_future());
    is_send(&series.get("key"));
    is_send(&series.check(["key"]).into_future());
    is_send(&series.rollback());
    is_send(&series.delete());
    let cluster = client.cluster();
    let member = "1".parse()?;
    let (create, add): (Create<'_>, Add<'_>) = (cluster.create(), cluster.add(["127.0.0.1:2".parse()?]));
    is_send(&create.into_future());
    is_send(&add.into_future());
    is_send(&cluster.create().check());
    is_send(&cluster.add(["127.0.0.1:2".parse()?]).check());
    is_send(&cluster.members());
    is_send(&cluster.statuses());
    is_send(&cluster.all_diagnostics());
    is_send(&cluster.present_members());
    is_send(&cluster.remove([member]));
    is_send(&cluster.transfer_leader(Some(member)));
    Ok(())
}

/// The answer of a node that accepts every call, as nodes do that cannot raise their cluster's version by themselves.
fn answer(method: &str, version: u32) -> Vec<u8> {
    let round_uid = "01".repeat(16);
    match method {
        "ListMembers" => {
            let members = vec![v1::Member { state: v1::MemberState::Voter.into(), ..Default::default() }];
            let configuration = Some(v1::Configuration { version, members, ..Default::default() });
            v1::ListMembersResponse { configuration }.encode_to_vec()
        }
        "StartRound" => {
            let (spec, phase) = (Some(RoundSpec::for_workers(1).to_wire()), v1::Phase::Open.into());
            let round = Some(v1::Round { round_uid, spec, phase, cluster_version: version, ..Default::default() });
            StartRoundResponse { round }.encode_to_vec()
        }
        _ => Vec::new(),
    }
}

/// A new client of such a node.
fn client_at(version: u32) -> Client {
    let (host, connections) = Host::new();
    let service = tower::service_fn(move |request: http::Request<Body>| {
        let method = request.uri().path().rsplit('/').next().expect("a method");
        let message = answer(method, version);
        let frame = Bytes::from([&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat());
        let status = http::HeaderMap::from_iter([(tonic::Status::GRPC_STATUS, 0.into())]);
        let body = Full::new(frame).with_trailers(ready(Some(Ok(status))));
        ready(http::Response::builder().header(http::header::CONTENT_TYPE, "application/grpc").body(body))
    });
    let incoming = UnboundedReceiverStream::new(connections).map(Ok::<_, Infallible>);
    tokio::spawn(Server::builder().serve_with_incoming(service, incoming));
    let address = Simulation::start().address_of([&host]);
    Client::builder().endpoint(address).build().expect("a client")
}

#[tokio::test(start_paused = true)]
async fn a_round_that_an_old_node_has_started_is_not_used() {
    let spec = RoundSpec::for_workers(1);
    let error = client_at(MINIMUM_VERSION - 1).start_round("r", &spec).await.expect_err("the node is too old");
    assert_eq!(error.known_reason(), Some(Reason::Unimplemented), "{error}");
    assert!(error.to_string().contains("update all nodes"), "{error}");
    client_at(MINIMUM_VERSION).start_round("r", &spec).await.expect("the node is new enough");
}
