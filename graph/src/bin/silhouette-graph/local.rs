//! Runs all workers of a simulation on this machine.

use std::{sync::Arc, thread};

use anyhow::{Context as _, Result};
use futures_util::future::try_join_all;
use silhouette_graph::{
    AlgorithmError, Epsilon, Ledger, Local, Partition, Run,
    exchange::{AnyExchange, Progress},
};
use tokio::{runtime::Handle, sync::oneshot};

use crate::{
    progress::{Spinner, describe},
    server::{self, Server},
};

/// An algorithm, as one worker runs it.
pub(crate) trait Compute<F>:
    AsyncFn(&AnyExchange, &Partition, &mut Ledger, Epsilon) -> Result<F, AlgorithmError> + Send + Sync + 'static
{
}

impl<F, C> Compute<F> for C where
    C: AsyncFn(&AnyExchange, &Partition, &mut Ledger, Epsilon) -> Result<F, AlgorithmError> + Send + Sync + 'static
{
}

/// Returns what each worker finds. If a number of workers was asked for, they use a node of their own if one can be
/// started.
pub(crate) async fn simulate<F: Send + 'static>(
    graph: &Partition,
    requested: Option<u32>,
    epsilon: Epsilon,
    compute: impl Compute<F>,
) -> Result<Vec<F>> {
    let (workers, spinner) = (requested.unwrap_or(1), Arc::new(Spinner::new("computing")));
    let server = match server::program().filter(|_| requested.is_some()) {
        Some(program) => Some(Server::start(program).await.context("cannot start a server on this machine")?),
        None => None,
    };
    let exchanges: Vec<_> = match &server {
        Some(server) => {
            let join = |worker| {
                let run =
                    Run::join(server.client(), "local", format!("worker-{worker}"), workers).simulation().packed();
                // The spinner must disappear with this function, whatever its workers still do.
                let spinner = Arc::downgrade(&spinner);
                run.on_progress(move |now: &Progress| spinner.upgrade().iter().for_each(|it| it.set(describe(now))))
            };
            (0..workers).map(join).map(AnyExchange::Cluster).collect()
        }
        None => Local::of_workers("local", workers as usize).into_iter().map(AnyExchange::Memory).collect(),
    };

    let compute = Arc::new(compute);
    let mut results = Vec::new();
    for (exchange, part) in exchanges.into_iter().zip(graph.split(workers as usize)) {
        let ((mut done, result), compute, runtime) = (oneshot::channel(), Arc::clone(&compute), Handle::current());
        let work = async move || {
            let mut ledger = Ledger::in_memory(epsilon);
            let found = tokio::select! {
                biased;
                // Another worker has failed, or the command was interrupted.
                () = done.closed() => return,
                found = compute(&exchange, &part, &mut ledger, epsilon) => found,
            };
            done.send(found).ok();
        };
        // Workers compute for long without yielding, so each has a thread.
        thread::Builder::new().spawn(move || runtime.block_on(work())).context("cannot start a worker's thread")?;
        results.push(async { anyhow::Ok(result.await.context("a worker has crashed")??) });
    }
    try_join_all(results).await
}
