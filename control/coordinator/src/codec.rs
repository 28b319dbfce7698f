//! The frame of the coordinators' records: key and value each begin with an int16, the kind and the version.

use bytes::{Bytes, BytesMut};
use thiserror::Error;
use wire::{Encoding, Reader, Value, WireError, Writer};

/// Why a record cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RecordError {
    #[error("{field}: {error}")]
    Field { field: &'static str, error: WireError },
    #[error("unknown version {version} of {record}")]
    Version { record: &'static str, version: i16 },
}

/// The versions of a record's value.
pub(crate) struct Versions {
    pub(crate) record: &'static str,
    pub(crate) newest: i16,
    pub(crate) flexible_since: i16,
}

impl Versions {
    /// A value that has only version 0, which is flexible.
    pub(crate) const fn first(record: &'static str) -> Versions {
        Versions {
            record,
            newest: 0,
            flexible_since: 0,
        }
    }

    pub(crate) fn decode<L, T: Value<L>>(&self, bytes: &[u8]) -> Result<T, RecordError> {
        let (version, mut reader) = self.open(bytes)?;
        T::read(&mut reader, version).map_err(|error| failed(&reader, error))
    }

    /// The version of a value, and a reader of its fields.
    fn open<'a>(&self, bytes: &'a [u8]) -> Result<(i16, Reader<'a>), RecordError> {
        let (version, mut reader) = open(bytes)?;
        if !(0..=self.newest).contains(&version) {
            return Err(RecordError::Version {
                record: self.record,
                version,
            });
        }
        reader.set_encoding(Encoding::of(version, self.flexible_since));
        Ok((version, reader))
    }

    pub(crate) fn encode<L, T: Value<L>>(&self, value: &T, version: i16) -> Bytes {
        let mut out = start(version, Encoding::of(version, self.flexible_since));
        value.write(&mut out, version);
        out.into_inner().freeze()
    }
}

/// The number that a key or value begins with, and a reader of the rest in the classic encoding.
pub(crate) fn open(bytes: &[u8]) -> Result<(i16, Reader<'_>), RecordError> {
    let mut reader = Reader::stored(bytes, Encoding::Classic);
    Ok((read(&mut reader, "kind or version", 0)?, reader))
}

/// Reads a part of a key or a value. `name` is for the error, unless a declared field inside the part has failed.
pub(crate) fn read<T: Value + Default>(
    reader: &mut Reader<'_>,
    name: &'static str,
    version: i16,
) -> Result<T, RecordError> {
    let mut value = T::default();
    reader
        .field(name, &mut value, version)
        .map_err(|error| failed(reader, error))?;
    Ok(value)
}

/// Encodes a key, or another value in the classic encoding.
pub(crate) fn classic(kind: i16, fields: impl FnOnce(&mut Writer)) -> Bytes {
    let mut out = start(kind, Encoding::Classic);
    fields(&mut out);
    out.into_inner().freeze()
}

fn start(number: i16, encoding: Encoding) -> Writer {
    let mut out = Writer::stored(BytesMut::with_capacity(128), encoding);
    out.i16(number);
    out
}

fn failed(reader: &Reader<'_>, error: WireError) -> RecordError {
    RecordError::Field {
        field: reader.last_field(),
        error,
    }
}
