//! A broker for connections of their own: loads open many, and measure them.

use std::io;
use std::net::SocketAddr;

use net::client::{Client, ClientError, ClientOptions};
use net::transport::Transport;

use super::Security;

#[derive(Debug, Clone)]
pub struct Endpoint {
    /// `HOST:PORT`, as the cluster tells it.
    pub(super) name: String,
    /// Empty if a dialer makes the connections.
    pub(super) addresses: Vec<SocketAddr>,
    /// The name that the cluster gave these addresses, for the certificate.
    pub(super) host: String,
    pub(super) security: Security,
}

impl Endpoint {
    /// A new connection, after its handshake and authentication.
    #[reactor::boxed(?Send)]
    pub async fn connect(&self) -> io::Result<Transport> {
        if let Some(dialer) = self.security.dialer() {
            return dialer.dial(&self.name).await;
        }
        let connect = |address| self.security.connect(address, &self.host);
        reactor::connect_to_any(&self.addresses, connect).await
    }

    #[reactor::boxed(?Send)]
    pub async fn client(&self, mut options: ClientOptions) -> Result<Client, ClientError> {
        if let Some(dialer) = self.security.dialer() {
            options.client_id = dialer.client_id().into();
        }
        let connecting = async {
            let connected = self.connect().await;
            connected.map_err(|error| {
                let addresses: Vec<String> = self.addresses.iter().map(SocketAddr::to_string).collect();
                match addresses.is_empty() {
                    true => ClientError::connect(self.name.clone(), &error),
                    false => ClientError::connect(addresses.join(" or "), &error),
                }
            })
        };
        Client::begin(options, connecting).await
    }
}
