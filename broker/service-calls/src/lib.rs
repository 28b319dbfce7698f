//! The mailboxes through which handlers reach the mirrors and the balancer. Both sides depend on this crate, and not on each other.

mod calls;
mod handle;

pub use calls::{BalanceCall, BalanceHandle, MirrorCall, MirrorHandle};
pub use handle::{ServiceHandle, ServiceJob};
