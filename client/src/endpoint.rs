//! A broker for connections of their own: loads open many, and measure them.

use std::io;
use std::net::SocketAddr;

use net::client::{Client, ClientError, ClientOptions};
use net::transport::Transport;

use super::Security;

#[derive(Debug, Clone)]
pub struct Endpoint {
    pub(super) addresses: Vec<SocketAddr>,
    /// The name that the cluster gave these addresses, for the certificate.
    pub(super) host: String,
    pub(super) security: Security,
}

impl Endpoint {
    /// A new connection, after its handshake and login.
    pub async fn connect(&self) -> io::Result<Transport> {
        let connect = |address| self.security.connect(address, &self.host);
        reactor::connect_to_any(&self.addresses, connect).await
    }

    pub async fn client(&self, options: ClientOptions) -> Result<Client, ClientError> {
        let connecting = async {
            let connected = self.connect().await;
            connected.map_err(|error| {
                let addresses: Vec<String> = self.addresses.iter().map(SocketAddr::to_string).collect();
                ClientError::connect(addresses.join(" or "), &error)
            })
        };
        Client::begin(options, connecting).await
    }
}
