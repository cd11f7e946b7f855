//! Carries out a plan: agree, then charge, then publish.

use std::sync::Arc;

use crate::{
    Exchange, ExchangeError, Ledger, LedgerError, Neighbours, Partition, Plan, Private, Sensitivity,
    exchange::Owners,
    migration::Revision,
    privacy::{Draft, Entry, Form, Layout, PlannedRelease, Proposal, Standing},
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

/// A [`Computation`] between two steps, for callers that cannot borrow the ledger for all of them.
#[derive(Debug, Clone)]
pub struct AgreedPlan<E> {
    run: E,
    /// The digest of the partition.
    part: String,
    proposal: Proposal,
}

impl<E: Exchange> AgreedPlan<E> {
    /// Continues without another agreement. The partition must be the one that the computation began with.
    pub fn resume<'a>(
        &'a self,
        graph: &'a Partition,
        ledger: &'a mut Ledger,
    ) -> Result<Computation<'a, E>, LedgerError> {
        if graph.digest() != self.part {
            return Err(LedgerError::PartChanged(self.run.name().to_owned()));
        }
        Ok(Computation { run: &self.run, graph, ledger, proposal: self.proposal.clone() })
    }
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
    #[error("the graph has {vertices} vertices, but a run without an agreement can count triangles only for {most}")]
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
        let proposal = ledger.propose(run.name(), plan, &graph.digest())?;
        let agreed = run.agree(graph, ledger, &proposal).await;
        if !proposal.can_pay && !matches!(agreed, Err(ExchangeError::VerticesNotDeclared | ExchangeError::NoLedger)) {
            return Err(ledger.overspent(run.name(), proposal.cost).into());
        }
        match agreed {
            Ok(()) if plan.needs_owners() && run.owners().is_none() => Err(ExchangeError::NotAgreed.into()),
            Ok(()) => Ok(Self { run, graph, ledger, proposal: Proposal { plan: proposal.agreed_plan(), ..proposal } }),
            Err(ExchangeError::Ledger(error)) => Err(error.into()),
            Err(error) => Err(error.into()),
        }
    }

    /// Gives the ledger back until the next step. What the remaining steps cost is not set aside meanwhile.
    pub fn pause(self) -> AgreedPlan<E>
    where
        E: Clone,
    {
        AgreedPlan { run: self.run.clone(), part: self.graph.digest(), proposal: self.proposal }
    }

    /// Adds noise to a number for each vertex of the partition, and charges the ledger; see [`Ledger::release`].
    pub fn release(
        &mut self,
        round: &str,
        exact: Vec<i64>,
        sensitivity: &Sensitivity,
    ) -> Result<Private, AlgorithmError> {
        self.draw(round, None, exact, |ledger, draft, exact| ledger.release_numbers(draft, exact, sensitivity))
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

    /// Publishes values of sensitivity 1, and raises those that the noise has taken below a public floor. The ledger stores
    /// the raised values, so a release that was drawn without a floor is repeated as it was.
    pub(crate) async fn publish_at_least(
        &mut self,
        round: &str,
        exact: Vec<i64>,
        floor: Option<i64>,
    ) -> Result<(), AlgorithmError> {
        let release = self.draw(round, None, exact, |ledger, draft, exact| {
            ledger.release_numbers(Draft { floor, ..draft }, exact, &Sensitivity::ONE)
        })?;
        Ok(self.run.publish(self.graph, release).await?)
    }

    /// Publishes words of bits, with some flipped. `lengths` says how many each owner has, unless the plan does.
    pub(crate) async fn publish_bits(
        &mut self,
        round: &str,
        lengths: Option<&[usize]>,
        exact: Vec<i64>,
    ) -> Result<(), AlgorithmError> {
        let release = self.draw(round, lengths, exact, Ledger::release_bits)?;
        Ok(self.run.publish(self.graph, release).await?)
    }

    /// Publishes this worker's [totals](Plan::totals) with noise, and returns their sums over all owners. `sensitivity`
    /// is the most by which one edge more in one vertex's list changes them, with the changes of all totals added up.
    pub async fn add_up(&mut self, round: &str, exact: Vec<i64>, sensitivity: u64) -> Result<Vec<f64>, AlgorithmError> {
        if !matches!(self.planned(round)?.form, Form::Totals(_)) {
            return Err(ExchangeError::NotTotals(round.to_owned()).into());
        }
        let mut sums = vec![0.0; exact.len()];
        self.publish(round, exact, &Sensitivity::Same(sensitivity)).await?;
        for totals in self.all(round).await?.chunks(sums.len().max(1)) {
            sums.iter_mut().zip(totals).for_each(|(sum, &total)| *sum += total as f64);
        }
        Ok(sums)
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

    /// Whether this worker reads its neighbours by queries, instead of downloading whole rounds.
    pub(crate) fn makes_queries(&self) -> bool {
        self.run.queries().is_some()
    }

    /// Who has which vertex. It is known if the plan needs it.
    pub(crate) fn owners(&self) -> Result<Arc<Owners>, ExchangeError> {
        self.run.owners().ok_or(ExchangeError::NotAgreed)
    }

    /// The revision that the workers have agreed on.
    pub(crate) fn revision(&self) -> Revision {
        self.proposal.features().revision
    }

    /// The releases that the workers have agreed on.
    pub(crate) fn releases(&self) -> &[PlannedRelease] {
        &self.proposal.plan.releases
    }

    /// Whether its first release was drawn without a plan.
    pub(crate) fn is_unplanned(&self) -> bool {
        self.proposal.standing == Standing::Unplanned
    }

    fn name(&self, round: &str) -> String {
        format!("{}{round}", self.proposal.prefix)
    }

    fn planned(&self, round: &str) -> Result<&PlannedRelease, LedgerError> {
        let name = self.name(round);
        let planned = self.proposal.plan.releases.iter().find(|release| release.round == name);
        planned.ok_or_else(|| LedgerError::NotPlanned(round.to_owned()))
    }

    /// Has the ledger draw a release, if it is what the plan says.
    fn draw(
        &mut self,
        round: &str,
        lengths: Option<&[usize]>,
        mut exact: Vec<i64>,
        add_noise: impl FnOnce(&mut Ledger, Draft, Vec<i64>) -> Result<Private, LedgerError>,
    ) -> Result<Private, AlgorithmError> {
        let PlannedRelease { round, epsilon, form, ends } = self.planned(round)?;
        if matches!(*form, Form::Totals(count) if count != exact.len()) {
            return Err(ExchangeError::NotTotals(round.clone()).into());
        }
        let owners = self.run.owners().map_or(0, |owners| owners.counts().len());
        let layout = form.layout(*epsilon, self.graph.all_vertices().len(), owners);
        let layout = layout.or_else(|| Some(Layout::Workers(lengths?.into())));
        let layout = layout.filter(|layout| layout.fits(self.graph.vertices().len(), exact.len()));
        let layout = layout.ok_or_else(|| ExchangeError::Misfit(round.clone()))?;
        // A worker without vertices is not an owner.
        if self.graph.vertices().is_empty() {
            exact.clear();
        }
        let mut entry = Entry::new(self.run.name(), round, *epsilon, Some(self.proposal.purpose.clone()));
        entry.has_ceiling = self.proposal.plan.reads_neighbours && self.revision() >= Revision::Ceiling;
        let release = add_noise(self.ledger, Draft { entry, layout, ends: *ends, floor: None }, exact)?;
        if self.proposal.plan.is_one_ended() {
            self.ledger.charge_in_advance(self.run.name(), &self.proposal)?;
        }
        Ok(release)
    }
}
