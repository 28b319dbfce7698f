//! Protobuf schemas.
//!
//! ```text
//! text ------> text -------\             /-> print, maps, former, descriptor
//!                           +-> tree ---+
//! base64 ----> descriptor -/             \-> link -> types -> rules, reads, decode, encode
//! ```
//!
//! Confluent's registry identifies a schema by the text that it prints. So the tree keeps names, order and options as they were
//! written, and the parser accepts what Confluent's does, which is more than protoc accepts.

mod builtin;
mod decode;
mod descriptor;
mod encode;
mod former;
mod limits;
mod link;
mod literal;
mod maps;
mod names;
mod options;
mod print;
mod reads;
mod record;
mod rules;
mod schema;
mod source;
#[cfg(test)]
mod tests;
mod text;
mod tree;
mod types;
mod well_known;
mod wire;

pub(crate) use schema::ProtobufSchema;
pub(crate) use text::tokens;
