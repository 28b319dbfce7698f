//! How many connections are served. Further ones wait in the listener's backlog.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;

use net::listener::machine_of;
use node::machine::http_limits::HttpLimits;
use reactor::Instant;
use reactor::sync::{Budget, Reservation};

pub(super) struct ConnectionSlots {
    short: Budget,
    /// When all slots for short connections were last taken.
    crowded_at: Cell<Option<Instant>>,
    pub limits: HttpLimits,
    kept: Budget,
    kept_by_address: RefCell<BTreeMap<IpAddr, usize>>,
}

/// The slot of a kept connection.
pub(super) struct Kept {
    slots: Rc<ConnectionSlots>,
    address: IpAddr,
    _slot: Reservation,
}

impl ConnectionSlots {
    pub fn new(limits: HttpLimits) -> Rc<ConnectionSlots> {
        Rc::new(ConnectionSlots {
            short: Budget::new(limits.short),
            crowded_at: Cell::new(None),
            limits,
            kept: Budget::new(limits.kept),
            kept_by_address: RefCell::default(),
        })
    }

    pub async fn short(&self) -> Reservation {
        if self.short.available() == 0 {
            self.crowded_at.set(Some(reactor::now()));
        }
        self.short.reserve(1).await
    }

    pub fn was_crowded_since(&self, since: Instant) -> bool {
        self.crowded_at.get().is_some_and(|at| at >= since)
    }

    /// `None`: all slots are taken, or all of this address.
    pub fn kept(self: &Rc<ConnectionSlots>, address: IpAddr) -> Option<Kept> {
        let address = machine_of(address);
        if self.kept_by(address) >= self.limits.kept_per_address {
            return None;
        }
        let slot = self.kept.try_reserve(1)?;
        *self.kept_by_address.borrow_mut().entry(address).or_default() += 1;
        Some(Kept {
            slots: self.clone(),
            address,
            _slot: slot,
        })
    }

    fn kept_by(&self, address: IpAddr) -> usize {
        self.kept_by_address
            .borrow()
            .get(&address)
            .map_or(0, |count| *count)
    }
}

impl Kept {
    /// Whether the connection may wait for another request. Idle connections must never fill the slots.
    pub fn may_idle(&self) -> bool {
        let limits = self.slots.limits;
        limits.kept - self.slots.kept.available() <= limits.kept / 2
            && self.slots.kept_by(self.address) <= limits.kept_per_address / 3
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        let left = self.slots.kept_by(self.address).saturating_sub(1);
        let mut counts = self.slots.kept_by_address.borrow_mut();
        match left {
            0 => counts.remove(&self.address),
            left => counts.insert(self.address, left),
        };
    }
}
