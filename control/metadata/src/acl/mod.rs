//! Access control lists: the entries of the cluster, and what they allow.
//!
//! The image carries the entries in an index, so a decision costs the same however many there are. Only the networks of a principal's
//! entries for one resource are tried one by one.

mod authorizer;
mod binding;
mod enforcement;
mod entries;
mod explanation;
mod filter;
mod host;
mod patterns;
mod resources;

pub use authorizer::Authorizer;
pub use binding::AclBinding;
pub use enforcement::{EnforcementWatch, MissingAuthorizer};
pub use entries::AclEntries;
pub use explanation::Explanation;
pub use filter::{ANY, AclFilter, InvalidFilter};
pub use host::Host;
pub use resources::{Client, Verdict};

#[cfg(test)]
mod tests;
