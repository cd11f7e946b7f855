//! Sends this member's reports to the leader until the state has them.

use std::{collections::HashSet, time::Duration};

use futures::{FutureExt as _, StreamExt as _, stream::FuturesUnordered};
use tokio::{sync::watch, time::sleep};
use tonic::Status;

use crate::state::Command;

/// Pause after a report that could not be delivered: about the time that an election takes.
const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// Pause before a report is repeated that was applied but is still missing in the state. This happens if it was sent
/// before this member was in the configuration.
const REPEAT_PAUSE: Duration = Duration::from_secs(2);
/// Maximum number of reports under way. A new member has two for each round that the cluster keeps.
const MAX_IN_FLIGHT: usize = 64;

/// Sends the reports in `due`, in their order, and those that become due together in one batch. Several batches are under way at once,
/// because the leader holds back reports that are not urgent.
pub(super) async fn report<Sent>(send: impl Fn(Vec<Command>) -> Sent, mut due: watch::Receiver<Vec<Command>>)
where
    Sent: Future<Output = Result<(), Status>>,
{
    // The reports that are under way or in their pause, in encoded form.
    let (mut recent, mut in_flight) = (HashSet::new(), 0);
    let (mut deliveries, mut pauses) = (FuturesUnordered::new(), FuturesUnordered::new());
    loop {
        let unless_recent = |report: &Command| {
            let encoded = rmp_serde::to_vec(report).unwrap_or_default();
            recent.insert(encoded.clone()).then(|| (report.clone(), encoded))
        };
        let (batch, encoded): (Vec<_>, Vec<_>) =
            due.borrow_and_update().iter().filter_map(unless_recent).take(MAX_IN_FLIGHT - in_flight).unzip();
        if !batch.is_empty() {
            in_flight += batch.len();
            deliveries.push(send(batch).map(|outcome| (encoded, outcome)));
        }
        tokio::select! {
            changed = due.changed() => {
                if changed.is_err() {
                    return;
                }
            }
            Some((delivered, outcome)) = deliveries.next() => {
                in_flight -= delivered.len();
                pauses.push(pause(outcome).map(|()| delivered));
            }
            Some(ended) = pauses.next() => {
                for report in &ended {
                    recent.remove(report);
                }
            }
        }
    }
}

/// Returns when the reports of a batch with this outcome may be sent again.
async fn pause(outcome: Result<(), Status>) {
    let outcome = outcome.inspect_err(|status| tracing::debug!(%status, "could not deliver a report"));
    sleep(if outcome.is_ok() { REPEAT_PAUSE } else { RETRY_PAUSE }).await;
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, pin::pin};

    use tokio::{sync::Semaphore, task::unconstrained};

    use super::*;
    use crate::ids::{MemberId, RoundUid};

    #[tokio::test]
    async fn further_reports_wait_until_earlier_ones_are_answered() {
        let held = |round| Command::ReportHeld { uid: RoundUid([round; 16]), member: MemberId(1) };
        let (_due, reports) = watch::channel((0..200).map(held).collect());
        let (sent, answers) = (Cell::new(0), Semaphore::new(0));
        let send = |batch: Vec<_>| {
            sent.set(sent.get() + batch.len());
            async {
                answers.acquire().await.expect("it is open").forget();
                Ok(())
            }
        };
        let mut reporting = pin!(unconstrained(report(send, reports)));
        assert_eq!((reporting.as_mut().now_or_never(), sent.get()), (None, 64));
        answers.add_permits(1);
        assert_eq!((reporting.as_mut().now_or_never(), sent.get()), (None, 128));
    }
}
