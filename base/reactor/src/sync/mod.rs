//! Synchronisation between tasks of one reactor, and between threads.

mod budget;
mod mutex;
mod notify;
mod shared;

pub use budget::{Budget, Reservation};
pub use mutex::lock;
pub use notify::{Notified, Notify};
pub use shared::{ExpiringFlag, OwnCacheLine};
