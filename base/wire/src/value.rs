//! The encoding of each type that a field can have.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use kafka_protocol::protocol::StrBytes;
use types::{
    BrokerEpoch, BrokerId, DirectoryId, ErrorCode, LeaderEpoch, Offset, PartitionEpoch, PartitionId,
    ProducerEpoch, ProducerId, Timestamp,
};
use uuid::Uuid;

use crate::shape::{Field, Kind};
use crate::{Reader, WireError, Writer};

/// The layout of a type unless a declaration names another one.
pub struct Plain;

/// A type that Kafka's encoding can hold. A type with several encodings has one layout `L` for each.
pub trait Value<L = Plain>: Sized {
    const KIND: Kind;
    const IS_NULLABLE: bool = false;

    fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError>;

    /// Omits the fields that `version` does not have.
    fn write(&self, out: &mut Writer, version: i16);

    /// The first version that has all tagged fields that are set.
    fn least_version(&self) -> i16 {
        0
    }
}

macro_rules! primitives {
    ($($type:ident $kind:ident $method:ident),*) => {$(
        impl Value for $type {
            const KIND: Kind = Kind::$kind;

            fn read(reader: &mut Reader<'_>, _: i16) -> Result<Self, WireError> {
                reader.$method()
            }

            fn write(&self, out: &mut Writer, _: i16) {
                out.$method(*self);
            }
        }
    )*};
}
primitives!(bool I8 bool, i8 I8 i8, i16 I16 i16, i32 I32 i32, i64 I64 i64, Uuid Uuid uuid);

macro_rules! newtypes {
    ($($name:ident($inner:ty)),* $(,)?) => {
        crate::convert! { $(impl Plain for $name as $inner { read: $name, write: |value| value.0 })* }
    };
}
newtypes! {
    BrokerEpoch(i64), BrokerId(i32), DirectoryId(Uuid), LeaderEpoch(i32), Offset(i64), PartitionEpoch(i32),
    PartitionId(i32), ProducerEpoch(i16), ProducerId(i64), Timestamp(i64),
}

crate::convert! {
    impl Plain for u16 as i16 { read: i16::cast_unsigned, write: |value| value.cast_signed() }
    impl Plain for ErrorCode as i16 { read: ErrorCode::from_code, write: |error| error.code() }
    impl Plain for f64 as i64 {
        read: |bits| f64::from_bits(bits.cast_unsigned()),
        write: |value| value.to_bits().cast_signed()
    }
}

macro_rules! sized {
    ($($type:ty, $kind:ident, $read:expr, $write:ident;)*) => {$(
        impl Value for $type {
            const KIND: Kind = Kind::$kind;

            fn read(reader: &mut Reader<'_>, _: i16) -> Result<Self, WireError> {
                let read: fn(&mut Reader<'_>) -> Result<Self, WireError> = $read;
                read(reader)
            }

            fn write(&self, out: &mut Writer, _: i16) {
                out.$write(self);
            }
        }
    )*};
}
sized! {
    String, String, |reader| reader.str().map(String::from), string;
    Arc<str>, String, |reader| reader.str().map(Arc::from), string;
    StrBytes, String, |reader| reader.string(), string;
    Bytes, Bytes, |reader| reader.byte_slice(), bytes;
}

impl<L, T: Value<L>> Value<L> for Option<T> {
    const KIND: Kind = T::KIND;
    const IS_NULLABLE: bool = true;

    fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError> {
        match reader.is_null(T::KIND)? {
            true => Ok(None),
            false => T::read(reader, version).map(Some),
        }
    }

    fn write(&self, out: &mut Writer, version: i16) {
        match (self, T::KIND) {
            (Some(value), kind) => {
                if matches!(kind, Kind::Struct(_)) {
                    out.i8(1);
                }
                value.write(out, version);
            }
            (None, Kind::String) => out.nullable_string(None),
            (None, Kind::Bytes | Kind::Array(_)) => out.length(None),
            (None, _) => out.i8(-1),
        }
    }
}

/// Memory that an array reserves for each byte that is left. An element can be a hundred times larger in memory than
/// encoded, so a count alone must not size the vector. A guess that lets ordinary arrays allocate once.
const RESERVED_BYTES_PER_BYTE: usize = 16;
/// Longer arrays grow as their elements arrive: a client's subscription is read without a limit on its counts.
const RESERVED_ELEMENTS_MAX: usize = 4096;

impl<L, T: Value<L>> Value<L> for Vec<T> {
    const KIND: Kind = Kind::Array(&T::KIND);

    fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError> {
        let count = reader.array_count(1)?;
        let affordable = reader.remaining().saturating_mul(RESERVED_BYTES_PER_BYTE) / size_of::<T>().max(1);
        let mut elements = Vec::with_capacity(count.min(affordable).min(RESERVED_ELEMENTS_MAX));
        for _ in 0..count {
            elements.push(T::read(reader, version)?);
        }
        Ok(elements)
    }

    fn write(&self, out: &mut Writer, version: i16) {
        out.array_of(self, |out, element| element.write(out, version));
    }
}

impl<T: Value + Ord> Value for BTreeSet<T> {
    const KIND: Kind = Kind::Array(&T::KIND);

    fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError> {
        let mut elements = BTreeSet::new();
        for _ in 0..reader.array_count(1)? {
            elements.insert(T::read(reader, version)?);
        }
        Ok(elements)
    }

    fn write(&self, out: &mut Writer, version: i16) {
        out.length(Some(self.len()));
        for element in self {
            element.write(out, version);
        }
    }
}

/// Partitions by topic: an array of pairs. A topic that occurs twice has the partitions of both.
impl<K: Value + Ord> Value for BTreeMap<K, BTreeSet<i32>> {
    const KIND: Kind = <Vec<(K, Vec<i32>)> as Value>::KIND;

    fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError> {
        let mut topics = Self::new();
        for _ in 0..reader.array_count(1)? {
            let (topic, mut partitions): (K, BTreeSet<i32>) = reader.value(version)?;
            topics.entry(topic).or_default().append(&mut partitions);
        }
        Ok(topics)
    }

    fn write(&self, out: &mut Writer, version: i16) {
        out.length(Some(self.len()));
        for (topic, partitions) in self {
            out.value(topic, version);
            out.value(partitions, version);
            out.end_struct();
        }
    }
}

/// A tuple is a struct whose fields all versions have.
macro_rules! tuples {
    ($(($($type:ident $at:tt),*))*) => {$(
        impl<$($type: Value),*> Value for ($($type,)*) {
            const KIND: Kind = Kind::Struct(&[$(Field::of::<Plain, $type>(stringify!($at))),*]);

            fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError> {
                let value = ($($type::read(reader, version)?,)*);
                reader.end_struct()?;
                Ok(value)
            }

            fn write(&self, out: &mut Writer, version: i16) {
                $(self.$at.write(out, version);)*
                out.end_struct();
            }
        }
    )*};
}
tuples!((A 0) (A 0, B 1) (A 0, B 1, C 2));
