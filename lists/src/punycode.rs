//! Reads the characters that a label in Punycode (RFC 3492) stands for. The client for browsers links no library for names.

// The parameters in section 5 of the RFC.
const BASE: u32 = 36;
const MIN_THRESHOLD: u32 = 1;
const MAX_THRESHOLD: u32 = 26;
const SKEW: u32 = 38;
const DAMP: u32 = 700;
const INITIAL_BIAS: u32 = 72;
const INITIAL_CODE_POINT: u32 = 128;

/// The characters beyond ASCII in a label, in ascending order; `None` if it is malformed. The label is in lower case, without `xn--`.
pub(crate) fn encoded_characters(label: &str) -> Option<Vec<char>> {
    let (ascii, digits) = label.rsplit_once('-').unwrap_or(("", label));
    let (mut digits, mut characters) = (digits.bytes(), Vec::new());
    let (mut code_point, mut position, mut bias) = (INITIAL_CODE_POINT, 0_u32, INITIAL_BIAS);
    while digits.len() > 0 {
        let delta = read_number(&mut digits, bias)?;
        let length = u32::try_from(ascii.len() + characters.len() + 1).ok()?;
        bias = next_bias(delta, length, characters.is_empty());
        position = position.checked_add(delta)?;
        code_point = code_point.checked_add(position / length)?;
        position = position % length + 1;
        characters.push(char::from_u32(code_point)?);
    }
    Some(characters)
}

/// Reads a number of variable length, which ends with a digit below the threshold of its place.
fn read_number(digits: &mut impl Iterator<Item = u8>, bias: u32) -> Option<u32> {
    let (mut number, mut weight, mut place) = (0_u32, 1_u32, BASE);
    loop {
        let digit = u32::from(match digits.next()? {
            letter @ b'a'..=b'z' => letter - b'a',
            figure @ b'0'..=b'9' => figure - b'0' + 26,
            _ => return None,
        });
        number = number.checked_add(digit.checked_mul(weight)?)?;
        let threshold = place.saturating_sub(bias).clamp(MIN_THRESHOLD, MAX_THRESHOLD);
        if digit < threshold {
            return Some(number);
        }
        weight = weight.checked_mul(BASE - threshold)?;
        place += BASE;
    }
}

const fn next_bias(delta: u32, length: u32, is_first: bool) -> u32 {
    let mut delta = delta / if is_first { DAMP } else { 2 };
    delta += delta / length;
    let mut bias = 0;
    while delta > (BASE - MIN_THRESHOLD) * MAX_THRESHOLD / 2 {
        delta /= BASE - MIN_THRESHOLD;
        bias += BASE;
    }
    bias + (BASE - MIN_THRESHOLD + 1) * delta / (delta + SKEW)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use silhouette_fuzz::config;

    use super::*;

    proptest! {
        #![proptest_config(config(500))]

        #[test]
        fn the_characters_are_those_that_the_url_library_has_encoded(label in "[a-c]{0,3}[é-ëа-я”一-丐😀][a-cé-ëа-я”一-丐😀-]{0,9}") {
            let host = url::Host::parse(&label)?.to_string();
            let mut expected: Vec<_> = label.chars().filter(|character| !character.is_ascii()).collect();
            expected.sort_unstable();
            prop_assert_eq!(host.strip_prefix("xn--").and_then(encoded_characters), Some(expected));
        }

        #[test]
        fn any_label_gives_at_most_a_character_per_digit(label in "[a-z0-9_-]{0,70}|[89]{0,70}a") {
            prop_assert!(encoded_characters(&label).is_none_or(|characters| characters.len() <= label.len()));
        }
    }
}
