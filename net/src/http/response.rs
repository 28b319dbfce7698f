//! A response of HTTP/1.1, as its bytes arrive.

use bytes::{Buf, Bytes, BytesMut};
use httparse::Status;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Response {
    pub status: u16,
    pub body: Bytes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidResponse {
    #[error("the answer is not HTTP")]
    NotHttp,
    #[error("the answer has more than {0} bytes")]
    TooLong(usize),
    #[error("the answer ended early")]
    Incomplete,
}

const HEAD_BYTES_MAX: usize = 64 * 1024;
const HEADERS_MAX: usize = 100;

pub(super) struct ResponseReader {
    stage: Stage,
    status: u16,
    body: BytesMut,
    body_bytes_max: usize,
}

/// The part of the response that the parser expects next.
#[derive(Clone, Copy)]
enum Stage {
    Head,
    /// A body of this many bytes, which ends the response.
    Body(u64),
    /// The size of a chunk.
    Size,
    /// This many bytes of a chunk, and then a line end.
    Chunk(u64),
    /// All that comes before the server closes the connection.
    Rest,
}

impl ResponseReader {
    pub fn new(body_bytes_max: usize) -> ResponseReader {
        ResponseReader {
            stage: Stage::Head,
            status: 0,
            body: BytesMut::new(),
            body_bytes_max,
        }
    }

    /// Takes what it understands from the front of `received`, and leaves the rest there for the next call.
    pub fn take(&mut self, received: &mut BytesMut) -> Result<Option<Response>, InvalidResponse> {
        loop {
            match self.stage {
                Stage::Head => match self.take_head(received)? {
                    Some(next) => self.stage = next,
                    None => return Ok(None),
                },
                Stage::Body(rest) => {
                    let rest = self.take_body(received, rest)?;
                    self.stage = Stage::Body(rest);
                    return Ok((rest == 0).then(|| self.finish()));
                }
                Stage::Size => match httparse::parse_chunk_size(received) {
                    Ok(Status::Complete((_, 0))) => return Ok(Some(self.finish())),
                    Ok(Status::Complete((length, size))) => {
                        received.advance(length);
                        self.stage = Stage::Chunk(size);
                    }
                    Ok(Status::Partial) if received.len() > HEAD_BYTES_MAX => {
                        return Err(InvalidResponse::NotHttp);
                    }
                    Ok(Status::Partial) => return Ok(None),
                    Err(_) => return Err(InvalidResponse::NotHttp),
                },
                Stage::Chunk(rest) => {
                    let rest = self.take_body(received, rest)?;
                    self.stage = Stage::Chunk(rest);
                    if rest > 0 || received.len() < 2 {
                        return Ok(None);
                    }
                    if received.get_u16() != u16::from_be_bytes(*b"\r\n") {
                        return Err(InvalidResponse::NotHttp);
                    }
                    self.stage = Stage::Size;
                }
                Stage::Rest => {
                    self.take_body(received, u64::MAX)?;
                    return Ok(None);
                }
            }
        }
    }

    /// The server has closed the connection.
    pub fn end(&mut self) -> Result<Response, InvalidResponse> {
        match self.stage {
            Stage::Rest => Ok(self.finish()),
            Stage::Head | Stage::Body(_) | Stage::Size | Stage::Chunk(_) => Err(InvalidResponse::Incomplete),
        }
    }

    /// Returns what follows the head.
    fn take_head(&mut self, received: &mut BytesMut) -> Result<Option<Stage>, InvalidResponse> {
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut head = httparse::Response::new(&mut headers);
        let length = match head.parse(received).map_err(|_| InvalidResponse::NotHttp)? {
            Status::Complete(length) => length,
            Status::Partial if received.len() > HEAD_BYTES_MAX => return Err(InvalidResponse::NotHttp),
            Status::Partial => return Ok(None),
        };
        let status = head.code.unwrap_or_default();
        let header = |name: &str| {
            let mut headers = head.headers.iter();
            let found = headers.find(|header| header.name.eq_ignore_ascii_case(name))?;
            Some(String::from_utf8_lossy(found.value).trim().to_owned())
        };
        let is_chunked =
            header("transfer-encoding").is_some_and(|encoding| !encoding.eq_ignore_ascii_case("identity"));
        let next = match header("content-length") {
            _ if (100..200).contains(&status) => Stage::Head, // the real answer follows
            _ if matches!(status, 204 | 304) => Stage::Body(0),
            _ if is_chunked => Stage::Size,
            Some(length) => Stage::Body(length.parse().map_err(|_| InvalidResponse::NotHttp)?),
            None => Stage::Rest,
        };
        self.status = status;
        received.advance(length);
        Ok(Some(next))
    }

    /// Returns how many of the bytes are still missing.
    fn take_body(&mut self, received: &mut BytesMut, expected: u64) -> Result<u64, InvalidResponse> {
        let length = usize::try_from(expected)
            .unwrap_or(usize::MAX)
            .min(received.len());
        if length > self.body_bytes_max - self.body.len() {
            return Err(InvalidResponse::TooLong(self.body_bytes_max));
        }
        self.body.extend_from_slice(&received.split_to(length));
        Ok(expected - length as u64)
    }

    fn finish(&mut self) -> Response {
        Response {
            status: self.status,
            body: std::mem::take(&mut self.body).freeze(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BODY_BYTES_MAX: usize = 10;

    /// Reads the answer at once and byte by byte, which must have the same result.
    fn read(answer: &str) -> Result<Response, InvalidResponse> {
        let in_parts = |length: usize| {
            let (mut reader, mut received) = (ResponseReader::new(BODY_BYTES_MAX), BytesMut::new());
            for part in answer.as_bytes().chunks(length) {
                received.extend_from_slice(part);
                if let Some(response) = reader.take(&mut received)? {
                    return Ok(response);
                }
            }
            reader.end()
        };
        let result = in_parts(answer.len().max(1));
        assert_eq!(result, in_parts(1), "{answer:?}");
        result
    }

    #[test]
    fn the_end_of_the_body_is_found() {
        for answer in [
            "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhello, and more",
            "HTTP/1.0 200 OK\r\n\r\nhello",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n2\r\nhe\r\n3;x=y\r\nllo\r\n0\r\n\r\n",
            "HTTP/1.1 103 Early Hints\r\nlink: x\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello",
        ] {
            let response = read(answer).unwrap();
            assert_eq!(
                (response.status, &response.body[..]),
                (200, &b"hello"[..]),
                "{answer}"
            );
        }
        let moved = read("HTTP/1.1 302 Found\r\nLocation: /there\r\nContent-Length: 0\r\n\r\n").unwrap();
        assert_eq!(moved.status, 302);
        assert_eq!(read("HTTP/1.1 204 No Content\r\n\r\n").unwrap().status, 204);
    }

    /// Breaks in production: a server takes the broker's memory, or half of an answer is taken for all of it.
    #[test]
    fn bad_answers_are_errors() {
        use InvalidResponse::{Incomplete, NotHttp, TooLong};
        for (answer, error) in [
            ("", Incomplete),
            ("HTTP/1.1 200 OK\r\n", Incomplete),
            ("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhell", Incomplete),
            (
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n",
                Incomplete,
            ),
            (
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhello\r\n",
                NotHttp,
            ),
            (
                "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n",
                NotHttp,
            ),
            ("HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n", NotHttp),
            (
                "HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n12345678901",
                TooLong(10),
            ),
            ("HTTP/1.1 200 OK\r\n\r\n12345678901", TooLong(10)),
            ("SSH-2.0-OpenSSH\r\n", NotHttp),
        ] {
            assert_eq!(read(answer), Err(error), "{answer}");
        }
    }
}
