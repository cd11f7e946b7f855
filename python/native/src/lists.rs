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
    lists::{self, AddError, Allowlist, Columns, FileError, FileSummary, KeyKind, List, ListBuilder, Tally},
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

/// A hashed list that takes in its allowlists, and then its sources.
#[pyclass(module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Draft(Option<(Stage, Report)>);

#[derive(Debug)]
enum Stage {
    Allowlists(Allowlist),
    Sources(ListBuilder),
}

/// What a list's files and keys had.
#[derive(Debug)]
pub(crate) struct Report {
    kind: KeyKind,
    /// The type that the caller has declared, and the one that the values have so far.
    declared_type: Option<ValueType>,
    pub(crate) value_type: Option<ValueType>,
    /// Of all sources together.
    pub(crate) read: Tally,
    pub(crate) skipped: Tally,
    pub(crate) lines: Vec<String>,
    warnings: Vec<String>,
}

/// What a file or a collection of keys is to a list.
#[derive(FromPyObject)]
#[pyo3(from_item_all)]
struct Role {
    is_allowlist: bool,
    /// Set if there are several files or collections.
    name: Option<String>,
    /// Set if it is one of several sources.
    identity: Option<String>,
}

#[pymethods]
impl Draft {
    #[new]
    fn new(kind: &str, value_type: Option<ValueType>) -> PyResult<Self> {
        let kind = kind.parse().map_err(|error| raise(Failure::invalid(&error)))?;
        let allowlist = Allowlist::new(kind).map_err(|_| raise(Error::Randomness))?;
        let (read, skipped, lines, warnings) = Default::default();
        let report = Report { kind, declared_type: value_type, value_type, read, skipped, lines, warnings };
        Ok(Self(Some((Stage::Allowlists(allowlist), report))))
    }

    /// Reads a list file, whose bytes the iterator yields to another thread. `size` is their number, or 0 if it is unknown.
    fn read<'py>(
        &mut self,
        role: Role,
        blocks: Bound<'py, PyIterator>,
        size: u64,
        column: Option<&str>,
        progress: Py<Progress>,
    ) -> Started<'py> {
        let (py, (stage, mut report)) = (blocks.py(), self.take(&role)?);
        let columns = column.map(str::parse::<Columns>).transpose().map_err(|error| raise(Failure::invalid(&error)))?;
        let reader = BlockReader { blocks: blocks.unbind(), block: Cursor::default(), done: 0, size, progress };
        start_blocking(py, move || {
            let (columns, value_type) = (columns.as_ref(), report.value_type.unwrap_or(ValueType::Text));
            let read = match stage {
                Stage::Allowlists(allowlist) => {
                    allowlist.read_file(reader, columns, |_| Ok(())).map(|(next, file)| (Stage::Allowlists(next), file))
                }
                Stage::Sources(builder) => builder
                    .read_file(reader, columns, |text| value_type.parse(text), |_| Ok(()))
                    .map(|(next, file)| (Stage::Sources(next), file)),
            };
            let (stage, file) = read.map_err(|error| match error {
                FileError::Unreadable(_) | FileError::Spill(_) => Failure::from(error),
                error => Error::InvalidArgument(role.about(&list_flags_in_python(&error.to_string()))).into(),
            })?;
            if !role.is_allowlist && columns.is_some_and(Columns::has_value) {
                report.value_type = Some(value_type);
            }
            report.add(&role, &file);
            Ok::<_, Failure>(Self(Some((stage, report))))
        })
    }

    /// Collects keys, or pairs of a key and a value. Unlike in a file, an invalid key is an error.
    #[expect(clippy::needless_pass_by_value, reason = "pyo3 extracts arguments by value")]
    fn collect(&mut self, role: Role, items: &Bound<'_, PyAny>) -> PyResult<Self> {
        let (py, (mut stage, mut report)) = (items.py(), self.take(&role)?);
        let (kind, mut summary, mut has_line_ends) = (report.kind, FileSummary::default(), false);
        let skipped_before =
            if let Stage::Sources(builder) = &stage { builder.summary().single_label.count } else { 0 };
        for (position, item) in items.try_iter()?.enumerate() {
            let add = || {
                let item = item?;
                let (key, value) = if item.is_instance_of::<PyTuple>() && !role.is_allowlist {
                    let (key, value) = item.extract()?;
                    (plain(key)?, encode_value(value, report.declared_type, &mut report.value_type)?)
                } else {
                    (plain(item)?, Vec::new())
                };
                // Its decimal digits would pass for hexadecimal ones, or for an IP address.
                if kind != KeyKind::Text && key.is_instance_of::<PyInt>() {
                    return Err(PyTypeError::new_err(format!("a key of the kind {kind} is str or bytes, not int")));
                }
                let is_text = key.is_instance_of::<PyString>();
                let key = encode_key(key)?;
                stage.add(&key, &value).map_err(raise)?;
                has_line_ends |= kind == KeyKind::Text && is_text && key.ends_with(b"\n");
                summary.read.note(|| format!("\"{}\"", String::from_utf8_lossy(&key).escape_debug()));
                // No Python code runs while a list is iterated, so nothing else would notice Ctrl-C.
                py.check_signals()
            };
            add().map_err(|error| with_note(py, error, &role.about(&format!("at position {position}"))))?;
        }
        summary.warnings.extend(has_line_ends.then(|| LINE_END_WARNING.to_owned()));
        if let Stage::Sources(builder) = &stage {
            let single_label = &builder.summary().single_label;
            summary.skipped.count = single_label.count - skipped_before;
            summary.skipped.example = single_label.example.clone().filter(|_| summary.skipped.count > 0);
        }
        report.add(&role, &summary);
        Ok(Self(Some((stage, report))))
    }

    /// Removes repeated, covered and freed entries.
    fn finish<'py>(&mut self, py: Python<'py>, progress: &Progress) -> Started<'py> {
        let (stage, mut report) = self.0.take().ok_or_else(already_used)?;
        progress.set_step("removing repeats".to_owned());
        start_blocking(py, move || {
            let list = stage.into_builder().finish()?;
            report.lines.extend(list.summary_lines());
            report.warnings.extend(list.warnings());
            Ok::<_, Failure>(Entries(Some((list, report))))
        })
    }
}

