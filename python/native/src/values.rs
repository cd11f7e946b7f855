//! Converts keys and values between Python objects and bytes, like `silhouettectl` with `--value-type`.

use pyo3::{
    IntoPyObjectExt as _,
    exceptions::{PyTypeError, PyValueError},
    intern,
    prelude::*,
    types::{PyBytes, PyFloat, PyInt, PyList, PyString},
};

/// The type of values. Numbers are 8 bytes, little-endian.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ValueType {
    Bytes,
    Text,
    I64,
    U64,
    F64,
}

/// A key and its value.
pub(crate) type Pair = (Vec<u8>, Vec<u8>);

impl ValueType {
    const ALL: [Self; 5] = [Self::Bytes, Self::Text, Self::I64, Self::U64, Self::F64];

    const fn name(self) -> &'static str {
        match self {
            Self::Bytes => "bytes",
            Self::Text => "text",
            Self::I64 => "i64",
            Self::U64 => "u64",
            Self::F64 => "f64",
        }
    }

    /// The type that a Python object is published as.
    fn of(object: &Bound<'_, PyAny>) -> PyResult<Self> {
        if object.is_instance_of::<PyBytes>() {
            Ok(Self::Bytes)
        } else if object.is_instance_of::<PyString>() {
            Ok(Self::Text)
        } else if object.is_instance_of::<PyInt>() {
            Ok(Self::I64)
        } else if object.is_instance_of::<PyFloat>() {
            Ok(Self::F64)
        } else {
            let class = object.get_type().name()?;
            Err(PyTypeError::new_err(format!("a value is bytes, str, int or float, not {class}")))
        }
    }

    fn encode(self, object: &Bound<'_, PyAny>) -> PyResult<Vec<u8>> {
        match self {
            Self::Bytes => Ok(object.cast::<PyBytes>()?.as_bytes().to_vec()),
            Self::Text => Ok(object.extract::<String>()?.into_bytes()),
            Self::I64 => Ok(object.extract::<i64>()?.to_le_bytes().to_vec()),
            Self::U64 => Ok(object.extract::<u64>()?.to_le_bytes().to_vec()),
            Self::F64 => Ok(object.extract::<f64>()?.to_le_bytes().to_vec()),
        }
    }

    fn decode<'py>(self, py: Python<'py>, bytes: &[u8]) -> PyResult<Bound<'py, PyAny>> {
        let eight = || {
            let problem = || format!("a value has {} bytes, but {} needs 8", bytes.len(), self.name());
            <[u8; 8]>::try_from(bytes).map_err(|_| PyValueError::new_err(problem()))
        };
        match self {
            Self::Bytes => PyBytes::new(py, bytes).into_bound_py_any(py),
            Self::Text => match str::from_utf8(bytes) {
                Ok(text) => text.into_bound_py_any(py),
                Err(_) => Err(PyValueError::new_err("a value is not text in UTF-8; look it up as bytes")),
            },
            Self::I64 => i64::from_le_bytes(eight()?).into_bound_py_any(py),
            Self::U64 => u64::from_le_bytes(eight()?).into_bound_py_any(py),
            Self::F64 => f64::from_le_bytes(eight()?).into_bound_py_any(py),
        }
    }
}

impl<'py> FromPyObject<'_, 'py> for ValueType {
    type Error = PyErr;

    fn extract(object: Borrowed<'_, 'py, PyAny>) -> PyResult<Self> {
        let name: String = object.extract()?;
        let known = Self::ALL.into_iter().find(|kind| kind.name() == name);
        known.ok_or_else(|| PyValueError::new_err(format!("{name:?} is not a type of values")))
    }
}

/// The bytes of all pairs. Without a type, each value has the type of its object, and all must have the same.
pub(crate) fn encode_pairs(pairs: &Bound<'_, PyAny>, given: Option<ValueType>) -> PyResult<Vec<Pair>> {
    let mut first = None;
    let mut encoded = Vec::with_capacity(pairs.len().unwrap_or_default());
    for (position, pair) in pairs.try_iter()?.enumerate() {
        let encode = || {
            let (key, value): (Bound<'_, PyAny>, Bound<'_, PyAny>) = pair?.extract()?;
            let key = encode_key(key)?;
            if let Some(kind) = given {
                return Ok((key, kind.encode(&value)?));
            }
            let value = plain(value)?;
            let kind = ValueType::of(&value)?;
            if *first.get_or_insert(kind) != kind {
                let problem = "the values have different types; convert them, or give value_type";
                return Err(PyTypeError::new_err(problem));
            }
            Ok((key, kind.encode(&value)?))
        };
        encoded.push(encode().map_err(|error| with_note(pairs.py(), error, &format!("at position {position}")))?);
    }
    Ok(encoded)
}

/// The bytes of all keys.
pub(crate) fn encode_keys(keys: &Bound<'_, PyAny>) -> PyResult<Vec<Vec<u8>>> {
    let mut encoded = Vec::with_capacity(keys.len().unwrap_or_default());
    for (position, key) in keys.try_iter()?.enumerate() {
        let key = key.and_then(encode_key);
        encoded.push(key.map_err(|error| with_note(keys.py(), error, &format!("at position {position}")))?);
    }
    Ok(encoded)
}

/// A whole number is its digits, so that other languages and `silhouettectl` find it as text.
fn encode_key(key: Bound<'_, PyAny>) -> PyResult<Vec<u8>> {
    let key = plain(key)?;
    if let Ok(text) = key.cast::<PyString>() {
        Ok(text.extract::<String>()?.into_bytes())
    } else if let Ok(bytes) = key.cast::<PyBytes>() {
        Ok(bytes.as_bytes().to_vec())
    } else if key.is_instance_of::<PyInt>() {
        Ok(key.extract::<i128>()?.to_string().into_bytes())
    } else {
        let class = key.get_type().name()?;
        Err(PyTypeError::new_err(format!("a key is bytes, str or int, not {class}")))
    }
}

/// The Python object of a numpy scalar; others as they are.
fn plain(object: Bound<'_, PyAny>) -> PyResult<Bound<'_, PyAny>> {
    let py = object.py();
    let is_plain = object.is_instance_of::<PyString>()
        || object.is_instance_of::<PyInt>()
        || object.is_instance_of::<PyFloat>()
        || object.is_instance_of::<PyBytes>();
    if is_plain || !object.hasattr(intern!(py, "dtype"))? {
        Ok(object)
    } else {
        object.call_method0(intern!(py, "item"))
    }
}

fn with_note(py: Python<'_>, error: PyErr, note: &str) -> PyErr {
    match error.value(py).call_method1(intern!(py, "add_note"), (note,)) {
        Ok(_) => error,
        Err(failure) => failure,
    }
}

/// Values that were looked up: a list with an object for each, or `None` for a key that was not published.
#[derive(Debug)]
pub(crate) struct Values {
    pub(crate) kind: ValueType,
    pub(crate) found: Vec<Option<Vec<u8>>>,
}

impl<'py> IntoPyObject<'py> for Values {
    type Target = PyList;
    type Output = Bound<'py, PyList>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        let decode = |value: &Option<Vec<u8>>| value.as_ref().map(|bytes| self.kind.decode(py, bytes)).transpose();
        let values: Vec<_> = self.found.iter().map(decode).collect::<PyResult<_>>()?;
        PyList::new(py, values)
    }
}
