//! Kafka's encoding, for messages on the network and for records on disk.
//!
//! | item | content |
//! |---|---|
//! | [`Reader`], [`Writer`] | checked primitives |
//! | [`Value`] | the encoding of each type that a field can have |
//! | [`structures!`], [`layouts!`], [`convert!`] | derive a [`Value`] from a declaration |
//! | [`messages`] | the APIs, and the messages that kafka-protocol lacks |
//! | [`shape`] | rejects requests that a decoder must not see |
//!
//! A reader allocates no more than the received bytes can fill. Reader and writer know the [`Encoding`], so that one
//! declaration serves classic and flexible versions:
//!
//! | value | classic | flexible |
//! |---|---|---|
//! | string | i16 length, -1 = null | unsigned varint of length + 1, 0 = null |
//! | bytes, records | i32 length, -1 = null | unsigned varint of length + 1, 0 = null |
//! | array | i32 count, -1 = null | unsigned varint of count + 1, 0 = null |
//! | end of a struct | nothing | tagged fields: count, then (tag, size, bytes) each |

mod declaration;
mod limits;
pub mod messages;
mod reader;
pub mod shape;
mod value;
mod writer;

#[doc(hidden)]
pub use declaration::bounds;
pub use limits::{ARRAY_ELEMENTS_MAX, STRING_BYTES_MAX, TAGGED_FIELDS_MAX};
pub use reader::{Reader, Tag, UnknownTags, WireError};
pub use value::{Plain, Value};
pub use writer::{Output, Writer, prefix};

/// The two encodings of messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    Classic,
    Flexible,
}

impl Encoding {
    /// The encoding of `version` if versions from `flexible_since` on are flexible.
    pub const fn of(version: i16, flexible_since: i16) -> Encoding {
        if version >= flexible_since {
            Encoding::Flexible
        } else {
            Encoding::Classic
        }
    }

    pub const fn is_flexible(self) -> bool {
        matches!(self, Encoding::Flexible)
    }
}
