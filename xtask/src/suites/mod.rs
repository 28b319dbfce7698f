//! The suites of `tests/`: their list, the selection that this machine can run, and their harness.

mod harness;
mod list;
mod selection;

pub use harness::{Counts, watched};
pub use list::Group;
#[cfg(test)]
pub use list::Suite;
pub use selection::{Pace, Selection};
