//! The session with ZooKeeper. A task keeps it, and moves it from server to server. When it has ended, the next call starts another.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use config::Endpoint;
use tokio::sync::{broadcast, mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

use super::connection::{Call, Connection, Ended, PENDING_MAX, session_timeout};
use super::protocol::{Acl, Code, Request, SessionTicket};
use super::{SecretAccess, ZooKeeperConfig};
use crate::store::kv::transport::{RELOAD_INTERVAL, StoreCertificates};
use crate::store::kv::{CALL_MAX, KeepAlive, Lease, LeaseId, StoreError};

pub(super) struct Session {
    config: ZooKeeperConfig,
    /// As requested. The server keeps it between its `minSessionTimeout` and `maxSessionTimeout`.
    timeout_ms: i32,
    state: watch::Sender<State>,
    /// The paths that watches report.
    changes: broadcast::Sender<String>,
    /// Counts the connections, and so selects the server.
    turn: AtomicUsize,
    has_warned: AtomicBool,
}

struct State {
    phase: Phase,
    /// Why there is no connection.
    error: StoreError,
}

enum Phase {
    /// There is no session, and no task.
    Ended,
    /// The session has no id before its first connection.
    Connecting(Option<LeaseId>),
    Connected(Client),
}

/// Sends requests on one connection. The server executes them in order.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) lease: Lease,
    pub(super) acl: Acl,
    pub(super) secret_access: SecretAccess,
    calls: mpsc::Sender<Call>,
}

/// A request that waits for its reply.
pub(super) struct Sent(oneshot::Receiver<Result<Bytes, Code>>);

impl Session {
    pub(super) fn new(config: ZooKeeperConfig, timeout: Duration) -> Session {
        let state = State {
            phase: Phase::Ended,
            error: StoreError::Unavailable("no session in time".to_owned()),
        };
        Session {
            // Brokers begin with different servers.
            turn: AtomicUsize::new(reactor::random_u64() as usize),
            config,
            timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
            state: watch::Sender::new(state),
            changes: broadcast::Sender::new(CHANGES_MAX),
            has_warned: AtomicBool::new(false),
        }
    }

    /// Waits briefly for a connection. Runs on the thread of tokio.
    pub(super) async fn client(self: &Arc<Self>) -> Result<Client, StoreError> {
        self.state.send_if_modified(|state| {
            let has_ended = matches!(state.phase, Phase::Ended);
            if has_ended {
                state.phase = Phase::Connecting(None);
                tokio::spawn(Arc::clone(self).keep());
            }
            has_ended
        });
        let mut state = self.state.subscribe();
        let is_settled = |state: &State| !matches!(state.phase, Phase::Connecting(_));
        drop(timeout(CALL_MAX, state.wait_for(is_settled)).await);
        let state = self.state.borrow();
        match &state.phase {
            Phase::Connected(client) => Ok(client.clone()),
            Phase::Ended | Phase::Connecting(_) => Err(state.error.clone()),
        }
    }

    pub(super) fn changes(&self) -> broadcast::Receiver<String> {
        self.changes.subscribe()
    }

    pub(super) fn check(&self, lease: LeaseId) -> Result<KeepAlive, StoreError> {
        let state = self.state.borrow();
        match &state.phase {
            Phase::Connected(client) if client.lease.id == lease => Ok(KeepAlive::Alive),
            Phase::Connecting(id) if *id == Some(lease) => Err(state.error.clone()),
            Phase::Ended | Phase::Connecting(_) | Phase::Connected(_) => Ok(KeepAlive::Lost),
        }
    }

    /// Without a connection, the session expires by itself.
    pub(super) async fn close(&self, lease: LeaseId) {
        let client = match &self.state.borrow().phase {
            Phase::Connected(client) if client.lease.id == lease => client.clone(),
            Phase::Ended | Phase::Connecting(_) | Phase::Connected(_) => return,
        };
        let _ = client.call(Request::close_session()).await;
    }

    /// The task of one session.
    async fn keep(self: Arc<Self>) {
        let mut ticket = SessionTicket::request(self.timeout_ms);
        let mut heard = Instant::now();
        let mut failures: usize = 0;
        loop {
            let turn = self.turn.fetch_add(1, Ordering::Relaxed);
            let ended = match self.connect(turn, &ticket).await {
                Ok(mut connection) => {
                    let ended = self.serve(&mut connection, turn).await;
                    (ticket, heard, failures) = (connection.ticket, connection.heard, 0);
                    ended
                }
                Err(ended) => {
                    failures += 1;
                    ended
                }
            };
            let has_tried_all = failures > 0 && failures.is_multiple_of(self.config.endpoints.len().max(1));
            let is_over = match ended {
                Ended::SessionOver | Ended::Rejected(_) => true,
                _ if ticket.id == 0 => has_tried_all,
                // Servers that were restored from a backup never say that it has expired: they only reject its zxid.
                _ => has_tried_all && heard.elapsed() > session_timeout(&ticket) * 7 / 5,
            };
            let error = StoreError::from(ended);
            tracing::debug!(%error, is_over, "no connection to ZooKeeper");
            let phase = match is_over {
                true => Phase::Ended,
                false => Phase::Connecting((ticket.id != 0).then_some(LeaseId(ticket.id))),
            };
            self.state.send_replace(State { phase, error });
            if is_over {
                return;
            }
            if has_tried_all {
                sleep(ROUND_PAUSE).await;
            }
        }
    }

