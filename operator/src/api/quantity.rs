//! Quantities of memory and CPU, kept as strings.
//!
//! CEL rules check them instead of patterns, so that the error names the accepted forms and not a regular expression.
//! Both types accept a subset of Kubernetes quantities: whole bytes, and cores with a precision of a thousandth.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Bytes, such as `512Mi`, `2Gi` or `10G`.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(transparent)]
#[schemars(inline, extend("minLength" = 1, "maxLength" = 15, "x-kubernetes-validations" = [json!({
    "rule": "self.matches('^([1-9][0-9]{0,14}|[1-9][0-9]{0,5}(k|M|G|T|Ki|Mi|Gi|Ti))$')",
    "message": "must be a whole number of bytes, with a unit or without, such as 512Mi, 2Gi or 10G",
})]))]
pub struct ByteQuantity(pub String);

/// Cores, such as `2`, `0.5` or `500m`.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(transparent)]
#[schemars(inline, extend("minLength" = 1, "maxLength" = 8, "x-kubernetes-validations" = [json!({
    "rule": "self.matches('^([1-9][0-9]{0,3}([.][0-9]{1,3})?|0[.][0-9]{1,3}|[1-9][0-9]{0,6}m)$')",
    "message": "must be a number of cores, such as 2, 0.5 or 500m",
})]))]
pub struct CpuQuantity(pub String);

/// A string that is not a valid number of bytes. The API server rejects such strings.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid number of bytes")]
pub struct InvalidQuantity(pub String);

/// Units and their sizes in bytes.
const UNITS: [(&str, u64); 8] = [
    ("Ki", 1 << 10),
    ("Mi", 1 << 20),
    ("Gi", 1 << 30),
    ("Ti", 1 << 40),
    ("k", 1_000),
    ("M", 1_000_000),
    ("G", 1_000_000_000),
    ("T", 1_000_000_000_000),
];

impl ByteQuantity {
    /// Converts the quantity to bytes.
    pub fn bytes(&self) -> Result<u64, InvalidQuantity> {
        let with_unit = UNITS.iter().find_map(|(unit, bytes)| Some((self.0.strip_suffix(unit)?, *bytes)));
        let (number, unit) = with_unit.unwrap_or((&self.0, 1));
        let invalid = || InvalidQuantity(self.0.clone());
        if number.is_empty() || !number.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(invalid());
        }
        number.parse::<u64>().ok().and_then(|number| number.checked_mul(unit)).ok_or_else(invalid)
    }
}

/// Bytes with the largest binary unit that needs no fraction, such as `20Gi`.
impl From<u64> for ByteQuantity {
    fn from(bytes: u64) -> Self {
        let binary = UNITS[..4].iter().rev().find(|(_, unit)| bytes > 0 && bytes.is_multiple_of(*unit));
        Self(binary.map_or_else(|| bytes.to_string(), |(name, unit)| format!("{}{name}", bytes / unit)))
    }
}

impl From<&str> for ByteQuantity {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

impl From<&str> for CpuQuantity {
    fn from(text: &str) -> Self {
        Self(text.to_owned())
    }
}

impl fmt::Display for ByteQuantity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Display for CpuQuantity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_have_binary_units_decimal_units_or_none() {
        let bytes = |text: &str| ByteQuantity::from(text).bytes();
        assert_eq!(bytes("2Gi"), Ok(2 << 30));
        assert_eq!(bytes("512Mi"), Ok(512 << 20));
        assert_eq!(bytes("10G"), Ok(10_000_000_000));
        assert_eq!(bytes("7k"), Ok(7_000));
        assert_eq!(bytes("1048576"), Ok(1 << 20));
        assert_eq!(bytes("999999Ti"), Ok(999_999 << 40));
    }

    #[test]
    fn bytes_are_written_with_the_largest_unit_that_fits() {
        for (bytes, text) in
            [(20_480 << 20, "20Gi"), (1_536 << 20, "1536Mi"), (10_000_000_001, "10000000001"), (0, "0")]
        {
            assert_eq!(ByteQuantity::from(bytes), ByteQuantity::from(text));
        }
    }

    #[test]
    fn an_invalid_number_of_bytes_is_an_error() {
        for text in ["", "Gi", "1.5Gi", "-1", "+1", "2gi", "2 Gi", "99999999999Ti"] {
            assert_eq!(ByteQuantity::from(text).bytes(), Err(InvalidQuantity(text.to_owned())), "{text}");
        }
    }
}
