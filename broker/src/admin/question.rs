//! Requests for the pages of probes and scrapes, and their responses: GET and HEAD, one request per connection.

use std::net::SocketAddr;

use http_server::{Connection, Request, Response};
use hyper::header::{self, HeaderValue};
use hyper::{Method, StatusCode};
use net::http::Origin;
use types::Principal;

const HEAD_BYTES_MAX: usize = 8 * 1024;

/// A request, and how its client says who it is.
#[derive(Debug)]
pub struct Question {
    pub path: String,
    /// The text after the `?`.
    pub query: String,
    /// The header `Authorization`.
    pub authorization: Option<String>,
    /// All headers `Accept`, joined by commas.
    pub accept: String,
    /// The client's certificate, if it has shown one.
    pub principal: Principal,
    pub peer: SocketAddr,
    /// The client runs on this machine.
    pub is_local: bool,
    /// The network can read the connection.
    pub is_overheard: bool,
    /// The name in the header `Host`, if it is none of this broker's.
    pub foreign_host: Option<String>,
}

/// A response.
#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub content_type: &'static str,
    pub body: String,
}

impl Question {
    pub fn of<'a>(
        request: &Request,
        connection: &Connection,
        own_hosts: impl Iterator<Item = &'a str>,
    ) -> Question {
        let origin = Origin::of(request.method(), request.headers());
        let values = |name| {
            let found = request.headers().get_all(name).into_iter();
            found.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
        };
        Question {
            path: http_server::path_of(request).to_owned(),
            query: request.uri().query().unwrap_or_default().to_owned(),
            authorization: values(header::AUTHORIZATION).next(),
            accept: values(header::ACCEPT).collect::<Vec<_>>().join(","),
            principal: connection.principal(),
            peer: connection.peer,
            is_local: origin.is_local(connection.peer.ip()),
            is_overheard: connection.is_overheard(),
            foreign_host: origin.foreign_host(own_hosts).map(str::to_owned),
        }
    }

    pub fn is_probe(&self) -> bool {
        ["/health", "/ready", "/in-sync"].contains(&self.path.as_str())
    }
}

/// The refusal of a request that no probe or scrape makes.
pub fn refuse_unfit(request: &Request) -> Option<Answer> {
    let headers = request.headers().iter();
    let header_bytes: usize = headers
        .map(|(name, value)| name.as_str().len() + value.len())
        .sum();
    let target = request.uri().path_and_query();
    if header_bytes + target.map_or(0, |target| target.as_str().len()) > HEAD_BYTES_MAX {
        return Some(Answer::text(400, "the head of the request is too long\n"));
    }
    let is_served = [Method::GET, Method::HEAD].contains(request.method());
    (!is_served).then(|| Answer::text(405, "only GET and HEAD are served\n"))
}

impl Answer {
    pub fn text(status: u16, body: impl Into<String>) -> Answer {
        Answer {
            status,
            content_type: "text/plain; charset=utf-8",
            body: body.into(),
        }
    }
}

impl From<Answer> for Response {
    fn from(answer: Answer) -> Response {
        let status = StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = http_server::response(status, answer.content_type, answer.body);
        let (name, value) = match status {
            StatusCode::UNAUTHORIZED => (
                header::WWW_AUTHENTICATE,
                "Basic realm=\"ringlog\", charset=\"UTF-8\"",
            ),
            StatusCode::METHOD_NOT_ALLOWED => (header::ALLOW, "GET, HEAD"),
            _ => return response,
        };
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
        response
    }
}