    async fn connect(&self, turn: usize, ticket: &SessionTicket) -> Result<Connection, Ended> {
        let Some(tls) = self.config.tls.as_deref() else {
            return Connection::open(&self.config, self.server(turn)?, None, ticket).await;
        };
        match self.connect_anew(tls, turn, ticket).await {
            Some(connection) => Ok(connection),
            None => Connection::open(&self.config, self.server(turn)?, Some(tls.used()), ticket).await,
        }
    }

    /// Connects with the changed certificates, if there are any and the server accepts them.
    async fn connect_anew(
        &self,
        tls: &dyn StoreCertificates,
        turn: usize,
        ticket: &SessionTicket,
    ) -> Option<Connection> {
        let changed = tls.changed()?;
        match Connection::open(&self.config, self.server(turn).ok()?, Some(changed), ticket).await {
            Ok(connection) => {
                tls.accept();
                return Some(connection);
            }
            Err(Ended::SessionOver) => tls.accept(),
            Err(Ended::Broken(why) | Ended::Rejected(why)) => tls.reject(&why),
            // This says nothing about the certificates.
            Err(Ended::Unreachable(_)) => {}
        }
        None
    }

    /// The server of this turn, and the round through all servers.
    fn server(&self, turn: usize) -> Result<(&Endpoint, usize), Ended> {
        let servers = &self.config.endpoints;
        let index = turn.checked_rem(servers.len());
        let index = index.ok_or_else(|| Ended::Rejected("no server is configured".to_owned()))?;
        Ok((&servers[index], turn / servers.len()))
    }

    async fn serve(&self, connection: &mut Connection, turn: usize) -> Ended {
        self.warn_of_differences(connection);
        let (calls, inbox) = mpsc::channel(PENDING_MAX);
        let client = Client {
            lease: Lease {
                id: LeaseId(connection.ticket.id),
                ttl: session_timeout(&connection.ticket),
            },
            acl: if self.config.protects_znodes {
                Acl::Creator
            } else {
                Acl::Anyone
            },
            secret_access: self.config.secret_access,
            calls,
        };
        self.state
            .send_modify(|state| state.phase = Phase::Connected(client));
        tokio::select! {
            ended = connection.serve(inbox, &self.changes) => ended,
            never = self.try_changed_certificates(turn) => never,
        }
    }

    /// Tries them in a session of their own, so that an operator learns of a mistake while the old connection still works.
    async fn try_changed_certificates(&self, turn: usize) -> Ended {
        let Some(tls) = self.config.tls.as_deref() else {
            return std::future::pending().await;
        };
        loop {
            sleep(RELOAD_INTERVAL).await;
            let ticket = SessionTicket::request(self.timeout_ms);
            if let Some(mut connection) = self.connect_anew(tls, turn, &ticket).await {
                let _expires_otherwise = connection.ask(&Request::close_session()).await;
            }
        }
    }

    fn warn_of_differences(&self, connection: &Connection) {
        if self.has_warned.swap(true, Ordering::Relaxed) {
            return;
        }
        if connection.ticket.timeout_ms != self.timeout_ms {
            tracing::warn!(
                configured_ms = self.timeout_ms,
                granted_ms = connection.ticket.timeout_ms,
                "ZooKeeper's limits for a session timeout override ringlog.store.lease.ms"
            );
        }
        if connection.lacks_sasl {
            tracing::warn!(
                "ZooKeeper has no SASL, or rejects the password: the section Client of the JAAS file has no effect"
            );
        }
    }
}

impl Client {
    /// Queues a request, so that several can be on the wire.
    pub(super) async fn send(&self, request: Request) -> Sent {
        let (reply, sent) = oneshot::channel();
        // After the connection's end, this drops `reply`.
        let _ = self.calls.send(Call { request, reply }).await;
        Sent(sent)
    }

    pub(super) async fn call(&self, request: Request) -> Result<Result<Bytes, Code>, StoreError> {
        self.send(request).await.reply().await
    }

    /// Waits for the end of the connection.
    pub(super) async fn closed(&self) {
        self.calls.closed().await;
    }
}

impl Sent {
    /// After the outer error, the request may have been executed.
    pub(super) async fn reply(self) -> Result<Result<Bytes, Code>, StoreError> {
        self.0.await.map_err(|_| connection_lost())
    }
}

pub(super) fn connection_lost() -> StoreError {
    StoreError::Unavailable("the connection was lost".to_owned())
}

impl From<Ended> for StoreError {
    fn from(ended: Ended) -> StoreError {
        match ended {
            Ended::Unreachable(why) | Ended::Broken(why) => StoreError::Unavailable(why),
            Ended::Rejected(why) => StoreError::Refused(why),
            Ended::SessionOver => StoreError::Unavailable("the session has ended".to_owned()),
        }
    }
}

/// Pause after no server has accepted a connection. An election among them takes about as long.
const ROUND_PAUSE: Duration = Duration::from_millis(200);
/// Notifications that wait for a watch. If it misses some, it reports a change.
const CHANGES_MAX: usize = 64;
