//! Members against a naive model of a series, under random manifests and deletions.

use fastrand::Rng;
use silhouette_server::state::Command;

use super::{attachment, deletion, with_rounds};
use crate::machine::{limits, uid};

/// The live rounds of a series, by their numbers.
struct Model {
    live: Vec<u8>,
    /// A stack whose top is in service. Each list ends with the round that has its manifest.
    lists: Vec<Vec<u8>>,
}

impl Model {
    fn in_service(&self) -> Option<u8> {
        self.lists.last()?.last().copied()
    }

    fn list_with(&self, n: u8) -> Option<&Vec<u8>> {
        self.lists.iter().find(|list| list.contains(&n))
    }

    /// Returns whether the manifest is accepted.
    fn attach(&mut self, n: u8, replaces: Option<u8>, parts: &[u8]) -> bool {
        let list = [parts, &[n]].concat();
        let are_free = list.iter().all(|round| self.live.contains(round) && self.list_with(*round).is_none());
        let is_next = replaces == self.in_service() && replaces < Some(n);
        if are_free && is_next && parts.iter().all(|part| *part < n) {
            self.lists.push(list.clone());
        }
        self.lists.contains(&list)
    }

    /// Returns whether the deletion is accepted.
    fn delete(&mut self, n: u8, unless_in_service: bool, if_kept: Option<u8>) -> bool {
        let list = self.list_with(n).cloned().unwrap_or_else(|| vec![n]);
        let is_spared = unless_in_service && self.lists.last() == Some(&list);
        if is_spared || if_kept.is_some_and(|kept| !self.live.contains(&kept) || list.contains(&kept)) {
            return false;
        }
        self.live.retain(|round| !list.contains(round));
        self.lists.retain(|other| *other != list);
        true
    }
}

#[test]
fn members_agree_with_a_model_however_publishers_and_rollbacks_interleave() {
    let (rounds, mut in_parts, mut spared) = (u8::try_from(limits().max_rounds).unwrap(), 0, 0);
    for seed in 0..40 {
        let (mut random, mut machines) = (Rng::with_seed(seed), [with_rounds(rounds), with_rounds(rounds)]);
        let mut model = Model { live: (1..=rounds).collect(), lists: Vec::new() };
        while let Some(&n) = random.choice(&model.live) {
            let (command, is_accepted) = match random.u8(..8) {
                0 => (Command::DeleteRound { uid: uid(n) }, model.delete(n, false, None)),
                1 | 2 => {
                    let (unless_in_service, if_kept) = (random.bool(), random.bool().then(|| random.u8(1..=rounds)));
                    let is_accepted = model.delete(n, unless_in_service, if_kept);
                    spared += u32::from(!is_accepted);
                    (deletion(n, unless_in_service, if_kept), is_accepted)
                }
                _ => {
                    let replaces = if random.u8(..4) > 0 { model.in_service() } else { Some(random.u8(1..=rounds)) };
                    let parts: Vec<_> = (n.saturating_sub(2)..=n + 1).filter(|_| random.u8(..4) == 0).collect();
                    let is_accepted = model.attach(n, replaces, &parts);
                    in_parts += u32::from(is_accepted && !parts.is_empty());
                    (attachment(n, &[n], replaces, &parts), is_accepted)
                }
            };
            let [steady, interrupted] = &mut machines;
            let applied = steady.apply_with_effects(command.clone());
            assert_eq!(applied.reply.is_ok(), is_accepted, "seed {seed}: {applied:?}");
            assert!(steady.live_rounds().map(|round| round.uid().0[0]).eq(model.live.clone()), "seed {seed}");
            assert_eq!(interrupted.apply_with_effects(command), applied, "seed {seed}");
            if random.bool() {
                interrupted.restart();
            } else {
                interrupted.replace_from_snapshot();
            }
            assert_eq!(interrupted.digest(), steady.digest(), "seed {seed}");
            assert_eq!(interrupted.reserved_memory_bytes(), steady.reserved_memory_bytes(), "seed {seed}");
        }
    }
    assert!(in_parts > 10 && spared > 10, "{in_parts} lists in parts and {spared} refused deletions are too few");
}
