//! Connections to other members of the cluster.

use std::io;
use std::net::SocketAddr;

use config::{BrokerConfig, Endpoint};
use metadata::store::ClusterSecret;
use net::member_proof;
use net::tls::ClientTlsError;
use net::transport::Transport;

use crate::machine::address;
use crate::tls::BrokerTls;

/// How this broker connects to other members of its cluster. All connections between brokers and between control threads
/// begin here.
#[derive(Clone, Debug, Default)]
pub struct Connector {
    secret: ClusterSecret,
    tls: Option<BrokerTls>,
}

impl Connector {
    /// To other brokers' listeners for brokers.
    pub fn to_brokers(config: &BrokerConfig, secret: ClusterSecret) -> Result<Connector, ClientTlsError> {
        let tls = BrokerTls::of_brokers(config)?;
        Ok(Connector { secret, tls })
    }

    /// To other brokers' control listeners.
    pub fn to_control_threads(
        config: &BrokerConfig,
        secret: ClusterSecret,
    ) -> Result<Connector, ClientTlsError> {
        let tls = config
            .control_tls
            .as_ref()
            .map(BrokerTls::of_control)
            .transpose()?;
        Ok(Connector { secret, tls })
    }

    pub fn secret(&self) -> &ClusterSecret {
        &self.secret
    }

    pub fn tls(&self) -> Option<&BrokerTls> {
        self.tls.as_ref()
    }

    /// Both sides prove that they belong to the cluster.
    pub async fn connect(&self, endpoint: &Endpoint) -> io::Result<Transport> {
        let (addresses, secret) = (address::resolve(endpoint).await?, &self.secret);
        let transport = reactor::connect_to_any(&addresses, |address| self.open(address, endpoint)).await?;
        let address = transport.peer_addr();
        let Some(bytes) = secret.bytes() else {
            return Ok(transport);
        };
        match member_proof::prove(&transport, bytes).await {
            Ok(()) => Ok(transport),
            // A broker of an earlier version has closed the connection.
            Err(error) if is_closed(&error) && !secret.is_required() => self.open(address, endpoint).await,
            Err(error) => {
                if error.kind() == io::ErrorKind::PermissionDenied {
                    secret.doubt(&endpoint.to_string());
                }
                Err(error)
            }
        }
    }

    async fn open(&self, address: SocketAddr, endpoint: &Endpoint) -> io::Result<Transport> {
        match &self.tls {
            Some(tls) => match Transport::connect_tls(address, &endpoint.host, &tls.client()).await {
                // The other broker takes the handshake for a request that is too long.
                Err(error) if !tls.is_required && is_closed(&error) => Transport::connect(address).await,
                connected => connected,
            },
            None => Transport::connect(address).await,
        }
    }
}

fn is_closed(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::UnexpectedEof
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionAborted
            | io::ErrorKind::BrokenPipe
    )
}
