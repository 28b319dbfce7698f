//! Decodes the values of a message or a record.

use std::ops::Range;

use bytes::Bytes;
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use crate::shape::Kind;
use crate::{ARRAY_ELEMENTS_MAX, Encoding, STRING_BYTES_MAX, TAGGED_FIELDS_MAX, Value};

/// Why bytes cannot be decoded. `at` is the offset in the reader's bytes.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    #[error("{needed} bytes expected at {at}, {left} left")]
    Short { at: usize, needed: usize, left: usize },
    #[error("varint at {at} is too long")]
    VarintTooLong { at: usize },
    #[error("length {length} at {at} is negative")]
    NegativeLength { at: usize, length: i32 },
    #[error("null at {at}, where the field must not be null")]
    UnexpectedNull { at: usize },
    #[error("string of {length} bytes at {at}, at most {STRING_BYTES_MAX} are allowed")]
    StringTooLong { at: usize, length: usize },
    #[error("string at {at} is not UTF-8")]
    NotUtf8 { at: usize },
    #[error(
        "array of {count} elements at {at}, where {left} bytes are left and {allowed} more elements allowed"
    )]
    ArrayTooLong {
        at: usize,
        count: usize,
        left: usize,
        allowed: usize,
    },
    #[error("{count} tagged fields at {at}, where {allowed} more are allowed")]
    TooManyTaggedFields { at: usize, count: usize, allowed: usize },
    #[error("tagged field {tag} at {at} is {size} bytes long, its value takes {read}")]
    TaggedFieldSize {
        at: usize,
        tag: u32,
        size: usize,
        read: usize,
    },
    #[error("tagged field {tag} after {previous}: tags must ascend")]
    TagOrder { tag: u32, previous: u32 },
    #[error("{bytes} bytes follow the last field")]
    Trailing { bytes: usize },
    #[error("unknown {what} {value}")]
    Unknown { what: &'static str, value: i64 },
}

/// Tagged fields of a newer version, kept so that they are written again unchanged.
pub type UnknownTags = Vec<(u32, Box<[u8]>)>;

type Result<T> = std::result::Result<T, WireError>;

/// A cursor over borrowed bytes: `at <= bytes.len()`.
#[derive(Debug, Clone)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
    encoding: Encoding,
    elements_allowed: usize,
    tagged_fields_allowed: usize,
    is_stored: bool,
    /// The owner of `bytes`, if values can share it.
    frame: Option<&'a Bytes>,
    last_field: &'static str,
}

// Produce and Fetch call the primitives from another crate, so those are `inline`.
impl<'a> Reader<'a> {
    /// A reader of a message, with Kafka's limits.
    #[inline]
    pub fn new(bytes: &'a [u8], encoding: Encoding) -> Reader<'a> {
        Reader {
            bytes,
            at: 0,
            encoding,
            elements_allowed: ARRAY_ELEMENTS_MAX,
            tagged_fields_allowed: TAGGED_FIELDS_MAX,
            is_stored: false,
            frame: None,
            last_field: "",
        }
    }

    /// A reader of a message whose strings and bytes become slices of the frame.
    #[inline]
    pub fn of_frame(frame: &'a Bytes, encoding: Encoding) -> Reader<'a> {
        Reader {
            frame: Some(frame),
            ..Reader::new(frame, encoding)
        }
    }

    /// A reader of a record. Only its length limits it, because a broker must load all that it has written. Booleans
    /// other than 0 and 1 and tags out of order are damage: no broker writes them.
    pub fn stored(bytes: &'a [u8], encoding: Encoding) -> Reader<'a> {
        Reader {
            elements_allowed: usize::MAX,
            tagged_fields_allowed: usize::MAX,
            is_stored: true,
            ..Reader::new(bytes, encoding)
        }
    }

    /// Changes the encoding, for records that begin with their version.
    pub fn set_encoding(&mut self, encoding: Encoding) {
        self.encoding = encoding;
    }

    /// The name of the declared field that was read last, for errors.
    pub fn last_field(&self) -> &'static str {
        self.last_field
    }

    pub fn value<T: Value>(&mut self, version: i16) -> Result<T> {
        T::read(self, version)
    }

    /// Reads a field of a declared struct into its place.
    pub fn field<L, T: Value<L>>(&mut self, name: &'static str, place: &mut T, version: i16) -> Result<()> {
        self.last_field = name;
        *place = T::read(self, version)?;
        Ok(())
    }

    /// Fails if bytes are left.
    pub fn finish(self) -> Result<()> {
        match self.remaining() {
            0 => Ok(()),
            bytes => Err(WireError::Trailing { bytes }),
        }
    }

    #[inline]
    pub fn position(&self) -> usize {
        self.at
    }

    #[inline]
    pub fn remaining(&self) -> usize {
        self.bytes.len() - self.at
    }

    #[inline]
    pub fn encoding(&self) -> Encoding {
        self.encoding
    }

    /// The next `n` bytes.
    #[inline]
    pub fn take(&mut self, n: usize) -> Result<&'a [u8]> {
        let rest = self.bytes.get(self.at..).unwrap_or_default();
        let Some(taken) = rest.get(..n) else {
            return Err(WireError::Short {
                at: self.at,
                needed: n,
                left: rest.len(),
            });
        };
        self.at += n;
        Ok(taken)
    }

    #[inline]
    fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let at = self.at;
        let left = self.remaining();
        self.take(N)?
            .try_into()
            .map_err(|_| WireError::Short { at, needed: N, left })
    }

