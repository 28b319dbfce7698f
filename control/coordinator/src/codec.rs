//! Kafka's primitive types, for records small enough to be built in one buffer.

use bytes::{BufMut, Bytes, BytesMut};
use thiserror::Error;
use uuid::Uuid;

/// Why a record cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RecordError {
    #[error("{field}: {needed} bytes needed, {left} left")]
    Short {
        field: &'static str,
        needed: usize,
        left: usize,
    },
    #[error("{field}: the value is required, but its length is {length}")]
    Null { field: &'static str, length: i64 },
    #[error("{field}: not UTF-8")]
    NotUtf8 { field: &'static str },
    #[error("{field}: {count} elements, but at most {max} fit into the record")]
    TooMany {
        field: &'static str,
        count: u64,
        max: usize,
    },
    #[error("unknown version {version} of {record}")]
    Version { record: &'static str, version: i16 },
    #[error("{field}: varint of more than 5 bytes")]
    Varint { field: &'static str },
}

/// Whether lengths are compact (tagged versions) or fixed integers.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    Classic,
    Flexible,
}

pub(crate) struct Reader<'a> {
    bytes: &'a [u8],
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Reader { bytes }
    }

    pub(crate) fn remaining(&self) -> usize {
        self.bytes.len()
    }

    fn take(&mut self, field: &'static str, needed: usize) -> Result<&'a [u8], RecordError> {
        match self.bytes.split_at_checked(needed) {
            Some((head, tail)) => {
                self.bytes = tail;
                Ok(head)
            }
            None => Err(RecordError::Short {
                field,
                needed,
                left: self.bytes.len(),
            }),
        }
    }

    fn array<const N: usize>(&mut self, field: &'static str) -> Result<[u8; N], RecordError> {
        let mut out = [0; N];
        out.copy_from_slice(self.take(field, N)?);
        Ok(out)
    }

    pub(crate) fn int8(&mut self, field: &'static str) -> Result<i8, RecordError> {
        self.array(field).map(i8::from_be_bytes)
    }

    pub(crate) fn int16(&mut self, field: &'static str) -> Result<i16, RecordError> {
        self.array(field).map(i16::from_be_bytes)
    }

    pub(crate) fn int32(&mut self, field: &'static str) -> Result<i32, RecordError> {
        self.array(field).map(i32::from_be_bytes)
    }

    pub(crate) fn int64(&mut self, field: &'static str) -> Result<i64, RecordError> {
        self.array(field).map(i64::from_be_bytes)
    }

    pub(crate) fn uuid(&mut self, field: &'static str) -> Result<Uuid, RecordError> {
        self.array(field).map(Uuid::from_bytes)
    }

    pub(crate) fn unsigned_varint(&mut self, field: &'static str) -> Result<u32, RecordError> {
        let mut value = 0u32;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.array::<1>(field)?;
            value |= u32::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(RecordError::Varint { field })
    }

    /// A length where -1 (or compact 0) means null.
    fn length(&mut self, field: &'static str, form: Form, wide: bool) -> Result<Option<usize>, RecordError> {
        let length = match (form, wide) {
            (Form::Flexible, _) => i64::from(self.unsigned_varint(field)?) - 1,
            (Form::Classic, true) => i64::from(self.int32(field)?),
            (Form::Classic, false) => i64::from(self.int16(field)?),
        };
        match length {
            -1 => Ok(None),
            length => usize::try_from(length)
                .map(Some)
                .map_err(|_| RecordError::Null { field, length }),
        }
    }

    pub(crate) fn string(&mut self, field: &'static str) -> Result<String, RecordError> {
        self.string_in(field, Form::Classic)
    }

    pub(crate) fn string_in(&mut self, field: &'static str, form: Form) -> Result<String, RecordError> {
        self.nullable_string_in(field, form)?
            .ok_or(RecordError::Null { field, length: -1 })
    }

    pub(crate) fn nullable_string_in(
        &mut self,
        field: &'static str,
        form: Form,
    ) -> Result<Option<String>, RecordError> {
        let Some(length) = self.length(field, form, false)? else {
            return Ok(None);
        };
        let bytes = self.take(field, length)?;
        std::str::from_utf8(bytes)
            .map(|s| Some(s.to_owned()))
            .map_err(|_| RecordError::NotUtf8 { field })
    }

    pub(crate) fn bytes_in(&mut self, field: &'static str, form: Form) -> Result<Bytes, RecordError> {
        let length = self
            .length(field, form, true)?
            .ok_or(RecordError::Null { field, length: -1 })?;
        self.take(field, length).map(Bytes::copy_from_slice)
    }

    /// Reads the count of an array. Fails if the remaining bytes cannot hold that many elements, so that a
    /// damaged count never sizes an allocation.
    pub(crate) fn count_in(
        &mut self,
        field: &'static str,
        form: Form,
        element_bytes_min: usize,
    ) -> Result<usize, RecordError> {
        self.nullable_count_in(field, form, element_bytes_min)?
            .ok_or(RecordError::Null { field, length: -1 })
    }

    pub(crate) fn nullable_count_in(
        &mut self,
        field: &'static str,
        form: Form,
        element_bytes_min: usize,
    ) -> Result<Option<usize>, RecordError> {
        let Some(count) = self.length(field, form, true)? else {
            return Ok(None);
        };
        let max = self.remaining() / element_bytes_min.max(1);
        if count > max {
            return Err(RecordError::TooMany {
                field,
                count: count as u64,
                max,
            });
        }
        Ok(Some(count))
    }

    /// Passes the tag and bytes of each tagged field to `read`, which ignores tags that it does not know.
    pub(crate) fn tags(
        &mut self,
        mut read: impl FnMut(u32, &mut Reader<'a>) -> Result<(), RecordError>,
    ) -> Result<(), RecordError> {
        let count = self.unsigned_varint("tagged fields")?;
        for _ in 0..count {
            let tag = self.unsigned_varint("tag")?;
            let size = self.unsigned_varint("tag size")? as usize;
            read(tag, &mut Reader::new(self.take("tag", size)?))?;
        }
        Ok(())
    }

    pub(crate) fn skip_tags(&mut self) -> Result<(), RecordError> {
        self.tags(|_, _| Ok(()))
    }
}

pub(crate) struct Writer {
    bytes: BytesMut,
}

impl Writer {
    pub(crate) fn new() -> Self {
        Writer {
            bytes: BytesMut::with_capacity(128),
        }
    }

    pub(crate) fn finish(self) -> Bytes {
        self.bytes.freeze()
    }

    pub(crate) fn int8(&mut self, value: i8) {
        self.bytes.put_i8(value);
    }

    pub(crate) fn int16(&mut self, value: i16) {
        self.bytes.put_i16(value);
    }

    pub(crate) fn int32(&mut self, value: i32) {
        self.bytes.put_i32(value);
    }

    pub(crate) fn int64(&mut self, value: i64) {
        self.bytes.put_i64(value);
    }

    pub(crate) fn uuid(&mut self, value: Uuid) {
        self.bytes.put_slice(value.as_bytes());
    }

    pub(crate) fn unsigned_varint(&mut self, mut value: u32) {
        while value >= 0x80 {
            self.bytes.put_u8((value & 0x7f) as u8 | 0x80);
            value >>= 7;
        }
        self.bytes.put_u8(value as u8);
    }

    fn length(&mut self, form: Form, wide: bool, length: Option<usize>) {
        // why `as`: every value came in a request frame, which is far shorter than these limits. Strings were
        // read with an int16 length or are clipped.
        match (form, wide) {
            (Form::Flexible, _) => self.unsigned_varint(length.map_or(0, |l| l as u32 + 1)),
            (Form::Classic, true) => self.int32(length.map_or(-1, |l| l as i32)),
            (Form::Classic, false) => self.int16(length.map_or(-1, |l| l as i16)),
        }
    }

    pub(crate) fn string(&mut self, value: &str) {
        self.string_in(value, Form::Classic);
    }

    pub(crate) fn string_in(&mut self, value: &str, form: Form) {
        self.nullable_string_in(Some(value), form);
    }

    pub(crate) fn nullable_string_in(&mut self, value: Option<&str>, form: Form) {
        let value = value.map(|v| clipped(v, form));
        self.length(form, false, value.map(str::len));
        self.bytes.put_slice(value.unwrap_or_default().as_bytes());
    }

    pub(crate) fn bytes_in(&mut self, value: &[u8], form: Form) {
        self.length(form, true, Some(value.len()));
        self.bytes.put_slice(value);
    }

    pub(crate) fn count_in(&mut self, count: usize, form: Form) {
        self.length(form, true, Some(count));
    }

    pub(crate) fn null_array_in(&mut self, form: Form) {
        self.length(form, true, None);
    }

    /// Writes the tagged fields, whose tags must ascend.
    pub(crate) fn tags(&mut self, fields: &[(u32, Bytes)]) {
        self.unsigned_varint(fields.len() as u32);
        for (tag, value) in fields {
            self.unsigned_varint(*tag);
            self.unsigned_varint(value.len() as u32);
            self.bytes.put_slice(value);
        }
    }

    pub(crate) fn no_tags(&mut self) {
        self.unsigned_varint(0);
    }
}

/// Truncates `value` to the longest string that an int16 length can describe. Flexible requests can carry a
/// client id that is too long for the classic group record. A truncated client id is better than an
/// unreadable record.
fn clipped(value: &str, form: Form) -> &str {
    match form {
        Form::Classic => prefix(value, i16::MAX as usize),
        Form::Flexible => value,
    }
}

/// The longest start of `text` that has at most `bytes_max` bytes and splits no character.
pub(crate) fn prefix(text: &str, bytes_max: usize) -> &str {
    let mut ends = (0..=bytes_max.min(text.len())).rev();
    ends.find_map(|end| text.get(..end)).unwrap_or_default()
}
