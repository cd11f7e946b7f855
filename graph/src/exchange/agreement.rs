//! What workers tell each other before anything is charged, and how they compare it.
//!
//! All of it is public. Every worker sees the same offers, so all reach the same verdict.

use std::{iter, mem};

use serde::{Deserialize, Serialize};

use super::ExchangeError;
use crate::{
    Epsilon, Partition, Vertices,
    privacy::{Attempt, Proposal},
};

/// The greatest size of an encoded offer.
pub(super) const OFFER_BYTES: u32 = 176;
/// Longer names of workers and algorithms are shortened, since offers have them only for messages.
const NAME_BYTES: usize = 36;
/// A share fits into an offer if it has this many steps at most, as it does when vertices are dealt out in turn.
const STEPS_IN_OFFER: usize = 2;

/// One worker's offer to take part in a computation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Offer {
    pub(super) worker: String,
    algorithm: String,
    epsilon: Epsilon,
    /// The digest of the algorithm's full name, and of each release's round, epsilon and width.
    releases: u64,
    /// The number of all vertices, and their digest.
    vertices: (u32, u64),
    /// The worker's own vertices, if they fit.
    pub(super) share: Option<Share>,
    /// The size of the encoded share otherwise.
    pub(super) share_bytes: u32,
    can_pay: bool,
    pub(super) queries: Option<u32>,
    /// A random number that identifies this ledger's offer.
    pub(super) nonce: u64,
    /// The agreement under which this worker has drawn its releases, if the cluster has lost that since.
    earlier: Option<u64>,
}

/// A worker's vertices, by their indices among all vertices: each step has a distance from one index to the next, and how
/// often it repeats. The first distance is the first index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Share(Vec<(u32, u32)>);

impl Share {
    pub(super) fn of(graph: &Partition) -> Self {
        let (mut steps, mut previous) = (Vec::new(), 0);
        for index in graph.vertices().iter().map(|&vertex| graph.index(vertex) as u32) {
            match steps.last_mut() {
                Some((distance, repeats)) if *distance == index - previous => *repeats += 1,
                _ => steps.push((index - previous, 1)),
            }
            previous = index;
        }
        Self(steps)
    }

    fn indices(&self) -> impl Iterator<Item = usize> {
        let distances = self.0.iter().flat_map(|&(distance, repeats)| iter::repeat_n(distance, repeats as usize));
        distances.scan(0, |index, distance| {
            *index += distance as usize;
            Some(*index)
        })
    }
}

impl Offer {
    pub(super) fn new(worker: &str, graph: &Partition, share: &Share, proposal: &Proposal) -> Self {
        let plan = &proposal.plan;
        let releases: Vec<_> = plan.releases.iter().map(|each| (&each.round, each.epsilon, each.width)).collect();
        let fits = share.0.len() <= STEPS_IN_OFFER;
        Self {
            worker: shortened(worker).to_owned(),
            algorithm: shortened(&plan.algorithm).to_owned(),
            epsilon: plan.epsilon,
            releases: short_digest(&(&plan.algorithm, releases)),
            vertices: (graph.all_vertices().len() as u32, short_digest(graph.vertex_set().digest().as_bytes())),
            share: fits.then(|| share.clone()),
            share_bytes: if fits { 0 } else { encoded(share).len() as u32 },
            can_pay: proposal.can_pay,
            queries: None,
            nonce: 0,
            earlier: None,
        }
    }

    /// The offer as it is made in this attempt.
    pub(super) fn in_attempt(&self, attempt: &Attempt) -> Self {
        Self { nonce: attempt.nonce, queries: attempt.queries, earlier: attempt.agreement, ..self.clone() }
    }

    /// Whether each vertex of this offer's graph is in exactly one share.
    pub(super) fn has_owners(&self, shares: &[Share]) -> bool {
        ownership(self.vertices.0 as usize, shares) == Ownership::Complete
    }
}

/// The end of a name, since names of workers usually differ there.
pub(super) fn shortened(name: &str) -> &str {
    &name[name.ceil_char_boundary(name.len().saturating_sub(NAME_BYTES))..]
}

/// `MessagePack`, which cannot fail for the types of this module.
pub(super) fn encoded(value: &impl Serialize) -> Vec<u8> {
    rmp_serde::to_vec(value).unwrap_or_default()
}

/// 64 bits are enough to notice mistakes.
pub(super) fn short_digest(value: &impl Serialize) -> u64 {
    u64::from_le_bytes(blake3::hash(&encoded(value)).as_bytes().as_chunks().0[0])
}

