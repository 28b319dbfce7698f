//! The table of pages, and the way of a request to its handler.

use futures_util::future::LocalBoxFuture;
use http::Method;

use crate::failure::Failure;
use crate::pages::SECTIONS;
use crate::reply::Outcome;
use crate::respond::{self, Response};
use crate::visit::Visit;

/// An entry of the navigation, with its pages. The first route is its front page.
pub struct Section {
    pub name: &'static str,
    pub routes: &'static [Route],
}

pub struct Route {
    /// One segment below the console's address, so that all relative links have the same base.
    pub path: &'static str,
    pub kind: Kind,
    pub handler: for<'a> fn(&'a Visit) -> LocalBoxFuture<'a, Outcome>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// GET, which changes nothing.
    View,
    /// GET that shows keys, values or headers.
    Records,
    /// POST.
    Change,
}

/// A row of a section: `route!(View "topics" => list::show)`.
macro_rules! route {
    ($kind:ident $path:literal => $handler:path) => {
        $crate::route::Route {
            path: $path,
            kind: $crate::route::Kind::$kind,
            handler: |visit| Box::pin($handler(visit)),
        }
    };
}
pub(crate) use route;

/// The route of a path below the console's address.
pub fn find(method: &Method, path: &str) -> Option<&'static Route> {
    let is_meant = |route: &&Route| match route.kind {
        Kind::View | Kind::Records => [Method::GET, Method::HEAD].contains(method),
        Kind::Change => method == Method::POST,
    };
    let routes = SECTIONS.iter().flat_map(|section| section.routes);
    routes.filter(is_meant).find(|route| route.path == path)
}

impl Route {
    pub async fn answer(&self, visit: &Visit) -> Response {
        let outcome = match self.kind {
            Kind::Records if !visit.rights.may_read_records => Err(Failure::forbidden(
                "this account of the console cannot read records: log in as a user of the cluster",
            )),
            Kind::Change if !visit.rights.may_change => {
                Err(Failure::forbidden("this console is read-only for you"))
            }
            _ => self.handle(visit).await,
        };
        if self.kind == Kind::Change {
            crate::recent::outdate(visit);
        }
        respond::to(visit, outcome)
    }

    /// A command begins with a new client, which knows the live brokers. The client of a session may be hours old.
    async fn handle(&self, visit: &Visit) -> Outcome {
        visit.cluster.refresh().await?;
        (self.handler)(visit).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a new page hides an old one, or its relative links lead nowhere.
    #[test]
    fn each_route_is_found() {
        for route in SECTIONS.iter().flat_map(|section| section.routes) {
            let method = match route.kind {
                Kind::Change => Method::POST,
                Kind::View | Kind::Records => Method::GET,
            };
            let found = find(&method, route.path).map(|found| found.kind);
            assert!(
                found == Some(route.kind) && !route.path.contains('/'),
                "{}",
                route.path
            );
        }
        let mut paths: Vec<_> = SECTIONS
            .iter()
            .flat_map(|section| section.routes)
            .map(|route| (route.path, route.kind == Kind::Change))
            .collect();
        paths.sort_unstable();
        assert!(paths.windows(2).all(|pair| pair[0] != pair[1]), "{paths:?}");
    }
}
