//! The connection to etcd, always to one member at a time.
//!
//! The client's own load balancing over all members is not used: it keeps calling a member that is stopped,
//! or that has lost its majority. Here the first call without an answer moves all calls to the next member.

use std::error::Error as StdError;
use std::fmt;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use etcd_client::{Client, ConnectOptions, Error, KvClient, LeaseClient, WatchClient};
use tokio::time::Instant;

use super::{EtcdConfig, channel};
use crate::store::kv::transport::{ClientConfig, ConnectError, RELOAD_INTERVAL};
use crate::store::kv::{CALL_MAX, StoreError};

/// gRPC's status codes.
pub(super) const INVALID_ARGUMENT: i32 = 3;
pub(super) const NOT_FOUND: i32 = 5;
pub(super) const PERMISSION_DENIED: i32 = 7;
pub(super) const RESOURCE_EXHAUSTED: i32 = 8;
pub(super) const FAILED_PRECONDITION: i32 = 9;
pub(super) const OUT_OF_RANGE: i32 = 11;
pub(super) const UNAUTHENTICATED: i32 = 16;

/// Enough for a range of entries of up to a megabyte each; tonic's default is 4 MiB.
const MESSAGE_BYTES_MAX: usize = 64 << 20;

pub(super) struct Connection {
    config: EtcdConfig,
    state: Mutex<State>,
    /// Only one caller connects at a time; the others use its connection.
    connecting: tokio::sync::Mutex<()>,
}

struct State {
    client: Option<Client>,
    /// Counts the changes of member, and so selects the endpoint.
    turn: usize,
    /// When the files of the certificates were last due.
    looked: Instant,
}

/// Why a call has failed.
#[derive(Debug)]
pub(super) enum Failure {
    Etcd(Error),
    /// etcd does not know this connection's user, and has done nothing: users were enabled or changed. The
    /// next connection authenticates again.
    Unknown(Error),
    Timeout(Duration),
}

impl Failure {
    pub(super) fn code(&self) -> Option<i32> {
        match self {
            Failure::Etcd(Error::GRpcStatus(status)) => Some(i32::from(status.code())),
            Failure::Etcd(_) | Failure::Unknown(_) | Failure::Timeout(_) => None,
        }
    }

    /// Whether no member was reached at all.
    fn is_of_network(&self) -> bool {
        let is_of_tcp = |cause: &(dyn StdError + 'static)| {
            matches!(
                cause.downcast_ref::<ConnectError>(),
                Some(ConnectError::Unreachable(..))
            )
        };
        matches!(self, Failure::Timeout(_)) || self.causes().any(is_of_tcp)
    }

    /// Whether etcd requires the client to authenticate again.
    fn is_of_user(&self) -> bool {
        let Failure::Etcd(Error::GRpcStatus(status)) = self else {
            return false;
        };
        let says = |text| status.message().contains(text);
        match i32::from(status.code()) {
            UNAUTHENTICATED => true,
            INVALID_ARGUMENT => says("user name is empty") || says("revision of auth store is old"),
            // authentication was disabled: the client could not get a new token
            FAILED_PRECONDITION => says("authentication is not enabled"),
            _ => false,
        }
    }

    /// Whether another member would give the same answer. A failed precondition is the state of one member: it may be a learner.
    fn is_final(&self) -> bool {
        match self {
            Failure::Etcd(Error::GRpcStatus(_)) => matches!(
                self.code(),
                Some(
                    INVALID_ARGUMENT
                        | NOT_FOUND
                        | PERMISSION_DENIED
                        | RESOURCE_EXHAUSTED
                        | OUT_OF_RANGE
                        | UNAUTHENTICATED
                )
            ),
            Failure::Etcd(error) => matches!(
                error,
                Error::InvalidArgs(_) | Error::InvalidUri(_) | Error::LeaseKeepAliveError(_)
            ),
            Failure::Unknown(_) | Failure::Timeout(_) => false,
        }
    }

    /// The reason of a failed connection is only in the causes.
    fn causes(&self) -> impl Iterator<Item = &(dyn StdError + 'static)> {
        let first = match self {
            Failure::Etcd(Error::GRpcStatus(status)) => status.source(),
            Failure::Etcd(Error::TransportError(error)) => error.source(),
            Failure::Etcd(_) | Failure::Unknown(_) | Failure::Timeout(_) => None,
        };
        std::iter::successors(first, |&cause| cause.source())
    }
}

/// Shows the deepest cause: the layers above it only say "transport error".
impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(cause) = self.causes().last() {
            return write!(f, "{cause}");
        }
        match self {
            Failure::Etcd(Error::GRpcStatus(status)) | Failure::Unknown(Error::GRpcStatus(status)) => {
                f.write_str(status.message())
            }
            Failure::Etcd(error) | Failure::Unknown(error) => error.fmt(f),
            Failure::Timeout(within) => write!(f, "no answer within {} ms", within.as_millis()),
        }
    }
}

impl From<Failure> for StoreError {
    fn from(failure: Failure) -> Self {
        if failure.is_final() && failure.code() != Some(RESOURCE_EXHAUSTED) {
            StoreError::Refused(failure.to_string())
        } else {
            StoreError::Unavailable(failure.to_string())
        }
    }
}

impl Connection {
    pub(super) fn new(config: EtcdConfig) -> Connection {
        Connection {
            config,
            state: Mutex::new(State {
                client: None,
                turn: 0,
                looked: Instant::now(),
            }),
            connecting: tokio::sync::Mutex::new(()),
        }
    }

