//! A model of one round of two workers, as docs/reference/api.md promises it, and the check of a history against it.
//!
//! Nodes seal a complete round, and make a sealed one Ready, when they please. The model takes these steps when an answer
//! first shows them.

use std::{collections::BTreeMap, rc::Rc, time::Duration};

use silhouette_client::Reason;
use todc_utils::{Action, History, Specification, WGLChecker};

/// The value that each worker has published.
pub(super) type Values = [Option<u8>; 2];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub(super) enum Phase {
    #[default]
    Open,
    Sealed,
    Ready,
}

/// The options in which the starts of a round differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub(super) struct Spec {
    pub(super) max_pairs: Option<u64>,
    pub(super) plain: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Change {
    Start(Spec),
    Publish { worker: usize, value: u8 },
    Seal,
    Delete,
}

/// The final answer to a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Done,
    /// The worker had published this value before.
    Already,
    /// The node has not compared the pairs. That is never right, since these rounds keep receipts.
    Unchecked,
    Refused(Reason),
}

/// What an answer shows of the round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum View {
    NotFound,
    Round {
        uid: u128,
        spec: Spec,
        phase: Phase,
        published: u32,
    },
    NotReady,
    /// A lookup. It may be stale: a node serves a Ready round until it learns that the round was deleted.
    Values(Values),
    /// The description of a Ready round that comes with its download. It may be stale in the same way.
    Download {
        uid: u128,
        spec: Spec,
        published: u32,
    },
    /// The round that has accepted a publication by its id.
    Uid(u128),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Answered(Change, Answer),
    /// A change whose outcome is unknown. It may take effect at any time after its start, or never.
    Lost(Change),
    Saw(View),
    /// A final refusal that no state of a round explains.
    Unexpected(Option<Reason>),
    /// Follows all answers. Lost changes that never took effect are ordered behind it.
    End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
enum Life {
    #[default]
    NotStarted,
    Live,
    Deleted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
struct Round {
    life: Life,
    /// Known once an answer has shown it.
    uid: Option<u128>,
    spec: Spec,
    /// The latest phase that it is known to have reached.
    phase: Phase,
    values: Values,
    is_history_over: bool,
}

impl Round {
    /// Makes a change, and returns its answer.
    fn change(&mut self, change: Change) -> Answer {
        let refusal = match (change, self.life) {
            (Change::Start(spec), Life::NotStarted) => {
                (self.life, self.spec) = (Life::Live, spec);
                None
            }
            (Change::Start(spec), Life::Live) => (spec != self.spec).then_some(Reason::RoundSpecDiffers),
            (Change::Start(_), Life::Deleted) => Some(Reason::RoundIdRetired),
            (Change::Delete, Life::Live | Life::Deleted) => {
                self.life = Life::Deleted;
                None
            }
            (_, Life::NotStarted | Life::Deleted) => Some(Reason::RoundNotFound),
            (Change::Seal, Life::Live) => {
                self.phase = self.phase.max(Phase::Sealed);
                None
            }
            (Change::Publish { worker, value }, Life::Live) => match self.values[worker] {
                Some(published) if published == value => return Answer::Already,
                Some(_) => Some(Reason::PublicationDiffers),
                None if self.phase > Phase::Open => Some(Reason::RoundClosed),
                None => {
                    self.values[worker] = Some(value);
                    None
                }
            },
        };
        refusal.map_or(Answer::Done, Answer::Refused)
    }

    /// Moves on to a phase; `false` if it cannot be in that phase now.
    fn reach(&mut self, phase: Phase) -> bool {
        let is_closing = self.phase > Phase::Open || self.values.iter().all(Option::is_some);
        let is_possible = phase == self.phase || (phase > self.phase && is_closing);
        self.phase = phase;
        is_possible
    }

    fn shows(&mut self, view: View) -> bool {
        let is_live = self.life == Life::Live;
        match view {
            View::NotFound => !is_live,
            View::NotReady => is_live && self.phase < Phase::Ready,
            View::Values(values) => values == self.values && self.reach(Phase::Ready),
            View::Round { uid, spec, phase, published } => {
                is_live && self.matches(uid, spec, published) && self.reach(phase)
            }
            View::Download { uid, spec, published } => self.matches(uid, spec, published) && self.reach(Phase::Ready),
            View::Uid(uid) => is_live && *self.uid.get_or_insert(uid) == uid,
        }
    }

    fn matches(&mut self, uid: u128, spec: Spec, published: u32) -> bool {
        let own = (*self.uid.get_or_insert(uid), self.spec, self.values.iter().flatten().count());
        own == (uid, spec, published as usize)
    }

