//! The calls of a series.

use pyo3::prelude::*;
use silhouette_client::{
    Edition, Error, HashedList, PublishHashed, PublishStep, ValueType,
    lists::{PublicKey, Verdict},
};

use crate::{
    calls::{Progress, Started, start},
    errors::{Failure, raise},
    lists::{Entries, SigningKey},
    rounds::{DataClass, read_mode, retention, seconds},
    values::{Pairs, RoundType, Values, encode_keys, encode_pairs, named_type},
};

/// A series, for one call: it belongs to the connection of the process that made it.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Series(pub(crate) silhouette_client::Series);

/// Records which list was in service before a feed was downloaded. Get one from `Series.baseline`.
#[pyclass(frozen, from_py_object, module = "silhouette_client._native")]
#[derive(Debug, Clone, Copy)]
pub(crate) struct Baseline(silhouette_client::Baseline);

/// Fails unless the signing key belongs to the public key.
#[pyfunction]
pub(crate) fn check_signer(key: Option<&SigningKey>, public_key: &str) -> PyResult<()> {
    PublishHashed::check_signer(key.map(|key| &key.0), parse_public_key(public_key)?).map_err(raise)
}

pub(crate) fn parse_public_key(text: &str) -> PyResult<PublicKey> {
    text.parse::<PublicKey>().map_err(|error| raise(Failure::invalid(&error)))
}

/// The keyword arguments of `publish`.
#[derive(Clone, Copy, FromPyObject)]
#[pyo3(from_item_all)]
struct ListOptions {
    retention: f64,
    small_hint: bool,
    allow_empty: bool,
    min_keys: Option<u64>,
    baseline: Option<Baseline>,
}

/// The keyword arguments of `publish_hashed` that are not about the entries.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
struct HashedListOptions {
    public_key: Option<String>,
    retention: f64,
    valid_for: Option<f64>,
    min_keys: Option<u64>,
    fingerprint_bytes: Option<u8>,
    baseline: Baseline,
}

