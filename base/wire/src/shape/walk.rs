//! Walks through a message by its table.

use super::field::{Api, Field, Kind};
use crate::{Encoding, Reader, Tag, WireError};

/// The place where a request differs from the shape of its API and version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ShapeError {
    #[error("API key {key} is not known")]
    UnknownApi { key: i16 },
    #[error("{api} has no version {version}")]
    UnsupportedVersion { api: &'static str, version: i16 },
    #[error("{api} v{version}, field {field}: {source}")]
    Malformed {
        api: &'static str,
        version: i16,
        field: &'static str,
        source: WireError,
    },
}

/// Checks that `body` begins with a message of this API and version, and returns its length. Bytes after the message
/// are ignored, as in Kafka.
pub fn check(key: i16, version: i16, body: &[u8]) -> Result<usize, ShapeError> {
    let api = super::api(key).ok_or(ShapeError::UnknownApi { key })?;
    if !api.serves(version) {
        return Err(ShapeError::UnsupportedVersion {
            api: api.name,
            version,
        });
    }
    let mut walk = Walk::new(version);
    let mut reader = Reader::new(body, encoding(api, version));
    match walk.fields(api.fields, &mut reader) {
        Ok(()) => Ok(reader.position()),
        Err(source) => Err(ShapeError::Malformed {
            api: api.name,
            version,
            field: walk.field,
            source,
        }),
    }
}

/// The elements of all arrays of a message, as far as it is well-formed. A decoder needs memory for each.
pub fn count_elements(key: i16, version: i16, body: &[u8]) -> usize {
    let mut walk = Walk::new(version);
    if let Some(api) = super::api(key).filter(|api| api.serves(version)) {
        let _reported_by_check = walk.fields(api.fields, &mut Reader::new(body, encoding(api, version)));
    }
    walk.element_count
}

fn encoding(api: &Api, version: i16) -> Encoding {
    Encoding::of(version, api.flexible_since)
}

struct Walk {
    version: i16,
    /// The field being read, for the error.
    field: &'static str,
    element_count: usize,
}

impl Walk {
    fn new(version: i16) -> Walk {
        Walk {
            version,
            field: "",
            element_count: 0,
        }
    }

    fn fields(&mut self, fields: &'static [Field], reader: &mut Reader<'_>) -> Result<(), WireError> {
        for field in fields {
            if field.tag.is_none() && field.is_in(self.version) {
                self.field = field.name;
                self.value(field, reader)?;
            }
        }
        reader.tagged_fields(|tag, reader| {
            let known = fields
                .iter()
                .find(|field| field.tag == Some(tag) && field.is_in(self.version));
            match known {
                Some(field) => {
                    self.field = field.name;
                    self.value(field, reader).map(|()| Tag::Known)
                }
                None => Ok(Tag::Unknown),
            }
        })
    }

    fn value(&mut self, field: &'static Field, reader: &mut Reader<'_>) -> Result<(), WireError> {
        self.of_kind(field.kind, field.is_nullable(self.version), reader)
    }

    fn of_kind(&mut self, kind: Kind, nullable: bool, reader: &mut Reader<'_>) -> Result<(), WireError> {
        let at = reader.position();
        let present = match kind {
            Kind::I8 => reader.i8().map(|_| true),
            Kind::I16 => reader.i16().map(|_| true),
            Kind::I32 => reader.i32().map(|_| true),
            Kind::I64 => reader.i64().map(|_| true),
            Kind::Uuid => reader.uuid().map(|_| true),
            Kind::String => reader.nullable_str().map(|text| text.is_some()),
            Kind::Bytes => reader.nullable_bytes().map(|bytes| bytes.is_some()),
            Kind::Struct(fields) => {
                let present = !nullable || reader.i8()? >= 0;
                if present {
                    self.fields(fields, reader)?;
                }
                Ok(present)
            }
            Kind::Array(element) => {
                let least = least_bytes(*element, self.version, reader.encoding());
                let announced = reader.nullable_array_count(least)?;
                let count = announced.unwrap_or(0);
                self.element_count += count;
                match *element {
                    Kind::I8 | Kind::I16 | Kind::I32 | Kind::I64 | Kind::Uuid => {
                        reader.take(count * least).map(|_| ())?
                    }
                    Kind::Struct(fields) => (0..count).try_for_each(|_| self.fields(fields, reader))?,
                    element => (0..count).try_for_each(|_| self.of_kind(element, false, reader))?,
                }
                Ok(announced.is_some())
            }
        }?;
        if present || nullable {
            Ok(())
        } else {
            Err(WireError::UnexpectedNull { at })
        }
    }
}

/// The least bytes of a value of this kind. A count that needs more bytes than are left is wrong.
fn least_bytes(kind: Kind, version: i16, encoding: Encoding) -> usize {
    match kind {
        Kind::I8 => 1,
        Kind::I16 => 2,
        Kind::I32 => 4,
        Kind::I64 => 8,
        Kind::Uuid => 16,
        Kind::String if encoding.is_flexible() => 1,
        Kind::String => 2,
        Kind::Bytes | Kind::Array(_) => {
            if encoding.is_flexible() {
                1
            } else {
                4
            }
        }
        Kind::Struct(fields) => {
            let tagged_fields = usize::from(encoding.is_flexible());
            let plain = fields
                .iter()
                .filter(|field| field.tag.is_none() && field.is_in(version));
            tagged_fields
                + plain
                    .map(|field| match field.kind {
                        Kind::Struct(_) if field.is_nullable(version) => 1,
                        kind => least_bytes(kind, version, encoding),
                    })
                    .sum::<usize>()
        }
    }
}
