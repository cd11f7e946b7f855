//! Checks that a cluster works again once its faults have ended. These calls are recorded too, so the model judges their
//! answers.

use anyhow::{Result, bail, ensure};
use futures::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream};
use silhouette_harness::waiting::eventually;

use super::{
    calls::{Request, WORKERS},
    clients::Clients,
    model::{Phase, View},
};

/// Few enough that each call ends within its time limit on a busy machine.
const ROUNDS_AT_ONCE: usize = 4;

/// Every round that is not deleted must become Ready once its workers have published, and every node must serve it. Then
/// it is deleted, and every node must refuse it. That goes for the rounds of the schedule, and for two new ones, of
/// which one is plain.
pub(super) async fn check(clients: &Clients, nodes: usize) -> Result<()> {
    clients.add_round();
    let rounds = stream::iter(0..=clients.add_round()).map(async |round| {
        let writer = round % nodes;
        close(clients, writer, round).await?;
        all_nodes_follow(clients, nodes, round).await?;
        eventually(&format!("round {round} is deleted"), async || {
            clients.call(writer, round, Request::Delete).await;
            let state = clients.call(writer, round, Request::Get).await;
            ensure!(state == Some(View::NotFound), "it is {state:?}");
            Ok(())
        })
        .await?;
        all_nodes_follow(clients, nodes, round).await
    });
    rounds.buffer_unordered(ROUNDS_AT_ONCE).try_collect().await
}

/// Publishes until the round is complete, sealed or deleted.
async fn close(clients: &Clients, node: usize, round: usize) -> Result<()> {
    eventually(&format!("round {round} accepts its publications"), async || {
        // The read comes first, since a publication could put back what a fault has lost.
        let state = clients.call(node, round, Request::Get).await;
        let is_closed = match state {
            Some(View::Round { phase, published, .. }) => phase > Phase::Open || published as usize == WORKERS.len(),
            Some(_) => clients.knows_uid(round),
            None => bail!("node{} does not answer", node + 1),
        };
        if !is_closed {
            // A step names a spec, which may not be the round's.
            let request = if clients.knows_uid(round) { Request::PublishBatch } else { Request::StartAndPublish };
            clients.call(node, round, request).await;
            bail!("it is {state:?}");
        }
        Ok(())
    })
    .await
}

async fn all_nodes_follow(clients: &Clients, nodes: usize, round: usize) -> Result<()> {
    let follows = async |node: usize| {
        let what = format!("node{} serves round {round}, or refuses it if it is deleted", node + 1);
        eventually(&what, async || {
            // Each attempt reads the state again, since an unanswered deletion may take effect at any time.
            let state = clients.call(node, round, Request::Get).await;
            for request in [Request::WaitAndDownload, Request::Lookup] {
                let found = clients.call(node, round, request).await;
                ensure!(is_settled(state, found), "the round is {state:?}, and {request:?} shows {found:?}");
            }
            Ok(())
        })
        .await
    };
    try_join_all((0..nodes).map(follows)).await.map(drop)
}

/// Whether a closed round has reached its last state, and a reader finds it so. `None` stands for no answer.
fn is_settled(state: Option<View>, found: Option<View>) -> bool {
    matches!(
        (state, found),
        (Some(View::Round { phase: Phase::Ready, .. }), Some(View::Values(_) | View::Download { .. }))
            | (Some(View::NotFound), Some(View::NotFound))
    )
}

#[cfg(test)]
mod tests {
    use super::{super::model::Spec, *};

    #[test]
    fn a_ready_round_must_be_served_and_a_deleted_one_refused() {
        let round = |phase| Some(View::Round { uid: 1, spec: Spec::default(), phase, published: 2 });
        let answers = [None, Some(View::NotReady), Some(View::Values([Some(0); 2])), Some(View::NotFound)];
        let accepted = |state| answers.map(|found| is_settled(state, found));
        assert_eq!(accepted(round(Phase::Ready)), [false, false, true, false]);
        assert_eq!(accepted(Some(View::NotFound)), [false, false, false, true]);
        assert_eq!([None, round(Phase::Open), round(Phase::Sealed)].map(accepted), [[false; 4]; 3]);
    }
}
