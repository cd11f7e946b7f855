//! The type of the arrays that the workers of a run publish, and their division into values.

use std::fmt;

use crate::{ElementType, RowTypeError, v1};

/// The most axes of an array, as in `NumPy`.
const MAX_AXES: usize = 64;

/// The element type and shape of an array of numbers. It is laid out like a [`RowType`](crate::RowType), but may be much larger.
///
/// ```
/// use silhouette_proto::{ArrayType, ElementType};
///
/// let model = ArrayType::new(ElementType::F32, &[6_250, 16])?;
/// assert_eq!((model.to_string().as_str(), model.bytes()), ("f32x6250x16", 400_000));
/// # Ok::<_, silhouette_proto::ArrayTypeError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArrayType {
    element: ElementType,
    shape: Vec<u32>,
    bytes: u32,
}

/// Why something is not an [`ArrayType`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ArrayTypeError {
    /// The element type is unknown.
    #[error(transparent)]
    Element(#[from] RowTypeError),
    /// There are no axes or too many, or the array is empty or too long.
    #[error("an array has 1 to {MAX_AXES} axes, and at least one byte but less than 4 GiB")]
    Shape,
}

impl ArrayType {
    /// The bytes of an array that one value of its round holds. Four such values fill a chunk of a publication.
    pub const PART_BYTES: u32 = 65_280;

    /// The most bytes of a [key](Self::key).
    pub const KEY_BYTES: u32 = 32;

    /// The type of arrays whose axes have these lengths.
    pub fn new(element: ElementType, shape: &[u32]) -> Result<Self, ArrayTypeError> {
        let bytes = shape.iter().try_fold(element.bytes() as u32, |bytes, length| bytes.checked_mul(*length));
        let bytes = bytes.filter(|bytes| *bytes > 0 && (1..=MAX_AXES).contains(&shape.len()));
        Ok(Self { element, shape: shape.to_vec(), bytes: bytes.ok_or(ArrayTypeError::Shape)? })
    }

    /// The length of a whole array.
    pub const fn bytes(&self) -> u32 {
        self.bytes
    }

    /// The number of values that hold an array.
    pub const fn parts(&self) -> u32 {
        self.bytes.div_ceil(Self::PART_BYTES)
    }

    /// The key of a part of an array, for the worker at this position in the run's spec.
    pub fn key(worker: usize, part: u32) -> String {
        format!("{worker}/{part}")
    }
}

impl fmt::Display for ArrayType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.element.name())?;
        self.shape.iter().try_for_each(|length| write!(f, "x{length}"))
    }
}

impl From<&ArrayType> for v1::RowType {
    fn from(array: &ArrayType) -> Self {
        Self { element: array.element.to_wire().into(), shape: array.shape.clone() }
    }
}

impl TryFrom<&v1::RowType> for ArrayType {
    type Error = ArrayTypeError;

    fn try_from(array: &v1::RowType) -> Result<Self, ArrayTypeError> {
        Self::new(ElementType::from_wire(array.element())?, &array.shape)
    }
}