    /// Carries out an operation; `false` if it cannot come next.
    fn allows(&mut self, operation: Operation) -> bool {
        let is_live = self.life == Life::Live;
        match operation {
            // Another upload of the same worker has come between.
            Operation::Answered(
                Change::Publish { worker, .. },
                Answer::Refused(Reason::UploadSuperseded | Reason::ChunkGap),
            ) => is_live && self.values[worker].is_none() && self.phase == Phase::Open,
            Operation::Answered(change, answer) => self.change(change) == answer,
            Operation::Lost(change) => {
                let before = *self;
                self.change(change);
                // Where it changes nothing, it might as well come last. That saves the checker from trying every place.
                self.is_history_over || *self != before
            }
            Operation::Saw(view) => self.shows(view),
            Operation::Unexpected(_) => false,
            Operation::End => {
                self.is_history_over = true;
                true
            }
        }
    }
}

/// An operation, by its place among all operations in the order of their starts.
#[derive(Debug, Clone)]
struct Step {
    /// Each with its start and its end.
    operations: Rc<[(Duration, Duration, Operation)]>,
    place: usize,
}

impl Specification for Round {
    /// With a flag for each place: whether its operation has been carried out.
    type State = (Self, Vec<bool>);
    type Operation = Step;

    fn init() -> Self::State {
        Default::default()
    }

    /// A round never returns to an earlier state. So an operation that may come next and would change nothing loses
    /// nothing by going first, and orders that postpone it are ruled out. Otherwise the checker would try every subset of
    /// the dozens of reads that a paused node answers at once.
    fn apply(Step { operations, place }: &Step, (round, done): &Self::State) -> (bool, Self::State) {
        let after = |place: usize| {
            let mut after = *round;
            after.allows(operations[place].2).then_some(after)
        };
        let Some(next) = after(*place) else { return (false, Self::init()) };
        let mut done = done.clone();
        done.resize(operations.len(), false);
        // An operation may come next unless another that is still to come has ended before its start.
        let mut first_end = Duration::MAX;
        let mut candidates = (0..operations.len()).filter(|&other| !done[other]).take_while(|&other| {
            let (begun, ended, _) = operations[other];
            first_end = first_end.min(ended);
            begun <= first_end
        });
        let first = candidates.find(|&other| after(other) == Some(*round));
        done[*place] = true;
        (first.is_none_or(|first| first == *place), (next, done))
    }
}

/// Whether the operations, each with its start and its end, have an order that respects these times and the model.
pub(super) fn is_linearizable(operations: impl IntoIterator<Item = (Duration, Duration, Operation)>) -> bool {
    let end = Duration::MAX / 2;
    let (mut timed, mut lost) = (vec![(end, end, Operation::End)], BTreeMap::new());
    for (begun, ended, operation) in operations {
        match operation {
            // A change takes effect at most once, so the earliest of equal ones stands for all.
            Operation::Lost(change) => {
                let first = lost.entry(change).or_insert(begun);
                *first = begun.min(*first);
            }
            _ => timed.push((begun, ended, operation)),
        }
    }
    timed.extend(lost.into_iter().map(|(change, begun)| (begun, Duration::MAX, Operation::Lost(change))));
    timed.sort_by_key(|(begun, ..)| *begun);
    let operations: Rc<[_]> = timed.as_slice().into();
    // The checker wants the calls of a process one after another, so each call is a process.
    let mut actions = Vec::new();
    for (place, (begun, ended, _)) in timed.into_iter().enumerate() {
        let step = Step { operations: Rc::clone(&operations), place };
        actions.extend([(begun, place, Action::Call(step.clone())), (ended, place, Action::Response(step))]);
    }
    actions.sort_by_key(|(time, _, action)| (*time, matches!(action, Action::Response(_))));
    let actions = actions.into_iter().map(|(_, process, action)| (process, action));
    WGLChecker::<Round>::is_linearizable(History::from_actions(actions.collect()))
}

#[cfg(test)]
mod tests {
    use super::{
        Operation::{Answered, Lost, Saw},
        *,
    };

    const SPEC: Spec = Spec { max_pairs: Some(2), plain: false };
    const START: Operation = Answered(Change::Start(SPEC), Answer::Done);
    const PUBLISH: Change = Change::Publish { worker: 0, value: 7 };

    fn round(phase: Phase, published: u32) -> Operation {
        Saw(View::Round { uid: 1, spec: SPEC, phase, published })
    }

