//! Finds the user of a request in a cluster with authentication: by a cookie, a password or a certificate.

use std::rc::Rc;

use http::{Method, header};

use super::form::{self, SMALL_FORM_BYTES_MAX};
use super::pass::Pass;
use super::refusal::{self, Attempt};
use super::session::Session;
use super::{Account, Gate, Passwords, Request};
use crate::link::Link;
use crate::respond::{self, Response};
use crate::route;

/// The field of the login's address that names the page to return to. That page's query follows it.
const RETURN_TO: &str = "return-to";

impl Gate {
    /// The cookie comes first: a browser also sends the password that it has remembered for `/metrics`.
    pub(super) async fn identify(&self, request: &Request) -> Result<Pass, Attempt> {
        if let Some(session) = self.session_of_cookie(request)
            && let Some(cookie) = &session.cookie
        {
            let credential = cookie.account.credential.clone();
            if credential.is_valid().await {
                return Ok(Pass::new(request, session, self.broker.clone(), Some(credential)));
            }
            session.end();
        }
        let account = match request.basic() {
            Some((user, password)) => self
                .check_password(request, user, password)
                .await
                .ok_or(Attempt::Failed),
            None => self
                .broker
                .clone()
                .check_certificate(&request.browser)
                .ok_or(Attempt::None),
        }?;
        let session = self
            .sessions
            .of_user(Some(&account.user), request.browser.address);
        Ok(Pass::new(
            request,
            session,
            self.broker.clone(),
            Some(account.credential),
        ))
    }

    /// The form, in place of the page that was asked for.
    pub(super) fn ask_for_login(&self, request: &Request, attempt: Attempt) -> Response {
        let login = Link::to("login");
        let login = match route::find(&Method::GET, &request.path) {
            Some(route) => with_query(login.with(RETURN_TO, route.path), request),
            None if request.path == "login" => with_query(login, request),
            None => login,
        };
        let passwords = self.broker.passwords(&request.browser);
        let cluster_name = self.broker.config().console.cluster_name.as_deref();
        refusal::login(request, cluster_name, passwords, attempt, &login)
    }

    pub(super) async fn log_in(&self, mut request: Request) -> Response {
        let form = match form::read(&mut request, SMALL_FORM_BYTES_MAX, &self.form_room).await {
            Ok((form, _)) => form,
            Err(failure) => return refusal::of(&request, &failure),
        };
        let field = |name| form.exact(name).unwrap_or_default().to_owned();
        let Some(account) = self
            .check_password(&request, field("user"), field("password"))
            .await
        else {
            return self.ask_for_login(&request, Attempt::Failed);
        };
        if let Some(earlier) = self.session_of_cookie(&request) {
            earlier.end();
        }
        let secret = self.sessions.begin(account, request.browser.address);
        self.with_cookie(
            respond::redirect(&asked_page(&request).to_string()),
            &request,
            &secret,
        )
    }

    pub(super) fn log_out(&self, request: &Request) -> Response {
        if let Some(session) = self.session_of_cookie(request) {
            session.end();
        }
        let response = match self.broker.clone().check_certificate(&request.browser) {
            Some(_) => self.ask_for_login(request, Attempt::LeftCertificate),
            None => respond::redirect("./"),
        };
        self.with_cookie(response, request, "; Max-Age=0")
    }

    async fn check_password(&self, request: &Request, user: String, password: String) -> Option<Account> {
        let (broker, browser) = (self.broker.clone(), request.browser.clone());
        if broker.passwords(&browser) != Passwords::Accepted {
            return None;
        }
        let permit = self.checks.permit(browser.address.ip()).await;
        // A task of its own: a guesser who leaves during the delay must not get the permit back earlier.
        let checking = reactor::spawn(async move {
            let _permit = permit;
            broker.check_password(&browser, &user, &password).await
        });
        checking.await
    }

    fn session_of_cookie(&self, request: &Request) -> Option<Rc<Session>> {
        let secrets = request.cookies(&self.cookie_name());
        self.sessions.of_cookie(&secrets, request.browser.address)
    }

    /// Cookies ignore ports, and several brokers may share a host.
    fn cookie_name(&self) -> String {
        let cluster = self
            .broker
            .cluster_id()
            .replace(|letter: char| !letter.is_ascii_alphanumeric(), "");
        format!("ringlog-{cluster}-{}", self.broker.config().node_id)
    }

    /// Without `Path`, the cookie belongs to the console's folder, whatever prefix a proxy adds. `Lax` lets links from elsewhere work.
    fn with_cookie(&self, response: Response, request: &Request, value: &str) -> Response {
        let is_https = request
            .header(header::ORIGIN)
            .is_some_and(|origin| origin.starts_with("https:"));
        let secure = if request.browser.is_encrypted || is_https {
            "; Secure"
        } else {
            ""
        };
        let cookie = format!("{}={value}; HttpOnly; SameSite=Lax{secure}", self.cookie_name());
        respond::with_header(response, header::SET_COOKIE, &cookie)
    }
}

/// The page in whose place the form was shown. It comes from the table of routes, so it cannot lead to another site.
pub fn asked_page(request: &Request) -> Link {
    let query = request.query();
    match query
        .exact(RETURN_TO)
        .and_then(|path| route::find(&Method::GET, path))
    {
        Some(route) => with_query(Link::to(route.path), request).without(RETURN_TO),
        None => Link::to(""),
    }
}

fn with_query(link: Link, request: &Request) -> Link {
    let query = request.query();
    query
        .iter()
        .fold(link, |link, (name, value)| link.and(name, value))
}
