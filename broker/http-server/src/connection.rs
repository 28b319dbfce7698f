//! One client's connection: who it is, which connection slot it has, and how long it may take.

use std::cell::{Cell, OnceCell, RefCell};
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use net::http::is_localhost;
use net::tls::CertificateDer;
use net::transport::Transport;
use reactor::Instant;
use reactor::sync::Reservation;
use types::Principal;

use super::slots::{ConnectionSlots, Kept};

/// For a short connection, from the accept to the last byte.
const SHORT_TIMEOUT: Duration = Duration::from_secs(5);
/// A kept connection waits this long for the whole head of its next request.
const IDLE_MAX: Duration = Duration::from_secs(30);

pub struct Connection {
    pub peer: SocketAddr,
    transport: OnceCell<Transport>,
    slots: Rc<ConnectionSlots>,
    slot: RefCell<ConnectionSlot>,
    accepted: Instant,
    /// `None` while a kept request is answered: its service bounds the time.
    deadline: Cell<Option<Instant>>,
    latest: Cell<Latest>,
}

enum ConnectionSlot {
    Short { _slot: Reservation },
    Kept(Kept),
}

/// The kind of the latest request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Latest {
    None,
    Short,
    Kept,
}

impl Connection {
    pub(super) fn new(peer: SocketAddr, slots: Rc<ConnectionSlots>, slot: Reservation) -> Rc<Connection> {
        let accepted = reactor::now();
        Rc::new(Connection {
            peer: SocketAddr::new(peer.ip().to_canonical(), peer.port()),
            transport: OnceCell::new(),
            slots,
            slot: RefCell::new(ConnectionSlot::Short { _slot: slot }),
            accepted,
            deadline: Cell::new(Some(accepted + SHORT_TIMEOUT)),
            latest: Cell::new(Latest::None),
        })
    }

    /// The owner of the client's certificate, by the rules of this port.
    pub fn principal(&self) -> Principal {
        let transport = self.transport.get();
        transport.map_or_else(Principal::anonymous, Transport::principal)
    }

    pub fn certificates(&self) -> Vec<CertificateDer<'static>> {
        let transport = self.transport.get();
        transport.map(Transport::peer_certificates).unwrap_or_default()
    }

    pub fn is_encrypted(&self) -> bool {
        self.transport.get().is_some_and(Transport::is_encrypted)
    }

    /// Whether the network can read the connection: it has no TLS, and comes from another machine.
    pub fn is_overheard(&self) -> bool {
        !self.is_encrypted() && !is_localhost(self.peer.ip())
    }

    /// Lifts the deadline of the current request, and allows further ones. Call it before the service returns its future.
    /// False if there is no free slot: the request stays a short one.
    pub fn keep(&self) -> bool {
        let mut slot = self.slot.borrow_mut();
        if let ConnectionSlot::Short { .. } = *slot {
            let Some(kept) = self.slots.kept(self.peer.ip()) else {
                return false;
            };
            *slot = ConnectionSlot::Kept(kept);
        }
        self.latest.set(Latest::Kept);
        self.deadline.set(None);
        true
    }

    pub(super) fn established(&self, transport: &Transport) {
        self.transport.get_or_init(|| transport.clone());
    }

    pub(super) fn begin_request(&self) {
        if self.latest.replace(Latest::Short) != Latest::None {
            self.deadline.set(Some(reactor::now() + SHORT_TIMEOUT));
        }
    }

    pub(super) fn is_short_request(&self) -> bool {
        self.latest.get() == Latest::Short
    }

    /// Whether another request may follow the current one.
    pub(super) fn stays_open(&self) -> bool {
        self.latest.get() == Latest::Kept
            && matches!(&*self.slot.borrow(), ConnectionSlot::Kept(kept) if kept.may_idle())
    }

    pub(super) fn end_response(&self) {
        if self.latest.get() == Latest::Kept {
            self.deadline.set(Some(reactor::now() + IDLE_MAX));
        }
    }

    /// A slow client may still read a response that hyper has taken long ago.
    pub(super) fn has_sent(&self) {
        if self.deadline.get().is_some() {
            self.end_response();
        }
    }

    /// Returns when the connection must be closed.
    pub(super) async fn overdue(&self) {
        loop {
            // No new deadline is nearer than the pause, so none is missed.
            let pause = match self.latest.get() {
                Latest::None => self.slots.limits.crowded_timeout.min(SHORT_TIMEOUT),
                Latest::Short | Latest::Kept => SHORT_TIMEOUT,
            };
            let next = reactor::now() + pause;
            reactor::sleep_until(self.deadline.get().map_or(next, |deadline| deadline.min(next))).await;
            let is_in_the_way =
                self.latest.get() == Latest::None && self.slots.was_crowded_since(self.accepted);
            if is_in_the_way || self.deadline.get().is_some_and(|at| at <= reactor::now()) {
                return;
            }
        }
    }
}
