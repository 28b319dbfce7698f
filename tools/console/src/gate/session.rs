//! The state that lasts between the requests of one user at one address: the connections, and the pages' memory.

use std::cell::{Cell, RefCell};
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use client::{AskError, Cluster};
use config::ConsoleSettings;
use net::actor::Actor;
use reactor::Instant;
use reactor::sync::Notify;
use types::Principal;

use super::{Account, Broker, connections};
use crate::memory::Memory;

/// Connections count against the limits of other brokers, so a session without requests gives them up.
const CONNECTIONS_IDLE_MAX: Duration = Duration::from_secs(60);

pub struct Session {
    /// `None`: the cluster has no authentication.
    pub user: Option<String>,
    pub address: SocketAddr,
    /// `None`: each request says by itself who the user is.
    pub cookie: Option<Cookie>,
    pub memory: Rc<Memory>,
    pub requests: Requests,
    /// Without those that an open page sends by itself.
    pub user_requests: Requests,
    began: Instant,
    cluster: RefCell<Option<Rc<Cluster>>>,
    has_ended: Cell<bool>,
    ending: Notify,
}

/// Counts running requests, with their streams, and knows when the last one ended.
pub struct Requests {
    running_count: Cell<usize>,
    ended: Cell<Instant>,
}

/// A login with the form.
pub struct Cookie {
    pub secret: String,
    pub account: Account,
}

/// Limits apply to a user. Without authentication, an address stands for one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner<'a> {
    User(&'a str),
    Address(IpAddr),
}

impl Session {
    pub fn new(user: Option<String>, address: SocketAddr, cookie: Option<Cookie>) -> Session {
        let now = reactor::now();
        Session {
            user,
            address,
            cookie,
            memory: Rc::default(),
            requests: Requests::none_since(now),
            user_requests: Requests::none_since(now),
            began: now,
            cluster: RefCell::default(),
            has_ended: Cell::new(false),
            ending: Notify::new(),
        }
    }

    pub fn owner(&self) -> Owner<'_> {
        let user = self.user.as_deref();
        user.map_or(Owner::Address(self.address.ip()), Owner::User)
    }

    pub async fn cluster(&self, broker: &Arc<dyn Broker>) -> Result<Rc<Cluster>, AskError> {
        if let Some(cluster) = &*self.cluster.borrow() {
            return Ok(cluster.clone());
        }
        let anonymous = || Principal::anonymous().name().to_owned();
        let actor = Actor {
            user: self.user.clone().unwrap_or_else(anonymous),
            peer: self.address,
        };
        let connected = Rc::new(connections::connect(broker.clone(), actor).await?);
        // Another request may have connected meanwhile.
        Ok(self.cluster.borrow_mut().get_or_insert(connected).clone())
    }

    pub fn release_idle_connections(&self) {
        if self.requests.idle() >= CONNECTIONS_IDLE_MAX {
            self.cluster.take();
        }
    }

    pub fn is_over(&self, settings: &ConsoleSettings) -> bool {
        let has_expired = match self.cookie {
            Some(_) => {
                self.user_requests.idle() >= settings.session_idle
                    || reactor::now().saturating_since(self.began) >= settings.session_max
            }
            // No login ends with it: the next request would begin a new session.
            None => self.requests.idle() >= settings.session_idle,
        };
        self.has_ended.get() || has_expired
    }

    /// Ends the session and its running requests.
    pub fn end(&self) {
        self.has_ended.set(true);
        self.cluster.take();
        self.ending.notify_waiters();
    }

    pub async fn ended(&self) {
        while !self.has_ended.get() {
            self.ending.notified().await;
        }
    }
}

impl Requests {
    fn none_since(now: Instant) -> Requests {
        Requests {
            running_count: Cell::new(0),
            ended: Cell::new(now),
        }
    }

    pub fn begin(&self) {
        self.running_count.update(|count| count + 1);
    }

    pub fn end(&self) {
        self.running_count.update(|count| count - 1);
        self.ended.set(reactor::now());
    }

    pub fn running_count(&self) -> usize {
        self.running_count.get()
    }

    /// Orders from the longest unused to those with a running request.
    pub fn recency(&self) -> (bool, Instant) {
        (self.running_count() > 0, self.ended.get())
    }

    pub fn idle(&self) -> Duration {
        match self.running_count() {
            0 => reactor::now().saturating_since(self.ended.get()),
            _ => Duration::ZERO,
        }
    }
}
