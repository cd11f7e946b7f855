//! Converts keys and values between Python objects and bytes, like `silhouettectl` with `--value-type`.

use std::borrow::Cow;

use pyo3::{
    IntoPyObjectExt as _,
    exceptions::{PyTypeError, PyValueError},
    intern,
    prelude::*,
    types::{PyBytes, PyDict, PyFloat, PyInt, PyString, PyTuple},
};

use silhouette_client::{Answers, ElementType, Error, RoundSpec, RowType, ValueType};

/// A key and its value.
pub(crate) type Pair = (Vec<u8>, Vec<u8>);

/// Reads the name of a type, or `None`. The values of a round with rows of numbers are bytes.
pub(crate) fn named_type(object: &Bound<'_, PyAny>) -> PyResult<Option<ValueType>> {
    if is_row_type(object)? {
        return Ok(Some(ValueType::Bytes));
    }
    let find = |name: String| {
        ValueType::from_name(&name).ok_or_else(|| PyValueError::new_err(format!("{name:?} is not a type of values")))
    };
    object.extract::<Option<String>>()?.map(find).transpose()
}

/// Whether an object is the numpy type of a row of numbers.
pub(crate) fn is_row_type(object: &Bound<'_, PyAny>) -> PyResult<bool> {
    object.hasattr(intern!(object.py(), "subdtype"))
}

/// The code of an element type in numpy, such as `f4`.
fn numpy_code(element: ElementType) -> String {
    format!("{}{}", &element.name()[..1], element.bytes())
}

/// Reads the numpy type of a row of numbers; `None` for any other object.
pub(crate) fn row_type(object: &Bound<'_, PyAny>) -> PyResult<Option<RowType>> {
    if !is_row_type(object)? {
        return Ok(None);
    }
    let (element, shape) = element_and_shape(object)?;
    RowType::new(element, &shape).map(Some).map_err(|error| PyValueError::new_err(error.to_string()))
}

/// Reads the numpy type of a row or an array of numbers.
pub(crate) fn element_and_shape(object: &Bound<'_, PyAny>) -> PyResult<(ElementType, Vec<u32>)> {
    let base = object.getattr("base")?;
    let code = format!("{}{}", base.getattr("kind")?, base.getattr("itemsize")?);
    let differs = || PyTypeError::new_err(format!("{base} differs between machines; use rows of float64"));
    let element = ElementType::ALL.into_iter().find(|element| numpy_code(*element) == code).ok_or_else(differs)?;
    Ok((element, object.getattr("shape")?.extract()?))
}

/// What a round records about its values.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct RoundType {
    pub(crate) value: Option<ValueType>,
    pub(crate) row: Option<RowType>,
}

impl RoundType {
    pub(crate) const fn of(spec: &RoundSpec) -> Self {
        Self { value: spec.value_type, row: spec.row_type }
    }

    /// The type of these answers. Where they have none, it is this one.
    pub(crate) fn with_answers(self, answers: &Answers) -> Self {
        Self { value: answers.value_type().or(self.value), row: answers.row_type().or(self.row) }
    }
}

/// Python gets the numpy type of the rows, or else the name of the type, or else `None`.
impl<'py> IntoPyObject<'py> for RoundType {
    type Target = PyAny;
    type Output = Bound<'py, PyAny>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        let Some(row) = self.row else { return self.value.map(ValueType::name).into_bound_py_any(py) };
        let shape = PyTuple::new(py, row.shape().collect::<Vec<_>>())?;
        py.import("numpy")?.call_method1("dtype", ((format!("<{}", numpy_code(row.element())), shape),))
    }
}

