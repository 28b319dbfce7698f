//! The host of an access control entry.

use std::net::IpAddr;
use std::sync::Arc;

use ipnet::IpNet;

/// Entries with this host apply to all clients.
const ANY_HOST: &str = "*";

/// The index of the entries relies on networks being last in the order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Host {
    Any,
    /// Compared as an address: Java and Rust write IPv6 addresses differently.
    Address(IpAddr),
    /// Kafka stores names, too, but no client matches them.
    Other(Arc<str>),
    /// In CIDR notation (KIP-1276).
    Network(IpNet),
}

impl Host {
    pub fn read(text: &str) -> Host {
        if text == ANY_HOST {
            return Host::Any;
        }
        match (text.parse::<IpAddr>(), text.parse::<IpNet>()) {
            (Ok(address), _) => Host::Address(address.to_canonical()),
            (_, Ok(network)) => Host::Network(network),
            _ => Host::Other(text.into()),
        }
    }

    /// Checks the host of a new entry, as Kafka does. Earlier versions have stored any text, and such entries can still be removed.
    pub fn check(text: &str) -> Result<(), String> {
        match Host::read(text) {
            Host::Other(_) if text.is_empty() => Err("The host must not be empty".to_owned()),
            Host::Other(_) if text.contains('/') => Err(format!(
                "Invalid CIDR notation '{text}': expected a network like 10.0.0.0/8 or 2001:db8::/32"
            )),
            Host::Any | Host::Address(_) | Host::Other(_) | Host::Network(_) => Ok(()),
        }
    }

    /// A client of IPv4 is in no network of IPv6, unless that lies within the mapped addresses (`::ffff:10.0.0.0/104`).
    pub(super) fn is_network_of(&self, client: IpAddr) -> bool {
        match (self, client.to_canonical()) {
            (Host::Network(IpNet::V6(network)), IpAddr::V4(client)) => {
                network.network().to_ipv4_mapped().is_some() && network.contains(&client.to_ipv6_mapped())
            }
            (Host::Network(network), client) => network.contains(&client),
            (Host::Any | Host::Address(_) | Host::Other(_), _) => false,
        }
    }
}
