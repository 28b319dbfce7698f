//! The broker's side of the console: its thread, the users that it admits, and its connections as one of them. The pages and
//! the sessions are in the crate `tools/console`.

mod accounts;
mod broker;
mod dial;
mod relay;
mod shards;
mod thread;

pub use relay::{Console, ROOT, Readiness};
