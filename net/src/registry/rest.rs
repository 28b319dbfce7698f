//! One request of the registry's REST API, and its answer.
//!
//! ```text
//! request  method | target | is forwarded i8 | if so: principal, address, client id | the body, to the end of the frame
//! answer   0 | status i16 | topic id | offset i64, or -1 | the body, to the end of the frame
//!          or one byte: 1 the registry is off, 2 not the leader, 3 deposed, 4 not a broker
//! ```

use std::net::SocketAddr;

use bytes::Bytes;
use reactor::SendChunk;
use types::{Offset, Principal};

use super::{LogMark, frame, writer};
use crate::wire::{Encoding, Reader};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RestRequest<'a> {
    pub method: &'a str,
    /// Path and query, percent-encoded.
    pub target: &'a str,
    pub body: &'a [u8],
    /// The client for which a broker forwards the request. Only brokers may set it. `None`: the client asks
    /// for itself.
    pub forwarded: Option<Forwarded<'a>>,
}

/// The client whose write a broker forwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Forwarded<'a> {
    /// The client's principal, as [`Principal`] prints it.
    pub principal: &'a str,
    pub address: SocketAddr,
    pub client_id: &'a str,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestAnswer {
    Answered {
        status: u16,
        body: Bytes,
        /// For a forwarded write: a copy that has reached this offset shows the write.
        end: Option<LogMark>,
    },
    /// The registry is off on this broker.
    Off,
    /// For a forwarded write: this broker does not lead `_schemas-0`, and has appended nothing.
    NotLeader,
    /// For a forwarded write: the leadership ended after the append. The next leader may keep the records.
    Deposed,
    /// The request names another client, and its sender is not known as a broker.
    NotBroker,
}

impl<'a> RestRequest<'a> {
    pub fn encode(&self) -> Vec<u8> {
        let mut out = writer();
        out.bytes(self.method.as_bytes());
        out.bytes(self.target.as_bytes());
        out.bool(self.forwarded.is_some());
        if let Some(client) = &self.forwarded {
            out.bytes(client.principal.as_bytes());
            out.bytes(client.address.to_string().as_bytes());
            out.bytes(client.client_id.as_bytes());
        }
        out.raw(self.body);
        out.into_inner()
    }

    /// `None`: the request is malformed.
    pub fn decode(bytes: &'a [u8]) -> Option<RestRequest<'a>> {
        let mut reader = Reader::new(bytes, Encoding::Flexible);
        let (method, target) = (text(&mut reader)?, text(&mut reader)?);
        let forwarded = match reader.bool().ok()? {
            true => Some(Forwarded {
                principal: text(&mut reader)?,
                address: text(&mut reader)?.parse().ok()?,
                client_id: text(&mut reader)?,
            }),
            false => None,
        };
        Some(RestRequest {
            method,
            target,
            body: bytes.get(reader.position()..)?,
            forwarded,
        })
    }
}

impl Forwarded<'_> {
    /// `None` for a text that is no principal of an authenticated client.
    pub fn user(&self) -> Option<Principal> {
        Principal::parse(self.principal).ok().filter(Principal::is_user)
    }
}

impl RestAnswer {
    pub fn frame(self, correlation_id: i32) -> Vec<SendChunk> {
        let mut out = writer();
        out.i8(match self {
            RestAnswer::Answered { .. } => 0,
            RestAnswer::Off => 1,
            RestAnswer::NotLeader => 2,
            RestAnswer::Deposed => 3,
            RestAnswer::NotBroker => 4,
        });
        let RestAnswer::Answered { status, body, end } = self else {
            return frame(correlation_id, out, Bytes::new());
        };
        out.raw(&status.to_be_bytes());
        out.uuid(end.unwrap_or_default().topic_id);
        out.i64(end.map_or(-1, |end| end.offset.0));
        frame(correlation_id, out, body)
    }

    /// `None`: the answer is malformed.
    pub fn decode(bytes: &Bytes) -> Option<RestAnswer> {
        let mut reader = Reader::new(bytes, Encoding::Flexible);
        match reader.i8().ok()? {
            0 => {
                let status = u16::try_from(reader.i16().ok()?).ok()?;
                let (topic_id, offset) = (reader.uuid().ok()?, Offset(reader.i64().ok()?));
                Some(RestAnswer::Answered {
                    status,
                    body: bytes.slice(reader.position()..),
                    end: (offset.0 >= 0).then_some(LogMark { topic_id, offset }),
                })
            }
            1 => Some(RestAnswer::Off),
            2 => Some(RestAnswer::NotLeader),
            3 => Some(RestAnswer::Deposed),
            4 => Some(RestAnswer::NotBroker),
            _ => None,
        }
    }
}

/// Not Kafka's string, which ends at 32 KiB.
fn text<'a>(reader: &mut Reader<'a>) -> Option<&'a str> {
    std::str::from_utf8(reader.bytes().ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::super::received;
    use super::*;

    /// Breaks in production: the writer authorizes another client than the one that asked.
    #[test]
    fn a_forwarded_request_arrives_as_it_was_sent() {
        let request = RestRequest {
            method: "POST",
            target: "/subjects/a%2Fb/versions?normalize=true",
            body: b"{}",
            forwarded: Some(Forwarded {
                principal: "User:CN=Zoë,O=Ops",
                address: "[2001:db8::7]:1".parse().expect("an address"),
                client_id: "",
            }),
        };
        let bytes = request.encode();
        assert_eq!(RestRequest::decode(&bytes), Some(request));
        for length in 0..bytes.len() - request.body.len() {
            assert_eq!(RestRequest::decode(&bytes[..length]), None, "{length}");
        }
    }

    /// Breaks in production: a write that may have happened is sent again as if it had not.
    #[test]
    fn answers_arrive_as_they_were_sent() {
        let answered = |end| RestAnswer::Answered {
            status: 409,
            body: Bytes::from_static(b"{}"),
            end,
        };
        for answer in [
            answered(None),
            answered(Some(LogMark::default())),
            RestAnswer::Off,
            RestAnswer::NotLeader,
            RestAnswer::Deposed,
            RestAnswer::NotBroker,
        ] {
            assert_eq!(
                RestAnswer::decode(&received(&answer.clone().frame(7))),
                Some(answer)
            );
        }
    }
}
