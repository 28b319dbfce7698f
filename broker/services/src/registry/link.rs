//! Connections of the registry's thread to the leader of `_schemas-0`.

use std::cell::RefCell;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{Either, select};
use net::client::{Client, ClientError, ClientOptions};
use net::registry::{Chunk, REGISTRY_READ, ReadAnswer, ReadRequest, VERSION};
use node::cluster::connection_pool::BROKER_CLIENT_ID;
use shard::schemas_log::read_log;
use types::BrokerId;

use super::error::RegistryError;
use super::host::Host;
use super::topic::Leader;

/// For a connection or a read. A machine that has lost its power does not close its connections.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long a former leader may still answer. One that runs does so at once, and then the outcome of a write is known.
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(200);
/// An image wakes the waiting task. This is for the wake-up that a full mailbox has dropped.
const IMAGE_POLL: Duration = Duration::from_secs(1);

/// A connection for one request at a time. A broker answers in order, so reads that wait, probes and writes each have their own.
#[derive(Default)]
pub struct Link(RefCell<Option<(BrokerId, Client)>>);

/// The connection of a [`Link`] during a request. It closes unless the request is answered.
pub struct Connection<'a> {
    host: &'a Host,
    link: &'a Link,
    leader: Leader,
    client: Client,
}

impl Link {
    pub async fn open<'a>(&'a self, host: &'a Host, leader: Leader) -> Result<Connection<'a>, RegistryError> {
        if host.leader() != Ok(leader) {
            return Err(RegistryError::NoLeader);
        }
        let client = match self.0.take() {
            Some((broker, client)) if broker == leader.broker && !client.is_lost() => client,
            _ => while_led(host, leader, Box::pin(connect(host, leader.broker))).await?,
        };
        Ok(Connection {
            host,
            link: self,
            leader,
            client,
        })
    }
}

impl Connection<'_> {
    pub async fn call(self, api_key: i16, body: Vec<u8>, timeout: Duration) -> Result<Bytes, RegistryError> {
        let broker = self.leader.broker;
        let calling = async {
            let answer = reactor::timeout(timeout, self.client.call_raw(api_key, VERSION, body)).await;
            let answer = answer.unwrap_or(Err(ClientError::Timeout(timeout)));
            answer.map_err(|error| RegistryError::Unreachable(broker, error.to_string()))
        };
        let answer = while_led(self.host, self.leader, calling).await?;
        self.link.0.replace(Some((broker, self.client)));
        Ok(answer)
    }
}

impl Host {
    /// Reads the log at its leader, which may be this broker.
    pub async fn read_at(
        &self,
        leader: Leader,
        link: &Link,
        request: ReadRequest,
    ) -> Result<Chunk, RegistryError> {
        let answer = if leader.broker == self.node.id {
            let owner = self.shards.owner(&leader.key());
            let read = self
                .shards
                .run(owner, async move |shard| read_log(shard, request).await);
            while_led(self, leader, read).await?
        } else {
            let connection = link.open(self, leader).await?;
            let answer = connection.call(REGISTRY_READ, request.encode(), TIMEOUT).await?;
            ReadAnswer::decode(&answer)
                .ok_or_else(|| RegistryError::malformed(leader.broker))?
                .0
        };
        answer.map_err(|code| RegistryError::of_log(leader.broker, code))
    }
}

/// Gives `work` up when another broker leads. A leader that is suspended would hold it until its timeout.
async fn while_led<T>(
    host: &Host,
    leader: Leader,
    work: impl Future<Output = Result<T, RegistryError>>,
) -> Result<T, RegistryError> {
    let deposed = async {
        while !host.wait_until(IMAGE_POLL, || host.leader() != Ok(leader)).await {}
        reactor::sleep(HANDOVER_TIMEOUT).await;
    };
    match select(pin!(work), pin!(deposed)).await {
        Either::Left((result, _)) => result,
        Either::Right(_) => Err(RegistryError::NoLeader),
    }
}

async fn connect(host: &Host, broker: BrokerId) -> Result<Client, RegistryError> {
    let unreachable = |reason: String| RegistryError::Unreachable(broker, reason);
    let image = host.handle.image();
    let registration = image.broker(broker).ok_or(RegistryError::NoLeader)?;
    let listener = registration.endpoint(&host.node.config.replication.listener);
    let listener = listener
        .or(registration.endpoints.first())
        .ok_or(RegistryError::NoLeader)?;
    let endpoint = config::Endpoint {
        host: listener.host.clone(),
        port: listener.port,
    };
    let options = ClientOptions {
        client_id: BROKER_CLIENT_ID.into(),
        // Each call has a shorter timeout of its own.
        timeout: Duration::from_secs(60),
        ..ClientOptions::default()
    };
    let connecting = Client::begin(options, async {
        let connected = host.node.connector.connect_aside(&endpoint).await;
        connected.map_err(|error| ClientError::connect(endpoint.to_string(), &error))
    });
    let client = reactor::timeout(TIMEOUT, connecting).await;
    let client = client.unwrap_or(Err(ClientError::Timeout(TIMEOUT)));
    let client = client.map_err(|error| unreachable(error.to_string()))?;
    match client.versions().contains_key(&REGISTRY_READ) {
        true => Ok(client),
        false => Err(RegistryError::EarlierRelease(broker)),
    }
}
