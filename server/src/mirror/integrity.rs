//! Hashes a mirror's copies again from time to time. One flipped bit in a matrix would spoil every answer.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use tokio::{select, time::sleep};

use super::{Mirror, log_dropped};
use crate::encoding::{LoadedRound, is_intact_in_memory};

/// How soon a check lets go of a round that the mirror has dropped. Another copy may count on its memory.
const RELEASE_INTERVAL: Duration = Duration::from_millis(100);

impl Mirror {
    /// Drops each round that has changed in memory. It is copied again after the next confirmation.
    pub(super) async fn keep_checking_memory(&self) {
        loop {
            sleep(self.settings.configuration.encoding.rehash_interval).await;
            let held: Vec<_> = self.catalogue.borrow().held_parts().map(Arc::downgrade).collect();
            for part in held.iter().filter_map(Weak::upgrade) {
                if self.is_damaged(&part).await {
                    let uid = part.uid();
                    tracing::error!(%uid, "a round has changed in memory; check this machine's RAM");
                    log_dropped(
                        self.change_quietly(|catalogue| catalogue.drop_damaged(uid)),
                        "it must be copied again",
                    );
                }
            }
        }
    }

    async fn is_damaged(&self, part: &Arc<LoadedRound>) -> bool {
        let is_held = || self.catalogue.borrow().held_parts().any(|held| Arc::ptr_eq(held, part));
        let dropped = async {
            while is_held() {
                sleep(RELEASE_INTERVAL).await;
            }
        };
        select! {
            is_intact = is_intact_in_memory(part) => matches!(is_intact, Ok(false)),
            () = dropped => false,
        }
    }
}
