//! Refuses requests that a foreign web page has caused. Every page in an operator's browser reaches a port on loopback.

use net::http::Origin;

use super::{Broker, Request};
use crate::failure::Failure;

pub fn check(request: &Request, broker: &dyn Broker) -> Result<(), Failure> {
    let origin = Origin::of(&request.head.method, &request.head.headers);
    let advertised = broker.advertised_hosts();
    let own = advertised.iter().chain(broker.config().admin_hosts());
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
    Origin::of(&request.head.method, &request.head.headers).is_local(request.browser.address.ip())
}
