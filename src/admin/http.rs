//! A small HTTP server for probes and scrapes: GET and HEAD, one request per connection.
//!
//! It limits the size of a request's head ([`HEAD_BYTES`]), the time of a connection ([`PATIENCE`]), and their number
//! ([`CONNECTIONS`]). Further connections wait in the listener's backlog.

use std::future::Future;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use net::listener::{Incoming, Listener};
use net::transport::Transport;
use reactor::SendChunk;
use types::Principal;

const HEAD_BYTES: usize = 8 * 1024;
const PATIENCE: Duration = Duration::from_secs(5);
const CONNECTIONS: usize = 64;

/// A request, and how its client says who it is.
#[derive(Debug)]
pub struct Question {
    pub path: String,
    /// The header `Authorization`.
    pub authorization: Option<String>,
    /// All headers `Accept`, joined by commas.
    pub accept: String,
    /// The client's certificate, if it has shown one.
    pub principal: Principal,
    pub peer: SocketAddr,
}

/// A response.
#[derive(Debug)]
pub struct Answer {
    pub status: u16,
    pub content_type: &'static str,
    pub body: String,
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

/// Serves connections for ever. `answer` maps a request to its response; `None` is 404.
pub async fn serve<F, Fut>(listener: Listener, answer: F)
where
    F: Fn(Question) -> Fut + 'static,
    Fut: Future<Output = Option<Answer>> + 'static,
{
    let answer = Rc::new(answer);
    let places = reactor::sync::Budget::new(CONNECTIONS);
    loop {
        let place = places.reserve(1).await;
        match listener.accept().await {
            Ok(incoming) => {
                let answer = answer.clone();
                reactor::spawn(async move {
                    let _place = place;
                    if let Ok(Err(error)) = reactor::timeout(PATIENCE, converse(incoming, &*answer)).await {
                        tracing::debug!(%error, "admin connection");
                    }
                });
            }
            Err(error) => {
                tracing::warn!(%error, "admin listener");
                reactor::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

async fn converse<F, Fut>(incoming: Incoming, answer: &F) -> std::io::Result<()>
where
    F: Fn(Question) -> Fut,
    Fut: Future<Output = Option<Answer>>,
{
    let transport = incoming.accept().await?;
    let (reply, has_body) = match read_path(&transport).await? {
        Head::Asks {
            path,
            authorization,
            accept,
            body,
        } => {
            let question = Question {
                path,
                authorization,
                accept,
                principal: transport.principal(),
                peer: transport.peer_addr(),
            };
            let found = answer(question).await;
            (found.unwrap_or_else(|| Answer::text(404, "not found\n")), body)
        }
        Head::OtherMethod => (Answer::text(405, "only GET and HEAD are served\n"), true),
        Head::Malformed => (Answer::text(400, "not an HTTP/1.1 request\n"), true),
    };
    let reason = match reply.status {
        200 => "OK",
        401 => "Unauthorized",
        404 => "Not Found",
        405 => "Method Not Allowed",
        503 => "Service Unavailable",
        _ => "Bad Request",
    };
    let explanation = match reply.status {
        401 => "WWW-Authenticate: Basic realm=\"ringlog\", charset=\"UTF-8\"\r\n",
        405 => "Allow: GET, HEAD\r\n",
        _ => "",
    };
    let head = format!(
        "HTTP/1.1 {} {reason}\r\nContent-Type: {}\r\nContent-Length: {}\r\n{explanation}Connection: close\r\n\r\n",
        reply.status,
        reply.content_type,
        reply.body.len()
    );
    let mut pieces = vec![SendChunk::Bytes(Bytes::from(head))];
    if has_body {
        pieces.push(SendChunk::Bytes(Bytes::from(reply.body)));
    }
    transport.send(pieces).await?;
    transport.shutdown();
    Ok(())
}

enum Head {
    /// GET, or HEAD, whose response has no `body`.
    Asks {
        path: String,
        authorization: Option<String>,
        accept: String,
        body: bool,
    },
    OtherMethod,
    Malformed,
}

async fn read_path(transport: &Transport) -> std::io::Result<Head> {
    let mut received = BytesMut::new();
    loop {
        if transport.recv(&mut received).await? == 0 || received.len() > HEAD_BYTES {
            return Ok(Head::Malformed);
        }
        let mut headers = [httparse::EMPTY_HEADER; 64];
        let mut request = httparse::Request::new(&mut headers);
        match request.parse(&received) {
            Ok(httparse::Status::Partial) => {}
            Ok(httparse::Status::Complete(_)) => {
                let path = path_of(request.path.unwrap_or("/")).to_owned();
                let body = match request.method {
                    Some("GET") => true,
                    Some("HEAD") => false,
                    _ => return Ok(Head::OtherMethod),
                };
                let values = |name: &'static str| {
                    let headers = request.headers.iter();
                    let found = headers.filter(move |header| header.name.eq_ignore_ascii_case(name));
                    found.map(|header| String::from_utf8_lossy(header.value).into_owned())
                };
                return Ok(Head::Asks {
                    path,
                    authorization: values("authorization").next(),
                    accept: values("accept").collect::<Vec<_>>().join(","),
                    body,
                });
            }
            Err(_) => return Ok(Head::Malformed),
        }
    }
}

/// The path without query and trailing slashes, which probes add, and without scheme and host, which proxies add (RFC
/// 9112, 3.2.2).
fn path_of(target: &str) -> &str {
    let path = match target.split_once("://") {
        Some((scheme, address)) if !scheme.contains('/') => {
            address.find('/').map_or("/", |at| &address[at..])
        }
        _ => target,
    };
    let path = path.split(['?', '#']).next().unwrap_or_default();
    match path.trim_end_matches('/') {
        "" => "/",
        trimmed => trimmed,
    }
}

/// The text of one segment of a path. `None` if it is not UTF-8, or a `%` has no two digits after it.
pub fn decode_percent(segment: &str) -> Option<String> {
    // The library would pass such a `%` on unchanged.
    let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
    if !segment.split('%').skip(1).all(is_escape) {
        return None;
    }
    let text = percent_encoding::percent_decode_str(segment).decode_utf8();
    Some(text.ok()?.into_owned())
}

#[cfg(test)]
mod tests {
    use super::{decode_percent, path_of};

    /// Breaks in production: a load balancer takes a broker out because its probe ends in a slash.
    #[test]
    fn probes_may_write_a_path_as_they_like() {
        for target in [
            "/health",
            "/health/",
            "/health?from=lb&n=1",
            "/health/?x=/",
            "http://broker:9644/health",
            "http://broker:9644/health/?verbose",
        ] {
            assert_eq!(path_of(target), "/health", "{target}");
        }
        for target in ["/", "//", "/?x", "http://broker:9644", ""] {
            assert_eq!(path_of(target), "/", "{target}");
        }
        assert_eq!(path_of("/?next=http://broker/health"), "/");
    }

    /// Breaks in production: no page for a group whose name has a space or a slash.
    #[test]
    fn names_in_paths_are_decoded() {
        for (segment, name) in [
            ("orders", "orders"),
            ("a%2Fb%20c", "a/b c"),
            ("%C3%a9+", "é+"),
            ("", ""),
        ] {
            assert_eq!(decode_percent(segment).as_deref(), Some(name));
        }
        for wrong in ["%", "%2", "%zz", "%+1", "%ff"] {
            assert_eq!(decode_percent(wrong), None, "{wrong}");
        }
    }
}
