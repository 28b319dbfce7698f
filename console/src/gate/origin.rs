//! Refuses requests that a foreign web page has caused. Every page in an operator's browser reaches a port on loopback.

use std::net::{Ipv4Addr, Ipv6Addr};

use http::{Method, header};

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
    // Browsers always send the header.
    if let Some(host) = request.header(header::HOST).map(name_of)
        && !is_own(host, broker)
    {
        return Err(Failure::forbidden(format!(
            "the console is not served under the name \"{host}\": add it to ringlog.console.hosts, or use the broker's IP address"
        )));
    }
    match is_cross_site(request) {
        true => Err(Failure::forbidden("another web page has sent this request")),
        false => Ok(()),
    }
}

/// Whether the browser runs on the broker's machine, as far as the broker can tell.
pub fn is_local(request: &Request) -> bool {
    let is_passed_on = PROXY_HEADERS.iter().any(|name| request.header(*name).is_some());
    request.browser.is_at_localhost() && !is_passed_on
}

/// The header `Host` without its port.
fn name_of(host: &str) -> &str {
    let has_port = |(_, port): &(&str, &str)| port.bytes().all(|byte| byte.is_ascii_digit());
    host.rsplit_once(':')
        .filter(has_port)
        .map_or(host, |(name, _)| name)
}

/// A foreign page can point its own name at this broker, and then counts as the same origin. It cannot do so with an address.
fn is_own(host: &str, broker: &dyn Broker) -> bool {
    let in_brackets = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    if host.parse::<Ipv4Addr>().is_ok() || in_brackets.is_some_and(|host| host.parse::<Ipv6Addr>().is_ok()) {
        return true;
    }
    let config = broker.config();
    let mut names = broker.advertised_hosts();
    names.push("localhost".to_owned());
    names.extend(config.admin_listener.iter().map(|endpoint| endpoint.host.clone()));
    names.extend(config.console.hosts.iter().map(|name| name_of(name).to_owned()));
    let is_same = |name: &String| {
        name.trim_end_matches('.')
            .eq_ignore_ascii_case(host.trim_end_matches('.'))
    };
    names
        .iter()
        .any(|name| name == "*" || (!name.is_empty() && is_same(name)))
}

/// Browsers send cookies, certificates and remembered passwords by themselves, also from another port of the same host.
fn is_cross_site(request: &Request) -> bool {
    match (request.header("sec-fetch-site"), request.header(header::ORIGIN)) {
        (Some("same-origin" | "none"), _) => false,
        // A link in a chat may open a page, which changes nothing.
        (Some(_), _) => {
            request.head.method != Method::GET || request.header("sec-fetch-dest") != Some("document")
        }
        // Over plain HTTP to another machine, a browser sends only the origin.
        (None, Some(origin)) => {
            let authorities = origin.split_once("://").zip(request.header(header::HOST));
            authorities.is_none_or(|((_, origin), host)| !origin.eq_ignore_ascii_case(host))
        }
        (None, None) => false,
    }
}
