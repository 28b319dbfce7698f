//! Connections to other brokers, for all tasks of this thread that send them requests.
//!
//! A connection belongs to the reactor that has made it. Each shard has a pool of its own, and so has the control thread.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::time::Duration;

use config::Endpoint;
use futures_util::FutureExt;
use futures_util::future::{Either, LocalBoxFuture, Shared, WeakShared, select};
use kafka_protocol::protocol::Request;
use net::client::{Client, ClientError, ClientOptions};
use reactor::{Instant, now};
use uuid::Uuid;

use crate::cluster::connector::Connector;

/// The client id of a broker's requests to other brokers. That of a follower's fetches continues after it.
pub const BROKER_CLIENT_ID: &str = "ringlog-replica";

/// Requests that may wait for each other. A broker answers the requests of one connection in order: a vote behind a
/// fetch would wait until there are records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Purpose {
    /// Votes, and what a new leader of the quorum announces.
    Elections,
    /// Fetches of the metadata log and of its snapshots.
    MetadataLog,
    /// Questions to the coordinators of transactions.
    Transactions,
    /// The stored progress of share groups. Answered when all in-sync replicas have it.
    ShareStates,
    /// Records that share groups give up. Answered when all in-sync replicas have them.
    DeadLetters,
    /// Events for the audit topic. Answered when all in-sync replicas have them.
    Audit,
    /// The ends of transactions. Answered when all in-sync replicas have them.
    Markers,
    /// The ends of partitions, for the history of lag.
    Lag,
    /// The outcomes of transactions in promoted mirrors.
    SourceCommits,
}

/// Timeout of requests between voters, and of those that clients pass through them. Longer than a leader delays the
/// answer to a fetch; the quorum's own timers are shorter.
pub const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);
/// The largest part of the metadata log or of a snapshot, with room around it.
const QUORUM_ANSWER_BYTES_MAX: usize = 16 << 20;

/// After this time a caller begins another attempt to connect. While a network is cut off, TCP tries again only after
/// 1, 3 and 7 seconds: an election must not wait for that when the network is back.
const SHARED_ATTEMPT_MAX: Duration = Duration::from_millis(300);

/// An unused connection is closed after this time: before the listener closes it (after ten minutes), so that no
/// request meets a connection that is about to go. Kafka's `connections.max.idle.ms` of clients.
const IDLE_MAX: Duration = Duration::from_secs(9 * 60);

/// A doubted connection stays for this time, so that the retries of an election do not each cost a handshake. A guess.
const DOUBTED_AGE_MAX: Duration = Duration::from_secs(1);

/// Longer than a slow follower stays in the ISR by default.
const MARKERS_TIMEOUT: Duration = Duration::from_secs(40);

fn options(purpose: Purpose) -> ClientOptions {
    ClientOptions {
        answer_bytes_max: QUORUM_ANSWER_BYTES_MAX,
        timeout: match purpose {
            Purpose::Markers | Purpose::ShareStates | Purpose::DeadLetters | Purpose::Audit => {
                MARKERS_TIMEOUT
            }
            Purpose::Elections
            | Purpose::MetadataLog
            | Purpose::Transactions
            | Purpose::Lag
            | Purpose::SourceCommits => QUORUM_TIMEOUT,
        },
        client_id: BROKER_CLIENT_ID.into(),
        ..ClientOptions::default()
    }
}

/// Sends one request to a voter on a connection of its own, which closes after the answer.
///
/// For requests of operators. On a shared connection the next request would wait behind a slow one. It could time out
/// there, be reported as refused, and be carried out afterwards: the voter still reads it.
pub async fn ask_voter<R: Request>(
    voter: &Endpoint,
    connector: &Connector,
    timeout: Duration,
    request: &R,
) -> Result<R::Response, ClientError> {
    let client = connect(voter, Purpose::Elections, connector).await?;
    let answer = async { client.send(request).await?.answer().await };
    reactor::timeout(timeout, answer)
        .await
        .unwrap_or(Err(ClientError::Timeout(timeout)))
}

