//! Core numbers (k-core decomposition): the greatest *k* such that a vertex is in a subgraph where all have at least
//! *k* neighbours.
//!
//! Each vertex publishes its degree. Then each takes the *h-index* of its neighbours' values: the greatest *h* such that
//! at least *h* of them have a value of at least *h*. Repeated, this converges to the core numbers (Lü, Zhou, Zhang and
//! Stanley, The H-index of a network node and its relation to degree and coreness, Nature Communications 2016). With noise,
//! two or three steps are best: on the graph ego-Facebook of SNAP, further ones add more error than they take away.
//!
//! Where the noise is larger than the degrees, an h-index of noisy values is too low: a value that falls lowers it, but one
//! that rises cannot lift it above the degree. Workers therefore [denoise](super::denoise) each release before the next step.
//! On sparse graphs, they finally lower the estimates to a [ceiling](super::ceiling).
//!
//! # Privacy
//! **An h-index changes by at most 1 if its list gets one value more.** Let *c(k)* be how many values are at least *k*. The
//! h-index *h* is the greatest *k* with *c(k)* ≥ *k*. One value more raises each *c(k)* by 0 or 1, so the h-index does not
//! fall. If it rose to at least *h* + 2, then *c(h + 2)* ≥ *h* + 2 afterwards, so *c(h + 2)* ≥ *h* + 1 before, and then
//! *c(h + 1)* ≥ *h* + 1, which contradicts that *h* was the greatest. Replacing a value changes it by at most 1, too: the
//! h-index of the other values is at most 1 below both.
//!
//! The neighbours' values are public, also after denoising, which sees nothing but the releases. So each release has
//! sensitivity 1 in the vertex's own list, for every possible past, and what releases cost adds up. This holds for any
//! number of releases and any graph; it says nothing about accuracy.
//! What the owner of a vertex computes from the last values and does not publish costs nothing, and is confidential.

use super::{
    AlgorithmError,
    ceiling::Ceiling,
    denoise::{Estimator, estimate_degrees, estimate_h_indices},
    order::by_value,
};
use crate::{Computation, Epsilon, Exchange, Ledger, Neighbours, Partition, Plan, Sensitivity, migration::Revision};

/// Default number of releases of core numbers: more hardly improve the result.
pub const CORE_RELEASES: u32 = 2;
/// Name of the first round.
const DEGREES: &str = "degrees";
/// The names of the two algorithms in plans and ledgers.
const KEPT: &str = "core-numbers";
const PUBLISHED: &str = "published-core-numbers";

/// Like [`core_numbers_with`], with this number of releases.
pub async fn core_numbers(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
    releases: u32,
) -> Result<Vec<u64>, AlgorithmError> {
    core_numbers_with(run, graph, ledger, epsilon, Some(releases)).await
}

/// Estimates the core number of each vertex of the partition (k-core decomposition), for its owner only.
///
/// They use the exact lists of neighbours, so **they are confidential**: they reveal edges to their readers. Each release
/// has an equal part of epsilon. With two, a run pays once for these and for [`published_core_numbers`].
///
/// A worker with queries reads a sample of each vertex's neighbours, and scales what it finds. It cannot scale what it
/// publishes, so a second release lowers core numbers to about the number of queries. If no worker gives `releases`, a
/// run therefore has one release if any worker makes queries, and otherwise [`CORE_RELEASES`].
pub async fn core_numbers_with(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
    releases: Option<u32>,
) -> Result<Vec<u64>, AlgorithmError> {
    let plan = plan_cores(run, ledger, [KEPT, PUBLISHED], epsilon, releases.unwrap_or(CORE_RELEASES).max(1))?;
    let mut computation =
        Computation::begin(run, graph, ledger, &Plan { may_merge: releases.is_none(), ..plan }).await?;
    let (releases, part) = (computation.releases().len(), computation.releases()[0].epsilon);
    let last = publish_h_indices(&mut computation, releases).await?;
    // Denoising needs the whole round. A run that was begun without a plan must give its result again.
    let (neighbours, ceiling) = if computation.makes_queries() || computation.is_unplanned() {
        (computation.neighbours(&last).await?, None)
    } else {
        let degrees = computation.all(DEGREES).await?;
        let estimates = if releases == 1 {
            estimate_degrees(&degrees, part, Estimator::Mean)
        } else {
            let estimator = if computation.revision() >= Revision::Denoising {
                Estimator::MeanOfNeighbour
            } else {
                Estimator::Mean
            };
            estimate_h_indices(&computation.all(&last).await?, &degrees, part, estimator)
        };
        (Neighbours::of(graph, &estimates), find_ceiling(&computation, &degrees, releases))
    };
    let (scales, mut counts) = (computation.revision() >= Revision::Scaling, Vec::new());
    let core = |(values, list): (&[i64], &[u64])| {
        let is_sample = scales && values.len() < list.len();
        let core = if is_sample { scaled_h_index(values, list.len()) } else { h_index(values, &mut counts) };
        // The core number of a vertex with a neighbour is at least 1, whatever the noise says.
        let core = core.max(i64::from(!list.is_empty())) as u64;
        ceiling.map_or(core, |ceiling| ceiling.lower(core))
    };
    Ok(neighbours.iter().zip(graph.lists()).map(core).collect())
}

