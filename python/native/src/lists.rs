//! The entries of hashed lists, and the keys that sign them.

use std::{
    io::{self, Cursor, Read},
    path::PathBuf,
};

use pyo3::{
    exceptions::{PyTypeError, PyValueError},
    prelude::*,
    pybacked::PyBackedBytes,
    types::{PyInt, PyIterator, PyString, PyTuple},
};
use silhouette_client::{
    Error, ValueType,
    lists::{self, Columns, Compilation, FileError, FileSummary, Input, KeyKind, Layout, List, Report, arrange},
};

use crate::{
    calls::{Progress, Started, start_blocking},
    errors::{Failure, raise},
    values::{encode_key, encode_value, named_type, parse_value, plain, with_note},
};

/// A publisher's private key.
#[pyclass(frozen, module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct SigningKey(pub(crate) lists::SigningKey);

#[pymethods]
impl SigningKey {
    #[new]
    fn new(pem: &str) -> PyResult<Self> {
        let invalid = |error| Error::InvalidArgument(format!("{error}, or with SigningKey.generate()"));
        lists::SigningKey::from_pem(pem).map(Self).map_err(|error| raise(invalid(error)))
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

/// A hashed list that takes in its allowlists, and then its sources.
#[pyclass(module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Draft {
    /// A step takes it out, and gives it back in a new draft.
    compilation: Option<Compilation>,
    /// The type that the caller has declared, and the one that the values have so far.
    declared_type: Option<ValueType>,
    value_type: Option<ValueType>,
}

/// What a file or a collection of keys is to a list.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
struct Role {
    name: Option<String>,
    is_allowlist: bool,
    is_downloaded: bool,
}

#[pymethods]
impl Draft {
    /// Returns a draft, and the positions of its inputs in the order in which it must get them.
    #[staticmethod]
    fn begin(
        kind: &str,
        #[pyo3(from_py_with = named_type)] value_type: Option<ValueType>,
        roles: Vec<Role>,
    ) -> PyResult<(Self, Vec<usize>)> {
        let kind = kind.parse().map_err(|error| raise(Failure::invalid(&error)))?;
        let (mut order, mut inputs) = (Vec::new(), Vec::new());
        for (title, (position, role)) in arrange(roles.into_iter().enumerate(), |(_, role)| role.is_allowlist) {
            let Role { name, is_allowlist, is_downloaded } = role;
            let name = name.unwrap_or(title);
            inputs.push(Input { identity: name.clone(), name, is_allowlist, is_downloaded });
            order.push(position);
        }
        let compilation = Compilation::new(kind, inputs).map_err(|_| raise(Error::Randomness))?;
        Ok((Self { compilation: Some(compilation), declared_type: value_type, value_type }, order))
    }

