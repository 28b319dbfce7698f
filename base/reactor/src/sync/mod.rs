//! Synchronisation between tasks of one reactor, and the lock of a mutex between threads.

mod budget;
mod mutex;
mod notify;

pub use budget::{Budget, Reservation};
pub use mutex::lock;
pub use notify::{Notified, Notify};
