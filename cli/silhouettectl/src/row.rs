//! Converts rows of numbers between bytes and JSON arrays, which are nested if a row has several axes.

use serde_json::value::RawValue;
use silhouette_client::{ElementType, RowType, ValueType};

use crate::value_type::json_string;

/// Why a JSON value is not a row of some type. Messages never show the value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RowError {
    #[error("the value is not a JSON array with the shape of {0}")]
    Shape(RowType),
    #[error("an element of the row is not a number that {} holds exactly; round it, or use a wider type", .0.name())]
    Element(ElementType),
}

/// The bits of the 16-bit infinity. All lower bits are the finite, positive numbers in ascending order.
const F16_INFINITY: u16 = 0x7c00;
const F16_NAN: u16 = 0x7e00;
const F16_SIGN: u16 = 0x8000;

/// The type of rows that a command uses: the round's, unless `--value-type` asks for their bytes.
pub(crate) fn choose_rows(given: Option<ValueType>, recorded: Option<RowType>) -> Option<RowType> {
    recorded.filter(|_| given.is_none())
}

/// The type as which a file is read. It has rows as JSON.
pub(crate) const fn type_in_files(value_type: ValueType, rows: Option<RowType>) -> ValueType {
    if rows.is_some() { ValueType::Json } else { value_type }
}

/// Converts a JSON array to the bytes of a row.
pub(crate) fn parse(row: RowType, json: &[u8]) -> Result<Vec<u8>, RowError> {
    let mut values = vec![serde_json::from_slice::<&RawValue>(json).map_err(|_| RowError::Shape(row))?];
    for length in row.shape() {
        let arrays = values.into_iter().map(|value| serde_json::from_str::<Vec<&RawValue>>(value.get()).ok());
        let arrays = arrays.map(|array| array.filter(|array| array.len() == length as usize));
        values = arrays.collect::<Option<Vec<_>>>().ok_or(RowError::Shape(row))?.concat();
    }
    let (element, mut bytes) = (row.element(), Vec::with_capacity(row.bytes() as usize));
    for value in values {
        // Infinities and NaN are strings.
        let content = json_string(value.get());
        let text = content.as_deref().map_or(value.get(), |content| str::from_utf8(content).unwrap_or_default());
        let bits = parse_element(element, text).ok_or(RowError::Element(element))?;
        bytes.extend_from_slice(&bits.to_le_bytes()[..element.bytes()]);
    }
    Ok(bytes)
}

/// The bits of an element, unless it would come back as another number.
fn parse_element(element: ElementType, text: &str) -> Option<u64> {
    use ElementType::{Bool, F16, F32, F64, I8, I16, I32, I64, U8, U16, U32, U64};
    let unused_bits = u64::BITS as usize - 8 * element.bytes();
    let float = || ValueType::F64.parse_number(text).map(f64::from_le_bytes);
    match element {
        Bool => text.parse::<bool>().ok().map(u64::from),
        I8 | I16 | I32 | I64 => text
            .parse()
            .ok()
            .filter(|number: &i64| number << unused_bits >> unused_bits == *number)
            .map(i64::cast_unsigned),
        U8 | U16 | U32 | U64 => text.parse().ok().filter(|number| *number <= u64::MAX >> unused_bits),
        F16 => f16_bits(float()?).map(u64::from),
        F32 => {
            let (number, narrow) = (float()?, text.parse::<f32>().ok()?);
            // No binary number is exactly 0.1, but the nearest one is shown as that. A whole number may be an id.
            let is_shown_alike = text.contains(['.', 'e', 'E']) && narrow.to_string().parse() == Ok(number);
            let is_exact = f64::from(narrow).to_bits() == number.to_bits();
            (is_exact || is_shown_alike || number.is_nan()).then(|| narrow.to_bits().into())
        }
        F64 => float().map(f64::to_bits),
    }
}

/// Converts the bytes of a row to a JSON array; `None` if they have another length.
pub(crate) fn show(row: RowType, bytes: &[u8]) -> Option<Box<RawValue>> {
    if bytes.len() != row.bytes() as usize {
        return None;
    }
    let mut parts: Vec<_> = bytes.chunks(row.element().bytes()).map(|each| show_element(row.element(), each)).collect();
    for length in row.shape().collect::<Vec<_>>().into_iter().rev() {
        parts = parts.chunks(length as usize).map(|elements| format!("[{}]", elements.join(","))).collect();
    }
    RawValue::from_string(parts.pop()?).ok()
}

fn show_element(element: ElementType, bytes: &[u8]) -> String {
    use ElementType::{Bool, F16, F32, F64, I8, I16, I32, I64, U8, U16, U32, U64};
    let bits = bytes.iter().rev().fold(0, |bits, byte| bits << 8 | u64::from(*byte));
    let unused_bits = u64::BITS as usize - 8 * bytes.len();
    let float = |text: String, is_finite| if is_finite { text } else { format!("\"{text}\"") };
    match element {
        Bool => (bits != 0).to_string(),
        I8 | I16 | I32 | I64 => (bits.cast_signed() << unused_bits >> unused_bits).to_string(),
        U8 | U16 | U32 | U64 => bits.to_string(),
        F16 | F64 => {
            let number = if element == F16 { f16_value(bits as u16) } else { f64::from_bits(bits) };
            float(format!("{number:?}"), number.is_finite())
        }
        F32 => {
            let number = f32::from_bits(bits as u32);
            float(format!("{number:?}"), number.is_finite())
        }
    }
}

