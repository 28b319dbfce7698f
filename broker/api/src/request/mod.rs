//! A client's request, as its handler gets it.

mod call;
mod control;
mod encoded_list;
mod entries;
mod quota;

pub use call::{Call, Hangup, Outcome};
pub use encoded_list::EncodedList;
pub use entries::UNCOUNTED_BYTES_MAX;
pub use quota::ChargedWork;
pub(crate) use quota::bytes_at_once;
