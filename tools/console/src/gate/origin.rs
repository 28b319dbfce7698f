//! Refuses requests that a foreign web page has caused. Every page in an operator's browser reaches a port on loopback.

use net::http::Origin;

use super::{Broker, Request};
use crate::failure::Failure;

/// A proxy on this machine passes on requests of other machines.
const PROXY_HEADERS: [&str; 6] = [
    "forwarded",
    "via",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
    "x-real-ip",
];

pub fn check(request: &Request, broker: &dyn Broker) -> Result<(), Failure> {
    let origin = Origin::of(request.head.method.as_str(), &|name| request.header(name));
    let (config, advertised) = (broker.config(), broker.advertised_hosts());
    let admin = config.admin_listener.iter().map(|endpoint| &endpoint.host);
    let own = advertised.iter().chain(admin).chain(&config.console.hosts);
    if let Some(host) = origin.foreign_host(own.map(String::as_str)) {
        return Err(Failure::forbidden(format!(
            "the console is not served under the name \"{host}\": add it to ringlog.console.hosts, or use the broker's IP address"
        )));
    }
    match origin.is_cross_site() {
        true => Err(Failure::forbidden("another web page has sent this request")),
        false => Ok(()),
    }
}

/// Whether the browser runs on the broker's machine, as far as the broker can tell.
pub fn is_local(request: &Request) -> bool {
    let is_passed_on = PROXY_HEADERS.iter().any(|name| request.header(*name).is_some());
    request.browser.is_at_localhost() && !is_passed_on
}