/// Converts a value to another type, unless that would change it. Bytes stand for any type.
fn convert(kind: ValueType, bytes: &[u8], to: ValueType) -> Option<Cow<'_, [u8]>> {
    use ValueType::{Bytes, F64, I64, Json, Text, U64};
    if kind == to || matches!((kind, to), (Bytes, _) | (_, Bytes) | (Text | Json, Text | Json)) {
        return Some(bytes.into());
    }
    let whole = match (kind, bytes.try_into().ok()?) {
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

/// The type that a Python object is published as.
fn type_of(object: &Bound<'_, PyAny>) -> PyResult<ValueType> {
    if object.is_instance_of::<PyBytes>() {
        Ok(ValueType::Bytes)
    } else if object.is_instance_of::<PyString>() {
        Ok(ValueType::Text)
    } else if object.is_instance_of::<PyInt>() {
        Ok(ValueType::I64)
    } else if object.is_instance_of::<PyFloat>() {
        Ok(ValueType::F64)
    } else {
        let class = object.get_type().name()?;
        Err(PyTypeError::new_err(format!(
            "a value is bytes, str, int or float, not {class}; publish_array takes rows of numbers"
        )))
    }
}

fn encode(kind: ValueType, object: &Bound<'_, PyAny>) -> PyResult<Vec<u8>> {
    match kind {
        ValueType::Text | ValueType::Json => Ok(object.extract::<String>()?.into_bytes()),
        ValueType::I64 => {
            let advice =
                |error| with_note(object.py(), error, "for integers from 2**63 on, give value_type=numpy.uint64");
            Ok(object.extract::<i64>().map_err(advice)?.to_le_bytes().to_vec())
        }
        ValueType::U64 => Ok(object.extract::<u64>()?.to_le_bytes().to_vec()),
        ValueType::F64 => {
            let number = object.extract::<f64>()?;
            // Python compares an integer with a float exactly.
            if object.is_instance_of::<PyInt>() && object.ne(number)? {
                return Err(PyValueError::new_err("an int has too many digits to be stored as a float"));
            }
            Ok(number.to_le_bytes().to_vec())
        }
        _ => Ok(object.cast::<PyBytes>()?.as_bytes().to_vec()),
    }
}

/// The bytes of a value in a file. Unlike for the command line, bytes are not base64 there.
pub(crate) fn parse_value(kind: ValueType, text: &str) -> Result<Vec<u8>, String> {
    if !kind.is_number() {
        return Ok(text.into());
    }
    kind.parse_number(text.trim()).map(Vec::from).ok_or_else(|| format!("the value is not a valid {}", kind.name()))
}

fn decode<'py>(kind: ValueType, py: Python<'py>, bytes: &[u8]) -> PyResult<Bound<'py, PyAny>> {
    let eight = || {
        let problem = || format!("a value has {} bytes, but {} needs 8", bytes.len(), kind.name());
        <[u8; 8]>::try_from(bytes).map_err(|_| PyValueError::new_err(problem()))
    };
    match kind {
        ValueType::Text | ValueType::Json => match str::from_utf8(bytes) {
            Ok(text) => text.into_bound_py_any(py),
            Err(_) => Err(PyValueError::new_err("a value is not text in UTF-8; look it up as bytes")),
        },
        ValueType::I64 => i64::from_le_bytes(eight()?).into_bound_py_any(py),
        ValueType::U64 => u64::from_le_bytes(eight()?).into_bound_py_any(py),
        ValueType::F64 => f64::from_le_bytes(eight()?).into_bound_py_any(py),
        _ => PyBytes::new(py, bytes).into_bound_py_any(py),
    }
}

/// Pairs to publish, and the type of their values unless there are none.
#[derive(Debug)]
pub(crate) struct Pairs(pub(crate) Vec<Pair>, pub(crate) Option<ValueType>);

impl Pairs {
    /// The pairs, with values of the type that their round records. Without one, readers could take numbers for another type.
    pub(crate) fn for_round(self, round: RoundType, are_rows: bool) -> Result<Vec<Pair>, Error> {
        let (Self(mut pairs, kind), recorded) = (self, round.value);
        let refuse = |problem: &str| Err(Error::InvalidArgument(problem.to_owned()));
        if are_rows && round.row.is_none() {
            return refuse(
                "rows need a round for them; publish to the result of start_round with a spec such as RoundSpec(..., \
                 value_type=np.dtype((np.float32, 16)))",
            );
        }
        if let Some(kind) = kind.filter(|kind| *kind != ValueType::Bytes && !pairs.is_empty()) {
            if let Some(row) = round.row {
                return refuse(&format!("the round has rows of {row}, not single values; use publish_array"));
            }
            if kind.is_number() && matches!(recorded, None | Some(ValueType::Bytes)) {
                return refuse(
                    "numbers need a round that records their type; add value_type=int or value_type=float to its RoundSpec",
                );
            }
        }
        let Some((kind, recorded)) = kind.zip(recorded).filter(|(kind, recorded)| kind != recorded) else {
            return Ok(pairs);
        };
        for (position, (_, value)) in pairs.iter_mut().enumerate() {
            let problem = || {
                format!(
                    "the value at position {position} cannot be stored exactly as {}, the round's type",
                    recorded.name()
                )
            };
            *value = convert(kind, value, recorded).ok_or_else(|| Error::InvalidArgument(problem()))?.into_owned();
        }
        Ok(pairs)
    }
}

