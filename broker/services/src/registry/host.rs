//! The state that the tasks of the registry's thread share.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use config::MirrorTopic;
use node::{Caller, Node, RegistryHandle};
use reactor::Instant;
use reactor::sync::{Budget, Notify, Reservation};
use registry::{Outcome, Request, Route, Server};
use types::Backoff;

use super::access::Acls;
use super::catch_up::Probes;
use super::copy::LogCopy;
use super::error::RegistryError;
use super::link::Link;
use super::shards::Shards;

/// Memory of the requests that wait for the leader or for their turn. Further ones get 503. A read of a known id waits for nothing.
const WAITING_BYTES: usize = 64 << 20;
/// Charged for each waiting request, beside its own bytes. It may keep an answer of this size.
pub const WAITER_BYTES: usize = 32 << 10;

/// A request outlasts the session of a dead leader by this time. A guess: an election of the controller, and then one of the leader.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(9);
/// Commands wait 30 s for an answer, and most serializers a minute.
const TIMEOUT_MAX: Duration = Duration::from_secs(20);
/// Pause between the attempts of a request.
const BACKOFF: Backoff = Backoff::from_millis(5, 200);

pub struct Host {
    pub node: Arc<Node>,
    pub handle: RegistryHandle,
    pub shards: Shards,
    pub copy: RefCell<LogCopy>,
    /// Why the last attempt to feed the copy failed.
    pub follow_error: RefCell<Option<RegistryError>>,
    /// Notified when the copy or the image has changed.
    pub changed: Notify,
    pub probes: Probes,
    /// Held for one write at a time, from its decision to its replay, or while it is forwarded.
    pub write_turn: Budget,
    pub write_link: Link,
    /// The mark of the topic when it last existed, if it was a read-only mirror then.
    pub last_mark: RefCell<Option<MirrorTopic>>,
    commit: &'static str,
    slow_turn: Budget,
    waiting: Budget,
}

impl Host {
    pub fn new(node: Arc<Node>, commit: &'static str, handle: RegistryHandle, shards: Shards) -> Host {
        Host {
            node,
            handle,
            shards,
            copy: RefCell::default(),
            follow_error: RefCell::default(),
            changed: Notify::new(),
            probes: Probes::default(),
            write_turn: Budget::new(1),
            write_link: Link::default(),
            last_mark: RefCell::default(),
            commit,
            slow_turn: Budget::new(1),
            waiting: Budget::new(WAITING_BYTES),
        }
    }

    /// Room for a request that must wait. Its body counts twice: the route has a parsed copy.
    pub fn reserve_room(&self, request: &Request) -> Result<Reservation, RegistryError> {
        let bytes = WAITER_BYTES + 2 * (request.target.len() + request.body.len());
        self.waiting.try_reserve(bytes).ok_or(RegistryError::Busy)
    }

    /// Waits for the turn of a route that parses schemas. Reads by id pass between two such routes.
    pub async fn turn_of(&self, route: &Route) -> Option<Reservation> {
        if !route.may_be_slow() {
            return None;
        }
        let turn = self.slow_turn.reserve(1).await;
        reactor::yield_turn().await;
        Some(turn)
    }

    /// Answers from the copy as it is now.
    pub fn decide(&self, route: &Route, caller: &Caller) -> Outcome {
        let server = Server {
            cluster_id: &self.node.cluster_id,
            version: env!("CARGO_PKG_VERSION"),
            commit: self.commit,
        };
        let acls = Acls::of(self, caller);
        self.copy.borrow().state().answer(route, &acls, &server)
    }

    /// How long a request may wait for a leader.
    pub fn leader_timeout(&self) -> Duration {
        let session = Duration::from_millis(self.node.config.cluster.session_timeout_ms);
        (session + ELECTION_TIMEOUT).min(TIMEOUT_MAX)
    }

    /// When a request that begins now gives up.
    pub fn deadline(&self) -> Instant {
        reactor::now() + self.leader_timeout()
    }

    /// Repeats `attempt` while its error may pass. The deadline also cancels an attempt.
    pub async fn persist<T>(
        &self,
        deadline: Instant,
        mut attempt: impl AsyncFnMut() -> Result<T, RegistryError>,
    ) -> Result<T, RegistryError> {
        let (mut backoff, mut last) = (BACKOFF, RegistryError::TimedOut);
        loop {
            let left = deadline.saturating_since(reactor::now());
            if left.is_zero() {
                return Err(last);
            }
            match reactor::timeout(left, attempt()).await {
                Ok(Err(error)) if error.may_pass() => last = error,
                Ok(result) => return result,
                Err(_) => return Err(last),
            }
            let _changed_or_late = reactor::timeout(backoff.next_delay(), self.changed.notified()).await;
        }
    }

    /// Waits for a condition on the copy or the image. Returns whether it holds.
    pub async fn wait_until(&self, timeout: Duration, holds: impl Fn() -> bool) -> bool {
        let waiting = async {
            while !holds() {
                self.changed.notified().await;
            }
        };
        reactor::timeout(timeout, waiting).await.is_ok() || holds()
    }
}
