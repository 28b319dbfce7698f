//! ringlog's own request for the admin APIs of mirrors, the balancer and the metadata store, and for checks before a stop, on the Kafka listener.
//!
//! Its body is the JSON of a [`Question`](crate::activity::Question) about one of them, and the response has the JSON of the answer. The
//! headers are those of the [`registry`](crate::registry)'s requests, and ApiVersions lists it to the same clients.

use bytes::Bytes;
use reactor::SendChunk;

pub const SERVICE_ADMIN: i16 = 32_019;
pub const VERSION: i16 = 0;

pub fn response_frame(correlation_id: i32, json: Bytes) -> Vec<SendChunk> {
    crate::registry::frame(correlation_id, crate::registry::writer(), json)
}