    fn at(begun: u64, ended: u64, operation: Operation) -> (Duration, Duration, Operation) {
        (Duration::from_secs(begun), Duration::from_secs(ended), operation)
    }

    fn in_sequence(operations: &[Operation]) -> bool {
        is_linearizable((0..).zip(operations).map(|(number, operation)| at(2 * number, 2 * number + 1, *operation)))
    }

    #[test]
    fn a_refusal_must_not_ignore_an_acknowledged_start() {
        let refused = Answered(PUBLISH, Answer::Refused(Reason::RoundNotFound));
        assert!(!in_sequence(&[START, refused]));
        assert!(is_linearizable([at(0, 2, START), at(1, 3, refused)]));
    }

    #[test]
    fn a_read_must_not_miss_an_acknowledged_publication() {
        assert!(!in_sequence(&[START, Answered(PUBLISH, Answer::Done), round(Phase::Open, 0)]));
        assert!(in_sequence(&[START, Answered(PUBLISH, Answer::Done), round(Phase::Open, 1)]));
    }

    #[test]
    fn a_lost_change_may_take_effect_late_or_never_but_is_not_undone() {
        let (before, after) = (round(Phase::Open, 0), round(Phase::Open, 1));
        assert!(in_sequence(&[START, Lost(PUBLISH), before, before]));
        assert!(in_sequence(&[START, Lost(PUBLISH), before, after]));
        assert!(!in_sequence(&[START, Lost(PUBLISH), after, before]));
        assert!(!in_sequence(&[START, after, Lost(PUBLISH)]));
    }

    #[test]
    fn a_round_closes_only_for_a_reason_and_never_opens_again() {
        let seal = Answered(Change::Seal, Answer::Done);
        assert!(!in_sequence(&[START, round(Phase::Sealed, 0)]));
        assert!(in_sequence(&[START, seal, round(Phase::Sealed, 0), round(Phase::Ready, 0)]));
        assert!(!in_sequence(&[START, seal, round(Phase::Ready, 0), Saw(View::NotReady)]));
        assert!(!in_sequence(&[START, seal, Answered(PUBLISH, Answer::Done)]));
    }

    #[test]
    fn many_reads_at_once_are_judged_without_trying_every_subset() {
        let reads = (0..60).map(|read| at(2, 9, round(Phase::Open, read % 2)));
        let history: Vec<_> =
            [at(0, 1, START), at(2, 9, Answered(PUBLISH, Answer::Done))].into_iter().chain(reads).collect();
        assert!(is_linearizable(history.clone()));
        assert!(!is_linearizable(history.into_iter().chain([at(10, 11, round(Phase::Open, 0))])));
    }

    #[test]
    fn a_round_keeps_its_uid_and_never_becomes_plain() {
        let plain = Spec { plain: true, ..SPEC };
        assert!(in_sequence(&[START, Answered(Change::Start(plain), Answer::Refused(Reason::RoundSpecDiffers))]));
        assert!(!in_sequence(&[START, Answered(Change::Start(plain), Answer::Done)]));
        assert!(!in_sequence(&[START, Saw(View::Round { uid: 1, spec: plain, phase: Phase::Open, published: 0 })]));
        assert!(in_sequence(&[START, Saw(View::Uid(1)), round(Phase::Open, 0)]));
        assert!(!in_sequence(&[START, Saw(View::Uid(2)), round(Phase::Open, 0)]));
    }

    #[test]
    fn a_download_describes_a_closed_round_with_all_its_publications() {
        let [publish, seal, delete] =
            [PUBLISH, Change::Seal, Change::Delete].map(|change| Answered(change, Answer::Done));
        let download = |published| Saw(View::Download { uid: 1, spec: SPEC, published });
        assert!(in_sequence(&[START, publish, seal, download(1), delete, download(1)]));
        assert!(!in_sequence(&[START, publish, download(1)]));
        assert!(!in_sequence(&[START, publish, seal, download(0)]));
        assert!(!in_sequence(&[START, publish, seal, download(1), Saw(View::NotReady)]));
    }

    #[test]
    fn a_lookup_may_outlast_a_deletion_but_has_the_published_values() {
        let changes = [PUBLISH, Change::Seal, Change::Delete].map(|change| Answered(change, Answer::Done));
        let finds = |values| in_sequence(&[&[START][..], &changes, &[Saw(View::Values(values))]].concat());
        assert!(finds([Some(7), None]) && !finds([Some(8), None]) && !finds([None, None]));
    }
}