/// A digest that identifies the group of workers that made these offers.
pub(super) fn agreement_digest(offers: &[Offer]) -> u64 {
    let mut nonces: Vec<_> = offers.iter().map(|offer| offer.nonce).collect();
    nonces.sort_unstable();
    short_digest(&nonces)
}

/// Checks that all workers offer what this one does, and can pay for it.
pub(super) fn compare(run: &str, own: &Offer, offers: &[Offer]) -> Result<(), ExchangeError> {
    for other in offers {
        let vertices = |offer: &Offer| format!("{} vertices", offer.vertices.0);
        let (subject, ours, theirs) = if own.algorithm != other.algorithm {
            ("the algorithm", own.algorithm.clone(), other.algorithm.clone())
        } else if own.epsilon != other.epsilon {
            ("epsilon", own.epsilon.to_string(), other.epsilon.to_string())
        } else if own.vertices.0 != other.vertices.0 {
            ("the vertices", vertices(own), vertices(other))
        } else if own.vertices != other.vertices {
            ("the vertices", vertices(own), "as many, with other names".to_owned())
        } else if own.releases != other.releases {
            ("the number of releases, or on the run's earlier algorithms", "one plan".to_owned(), "another".to_owned())
        } else {
            continue;
        };
        return Err(ExchangeError::Disagreement { subject, own: ours, worker: other.worker.clone(), other: theirs });
    }
    if let Some(offer) = offers.iter().find(|offer| !offer.can_pay) {
        return Err(ExchangeError::CannotPay(offer.worker.clone()));
    }
    let agreement = agreement_digest(offers);
    if offers.iter().any(|offer| offer.earlier.is_some_and(|earlier| earlier != agreement)) {
        return Err(ExchangeError::RunReused(run.to_owned()));
    }
    Ok(())
}

/// Checks that each vertex is in exactly one share. There is one for each offer.
pub(super) fn check_owners(all: &Vertices, offers: &[Offer], shares: &[Share]) -> Result<(), ExchangeError> {
    let name = |index: usize| all.name(all.numbers()[index]).to_string();
    match ownership(all.numbers().len(), shares) {
        Ownership::Complete => Ok(()),
        Ownership::Missing { first, count } => Err(ExchangeError::NoOwner { vertex: name(first), count }),
        Ownership::Twice { index, workers } => {
            let workers = workers.map(|worker| offers[worker].worker.clone());
            Err(ExchangeError::TwoOwners { vertex: name(index), workers })
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Ownership {
    Complete,
    Missing { first: usize, count: usize },
    Twice { index: usize, workers: [usize; 2] },
}

fn ownership(vertices: usize, shares: &[Share]) -> Ownership {
    const NOBODY: u32 = u32::MAX;
    let mut owners = vec![NOBODY; vertices];
    for (worker, share) in shares.iter().enumerate() {
        for index in share.indices().take_while(|&index| index < vertices) {
            let earlier = mem::replace(&mut owners[index], worker as u32);
            if earlier != NOBODY {
                return Ownership::Twice { index, workers: [earlier as usize, worker] };
            }
        }
    }
    let count = owners.iter().filter(|&&owner| owner == NOBODY).count();
    owners
        .iter()
        .position(|&owner| owner == NOBODY)
        .map_or(Ownership::Complete, |first| Ownership::Missing { first, count })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_largest_offer_fits_its_round() {
        let (name, long) = ("x".repeat(NAME_BYTES), u64::MAX);
        let offer = Offer {
            worker: name.clone(),
            algorithm: name,
            epsilon: "999999.999999".parse().expect("an epsilon"),
            releases: long,
            vertices: (u32::MAX, long),
            share: Some(Share(vec![(u32::MAX, u32::MAX); STEPS_IN_OFFER])),
            share_bytes: 0,
            can_pay: true,
            queries: Some(u32::MAX),
            nonce: long,
            earlier: Some(long),
        };
        assert!(encoded(&offer).len() <= OFFER_BYTES as usize, "{}", encoded(&offer).len());
    }

    proptest! {
        #[test]
        fn a_share_has_the_indices_of_its_vertices(own in prop::collection::btree_set(0_usize..40, 0..40)) {
            let all: Vec<_> = (0..40).map(|index| index * index).collect();
            let graph = Partition::new(all.clone(), own.iter().map(|&index| (all[index], Vec::new()))).expect("a part");
            prop_assert!(Share::of(&graph).indices().eq(own));
        }
    }
}
