//! The names under which a registry without authentication answers. A foreign web page can point its own name at any address.

use std::net::SocketAddr;

use config::RegistryConfig;
use net::http::Origin;
use node::Node;

/// Nobody can register a name in these domains: RFC 6762, 8375, ICANN's reserved `internal`, and the services of Kubernetes.
const PRIVATE_DOMAINS: [&str; 4] = ["local", "home.arpa", "internal", "svc"];

pub struct Hosts {
    configured: Vec<String>,
    /// Any machine of the local network can claim a private name, and it must not reach a port on loopback in this way.
    admits_private: bool,
}

impl Hosts {
    pub fn new(config: &RegistryConfig, bound: SocketAddr) -> Hosts {
        let own = config.listen.iter().map(|endpoint| &endpoint.host);
        Hosts {
            configured: own.chain(&config.hosts).cloned().collect(),
            admits_private: !bound.ip().to_canonical().is_loopback(),
        }
    }

    /// The request's `Host`, if the registry must not answer under it.
    pub fn foreign<'a>(&self, origin: &Origin<'a>, node: &Node) -> Option<&'a str> {
        let advertised = node.listeners.advertised();
        let own = advertised.iter().map(|one| &one.listener.endpoint.host);
        let host = origin.foreign_host(own.chain(&self.configured).map(String::as_str));
        host.filter(|host| !(self.admits_private && is_private(host)))
    }
}

/// A name such as `broker` in a compose file, or `ringlog.kafka.svc.cluster.local`.
fn is_private(host: &str) -> bool {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let is_in = |domain: &&str| host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.'));
    !host.contains('.') || PRIVATE_DOMAINS.iter().any(is_in)
}

#[cfg(test)]
mod tests {
    use super::is_private;

    /// Breaks in production: a web page reads and deletes schemas, or the applications of a pod get 403.
    #[test]
    fn only_names_that_nobody_can_register_are_private() {
        for name in [
            "broker",
            "Ringlog.Kafka.SVC",
            "r.kafka.svc.cluster.local.",
            "host.docker.internal",
        ] {
            assert!(is_private(name), "{name}");
        }
        for name in ["example.com", "broker.local.example.com", "example.notlocal"] {
            assert!(!is_private(name), "{name}");
        }
    }
}
