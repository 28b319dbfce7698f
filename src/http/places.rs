//! How many connections are served. Further ones wait in the listener's backlog.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;

use net::listener::machine_of;
use reactor::Instant;
use reactor::sync::{Budget, Reservation};

/// Connections that wait for their first request, or get one short answer.
const SHORT_MAX: usize = 64;
/// A guess: forty browsers with six connections each.
const KEPT_MAX: usize = 256;
/// All users behind one proxy share these.
const KEPT_PER_ADDRESS_MAX: usize = 96;
/// Beyond these numbers a connection closes after its response, so that idle ones never fill the places.
const IDLE_MAX: usize = KEPT_MAX / 2;
const IDLE_PER_ADDRESS_MAX: usize = KEPT_PER_ADDRESS_MAX / 3;

pub(super) struct Places {
    short: Budget,
    /// When all short places were last taken.
    crowded_at: Cell<Option<Instant>>,
    kept: Budget,
    kept_by_address: RefCell<BTreeMap<IpAddr, usize>>,
}

/// The place of a kept connection.
pub(super) struct Kept {
    places: Rc<Places>,
    address: IpAddr,
    _place: Reservation,
}

impl Places {
    pub fn new() -> Rc<Places> {
        Rc::new(Places {
            short: Budget::new(SHORT_MAX),
            crowded_at: Cell::new(None),
            kept: Budget::new(KEPT_MAX),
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

    /// `None`: all places are taken, or all of this address.
    pub fn kept(self: &Rc<Places>, address: IpAddr) -> Option<Kept> {
        let address = machine_of(address);
        if self.kept_by(address) >= KEPT_PER_ADDRESS_MAX {
            return None;
        }
        let place = self.kept.try_reserve(1)?;
        *self.kept_by_address.borrow_mut().entry(address).or_default() += 1;
        Some(Kept {
            places: self.clone(),
            address,
            _place: place,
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
    /// Whether the connection may wait for another request.
    pub fn may_idle(&self) -> bool {
        KEPT_MAX - self.places.kept.available() <= IDLE_MAX
            && self.places.kept_by(self.address) <= IDLE_PER_ADDRESS_MAX
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        let left = self.places.kept_by(self.address).saturating_sub(1);
        let mut counts = self.places.kept_by_address.borrow_mut();
        match left {
            0 => counts.remove(&self.address),
            left => counts.insert(self.address, left),
        };
    }
}
