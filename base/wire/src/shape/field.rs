//! The types of the shape tables.

use crate::Value;

/// The fields of a request, and the versions that have them.
#[derive(Debug)]
pub struct Api {
    pub key: i16,
    /// Kafka's name without `Request`.
    pub name: &'static str,
    pub version_min: i16,
    pub version_max: i16,
    /// The highest version that our clients send.
    pub sent_version_max: i16,
    /// The first version with compact encodings and tagged fields.
    pub flexible_since: i16,
    pub fields: &'static [Field],
}

impl Api {
    pub const fn serves(&self, version: i16) -> bool {
        self.version_min <= version && version <= self.version_max
    }

    pub const fn is_flexible(&self, version: i16) -> bool {
        version >= self.flexible_since
    }
}

/// One field, and the versions that have it.
#[derive(Debug, Clone, Copy)]
pub struct Field {
    pub name: &'static str,
    pub kind: Kind,
    pub since: i16,
    pub until: i16,
    /// The first version in which it may be null.
    pub null_since: i16,
    /// Set for fields of the tagged section.
    pub tag: Option<u32>,
}

/// The encoding of a field.
#[derive(Debug, Clone, Copy)]
pub enum Kind {
    I8,
    I16,
    I32,
    /// A 64-bit integer, or a float of that width.
    I64,
    Uuid,
    String,
    /// Bytes or records.
    Bytes,
    /// One struct. If it is nullable, an i8 precedes it (negative = null).
    Struct(&'static [Field]),
    Array(&'static Kind),
}

impl Kind {
    /// The fields of a struct. Other kinds have none.
    pub const fn fields(self) -> &'static [Field] {
        match self {
            Kind::Struct(fields) => fields,
            _ => &[],
        }
    }
}

impl Field {
    pub const fn new(name: &'static str, kind: Kind) -> Field {
        Field {
            name,
            kind,
            since: 0,
            until: i16::MAX,
            null_since: i16::MAX,
            tag: None,
        }
    }

    /// A field of type `T` in layout `L`.
    pub const fn of<L, T: Value<L>>(name: &'static str) -> Field {
        let field = Field::new(name, T::KIND);
        if T::IS_NULLABLE { field.null() } else { field }
    }

    /// A field of the struct `S`. The function that borrows it only tells the compiler its type.
    pub const fn at<L, S, T: Value<L>>(name: &'static str, _: fn(&S) -> &T) -> Field {
        Field::of::<L, T>(name)
    }

    pub const fn since(mut self, version: i16) -> Field {
        self.since = version;
        self
    }

    pub const fn until(mut self, version: i16) -> Field {
        self.until = version;
        self
    }

    pub const fn null(self) -> Field {
        self.null_since(0)
    }

    pub const fn null_since(mut self, version: i16) -> Field {
        self.null_since = version;
        self
    }

    pub const fn tagged(mut self, tag: u32) -> Field {
        self.tag = Some(tag);
        self
    }

    pub const fn is_in(&self, version: i16) -> bool {
        self.since <= version && version <= self.until
    }

    pub const fn is_nullable(&self, version: i16) -> bool {
        self.null_since <= version
    }
}
