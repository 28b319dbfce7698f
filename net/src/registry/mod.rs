//! ringlog's own requests for its schema registry, on the Kafka listener.
//!
//! | request | sender | purpose |
//! |---|---|---|
//! | [`RestRequest`] | commands, the console, and brokers that forward a write | one request of the REST API |
//! | [`ReadRequest`] | brokers | the committed records of `_schemas-0`, for their copies |
//!
//! Both have version 0, request header v1 and response header v0. Strings and bytes have Kafka's compact encoding. ApiVersions lists
//! them only to clients that call themselves [`CLIENT_SOFTWARE`], so that other tools show no unknown APIs.

mod read;
mod rest;

use bytes::Bytes;
use reactor::SendChunk;
use types::Offset;
use uuid::Uuid;

pub use read::{Chunk, Position, ReadAnswer, ReadRequest};
pub use rest::{Forwarded, RestAnswer, RestRequest};

use crate::wire::{Encoding, Writer};

/// API key of [`RestRequest`].
pub const REGISTRY_REST: i16 = 32_017;
/// API key of [`ReadRequest`].
pub const REGISTRY_READ: i16 = 32_018;
pub const VERSION: i16 = 0;
/// `client_software_name` of [`crate::client::Client`].
pub const CLIENT_SOFTWARE: &str = "ringlog";

/// An offset of `_schemas-0`. A topic that is deleted and created again has another id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogMark {
    pub topic_id: Uuid,
    pub offset: Offset,
}

pub fn is_registry(api_key: i16) -> bool {
    api_key == REGISTRY_REST || api_key == REGISTRY_READ
}

pub(crate) fn writer() -> Writer<Vec<u8>> {
    Writer::new(Vec::new(), Encoding::Flexible)
}

/// The frame of an answer. `rest` follows the fields without a length, and without a copy.
pub(crate) fn frame(correlation_id: i32, fields: Writer<Vec<u8>>, rest: Bytes) -> Vec<SendChunk> {
    let fields = fields.into_inner();
    let length = (4 + fields.len() + rest.len()) as u32; // answers have some MB at most
    let head = [&length.to_be_bytes()[..], &correlation_id.to_be_bytes(), &fields].concat();
    let chunks = [Bytes::from(head), rest].into_iter();
    chunks
        .filter(|chunk| !chunk.is_empty())
        .map(SendChunk::Bytes)
        .collect()
}

/// The body of an answer, as a client gets it.
#[cfg(test)]
fn received(frame: &[SendChunk]) -> Bytes {
    let bytes = frame.iter().flat_map(|chunk| match chunk {
        SendChunk::Bytes(bytes) => bytes.to_vec(),
        SendChunk::File { .. } => Vec::new(),
    });
    bytes.skip(8).collect()
}
