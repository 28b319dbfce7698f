//! The pages for those who are not admitted. They show nothing of the cluster, except that the login has its configured name.

use http::{StatusCode, header};
use maud::html;

use super::{Passwords, Request};
use crate::failure::Failure;
use crate::html::{form, frame};
use crate::link::Link;
use crate::respond::{self, Response};

/// The command line's code for a failed login.
pub const NO_LOGIN: &str = "SASL_AUTHENTICATION_FAILED";

/// The event that has led to the login form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Attempt {
    None,
    Failed,
    /// A logout, by a browser that goes on to show its certificate.
    LeftCertificate,
}

pub fn of(request: &Request, failure: &Failure) -> Response {
    match request.wants_json() {
        true => respond::failure_as_json(failure),
        false => respond::as_html(
            failure.status,
            frame::bare(failure.title(), None, frame::explanation(failure)),
        ),
    }
}

/// `stage`: as `/health` tells it. The browser tries again by itself.
pub fn closed(request: &Request, stage: &str) -> Response {
    let message = format!("The broker is {stage}.");
    let failure = Failure::new(StatusCode::SERVICE_UNAVAILABLE, "BROKER_NOT_AVAILABLE", message);
    let content = html! { div.empty.failure role="status" { h1 { "Not ready" } p { (failure.message) } } };
    let response = match request.wants_json() {
        true => respond::failure_as_json(&failure),
        false => respond::as_html(failure.status, frame::bare("Not ready", None, content)),
    };
    respond::with_header(response, header::REFRESH, "2")
}

/// The form, which posts to `action`, or the reason why this browser cannot use one.
pub fn login(
    request: &Request,
    cluster_name: Option<&str>,
    passwords: Passwords,
    attempt: Attempt,
    action: &Link,
) -> Response {
    let remark = remark(passwords, attempt);
    let response = match request.wants_json() {
        true => {
            let message = remark.unwrap_or("Log in as a user of the cluster.");
            respond::failure_as_json(&Failure::new(StatusCode::UNAUTHORIZED, NO_LOGIN, message))
        }
        false => {
            let content = html! {
                form.fields.login method="post" action=(action) data-plain {
                    h1 { "Log in" }
                    @if let Some(remark) = remark {
                        div.banner.bad[attempt == Attempt::Failed].warn[attempt != Attempt::Failed] role="alert" { p { (remark) } }
                    }
                    @if passwords == Passwords::Accepted {
                        (form::field("User", html! {
                            input name="user" autocomplete="username" autocapitalize="none" spellcheck="false" required autofocus;
                        }, ""))
                        (form::field("Password", html! {
                            input name="password" type="password" autocomplete="current-password" required;
                        }, ""))
                        button.primary { "Log in" }
                        p.muted { "Use an account of the cluster. Its permissions apply here, too." }
                    }
                }
            };
            respond::as_html(
                StatusCode::UNAUTHORIZED,
                frame::bare("Log in", cluster_name, content),
            )
        }
    };
    // A browser would cover the form with a dialog of its own, and never forget the password.
    let is_browser = request
        .header(header::USER_AGENT)
        .is_some_and(|agent| agent.starts_with("Mozilla/"));
    match passwords == Passwords::Accepted && !is_browser {
        true => respond::with_header(
            response,
            header::WWW_AUTHENTICATE,
            "Basic realm=\"ringlog console\", charset=\"UTF-8\"",
        ),
        false => response,
    }
}

fn remark(passwords: Passwords, attempt: Attempt) -> Option<&'static str> {
    Some(match (passwords, attempt) {
        (_, Attempt::LeftCertificate) => {
            "Your browser's certificate logs you in again with each page. Close the browser to leave."
        }
        (Passwords::Accepted, Attempt::None) => return None,
        (Passwords::Accepted, Attempt::Failed) => "Wrong user or password.",
        (Passwords::NeedTls, _) => {
            "This cluster sends passwords only over TLS, and this page is not encrypted. Set ringlog.admin.security.protocol=SSL, \
             or open the console on the broker's machine."
        }
        (Passwords::NeedCertificate, _) => {
            "Your browser has shown no certificate that this cluster's listeners accept. The admin port asks for one with \
             ringlog.admin.security.protocol=SSL and listener.name.admin.ssl.client.auth=requested."
        }
        (Passwords::Unused, _) => {
            "This cluster's clients authenticate with Kerberos or OAUTHBEARER, which the console does not support. Add SCRAM or PLAIN to \
             sasl.enabled.mechanisms of a listener, or use the command line."
        }
    })
}
