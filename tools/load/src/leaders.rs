//! The leaders of a topic's partitions, and connections of their own to them.

use std::cell::{Cell, RefCell};
use std::io;
use std::rc::Rc;
use std::time::Duration;

use cli::CliError;
use client::{AskError, Cluster, Topic};
use kafka_protocol::protocol::Request;
use net::frame::FrameError;
use net::transport::Transport;
use net::wire::WireError;
use reactor::Instant;
use types::ErrorCode;

/// Kafka's default of `retry.backoff.ms`.
pub const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Why a connection is of no more use.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    #[error("{0}")]
    Connect(#[from] CliError),
    #[error("connection lost: {0}")]
    Io(#[from] io::Error),
    #[error("connection closed by the broker")]
    Closed,
    #[error("the broker does not answer")]
    Silent,
    #[error("the broker sent what is no answer: {0}")]
    Frame(#[from] FrameError),
    #[error("the broker sent an answer that cannot be read: {0}")]
    Answer(#[from] WireError),
    #[error("answer {found} where {expected} was due")]
    Order { expected: i32, found: i32 },
    #[error("partition {0}: {1}")]
    Refused(i32, ErrorCode),
}

/// A connection on which the load writes and reads frames itself.
pub struct Connection {
    pub transport: Transport,
    /// The version of the one API that the connection uses.
    pub version: i16,
}

impl Connection {
    pub async fn open<R: Request>(
        cluster: &Cluster,
        broker: i32,
        version_max: i16,
    ) -> Result<Self, CliError> {
        let client = cluster.broker(broker).await?;
        let version = client.version_of::<R>().map_err(AskError::from)?;
        let transport = cluster.endpoint(broker).await?.connect().await;
        Ok(Connection {
            transport: transport.map_err(CliError::Connection)?,
            version: version.min(version_max),
        })
    }
}

/// The cached metadata of a topic, which its producers and consumers share.
pub struct Leaders {
    pub cluster: Rc<Cluster>,
    pub name: String,
    topic: RefCell<Topic>,
    asked_at: Cell<Instant>,
}

impl Leaders {
    /// A client for [`Leaders::new`]. Its timeout is short, so that a broker that hangs leaves time to ask another one.
    pub fn finder(cluster: &Cluster) -> Rc<Cluster> {
        Rc::new(cluster.beside(cluster.broker_timeout()))
    }

    pub fn new(finder: Rc<Cluster>, topic: Topic) -> Rc<Leaders> {
        Rc::new(Leaders {
            cluster: finder,
            name: topic.name.clone(),
            topic: RefCell::new(topic),
            asked_at: Cell::default(),
        })
    }

    pub fn of(&self, partition: i32) -> Option<i32> {
        self.topic.borrow().leader(partition).ok()
    }

    /// Asks for the leaders again, unless another client has just done so. After a failure, the old ones remain.
    pub async fn refresh(&self) {
        if reactor::now().saturating_since(self.asked_at.get()) < RETRY_PAUSE / 2 {
            return;
        }
        self.asked_at.set(reactor::now());
        client::wait_silently();
        if let Ok(topic) = self.cluster.topic(&self.name).await {
            self.topic.replace(topic);
        }
    }
}
