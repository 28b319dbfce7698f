//! The users who authenticate with SCRAM.

mod alter;
mod list;

pub use alter::{Create, Delete};
pub use list::{List, User, table};
