//! Selects records by their fields, as in `status=paid amount>100`: `--filter`. docs/start/recipes.md describes the language.

mod comparison;
mod condition;
mod moment;
mod parser;
mod path;
#[cfg(test)]
mod tests;

pub use parser::{FieldFilter, parse_paths};
pub use path::FieldPath;