/// The bytes of all pairs that are not masked. Without a type, each value has the type of its object, and all must have the same.
pub(crate) fn encode_pairs(pairs: &Bound<'_, PyAny>, given: Option<ValueType>) -> PyResult<Pairs> {
    let mut first = given;
    let mut encoded = Vec::with_capacity(pairs.len().unwrap_or_default());
    let masked = pairs.py().import("numpy.ma")?.getattr("masked")?;
    for (position, pair) in pairs.try_iter()?.enumerate() {
        let encode = || {
            let (key, value): (Bound<'_, PyAny>, Bound<'_, PyAny>) = pair?.extract()?;
            if key.is(&masked) || value.is(&masked) {
                return Ok(None);
            }
            Ok(Some((encode_key(key)?, encode_value(value, given, &mut first)?)))
        };
        encoded.extend(encode().map_err(|error| with_note(pairs.py(), error, &format!("at position {position}")))?);
    }
    Ok(Pairs(encoded, first))
}

/// The bytes of a value. Without a given type, it has that of its object, which must be that of the first value.
pub(crate) fn encode_value(
    value: Bound<'_, PyAny>,
    given: Option<ValueType>,
    first: &mut Option<ValueType>,
) -> PyResult<Vec<u8>> {
    let value = plain(value)?;
    if let Some(kind) = given {
        return encode(kind, &value);
    }
    let kind = type_of(&value)?;
    if *first.get_or_insert(kind) != kind {
        return Err(PyTypeError::new_err("the values have different types; convert them, or give value_type"));
    }
    encode(kind, &value)
}

/// The bytes of all keys.
pub(crate) fn encode_keys(keys: &Bound<'_, PyAny>) -> PyResult<Vec<Vec<u8>>> {
    if keys.is_instance_of::<PyString>() || keys.is_instance_of::<PyBytes>() {
        return Err(PyTypeError::new_err("keys are passed as a list; for one key, use get"));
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
    let is_array = || object.getattr(intern!(py, "size")).and_then(|size| size.ne(1)).unwrap_or(false);
    if is_plain || !object.hasattr(intern!(py, "dtype"))? || is_array() {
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
/// and the type that the round records.
#[derive(Debug)]
pub(crate) struct Values {
    /// The type that was asked for.
    pub(crate) wanted: Option<ValueType>,
    pub(crate) recorded: RoundType,
    /// The type to use if there is neither of these.
    pub(crate) default: Option<ValueType>,
    pub(crate) found: Vec<Option<Vec<u8>>>,
}

impl Values {
    fn object<'py>(&self, py: Python<'py>, bytes: &[u8]) -> PyResult<Bound<'py, PyAny>> {
        let untyped =
            || PyTypeError::new_err("the round records no type of values; give value_type, or dtype for an array");
        let kind = self.wanted.or(self.recorded.value).or(self.default).ok_or_else(untyped)?;
        if let Some(row) = self.recorded.row.filter(|_| kind != ValueType::Bytes) {
            return Err(PyValueError::new_err(format!("the round has rows of {row}; use get_array, without a dtype")));
        }
        let recorded = self.recorded.value.unwrap_or(kind);
        let problem = || format!("a value of the round's type {} is not a valid {}", recorded.name(), kind.name());
        decode(kind, py, &convert(recorded, bytes, kind).ok_or_else(|| PyValueError::new_err(problem()))?)
    }
}

impl<'py> IntoPyObject<'py> for Values {
    type Target = PyTuple;
    type Output = Bound<'py, PyTuple>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        let values = self.found.iter().map(|value| value.as_ref().map(|bytes| self.object(py, bytes)).transpose());
        (values.collect::<PyResult<Vec<_>>>()?, self.recorded).into_pyobject(py)
    }
}

/// All pairs of a plain round. Python gets a dictionary.
#[derive(Debug)]
pub(crate) struct Listing {
    pub(crate) pairs: silhouette_client::Pairs,
    /// The type of values that was asked for.
    pub(crate) wanted: Option<ValueType>,
    pub(crate) has_text_keys: bool,
}

impl<'py> IntoPyObject<'py> for Listing {
    type Target = PyDict;
    type Output = Bound<'py, PyDict>;
    type Error = PyErr;

    fn into_pyobject(self, py: Python<'py>) -> PyResult<Self::Output> {
        let recorded = RoundType { value: self.pairs.value_type(), row: self.pairs.row_type() };
        let types = Values { wanted: self.wanted, recorded, default: None, found: Vec::new() };
        let not_text = |_| PyValueError::new_err("a key of the round is not a valid str; list it with key_type=bytes");
        let dictionary = PyDict::new(py);
        for (key, value) in self.pairs.iter() {
            let value = types.object(py, value)?;
            if self.has_text_keys {
                dictionary.set_item(str::from_utf8(key).map_err(not_text)?, value)?;
            } else {
                dictionary.set_item(key, value)?;
            }
        }
        Ok(dictionary)
    }
}
