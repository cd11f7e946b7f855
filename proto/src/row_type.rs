//! The type of values that are rows of numbers.

use std::{fmt, str::FromStr};

use crate::v1;

/// Maximum number of axes of a row.
const MAX_AXES: usize = 8;

/// The type of each number in a row. All are little-endian.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[expect(missing_docs, reason = "the variants are named like Rust's types")]
pub enum ElementType {
    Bool,
    I8,
    I16,
    I32,
    I64,
    U8,
    U16,
    U32,
    U64,
    F16,
    F32,
    F64,
}

impl ElementType {
    /// All types.
    pub const ALL: [Self; 12] = {
        use ElementType::{Bool, F16, F32, F64, I8, I16, I32, I64, U8, U16, U32, U64};
        [Bool, I8, I16, I32, I64, U8, U16, U32, U64, F16, F32, F64]
    };

    /// Its name, its length in bytes, and its number in the protocol.
    const fn properties(self) -> (&'static str, usize, v1::ElementType) {
        match self {
            Self::Bool => ("bool", 1, v1::ElementType::Bool),
            Self::I8 => ("i8", 1, v1::ElementType::I8),
            Self::I16 => ("i16", 2, v1::ElementType::I16),
            Self::I32 => ("i32", 4, v1::ElementType::I32),
            Self::I64 => ("i64", 8, v1::ElementType::I64),
            Self::U8 => ("u8", 1, v1::ElementType::U8),
            Self::U16 => ("u16", 2, v1::ElementType::U16),
            Self::U32 => ("u32", 4, v1::ElementType::U32),
            Self::U64 => ("u64", 8, v1::ElementType::U64),
            Self::F16 => ("f16", 2, v1::ElementType::F16),
            Self::F32 => ("f32", 4, v1::ElementType::F32),
            Self::F64 => ("f64", 8, v1::ElementType::F64),
        }
    }

    /// Its name, such as `f32`.
    pub const fn name(self) -> &'static str {
        self.properties().0
    }

    /// The length of one element.
    pub const fn bytes(self) -> usize {
        self.properties().1
    }

    pub(crate) const fn to_wire(self) -> v1::ElementType {
        self.properties().2
    }

    pub(crate) fn from_wire(element: v1::ElementType) -> Result<Self, RowTypeError> {
        Self::ALL.into_iter().find(|each| each.to_wire() == element).ok_or(RowTypeError::Element)
    }
}

/// The element type and shape of a row of numbers. Its elements follow each other without gaps, and the last axis varies fastest.
///
/// As text, it is the element type and the length of each axis, joined by `x`.
///
/// ```
/// use silhouette_proto::{ElementType, RowType};
///
/// let matrix = RowType::new(ElementType::F32, &[2, 3])?;
/// assert_eq!((matrix.to_string().as_str(), matrix.bytes()), ("f32x2x3", 24));
/// # Ok::<_, silhouette_proto::RowTypeError>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct RowType {
    element: ElementType,
    /// The lengths of the axes, followed by zeros.
    lengths: [u16; MAX_AXES],
}

/// Why something is not a [`RowType`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RowTypeError {
    /// The element type is unknown.
    #[error("the elements of a row are one of {}", ElementType::ALL.map(ElementType::name).join(", "))]
    Element,
    /// There are no axes or too many, or the row is empty or too long.
    #[error("a row has 1 to {MAX_AXES} axes, as in f32x16 or i32x2x3, and 1 to {} bytes", u16::MAX)]
    Shape,
}

impl RowType {
    /// The type of rows whose axes have these lengths.
    pub fn new(element: ElementType, shape: &[u32]) -> Result<Self, RowTypeError> {
        let mut lengths = [0; MAX_AXES];
        let mut bytes = element.bytes() as u16;
        for (axis, &length) in shape.iter().enumerate() {
            let length = u16::try_from(length).map_err(|_| RowTypeError::Shape)?;
            *lengths.get_mut(axis).ok_or(RowTypeError::Shape)? = length;
            bytes = bytes.checked_mul(length).ok_or(RowTypeError::Shape)?;
        }
        if shape.is_empty() || bytes == 0 { Err(RowTypeError::Shape) } else { Ok(Self { element, lengths }) }
    }

    /// The type of each number.
    pub const fn element(self) -> ElementType {
        self.element
    }

    /// The length of each axis.
    pub fn shape(self) -> impl Iterator<Item = u32> {
        self.lengths.into_iter().take_while(|length| *length > 0).map(u32::from)
    }

    /// The length of a whole row.
    pub fn bytes(self) -> u32 {
        self.shape().product::<u32>() * self.element.bytes() as u32
    }
}

impl fmt::Display for RowType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.element.name())?;
        self.shape().try_for_each(|length| write!(f, "x{length}"))
    }
}

impl FromStr for RowType {
    type Err = RowTypeError;

    fn from_str(text: &str) -> Result<Self, RowTypeError> {
        let (name, shape) = text.split_once('x').ok_or(RowTypeError::Shape)?;
        let element = ElementType::ALL.into_iter().find(|each| each.name() == name).ok_or(RowTypeError::Element)?;
        let shape: Result<Vec<u32>, _> = shape.split('x').map(str::parse).collect();
        Self::new(element, &shape.map_err(|_| RowTypeError::Shape)?)
    }
}

impl From<RowType> for v1::RowType {
    fn from(row: RowType) -> Self {
        Self { element: row.element.to_wire().into(), shape: row.shape().collect() }
    }
}

impl TryFrom<&v1::RowType> for RowType {
    type Error = RowTypeError;

    fn try_from(row: &v1::RowType) -> Result<Self, RowTypeError> {
        Self::new(ElementType::from_wire(row.element())?, &row.shape)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_type_survives_its_text_and_the_wire() {
        for element in ElementType::ALL {
            for shape in [&[1][..], &[2, 3], &[2; MAX_AXES]] {
                let row = RowType::new(element, shape).expect("a row type");
                assert_eq!(row.shape().collect::<Vec<_>>(), shape);
                assert_eq!(row.to_string().parse(), Ok(row));
                assert_eq!(RowType::try_from(&v1::RowType::from(row)), Ok(row));
            }
        }
    }

    #[test]
    fn a_row_has_a_known_element_type_and_fits_into_a_value() {
        assert_eq!("u8x65535".parse().map(RowType::bytes), Ok(65_535));
        for text in ["f32", "f32x", "f32x0", "f32x2x0x2", "u8x65536", "u16x32768", "u8x256x256", "u8x1x1x1x1x1x1x1x1x1"]
        {
            assert_eq!(text.parse::<RowType>(), Err(RowTypeError::Shape), "{text}");
        }
        assert_eq!("f128x2".parse::<RowType>(), Err(RowTypeError::Element));
        assert_eq!(RowType::try_from(&v1::RowType { element: 99, shape: vec![2] }), Err(RowTypeError::Element));
        assert_eq!(RowType::new(ElementType::F32, &[]), Err(RowTypeError::Shape));
    }
}
