//! Limits how many passwords are checked at once. With the delay after a failure, this limits guesses.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::{Rc, Weak};

use reactor::sync::{Budget, Reservation};

use crate::listener::machine_of;

const CHECKS_MAX: usize = 64;
const CHECKS_PER_MACHINE_MAX: usize = 4;

pub struct Checks {
    all: Budget,
    /// Only machines that have a check running or waiting.
    by_machine: RefCell<BTreeMap<IpAddr, Weak<Budget>>>,
}

/// The right to check one password.
pub struct CheckPermit {
    _machine: Rc<Budget>,
    _shares: [Reservation; 2],
}

impl Default for Checks {
    fn default() -> Checks {
        Checks {
            all: Budget::new(CHECKS_MAX),
            by_machine: RefCell::default(),
        }
    }
}

impl Checks {
    pub async fn permit(&self, address: IpAddr) -> CheckPermit {
        let machine = self.of(machine_of(address));
        let shares = [machine.reserve(1).await, self.all.reserve(1).await];
        CheckPermit {
            _machine: machine,
            _shares: shares,
        }
    }

    fn of(&self, machine: IpAddr) -> Rc<Budget> {
        let mut all = self.by_machine.borrow_mut();
        all.retain(|_, permits| permits.strong_count() > 0);
        all.get(&machine).and_then(Weak::upgrade).unwrap_or_else(|| {
            let permits = Rc::new(Budget::new(CHECKS_PER_MACHINE_MAX));
            all.insert(machine, Rc::downgrade(&permits));
            permits
        })
    }
}
