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

/// Sends the reports in `due`, in their order. Many are under way at once, because the leader holds back those that are not
/// urgent.
pub(super) async fn report<Sent>(send: impl Fn(Command) -> Sent, mut due: watch::Receiver<Vec<Command>>)
where
    Sent: Future<Output = Result<(), Status>>,
{
    // The reports that are under way or in their pause, in encoded form.
    let mut recent = HashSet::new();
    let (mut deliveries, mut pauses) = (FuturesUnordered::new(), FuturesUnordered::new());
    loop {
        for report in due.borrow_and_update().iter() {
            if deliveries.len() == MAX_IN_FLIGHT {
                break;
            }
            let encoded = rmp_serde::to_vec(report).unwrap_or_default();
            if recent.insert(encoded.clone()) {
                deliveries.push(send(report.clone()).map(|outcome| (encoded, outcome)));
            }
        }
        tokio::select! {
            changed = due.changed() => {
                if changed.is_err() {
                    return;
                }
            }
            Some(delivered) = deliveries.next() => pauses.push(pause(delivered)),
            Some(ended) = pauses.next() => {
                recent.remove(&ended);
            }
        }
        // Many may end together, and one pass is enough for all of them.
        while let Some(Some(delivered)) = deliveries.next().now_or_never() {
            pauses.push(pause(delivered));
        }
        while let Some(Some(ended)) = pauses.next().now_or_never() {
            recent.remove(&ended);
        }
    }
}

/// Returns a report when it may be sent again.
async fn pause((report, outcome): (Vec<u8>, Result<(), Status>)) -> Vec<u8> {
    let outcome = outcome.inspect_err(|status| tracing::debug!(%status, "could not deliver a report"));
    sleep(if outcome.is_ok() { REPEAT_PAUSE } else { RETRY_PAUSE }).await;
    report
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
        let send = |_| {
            sent.set(sent.get() + 1);
            async {
                answers.acquire().await.expect("it is open").forget();
                Ok(())
            }
        };
        let mut reporting = pin!(unconstrained(report(send, reports)));
        assert_eq!((reporting.as_mut().now_or_never(), sent.get()), (None, 64));
        answers.add_permits(10);
        assert_eq!((reporting.as_mut().now_or_never(), sent.get()), (None, 74));
    }
}