#[pymethods]
impl Series {
    fn publish<'py>(
        &self,
        pairs: &Bound<'py, PyAny>,
        #[pyo3(from_py_with = named_type)] value_type: Option<ValueType>,
        options: ListOptions,
        progress: Py<Progress>,
    ) -> Started<'py> {
        let (series, kept) = (self.0.clone(), retention(options.retention)?);
        let Pairs(encoded, kind) = encode_pairs(pairs, value_type)?;
        start(pairs.py(), async move {
            // Finding the repeats among millions of pairs takes seconds.
            let mut publish = tokio::task::block_in_place(|| series.publish(encoded)).retention(kept);
            publish = publish.value_type(kind.unwrap_or(ValueType::Text));
            if !options.small_hint {
                publish = publish.full_hint();
            }
            if options.allow_empty {
                publish = publish.allow_empty();
            }
            if let Some(least) = options.min_keys {
                publish = publish.min_keys(least);
            }
            if let Some(Baseline(baseline)) = options.baseline {
                publish = publish.baseline(baseline);
            }
            let published = publish.on_progress(move |now| progress.get().set(now.done, now.total)).await?;
            Ok::<_, Error>(DataClass(published.round))
        })
    }

    fn publish_hashed<'py>(
        &self,
        entries: &Bound<'py, Entries>,
        key: Option<&SigningKey>,
        options: HashedListOptions,
        progress: Py<Progress>,
    ) -> Started<'py> {
        let (list, report) = entries.borrow_mut().take()?;
        let (summary, value_type) = (report.lines.join("\n"), entries.borrow().1);
        let (covered, freed) = (list.summary().covered.clone(), list.summary().freed.clone());
        let tallies = [report.read, report.skipped, covered, freed].map(|tally| (tally.count, tally.example));
        let mut publish = self.0.publish_hashed(list).retention(retention(options.retention)?);
        publish = publish.baseline(options.baseline.0).value_type(value_type).on_progress(report_steps(progress));
        if let Some(key) = key {
            publish = publish.sign_with(key.0.clone());
        }
        if let Some(text) = options.public_key {
            publish = publish.public_key(parse_public_key(&text)?);
        }
        if let Some(validity) = options.valid_for {
            publish = publish.valid_for(seconds("valid_for", validity)?);
        }
        if let Some(entries) = options.min_keys {
            publish = publish.min_keys(entries);
        }
        if let Some(bytes) = options.fingerprint_bytes {
            publish = publish.fingerprint_bytes(bytes);
        }
        start(entries.py(), async move {
            let published = publish.await?;
            Ok::<_, Error>((DataClass(published.round), published.pairs, tallies, summary))
        })
    }

    fn get_many<'py>(
        &self,
        keys: &Bound<'py, PyAny>,
        #[pyo3(from_py_with = named_type)] wanted: Option<ValueType>,
        exactly: Option<u32>,
        mode: Option<&str>,
    ) -> Started<'py> {
        let mut lookups = self.with_mode(mode)?.get_many(encode_keys(keys)?);
        if let Some(number) = exactly {
            lookups = lookups.exactly(number);
        }
        start(keys.py(), async move {
            let found = lookups.await?;
            let values = values_of(&found.edition, wanted, found.answers.into_values());
            Ok::<_, Error>((describe(found.edition), values, found.matched))
        })
    }

    /// Gives the list, and for each key its value, its entry and its problem, each of which may be `None`.
    fn check<'py>(
        &self,
        keys: &Bound<'py, PyAny>,
        #[pyo3(from_py_with = named_type)] wanted: Option<ValueType>,
        exactly: Option<u32>,
        mode: Option<&str>,
    ) -> Started<'py> {
        let mut lookups = self.with_mode(mode)?.check(encode_keys(keys)?);
        if let Some(number) = exactly {
            lookups = lookups.exactly(number);
        }
        start(keys.py(), async move {
            let checked = lookups.await?;
            let split = |verdict| match verdict {
                Verdict::Listed(hit) => (Some(hit.value), Some(hit.entry), None),
                Verdict::Unlisted => (None, None, None),
                Verdict::Invalid(problem) => (None, None, Some(problem.to_string())),
            };
            let (values, entries, problems): (_, Vec<_>, Vec<_>) = checked.verdicts.into_iter().map(split).collect();
            let values = values_of(&checked.edition, wanted, values);
            Ok::<_, Error>((describe(checked.edition), values, entries, problems))
        })
    }

    fn baseline<'py>(&self, py: Python<'py>) -> Started<'py> {
        let series = self.0.clone();
        start(py, async move { series.baseline().await.map(Baseline) })
    }

    fn rounds<'py>(&self, py: Python<'py>) -> Started<'py> {
        let series = self.0.clone();
        start(py, async move { series.rounds().await.map(DataClass) })
    }

    fn rollback<'py>(&self, py: Python<'py>) -> Started<'py> {
        let series = self.0.clone();
        start(py, async move { series.rollback().await.map(|rollback| DataClass(rollback.restored)) })
    }

    fn delete<'py>(&self, py: Python<'py>) -> Started<'py> {
        let series = self.0.clone();
        start(py, async move { series.delete().await.map(drop) })
    }
}

impl Series {
    /// The series with the mode of one call, if the call names one.
    fn with_mode(&self, mode: Option<&str>) -> PyResult<silhouette_client::Series> {
        let series = self.0.clone();
        Ok(match mode {
            Some(name) => series.mode(read_mode(name)?),
            None => series,
        })
    }
}

/// The id of a list, whether it is possibly old, whether it is verified, and its manifest.
fn describe(edition: Edition) -> (String, bool, bool, Option<DataClass<HashedList>>) {
    (edition.round_id, edition.possibly_old, edition.verified, edition.hashed.map(DataClass))
}

fn values_of(edition: &Edition, wanted: Option<ValueType>, found: Vec<Option<Vec<u8>>>) -> Values {
    let recorded = RoundType { value: edition.value_type(), row: None };
    Values { wanted, recorded, default: Some(ValueType::Bytes), found }
}

/// Shows the steps of a hashed list's publication, such as `uploading part 2 of 4`.
fn report_steps(progress: Py<Progress>) -> impl FnMut(PublishStep) + Send {
    let mut subject = String::new();
    move |step| {
        let (verb, done, total) = match step {
            PublishStep::Filling { part, parts } => {
                subject = if parts > 1 { format!("part {part} of {parts}") } else { "the list".to_owned() };
                ("preparing", 0, 0)
            }
            PublishStep::Uploading(now) => ("uploading", now.done, now.total),
            PublishStep::Encoding => ("encoding", 0, 0),
            PublishStep::Checking(now) => ("checking", now.done, now.total),
            _ => return,
        };
        progress.get().set(done, total);
        progress.get().set_step(format!("{verb} {subject}"));
    }
}