impl Draft {
    /// Takes out the state for a step, which gives it back in a new draft.
    fn take(&mut self, role: &Role) -> PyResult<(Stage, Report)> {
        let (stage, report) = self.0.take().ok_or_else(already_used)?;
        if role.is_allowlist {
            return Ok((stage, report));
        }
        let mut builder = stage.into_builder();
        if let Some((name, identity)) = role.name.as_ref().zip(role.identity.as_ref()) {
            builder.begin_source(name, identity);
        }
        Ok((Stage::Sources(builder), report))
    }
}

impl Stage {
    fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), AddError> {
        match self {
            Self::Allowlists(allowlist) => Ok(allowlist.add(key)?),
            Self::Sources(builder) => builder.add(key, value),
        }
    }

    fn into_builder(self) -> ListBuilder {
        match self {
            Self::Allowlists(allowlist) => allowlist.into_builder(),
            Self::Sources(builder) => builder,
        }
    }
}

impl Role {
    fn about(&self, sentence: &str) -> String {
        self.name.as_ref().map_or_else(|| sentence.to_owned(), |name| format!("{name}: {sentence}"))
    }
}

impl Report {
    fn add(&mut self, role: &Role, file: &FileSummary) {
        if !role.is_allowlist {
            self.read.add(&file.read);
            self.skipped.add(&file.skipped);
        }
        self.lines.extend(file.lines().iter().map(|line| role.about(line)));
        self.warnings.extend(file.warnings.iter().map(|warning| role.about(warning)));
    }
}

/// The entries of a hashed list, until they are published.
#[pyclass(module = "silhouette_client._native")]
#[derive(Debug)]
pub(crate) struct Entries(Option<(List, Report)>);

#[pymethods]
impl Entries {
    /// What may not be intended.
    fn warnings(&self) -> Vec<String> {
        self.0.iter().flat_map(|(_, report)| &report.warnings).map(|warning| list_flags_in_python(warning)).collect()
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
