//! Addresses as people type them, and as other clients take them: `HOST`, `HOST:PORT` or `LISTENER://HOST:PORT`.

use std::fmt;
use std::net::Ipv6Addr;

const KAFKA_PORT: u16 = 9092;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Addresses {
    /// Each is `HOST:PORT`. An invalid one stays as it was typed, for the error of the connection.
    list: Vec<String>,
    /// The first scheme that stands for TLS, in upper case.
    pub tls_scheme: Option<String>,
}

impl Addresses {
    /// Brokers, separated by commas or blanks.
    pub fn of_brokers(text: &str) -> Addresses {
        Addresses::parse(text, KAFKA_PORT)
    }

    pub fn parse(text: &str, default_port: u16) -> Addresses {
        let (mut list, mut tls_scheme) = (Vec::new(), None);
        for address in text.split(',').flat_map(str::split_whitespace) {
            let (scheme, rest) = address.split_once("://").unwrap_or(("", address));
            tls_scheme = tls_scheme.or(Some(scheme.to_ascii_uppercase()).filter(|name| means_tls(name)));
            let whole = with_port(rest.trim_end_matches('/'), default_port);
            list.push(whole.unwrap_or_else(|| rest.to_owned()));
        }
        Addresses { list, tls_scheme }
    }

    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }

    pub fn overlaps(&self, other: &Addresses) -> bool {
        self.list.iter().any(|address| other.list.contains(address))
    }
}

impl fmt::Display for Addresses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.list.join(","))
    }
}

/// A scheme is the name of a listener, and operators choose those: `SASL_SSL`, but also `EXTERNAL_TLS`.
fn means_tls(scheme: &str) -> bool {
    let mut words = scheme.split(|found: char| !found.is_ascii_alphabetic());
    words.any(|word| matches!(word, "SSL" | "TLS" | "MTLS" | "HTTPS"))
}

/// `None` if there is nothing to add.
fn with_port(address: &str, port: u16) -> Option<String> {
    match address.rsplit_once(':') {
        // The resolver would read a port without a host as an IPv4 address.
        None if address.bytes().all(|byte| byte.is_ascii_digit()) => None,
        None => Some(format!("{address}:{port}")),
        // As in `listeners`, where it means every interface.
        Some(("", _)) => Some(format!("127.0.0.1{address}")),
        Some(_) if address.ends_with(']') => Some(format!("{address}:{port}")),
        Some((host, last)) if !host.ends_with(':') && last.parse::<u16>().is_ok() => Some(address.to_owned()),
        Some(_) => address
            .parse::<Ipv6Addr>()
            .ok()
            .map(|ip| format!("[{ip}]:{port}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_as_other_clients_read_them() {
        for (typed, read) in [
            ("localhost", "localhost:9092"),
            ("a, PLAINTEXT://b:1/ [::1],,", "a:9092,b:1,[::1]:9092"),
            ("INTERNAL://:19092", "127.0.0.1:19092"),
            ("::1,[::1]:7,::1:7", "[::1]:9092,[::1]:7,::1:7"),
            ("9092,a:b,a:70000", "9092,a:b,a:70000"),
        ] {
            let addresses = Addresses::of_brokers(typed);
            assert_eq!(
                (addresses.to_string().as_str(), addresses.tls_scheme),
                (read, None)
            );
        }
    }

    /// Breaks in production: records cross the network as plain text, although the address asks for TLS.
    #[test]
    fn any_address_of_a_list_may_ask_for_tls() {
        for typed in [
            "SSL://a",
            "a,sasl_ssl://b:1",
            "EXTERNAL-TLS://a,b",
            "kafka+ssl://a",
            "https://a",
        ] {
            assert!(Addresses::of_brokers(typed).tls_scheme.is_some(), "{typed}");
        }
    }
}
