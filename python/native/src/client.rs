//! The calls of a client.

use std::{mem, path::PathBuf, pin::pin, process, time::Duration};

use parking_lot::Mutex;
use pyo3::{exceptions::PyValueError, prelude::*, types::PyList};
use silhouette_client::{
    Agreement, Client as Connection, ClientBuilder, Error, Round, RoundName, RoundUid, ValueType, Wait,
};

use crate::{
    calls::{Progress, Started, log_warning, start},
    errors::raise,
    rounds::{DataClass, Name, Spec, Timeout, read_mode, seconds},
    series::{Series, parse_public_key},
    values::{Listing, Pair, RoundType, Values, encode_keys, encode_pairs, is_row_type, named_type},
};

/// A client and its settings.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Client {
    settings: ClientBuilder,
    /// The process that connected, and its connection; `None` once closed.
    current: Mutex<Option<(u32, Connection)>>,
}

#[pymethods]
impl Client {
    #[new]
    #[pyo3(signature = (
        endpoints, *, timeout=None, ca_certificate=None, certificate=None, token_file=None, server_name=None,
        discover_members=true, trust=None, system_ca=false, cache_bytes=None
    ))]
    #[expect(clippy::too_many_arguments, reason = "Python gives them by name")]
    fn new(
        endpoints: Vec<String>,
        timeout: Option<Timeout>,
        ca_certificate: Option<PathBuf>,
        certificate: Option<(PathBuf, PathBuf)>,
        token_file: Option<PathBuf>,
        server_name: Option<String>,
        discover_members: bool,
        trust: Option<&str>,
        system_ca: bool,
        cache_bytes: Option<i64>,
    ) -> PyResult<Self> {
        let mut settings = Connection::builder().endpoints(endpoints).discover_members(discover_members);
        if let Some(timeout) = timeout {
            settings = settings.timeout(timeout.duration()?);
        }
        if let Some(file) = ca_certificate {
            settings = settings.ca_certificate(file);
        }
        if system_ca {
            settings = settings.system_ca();
        }
        if let Some((certificate, key)) = certificate {
            settings = settings.certificate(certificate, key);
        }
        if let Some(file) = token_file {
            settings = settings.token_file(file);
        }
        if let Some(name) = server_name {
            settings = settings.server_name(name);
        }
        if let Some(trust) = trust {
            settings = settings.agreement(match trust {
                "any-node" => Agreement::AnyNode,
                "majority" => Agreement::Majority,
                _ => return Err(PyValueError::new_err(format!("trust is any-node or majority, not {trust:?}"))),
            });
        }
        if let Some(bytes) = cache_bytes {
            let bytes = bytes.try_into().map_err(|_| PyValueError::new_err("cache_bytes must not be negative"))?;
            settings = settings.cache_bytes(bytes);
        }
        let client = settings.clone().build().map_err(raise)?;
        Ok(Self { settings, current: Mutex::new(Some((process::id(), client))) })
    }

    /// A client with the same connections and cache, which can be closed on its own.
    fn share(&self) -> PyResult<Self> {
        Ok(Self { settings: self.settings.clone(), current: Mutex::new(Some((process::id(), self.connection()?))) })
    }

    /// Closes the connections, once running calls have ended.
    fn close(&self) {
        let closed = self.current.lock().take();
        // After a fork, dropping the parent's connection could wait for a lock that one of the parent's threads held.
        mem::forget(closed.filter(|(owner, _)| *owner != process::id()));
    }

    fn start_round<'py>(&self, py: Python<'py>, id: String, spec: Spec) -> Started<'py> {
        let client = self.connection()?;
        start(py, async move { logging_wait_for_room(&client, client.start_round(id, &spec.0)).await.map(DataClass) })
    }

    fn get_round<'py>(&self, py: Python<'py>, round: Name) -> Started<'py> {
        let client = self.connection()?;
        start(py, async move { client.get_round(round.0).await.map(DataClass) })
    }

    fn list_rounds<'py>(&self, py: Python<'py>) -> Started<'py> {
        let client = self.connection()?;
        start(py, async move { client.list_rounds().await.map(DataClass) })
    }

    fn list_series<'py>(&self, py: Python<'py>) -> Started<'py> {
        let client = self.connection()?;
        start(py, async move { client.list_series().await.map(|all| all.into_keys().collect::<Vec<_>>()) })
    }

    fn take_warnings(&self) -> Vec<String> {
        self.connection().map_or_default(|client| client.take_warnings())
    }

    fn series(
        &self,
        name: String,
        public_keys: Option<Vec<String>>,
        mode: &str,
        deadline: Option<f64>,
        refresh: Option<f64>,
    ) -> PyResult<Series> {
        let mut series = self.connection()?.series(name).mode(read_mode(mode)?);
        if let Some(deadline) = deadline {
            series = series.deadline(seconds("deadline", deadline)?);
        }
        if let Some(interval) = refresh {
            series = series.refresh(seconds("refresh", interval)?);
        }
        let Some(keys) = public_keys else { return Ok(Series(series)) };
        let keys = keys.iter().map(|key| parse_public_key(key)).collect::<PyResult<Vec<_>>>()?;
        series.verified_by(keys).map(Series).map_err(raise)
    }

    fn seal_round<'py>(&self, py: Python<'py>, round: Name) -> Started<'py> {
        let client = self.connection()?;
        start(py, async move {
            logging_wait_for_room(&client, client.seal_round(uid(&client, round).await?)).await.map(DataClass)
        })
    }

    fn delete_round<'py>(&self, py: Python<'py>, round: Name) -> Started<'py> {
        let client = self.connection()?;
        start(py, async move { client.delete_round(uid(&client, round).await?).await })
    }

    #[pyo3(signature = (round, timeout=None, progress=None))]
    fn wait<'py>(
        &self,
        py: Python<'py>,
        round: Name,
        timeout: Option<f64>,
        progress: Option<Py<Progress>>,
    ) -> Started<'py> {
        let client = self.connection()?;
        let timeout = timeout.map(|timeout| seconds("timeout", timeout)).transpose()?;
        start(py, async move { until_ready(client.wait(uid(&client, round).await?), timeout, progress).await })
    }

    #[pyo3(signature = (id, spec, worker, pairs, value_type, timeout=None, progress=None))]
    #[expect(clippy::too_many_arguments, reason = "they are those of three calls")]
    fn exchange<'py>(
        &self,
        py: Python<'py>,
        id: String,
        spec: Spec,
        worker: String,
        pairs: &Bound<'py, PyAny>,
        value_type: &Bound<'py, PyAny>,
        timeout: Option<f64>,
        progress: Option<Py<Progress>>,
    ) -> Started<'py> {
        let (client, pairs) = (self.connection()?, encode_publication(pairs, value_type, Spec(spec.0.clone()))?);
        let timeout = timeout.map(|timeout| seconds("timeout", timeout)).transpose()?;
        start(py, async move {
            let (_, wait) =
                logging_wait_for_room(&client, client.exchange(id, &spec.0, worker, pairs).publish()).await?;
            until_ready(wait, timeout, progress).await
        })
    }

    #[pyo3(signature = (round, worker, pairs, value_type, progress=None))]
    fn publish<'py>(
        &self,
        py: Python<'py>,
        round: Name,
        worker: String,
        pairs: &Bound<'py, PyAny>,
        value_type: &Bound<'py, PyAny>,
        progress: Option<Py<Progress>>,
    ) -> Started<'py> {
        let client = self.connection()?;
        let (pairs, are_rows) = (encode_pairs(pairs, named_type(value_type)?)?, is_row_type(value_type)?);
        start(py, async move {
            let (uid, recorded) = find(&client, round).await?;
            let mut publish = client.publish(uid, worker, pairs.for_round(recorded, are_rows)?);
            if let Some(progress) = progress {
                publish = publish.on_progress(move |now| progress.get().set(now.done, now.total));
            }
            logging_wait_for_room(&client, publish).await.map(DataClass)
        })
    }

    fn pairs<'py>(
        &self,
        py: Python<'py>,
        round: Name,
        #[pyo3(from_py_with = named_type)] wanted: Option<ValueType>,
        has_text_keys: bool,
    ) -> Started<'py> {
        let client = self.connection()?;
        start(py, async move { client.pairs(round.0).await.map(|pairs| Listing { pairs, wanted, has_text_keys }) })
    }

    fn get<'py>(
        &self,
        py: Python<'py>,
        round: Name,
        key: &Bound<'py, PyAny>,
        #[pyo3(from_py_with = named_type)] wanted: Option<ValueType>,
    ) -> Started<'py> {
        let (client, keys) = (self.connection()?, encode_keys(PyList::new(py, [key])?.as_any())?);
        start(py, async move {
            let answers = client.get_many(round.0, keys).for_one_key().await?;
            let recorded = round.1.with_answers(&answers);
            Ok::<_, Error>(Values { wanted, recorded, default: None, found: answers.into_values() })
        })
    }

    #[expect(clippy::too_many_arguments, reason = "Python gives them by name")]
    fn get_many<'py>(
        &self,
        py: Python<'py>,
        round: Name,
        keys: &Bound<'py, PyAny>,
        #[pyo3(from_py_with = named_type)] wanted: Option<ValueType>,
        exactly: Option<u32>,
        mode: &str,
        progress: Option<Py<Progress>>,
    ) -> Started<'py> {
        let client = self.connection()?;
        let (mode, keys) = (read_mode(mode)?, encode_keys(keys)?);
        start(py, async move {
            let mut lookups = client.get_many(round.0, keys).mode(mode);
            if let Some(number) = exactly {
                lookups = lookups.exactly(number);
            }
            if let Some(progress) = progress {
                lookups = lookups.on_progress(move |now| progress.get().set(now.done, now.total));
            }
            let answers = lookups.await?;
            let recorded = round.1.with_answers(&answers);
            Ok::<_, Error>(Values { wanted, recorded, default: None, found: answers.into_values() })
        })
    }
}

