//! The second form of a certificate that is signed with ECDSA.
//!
//! If (r, s) is a signature, so is (r, n - s), where n is the order of the curve. So whoever has a certificate can make
//! another one that is just as valid and has a different fingerprint. A revocation must cover both.

use x509_parser::{certificate::X509Certificate, der_parser::parse_der, num_bigint::BigUint};

/// The arcs that all algorithms `ecdsa-with-*` begin with.
const ECDSA: &str = "1.2.840.10045.4.";

/// The orders of P-256, P-384 and P-521, from NIST SP 800-186.
const ORDERS: [&str; 3] = [
    "ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551",
    "ffffffffffffffffffffffffffffffffffffffffffffffffc7634d81f4372ddf581a0db248b0a77aecec196accc52973",
    "01fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffa51868783bf2f966b7fcc0148f709a5d03bb5c9b8899c47aebb6fb71e91386409",
];

const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
const SEQUENCE: u8 = 0x30;

/// The certificate `der` with its other signature; `None` if it is not signed with ECDSA.
pub(crate) fn twin(der: &[u8], parsed: &X509Certificate<'_>) -> Option<Vec<u8>> {
    if !parsed.signature_algorithm.algorithm.to_id_string().starts_with(ECDSA) {
        return None;
    }
    let signature: &[u8] = &parsed.signature_value.data;
    let (_, numbers) = parse_der(signature).ok()?;
    let [r, s] = &numbers.as_sequence().ok()?[..] else { return None };
    let (r, s) = (r.as_biguint().ok()?, s.as_biguint().ok()?);
    // The certificate does not name its issuer's curve, but r is as good as never small enough for a smaller one.
    let mut orders = ORDERS.iter().filter_map(|order| BigUint::parse_bytes(order.as_bytes(), 16));
    let order = orders.find(|order| r < *order && s < *order)?;
    let other = element(SEQUENCE, &[integer(&r), integer(&(order - s))].concat());

    let as_bits = |signature: &[u8]| element(BIT_STRING, &[&[0], signature].concat());
    let header_bytes = 2 + usize::from(der.get(1)?.saturating_sub(0x80));
    let signed = der.get(header_bytes..)?.strip_suffix(&as_bits(signature)[..])?;
    Some(element(SEQUENCE, &[signed, &as_bits(&other)].concat()))
}

fn integer(number: &BigUint) -> Vec<u8> {
    let mut bytes = number.to_bytes_be();
    if bytes[0] >= 0x80 {
        bytes.insert(0, 0);
    }
    element(INTEGER, &bytes)
}

/// An element in DER: tag, length and content.
fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let mut element = vec![tag];
    let length = BigUint::from(content.len()).to_bytes_be();
    if content.len() >= 0x80 {
        element.push(0x80 + length.len() as u8);
    }
    element.extend(length);
    element.extend(content);
    element
}
