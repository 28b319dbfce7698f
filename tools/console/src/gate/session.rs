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
    /// Requests that are being answered, with their streams.
    pub request_count: Cell<usize>,
    pub used: Cell<Instant>,
    began: Instant,
    cluster: RefCell<Option<Rc<Cluster>>>,
    has_ended: Cell<bool>,
    ending: Notify,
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
            request_count: Cell::new(0),
            used: Cell::new(now),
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
        if self.idle() >= CONNECTIONS_IDLE_MAX {
            self.cluster.take();
        }
    }

    pub fn is_over(&self, settings: &ConsoleSettings) -> bool {
        let is_too_old =
            self.cookie.is_some() && reactor::now().saturating_since(self.began) >= settings.session_max;
        self.has_ended.get() || is_too_old || self.idle() >= settings.session_idle
    }

    fn idle(&self) -> Duration {
        match self.request_count.get() {
            0 => reactor::now().saturating_since(self.used.get()),
            _ => Duration::ZERO,
        }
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
