//! Protobuf schemas.
//!
//! ```text
//! text or base64 -> guard -> source -> imports -> link -> pool -> options -> print
//!                                                          \-> reads, decode, encode
//! ```
//!
//! protox parses the text, and prost-reflect holds the linked types. Neither bounds its memory, so `guard`
//! and `link` limit all that they get. The text and the descriptor of one file print alike.

mod builtin;
mod decode;
mod encode;
mod guard;
mod imports;
mod layout;
mod limits;
mod link;
mod model;
mod options;
mod pool;
mod print;
mod reads;
mod record;
mod scalar;
mod schema;
mod settings;
mod source;
mod spelling;
mod symbols;
#[cfg(test)]
mod tests;
mod well_known;
mod wire;

pub(crate) use schema::ProtobufSchema;
