//! Decoding and encoding of whole messages, for all APIs but Produce and Fetch: a shape check, then kafka-protocol
//! (or a declaration of `wire::messages`).

use bytes::Bytes;
use kafka_protocol::protocol::{Encodable, HeaderVersion, Request};

use crate::frame::{finish_frame, start_frame};
use crate::header::{RequestHeader, write_response_header};
use crate::shape::{self, ShapeError};
use crate::wire::Encoding;

/// Why a body is not the request its header announced. Kafka closes the connection then.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    #[error(transparent)]
    Shape(#[from] ShapeError),
    #[error("API key {key} v{version}: {reason}")]
    Content { key: i16, version: i16, reason: String },
}

/// Why a message cannot be encoded. It is a bug of the sender: the message has a field that this version lacks.
#[derive(Debug, thiserror::Error)]
#[error("cannot encode version {version}: {reason}")]
pub struct EncodeError {
    pub version: i16,
    pub reason: String,
}

/// Decodes a request. Bytes after the message are ignored, as Kafka does (measured on kafka-clients 4.4.0).
pub fn decode_request<T: Request>(version: i16, mut body: Bytes) -> Result<T, DecodeError> {
    let length = shape::check(T::KEY, version, &body)?;
    body.truncate(length);
    T::decode(&mut body, version).map_err(|error| DecodeError::Content {
        key: T::KEY,
        version,
        reason: format!("{error:#}"),
    })
}

/// Encodes a request as a frame: length, header, body.
pub fn encode_request<R: Request>(header: &RequestHeader, request: &R) -> Result<Bytes, EncodeError> {
    let version = header.api_version;
    let encoding = match R::header_version(version) {
        ..2 => Encoding::Classic,
        2.. => Encoding::Flexible,
    };
    let mut frame = start_frame();
    header.write(encoding, &mut frame);
    request.encode(&mut frame, version).map_err(|error| EncodeError {
        version,
        reason: format!("{error:#}"),
    })?;
    Ok(finish_frame(frame))
}

/// Encodes a response as a frame: length, header, body.
pub fn encode_response<T>(version: i16, correlation_id: i32, response: &T) -> Result<Bytes, EncodeError>
where
    T: Encodable + HeaderVersion,
{
    let encoding = if T::header_version(version) >= 1 {
        Encoding::Flexible
    } else {
        Encoding::Classic
    };
    let mut frame = start_frame();
    write_response_header(correlation_id, encoding, &mut frame);
    response
        .encode(&mut frame, version)
        .map_err(|error| EncodeError {
            version,
            reason: format!("{error:#}"),
        })?;
    Ok(finish_frame(frame))
}
