//! Whether a cluster is fit for production: the facts, the rules that find problems in them, and the facts that are missing.

mod facts;
mod findings;
mod outcome;
#[cfg(test)]
mod tests;
mod unknowns;

pub use outcome::{CheckOutcome, CheckStatus};