    #[inline]
    pub fn i8(&mut self) -> Result<i8> {
        self.array().map(i8::from_be_bytes)
    }

    /// In a message anything but zero is true, as Kafka reads it.
    pub fn bool(&mut self) -> Result<bool> {
        match self.i8()? {
            value if self.is_stored && !matches!(value, 0 | 1) => Err(WireError::Unknown {
                what: "boolean",
                value: value.into(),
            }),
            value => Ok(value != 0),
        }
    }

    #[inline]
    pub fn i16(&mut self) -> Result<i16> {
        self.array().map(i16::from_be_bytes)
    }

    #[inline]
    pub fn i32(&mut self) -> Result<i32> {
        self.array().map(i32::from_be_bytes)
    }

    #[inline]
    pub fn i64(&mut self) -> Result<i64> {
        self.array().map(i64::from_be_bytes)
    }

    #[inline]
    pub fn uuid(&mut self) -> Result<Uuid> {
        self.array().map(Uuid::from_bytes)
    }

    /// An unsigned varint of at most 32 bits.
    #[inline]
    pub fn unsigned_varint(&mut self) -> Result<u32> {
        match self.bytes.get(self.at) {
            Some(&byte @ ..0x80) => {
                self.at += 1;
                Ok(byte.into())
            }
            _ => self.long_varint(),
        }
    }

    fn long_varint(&mut self) -> Result<u32> {
        let at = self.at;
        let value = self.varint_bits(at, 5)?;
        u32::try_from(value).map_err(|_| WireError::VarintTooLong { at })
    }

    /// A zigzag varint of at most 32 bits.
    pub fn varint(&mut self) -> Result<i32> {
        let raw = self.unsigned_varint()?;
        Ok((raw >> 1) as i32 ^ -((raw & 1) as i32))
    }

    /// A zigzag varint of at most 64 bits.
    pub fn varlong(&mut self) -> Result<i64> {
        let at = self.at;
        let raw = self.varint_bits(at, 10)?;
        Ok((raw >> 1) as i64 ^ -((raw & 1) as i64))
    }

    #[inline]
    fn varint_bits(&mut self, at: usize, bytes_max: u32) -> Result<u64> {
        let mut value = 0u64;
        for i in 0..bytes_max {
            let [byte] = self.array::<1>()?;
            let bits = u64::from(byte & 0x7f);
            if i == 9 && bits > 1 {
                break; // bits beyond the 64th
            }
            value |= bits << (i * 7);
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(WireError::VarintTooLong { at })
    }

    #[inline]
    pub fn str(&mut self) -> Result<&'a str> {
        let at = self.at;
        self.nullable_str()?.ok_or(WireError::UnexpectedNull { at })
    }

