//! Fetching a round from sources that stop early or have a different file.

use silhouette_proto::v1::raft_server::RaftServer;

use super::*;
use crate::{
    ids::InstanceId,
    transport::{
        Transport, TransportSettings,
        fake_peer::{self, FakePeer},
    },
};

const FILE: &[u8] = b"an encoding of a few parts";
const SOURCE: MemberId = MemberId(2);

/// Serves until the test's runtime ends.
async fn serve(source: FakePeer) -> BulkPeer {
    let address = fake_peer::serve(RaftServer::new(source)).await;
    let cluster = "demo".parse().expect("a cluster id");
    let transport =
        Transport::new(cluster, MemberId(1), InstanceId([1; 16]), String::new(), TransportSettings::default());
    transport.learn_peer(SOURCE, address, None);
    transport.bulk(SOURCE).expect("the peer is known")
}

async fn fetch_from(peer: &BulkPeer, partial: &mut BytesMut) -> Result<(), Status> {
    let (uid, digest) = (RoundUid([1; 16]), Digest([2; 32]));
    fetch_rest(peer.clone(), uid, EncodingFile::Encoding, digest, &(FILE.len() as u64..=FILE.len() as u64), partial)
        .await
}

#[tokio::test]
async fn a_broken_transfer_continues_where_it_ended() {
    let peer = serve(FakePeer::Source { file: FILE, parts: 3 }).await;
    let mut partial = BytesMut::new();
    for whole in [12, 24] {
        fetch_from(&peer, &mut partial).await.expect_err("it breaks off");
        assert_eq!(partial, FILE[..whole]);
    }
    fetch_from(&peer, &mut partial).await.expect("the rest fits");
    assert_eq!(partial, FILE);
}

#[tokio::test]
async fn a_file_of_another_length_is_refused() {
    let peer = serve(FakePeer::Source { file: b"a file that is longer than the wanted one", parts: 100 }).await;
    let mut partial = BytesMut::new();
    fetch_from(&peer, &mut partial).await.expect_err("another file");
    assert!(partial.is_empty());
}
