//! Streams over loopback: to a peer that collects what it receives, to none, and to a node without a member.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use raft::prelude::{Entry, Message, MessageType};
use silhouette_proto::v1::{self, raft_server::RaftServer};
use tokio::{net::TcpListener, sync::mpsc, time::timeout};
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::Server;
use tonic_types::StatusExt;

use super::{
    MAX_MESSAGE_BYTES, Roster, Transport, TransportSettings,
    fake_peer::{FakePeer, serve},
    messages::decode_messages,
};
use crate::{
    consensus::tests::{Node, cluster::stop, settings},
    encoding::{Encodings, fixture},
    ids::{InstanceId, MemberId},
    peer_api::RaftService,
    state::Command,
};

/// Far longer than anything here takes.
const TIME_LIMIT: Duration = Duration::from_secs(30);

async fn collector(refuses: bool) -> (String, mpsc::UnboundedReceiver<v1::ExchangeRequest>) {
    let (received, batches) = mpsc::unbounded_channel();
    let peer = if refuses { FakePeer::Remover } else { FakePeer::Collector(received) };
    let server = RaftServer::new(peer).max_decoding_message_size(MAX_MESSAGE_BYTES);
    (serve(server).await, batches)
}

/// One peer, whose instance id repeats its number.
fn roster(member: u8, address: &str) -> Roster {
    BTreeMap::from([(MemberId(member.into()), (address.to_owned(), InstanceId([member; 16])))])
}

/// The transport of member 1, with member 2 at `address`, and the members that it calls unreachable.
fn transport(address: &str) -> (Transport, mpsc::UnboundedReceiver<MemberId>) {
    let settings = TransportSettings { retry_pause: Duration::from_millis(5), ..TransportSettings::default() };
    let cluster = "demo".parse().expect("a cluster id");
    let transport = Transport::new(cluster, MemberId(1), InstanceId([1; 16]), "127.0.0.1:9".to_owned(), settings);
    let (report, reports) = mpsc::unbounded_channel();
    transport.on_unreachable(Arc::new(move |member| _ = report.send(member)));
    transport.set_peers(roster(2, address));
    (transport, reports)
}

fn message(kind: MessageType, index: u64, bytes: usize) -> Message {
    let entries = vec![Entry { data: vec![7; bytes], ..Entry::default() }];
    Message { msg_type: kind.into(), from: 1, to: 2, index, entries, ..Message::default() }
}

#[tokio::test]
async fn messages_arrive_whole_and_in_order() {
    let (address, mut batches) = collector(false).await;
    let (transport, _reports) = transport(&address);
    transport.send((0..100).map(|index| message(MessageType::MsgAppend, index, 100_000)).collect());
    let mut next = 0;
    while next < 100 {
        let batch = timeout(TIME_LIMIT, batches.recv()).await.expect("in time").expect("a batch");
        let header = batch.header.expect("a header");
        assert_eq!((header.cluster_id.as_str(), header.from_member, header.to_member), ("demo", 1, 2));
        assert_eq!(header.from_address, "127.0.0.1:9");
        for message in decode_messages(batch.messages).expect("messages") {
            assert_eq!((message.index, message.entries[0].data.len()), (next, 100_000));
            next += 1;
        }
    }
}

#[tokio::test]
async fn control_messages_do_not_wait_behind_appends() {
    let (address, mut batches) = collector(false).await;
    let (transport, _reports) = transport(&address);
    transport.send(vec![message(MessageType::MsgAppend, 1, 1), message(MessageType::MsgHeartbeat, 2, 1)]);
    for _ in 0..2 {
        let batch = timeout(TIME_LIMIT, batches.recv()).await.expect("in time").expect("a batch");
        assert_eq!(batch.messages.len(), 1, "each came on a stream of its own");
    }
}

#[tokio::test]
async fn a_full_queue_drops_messages_and_reports() {
    // Accepts connections, as the kernel does for a stopped process, and never answers.
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let (transport, mut reports) = transport(&listener.local_addr().expect("an address").to_string());
    for index in 0..100 {
        transport.send(vec![message(MessageType::MsgAppend, index, 1 << 20)]);
    }
    assert_eq!(timeout(TIME_LIMIT, reports.recv()).await.expect("in time"), Some(MemberId(2)));
}

#[tokio::test]
async fn a_peer_that_cannot_be_reached_is_reported_and_reached_later() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("an address");
    drop(listener);
    let (transport, mut reports) = transport(&address.to_string());
    transport.send(vec![message(MessageType::MsgHeartbeat, 1, 0)]);
    assert_eq!(timeout(TIME_LIMIT, reports.recv()).await.expect("in time"), Some(MemberId(2)));

    let (received, mut batches) = mpsc::unbounded_channel();
    let listener = TcpListener::bind(address).await.expect("the port is free again");
    let server = Server::builder().add_service(RaftServer::new(FakePeer::Collector(received)));
    tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
    let mut resend = tokio::time::interval(Duration::from_millis(20));
    let arrived = async {
        loop {
            tokio::select! {
                batch = batches.recv() => return batch,
                _ = resend.tick() => transport.send(vec![message(MessageType::MsgHeartbeat, 2, 0)]),
            }
        }
    };
    assert!(timeout(TIME_LIMIT, arrived).await.expect("in time").is_some());
}

#[tokio::test]
async fn messages_to_unknown_members_are_reported_at_once() {
    let (transport, mut reports) = transport("127.0.0.1:9");
    transport.send(vec![Message { to: 3, ..Message::default() }]);
    assert_eq!(reports.try_recv(), Ok(MemberId(3)));
}

