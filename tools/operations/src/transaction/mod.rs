//! Open and hanging transactions.

mod abort;
mod find_hanging;
mod list;

pub use abort::Abort;
pub use find_hanging::{AGE_DEFAULT, FindHanging, producers_table};
pub use list::{List, States};