impl Client {
    /// This process's connection.
    pub(crate) fn connection(&self) -> PyResult<Connection> {
        let mut current = self.current.lock();
        let Some((owner, client)) = &*current else { return Err(PyValueError::new_err("the client is closed")) };
        let process = process::id();
        if *owner == process {
            return Ok(client.clone());
        }
        // This process was forked. The parent's connection belongs to threads that do not exist here.
        let own = self.settings.clone().build().map_err(raise)?;
        own.inherit_downloads(client);
        mem::forget(current.replace((process, own.clone())));
        Ok(own)
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.close();
    }
}

/// The bytes that `Client.publish` would send to a round with this spec.
#[pyfunction]
pub(crate) fn encode_publication(
    pairs: &Bound<'_, PyAny>,
    value_type: &Bound<'_, PyAny>,
    spec: Spec,
) -> PyResult<Vec<Pair>> {
    let Spec(spec) = spec;
    encode_pairs(pairs, named_type(value_type)?)?
        .for_round(RoundType::of(&spec), is_row_type(value_type)?)
        .map_err(raise)
}

/// Runs a wait that logs through Python.
async fn until_ready(
    wait: Wait<'static>,
    timeout: Option<Duration>,
    progress: Option<Py<Progress>>,
) -> Result<DataClass<Round>, Error> {
    let mut wait = wait.on_long_wait(|sentence| log_warning("silhouette_client", sentence));
    if let Some(timeout) = timeout {
        wait = wait.timeout(timeout);
    }
    if let Some(progress) = progress {
        wait = wait.on_progress(move |round| {
            progress.get().set(round.workers_published.into(), round.workers_expected.into());
        });
    }
    let ready = wait.await?;
    if let Some(warning) = ready.describe_early_sealing() {
        log_warning("silhouette_client", &warning);
    }
    Ok(DataClass(ready))
}

/// Makes a call, and logs once if it has to wait for room in the cluster, since no timeout ends that.
pub(crate) async fn logging_wait_for_room<T>(client: &Connection, call: impl IntoFuture<Output = T>) -> T {
    const POLLING_PAUSE: Duration = Duration::from_millis(250);
    let mut call = pin!(call.into_future());
    loop {
        if let Ok(result) = tokio::time::timeout(POLLING_PAUSE, &mut call).await {
            return result;
        }
        if let Some(wait) = client.waiting_for(Duration::MAX) {
            log_warning("silhouette_client", &format!("still waiting for {wait}"));
            return call.await;
        }
    }
}

/// The uid of a round that may be named by its id.
async fn uid(client: &Connection, round: Name) -> Result<RoundUid, Error> {
    Ok(find(client, round).await?.0)
}

/// The uid of a round, and the type of values that it records.
async fn find(client: &Connection, round: Name) -> Result<(RoundUid, RoundType), Error> {
    match round {
        Name(RoundName::Uid(uid), kind) => Ok((uid, kind)),
        Name(id, _) => client.get_round(id).await.map(|round| (round.uid, RoundType::of(&round.spec))),
    }
}
