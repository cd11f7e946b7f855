//! Wakes the watches of the rounds that have changed. Each worker watches its round, so waking all watches for every entry would
//! cost the square of the number of rounds under way.

use std::array;

use tokio::sync::watch;

use crate::ids::RoundUid;

/// Rounds whose random uids begin with the same byte share their signals. So no signal ever has to be created or removed, and
/// a watch is only rarely woken for another round.
pub(super) struct RoundSignals(Box<[Signals; 256]>);

#[derive(Default)]
struct Signals {
    any_change: watch::Sender<()>,
    milestone: watch::Sender<()>,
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
        let Signals { any_change, milestone } = self.of(uid);
        RoundChanges { any: any_change.subscribe(), milestones: milestone.subscribe() }
    }

    /// Signals a change of a worker's publication.
    pub(super) fn publication(&self, uid: RoundUid) {
        self.of(uid).any_change.send_replace(());
    }

    /// Signals any other change of a round.
    pub(super) fn milestone(&self, uid: RoundUid) {
        self.of(uid).send();
    }

    /// Signals something that concerns every watch.
    pub(super) fn all(&self) {
        self.0.iter().for_each(Signals::send);
    }

    fn of(&self, uid: RoundUid) -> &Signals {
        &self.0[usize::from(uid.0[0])]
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
