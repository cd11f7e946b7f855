//! The calls of a series.

use pyo3::prelude::*;
use silhouette_client::Error;

use crate::{
    calls::{Progress, Started, start},
    client::read_mode,
    rounds::{DataClass, retention},
    values::{Pairs, ValueType, Values, encode_keys, encode_pairs},
};

/// A series, for one call: it belongs to the connection of the process that made it.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Series(pub(crate) silhouette_client::Series);

/// The keyword arguments of `publish`.
#[derive(Clone, Copy, FromPyObject)]
#[pyo3(from_item_all)]
struct ListOptions {
    retention: f64,
    small_hint: bool,
    allow_empty: bool,
}

#[pymethods]
impl Series {
    fn publish<'py>(
        &self,
        pairs: &Bound<'py, PyAny>,
        value_type: Option<ValueType>,
        options: ListOptions,
        progress: Py<Progress>,
    ) -> Started<'py> {
        let (series, kept) = (self.0.clone(), retention(options.retention)?);
        let Pairs(encoded, kind) = encode_pairs(pairs, value_type)?;
        start(pairs.py(), async move {
            // Finding the repeats among millions of pairs takes seconds.
            let mut publish = tokio::task::block_in_place(|| series.publish(encoded)).retention(kept);
            publish = publish.value_type(kind.unwrap_or(ValueType::Text).recorded());
            if !options.small_hint {
                publish = publish.full_hint();
            }
            if options.allow_empty {
                publish = publish.allow_empty();
            }
            let published = publish.on_progress(move |now| progress.get().set(now.done, now.total)).await?;
            Ok::<_, Error>(DataClass(published.round))
        })
    }

    fn get_many<'py>(
        &self,
        keys: &Bound<'py, PyAny>,
        wanted: Option<ValueType>,
        exactly: Option<u32>,
        mode: &str,
    ) -> Started<'py> {
        let mut lookups = self.0.get_many(encode_keys(keys)?).mode(read_mode(mode)?);
        if let Some(number) = exactly {
            lookups = lookups.exactly(number);
        }
        start(keys.py(), async move {
            let found = lookups.await?;
            let recorded = ValueType::of_round(found.answers.value_type());
            let values =
                Values { wanted, recorded, default: Some(ValueType::Bytes), found: found.answers.into_values() };
            Ok::<_, Error>((found.edition.round_id, found.edition.possibly_old, values))
        })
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
