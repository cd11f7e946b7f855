//! Core numbers: the greatest *k* such that a vertex is in a subgraph where all have at least *k* neighbours.
//!
//! Each vertex publishes its degree. Then each takes the *h-index* of its neighbours' values: the greatest *h* such that
//! at least *h* of them have a value of at least *h*. Repeated, this converges to the core numbers (Lü, Zhou, Zhang and
//! Stanley, The H-index of a network node and its relation to degree and coreness, Nature Communications 2016). With noise,
//! two or three steps are best: on the graph ego-Facebook of SNAP, further ones add more error than they take away.
//!
//! # Privacy
//! **An h-index changes by at most 1 if its list gets one value more.** Let *c(k)* be how many values are at least *k*. The
//! h-index *h* is the greatest *k* with *c(k)* ≥ *k*. One value more raises each *c(k)* by 0 or 1, so the h-index does not
//! fall. If it rose to at least *h* + 2, then *c(h + 2)* ≥ *h* + 2 afterwards, so *c(h + 2)* ≥ *h* + 1 before, and then
//! *c(h + 1)* ≥ *h* + 1, which contradicts that *h* was the greatest. Replacing a value changes it by at most 1, too: the
//! h-index of the other values is at most 1 below both.
//!
//! The neighbours' values are public. So each release has sensitivity 1 in the vertex's own list, for every possible past,
//! and what releases cost adds up. This holds for any number of releases and any graph; it says nothing about accuracy.
//! What the owner of a vertex computes from the last values and does not publish costs nothing, and is not private.

use super::{AlgorithmError, denoise::estimate_h_indices, order::by_value};
use crate::{Epsilon, Exchange, Ledger, Neighbours, Partition, Sensitivity};

/// Name of the first round.
const DEGREES: &str = "degrees";

/// Estimates core numbers that stay with the owners of the vertices: one for each vertex of the partition.
///
/// They use the exact lists of neighbours, so **they are not private**: they reveal edges to their readers. A second
/// release makes them a little better; each release has an equal part of epsilon.
pub async fn core_numbers(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
    releases: u32,
) -> Result<Vec<u64>, AlgorithmError> {
    ledger.check(run.name(), epsilon)?;
    let releases = releases.max(1);
    let part = epsilon.divided_by(releases);
    let last = publish_h_indices(run, graph, ledger, &vec![part; releases as usize]).await?;
    let cores = h_indices(&run.neighbours(graph, &last).await?);
    // The core number of a vertex with a neighbour is at least 1, whatever the noise says.
    Ok(cores.into_iter().zip(graph.lists()).map(|(core, list)| core.max(i64::from(!list.is_empty())) as u64).collect())
}

/// Publishes estimated core numbers, which are as private as everything that is published: one for each vertex of the graph.
pub async fn published_core_numbers(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<Vec<u64>, AlgorithmError> {
    let (h_indices, cost) = published_h_indices(run, graph, ledger, epsilon).await?;
    Ok(estimate_h_indices(&h_indices, &run.all(graph, DEGREES).await?, cost))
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
    let (h_indices, _) = published_h_indices(run, graph, ledger, epsilon).await?;
    Ok(by_value(&h_indices).into_iter().map(|index| graph.all_vertices()[index]).collect())
}

/// Publishes degrees and h-indices, each with half of epsilon. Returns the h-indices of all vertices with their noise, so
/// some may be negative, and the cost of their release.
async fn published_h_indices(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilon: Epsilon,
) -> Result<(Vec<i64>, Epsilon), AlgorithmError> {
    ledger.check(run.name(), epsilon)?;
    let half = epsilon.divided_by(2);
    let last = publish_h_indices(run, graph, ledger, &[half; 2]).await?;
    Ok((run.all(graph, &last).await?, half))
}

/// Publishes degrees, then h-indices, one release for each epsilon. Returns the name of the last round.
pub(super) async fn publish_h_indices(
    run: &impl Exchange,
    graph: &Partition,
    ledger: &mut Ledger,
    epsilons: &[Epsilon],
) -> Result<String, AlgorithmError> {
    let mut round = DEGREES.to_owned();
    let mut values = graph.degrees();
    for (step, &epsilon) in epsilons.iter().enumerate() {
        if step > 0 {
            values = h_indices(&run.neighbours(graph, &round).await?);
            round = format!("h-indices-{step}");
        }
        let release = ledger.release(run.name(), &round, values, &Sensitivity::ONE, epsilon)?;
        run.publish(graph, release).await?;
        values = Vec::new();
    }
    Ok(round)
}

/// The h-index of the values of each vertex's neighbours.
pub(super) fn h_indices(neighbours: &Neighbours) -> Vec<i64> {
    neighbours.iter().map(h_index).collect()
}

fn h_index(values: &[i64]) -> i64 {
    // How many values equal k. Those above the list's length count as its length.
    let mut counts = vec![0; values.len() + 1];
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Local;

    /// The mean absolute error of published core numbers in 8,000 vertices, half in cliques of 4 and half in cliques of 20.
    async fn mean_error(epsilon: &str) -> f64 {
        const VERTICES: u64 = 8_000;
        let size = |vertex| if vertex / 20 % 2 == 0 { 4 } else { 20 };
        let clique = |vertex| (0..size(vertex)).map(|index| vertex - vertex % size(vertex) + index).collect();
        let lists = (0..VERTICES).map(|vertex| (vertex, clique(vertex)));
        let graph = Partition::new((0..VERTICES).collect::<Vec<_>>(), lists).expect("a graph");
        let epsilon = epsilon.parse().expect("an epsilon");
        let cores = published_core_numbers(&Local::alone("r"), &graph, &mut Ledger::in_memory(epsilon), epsilon).await;
        let errors = cores.expect("it runs").into_iter().zip(0..).map(|(core, vertex)| core.abs_diff(size(vertex) - 1));
        errors.sum::<u64>() as f64 / VERTICES as f64
    }

    #[tokio::test]
    async fn denoising_changes_nothing_without_noise() {
        assert!(mean_error("1000000").await < f64::EPSILON);
    }

    /// The published h-indices themselves are off by 4.1 on average.
    #[tokio::test]
    async fn denoising_reduces_the_error_of_published_core_numbers() {
        let error = mean_error("1").await;
        assert!(error < 3.4, "{error}");
    }
}
