//! Avro's binary encoding to JSON that the encoder accepts again.
//!
//! | type | JSON |
//! |---|---|
//! | union | the plain value; `{"branch": value}` only where the plain value could mean another branch |
//! | bytes, fixed | a string with one character from U+0000 to U+00FF for each byte |
//! | float, double | a number, or `"NaN"`, `"Infinity"`, `"-Infinity"` |
//! | decimal | a number with all digits; an array of bytes if it exceeds its precision |
//! | date, time, timestamp | ISO 8601; the number if it is out of range |
//! | uuid | its usual text |

use std::fmt::Write;

use super::logical::{self, Logical};
use super::path::Path;
use super::types::{Kind, Record, Shape, TypeId, Types, Union};
use crate::DataError;
use crate::value::{MAX_DEPTH, write_string};

/// Nulls and empty records take no bytes, so the payload does not limit the JSON. Every value adds to the JSON,
/// so its limit also limits the time. One byte of a sparse record stands for a field's name and `null`.
const JSON_BYTES_BASE: usize = 1 << 20;
const JSON_BYTES_PER_BYTE: usize = 256;
const JSON_BYTES_MAX: usize = 64 << 20;

pub(super) fn decode(types: &Types, root: TypeId, payload: &[u8]) -> Result<String, DataError> {
    let limit = JSON_BYTES_MAX.min(JSON_BYTES_BASE + payload.len().saturating_mul(JSON_BYTES_PER_BYTE));
    let mut decoder = Decoder {
        types,
        rest: payload,
        path: Path::default(),
        out: String::new(),
        wrapped: Vec::new(),
        opening_bytes: 0,
        limit,
    };
    match decoder.any(root) {
        Err(reason) => Err(DataError(decoder.path.locate(&reason))),
        Ok(levels) if levels > MAX_DEPTH => Err(DataError(too_deep())),
        Ok(_) if decoder.rest.is_empty() => Ok(decoder.finish()),
        Ok(_) => Err(DataError(format!(
            "the value ends after {} of {} bytes",
            payload.len() - decoder.rest.len(),
            payload.len()
        ))),
    }
}

/// The levels of arrays and objects in the JSON of a value, or the reason why the value is invalid.
type Decoded = Result<usize, String>;

struct Decoder<'a> {
    types: &'a Types,
    rest: &'a [u8],
    /// The path to the current value. After an error, it leads to the faulty value.
    path: Path<'a>,
    /// The JSON without the `{"branch":` of wrapped values. Only its text shows whether a value needs that,
    /// and inserting it then would move a nested value once for each level.
    out: String,
    /// Where each wrapped value begins in `out`, and its branch.
    wrapped: Vec<(usize, TypeId)>,
    opening_bytes: usize,
    limit: usize,
}

impl<'a> Decoder<'a> {
    fn any(&mut self, id: TypeId) -> Decoded {
        if self.path.depth() > MAX_DEPTH {
            return Err(too_deep());
        }
        let decoded = &self.types[id];
        let levels = match &decoded.kind {
            Kind::Record(_, record) => self.record(record),
            Kind::Union(union) => self.union(union),
            Kind::Array(items) => self.blocks(*items, Shape::Array),
            Kind::Map(values) => self.blocks(*values, Shape::Object),
            scalar => self.scalar(scalar, decoded.logical),
        }?;
        if self.out.len() + self.opening_bytes > self.limit {
            return Err(format!("the JSON is longer than {} bytes", self.limit));
        }
        Ok(levels)
    }

    fn record(&mut self, record: &'a Record) -> Decoded {
        let mut levels = 0;
        self.out.push('{');
        for (position, field) in record.fields.iter().enumerate() {
            self.out.extend((position > 0).then_some(','));
            write_string(&field.name, &mut self.out);
            self.out.push(':');
            self.path.push(&field.name);
            levels = levels.max(self.any(field.type_id)?);
            self.path.pop();
        }
        self.out.push('}');
        Ok(levels + 1)
    }

    fn blocks(&mut self, element: TypeId, shape: Shape) -> Decoded {
        let (mut levels, mut index) = (0, 0);
        self.out.push(if shape == Shape::Array { '[' } else { '{' });
        loop {
            let count = self.long()?;
            if count == 0 {
                break;
            }
            if count < 0 {
                let _block_bytes = self.long()?;
            }
            if count.unsigned_abs() > self.limit as u64 {
                return Err(format!(
                    "{} elements are too many for a record of this size",
                    count.unsigned_abs()
                ));
            }
            for _ in 0..count.unsigned_abs() {
                self.out.extend((index > 0).then_some(','));
                self.path.push_index(index);
                if shape == Shape::Object {
                    self.scalar(&Kind::String, None)?;
                    self.out.push(':');
                }
                levels = levels.max(self.any(element)?);
                self.path.pop();
                index += 1;
            }
        }
        self.out.push(if shape == Shape::Array { ']' } else { '}' });
        Ok(levels + 1)
    }

