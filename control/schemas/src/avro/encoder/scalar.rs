//! Encodes the types that contain no other type.

use super::{Encoded, Encoder};
use crate::avro::decimal::{self, Decimal};
use crate::avro::defaults::not_finite;
use crate::avro::logical::{self, Logical};
use crate::avro::path::shown;
use crate::avro::types::Kind;
use crate::value::Value;

impl Encoder<'_> {
    pub(super) fn scalar(&mut self, kind: &Kind, logical: Option<Logical>, value: &Value) -> Encoded {
        let types = self.types;
        let invalid = || {
            format!(
                "expected {}, found {}",
                expectation(kind.describe(types), logical),
                describe(value)
            )
        };
        match (kind, value) {
            (Kind::Null, Value::Null) => {}
            (Kind::Boolean, Value::Bool(flag)) => self.out.push((*flag).into()),
            (Kind::Int | Kind::Long, _) => {
                let number = match (value, logical) {
                    (Value::Number(number), _) => number.as_i64(),
                    (Value::String(text), Some(Logical::Temporal(unit))) => unit.parse(text),
                    _ => None,
                };
                let fits = |number: &i64| matches!(kind, Kind::Long) || i32::try_from(*number).is_ok();
                self.long(number.filter(fits).ok_or_else(invalid)?);
            }
            (Kind::Float, _) => {
                let finite = value
                    .as_number()
                    .and_then(|number| number.as_str().parse::<f32>().ok());
                let other = || value.as_str().and_then(not_finite).map(|double| double as f32);
                let float = finite.filter(|float| float.is_finite()).or_else(other);
                self.out.extend(float.ok_or_else(invalid)?.to_le_bytes());
            }
            (Kind::Double, _) => {
                let finite = value
                    .as_number()
                    .map(|number| number.as_f64())
                    .filter(|double| double.is_finite());
                let double = finite.or_else(|| value.as_str().and_then(not_finite));
                self.out.extend(double.ok_or_else(invalid)?.to_le_bytes());
            }
            (Kind::String, Value::String(text)) => self.sized(text.as_bytes()),
            (Kind::Enum(_, symbols), Value::String(symbol)) => {
                let unknown = || {
                    format!(
                        "{} is not a symbol of the {}",
                        describe(value),
                        kind.describe(types)
                    )
                };
                self.long(*symbols.positions.get(symbol).ok_or_else(unknown)? as i64);
            }
            (Kind::Bytes | Kind::Fixed(..), _) => {
                self.spend(value.as_array().map_or(0, <[Value]>::len))?;
                let bytes = bytes(value, logical).ok_or_else(invalid)?;
                match kind {
                    Kind::Fixed(_, size) => self.fixed(*size, &bytes, value)?,
                    _ => self.sized(&bytes),
                }
            }
            _ => return Err(invalid()),
        }
        Ok(())
    }

    fn fixed(&mut self, size: usize, bytes: &[u8], value: &Value) -> Encoded {
        match (value, bytes) {
            _ if bytes.len() == size => {}
            (Value::Number(_), [first, ..]) if bytes.len() < size => {
                self.spend(size)?;
                self.out.resize(
                    self.out.len() + size - bytes.len(),
                    decimal::sign_extension(*first),
                );
            }
            _ => return Err(format!("expected {size} bytes, found {}", bytes.len())),
        }
        self.out.extend_from_slice(bytes);
        Ok(())
    }

    pub(super) fn sized(&mut self, bytes: &[u8]) {
        self.long(bytes.len() as i64);
        self.out.extend_from_slice(bytes);
    }

    /// A zigzag varint.
    pub(super) fn long(&mut self, number: i64) {
        let mut zigzag = ((number << 1) ^ (number >> 63)) as u64;
        while zigzag >= 0x80 {
            self.out.push(zigzag as u8 | 0x80);
            zigzag >>= 7;
        }
        self.out.push(zigzag as u8);
    }
}

/// A logical type takes only the forms that the decoder prints for it. Any text is also a string of bytes, so "N/A" would be an amount.
fn bytes(value: &Value, logical: Option<Logical>) -> Option<Vec<u8>> {
    let latin1 = |text: &str| -> Option<Vec<u8>> {
        text.chars()
            .map(|character| u8::try_from(character).ok())
            .collect()
    };
    let numbers = || -> Option<Vec<u8>> {
        let items = value.as_array()?.iter();
        items
            .map(|byte| byte.as_number()?.as_str().parse().ok())
            .collect()
    };
    match (value, logical) {
        (Value::Number(number), Some(Logical::Decimal(decimal))) => decimal.parse(number),
        (Value::Array(_), Some(Logical::Decimal(decimal))) => {
            numbers().filter(|bytes| decimal.print(bytes).is_none())
        }
        (Value::Array(_), Some(Logical::Binary)) => numbers().filter(|bytes| logical::resembles_text(bytes)),
        (Value::String(text), Some(Logical::Uuid)) => logical::parse_uuid(text),
        (Value::String(text), Some(Logical::Binary)) => {
            latin1(text).filter(|bytes| !logical::resembles_text(bytes))
        }
        (Value::String(text), None) => latin1(text),
        _ => None,
    }
}

fn expectation(underlying: String, logical: Option<Logical>) -> String {
    match logical {
        Some(Logical::Decimal(Decimal { precision, scale })) => {
            format!("a decimal without quotes, with at most {precision} digits and {scale} after the point")
        }
        Some(Logical::Temporal(unit)) => format!("{underlying} or a text like \"{}\"", unit.example()),
        None if underlying == "bytes" => "bytes as a string of characters up to U+00FF".to_owned(),
        Some(Logical::Uuid) => "a UUID like \"123e4567-e89b-12d3-a456-426614174000\"".to_owned(),
        Some(Logical::Binary) => {
            "the binary form of the logical type, with one character for each byte".to_owned()
        }
        None => underlying,
    }
}

/// A value for a message.
pub(super) fn describe(value: &Value) -> String {
    match value {
        Value::String(text) => format!("\"{}\"", shown(text)),
        Value::Number(number) => shown(number.as_str()),
        _ => value.kind().to_owned(),
    }
}
