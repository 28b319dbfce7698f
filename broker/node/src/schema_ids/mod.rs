//! The schema ids that this broker knows, for topics that demand one of each key or value.
//!
//! The registry's thread publishes them. Shards read them without a lock.

mod catch_ups;
mod check;
mod known;
mod shared;

pub use check::{Check, Demand, Refused};
pub use known::Known;
pub use shared::SchemaIds;
