//! The way of a request through the port: its origin, its user, its body, and then the registry.

use std::rc::Rc;

use http_server::Connection;
use hyper::StatusCode;
use hyper::header::{self, AsHeaderName, HeaderValue};
use hyper::http::request::Parts;
use net::http::Origin;
use node::Caller;
use reactor::sync::Budget;
use registry::{Code, Request, Response};
use security::listeners::AuthenticationTable;
use types::Principal;

use super::body;
use super::hosts::Hosts;
use super::unsent::Unsent;
use super::users::{Users, Visitor};
use crate::registry::host::Host;

/// The audit trail keeps the `User-Agent` of each change.
const CLIENT_ID_BYTES_MAX: usize = 256;

pub struct Port {
    names: Hosts,
    host: Rc<Host>,
    users: Rc<Users>,
    body_room: Budget,
    unsent: Unsent,
}

impl Port {
    pub fn new(names: Hosts, host: Rc<Host>) -> Port {
        Port {
            users: Rc::new(Users::new(host.clone())),
            names,
            host,
            body_room: Budget::new(body::ROOM_BYTES),
            unsent: Unsent::default(),
        }
    }

    pub fn respond(
        self: Rc<Port>,
        request: http_server::Request,
        connection: &Connection,
    ) -> impl Future<Output = http_server::Response> + use<> {
        // When many applications start at once, those without a connection slot still get one answer for each connection.
        let _has_slot = connection.keep();
        let visitor = Visitor {
            address: connection.peer,
            is_overheard: connection.is_overheard(),
            certificates: connection.certificates(),
            authorization: request.headers().get(header::AUTHORIZATION).cloned(),
        };
        async move {
            let response = match self.answer(request, visitor).await {
                Ok(answer) => converted(answer, &self.unsent),
                Err(refusal) => refused(refusal, &self.unsent),
            };
            self.host.handle.http_statuses().count(response.status().as_u16());
            response
        }
    }

    /// An error is a refusal of the port itself.
    async fn answer(&self, request: http_server::Request, visitor: Visitor) -> Result<Response, Response> {
        let ((head, mut body), address) = (request.into_parts(), visitor.address);
        let principal = match self.admit(&head, visitor).await {
            Ok(principal) => principal,
            Err(refusal) => {
                body::discard(&mut body).await;
                return Err(refusal);
            }
        };
        let (body, _room) = body::read(&mut body, &self.body_room).await?;
        let target = head.uri.path_and_query().map_or("/", |target| target.as_str());
        let request = Request {
            method: head.method.as_str().to_owned(),
            target: target.to_owned(),
            // A type that is not ASCII must not count as a missing one.
            content_type: (head.headers.get(header::CONTENT_TYPE))
                .map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned()),
            accept: text(&head, header::ACCEPT).map(str::to_owned),
            body,
        };
        let agent = text(&head, header::USER_AGENT).unwrap_or_default();
        let caller = Caller {
            principal,
            address,
            client_id: agent.get(..CLIENT_ID_BYTES_MAX).unwrap_or(agent).to_owned(),
        };
        Ok(self.host.handle.ask(request, caller).await)
    }

    async fn admit(&self, head: &Parts, visitor: Visitor) -> Result<Principal, Response> {
        let origin = Origin::of(&head.method, &head.headers);
        if origin.is_cross_site() {
            return Err(Response::error(
                Code::Forbidden,
                "Another web page has sent this request",
            ));
        }
        // Under a foreign name, a browser sends no password, and TLS fails. So with authentication, any name may lead here.
        let protection = AuthenticationTable::of(&self.host.node).entrances().protection;
        if protection.is_authenticated {
            return self.users.identify(visitor).await;
        }
        let config = self.host.node.config.registry.as_ref();
        let allows_plaintext = config.is_some_and(|config| config.allows_plaintext);
        if visitor.is_overheard && protection.is_encrypted && !allows_plaintext {
            return Err(Response::error(
                Code::Forbidden,
                "This cluster serves other machines only in TLS: set ringlog.schema.registry.security.protocol=SSL, or PLAINTEXT to \
                 allow plain HTTP",
            ));
        }
        match self.names.foreign(&origin, &self.host.node) {
            None => Ok(Principal::anonymous()),
            Some(host) => Err(Response::error(
                Code::Forbidden,
                &format!(
                    "The schema registry is not served under the name \"{host}\": add it to ringlog.schema.registry.hosts, or use \
                     the broker's IP address"
                ),
            )),
        }
    }
}

/// The first value. One that is not ASCII counts as empty.
fn text(head: &Parts, name: impl AsHeaderName) -> Option<&str> {
    Some(head.headers.get(name)?.to_str().unwrap_or_default())
}

fn converted(answer: Response, unsent: &Unsent) -> http_server::Response {
    let Some(body) = unsent.admit(answer.body) else {
        let message = "Too many large answers wait for their clients: try again";
        return converted(Response::error(Code::Unavailable, message), unsent);
    };
    let status = StatusCode::from_u16(answer.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let mut response = http_server::response(status, answer.content_type, body);
    // Schemas are users' text. A browser must not take one for a page or a script.
    let never = HeaderValue::from_static("nosniff");
    response
        .headers_mut()
        .insert(header::X_CONTENT_TYPE_OPTIONS, never);
    response
}

/// The connection closes: strangers keep no connection slot, and the rest of a body is no request.
fn refused(refusal: Response, unsent: &Unsent) -> http_server::Response {
    let mut response = converted(refusal, unsent);
    if response.status() == StatusCode::UNAUTHORIZED {
        let challenge = HeaderValue::from_static("Basic realm=\"ringlog\", charset=\"UTF-8\"");
        response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
    }
    let close = HeaderValue::from_static("close");
    response.headers_mut().insert(header::CONNECTION, close);
    response
}
