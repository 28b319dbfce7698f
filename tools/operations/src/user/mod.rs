//! The users who authenticate with SCRAM.

mod alter;
mod import;
mod list;

pub use alter::{Create, Delete};
pub use import::{ImportOutcome, import};
pub use list::{List, User, table};
