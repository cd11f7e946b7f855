//! A recovery applies the entries that its survivor never saw committed, except for those that could destroy the last copy of a round.

use std::sync::Arc;

use prost011::Message as _;
use raft::prelude::{Entry, EntryType};

use super::{
    Node,
    commands::{append, commit, record, start, uid},
    settings,
};
use crate::{
    consensus::{
        Consensus,
        log::{encode_change, encode_command},
        membership::raft_change,
    },
    ids::{ClusterTime, LogIndex, MemberId, ProposalId},
    state::{self, Command, MemberAction, MembershipChange},
    storage::{Identity, Store},
};

fn entry_of(command: Command) -> Entry {
    Entry { data: encode_command(&state::Entry { time: ClusterTime(0), command }), ..Entry::default() }
}

fn removal_of(member: MemberId) -> Entry {
    let change = MembershipChange {
        time: ClusterTime(0),
        expected_conf_index: LogIndex(1),
        parts: vec![(member, MemberAction::Remove)],
    };
    let (data, context) = (raft_change(&change).encode_to_vec(), encode_change(ProposalId([1; 16]), &change));
    Entry { entry_type: EntryType::EntryConfChangeV2.into(), data, context, ..Entry::default() }
}

fn append_uncommitted(store: &Store, entries: Vec<Entry>) {
    let (last, term) = store.log().last();
    let entries: Vec<_> =
        (last.0 + 1..).zip(entries).map(|(index, entry)| Entry { index, term: term.0, ..entry }).collect();
    store.log().append(&entries, None).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn uncommitted_publications_and_deletions_take_effect_but_destroy_no_keys() {
    let mut node = Node::bootstrap(&Arc::default(), 1, settings());
    node.wait_to_lead().await;
    for command in [start(1), start(2), append(2, "ann", 10)] {
        node.consensus().propose(command).await.unwrap();
    }
    node.stop().await;
    let store = node.open();
    let commands = [
        append(1, "ann", 10),
        commit(1, "ann", 10),
        Command::DeleteRound { uid: uid(2) },
        Command::Shred { uid: uid(2) },
    ];
    append_uncommitted(&store, [removal_of(MemberId(1))].into_iter().chain(commands.map(entry_of)).collect());

    let new = store.begin_recovery().unwrap();
    assert_eq!(store.begin_recovery().unwrap(), new);
    Consensus::recover(&store, record(1), &settings()).unwrap();
    assert!(matches!(store.identity(), Identity::Member { cluster, removed: false, .. } if cluster == new));
    assert_eq!((store.has_round_key(uid(1)), store.has_round_key(uid(2))), (true, true));
    assert_eq!(store.pending_recovery().unwrap(), None);
    drop(store);

    node.start_again().await;
    node.wait_to_lead().await;
    let consensus = node.consensus();
    let chunks = consensus.state().live_round(uid(1)).unwrap().published_chunks();
    assert_eq!(consensus.chunks(chunks).map(Result::unwrap).count(), 1);
    assert!(consensus.state().live_round(uid(2)).is_none());
    node.stop().await;
}
