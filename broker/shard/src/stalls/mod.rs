//! Background work that fails again and again at one place: a warning, a metric, and a reason in `cluster health`.
//!
//! `failures` has the rules, and `watch` connects them to a shard. Uploads are not here: each of their partitions has a status with
//! its last error, from which they report the same three things.

mod failures;
mod watch;

pub use failures::Work;
pub(crate) use watch::forget_ended;
pub use watch::{Stall, Stalls};
