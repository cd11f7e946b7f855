//! Encodes and checks what members send each other. Raft's own messages use an older version of prost than the rest.

use bytes::Bytes;
use prost011::Message as _;
use raft::prelude::Message;
use silhouette_proto::v1::PeerHeader;

use crate::{
    error::ApiError,
    ids::{ClusterId, Digest, MemberId},
    state::{ChunkKey, Command, MemberState},
};

pub(crate) fn message_bytes(message: &Message) -> usize {
    message.encoded_len()
}

pub(crate) fn encode_message(message: &Message) -> Bytes {
    message.encode_to_vec().into()
}

/// Decodes the Raft messages of a batch.
pub(crate) fn decode_messages(batch: Vec<Bytes>) -> Result<Vec<Message>, ApiError> {
    let messages = batch.into_iter().map(Message::decode).collect::<Result<_, _>>();
    messages.map_err(|error| ApiError::Unreadable { why: format!("malformed Raft message: {error}") })
}

/// Encodes a report in the same way as a command in the log.
pub(crate) fn encode_report(report: &Command) -> Result<Bytes, rmp_serde::encode::Error> {
    rmp_serde::to_vec_named(report).map(Bytes::from)
}

/// Decodes the report that `sender` submits. A member may only report about itself.
pub(crate) fn decode_report(sender: MemberId, report: &[u8]) -> Result<Command, ApiError> {
    let report: Command = rmp_serde::from_slice(report)
        .map_err(|error| ApiError::Unreadable { why: format!("malformed report: {error}") })?;
    let subject = match &report {
        Command::ReportEncoding { member, .. }
        | Command::ReportHeld { member, .. }
        | Command::ReportLost { member, .. }
        | Command::ReportDestroyed { member, .. } => *member,
        Command::RegisterMember { record } => record.id,
        _ => return Err(ApiError::field("report", "the command is not a member's report")),
    };
    if subject == sender { Ok(report) } else { Err(ApiError::field("report", "a member may only report about itself")) }
}

/// Checks the header of a request to member `receiver` of `cluster`, and returns the sender. `state_of` returns a
/// member's place in the cluster's life. Unknown senders are accepted, because a joining member does not know the
/// others yet.
pub(crate) fn check(
    header: Option<&PeerHeader>,
    cluster: &ClusterId,
    receiver: MemberId,
    has_right_instances: impl FnOnce(&PeerHeader) -> bool,
    state_of: impl FnOnce(MemberId) -> Option<MemberState>,
) -> Result<MemberId, ApiError> {
    let header = header.ok_or_else(|| ApiError::field("header", "the header is missing"))?;
    if header.cluster_id != cluster.as_str() {
        return Err(ApiError::WrongCluster { ours: cluster.clone() });
    }
    if header.to_member != receiver.0 {
        return Err(ApiError::WrongMember { ours: receiver });
    }
    let sender = MemberId(header.from_member);
    if sender.0 == 0 || sender == receiver {
        return Err(ApiError::field("header.from_member", "from_member must be the id of another member"));
    }
    if header.from_instance.is_empty() {
        return Err(ApiError::ProgramTooOld { program: "member" });
    }
    // Before the sender's state, since a member that hears of its removal destroys its keys.
    if !has_right_instances(header) {
        return Err(ApiError::OtherFounding { ours: cluster.clone() });
    }
    match state_of(sender) {
        Some(MemberState::Removed) => Err(ApiError::Removed { member: sender }),
        Some(MemberState::Joining | MemberState::Learner | MemberState::Voter) | None => Ok(sender),
    }
}

/// The digest at the end of a snapshot's stream, computed by both sender and receiver.
///
/// ```text
/// state  = BLAKE3-derive-key("silhouette.dev v1 snapshot state", state)
/// chunks = BLAKE3-derive-key("silhouette.dev v1 snapshot chunks", (key || le64(len(pairs)) || pairs) of each chunk)
/// digest = BLAKE3-derive-key("silhouette.dev v1 snapshot", state || chunks)
/// ```
///
/// So it depends on the order of the chunks, but not on how the state was split into parts.
pub(crate) struct SnapshotDigest {
    state: blake3::Hasher,
    chunks: blake3::Hasher,
}

