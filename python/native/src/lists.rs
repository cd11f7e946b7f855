//! The entries of hashed lists, and the keys that sign them.

use std::io::{self, Cursor, Read};

use pyo3::{
    exceptions::{PyTypeError, PyValueError},
    prelude::*,
    pybacked::PyBackedBytes,
    types::{PyInt, PyIterator, PyString, PyTuple},
};
use silhouette_client::{
    Error,
    lists::{self, Columns, KeyKind, ListBuilder, ListFile, Tally, read_file},
};

use crate::{
    calls::{Progress, Started, start_blocking},
    errors::{Failure, list_flags_in_python, raise},
    values::{ValueType, encode_key, encode_value, plain, with_note},
};

/// A publisher's private key.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct SigningKey(pub(crate) lists::SigningKey);

#[pymethods]
impl SigningKey {
    #[new]
    fn new(pem: &str) -> PyResult<Self> {
        lists::SigningKey::from_pem(pem).map(Self).map_err(|error| raise(Failure::invalid(&error)))
    }

    #[staticmethod]
    fn generate() -> PyResult<Self> {
        lists::SigningKey::generate().map(Self).map_err(|_| raise(Error::Randomness))
    }

    fn to_pem<'py>(&self, py: Python<'py>) -> Bound<'py, PyString> {
        PyString::new(py, &self.0.to_pem())
    }

    #[getter]
    fn public_key(&self) -> String {
        self.0.public_key().to_string()
    }
}

/// The entries of a hashed list, until they are published.
#[pyclass(module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Entries(Option<(ListFile, ValueType)>);

#[pymethods]
impl Entries {
    /// Reads a list file, whose bytes the iterator yields to another thread. `size` is their number, or 0 if it is unknown.
    #[staticmethod]
    fn read<'py>(
        blocks: Bound<'py, PyIterator>,
        size: u64,
        kind: &str,
        column: Option<&str>,
        value_type: Option<ValueType>,
        progress: Py<Progress>,
    ) -> Started<'py> {
        let (py, kind, value_type) = (blocks.py(), key_kind(kind)?, value_type.unwrap_or(ValueType::Text));
        let columns = column.map(str::parse::<Columns>).transpose().map_err(|error| raise(Failure::invalid(&error)))?;
        let reader = BlockReader { blocks: blocks.unbind(), block: Cursor::default(), done: 0, size, progress };
        start_blocking(py, move || {
            let file = read_file(reader, kind, columns.as_ref(), |text| value_type.parse(text))?;
            Ok::<_, Failure>(Self(Some((file, value_type))))
        })
    }

    /// Collects keys, or pairs of a key and a value. Unlike in a file, an invalid key is an error.
    #[staticmethod]
    fn collect<'py>(items: &Bound<'py, PyAny>, kind: &str, value_type: Option<ValueType>) -> Started<'py> {
        let (py, kind) = (items.py(), key_kind(kind)?);
        let mut builder = ListBuilder::new(kind).map_err(|_| raise(Error::Randomness))?;
        let (mut read, mut found_type, mut has_line_ends) = (Tally::default(), value_type, false);
        for (position, item) in items.try_iter()?.enumerate() {
            let add = || {
                let item = item?;
                let (key, value) = if item.is_instance_of::<PyTuple>() {
                    let (key, value) = item.extract()?;
                    (plain(key)?, encode_value(value, value_type, &mut found_type)?)
                } else {
                    (plain(item)?, Vec::new())
                };
                // Its decimal digits would pass for hexadecimal ones, or for an IP address.
                if kind != KeyKind::Text && key.is_instance_of::<PyInt>() {
                    return Err(PyTypeError::new_err(format!("a key of the kind {kind} is str or bytes, not int")));
                }
                let is_text = key.is_instance_of::<PyString>();
                let key = encode_key(key)?;
                builder.add(&key, &value).map_err(raise)?;
                has_line_ends |= kind == KeyKind::Text && is_text && key.ends_with(b"\n");
                read.note(|| format!("\"{}\"", String::from_utf8_lossy(&key).escape_debug()));
                // No Python code runs while a list is iterated, so nothing else would notice Ctrl-C.
                py.check_signals()
            };
            add().map_err(|error| with_note(py, error, &format!("at position {position}")))?;
        }
        start_blocking(py, move || {
            let list = builder.finish()?;
            let mut warnings = list.warnings();
            warnings.extend(has_line_ends.then(|| LINE_END_WARNING.to_owned()));
            let file = ListFile { read, skipped: list.summary().single_label.clone(), warnings, list };
            Ok::<_, Failure>(Self(Some((file, found_type.unwrap_or(ValueType::Text)))))
        })
    }

    /// What may not be intended.
    fn warnings(&self) -> Vec<String> {
        self.0.iter().flat_map(|(file, _)| &file.warnings).map(|warning| list_flags_in_python(warning)).collect()
    }
}

/// For keys that were probably read from a file with `readlines`.
pub(crate) const LINE_END_WARNING: &str =
    "some keys end in a line break, and are found only with it; strip them, or pass the file itself";

impl Entries {
    /// The entries, and the type of their values.
    pub(crate) fn take(&mut self) -> PyResult<(ListFile, ValueType)> {
        self.0.take().ok_or_else(|| PyValueError::new_err("these entries have already been published"))
    }
}

/// Reads the bytes that an iterator of Python yields. Its exceptions become the causes of errors.
struct BlockReader {
    blocks: Py<PyIterator>,
    block: Cursor<Vec<u8>>,
    done: u64,
    size: u64,
    progress: Py<Progress>,
}

impl BlockReader {
    fn next_block(&self) -> io::Result<Option<Vec<u8>>> {
        let next = |py: Python<'_>| {
            let block = self.blocks.bind(py).clone().next();
            block.map(|block| Ok::<_, PyErr>(block?.extract::<PyBackedBytes>()?.to_vec())).transpose()
        };
        Python::try_attach(next).ok_or_else(|| io::Error::other("Python is exiting"))?.map_err(io::Error::other)
    }
}

impl Read for BlockReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.block.position() == self.block.get_ref().len() as u64 {
            let Some(block) = self.next_block()? else {
                self.progress.get().set_step("removing repeats".to_owned());
                return Ok(0);
            };
            self.done += block.len() as u64;
            self.progress.get().set(self.done, self.size);
            self.block = Cursor::new(block);
        }
        self.block.read(buffer)
    }
}

fn key_kind(name: &str) -> PyResult<KeyKind> {
    name.parse().map_err(|error| raise(Failure::invalid(&error)))
}
