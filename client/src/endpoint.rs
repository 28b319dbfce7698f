//! A broker for connections of their own: loads open many, and measure them.

use std::io;
use std::net::SocketAddr;

use net::client::{Client, ClientError, ClientOptions};
use net::transport::Transport;

use super::Security;

#[derive(Debug, Clone)]
pub struct Endpoint {
    pub(super) address: SocketAddr,
    /// The name that the cluster gave this address, for the certificate.
    pub(super) host: String,
    pub(super) security: Security,
}

impl Endpoint {
    /// A new connection, after its handshake and login.
    pub async fn connect(&self) -> io::Result<Transport> {
        self.security.connect(self.address, &self.host).await
    }

    pub async fn client(&self, options: ClientOptions) -> Result<Client, ClientError> {
        let connecting = async {
            let connected = self.connect().await;
            connected.map_err(|error| ClientError::connect(self.address.to_string(), &error))
        };
        Client::begin(options, connecting).await
    }
}
