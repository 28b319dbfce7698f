//! Checks that a new connection has reached the broker that has registered its address (KIP-1242).
//!
//! Brokers in containers swap their IP addresses, and a name server can give the old ones for a while. The wrong broker answers each
//! request with a retriable error, so nothing else would end such a connection.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use config::{Endpoint, host_and_port};
use engine::planted::{self, Bug};
use kafka_protocol::protocol::{Request, StrBytes};
use metadata::image::ClusterImage;
use metadata::service::CONTROL_LISTENER;
use net::frame_receiver::{LostConnection, receive_single};
use net::header::RequestHeader;
use net::message::encode_request;
use net::messages::ApiVersionsRequest;
use net::registry::CLIENT_SOFTWARE;
use net::transport::Transport;
use reactor::SendChunk;
use reactor::sync::lock;
use types::{BrokerEpoch, BrokerId, ErrorCode};

use super::connection_pool::BROKER_CLIENT_ID;

/// The first version of ApiVersions that names the expected broker.
const VERSION: i16 = 5;
/// A response has about one KiB.
const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// The position of the error code in a response of any version: behind the correlation id.
const ERROR_CODE: std::ops::Range<usize> = 4..6;

/// The registered addresses of the brokers. All threads of a broker share them.
#[derive(Clone, Debug, Default)]
pub(super) struct Identities(Arc<Mutex<Registered>>);

#[derive(Debug, Default)]
struct Registered {
    cluster_id: String,
    /// The latest registration of each address: a dead broker may have had it before.
    by_address: BTreeMap<String, (BrokerEpoch, BrokerId)>,
}

impl Identities {
    pub(super) fn follow(&self, image: &ClusterImage) {
        let mut by_address = BTreeMap::new();
        for broker in image.brokers().values() {
            let registration = (broker.epoch, broker.id);
            for endpoint in broker.endpoints.iter().filter(|one| one.name != CONTROL_LISTENER) {
                let latest = by_address
                    .entry(host_and_port(&endpoint.host, endpoint.port))
                    .or_insert(registration);
                *latest = registration.max(*latest);
            }
        }
        let cluster_id = image.cluster_id().to_owned();
        *lock(&self.0) = Registered {
            cluster_id,
            by_address,
        };
    }

    /// Fails if the peer says that it is another broker than the one that has registered `endpoint`.
    pub(super) async fn check(&self, transport: &Transport, endpoint: &Endpoint) -> io::Result<()> {
        let Some(request) = self
            .request(endpoint)
            .filter(|_| !planted::is(Bug::WrongBrokerKept))
        else {
            return Ok(());
        };
        let header = RequestHeader {
            api_key: ApiVersionsRequest::KEY,
            api_version: VERSION,
            correlation_id: 0,
            client_id: BROKER_CLIENT_ID.into(),
        };
        let frame = encode_request(&header, &request).map_err(io::Error::other)?;
        transport.send(vec![SendChunk::Bytes(frame)]).await?;
        let response = match receive_single(transport, RESPONSE_BYTES_MAX, None).await {
            Ok((response, _)) => response,
            Err(LostConnection::Io(kind)) => return Err(kind.into()),
            Err(lost) => return Err(io::Error::other(lost.to_string())),
        };
        if response.get(ERROR_CODE) == Some(&ErrorCode::RebootstrapRequired.code().to_be_bytes()[..]) {
            let (peer, expected) = (transport.peer_addr(), request.node_id);
            let why = format!(
                "{peer} is not broker {expected} of this cluster: check the name server and advertised.listeners"
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, why));
        }
        Ok(())
    }

    fn request(&self, endpoint: &Endpoint) -> Option<ApiVersionsRequest> {
        let registered = lock(&self.0);
        let (_, id) = registered.by_address.get(&endpoint.to_string())?;
        Some(ApiVersionsRequest {
            client_software_name: CLIENT_SOFTWARE.into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
            cluster_id: Some(StrBytes::from_string(registered.cluster_id.clone())),
            node_id: id.0,
        })
    }
}
