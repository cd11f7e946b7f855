//! Converts rounds between the client library and the data classes of `silhouette_client.rounds`.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use pyo3::{
    exceptions::PyValueError,
    prelude::*,
    types::{IntoPyDict as _, PyDict, PyList, PyString, PyTuple},
};
use silhouette_client::{
    HashedList, Mode, Phase, Published, Round, RoundName, RoundOption, RoundSpec, ValueLength, Workers,
};

use crate::values::{RoundType, named_type, row_type};

/// A round that a call names: an id, or an object with a `uid` and perhaps the type of its values.
#[derive(Debug)]
pub(crate) struct Name(pub(crate) RoundName, pub(crate) RoundType);

impl<'py> FromPyObject<'_, 'py> for Name {
    type Error = PyErr;

    fn extract(object: Borrowed<'_, 'py, PyAny>) -> PyResult<Self> {
        if let Ok(id) = object.cast::<PyString>() {
            return Ok(Self(RoundName::Id(id.extract()?), RoundType::default()));
        }
        let uid: String = object.getattr("uid")?.extract()?;
        let uid = uid.parse().map_err(|error: silhouette_client::Error| PyValueError::new_err(error.to_string()))?;
        let kind = object.getattr("spec").and_then(|spec| round_type(&spec)).unwrap_or_default();
        Ok(Self(RoundName::Uid(uid), kind))
    }
}

/// Reads the `value_type` of a spec.
fn round_type(spec: &Bound<'_, PyAny>) -> PyResult<RoundType> {
    let given = spec.getattr("value_type")?;
    Ok(RoundType { value: named_type(&given)?, row: row_type(&given)? })
}

/// Seconds, as Python gives them.
pub(crate) fn seconds(name: &str, seconds: f64) -> PyResult<Duration> {
    let problem = || PyValueError::new_err(format!("{name} is a positive number of seconds"));
    Duration::try_from_secs_f64(seconds).ok().filter(|duration| !duration.is_zero()).ok_or_else(problem)
}

/// How long a round is kept: seconds, or infinity if it never expires.
pub(crate) fn retention(given: f64) -> PyResult<Duration> {
    if given == f64::INFINITY { Ok(RoundSpec::NEVER) } else { seconds("retention", given) }
}

/// A timeout: a number of seconds, or what `silhouettectl` reads from the environment, such as `30s`.
#[derive(Debug, FromPyObject)]
pub(crate) enum Timeout {
    Seconds(f64),
    Text(String),
}

impl Timeout {
    pub(crate) fn duration(self) -> PyResult<Duration> {
        match self {
            Self::Seconds(given) => seconds("timeout", given),
            Self::Text(text) => humantime::parse_duration(&text)
                .map_err(|error| PyValueError::new_err(format!("{text:?} is not a valid timeout: {error}"))),
        }
    }
}

/// The number of workers, or their names.
#[derive(FromPyObject)]
pub(crate) enum ExpectedWorkers {
    Count(u32),
    Named(Vec<String>),
}

/// The spec of a new round.
pub(crate) struct Spec(pub(crate) RoundSpec);

impl<'py> FromPyObject<'_, 'py> for Spec {
    type Error = PyErr;

    fn extract(object: Borrowed<'_, 'py, PyAny>) -> PyResult<Self> {
        let workers = match object.getattr("workers")?.extract()? {
            ExpectedWorkers::Count(count) => Workers::Count(count),
            ExpectedWorkers::Named(names) => Workers::Named(names),
        };
        let mut spec = RoundSpec::new(workers);
        spec.max_pairs = object.getattr("max_pairs")?.extract()?;
        spec.max_key_bytes = object.getattr("max_key_bytes")?.extract()?;
        if let Some(bytes) = object.getattr("fixed_value_bytes")?.extract()? {
            spec = spec.values_of(bytes);
        } else if let Some(bytes) = object.getattr("max_value_bytes")?.extract()? {
            spec = spec.values_up_to(bytes);
        }
        spec.on_conflict = choice(&object, "on_conflict")?;
        spec.on_deadline = choice(&object, "on_deadline")?;
        spec.downloads = choice(&object, "downloads")?;
        spec.absent_keys = choice(&object, "absent_keys")?;
        RoundType { value: spec.value_type, row: spec.row_type } = round_type(&object)?;
        let deadline: Option<f64> = object.getattr("deadline")?.extract()?;
        spec.deadline = deadline.map(|given| seconds("deadline", given)).transpose()?;
        spec.retention = object.getattr("retention")?.extract::<Option<f64>>()?.map(retention).transpose()?;
        spec.small_hint = object.getattr("small_hint")?.extract()?;
        spec.plain = object.getattr("plain")?.extract()?;
        spec.expected_lookups = object.getattr("expected_lookups")?.extract()?;
        Ok(Self(spec))
    }
}

fn choice<T: RoundOption>(object: &Bound<'_, PyAny>, name: &str) -> PyResult<T> {
    let given: String = object.getattr(name)?.extract()?;
    let names = || T::ALL.iter().map(|value| value.name()).collect::<Vec<_>>().join(", ");
    T::from_name(&given).ok_or_else(|| PyValueError::new_err(format!("{name} is one of {}, not {given:?}", names())))
}

/// A result that Python gets as a data class.
pub(crate) struct DataClass<T>(pub(crate) T);

fn create<'py>(py: Python<'py>, class: &str, fields: &Bound<'py, PyDict>) -> PyResult<Bound<'py, PyAny>> {
    py.import("silhouette_client.rounds")?.getattr(class)?.call((), Some(fields))
}

