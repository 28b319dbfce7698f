//! A client's request, as its handler gets it.

mod call;
mod control;
mod quota;

pub use call::{Call, Hangup, Outcome};
pub use quota::{ChargedWork, bytes_at_once};
