//! Access control entries.

mod change;
mod check;
mod doubts;
mod entry;
mod list;
mod remaining;
mod rights;

pub use change::{Add, Added, Remove, add};
pub(crate) use check::authorizer;
pub use check::{Check, Checked, parse_principal};
pub use doubts::doubts;
pub use entry::{Entry, flag_value, table};
pub use list::{List, MATCH};
pub use rights::{Resource, Rights, parse_operation};
