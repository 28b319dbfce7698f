//! JSON numbers: their spelling, and their exact value.

use std::cmp::Ordering;
use std::fmt;

/// A number as it was written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Number(pub(super) Box<str>);

impl Number {
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it is written without a fraction and an exponent.
    pub fn is_integer(&self) -> bool {
        !self.0.contains(['.', 'e', 'E'])
    }

    /// None if it has a fraction or an exponent, or needs more than 64 bits.
    pub fn as_i64(&self) -> Option<i64> {
        self.0.parse().ok()
    }

    /// The nearest double; infinite if the number is too large.
    pub fn as_f64(&self) -> f64 {
        self.0.parse().unwrap_or(f64::NAN)
    }

    pub fn to_decimal(&self) -> Decimal {
        let (all, exponent) = self.digits_and_exponent();
        match all.trim_end_matches('0') {
            "" => Decimal::default(),
            digits => Decimal {
                negative: self.0.starts_with('-'),
                digits: digits.into(),
                exponent: exponent + (all.len() - digits.len()) as i64,
            },
        }
    }

    /// `1e-07` becomes `1E-7`, and `15e-1` becomes `1.5`. Trailing zeros stay.
    pub(super) fn respell_as_java(&mut self) {
        let (digits, exponent) = self.digits_and_exponent();
        let sign = if self.0.starts_with('-') && !digits.is_empty() {
            "-"
        } else {
            ""
        };
        let digits = if digits.is_empty() { "0" } else { &digits };
        let point = exponent + digits.len() as i64;
        let text = match (exponent, point) {
            (0, _) => format!("{sign}{digits}"),
            (..0, 1..) => format!(
                "{sign}{}.{}",
                &digits[..point as usize],
                &digits[point as usize..]
            ),
            (..0, -5..=0) => format!("{sign}0.{}{digits}", "0".repeat(-point as usize)),
            _ if digits.len() == 1 => format!("{sign}{digits}E{:+}", point - 1),
            _ => format!("{sign}{}.{}E{:+}", &digits[..1], &digits[1..], point - 1),
        };
        // An exponent beyond 32 bits was cut off, so such a number keeps its spelling.
        if point.abs() < 1 << 30 {
            self.0 = text.into();
        }
    }

    /// The digits without leading zeros, and the power of ten of the last one.
    fn digits_and_exponent(&self) -> (String, i64) {
        let unsigned = self.0.trim_start_matches('-');
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let saturated = if exponent.starts_with('-') {
            i32::MIN
        } else {
            i32::MAX
        };
        let exponent = i64::from(exponent.parse().unwrap_or(saturated)) - fraction.len() as i64;
        (
            [whole, fraction].concat().trim_start_matches('0').to_owned(),
            exponent,
        )
    }
}

impl From<i64> for Number {
    fn from(integer: i64) -> Number {
        Number(integer.to_string().into())
    }
}

/// The exact value of a number: `digits` times 10 to the power of `exponent`. The default is zero.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decimal {
    negative: bool,
    /// Without leading and trailing zeros; empty for zero.
    digits: Box<str>,
    exponent: i64,
}

impl Decimal {
    pub fn is_whole(&self) -> bool {
        self.exponent >= 0
    }

    /// Whether dividing by `divisor` leaves a whole number. A divisor of more than 37 significant digits
    /// divides only zero and itself.
    pub fn is_multiple_of(&self, divisor: &Decimal) -> bool {
        if self.digits.is_empty() || (self.digits == divisor.digits && self.exponent == divisor.exponent) {
            return true;
        }
        let zeros = self.exponent - divisor.exponent;
        let Ok(modulus @ 1..=MAX_MODULUS) = divisor.digits.parse::<u128>() else {
            return false;
        };
        // The modulus has fewer than 128 factors of 2 and of 5, so further zeros change nothing.
        let digits = self.digits.bytes().map(|digit| u128::from(digit - b'0'));
        let digits = digits.chain((0..zeros.min(128)).map(|_| 0));
        zeros >= 0 && digits.fold(0, |remainder, digit| (remainder * 10 + digit) % modulus) == 0
    }

    fn sign(&self) -> i8 {
        if self.negative {
            -1
        } else {
            i8::from(!self.digits.is_empty())
        }
    }

    fn magnitude(&self) -> (i64, &str) {
        (self.exponent + self.digits.len() as i64, &self.digits)
    }
}

impl Ord for Decimal {
    fn cmp(&self, other: &Decimal) -> Ordering {
        let by_magnitude = self.magnitude().cmp(&other.magnitude());
        self.sign().cmp(&other.sign()).then(if self.negative {
            by_magnitude.reverse()
        } else {
            by_magnitude
        })
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Decimal) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// One spelling for each value: plain digits, or an exponent where that saves more than 20 zeros.
impl fmt::Display for Decimal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Decimal { digits, exponent, .. } = self;
        let sign = if self.negative { "-" } else { "" };
        match (*exponent, self.magnitude().0) {
            _ if digits.is_empty() => formatter.write_str("0"),
            (zeros @ 0..=20, _) => write!(formatter, "{sign}{digits}{}", "0".repeat(zeros as usize)),
            (..0, point @ 1..) => {
                let (whole, fraction) = digits.split_at(point as usize);
                write!(formatter, "{sign}{whole}.{fraction}")
            }
            (..0, point @ -20..=0) => write!(formatter, "{sign}0.{}{digits}", "0".repeat(-point as usize)),
            _ => write!(formatter, "{sign}{digits}e{exponent}"),
        }
    }
}

/// Ten times a remainder, plus a digit, must fit in 128 bits.
const MAX_MODULUS: u128 = 10u128.pow(37);
