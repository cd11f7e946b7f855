//! Wakes the watches of the rounds and runs that have changed. Each worker watches its round, so waking all watches for every entry would
//! cost the square of the number of rounds under way.

use std::array;

use tokio::sync::watch;

use crate::ids::{RoundUid, RunUid};

/// Rounds whose random uids begin with the same byte share their signals. So no signal ever has to be created or removed, and
/// a watch is only rarely woken for another round.
pub(super) struct RoundSignals(Box<[Signals; 256]>);

#[derive(Default)]
struct Signals {
    any_change: watch::Sender<()>,
    milestone: watch::Sender<()>,
    run: watch::Sender<()>,
}

/// Signals that a round may have changed. Their receiver has to look at the state.
pub(crate) struct RoundChanges {
    /// Follows every change.
    pub(crate) any: watch::Receiver<()>,
    /// Follows every change of the phase, and a few others. It leaves out publications, of which there may be thousands.
    pub(crate) milestones: watch::Receiver<()>,
}

impl Default for RoundSignals {
    fn default() -> Self {
        Self(Box::new(array::from_fn(|_| Signals::default())))
    }
}

impl RoundSignals {
    pub(super) fn subscribe(&self, uid: RoundUid) -> RoundChanges {
        let Signals { any_change, milestone, .. } = self.of(uid.0);
        RoundChanges { any: any_change.subscribe(), milestones: milestone.subscribe() }
    }

    pub(super) fn subscribe_to_run(&self, uid: RunUid) -> watch::Receiver<()> {
        self.of(uid.0).run.subscribe()
    }

    /// Signals a change of a run.
    pub(super) fn run(&self, uid: RunUid) {
        self.of(uid.0).run.send_replace(());
    }

    /// Signals a change of a worker's publication.
    pub(super) fn publication(&self, uid: RoundUid) {
        self.of(uid.0).any_change.send_replace(());
    }

    /// Signals any other change of a round.
    pub(super) fn milestone(&self, uid: RoundUid) {
        self.of(uid.0).send();
    }

    /// Signals something that concerns every watch.
    pub(super) fn all(&self) {
        for signals in &self.0 {
            signals.send();
            signals.run.send_replace(());
        }
    }

    fn of(&self, uid: [u8; 16]) -> &Signals {
        &self.0[usize::from(uid[0])]
    }
}

impl Signals {
    fn send(&self) {
        self.any_change.send_replace(());
        self.milestone.send_replace(());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watch_is_woken_only_by_what_concerns_its_round() {
        let (signals, own, other) = (RoundSignals::default(), RoundUid([1; 16]), RoundUid([2; 16]));
        let woken_by = |signal: &dyn Fn()| {
            let RoundChanges { any, milestones } = signals.subscribe(own);
            signal();
            [any, milestones].map(|receiver| receiver.has_changed().expect("the signals exist"))
        };
        assert_eq!(woken_by(&|| signals.publication(other)), [false, false]);
        assert_eq!(woken_by(&|| signals.milestone(other)), [false, false]);
        assert_eq!(woken_by(&|| signals.publication(own)), [true, false]);
        assert_eq!(woken_by(&|| signals.milestone(own)), [true, true]);
        assert_eq!(woken_by(&|| signals.all()), [true, true]);
    }
}
