//! Asks a web server.

use std::fmt::Write;
use std::io;

use bytes::{Bytes, BytesMut};
use reactor::SendChunk;

use super::response::{InvalidResponse, Response, ResponseReader};
use crate::transport::Transport;

/// No text may have a line end.
#[derive(Clone, Copy, Default)]
pub struct Request<'a> {
    /// Path and query of the URL.
    pub target: &'a str,
    /// The host as the URL has it, with its port if it has one.
    pub host: &'a str,
    pub authorization: Option<&'a str>,
}

#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error("connection lost: {0}")]
    Lost(#[from] io::Error),
    #[error("{0}")]
    Invalid(#[from] InvalidResponse),
}

/// Nobody else may use the connection. Waits without a limit: the caller sets one.
pub async fn ask(
    transport: &Transport,
    request: Request<'_>,
    body_bytes_max: usize,
) -> Result<Response, HttpError> {
    let bytes = Bytes::from(request.encode());
    transport.send(vec![SendChunk::Bytes(bytes)]).await?;
    let (mut reader, mut received) = (ResponseReader::new(body_bytes_max), BytesMut::new());
    loop {
        if transport.recv(&mut received).await? == 0 {
            return Ok(reader.end()?);
        }
        if let Some(response) = reader.take(&mut received)? {
            return Ok(response);
        }
    }
}

impl Request<'_> {
    fn encode(&self) -> String {
        let (target, host) = (self.target, self.host);
        let mut text = format!(
            "GET {target} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: ringlog\r\nAccept: */*\r\nConnection: close\r\n"
        );
        // writing to a String cannot fail
        if let Some(authorization) = self.authorization {
            let _ = write!(text, "Authorization: {authorization}\r\n");
        }
        text + "\r\n"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_encoded() {
        let page = Request {
            target: "/a?b",
            host: "h:1",
            ..Request::default()
        };
        let get = page.encode();
        assert!(get.starts_with("GET /a?b HTTP/1.1\r\nHost: h:1\r\n") && get.ends_with("\r\n\r\n"));
        let with_user = Request {
            authorization: Some("Basic eA=="),
            ..page
        };
        assert!(
            with_user
                .encode()
                .ends_with("\r\nAuthorization: Basic eA==\r\n\r\n")
        );
    }
}