/// The value of an IEEE 754 binary16 number.
fn f16_value(bits: u16) -> f64 {
    let (exponent, fraction) = (bits >> 10 & 0x1f, bits & 0x3ff);
    let magnitude = match (exponent, fraction) {
        (0x1f, 0) => f64::INFINITY,
        (0x1f, _) => f64::NAN,
        (0, _) => f64::from(fraction) / f64::from(1 << 24),
        _ => f64::from(0x400 + fraction) * f64::from(1 << exponent) / f64::from(1 << 25),
    };
    if bits & F16_SIGN == 0 { magnitude } else { -magnitude }
}

/// The binary16 number that is exactly this one, if there is one.
fn f16_bits(number: f64) -> Option<u16> {
    if number.is_nan() {
        return Some(F16_NAN);
    }
    // A binary search for the largest magnitude that does not exceed the number's.
    let fits = |bits: &u16| *bits <= F16_INFINITY && f16_value(*bits) <= number.abs();
    let magnitude = (0..15).rev().fold(0, |bits, bit| Some(bits | 1 << bit).filter(fits).unwrap_or(bits));
    let bits = if number.is_sign_negative() { magnitude | F16_SIGN } else { magnitude };
    (f16_value(bits).to_bits() == number.to_bits()).then_some(bits)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(text: &str) -> RowType {
        text.parse().expect("a row type")
    }

    #[test]
    fn rows_are_little_endian_and_their_last_axis_varies_fastest() {
        for (kind, json, bytes) in [
            ("i16x2x2", "[[1,-2],[258,-32768]]", &[1, 0, 0xfe, 0xff, 2, 1, 0, 0x80][..]),
            ("u8x1x3", "[[0,7,255]]", &[0, 7, 255]),
            ("boolx2", "[true,false]", &[1, 0]),
            ("f16x4", r#"[1.0,-65504.0,5.960464477539063e-8,"inf"]"#, &[0, 0x3c, 0xff, 0xfb, 1, 0, 0, 0x7c]),
            ("f32x2", r#"[0.1,"NaN"]"#, &[0xcd, 0xcc, 0xcc, 0x3d, 0, 0, 0xc0, 0x7f]),
            ("f64x1", "[-0.0]", &[0, 0, 0, 0, 0, 0, 0, 0x80]),
            ("u64x1", "[18446744073709551615]", &[255; 8]),
        ] {
            assert_eq!(parse(row(kind), json.as_bytes()).as_deref(), Ok(bytes), "{json}");
            assert_eq!(show(row(kind), bytes).expect("a row").get(), json);
        }
    }

    #[test]
    fn every_row_that_is_shown_is_published_as_the_same_bytes() {
        for element in ElementType::ALL.into_iter().filter(|element| *element != ElementType::Bool) {
            let row = RowType::new(element, &[1]).expect("a row type");
            // The odd factor leads through all 16-bit patterns, and spreads the longer ones.
            for bits in (0..1 << 16).map(|index: u64| index.wrapping_mul(0x9e37_79b9_7f4a_7c15)) {
                let bytes = &bits.to_le_bytes()[..element.bytes()];
                let shown = show(row, bytes).expect("a row");
                if !shown.get().contains("NaN") {
                    assert_eq!(parse(row, shown.get().as_bytes()).as_deref(), Ok(bytes), "{row}: {shown}");
                }
            }
        }
    }

    #[test]
    fn a_number_that_would_change_is_refused() {
        for (kind, numbers) in [
            ("i8x1", &["128", "-129", "0.5", "null", "[1]"][..]),
            ("u16x1", &["65536", "-1"]),
            ("boolx1", &["2"]),
            ("f16x1", &["0.1", "2049", "65536", "1e-9"]),
            ("f32x1", &["16777217", "123456790", "0.123456789012", "1e39", "1e-50"]),
            ("f64x1", &["9007199254740993", "1e400"]),
        ] {
            for number in numbers {
                let parsed = parse(row(kind), format!("[{number}]").as_bytes());
                assert_eq!(parsed, Err(RowError::Element(row(kind).element())), "{number} as {kind}");
            }
        }
    }

    #[test]
    fn a_value_of_another_shape_is_refused() {
        for json in ["3", "[1,2,3,4]", "[[1,2]]", "[[1,2,3],[4]]", "\"AAAAAA==\"", ""] {
            assert_eq!(parse(row("u8x2x2"), json.as_bytes()), Err(RowError::Shape(row("u8x2x2"))), "{json}");
        }
        assert!(show(row("u8x2x2"), &[0; 5]).is_none());
    }
}
