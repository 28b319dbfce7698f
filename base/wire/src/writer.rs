//! Encodes values.

use bytes::BytesMut;
use uuid::Uuid;

use crate::{Encoding, STRING_BYTES_MAX, Value};

/// The buffer of a [`Writer`]. `BufMut` would cost two calls for each number, because `BytesMut` does not inline it.
pub trait Output {
    fn put(&mut self, bytes: &[u8]);
}

impl Output for BytesMut {
    #[inline]
    fn put(&mut self, bytes: &[u8]) {
        self.extend_from_slice(bytes);
    }
}

impl Output for Vec<u8> {
    #[inline]
    fn put(&mut self, bytes: &[u8]) {
        self.extend_from_slice(bytes);
    }
}

/// Appends values to a buffer in one of the two encodings.
#[derive(Debug)]
pub struct Writer<B = BytesMut> {
    out: B,
    encoding: Encoding,
    string_bytes_max: usize,
}

impl<B: Output> Writer<B> {
    /// A writer of a message.
    pub fn new(out: B, encoding: Encoding) -> Writer<B> {
        Writer {
            out,
            encoding,
            string_bytes_max: STRING_BYTES_MAX,
        }
    }

    /// A writer of a record. Its strings are as long as the encoding allows.
    pub fn stored(out: B, encoding: Encoding) -> Writer<B> {
        let string_bytes_max = if encoding.is_flexible() {
            usize::MAX
        } else {
            STRING_BYTES_MAX
        };
        Writer {
            out,
            encoding,
            string_bytes_max,
        }
    }

    pub fn get_ref(&self) -> &B {
        &self.out
    }

    pub fn into_inner(self) -> B {
        self.out
    }

    #[inline]
    pub fn i8(&mut self, value: i8) {
        self.raw(&value.to_be_bytes());
    }

    pub fn bool(&mut self, value: bool) {
        self.raw(&[u8::from(value)]);
    }

    #[inline]
    pub fn i16(&mut self, value: i16) {
        self.raw(&value.to_be_bytes());
    }

    #[inline]
    pub fn i32(&mut self, value: i32) {
        self.raw(&value.to_be_bytes());
    }

    #[inline]
    pub fn i64(&mut self, value: i64) {
        self.raw(&value.to_be_bytes());
    }

    pub fn uuid(&mut self, value: Uuid) {
        self.out.put(value.as_bytes());
    }

    #[inline]
    pub fn raw(&mut self, bytes: &[u8]) {
        self.out.put(bytes);
    }

    #[inline]
    pub fn unsigned_varint(&mut self, value: u32) {
        match value {
            ..0x80 => self.raw(&[value as u8]),
            _ => self.long_varint(value.into()),
        }
    }

    #[inline(never)]
    fn long_varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.raw(&[value as u8 | 0x80]);
            value >>= 7;
        }
        self.raw(&[value as u8]);
    }

    pub fn varint(&mut self, value: i32) {
        self.unsigned_varint(((value << 1) ^ (value >> 31)) as u32);
    }

    pub fn varlong(&mut self, value: i64) {
        self.long_varint(((value << 1) ^ (value >> 63)) as u64);
    }

    pub fn string(&mut self, value: &str) {
        self.nullable_string(Some(value));
    }

    /// Truncates a string that is too long. That is better than a message or a record that nobody can read.
    pub fn nullable_string(&mut self, value: Option<&str>) {
        let value = value.map(|text| prefix(text, self.string_bytes_max));
        match self.encoding {
            Encoding::Classic => self.i16(value.map_or(-1, |text| text.len() as i16)),
            Encoding::Flexible => self.unsigned_varint(value.map_or(0, |text| text.len() as u32 + 1)),
        }
        if let Some(text) = value {
            self.raw(text.as_bytes());
        }
    }

    pub fn bytes(&mut self, value: &[u8]) {
        self.length(Some(value.len()));
        self.raw(value);
    }

    pub fn nullable_bytes(&mut self, value: Option<&[u8]>) {
        self.length(value.map(<[u8]>::len));
        self.raw(value.unwrap_or_default());
    }

    /// The length of bytes or records, which the caller writes, or the count of an array.
    #[inline]
    pub fn length(&mut self, length: Option<usize>) {
        match self.encoding {
            Encoding::Classic => self.i32(length.map_or(-1, |length| length as i32)),
            Encoding::Flexible => self.unsigned_varint(length.map_or(0, |length| length as u32 + 1)),
        }
    }

    pub fn array_of<T>(&mut self, elements: &[T], mut element: impl FnMut(&mut Self, &T)) {
        self.length(Some(elements.len()));
        for each in elements {
            element(self, each);
        }
    }

    pub fn nullable_array_of<T>(&mut self, elements: Option<&[T]>, mut element: impl FnMut(&mut Self, &T)) {
        self.length(elements.map(<[T]>::len));
        for each in elements.unwrap_or_default() {
            element(self, each);
        }
    }

    /// Ends a struct without tagged fields.
    #[inline]
    pub fn end_struct(&mut self) {
        if self.encoding.is_flexible() {
            self.raw(&[0]);
        }
    }

    /// Ends a struct with these encoded tagged fields, in the order of their tags. Classic versions have none.
    pub fn tagged_fields(&mut self, fields: &[(u32, Vec<u8>)]) {
        if !self.encoding.is_flexible() {
            return;
        }
        self.unsigned_varint(fields.len() as u32);
        for (tag, value) in fields {
            self.unsigned_varint(*tag);
            self.unsigned_varint(value.len() as u32);
            self.raw(value);
        }
    }
}

