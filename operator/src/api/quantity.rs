//! Quantities of memory and CPU, kept as strings.
//!
//! CEL rules check them instead of patterns, so that the error names the accepted forms and not a regular expression.
//! Both types accept a subset of Kubernetes quantities, with at most three decimals.

use std::{borrow::Cow, fmt};

use k8s_openapi::apimachinery::pkg::{api::resource::Quantity, util::intstr::IntOrString};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Bytes, such as `512Mi`, `1.5Gi` or `10G`.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(transparent)]
#[schemars(inline, extend("minLength" = 1, "maxLength" = 15, "x-kubernetes-validations" = [json!({
    "rule": "self.matches('^([1-9][0-9]{0,14}|([1-9][0-9]{0,5}([.][0-9]{1,3})?|0[.][0-9]{0,2}[1-9])(k|M|G|T|Ki|Mi|Gi|Ti))$')",
    "message": "must be a whole number of bytes, with a unit or without, such as 512Mi, 2Gi or 10G; with a unit it may \
                have up to three decimals",
})]))]
pub struct ByteQuantity(pub String);

/// Cores, such as `2`, `"0.5"` or `500m`. A schema can allow whole numbers beside strings, but not fractions.
#[derive(Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[serde(from = "IntOrString")]
pub struct CpuQuantity(pub String);

impl JsonSchema for CpuQuantity {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "CpuQuantity".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({
            "x-kubernetes-int-or-string": true,
            "maxLength": 8,
            "x-kubernetes-validations": [{
                "rule": "type(self) == int ? self >= 1 && self <= 9999 : \
                         self.matches('^([1-9][0-9]{0,3}([.][0-9]{1,3})?|0[.][0-9]{1,3}|[1-9][0-9]{0,6}m)$')",
                "message": "must be a number of cores, such as 2, 0.5 or 500m",
            }],
        })
    }
}

impl From<IntOrString> for CpuQuantity {
    fn from(cores: IntOrString) -> Self {
        match cores {
            IntOrString::Int(cores) => Self(cores.to_string()),
            IntOrString::String(cores) => Self(cores),
        }
    }
}

/// A string that is not a valid number of bytes. The API server rejects such strings.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid number of bytes")]
pub struct InvalidQuantity(pub String);

/// Units and their sizes in bytes. A spec cannot have `Pi` or `P`, but the API server writes `1024Ti` as `1Pi`.
const UNITS: [(&str, u64); 10] = [
    ("Ki", 1 << 10),
    ("Mi", 1 << 20),
    ("Gi", 1 << 30),
    ("Ti", 1 << 40),
    ("Pi", 1 << 50),
    ("k", 1_000),
    ("M", 1_000_000),
    ("G", 1_000_000_000),
    ("T", 1_000_000_000_000),
    ("P", 1_000_000_000_000_000),
];

impl ByteQuantity {
    /// Converts the quantity to bytes. Like Kubernetes, it rounds a fraction of a byte up.
    pub fn bytes(&self) -> Result<u64, InvalidQuantity> {
        let with_unit = UNITS.iter().find_map(|(unit, bytes)| Some((self.0.strip_suffix(unit)?, *bytes)));
        let (number, unit) = with_unit.unwrap_or((&self.0, 1));
        let (whole, decimals) = number.split_once('.').filter(|_| unit > 1).unwrap_or((number, "0"));
        let is_number = |digits: &str| !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        let bytes = || {
            let thousandths: u128 = format!("{whole}{decimals:0<3}").parse().ok()?;
            u64::try_from(thousandths.checked_mul(unit.into())?.div_ceil(1_000)).ok()
        };
        let is_valid = is_number(whole) && is_number(decimals) && decimals.len() <= 3;
        bytes().filter(|_| is_valid).ok_or_else(|| InvalidQuantity(self.0.clone()))
    }

    /// The quantity for a Kubernetes object, in whole bytes: the API server would write `1.1Gi` in thousandths of a byte.
    pub(crate) fn whole(&self) -> Quantity {
        let rounded = self.bytes().ok().filter(|_| self.0.contains('.'));
        Quantity(rounded.map_or_else(|| self.0.clone(), |bytes| Self::from(bytes).0))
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
    fn fractions_of_a_unit_become_whole_bytes() {
        for (text, whole) in [("1.5Gi", "1536Mi"), ("0.25Ti", "256Gi"), ("1.1Gi", "1181116007"), ("2048Mi", "2048Mi")] {
            assert_eq!(ByteQuantity::from(text).whole().0, whole);
        }
    }

    #[test]
    fn cores_are_a_whole_number_or_a_string() {
        for (written, read) in [(json!(2), "2"), (json!("500m"), "500m")] {
            let cores: CpuQuantity = serde_json::from_value(written).expect("cores");
            assert_eq!(json!(cores), read);
        }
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
        for text in ["", "Gi", "1.5", "1.Gi", ".5Gi", "1.0005Gi", "-1", "+1", "2gi", "2 Gi", "99999999999Ti"] {
            assert_eq!(ByteQuantity::from(text).bytes(), Err(InvalidQuantity(text.to_owned())), "{text}");
        }
    }
}
