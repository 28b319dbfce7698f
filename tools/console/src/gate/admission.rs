//! The way of a request through the gate: its origin, its user, its limits, and then its page.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::ConsoleMode;
use http::{Method, StatusCode};
use net::sasl::Checks;
use reactor::sync::Budget;

use super::form::{self, FORM_BYTES_MAX, ROOM_BYTES};
use super::pass::Pass;
use super::sessions::Sessions;
use super::{Broker, Request, login, origin, refusal};
use crate::failure::Failure;
use crate::fields::Fields;
use crate::respond::{self, Body, Response};
use crate::visit::{Rights, Visit};
use crate::{assets, route};

/// Requests and streams of one user at a time: an eighth of the server's connection slots.
const REQUESTS_PER_OWNER_MAX: usize = 32;
/// The longest time until a handler has its result. A stream may then run as long as its login.
const HANDLER_TIMEOUT: Duration = Duration::from_secs(60);
const TIDY_EVERY: Duration = Duration::from_secs(10);

/// The console of a running broker.
pub struct Gate {
    pub(super) broker: Arc<dyn Broker>,
    pub(super) sessions: Sessions,
    pub(super) checks: Checks,
    pub(super) form_room: Budget,
}

impl Gate {
    /// Call it on the console's thread. The gate lives as long as that thread.
    pub fn open(broker: Arc<dyn Broker>) -> Rc<Gate> {
        client::wait_silently();
        let gate = Rc::new(Gate {
            sessions: Sessions::new(broker.config().console.clone()),
            broker,
            checks: Checks::default(),
            form_room: Budget::new(ROOM_BYTES),
        });
        let tidied = gate.clone();
        reactor::spawn(async move {
            loop {
                reactor::sleep(TIDY_EVERY).await;
                tidied.sessions.tidy();
            }
        })
        .detach();
        gate
    }

    /// The response while the broker starts or stops. `stage` says which.
    pub fn closed(request: &Request, stage: &str) -> Response {
        asset(request).unwrap_or_else(|| refusal::closed(request, stage))
    }

    pub async fn answer(&self, mut request: Request) -> Response {
        if let Some(asset) = asset(&request) {
            return asset;
        }
        if let Err(failure) = origin::check(&request, &*self.broker) {
            return refusal::of(&request, &failure);
        }
        let (is_post, requires_authentication) = (
            request.head.method == Method::POST,
            self.broker.requires_authentication(),
        );
        let (pass, rights) = match request.path.as_str() {
            "login" if is_post && requires_authentication => return self.log_in(request).await,
            "logout" if is_post && requires_authentication => return self.log_out(&request),
            "login" | "logout" => return respond::redirect(&login::asked_page(&request).to_string()),
            _ if requires_authentication => match self.identify(&request).await {
                Ok(pass) => (pass, self.full_rights()),
                Err(attempt) => return self.ask_for_login(&request, attempt),
            },
            _ => match self.admit_anonymous(&request) {
                Ok(admitted) => admitted,
                Err(failure) => return refusal::of(&request, &failure),
            },
        };
        let served = pass.during(self.serve(&mut request, &pass, rights)).await;
        match served.and_then(|served| served) {
            Ok(response) => response.map(|body| match body {
                Body::Stream(chunks) => Body::Stream(pass.covering(chunks)),
                whole => whole,
            }),
            Err(failure) => refusal::of(&request, &failure),
        }
    }

    fn cluster_name(&self) -> String {
        let name = self.broker.config().console.cluster_name.clone();
        name.unwrap_or_else(|| format!("cluster {:.8}", self.broker.cluster_id()))
    }

    fn full_rights(&self) -> Rights {
        Rights {
            may_read_records: true,
            may_change: self.broker.config().console.mode == ConsoleMode::On,
        }
    }

    /// For a cluster without authentication.
    fn admit_anonymous(&self, request: &Request) -> Result<(Pass, Rights), Failure> {
        let config = self.broker.config();
        if !config.console.is_open_to_remote && !origin::is_local(request) {
            return Err(Failure::forbidden(
                "this cluster has no authentication, so its console admits only browsers on the broker's machine. \
                 ringlog.console.remote.open=true admits everybody who reaches this port",
            ));
        }
        // The admin port refuses such a request itself, unless the listeners have changed since.
        if !request.browser.has_passed_guard {
            return Err(Failure::forbidden(
                "the admin port needs its password or a certificate",
            ));
        }
        let rights = match config.admin_security.is_open() {
            true => self.full_rights(),
            // The account of the admin port is that of Prometheus.
            false => Rights {
                may_read_records: false,
                may_change: false,
            },
        };
        let session = self.sessions.of_user(None, request.browser.address);
        Ok((Pass::new(request, session, self.broker.clone(), None), rights))
    }

    async fn serve(&self, request: &mut Request, pass: &Pass, rights: Rights) -> Result<Response, Failure> {
        let session = &pass.session;
        if self.sessions.request_count(session.owner()) > REQUESTS_PER_OWNER_MAX {
            return Err(Failure::busy(format!(
                "you have {REQUESTS_PER_OWNER_MAX} requests running: close some tabs"
            )));
        }
        let route =
            route::find(&request.head.method, &request.path).ok_or_else(|| no_route(&request.path))?;
        let (form, _room) = match request.head.method {
            Method::POST => form::read(request, FORM_BYTES_MAX, &self.form_room).await?,
            _ => (Fields::default(), Vec::new()),
        };
        let visit = Visit {
            cluster: session.cluster(&self.broker).await?,
            cluster_name: self.cluster_name(),
            user: session.user.clone(),
            rights,
            has_registry: self.broker.config().registry.is_some(),
            memory: session.memory.clone(),
            path: route.path,
            query: request.query(),
            form,
            wants_json: request.wants_json(),
            is_refresh: request.header("ringlog-refresh").is_some(),
        };
        let answered = reactor::timeout(HANDLER_TIMEOUT, route.answer(&visit)).await;
        Ok(answered.unwrap_or_else(|_| {
            let message = "the cluster has not answered in time; a change may still take effect";
            let failure = Failure::new(StatusCode::SERVICE_UNAVAILABLE, "REQUEST_TIMED_OUT", message);
            respond::to(&visit, Err(failure))
        }))
    }
}

/// Assets hold nothing of the cluster, and the pages of refusals need them.
fn asset(request: &Request) -> Option<Response> {
    assets::find(&request.path).filter(|_| [Method::GET, Method::HEAD].contains(&request.head.method))
}

fn no_route(path: &str) -> Failure {
    match [Method::GET, Method::POST]
        .iter()
        .find(|method| route::find(method, path).is_some())
    {
        Some(method) => Failure::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "USAGE",
            format!("this address takes {method}"),
        ),
        None => Failure::not_found("the console has no such page"),
    }
}