impl SnapshotDigest {
    pub(crate) fn new() -> Self {
        Self {
            state: blake3::Hasher::new_derive_key("silhouette.dev v1 snapshot state"),
            chunks: blake3::Hasher::new_derive_key("silhouette.dev v1 snapshot chunks"),
        }
    }

    /// Adds the next part of the state.
    pub(crate) fn update_state(&mut self, part: &[u8]) {
        self.state.update(part);
    }

    pub(crate) fn update_chunk(&mut self, key: &ChunkKey, pairs: &[u8]) {
        self.chunks.update(&key.to_bytes()).update(&(pairs.len() as u64).to_le_bytes()).update(pairs);
    }

    pub(crate) fn finish(self) -> Digest {
        let mut whole = blake3::Hasher::new_derive_key("silhouette.dev v1 snapshot");
        whole.update(self.state.finalize().as_bytes()).update(self.chunks.finalize().as_bytes());
        Digest(*whole.finalize().as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use raft::prelude::Entry;
    use silhouette_fuzz::{config, disturbed, within};

    use super::*;
    use crate::{
        error::Reason,
        ids::{RoundUid, UploadId},
    };

    const UID: RoundUid = RoundUid([7; 16]);

    /// Memory that decoding may allocate even for an empty input.
    const MEMORY_BYTES: usize = 4 << 10;

    #[test]
    fn a_report_about_its_sender_travels_unchanged() {
        let member = MemberId(3);
        for report in [Command::ReportHeld { uid: UID, member }, Command::ReportLost { uid: UID, member }] {
            let bytes = encode_report(&report).expect("commands encode");
            assert_eq!(decode_report(member, &bytes), Ok(report));
        }
    }

    #[test]
    fn a_report_about_another_member_is_refused() {
        let bytes = encode_report(&Command::ReportHeld { uid: UID, member: MemberId(3) }).expect("commands encode");
        assert!(decode_report(MemberId(2), &bytes).is_err());
    }

    #[test]
    fn a_command_that_is_not_a_report_is_refused() {
        let bytes = encode_report(&Command::DeleteRound { uid: UID }).expect("commands encode");
        assert!(decode_report(MemberId(2), &bytes).is_err());
        assert!(decode_report(MemberId(2), b"\xc1").is_err());
    }

    #[test]
    fn a_raft_message_travels_unchanged() {
        let message = Message { to: 2, from: 1, index: 9, ..Message::default() };
        assert_eq!(message_bytes(&message), encode_message(&message).len());
        assert_eq!(decode_messages(vec![encode_message(&message)]), Ok(vec![message]));
        assert!(decode_messages(vec![Bytes::from_static(b"\xff")]).is_err());
    }

    fn report() -> Vec<u8> {
        encode_report(&Command::ReportHeld { uid: UID, member: MemberId(3) }).expect("commands encode").to_vec()
    }

    fn append() -> Vec<u8> {
        let entries = vec![Entry { index: 9, data: vec![7; 100], ..Entry::default() }; 3];
        encode_message(&Message { to: 2, from: 1, index: 9, entries, ..Message::default() }).to_vec()
    }

    proptest! {
        #![proptest_config(config(5_000))]

        #[test]
        fn a_corrupted_report_is_refused_or_is_about_its_sender(bytes in disturbed(Just(report()))) {
            if let Ok(report) = within(MEMORY_BYTES + 10 * bytes.len(), || decode_report(MemberId(3), &bytes)) {
                let again = encode_report(&report).expect("commands encode");
                prop_assert_eq!(decode_report(MemberId(3), &again), Ok(report));
            }
        }

        #[test]
        fn a_corrupted_message_is_refused_or_survives_a_round_trip(bytes in disturbed(Just(append()))) {
            let bytes = Bytes::from(bytes);
            // An entry without content takes two bytes here, and fifty times as many in memory.
            let messages = within(MEMORY_BYTES + 200 * bytes.len(), || decode_messages(vec![bytes.clone()]));
            if let Ok(messages) = messages {
                let again = messages.iter().map(encode_message).collect();
                prop_assert_eq!(decode_messages(again), Ok(messages));
            }
        }
    }

    fn header(cluster: &str, from: u64, to: u64) -> PeerHeader {
        let from_instance = Bytes::from_static(&[2; 16]);
        PeerHeader {
            cluster_id: cluster.to_owned(),
            from_member: from,
            to_member: to,
            from_instance,
            ..PeerHeader::default()
        }
    }

    fn checked(header: Option<&PeerHeader>, sender: Option<MemberState>) -> Result<MemberId, Reason> {
        let cluster: ClusterId = "ours".parse().expect("a cluster id");
        check(header, &cluster, MemberId(1), |_| true, |_| sender).map_err(|error| error.reason())
    }

    #[test]
    fn a_known_or_unknown_sender_of_this_cluster_is_let_in() {
        for sender in [None, Some(MemberState::Joining), Some(MemberState::Voter)] {
            assert_eq!(checked(Some(&header("ours", 2, 1)), sender), Ok(MemberId(2)));
        }
    }

    #[test]
    fn another_cluster_another_receiver_and_a_removed_sender_are_refused() {
        let voter = Some(MemberState::Voter);
        assert_eq!(checked(Some(&header("theirs", 2, 1)), voter), Err(Reason::WrongCluster));
        assert_eq!(checked(Some(&header("ours", 2, 3)), voter), Err(Reason::WrongMember));
        assert_eq!(checked(Some(&header("ours", 2, 1)), Some(MemberState::Removed)), Err(Reason::Removed));
    }

    #[test]
    fn a_member_that_names_no_instance_is_refused_as_too_old() {
        let old = PeerHeader { from_instance: Bytes::new(), ..header("ours", 2, 1) };
        assert_eq!(checked(Some(&old), Some(MemberState::Voter)), Err(Reason::ClientTooOld));
    }

    #[test]
    fn a_request_without_a_sender_is_refused() {
        assert_eq!(checked(None, None), Err(Reason::InvalidRequest));
        assert_eq!(checked(Some(&header("ours", 0, 1)), None), Err(Reason::InvalidRequest));
        assert_eq!(checked(Some(&header("ours", 1, 1)), None), Err(Reason::InvalidRequest));
    }

    fn key(sequence: u64) -> ChunkKey {
        let worker = "worker".parse().expect("a worker name");
        ChunkKey::new(RoundUid([1; 16]), &worker, UploadId([2; 16]), sequence)
    }

    fn digest(parts: &[&[u8]], chunks: &[(ChunkKey, &[u8])]) -> Digest {
        let mut digest = SnapshotDigest::new();
        for part in parts {
            digest.update_state(part);
        }
        for (key, pairs) in chunks {
            digest.update_chunk(key, pairs);
        }
        digest.finish()
    }

    #[test]
    fn the_digest_does_not_depend_on_how_the_state_is_split() {
        let chunks = [(key(0), b"pairs".as_slice())];
        assert_eq!(digest(&[b"state"], &chunks), digest(&[b"st", b"ate"], &chunks));
    }

    #[test]
    fn every_byte_of_state_and_chunks_matters() {
        let whole = digest(&[b"state"], &[(key(0), b"a"), (key(1), b"b")]);
        assert_ne!(whole, digest(&[b"stat!"], &[(key(0), b"a"), (key(1), b"b")]));
        assert_ne!(whole, digest(&[b"state"], &[(key(0), b"a")]));
        assert_ne!(whole, digest(&[b"state"], &[(key(1), b"b"), (key(0), b"a")]));
        assert_ne!(whole, digest(&[b"state"], &[(key(0), b"a"), (key(2), b"b")]));
    }
}