    #[inline]
    pub fn nullable_str(&mut self) -> Result<Option<&'a str>> {
        let length = self.string_length()?;
        self.str_of_length(length)
    }

    /// A string that is a slice of the frame, if the reader has one.
    #[inline]
    pub fn string(&mut self) -> Result<StrBytes> {
        let at = self.at;
        let length = self.string_length()?.ok_or(WireError::UnexpectedNull { at })?;
        if length == 0 {
            return Ok(StrBytes::new());
        }
        let at = self.at;
        let text = self.text(length)?;
        StrBytes::from_utf8(self.owned(text)).map_err(|_| WireError::NotUtf8 { at })
    }

    /// A string in the classic encoding whatever the message's: the client id of request headers.
    #[inline]
    pub fn classic_nullable_str(&mut self) -> Result<Option<&'a str>> {
        let at = self.at;
        let length = length_of(at, i32::from(self.i16()?))?;
        self.str_of_length(length)
    }

    /// Consumes a string in the classic encoding if it equals `expected`. Returns whether it did.
    #[inline]
    pub fn skip_classic_str(&mut self, expected: &str) -> bool {
        let is_expected = self.bytes[self.at..]
            .split_first_chunk()
            .is_some_and(|(length, rest)| {
                usize::try_from(i16::from_be_bytes(*length)) == Ok(expected.len())
                    && rest.starts_with(expected.as_bytes())
            });
        if is_expected {
            self.at += size_of::<i16>() + expected.len();
        }
        is_expected
    }

    #[inline]
    fn string_length(&mut self) -> Result<Option<usize>> {
        let at = self.at;
        match self.encoding {
            Encoding::Classic => length_of(at, i32::from(self.i16()?)),
            Encoding::Flexible => self.compact_length(),
        }
    }

    #[inline]
    fn str_of_length(&mut self, length: Option<usize>) -> Result<Option<&'a str>> {
        let Some(length) = length else { return Ok(None) };
        let at = self.at;
        std::str::from_utf8(self.text(length)?)
            .map(Some)
            .map_err(|_| WireError::NotUtf8 { at })
    }

    #[inline]
    fn text(&mut self, length: usize) -> Result<&'a [u8]> {
        if length > STRING_BYTES_MAX && !self.is_stored {
            return Err(WireError::StringTooLong { at: self.at, length });
        }
        self.take(length)
    }

    #[inline]
    fn owned(&self, bytes: &'a [u8]) -> Bytes {
        match self.frame {
            Some(frame) => frame.slice_ref(bytes),
            None => Bytes::copy_from_slice(bytes),
        }
    }

    /// Bytes that are a slice of the frame, if the reader has one.
    pub fn byte_slice(&mut self) -> Result<Bytes> {
        let bytes = self.bytes()?;
        Ok(self.owned(bytes))
    }

    /// Consumes a null of this kind. Otherwise the reader stands at the value.
    pub(crate) fn is_null(&mut self, kind: Kind) -> Result<bool> {
        let at = self.at;
        let length = match kind {
            Kind::String => self.string_length()?,
            Kind::Bytes | Kind::Array(_) => self.length_or_count()?,
            // Records mark a struct with 1. Kafka's null is -1, but 0 in a tagged field.
            _ if self.is_stored => return Ok(self.i8()? != 1),
            _ => return Ok(self.i8()? < 0),
        };
        if length.is_some() {
            self.at = at;
        }
        Ok(length.is_none())
    }

    pub fn bytes(&mut self) -> Result<&'a [u8]> {
        let at = self.at;
        self.nullable_bytes()?.ok_or(WireError::UnexpectedNull { at })
    }

    pub fn nullable_bytes(&mut self) -> Result<Option<&'a [u8]>> {
        match self.length_or_count()? {
            Some(length) => self.take(length).map(Some),
            None => Ok(None),
        }
    }

    /// The range of the bytes, for callers that split an owned buffer later.
    #[inline]
    pub fn nullable_bytes_range(&mut self) -> Result<Option<Range<usize>>> {
        match self.length_or_count()? {
            Some(length) => {
                self.take(length)?;
                Ok(Some(self.at - length..self.at))
            }
            None => Ok(None),
        }
    }

    /// Runs `read` with at most `count_max` elements in all its arrays. Returns their number with its result.
    pub fn counting_elements<T>(
        &mut self,
        count_max: usize,
        read: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<(T, usize)> {
        self.elements_allowed = self.elements_allowed.min(count_max);
        let before = self.elements_allowed;
        let value = read(self)?;
        Ok((value, before - self.elements_allowed))
    }

    /// The count of an array that must not be null. `element_bytes_min` is the shortest encoding of an element.
    #[inline]
    pub fn array_count(&mut self, element_bytes_min: usize) -> Result<usize> {
        let at = self.at;
        self.nullable_array_count(element_bytes_min)?
            .ok_or(WireError::UnexpectedNull { at })
    }

    /// The count of an array, checked against the bytes left and against [`ARRAY_ELEMENTS_MAX`]: safe to allocate for.
    #[inline]
    pub fn nullable_array_count(&mut self, element_bytes_min: usize) -> Result<Option<usize>> {
        let at = self.at;
        let Some(count) = self.length_or_count()? else {
            return Ok(None);
        };
        let left = self.remaining();
        let allowed = self.elements_allowed;
        if count > allowed || count.saturating_mul(element_bytes_min.max(1)) > left {
            return Err(WireError::ArrayTooLong {
                at,
                count,
                left,
                allowed,
            });
        }
        self.elements_allowed -= count;
        Ok(Some(count))
    }

    /// Reads a non-null array, one `element` after the other.
    pub fn array_of<T>(
        &mut self,
        element_bytes_min: usize,
        mut element: impl FnMut(&mut Self) -> Result<T>,
    ) -> Result<Vec<T>> {
        let count = self.array_count(element_bytes_min)?;
        let mut elements = Vec::with_capacity(count);
        for _ in 0..count {
            elements.push(element(self)?);
        }
        Ok(elements)
    }

    #[inline]
    fn length_or_count(&mut self) -> Result<Option<usize>> {
        let at = self.at;
        match self.encoding {
            Encoding::Classic => length_of(at, self.i32()?),
            Encoding::Flexible => self.compact_length(),
        }
    }

    #[inline]
    fn compact_length(&mut self) -> Result<Option<usize>> {
        Ok(self
            .unsigned_varint()?
            .checked_sub(1)
            .map(|length| length as usize))
    }

    /// Ends a struct without known tagged fields. Those of newer peers are skipped.
    #[inline]
    pub fn end_struct(&mut self) -> Result<()> {
        if self.skip_empty_tags() {
            return Ok(());
        }
        self.unknown_tags(None)
    }

    /// Ends a struct and returns true if no tagged field follows, as in most structs.
    #[inline]
    fn skip_empty_tags(&mut self) -> bool {
        if !self.encoding.is_flexible() {
            return true;
        }
        let is_empty = self.bytes.get(self.at) == Some(&0);
        self.at += usize::from(is_empty);
        is_empty
    }

    /// Ends a declared struct without known tagged fields.
    pub fn unknown_tags(&mut self, unknown: Option<&mut UnknownTags>) -> Result<()> {
        self.tags(unknown, |_, _| Ok(Tag::Unknown))
    }

    /// Ends a declared struct with known tagged fields. All such structs share this one copy of the loop.
    pub fn declared_tags(
        &mut self,
        unknown: Option<&mut UnknownTags>,
        field: &mut dyn FnMut(u32, &mut Self) -> Result<Tag>,
    ) -> Result<()> {
        self.tags(unknown, field)
    }

    /// Ends a struct with known tagged fields. `field` decodes the value of a known tag, and must consume all its bytes.
    #[inline]
    pub fn tagged_fields(&mut self, field: impl FnMut(u32, &mut Self) -> Result<Tag>) -> Result<()> {
        if self.skip_empty_tags() {
            return Ok(());
        }
        self.tags(None, field)
    }

    fn tags(
        &mut self,
        mut unknown: Option<&mut UnknownTags>,
        mut field: impl FnMut(u32, &mut Self) -> Result<Tag>,
    ) -> Result<()> {
        if !self.encoding.is_flexible() {
            return Ok(());
        }
        let at = self.at;
        let count = self.unsigned_varint()? as usize;
        if count.saturating_mul(2) > self.remaining() {
            return Err(WireError::TooManyTaggedFields {
                at,
                count,
                allowed: self.remaining() / 2,
            });
        }
        let mut last = None;
        for _ in 0..count {
            let tag = self.unsigned_varint()?;
            if let Some(previous) = last.replace(tag)
                && previous >= tag
                && self.is_stored
            {
                return Err(WireError::TagOrder { tag, previous });
            }
            let size = self.unsigned_varint()? as usize;
            let start = self.at;
            if size > self.remaining() {
                return Err(WireError::Short {
                    at: start,
                    needed: size,
                    left: self.remaining(),
                });
            }
            match field(tag, self)? {
                Tag::Known if self.at == start + size => {}
                Tag::Known => {
                    return Err(WireError::TaggedFieldSize {
                        at: start,
                        tag,
                        size,
                        read: self.at - start,
                    });
                }
                Tag::Unknown => {
                    let Some(allowed) = self.tagged_fields_allowed.checked_sub(1) else {
                        return Err(WireError::TooManyTaggedFields {
                            at,
                            count,
                            allowed: 0,
                        });
                    };
                    self.tagged_fields_allowed = allowed;
                    self.at = start;
                    let value = self.take(size)?;
                    if let Some(unknown) = &mut unknown {
                        unknown.push((tag, value.into()));
                    }
                }
            }
        }
        Ok(())
    }
}

