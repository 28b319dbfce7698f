//! The id or guid by which a key or value names its schema.
//!
//! ```text
//! 0 | id: 4 bytes, big-endian | payload
//! 1 | guid: 16 bytes          | payload
//! ```
//!
//! Serializers put the first form before the data, or, since Confluent 8.0, the second into a header.
//! Deserializers accept both forms in both places, and the header wins. A Protobuf payload begins with the
//! path to its message, which is in the header if the guid is.

use std::borrow::Cow;
use std::fmt;

/// The header that names the schema of a record's key.
pub const KEY_HEADER: &str = "__key_schema_id";
/// The header that names the schema of a record's value.
pub const VALUE_HEADER: &str = "__value_schema_id";

const MAGIC_ID: u8 = 0;
const MAGIC_GUID: u8 = 1;

/// The name of a schema in a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SchemaKey {
    Id(i32),
    Guid([u8; 16]),
}

/// A key or value, split into the name of its schema and the input of [`crate::Schema::decode`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame<'a> {
    pub schema: SchemaKey,
    pub payload: Cow<'a, [u8]>,
}

/// Splits a key or value. `header` is the value of its last [`KEY_HEADER`] or [`VALUE_HEADER`].
///
/// Returns `None` if the record names no schema.
pub fn read<'a>(data: &'a [u8], header: Option<&[u8]>) -> Option<Frame<'a>> {
    let Some(header) = header else {
        return split(data).map(|(schema, payload)| Frame {
            schema,
            payload: payload.into(),
        });
    };
    let (schema, message_path) = split(header)?;
    let payload = if message_path.is_empty() {
        data.into()
    } else {
        [message_path, data].concat().into()
    };
    Some(Frame { schema, payload })
}

/// The id or guid at the start of a key, value or header, and the bytes after it. It copies nothing.
#[inline]
pub fn split(bytes: &[u8]) -> Option<(SchemaKey, &[u8])> {
    match bytes.split_first()? {
        (&MAGIC_ID, rest) => rest
            .split_first_chunk()
            .map(|(id, rest)| (SchemaKey::Id(i32::from_be_bytes(*id)), rest)),
        (&MAGIC_GUID, rest) => rest
            .split_first_chunk()
            .map(|(guid, rest)| (SchemaKey::Guid(*guid), rest)),
        _ => None,
    }
}

/// A key or value with `id` before the output of [`crate::Schema::encode`].
pub fn write(id: i32, payload: &[u8]) -> Vec<u8> {
    [&[MAGIC_ID][..], &id.to_be_bytes(), payload].concat()
}

/// Prints an id as a number and a guid as a UUID, as the routes of the registry take them.
impl fmt::Display for SchemaKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => write!(formatter, "{id}"),
            Self::Guid(guid) => guid.iter().enumerate().try_for_each(|(index, byte)| {
                let dash = if matches!(index, 4 | 6 | 8 | 10) { "-" } else { "" };
                write!(formatter, "{dash}{byte:02x}")
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_is_big_endian_after_a_zero() {
        let data = write(258, b"x");
        assert_eq!(data, b"\0\0\0\x01\x02x");
        assert_eq!(
            read(&data, None),
            Some(Frame {
                schema: SchemaKey::Id(258),
                payload: b"x".into()
            })
        );
    }

    #[test]
    fn a_header_wins_and_brings_the_message_path() {
        let header = [&[1][..], &[0xab; 16], &[2, 4]].concat();
        let frame = read(b"\0\0\0\0\x07", Some(&header)).unwrap();
        assert_eq!(frame.schema.to_string(), "abababab-abab-abab-abab-abababababab");
        assert_eq!(*frame.payload, *b"\x02\x04\0\0\0\0\x07");
    }

    #[test]
    fn short_or_foreign_bytes_name_no_schema() {
        for data in [
            &b""[..],
            b"\0\0\0\0",
            b"\x01only fifteen...",
            b"{\"plain\":\"json text\"}",
        ] {
            assert_eq!(read(data, None), None);
            assert_eq!(read(&write(1, b""), Some(data)), None);
        }
    }
}