    fn union(&mut self, union: &Union) -> Decoded {
        let id = union.branches[self.index(union.branches.len(), "branch")?];
        let start = self.out.len();
        let levels = self.any(id)?;
        let (json, branch) = (&self.out[start..], &self.types[id]);

        let shape = Shape::of_text(json);
        let has_rival = union.shape_counts[shape as usize] > usize::from(shape == branch.shape())
            || (shape != branch.shape()
                && union.branches.len() > 1 + union.shape_counts[Shape::Null as usize]);
        let first_key = json.strip_prefix("{\"").and_then(|rest| rest.split('"').next());
        let looks_wrapped =
            first_key.is_some_and(|key| key.contains('\\') || union.positions.contains_key(key));
        if !has_rival && !looks_wrapped {
            return Ok(levels);
        }
        self.opening_bytes += opening(&branch.kind).len();
        self.wrapped.push((start, id));
        self.out.push('}');
        Ok(levels + 1)
    }

    fn finish(mut self) -> String {
        if self.wrapped.is_empty() {
            return self.out;
        }
        self.wrapped.sort_unstable();
        let mut json = String::with_capacity(self.out.len() + self.opening_bytes);
        let mut copied = 0;
        for (start, id) in self.wrapped {
            json.push_str(&self.out[copied..start]);
            json.push_str(&opening(&self.types[id].kind));
            copied = start;
        }
        json + &self.out[copied..]
    }

    fn scalar(&mut self, kind: &Kind, logical: Option<Logical>) -> Decoded {
        match kind {
            Kind::Boolean => match self.array()? {
                [0] => self.out.push_str("false"),
                [1] => self.out.push_str("true"),
                [other] => return Err(format!("invalid boolean {other}")),
            },
            Kind::Int | Kind::Long => {
                let number = self.long()?;
                if matches!(kind, Kind::Int) && i32::try_from(number).is_err() {
                    return Err(format!("{number} is out of range for an int"));
                }
                let text = if let Some(Logical::Temporal(unit)) = logical {
                    unit.print(number)
                } else {
                    None
                };
                match text {
                    Some(text) => write_string(&text, &mut self.out),
                    None => self.out.push_str(&number.to_string()),
                }
            }
            Kind::Float => self
                .array()
                .map(|bytes| self.float(&format!("{:?}", f32::from_le_bytes(bytes))))?,
            Kind::Double => self
                .array()
                .map(|bytes| self.float(&format!("{:?}", f64::from_le_bytes(bytes))))?,
            // Like Java, it shows invalid UTF-8 as U+FFFD, so that the other fields stay readable.
            Kind::String => write_string(&String::from_utf8_lossy(self.sized()?), &mut self.out),
            Kind::Bytes => return self.sized().map(|bytes| self.bytes(bytes, logical)),
            Kind::Fixed(_, size) => return self.take(*size).map(|bytes| self.bytes(bytes, logical)),
            Kind::Enum(_, symbols) => {
                write_string(
                    &symbols.symbols[self.index(symbols.symbols.len(), "symbol")?],
                    &mut self.out,
                );
            }
            _ => self.out.push_str("null"),
        }
        Ok(0)
    }

    fn float(&mut self, text: &str) {
        self.out.push_str(match text {
            "NaN" => "\"NaN\"",
            "inf" => "\"Infinity\"",
            "-inf" => "\"-Infinity\"",
            number => number,
        });
    }

    /// Returns the levels of the JSON.
    fn bytes(&mut self, bytes: &[u8], logical: Option<Logical>) -> usize {
        match logical {
            Some(Logical::Decimal(decimal)) => match decimal.print(bytes) {
                Some(number) => self.out.push_str(&number),
                None => return self.byte_array(bytes),
            },
            // The encoder refuses such a string.
            Some(Logical::Binary) if logical::resembles_text(bytes) => return self.byte_array(bytes),
            Some(Logical::Uuid) => {
                write_string(&logical::print_uuid(bytes).unwrap_or_default(), &mut self.out)
            }
            _ => {
                self.out.push('"');
                for &byte in bytes {
                    match byte {
                        b'"' | b'\\' => self.out.extend(['\\', char::from(byte)]),
                        b' '..=b'~' => self.out.push(char::from(byte)),
                        _ => _ = write!(self.out, "\\u{byte:04X}"),
                    }
                }
                self.out.push('"');
            }
        }
        0
    }

    /// Returns the levels of the JSON.
    fn byte_array(&mut self, bytes: &[u8]) -> usize {
        self.out.push_str(&format!("{bytes:?}").replace(' ', ""));
        1
    }

    fn index(&mut self, count: usize, noun: &str) -> Result<usize, String> {
        let index = self.long()?;
        let valid = usize::try_from(index).ok().filter(|index| *index < count);
        valid.ok_or_else(|| format!("invalid {noun} index {index}: the schema has {count}"))
    }

    fn sized(&mut self) -> Result<&'a [u8], String> {
        let length = self.long()?;
        self.take(usize::try_from(length).map_err(|_| format!("invalid length {length}"))?)
    }

    /// A zigzag varint.
    fn long(&mut self) -> Result<i64, String> {
        let mut zigzag = 0;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array()?;
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 && (shift < 63 || byte <= 1) {
                return Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64));
            }
        }
        Err("a number is longer than 64 bits".to_owned())
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], String> {
        self.take(N)
            .map(|bytes| std::array::from_fn(|index| bytes[index]))
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], String> {
        let left = self.rest.len();
        let taken = self.rest.split_off(..length);
        taken.ok_or_else(|| format!("the record ends early: expected {length} more bytes, found {left}"))
    }
}

fn opening(branch: &Kind) -> String {
    let mut opening = "{".to_owned();
    write_string(&branch.label(), &mut opening);
    opening + ":"
}

pub(super) fn too_deep() -> String {
    format!("the value is nested more than {MAX_DEPTH} levels deep")
}
