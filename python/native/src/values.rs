//! Converts keys and values between Python objects and bytes, like `silhouettectl` with `--value-type`.

use std::borrow::Cow;

use pyo3::{
    IntoPyObjectExt as _,
    exceptions::{PyTypeError, PyValueError},
    intern,
    prelude::*,
    types::{PyBytes, PyFloat, PyInt, PyString, PyTuple},
};

use silhouette_client::{Error, ValueType as Recorded};

/// The type of values. Numbers are 8 bytes, little-endian.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ValueType {
    Bytes,
    Text,
    I64,
    U64,
    F64,
    Json,
}

/// A key and its value.
pub(crate) type Pair = (Vec<u8>, Vec<u8>);

impl ValueType {
    const ALL: [Self; 6] = [Self::Bytes, Self::Text, Self::I64, Self::U64, Self::F64, Self::Json];

    /// The type as a round records it.
    pub(crate) const fn recorded(self) -> Recorded {
        match self {
            Self::Bytes => Recorded::Bytes,
            Self::Text => Recorded::Text,
            Self::I64 => Recorded::I64,
            Self::U64 => Recorded::U64,
            Self::F64 => Recorded::F64,
            Self::Json => Recorded::Json,
        }
    }

    /// The type that a round has recorded, if this version knows it.
    pub(crate) fn of_round(recorded: Option<Recorded>) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| Some(kind.recorded()) == recorded)
    }

    /// Converts a value to another type, unless that would change it. Bytes stand for any type.
    fn convert(self, bytes: &[u8], to: Self) -> Option<Cow<'_, [u8]>> {
        use ValueType::{Bytes, F64, I64, Json, Text, U64};
        if self == to || matches!((self, to), (Bytes, _) | (_, Bytes) | (Text | Json, Text | Json)) {
            return Some(bytes.into());
        }
        let whole = match (self, bytes.try_into().ok()?) {
            (I64, bytes) => i128::from(i64::from_le_bytes(bytes)),
            (U64, bytes) => i128::from(u64::from_le_bytes(bytes)),
            (F64, bytes) => Some(f64::from_le_bytes(bytes)).filter(|number| number.fract() == 0.0)? as i128,
            _ => return None,
        };
        let converted = match to {
            I64 => i64::try_from(whole).ok()?.to_le_bytes(),
            U64 => u64::try_from(whole).ok()?.to_le_bytes(),
            F64 => Some(whole as f64).filter(|&number| number as i128 == whole)?.to_le_bytes(),
            _ => return None,
        };
        Some(converted.to_vec().into())
    }

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Bytes => "bytes",
            Self::Text => "text",
            Self::I64 => "i64",
            Self::U64 => "u64",
            Self::F64 => "f64",
            Self::Json => "json",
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
            Self::Text | Self::Json => Ok(object.extract::<String>()?.into_bytes()),
            Self::I64 => Ok(object.extract::<i64>()?.to_le_bytes().to_vec()),
            Self::U64 => Ok(object.extract::<u64>()?.to_le_bytes().to_vec()),
            Self::F64 => Ok(object.extract::<f64>()?.to_le_bytes().to_vec()),
        }
    }

    /// The bytes of a value in a file.
    pub(crate) fn parse(self, text: &str) -> Result<Vec<u8>, String> {
        let number = match self {
            Self::Bytes | Self::Text | Self::Json => return Ok(text.into()),
            Self::I64 => text.trim().parse().map(i64::to_le_bytes).ok(),
            Self::U64 => text.trim().parse().map(u64::to_le_bytes).ok(),
            Self::F64 => text.trim().parse().map(f64::to_le_bytes).ok(),
        };
        number.map(Vec::from).ok_or_else(|| format!("the value is not a valid {}", self.name()))
    }

    fn decode<'py>(self, py: Python<'py>, bytes: &[u8]) -> PyResult<Bound<'py, PyAny>> {
        let eight = || {
            let problem = || format!("a value has {} bytes, but {} needs 8", bytes.len(), self.name());
            <[u8; 8]>::try_from(bytes).map_err(|_| PyValueError::new_err(problem()))
        };
        match self {
            Self::Bytes => PyBytes::new(py, bytes).into_bound_py_any(py),
            Self::Text | Self::Json => match str::from_utf8(bytes) {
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

/// Pairs to publish, and the type of their values unless there are none.
#[derive(Debug)]
pub(crate) struct Pairs(pub(crate) Vec<Pair>, pub(crate) Option<ValueType>);

impl Pairs {
    /// The pairs, with values of the type that their round records.
    pub(crate) fn for_round(self, recorded: Option<ValueType>) -> Result<Vec<Pair>, Error> {
        let Self(mut pairs, kind) = self;
        let Some((kind, recorded)) = kind.zip(recorded).filter(|(kind, recorded)| kind != recorded) else {
            return Ok(pairs);
        };
        for (position, (_, value)) in pairs.iter_mut().enumerate() {
            let problem =
                || format!("the round has values of type {}, unlike that at position {position}", recorded.name());
            *value = kind.convert(value, recorded).ok_or_else(|| Error::InvalidArgument(problem()))?.into_owned();
        }
        Ok(pairs)
    }
}

/// The bytes of all pairs. Without a type, each value has the type of its object, and all must have the same.
pub(crate) fn encode_pairs(pairs: &Bound<'_, PyAny>, given: Option<ValueType>) -> PyResult<Pairs> {
    let mut first = given;
    let mut encoded = Vec::with_capacity(pairs.len().unwrap_or_default());
    for (position, pair) in pairs.try_iter()?.enumerate() {
        let encode = || {
            let (key, value): (Bound<'_, PyAny>, Bound<'_, PyAny>) = pair?.extract()?;
            Ok((encode_key(key)?, encode_value(value, given, &mut first)?))
        };
        encoded.push(encode().map_err(|error| with_note(pairs.py(), error, &format!("at position {position}")))?);
    }
    Ok(Pairs(encoded, first))
}

/// The bytes of a value. Without a given type, it has that of its object, which must be that of the first value.
pub(crate) fn encode_value(
    value: Bound<'_, PyAny>,
    given: Option<ValueType>,
    first: &mut Option<ValueType>,
) -> PyResult<Vec<u8>> {
    if let Some(kind) = given {
        return kind.encode(&value);
    }
    let value = plain(value)?;
    let kind = ValueType::of(&value)?;
    if *first.get_or_insert(kind) != kind {
        return Err(PyTypeError::new_err("the values have different types; convert them, or give value_type"));
    }
    kind.encode(&value)
}

/// The bytes of all keys.
pub(crate) fn encode_keys(keys: &Bound<'_, PyAny>) -> PyResult<Vec<Vec<u8>>> {
    if keys.is_instance_of::<PyString>() || keys.is_instance_of::<PyBytes>() {
        return Err(PyTypeError::new_err("keys are a list; for one key, use get"));
    }
    let mut encoded = Vec::with_capacity(keys.len().unwrap_or_default());
    for (position, key) in keys.try_iter()?.enumerate() {
        let key = key.and_then(encode_key);
        encoded.push(key.map_err(|error| with_note(keys.py(), error, &format!("at position {position}")))?);
    }
    Ok(encoded)
}

/// A whole number is its digits, so that other languages and `silhouettectl` find it as text.
pub(crate) fn encode_key(key: Bound<'_, PyAny>) -> PyResult<Vec<u8>> {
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
pub(crate) fn plain(object: Bound<'_, PyAny>) -> PyResult<Bound<'_, PyAny>> {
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

pub(crate) fn with_note(py: Python<'_>, error: PyErr, note: &str) -> PyErr {
    match error.value(py).call_method1(intern!(py, "add_note"), (note,)) {
        Ok(_) => error,
        Err(failure) => failure,
    }
}

/// Values that were looked up. Python gets a list with an object for each, or `None` for a key that was not published,
/// and the name of the type that the round records.
#[derive(Debug)]
pub(crate) struct Values {
    /// The type that was asked for.
    pub(crate) wanted: Option<ValueType>,
    pub(crate) recorded: Option<ValueType>,
    /// The type to use if there is neither of these.
    pub(crate) default: Option<ValueType>,
    pub(crate) found: Vec<Option<Vec<u8>>>,
}

impl<'py> IntoPyObject<'py> for Values {
    type Target = PyTuple;
    type Output = Bound<'py, PyTuple>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        let decode = |bytes: &Vec<u8>| {
            let kind = self.wanted.or(self.recorded).or(self.default);
            let kind =
                kind.ok_or_else(|| PyTypeError::new_err("the round records no type of values; give value_type"))?;
            let recorded = self.recorded.unwrap_or(kind);
            let problem = || format!("a value of the round's type {} is not a valid {}", recorded.name(), kind.name());
            kind.decode(py, &recorded.convert(bytes, kind).ok_or_else(|| PyValueError::new_err(problem()))?)
        };
        let values = self.found.iter().map(|value| value.as_ref().map(decode).transpose());
        (values.collect::<PyResult<Vec<_>>>()?, self.recorded.map(ValueType::name)).into_pyobject(py)
    }
}
