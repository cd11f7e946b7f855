//! Loading a round from its files, and fetching one from sources that stop early or have a different file.

use std::{fs, sync::Arc};

use silhouette_pir::Plan;
use silhouette_proto::v1::raft_server::RaftServer;

use super::*;
use crate::{
    encoding::fixture::{THREADS, UID, plan, round},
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

/// Creates a directory with the files of a small round.
fn stored() -> (tempfile::TempDir, EncodingFiles, Plan, FileDigests) {
    let (directory, files, agreed) = crate::encoding::fixture::stored(&round(2));
    (directory, files, plan(), agreed)
}

fn loads(files: &EncodingFiles, damages: &DamageTracker, plan: &Plan, agreed: FileDigests) -> bool {
    load(files, damages, UID, &Format::Table(*plan), agreed, THREADS).expect("the disk works").is_some()
}

fn no_damage() -> DamageTracker {
    DamageTracker::new(Arc::new(|_| ()))
}

fn recorded_damage(damages: &DamageTracker) -> Option<DamagedPart> {
    damages.watch().borrow().get(&UID).copied()
}

#[test]
fn a_stored_round_is_loaded() {
    let (_directory, files, plan, agreed) = stored();
    let round = load(&files, &no_damage(), UID, &Format::Table(plan), agreed, THREADS)
        .expect("the disk works")
        .expect("it is stored");
    assert_eq!((round.encoding_digest(), round.hint_digest()), (agreed.encoding, agreed.hint));
    assert_eq!(round.encoding().len() as u64, plan.encoding_bytes());
    assert_eq!(round.hint().len() as u64, plan.hint_bytes());
}

#[test]
fn a_truncated_or_altered_encoding_is_set_aside_and_not_loaded() {
    for damage in [|bytes: &mut Vec<u8>| bytes.truncate(1000), |bytes: &mut Vec<u8>| bytes[1000] ^= 1] {
        let (directory, files, plan, agreed) = stored();
        let path = directory.path().join(agreed.encoding.to_string());
        let mut bytes = fs::read(&path).expect("it is there");
        damage(&mut bytes);
        fs::write(&path, &bytes).expect("written");
        let damages = no_damage();
        assert!(!loads(&files, &damages, &plan, agreed));
        assert!(!path.exists());
        assert_eq!(fs::read(path.with_extension("damaged")).expect("it is kept"), bytes);
        assert_eq!(recorded_damage(&damages), Some(DamagedPart::EncodingFile));
    }
}

#[test]
fn a_missing_or_altered_hint_is_computed_again() {
    let (directory, files, plan, agreed) = stored();
    let path = directory.path().join(agreed.hint.to_string());
    let whole = fs::read(&path).expect("it is there");
    let mut altered = whole.clone();
    altered[7] ^= 1;
    fs::write(&path, &altered).expect("written");
    let damages = no_damage();
    assert!(loads(&files, &damages, &plan, agreed));
    assert_eq!(fs::read(&path).expect("it is there again"), whole);
    assert_eq!(fs::read(path.with_extension("damaged")).expect("it is kept"), altered);
    assert_eq!(recorded_damage(&damages), Some(DamagedPart::HintFile));
    fs::remove_file(&path).expect("removed");
    assert!(loads(&files, &no_damage(), &plan, agreed));
    assert_eq!(fs::read(&path).expect("it is there again"), whole);
}

#[test]
fn a_round_that_is_not_stored_is_not_loaded() {
    let (_directory, files, plan, agreed) = stored();
    assert!(!loads(&files, &no_damage(), &plan, FileDigests { encoding: Digest([9; 32]), ..agreed }));
}
