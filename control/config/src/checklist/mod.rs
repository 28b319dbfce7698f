//! The checks of `ringlog cluster check`, and what they find in one broker's settings. The crate `client` has the rules about the cluster.

mod check;
mod weak_settings;

pub use check::{Check, Finding};
