//! `cargo xtask compare`: measures ringlog and Apache Kafka and writes markdown tables for `docs/PERFORMANCE.md`.
//!
//! The broker is pinned to core 0, the load (`ringlog bench`) to core 1. Only one broker runs at a time. Because the speed of a shared
//! machine changes, both brokers are measured in each round, and every other round begins with Kafka. Tables show medians.
//!
//! [`options`] is the command line, [`row`] lists the measurements, and [`session`] is what they share. [`place`] creates data directories,
//! [`broker`] and [`kafka`] start brokers there, [`load`] runs the load. [`warming`] decides when a broker is warm. [`machine`] gives every
//! broker the same memory and disk, with [`caches`] and [`process`]. The measurements are in [`produce`], [`latency`], [`reading`], [`behind`],
//! [`partitions`], [`restart`], [`idle`], [`coordinators`] and [`security`], which uses [`encryption`]. [`figures`] compares figures with targets, [`report`] prints tables,
//! [`profile`] shows where the broker spends its time.

mod behind;
mod broker;
mod caches;
mod coordinators;
mod encryption;
mod figures;
mod idle;
mod kafka;
mod latency;
mod load;
mod machine;
mod options;
mod partitions;
mod place;
mod process;
mod produce;
mod profile;
mod reading;
mod report;
mod restart;
mod row;
mod security;
mod session;
mod warming;

pub use place::{LoopImage, remove_leftovers};
pub use process::free_port;

use crate::shell::Done;

pub fn run(arguments: &[String]) -> Done {
    let options = options::Options::parse(arguments)?;
    session::Session::open(options)?.run()
}