/// Whether a tag is known, and its value was decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tag {
    Known,
    Unknown,
}

#[inline]
fn length_of(at: usize, length: i32) -> Result<Option<usize>> {
    match length {
        -1 => Ok(None),
        length => usize::try_from(length)
            .map(Some)
            .map_err(|_| WireError::NegativeLength { at, length }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostile_counts_are_refused_before_anything_is_allocated() {
        // A count of 2^31 - 1 in a small frame must not size a vector.
        let mut reader = Reader::new(&[0x7f, 0xff, 0xff, 0xff, 0, 0], Encoding::Classic);
        assert!(matches!(
            reader.array_count(4),
            Err(WireError::ArrayTooLong {
                count: 0x7fff_ffff,
                ..
            })
        ));
        let mut reader = Reader::new(&[0xff, 0xff, 0xff, 0xff, 0x0f, 0], Encoding::Flexible);
        assert!(matches!(
            reader.array_count(1),
            Err(WireError::ArrayTooLong { .. })
        ));
        let mut reader = Reader::new(&[0xff, 0xff, 0xff, 0xff, 0x0f], Encoding::Flexible);
        assert!(matches!(
            reader.end_struct(),
            Err(WireError::TooManyTaggedFields { .. })
        ));
    }

    #[test]
    fn elements_are_limited_over_the_whole_message() {
        let mut bytes = Vec::new();
        for _ in 0..2 {
            bytes.extend_from_slice(&600_000i32.to_be_bytes());
            bytes.resize(bytes.len() + 600_000, 0);
        }
        let mut reader = Reader::new(&bytes, Encoding::Classic);
        assert_eq!(reader.array_of(1, |r| r.i8()).map(|v| v.len()), Ok(600_000));
        assert!(matches!(
            reader.array_count(1),
            Err(WireError::ArrayTooLong { allowed: 400_000, .. })
        ));
    }

    #[test]
    fn lengths_that_lie_are_errors() {
        assert!(matches!(
            Reader::new(&[0xff, 0xfe], Encoding::Classic).nullable_str(),
            Err(WireError::NegativeLength { length: -2, .. })
        ));
        assert!(matches!(
            Reader::new(&[0, 5, b'a'], Encoding::Classic).str(),
            Err(WireError::Short { .. })
        ));
        assert!(matches!(
            Reader::new(&[0], Encoding::Flexible).str(),
            Err(WireError::UnexpectedNull { at: 0 })
        ));
        assert!(matches!(
            Reader::new(&[3, 0xc3, 0x28], Encoding::Flexible).str(),
            Err(WireError::NotUtf8 { .. })
        ));
        assert!(matches!(
            Reader::new(&[0x81, 0x80, 0x02], Encoding::Flexible).str(),
            Err(WireError::StringTooLong { length: 32768, .. })
        ));
        assert!(matches!(
            Reader::new(&[0x80; 11], Encoding::Flexible).varlong(),
            Err(WireError::VarintTooLong { at: 0 })
        ));
        assert!(matches!(
            Reader::new(&[0xff, 0xff, 0xff, 0xff, 0x1f], Encoding::Flexible).unsigned_varint(),
            Err(WireError::VarintTooLong { at: 0 })
        ));
    }

    #[test]
    fn varints_longer_than_their_type_are_errors() {
        // With a sixth byte, a damaged record could decode as a different, valid one.
        for value in [0, 1, 127, 128, 300, 1 << 28, u32::MAX] {
            let mut writer = crate::Writer::new(Vec::new(), Encoding::Flexible);
            writer.unsigned_varint(value);
            assert_eq!(
                Reader::stored(writer.get_ref(), Encoding::Flexible).unsigned_varint(),
                Ok(value)
            );
        }
        let too_long = Reader::stored(&[0xff, 0xff, 0xff, 0xff, 0x1f], Encoding::Flexible).unsigned_varint();
        assert_eq!(too_long, Err(WireError::VarintTooLong { at: 0 }));
    }

    #[test]
    fn a_known_tagged_field_must_fill_its_size() {
        let bytes = [1, 0, 3, 9, 9, 9];
        let mut reader = Reader::new(&bytes, Encoding::Flexible);
        let result = reader.tagged_fields(|_, r| r.i16().map(|_| Tag::Known));
        assert!(matches!(
            result,
            Err(WireError::TaggedFieldSize { size: 3, read: 2, .. })
        ));
    }
}
