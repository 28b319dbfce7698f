//! JSON as its author wrote it: members keep their order, and numbers keep their digits.
//!
//! The stored text of a schema depends on both. `serde_json` keeps them only with features that would change
//! all JSON of the program.

mod number;
mod object;
mod parser;
#[cfg(test)]
mod tests;
mod tree;

pub use number::{Decimal, Number};
pub use object::Object;
pub use parser::{MAX_DEPTH, SyntaxError};
pub use tree::{Value, write_string};
