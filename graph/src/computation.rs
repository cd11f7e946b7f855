//! Carries out a plan: agree, then charge, then publish.

use crate::{
    Exchange, ExchangeError, Ledger, LedgerError, Neighbours, Partition, Plan, Private, Sensitivity,
    privacy::{Entry, Proposal, Standing},
};

/// One worker's part in carrying out a [`Plan`]. The [crate's documentation](crate) has an example.
///
/// Rounds are named as in the plan, also where the run has given them a prefix.
#[derive(Debug)]
pub struct Computation<'a, E> {
    run: &'a E,
    graph: &'a Partition,
    ledger: &'a mut Ledger,
    proposal: Proposal,
}

/// Why an algorithm did not finish.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AlgorithmError {
    /// The ledger refused a release, usually because too little is left of its budget.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// Values could not be exchanged.
    #[error(transparent)]
    Exchange(#[from] ExchangeError),
    /// The graph is too large for this algorithm.
    #[error("the graph has {vertices} vertices, but counting triangles is limited to {most}")]
    TooLarge {
        /// The number of vertices.
        vertices: usize,
        /// The greatest number that the algorithm takes.
        most: usize,
    },
}

impl<'a, E: Exchange> Computation<'a, E> {
    /// Waits until all workers have begun with the same plan and the same vertices, each vertex has one owner, all ledgers
    /// can pay, and the cluster has accepted the run. If this fails, nothing has been charged.
    ///
    /// A worker that begins again with the same plan continues where it stopped.
    pub async fn begin(
        run: &'a E,
        graph: &'a Partition,
        ledger: &'a mut Ledger,
        plan: &Plan,
    ) -> Result<Self, AlgorithmError> {
        let proposal = ledger.propose(run.name(), plan, graph.digest())?;
        let agreed = run.agree(graph, ledger, &proposal).await;
        if !proposal.can_pay && !matches!(agreed, Err(ExchangeError::VerticesNotDeclared | ExchangeError::NoLedger)) {
            return Err(ledger.overspent(run.name(), proposal.cost).into());
        }
        match agreed {
            Ok(()) => Ok(Self { run, graph, ledger, proposal }),
            Err(ExchangeError::Ledger(error)) => Err(error.into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Adds noise to a number for each vertex of the partition, and charges the ledger; see [`Ledger::release`].
    pub fn release(
        &mut self,
        round: &str,
        exact: Vec<i64>,
        sensitivity: &Sensitivity,
    ) -> Result<Private, AlgorithmError> {
        let entry = self.entry(round, exact.len())?;
        Ok(self.ledger.release_numbers(entry, exact, sensitivity)?)
    }

    /// Makes a [release](Self::release) and publishes it.
    pub async fn publish(
        &mut self,
        round: &str,
        exact: Vec<i64>,
        sensitivity: &Sensitivity,
    ) -> Result<(), AlgorithmError> {
        let release = self.release(round, exact, sensitivity)?;
        Ok(self.run.publish(self.graph, release).await?)
    }

    /// Publishes a row of this many words for each vertex, with some bits flipped.
    pub(crate) async fn publish_bits(
        &mut self,
        round: &str,
        words: usize,
        exact: Vec<i64>,
    ) -> Result<(), AlgorithmError> {
        let entry = self.entry(round, exact.len())?;
        let release = self.ledger.release_bits(entry, words, exact)?;
        Ok(self.run.publish(self.graph, release).await?)
    }

    /// Reads the values of all vertices of the graph, in their order.
    pub async fn all(&self, round: &str) -> Result<Vec<i64>, AlgorithmError> {
        Ok(self.run.all(self.graph, &self.name(round)).await?)
    }

    /// Reads the values of the neighbours of each vertex.
    pub async fn neighbours(&self, round: &str) -> Result<Neighbours, AlgorithmError> {
        Ok(self.run.neighbours(self.graph, &self.name(round)).await?)
    }

    pub(crate) const fn graph(&self) -> &'a Partition {
        self.graph
    }

    /// Whether version 0.2 began it.
    pub(crate) fn is_unplanned(&self) -> bool {
        self.proposal.standing == Standing::Unplanned
    }

    fn name(&self, round: &str) -> String {
        format!("{}{round}", self.proposal.prefix)
    }

    /// The entry for a release of this many values, if that is what the plan says.
    fn entry(&self, round: &str, values: usize) -> Result<Entry, AlgorithmError> {
        let name = self.name(round);
        let planned = self.proposal.plan.releases.iter().find(|release| release.round == name);
        let planned = planned.ok_or_else(|| LedgerError::NotPlanned(round.to_owned()))?;
        if values != self.graph.vertices().len() * planned.width {
            return Err(ExchangeError::Misfit(name).into());
        }
        Ok(Entry::new(self.run.name(), &name, planned.epsilon, Some(self.proposal.purpose.clone())))
    }
}