/// Makes connections when they are needed. They close with the pool.
#[derive(Default)]
pub struct ConnectionPool(Rc<Connections>);

#[derive(Default)]
struct Connections {
    by_key: RefCell<BTreeMap<Key, Connection>>,
    connector: Connector,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    host: String,
    port: u16,
    purpose: Purpose,
    /// The broker's process, if the caller knows it. A connection to its predecessor may lead to a machine that has vanished.
    incarnation_id: Option<Uuid>,
}

impl Key {
    fn new(to: &Endpoint, purpose: Purpose, incarnation_id: Option<Uuid>) -> Key {
        Key {
            host: to.host.clone(),
            port: to.port,
            purpose,
            incarnation_id,
        }
    }

    fn endpoint(&self) -> Endpoint {
        Endpoint {
            host: self.host.clone(),
            port: self.port,
        }
    }
}

enum Connection {
    /// Callers share an attempt. It ends with the last of them, hence the weak reference.
    Attempted {
        attempt: WeakShared<Attempt>,
        since: Instant,
    },
    Open {
        client: Rc<Client>,
        opened: Instant,
        last_used: Instant,
        /// The timeout of an abandoned request. The connection may be dead, and no caller waits to find that out.
        expires: Option<Instant>,
    },
}

type Attempt = LocalBoxFuture<'static, Result<Rc<Client>, ClientError>>;

impl ConnectionPool {
    pub fn new(connector: Connector) -> ConnectionPool {
        ConnectionPool(Rc::new(Connections {
            connector,
            ..Connections::default()
        }))
    }

    /// Sends a request to the broker at `to`, and waits for the answer. Connects if there is no connection for this
    /// purpose.
    ///
    /// # Errors
    /// Nothing is tried again. After [`ClientError::Lost`] and [`ClientError::Timeout`] the broker may have done what
    /// it was asked. The next request makes a new connection.
    pub async fn ask<R: Request>(
        &self,
        to: &Endpoint,
        purpose: Purpose,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        self.call(&Key::new(to, purpose, None), request).await
    }

    /// Like [`ConnectionPool::ask`], for one process of a broker. Abandons the request and returns `None` when `obsolete` resolves.
    ///
    /// The connection stays, so that the broker answers a retry after the abandoned request. Timeline otherwise: the retry of a marker
    /// overtakes the original, the producer begins its next transaction, and the original ends that one.
    pub async fn ask_until<R: Request>(
        &self,
        to: &Endpoint,
        incarnation_id: Uuid,
        purpose: Purpose,
        request: &R,
        obsolete: impl Future<Output = ()>,
    ) -> Option<Result<R::Response, ClientError>> {
        let (key, began) = (Key::new(to, purpose, Some(incarnation_id)), now());
        if let Either::Left((answer, _)) = select(pin!(self.call(&key, request)), pin!(obsolete)).await {
            return Some(answer);
        }
        if let Some(Connection::Open { expires, .. }) = self.0.by_key.borrow_mut().get_mut(&key) {
            *expires = (*expires).max(Some(began + options(purpose).timeout));
        }
        None
    }

    async fn call<R: Request>(&self, key: &Key, request: &R) -> Result<R::Response, ClientError> {
        let client = self.client(key).await?;
        let answer = client.call(request).await;
        // A machine that has lost its power does not close its connections.
        if let Err(ClientError::Timeout(_)) = &answer {
            self.0.forget(key, &Rc::downgrade(&client));
        }
        answer
    }

    /// An answer suggests that `to` has led to another broker than the intended one. A later request resolves the name again.
    /// Requests that are in flight go on.
    pub fn doubt(&self, to: &Endpoint) {
        self.0.by_key.borrow_mut().retain(|key, connection| {
            let is_old =
                matches!(connection, Connection::Open { opened, .. } if now() >= *opened + DOUBTED_AGE_MAX);
            !(is_old && key.host == to.host && key.port == to.port)
        });
    }