#[tokio::test]
async fn a_member_hears_that_it_was_removed() {
    let (address, _batches) = collector(true).await;
    let (transport, _reports) = transport(&address);
    let mut removed = transport.removed();
    transport.send(vec![message(MessageType::MsgHeartbeat, 1, 0)]);
    let heard = timeout(TIME_LIMIT, removed.wait_for(|removed| *removed)).await;
    assert!(heard.expect("in time").is_ok());
}

#[tokio::test]
async fn connections_end_when_a_peer_leaves() {
    let (transport, mut reports) = transport("127.0.0.1:9");
    assert!(transport.bulk(MemberId(2)).is_some());
    transport.set_peers(Roster::default());
    assert!(transport.bulk(MemberId(2)).is_none());
    transport.send(vec![message(MessageType::MsgHeartbeat, 1, 0)]);
    assert_eq!(reports.try_recv(), Ok(MemberId(2)));
    transport.learn_peer(MemberId(2), "127.0.0.1:9".to_owned(), None);
    assert!(transport.bulk(MemberId(2)).is_some());
}

#[tokio::test]
async fn a_node_without_a_member_says_so() {
    let address = serve(RaftService::new().server()).await;
    let (transport, _reports) = transport(&address);
    let report = Command::ReportHeld { uid: crate::ids::RoundUid([1; 16]), member: MemberId(1) };
    let status = transport.submit_reports(MemberId(2), &[report]).await.expect_err("nothing listens");
    assert_eq!(status.get_details_error_info().map(|info| info.reason), Some("UNINITIALISED".to_owned()));
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_do_not_wait_for_a_state_that_is_busy() {
    let node = Node::bootstrap(&Arc::default(), 1, settings());
    node.wait_to_lead().await;
    let consensus = node.consensus().clone();
    let service = RaftService::new();
    let encodings = Encodings::start(consensus.clone(), fixture::settings()).expect("started");
    service.attach(consensus.clone(), encodings.clone());
    // Its tasks would wait for the state as well.
    encodings.stop().await;
    let address = serve(service.server()).await;
    let transport = Transport::new(
        consensus.cluster_id().clone(),
        MemberId(2),
        InstanceId([2; 16]),
        "127.0.0.1:9".to_owned(),
        TransportSettings::default(),
    );
    transport.learn_peer(MemberId(1), address, Some(consensus.store().identity().instance()));
    // The thread that applies an entry waits for the reader, and other readers wait for that thread.
    let held = node.hold_state();
    let applying = tokio::spawn(async move { consensus.propose(Command::Tick).await });
    node.wait("to apply it", |status| status.commit > status.applied).await;
    while node.consensus().state_if_free().is_some() {
        tokio::task::yield_now().await;
    }
    let before = node.consensus().status().borrow().counters.messages_received;
    let heartbeat = Message { from: 2, to: 1, ..message(MessageType::MsgHeartbeatResponse, 1, 0) };
    transport.send(vec![heartbeat]);
    node.wait("to hear it", |status| status.counters.messages_received > before).await;
    held.release();
    applying.await.expect("it runs").expect("it is applied");
    service.detach();
    stop(vec![node]).await;
}

#[tokio::test]
async fn the_number_of_self_announced_peers_is_bounded() {
    let (transport, _reports) = transport("127.0.0.1:2");
    for member in 3..200 {
        transport.learn_peer(MemberId(member), format!("127.0.0.1:{member}"), None);
    }
    assert!(transport.bulk(MemberId(3)).is_some());
    assert!(transport.bulk(MemberId(199)).is_none());
    transport.set_peers(roster(199, "127.0.0.1:199"));
    assert!(transport.bulk(MemberId(199)).is_some(), "what the state says is known in any case");
}

#[tokio::test]
async fn peers_learn_how_much_the_disk_can_take() {
    let (address, mut batches) = collector(false).await;
    let (transport, _reports) = transport(&address);
    let spare_bytes = Arc::new(AtomicU64::new(0));
    transport.share_disk_state(Arc::clone(&spare_bytes));
    for (bytes, is_full) in [(7, false), (0, true), (9, false)] {
        spare_bytes.store(bytes, Ordering::Relaxed);
        transport.send(vec![message(MessageType::MsgHeartbeat, 1, 0)]);
        let batch = timeout(TIME_LIMIT, batches.recv()).await.expect("in time").expect("a batch");
        let header = batch.header.expect("a header");
        assert_eq!((header.disk_spare_bytes, header.disk_nearly_full), (Some(bytes), is_full));
    }
}

#[tokio::test]
async fn a_request_must_name_the_data_directories_that_this_cluster_knows() {
    let (transport, _reports) = transport("127.0.0.1:9");
    let accepts = |from_member, from: &[u8], to: &[u8]| {
        let (from_instance, to_instance) = (from.to_vec().into(), to.to_vec().into());
        transport.has_right_instances(&v1::PeerHeader { from_member, from_instance, to_instance, ..Default::default() })
    };
    assert!(accepts(2, &[2; 16], &[1; 16]));
    assert!(!accepts(2, &[9; 16], &[1; 16]) && !accepts(2, &[2; 16], &[9; 16]));
    assert!(accepts(7, &[7; 16], &[1; 16]), "this member may not have heard of a new one yet");
    assert!(!accepts(7, &[7; 16], &[]));
    assert!(!accepts(2, &[], &[]));
}
