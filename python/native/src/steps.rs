//! A worker's session in a run, on which `Steps` is built.

use std::collections::BTreeMap;

use pyo3::{exceptions::PyValueError, prelude::*};
use silhouette_client::{ArrayType, Error, PublishedStep, Round, Run, RunSpec, RunUid, StepCall};

use crate::{
    calls::{Started, log_warning, start},
    client::{Client, logging_wait_for_room},
    errors::raise,
    rounds::{DataClass, Spec, seconds},
    values::{Pair, element_and_shape},
};

/// What the workers agree on, as `_run_spec.py` has it.
#[derive(FromPyObject)]
struct GivenSpec<'py> {
    round: Bound<'py, PyAny>,
    array: Option<Bound<'py, PyAny>>,
    settings: BTreeMap<String, String>,
    min_workers: Option<u32>,
    grace_period: f64,
}

impl GivenSpec<'_> {
    fn convert(self) -> PyResult<RunSpec> {
        let Spec(round) = self.round.extract()?;
        let mut spec = match self.array {
            None => RunSpec::new(round),
            Some(array) => {
                let (element, shape) = element_and_shape(&array)?;
                let array =
                    ArrayType::new(element, &shape).map_err(|error| PyValueError::new_err(error.to_string()))?;
                RunSpec::of_arrays(round, array)
            }
        };
        if let Some(count) = self.min_workers {
            spec = spec.skip_missed(count).grace_period(seconds("grace_period", self.grace_period)?);
        }
        Ok(self.settings.into_iter().fold(spec, |spec, (name, json)| spec.setting(name, json)))
    }
}

/// A Ready step. Python gets it as a dictionary.
#[derive(IntoPyObject)]
struct ReadyStep {
    number: u64,
    round: DataClass<Round>,
    notes: Vec<(String, Option<Vec<u8>>)>,
    counted: bool,
    arrays: Vec<u8>,
    sending: f64,
    waiting: f64,
    bytes_sent: u64,
    bytes_received: u64,
}

impl From<PublishedStep> for ReadyStep {
    fn from(published: PublishedStep) -> Self {
        Self {
            number: published.step.number,
            round: DataClass(published.step.round),
            notes: published.step.publications.into_iter().map(|each| (each.worker, each.note)).collect(),
            counted: published.is_counted,
            arrays: published.arrays,
            sending: published.sending.as_secs_f64(),
            waiting: published.waiting.as_secs_f64(),
            bytes_sent: published.bytes_sent,
            bytes_received: published.bytes_received,
        }
    }
}

/// A worker's session.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Session {
    client: silhouette_client::Client,
    run: Run,
}

#[pymethods]
impl Session {
    #[staticmethod]
    fn join<'py>(
        client: &Bound<'py, Client>,
        name: String,
        worker: String,
        spec: GivenSpec<'py>,
        uid: Option<&str>,
        saved_step: u64,
    ) -> Started<'py> {
        let (py, client) = (client.py(), client.get().connection()?);
        let (spec, uid) = (spec.convert()?, uid.map(parse_uid).transpose()?);
        start(py, async move {
            let run = logging_wait_for_room(&client, client.resume_run(name, worker, &spec, uid, saved_step)).await?;
            Ok::<_, Error>(Self { client, run })
        })
    }

    #[getter]
    fn uid(&self) -> String {
        self.run.uid().to_string()
    }

    #[getter]
    fn max_note_bytes(&self) -> usize {
        self.run.max_note_bytes()
    }

    fn publish<'py>(
        &self,
        py: Python<'py>,
        number: u64,
        pairs: Vec<Pair>,
        note: &[u8],
        timeout: Option<f64>,
    ) -> Started<'py> {
        self.send(py, self.run.publish(number, pairs).note(note), timeout)
    }

    fn publish_array<'py>(
        &self,
        py: Python<'py>,
        number: u64,
        array: &[u8],
        note: &[u8],
        timeout: Option<f64>,
    ) -> Started<'py> {
        self.send(py, self.run.publish_array(number, array).note(note), timeout)
    }

    fn leave<'py>(&self, py: Python<'py>, has_failed: bool) -> Started<'py> {
        let run = self.run.clone();
        start(py, async move {
            if has_failed {
                run.fail().await;
            } else {
                run.stop().await;
            }
            Ok::<_, Error>(())
        })
    }
}

impl Session {
    fn send<'py>(&self, py: Python<'py>, step: StepCall<'static>, timeout: Option<f64>) -> Started<'py> {
        let mut step = step.on_long_wait(|sentence| log_warning("silhouette_client", sentence));
        if let Some(timeout) = timeout {
            step = step.timeout(seconds("timeout", timeout)?);
        }
        let client = self.client.clone();
        start(py, async move { logging_wait_for_room(&client, step).await.map(ReadyStep::from) })
    }
}

/// Says that a worker has finished its run.
#[pyfunction]
pub(crate) fn finish_run<'py>(client: &Bound<'py, Client>, uid: &str, worker: String) -> Started<'py> {
    let (py, client, uid) = (client.py(), client.get().connection()?, parse_uid(uid)?);
    start(py, async move { client.finish_run(uid, &worker).await })
}

fn parse_uid(uid: &str) -> PyResult<RunUid> {
    uid.parse::<RunUid>().map_err(raise)
}
