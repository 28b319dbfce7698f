//! The port of the REST API. It is served on the registry's thread, so a read by id wakes no other thread.

mod body;
mod hosts;
mod open;
mod port;
mod remembered;
mod unsent;
mod users;

pub use open::{PortError, open};
