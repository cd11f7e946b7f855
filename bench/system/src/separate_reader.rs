//! A reader with a thread and a connection of its own. Otherwise its lookups would mostly wait behind the tasks of the workers.

use std::{
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use tokio::time::sleep;

/// The pause between its lookups.
const PAUSE: Duration = Duration::from_millis(50);

/// It reads until it is dropped, and sends the outcome and the milliseconds of each lookup.
pub(crate) struct SeparateReader(mpsc::Receiver<Result<f64>>);

/// The milliseconds of some lookups, in ascending order.
pub(crate) struct Latencies(Vec<f64>);

impl SeparateReader {
    /// Calls `connect` on the new thread, so that the connection's tasks run there too.
    pub(crate) fn start<C>(
        connect: impl FnOnce() -> Result<C> + Send + 'static,
        look_up: impl AsyncFn(&C) -> Result<()> + Send + 'static,
    ) -> Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (sender, outcomes) = mpsc::channel();
        thread::spawn(move || {
            runtime.block_on(async {
                let client = match connect() {
                    Ok(client) => client,
                    Err(error) => return sender.send(Err(error)),
                };
                loop {
                    let begun = Instant::now();
                    sender.send(look_up(&client).await.map(|()| begun.elapsed().as_secs_f64() * 1e3))?;
                    sleep(PAUSE).await;
                }
            })
        });
        Ok(Self(outcomes))
    }

    /// Returns the lookups since the last call, including the one under way. Fails if any was wrong or has failed.
    pub(crate) fn take_latencies(&self) -> Result<Latencies> {
        let mut outcomes: Vec<_> = self.0.try_iter().collect();
        outcomes.push(self.0.recv().context("the reader has stopped")?);
        let mut milliseconds = outcomes.into_iter().collect::<Result<Vec<_>>>()?;
        milliseconds.sort_by(f64::total_cmp);
        Ok(Latencies(milliseconds))
    }
}

impl Latencies {
    pub(crate) fn percentile(&self, percent: usize) -> f64 {
        self.0[(self.0.len() * percent / 100).min(self.0.len() - 1)]
    }
}
