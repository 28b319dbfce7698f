//! One level of an encoded message, read by its type. Nested messages stay encoded.

use std::collections::BTreeMap;

use super::limits::Budget;
use super::types::{Kind, Member, MessageType, Types};
use super::wire::{Raw, Reader, unzigzag};

/// The fields of a message that have a value, by number. Unknown fields are left out.
pub(super) struct Record<'a>(pub BTreeMap<u32, (&'a Member, Vec<Datum<'a>>)>);

#[derive(Clone, PartialEq, PartialOrd)]
pub(super) enum Datum<'a> {
    Bool(bool),
    /// An integer, or the number of an enum's value.
    Integer(i128),
    Float(f32),
    Double(f64),
    /// Bytes or a string.
    Bytes(&'a [u8]),
    /// A singular message that occurs several times is the merge of all its parts.
    Message(Vec<&'a [u8]>),
}

/// The memory of a [`Datum`], which also pays for the time that it takes.
const DATUM_COST: usize = size_of::<Datum<'_>>();

impl<'a> Record<'a> {
    pub(super) fn read(
        types: &'a Types,
        message: &'a MessageType,
        parts: &[&'a [u8]],
        budget: &mut Budget,
    ) -> Result<Self, String> {
        let mut members = BTreeMap::new();
        let mut chosen: BTreeMap<u32, u32> = BTreeMap::new();
        for part in parts {
            let mut reader = Reader::new(part);
            while let Some((number, raw)) = reader.field()? {
                // Finding the end of a group reads all of it.
                budget.spend(
                    DATUM_COST
                        + if let Raw::Group(bytes) = raw {
                            bytes.len()
                        } else {
                            0
                        },
                )?;
                let Some(member) = message.field(number).or_else(|| types.extension(message, number)) else {
                    continue;
                };
                // The last member of a oneof wins.
                if let Some(oneof) = member.oneof
                    && let Some(earlier) = chosen.insert(oneof, number)
                    && earlier != number
                {
                    members.remove(&earlier);
                }
                let (member, values) = members.entry(number).or_insert((member, Vec::new()));
                member
                    .add(types, raw, values, budget)
                    .map_err(|reason| format!("field {}: {reason}", member.name))?;
            }
        }
        Ok(Self(members))
    }

    /// The value of a singular field.
    pub(super) fn get(&self, number: u32) -> Option<&Datum<'a>> {
        self.list(number).last()
    }

    pub(super) fn list(&self, number: u32) -> &[Datum<'a>] {
        self.0.get(&number).map_or(&[], |(_, values)| values)
    }
}

impl Member {
    fn add<'a>(
        &self,
        types: &Types,
        raw: Raw<'a>,
        values: &mut Vec<Datum<'a>>,
        budget: &mut Budget,
    ) -> Result<(), String> {
        let read = |raw| {
            Datum::read(self.kind, raw).ok_or_else(|| {
                format!(
                    "the wire type does not fit the type {}",
                    types.type_name(self.kind)
                )
            })
        };
        if let (Raw::Bytes(packed), Some(like), true) = (raw, packed_element(self.kind), self.is_repeated()) {
            let mut reader = Reader::new(packed);
            while !reader.rest.is_empty() {
                budget.spend(DATUM_COST)?;
                values.push(read(reader.element(like)?)?);
            }
            return Ok(());
        }
        match (read(raw)?, values.last_mut().filter(|_| !self.is_repeated())) {
            (Datum::Message(part), Some(Datum::Message(parts))) => parts.extend(part),
            (datum, Some(earlier)) => *earlier = datum,
            (datum, None) => values.push(datum),
        }
        Ok(())
    }
}

impl<'a> Datum<'a> {
    /// The value of a field that a record leaves out.
    pub(super) fn absent(kind: Kind) -> Self {
        match kind {
            Kind::Bool => Self::Bool(false),
            Kind::Float => Self::Float(0.0),
            Kind::Double => Self::Double(0.0),
            Kind::String | Kind::Bytes => Self::Bytes(&[]),
            Kind::Message(_) => Self::Message(Vec::new()),
            _ => Self::Integer(0),
        }
    }

    /// The casts truncate, as Protobuf's libraries do when a field was written with a wider type.
    fn read(kind: Kind, raw: Raw<'a>) -> Option<Self> {
        Some(match (kind, raw) {
            (Kind::Bool, Raw::Varint(value)) => Self::Bool(value != 0),
            (Kind::Int32 | Kind::Enum(_), Raw::Varint(value)) => Self::Integer((value as i32).into()),
            (Kind::Uint32, Raw::Varint(value)) => Self::Integer((value as u32).into()),
            (Kind::Sint32, Raw::Varint(value)) => Self::Integer(unzigzag(value & 0xffff_ffff).into()),
            (Kind::Sint64, Raw::Varint(value)) => Self::Integer(unzigzag(value).into()),
            (Kind::Int64, Raw::Varint(value)) | (Kind::Sfixed64, Raw::Fixed64(value)) => {
                Self::Integer(value.cast_signed().into())
            }
            (Kind::Uint64, Raw::Varint(value)) | (Kind::Fixed64, Raw::Fixed64(value)) => {
                Self::Integer(value.into())
            }
            (Kind::Fixed32, Raw::Fixed32(value)) => Self::Integer(value.into()),
            (Kind::Sfixed32, Raw::Fixed32(value)) => Self::Integer(value.cast_signed().into()),
            (Kind::Float, Raw::Fixed32(bits)) => Self::Float(f32::from_bits(bits)),
            (Kind::Double, Raw::Fixed64(bits)) => Self::Double(f64::from_bits(bits)),
            (Kind::String | Kind::Bytes, Raw::Bytes(bytes)) => Self::Bytes(bytes),
            (Kind::Message(_), Raw::Bytes(bytes) | Raw::Group(bytes)) => Self::Message(vec![bytes]),
            _ => return None,
        })
    }
}

/// A value with the wire type of `kind`, if lists of it can be packed.
fn packed_element(kind: Kind) -> Option<Raw<'static>> {
    match kind {
        Kind::String | Kind::Bytes | Kind::Message(_) => None,
        Kind::Float | Kind::Fixed32 | Kind::Sfixed32 => Some(Raw::Fixed32(0)),
        Kind::Double | Kind::Fixed64 | Kind::Sfixed64 => Some(Raw::Fixed64(0)),
        _ => Some(Raw::Varint(0)),
    }
}
