//! Macros that derive reading, writing and the shape of a struct from one list of its fields.

/// Declares structs, with their fields in Kafka's order. All fields are public.
///
/// ```
/// wire::structures! {
///     pub struct Partition {
///         index: i32,
///         /// A version without the field reads its default.
///         leader_epoch: i32 [since 1, until 3] = -1,
///         /// An `Option` may be null.
///         metadata: Option<String>,
///     }
///     tagged {
///         /// Written unless it has its default.
///         0 directories: Vec<uuid::Uuid> [since 2],
///     }
/// }
/// ```
///
/// `field: Type as Layout` chooses another encoding of the type. `unknown name` after a struct adds a field that keeps
/// the tagged fields of newer versions, so that they are written again.
#[macro_export]
macro_rules! structures {
    ($(
        $(#[$meta:meta])*
        pub struct $name:ident {$(
            $(#[$doc:meta])*
            $field:ident: $type:ty $(as $layout:ty)? $([$($versions:tt)*])? $(= $default:expr)?,
        )*}
        $(tagged {$(
            $(#[$tag_doc:meta])*
            $tag:literal $tagged:ident: $tag_type:ty $(as $tag_layout:ty)? $([since $since:literal])?
            $(= $tag_default:expr)?,
        )*})?
        $(unknown $unknown:ident)?
    )*) => {$(
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq)]
        pub struct $name {
            $($(#[$doc])* pub $field: $type,)*
            $($($(#[$tag_doc])* pub $tagged: $tag_type,)*)?
            $(pub $unknown: $crate::UnknownTags,)?
        }

        #[allow(clippy::derivable_impls)]
        impl Default for $name {
            fn default() -> Self {
                $name {
                    $($field: $crate::first!($({$default})? {Default::default()}),)*
                    $($($tagged: $crate::first!($({$tag_default})? {Default::default()}),)*)?
                    $($unknown: Vec::new(),)?
                }
            }
        }

        $crate::layouts! {
            impl for $name { $($field $(as $layout)? $([$($versions)*])?),* }
            $(tagged { $($tag $tagged $(as $tag_layout)? $([since $since])?),* })?
            $(unknown $unknown)?
        }
    )*};
}

/// Declares encodings of existing structs: `impl<Layout> for Struct { fields }`. The fields are listed as in
/// [`structures!`], without types and defaults. A field that is not listed keeps the value of the struct's `Default`.
#[macro_export]
macro_rules! layouts {
    ($(
        impl $(<$own:ty>)? for $name:ty {
            $($field:ident $(as $layout:ty)? $([$($bound:ident $at:literal),+])?),* $(,)?
        }
        $(tagged { $($tag:literal $tagged:ident $(as $tag_layout:ty)? $([since $since:literal])?),* $(,)? })?
        $(unknown $unknown:ident)?
    )*) => {$(
        #[allow(unused_mut, unused_variables, clippy::field_reassign_with_default)]
        impl $crate::Value<$crate::layout!($($own)?)> for $name {
            const KIND: $crate::shape::Kind = $crate::shape::Kind::Struct(&[
                $($crate::shape::Field::at::<$crate::layout!($($layout)?), Self, _>(
                    stringify!($field),
                    |value| &value.$field,
                ) $($(.$bound($at))+)?,)*
                $($($crate::shape::Field::at::<$crate::layout!($($tag_layout)?), Self, _>(
                    stringify!($tagged),
                    |value| &value.$tagged,
                ).tagged($tag) $(.since($since))?,)*)?
            ]);

            fn read(reader: &mut $crate::Reader<'_>, version: i16) -> Result<Self, $crate::WireError> {
                let mut value = Self::default();
                $($(if $($crate::bounds::$bound(version, $at))&&+)? {
                    reader.field::<$crate::layout!($($layout)?), _>(stringify!($field), &mut value.$field, version)?;
                })*
                let unknown = $crate::first!($({Some(&mut value.$unknown)})? {None});
                $crate::first!(
                    $({reader.declared_tags(unknown, &mut |tag, reader| match tag {
                        $($tag => reader
                            .field::<$crate::layout!($($tag_layout)?), _>(
                                stringify!($tagged),
                                &mut value.$tagged,
                                version,
                            )
                            .map(|()| $crate::Tag::Known),)*
                        _ => Ok($crate::Tag::Unknown),
                    })})?
                    {reader.unknown_tags(unknown)}
                )?;
                Ok(value)
            }

            fn write(&self, out: &mut $crate::Writer, version: i16) {
                $($(if $($crate::bounds::$bound(version, $at))&&+)? {
                    $crate::Value::<$crate::layout!($($layout)?)>::write(&self.$field, out, version);
                })*
                let mut tags = Vec::new();
                $(
                    let default = Self::default();
                    $(if $(version >= $since &&)? self.$tagged != default.$tagged {
                        let value = out.to_tagged::<$crate::layout!($($tag_layout)?), _>(&self.$tagged, version);
                        tags.push(($tag, value));
                    })*
                )?
                out.declared_tags(tags, $crate::first!($({&self.$unknown})? {&[]}));
            }

            $(fn least_version(&self) -> i16 {
                let (default, mut least) = (Self::default(), 0);
                $($(if self.$tagged != default.$tagged {
                    least = i16::max(least, $since);
                })?)*
                least
            })?
        }
    )*};
}

/// Declares that a type is encoded as another one: `impl Layout for Type as Encoded { read: ..., write: ... }`.
#[macro_export]
macro_rules! convert {
    ($(
        $(#[$doc:meta])*
        impl $layout:ident for $type:ty as $encoded:ty { read: $read:expr, write: $write:expr $(,)? }
    )*) => {$(
        $(#[$doc])*
        impl $crate::Value<$layout> for $type {
            const KIND: $crate::shape::Kind = <$encoded as $crate::Value>::KIND;
            const IS_NULLABLE: bool = <$encoded as $crate::Value>::IS_NULLABLE;

            fn read(reader: &mut $crate::Reader<'_>, version: i16) -> Result<Self, $crate::WireError> {
                let read: fn($encoded) -> Self = $read;
                reader.value(version).map(read)
            }

            fn write(&self, out: &mut $crate::Writer, version: i16) {
                let write: fn(&Self) -> $encoded = $write;
                out.value(&write(self), version);
            }
        }
    )*};
}

/// The first of its arguments: an optional part of a declaration, then its substitute.
#[doc(hidden)]
#[macro_export]
macro_rules! first {
    ({$($first:tt)*} $($others:tt)*) => { $($first)* };
}

#[doc(hidden)]
#[macro_export]
macro_rules! layout {
    () => {
        $crate::Plain
    };
    ($layout:ty) => {
        $layout
    };
}

/// The words that limit the versions of a field.
#[doc(hidden)]
pub mod bounds {
    #[inline]
    pub fn since(version: i16, first: i16) -> bool {
        version >= first
    }

    #[inline]
    pub fn until(version: i16, last: i16) -> bool {
        version <= last
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use crate::{Encoding, Reader, Value, WireError, Writer};

    crate::structures! {
        pub struct Sample {
            name: Option<String>,
            epoch: i32 [since 1, until 2] = -1,
            is_set: bool,
        }
        tagged {
            1 ids: Vec<i8> [since 2],
        }
        unknown unknown_tags
    }

    fn written(sample: &Sample, version: i16) -> Vec<u8> {
        let mut out = Writer::stored(BytesMut::new(), Encoding::of(version, 2));
        out.value(sample, version);
        out.into_inner().into()
    }

    fn stored<T: Value>(bytes: &[u8], version: i16) -> Result<T, WireError> {
        Reader::stored(bytes, Encoding::of(version, 2)).value(version)
    }

    #[test]
    fn a_version_has_only_its_fields() {
        let sample = Sample {
            epoch: 7,
            ids: vec![9],
            unknown_tags: vec![(0, [5].into()), (4, [].into())],
            ..Sample::default()
        };
        assert_eq!(
            (sample.least_version(), Sample::default().least_version()),
            (2, 0)
        );
        assert_eq!(written(&sample, 0), [0xff, 0xff, 0]);
        assert_eq!(stored(&written(&sample, 0), 0), Ok(Sample::default()));
        assert_eq!(written(&sample, 1), [0xff, 0xff, 0, 0, 0, 7, 0]);
        assert_eq!(
            written(&sample, 2),
            [0, 0, 0, 0, 7, 0, 3, 0, 1, 5, 1, 2, 2, 9, 4, 0]
        );
        assert_eq!(stored(&written(&sample, 2), 2), Ok(sample));
        assert_eq!(written(&Sample::default(), 3), [0, 0, 0]);
    }

    /// Breaks in production: damage on a disk is replayed, or a request that Kafka accepts is rejected.
    #[test]
    fn records_are_read_more_strictly_than_requests() {
        let (odd_bool, falling_tags) = (&[0, 2, 0][..], &[0, 0, 2, 5, 0, 4, 0][..]);
        assert!(matches!(
            stored::<Sample>(odd_bool, 3),
            Err(WireError::Unknown { value: 2, .. })
        ));
        assert!(matches!(
            stored::<Sample>(falling_tags, 3),
            Err(WireError::TagOrder { tag: 4, .. })
        ));
        for bytes in [odd_bool, falling_tags] {
            assert!(Reader::new(bytes, Encoding::Flexible).value::<Sample>(3).is_ok());
        }
    }

    /// Breaks in production: a long value of a property, or a large group, is cut or cannot be loaded again.
    #[test]
    fn records_may_exceed_the_limits_of_requests() {
        let sample = Sample {
            name: Some("x".repeat(crate::STRING_BYTES_MAX + 1)),
            ids: vec![1; crate::ARRAY_ELEMENTS_MAX + 1],
            ..Sample::default()
        };
        let bytes = written(&sample, 3);
        assert!(stored(&bytes, 3) == Ok(sample));
        assert!(
            Reader::new(&bytes, Encoding::Flexible)
                .value::<Sample>(3)
                .is_err()
        );
    }

    #[test]
    fn lengths_beyond_the_remaining_bytes_are_errors() {
        // A damaged count of four billion must not reserve memory.
        let huge = [0xff, 0xff, 0xff, 0xff, 0x0f, 1, 2];
        assert!(matches!(
            stored::<Vec<i8>>(&huge, 2),
            Err(WireError::ArrayTooLong { left: 2, .. })
        ));
        assert!(matches!(
            stored::<String>(&huge, 2),
            Err(WireError::Short { left: 2, .. })
        ));
        assert_eq!(
            stored::<String>(&[0], 2),
            Err(WireError::UnexpectedNull { at: 0 })
        );
        assert_eq!(stored::<Option<String>>(&[0], 2), Ok(None));
    }
}
