//! Recognises requests that a foreign web page has caused. Every page in an operator's browser reaches a port on loopback.

use std::net::{Ipv4Addr, Ipv6Addr};

/// The headers by which a browser reveals the source of a request. A value that is not ASCII counts as empty.
#[derive(Clone, Copy, Debug)]
pub struct Origin<'a> {
    host: Option<&'a str>,
    origin: Option<&'a str>,
    site: Option<&'a str>,
    opens_page: bool,
}

impl<'a> Origin<'a> {
    /// `header` returns the first value of a name in lower case.
    pub fn of(method: &str, header: &dyn Fn(&'static str) -> Option<&'a str>) -> Origin<'a> {
        let site = header("sec-fetch-site");
        Origin {
            host: header("host"),
            origin: header("origin"),
            site,
            opens_page: site.is_some() && method == "GET" && header("sec-fetch-dest") == Some("document"),
        }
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

fn without_port(host: &str) -> &str {
    let has_port = |(_, port): &(&str, &str)| port.bytes().all(|byte| byte.is_ascii_digit());
    host.rsplit_once(':')
        .filter(has_port)
        .map_or(host, |(name, _)| name)
}