    /// Reads a list file, whose bytes the iterator yields to another thread. `size` is their number, or 0 if it is unknown.
    fn read<'py>(
        &mut self,
        blocks: Bound<'py, PyIterator>,
        size: u64,
        file_name: PathBuf,
        column: Option<&str>,
        progress: Py<Progress>,
    ) -> Started<'py> {
        let (py, compilation) = (blocks.py(), self.compilation.take().ok_or_else(already_used)?);
        let columns = column.map(str::parse::<Columns>).transpose().map_err(|error| raise(Failure::invalid(&error)))?;
        let reader = BlockReader { blocks: blocks.unbind(), block: Cursor::default(), done: 0, size, progress };
        if !compilation.is_at_allowlist() && columns.as_ref().is_some_and(Columns::has_value) {
            self.value_type.get_or_insert_default();
        }
        let (prefix, declared_type, value_type) = (compilation.prefix(), self.declared_type, self.value_type);
        start_blocking(py, move || {
            let parse = |text: &str| parse_value(value_type.unwrap_or_default(), text);
            let layout =
                Layout { is_named_csv: Layout::is_csv_name(file_name), columns: columns.as_ref(), ..Layout::default() };
            match compilation.read_file(reader, layout, parse, |_| Ok(())) {
                Ok(compilation) => Ok(Self { compilation: Some(compilation), declared_type, value_type }),
                Err(error @ (FileError::Unreadable(_) | FileError::Spill(_))) => Err(Failure::from(error)),
                Err(error) => Err(Failure::ListFile(format!("{prefix}{error}"))),
            }
        })
    }

    /// Collects keys, or pairs of a key and a value. Unlike in a file, an invalid key is an error.
    fn collect(&mut self, items: &Bound<'_, PyAny>) -> PyResult<Self> {
        let (py, mut compilation) = (items.py(), self.compilation.take().ok_or_else(already_used)?);
        let (kind, mut summary, mut has_line_ends) = (compilation.builder().kind(), FileSummary::default(), false);
        let (prefix, skipped_before) = (compilation.prefix(), compilation.builder().summary().single_label.count);
        for (position, item) in items.try_iter()?.enumerate() {
            let add = || {
                let item = item?;
                let (key, value) = if item.is_instance_of::<PyTuple>() && !compilation.is_at_allowlist() {
                    let (key, value) = item.extract()?;
                    (plain(key)?, encode_value(value, self.declared_type, &mut self.value_type)?)
                } else {
                    (plain(item)?, Vec::new())
                };
                // Its decimal digits would pass for hexadecimal ones, or for an IP address.
                if kind != KeyKind::Text && key.is_instance_of::<PyInt>() {
                    return Err(PyTypeError::new_err(format!("a key of the kind {kind} is str or bytes, not int")));
                }
                let is_text = key.is_instance_of::<PyString>();
                let key = encode_key(key)?;
                compilation.add(&key, &value).map_err(raise)?;
                has_line_ends |= kind == KeyKind::Text && is_text && key.ends_with(b"\n");
                summary.read.note(|| format!("\"{}\"", String::from_utf8_lossy(&key).escape_debug()));
                // No Python code runs while a list is iterated, so nothing else would notice Ctrl-C.
                py.check_signals()
            };
            add().map_err(|error| with_note(py, error, &format!("{prefix}at position {position}")))?;
        }
        summary.warnings.extend(has_line_ends.then(|| LINE_END_WARNING.to_owned()));
        let single_label = &compilation.builder().summary().single_label;
        summary.skipped.count = single_label.count - skipped_before;
        summary.skipped.example = single_label.example.clone().filter(|_| summary.skipped.count > 0);
        compilation.end_keys(summary);
        Ok(Self { compilation: Some(compilation), ..*self })
    }

    /// Removes duplicate, covered and exempted entries.
    fn finish<'py>(&mut self, py: Python<'py>, progress: &Progress) -> Started<'py> {
        let compilation = self.compilation.take().ok_or_else(already_used)?;
        let value_type = self.value_type.unwrap_or_default();
        progress.set_step("removing repeats".to_owned());
        start_blocking(py, move || Ok::<_, Failure>(Entries(Some(compilation.finish()?), value_type)))
    }
}

/// The entries of a hashed list until they are published, and the type of their values.
#[pyclass(module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Entries(Option<(List, Report)>, pub(crate) ValueType);

#[pymethods]
impl Entries {
    /// What may not be intended.
    fn warnings(&self) -> Vec<String> {
        self.0.iter().flat_map(|(_, report)| &report.warnings).cloned().collect()
    }
}

/// For keys that were probably read from a file with `readlines`.
pub(crate) const LINE_END_WARNING: &str =
    "some keys end in a line break, and are found only with it; strip them, or pass the file itself";

impl Entries {
    pub(crate) fn take(&mut self) -> PyResult<(List, Report)> {
        self.0.take().ok_or_else(already_used)
    }
}

fn already_used() -> PyErr {
    PyValueError::new_err("these entries have already been used")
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
            let Some(block) = self.next_block()? else { return Ok(0) };
            self.done += block.len() as u64;
            self.progress.get().set(self.done, self.size);
            self.block = Cursor::new(block);
        }
        self.block.read(buffer)
    }
}
