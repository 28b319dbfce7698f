//! A handler gets a [`Call`] and returns an [`Outcome`]: a response, none (acks=0), or the reason to close
//! the connection.

use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::{Encodable, HeaderVersion, Request as Message};
use net::connection::{Reply, Request};
use net::message;
use net::messages::Throttled;
use node::access::RequestContext;
use shard::ShardGone;
use types::ErrorCode;

use crate::handling::older_clients;

/// The result of a handler.
pub type Outcome = Result<Reply, Hangup>;

/// Why the connection is closed instead of getting a response.
#[derive(Debug, thiserror::Error)]
pub enum Hangup {
    #[error("the request does not parse: {0}")]
    Malformed(#[from] message::DecodeError),
    #[error("the request does not parse: {0}")]
    InvalidShape(#[from] net::shape::ShapeError),
    #[error("too many entries: the memory of this broker allows {count_max}")]
    TooManyEntries { count_max: usize },
    #[error("the response cannot be encoded: {0}")]
    Unencodable(#[from] message::EncodeError),
    #[error("the shard has stopped")]
    Stopping,
}

impl From<ShardGone> for Hangup {
    fn from(_: ShardGone) -> Hangup {
        Hangup::Stopping
    }
}

/// A request and its context.
pub struct Call {
    pub request: Request,
    pub context: RequestContext,
}

impl Call {
    pub fn version(&self) -> i16 {
        self.request.header.api_version
    }

    /// The code that this request's client gets for `code`: see [`older_clients`].
    pub fn for_client(&self, code: ErrorCode) -> ErrorCode {
        older_clients::translate(self.request.header.api_key, self.version(), code)
    }

    /// Decodes the body. Sizes in the message are checked before anything is allocated.
    pub fn decode<T: Message>(&mut self) -> Result<T, Hangup> {
        debug_assert_eq!(T::KEY, self.request.header.api_key);
        Ok(message::decode_request(
            self.version(),
            self.take_body().freeze(),
        )?)
    }

    /// The raw body, for handlers that read it in place.
    pub fn take_body(&mut self) -> BytesMut {
        std::mem::take(&mut self.request.body)
    }

    /// The name of the listener to which the client connected. It decides which addresses the client gets.
    pub fn listener(&self) -> &str {
        &self.request.connection.listener
    }

    /// Encodes `response` in the request's version.
    pub fn reply<T: Encodable + HeaderVersion + Throttled>(&self, response: &T) -> Outcome {
        Ok(Reply::from(
            self.encode(response, self.context.throttle_time_ms())?,
        ))
    }

    pub(super) fn encode<T: Encodable + HeaderVersion + Throttled>(
        &self,
        response: &T,
        throttle_time_ms: i32,
    ) -> Result<Bytes, message::EncodeError> {
        let (version, correlation_id) = (self.version(), self.request.header.correlation_id);
        match throttle_time_ms {
            0 => message::encode_response(version, correlation_id, response),
            ms => message::encode_response(version, correlation_id, &response.throttled(ms)),
        }
    }
}
