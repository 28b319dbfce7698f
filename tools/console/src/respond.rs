//! Turns the result of a handler into a response of HTTP.

use std::cell::RefCell;

use bytes::Bytes;
use http::{HeaderName, HeaderValue, StatusCode, header};
use maud::Html;
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::html::frame;
use crate::reply::{Chunks, Notice, Outcome, Reply};
use crate::visit::Visit;

pub type Response = http::Response<Body>;

pub enum Body {
    Whole(Bytes),
    Stream(Chunks),
}

/// No inline script or style and no other host: markup that escaped a template could still do nothing.
const POLICY: &str = "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'self'";

/// Tells the script where to go after a change. The body stays the command's JSON.
const NEXT: HeaderName = HeaderName::from_static("ringlog-next");

/// The notice of the session's last change, and the address of the page that will show it.
#[derive(Default)]
struct Pending(RefCell<Option<(String, Notice)>>);

pub fn to(visit: &Visit, outcome: Outcome) -> Response {
    let pending = visit.memory.of::<Pending>();
    match outcome {
        Ok(Reply::Page(page)) if visit.wants_json => as_json(StatusCode::OK, &page.json),
        Ok(Reply::Page(page)) => {
            let here = visit.here().to_string();
            let notice = pending
                .0
                .borrow_mut()
                .take_if(|(address, _)| *address == here && !visit.is_refresh);
            let notice = notice.map(|(_, notice)| notice);
            as_html(page.status, frame::page(visit, &page, notice.as_ref()))
        }
        Ok(Reply::Done { to, notice, json }) => {
            let to = to.to_string();
            let response = match visit.wants_json {
                true => with_header(as_json(StatusCode::OK, &json), NEXT, &to),
                false => redirect(&to),
            };
            pending.0.replace(Some((to, notice)));
            response
        }
        Ok(Reply::Download { name, content }) => {
            let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
            let name = name.replace(|letter| !is_plain(letter), "_");
            let response = with(StatusCode::OK, "application/octet-stream", Body::Stream(content));
            let attachment = format!("attachment; filename=\"{name}\"");
            with_header(response, header::CONTENT_DISPOSITION, &attachment)
        }
        Ok(Reply::Events(events)) => {
            let response = with(StatusCode::OK, "text/event-stream", Body::Stream(events));
            // nginx would hold the events back until its buffer is full.
            with_header(response, HeaderName::from_static("x-accel-buffering"), "no")
        }
        Err(failure) if visit.wants_json => failure_as_json(&failure),
        Err(failure) => as_html(failure.status, frame::failure(visit, &failure)),
    }
}

/// Responds with the error object that a command prints with `--json`.
pub fn failure_as_json(failure: &Failure) -> Response {
    let error = json!({"error": {"code": failure.code, "message": failure.message}});
    as_json(failure.status, &error)
}

fn as_json(status: StatusCode, value: &Value) -> Response {
    with(
        status,
        "application/json",
        Body::Whole(format!("{value}\n").into()),
    )
}

pub fn as_html(status: StatusCode, page: Html) -> Response {
    let body = Body::Whole(page.into_string().into());
    with(status, "text/html; charset=utf-8", body)
}

pub fn redirect(to: &str) -> Response {
    let response = with(StatusCode::SEE_OTHER, "text/plain", Body::Whole(Bytes::new()));
    with_header(response, header::LOCATION, to)
}

/// Every response of the console begins here.
pub fn with(status: StatusCode, content_type: &'static str, body: Body) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    for (name, value) in [
        (header::CONTENT_TYPE, content_type),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
        (header::REFERRER_POLICY, "same-origin"),
    ] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    response
}

/// Leaves out a value that HTTP cannot carry.
pub fn with_header(mut response: Response, name: HeaderName, value: &str) -> Response {
    if let Ok(value) = HeaderValue::from_str(value) {
        response.headers_mut().insert(name, value);
    }
    response
}
