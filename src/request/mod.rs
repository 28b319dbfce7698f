//! A client's request, as its handler gets it.

mod call;
mod control;
mod entries;
mod quota;

pub use call::{Call, Hangup, Outcome};
pub use entries::UNCOUNTED_BYTES_MAX;
pub use quota::{ChargedWork, bytes_at_once};