    pub(super) fn kv(client: &Client) -> KvClient {
        client.kv_client().max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    pub(super) fn lease(client: &Client) -> LeaseClient {
        client.lease_client()
    }

    pub(super) fn watch(client: &Client) -> WatchClient {
        client.watch_client().max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Calls the current member. Does not use the client's own timeout, which would also end streams.
    pub(super) async fn call<C, T>(
        &self,
        within: Duration,
        part: impl FnOnce(&Client) -> C,
        call: impl AsyncFnOnce(C) -> Result<T, Error>,
    ) -> Result<T, Failure> {
        self.look_at_certificates().await;
        let (client, turn) = self.client().await?;
        let failure = match tokio::time::timeout(within, call(part(&client))).await {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(error)) => Failure::Etcd(error),
            Err(_) => Failure::Timeout(within),
        };
        let is_of_user = failure.is_of_user();
        if is_of_user || !failure.is_final() {
            self.move_on(turn);
        }
        Err(match failure {
            Failure::Etcd(error) if is_of_user && self.config.user.is_some() => Failure::Unknown(error),
            other => other,
        })
    }

    /// Switches to new certificates while the old connection still works. Calls in progress stay on the old
    /// connection.
    async fn look_at_certificates(&self) {
        if self.config.tls.is_none() || self.lock().looked.elapsed() < RELOAD_INTERVAL {
            return;
        }
        let Ok(_only) = self.connecting.try_lock() else {
            return;
        };
        self.lock().looked = Instant::now();
        let turn = self.lock().turn;
        if let Some(client) = self.connect_anew(turn).await {
            let mut state = self.lock();
            if state.turn == turn {
                // a new client for the same member
                state.turn = turn.wrapping_add(self.config.endpoints.len());
                state.client = Some(client);
            }
        }
    }

    /// Connects with the changed certificates, if there are any and etcd accepts them.
    async fn connect_anew(&self, turn: usize) -> Option<Client> {
        let certificates = self.config.tls.as_ref()?;
        let changed = certificates.changed()?;
        let connecting = async {
            let client = self.connect(turn, Some(&*changed)).await?;
            // In TLS 1.3, a rejection follows the handshake. Any answer from etcd itself proves that the connection works.
            match client.maintenance_client().status().await {
                Err(error) if !is_said_by_etcd(&error) => Err(Failure::Etcd(error)),
                _ => Ok(client),
            }
        };
        let failure = match tokio::time::timeout(CALL_MAX, connecting).await {
            Ok(Ok(client)) => {
                certificates.accept();
                return Some(client);
            }
            Ok(Err(failure)) => failure,
            Err(_) => Failure::Timeout(CALL_MAX),
        };
        // An unavailable store says nothing about the certificates. They will be tried again.
        if !failure.is_of_network() {
            certificates.reject(&failure.to_string());
        }
        None
    }

    /// Sends further calls to the next member, unless another caller has already switched since `turn`.
    pub(super) fn move_on(&self, turn: usize) {
        let mut state = self.lock();
        if state.turn == turn {
            state.turn = turn.wrapping_add(1);
            state.client = None;
        }
    }

    pub(super) async fn client(&self) -> Result<(Client, usize), Failure> {
        if let Some(known) = self.known() {
            return Ok(known);
        }
        let _only = self.connecting.lock().await;
        if let Some(known) = self.known() {
            return Ok(known);
        }
        let turn = self.lock().turn;
        let connecting = async {
            if let Some(client) = self.connect_anew(turn).await {
                return Ok(client);
            }
            let used = self.config.tls.as_ref().map(|tls| tls.used());
            match tokio::time::timeout(CALL_MAX, self.connect(turn, used.as_deref())).await {
                Ok(connected) => connected,
                Err(_) => Err(Failure::Timeout(CALL_MAX)),
            }
        };
        match connecting.await {
            Ok(client) => {
                let mut state = self.lock();
                state.client = Some(client.clone());
                Ok((client, state.turn))
            }
            Err(failure) => {
                self.move_on(turn);
                Err(failure)
            }
        }
    }

    /// Connects to the current member, and authenticates.
    async fn connect(&self, turn: usize, tls: Option<&ClientConfig>) -> Result<Client, Failure> {
        let endpoints = &self.config.endpoints;
        let Some(endpoint) = endpoints.get(turn % endpoints.len().max(1)) else {
            return Err(Failure::Etcd(Error::InvalidArgs("no endpoint".to_owned())));
        };
        let channel = channel::open(endpoint, turn / endpoints.len(), tls).await;
        let channel = channel.map_err(Failure::Etcd)?;
        let options = ConnectOptions::new().with_require_leader(true);
        if let Some((name, password)) = &self.config.user {
            let known = options
                .clone()
                .with_user(name, password)
                .with_auto_token_refresh(true);
            match Client::from_channel(channel.clone(), Some(known)).await {
                // Users are disabled. Once they are enabled, a call fails, and the next connection authenticates
                // here.
                Err(Error::GRpcStatus(status))
                    if status.message().contains("authentication is not enabled") => {}
                other => return other.map_err(Failure::Etcd),
            }
        }
        Client::from_channel(channel, Some(options))
            .await
            .map_err(Failure::Etcd)
    }

    fn known(&self) -> Option<(Client, usize)> {
        let state = self.lock();
        Some((state.client.clone()?, state.turn))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // why: the lock's holders cannot panic
        self.state.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
}

/// etcd's own errors begin with its name; transport errors do not.
fn is_said_by_etcd(error: &Error) -> bool {
    matches!(error, Error::GRpcStatus(status) if status.message().starts_with("etcdserver"))
}
