//! A run whose kind is chosen while the program runs.

use std::sync::Arc;

use super::{Exchange, ExchangeError, Local, Neighbours, Owners, Run};
use crate::{Ledger, Partition, Private, privacy::Proposal};

/// A run over a cluster or in memory.
#[derive(Debug, Clone)]
pub enum AnyExchange {
    /// A run over a cluster.
    Cluster(Run),
    /// A run in memory.
    Memory(Local),
}

macro_rules! forward {
    ($any:expr, $run:ident => $call:expr) => {
        match $any {
            AnyExchange::Cluster($run) => $call,
            AnyExchange::Memory($run) => $call,
        }
    };
}

impl Exchange for AnyExchange {
    fn name(&self) -> &str {
        forward!(self, run => run.name())
    }

    fn queries(&self) -> Option<u32> {
        forward!(self, run => run.queries())
    }

    async fn agree(&self, graph: &Partition, ledger: &mut Ledger, proposal: &Proposal) -> Result<(), ExchangeError> {
        forward!(self, run => run.agree(graph, ledger, proposal).await)
    }

    fn owners(&self) -> Option<Arc<Owners>> {
        forward!(self, run => run.owners())
    }

    async fn publish(&self, graph: &Partition, values: Private) -> Result<(), ExchangeError> {
        forward!(self, run => run.publish(graph, values).await)
    }

    async fn all(&self, graph: &Partition, round: &str) -> Result<Vec<i64>, ExchangeError> {
        forward!(self, run => run.all(graph, round).await)
    }

    async fn neighbours(&self, graph: &Partition, round: &str) -> Result<Neighbours, ExchangeError> {
        forward!(self, run => run.neighbours(graph, round).await)
    }
}
