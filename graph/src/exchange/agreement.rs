//! What workers tell each other before anything is charged, and how they compare it.
//!
//! All of it is public. Every worker sees the same offers, so all reach the same verdict.

use std::iter;

use serde::{Deserialize, Serialize};

use super::{ExchangeError, Owners, owners::OwnersError};
use crate::{
    Epsilon, Partition, Vertices,
    migration::revision::{decode_features, encode_features},
    privacy::{Attempt, Features, Proposal},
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
    /// The digest of the algorithm's full name, and of all its releases.
    releases: u64,
    /// The number of all vertices, and their digest.
    vertices: (u32, u64),
    /// The worker's own vertices, if they fit.
    pub(super) share: Option<Share>,
    /// The size of the encoded share otherwise.
    pub(super) share_bytes: u32,
    can_pay: bool,
    pub(super) is_packed: bool,
    pub(super) queries: Option<u32>,
    /// A random number that identifies this ledger's offer.
    pub(super) nonce: u64,
    /// The agreement under which this worker has drawn its releases, if the cluster has lost that since.
    pub(super) earlier: Option<u64>,
    /// They follow the encoded offer.
    #[serde(skip)]
    pub(super) features: Features,
}

/// A worker's vertices, by their indices among all vertices: each step has a distance from one index to the next, and how
/// often it repeats. The first distance is the first index.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Share(pub(super) Vec<(u32, u32)>);

impl Share {
    pub(super) fn of(graph: &Partition) -> Self {
        let (mut steps, mut previous) = (Vec::new(), 0);
        for index in graph.indices().map(|index| index as u32) {
            match steps.last_mut() {
                Some((distance, repeats)) if *distance == index - previous => *repeats += 1,
                _ => steps.push((index - previous, 1)),
            }
            previous = index;
        }
        Self(steps)
    }

    pub(super) fn indices(&self) -> impl Iterator<Item = usize> {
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
        let fits = share.0.len() <= STEPS_IN_OFFER;
        Self {
            worker: shortened(worker).to_owned(),
            algorithm: shortened(&plan.algorithm).to_owned(),
            epsilon: plan.epsilon,
            releases: short_digest(&(&plan.algorithm, &plan.releases)),
            vertices: (graph.all_vertices().len() as u32, short_digest(graph.vertex_set().digest().as_bytes())),
            share: fits.then(|| share.clone()),
            share_bytes: if fits { 0 } else { encoded(share).len() as u32 },
            can_pay: proposal.can_pay,
            is_packed: false,
            queries: None,
            nonce: 0,
            earlier: None,
            features: Features::default(),
        }
    }

    /// The offer as it is made in this attempt.
    pub(super) fn in_attempt(&self, attempt: &Attempt) -> Self {
        let Attempt { nonce, queries, agreement: earlier, offered: features, .. } = *attempt;
        Self { queries, nonce, earlier, features, ..self.clone() }
    }

    /// The offer as it is published.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        [encoded(self), encode_features(self.features)].concat()
    }

    pub(super) fn from_bytes(mut bytes: &[u8]) -> Option<Self> {
        let offer = rmp_serde::from_read(&mut bytes).ok()?;
        Some(Self { features: decode_features(bytes), ..offer })
    }

    /// Whether each vertex of this offer's graph is in exactly one share.
    pub(super) fn has_owners(&self, shares: &[Share]) -> bool {
        Owners::new(self.vertices.0 as usize, shares.iter().map(Share::indices)).is_ok()
    }
}

/// The end of a name, since names of workers usually differ there.
fn shortened(name: &str) -> &str {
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
        } else if own.is_packed != other.is_packed {
            let layout = |offer: &Offer| if offer.is_packed { "packed rounds" } else { "a key for each vertex" };
            ("the layout", layout(own).to_owned(), layout(other).to_owned())
        } else if own.releases != other.releases {
            (
                "the number of releases, their names and epsilons, or on the run's earlier algorithms",
                "one plan".to_owned(),
                "another".to_owned(),
            )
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

/// What all workers offer. They merge their releases only if one of them makes queries.
pub(super) fn common_features(offers: &[Offer]) -> Features {
    Features {
        revision: offers.iter().map(|offer| offer.features.revision).min().unwrap_or_default(),
        merges: offers.iter().all(|offer| offer.features.merges) && offers.iter().any(|offer| offer.queries.is_some()),
        has_plain_rounds: offers.iter().all(|offer| offer.features.has_plain_rounds),
    }
}

/// Checks that each vertex is in exactly one share. There is one for each offer.
pub(super) fn find_owners(all: &Vertices, offers: &[Offer], shares: &[Share]) -> Result<Owners, ExchangeError> {
    let name = |index: usize| all.name(all.numbers()[index]).to_string();
    Owners::new(all.numbers().len(), shares.iter().map(Share::indices)).map_err(|error| match error {
        OwnersError::Missing { first, count } => ExchangeError::NoOwner { vertex: name(first), count },
        OwnersError::Twice { index, workers } => {
            let workers = workers.map(|worker| offers[worker].worker.clone());
            ExchangeError::TwoOwners { vertex: name(index), workers }
        }
    })
}

/// The most lookups that one worker makes in a round, as far as a round can be planned for them; `None` if all
/// download.
pub(super) fn planned_lookups(offers: &[Offer], shares: &[Share]) -> Option<u32> {
    const MAX_EXPECTED_LOOKUPS: u64 = 1 << 16;
    let lookups = |(offer, share): (&Offer, &Share)| Some(u64::from(offer.queries?) * share.indices().count() as u64);
    offers.iter().zip(shares).filter_map(lookups).max().map(|lookups| lookups.clamp(1, MAX_EXPECTED_LOOKUPS) as u32)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;
    use crate::migration::Revision;

    #[test]
    fn the_largest_offer_fits_its_round_and_can_be_read_with_and_without_its_features() {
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
            is_packed: true,
            queries: Some(u32::MAX),
            nonce: long,
            earlier: Some(long),
            features: Features { revision: Revision::LATEST, merges: true, has_plain_rounds: true },
        };
        let (bytes, older) = (offer.to_bytes(), Offer { features: Features::default(), ..offer.clone() });
        assert!(bytes.len() <= OFFER_BYTES as usize, "{}", bytes.len());
        assert_eq!(Offer::from_bytes(&bytes).as_ref(), Some(&offer));
        assert_eq!((older.to_bytes(), Offer::from_bytes(&encoded(&offer))), (encoded(&offer), Some(older.clone())));
        assert_eq!(common_features(&[offer.clone(), older]), Features::default());
        assert_eq!(common_features(&[offer.clone(), Offer { queries: None, ..offer.clone() }]), offer.features);
    }

    proptest! {
        #![proptest_config(config(256))]

        #[test]
        fn a_share_has_the_indices_of_its_vertices(own in prop::collection::btree_set(0_usize..40, 0..40)) {
            let all: Vec<_> = (0..40).map(|index| index * index).collect();
            let graph = Partition::new(all.clone(), own.iter().map(|&index| (all[index], Vec::new()))).expect("a partition");
            prop_assert!(Share::of(&graph).indices().eq(own));
        }
    }
}
