//! The logical type `decimal`: a big-endian integer in two's complement, divided by 10 to the power of `scale`.

use crate::value::{Number, Value};

/// The conversions take quadratic time. Most databases end at 38 digits, BigQuery at 77.
const DIGITS_MAX: usize = 300;
/// Enough for [`DIGITS_MAX`] digits.
const BYTES_MAX: usize = 128;

#[derive(Clone, Copy)]
pub(super) struct Decimal {
    pub precision: usize,
    pub scale: usize,
}

impl Decimal {
    /// `None` if precision or scale are invalid, also for a `fixed` of `size` bytes.
    pub fn of(definition: &Value, size: Option<usize>) -> Option<Self> {
        let count = |value: &Value| usize::try_from(i32::try_from(value.as_number()?.as_i64()?).ok()?).ok();
        let precision = count(definition.get("precision")?)?;
        let scale = definition.get("scale").map_or(Some(0), count)?;
        let fits = |size| precision as f64 <= (8.0 * size as f64 - 1.0) * std::f64::consts::LOG10_2;
        (precision > 0 && scale <= precision && size.is_none_or(fits)).then_some(Self { precision, scale })
    }

    /// A JSON number with all its digits, or `None` if the bytes are no number of this precision.
    pub fn print(self, bytes: &[u8]) -> Option<String> {
        if bytes.len() > BYTES_MAX || self.scale > DIGITS_MAX {
            return None;
        }
        let is_negative = *bytes.first()? >= 0x80;
        let mut magnitude = bytes.to_vec();
        if is_negative {
            negate(&mut magnitude);
        }
        let mut digits = Vec::new();
        while magnitude.iter().any(|byte| *byte != 0) {
            let mut remainder = 0;
            for byte in &mut magnitude {
                let dividend = remainder * 256 + u16::from(*byte);
                (*byte, remainder) = ((dividend / 10) as u8, dividend % 10);
            }
            digits.push(char::from(b'0' + remainder as u8));
        }
        if digits.len() > self.precision.min(DIGITS_MAX) {
            return None;
        }
        digits.resize(digits.len().max(self.scale + 1), '0');
        if self.scale > 0 {
            digits.insert(self.scale, '.');
        }
        digits.extend(is_negative.then_some('-'));
        Some(digits.into_iter().rev().collect())
    }

    /// The shortest bytes for a number, or `None` if it would lose a digit.
    pub fn parse(self, number: &Number) -> Option<Vec<u8>> {
        let text = number.as_str();
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole.trim_start_matches('-'), fraction].concat();
        let without_zeros = all.trim_end_matches('0');
        let digits = without_zeros.trim_start_matches('0');
        if digits.is_empty() {
            return Some(vec![0]);
        }
        let shift = (self.scale + all.len() - without_zeros.len()) as i64 - fraction.len() as i64;
        let zeros = usize::try_from(shift + i64::from(exponent.parse::<i32>().ok()?)).ok()?;
        if digits.len() + zeros > self.precision.min(DIGITS_MAX) {
            return None;
        }

        // Two digits fit into a byte, and one more byte holds the sign.
        let mut bytes = vec![0; (digits.len() + zeros).div_ceil(2) + 1];
        for digit in digits.bytes().chain(std::iter::repeat_n(b'0', zeros)) {
            let mut carry = u16::from(digit - b'0');
            for byte in bytes.iter_mut().rev() {
                let product = u16::from(*byte) * 10 + carry;
                (*byte, carry) = (product as u8, product >> 8);
            }
        }
        if text.starts_with('-') {
            negate(&mut bytes);
        }
        let redundant = bytes
            .windows(2)
            .take_while(|pair| pair[0] == sign_extension(pair[1]))
            .count();
        Some(bytes.split_off(redundant))
    }
}

/// The byte that may precede `first` without changing the number.
pub(super) fn sign_extension(first: u8) -> u8 {
    if first >= 0x80 { 0xff } else { 0 }
}

fn negate(bytes: &mut [u8]) {
    let mut carry = true;
    for byte in bytes.iter_mut().rev() {
        (*byte, carry) = (!*byte).overflowing_add(carry.into());
    }
}
