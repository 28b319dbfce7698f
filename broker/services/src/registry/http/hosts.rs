//! The names under which a registry without authentication answers. A foreign web page can point its own name at any address.

use std::net::SocketAddr;

use config::RegistryConfig;
use net::http::{Origin, is_private_name};
use node::Node;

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
        let advertised = node.listeners.advertised_hosts();
        let host = origin.foreign_host(advertised.iter().chain(&self.configured).map(String::as_str));
        host.filter(|host| !(self.admits_private && is_private_name(host)))
    }
}
