//! The requests of the admin port that belong to the console.

use std::future::ready;
use std::rc::Rc;

use config::ConsoleMode;
use futures_util::future::LocalBoxFuture;
use http_server::{Connection, Request, Response};
use hyper::header::{HeaderValue, LOCATION, RETRY_AFTER};
use hyper::{Method, StatusCode};

use super::guard::{self, Verdict};
use super::{Port, Stage};
use crate::console::{self, Readiness};

impl Port {
    pub(super) fn is_for_console(&self, request: &Request) -> bool {
        let path = request.uri().path();
        let leads_there =
            ["/", "/console"].contains(&path) && [Method::GET, Method::HEAD].contains(request.method());
        self.config.console.mode != ConsoleMode::Off && (leads_there || path.starts_with(console::ROOT))
    }

    pub(super) fn pass_to_console(
        self: Rc<Port>,
        request: Request,
        connection: &Connection,
    ) -> LocalBoxFuture<'static, Response> {
        if !request.uri().path().starts_with(console::ROOT) {
            // Relative, because a proxy may add a prefix.
            let mut moved = http_server::text(StatusCode::FOUND, "see console/\n");
            moved
                .headers_mut()
                .insert(LOCATION, HeaderValue::from_static("console/"));
            return Box::pin(ready(moved));
        }
        let (security, protection) = (&self.config.admin_security, self.protection());
        let question = self.question(&request, connection);
        // The console has no totals to fall back on.
        let verdict = match guard::needs_tls(security, protection, &question) {
            true => Verdict::NeedsTls,
            false => guard::judge(security, protection, &question),
        };
        let has_passed_guard = matches!(verdict, Verdict::Admitted | Verdict::Stranger);
        let readiness = match self.life.stage() {
            // The cluster's authentication replaces the guard of the port.
            Stage::Open(_) if !has_passed_guard && !protection.is_authenticated => {
                let peer = connection.peer;
                return Box::pin(async move { self.refuse(verdict, peer).await.into() });
            }
            Stage::Open(running) => Readiness::Open {
                node: running.node,
                main: running.main,
                has_passed_guard,
            },
            // The details are those of `/health`.
            _ if security.is_open() => Readiness::Closed(self.life.start().unwrap_or_default()),
            Stage::Stopping(_) => Readiness::Closed("shutting down".to_owned()),
            _ => Readiness::Closed("starting".to_owned()),
        };
        if !connection.keep() {
            let mut busy = http_server::text(
                StatusCode::TOO_MANY_REQUESTS,
                "the console has too many connections\n",
            );
            busy.headers_mut().insert(RETRY_AFTER, HeaderValue::from(2));
            return Box::pin(ready(busy));
        }
        Box::pin(self.console.answer(request, connection, readiness))
    }
}
