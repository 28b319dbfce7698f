//! A client that can send its metrics (KIP-714).

use std::net::SocketAddr;

/// The facts about a client that a subscription can choose by.
#[derive(Clone, Copy, Debug)]
pub struct MetricsClient<'a> {
    /// In Kafka's notation.
    pub instance_id: &'a str,
    pub client_id: &'a str,
    pub software_name: &'a str,
    pub software_version: &'a str,
    pub source: SocketAddr,
}
