//! Waits for the other workers, until the run's deadline.

use std::sync::Arc;

use silhouette_client::{Round, RoundUid};
use tokio::time::timeout;

use super::{Progress, Run};
use crate::exchange::ExchangeError;

impl Run {
    /// Waits until a round is Ready, and reports its progress under this name. The caller says whether it will
    /// download the round.
    pub(super) async fn wait(&self, uid: RoundUid, name: &str, downloads: bool) -> Result<Round, ExchangeError> {
        let mut last = None;
        let mut observe = |round: &Round| {
            let (published, workers) = (round.workers_published, round.workers_expected);
            // A round changes in other ways, too.
            if last.replace(published) != Some(published) {
                (self.observe)(&Progress { round: name.to_owned(), published, workers });
            }
        };
        let names = || Arc::clone(&self.state.lock().names);
        let wait = || {
            let begun = self.state.lock().latest_wait.take_if(|(round, _)| *round == uid);
            let wait = begun.map_or_else(|| self.reader().wait(uid), |(_, wait)| wait);
            let wait = if downloads { wait } else { wait.without_download() };
            wait.expecting(names()).on_long_wait(&*self.remind)
        };
        if let Some(deadline) = self.deadline {
            let left = deadline.saturating_sub(self.state.lock().begun.elapsed());
            if let Ok(ready) = timeout(left, wait().on_progress(&mut observe)).await {
                return Ok(ready?);
            }
            // A round that lacks no worker is only being encoded, which the deadline does not interrupt.
            let round = self.client.listing_only(None).get_round(uid).await?;
            if let Some(missing) = round.describe_missing_workers(&names()) {
                return Err(ExchangeError::Deadline { round: round.id, after: deadline, missing });
            }
        }
        Ok(wait().on_progress(&mut observe).await?)
    }
}
