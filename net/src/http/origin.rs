//! Where a request comes from: this machine, another one, or a foreign web page. Every page in an operator's browser reaches a port on
//! loopback.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ureq::http::{HeaderMap, Method};

/// A proxy on this machine passes on requests of other machines.
const PROXY_HEADERS: [&str; 6] = [
    "forwarded",
    "via",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
    "x-real-ip",
];
/// Nobody can register a name in these domains: RFC 6762, 8375, ICANN's reserved `internal`, and the services of Kubernetes.
const PRIVATE_DOMAINS: [&str; 4] = ["local", "home.arpa", "internal", "svc"];

/// The headers by which browsers and proxies reveal the source of a request. A value that is not ASCII counts as empty.
#[derive(Clone, Copy, Debug)]
pub struct Origin<'a> {
    host: Option<&'a str>,
    origin: Option<&'a str>,
    site: Option<&'a str>,
    opens_page: bool,
    is_passed_on: bool,
}

impl<'a> Origin<'a> {
    pub fn of(method: &Method, headers: &'a HeaderMap) -> Origin<'a> {
        let header = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
        let site = header("sec-fetch-site");
        Origin {
            host: header("host"),
            origin: header("origin"),
            site,
            opens_page: site.is_some()
                && *method == Method::GET
                && header("sec-fetch-dest") == Some("document"),
            is_passed_on: PROXY_HEADERS.iter().any(|name| headers.contains_key(*name)),
        }
    }

    /// Whether the client at this end of the connection runs on the broker's machine, as far as the broker can tell.
    pub fn is_local(&self, peer: IpAddr) -> bool {
        is_localhost(peer) && !self.is_passed_on
    }

    /// The name in the header `Host`, unless it is an address, `localhost`, or among the `own` names. `*` stands for all names.
    ///
    /// A foreign page can point its own name at this broker, and then counts as the same origin. It cannot do so with an address.
    /// Browsers always send the header.
    pub fn foreign_host<'b>(&self, mut own: impl Iterator<Item = &'b str>) -> Option<&'a str> {
        let host = without_port(self.host?);
        let in_brackets = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        let is_address = host.parse::<Ipv4Addr>().is_ok()
            || in_brackets.is_some_and(|host| host.parse::<Ipv6Addr>().is_ok());
        let is_same = |name: &str| {
            let name = without_port(name).trim_end_matches('.');
            name == "*" || (!name.is_empty() && name.eq_ignore_ascii_case(host.trim_end_matches('.')))
        };
        (!is_address && !is_same("localhost") && !own.any(is_same)).then_some(host)
    }

    /// Browsers send cookies, certificates and remembered passwords by themselves, also from another port of the same host.
    pub fn is_cross_site(&self) -> bool {
        match (self.site, self.origin) {
            (Some("same-origin" | "none"), _) | (None, None) => false,
            // A link in a chat may open a page, which changes nothing.
            (Some(_), _) => !self.opens_page,
            // Over plain HTTP to another machine, a browser sends only the origin.
            (None, Some(origin)) => {
                let authorities = origin.split_once("://").zip(self.host);
                authorities.is_none_or(|((_, origin), host)| !origin.eq_ignore_ascii_case(host))
            }
        }
    }
}

/// Not all of loopback: the proxy of a service mesh delivers the requests of other pods from an address such as 127.0.0.6.
pub fn is_localhost(peer: IpAddr) -> bool {
    peer == Ipv4Addr::LOCALHOST || peer == Ipv6Addr::LOCALHOST
}

/// A name such as `broker` in a compose file, or `ringlog.kafka.svc.cluster.local`. No page of the internet has one, but any machine of
/// the local network can claim it. So it may lead only to pages that such a machine can read anyway.
pub fn is_private_name(host: &str) -> bool {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let is_in = |domain: &&str| host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.'));
    !host.contains('.') || PRIVATE_DOMAINS.iter().any(is_in)
}

fn without_port(host: &str) -> &str {
    let has_port = |(_, port): &(&str, &str)| port.bytes().all(|byte| byte.is_ascii_digit());
    host.rsplit_once(':')
        .filter(has_port)
        .map_or(host, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::is_private_name;

    /// Breaks in production: a web page reads and deletes schemas, or the applications of a pod get 403.
    #[test]
    fn only_names_that_nobody_can_register_are_private() {
        for name in [
            "broker",
            "Ringlog.Kafka.SVC",
            "r.kafka.svc.cluster.local.",
            "host.docker.internal",
        ] {
            assert!(is_private_name(name), "{name}");
        }
        for name in ["example.com", "broker.local.example.com", "example.notlocal"] {
            assert!(!is_private_name(name), "{name}");
        }
    }
}
