//! Waits for a step of a run, says which workers are late, and has a majority confirm the step if the client needs that.

use std::{future::pending, sync::Arc, time::Duration};

use silhouette_proto::v1::{self, WaitForStepRequest, WaitForStepResponse, rounds_exchange_response};
use tokio::{
    select,
    time::{sleep, timeout},
};

use super::{Session, status::run_request};
use crate::{
    Agreement, Error, Reason,
    error::for_people,
    network::{Call, runs},
    retrieval::{Question, Quorum, Turnout},
    subscription::{Event, ExchangeStream, Subscription},
    wait::keep_reminding,
};

/// How a worker waits.
pub(super) struct Waiting<'a> {
    pub(super) time_limit: Option<Duration>,
    pub(super) remind: Box<dyn FnMut(&str) + Send + 'a>,
}

impl Event for WaitForStepResponse {
    fn of_exchange(event: rounds_exchange_response::Event) -> Option<Self> {
        if let rounds_exchange_response::Event::Step(step) = event { Some(Self { step: Some(*step) }) } else { None }
    }
}

impl Waiting<'_> {
    /// Waits until this step or a later one is Ready. It begins with the rest of the step's `Exchange`, if there is one.
    pub(super) async fn for_step(
        &mut self,
        session: &Session,
        number: u64,
        stream: Option<ExchangeStream>,
    ) -> Result<v1::Step, Error> {
        let Self { time_limit, remind } = self;
        let timed_out = async {
            let Some(after) = *time_limit else { return pending().await };
            sleep(after).await;
            let cause = session
                .describe_late_workers()
                .await
                .unwrap_or_else(|| "the nodes are still encoding the step".to_owned());
            Error::precondition(Reason::StepTimedOut, format!("after {}, {cause}", for_people(after)))
        };
        // The last two are on the heap, since every step would otherwise grow by a call that is rarely made.
        select! {
            biased;
            step = session.next_step(number, stream) => step,
            error = Box::pin(timed_out) => Err(error),
            never = Box::pin(keep_reminding(|| session.describe_late_workers(), remind)) => match never {},
        }
    }
}

impl Session {
    async fn next_step(&self, number: u64, stream: Option<ExchangeStream>) -> Result<v1::Step, Error> {
        let mut steps = Subscription::new(Arc::clone(&self.client.network), "waiting for the step").continuing(stream);
        let open = |connection| {
            let request =
                WaitForStepRequest { step: Some(self.step_name(number)), with_table: self.client.brings_tables() };
            async move { runs(connection).wait_for_step(request).await }
        };
        loop {
            match steps.next(open).await {
                // A cluster admits more workers than watches, so a wait that has found none free asks for the step instead.
                Err(error) if error.known_reason() == Some(Reason::TooManyWatches) => {
                    if let Some(step) = Box::pin(self.poll(number)).await? {
                        return Ok(step);
                    }
                }
                response => return Ok(response?.step.unwrap_or_default()),
            }
        }
    }

    /// The newest Ready step, if it ends the wait for this one. Whatever makes the wait fail also ends the watches of the other workers,
    /// so this one then gets a watch, and learns of it there.
    async fn poll(&self, number: u64) -> Result<Option<v1::Step>, Error> {
        let v1::GetRunResponse { run, step } = self.client.read_run(run_request(self.uid, 0)).await?;
        let run = run.unwrap_or_default();
        if number == 0 {
            let joined = run.workers.iter().filter(|worker| worker.attendance() != v1::Attendance::Expected).count();
            return Ok((run.failure_reason.is_empty() && joined >= self.spec.min_workers()).then(v1::Step::default));
        }
        let own = run.workers.into_iter().find(|worker| worker.worker == self.worker);
        let is_counted = own.is_some_and(|own| own.step >= number);
        Ok(step.filter(|step| step.number >= number).map(|step| v1::Step { is_counted, ..step }))
    }

    /// A sentence about the missing workers; `None` if this worker does not wait for any.
    async fn describe_late_workers(&self) -> Option<String> {
        let time_limit = self.client.network.settings().connect_timeout;
        let Ok(Ok(status)) = timeout(time_limit, self.client.get_run(&self.name)).await else {
            // The workers may all be there, so they must not get the blame.
            return Some(format!("the cluster is not answering, so the state of run {} is unknown", self.name));
        };
        let is_awaited_too = status.waiting_for.contains(&self.worker);
        let missing = status.describe_waiting_for().filter(|_| !is_awaited_too)?;
        Some(format!("step {} of run {} is still waiting for {missing}", status.step + 1, self.name))
    }

    /// Replaces a step's round, workers and notes with those that a majority of the nodes gives, if the client needs a majority.
    /// Returns false if they do not have that step.
    pub(super) async fn confirm(&self, step: &mut v1::Step) -> Result<bool, Error> {
        if self.client.agreement() != Agreement::Majority {
            return Ok(true);
        }
        let (network, number) = (&self.client.network, step.number);
        let route = network.begin_lookup(None);
        let question =
            Question { call: Call::reads("confirming the step").on(route), object: "the step", turnout: Turnout::All };
        let send = |connection| async move { runs(connection).get_run(run_request(self.uid, number)).await };
        let vote = |response: v1::GetRunResponse| {
            Ok(response.step.map(|step| (step.round.unwrap_or_default().round_uid, step.publications)))
        };
        let Some((uid, publications)) = Quorum::of(network, route).await?.decide(network, question, send, vote).await?
        else {
            return Ok(false);
        };
        step.round.get_or_insert_default().round_uid = uid;
        step.publications = publications;
        Ok(true)
    }
}
