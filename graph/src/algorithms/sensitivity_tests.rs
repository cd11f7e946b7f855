//! Given the same public past, one edge changes each release by at most its declared sensitivity, and only at the
//! edge's ends. Both ends may belong to one worker. The algorithms with more involved releases test them with these
//! cases.

use std::{future::ready, sync::Arc};

use futures::executor::block_on;
use proptest::prelude::*;
use silhouette_fuzz::config;

use super::{
    cores::{h_indices, plan_h_indices, read_neighbours},
    order::{by_value, forward_degrees, positions},
};
use crate::{
    Computation, Epsilon, Exchange, ExchangeError, Ledger, Local, Neighbours, Partition, Plan, Private,
    exchange::Owners, migration::Revision, privacy::Proposal,
};

pub(crate) const VERTICES: usize = 9;

/// A graph without and with one edge, and what others may have published before.
#[derive(Debug, Clone)]
pub(crate) struct Case {
    pub(crate) without: Partition,
    pub(crate) with: Partition,
    pub(crate) ends: [usize; 2],
    pub(crate) published: Vec<i64>,
    /// Among how many workers the vertices are dealt out.
    pub(crate) workers: usize,
}

pub(crate) fn case() -> impl Strategy<Value = Case> {
    let matrix = prop::collection::vec(any::<bool>(), VERTICES * VERTICES);
    let edge = (0..VERTICES, 1..VERTICES).prop_map(|(one, step)| [one, (one + step) % VERTICES]);
    let published = prop::collection::vec(-2..VERTICES as i64 + 3, VERTICES);
    (matrix, edge, published, 1..=VERTICES).prop_map(|(matrix, ends, published, workers)| {
        let graph = |has_edge| {
            let is_edge = |one: usize, other: usize| {
                let pair = [one.min(other), one.max(other)];
                let is_chosen = pair == [ends[0].min(ends[1]), ends[0].max(ends[1])];
                if is_chosen { has_edge } else { matrix[pair[0] * VERTICES + pair[1]] }
            };
            let list =
                |one| (0..VERTICES).filter(move |&other| is_edge(one, other)).map(|other| other as u64).collect();
            let all: Vec<_> = (0..VERTICES as u64).collect();
            Partition::new(all, (0..VERTICES).map(|vertex| (vertex as u64, list(vertex)))).expect("a graph")
        };
        Case { without: graph(false), with: graph(true), ends, published, workers }
    })
}

impl Case {
    /// Fails if a release changes by more than is declared for each vertex.
    pub(crate) fn check(
        &self,
        declared: impl Fn(usize) -> u64,
        release: impl Fn(&Partition) -> Vec<i64>,
    ) -> Result<(), TestCaseError> {
        let (without, with) = (release(&self.without), release(&self.with));
        for (vertex, (without, with)) in without.iter().zip(&with).enumerate() {
            let most = if self.ends.contains(&vertex) { declared(vertex) } else { 0 };
            prop_assert!(without.abs_diff(*with) <= most, "vertex {vertex}: {without}, {with}; {most} is declared");
        }
        Ok(())
    }

    /// Fails if the totals of a worker change by more than `declared` in all, for each of `ends` that it has.
    pub(crate) fn check_totals(
        &self,
        ends: &[usize],
        declared: u64,
        release: impl Fn(&Partition) -> Vec<i64>,
    ) -> Result<(), TestCaseError> {
        for (without, with) in self.without.split(self.workers).iter().zip(&self.with.split(self.workers)) {
            let change: u64 = release(without).iter().zip(release(with)).map(|(one, other)| one.abs_diff(other)).sum();
            let most = declared * with.indices().filter(|vertex| ends.contains(vertex)).count() as u64;
            prop_assert!(change <= most, "vertices {:?}: a change of {change}; {most} is declared", with.vertices());
        }
        Ok(())
    }
}

/// A run in which every round has these values, whatever the graph is.
struct FixedPast<'a>(&'a [i64]);

impl Exchange for FixedPast<'_> {
    fn name(&self) -> &'static str {
        "r"
    }

    async fn agree(&self, graph: &Partition, ledger: &mut Ledger, proposal: &Proposal) -> Result<(), ExchangeError> {
        Local::alone(self.name()).agree(graph, ledger, proposal).await
    }

    fn owners(&self) -> Option<Arc<Owners>> {
        None
    }

    fn publish(&self, _: &Partition, _: Private) -> impl Future<Output = Result<(), ExchangeError>> {
        ready(Ok(()))
    }

    fn all(&self, _: &Partition, _: &str) -> impl Future<Output = Result<Vec<i64>, ExchangeError>> {
        ready(Ok(self.0.to_vec()))
    }
}

/// The exact h-indices that a worker computes from the release of this step.
async fn denoised_h_indices(graph: &Partition, published: &[i64], epsilon: Epsilon, step: usize) -> Vec<i64> {
    let plan = plan_h_indices(Plan::new("cores", epsilon), &[epsilon.divided_by(3); 3]);
    let (run, mut ledger) = (FixedPast(published), Ledger::in_memory(epsilon));
    let computation = Computation::begin(&run, graph, &mut ledger, &plan).await.expect("it begins");
    assert_eq!(computation.revision(), Revision::LATEST);
    h_indices(&read_neighbours(&computation, step).await.expect("the round is there"))
}

proptest! {
    #![proptest_config(config(1_000))]

    #[test]
    fn h_indices_of_denoised_values_change_by_one(case in case(), epsilon in "0\\.1|1|4|20|1000", step in 0..2_usize) {
        let epsilon = epsilon.parse().expect("an epsilon");
        case.check(|_| 1, |graph| block_on(denoised_h_indices(graph, &case.published, epsilon, step)))?;
    }
}

proptest! {
    #![proptest_config(config(5_000))]

    #[test]
    fn counts_of_neighbours_change_by_one(case in case()) {
        let positions = positions(&by_value(&case.published));
        case.check(|_| 1, Partition::degrees)?;
        case.check(|_| 1, |graph| forward_degrees(graph, &positions))?;
        case.check(|_| 1, |graph| h_indices(&Neighbours::of(graph, &case.published)))?;
    }
}
