//! The quotas of clients on one shard: what they have used, and who is throttled. [`metadata::client_quota`] has
//! the rules.

pub mod delivery;
mod ledger;
mod throttled;
mod work;

use std::cell::{Cell, RefCell};

use metadata::client_quota::{ClientQuotas, QuotaKey};

pub use ledger::{Account, Ledger};
pub use throttled::{Delays, ThrottledEntities};
pub use work::Work;

/// Quotas of users and client ids, as one shard knows them.
#[derive(Debug, Default)]
pub struct Quotas {
    /// By [`QuotaKey`]: whether any quota is set. Requests pay for nothing else while there is none.
    limited: Cell<[bool; QuotaKey::ALL.len()]>,
    pub ledger: RefCell<Ledger>,
    pub throttled: ThrottledEntities,
    /// The request whose handler is being polled, if its work is measured.
    working: RefCell<Option<Work>>,
}

impl Quotas {
    /// Applies the quotas of a new cluster image.
    pub fn apply(&self, quotas: &ClientQuotas) {
        self.limited.set(QuotaKey::ALL.map(|key| quotas.limits(key)));
    }

    /// Whether any client has a quota for `key`.
    pub fn limits(&self, key: QuotaKey) -> bool {
        self.limited.get()[key as usize]
    }

    /// The request whose handler is being polled, if its work is measured.
    pub fn working(&self) -> Option<Work> {
        self.working.borrow().clone()
    }
}