impl<'py> IntoPyObject<'py> for DataClass<Round> {
    type Target = PyAny;
    type Output = Bound<'py, PyAny>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        let round = self.0;
        let phase = match round.phase {
            Phase::Open => "open",
            Phase::Sealed => "sealed",
            Phase::Ready => "ready",
            Phase::Failed => "failed",
            Phase::Expired => "expired",
            _ => "unknown",
        };
        let published = round.workers.iter().filter(|worker| worker.published).map(|worker| &worker.worker);
        let published: Vec<_> = published.collect();
        let fields = PyDict::new(py);
        fields.set_item("id", &round.id)?;
        fields.set_item("uid", round.uid.to_string())?;
        fields.set_item("phase", phase)?;
        fields.set_item("failure", &round.failure)?;
        fields.set_item("workers_published", round.workers_published)?;
        fields.set_item("workers_expected", round.workers_expected)?;
        fields.set_item("workers", PyTuple::new(py, published)?)?;
        fields.set_item("capacity", round.capacity)?;
        fields.set_item("age", round.age().as_secs_f64())?;
        fields.set_item("hashed", round.hashed_list().map(DataClass))?;
        fields.set_item("parts", PyTuple::new(py, round.parts.iter().map(ToString::to_string))?)?;
        fields.set_item("is_part", round.is_part)?;
        fields.set_item("reserved_bytes", round.reserved_bytes)?;
        fields.set_item("spec", describe_spec(py, &round.spec)?)?;
        create(py, "Round", &fields)
    }
}

impl<'py> IntoPyObject<'py> for DataClass<HashedList> {
    type Target = PyAny;
    type Output = Bound<'py, PyAny>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        let fields = PyDict::new(py);
        fields.set_item("keys", self.0.key_kind.as_str())?;
        fields.set_item("entries", self.0.entries)?;
        fields.set_item("parts", self.0.parts)?;
        fields.set_item("fingerprint_bytes", self.0.fingerprint_bytes)?;
        fields.set_item("false_hits_one_in", self.0.false_hits_one_in)?;
        fields.set_item("changed_at", self.0.changed_at.map(|time| datetime(py, time)).transpose()?)?;
        if let Some(signature) = self.0.signature {
            fields.set_item("signer", signature.signer.to_string())?;
            fields.set_item("signed_at", datetime(py, signature.signed_at)?)?;
            fields.set_item("expires_at", datetime(py, signature.expires_at)?)?;
        }
        create(py, "HashedList", &fields)
    }
}

/// A time as a `datetime` in UTC.
fn datetime(py: Python<'_>, time: SystemTime) -> PyResult<Bound<'_, PyAny>> {
    let module = py.import("datetime")?;
    let seconds = time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64();
    module.getattr("datetime")?.call_method1("fromtimestamp", (seconds, module.getattr("UTC")?))
}

fn describe_spec<'py>(py: Python<'py>, spec: &RoundSpec) -> PyResult<Bound<'py, PyAny>> {
    let fields = PyDict::new(py);
    match &spec.workers {
        Workers::Count(count) => fields.set_item("workers", count)?,
        Workers::Named(names) => fields.set_item("workers", PyTuple::new(py, names)?)?,
    }
    match spec.value_length {
        None => {}
        Some(ValueLength::UpTo(bytes)) => fields.set_item("max_value_bytes", bytes)?,
        Some(ValueLength::Exactly(bytes)) => fields.set_item("fixed_value_bytes", bytes)?,
    }
    fields.set_item("max_pairs", spec.max_pairs)?;
    fields.set_item("max_key_bytes", spec.max_key_bytes)?;
    fields.set_item("on_conflict", spec.on_conflict.name())?;
    fields.set_item("deadline", spec.deadline.map(|time| time.as_secs_f64()))?;
    fields.set_item("on_deadline", spec.on_deadline.name())?;
    let kept = |time: Duration| if time == RoundSpec::NEVER { f64::INFINITY } else { time.as_secs_f64() };
    fields.set_item("retention", spec.retention.map(kept))?;
    fields.set_item("small_hint", spec.small_hint)?;
    fields.set_item("plain", spec.plain)?;
    fields.set_item("expected_lookups", spec.expected_lookups)?;
    fields.set_item("downloads", spec.downloads.name())?;
    fields.set_item("absent_keys", spec.absent_keys.name())?;
    fields.set_item("value_type", RoundType::of(spec))?;
    create(py, "RoundSpec", &fields)
}

impl<'py> IntoPyObject<'py> for DataClass<Vec<Round>> {
    type Target = PyList;
    type Output = Bound<'py, PyList>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        let rounds: Vec<_> =
            self.0.into_iter().map(|round| DataClass(round).into_pyobject(py)).collect::<PyResult<_>>()?;
        PyList::new(py, rounds)
    }
}

impl<'py> IntoPyObject<'py> for DataClass<Published> {
    type Target = PyAny;
    type Output = Bound<'py, PyAny>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        let Published { pairs, already, .. } = self.0;
        let fields = [("already", already)].into_py_dict(py)?;
        fields.set_item("pairs", pairs)?;
        create(py, "Published", &fields)
    }
}

/// How values are read, by its name in Python.
pub(crate) fn read_mode(name: &str) -> PyResult<Mode> {
    match name {
        "auto" => Ok(Mode::Auto),
        "pir" => Ok(Mode::Pir),
        "download" => Ok(Mode::Download),
        _ => Err(PyValueError::new_err(format!("mode is one of auto, pir, download, not {name:?}"))),
    }
}