impl<B> Writer<B> {
    /// Encodes the value of a tagged field. Its strings have the same limit as this writer's.
    pub fn to_tagged<L, T: Value<L>>(&self, value: &T, version: i16) -> Vec<u8> {
        let mut out = Writer {
            out: BytesMut::new(),
            encoding: Encoding::Flexible,
            string_bytes_max: self.string_bytes_max,
        };
        value.write(&mut out, version);
        out.into_inner().into()
    }
}

impl Writer {
    pub fn value<T: Value>(&mut self, value: &T, version: i16) {
        value.write(self, version);
    }

    /// Ends a declared struct. Its known tagged fields ascend, and the kept ones take their places between them.
    pub fn declared_tags(&mut self, mut fields: Vec<(u32, Vec<u8>)>, unknown: &[(u32, Box<[u8]>)]) {
        for (tag, value) in unknown {
            let at = fields.partition_point(|(other, _)| other < tag);
            fields.insert(at, (*tag, value.to_vec()));
        }
        self.tagged_fields(&fields);
    }
}

/// The longest start of `text` that has at most `bytes_max` bytes and splits no character.
#[inline]
pub fn prefix(text: &str, bytes_max: usize) -> &str {
    let mut ends = (0..=bytes_max.min(text.len())).rev();
    ends.find_map(|end| text.get(..end)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::super::Reader;
    use super::*;

    #[test]
    fn values_round_trip_in_both_encodings() {
        for encoding in [Encoding::Classic, Encoding::Flexible] {
            let mut writer = Writer::new(Vec::new(), encoding);
            for value in [0, 1, -1, 63, -64, 8191, i32::MAX, i32::MIN] {
                writer.varint(value);
            }
            for value in [0, -1, i64::MAX, i64::MIN, 1 << 40] {
                writer.varlong(value);
            }
            writer.string("tøpic");
            writer.nullable_string(None);
            writer.nullable_bytes(None);
            writer.bytes(b"xyz");
            writer.array_of(&[7i32, 8], |w, v| w.i32(*v));
            writer.tagged_fields(&[(5, vec![1, 2])]);
            let bytes = writer.into_inner();
            let mut reader = Reader::new(&bytes, encoding);
            for value in [0, 1, -1, 63, -64, 8191, i32::MAX, i32::MIN] {
                assert_eq!(reader.varint(), Ok(value));
            }
            for value in [0, -1, i64::MAX, i64::MIN, 1 << 40] {
                assert_eq!(reader.varlong(), Ok(value));
            }
            assert_eq!(reader.str(), Ok("tøpic"));
            assert_eq!(reader.nullable_str(), Ok(None));
            assert_eq!(reader.nullable_bytes(), Ok(None));
            assert_eq!(reader.bytes(), Ok(&b"xyz"[..]));
            assert_eq!(reader.array_of(4, |r| r.i32()), Ok(vec![7, 8]));
            assert_eq!(reader.end_struct(), Ok(()));
            assert_eq!(reader.remaining(), 0);
        }
    }

    /// Breaks in production: Kafka's clients would reject a response that names a broker with a very long
    /// rack.
    #[test]
    fn a_tagged_text_is_cut_in_a_message_but_not_in_a_record() {
        let long = "x".repeat(40_000);
        let message = Writer::new(BytesMut::new(), Encoding::Flexible);
        assert_eq!(message.to_tagged(&long, 0).len(), 3 + 32_767);
        let record = Writer::stored(BytesMut::new(), Encoding::Flexible);
        assert_eq!(record.to_tagged(&long, 0).len(), 3 + 40_000);
    }

    #[test]
    fn a_text_that_is_too_long_is_cut_at_a_character() {
        let mut writer = Writer::new(Vec::new(), Encoding::Classic);
        writer.string(&"ø".repeat(20_000));
        let bytes = writer.into_inner();
        assert_eq!(bytes.len(), 2 + 32_766);
        assert!(Reader::new(&bytes, Encoding::Classic).str().is_ok());
    }
}