    #[reactor::boxed(?Send)]
    async fn client(&self, key: &Key) -> Result<Rc<Client>, ClientError> {
        let attempt = match self.0.by_key.borrow_mut().get_mut(key) {
            Some(Connection::Open {
                client,
                last_used,
                expires,
                ..
            }) if !client.is_lost() && expires.is_none_or(|at| now() < at) => {
                *last_used = now();
                return Ok(client.clone());
            }
            Some(Connection::Attempted { attempt, since }) if now() < *since + SHARED_ATTEMPT_MAX => {
                attempt.upgrade()
            }
            Some(_) | None => None,
        };
        attempt.unwrap_or_else(|| self.0.connect(key)).await
    }
}

impl Connections {
    /// Begins an attempt, which puts its connection into the pool.
    fn connect(self: &Rc<Self>, key: &Key) -> Shared<Attempt> {
        let (connections, of, since) = (Rc::downgrade(self), key.clone(), now());
        let connector = self.connector.clone();
        let attempt: Attempt = Box::pin(async move {
            let connected = connect(&of.endpoint(), of.purpose, &connector).await.map(Rc::new);
            let connections = connections.upgrade();
            match (&connected, connections) {
                (Ok(client), Some(connections)) => connections.keep(of, client),
                (Err(_), Some(connections)) => connections.end_attempt(&of, since),
                (_, None) => {}
            }
            connected
        });
        let attempt = attempt.shared();
        if let Some(attempt) = attempt.downgrade() {
            let attempt = Connection::Attempted { attempt, since };
            let _lost = self.by_key.borrow_mut().insert(key.clone(), attempt);
        }
        attempt
    }

    /// A later attempt, and its connection, stay.
    fn end_attempt(&self, key: &Key, began: Instant) {
        let mut connections = self.by_key.borrow_mut();
        if matches!(connections.get(key), Some(Connection::Attempted { since, .. }) if *since == began) {
            connections.remove(key);
        }
    }

    fn keep(self: &Rc<Self>, key: Key, client: &Rc<Client>) {
        let open = Connection::Open {
            client: client.clone(),
            opened: now(),
            last_used: now(),
            expires: None,
        };
        self.by_key.borrow_mut().insert(key.clone(), open);
        let closing = close(Rc::downgrade(self), key, Rc::downgrade(client), client.lost());
        reactor::spawn(closing).detach();
    }

    /// When a connection will have been idle for too long: now, if it is lost. `None` if it is not in the pool any more.
    fn idle_at(&self, key: &Key, client: &Weak<Client>) -> Option<Instant> {
        match self.by_key.borrow().get(key) {
            Some(Connection::Open {
                client: current,
                last_used,
                ..
            }) if Rc::as_ptr(current) == client.as_ptr() => match current.is_lost() {
                true => Some(now()),
                false => Some(*last_used + IDLE_MAX),
            },
            _ => None,
        }
    }

    /// Requests that are in flight on the connection go on.
    fn forget(&self, key: &Key, client: &Weak<Client>) {
        if self.idle_at(key, client).is_some() {
            let _closes_unless_used = self.by_key.borrow_mut().remove(key);
        }
    }
}

#[reactor::boxed(?Send)]
async fn connect(to: &Endpoint, purpose: Purpose, connector: &Connector) -> Result<Client, ClientError> {
    let connecting = async {
        let connected = connector.connect(to).await;
        connected.map_err(|error| ClientError::Connect {
            address: to.to_string(),
            kind: error.kind(),
        })
    };
    Client::begin(options(purpose), connecting).await
}

/// Takes a connection out of its pool when it is lost or idle.
async fn close(
    connections: Weak<Connections>,
    key: Key,
    client: Weak<Client>,
    lost: impl Future<Output = ()>,
) {
    let mut lost = pin!(lost);
    while let Some(connections) = connections.upgrade()
        && let Some(idle_at) = connections.idle_at(&key, &client)
    {
        let time_left = idle_at.saturating_since(now());
        if time_left.is_zero() {
            return connections.forget(&key, &client);
        }
        drop(connections);
        let _lost_or_late = reactor::timeout(time_left, lost.as_mut()).await;
    }
}

#[cfg(test)]
mod tests;