/// For each vertex of the partition, whether it has more neighbours than it reads with this many queries. Its core number
/// then comes from a sample of them. **This is confidential**, like the core numbers.
pub fn capped_vertices(graph: &Partition, queries: u32) -> Vec<bool> {
    graph.lists().map(|neighbours| neighbours.len() > queries as usize).collect()
}

/// Publishes estimated core numbers, which anyone may see: one for each vertex of the graph.
pub async fn published_core_numbers(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Vec<u64>, AlgorithmError> {
    let half = epsilon.divided_by(2);
    let plan = plan_cores(run, ledger, [PUBLISHED, KEPT], epsilon, 2)?;
    let mut computation = Computation::begin(run, graph, ledger, &plan).await?;
    let last = publish_h_indices(&mut computation, 2).await?;
    let (h_indices, degrees) = (computation.all(&last).await?, computation.all(DEGREES).await?);
    let cores = if computation.revision() >= Revision::Denoising {
        let cores = estimate_h_indices(&h_indices, &degrees, half, Estimator::LeastFactor);
        // No core number exceeds the degree, whose estimate rests on all vertices instead of one group.
        let bounds = estimate_degrees(&degrees, half, Estimator::Mean);
        cores.into_iter().zip(bounds).map(|(core, bound)| core.min(bound)).collect()
    } else {
        estimate_h_indices(&h_indices, &degrees, half, Estimator::Mean)
    };
    let (cores, ceiling) = (cores.into_iter().map(i64::cast_unsigned), find_ceiling(&computation, &degrees, 1));
    Ok(cores.map(|core| ceiling.map_or(core, |ceiling| ceiling.lower(core))).collect())
}

/// The ceiling for estimates after this many h-index steps, if the workers have agreed on one. A run with more
/// than the usual number of releases gets plain h-indices, which converge to the core numbers.
fn find_ceiling(computation: &Computation<'_, impl Exchange>, degrees: &[i64], steps: usize) -> Option<Ceiling> {
    let applies = computation.revision() >= Revision::Ceiling && steps <= CORE_RELEASES as usize;
    applies.then(|| Ceiling::fit(degrees, computation.releases()[0].epsilon, steps)).flatten()
}

/// Orders all vertices so that each has few neighbours behind it: by published h-index, then by number. The order is
/// public.
///
/// In the order in which an exact peeling removes vertices, each has at most as many neighbours behind it as the greatest
/// core number.
///
/// # Privacy
/// It publishes what [`published_core_numbers`] does, and computes the rest from that.
pub async fn low_out_degree_order(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Vec<u64>, AlgorithmError> {
    // The same plan, so that a run pays once for both.
    let plan = plan_cores(run, ledger, [PUBLISHED, KEPT], epsilon, 2)?;
    let mut computation = Computation::begin(run, graph, ledger, &plan).await?;
    let last = publish_h_indices(&mut computation, 2).await?;
    Ok(by_value(&computation.all(&last).await?).into_iter().map(|index| graph.all_vertices()[index]).collect())
}

/// The name of the round of this step: degrees first, and then h-indices.
pub(super) fn round(step: usize) -> String {
    if step == 0 { DEGREES.to_owned() } else { format!("h-indices-{step}") }
}

/// The plan of one kind of core numbers, or that of the other kind if the run has made the same releases for it.
fn plan_cores(
    run: &impl Exchange,
    ledger: &Ledger,
    [own, other]: [&str; 2],
    epsilon: Epsilon,
    releases: u32,
) -> Result<Plan, AlgorithmError> {
    let plan = plan_h_indices(Plan::new(own, epsilon), &vec![epsilon.divided_by(releases); releases as usize]);
    Ok(if ledger.can_share(run.name(), &plan, other)? { Plan { algorithm: other.to_owned(), ..plan } } else { plan })
}

/// Adds degrees and then h-indices to a plan, one release for each epsilon.
pub(super) fn plan_h_indices(plan: Plan, epsilons: &[Epsilon]) -> Plan {
    let plan = Plan { reads_neighbours: true, ..plan };
    epsilons.iter().enumerate().fold(plan, |plan, (step, &epsilon)| plan.release_of_counts(round(step), epsilon))
}

/// Publishes degrees and then h-indices, in this many releases. Returns the name of the last round.
async fn publish_h_indices(
    computation: &mut Computation<'_, impl Exchange>,
    releases: usize,
) -> Result<String, AlgorithmError> {
    computation.publish(DEGREES, computation.graph().degrees(), &Sensitivity::ONE).await?;
    for step in 1..releases {
        let values = h_indices(&read_neighbours(computation, step - 1).await?);
        computation.publish(&round(step), values, &Sensitivity::ONE).await?;
    }
    Ok(round(releases - 1))
}

/// The neighbours' values in a release, denoised if the workers have agreed on that and this one downloads whole rounds.
pub(super) async fn read_neighbours(
    computation: &Computation<'_, impl Exchange>,
    step: usize,
) -> Result<Neighbours, AlgorithmError> {
    if computation.makes_queries() || computation.revision() < Revision::Denoising {
        return computation.neighbours(&round(step)).await;
    }
    // Grouping vertices by degree, as after the last release, would double the time of a run with many releases.
    let estimator = if step == 0 { Estimator::LeastFactorOfNeighbour } else { Estimator::MeanOfNeighbour };
    let published = computation.all(&round(step)).await?;
    let estimates = estimate_degrees(&published, computation.releases()[step].epsilon, estimator);
    Ok(Neighbours::of(computation.graph(), &estimates))
}

/// The h-index of the values of each vertex's neighbours.
pub(super) fn h_indices(neighbours: &Neighbours) -> Vec<i64> {
    let mut counts = Vec::new();
    neighbours.iter().map(|values| h_index(values, &mut counts)).collect()
}

/// `counts` is working memory.
fn h_index(values: &[i64], counts: &mut Vec<usize>) -> i64 {
    // How many values equal k. Those above the list's length count as its length.
    counts.clear();
    counts.resize(values.len() + 1, 0);
    for &value in values {
        counts[usize::try_from(value).unwrap_or_default().min(values.len())] += 1;
    }
    let mut at_least = 0;
    for k in (1..=values.len()).rev() {
        at_least += counts[k];
        if at_least >= k {
            return k as i64;
        }
    }
    0
}

/// Estimates the h-index of `degree` values from a sample, each of which stands for an equal share of them. One edge can
/// change this by much more than 1, so it must never be published.
fn scaled_h_index(sample: &[i64], degree: usize) -> i64 {
    let mut descending = sample.to_vec();
    descending.sort_unstable_by(|one, other| other.cmp(one));
    let reached = |(count, value): (usize, i64)| value.min((count * degree / sample.len()) as i64);
    (1..).zip(descending).map(reached).fold(0, i64::max)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::{EdgeList, Local};

    const VERTICES: u64 = 8_000;

    /// Half of the vertices are in cliques of 4, and half in cliques of 20.
    fn size(vertex: u64) -> u64 {
        if (vertex / 20).is_multiple_of(2) { 4 } else { 20 }
    }

    /// The mean absolute error of core numbers that are published or kept.
    async fn mean_error(epsilon: &str, are_published: bool) -> f64 {
        let clique = |vertex| (0..size(vertex)).map(|index| vertex - vertex % size(vertex) + index).collect();
        let lists = (0..VERTICES).map(|vertex| (vertex, clique(vertex)));
        let graph = Partition::new((0..VERTICES).collect::<Vec<_>>(), lists).expect("a graph");
        let epsilon = epsilon.parse().expect("an epsilon");
        let (run, ledger) = (&Local::alone("r"), &mut Ledger::in_memory(epsilon));
        let cores = if are_published {
            published_core_numbers(run, &graph, ledger, epsilon).await
        } else {
            core_numbers(run, &graph, ledger, epsilon, 2).await
        };
        let errors = cores.expect("it runs").into_iter().zip(0..).map(|(core, vertex)| core.abs_diff(size(vertex) - 1));
        errors.sum::<u64>() as f64 / VERTICES as f64
    }

    /// All vertices of a ring have core number 2. From h-indices of raw noisy degrees, most of them get 1.
    #[tokio::test]
    async fn core_numbers_do_not_collapse_where_the_noise_exceeds_the_degrees() {
        const LENGTH: u64 = 20_000;
        let lists = (0..LENGTH).map(|vertex| (vertex, vec![(vertex + 1) % LENGTH, (vertex + LENGTH - 1) % LENGTH]));
        let ring = Partition::new((0..LENGTH).collect::<Vec<_>>(), lists).expect("a graph");
        let epsilon = "1".parse().expect("an epsilon");
        let (run, ledger) = (&Local::alone("r"), &mut Ledger::in_memory(epsilon));
        let kept = core_numbers(run, &ring, ledger, epsilon, 2).await.expect("it runs");
        let ledger = &mut Ledger::in_memory(epsilon);
        let published = published_core_numbers(&Local::alone("r"), &ring, ledger, epsilon).await.expect("it runs");
        for cores in [kept, published] {
            let right = cores.iter().filter(|&&core| core == 2).count();
            assert!(right > cores.len() * 3 / 4, "{right} of {LENGTH}");
        }
    }

    /// A honeycomb with a border. Nearly all degrees and h-indices are 3, but all core numbers are at most 2.
    fn streets() -> Partition {
        const SIDE: u64 = 100;
        let across = (0..SIDE * SIDE).filter(|vertex| vertex % SIDE + 1 < SIDE).map(|vertex| (vertex, vertex + 1));
        let down = (0..SIDE * (SIDE - 1)).filter(|vertex| (vertex / SIDE + vertex).is_multiple_of(2));
        let edges = EdgeList::of_numbers([], across.chain(down.map(|vertex| (vertex, vertex + SIDE))).collect());
        Partition::of_party(&edges, edges.vertex_set(), edges.vertices()).expect("a partition")
    }

    /// The share of the vertices whose confidential and whose published core number is above 2.
    async fn shares_above_two(graph: &Partition, ledger: &mut Ledger) -> [f64; 2] {
        let (run, epsilon) = (&Local::alone("r"), ledger.budget());
        let kept = core_numbers(run, graph, ledger, epsilon, 2).await.expect("it runs");
        let published = published_core_numbers(run, graph, ledger, epsilon).await.expect("it runs");
        [kept, published].map(|cores| cores.iter().filter(|&&core| core > 2).count() as f64 / cores.len() as f64)
    }

    #[tokio::test]
    async fn core_numbers_of_streets_are_lowered_unless_the_run_was_begun_without_a_ceiling() {
        let (graph, folder) = (streets(), tempfile::tempdir().expect("a folder"));
        let path = folder.path().join("streets.ledger");
        drop(Ledger::create(&path, "4".parse().expect("an epsilon")).expect("a ledger"));
        for _ in 0..2 {
            let shares = shares_above_two(&graph, &mut Ledger::open(&path).expect("a ledger")).await;
            assert!(shares.iter().all(|&share| share < 0.01), "{shares:?}");
        }
        let spent = fs::read_to_string(path.join("spent.jsonl")).expect("the ledger has this file");
        fs::write(path.join("spent.jsonl"), spent.replace(r#","has_ceiling":true"#, "")).expect("it is writable");
        let shares = shares_above_two(&graph, &mut Ledger::open(&path).expect("a ledger")).await;
        assert!(shares.iter().all(|&share| share > 0.3), "{shares:?}");
    }

    #[test]
    fn each_value_of_a_sample_stands_for_several_neighbours() {
        for (sample, degree, expected) in
            [(&[90, 3, 25, 40][..], 40, 25), (&[90, 90], 7, 7), (&[-4], 9, 0), (&[], 9, 0)]
        {
            assert_eq!(scaled_h_index(sample, degree), expected, "{sample:?} of {degree}");
        }
    }

    #[tokio::test]
    async fn denoising_changes_nothing_without_noise() {
        assert!(mean_error("1000000", true).await < f64::EPSILON);
    }

    /// They are off by 4.1 on average without denoising, and by 2.9 if only the last release is denoised.
    #[tokio::test]
    async fn denoising_reduces_the_error_of_published_core_numbers() {
        let error = mean_error("1", true).await;
        assert!(error < 2.6, "{error}");
    }

    /// They are off by 3.6 on average without denoising, and by 2.7 if only the last release is denoised.
    #[tokio::test]
    async fn denoising_reduces_the_error_of_core_numbers_that_owners_keep() {
        let error = mean_error("1", false).await;
        assert!(error < 2.25, "{error}");
    }
}
