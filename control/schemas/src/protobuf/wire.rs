//! Protobuf's binary format, without a schema.

use std::borrow::Cow;

use prost::encoding::{decode_varint, encode_varint};

/// The value of a field as its wire type gives it.
#[derive(Clone, Copy)]
pub(super) enum Raw<'a> {
    Varint(u64),
    Fixed64(u64),
    Bytes(&'a [u8]),
    /// The fields between the start and the end of a group.
    Group(&'a [u8]),
    Fixed32(u32),
}

pub(super) struct Reader<'a> {
    pub(super) rest: &'a [u8],
}

const VARINT: u64 = 0;
const FIXED64: u64 = 1;
const BYTES: u64 = 2;
const GROUP_START: u64 = 3;
const GROUP_END: u64 = 4;
const FIXED32: u64 = 5;

pub(super) const MAX_FIELD_NUMBER: i32 = (1 << 29) - 1;
const TRUNCATED: &str = "the data ends inside a field";

impl<'a> Reader<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    /// The next field with its number, or `None` at the end.
    pub(super) fn field(&mut self) -> Result<Option<(u32, Raw<'a>)>, String> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let (number, wire_type) = self.tag()?;
        let raw = if wire_type == GROUP_START {
            self.group(number)?
        } else {
            self.value(wire_type)?
        };
        Ok(Some((number, raw)))
    }

    pub(super) fn varint(&mut self) -> Result<u64, String> {
        decode_varint(&mut self.rest).map_err(|_| "a varint is truncated or too long".to_owned())
    }

    /// A value without a tag, of the same wire type as `like`: an element of a packed list.
    pub(super) fn element(&mut self, like: Raw<'_>) -> Result<Raw<'a>, String> {
        self.value(like.wire_type())
    }

    fn tag(&mut self) -> Result<(u32, u64), String> {
        let tag = self.varint()?;
        match i32::try_from(tag >> 3) {
            Ok(number @ 1..=MAX_FIELD_NUMBER) => Ok((number.cast_unsigned(), tag & 7)),
            _ => Err(format!("invalid field number {}", tag >> 3)),
        }
    }

    fn value(&mut self, wire_type: u64) -> Result<Raw<'a>, String> {
        let (raw, rest) = match wire_type {
            VARINT => return self.varint().map(Raw::Varint),
            FIXED64 => {
                let (bytes, rest) = self.rest.split_first_chunk().ok_or(TRUNCATED)?;
                (Raw::Fixed64(u64::from_le_bytes(*bytes)), rest)
            }
            FIXED32 => {
                let (bytes, rest) = self.rest.split_first_chunk().ok_or(TRUNCATED)?;
                (Raw::Fixed32(u32::from_le_bytes(*bytes)), rest)
            }
            BYTES => {
                let length = usize::try_from(self.varint()?).map_err(|_| TRUNCATED)?;
                let (bytes, rest) = self.rest.split_at_checked(length).ok_or(TRUNCATED)?;
                (Raw::Bytes(bytes), rest)
            }
            _ => return Err(format!("unexpected wire type {wire_type}")),
        };
        self.rest = rest;
        Ok(raw)
    }

    /// Inner groups are counted, so their depth costs no stack.
    fn group(&mut self, number: u32) -> Result<Raw<'a>, String> {
        let start = self.rest;
        let mut open = 0_usize;
        loop {
            let length = start.len() - self.rest.len();
            match self.tag()? {
                (_, GROUP_START) => open += 1,
                (_, GROUP_END) if open > 0 => open -= 1,
                (end, GROUP_END) if end == number => return Ok(Raw::Group(&start[..length])),
                (_, wire_type) => _ = self.value(wire_type)?,
            }
        }
    }
}

/// An encoded message whose fields are all complete, read by number. A field with another wire type counts as absent.
#[derive(Clone, Copy)]
pub(super) struct Parts<'a>(&'a [u8]);

impl<'a> Parts<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Result<Self, String> {
        let mut reader = Reader::new(bytes);
        while reader.field()?.is_some() {}
        Ok(Self(bytes))
    }

    pub(super) fn all_bytes(self, number: u32) -> impl Iterator<Item = &'a [u8]> {
        self.values(number).filter_map(|raw| {
            if let Raw::Bytes(bytes) = raw {
                Some(bytes)
            } else {
                None
            }
        })
    }

    /// A singular message that occurs several times is the merge of all its parts.
    pub(super) fn merged(self, number: u32) -> Vec<u8> {
        self.all_bytes(number).flatten().copied().collect()
    }

    pub(super) fn text(self, number: u32) -> Option<Cow<'a, str>> {
        self.all_bytes(number).last().map(String::from_utf8_lossy)
    }

    /// The integers of a repeated field, packed or not.
    pub(super) fn varints(self, number: u32) -> impl Iterator<Item = u64> {
        self.values(number).flat_map(|raw| {
            let (single, mut packed): (_, &[u8]) = match raw {
                Raw::Varint(value) => (Some(value), &[]),
                Raw::Bytes(bytes) => (None, bytes),
                _ => (None, &[]),
            };
            single
                .into_iter()
                .chain(std::iter::from_fn(move || decode_varint(&mut packed).ok()))
        })
    }

    pub(super) fn varint(self, number: u32) -> Option<u64> {
        self.values(number)
            .filter_map(|raw| {
                if let Raw::Varint(value) = raw {
                    Some(value)
                } else {
                    None
                }
            })
            .last()
    }

    pub(super) fn int32(self, number: u32) -> i32 {
        self.varint(number).unwrap_or(0) as i32
    }

    pub(super) fn flag(self, number: u32) -> bool {
        self.varint(number).is_some_and(|value| value != 0)
    }

    fn values(self, number: u32) -> impl Iterator<Item = Raw<'a>> {
        let mut reader = Reader::new(self.0);
        std::iter::from_fn(move || reader.field().ok()?)
            .filter_map(move |(found, raw)| (found == number).then_some(raw))
    }
}

impl Raw<'_> {
    pub(super) fn write_field(self, number: u32, out: &mut Vec<u8>) {
        encode_varint((u64::from(number) << 3) | self.wire_type(), out);
        self.write(out);
        if let Raw::Group(_) = self {
            encode_varint((u64::from(number) << 3) | GROUP_END, out);
        }
    }

    /// Writes the value without a tag.
    pub(super) fn write(self, out: &mut Vec<u8>) {
        match self {
            Raw::Varint(value) => encode_varint(value, out),
            Raw::Fixed64(value) => out.extend(value.to_le_bytes()),
            Raw::Fixed32(value) => out.extend(value.to_le_bytes()),
            Raw::Group(bytes) => out.extend_from_slice(bytes),
            Raw::Bytes(bytes) => {
                encode_varint(bytes.len() as u64, out);
                out.extend_from_slice(bytes);
            }
        }
    }

    fn wire_type(self) -> u64 {
        match self {
            Raw::Varint(_) => VARINT,
            Raw::Fixed64(_) => FIXED64,
            Raw::Bytes(_) => BYTES,
            Raw::Group(_) => GROUP_START,
            Raw::Fixed32(_) => FIXED32,
        }
    }
}

pub(super) fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)).cast_unsigned()
}

pub(super) fn unzigzag(value: u64) -> i64 {
    (value >> 1).cast_signed() ^ -(value & 1).cast_signed()
}
