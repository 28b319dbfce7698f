//! A record from JSON, in Protobuf's mapping.

mod message;
mod number;

pub(super) use message::encode;
pub(super) use number::encode as scalar;
